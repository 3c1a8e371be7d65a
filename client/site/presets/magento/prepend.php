<?php

// PHP runs this before each script of a Magento store, so that none of the store's files must be changed.

declare(strict_types=1);

require __DIR__ . '/ece-tools.php';

(static function (): void {
    $store = (string) getenv('MAGENTO_CLOUD_APP_DIR');
    if (!is_file("$store/vendor/autoload.php") || !is_file("$store/app/etc/registration_globlist.php")) {
        return;
    }

    // Magento looks for its own modules two directories above app/etc. That is a link, so it would look in the mount.
    require "$store/vendor/autoload.php";
    /** @var list<string> $patterns */
    $patterns = require "$store/app/etc/registration_globlist.php";
    foreach ($patterns as $pattern) {
        foreach (glob(addcslashes($store, '\\*?[') . "/$pattern", GLOB_NOSORT) ?: [] as $file) {
            require_once $file;
        }
    }

    // All nodes share one env.php, but each has ports of its own. Magento prefers this variable to that file.
    /** @var array<string, array<string, mixed>> $settings */
    $settings = is_file("$store/app/etc/env.php") ? require "$store/app/etc/env.php" : [];
    if (!isset($settings['install'])) {
        return;
    }
    $database = [
        'host' => (string) getenv('DB_HOST') . ':' . (string) getenv('DB_PORT'),
        'dbname' => getenv('DB_NAME'),
        'username' => getenv('DB_USER'),
        'password' => getenv('DB_PASS'),
    ];
    $redis = ['port' => getenv('REDIS_PORT'), 'password' => getenv('REDIS_PASSWORD')];
    $cache = static fn (int $number): array => [
        'id_prefix' => getenv('PLAIT_CACHE_PREFIX'),
        'backend' => 'Magento\Framework\Cache\Backend\Redis',
        'backend_options' => ['server' => getenv('REDIS_HOST'), 'database' => $number] + $redis,
    ];
    $cdn = static fn (string $url): array => [
        'host' => parse_url($url, PHP_URL_HOST),
        'port' => parse_url($url, PHP_URL_PORT),
    ];
    /** @var array<string, array<string, mixed>> $known */
    $known = $settings['db']['connection'] ?? [];
    $connections = array_map(static fn (array $connection): array => $database + $connection, $known);
    $own = [
        'db' => ['connection' => $connections, 'table_prefix' => $settings['db']['table_prefix'] ?? ''],
        'cache' => ['frontend' => ['default' => $cache(1), 'page_cache' => $cache(2)]] + ($settings['cache'] ?? []),
        // The lock of a session would outlive a node that is killed.
        'session' => ['save' => 'redis', 'redis' => ['host' => getenv('REDIS_HOST'), 'disable_locking' => 1] + $redis],
        'lock' => ['provider' => 'db'],
        // Cron starts consumers in the background. One that waits for messages would outlive the site.
        'queue' => ['consumers_wait_for_messages' => 0] + ($settings['queue'] ?? []),
        'http_cache_hosts' => array_map($cdn, array_filter(explode(',', (string) getenv('CDN_URLS')))),
    ];
    $queue = (string) getenv('AMQP_URL');
    if ($queue !== '') {
        $login = ['user' => parse_url($queue, PHP_URL_USER), 'password' => parse_url($queue, PHP_URL_PASS)];
        $own['queue'] = ['amqp' => $cdn($queue) + $login + ['virtualhost' => '/']] + $own['queue'];
    }
    putenv('MAGENTO_DC__OVERRIDE=' . json_encode($own, JSON_THROW_ON_ERROR));
})();
