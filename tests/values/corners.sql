-- Corners of MySQL that Plait has, or refuses with error 1235. cases.sql explains the format.

-- The name of a column is read in the connection's character set.
SET NAMES latin1
CREATE TABLE t AS SELECT 1 AS `é`
SELECT HEX(CONVERT(column_name USING utf8mb4)) FROM information_schema.columns WHERE table_schema = 'v'

-- A column can have a collation of sjis.
CREATE TABLE t (s VARCHAR(5) COLLATE sjis_japanese_ci)

-- The collation unicode_ci knows common letters.
SELECT 'ß' = 'ss' COLLATE utf8mb4_unicode_ci, 'œ' = 'oe' COLLATE utf8mb4_unicode_ci, 'æ' = 'ae' COLLATE utf8mb4_unicode_ci, 'ø' = 'o' COLLATE utf8mb4_unicode_ci, 'ł' = 'l' COLLATE utf8mb4_unicode_ci, 'й' = 'и' COLLATE utf8mb4_unicode_ci, 'đ' = 'd' COLLATE utf8mb4_unicode_ci, 'ı' = 'i' COLLATE utf8mb4_unicode_ci

-- All emoji are equal under unicode_ci and general_ci, but not under unicode_520_ci.
SELECT '😀' = '🍣' COLLATE utf8mb4_unicode_ci, '😀' = '🍣' COLLATE utf8mb4_general_ci, '😀' = '🍣' COLLATE utf8mb4_unicode_520_ci

-- The collation unicode_ci sorts punctuation as Unicode 4 does.
CREATE TABLE t (s VARCHAR(5) COLLATE utf8mb4_unicode_ci)
INSERT INTO t VALUES ('_'), ('-'), ('`'), ('^'), ('.'), ('@'), ('$'), ('+'), ('~'), ('1'), ('a'), ('€'), ('#'), ('!'), ('/')
SELECT s FROM t ORDER BY s

-- The collation unicode_520_ci sorts punctuation as Unicode 5.2 does.
CREATE TABLE t (s VARCHAR(5) COLLATE utf8mb4_unicode_520_ci)
INSERT INTO t VALUES ('_'), ('-'), ('`'), ('^'), ('.'), ('@'), ('$'), ('+'), ('~'), ('1'), ('a'), ('€'), ('#'), ('!'), ('/')
SELECT s FROM t ORDER BY s

-- The collations of languages have their own order.
SELECT 'ch' > 'h' COLLATE utf8mb4_czech_ci, 'ä' = 'ae' COLLATE utf8mb4_german2_ci, 'å' > 'z' COLLATE utf8mb4_swedish_ci, 'ñ' > 'nz' COLLATE utf8mb4_spanish_ci, 'I' = 'ı' COLLATE utf8mb4_turkish_ci

-- Comparisons ignore trailing spaces, except for bytes.
SELECT 'a' = 'a ', 'a' COLLATE utf8mb4_bin = 'a ', BINARY 'a' = 'a '

-- A foreign key between two collations is refused.
CREATE TABLE p (s VARCHAR(5) COLLATE utf8mb4_bin PRIMARY KEY)
CREATE TABLE c (s VARCHAR(5) COLLATE utf8mb4_general_ci, FOREIGN KEY (s) REFERENCES p (s))

-- A regular expression has back-references.
SELECT 'aa' REGEXP '(a)\\1', 'ab' REGEXP '(a)\\1'

-- A regular expression looks ahead.
SELECT 'ab' REGEXP 'a(?=b)', 'ab' REGEXP 'a(?!b)'

-- A regular expression looks behind.
SELECT REGEXP_SUBSTR('id=12', '(?<==)[0-9]+')

-- ALTER turns a BIT into a BLOB.
CREATE TABLE t (b BIT(8))
INSERT INTO t VALUES (65)
ALTER TABLE t MODIFY b BLOB
SELECT HEX(b) FROM t

-- ALTER gives the nearest value to a number that does not fit, without strict mode.
SET sql_mode = ''
CREATE TABLE t (a INT, b INT, c DOUBLE, d BIGINT UNSIGNED, e DECIMAL(9,2))
INSERT INTO t VALUES (300, -5, 1e30, 18446744073709551615, 12345.67)
ALTER TABLE t MODIFY a TINYINT, MODIFY b INT UNSIGNED, MODIFY c INT, MODIFY d BIGINT, MODIFY e DECIMAL(3,1)
SELECT * FROM t

-- ALTER fits a number into a YEAR, a BIT and a TIME without strict mode.
SET sql_mode = ''
CREATE TABLE t (a INT, b INT, c INT)
INSERT INTO t VALUES (3000, 300, 99999999)
ALTER TABLE t MODIFY a YEAR, MODIFY b BIT(4), MODIFY c TIME
SELECT a, b + 0, c FROM t

-- ROUND with a column as its second argument keeps the scale of the first.
CREATE TABLE t (d DECIMAL(10,4), n INT)
INSERT INTO t VALUES (1.2345, 2), (1.2345, 0), (15.5, -1), (1.2345, 6)
SELECT ROUND(d, n), TRUNCATE(d, n), ROUND(1.2345, n), ROUND(15, n), ROUND(1.2345e0, n) FROM t ORDER BY n

-- A DOUBLE(8,2) equals a decimal, but not its text.
CREATE TABLE t (x DOUBLE(8,2))
INSERT INTO t VALUES (1.14)
SELECT x = 1.14, x * 3 = 3.42, x IN (1.14), x IN (SELECT 1.14), x = 1.14e0, x = '1.14' FROM t

-- FORMAT knows other locales.
SELECT FORMAT(1234567.891, 2, 'fr_FR'), FORMAT(1234567.891, 2, 'en_IN'), FORMAT(1234567.891, 2, 'es_ES')

-- FORMAT knows German and British numbers.
SELECT FORMAT(1234567.891, 2, 'de_DE'), FORMAT(1234567.891, 2, 'en_GB')

-- FORMAT takes an unknown locale as American.
SELECT FORMAT(1234567.891, 2, 'xx_XX')

-- RAND with a seed gives a fixed sequence.
SELECT RAND(1), RAND(42)

-- JSON keeps the greatest unsigned integer.
SELECT JSON_EXTRACT('[18446744073709551615]', '$[0]'), JSON_ARRAY(18446744073709551615)

-- JSON values of different types differ.
SELECT JSON_EXTRACT('[1]', '$[0]') = JSON_EXTRACT('[true]', '$[0]'), JSON_EXTRACT('[1]', '$[0]') = JSON_EXTRACT('["1"]', '$[0]')

-- A document that is nested 101 deep is refused.
CREATE TABLE t (j JSON)
INSERT INTO t VALUES (CONCAT(REPEAT('[', 101), REPEAT(']', 101)))

-- A JSON string equals its text without quotes.
SELECT JSON_EXTRACT('["a"]', '$[0]') = 'a', JSON_EXTRACT('["null"]', '$[0]') = 'null'

-- NULLIF compares a JSON string with a text.
SELECT NULLIF(JSON_EXTRACT('["a"]', '$[0]'), 'a')

-- BETWEEN, CASE and FIELD take a JSON number as a number.
SELECT JSON_EXTRACT('[10]', '$[0]') BETWEEN 9 AND 11, CASE JSON_EXTRACT('[10]', '$[0]') WHEN 10 THEN 1 ELSE 0 END, FIELD(JSON_EXTRACT('[10]', '$[0]'), 9, 10)

-- BETWEEN, CASE and FIELD take a JSON string with its quotes.
SELECT JSON_EXTRACT('["b"]', '$[0]') BETWEEN 'a' AND 'c', CASE JSON_EXTRACT('["b"]', '$[0]') WHEN 'b' THEN 1 ELSE 0 END, FIELD(JSON_EXTRACT('["b"]', '$[0]'), 'b', '"b"')

-- The greatest TIME is 838:59:59.
SELECT CAST('900:00:00' AS TIME), SEC_TO_TIME(9999999)

-- A text plus an INTERVAL is a text.
SELECT '2026-01-01' + INTERVAL 1 DAY, ('2026-01-01' + INTERVAL 1 DAY) + 0

-- GROUP_CONCAT is cut at group_concat_max_len.
SET group_concat_max_len = 10
SELECT GROUP_CONCAT(s) FROM (SELECT REPEAT('a', 20) AS s) t

-- JSON_OBJECT keeps the digits of a decimal.
SELECT JSON_OBJECT('price', 19.90)

-- JSON_ARRAY keeps all digits of a DECIMAL column.
CREATE TABLE t (d DECIMAL(22,2))
INSERT INTO t VALUES (12345678901234567890.12)
SELECT JSON_ARRAY(d) FROM t

-- JSON_ARRAYAGG keeps the digits of a decimal.
CREATE TABLE t (d DECIMAL(6,2))
INSERT INTO t VALUES (20)
SELECT JSON_ARRAYAGG(d) FROM t

-- JSON_SET stores the digits of a decimal.
CREATE TABLE t (j JSON)
INSERT INTO t VALUES ('{}')
UPDATE t SET j = JSON_SET(j, '$.p', 19.90)
SELECT j, JSON_EXTRACT(j, '$.p') FROM t

-- A text of two digits is compared with a YEAR as a year.
CREATE TABLE t (y YEAR)
INSERT INTO t VALUES (2024)
SELECT COUNT(*) FROM t WHERE y = '24'

-- A text is compared with a BIT as a number.
CREATE TABLE t (b BIT(1), c BIT(8))
INSERT INTO t VALUES (1, 49)
SELECT b = '1', c = '1', c = '49' FROM t
SELECT COUNT(*) FROM t WHERE b = '1'

