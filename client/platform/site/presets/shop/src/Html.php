<?php

declare(strict_types=1);

namespace Shop;

/** The parts that several pages share. Every text from outside passes through `text`. */
final class Html
{
    public static function text(string $text): string
    {
        return htmlspecialchars($text, ENT_QUOTES | ENT_SUBSTITUTE);
    }

    /** A value from the shared file app/etc/shop.json. */
    public static function setting(string $name): string
    {
        /** @var ?array<string, string> $settings */
        static $settings = null;
        try {
            /** @var array<string, string> $settings */
            $settings ??= json_decode((string) file_get_contents(__DIR__ . '/../app/etc/shop.json'), true);
        } catch (\ErrorException $error) {
            // The page that reports this error needs settings too.
            $settings = [];
            throw $error;
        }
        return self::text($settings[$name] ?? '');
    }

    public static function price(int $cents): string
    {
        return self::setting('currency') . number_format($cents / 100, 2);
    }

    /** @param array<string, string> $product */
    public static function picture(array $product): string
    {
        return '<img src="/media/' . self::text($product['picture']) . '" alt="" width="400" height="300">';
    }

    /** @param list<array<string, string>> $products */
    public static function shelf(array $products): string
    {
        $cards = '';
        foreach ($products as $product) {
            $cards .= "<li><a href=\"/product/{$product['id']}\">" . self::picture($product)
                . '<b>' . self::text($product['name']) . '</b>'
                . '<span>' . self::price((int) $product['cents']) . '</span></a></li>';
        }
        return "<ul class=\"shelf\">$cards</ul>";
    }

    /** @param list<array<string, string>> $lines */
    public static function bill(array $lines): string
    {
        [$rows, $total] = ['', 0];
        foreach ($lines as $line) {
            $cents = (int) $line['cents'] * (int) $line['quantity'];
            $total += $cents;
            $rows .= "<tr><td>{$line['quantity']} × " . self::text($line['name'])
                . '<td class="sum">' . self::price($cents);
        }
        return "<table>$rows<tr><th>Total<th class=\"sum\">" . self::price($total) . '</table>';
    }

    public static function page(string $title, string $main): string
    {
        [$title, $name, $node] = [self::text($title), self::setting('name'), (string) getenv('PLAIT_NODE')];
        return <<<HTML
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>$title · $name</title>
            <link rel="stylesheet" href="/static/shop.css">
            <link rel="icon" href="/media/products/1.svg">
            <header>
              <a class="name" href="/">$name</a>
              <nav><a href="/category/tea">Tea</a> <a href="/category/coffee">Coffee</a>
                <a href="/category/ware">Pots and cups</a></nav>
              <form action="/search" role="search"><input name="q" type="search" aria-label="Search"
                placeholder="Search"></form>
              <a href="/cart">Cart</a>
            </header>
            <main>$main</main>
            <footer>A demonstration of Plait: nothing is sold. This page was made on <b>$node</b>.
              <a href="/admin">Back office</a></footer>
            </html>
            HTML;
    }
}
