name: named
services:
  app:
    image: app
    networks:
      default: null
  mail:
    profiles:
      - mail
    image: mail
    networks:
      default: null
networks:
  default:
    name: named_default
