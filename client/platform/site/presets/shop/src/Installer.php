<?php

declare(strict_types=1);

namespace Shop;

/** Fills an empty database. It changes nothing that is there. */
final class Installer
{
    private const TABLES = [
        'shop_categories (slug VARCHAR(20) PRIMARY KEY, place INT NOT NULL, name VARCHAR(50), story VARCHAR(200))',
        'shop_products (id INT PRIMARY KEY, category VARCHAR(20) NOT NULL, name VARCHAR(100) NOT NULL,
            story VARCHAR(400) NOT NULL, cents INT NOT NULL, picture VARCHAR(100) NOT NULL,
            KEY (category), FULLTEXT (name, story))',
        'shop_lines (order_id BIGINT, product INT, name VARCHAR(100), quantity INT, cents INT,
            PRIMARY KEY (order_id, product))',
        'shop_checkouts (id BIGINT AUTO_INCREMENT PRIMARY KEY, request VARCHAR(64) NOT NULL)',
        'shop_orders (id BIGINT AUTO_INCREMENT PRIMARY KEY, order_key VARCHAR(64) NOT NULL UNIQUE,
            name VARCHAR(100) NOT NULL, email VARCHAR(100) NOT NULL, node CHAR(2) NOT NULL, placed DATETIME(3) NOT NULL,
            paid_via VARCHAR(45), confirmed_by CHAR(2), KEY (placed), KEY (paid_via), KEY (confirmed_by))',
    ];

    private const CATEGORIES = [
        ['tea', 1, 'Tea', 'Loose leaves, in tins of 100 g.'],
        ['coffee', 2, 'Coffee', 'Whole beans, in bags of 250 g.'],
        ['ware', 3, 'Pots and cups', 'Stoneware that may go into the dishwasher.'],
    ];

    /** Each has its category, name, story and price, and the shape and hue of its picture. */
    private const PRODUCTS = [
        ['tea', 'Green Quorum', 'A mild green tea. Two leaves out of three are enough.', 890, 'tin', 130],
        ['tea', 'Earl Lease', 'Black tea with bergamot. Best before it expires.', 750, 'tin', 215],
        ['tea', 'Red Replica', 'Rooibos with vanilla. Every cup is the same as the first.', 640, 'tin', 8],
        ['tea', 'Jasmine Snapshot', 'Green tea, scented with the flowers of one night.', 1120, 'tin', 290],
        ['coffee', 'Leader Espresso', 'A dark roast that always comes first.', 1250, 'bag', 22],
        ['coffee', 'Follower Filter', 'A light roast, with notes of whatever the leader had.', 1090, 'bag', 42],
        ['coffee', 'Cold Standby', 'Ground coarsely for cold brew. Ready when you need it.', 980, 'bag', 195],
        ['coffee', 'Idle Decaf', 'All of the taste, and none of the load.', 1010, 'bag', 160],
        ['ware', 'Big Pot', 'A teapot for six cups, with a steel sieve.', 3900, 'pot', 200],
        ['ware', 'Spare Pot', 'A green teapot, for the day on which the big one breaks.', 2900, 'pot', 110],
        ['ware', 'Morning Mug', 'A large mug that keeps coffee warm.', 1400, 'mug', 35],
        ['ware', 'Evening Cup', 'A cup for one last tea.', 1200, 'mug', 255],
    ];

    /** For each shape: its body, and its dark parts. */
    private const SHAPES = [
        'tin' => ['M140 92h120v146q0 12-12 12h-96q-12 0-12-12z', 'M134 72q0-10 10-10h112q10 0 10 10v24h-132z'],
        'bag' => ['M150 78h100l20 160q1 12-11 12h-118q-12 0-11-12z', 'M146 56h108v26h-108z'],
        'pot' => [
            'M200 106c56 0 80 42 80 80 0 32-20 54-36 64h-88c-16-10-36-32-36-64l-46-66h24l34 30c12-26 34-44 68-44z',
            'M164 112q8-22 28-25a12 12 0 1 1 16 0q20 3 28 25zM264 138c70-24 78 76 8 82l4-14c48-6 42-72-5-55z',
        ],
        'mug' => ['M132 100h128v118q0 32-32 32h-64q-32 0-32-32z', 'M260 122c66-6 66 96 0 92v-16c44 2 44-64 0-60z'],
    ];

    public function __construct(private readonly Database $database)
    {
    }

    public function run(): void
    {
        foreach (self::TABLES as $table) {
            $this->database->rows("CREATE TABLE IF NOT EXISTS $table");
        }
        $media = __DIR__ . '/../pub/media/products';
        if (!is_dir($media)) {
            mkdir($media);
        }
        $this->database->rows('BEGIN');
        foreach (self::CATEGORIES as $category) {
            $this->database->rows('INSERT IGNORE INTO shop_categories VALUES (?, ?, ?, ?)', $category);
        }
        foreach (self::PRODUCTS as $place => [$category, $name, $story, $cents, $shape, $hue]) {
            $id = $place + 1;
            if (!is_file("$media/$id.svg") || filesize("$media/$id.svg") === 0) {
                file_put_contents("$media/$id.svg", self::picture(self::SHAPES[$shape], $hue));
            }
            $row = [$id, $category, $name, $story, $cents, "products/$id.svg"];
            $this->database->rows('INSERT IGNORE INTO shop_products VALUES (?, ?, ?, ?, ?, ?)', $row);
        }
        $this->database->rows('COMMIT');
        if (!Search::index((new Catalogue($this->database))->all())) {
            throw new \RuntimeException('the search servers did not take the products');
        }
        Cdn::purge('lists');
    }

    /** @param array{string, string} $shape */
    private static function picture(array $shape, int $hue): string
    {
        return <<<SVG
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 400 300">
            <path d="M0 0h400v300H0z" fill="hsl($hue,40%,91%)"/>
            <ellipse cx="200" cy="252" rx="104" ry="9" fill="hsl($hue,28%,80%)"/>
            <path d="$shape[0]" fill="hsl($hue,42%,46%)"/><path d="$shape[1]" fill="hsl($hue,42%,28%)"/>
            <circle cx="198" cy="174" r="35" fill="#fffaf0"/>
            <path d="M182 190c-4-24 10-34 33-33 1 23-9 37-33 33z" fill="hsl($hue,42%,36%)"/>
            </svg>
            SVG;
    }
}
