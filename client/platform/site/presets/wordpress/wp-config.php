<?php

// The settings of WordPress on a site of Plait. They come from the variables of each node.

declare(strict_types=1);

define('DB_HOST', (string) getenv('DB_HOST') . ':' . (string) getenv('DB_PORT'));
define('DB_NAME', getenv('DB_NAME'));
define('DB_USER', getenv('DB_USER'));
define('DB_PASSWORD', getenv('DB_PASS'));
define('DB_CHARSET', 'utf8mb4');
$table_prefix = 'wp_';

define('WP_HOME', rtrim((string) getenv('SITE_URL'), '/'));
define('WP_SITEURL', rtrim((string) getenv('SITE_URL'), '/'));
foreach (['AUTH', 'SECURE_AUTH', 'LOGGED_IN', 'NONCE'] as $scheme) {
    foreach (["{$scheme}_KEY", "{$scheme}_SALT"] as $name) {
        define($name, hash_hmac('sha256', $name, (string) getenv('SITE_PASSWORD')));
    }
}

// The code is read-only, the site has a cron of its own, and a rehearsal calls no server on the Internet.
define('DISALLOW_FILE_MODS', true);
define('DISABLE_WP_CRON', true);
define('WP_HTTP_BLOCK_EXTERNAL', true);

// Until Plait has installed WordPress, this page would let any visitor become its administrator.
if (basename((string) ($_SERVER['SCRIPT_FILENAME'] ?? '')) === 'install.php') {
    http_response_code(404);
    exit;
}

defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once __DIR__ . '/wp-settings.php';
