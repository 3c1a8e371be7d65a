-- Queries in the shapes that WordPress sends for a blog's pages, on tables with its keys.

CREATE OR REPLACE TABLE bench_entry (id BIGINT UNSIGNED PRIMARY KEY, author BIGINT UNSIGNED NOT NULL, made DATETIME NOT NULL,
  content LONGTEXT NOT NULL, title TEXT NOT NULL, status VARCHAR(20) NOT NULL, slug VARCHAR(200) NOT NULL, changed DATETIME NOT NULL,
  parent BIGINT UNSIGNED NOT NULL, type VARCHAR(20) NOT NULL, KEY (slug(191)), KEY (type, status, made, id), KEY (parent), KEY (author))
  COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_entry SELECT n, a % 12, '2019-01-01' + INTERVAL n * 15000 + b % 9000 SECOND, REPEAT(CONCAT('Some words on topic', c % 300, '. '), 30),
  CONCAT('Entry on topic', d % 300), IF(n % 4 = 3, 'inherit', IF(e % 20, 'publish', 'draft')), CONCAT('entry-', n),
  '2024-01-01' + INTERVAL n * 7919 % 10000 MINUTE, IF(n % 4 = 3, n - 1, 0), IF(n % 4 = 3, 'revision', IF(n % 100, 'post', 'page'))
  FROM bench_numbers WHERE n < 10000;
CREATE OR REPLACE TABLE bench_meta (id BIGINT UNSIGNED PRIMARY KEY, entry BIGINT UNSIGNED NOT NULL, name VARCHAR(255), content LONGTEXT,
  KEY (entry), KEY (name(191))) COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_meta SELECT n, n DIV 4, ELT(1 + n % 4, '_edited', 'price', 'colour', CONCAT('field', a % 30)),
  IF(n % 4 = 2, CONCAT('hue', b % 12), n * 7919 % 40000) FROM bench_numbers WHERE n < 40000;
CREATE OR REPLACE TABLE bench_term (id BIGINT UNSIGNED PRIMARY KEY, name VARCHAR(200) NOT NULL, KEY (name(191))) COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_term SELECT n, CONCAT('Term ', n) FROM bench_numbers WHERE n < 1000;
CREATE OR REPLACE TABLE bench_taxon (id BIGINT UNSIGNED PRIMARY KEY, term BIGINT UNSIGNED NOT NULL, family VARCHAR(32) NOT NULL,
  uses BIGINT NOT NULL, UNIQUE (term, family), KEY (family)) COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_taxon SELECT n, n, IF(n < 20, 'category', 'tag'), n * 7919 % 1000 FROM bench_numbers WHERE n < 1000;
CREATE OR REPLACE TABLE bench_filed (entry BIGINT UNSIGNED, taxon BIGINT UNSIGNED, PRIMARY KEY (entry, taxon), KEY (taxon));
INSERT INTO bench_filed SELECT n DIV 3, IF(n % 3, 19 + n % 3 + a % 490 * 2, a % 20) FROM bench_numbers WHERE n < 30000;
CREATE OR REPLACE TABLE bench_comment (id BIGINT UNSIGNED PRIMARY KEY, entry BIGINT UNSIGNED NOT NULL, made DATETIME NOT NULL,
  content TEXT NOT NULL, approved VARCHAR(20) NOT NULL, KEY (entry), KEY (approved, made), KEY (made)) COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_comment SELECT n, a % 2500 * 4, '2019-01-01' + INTERVAL n * 7000 SECOND, MD5(n), IF(b % 10, '1', IF(c % 2, '0', 'spam'))
  FROM bench_numbers WHERE n < 20000;
CREATE OR REPLACE TABLE bench_option (id BIGINT UNSIGNED PRIMARY KEY, name VARCHAR(191) NOT NULL, content LONGTEXT NOT NULL,
  eager VARCHAR(20) NOT NULL, UNIQUE (name), KEY (eager)) COLLATE utf8mb4_unicode_520_ci;
INSERT INTO bench_option SELECT n, CONCAT('option_', n), REPEAT('x', a % 300), IF(b % 3, 'yes', 'no') FROM bench_numbers WHERE n < 600;

-- the options of each request
SELECT name, content FROM bench_option WHERE eager = 'yes' ORDER BY id;
-- one option
SELECT content FROM bench_option WHERE name = 'option_77' LIMIT 1;
-- the front page
SELECT SQL_CALC_FOUND_ROWS bench_entry.id FROM bench_entry WHERE 1=1 AND ((bench_entry.type = 'post' AND (bench_entry.status = 'publish')))
  ORDER BY bench_entry.made DESC LIMIT 0, 10;
-- the front page of an editor
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e WHERE 1=1 AND ((e.type = 'post' AND (e.status = 'publish' OR e.status = 'private')))
  ORDER BY e.made DESC LIMIT 0, 10;
