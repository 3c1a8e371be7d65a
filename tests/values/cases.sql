-- Each case has a name, and one statement on each line. It runs in an empty database, up to the first statement that is refused.

-- An interval's text is cut to an integer.
CREATE TABLE t (n VARCHAR(9))
INSERT INTO t VALUES ('1.5'), ('-2.9'), ('3'), ('1e1')
SELECT DATE '2026-01-01' + INTERVAL n DAY, DATE '2026-01-01' - INTERVAL n MONTH, TIMESTAMPADD(HOUR, n, TIMESTAMP '2026-01-01 00:00:00') FROM t
SELECT DATE '2026-01-01' + INTERVAL '1.5' WEEK, DATE '2026-01-01' + INTERVAL 1.5 DAY, ADDDATE(DATE '2026-01-01', '2.5')

-- Such an interval is an error in a write.
CREATE TABLE t (d DATE)
INSERT INTO t VALUES (DATE '2026-01-01' + INTERVAL '1.5' DAY)
SELECT * FROM t

-- TIMEDIFF needs two values of one type.
SELECT TIMEDIFF(DATE '2026-01-02', TIMESTAMP '2026-01-01 12:00:00'), TIMEDIFF(TIMESTAMP '2026-01-02 00:00:00', DATE '2026-01-01')
SELECT TIMEDIFF(DATE '2026-01-02', DATE '2026-01-01'), TIMEDIFF('2026-01-02 00:00:00', '2026-01-01 12:00:00')

-- TIMEDIFF of the texts of a date and a date-time.
SELECT TIMEDIFF('2026-01-02', '2026-01-01 12:00:00')

-- INSTR compares as many bytes as its second argument has.
SELECT INSTR('café', 'e'), LOCATE('e', 'café crème'), POSITION('É' IN 'café'), INSTR('cafe', 'é'), LOCATE('è', 'café', 2), INSTR('CAFE', 'e')
SELECT INSTR('café' COLLATE utf8mb4_unicode_ci, 'e'), INSTR(CONVERT('café' USING latin1), 'e')

-- A routine's variable refuses a bad number.
CREATE PROCEDURE p(s VARCHAR(9)) BEGIN DECLARE n INT; SET n = CAST(s AS SIGNED); SET @n = n; END
CALL p('7')
SELECT @n
CALL p('x')

-- So does its default.
CREATE PROCEDURE p() BEGIN DECLARE n INT DEFAULT 'x' + 1; END
CALL p()

-- A variable refuses a division by zero.
CREATE PROCEDURE p() BEGIN DECLARE n INT; SET n = 1 / 0; END
CALL p()

-- RETURN refuses a bad number.
CREATE FUNCTION f(s VARCHAR(9)) RETURNS INT DETERMINISTIC RETURN s + 1
SELECT f('x')

-- A trigger's new row refuses a bad number.
CREATE TABLE t (n INT)
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 'x' + 1
INSERT INTO t VALUES (1)

-- INSERT IGNORE with such a trigger.
CREATE TABLE t (n INT)
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.n = 'x' + 1
INSERT IGNORE INTO t VALUES (5)
SELECT * FROM t

-- A condition and a user variable take a bad number.
CREATE PROCEDURE p() BEGIN IF 'x' + 1 = 1 THEN SET @a = 'x' + 2; END IF; END
CALL p()
SELECT @a

-- A loop's condition and CASE take a bad number.
CREATE PROCEDURE p() BEGIN WHILE 'x' DO SET @a = 1; END WHILE; CASE 'x' + 1 WHEN 1 THEN SET @a = 2; END CASE; END
CALL p()
SELECT @a

-- A variable takes a bad number without strict mode.
SET sql_mode = ''
CREATE PROCEDURE p() BEGIN DECLARE n INT; SET n = CAST('x' AS SIGNED); SET @n = n; END
CALL p()
SELECT @n

