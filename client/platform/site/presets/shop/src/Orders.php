<?php

declare(strict_types=1);

namespace Shop;

use PDOException;

/**
 * The orders. A buyer who gets no answer sends the form again, so each order has a key that the form brings along.
 * The key is unique in the table, and every later step can be repeated.
 */
final class Orders
{
    private const DUPLICATE_KEY = 1062;
    private const CONFLICT = 1213;
    private const PAYMENT_ATTEMPTS = 60;
    private const PAYMENT_SECONDS = 16;

    public function __construct(private readonly Database $database)
    {
    }

    /** @return ?array<string, string> */
    public function find(string $key): ?array
    {
        return $this->database->rows('SELECT * FROM shop_orders WHERE order_key = ?', [$key])[0] ?? null;
    }

    /** @return list<array<string, string>> */
    public function lines(string $order): array
    {
        return $this->database->rows('SELECT * FROM shop_lines WHERE order_id = ? ORDER BY product', [$order]);
    }

    /** @return list<array<string, string>> */
    public function newest(): array
    {
        return $this->database->rows('SELECT * FROM shop_orders ORDER BY placed DESC LIMIT 15');
    }

    /** Notes that a checkout has run, so that the drill can count how often each request did. */
    public function noteCheckout(string $request): void
    {
        if (preg_match('/^\w{1,64}$/D', $request) === 1) {
            $this->database->rows('INSERT INTO shop_checkouts (request) VALUES (?)', [$request]);
        }
    }

    /**
     * Stores an order, unless one has this key.
     *
     * @param list<array<string, string>> $lines products, each with a quantity
     */
    public function place(string $key, string $name, string $email, array $lines): void
    {
        try {
            $this->database->rows('BEGIN');
            $this->database->rows(
                'INSERT INTO shop_orders (order_key, name, email, node, placed) VALUES (?, ?, ?, ?, NOW(3))',
                [$key, $name, $email, (string) getenv('PLAIT_NODE')],
            );
            foreach ($lines as $line) {
                $this->database->rows(
                    'INSERT INTO shop_lines VALUES (LAST_INSERT_ID(), ?, ?, ?, ?)',
                    [$line['id'], $line['name'], $line['quantity'], $line['cents']],
                );
            }
            $this->database->rows('COMMIT');
        } catch (PDOException $error) {
            if (!in_array($error->errorInfo[1] ?? 0, [self::DUPLICATE_KEY, self::CONFLICT], true)) {
                throw $error;
            }
            $this->database->rows('ROLLBACK');
        }
    }

    /** The node whose database takes this request's writes. */
    public function writer(): string
    {
        return $this->database->rows('SELECT @@wsrep_node_name AS name')[0]['name'];
    }

    /** A repeat writes the same bytes over the old ones, so the file is never empty in between. */
    public function writeInvoice(string $id): void
    {
        $directory = __DIR__ . '/../var/invoices';
        try {
            is_dir($directory) || mkdir($directory);
        } catch (\ErrorException) {
            // Another node has just made it. After any other failure, the next step fails too.
        }

        $file = fopen("$directory/$id", 'c');
        $isStored = $file !== false && fwrite($file, "invoice $id\n") !== false && fsync($file) && fclose($file);
        if (!$isStored) {
            throw new \RuntimeException("the invoice $id is not stored");
        }
    }

    /**
     * Has an order paid, and puts it into the queue. The cron job repeats whatever fails here.
     *
     * @param array<string, string> $order
     */
    public function finish(array $order): void
    {
        $key = ["Idempotency-Key: {$order['order_key']}"];
        [$attempts, $end] = [0, time() + self::PAYMENT_SECONDS];
        while ($order['paid_via'] === '' && $attempts++ < self::PAYMENT_ATTEMPTS && time() < $end) {
            $order['paid_via'] = (string) Http::send('POST', (string) getenv('PARTNER_URL'), $key, '', 2);
        }
        if ($order['paid_via'] !== '') {
            $this->database->rows(
                'UPDATE shop_orders SET paid_via = ? WHERE id = ? AND paid_via IS NULL',
                [$order['paid_via'], $order['id']],
            );
            $this->announce($order['id']);
        }
    }

    public function catchUp(): void
    {
        $late = 'SELECT * FROM shop_orders WHERE confirmed_by IS NULL AND placed < NOW(3) - INTERVAL 30 SECOND';
        foreach ($this->database->rows("$late LIMIT 20") as $order) {
            $this->finish($order);
        }
        if (Queue::exists()) {
            (new Queue())->drain($this->confirm(...));
            return;
        }
        $paid = 'SELECT id FROM shop_orders WHERE confirmed_by IS NULL AND paid_via IS NOT NULL';
        foreach ($this->database->rows($paid) as $order) {
            $this->confirm($order['id']);
        }
    }

    private function announce(string $id): void
    {
        try {
            if (Queue::exists()) {
                (new Queue())->publish($id);
            }
        } catch (\Exception $error) {
            error_log("the order $id is not in the queue yet: {$error->getMessage()}");
        }
    }

    /** Writes the mail into a file, and sends none. */
    private function confirm(string $id): void
    {
        $open = $this->database->rows('SELECT email FROM shop_orders WHERE id = ? AND confirmed_by IS NULL', [$id]);
        foreach ($open as $order) {
            file_put_contents(__DIR__ . '/../var/mail.log', "{$order['email']}: order $id is paid\n", FILE_APPEND);
            $node = (string) getenv('PLAIT_NODE');
            $this->database->rows('UPDATE shop_orders SET confirmed_by = ? WHERE id = ?', [$node, $id]);
        }
    }
}
