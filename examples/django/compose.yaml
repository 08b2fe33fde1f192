# Django behind nginx, with PostgreSQL, Redis and a Celery worker. Only the label is for swarmd.
name: guestbook

x-django: &django
  build: .
  env_file: .env
  restart: unless-stopped
  depends_on:
    db: { condition: service_healthy }
    redis: { condition: service_started }

services:
  nginx:
    image: nginx:1.22
    restart: unless-stopped
    labels:
      swarmd.host: ${SITE}:80
    volumes:
      - ./nginx/site.conf:/etc/nginx/conf.d/default.conf:ro
      - static:/srv/static:ro
      - media:/srv/media:ro
    depends_on: [web]

  web:
    <<: *django
    command: sh serve.sh
    expose: [8000]
    volumes:
      - static:/srv/static
      - media:/srv/media

  worker:
    <<: *django
    command: python -m celery --app guestbook.tasks worker --concurrency 1
    volumes:
      - media:/srv/media

  db:
    image: postgres:15
    restart: unless-stopped
    environment: [POSTGRES_PASSWORD]
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      interval: 10s
      start_period: 1m

  redis:
    image: redis:7
    restart: unless-stopped

volumes:
  db:
  media:
  static:
