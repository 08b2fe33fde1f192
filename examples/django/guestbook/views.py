from django.contrib import admin
from django.shortcuts import redirect, render
from django.urls import path

from .models import Entry
from .tasks import export

TITLE = "Guestbook"


def index(request):
    if request.method == "POST":
        entry = Entry.objects.create(text=request.POST["text"])
        export.delay(entry.id, entry.text)
        return redirect("/")
    entries = Entry.objects.order_by("-id")[:20]
    return render(request, "index.html", {"title": TITLE, "entries": entries})


admin.site.register(Entry)
urlpatterns = [path("", index), path("admin/", admin.site.urls)]
