<?php

// A small program for each mechanism of `plait sweep`: `php programs.php NAME`. Without a fault, each one works.

declare(strict_types=1);

$order = (string) getenv('PLAIT_ORDER');
$store = "INSERT INTO orders (name) VALUES ('$order')";
$storeOnce = "INSERT IGNORE INTO order_keys VALUES ('$order')";
$debit = 'UPDATE accounts SET balance = balance - 10 WHERE id = 1';
$credit = 'UPDATE accounts SET balance = balance + 10 WHERE id = 2';

$connect = static fn (string $door = 'PLAIT_SQL') => new mysqli(getenv($door), 'plait', 'plait', 'shop');

$send = static function (string ...$statements) use ($connect): mysqli {
    $db = $connect();
    array_map($db->query(...), $statements);
    return $db;
};

$redis = static function (float $timeout = 60, ?int $port = null): Redis {
    $cache = new Redis();
    $cache->connect('127.0.0.1', $port ?? parse_url(getenv('REDIS_URL'))['port'], 60, null, 0, $timeout);
    $cache->auth('plait');
    return $cache;
};

/** Does the work again after an error that passes the test. */
$retry = static function (callable $work, ?callable $isPassing = null): void {
    try {
        $work();
    } catch (Exception $error) {
        $isPassing === null || $isPassing($error) ? $work() : throw $error;
    }
};

/** Sends the commands at once, and returns all that comes back. */
$pipeline = static function (string ...$commands): string {
    $socket = fsockopen('127.0.0.1', parse_url(getenv('REDIS_URL'))['port']);
    fwrite($socket, implode("\r\n", ['AUTH plait', ...$commands, "QUIT\r\n"]));
    return stream_get_contents($socket);
};

/** Makes one sound write, and then repeats a hidden one after any error. */
$hidden = static fn (string ...$statements) => [$send($storeOnce), $retry(fn () => $send(...$statements))];

$afterSubscribing = static function (string $hello) use ($send, $storeOnce, $pipeline): void {
    $send($storeOnce);
    $pay = fn () => $pipeline($hello, 'SUBSCRIBE a b', 'PSUBSCRIBE c', 'UNSUBSCRIBE', 'PUNSUBSCRIBE c', 'INCR paid');
    str_ends_with($pay(), "\r\n+OK\r\n") || $pay();
};

/** Works off the table `jobs`, each job with the statements that `$steps` gives for it. */
$drain = static function (callable $steps, ?mysqli $db = null) use ($connect): void {
    $db ??= $connect();
    foreach ($db->query('SELECT name FROM jobs')->fetch_all() as [$job]) {
        $done = "DELETE FROM jobs WHERE name = '$job'";
        array_map($db->query(...), $steps("INSERT INTO orders (name) VALUES ('$job')", $done));
    }
};
$apart = static fn (string ...$steps) => $steps;
$atomic = static fn (string ...$steps) => ['BEGIN', ...$steps, 'COMMIT'];

$poll = static function (callable $steps) use ($connect, $drain): void {
    for ($db = $connect();; usleep(50_000)) {
        $db->query('UPDATE accounts SET balance = balance + 1 WHERE id = 2');
        $drain($steps, $db);
    }
};

$programs = [
    'second-begin' => fn () => $hidden('BEGIN', $store, 'BEGIN'),
    'chain' => fn () => $hidden('BEGIN', $store, 'COMMIT AND CHAIN'),
    'autocommit' => fn () => $hidden('SET autocommit = 0', $store, 'SET autocommit = 1'),
    'function' => fn () => $hidden("SELECT place('$order')"),
    'comment' => fn () => $hidden("/*!40000 $store */"),
    'subscriber-2' => fn () => $afterSubscribing('HELLO 2'),
    'subscriber-3' => fn () => $afterSubscribing('HELLO 3'),
    'random-key' => function () use ($retry, $redis, $order): void {
        $key = 'cart:x' . str_shuffle('abcdefghij-_') . 'x';
        $retry(fn () => $redis()->rPush($key, $order));
    },
    'sometimes' => function () use ($send, $store, $storeOnce): void {
        $send($store)->query('SELECT COUNT(*) FROM orders')->fetch_column() % 9 === 0 && $send($storeOnce);
    },
    'sentinel' => function () use ($retry, $redis, $order): void {
        $sentinel = new Redis();
        $sentinel->connect('127.0.0.1', (int) explode(':', getenv('PLAIT_SENTINEL_NODES'))[1]);
        $sentinel->auth('plait');
        [, $port] = $sentinel->rawCommand('SENTINEL', 'get-master-addr-by-name', 'mymaster');
        $retry(fn () => $redis(60, (int) $port)->rPush('orders', $order));
    },

    'pipeline' => function () use ($pipeline, $order): void {
        $push = fn () => $pipeline('SADD queues orders', "RPUSH orders $order");
        exit(substr_count($push() ?: $push(), ':') === 2 ? 0 : 1);
    },
    'time-out' => function () use ($retry, $redis, $order): void {
        $began = microtime(true);
        $retry(fn () => $redis(2)->rPush('orders', $order), fn () => microtime(true) - $began > 2);
    },
    'server-error' => fn () => $retry(fn () => $send($store), fn ($error) => $error->getCode() < 2000),
    'ignored-conflict' => function () use ($connect, $order): void {
        try {
            $connect()->execute_query('INSERT INTO orders (name) VALUES (?)', [$order]);
        } catch (mysqli_sql_exception $error) {
            exit($error->getCode() === 1213 ? 0 : 1);
        }
    },
    'reader' => function (string $setting = 'SET NAMES utf8mb4') use ($connect, $send, $storeOnce, $store): void {
        $send($storeOnce);
        $reader = $connect('PLAIT_SQL_READER');
        $reader->query($setting);
        $found = $reader->execute_query('SELECT 1 FROM order_keys WHERE name = ?', [getenv('PLAIT_ORDER')]);
        $found->num_rows > 0 && $send($store);
    },
    'look-first' => fn () => $retry(function () use ($connect, $send, $store, $order): void {
        $connect()->query("SELECT 1 FROM orders WHERE name = '$order'")->num_rows > 0 || $send($store);
    }),
    'push' => fn () => $redis()->rPush('orders', $order),
    'lock' => function () use ($redis, $connect): void {
        $redis()->set('lock', '1', ['nx']) || exit(1);
        $db = $connect();
        $left = $db->query('SELECT qty FROM stock')->fetch_column() - 1;
        $db->query("UPDATE stock SET qty = $left");
        $redis()->del('lock');
    },

    'lock-wait' => function () use ($retry, $send, $store, $debit): void {
        $db = $send('BEGIN');
        $retry(fn () => array_map($db->query(...), [$store, $debit]), fn ($error) => $error->getCode() === 1205);
        $db->commit();
    },
    'renamed' => function () use ($connect, $order): void {
        $db = $connect();
        $old = $db->execute_query('SELECT name, qty FROM ledger')->fetch_column();
        $db->query("INSERT INTO orders (name) VALUES ('$order')");
        try {
            $db->execute_query('UPDATE orders SET name = ? WHERE id = ?', ["$old $order", $db->insert_id]);
        } catch (mysqli_sql_exception) {
            $connect()->query("INSERT INTO orders (name) VALUES ('$order')");
        }
    },
    'elsewhere' => fn () => [$redis()->rPush('orders', $order), $connect('OTHER_SQL')->query('DO SLEEP(0.1)')],

    'transfer' => fn () => $send(...$atomic($debit, $credit)),
    'retried-transfer' => fn () => $retry(fn () => $send(...$atomic($debit, $credit))),
    'half-transfer' => fn () => $send($debit, $credit),
    'message' => fn () => [$send($store), $retry(fn () => $redis()->publish('mail', $order))],
    'session' => function () use ($retry, $redis, $send, $store): void {
        $key = 'session:' . uniqid();
        $retry(fn () => [$redis()->hIncrBy($key, 'writes', 1), $redis()->expire($key, 30)]);
        $send($store);
    },
    'mail-in-any-case' => function () use ($send, $store, $storeOnce): void {
        try {
            $send($store);
        } finally {
            $send($storeOnce);
        }
    },
    'random-amount' => fn () => $send('UPDATE stock SET qty = qty - ' . random_int(1, 100_000)),
    'compensation' => fn () => $retry(function () use ($send, $storeOnce, $order): void {
        $attempt = uniqid();
        try {
            $send("INSERT INTO ledger VALUES ('$attempt', '$order', -1)", $storeOnce);
        } catch (Exception $error) {
            $send("INSERT INTO ledger SELECT 'un$attempt', name, 1 FROM ledger WHERE id = '$attempt'");
            throw $error;
        }
    }),
    'migration' => function (string $guard = '') use ($connect, $send): void {
        if ($connect()->query('SELECT 1 FROM jobs')->num_rows === 0) {
            $send("CREATE TABLE $guard notes (id INT PRIMARY KEY)", "INSERT INTO jobs VALUES ('notes')");
        }
    },

    'enqueue' => fn () => $send("INSERT INTO jobs VALUES ('$order')"),
    'drain' => fn () => $drain($apart),
    'worker' => fn () => $poll($apart),
    'atomic-worker' => fn () => $poll($atomic),
    'popping-worker' => function () use ($redis, $send, $retry): void {
        for ($cache = $redis();;) {
            foreach (array_slice($cache->blPop('orders', 1) ?: [], 1) as $job) {
                usleep(200_000);
                $retry(fn () => $send("INSERT IGNORE INTO order_keys VALUES ('$job')"));
            }
        }
    },
    // It moves a job that has failed to another list, and takes it back three seconds later.
    'retrying-worker' => function () use ($redis, $send): void {
        for ($cache = $redis(), $due = INF;;) {
            foreach (array_slice($cache->blPop('orders', 1) ?: [], 1) as $job) {
                try {
                    $send("INSERT IGNORE INTO order_keys VALUES ('$job')");
                } catch (Exception) {
                    $cache->rPush('retries', $job);
                    $due = microtime(true) + 3;
                }
            }

            if (microtime(true) > $due) {
                $cache->rPopLPush('retries', 'orders');
                $due = INF;
            }
        }
    },
    // It puts a job that has failed aside for some seconds, and goes on with others.
    'patient-worker' => function () use ($connect, $send): void {
        for ($due = [], $db = $connect();; usleep(50_000)) {
            foreach ($db->query('SELECT name FROM jobs')->fetch_all() as [$job]) {
                try {
                    if (($due[$job] ?? 0) < microtime(true)) {
                        $send("INSERT INTO orders (name) VALUES ('$job')", "DELETE FROM jobs WHERE name = '$job'");
                    }
                } catch (Exception) {
                    $due[$job] = microtime(true) + 6;
                }
            }
        }
    },
    'locking-worker' => function () use ($connect): void {
        for ($db = $connect();; usleep(50_000)) {
            $db->query('BEGIN');
            foreach ($db->query('SELECT name FROM jobs LIMIT 1 FOR UPDATE')->fetch_all() as [$job]) {
                $db->query("INSERT INTO orders (name) VALUES ('$job')");
                $db->query("DELETE FROM jobs WHERE name = '$job'");
            }
            $db->query('COMMIT');
        }
    },
    // After its restart, it polls a job until its own lease of that job has expired.
    'leasing-worker' => function () use ($connect, $send, $redis): void {
        for ($db = $connect(), $cache = $redis();; usleep(200_000)) {
            foreach ($db->query('SELECT name FROM jobs')->fetch_all() as [$job]) {
                if ($cache->set("lease:$job", '1', ['nx', 'ex' => 15])) {
                    $send("INSERT INTO orders (name) VALUES ('$job')", "DELETE FROM jobs WHERE name = '$job'");
                }
            }
        }
    },
    // Its two threads take turns, and a conflict breaks one for good.
    'limping-server' => function (string $path) use ($send): void {
        @unlink($path);
        $server = stream_socket_server("unix://$path");
        $isBroken = [false, false];
        for ($thread = 0; $client = stream_socket_accept($server, -1); $thread = 1 - $thread) {
            $name = trim(fgets($client));
            try {
                $isBroken[$thread] || $send("INSERT INTO orders (name) VALUES ('$name')") && fwrite($client, 'ok');
            } catch (Exception $error) {
                $isBroken[$thread] = $error->getCode() === 1213;
            }
            fclose($client);
        }
    },
    'look-then-store' => function (string $table) use ($connect, $order): void {
        $db = $connect();
        if ($db->query("SELECT 1 FROM $table WHERE name = '$order'")->num_rows === 0) {
            $db->query("INSERT IGNORE INTO $table (name) VALUES ('$order')");
        }
    },
    'rate-limit' => function () use ($redis): void {
        $cache = $redis();
        $cache->incr('rate') === 1 && $cache->expire('rate', 3600);
    },
    'limited-order' => function () use ($redis, $send, $store): void {
        $cache = $redis();
        $cache->incr('rate') === 1 && $cache->expire('rate', 3600);
        $send($store);
    },
    'cached-price' => function () use ($redis, $send, $storeOnce): void {
        $cache = $redis();
        $cache->get('price') === false && $cache->setEx('price', 3600, '10');
        $send($storeOnce);
    },
    'gives-up' => function (string $exitCode) use ($send, $storeOnce): void {
        for ($attempt = 0; $attempt < 3; $attempt++) {
            try {
                $send($storeOnce);
                return;
            } catch (mysqli_sql_exception $error) {
                $isRefused = $error->getCode() === 2002;
            }
        }
        exit($isRefused ? (int) $exitCode : 1);
    },
    'sold-out' => function () use ($connect, $order): void {
        $db = $connect();
        $db->query('BEGIN');
        $db->query('UPDATE stock SET qty = qty - 1 WHERE qty > 99');
        if ($db->affected_rows > 0) {
            $db->query("INSERT INTO orders (name) VALUES ('$order')");
            $db->query('COMMIT');
            return;
        }

        $db->query('ROLLBACK');
        $wait = fn () => $connect()->query("INSERT INTO ledger VALUES (UUID(), '$order', 1)");
        try {
            $wait();
        } catch (mysqli_sql_exception) {
            $wait();
        }
    },
    'empty-lock' => fn () => $send('BEGIN', 'SELECT name FROM jobs WHERE name > "a" FOR UPDATE', $store, 'COMMIT'),
    // One script both fetches and acknowledges a job. After a failed acknowledgement, the worker fetches no more.
    'script-worker' => function () use ($redis, $send, $retry): void {
        $script = "if ARGV[1] == 'fetch' then return redis.call('LINDEX', KEYS[1], 0) end redis.call('LPOP', KEYS[1])";
        for (;; usleep(50_000)) {
            $job = $redis()->eval($script, ['orders', 'fetch'], 1);
            if ($job !== false) {
                $retry(fn () => $send("INSERT IGNORE INTO order_keys VALUES ('$job')"));
                try {
                    $redis()->eval($script, ['orders', 'ack'], 1);
                } catch (RedisException) {
                    sleep(3600);
                }
            }
        }
    },
    // It stops waiting for a read, and takes that answer for the one to its next read.
    'impatient-server' => function (string $path) use ($send): void {
        @unlink($path);
        $server = stream_socket_server("unix://$path");
        for ($cache = false; $client = stream_socket_accept($server, -1); fclose($client)) {
            $name = trim(fgets($client));
            if ($cache === false || feof($cache)) {
                $cache = fsockopen('127.0.0.1', parse_url(getenv('REDIS_URL'))['port']);
                fwrite($cache, "AUTH plait\r\n");
                fgets($cache);
            }

            $token = crc32($name);
            stream_set_timeout($cache, 1);
            fwrite($cache, "EVAL_RO \"return {ok = ARGV[1]}\" 0 $token\r\n");
            $answer = fgets($cache);
            if ($answer !== false) {
                $whose = $answer === "+$token\r\n" ? 'own' : 'foreign';
                $send("INSERT INTO ledger VALUES ('$name', '$whose', 1)");
                fwrite($client, 'ok');
            }
        }
    },
    'restless-worker' => function () use ($send): void {
        while ($send("INSERT INTO orders (name) VALUES ('noise')")) {
            usleep(100_000);
        }
    },
    // A server with a pool of three, to which a conflict does not return its connection.
    'leaking-server' => function (string $path) use ($connect): void {
        @unlink($path);
        [$server, $leaked, $db] = [stream_socket_server("unix://$path"), [], null];
        for (; $client = stream_socket_accept($server, -1); fclose($client)) {
            try {
                $db ??= count($leaked) < 3 ? $connect() : throw new Exception('the pool is empty');
                $db->execute_query('INSERT INTO orders (name) VALUES (?)', [trim(fgets($client))]);
                fwrite($client, 'ok');
            } catch (Exception $error) {
                [$leaked, $db] = [$error->getCode() === 1213 ? [...$leaked, $db] : $leaked, null];
            }
        }
    },
    'ask' => function (string $path) use ($order): void {
        fwrite($server = stream_socket_client("unix://$path"), "$order\n");
        exit(stream_get_contents($server) === 'ok' ? 0 : 1);
    },
];

$programs[$argv[1]](...array_slice($argv, 2));
