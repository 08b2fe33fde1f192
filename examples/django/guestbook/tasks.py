from pathlib import Path

from celery import Celery
from django.conf import settings

app = Celery(broker="redis://redis")


@app.task
def export(number, text):
    Path(settings.MEDIA_ROOT, f"{number}.txt").write_text(text)
