services:
  db:
    image: postgres:17
    environment: { POSTGRES_PASSWORD: "${PASSWORD}" }
    volumes: ["db:/var/lib/postgresql/data"]
    shm_size: 256m
    stop_grace_period: 2m
    deploy:
      labels: { swarmd.stateful: "true", swarmd.ready: "tcp://:5432" }
  migrate:
    image: postgres:17
    environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: "${PASSWORD}" }
    command: psql -c "CREATE TABLE IF NOT EXISTS orders (id serial, item text)"
    depends_on: { db: { condition: service_healthy } }
  dump:
    image: postgres:17
    environment: { PGHOST: db, PGUSER: postgres, PGPASSWORD: "${PASSWORD}" }
    command: sh -c "pg_dump -Fc -f /dumps/$$(date +%F-%H%M%S)"
    volumes: ["dumps:/dumps"]
    deploy:
      mode: replicated-job
      labels: { swarmd.cron: "0 3 * * *" }
      placement: { constraints: ["node.labels.dumps==yes"] }
  cache:
    image: redis:8
    command: redis-server --appendonly yes
    volumes: ["cache:/data"]
    deploy:
      labels: { swarmd.stateful: "true", swarmd.ready: "tcp://:6379" }
  cache-metrics:
    image: oliver006/redis_exporter
    network_mode: service:cache
  shop:
    image: "${SHOP}"
    depends_on:
      migrate: { condition: service_completed_successfully }
      cache: { condition: service_healthy }
volumes: { db: {}, dumps: {}, cache: {} }
