FROM busybox
COPY layer /layer
EXPOSE 80
CMD ["sh", "-c", "echo started; mkdir /site; echo ok >/site/index.html; exec httpd -f -h /site"]
