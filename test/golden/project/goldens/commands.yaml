name: shop
services:
  cut:
    command:
      - migrate
    image: app
    networks:
      default: null
  escapes:
    command:
      - printf
      - |
        a
      - "b\tc"
      - q
    image: app
    networks:
      default: null
  folded:
    entrypoint:
      - bash
      - -c
      - |-
        a &&
          b
    image: app
    networks:
      default: null
  none:
    command:
      - run
    entrypoint: []
    image: app
    networks:
      default: null
  quotes:
    command:
      - sh
      - -c
      - echo "a b"
      - ""
      - c d
      - "#e"
    image: app
    networks:
      default: null
  redirected:
    command:
      - serve
    image: app
    networks:
      default: null
  substituted:
    command:
      - echo
      - $$(date -u)
      - x
    image: app
    networks:
      default: null
networks:
  default:
    name: shop_default
