# Laravel on php-fpm behind nginx, with MariaDB, Redis, a queue worker and a scheduler.
# Only the label is for swarmd. After `up`, run `exec app php artisan migrate --force`.
name: bookshop

x-php: &php
  build: .
  env_file: .env
  restart: unless-stopped
  depends_on:
    db: { condition: service_healthy }
    redis: { condition: service_started }
  volumes:
    - storage:/var/www/html/storage

services:
  web:
    image: nginx:stable
    restart: unless-stopped
    labels:
      swarmd.host: ${SITE}:80
    volumes:
      - ./docker/site.conf:/etc/nginx/conf.d/default.conf:ro
      - public:/var/www/html/public:ro
      - storage:/var/www/html/storage:ro
    depends_on: [app]

  app:
    <<: *php
    volumes:
      - public:/var/www/html/public
      - storage:/var/www/html/storage

  queue:
    <<: *php
    command: php artisan queue:work

  scheduler:
    <<: *php
    command: php artisan schedule:work

  db:
    image: mariadb:10.11
    restart: unless-stopped
    environment:
      MARIADB_DATABASE: ${DB_DATABASE}
      MARIADB_USER: ${DB_USERNAME}
      MARIADB_PASSWORD: ${DB_PASSWORD}
      MARIADB_RANDOM_ROOT_PASSWORD: "1"
    volumes:
      - db:/var/lib/mysql
    healthcheck:
      test: mariadb-admin ping --host 127.0.0.1
      interval: 10s
      start_period: 1m

  redis:
    image: redis:7
    restart: unless-stopped
    # The queue's jobs must survive a restart.
    command: redis-server --appendonly yes
    volumes:
      - redis:/data

volumes:
  db:
  public:
  redis:
  storage:
