import { NEWEST_RELEASE } from "./engines.ts";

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

/**
 * The official image of php-fpm after a project's installations, which a host of the lab cannot
 * download. So the installers do nothing, and Composer's autoloader leads to Debian's Laravel.
 */
const LARAVEL = `${PHP_FPM}
cat >>etc/php-fpm.conf <<'END'
clear_env = no
catch_workers_output = yes
decorate_workers_output = no
END
ln -sf "$(basename usr/bin/php[0-9]*)" usr/bin/php
mkdir -p var/www/html usr/local/etc/php/conf.d
mv etc/php-fpm.conf etc/php/*/fpm/
sed -i -e '1a daemonize = no' -e '1a log_limit = 8192' etc/php/*/fpm/php-fpm.conf
printf 'extension=%s\\n' pdo mysqlnd pdo_mysql igbinary redis ctype fileinfo iconv mbstring posix tokenizer \\
  intl xml dom >usr/local/etc/php/conf.d/extensions.ini
# Since PHP 8.5, the cache of compiled code is built in.
find usr/lib/php -name opcache.so | sed 's|^|zend_extension=/|' >usr/local/etc/php/conf.d/opcache.ini
# The framework looks for its default settings three folders above its sources.
ln -s php/Illuminate/config usr/share/config
for name in apt-get pecl docker-php-ext-install docker-php-ext-enable; do
  echo '#!/bin/sh' >usr/bin/$name
  chmod +x usr/bin/$name
done
cat >usr/share/php/project.php <<'END'
<?php
require 'Illuminate/autoload.php';
spl_autoload_register(function ($class) {
    $path = dirname(__DIR__).'/'.lcfirst(str_replace(chr(92), '/', $class)).'.php';
    if (is_file($path)) require $path;
});
END
printf '#!/bin/sh\\nmkdir -p vendor\\ncp /usr/share/php/project.php vendor/autoload.php\\n' >usr/bin/composer
chmod +x usr/bin/composer`;

export const WEB_PROGRAMS = {
  django: {
    packages: ["gunicorn", "libjs-jquery"].concat(
      ["django", "psycopg2", "celery", "redis"].map(name => `python3-${name}`),
    ),
    setup: PYTHON,
    changes: ["ENV PATH=/usr/sbin:/usr/bin LANG=C.UTF-8"],
  },
  laravel: {
    release: NEWEST_RELEASE,
    packages: ["systemd-standalone-tmpfiles"].concat(
      ["fpm", "cli", "mysql", "redis", "mbstring", "xml", "laravel-framework"].map(
        name => `php-${name}`,
      ),
    ),
    setup: LARAVEL,
    changes: [
      "ENV PATH=/usr/sbin:/usr/bin PHP_INI_SCAN_DIR=/usr/local/etc/php/conf.d",
      ...["WORKDIR /var/www/html", "EXPOSE 9000", `CMD ["php-fpm"]`],
    ],
    stopSignal: "SIGQUIT",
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
