name: deploy
services:
  app:
    profiles:
      - debug
    environment:
      A: a
      B: ba
      C: null
    image: app
    networks:
      default: null
    volumes:
      - type: bind
        source: /PROJECT/deploy/data
        target: /data
        bind: {}
networks:
  default:
    name: deploy_default
