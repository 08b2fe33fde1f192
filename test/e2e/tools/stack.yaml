# Both programs get swarmd's socket where their manuals mount that of the Engine.
x-reader: &reader
  placement: { constraints: [node.role==manager] }

services:
  traefik:
    image: libc:1
    command:
      - /traefik
      - --global.checkNewVersion=false
      - --global.sendAnonymousUsage=false
      - --entrypoints.web.address=:80
      - --providers.swarm.exposedByDefault=false
      - --providers.swarm.refreshSeconds=1
    ports: ["8080:80"]
    volumes: ["${TRAEFIK}:/traefik:ro", "${SOCKET}:/var/run/docker.sock"]
    deploy: *reader

  prometheus:
    image: prometheus:1
    command: [--config.file=/prometheus.yaml, --storage.tsdb.path=/tmp/data]
    ports: ["9090:9090"]
    configs: [{ source: prometheus, target: /prometheus.yaml }]
    volumes: ["${SOCKET}:/var/run/docker.sock"]
    deploy: *reader

  web:
    image: swarmd/web:${RELEASE}
    command: [sh, -c, "echo release $$APPVER >/www/metrics; exec web"]
    deploy:
      mode: global
      update_config: { order: start-first, monitor: 1s }
      labels:
        traefik.enable: "true"
        traefik.http.routers.web.rule: Host(`shop.example.com`)
        traefik.http.services.web.loadbalancer.server.port: "80"

configs:
  prometheus: { file: prometheus.yaml }
