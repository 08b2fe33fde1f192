# A name server on every host, which answers with the hosts that serve. Settings are in .env.
services:
  server:
    build: .
    restart: always
    # It checks the public addresses from the host, by IPv4 and IPv6.
    network_mode: host
    environment:
      DNS_NAME: ${DNS_NAME:?set it in .env}
      DNS_HOSTS: ${DNS_HOSTS:?set it in .env}
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE]
    healthcheck:
      test: gdnsdctl status
      interval: 10s
      start_period: 30s
    deploy:
      mode: global
