FROM busybox
COPY start /start
ARG VERSION
ENV VERSION=$VERSION
CMD ["sh", "/start"]
