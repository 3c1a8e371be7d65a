<?php

declare(strict_types=1);

namespace Example;

use PDO;
use PDOException;

/** A checkout that tries again after a failure. */
final class Checkout
{
    private const ATTEMPTS = 3;
    private const DUPLICATE_KEY = 1062;

    public static function connect(): PDO
    {
        [$host, $port] = explode(':', (string) getenv('PLAIT_SQL'));
        return new PDO("mysql:host=$host;port=$port;dbname=" . getenv('DB_NAME'), getenv('DB_USER'), getenv('DB_PASS'));
    }

    /** Without a key, it stores the order twice if the answer to its COMMIT is lost. */
    public static function place(string $order, bool $hasKey): void
    {
        for ($attempt = 1;; $attempt++) {
            try {
                self::store($order, $hasKey);
                return;
            } catch (PDOException $error) {
                if (($error->errorInfo[1] ?? 0) === self::DUPLICATE_KEY) {
                    return;
                }
                if ($attempt === self::ATTEMPTS) {
                    throw $error;
                }
            }
        }
    }

    private static function store(string $order, bool $hasKey): void
    {
        $db = self::connect();
        $db->beginTransaction();
        if ($hasKey) {
            $db->prepare('INSERT INTO order_keys VALUES (?)')->execute([$order]);
        }
        $db->prepare('INSERT INTO orders (name) VALUES (?)')->execute([$order]);
        $db->commit();
    }
}
