//! The tables and queries of a shop. Its size is `--products`.

use super::drawn;

/// A table's name and columns, its rows for each product, and the values of a row by its number and the number of
/// products.
type Table = (&'static str, &'static str, u64, fn(u64, u64) -> String);

pub const TABLES: [Table; 4] = [
    (
        "bench_product",
        "id INT PRIMARY KEY, sku VARCHAR(40), added INT, UNIQUE (sku), KEY (added)",
        1,
        |n, _| format!("{n}, 'art-{n:06}', {}", n * 60),
    ),
    (
        "bench_attribute",
        "id INT PRIMARY KEY, product INT, name INT, choice INT, UNIQUE (product, name), KEY (name, choice)",
        4,
        |n, all| format!("{n}, {}, {}, {}", n / 4, n % 4, drawn(n, all / 50)),
    ),
    (
        "bench_shelf",
        "category INT, product INT, place INT, PRIMARY KEY (category, product), KEY (product)",
        1,
        |n, all| format!("{}, {n}, {}", drawn(n, all / 100), drawn(!n, 500)),
    ),
    (
        "bench_sold",
        "id INT PRIMARY KEY, cart INT, product INT, price DECIMAL(10,2), KEY (cart), KEY (product)",
        2,
        |n, all| format!("{n}, {}, {}, {}.99", n / 3, drawn(n, all), drawn(!n, 80)),
    ),
];

pub const QUERIES: [(&str, &str); 14] = [
    (
        "a category's first page",
        "SELECT p.sku FROM bench_product p JOIN bench_shelf s ON s.product = p.id WHERE s.category = 3 \
         ORDER BY s.place, p.id LIMIT 12",
    ),
    (
        "products with an attribute",
        "SELECT p.sku FROM bench_product p JOIN bench_attribute a ON a.product = p.id WHERE a.name = 1 AND a.choice = 9 \
         ORDER BY p.id",
    ),
    (
        "attributes of ten products",
        "SELECT product, name, choice FROM bench_attribute WHERE name IN (0, 2) \
         AND product IN (2, 30, 71, 104, 230, 333, 480, 611, 790, 902) ORDER BY product, name",
    ),
    (
        "counts for a filter",
        "SELECT a.choice, COUNT(DISTINCT a.product) FROM bench_attribute a JOIN bench_shelf s USING (product) \
         WHERE s.category = 3 AND a.name = 1 GROUP BY a.choice ORDER BY a.choice",
    ),
    ("the newest products", "SELECT sku FROM bench_product ORDER BY added DESC LIMIT 24"),
    ("a late page", "SELECT id, sku FROM bench_product ORDER BY id LIMIT 900, 24"),
    ("the start of a name", "SELECT sku FROM bench_product WHERE sku LIKE 'art-0007%' ORDER BY sku"),
    ("the greatest id", "SELECT MAX(id) FROM bench_sold"),
    ("the number of rows", "SELECT COUNT(*) FROM bench_sold"),
    ("OR on two keys", "SELECT id FROM bench_sold WHERE product = 40 OR cart = 40 ORDER BY id"),
    (
        "IN with a subquery",
        "SELECT sku FROM bench_product WHERE id IN (SELECT product FROM bench_sold WHERE cart = 40) ORDER BY sku",
    ),
    (
        "products never sold",
        "SELECT COUNT(*) FROM bench_product p WHERE NOT EXISTS (SELECT * FROM bench_sold s WHERE s.product = p.id)",
    ),
    (
        "the best sellers",
        "SELECT product, SUM(price) total FROM bench_sold GROUP BY product ORDER BY total DESC, product LIMIT 5",
    ),
    (
        "a join with a grouped table",
        "SELECT COUNT(*), MAX(g.times) FROM bench_product p \
         JOIN (SELECT product, COUNT(*) times FROM bench_sold GROUP BY product) g ON g.product = p.id",
    ),
];
