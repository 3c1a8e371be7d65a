-- Loops and retries for the scenarios in this folder.

-- Sessions note their acknowledged writes here, so that a check can compare them with the data.
CREATE TABLE acknowledged (node INT, number INT, PRIMARY KEY (node, number));

DELIMITER //

CREATE FUNCTION this_node() RETURNS INT NO SQL RETURN (CONNECTION_ID() + 2) % 3 + 1//

CREATE PROCEDURE assert(holds BOOL, what VARCHAR(100))
BEGIN
  IF holds IS NOT TRUE THEN
    SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = what;
  END IF;
END//

CREATE PROCEDURE run(request TEXT)
BEGIN
  SET @request = request;
  PREPARE prepared FROM @request;
  EXECUTE prepared;
END//

-- Runs a statement for each number of a range, with that number in place of each $. None may fail.
CREATE PROCEDURE for_each(i INT, highest INT, request TEXT)
BEGIN
  WHILE i <= highest DO
    CALL run(REPLACE(request, '$', i));
    SET i = i + 1;
  END WHILE;
END//

-- Like for_each, but a statement may lose a conflict. The others are noted as acknowledged.
CREATE PROCEDURE try_each(i INT, highest INT, request TEXT)
BEGIN
  DECLARE numbers TEXT;
  WHILE i <= highest DO
    BEGIN
      DECLARE EXIT HANDLER FOR 1213 BEGIN END;
      CALL run(REPLACE(request, '$', i));
      SET numbers = CONCAT_WS(', ', numbers, CONCAT('(', this_node(), ', ', i, ')'));
    END;
    SET i = i + 1;
  END WHILE;

  IF numbers IS NOT NULL THEN
    CALL run(CONCAT('INSERT INTO acknowledged VALUES ', numbers));
  END IF;
END//

-- Like for_each, but each statement is a transaction that is retried until it wins.
CREATE PROCEDURE retry_each(i INT, highest INT, request TEXT)
BEGIN
  WHILE i <= highest DO
    BEGIN
      DECLARE EXIT HANDLER FOR 1213 ROLLBACK;
      START TRANSACTION;
      CALL run(REPLACE(request, '$', i));
      COMMIT;
      SET i = i + 1;
    END;
  END WHILE;
END//

-- Returns when a session on each node has called it with this name. It also works inside a transaction.
CREATE PROCEDURE barrier(name VARCHAR(20))
BEGIN
  DECLARE own VARCHAR(22) DEFAULT CONCAT(name, '/', this_node());
  DECLARE node INT DEFAULT 1;
  DO GET_LOCK(own, 30);

  WHILE node <= 3 DO
    IF IS_FREE_LOCK(CONCAT(name, '/', node)) THEN
      DO SLEEP(0.001);
    ELSE
      SET node = node + 1;
    END IF;
  END WHILE;
END//
