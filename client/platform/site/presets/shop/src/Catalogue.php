<?php

declare(strict_types=1);

namespace Shop;

use Redis;

/** The categories and the products. */
final class Catalogue
{
    /** This database of the cache answers at once, and may lose its newest writes. */
    private const CACHE_DATABASE = 1;

    public function __construct(private readonly Database $database)
    {
    }

    /** @return list<array<string, string>> */
    public function categories(): array
    {
        $cache = new Redis();
        $cache->connect((string) getenv('REDIS_HOST'), (int) getenv('REDIS_PORT'));
        if ((string) getenv('REDIS_PASSWORD') !== '') {
            $cache->auth((string) getenv('REDIS_PASSWORD'));
        }
        $cache->select(self::CACHE_DATABASE);
        /** @var string|false $kept */
        $kept = $cache->get('shop:categories');
        if ($kept === false) {
            $rows = $this->database->rows('SELECT slug, name, story FROM shop_categories ORDER BY place');
            $cache->setex('shop:categories', 60, json_encode($rows, JSON_THROW_ON_ERROR));
            return $rows;
        }
        /** @var list<array<string, string>> */
        return json_decode($kept, true, flags: JSON_THROW_ON_ERROR);
    }

    /** @return list<array<string, string>> */
    public function all(): array
    {
        return $this->database->rows('SELECT * FROM shop_products ORDER BY id');
    }

    /** @return list<array<string, string>> */
    public function inCategory(string $slug): array
    {
        return $this->database->rows('SELECT * FROM shop_products WHERE category = ? ORDER BY id', [$slug]);
    }

    /**
     * @param list<int> $ids
     * @return list<array<string, string>> in the order of the ids
     */
    public function some(array $ids): array
    {
        $list = implode(',', [0, ...$ids]);
        return $this->database->rows("SELECT * FROM shop_products WHERE id IN ($list) ORDER BY FIELD(id, $list)");
    }

    /** @return list<array<string, string>> */
    public function matching(string $words): array
    {
        return $this->database->rows('SELECT * FROM shop_products WHERE MATCH (name, story) AGAINST (?)', [$words]);
    }

    /** Without a picture, the product keeps its own. */
    public function change(int $id, int $cents, string $picture): void
    {
        $this->database->rows(
            "UPDATE shop_products SET cents = ?, picture = IF(? = '', picture, ?) WHERE id = ?",
            [$cents, $picture, $picture, $id],
        );
        Cdn::purge("product-$id lists");
    }
}
