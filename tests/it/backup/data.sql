CREATE TABLE kinds (
  id INT UNSIGNED AUTO_INCREMENT PRIMARY KEY, big BIGINT UNSIGNED, price DECIMAL(30,10), f FLOAT, d DOUBLE, bits BIT(9),
  y YEAR, at DATETIME(6), stamp TIMESTAMP NULL, span TIME(3), body TEXT, raw BLOB, doc JSON, size ENUM('2','1','s'),
  flags SET('a','b'), latin VARCHAR(9) CHARACTER SET latin1, padded INT(5) ZEROFILL, twice DECIMAL(31,10) AS (price * 2) STORED
) COMMENT 'it''s ;; here';
SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';
INSERT INTO kinds (id, big, price, f, d, bits, y, at, stamp, span, body, raw, doc, size, flags, latin, padded) VALUES
  (0, 18446744073709551615, -12345678901234567890.0123456789, 1.2345678, 1.7976931348623157e308, b'100000001', 0,
   '0000-00-00', '2026-03-29 01:30:00', '-838:59:58.123', 'a\'b\\c\n;;\r\0\Z"%_ 😀 ', X'00FF27', '{"a": [1, "é"]}', '1', 'a,b', 'é', 7),
  (NULL, NULL, NULL, NULL, 5e-324, NULL, NULL, NULL, NULL, NULL, '', '', NULL, NULL, '', NULL, NULL);
SET sql_mode = DEFAULT;
CREATE TABLE `a/b ``c```  (`x y` INT);
INSERT INTO `a/b ``c``` VALUES (2), (1), (2);
CREATE DATABASE blog COLLATE utf8mb4_bin;
CREATE TABLE blog.posts (id INT AUTO_INCREMENT PRIMARY KEY, kind INT UNSIGNED, n INT CHECK (n > 0), FOREIGN KEY (kind) REFERENCES shop.kinds (id));
CREATE TRIGGER blog.second BEFORE INSERT ON blog.posts FOR EACH ROW SET NEW.n = NEW.n + 1;
CREATE TRIGGER blog.first BEFORE INSERT ON blog.posts FOR EACH ROW SET NEW.n = NEW.n * 10;
INSERT INTO blog.posts (kind, n) VALUES (0, 1);
DELIMITER //
CREATE FUNCTION tag(n INT) RETURNS TEXT DETERMINISTIC BEGIN DECLARE t TEXT DEFAULT '
;;
'; RETURN CONCAT(t, n); END//
DELIMITER ;
CREATE VIEW z_inner AS SELECT n FROM blog.posts;
CREATE VIEW a_outer AS SELECT tag(n) AS t FROM z_inner;
CREATE USER ann IDENTIFIED BY 'her secret';
GRANT SELECT ON blog.* TO ann;
