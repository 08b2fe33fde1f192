FROM busybox
COPY app /srv
CMD ["httpd", "-f", "-p", "8080", "-h", "/srv"]
