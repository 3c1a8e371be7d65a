<?php

// Applications on Debian's Laravel, for the nightly sweeps: `php laravel.php NAME [fixed]`.

declare(strict_types=1);

require 'Illuminate/autoload.php';

[$order, $isFixed] = [getenv('PLAIT_ORDER'), isset($argv[2])];
$door = static fn (string $name) => ['host' => '127.0.0.1', 'port' => explode(':', getenv($name))[1]];
$login = ['driver' => 'mysql', 'database' => 'shop', 'username' => 'plait', 'password' => 'plait'];
$doors = ['write' => $door('PLAIT_SQL'), 'read' => $door('PLAIT_SQL_READER'), 'sticky' => $isFixed];

$manager = new Illuminate\Database\Capsule\Manager();
$manager->addConnection($login + $doors);
$db = $manager->getConnection();
$queue = new Illuminate\Queue\DatabaseQueue($db, 'queue', 'default', 0);
$queue->setContainer($manager->getContainer());

if ($argv[1] === 'push') {
    $queue->pushRaw(json_encode(['name' => $order]));
}

if ($argv[1] === 'read') {
    $db->table('jobs')->insertOrIgnore(['name' => $order]);
    if ($db->table('jobs')->where('name', $order)->exists()) {
        $db->table('order_keys')->insertOrIgnore(['name' => $order]);
    }
}

for (; $argv[1] === 'work'; usleep(100_000)) {
    try {
        $job = $queue->pop();
        $job && $db->table('order_keys')->insertOrIgnore($job->payload());
        $job?->delete();
    } catch (Exception $error) {
        // Laravel's own worker ends only after a lost connection.
        if ($isFixed || str_contains($error->getMessage(), 'gone away')) {
            exit(1);
        }
    }
}
