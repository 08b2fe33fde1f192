name: shop
services:
  app:
    environment:
      BLANK: ""
      CALLER: shell
      COLON: value
      DOUBLE: "2\t\"x\" $$TAG $$TAG \\ \\q A"
      E: ""
      EARLIER: yes-p-own-default
      EXPORTED: "yes"
      HASH: mine
      LINES: |-
        one
        two
      OF_PROJECT: p
      OWN: own
      PRICE: 5$$
      RAW: '"$$TAG" # stays'
      SINGLE: $$TAG \n ' stays
      SPACED: value with spaces
      TWICE: "2"
      UNKNOWN: null
      with.dots-and-dashes: "1"
    image: app:2
    networks:
      default: null
networks:
  default:
    name: shop_default
