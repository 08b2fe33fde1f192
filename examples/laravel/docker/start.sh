set -e
php artisan config:cache
# Docker fills a volume only once, but nginx needs the files of each release.
[ "$1" != php-fpm ] || cp -R /var/www/public .
exec "$@"
