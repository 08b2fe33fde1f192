# The clients are on m1 and the servers on w1, so that connections cross the encrypted network.
name: shop

x-client: &client
  restart: always
  deploy:
    placement: { constraints: [node.hostname == m1] }
x-server: &server
  restart: always
  deploy:
    placement: { constraints: [node.hostname == w1] }

services:
  visitor:
    <<: *client
    image: django:1
    init: true
    command: python -u /visitor.py $EDGE
    volumes: [./visitor.py:/visitor.py:ro]
  nginx:
    <<: *client
    image: nginx:1
    volumes: [./nginx.conf:/etc/nginx/conf.d/default.conf:ro]
    depends_on: [web, php]
  caddy:
    <<: *client
    image: caddy:2
    command: caddy run --adapter caddyfile --config /Caddyfile
    volumes: [./Caddyfile:/Caddyfile:ro]
    depends_on: [web]
  # Stops first, because of its volume. It starts only if its own address refuses it at once.
  web:
    <<: *server
    image: django:1
    command:
      - sh
      - -c
      - timeout 20 wget -q web:8000 2>&1 | grep refused && sleep 2 && exec gunicorn -b :8000 --threads 8 app:echo
    environment: [VERSION]
    labels: { swarmd.host: "shop.test:8000" }
    ports: ["0.0.0.0:8080:8000"]
    volumes: [./app.py:/app.py:ro, static:/static]
  # Declares no port, so its task runs before it listens.
  php:
    <<: *server
    image: php-fpm:1
    command: sh -c "sleep 2 && exec php-fpm -F -y /etc/php-fpm.conf"
    environment: [VERSION]
    volumes: [./echo.php:/echo.php:ro]
  # Moves to the other host.
  db:
    restart: always
    image: postgres:15
    environment: [VERSION, POSTGRES_PASSWORD=secret]
    volumes: [data:/var/lib/postgresql/data]

volumes:
  data:
  static:

networks:
  default:
    driver_opts: { encrypted: "" }
