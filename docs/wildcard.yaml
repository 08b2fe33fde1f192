# Gets and renews a certificate for *.DOMAIN by DNS records. edge.md explains it, under "Wildcards".
services:
  renew:
    image: lego:1
    entrypoint: [sh, -efc]
    command:
      - |
        name='*.${DOMAIN:?}'
        file=/lego/certificates/_.${DOMAIN}
        action=run
        if [ -f $$file.crt ]; then action='renew --days ${DAYS:-30} --no-random-sleep'; fi
        lego --accept-tos --path /lego --email '${EMAIL:?}' --dns ${PROVIDER:?} --domains $$name \
          ${LEGO_FLAGS:-} $$action
        /swarmd/bin/swarmd edge import $$name --cert $$file.crt --key $$file.key
    environment:
      SWARMD_HOST: unix:///run/swarmd.sock
      # Each provider has its own variables. With _FILE at the end, lego reads the value from a file.
      CLOUDFLARE_DNS_API_TOKEN_FILE: /run/secrets/dns_token
    secrets: [dns_token]
    volumes:
      - state:/lego
      - ${SWARMD_FOLDER:-/usr/lib/swarmd}:/swarmd:ro
      - ${SWARMD_SOCKET:-/run/swarmd/swarmd.sock}:/run/swarmd.sock
    deploy:
      labels:
        swarmd.cron: "17 3 * * *"
      placement:
        constraints: [node.role == manager]
      restart_policy:
        max_attempts: 2
        delay: 10m

secrets:
  dns_token:
    external: true

volumes:
  state:
