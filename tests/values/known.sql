-- Cases in which Plait is known to differ from both servers. The manual lists each. cases.sql explains the format.

-- A FULLTEXT index does not find the rows of the open transaction.
CREATE TABLE t (s TEXT, FULLTEXT (s))
BEGIN
INSERT INTO t VALUES ('cat')
SELECT COUNT(*) FROM t WHERE MATCH (s) AGAINST ('cat' IN BOOLEAN MODE)

-- A text with a trailing tab or line feed sorts before the text alone.
CREATE TABLE t (n INT, s VARCHAR(5))
INSERT INTO t VALUES (1, 'a'), (2, 'a\t'), (3, 'a\n'), (4, 'a b')
SELECT n FROM t ORDER BY s

-- A text with a trailing tab is less than the text alone.
SELECT 'a\t' < 'a', STRCMP('a\n', 'a'), 'a\t' COLLATE utf8mb4_bin < 'a'

-- IN compares a DECIMAL with texts as doubles.
CREATE TABLE t (d DECIMAL(30,0))
INSERT INTO t VALUES (9007199254740993)
SELECT d IN ('9007199254740992', '1') FROM t

-- BETWEEN compares a DECIMAL with texts as doubles.
CREATE TABLE t (d DECIMAL(30,0))
INSERT INTO t VALUES (9007199254740993)
SELECT d BETWEEN '1' AND '9007199254740992' FROM t

-- A FLOAT(8,2) gives its bits to a text column.
CREATE TABLE t (f FLOAT(8,2), s VARCHAR(30))
INSERT INTO t VALUES (1.1, NULL)
UPDATE t SET s = f
SELECT s FROM t

-- A text is looked up in an index on a BIT by its bytes.
CREATE TABLE t (b BIT(8), KEY (b))
INSERT INTO t VALUES (1), (49), (7)
SELECT b + 0 FROM t WHERE b = '1'

-- A user variable numbers groups before they are sorted.
CREATE TABLE t (g INT)
INSERT INTO t VALUES (1), (2), (2)
SET @r = 0
SELECT @r := @r + 1, g, COUNT(*) FROM t GROUP BY g ORDER BY COUNT(*) DESC

-- An assignment to the second table of an UPDATE does not see an earlier one.
CREATE TABLE t (id INT PRIMARY KEY)
CREATE TABLE u (id INT PRIMARY KEY, a INT, b INT)
INSERT INTO t VALUES (1), (2)
INSERT INTO u VALUES (1, 1, 1), (2, 1, 1)
UPDATE t STRAIGHT_JOIN u ON t.id = u.id SET u.a = 10, u.b = u.a
SELECT a, b FROM u ORDER BY id

-- A MyISAM table keeps its rows after ROLLBACK.
CREATE TABLE t (n INT) ENGINE = MyISAM
BEGIN
INSERT INTO t VALUES (1)
ROLLBACK
SELECT COUNT(*) FROM t

-- A MyISAM table has no foreign keys.
CREATE TABLE p (id INT PRIMARY KEY) ENGINE = MyISAM
CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id)) ENGINE = MyISAM
INSERT INTO c VALUES (1)
SELECT p FROM c

-- ONLY_FULL_GROUP_BY is checked when a view is read.
SET sql_mode = ''
CREATE TABLE t (a INT, b INT)
INSERT INTO t VALUES (1, 2)
CREATE VIEW w AS SELECT a, b FROM t GROUP BY a
SET sql_mode = 'ONLY_FULL_GROUP_BY'
SELECT * FROM w

-- SHOW TABLES sets FOUND_ROWS.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
SELECT 1
SHOW TABLES
SELECT FOUND_ROWS()

-- LOCK TABLES refuses an alias that is not locked.
CREATE TABLE t (n INT)
LOCK TABLES t WRITE
SELECT * FROM t AS a

-- The collation latin1_bin sorts by bytes.
CREATE TABLE t (s VARCHAR(5) CHARACTER SET latin1 COLLATE latin1_bin)
INSERT INTO t VALUES ('€'), ('é'), ('Š'), ('z')
SELECT s FROM t ORDER BY s

