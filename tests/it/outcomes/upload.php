<?php

// Inserts a large row in autocommit with each of PHP's drivers. Prints the error number that each reports, or 0.
// Usage: php upload.php PORT BYTES

declare(strict_types=1);

[, $port, $bytes] = $argv;
$insert = 'INSERT INTO upload (body) VALUES (?)';
$body = str_repeat('x', (int) $bytes);

foreach (['emulated' => true, 'native' => false] as $kind => $isEmulated) {
    $options = [PDO::ATTR_EMULATE_PREPARES => $isEmulated];
    $pdo = new PDO("mysql:host=127.0.0.1;port=$port;dbname=shop", 'plait', 'plait', $options);
    try {
        $pdo->prepare($insert)->execute([$body]);
        echo "PDO $kind: 0\n";
    } catch (PDOException $error) {
        echo "PDO $kind: {$error->errorInfo[1]}\n";
    }
}

$mysqli = new mysqli('127.0.0.1', 'plait', 'plait', 'shop', (int) $port);
try {
    $mysqli->prepare($insert)->execute([$body]);
    echo "mysqli: 0\n";
} catch (mysqli_sql_exception $error) {
    echo "mysqli: {$error->getCode()}\n";
}
