-- The definitions in fixtures/backup-1-troubles.tar.gz. Release 5a30c59 ran them under `up --set sql.database=magento`,
-- then `SET session kept` in the cache, and wrote the backup. It could restore nothing of it.
CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT);
INSERT INTO t VALUES (1, 2, 3);
CREATE TRIGGER tr BEFORE UPDATE ON t FOR EACH ROW SET NEW.b = NEW.a;
CREATE TRIGGER sound BEFORE INSERT ON t FOR EACH ROW SET NEW.a = 7;
ALTER TABLE t DROP b;

CREATE TABLE parent (id INT PRIMARY KEY);
CREATE TABLE child (id INT PRIMARY KEY, p INT, g INT AS (IFNULL(p, 0)), UNIQUE (g), UNIQUE KEY pair (id, p),
  CONSTRAINT fk FOREIGN KEY (p) REFERENCES parent (id) ON DELETE SET NULL);
INSERT INTO parent VALUES (1), (2), (3);
INSERT INTO child (id, p) VALUES (1, 1), (2, 2);
DELETE FROM parent WHERE id < 3;

CREATE DATABASE other;
CREATE TABLE other.moved (p INT, CONSTRAINT fk FOREIGN KEY (p) REFERENCES magento.parent (id));
INSERT INTO other.moved VALUES (3);
RENAME TABLE other.moved TO moved;

CREATE TABLE o (id INT PRIMARY KEY, n INT);
INSERT INTO o VALUES (1, 5);
CREATE VIEW sales AS SELECT id, n AS revenue FROM o;
CREATE VIEW revenue AS SELECT SUM(revenue) FROM sales;
CREATE VIEW star AS SELECT * FROM o;
CREATE VIEW own (id, amount) AS SELECT * FROM t;
ALTER TABLE o MODIFY n INT FIRST, ADD m INT;
CREATE TABLE gone (a INT);
CREATE VIEW orphan AS SELECT a FROM gone;
DROP TABLE gone;

CREATE TABLE wide (v VARCHAR(20000)) CHARSET latin1;
INSERT INTO wide VALUES ('w');
ALTER TABLE wide CONVERT TO CHARACTER SET utf8mb4;

SET sql_mode = 'PIPES_AS_CONCAT';
CREATE TABLE pipes (a VARCHAR(9), b VARCHAR(9), g VARCHAR(20) AS (a || 'y') STORED, d VARCHAR(9) DEFAULT ('d' || 'e'),
  CHECK (a || b <> ''));
INSERT INTO pipes (a, b) VALUES ('x', 'z');
CREATE VIEW piped AS SELECT a || 'y' AS g FROM pipes;