-- A division by zero is NULL without its mode.
SET sql_mode = 'STRICT_ALL_TABLES'
CREATE TABLE t (a INT, b INT, c INT, d INT)
INSERT INTO t VALUES (1 / 0, 1 DIV 0, 1 % 0, MOD(1, 0))
SELECT * FROM t

-- A date does not become a YEAR by ALTER.
CREATE TABLE t (d DATE)
INSERT INTO t VALUES ('2024-05-06')
ALTER TABLE t MODIFY d YEAR

-- A BIT becomes a TEXT by its bytes.
CREATE TABLE t (b BIT(8))
INSERT INTO t VALUES (65)
ALTER TABLE t MODIFY b TEXT
SELECT * FROM t

-- An empty table takes both changes.
CREATE TABLE t (d DATE, b BIT(8))
ALTER TABLE t MODIFY d YEAR, MODIFY b BLOB
SELECT COUNT(*) FROM t

-- TEXT holds 65,535 bytes.
CREATE TABLE t (s TEXT)
INSERT INTO t VALUES (CONCAT(REPEAT('ж', 32767), 'a')), (CONCAT(REPEAT('ж', 32767), '    '))
SELECT LENGTH(s) FROM t
INSERT INTO t VALUES (REPEAT('ж', 32768))

-- TINYTEXT holds 255 bytes, and VARCHAR counts characters.
CREATE TABLE t (a TINYTEXT, b VARCHAR(255), c TINYTEXT CHARACTER SET latin1)
INSERT INTO t VALUES ('', REPEAT('ж', 255), REPEAT('é', 255))
SELECT CHAR_LENGTH(b), CHAR_LENGTH(c) FROM t
UPDATE t SET a = REPEAT('ж', 128)

-- A long text is cut between two characters without strict mode.
SET sql_mode = ''
CREATE TABLE t (a TINYTEXT)
INSERT INTO t VALUES (REPEAT('ж', 200)), (REPEAT('€', 200))
SELECT LENGTH(a) FROM t

-- TIMESTAMP ends in 2038.
CREATE TABLE t (at TIMESTAMP(6) NULL)
INSERT INTO t VALUES ('2038-01-19 03:14:07.999999'), ('1970-01-01 00:00:01')
SELECT * FROM t WHERE at < '2040-01-01' AND at > '1960-01-01'
INSERT INTO t VALUES ('2038-01-19 03:14:08')

-- TIMESTAMP begins in 1970, in UTC.
SET time_zone = '+09:00'
CREATE TABLE t (at TIMESTAMP NULL)
INSERT INTO t VALUES ('1970-01-01 09:00:01'), ('2038-01-19 12:14:07')
SELECT * FROM t
INSERT INTO t VALUES ('1970-01-01 09:00:00')

-- A TIMESTAMP beyond its range is zero without strict mode.
SET sql_mode = ''
CREATE TABLE t (at TIMESTAMP NULL)
INSERT INTO t VALUES ('2040-01-01'), ('1960-01-01'), (0)
SELECT * FROM t

-- A TIMESTAMP's default has the same range.
CREATE TABLE t (at TIMESTAMP DEFAULT '2040-01-01 00:00:00')

-- A CHECK compares a DOUBLE(8,2) by its digits.
CREATE TABLE t (x DOUBLE(8,2), CHECK (x <> 1.14))
INSERT INTO t VALUES (1.15)
SELECT * FROM t
INSERT INTO t VALUES (1.14)

-- A generated column sees the bits of a FLOAT.
CREATE TABLE t (x FLOAT, a DOUBLE AS (x * 1) STORED, b DOUBLE AS (x) STORED, c INT AS (x = 0.1) STORED)
INSERT INTO t (x) VALUES (0.1)
SELECT a, b, c FROM t

