-- The queries on which `optimise` trains the node: a library's loans. Code that they don't reach is optimised for size.

CREATE TABLE digit (d INT PRIMARY KEY);
INSERT INTO digit VALUES (0), (1), (2), (3), (4), (5), (6), (7), (8), (9);
CREATE TABLE number (n INT PRIMARY KEY);
INSERT INTO number SELECT a.d + 10 * b.d + 100 * c.d + 1000 * e.d FROM digit a, digit b, digit c, digit e;

CREATE TABLE book (
    id INT PRIMARY KEY,
    title VARCHAR(80) NOT NULL UNIQUE,
    shelf CHAR(8) NOT NULL,
    details JSON,
    KEY (shelf)
);
CREATE TABLE loan (
    id BIGINT AUTO_INCREMENT PRIMARY KEY,
    book INT NOT NULL,
    reader INT NOT NULL,
    lent DATETIME NOT NULL,
    fee DECIMAL(8, 2),
    KEY (reader, lent),
    FOREIGN KEY (book) REFERENCES book (id)
);
INSERT INTO book SELECT n, CONCAT('Volume ', MD5(n)), CONCAT('S', n % 97), JSON_OBJECT('pages', n % 700) FROM number;
INSERT INTO loan (book, reader, lent, fee)
SELECT n * 7 % 9000, (n + d) % 811, '2020-01-01' + INTERVAL n + d HOUR, NULLIF(n % 13, 0) / 4 FROM number, digit WHERE d < 5;

SELECT * FROM loan;
SELECT * FROM book WHERE id BETWEEN 100 AND 9000 ORDER BY shelf, title DESC;
SELECT * FROM loan WHERE reader > 100 ORDER BY reader, lent LIMIT 20000;
SELECT id FROM loan WHERE fee > 1 OR book IN (7, 14, 21) ORDER BY lent DESC LIMIT 50;
SELECT DISTINCT LOWER(SUBSTRING(title, 8, 3)) FROM book WHERE title LIKE '%a%';
SELECT reader, COUNT(*), SUM(fee * 1.2), AVG(fee), MAX(lent) FROM loan GROUP BY reader HAVING COUNT(*) > 3;
SELECT YEAR(lent), DATE_FORMAT(lent, '%m'), COUNT(DISTINCT book) FROM loan GROUP BY 1, 2;
SELECT shelf, SUM(CASE WHEN fee IS NULL THEN 0 ELSE 1 END) FROM loan JOIN book ON book.id = loan.book GROUP BY shelf;
SELECT title, GROUP_CONCAT(COALESCE(reader, 0)) FROM book LEFT JOIN loan ON loan.book = book.id GROUP BY title;
SELECT title FROM book WHERE NOT EXISTS (SELECT 1 FROM loan WHERE loan.book = book.id AND fee > 2);
SELECT id FROM book WHERE id IN (SELECT book FROM loan WHERE reader < 400) UNION SELECT reader FROM loan;
SELECT id, RANK() OVER (PARTITION BY reader ORDER BY fee), SUM(fee) OVER (PARTITION BY book) FROM loan;
SELECT SUM(JSON_EXTRACT(details, '$.pages')) FROM book;

UPDATE loan SET fee = fee + 1, reader = reader + 1 WHERE book < 4000;
DELETE FROM loan WHERE reader < 300;