-- the entries of a page
SELECT bench_entry.* FROM bench_entry WHERE id IN (9901,9902,9904,9905,9906,9908,9909,9910,9912,9913);
-- their fields
SELECT entry, name, content FROM bench_meta WHERE entry IN (9901,9902,9904,9905,9906,9908,9909,9910,9912,9913) ORDER BY id ASC;
-- their terms
SELECT DISTINCT t.id, f.entry, t.name FROM bench_term AS t INNER JOIN bench_taxon AS x ON t.id = x.term INNER JOIN bench_filed AS f ON f.taxon = x.id
  WHERE x.family IN ('category', 'tag', 'format') AND f.entry IN (9901, 9902, 9904, 9905, 9906, 9908, 9909, 9910) ORDER BY t.name ASC, f.entry;
-- an entry by its name
SELECT e.* FROM bench_entry e WHERE 1=1 AND e.slug = 'entry-4242' AND e.type = 'post' ORDER BY e.made DESC;
-- a category
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e LEFT JOIN bench_filed f ON (e.id = f.entry) WHERE 1=1 AND (f.taxon IN (7))
  AND ((e.type = 'post' AND (e.status = 'publish'))) GROUP BY e.id ORDER BY e.made DESC LIMIT 0, 10;
-- a month
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e WHERE 1=1 AND ((YEAR(e.made) = 2021 AND MONTH(e.made) = 3))
  AND ((e.type = 'post' AND (e.status = 'publish'))) ORDER BY e.made DESC LIMIT 0, 10;
-- an author's fifth page
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e WHERE 1=1 AND e.author IN (3) AND ((e.type = 'post' AND (e.status = 'publish')))
  ORDER BY e.made DESC LIMIT 40, 10;
-- a search
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e WHERE 1=1 AND (((e.title LIKE '%topic123%') OR (e.content LIKE '%topic123%')))
  AND ((e.type = 'post' AND (e.status = 'publish')) OR (e.type = 'page' AND (e.status = 'publish')))
  ORDER BY e.title LIKE '%topic123%' DESC, e.made DESC LIMIT 0, 10;
-- an order by a field
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e INNER JOIN bench_meta m ON (e.id = m.entry) WHERE 1=1 AND (m.name = 'price')
  AND ((e.type = 'post' AND (e.status = 'publish'))) GROUP BY e.id ORDER BY m.content+0 DESC LIMIT 0, 10;
-- a filter on two fields
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e INNER JOIN bench_meta m ON (e.id = m.entry) INNER JOIN bench_meta AS m1 ON (e.id = m1.entry)
  WHERE 1=1 AND ((m.name = 'colour' AND m.content = 'hue3') AND (m1.name = 'price' AND CAST(m1.content AS SIGNED) BETWEEN '100' AND '9000'))
  AND ((e.type = 'post' AND (e.status = 'publish'))) GROUP BY e.id ORDER BY e.made DESC LIMIT 0, 10;
-- entries without a field
SELECT SQL_CALC_FOUND_ROWS e.id FROM bench_entry e LEFT JOIN bench_meta m ON (e.id = m.entry AND m.name = 'field3') WHERE 1=1
  AND (m.entry IS NULL) AND ((e.type = 'post' AND (e.status = 'publish'))) GROUP BY e.id ORDER BY e.made DESC LIMIT 0, 10;
-- the entry before, in a category
SELECT e.id FROM bench_entry AS e INNER JOIN bench_filed AS f ON e.id = f.entry INNER JOIN bench_taxon AS x ON f.taxon = x.id
  WHERE e.made < '2022-05-05 10:00:00' AND e.type = 'post' AND x.family = 'category' AND x.term IN (7) AND e.status = 'publish'
  ORDER BY e.made DESC LIMIT 1;
-- entries by status
SELECT status, COUNT( * ) AS entries FROM bench_entry WHERE type = 'post' GROUP BY status;
-- the list of months
SELECT YEAR(made) AS `year`, MONTH(made) AS `month`, count(id) AS entries FROM bench_entry WHERE type = 'post' AND status = 'publish'
  GROUP BY YEAR(made), MONTH(made) ORDER BY made DESC;
-- the last change
SELECT DATE_ADD(changed, INTERVAL 0 SECOND) FROM bench_entry WHERE status = 'publish' AND type IN ('post', 'page', 'attachment')
  ORDER BY changed DESC LIMIT 1;
-- the number of comments
SELECT COUNT(*) FROM bench_comment WHERE ( approved = '1' ) ORDER BY bench_comment.made DESC;
-- the newest comments
SELECT c.id FROM bench_comment c JOIN bench_entry e ON e.id = c.entry WHERE ( approved = '1' ) AND e.status IN ('publish')
  ORDER BY c.made DESC LIMIT 0,5;
-- a cloud of tags
SELECT t.id FROM bench_term AS t INNER JOIN bench_taxon AS x ON t.id = x.term WHERE x.family IN ('tag') AND x.uses > 0 ORDER BY x.uses DESC LIMIT 45;
-- the names of all fields
SELECT DISTINCT name FROM bench_meta WHERE name NOT BETWEEN '_' AND '_z' HAVING name NOT LIKE '\\_%' ORDER BY name LIMIT 30;
