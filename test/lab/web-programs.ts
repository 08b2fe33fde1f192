/** Web servers and the programs behind them, for the table in programs.ts. */

/** As in the official image, sites are files in conf.d, and the logs go to the container's output. */
const NGINX = `echo nginx:x:101:101::/nonexistent:/bin/false >>etc/passwd
echo nginx:x:101: >>etc/group
mkdir -p var/lib/nginx var/log/nginx
cat >etc/nginx/nginx.conf <<'END'
user nginx;
pid /run/nginx.pid;
error_log stderr notice;
events {}
http {
  include mime.types;
  access_log /dev/stdout;
  include conf.d/*.conf;
}
END`;

/** Python's packages are compiled when they are installed. Without that, each start takes seconds. */
const PYTHON = `ln -s python3 usr/bin/python
find usr/lib/python3 -name '*.po' -delete
chroot . sh -c 'python3 -m compileall -q /usr/lib/python3*'
# The example's requirements are here already, and a host of the lab cannot download them.
echo '#!/bin/sh' >usr/bin/pip
chmod +x usr/bin/pip`;

/** The settings of the official image, as far as they concern connections. */
const PHP_FPM = `echo www-data:x:33:33::/:/bin/false >>etc/passwd
echo www-data:x:33: >>etc/group
ln -s "$(basename usr/sbin/php-fpm[0-9]*)" usr/sbin/php-fpm
cat >etc/php-fpm.conf <<'END'
[global]
error_log = /proc/self/fd/2
[www]
user = www-data
listen = 9000
pm = static
pm.max_children = 5
END`;

export const WEB_PROGRAMS = {
  django: {
    packages: ["gunicorn", "libjs-jquery"].concat(
      ["django", "psycopg2", "celery", "redis"].map(name => `python3-${name}`),
    ),
    setup: PYTHON,
    changes: ["ENV PATH=/usr/sbin:/usr/bin LANG=C.UTF-8"],
  },
  nginx: {
    packages: ["nginx"],
    setup: NGINX,
    changes: ["EXPOSE 80", `CMD ["nginx", "-g", "daemon off;"]`],
    stopSignal: "SIGQUIT",
  },
  "php-fpm": {
    packages: ["php-fpm", "systemd-standalone-tmpfiles"],
    setup: PHP_FPM,
    changes: [`CMD ["php-fpm", "-F", "-y", "/etc/php-fpm.conf"]`],
    stopSignal: "SIGQUIT",
  },
};