-- A generated column divides and pads as a query does.
CREATE TABLE t (x DOUBLE, z INT(4) ZEROFILL, a INT AS (x DIV 0.1) STORED, b VARCHAR(9) AS (CONCAT(z)) STORED)
INSERT INTO t (x, z) VALUES (0.3, 7)
SELECT a, b, x DIV 0.1, CONCAT(z) FROM t

-- The literals of a definition ignore case.
CREATE TABLE t (paid INT, a INT AS (IF(paid, 'Paid', 'Open') = 'paid') STORED, b INT DEFAULT ('A' = 'a'), CHECK (IF(paid, 'Paid', 'Open') <> 'OPEN'))
INSERT INTO t (paid) VALUES (1)
SELECT a, b FROM t
INSERT INTO t (paid) VALUES (0)

-- A DECIMAL and a text are compared as doubles.
CREATE TABLE t (d DECIMAL(30,25), s VARCHAR(9))
INSERT INTO t VALUES (0.1000000000000000000001, '0.1')
SELECT 0.1000000000000000000001 = '0.1', d = s, s < d, s = 0.1000000000000000000001 FROM t

-- A DECIMAL column and a constant text are compared exactly.
CREATE TABLE t (d DECIMAL(30,25))
INSERT INTO t VALUES (0.1000000000000000000001)
SELECT d = '0.1', '0.1' < d FROM t

-- A product of unsigned integers has 64 bits.
SELECT 4294967295 * CAST(4294967295 AS UNSIGNED)
SELECT 18446744073709551615 * 18446744073709551615

-- A STORED column follows its writer's time zone.
SET time_zone = '+09:00'
CREATE TABLE t (at TIMESTAMP NULL, day DATE AS (DATE(at)) STORED)
INSERT INTO t (at) VALUES ('2026-03-01 08:00:00')
SELECT day FROM t

-- So does one that was defined in UTC, also through a VIRTUAL column.
CREATE TABLE t (at TIMESTAMP NULL, local DATETIME AS (at) VIRTUAL, h INT AS (HOUR(local)) STORED)
SET time_zone = '+09:00'
INSERT INTO t (at) VALUES ('2026-03-01 08:00:00')
SELECT h FROM t

-- A CHECK follows its writer's time zone.
CREATE TABLE t (at TIMESTAMP NULL, CHECK (HOUR(at) BETWEEN 8 AND 18))
INSERT INTO t VALUES ('2026-03-01 09:00:00')
SET time_zone = '+09:00'
UPDATE t SET at = '2026-03-01 23:00:00'

-- A function in an UPDATE sees the rows that are changed so far.
CREATE TABLE t (id INT PRIMARY KEY, a INT, pos INT, b INT)
INSERT INTO t VALUES (1, 0, 0, 0), (2, 0, 0, 0), (3, 0, 0, 0)
CREATE FUNCTION after_last(step INT) RETURNS INT READS SQL DATA RETURN (SELECT MAX(pos) + step FROM t)
UPDATE t SET a = id * 10, pos = after_last(a), b = pos + 1
SELECT * FROM t
UPDATE t SET pos = after_last(1) WHERE id > 1 ORDER BY id DESC
SELECT * FROM t

-- A function in INSERT SELECT sees the rows that are inserted so far.
CREATE TABLE s (id INT PRIMARY KEY, step INT)
INSERT INTO s VALUES (1, 1), (2, 10), (3, 100)
CREATE TABLE t (id INT PRIMARY KEY, no INT, made INT DEFAULT 7)
CREATE FUNCTION f(step INT) RETURNS INT READS SQL DATA RETURN (SELECT COALESCE(MAX(no), 0) + step FROM t)
INSERT INTO t (id, no) SELECT id, f(step) FROM s
SELECT * FROM t
INSERT INTO t (id, no) SELECT id + 2, f(step) FROM s ON DUPLICATE KEY UPDATE made = step
SELECT * FROM t

