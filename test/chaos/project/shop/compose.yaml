# The project of `npm run chaos -- --project`. checkout.ts fills in the words between @ signs.
name: shop

x-server: &server
  init: true
  restart: always
  stop_grace_period: 5s

x-backups: &backups
  swarmd.backup: "@every 4m"
  swarmd.backup.pause: 30s

services:
  web:
    <<: *server
    build: { context: web, args: { VERSION: "@version@" } }
    secrets: [token]
    depends_on:
      migrate: { condition: service_completed_successfully }
    labels: { swarmd.host: page.example.com, swarmd.update.deadline: 2m }
    deploy: { replicas: 2, labels: { version: "@version@" } }

  # It is not a part of `web`, so that releases build and send small images.
  orders:
    <<: *server
    image: postgres:15
    command: httpd -f -h /www
    environment:
      &client { PGHOST: pg, PGUSER: postgres, PGPASSWORD: secret, PGCONNECT_TIMEOUT: "5" }
    volumes: ["./orders:/www:ro"]
    labels: { swarmd.host: postgres.example.com, swarmd.data: disposable }

  notes:
    <<: *server
    image: sqlite:3
    command: httpd -f -h /www
    volumes: ["./notes:/www:ro", "./data:/data", "./uploads:/uploads", "@mount@", "@cache@"]
    labels:
      <<: *backups
      swarmd.backup: "@every 8m"
      swarmd.host: sqlite.example.com,uploads.example.com

  migrate:
    image: postgres:15
    init: true
    command:
      - sh
      - -c
      - |
        case @version@ in slow*) sleep 15 ;; *) sleep 2 ;; esac
        until psql -c "CREATE TABLE IF NOT EXISTS records (n int PRIMARY KEY);
          COMMENT ON TABLE records IS '@version@'"; do sleep 1; done
    environment: *client
    depends_on: ["@database@"]

  report:
    image: postgres:15
    init: true
    command: psql -c "SELECT pg_sleep(20)"
    environment: *client
    labels: { swarmd.cron: "@yearly" }

  "@database@":
    image: postgres:15
    restart: always
    environment: { POSTGRES_PASSWORD: secret }
    networks: { default: { aliases: [pg] } }
    volumes: ["db:/var/lib/postgresql/data"]
    labels: { <<: *backups, swarmd.data: "@data@" }

volumes: { db: {}, cache: {} }
secrets: { token: { file: token } }
