# An ordinary project: `docker compose up` runs it on a laptop, and `swarmd compose up` on a cluster.
x-app: &app
  build: .
  restart: unless-stopped
  init: true
  volumes:
    - ./config/settings.json:/etc/shop/settings.json:ro
    - ./uploads:/srv/uploads
  depends_on:
    migrate: { condition: service_completed_successfully }

services:
  web:
    <<: *app
    ports: ["${PORT}:8080"]
    healthcheck:
      test: wget -q -O /dev/null http://web:8080/
      interval: 2s

  worker:
    <<: *app
    command: sh -c 'while :; do date >/srv/uploads/report.txt; sleep 60; done'

  migrate:
    image: postgres:15
    command: sh -c 'cat /migrations/*.sql | psql -v ON_ERROR_STOP=1 -h db -U postgres'
    environment:
      PGPASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - ./migrations:/migrations:ro
    depends_on:
      db: { condition: service_healthy }

  db:
    image: postgres:15
    restart: unless-stopped
    environment:
      POSTGRES_PASSWORD: ${POSTGRES_PASSWORD}
    volumes:
      - db:/var/lib/postgresql/data
    healthcheck:
      test: pg_isready -h 127.0.0.1
      interval: 2s
      start_period: 1m

volumes:
  db:
