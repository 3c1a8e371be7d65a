<?php

// Installs WordPress, unless that is done. Its user admin gets the password of the site.

declare(strict_types=1);

if (PHP_SAPI !== 'cli') {
    http_response_code(404);
    exit;
}

define('WP_INSTALLING', true);
$_SERVER['HTTP_HOST'] = parse_url((string) getenv('SITE_URL'), PHP_URL_HOST);
require __DIR__ . '/wp-load.php';
require __DIR__ . '/wp-admin/includes/upgrade.php';

if (!is_blog_installed()) {
    // Without this, WordPress chooses its addresses by whether a request to itself is answered in five seconds.
    add_action('populate_options', static fn (): bool => add_option('permalink_structure', '/%postname%/'));
    wp_install('WordPress on Plait', 'admin', 'admin@example.com', false, '', (string) getenv('SITE_PASSWORD'));
    // The package may lack the theme that this version of WordPress prefers.
    if (!wp_get_theme()->exists()) {
        switch_theme((string) array_key_last(wp_get_themes()));
    }
}
