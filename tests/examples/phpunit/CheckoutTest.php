<?php

// Run it with: plait run -- phpunit CheckoutTest.php

declare(strict_types=1);

namespace Example;

use PHPUnit\Framework\TestCase;

final class CheckoutTest extends TestCase
{
    public static function setUpBeforeClass(): void
    {
        require_once __DIR__ . '/Checkout.php';
        Checkout::connect()->exec('CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, name VARCHAR(80))');
        Checkout::connect()->exec('CREATE TABLE order_keys (name VARCHAR(80) PRIMARY KEY)');
    }

    public function testALostAnswerDoublesAnOrderWithoutAKey(): void
    {
        $this->assertSame(2, $this->storedAfterLostAnswer('faulty', hasKey: false));
    }

    public function testAKeyMakesTheRepeatHarmless(): void
    {
        $this->assertSame(1, $this->storedAfterLostAnswer('repaired', hasKey: true));
    }

    private function storedAfterLostAnswer(string $order, bool $hasKey): int
    {
        $this->plait('aim answer-lost COMMIT');
        Checkout::place($order, $hasKey);
        $this->plait('aim fired');

        $count = Checkout::connect()->prepare('SELECT COUNT(*) FROM orders WHERE name = ?');
        $count->execute([$order]);
        return (int) $count->fetchColumn();
    }

    private function plait(string $words): void
    {
        exec("plait $words 2>&1", $output, $code);
        $this->assertSame(0, $code, implode("\n", $output));
    }
}
