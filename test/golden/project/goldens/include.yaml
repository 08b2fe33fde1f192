name: shop
services:
  app:
    depends_on:
      cache:
        condition: service_started
        required: true
      db:
        condition: service_started
        restart: true
        required: true
    environment:
      OWN: null
    image: app
    links:
      - db:database
    networks:
      default: null
    volumes_from:
      - cache:ro
  cache:
    image: cache:7
    networks:
      default: null
    volumes:
      - type: bind
        source: /PROJECT/db/dump
        target: /dump
        bind: {}
  db:
    build:
      context: /PROJECT/db
      dockerfile: Dockerfile.db
    environment:
      A: main
      OWN: db
    networks:
      default: null
    secrets:
      - source: password
        target: /run/secrets/password
    volumes:
      - type: bind
        source: /PROJECT/db/data
        target: /data
        bind: {}
      - type: volume
        source: logs
        target: /logs
        volume: {}
networks:
  default:
    name: shop_default
volumes:
  logs:
    name: shop_logs
secrets:
  password:
    name: shop_password
    file: /PROJECT/db/password
