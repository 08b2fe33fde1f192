# The order and the checks of a usual project, with programs that start at once.
name: notes

services:
  web:
    image: swarmd/web:1
    restart: unless-stopped
    labels:
      swarmd.host: guestbook.example.com:80
    depends_on:
      db: { condition: service_healthy }
      migrate: { condition: service_completed_successfully }
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1/cgi-bin/index.cgi
      interval: 30s

  worker:
    image: swarmd/app:1
    restart: unless-stopped
    depends_on:
      migrate: { condition: service_completed_successfully }

  migrate:
    image: swarmd/app:done
    depends_on:
      db: { condition: service_healthy }

  db:
    image: swarmd/web:2
    restart: unless-stopped
    volumes:
      - db:/data
    healthcheck:
      test: wget -q -O /dev/null http://127.0.0.1/cgi-bin/index.cgi
      interval: 10s

volumes:
  db:
