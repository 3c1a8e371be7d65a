# Runs each kind of handler with each kind of condition on both servers, and compares what the variables hold afterwards.
import itertools

import pymysql

PORTS = [PORT1, MARIADB]  # noqa: F821 (the test defines them)

CONDITIONS = [
    "SELECT a INTO x FROM t WHERE id = 9",
    "SELECT a INTO x FROM t ORDER BY id",
    "SELECT a, id INTO x, y FROM t ORDER BY id",
    "SELECT y, x INTO x, y",
    "SELECT 3, 300 INTO x, y",
    "SET x = 300",
    "SET x = 'abc'",
    "SET x = (SELECT id FROM t)",
    "SET x = (SELECT id FROM absent)",
    "SET x = 7, y = 300",
    "INSERT INTO t VALUES (1, 1)",
    "INSERT IGNORE INTO t VALUES (1, 1)",
    "INSERT INTO t VALUES (3, NULL)",
    "INSERT INTO t VALUES (3, 300)",
    "INSERT IGNORE INTO t VALUES (3, 300)",
    "DELETE FROM absent",
    "DROP TABLE IF EXISTS absent",
    "OPEN empty_rows; FETCH empty_rows INTO x",
    "FETCH empty_rows INTO x",
    "CASE x WHEN 9 THEN SET y = 9; END CASE",
    "SIGNAL SQLSTATE '01000'",
    "SIGNAL SQLSTATE '02000'",
    "SIGNAL SQLSTATE '45000'",
    "SIGNAL SQLSTATE '45000' SET MYSQL_ERRNO = 1062",
    "CALL fails(x)",
    "SET x = finds_nothing()",
    "SET x = third()",
    "IF third() THEN SET x = 5; ELSE SET x = 6; END IF",
    "SET x = 1 / 0",
]
HANDLERS = [
    ["SQLEXCEPTION"],
    ["SQLWARNING"],
    ["NOT FOUND"],
    ["SQLEXCEPTION, SQLWARNING"],
    ["1062, 1329, 1172, 1264, 1051"],
    ["SQLSTATE '23000', SQLSTATE '02000', SQLSTATE '22003', SQLSTATE '42S02'"],
    ["SQLWARNING", "NOT FOUND"],
    ["NOT FOUND", "SQLWARNING"],
    ["SQLEXCEPTION", "SQLSTATE '23000'", "1062"],
]
ACTIONS = [("CONTINUE", ""), ("EXIT", ""), ("CONTINUE", "RESIGNAL;")]
SET_UP = [
    "SET sql_mode = 'STRICT_TRANS_TABLES'",
    "CREATE TABLE t (id INT PRIMARY KEY, a TINYINT NOT NULL)",
    "INSERT INTO t VALUES (1, 5), (2, 7)",
    "CREATE PROCEDURE fails(OUT p INT) BEGIN SET p = 4; SIGNAL SQLSTATE '45000'; END",
    "CREATE FUNCTION third() RETURNS DECIMAL(4, 1) NO SQL RETURN 4 / 3",
    (
        "CREATE FUNCTION finds_nothing() RETURNS INT READS SQL DATA"
        " BEGIN DECLARE r INT DEFAULT 6; DECLARE CONTINUE HANDLER FOR NOT FOUND SET r = r + 1;"
        " SELECT a INTO r FROM t WHERE id = 9; RETURN r; END"
    ),
]


def note(label):
    return f"SET @log = CONCAT_WS(' ', @log, '{label}', IFNULL(x, 'NULL'), IFNULL(y, 'NULL'));"


def block(condition, handlers, kind, then):
    declared = [f"DECLARE {kind} HANDLER FOR {it} BEGIN {note(f'handler{at}')} {then} END;" for at, it in enumerate(handlers)]
    return f"""BEGIN NOT ATOMIC
        DECLARE x TINYINT DEFAULT 1;
        DECLARE y TINYINT DEFAULT 2;
        BEGIN
            DECLARE empty_rows CURSOR FOR SELECT id FROM t WHERE id = 9;
            {" ".join(declared)}
            {condition};
            {note("next")}
        END;
        {note("end")}
    END"""


def outcome(cursor, program):
    cursor.execute("SET @log = ''")
    try:
        cursor.execute(program)
        error = None
    except pymysql.Error as failure:
        error = failure.args[0]

    cursor.execute("SELECT @log, (SELECT GROUP_CONCAT(id, ':', a ORDER BY id) FROM t)")
    result = cursor.fetchone()
    cursor.execute("DELETE FROM t WHERE id > 2")
    return error, result


servers = [
    pymysql.connect(host="127.0.0.1", port=port, user="plait", password="plait", database="shop", autocommit=True).cursor()
    for port in PORTS
]
for statement, cursor in itertools.product(SET_UP, servers):
    cursor.execute(statement)

differences, seen = [], set()
for condition, handlers, (kind, then) in itertools.product(CONDITIONS, HANDLERS, ACTIONS):
    ours, theirs = (outcome(cursor, block(condition, handlers, kind, then)) for cursor in servers)
    seen.add(theirs)
    if ours != theirs:
        differences.append(f"{condition} with {kind} {handlers} {then}: {ours}, and MariaDB has {theirs}")

assert not differences, "\n".join(differences)
assert len(seen) > 50, seen
print("all is well")
