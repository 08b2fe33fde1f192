name: shop
services:
  web:
    build:
      context: /PROJECT/base
      dockerfile: Dockerfile
      args:
        A: "1"
      target: web
    environment:
      FROM_FILE: base
      ROOT: "2"
    networks:
      default: null
    ports:
      - mode: ingress
        target: 80
        published: "80"
        protocol: tcp
    restart: always
    volumes:
      - type: bind
        source: /PROJECT/base/conf
        target: /conf
        read_only: true
        bind: {}
  worker:
    build:
      context: /PROJECT/base
      dockerfile: Dockerfile
      args:
        A: "1"
      target: web
    environment:
      FROM_FILE: base
      ROOT: "2"
    networks:
      default: null
    restart: always
    volumes:
      - type: bind
        source: /PROJECT/base/conf
        target: /conf
        read_only: true
        bind: {}
      - type: bind
        source: /PROJECT/jobs
        target: /jobs
        bind: {}
networks:
  default:
    name: shop_default