-- It does so through a join, a sort, and beside a user variable.
CREATE TABLE s (id INT PRIMARY KEY, step INT)
INSERT INTO s VALUES (1, 100), (2, 10), (3, 1)
CREATE TABLE t (id INT PRIMARY KEY, no INT)
CREATE FUNCTION f(step INT) RETURNS INT READS SQL DATA RETURN (SELECT COALESCE(MAX(no), 0) + step FROM t)
INSERT INTO t SELECT a.id, f(b.step) FROM s a JOIN s b ON b.id = a.id
INSERT INTO t SELECT id + 10, f(1) FROM s ORDER BY step
SET @n = 20
INSERT INTO t SELECT @n := @n + 1, f(@n) FROM s
SELECT * FROM t

-- A query that reads the written table is evaluated first.
CREATE TABLE t (id INT PRIMARY KEY, no INT)
INSERT INTO t VALUES (1, 1), (2, 2)
CREATE FUNCTION f() RETURNS INT READS SQL DATA RETURN (SELECT MAX(no) + 1 FROM t)
INSERT INTO t SELECT id + 2, f() FROM t
SELECT * FROM t

-- A READ ONLY transaction refuses FOR UPDATE.
CREATE TABLE t (n INT)
START TRANSACTION READ ONLY
SELECT COUNT(*) FROM t LOCK IN SHARE MODE
SELECT * FROM t FOR UPDATE

-- It may lock a temporary table.
CREATE TEMPORARY TABLE t (n INT)
START TRANSACTION READ ONLY
SELECT COUNT(*) FROM t FOR UPDATE

-- ROLLUP keeps a key apart from its copy.
CREATE TABLE t (a INT)
INSERT INTO t VALUES (1)
SELECT a, a AS b, COUNT(*) FROM t GROUP BY a, b WITH ROLLUP

-- A DECIMAL keeps its digits in JSON.
CREATE TABLE t (price DECIMAL(30,2), j JSON)
INSERT INTO t (price) VALUES (19.90), (12345678901234567.89)
UPDATE t SET j = JSON_OBJECT('a', JSON_ARRAY(1, price, 0.00000010), 'p', price)
UPDATE t SET j = JSON_ARRAY_APPEND(JSON_SET(j, '$.q', 1.10), '$.a', 100000000000000000000000)
SELECT j, JSON_UNQUOTE(JSON_EXTRACT(j, '$.p')), JSON_VALUE(j, '$.q'), JSON_EXTRACT(j, '$.a[1]') FROM t
SELECT CAST(JSON_EXTRACT(j, '$.p') AS DECIMAL(30,2)), JSON_CONTAINS(j, '1.1', '$.q'), JSON_REMOVE(j, '$.a') FROM t

-- It does so in a generated column.
CREATE TABLE t (price DECIMAL(9,2), label VARCHAR(30) AS (JSON_ARRAY(price)) STORED)
INSERT INTO t (price) VALUES (20)
SELECT label FROM t

