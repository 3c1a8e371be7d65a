-- Cases in which Plait is known to differ from both servers. The manual lists each. cases.sql explains the format.
-- They remain for these reasons:
-- * The order of stored keys, and the stored form of ENUM and SET, can't change.
-- * There is one engine, whose ALTER runs on every node, and whose default collation is not that of MySQL's drivers.
-- * A stored definition means the same in every session.
-- * MySQL's manual leaves the answer open, or it depends on the query plan.
-- * Plait refuses the statement, but not with 1235.

-- A text with a trailing tab or line feed sorts before the text alone.
CREATE TABLE t (n INT, s VARCHAR(5))
INSERT INTO t VALUES (1, 'a'), (2, 'a\t'), (3, 'a\n'), (4, 'a b')
SELECT n FROM t ORDER BY s

-- A text with a trailing tab is less than the text alone.
SELECT 'a\t' < 'a', STRCMP('a\n', 'a'), 'a\t' COLLATE utf8mb4_bin < 'a'

-- A text is looked up in an index on a BIT by its bytes.
CREATE TABLE t (b BIT(8), KEY (b))
INSERT INTO t VALUES (1), (49), (7)
SELECT b + 0 FROM t WHERE b = '1'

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

-- ONLY_FULL_GROUP_BY is checked when a view is read.
SET sql_mode = ''
CREATE TABLE t (a INT, b INT)
INSERT INTO t VALUES (1, 2)
CREATE VIEW w AS SELECT a, b FROM t GROUP BY a
SET sql_mode = 'ONLY_FULL_GROUP_BY'
SELECT * FROM w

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

-- A VIRTUAL column can be added though a row's value does not fit.
CREATE TABLE t (n INT)
INSERT INTO t VALUES (1000)
ALTER TABLE t ADD g TINYINT AS (n) VIRTUAL
SELECT g FROM t

-- CHECKSUM TABLE gives a fixed number.
CREATE TABLE t (n INT NOT NULL)
INSERT INTO t VALUES (1)
CHECKSUM TABLE t

-- An INSERT that fails at its second row changes LAST_INSERT_ID.
CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT UNIQUE)
CREATE PROCEDURE p() BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END; DO LAST_INSERT_ID(77); INSERT INTO t (n) VALUES (1), (1); SET @l = LAST_INSERT_ID(); END
CALL p()
SELECT @l = 77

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

-- The collation unicode_ci keeps letters apart that Unicode 4 did not have.
SELECT 'ẞ' = 'ss' COLLATE utf8mb4_unicode_ci, 'Ⱥ' = 'ⱥ' COLLATE utf8mb4_unicode_ci, 'Ɇ' = 'ɇ' COLLATE utf8mb4_unicode_ci, 'Ӏ' = 'ӏ' COLLATE utf8mb4_unicode_ci

-- A product may have more than 65 digits.
SELECT 99999999999999999999999999999999999 * 99999999999999999999999999999999999

-- A SET tells its empty member from the empty set.
CREATE TABLE t (n INT, s SET('', 'a'))
INSERT INTO t VALUES (1, 0), (2, 1), (3, 3)
SELECT s + 0, s FROM t ORDER BY n

-- A user variable has the coercibility of a column.
SET @a = 'x'
SELECT CHARSET(@a), COERCIBILITY(@a)

-- A function in an UPDATE of several tables sees the changed rows.
CREATE TABLE t (id INT PRIMARY KEY, n INT)
CREATE TABLE u (id INT PRIMARY KEY)
INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)
INSERT INTO u VALUES (1), (2), (3)
CREATE FUNCTION f() RETURNS INT READS SQL DATA RETURN (SELECT SUM(n) FROM t)
UPDATE t STRAIGHT_JOIN u USING (id) SET n = f() + 1
SELECT n FROM t ORDER BY id

-- A view subtracts unsigned numbers by its reader's mode.
SET sql_mode = 'NO_UNSIGNED_SUBTRACTION'
CREATE TABLE t (n INT UNSIGNED)
INSERT INTO t VALUES (1)
CREATE VIEW w AS SELECT n - 2 AS d FROM t
SET sql_mode = ''
SELECT d FROM w

-- SET TRANSACTION can follow a savepoint with autocommit off.
SET autocommit = 0
SAVEPOINT s
SET TRANSACTION ISOLATION LEVEL READ COMMITTED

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

-- An ALTER that copies the table refuses its zero dates.
SET sql_mode = ''
CREATE TABLE t (n INT, d DATE)
INSERT INTO t VALUES (1, 0)
SET sql_mode = 'STRICT_ALL_TABLES,NO_ZERO_DATE'
ALTER TABLE t MODIFY n BIGINT

-- A blank may not follow COUNT.
SELECT COUNT (*)

-- EXISTS passes over DISTINCT before an offset.
CREATE TABLE a (id INT PRIMARY KEY, name VARCHAR(9), c VARCHAR(9) COLLATE utf8mb4_unicode_ci, top INT)
CREATE TABLE b (id INT PRIMARY KEY, a INT, name VARCHAR(9))
INSERT INTO a VALUES (1, 'p', 'p', 7), (2, 'q', 'q', 8)
INSERT INTO b VALUES (1, 1, 'x'), (2, 1, 'x'), (3, 2, 'y')
SELECT EXISTS (SELECT DISTINCT a FROM b LIMIT 2, 1)

-- A view's column may be NOT NULL.
CREATE TABLE t (id INT PRIMARY KEY)
CREATE VIEW w AS SELECT id FROM t
SELECT is_nullable FROM information_schema.columns WHERE table_schema = 'v' AND table_name = 'w'

-- A new primary key checks a row's unchanged foreign key.
CREATE TABLE p (id INT PRIMARY KEY)
CREATE TABLE c (id INT PRIMARY KEY, p INT, FOREIGN KEY (p) REFERENCES p (id))
SET foreign_key_checks = 0
INSERT INTO c VALUES (1, 99)
SET foreign_key_checks = 1
UPDATE c SET id = 2
