# The project of `npm run bench -- soak`. Each release has new files `settings`, `token` and `web/layer`.
name: shop

x-writer: &writer
  image: busybox
  init: true
  restart: always
  command: [sh, -c, "while sleep 5; do date >/data/now; done"]

services:
  web:
    build: web
    init: true
    restart: always
    secrets: [token]
    volumes: ["./settings:/settings:ro"]
    labels: { swarmd.host: shop.example.com }
    deploy: { mode: global }

  db:
    <<: *writer
    volumes: ["db:/data"]
    labels: { swarmd.data: standby, swarmd.backup: "@every 4m" }

  uploads:
    <<: *writer
    volumes: ["uploads:/data"]
    labels: { swarmd.data: keep, swarmd.backup: "@every 4m" }

  job:
    image: busybox
    command: date
    labels: { swarmd.cron: "@every 5s" }

volumes: { db: {}, uploads: {} }
secrets: { token: { file: token } }