-- Under NO_BACKSLASH_ESCAPES a backslash is an ordinary character.
SET sql_mode = 'NO_BACKSLASH_ESCAPES'
CREATE TABLE t (s VARCHAR(9) DEFAULT 'a\n')
INSERT INTO t VALUES ('c:\'), ("\""\"), ('\\'), ('\''\%'), (DEFAULT) /* ' */
SELECT HEX(s) FROM t WHERE s IN ('c:\', '\\') OR s <> '\a' -- \'
PREPARE p FROM 'SELECT HEX(''\0\'')'
EXECUTE p
SET sql_mode = ''
INSERT INTO t VALUES (DEFAULT)
SELECT HEX('\n'), COUNT(*) FROM t WHERE s = 'a\\n'

-- A view, a function and a trigger keep that meaning.
SET sql_mode = 'NO_BACKSLASH_ESCAPES'
CREATE TABLE t (s VARCHAR(9))
CREATE VIEW w AS SELECT HEX('\t\') AS h
CREATE FUNCTION f() RETURNS TEXT DETERMINISTIC RETURN HEX('\t\')
CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.s = CONCAT(NEW.s, '\')
INSERT INTO t VALUES ('a')
SELECT h, f(), s FROM w, t
SET sql_mode = ''
INSERT INTO t VALUES ('b')
SELECT h, f(), s FROM w, t ORDER BY s

-- A function from another mode keeps its escapes.
CREATE FUNCTION f() RETURNS TEXT DETERMINISTIC RETURN CONCAT(HEX('\t'), 'a%' LIKE 'a\%')
SET sql_mode = 'NO_BACKSLASH_ESCAPES'
SELECT f()

-- A table that is locked for reading can't be written.
CREATE TABLE t (n INT)
LOCK TABLES t READ
SELECT COUNT(*) FROM t
INSERT INTO t VALUES (1)

-- Nor can its rows be locked for an update.
CREATE TABLE t (n INT)
LOCK TABLES t READ
SELECT * FROM t FOR UPDATE

-- A session with locked tables can use no other.
CREATE TABLE t (n INT)
CREATE TABLE u (n INT)
LOCK TABLES t WRITE
INSERT INTO t SELECT * FROM u

-- It can use temporary tables, and those that its views, triggers and foreign keys reach.
CREATE TABLE p (id INT PRIMARY KEY)
INSERT INTO p VALUES (1)
CREATE TABLE t (n INT, FOREIGN KEY (n) REFERENCES p (id))
CREATE TABLE seen (n INT)
CREATE TABLE u (n INT)
CREATE VIEW w AS SELECT * FROM u
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW INSERT INTO seen VALUES (NEW.n)
CREATE TEMPORARY TABLE own (n INT)
LOCK TABLES t WRITE, w READ
INSERT INTO own VALUES (1)
INSERT INTO t SELECT * FROM own
SELECT COUNT(*) FROM w
SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = 'v'
UNLOCK TABLES
SELECT * FROM seen

-- An id follows a chosen one of 2^63 or more.
CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, n INT)
INSERT INTO t VALUES (9223372036854775810, 1)
INSERT INTO t (n) VALUES (2)
SELECT n FROM t ORDER BY id

-- It does so in one statement.
CREATE TABLE t (id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, n INT)
INSERT INTO t VALUES (9223372036854775810, 1), (NULL, 2)
SELECT n FROM t ORDER BY id

-- After a handler in a trigger has taken an error, the rows before it stay.
CREATE TABLE t (id INT)
CREATE TABLE u (id INT PRIMARY KEY)
INSERT INTO u VALUES (2)
CREATE TRIGGER g AFTER INSERT ON t FOR EACH ROW BEGIN DECLARE CONTINUE HANDLER FOR 1062 BEGIN END; INSERT INTO u VALUES (1), (2), (3); END
INSERT INTO t VALUES (1)
SELECT * FROM u

-- The failing row does not stay, nor does its cascade.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE a (p INT, FOREIGN KEY (p) REFERENCES p (id) ON DELETE CASCADE)
CREATE TABLE b (p INT, FOREIGN KEY (p) REFERENCES p (id))
INSERT INTO p VALUES (1), (2), (3)
INSERT INTO a VALUES (1), (2), (3)
INSERT INTO b VALUES (2)
CREATE FUNCTION f() RETURNS INT DETERMINISTIC BEGIN DECLARE CONTINUE HANDLER FOR 1451 BEGIN END; DELETE FROM p ORDER BY id; RETURN 1; END
SELECT f()
SELECT * FROM p
SELECT * FROM a ORDER BY p

-- CREATE TABLE with a query reads other tables, also after LOCK TABLES has ended.
CREATE TABLE a (id INT PRIMARY KEY)
INSERT INTO a VALUES (1)
CREATE TABLE b AS SELECT id FROM a
LOCK TABLES a READ
UNLOCK TABLES
CREATE TABLE c AS SELECT id FROM b
SELECT * FROM c
