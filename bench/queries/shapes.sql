-- Queries of many shapes, on the tables of a forum with a wallet.

CREATE OR REPLACE TABLE bench_user (id INT PRIMARY KEY, name VARCHAR(40) NOT NULL, mail VARCHAR(80), country CHAR(2) NOT NULL,
  inviter INT, joined DATE NOT NULL, profile JSON, UNIQUE (name), KEY (country, joined), KEY (inviter)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_user SELECT n, CONCAT('user', n), IF(a % 10, CONCAT('u', b % 9000, '@example.org'), NULL),
  ELT(1 + c % 6, 'de', 'fr', 'in', 'jp', 'us', 'us'), IF(n, n DIV 4, NULL), '2018-01-01' + INTERVAL d % 2000 DAY,
  JSON_OBJECT('level', e % 20, 'theme', ELT(1 + a % 2, 'dark', 'light')) FROM bench_numbers WHERE n < 10000;
CREATE OR REPLACE TABLE bench_post (id INT PRIMARY KEY, board INT NOT NULL, author INT NOT NULL, score INT NOT NULL,
  state VARCHAR(10) NOT NULL, written DATETIME NOT NULL, title VARCHAR(120) NOT NULL, body TEXT,
  KEY (board, score), KEY (author), KEY (written), KEY (state, written)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_post SELECT n, a % 8, b % 10000, c % 1000, IF(d % 50, IF(d % 7, 'open', 'closed'), 'flagged'),
  '2022-01-01' + INTERVAL n * 1500 + e % 1500 SECOND, CONCAT('About ', MD5(n)), REPEAT(CONCAT('word', e % 500, ' '), 20)
  FROM bench_numbers WHERE n < 40000;
CREATE OR REPLACE TABLE bench_vote (post INT, voter INT, worth INT NOT NULL, PRIMARY KEY (post, voter), KEY (voter));
INSERT INTO bench_vote SELECT n DIV 3, a % 3000 * 3 + n % 3, 1 + b % 5 FROM bench_numbers WHERE n < 60000;
CREATE OR REPLACE TABLE bench_payment (id INT PRIMARY KEY, payer INT NOT NULL, amount DECIMAL(10,2) NOT NULL, day DATE NOT NULL,
  code VARCHAR(12) NOT NULL, KEY (payer, day)) COLLATE utf8mb4_general_ci;
INSERT INTO bench_payment SELECT n, a % 6000, b % 20000 / 100, '2023-01-01' + INTERVAL c % 365 DAY, CONCAT('c', d % 2000)
  FROM bench_numbers WHERE n < 20000;

-- the few values of a key
SELECT DISTINCT board FROM bench_post ORDER BY board;
-- the greatest of each group
SELECT board, MAX(score) FROM bench_post GROUP BY board;
-- both ends of each group
SELECT state, MIN(written), MAX(written) FROM bench_post GROUP BY state;
-- the number of values
SELECT COUNT(DISTINCT author) FROM bench_post;
-- the second column of a key
SELECT id FROM bench_post WHERE score = 77 ORDER BY id;
-- the next page
SELECT id, title FROM bench_post WHERE board = 1 AND (score < 500 OR (score = 500 AND id < 20000)) ORDER BY score DESC, id DESC LIMIT 20;
-- the next page, by a row comparison
SELECT post, voter FROM bench_vote WHERE (post, voter) > (15000, 40) ORDER BY post, voter LIMIT 20;
-- a list of pairs
SELECT id FROM bench_post WHERE (board, score) IN ((1, 5), (2, 400), (3, 77), (7, 999)) ORDER BY id;
-- two ranges of one key
SELECT COUNT(*), SUM(score) FROM bench_post WHERE written < '2022-01-05' OR written >= '2023-11-20';
-- all but the usual value
SELECT COUNT(*) FROM bench_post WHERE state <> 'open';
-- a long range of a key
SELECT COUNT(*), SUM(score) FROM bench_post WHERE board BETWEEN 2 AND 5;
-- a deep page of a key
SELECT id FROM bench_post ORDER BY written LIMIT 30000, 10;
-- a deep page, joined to its rows
SELECT p.title FROM bench_post p JOIN (SELECT id FROM bench_post ORDER BY written DESC LIMIT 20000, 10) g USING (id) ORDER BY p.id;
-- an order in two directions
SELECT id FROM bench_post WHERE board = 2 ORDER BY score DESC, id LIMIT 10;
-- an order without a key
SELECT id, title FROM bench_post ORDER BY title LIMIT 10;
-- counts by a text
SELECT state, COUNT(*) FROM bench_post GROUP BY state;
-- counts by month
SELECT DATE_FORMAT(written, '%Y-%m') month, COUNT(*), AVG(score) FROM bench_post GROUP BY month;
-- sums with conditions
SELECT board, SUM(state = 'open'), SUM(CASE WHEN score > 900 THEN score ELSE 0 END) FROM bench_post GROUP BY board;
-- subtotals
SELECT country, YEAR(joined) year, COUNT(*) FROM bench_user GROUP BY country, year WITH ROLLUP;
-- duplicates
SELECT mail, COUNT(*) FROM bench_user WHERE mail IS NOT NULL GROUP BY mail HAVING COUNT(*) > 4;
-- the first groups of a join
SELECT u.id, COUNT(p.id) FROM bench_user u LEFT JOIN bench_post p ON p.author = u.id GROUP BY u.id ORDER BY u.id LIMIT 25;
-- the largest groups of a join
SELECT u.name, SUM(p.score) total FROM bench_user u JOIN bench_post p ON p.author = u.id GROUP BY u.name ORDER BY total DESC, u.name LIMIT 10;
-- a join in each branch of an OR
SELECT COUNT(*) FROM bench_user u, bench_post p WHERE (p.author = u.id AND u.country = 'de' AND p.board = 1 AND p.score < 20)
  OR (p.author = u.id AND u.country = 'jp' AND p.board = 2 AND p.score < 30);
-- a join on either of two columns
SELECT v.id FROM bench_user u JOIN bench_user v ON v.id = u.inviter OR v.inviter = u.id WHERE u.id BETWEEN 100 AND 120 ORDER BY v.id;
-- a few rows joined to groups
SELECT u.name, g.posts FROM bench_user u JOIN (SELECT author, COUNT(*) posts FROM bench_post GROUP BY author) g ON g.author = u.id
  WHERE u.id BETWEEN 40 AND 60 ORDER BY u.id;
-- joins that nothing reads
SELECT COUNT(*) FROM bench_vote v LEFT JOIN bench_post p ON p.id = v.post LEFT JOIN bench_user u ON u.id = p.author;
-- a chain of four tables
SELECT w.country, SUM(v.worth) FROM bench_user u JOIN bench_post p ON p.author = u.id JOIN bench_vote v ON v.post = p.id
  JOIN bench_user w ON w.id = v.voter WHERE u.country = 'fr' AND u.joined >= '2022-06-01' GROUP BY w.country;
-- a join without a key
SELECT COUNT(*) FROM bench_payment a JOIN bench_payment b ON b.code = a.code WHERE a.id < 40;
-- rows without a partner
SELECT COUNT(*) FROM bench_user u LEFT JOIN bench_post p ON p.author = u.id WHERE p.id IS NULL;
-- NOT IN with a subquery
SELECT COUNT(*) FROM bench_user WHERE id NOT IN (SELECT payer FROM bench_payment);
-- a subquery under OR
SELECT COUNT(*) FROM bench_user u WHERE country = 'jp' OR EXISTS (SELECT 1 FROM bench_vote v WHERE v.voter = u.id AND v.worth = 5);
-- IN with groups
SELECT name FROM bench_user WHERE id IN (SELECT payer FROM bench_payment GROUP BY payer HAVING SUM(amount) > 1100) ORDER BY id;
-- subqueries in the select list
SELECT u.id, (SELECT COUNT(*) FROM bench_post p WHERE p.author = u.id), (SELECT MAX(day) FROM bench_payment y WHERE y.payer = u.id)
  FROM bench_user u WHERE u.country = 'in' ORDER BY u.joined, u.id LIMIT 100;
-- the last row of each group
SELECT COUNT(*), SUM(amount) FROM bench_payment y WHERE day = (SELECT MAX(day) FROM bench_payment z WHERE z.payer = y.payer);
-- the top three of each group
SELECT id FROM (SELECT id, ROW_NUMBER() OVER (PARTITION BY board ORDER BY score DESC, id) place FROM bench_post) g WHERE place <= 3 ORDER BY id;
-- a running sum
SELECT id, SUM(amount) OVER (PARTITION BY payer ORDER BY day, id) FROM bench_payment WHERE payer < 100 ORDER BY id;
-- the newest of a union
SELECT id, written FROM bench_post WHERE state = 'flagged' UNION ALL SELECT id, written FROM bench_post WHERE state = 'closed'
  ORDER BY written DESC LIMIT 10;
-- a common table, used twice
WITH spent AS (SELECT payer, SUM(amount) total FROM bench_payment GROUP BY payer)
  SELECT COUNT(*) FROM spent WHERE total > (SELECT AVG(total) FROM spent);
-- a tree
WITH RECURSIVE below AS (SELECT id FROM bench_user WHERE id = 5 UNION ALL SELECT u.id FROM below b JOIN bench_user u ON u.inviter = b.id)
  SELECT COUNT(*), MAX(id) FROM below;
-- a word in a text
SELECT COUNT(*) FROM bench_post WHERE body LIKE '%word77 %';
-- a member of JSON
SELECT COUNT(*) FROM bench_user WHERE JSON_UNQUOTE(JSON_EXTRACT(profile, '$.theme')) = 'dark' AND JSON_EXTRACT(profile, '$.level') > 15;
-- lists of names
SELECT inviter, GROUP_CONCAT(name ORDER BY id) FROM bench_user WHERE inviter < 500 GROUP BY inviter;
-- a condition that may be left out
SELECT id FROM bench_post WHERE (77 IS NULL OR author = 77) AND (NULL IS NULL OR board = NULL) ORDER BY id;
-- many whole rows
SELECT * FROM bench_post WHERE id < 2000 ORDER BY id;