-- Dates may have other separators and no leading zeros.
SELECT CAST('2026/1/2' AS DATE), CAST('26.01.02' AS DATE), CAST('2026-1-2 3:4:5' AS DATETIME), CAST('20260102030405' AS DATETIME), CAST('260102' AS DATE), CAST('2026-01-02T03:04' AS DATETIME), CAST('2026-01-02 03' AS DATETIME), CAST(' 2026-01-02' AS DATE)

-- A cast passes over what follows a date.
SELECT CAST('2026-01-02x' AS DATE), CAST('2026-01-02 03:04:05 UTC' AS DATETIME), CAST('2026-01-02T03:04:05Z' AS DATETIME), CAST('2026-01-02 03:04:05 PM' AS DATETIME), DATE('2026-01-02T03:04:05.678Z')

-- A DATETIME refuses a text that ends with Z.
CREATE TABLE t (d DATETIME)
INSERT INTO t VALUES ('2026-01-02T03:04:05.000Z')

-- A cast gives NULL for an incomplete or impossible date.
SELECT CAST('2026-01' AS DATE), CAST('2026' AS DATE), CAST('2026-02-30' AS DATE), CAST('2026-01-02 25:00:00' AS DATETIME), CAST('01/02/2026' AS DATE), CAST('' AS DATE), CAST('2026-01-02 23:59:60' AS DATETIME)

-- Times may be short or have days.
SELECT CAST('1:2' AS TIME), CAST('12' AS TIME), CAST('1 2:3' AS TIME), CAST('1234' AS TIME), CAST('-1:2:3' AS TIME), CAST('10:61:00' AS TIME), CAST('10:20 PM' AS TIME)

-- A text without digits is no time.
SELECT CAST('abc' AS TIME), CAST('' AS TIME)

-- A time's text is read as a date.
SELECT CAST('10:11:12' AS DATE), YEAR('10:11:12'), CAST('10:20:30' AS DATETIME)

-- A date may have a year of one or three digits.
SELECT CAST('1-2-3' AS DATE), CAST('123-4-5' AS DATE)

-- A date of digits may have an odd length.
SELECT CAST('2601021' AS DATETIME), CAST('2601020304' AS DATETIME), CAST('26012' AS DATE)

-- A text made from a view's ZEROFILL column has the zeros.
CREATE TABLE t (n INT(5) ZEROFILL)
INSERT INTO t VALUES (42)
CREATE VIEW w AS SELECT n FROM t
SELECT n, CONCAT('#', n), LENGTH(n) FROM w

-- A text made from a derived table's ZEROFILL column has the zeros.
CREATE TABLE t (n INT(5) ZEROFILL)
INSERT INTO t VALUES (42)
SELECT n, CONCAT('#', n) FROM (SELECT n FROM t GROUP BY n) w

-- An ENUM's empty member has its own number.
CREATE TABLE t (e ENUM('a', '', 'b'))
INSERT INTO t VALUES ('')
SELECT e + 0 FROM t

-- The functions of the session are system constants.
SELECT COERCIBILITY(USER()), COERCIBILITY(DATABASE()), COERCIBILITY(VERSION()), COERCIBILITY(@@sql_mode)

-- AES_ENCRYPT and AES_DECRYPT undo each other.
SELECT HEX(AES_ENCRYPT('a', 'k')), CAST(AES_DECRYPT(AES_ENCRYPT('a', 'k'), 'k') AS CHAR)

-- COMPRESS and UNCOMPRESS undo each other.
SELECT CAST(UNCOMPRESS(COMPRESS('abc')) AS CHAR)

-- UNCOMPRESSED_LENGTH of nothing is 0.
SELECT UNCOMPRESSED_LENGTH('')

-- RANDOM_BYTES gives as many bytes as it is asked for.
SELECT LENGTH(RANDOM_BYTES(4))

-- BENCHMARK gives 0.
SELECT BENCHMARK(1, 1)

-- UUID_SHORT is positive.
SELECT UUID_SHORT() > 0

-- WEIGHT_STRING gives a text's weights.
SELECT HEX(WEIGHT_STRING('a'))

-- WEIGHT_STRING pads to a length.
SELECT HEX(WEIGHT_STRING('a' AS CHAR(2)))

-- EXTRACTVALUE reads XML.
SELECT EXTRACTVALUE('<a>b</a>', '/a')

-- UPDATEXML changes XML.
SELECT UPDATEXML('<a>b</a>', '/a', '<c/>')

-- A point has coordinates.
SELECT ST_X(POINT(1, 2)), ST_ASTEXT(ST_GEOMFROMTEXT('POINT(1 2)'))

-- ST_DISTANCE_SPHERE measures between points.
SELECT ROUND(ST_DISTANCE_SPHERE(POINT(0, 0), POINT(0, 1)))

-- A chosen id of 2^63 moves AUTO_INCREMENT.
CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY)
INSERT INTO t VALUES (9223372036854775808)
INSERT INTO t VALUES (NULL)
SELECT COUNT(*) FROM t WHERE id >= 9223372036854775808

-- A column that becomes AUTO_INCREMENT gets ids for NULL and 0.
CREATE TABLE t (k INT PRIMARY KEY, id INT)
INSERT INTO t VALUES (1, NULL), (2, 0), (3, 7), (4, NULL)
ALTER TABLE t MODIFY id INT AUTO_INCREMENT, ADD KEY (id)
SELECT id FROM t ORDER BY k

-- A column that becomes AUTO_INCREMENT keeps its zeros under NO_AUTO_VALUE_ON_ZERO.
SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO'
CREATE TABLE t (id INT PRIMARY KEY)
INSERT INTO t VALUES (0), (5)
ALTER TABLE t MODIFY id INT AUTO_INCREMENT
SELECT id FROM t ORDER BY id

-- AUTO_INCREMENT can't be lowered below the rows.
CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)
INSERT INTO t VALUES (50)
ALTER TABLE t AUTO_INCREMENT = 1
INSERT INTO t VALUES (NULL)
SELECT MIN(id) FROM t

-- A user variable counts the rows of a query.
CREATE TABLE t (n INT PRIMARY KEY)
INSERT INTO t VALUES (5), (6), (7)
SELECT @r := @r + 1, n FROM t, (SELECT @r := 0) i ORDER BY n

-- User variables rank the rows of each group.
CREATE TABLE t (g VARCHAR(3), n INT, PRIMARY KEY (g, n))
INSERT INTO t VALUES ('a', 1), ('a', 2), ('b', 1)
SET @r = 0, @g = ''
SELECT @r := IF(@g = g, @r + 1, 1), @g := g FROM t ORDER BY g, n

-- A user variable sums decimals after it began as an integer.
CREATE TABLE t (id INT PRIMARY KEY, d DECIMAL(5,2))
INSERT INTO t VALUES (1, 1.25), (2, 2.50)
SET @s = 0
SELECT @s := @s + d FROM t ORDER BY id

-- A user variable is assigned after the rows are sorted.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
INSERT INTO t VALUES (1, 30), (2, 10), (3, 20)
SET @r = 0
SELECT @r := @r + 1, n FROM t ORDER BY n

-- A new user variable is read after its assignment.
SELECT @b := 1.5, @b, @b + 1

-- A user variable numbers the rows of an UPDATE.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
INSERT INTO t VALUES (1, 30), (2, 10), (3, 20)
SET @r = 0
UPDATE t SET n = (@r := @r + 1) ORDER BY n
SELECT n FROM t ORDER BY id

-- UPDATE IGNORE of several tables skips only the row with a duplicate.
CREATE TABLE t (id INT PRIMARY KEY, n INT UNIQUE)
CREATE TABLE u (id INT PRIMARY KEY, n INT)
INSERT INTO t VALUES (1, 1), (2, 2)
INSERT INTO u VALUES (1, 0), (2, 0)
UPDATE IGNORE t JOIN u USING (id) SET t.n = 2, u.n = 5
SELECT t.n, u.n FROM t JOIN u USING (id) ORDER BY id

-- A stored function in a select list is called once for each row.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (2), (3)
CREATE FUNCTION f(n INT) RETURNS INT NO SQL BEGIN SET @c = @c + 1; RETURN n; END
SET @c = 0
SELECT f(n) FROM t ORDER BY n
SELECT @c

-- A stored function is called only for the rows within a LIMIT.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (2), (3)
CREATE FUNCTION f(n INT) RETURNS INT DETERMINISTIC BEGIN SET @c = @c + 1; RETURN n; END
SET @c = 0
SELECT f(n) FROM t ORDER BY n DESC LIMIT 1
SELECT @c

-- A view with groups can't be updated.
CREATE TABLE t (n INT)
CREATE VIEW w AS SELECT n FROM t GROUP BY n
UPDATE w SET n = 2

-- A FULLTEXT index leaves out stopwords and short words.
CREATE TABLE t (s TEXT, FULLTEXT (s))
INSERT INTO t VALUES ('the cat is about'), ('a dog')
SELECT COUNT(*) FROM t WHERE MATCH (s) AGAINST ('the about is')
SELECT COUNT(*) FROM t WHERE MATCH (s) AGAINST ('cat')

-- MATCH gives a relevance.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'cat cat dog'), (2, 'dog'), (3, 'bird')
SELECT ROUND(MATCH (s) AGAINST ('cat dog') * 1000) FROM t ORDER BY id

