import time


def echo(request, respond):
    """Slow enough that a request is under way whenever the task is replaced."""
    time.sleep(0.3)
    body = request["wsgi.input"].read()
    respond("200 OK", [("Content-Length", str(len(body)))])
    return [body]
