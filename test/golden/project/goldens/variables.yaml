name: myset
services:
  app:
    environment:
      JSON: '{"a": 1} set'
      LONE: ^a$$|$$1 $$ $$(date)
      NAME: myset
      NESTED: yes $$SET
      NUMBER: "1.5"
      TRUTH: "true"
    image: app
    networks:
      default: null
    ports:
      - mode: ingress
        target: 81
        protocol: tcp
      - mode: ingress
        target: 80
        published: 8000-8003
        protocol: tcp
    read_only: true
    scale: 2
networks:
  default:
    name: myset_default