-- A CHECK can't use the clock.
CREATE TABLE t (d DATETIME, CHECK (d < NOW()))

-- A STORED column can't use the session.
CREATE TABLE t (n INT, s VARCHAR(99) AS (USER()) STORED)

-- A VIRTUAL column follows a cascade.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, g INT AS (p + 1) VIRTUAL, FOREIGN KEY (p) REFERENCES p (id) ON UPDATE CASCADE)
INSERT INTO p VALUES (1)
INSERT INTO c (p) VALUES (1)
UPDATE p SET id = 9
SELECT p, g FROM c

-- A column with a CHECK can be dropped.
CREATE TABLE t (a INT, b INT CHECK (b > 0))
ALTER TABLE t DROP b

-- A generated column refuses a value.
CREATE TABLE t (n INT, g INT AS (n + 1))
INSERT INTO t VALUES (1, 7)

-- An index on a negation refuses the least integer.
CREATE TABLE t (a INT, g INT AS (-a), KEY (g))
INSERT INTO t (a) VALUES (-2147483648)
SELECT a FROM t

-- A DESC index is shown as descending.
CREATE TABLE t (a INT, KEY k (a DESC))
SELECT collation FROM information_schema.statistics WHERE table_schema = 'v'

-- A CREATE TABLE with a query that fails leaves no table.
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; CREATE TABLE t (n INT PRIMARY KEY) SELECT 1 AS n UNION ALL SELECT 1; END
CALL p()
SHOW TABLES

-- A geometry column refuses other bytes.
CREATE TABLE t (g GEOMETRY)
INSERT INTO t VALUES ('abc')

-- A POINT column refuses a line.
CREATE TABLE t (g POINT)
INSERT INTO t VALUES (x'000000000102000000020000000000000000000000000000000000000000000000000000F03F000000000000F03F')

-- A SPATIAL index refuses an integer.
CREATE TABLE t (n INT NOT NULL, SPATIAL KEY (n))

-- CHECK TABLE says OK.
CREATE TABLE t (n INT)
CHECK TABLE t

-- FLUSH TABLES commits.
CREATE TABLE t (n INT)
BEGIN
INSERT INTO t VALUES (1)
FLUSH TABLES
ROLLBACK
SELECT n FROM t

-- The literals of a generated column ignore the collation of the session that defined it.
SET NAMES utf8mb4 COLLATE utf8mb4_bin
CREATE TABLE t (n INT, g INT AS (IF(n, 'a', 'b') = 'A') STORED)
INSERT INTO t (n) VALUES (1)
SELECT g FROM t

-- A VIRTUAL column and a view follow the reader's time zone.
CREATE TABLE t (ts TIMESTAMP NULL, d DATE AS (DATE(ts)) VIRTUAL)
CREATE VIEW w AS SELECT DATE(ts) AS d FROM t
INSERT INTO t (ts) VALUES ('2026-01-01 23:00:00')
SET time_zone = '+05:00'
SELECT t.d, w.d FROM t, w

-- A unique index on a VIRTUAL column follows its writer's time zone.
CREATE TABLE t (ts TIMESTAMP NULL, d DATE AS (DATE(ts)) VIRTUAL, UNIQUE (d))
SET time_zone = '+05:00'
INSERT INTO t (ts) VALUES ('2026-01-02 01:00:00'), ('2026-01-02 12:00:00')

-- A default follows the writer's time zone.
CREATE TABLE t (n INT, d DATETIME DEFAULT (FROM_UNIXTIME(n)))
SET time_zone = '+05:00'
INSERT INTO t (n) VALUES (0)
SELECT d FROM t

-- A view keeps the meaning that two bars had.
SET sql_mode = 'PIPES_AS_CONCAT'
CREATE VIEW w AS SELECT 'a' || 'b' AS s
SET sql_mode = ''
SELECT s FROM w

-- A view's star keeps its columns.
CREATE TABLE t (a INT)
INSERT INTO t VALUES (1)
CREATE VIEW w AS SELECT * FROM t
ALTER TABLE t ADD b INT
SELECT * FROM w

-- A function keeps the collation of its literals.
SET NAMES utf8mb4 COLLATE utf8mb4_bin
CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 'a' = 'A'
SET NAMES utf8mb4 COLLATE utf8mb4_general_ci
SELECT f()

-- A view keeps the collation of its literals.
SET NAMES utf8mb4 COLLATE utf8mb4_bin
CREATE VIEW w AS SELECT 'a' = 'A' AS n
SET NAMES utf8mb4 COLLATE utf8mb4_general_ci
SELECT n FROM w

-- A statement keeps its rows if a function's handler takes its error.
CREATE TABLE t (n INT PRIMARY KEY)
CREATE FUNCTION f() RETURNS INT DETERMINISTIC BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO t VALUES (1), (1); RETURN 1; END
SELECT f()
SELECT COUNT(*) FROM t

-- SQLWARNING takes a SELECT INTO that finds no row.
CREATE PROCEDURE p() BEGIN DECLARE n INT; DECLARE CONTINUE HANDLER FOR SQLWARNING SET @h = 1; SELECT 1 INTO n FROM DUAL WHERE 0; END
CALL p()
SELECT @h

-- A variable whose SET has failed is NULL.
CREATE PROCEDURE p() BEGIN DECLARE n INT DEFAULT 5; DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; SET n = (SELECT 1 UNION SELECT 2); SET @n = n; END
CALL p()
SELECT @n

-- A variable whose SET was out of range is NULL.
CREATE PROCEDURE p() BEGIN DECLARE n TINYINT DEFAULT 5; DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; SET n = 1000; SET @n = n; END
CALL p()
SELECT @n

-- A handler takes a SIGNAL with any state.
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLSTATE '99001' SET @h = 1; SIGNAL SQLSTATE '99001'; END
CALL p()
SELECT @h

-- A SIGNAL of class 01 is a warning.
SIGNAL SQLSTATE '01234'
SELECT @@warning_count

-- A temporary table can't have a foreign key.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TEMPORARY TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id))

-- Without innodb_strict_mode a wrong option is passed over.
SET innodb_strict_mode = 0
CREATE TABLE t (n INT) KEY_BLOCK_SIZE = 3

-- A session reads the variables that it has set.
SET unique_checks = 0, sql_log_bin = 0, sort_buffer_size = 1048576
SELECT @@unique_checks + 0, @@sql_log_bin + 0, @@sort_buffer_size

-- A session can't set max_connections.
SET max_connections = 10

-- The variable div_precision_increment gives a quotient's digits.
SET div_precision_increment = 8
SELECT 1 / 3

-- The variable lc_time_names gives the names of months.
SET lc_time_names = 'de_DE'
SELECT MONTHNAME('2026-03-01')

-- The variable sql_select_limit limits a query.
SET sql_select_limit = 1
SELECT 1 UNION SELECT 2 ORDER BY 1

-- The variable sql_safe_updates refuses a DELETE without a key.
CREATE TABLE t (n INT)
SET sql_safe_updates = 1
DELETE FROM t

-- The variable default_week_format gives the mode of WEEK.
SET default_week_format = 3
SELECT WEEK('2027-01-01')

-- The variable max_sort_length can be set.
SET max_sort_length = 2048
SELECT @@max_sort_length

-- SLEEP can stand in a query on a table.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1)
SELECT SLEEP(0) FROM t

-- A prepared definition keeps its database after USE.
PREPARE s FROM 'CREATE TABLE t (n INT)'
USE information_schema
EXECUTE s
SHOW TABLES FROM v

-- A comment with an old version is executed, and one with a future version is not.
SELECT 1 /*!50000 + 1 */ /*!99999 + 10 */

-- A CALL leaves the warnings of its last statement.
CREATE TABLE t (n INT)
CREATE PROCEDURE p() BEGIN DO 'x' + 1; INSERT INTO t VALUES (1); END
CALL p()
SELECT @@warning_count

-- INSERT SELECT sets FOUND_ROWS.
CREATE TABLE t (n INT)
INSERT INTO t SELECT 1 UNION SELECT 2
SELECT FOUND_ROWS()

-- LOCK TABLES refuses a table that is not locked.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
LOCK TABLES t WRITE
SELECT * FROM u

-- LOCK TABLES READ refuses a write.
CREATE TABLE t (n INT)
LOCK TABLES t READ
INSERT INTO t VALUES (1)

-- A cascade fires no trigger.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)
CREATE TRIGGER g AFTER DELETE ON c FOR EACH ROW SET @c = 1
INSERT INTO p VALUES (1)
INSERT INTO c VALUES (1)
DELETE FROM p
SELECT @c, COUNT(*) FROM c

-- ALTER converts a TIMESTAMP in the session's time zone.
CREATE TABLE t (ts TIMESTAMP NULL)
INSERT INTO t VALUES ('2026-01-01 00:00:00')
SET time_zone = '+05:00'
ALTER TABLE t MODIFY ts DATETIME
SELECT ts FROM t

-- ALTER computes a generated column again when its base changes.
CREATE TABLE t (d DECIMAL(4,2), g DECIMAL(6,2) AS (d * 2) STORED)
INSERT INTO t (d) VALUES (1.26)
ALTER TABLE t MODIFY d DECIMAL(4,1)
SELECT d, g FROM t

-- A row that an index leaves out raises no error.
CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR(5))
INSERT INTO t VALUES (1, '1'), (2, 'x')
UPDATE t SET s = '2' WHERE s = 1 AND id = 1
SELECT s FROM t ORDER BY id

-- A latin1 column refuses other characters.
CREATE TABLE t (s VARCHAR(5) CHARACTER SET latin1)
INSERT INTO t VALUES ('é')
SELECT HEX(s), LENGTH(s), MD5(s) FROM t
INSERT INTO t VALUES ('я')

-- The database mysql can get a table.
CREATE TABLE mysql.plait_case (n INT)
DROP TABLE mysql.plait_case

-- The database performance_schema has tables.
SELECT COUNT(*) >= 0 FROM performance_schema.threads

-- The database sys has a version.
SELECT COUNT(*) FROM sys.version

-- The database mysql has a table of time zones.
SELECT COUNT(*) >= 0 FROM mysql.time_zone_name

-- An event can be created.
CREATE EVENT e ON SCHEDULE EVERY 1 DAY STARTS '2037-01-01' DO SET @a = 1
SELECT event_name FROM information_schema.events WHERE event_schema = 'v'

-- A table can have partitions.
CREATE TABLE t (n INT) PARTITION BY HASH (n) PARTITIONS 2
INSERT INTO t VALUES (1), (2)
SELECT n FROM t PARTITION (p0)

-- An INVISIBLE column is left out of a star.
CREATE TABLE t (a INT, b INT INVISIBLE)
INSERT INTO t VALUES (1)
SELECT * FROM t

-- A view can have a CHECK OPTION.
CREATE TABLE t (n INT)
CREATE VIEW w AS SELECT n FROM t WHERE n > 0 WITH CHECK OPTION

-- A primary key can be descending.
CREATE TABLE t (n INT, PRIMARY KEY (n DESC))
SELECT collation FROM information_schema.statistics WHERE table_schema = 'v'

-- FULL OUTER JOIN is refused.
SELECT * FROM (SELECT 1 AS a) t FULL OUTER JOIN (SELECT 1 AS a) u ON t.a = u.a

-- JSON_TABLE gives rows.
SELECT n FROM JSON_TABLE('[1, 2]', '$[*]' COLUMNS (n INT PATH '$')) j ORDER BY n

-- ROLLUP takes one key twice.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1)
SELECT COUNT(*) FROM t GROUP BY n, n WITH ROLLUP

-- MATCH can expand its query.
CREATE TABLE t (s TEXT, FULLTEXT (s))
INSERT INTO t VALUES ('cat dog'), ('dog'), ('bird')
SELECT COUNT(*) FROM t WHERE MATCH (s) AGAINST ('cat' WITH QUERY EXPANSION)

-- HANDLER reads a row.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1)
HANDLER t OPEN
HANDLER t READ FIRST

-- An XA transaction commits.
XA START 'a'
XA END 'a'
XA COMMIT 'a' ONE PHASE

-- GET DIAGNOSTICS gives the number of an error.
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION GET DIAGNOSTICS CONDITION 1 @e = MYSQL_ERRNO; SIGNAL SQLSTATE '45000'; END
CALL p()
SELECT @e

-- NO_BACKSLASH_ESCAPES keeps a backslash.
SET sql_mode = 'NO_BACKSLASH_ESCAPES'
SELECT LENGTH('a\n')

-- HIGH_NOT_PRECEDENCE binds NOT tightly.
SET sql_mode = 'HIGH_NOT_PRECEDENCE'
SELECT NOT 1 BETWEEN -5 AND 5

-- PAD_CHAR_TO_FULL_LENGTH keeps the spaces of a CHAR.
SET sql_mode = 'PAD_CHAR_TO_FULL_LENGTH'
CREATE TABLE t (s CHAR(3))
INSERT INTO t VALUES ('a')
SELECT LENGTH(s) FROM t

-- A named parameter is refused.
SELECT :name

-- A cascade of more than 15 levels is refused.
CREATE TABLE t (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id) ON DELETE CASCADE)
INSERT INTO t WITH RECURSIVE r (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r WHERE n < 20) SELECT n, NULLIF(n - 1, 0) FROM r
DELETE FROM t WHERE id = 1

-- A quotient keeps hidden digits in a product and a cast.
SELECT 1/3*3, 2/3 + 2/3, CAST(1/3 AS DECIMAL(12,10)), 1/3 + 0e0

-- BETWEEN compares numbers of two digits with a YEAR as years.
CREATE TABLE t (y YEAR)
INSERT INTO t VALUES (2024)
SELECT y = 24, y BETWEEN 20 AND 30 FROM t

-- IN and CASE compare all bits of a DOUBLE(8,2).
CREATE TABLE t (x DOUBLE(8,2))
INSERT INTO t VALUES (1.14)
SELECT x IN (1.14, 2), CASE x WHEN 1.14 THEN 1 ELSE 0 END FROM t
SELECT x * 3 AS y FROM t GROUP BY y

-- ROUND with a column as its second argument takes a quotient, a sum and an integer.
CREATE TABLE t (d DECIMAL(10,4), i INT, n INT)
INSERT INTO t VALUES (1.2345, 7, 2), (2.5, 8, 6)
SELECT ROUND(d / 3, n), ROUND(i, n), ROUND(d * d, n), ROUND(i / 3, n), CONCAT(ROUND(d, n)) FROM t ORDER BY n

-- A ZEROFILL column keeps its zeros through a view with a join, but not through a UNION.
CREATE TABLE t (n INT(5) ZEROFILL)
INSERT INTO t VALUES (42)
CREATE VIEW w AS SELECT DISTINCT a.n FROM t a JOIN t b
CREATE VIEW x AS SELECT n FROM t UNION SELECT n FROM t
SELECT CONCAT('#', n), CAST(n AS CHAR), n LIKE '000%' FROM w
SELECT CONCAT('#', n) FROM x

-- UPDATE IGNORE of several tables skips a row of its second table.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
CREATE TABLE u (id INT PRIMARY KEY, n INT UNIQUE)
INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)
INSERT INTO u VALUES (1, 1), (2, 2), (3, 3)
UPDATE IGNORE t STRAIGHT_JOIN u USING (id) SET t.n = 5, u.n = u.n + 1
SELECT t.n, u.n FROM t JOIN u USING (id) ORDER BY id

-- A statement keeps its rows if a trigger's handler takes its error.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT PRIMARY KEY)
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; INSERT INTO u VALUES (1), (1); END
INSERT INTO t VALUES (1)
SELECT COUNT(*) FROM u

-- A SELECT that fails is followed by FOUND_ROWS.
CREATE TABLE t (n BIGINT PRIMARY KEY)
INSERT INTO t VALUES (1), (2), (3)
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; SELECT 1 INTO @a; SELECT n INTO @a FROM t; SET @f = FOUND_ROWS(); END
CALL p()
SELECT @f

-- A DATE takes the text of a date-time.
CREATE TABLE t (d DATE)
INSERT INTO t VALUES ('2026-01-02 03:04:05'), ('2026-01-03T03:04:05')
SELECT d FROM t ORDER BY d

-- A DATETIME is compared with a text that ends with Z.
CREATE TABLE t (d DATETIME)
INSERT INTO t VALUES ('2026-01-02 03:04:05')
SELECT COUNT(*) FROM t WHERE d >= '2026-01-02T03:04:05.000Z'

-- A TIME refuses the text of a date.
CREATE TABLE t (d TIME)
INSERT INTO t VALUES ('2026-01-02')
SELECT d FROM t

-- Bad dates are zero without strict mode.
SET sql_mode = ''
CREATE TABLE t (n INT, d DATETIME)
INSERT INTO t VALUES (1, 'x'), (2, '2026-13-01'), (3, '2026-01-02 x'), (4, '2026-01'), (5, ''), (6, '2026-01-02 03:04:05Z')
SELECT d FROM t ORDER BY n

-- A decimal that is rounded in a stored program leaves a note.
CREATE TABLE t (d DECIMAL(4,1))
CREATE PROCEDURE p() INSERT INTO t VALUES (1.25)
CALL p()
SELECT @@warning_count

-- Each part of an index shows its direction.
CREATE TABLE t (a INT, b INT, KEY k (a, b DESC))
SELECT collation FROM information_schema.statistics WHERE table_schema = 'v' ORDER BY seq_in_index

-- A foreign key's implicit index goes when an equivalent one is added.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, CONSTRAINT f FOREIGN KEY (p) REFERENCES p (id))
CREATE INDEX k ON c (p)
SELECT index_name FROM information_schema.statistics WHERE table_schema = 'v' AND table_name = 'c' ORDER BY 1

-- A foreign key's implicit index goes when a longer one is added.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, n INT)
ALTER TABLE c ADD CONSTRAINT f FOREIGN KEY (p) REFERENCES p (id)
ALTER TABLE c ADD UNIQUE k (p, n)
SELECT DISTINCT index_name FROM information_schema.statistics WHERE table_schema = 'v' AND table_name = 'c' ORDER BY 1

-- ALTER refuses a DATETIME beyond the range of a TIMESTAMP.
CREATE TABLE t (d DATETIME)
INSERT INTO t VALUES ('2050-01-01 00:00:00')
ALTER TABLE t MODIFY d TIMESTAMP NULL

-- A simple view can be updated.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1)
CREATE VIEW w AS SELECT n FROM t
UPDATE w SET n = 2
SELECT n FROM t

-- A simple view takes an INSERT.
CREATE TABLE t (n INT)
CREATE VIEW w AS SELECT n FROM t
INSERT INTO w VALUES (1)
SELECT n FROM t

-- A simple view takes a DELETE.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1)
CREATE VIEW w AS SELECT n FROM t
DELETE FROM w
SELECT COUNT(*) FROM t

-- A column can be latin2 or cp1251.
CREATE TABLE t (s VARCHAR(5) CHARACTER SET latin2, c VARCHAR(5) CHARACTER SET cp1251)
INSERT INTO t VALUES ('ř', 'я')
SELECT HEX(s), HEX(c) FROM t

-- SET NAMES takes cp1251.
SET NAMES cp1251
SELECT @@character_set_client

-- A primary key of 769 characters of utf8mb4 is refused.
CREATE TABLE t (s VARCHAR(769) PRIMARY KEY)

-- A key of two columns that can hold more than 3,072 bytes is refused.
CREATE TABLE t (a VARCHAR(500), b VARCHAR(500), KEY (a, b))

-- ALTER refuses a DATETIME before the range of a TIMESTAMP.
CREATE TABLE t (d DATETIME)
INSERT INTO t VALUES ('1960-01-01 00:00:00')
ALTER TABLE t MODIFY d TIMESTAMP NULL

-- ALTER counts the length of a TINYTEXT in bytes.
CREATE TABLE t (s TEXT)
INSERT INTO t VALUES (REPEAT('é', 200))
ALTER TABLE t MODIFY s TINYTEXT
SELECT LENGTH(s) FROM t

-- A FLOAT(8,2) gives its bits to a DOUBLE column.
CREATE TABLE t (f FLOAT(8,2), d DOUBLE)
INSERT INTO t VALUES (1.14, NULL)
UPDATE t SET d = f
SELECT d FROM t

-- A FLOAT(8,2) gives its bits to a DECIMAL column.
CREATE TABLE t (f FLOAT(8,2))
CREATE TABLE u (d DECIMAL(20,10))
INSERT INTO t VALUES (1.14)
INSERT INTO u SELECT f FROM t
SELECT d FROM u

-- ALTER gives a FLOAT(8,2) its bits as a DOUBLE.
CREATE TABLE t (f FLOAT(8,2))
INSERT INTO t VALUES (1.14)
ALTER TABLE t MODIFY f DOUBLE
SELECT f FROM t

-- A JSON string does not equal a date.
SELECT JSON_EXTRACT('["2026-01-01"]', '$[0]') = DATE '2026-01-01'

-- A decimal that is rounded for its column leaves a note.
CREATE TABLE t (d DECIMAL(4,1))
INSERT INTO t VALUES (1.25)
SELECT @@warning_count

-- A hint with an unknown index is refused.
CREATE TABLE t (n INT)
SELECT * FROM t USE INDEX (missing)

-- ALGORITHM=INSTANT refuses to change a column's type.
CREATE TABLE t (n INT)
ALTER TABLE t MODIFY n VARCHAR(20), ALGORITHM = INSTANT

-- LOCK=NONE refuses to copy a table.
CREATE TABLE t (n INT)
ALTER TABLE t MODIFY n VARCHAR(20), LOCK = NONE

-- A row that refers to itself can't be deleted under RESTRICT.
CREATE TABLE t (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES t (id))
INSERT INTO t VALUES (1, 1)
DELETE FROM t

-- A session can set auto_increment_increment.
SET auto_increment_increment = 10
SELECT @@auto_increment_increment

-- FORCE INDEX refuses an unknown index in a query with a condition.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
SELECT * FROM t FORCE INDEX (missing) WHERE n = 1

-- A column can be utf16.
CREATE TABLE t (s VARCHAR(5) CHARACTER SET utf16)
INSERT INTO t VALUES ('a')
SELECT HEX(s) FROM t

-- CONVERT takes utf16 and gbk.
SELECT HEX(CONVERT('a' USING utf16)), HEX(CONVERT('日' USING gbk))

-- A text can have the introducer of ucs2.
SELECT HEX(_ucs2 x'0061')

-- A database can be cp1250.
ALTER DATABASE v CHARACTER SET cp1250
CREATE TABLE t (s VARCHAR(5))
INSERT INTO t VALUES ('ř')
SELECT HEX(s) FROM t

-- A CHECK's column can't have a cascade.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, CHECK (p < 5), FOREIGN KEY (p) REFERENCES p (id) ON UPDATE CASCADE)

-- A STORED column's base can't have a cascade.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, g INT AS (p + 1) STORED, FOREIGN KEY (p) REFERENCES p (id) ON UPDATE CASCADE)
INSERT INTO p VALUES (1)
INSERT INTO c (p) VALUES (1)
UPDATE p SET id = 9
SELECT p, g FROM c

-- A VIRTUAL column can't be the primary key.
CREATE TABLE t (n INT, g INT AS (n) VIRTUAL, PRIMARY KEY (g))

-- A temporary table can't have a FULLTEXT index.
CREATE TEMPORARY TABLE t (s TEXT, FULLTEXT (s))

-- A READ ONLY transaction refuses to create a temporary table.
START TRANSACTION READ ONLY
CREATE TEMPORARY TABLE t (n INT)

-- A CHECK's column can't be set to NULL by a foreign key.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (p INT, CHECK (p < 5), FOREIGN KEY (p) REFERENCES p (id) ON DELETE SET NULL)

-- A comparison with NULL does not run a subquery of several rows.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (2)
SELECT NULL = (SELECT n FROM t)

-- ROUND to tens rounds a decimal only once.
SELECT ROUND(4.5, -1), ROUND(14.50, -1), ROUND(49.5, -2), ROUND(-4.5, -1)

-- REPLACE with NULL is NULL, even if nothing is replaced.
SELECT REPLACE('a', 'x', NULL), REPLACE('', 'x', NULL)

-- A sum without groups, or along an index, adds all digits of quotients.
CREATE TABLE t (g INT, i INT, KEY (g, i))
INSERT INTO t VALUES (1, 1), (1, 1), (1, 1)
SELECT SUM(i / 3), AVG(i / 3) FROM t
SELECT SUM(i / 3), AVG(i / 3) FROM t GROUP BY g

-- Arithmetic with NULL has a fixed number of digits.
SELECT COALESCE(NULL + 1, 1.50), COALESCE(NULL / 1, 5)

-- A comparison with NULL on its left does not divide by zero on its right.
CREATE TABLE t (n INT, z INT)
INSERT INTO t VALUES (NULL, 0)
UPDATE t SET z = 1 WHERE n < 1 / z
SELECT z FROM t

-- NULLIF of NULL does not divide by zero.
CREATE TABLE t (n INT, z INT)
INSERT INTO t VALUES (NULL, 0)
UPDATE t SET n = NULLIF(n, 1 / z)
SELECT n FROM t

-- A FULLTEXT index does not find the rows of the open transaction.
CREATE TABLE t (s TEXT, FULLTEXT (s))
BEGIN
INSERT INTO t VALUES ('cat')
SELECT COUNT(*) FROM t WHERE MATCH (s) AGAINST ('cat' IN BOOLEAN MODE)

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

-- A user variable numbers groups before they are sorted.
CREATE TABLE t (g INT)
INSERT INTO t VALUES (1), (2), (2)
SET @r = 0
SELECT @r := @r + 1, g, COUNT(*) FROM t GROUP BY g ORDER BY COUNT(*) DESC

-- A MyISAM table has no foreign keys.
CREATE TABLE p (id INT PRIMARY KEY) ENGINE = MyISAM
CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES p (id)) ENGINE = MyISAM
INSERT INTO c VALUES (1)
SELECT p FROM c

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

-- A MyISAM table counts its ids within each group.
CREATE TABLE t (g INT, id INT AUTO_INCREMENT, PRIMARY KEY (g, id)) ENGINE = MyISAM
INSERT INTO t (g) VALUES (1), (2)
SELECT COUNT(DISTINCT id) FROM t

-- A MEMORY table refuses a TEXT.
CREATE TABLE t (s TEXT) ENGINE = MEMORY

-- ROW_FORMAT=COMPACT refuses a key of more than 767 bytes.
CREATE TABLE t (s VARCHAR(255) PRIMARY KEY) ROW_FORMAT = COMPACT

-- A SPATIAL index refuses a column that may be NULL.
CREATE TABLE t (g GEOMETRY, SPATIAL KEY (g))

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

-- A disabled event is listed.
CREATE EVENT e ON SCHEDULE EVERY 1 DAY DISABLE DO SET @a = 1
SELECT event_name FROM information_schema.events WHERE event_schema = 'v'

-- ALTER turns a text into a BIT(1) by its number.
CREATE TABLE t (s CHAR(1))
INSERT INTO t VALUES ('1'), ('0')
ALTER TABLE t MODIFY s BIT(1)
SELECT s + 0 FROM t ORDER BY 1

-- ROUND takes its digits from a constant subquery.
SELECT ROUND(1.23456, (SELECT 2))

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

-- A RANGE frame beyond its column's type is refused.
CREATE TABLE t (n BIGINT)
INSERT INTO t VALUES (9223372036854775807), (1)
SELECT COUNT(*) OVER (ORDER BY n RANGE BETWEEN CURRENT ROW AND 5 FOLLOWING) FROM t ORDER BY n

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

-- A trigger sees a VIRTUAL column in the session's time zone.
CREATE TABLE t (ts TIMESTAMP NULL, d DATE AS (DATE(ts)) VIRTUAL)
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW SET @d = NEW.d
SET time_zone = '+05:00'
INSERT INTO t (ts) VALUES ('2026-01-02 01:00:00')
SELECT @d

-- No handler takes a duplicate that a cascade causes.
CREATE TABLE p (a INT, b INT, PRIMARY KEY (a, b))
CREATE TABLE c (a INT UNIQUE, b INT, FOREIGN KEY (a, b) REFERENCES p (a, b) ON UPDATE CASCADE)
INSERT INTO p VALUES (1, 1), (2, 2)
INSERT INTO c VALUES (1, 1), (2, 2)
CREATE PROCEDURE q() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION SET @h = 1; UPDATE p SET a = 2 WHERE a = 1; END
CALL q()
SELECT @h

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

-- A FULLTEXT index finds a row whose other columns the transaction has changed.
CREATE TABLE t (id INT, k VARCHAR(5), n INT, s TEXT, PRIMARY KEY (k, id), FULLTEXT (s))
INSERT INTO t VALUES (1, 'a', 0, 'cat'), (2, 'a', 0, 'cat dog'), (3, 'a', 0, 'dog'), (4, 'a', 0, 'cat')
BEGIN
UPDATE t SET n = 1 WHERE id = 1
UPDATE t SET s = 'cat bird' WHERE id IN (2, 3)
INSERT INTO t VALUES (5, 'b', 0, 'cat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('cat' IN BOOLEAN MODE) ORDER BY id
COMMIT
SELECT id FROM t WHERE MATCH (s) AGAINST ('cat' IN BOOLEAN MODE) ORDER BY id

-- A long DECIMAL is found among short texts.
CREATE TABLE t (d DECIMAL(20,6), KEY (d))
INSERT INTO t VALUES (1.5), (19.99), (20), (12345678901234.000001)
SELECT d FROM t WHERE d IN ('19.99', '1.50') OR d BETWEEN '19.995' AND '21' ORDER BY d

-- A DOUBLE(8,2) and a FLOAT(8,2) go into short and long text columns.
CREATE TABLE t (f FLOAT(8,2), s VARCHAR(5), l TEXT)
INSERT INTO t (f) VALUES (1.1), (250)
UPDATE t SET s = f, l = f
SELECT s, l FROM t

-- A DOUBLE(8,2) goes into a text column.
CREATE TABLE t (d DOUBLE(8,2), s VARCHAR(30))
INSERT INTO t (d) VALUES (1.1)
UPDATE t SET s = d
SELECT s FROM t

-- A variable numbers groups that are sorted by their keys.
CREATE TABLE t (g INT)
INSERT INTO t VALUES (1), (2), (2)
SET @r = 0
SELECT @r := @r + 1, g, COUNT(*) FROM t GROUP BY g ORDER BY g

-- LOCK TABLES with an alias locks only that name.
CREATE TABLE t (n INT)
LOCK TABLES t AS a WRITE, t AS b READ
SELECT COUNT(*) FROM t AS a, t AS b
UPDATE t AS a SET n = 1
SELECT COUNT(*) FROM t

-- SHOW WARNINGS keeps FOUND_ROWS.
CREATE TABLE t (a INT, b INT, c INT)
DO 1
SELECT 1 UNION SELECT 2
SHOW WARNINGS
SELECT FOUND_ROWS()

-- A long literal is stored in a number's column, and is found there.
CREATE TABLE t (d DOUBLE, e DECIMAL(10,4))
INSERT INTO t VALUES (0.1000000000000000055511151231257827021181583404541015625, 0.1000000000000000055511151231257827021181583404541015625)
SELECT * FROM t WHERE d = 0.1000000000000000055511151231257827021181583404541015625 AND e < 0.1000000000000000055511151231257827021181583404541015625

-- A RANGE frame below zero on a signed column has its rows.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1), (3), (NULL)
SELECT COUNT(*) OVER (ORDER BY n RANGE 5 PRECEDING) FROM t ORDER BY n

-- A descending RANGE frame above an unsigned column has its rows.
CREATE TABLE t (n INT UNSIGNED)
INSERT INTO t VALUES (1), (3)
SELECT COUNT(*) OVER (ORDER BY n DESC RANGE 5 PRECEDING) FROM t ORDER BY n

-- A FLOAT in a UNION with a short text gives the digits that fit.
CREATE TABLE t (f FLOAT)
INSERT INTO t VALUES (1.1), (2.5)
SELECT f FROM t UNION ALL SELECT 'a' ORDER BY 1

-- A rounded quotient in a UNION with texts has its places.
SELECT ROUND(1 / 3, 2) UNION ALL SELECT 'abcdefghijklmnopqrstuvwxyz' ORDER BY 1

-- The condition of SELECT INTO takes a bad number.
CREATE TABLE t (s VARCHAR(5))
INSERT INTO t VALUES ('x'), ('1')
CREATE PROCEDURE p() BEGIN DECLARE n INT; SELECT COUNT(*) INTO n FROM t WHERE s = 1; SELECT n; END
CALL p()

-- SELECT INTO divides by zero for a routine's variable.
CREATE PROCEDURE p() BEGIN DECLARE n INT; SELECT 1 / 0 INTO n; SELECT n; END
CALL p()

-- Texts of dates and times give their parts.
CREATE TABLE t (n INT, s VARCHAR(30), d DATE)
INSERT INTO t VALUES (1, '2026-01-02', '2026-01-02'), (2, '2026-01-02 03:04:05.5', NULL), (3, '1 02:03', NULL), (4, '-3:04', NULL), (5, 'x', NULL), (6, '1999-12-31', NULL)
SELECT HOUR(s), MINUTE(s), SECOND(s), MICROSECOND(s), TIME(s), MINUTE(d), CAST(d AS TIME) FROM t WHERE n < 6 ORDER BY n
SELECT TIME('10:11:12.50'), TIME('2026-01-02 03:04:05'), TIME_TO_SEC('2026-01-02'), TIME_TO_SEC('01:00:01')

-- A date's text whose year is no time gives NULL.
SELECT CAST('1999-12-31' AS TIME), MINUTE('1999-12-31')

-- Days can be added to a date in the year 0.
SELECT DATE '0000-12-31' + INTERVAL 1 DAY, DATE '0000-06-01' + INTERVAL 400 DAY

-- A MyISAM table keeps the index of a foreign key.
CREATE TABLE c (p INT, FOREIGN KEY (p) REFERENCES missing (id)) ENGINE = MyISAM
SELECT COUNT(*) FROM information_schema.statistics WHERE table_schema = 'v'
SELECT COUNT(*) FROM information_schema.referential_constraints WHERE constraint_schema = 'v'

-- ROW_FORMAT=COMPACT refuses a long plain key.
CREATE TABLE t (s VARCHAR(255), KEY (s)) ROW_FORMAT = COMPACT

-- ROW_FORMAT=COMPACT refuses a long unique key.
CREATE TABLE t (s VARCHAR(255), UNIQUE (s)) ROW_FORMAT = COMPACT

-- ROW_FORMAT=COMPACT takes keys of 191 characters.
CREATE TABLE t (a VARCHAR(191), b VARCHAR(255), PRIMARY KEY (a, b(191))) ROW_FORMAT = COMPACT
SELECT COUNT(*) FROM t

-- Without innodb_strict_mode a wrong option is passed over.
SET innodb_strict_mode = OFF
CREATE TABLE t (n INT) KEY_BLOCK_SIZE = 3
SELECT COUNT(*) FROM t

-- A user variable keeps the collation of a column.
CREATE TABLE t (s VARCHAR(5) COLLATE utf8mb4_bin)
INSERT INTO t VALUES ('a')
SELECT s INTO @a FROM t
SET @b = (SELECT s FROM t), @c = 'a'
SELECT @a = 'A', @b = 'A', @c = 'A', COLLATION(@a)

-- A function in the WHERE of a DELETE sees that rows are gone.
CREATE TABLE t (id INT PRIMARY KEY)
INSERT INTO t VALUES (1), (2), (3), (4)
CREATE FUNCTION f(n INT) RETURNS INT READS SQL DATA RETURN (SELECT COUNT(*) FROM t)
DELETE FROM t WHERE f(id) > 2
SELECT id FROM t ORDER BY id

-- An UPDATE with a function in its WHERE changes each row once.
CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, KEY (a, b))
INSERT INTO t VALUES (1, 1, 1), (2, 1, 2), (3, 1, 3), (4, 2, 0), (5, 3, 0), (6, 4, 0)
CREATE FUNCTION f(n INT) RETURNS INT NO SQL RETURN n
UPDATE t FORCE INDEX (a) SET b = b + 10 WHERE a = 1 AND f(b) < 50
SELECT ROW_COUNT()
UPDATE t SET b = f(b) + 1 WHERE f(id) > 1 LIMIT 2
SELECT b FROM t ORDER BY id

-- A sum of all rows, or of groups in a key's order, adds all digits of quotients.
CREATE TABLE t (g INT, id INT, i INT, PRIMARY KEY (g, id))
INSERT INTO t VALUES (1, 1, 1), (1, 2, 1), (1, 3, 1)
SELECT SUM(i / 3) FROM t
SELECT SUM(i / 3), AVG(i / 3) FROM t GROUP BY g
SELECT SUM(i / 3), COUNT(DISTINCT id) FROM t GROUP BY i
SELECT SUM(i / 3) FROM t GROUP BY i WITH ROLLUP

-- An average of integers has all its digits in floating point.
CREATE TABLE t (i INT)
INSERT INTO t VALUES (1), (0), (0)
SELECT AVG(i) * 1e0, SQRT(AVG(i)), CAST(AVG(i) AS DOUBLE), AVG(i) * 1000000000, AVG(DISTINCT i) + 0e0 FROM t
SELECT AVG(i) * 1e0 FROM t WHERE i > 5

-- An unsigned number can't be divided to a negative one.
CREATE TABLE t (u INT UNSIGNED)
INSERT INTO t VALUES (3)
SELECT u DIV 1.5, u DIV -4.5, 7.5 DIV u FROM t
SELECT u DIV -1.5 FROM t

-- An unsigned number can't be divided to a negative one by a double.
CREATE TABLE t (u INT UNSIGNED)
INSERT INTO t VALUES (3)
SELECT u DIV -1.5e0 FROM t

-- A text column is compared with a long decimal as a double.
CREATE TABLE t (s VARCHAR(30))
INSERT INTO t VALUES ('9007199254740992')
SELECT s = 9007199254740993.0, s IN (9007199254740993.0, 1.5), s BETWEEN 9007199254740993.0 AND 9007199254740999.0 FROM t

-- Groups of several tables that need a sort add quotients by the digits that they show.
CREATE TABLE t (g INT, i INT)
INSERT INTO t VALUES (1, 1), (1, 1), (1, 1), (2, 1), (2, 0), (2, 0)
SELECT SUM(a.i / 3), COUNT(DISTINCT a.i) FROM t a, t b WHERE a.g = 1 GROUP BY a.g, b.g

-- An average is rounded before its groups are sorted again.
CREATE TABLE t (g INT, i INT)
INSERT INTO t VALUES (1, 1), (1, 1), (1, 1), (2, 1), (2, 0), (2, 0)
SELECT AVG(i) * 3, COUNT(DISTINCT i) FROM t GROUP BY g ORDER BY COUNT(DISTINCT i)
SELECT AVG(i) * 3 FROM t GROUP BY g ORDER BY SUM(i)

-- A decimal in a UNION with texts has the digits with which it was computed.
CREATE TABLE d (i INT, v DECIMAL(20,6), w DECIMAL(8,2), s VARCHAR(255), t TEXT, c CHAR(1))
INSERT INTO d VALUES (1,34.5,1.5,'a','a','a'),(3,NULL,2,'b','b','b')
SELECT s FROM d WHERE 0 UNION ALL SELECT IFNULL(v,0) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT IF(i=1,v,w) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT CASE WHEN i=1 THEN v ELSE w END FROM d
SELECT t FROM d WHERE 0 UNION ALL SELECT IFNULL(v,0) FROM d
SELECT t FROM d WHERE 0 UNION ALL SELECT CASE WHEN i=1 THEN v ELSE w END FROM d
SELECT c FROM d WHERE 0 UNION ALL SELECT IFNULL(v,0) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT IFNULL(v,0)+1 FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT i/7 FROM d
SELECT t FROM d WHERE 0 UNION ALL SELECT i/7 FROM d
SELECT c FROM d WHERE 0 UNION ALL SELECT i/7 FROM d
SELECT c FROM d WHERE 0 UNION ALL SELECT 1/7
SELECT c FROM d WHERE 0 UNION ALL SELECT w/7 FROM d
SELECT c FROM d WHERE 0 UNION ALL SELECT AVG(i/7) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT AVG(w) FROM d
SELECT c FROM d WHERE 0 UNION ALL SELECT AVG(w) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT AVG(i) FROM d GROUP BY c
SELECT s FROM d WHERE 0 UNION ALL SELECT SUM(i)/3 FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT SUM(i/3) FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT COALESCE(SUM(v),0) FROM d WHERE i=3
SELECT s FROM d WHERE 0 UNION ALL SELECT i/2 FROM d
SELECT s FROM d WHERE 0 UNION ALL SELECT (i - i)/2 FROM d

-- A text column gets a chosen decimal without further zeros.
CREATE TABLE t (v DECIMAL(20,6), s VARCHAR(30))
INSERT INTO t (v) VALUES (34.5), (NULL)
UPDATE t SET s = IFNULL(v, 0)
SELECT s FROM t

-- Attributes of several types are read in one UNION, as in Magento.
CREATE TABLE d (id INT PRIMARY KEY, v DECIMAL(20,6), w DECIMAL(20,6), s VARCHAR(255), t TEXT, dt DATETIME)
INSERT INTO d VALUES (1, 34.5, NULL, 'a', 'b', '2026-01-02')
SELECT s FROM d UNION ALL SELECT IF(w IS NULL, v, w) FROM d UNION ALL SELECT IFNULL(NULL, id) FROM d UNION ALL SELECT t FROM d UNION ALL SELECT dt FROM d

-- A quotient keeps its digits in a derived table that can be merged.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT ROUND(r * 100, 4), FLOOR(r * 3) FROM (SELECT id / 3 r FROM t) s
WITH s AS (SELECT p / 1.19 net FROM t) SELECT net * 1000 FROM s
CREATE VIEW w AS SELECT id, p / 3 x FROM t
SELECT x * 3 FROM w
SELECT ROUND(r * 100, 4) FROM t LEFT JOIN (SELECT id, id / 3 r FROM t) s USING (id) ORDER BY id
SELECT ROUND(r * 100, 4) FROM (SELECT id / 3 r FROM t LIMIT 5) s
SELECT ROUND(r * 100, 4) FROM (SELECT 1 / 3 r) s

-- A write can compare its key with an empty text.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
DELETE FROM t WHERE id = ''
UPDATE t SET p = 1 WHERE id IN ('', '2')
SELECT p FROM t

-- An ENUM is a text after a UNION or a scalar subquery.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT st FROM t WHERE id = 1 UNION ALL SELECT st FROM t WHERE id = 2 ORDER BY st
SELECT (SELECT st FROM t u WHERE u.id = t.id) s FROM t ORDER BY s
SELECT st + 0 FROM (SELECT st FROM t UNION ALL SELECT st FROM t) x
SELECT st + 0 FROM (SELECT st FROM t LIMIT 5) x

-- A recursion rounds to the type of its first SELECT.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
WITH RECURSIVE r (n, b) AS (SELECT 0, 0 UNION ALL SELECT id, b + p FROM r JOIN t ON id = n + 1) SELECT * FROM r
WITH RECURSIVE r (n, s) AS (SELECT 1, 1.0 UNION ALL SELECT n + 1, s / 3 FROM r WHERE n < 3) SELECT * FROM r
WITH RECURSIVE r (n, s) AS (SELECT 1, CAST('a' AS CHAR(9)) UNION ALL SELECT n + 1, CONCAT(s, 'x') FROM r WHERE n < 3) SELECT * FROM r

-- A recursion can't outgrow a text.
WITH RECURSIVE r (n, s) AS (SELECT 1, 'a' UNION ALL SELECT n + 1, CONCAT(s, 'x') FROM r WHERE n < 3) SELECT * FROM r

-- A recursion can't outgrow a decimal.
WITH RECURSIVE r (n, s) AS (SELECT 1, 1.0 UNION ALL SELECT n + 1, s * 30 FROM r WHERE n < 3) SELECT * FROM r

-- A recursion cuts a text without strict mode.
SET sql_mode = ''
WITH RECURSIVE r (n, s) AS (SELECT 1, 'a' UNION ALL SELECT n + 1, CONCAT(s, 'x') FROM r WHERE n < 3) SELECT * FROM r

-- A recursion can begin with a variable.
SET @s = 'a'
WITH RECURSIVE r (n, s) AS (SELECT 1, @s UNION ALL SELECT n + 1, CONCAT(s, 'x') FROM r WHERE n < 3) SELECT * FROM r

-- HAVING knows selected, grouped and aggregated columns.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT p AS x FROM t HAVING p > 50
SELECT COUNT(*) FROM t GROUP BY p HAVING t.p > 50
SELECT id FROM t GROUP BY id HAVING MAX(p) > 50
SELECT id FROM t WHERE EXISTS (SELECT 1 FROM t u GROUP BY u.id HAVING t.p > 50)

-- Both servers refuse SELECT id FROM t GROUP BY id HAVING p > 50.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT id FROM t GROUP BY id HAVING p > 50

-- Both servers refuse SELECT p + 1 FROM t HAVING p > 50.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT p + 1 FROM t HAVING p > 50

-- Both servers refuse SELECT id FROM t WHERE id IN (SELECT id FROM t LIMIT 1).
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT id FROM t WHERE id IN (SELECT id FROM t LIMIT 1)

-- Both servers refuse SELECT id > ALL (SELECT id FROM t LIMIT 1) FROM t.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT id > ALL (SELECT id FROM t LIMIT 1) FROM t

-- Both servers refuse SELECT id AS key FROM t.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT id AS key FROM t

-- Both servers refuse CREATE TABLE u (id INT, order INT).
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
CREATE TABLE u (id INT, order INT)

-- Both servers refuse CREATE TABLE group (id INT).
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
CREATE TABLE group (id INT)

-- Both servers refuse ALTER TABLE t ADD desc TEXT.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
ALTER TABLE t ADD desc TEXT

-- Both servers refuse SELECT CAST(id AS BIGINT) FROM t.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT CAST(id AS BIGINT) FROM t

-- Both servers refuse SELECT CAST(id AS VARCHAR) FROM t.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT CAST(id AS VARCHAR) FROM t

-- Both servers refuse SELECT CAST(id AS NUMERIC(5,2)) FROM t.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT CAST(id AS NUMERIC(5,2)) FROM t

-- Both servers refuse CREATE TABLE u (a VARCHAR(16383), b INT).
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
CREATE TABLE u (a VARCHAR(16383), b INT)

-- Both servers refuse ALTER TABLE t ADD a VARCHAR(9000), ADD b VARCHAR(9000).
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
ALTER TABLE t ADD a VARCHAR(9000), ADD b VARCHAR(9000)

-- A row can have 65,535 bytes.
CREATE TABLE a (a VARCHAR(16383))
CREATE TABLE b (a VARCHAR(16382), b INT NOT NULL)
CREATE TABLE c (a VARCHAR(16380), b TEXT)
SELECT 1

-- IS NULL finds a zero date that may not be NULL.
SET sql_mode = ''
CREATE TABLE t (id INT, d DATE NOT NULL, dt DATETIME NOT NULL, n DATE)
INSERT INTO t VALUES (1, '2026-01-02', '2026-01-02', '2026-01-02'), (2, 0, 0, 0)
SELECT id, d IS NULL FROM t WHERE d IS NULL AND ISNULL(dt)
SELECT id FROM t WHERE n IS NULL
SELECT a.id FROM t a LEFT JOIN t b ON a.id = b.id WHERE b.d IS NULL
SET sql_mode = 'STRICT_ALL_TABLES,NO_ZERO_DATE'
SELECT id FROM t WHERE d IS NULL
DELETE FROM t WHERE d IS NULL
SELECT id FROM t

-- A boolean search takes these signs.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('hat - shop' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('*hat' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('"hat' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('"a@b" hat' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('hat % shop' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('+(green shop*) -(wool)' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('t-shirt' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for info@shop.com is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('info@shop.com' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for c++ is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('c++' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for hat- is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('hat-' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for +hat + is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('+hat +' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for * is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('*' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for (hat is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('(hat' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for hat) is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('hat)' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for +-hat is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('+-hat' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for hat** is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('hat**' IN BOOLEAN MODE) ORDER BY id

-- A boolean search for (hat -) is refused.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'hat shop'), (2, 'green hat')
SELECT id FROM t WHERE MATCH (s) AGAINST ('(hat -)' IN BOOLEAN MODE) ORDER BY id

-- LOCK TABLES forbids CREATE TABLE x LIKE t.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
CREATE TABLE x LIKE t

-- LOCK TABLES forbids ALTER TABLE u ADD z INT.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
ALTER TABLE u ADD z INT

-- LOCK TABLES forbids ALTER TABLE t ADD z INT.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
ALTER TABLE t ADD z INT

-- LOCK TABLES forbids TRUNCATE u.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
TRUNCATE u

-- LOCK TABLES forbids DROP TABLE IF EXISTS x.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
DROP TABLE IF EXISTS x

-- LOCK TABLES forbids CREATE VIEW x AS SELECT 1.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
CREATE VIEW x AS SELECT 1

-- LOCK TABLES forbids CREATE PROCEDURE p() BEGIN END.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
CREATE PROCEDURE p() BEGIN END

-- LOCK TABLES allows changes of its written tables, and of temporary ones.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
CREATE TABLE w (n INT)
LOCK TABLES t READ, w WRITE
ALTER TABLE w ADD z INT
TRUNCATE w
CREATE TEMPORARY TABLE x (n INT)
DROP TABLE x
DROP TABLE w
SELECT 1

-- A FLOAT in a user variable equals its column.
CREATE TABLE t (id INT PRIMARY KEY, p DECIMAL(10,2), st ENUM('new', 'paid', 'cancelled'), w FLOAT)
INSERT INTO t VALUES (1, 19.99, 'new', 1.1), (2, 100.05, 'cancelled', 2)
SELECT w INTO @w FROM t WHERE id = 1
SELECT @w, COUNT(*) FROM t WHERE w = @w

-- GROUP BY or the select list settles an ambiguous name in HAVING.
CREATE TABLE a (id INT PRIMARY KEY, name VARCHAR(9), c VARCHAR(9) COLLATE utf8mb4_unicode_ci, top INT)
CREATE TABLE b (id INT PRIMARY KEY, a INT, name VARCHAR(9))
INSERT INTO a VALUES (1, 'p', 'p', 7), (2, 'q', 'q', 8)
INSERT INTO b VALUES (1, 1, 'x'), (2, 1, 'x'), (3, 2, 'y')
SELECT COUNT(*) FROM a JOIN b ON b.a = a.id GROUP BY a.id HAVING id = 1
SELECT b.name n, COUNT(*) FROM a JOIN b ON b.a = a.id GROUP BY b.name HAVING name = 'x'
SELECT a.id k FROM a JOIN b ON b.a = a.id HAVING id = 1

-- A subquery of HAVING can use an outer aggregate.
CREATE TABLE a (id INT PRIMARY KEY, name VARCHAR(9), c VARCHAR(9) COLLATE utf8mb4_unicode_ci, top INT)
CREATE TABLE b (id INT PRIMARY KEY, a INT, name VARCHAR(9))
INSERT INTO a VALUES (1, 'p', 'p', 7), (2, 'q', 'q', 8)
INSERT INTO b VALUES (1, 1, 'x'), (2, 1, 'x'), (3, 2, 'y')
SELECT a FROM b GROUP BY a HAVING EXISTS (SELECT 1 FROM a WHERE a.id = MAX(b.id))

-- Words of other dialects are names.
CREATE TABLE a (id INT PRIMARY KEY, name VARCHAR(9), c VARCHAR(9) COLLATE utf8mb4_unicode_ci, top INT)
CREATE TABLE b (id INT PRIMARY KEY, a INT, name VARCHAR(9))
INSERT INTO a VALUES (1, 'p', 'p', 7), (2, 'q', 'q', 8)
INSERT INTO b VALUES (1, 1, 'x'), (2, 1, 'x'), (3, 2, 'y')
SELECT top FROM a ORDER BY id
SELECT 1 end, 1 sort, 1 view, 1 top, 1 cluster, 1 distribute, 1 format, 1 sample, 1 pivot, 1 start, 1 open, 1 global, 1 settings, 1 output, 1 exclude
SELECT COUNT(end.id) FROM a end WHERE id > 0
SELECT COUNT(sort.id) FROM a sort WHERE id > 0
SELECT COUNT(view.id) FROM a view WHERE id > 0
SELECT COUNT(top.id) FROM a top WHERE id > 0
SELECT COUNT(cluster.id) FROM a cluster WHERE id > 0
SELECT COUNT(distribute.id) FROM a distribute WHERE id > 0
SELECT COUNT(format.id) FROM a format WHERE id > 0
SELECT COUNT(sample.id) FROM a sample WHERE id > 0
SELECT COUNT(pivot.id) FROM a pivot WHERE id > 0
SELECT COUNT(start.id) FROM a start WHERE id > 0
SELECT COUNT(open.id) FROM a open WHERE id > 0
SELECT COUNT(global.id) FROM a global WHERE id > 0
SELECT COUNT(settings.id) FROM a settings WHERE id > 0
SELECT COUNT(output.id) FROM a output WHERE id > 0
SELECT COUNT(exclude.id) FROM a exclude WHERE id > 0

-- A UNION refuses columns of two collations.
CREATE TABLE a (id INT PRIMARY KEY, name VARCHAR(9), c VARCHAR(9) COLLATE utf8mb4_unicode_ci, top INT)
CREATE TABLE b (id INT PRIMARY KEY, a INT, name VARCHAR(9))
INSERT INTO a VALUES (1, 'p', 'p', 7), (2, 'q', 'q', 8)
INSERT INTO b VALUES (1, 1, 'x'), (2, 1, 'x'), (3, 2, 'y')
SELECT name FROM a UNION ALL SELECT c FROM a

-- A window adds quotients by the digits that they show.
CREATE TABLE t (q INT)
INSERT INTO t VALUES (1), (1), (1)
SELECT SUM(q / 3) OVER (), AVG(q / 3) OVER () FROM t
SELECT SUM(r) FROM (SELECT q, q / 3 r FROM t) s GROUP BY q
SELECT SUM(r) FROM (SELECT q / 3 r FROM t) s

-- A boolean operator holds for each part of a word.
CREATE TABLE t (id INT PRIMARY KEY, s TEXT, FULLTEXT (s))
INSERT INTO t VALUES (1, 'red apple pie'), (2, 'green apple-juice'), (3, 'example.com')
SELECT id FROM t WHERE MATCH (s) AGAINST ('+apple.pie' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('+apple.pie*' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('+example.com' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('+apple, pie' IN BOOLEAN MODE) ORDER BY id
SELECT id FROM t WHERE MATCH (s) AGAINST ('apple.example' IN BOOLEAN MODE) ORDER BY id

-- A VIRTUAL column counts for the size of a row.
CREATE TABLE t (a VARCHAR(10000), b VARCHAR(10000) AS (UPPER(a)) VIRTUAL)

-- ALTER needs the lock of the table's own name.
CREATE TABLE t (n INT)
LOCK TABLES t AS z WRITE
ALTER TABLE t COMMENT 'x'

-- CONVERT TO refuses a VARCHAR that becomes too long.
CREATE TABLE t (a VARCHAR(21000)) CHARSET utf8mb3
ALTER TABLE t CONVERT TO CHARACTER SET utf8mb4

-- A decimal's arithmetic ends at a NULL.
CREATE TABLE t (d DECIMAL(5,2), z DECIMAL(5,2))
INSERT INTO t VALUES (NULL, 0)
UPDATE t SET z = d + 1 / z
SELECT z FROM t

-- An aggregate goes before a column with the same alias.
CREATE TABLE t (s INT, q INT)
INSERT INTO t VALUES (1, 5), (2, 4), (2, 4)
SELECT q AS x, SUM(q) AS x FROM t GROUP BY s, q ORDER BY x DESC
SELECT SUM(q) AS x, q AS x FROM t GROUP BY s, q ORDER BY x DESC
