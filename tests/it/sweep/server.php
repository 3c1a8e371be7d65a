<?php

// A server for the tests of `plait sweep`: /DRIVER/KEYED/ORDER places an order. Its connections outlive a request.

declare(strict_types=1);

[, $driver, $isKeyed, $order] = explode('/', $_SERVER['REQUEST_URI']);
[$host, $port] = explode(':', (string) getenv('PLAIT_SQL'));
[$user, $password, $name] = [getenv('DB_USER'), getenv('DB_PASS'), getenv('DB_NAME')];
$statements = ['INSERT INTO orders (name) VALUES (?)'];
if ($isKeyed === 'keyed') {
    $statements[] = 'INSERT INTO order_keys VALUES (?)';
}

$count = static function () use ($order): void {
    $url = parse_url((string) getenv('REDIS_URL'));
    $cache = new Redis();
    $cache->pconnect($url['host'], $url['port']);
    $cache->auth($url['pass']);
    $cache->pipeline()->get('visits')->incr('visits')->exec();
    $cache->multi()->set("cart:$order", '1')->expire("cart:$order", 60)->exec();
    $cache->eval("return redis.call('DEL', KEYS[1])", ["cart:$order"], 1);
};

$store = static function () use ($driver, $order, $statements, $host, $port, $user, $password, $name): void {
    if ($driver === 'pdo') {
        $options = [PDO::ATTR_PERSISTENT => true, PDO::ATTR_EMULATE_PREPARES => false];
        $db = new PDO("mysql:host=$host;port=$port;dbname=$name", $user, $password, $options);
        $db->beginTransaction();
    } else {
        $db = new mysqli("p:$host", $user, $password, $name, (int) $port);
        $db->begin_transaction();
    }
    try {
        foreach ($statements as $statement) {
            $db->prepare($statement)->execute([$order]);
        }
        $db->commit();
    } catch (PDOException | mysqli_sql_exception $error) {
        // A persistent connection would keep its transaction, and would stay with a read-only server.
        [['id' => $id]] = [...$db->query('SELECT CONNECTION_ID() AS id')];
        $end = str_contains($error->getMessage(), 'read-only') ? "KILL $id" : 'ROLLBACK';
        $db instanceof PDO ? $db->exec($end) : $db->query($end);
        throw $error;
    }
};

$count();
try {
    $store();
} catch (PDOException | mysqli_sql_exception) {
    $store();
}
