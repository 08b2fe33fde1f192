/** The files that a WordPress team has in git. All data is in directories that git ignores. */

/** Uses WordPress's own functions, as its pages do. */
const SCRIPT = `<?php
if (isset($_GET['install'])) {
  define('WP_INSTALLING', true);
  function wp_new_blog_notification() {}
}
require 'wp-load.php';
if (isset($_GET['install'])) {
  require ABSPATH . 'wp-admin/includes/upgrade.php';
  wp_install('Shop', 'admin', 'admin@example.com', false, '', 'password');
  update_option('uploads_use_yearmonth_folders', 0);
  exit('ok');
}
if (isset($_GET['add'])) {
  $name = $_GET['add'];
  $error = wp_upload_bits("$name.png", null, "picture $name")['error'];
  exit($error ?: (wp_insert_attachment(['post_title' => $name]) ? 'ok' : 'no row'));
}
if (isset($_GET['drop'])) exit($wpdb->query('DROP TABLE wp_posts') ? 'ok' : 'failed');
echo implode(' ', $wpdb->get_col("SELECT post_title FROM wp_posts WHERE post_type = 'attachment' ORDER BY ID"));
`;

const COMPOSE = `x-wordpress: &wordpress
  build: web
  restart: always
  env_file: mail.env
  environment:
    WORDPRESS_DB_HOST: db
    WORDPRESS_DB_NAME: wp
    WORDPRESS_DB_USER: wp
    WORDPRESS_DB_PASSWORD: \${DB_PASSWORD}
  volumes:
    - ./uploads:/usr/share/wordpress/wp-content/uploads
    - ./theme:/usr/share/wordpress/wp-content/themes/shop
    - ./robots.txt:/usr/share/wordpress/robots.txt
services:
  web:
    <<: *wordpress
    ports: ["\${PORT:-8080}:8080"]
    deploy: {replicas: "\${REPLICAS:-1}"}
    labels: {swarmd.data: "\${DATA:-keep}"}
  worker:
    <<: *wordpress
    init: true
    command: sleep 1d
  db:
    build: db
    restart: always
    environment: {MARIADB_DATABASE: wp, MARIADB_USER: wp, MARIADB_PASSWORD: "\${DB_PASSWORD}"}
    volumes: ["./mysql:/var/lib/mysql"]
    labels: {swarmd.data: "\${DATA:-keep}"}
`;

export const WORDPRESS_PROJECT: Readonly<Record<string, string>> = {
  ".gitignore": ".env\nstaging.*\nmysql\nuploads\ncache.css\n.DS_Store\n",
  "compose.yaml": COMPOSE,
  "db/Dockerfile": "FROM mariadb\n",
  "mail.env": "SMTP_PASSWORD=of-production\n",
  "robots.txt": "v1\n",
  "theme/style.css": "v1\n",
  "web/Dockerfile": "FROM wordpress\nCOPY team.php .\n",
  "web/team.php": SCRIPT,
};