-- ALTER warns about a value that it cuts.
SET sql_mode = ''
CREATE TABLE t (s VARCHAR(9))
INSERT INTO t VALUES ('abcdef')
ALTER TABLE t MODIFY s VARCHAR(2)
SELECT @@warning_count

-- ALTER turns a text into a BIT by its number.
CREATE TABLE t (s VARCHAR(9))
INSERT INTO t VALUES ('1')
ALTER TABLE t MODIFY s BIT(8)
SELECT s + 0 FROM t

-- A literal with 70 digits after its point is exact.
SELECT 0.1000000000000000000000000000000000000000000000000000000000000000000001 > 0.1

-- A literal with 35 digits after its point keeps them.
SELECT 0.12345678901234567890123456789012345

-- A RANGE frame below zero on an unsigned column is refused.
CREATE TABLE t (n INT UNSIGNED)
INSERT INTO t VALUES (1), (3)
SELECT COUNT(*) OVER (ORDER BY n RANGE 5 PRECEDING) FROM t ORDER BY n

-- A FLOAT in a UNION with texts gives its bits.
CREATE TABLE t (f FLOAT)
INSERT INTO t VALUES (1.1), (1234567.89)
SELECT f FROM t UNION ALL SELECT 'abcdefghijklmnopqrstuvwxyz' ORDER BY 1

-- SELECT INTO refuses a bad number for a routine's variable.
CREATE PROCEDURE p() BEGIN DECLARE n INT; SELECT 'x' + 1 INTO n; END
CALL p()

-- A date's text is read as a time by its first digits.
SELECT CAST('2026-01-02' AS TIME), HOUR('2026-01-02'), TIME('2026-01-02')

-- An interval can be added to a date in the year 0.
SELECT DATE '0000-06-01' + INTERVAL 1 YEAR

-- An interval can lead into the year 0.
SELECT DATE '0001-06-01' - INTERVAL 1 YEAR

-- An ENUM tells its empty member from the value for errors.
SET sql_mode = ''
CREATE TABLE t (n INT, e ENUM('a', ''))
INSERT INTO t VALUES (1, ''), (2, 'x')
SELECT e + 0 FROM t ORDER BY n

-- A user variable keeps its type while a statement runs.
SET @a = 1
SELECT @a := 'x', @a

-- A MyISAM table keeps the rows before an error.
CREATE TABLE t (n INT PRIMARY KEY) ENGINE = MyISAM
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO t VALUES (1), (1); END
CALL p()
SELECT COUNT(*) FROM t

-- A MyISAM table counts its ids within each group.
CREATE TABLE t (g INT, id INT AUTO_INCREMENT, PRIMARY KEY (g, id)) ENGINE = MyISAM
INSERT INTO t (g) VALUES (1), (2)
SELECT COUNT(DISTINCT id) FROM t

-- A MEMORY table refuses a TEXT.
CREATE TABLE t (s TEXT) ENGINE = MEMORY

-- ROW_FORMAT=COMPACT refuses a key of more than 767 bytes.
CREATE TABLE t (s VARCHAR(255) PRIMARY KEY) ROW_FORMAT = COMPACT

-- A VIRTUAL column can be added though a row's value does not fit.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1000)
ALTER TABLE t ADD g TINYINT AS (n) VIRTUAL
SELECT g FROM t

-- A SPATIAL index refuses a column that may be NULL.
CREATE TABLE t (g GEOMETRY, SPATIAL KEY (g))

-- CHECKSUM TABLE gives a fixed number.
CREATE TABLE t (n INT NOT NULL)
INSERT INTO t VALUES (1)
CHECKSUM TABLE t

-- OPTIMIZE TABLE says that it recreates the table.
CREATE TABLE t (n INT)
OPTIMIZE TABLE t

