<?php

declare(strict_types=1);

namespace Shop;

/** The visitor's session. PHP keeps it in the cache, so any node can answer the next request. */
final class Session
{
    /** A random name that lasts as long as the session. The drill finds a lost session by it. */
    public static function visitor(): string
    {
        return self::get('visitor');
    }

    public static function get(string $name): string
    {
        self::open();
        return isset($_SESSION[$name]) && is_string($_SESSION[$name]) ? $_SESSION[$name] : '';
    }

    public static function set(string $name, string $value): void
    {
        self::open();
        $_SESSION[$name] = $value;
    }

    /** @return array<int, int> the quantity of each product */
    public static function cart(): array
    {
        parse_str(self::get('cart'), $stored);
        $cart = [];
        foreach ($stored as $product => $quantity) {
            $cart[(int) $product] = (int) $quantity;
        }
        return $cart;
    }

    /** @param array<int, int> $cart */
    public static function setCart(array $cart): void
    {
        self::set('cart', http_build_query($cart));
    }

    public static function close(): void
    {
        if (session_status() === PHP_SESSION_ACTIVE) {
            Timing::of('cache', 'stores the session', session_write_close(...));
        }
    }

    private static function open(): void
    {
        if (session_status() !== PHP_SESSION_ACTIVE) {
            Timing::of('cache', 'reads the session', static fn (): bool => session_start([
                'name' => 'shop',
                'cookie_httponly' => true,
                'cookie_samesite' => 'Lax',
                'cache_limiter' => '',
                'gc_maxlifetime' => 86400,
            ]));
            $_SESSION['visitor'] ??= bin2hex(random_bytes(12));
        }
    }
}
