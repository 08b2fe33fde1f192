FROM debian:12-slim
RUN apt-get update \
  && apt-get install --yes --no-install-recommends gdnsd iproute2 \
  && rm -rf /var/lib/apt/lists /etc/gdnsd
COPY start.sh /
CMD ["sh", "/start.sh"]