-- A generated column refuses a zero date under NO_ZERO_DATE.
SET sql_mode = 'STRICT_ALL_TABLES,NO_ZERO_DATE,NO_ZERO_IN_DATE'
CREATE TABLE t (s VARCHAR(10), d DATE AS (s) STORED)
INSERT INTO t (s) VALUES ('0000-00-00')
SELECT d FROM t

-- With innodb_strict_mode a wrong option is refused.
CREATE TABLE t (n INT) KEY_BLOCK_SIZE = 3

-- An INSERT that fails at its second row changes LAST_INSERT_ID.
CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE)
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; DO LAST_INSERT_ID(77); INSERT INTO t (n) VALUES (1), (1); SET @l = LAST_INSERT_ID(); END
CALL p()
SELECT @l = 77

-- A disabled event is listed.
CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE DO SET @a = 1
SELECT event_name FROM information_schema.events WHERE event_schema = 'v'

-- ALTER turns a text into a BIT(1) by its number.
CREATE TABLE t (s CHAR(1))
INSERT INTO t VALUES ('1'), ('0')
ALTER TABLE t MODIFY s BIT(1)
SELECT s + 0 FROM t ORDER BY 1

-- A deterministic function of constants in a WHERE is called once.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (2), (3)
CREATE FUNCTION f(n INT) RETURNS INT DETERMINISTIC BEGIN SET @c = @c + 1; RETURN n; END
SET @c = 0
SELECT n FROM t WHERE n = f(2)
SELECT @c

-- A function is called again for an alias in HAVING.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (2), (3)
CREATE FUNCTION f(n INT) RETURNS INT NO SQL BEGIN SET @c = @c + 1; RETURN n; END
SET @c = 0
SELECT f(n) AS x FROM t HAVING x = 2
SELECT @c

-- A key of 3,072 latin1 letters that are not ASCII fits.
CREATE TABLE t (s VARCHAR(3072) CHARACTER SET latin1 PRIMARY KEY)
INSERT INTO t VALUES (REPEAT('é', 3072))
SELECT LENGTH(s) FROM t

-- ROUND takes its digits from a constant subquery.
SELECT ROUND(1.23456, (SELECT 2))

-- The collation unicode_ci keeps letters apart that Unicode 4 did not have.
SELECT 'ẞ' = 'ss' COLLATE utf8mb4_unicode_ci, 'Ⱥ' = 'ⱥ' COLLATE utf8mb4_unicode_ci, 'Ɇ' = 'ɇ' COLLATE utf8mb4_unicode_ci, 'Ӏ' = 'ӏ' COLLATE utf8mb4_unicode_ci

-- ALTER turns a small number into a zero date without strict mode.
SET sql_mode = ''
CREATE TABLE t (n INT)
INSERT INTO t VALUES (5)
ALTER TABLE t MODIFY n DATE
SELECT n FROM t

-- INSERT turns a small number into a zero date without strict mode.
SET sql_mode = ''
CREATE TABLE t (n DATE)
INSERT INTO t VALUES (5)
SELECT n FROM t

-- ALTER cuts a number for a short text without strict mode.
SET sql_mode = ''
CREATE TABLE t (a INT, b DOUBLE)
INSERT INTO t VALUES (123456, 1234.5678)
ALTER TABLE t MODIFY a CHAR(3), MODIFY b CHAR(6)
SELECT * FROM t

-- A literal of 70 digits keeps its digits.
SELECT 1234567890123456789012345678901234567890123456789012345678901234567890

-- A product may have more than 65 digits.
SELECT 99999999999999999999999999999999999 * 99999999999999999999999999999999999

-- A RANGE frame beyond its column's type is refused.
CREATE TABLE t (n BIGINT)
INSERT INTO t VALUES (9223372036854775807), (1)
SELECT COUNT(*) OVER (ORDER BY n RANGE BETWEEN CURRENT ROW AND 5 FOLLOWING) FROM t ORDER BY n

-- A SET tells its empty member from the empty set.
CREATE TABLE t (n INT, s SET('', 'a'))
INSERT INTO t VALUES (1, 0), (2, 1), (3, 3)
SELECT s + 0, s FROM t ORDER BY n

