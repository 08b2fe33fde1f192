services:
  web:
    image: web:1
    container_name: storefront
    ports: ["8080:80"]
    networks: [default, proxy]
    secrets: [token]
    depends_on: [db, proxy]
    labels:
      swarmd.host: shop.example.com,www.example.com
      swarmd.host.redirect: example.com
      swarmd.host.users: site-users
      swarmd.scale: 1..4
      traefik.enable: "true"
    logging: { driver: gelf, options: { gelf-address: "udp://logs.example.com:12201" } }
    volumes:
      - /srv/shop/files:/files
      - /srv/shop/files/avatars:/avatars
      - /srv/shop:/all:ro
      - /srv/web/nginx.conf:/etc/nginx.conf
      - /etc/localtime:/etc/localtime
    deploy:
      resources: { reservations: { cpus: "0.5" }, limits: { cpus: "1" } }
  exporter:
    image: exporter:1
    network_mode: service:web
  api:
    image: web:1
    labels: { swarmd.host: "shop.example.com:3000/api" }
    volumes: ["nfs:/shared", "bound:/bound", "/cache"]
  db:
    image: db:1
    cap_add: [IPC_LOCK]
    labels: { swarmd.backup: "@daily", swarmd.backup.keep: 48h, swarmd.apart: "api:soft" }
    networks: { default: { ipv4_address: 172.28.0.5 } }
    volumes: ["data:/data", "named:/named"]
    deploy:
      placement: { constraints: ["node.id==n1"] }
  mailer:
    image: web:1
    labels: { swarmd.cron: "* * * * *" }
  proxy:
    image: proxy:1
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
  proxy-logs:
    image: exporter:1
    network_mode: service:proxy
networks:
  default:
    attachable: true
    ipam: { config: [{ subnet: 172.28.0.0/24 }] }
  proxy: { external: true }
volumes:
  data: {}
  named: { name: pgdata }
  nfs: { driver_opts: { type: nfs, o: addr=192.0.2.1, device: ":/export" } }
  bound: { driver_opts: { type: none, o: bind, device: /srv/bound } }
secrets:
  token: { environment: TOKEN }
  site-users: { environment: USERS }
