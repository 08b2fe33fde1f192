FROM php:8.4-fpm
RUN apt-get update && apt-get install -y --no-install-recommends unzip \
    && pecl install redis && docker-php-ext-enable redis && docker-php-ext-install pcntl pdo_mysql
COPY --from=composer:2 /usr/bin/composer /usr/bin/composer
COPY composer.json .
RUN composer install --no-dev \
    && mkdir -p bootstrap/cache/views public storage/app/public storage/framework storage/logs \
    && chown -R www-data:www-data bootstrap/cache public storage
# In the shared volume `storage`, the compiled templates of one release would replace those of another.
ENV VIEW_COMPILED_PATH=/var/www/html/bootstrap/cache/views
COPY --chown=www-data:www-data public /var/www/public
COPY --chown=www-data:www-data . .
USER www-data
ENTRYPOINT ["sh", "docker/start.sh"]
CMD ["php-fpm"]