-- A user variable has the coercibility of a column.
SET @a = 'x'
SELECT CHARSET(@a), COERCIBILITY(@a)

-- A user variable keeps its character set.
SET @a = CONVERT('é' USING latin1), @n = 1
SELECT CHARSET(@a), HEX(@a), CHARSET(@n), CHARSET(@unset)

-- The functions of the session give utf8mb3.
SELECT CHARSET(USER()), CHARSET(DATABASE()), CHARSET(VERSION()), CHARSET(@@sql_mode)

-- A function in the WHERE of an UPDATE sees the changed rows.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)
CREATE FUNCTION f() RETURNS INT READS SQL DATA RETURN (SELECT SUM(n) FROM t)
UPDATE t SET n = 1 WHERE f() < 2
SELECT n FROM t ORDER BY id

-- A function in an UPDATE of several tables sees the changed rows.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
CREATE TABLE u (id INT PRIMARY KEY)
INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)
INSERT INTO u VALUES (1), (2), (3)
CREATE FUNCTION f() RETURNS INT READS SQL DATA RETURN (SELECT SUM(n) FROM t)
UPDATE t STRAIGHT_JOIN u USING (id) SET n = f() + 1
SELECT n FROM t ORDER BY id

-- A trigger sees a VIRTUAL column in the session's time zone.
CREATE TABLE t (ts TIMESTAMP NULL, d DATE AS (DATE(ts)) VIRTUAL)
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW SET @d = NEW.d
SET time_zone = '+05:00'
INSERT INTO t (ts) VALUES ('2026-01-02 01:00:00')
SELECT @d

-- A view subtracts unsigned numbers by its reader's mode.
SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'
CREATE TABLE t (n INT UNSIGNED)
INSERT INTO t VALUES (1)
CREATE VIEW w AS SELECT n - 2 AS d FROM t
SET sql_mode = ''
SELECT d FROM w

-- No handler takes a duplicate that a cascade causes.
CREATE TABLE p (a INT, b INT, PRIMARY KEY (a, b))
CREATE TABLE c (a INT UNIQUE, b INT, FOREIGN KEY (a, b) REFERENCES p (a, b) ON UPDATE CASCADE)
INSERT INTO p VALUES (1, 1), (2, 2)
INSERT INTO c VALUES (1, 1), (2, 2)
CREATE PROCEDURE q() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET @h = 1; UPDATE p SET a = 2 WHERE a = 1; END
CALL q()
SELECT @h

-- SET TRANSACTION can follow a savepoint with autocommit off.
SET autocommit = 0
SAVEPOINT s
SET TRANSACTION ISOLATION LEVEL READ COMMITTED

-- One digit, a space and a digit are not a day and an hour.
SELECT CAST('1 2' AS TIME)

-- A sum of groups adds quotients by the digits that they show.
CREATE TABLE t (g INT, i INT)
INSERT INTO t VALUES (1, 1), (1, 1), (1, 1)
SELECT SUM(i / 3), AVG(i / 3) FROM t GROUP BY g

-- A quotient in a UNION with texts has all its digits.
SELECT 1 / 3 UNION ALL SELECT 'abcdefghijklmnopqrstuvwxyz' ORDER BY 1

-- An integer from COALESCE gets no zeros in a UNION with texts.
SELECT COALESCE(1, 1.50) UNION SELECT 'abcd' ORDER BY 1

-- An average of integers that becomes a double has all its digits.
CREATE TABLE t (i INT)
INSERT INTO t VALUES (1), (0), (0)
SELECT IF(1, AVG(i), 1e0) FROM t

-- A condition beside one that is always true does not divide by zero.
CREATE TABLE t (z INT)
INSERT INTO t VALUES (0)
UPDATE t SET z = 1 WHERE 1 / z > 0 OR 1 = 1
SELECT z FROM t

-- An equality with a constant is tested before a division by zero.
CREATE TABLE t (n INT, z INT)
INSERT INTO t VALUES (1, 0)
DELETE FROM t WHERE 1 / z > 0 AND n = 9
SELECT n FROM t
