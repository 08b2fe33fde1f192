FROM python:3.11-slim
ENV DJANGO_SETTINGS_MODULE=guestbook.settings PYTHONPATH=/app PYTHONUNBUFFERED=1
RUN pip install --no-cache-dir django gunicorn psycopg2-binary celery redis \
    && mkdir -p /srv/static /srv/media && chown 1000 /srv/static /srv/media \
    && echo django:x:1000:1000::/tmp:/bin/sh >>/etc/passwd && echo django:x:1000: >>/etc/group
WORKDIR /app
COPY . .
USER django
