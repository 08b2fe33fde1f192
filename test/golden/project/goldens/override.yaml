name: shop
services:
  app:
    cap_add:
      - NET_ADMIN
      - SYS_TIME
    command:
      - c
    depends_on:
      db:
        condition: service_healthy
        required: true
    dns:
      - 1.1.1.1
      - 8.8.8.8
    environment:
      A: ""
      B: "2"
      C: null
      D: near far
    extra_hosts:
      - a=10.0.0.1
      - b=10.0.0.2
    healthcheck:
      test:
        - CMD
        - b
      interval: 1s
    image: app:1
    labels:
      a: "1"
      b: "2"
    logging:
      driver: local
    networks:
      back:
        aliases:
          - api
      front: null
    ports:
      - mode: ingress
        target: 80
        published: "80"
        protocol: tcp
      - mode: ingress
        target: 81
        published: "81"
        protocol: tcp
      - mode: ingress
        target: 82
        published: "82"
        protocol: udp
    volumes:
      - type: bind
        source: /PROJECT/other
        target: /a
        read_only: true
        bind: {}
      - type: volume
        source: data
        target: /b
        volume: {}
      - type: bind
        source: /PROJECT/d
        target: /c
        bind: {}
  db:
    healthcheck:
      test:
        - CMD-SHELL
        - ready
    image: db
    networks:
      default: null
    ports:
      - mode: ingress
        target: 5432
        published: "5433"
        protocol: tcp
networks:
  back:
    name: shop_back
  default:
    name: shop_default
  front:
    name: shop_front
    internal: true
    labels:
      a: "1"
volumes:
  data:
    name: shop_data
    labels:
      a: "1"
      b: "2"
