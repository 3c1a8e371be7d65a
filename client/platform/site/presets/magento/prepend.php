<?php

// PHP runs this before each script of a Magento store, so that none of the store's files must be changed.

declare(strict_types=1);

require __DIR__ . '/ece-tools.php';

// The project's own `auto_prepend_file`, which often chooses the store by the host.
if (get_cfg_var('plait.auto_prepend_file')) {
    require get_cfg_var('plait.auto_prepend_file');
}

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
    $section = static fn (mixed $value): array => is_array($value) ? $value : [];
    $connect = static fn (mixed $known, string $way): array => array_map(
        static fn (mixed $connection): array => [
            'host' => (string) getenv("{$way}_HOST") . ':' . (string) getenv("{$way}_PORT"),
            'dbname' => getenv('DB_NAME'),
            'username' => getenv('DB_USER'),
            'password' => getenv('DB_PASS'),
        ] + $section($connection),
        $section($known),
    );
    $database = ['connection' => $connect($settings['db']['connection'] ?? [], 'DB')];
    if (isset($settings['db']['slave_connection'])) {
        $database['slave_connection'] = $connect($settings['db']['slave_connection'], 'DB_READ');
    }

    // The store's options for Redis stay, except those that lead to its own servers or need a missing extension.
    $redis = static function (mixed $known, string $host, int $number) use ($section): array {
        $foreign = ['sentinel_master', 'sentinel_servers', 'load_from_slaves', 'username', 'cluster', 'tls_options'];
        $options = array_diff_key($section($known), array_flip($foreign));
        foreach (['compression_lib', 'compression_library'] as $key) {
            if (in_array($options[$key] ?? '', ['snappy', 'lzf', 'l4z', 'lz4', 'zstd'], true)) {
                $options[$key] = 'gzip';
            }
        }
        $server = [$host => getenv('REDIS_HOST'), 'password' => getenv('REDIS_PASSWORD')];
        if (isset($options['load_from_slave'])) {
            $options['load_from_slave'] = $server + ['port' => getenv('REDIS_READ_PORT')];
        }
        return $server + ['port' => getenv('REDIS_PORT'), 'database' => $number] + $options;
    };
    $cache = $settings['cache'] ?? [];
    $databases = explode(',', (string) getenv('PLAIT_CACHE_DATABASES'));
    $frontends = [];
    foreach ($section($cache['frontend'] ?? []) + ['default' => [], 'page_cache' => []] as $name => $frontend) {
        $frontend = $section($frontend);
        $options = $section($frontend['backend_options'] ?? []);
        $backend = $frontend['backend'] ?? null;
        $number = (int) $databases[$name === 'page_cache' ? 1 : 0];
        if (isset($options['remote_backend_options'])) {
            $options['remote_backend_options'] = $redis($options['remote_backend_options'], 'server', $number);
            $options['local_backend_options'] = ['cache_dir' => __DIR__ . '/cache/']
                + $section($options['local_backend_options'] ?? []);
        } elseif (is_string($backend) && preg_match('/redis|valkey/i', $backend) === 1) {
            $options = $redis($options, 'server', $number);
        } else {
            $frontend = ['backend' => 'Magento\Framework\Cache\Backend\Redis'];
            $options = $redis([], 'server', $number);
        }
        $frontends[$name] = ['id_prefix' => getenv('PLAIT_CACHE_PREFIX'), 'backend_options' => $options] + $frontend;
    }

    // The lock of a session outlives a node that is killed. So only Pro's routing keeps the store's choice.
    $session = $redis($settings['session']['redis'] ?? [], 'host', 0);
    if (getenv('SESSION_LOCKS') !== false || getenv('PLAIT_ROUTING') !== 'pro') {
        $session['disable_locking'] = (int) !filter_var(getenv('SESSION_LOCKS'), FILTER_VALIDATE_BOOLEAN);
    }
    $cdn = static fn (string $url): array => [
        'host' => parse_url($url, PHP_URL_HOST),
        'port' => parse_url($url, PHP_URL_PORT),
    ];
    $own = [
        'db' => $database + ['table_prefix' => $settings['db']['table_prefix'] ?? ''],
        'cache' => ['frontend' => $frontends] + $cache,
        'session' => ['save' => 'redis', 'redis' => $session],
        'lock' => ['provider' => 'db'],
        // Cron starts consumers in the background. One that waits for messages would outlive the site.
        'queue' => ['consumers_wait_for_messages' => 0] + ($settings['queue'] ?? []),
        'http_cache_hosts' => array_map($cdn, array_filter(explode(',', (string) getenv('PLAIT_PURGE_URLS')))),
    ];
    $queue = (string) getenv('AMQP_URL');
    if ($queue !== '') {
        $login = ['user' => parse_url($queue, PHP_URL_USER), 'password' => parse_url($queue, PHP_URL_PASS)];
        $own['queue'] = ['amqp' => $cdn($queue) + $login + ['virtualhost' => '/']] + $own['queue'];
    }
    putenv('MAGENTO_DC__OVERRIDE=' . json_encode($own, JSON_THROW_ON_ERROR));
})();
