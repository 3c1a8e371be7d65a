-- The tables and programs that the SQL writes use. An empty line ends a statement.
-- Negative values of t.n are refused: -1 is taken, -2 fails the CHECK, -3 is signalled, and -4 has no parent.
CREATE TABLE numbers (n INT PRIMARY KEY)

INSERT INTO numbers WITH RECURSIVE r (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM r WHERE i < 99)
SELECT 100 * a.i + b.i - 3 FROM r a, r b WHERE a.i < 40

CREATE TABLE t (
    id INT PRIMARY KEY,
    n INT NOT NULL UNIQUE CHECK (n <> -2),
    body LONGBLOB,
    FOREIGN KEY (n) REFERENCES numbers (n)
)

INSERT INTO t VALUES (-1, -1, '')

-- A row of these two tables keeps the row of t with its id from being deleted.
CREATE TABLE children (id INT PRIMARY KEY, FOREIGN KEY (id) REFERENCES t (id))

CREATE TABLE protected (id INT PRIMARY KEY)

CREATE TRIGGER inserted AFTER INSERT ON t FOR EACH ROW
IF NEW.n = -3 THEN SIGNAL SQLSTATE '45000'; END IF

CREATE TRIGGER updated AFTER UPDATE ON t FOR EACH ROW
IF NEW.n = -3 THEN SIGNAL SQLSTATE '45000'; END IF

CREATE TRIGGER deleted AFTER DELETE ON t FOR EACH ROW
IF EXISTS (SELECT 1 FROM protected WHERE id = OLD.id) THEN SIGNAL SQLSTATE '45000'; END IF

-- The same rows without triggers and foreign keys. Writes to such a table may take shorter paths.
CREATE TABLE plain (id INT PRIMARY KEY, n INT NOT NULL, body LONGBLOB)

-- A row of the inbox is copied to t.
CREATE TABLE inbox (id INT PRIMARY KEY, n BIGINT, size INT)

CREATE TRIGGER delivered AFTER INSERT ON inbox FOR EACH ROW
INSERT INTO t VALUES (NEW.id, NEW.n, REPEAT('x', NEW.size))

CREATE TABLE spare (id INT PRIMARY KEY)

CREATE FUNCTION put(new_id INT, new_n BIGINT, size INT) RETURNS INT MODIFIES SQL DATA SQL SECURITY INVOKER
BEGIN
    INSERT INTO t VALUES (new_id, new_n, REPEAT('x', size));
    RETURN 1;
END

CREATE PROCEDURE put_one(new_id INT, new_n BIGINT, size INT) SQL SECURITY INVOKER
INSERT INTO t VALUES (new_id, new_n, REPEAT('x', size))

CREATE PROCEDURE put_and_select(new_id INT, new_n BIGINT, size INT) SQL SECURITY INVOKER
BEGIN
    INSERT INTO t VALUES (new_id, new_n, REPEAT('x', size));
    SELECT 'stored';
END

CREATE PROCEDURE put_by_function(new_id INT, new_n BIGINT, size INT) SQL SECURITY INVOKER
SELECT put(new_id, new_n, size)

CREATE PROCEDURE put_or_resignal(new_id INT, new_n BIGINT, size INT) SQL SECURITY INVOKER
BEGIN
    DECLARE EXIT HANDLER FOR SQLEXCEPTION RESIGNAL;
    INSERT INTO t VALUES (new_id, new_n, REPEAT('x', size));
END

CREATE PROCEDURE put_and_commit(new_id INT, new_n BIGINT, size INT) SQL SECURITY INVOKER
BEGIN
    START TRANSACTION;
    INSERT INTO t VALUES (new_id, new_n, REPEAT('x', size));
    COMMIT;
END

CREATE USER reader IDENTIFIED BY 'plait'

GRANT SELECT, EXECUTE ON shop.* TO reader

GRANT ALL ON shop.spare TO reader
