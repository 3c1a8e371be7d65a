//! An answer that shows a changed definition must wait until that change is stable, and need not wait for other changes.

use crate::scripts::Node;
use plait_base::Seqno;
use plait_sql::Request;

const SET_UP: [&str; 11] = [
    "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, v INT, CONSTRAINT small CHECK (v < 10))",
    "CREATE TABLE child (t INT, CONSTRAINT of_t FOREIGN KEY (t) REFERENCES t (id))",
    "CREATE TABLE other (id INT PRIMARY KEY, t INT)",
    "INSERT INTO t VALUES (1, 1), (2, 2)",
    "INSERT INTO child VALUES (1)",
    "INSERT INTO other VALUES (1, 2)",
    "CREATE VIEW w AS SELECT id FROM t",
    "CREATE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 1",
    "CREATE PROCEDURE p() SELECT 1",
    "CREATE USER ann",
    "GRANT SELECT ON shop.t TO ann",
];

/// Each change, with a session and a statement whose answer differs after it.
const CHANGES: [(&str, &str, &str); 22] = [
    ("ALTER TABLE t ADD extra INT", "s", "SELECT * FROM t"),
    ("ALTER TABLE t ADD extra INT", "s", "SHOW COLUMNS FROM t"),
    ("ALTER TABLE t RENAME COLUMN id TO n", "s", "SELECT id FROM t"),
    ("ALTER TABLE other DROP COLUMN t", "s", "SELECT t FROM other"),
    ("ALTER TABLE t MODIFY v BIGINT", "s", "SELECT v FROM t LIMIT 0"),
    ("ALTER TABLE t ADD UNIQUE (v)", "s", "INSERT INTO t VALUES (3, 1)"),
    ("ALTER TABLE t ADD CHECK (v > 0)", "s", "UPDATE t SET v = 0 WHERE id = 2"),
    ("ALTER TABLE t DROP CONSTRAINT small", "s", "UPDATE t SET v = 10 WHERE id = 2"),
    ("ALTER TABLE other ADD FOREIGN KEY (t) REFERENCES t (id)", "s", "DELETE FROM t WHERE id = 2"),
    ("ALTER TABLE child DROP FOREIGN KEY of_t", "s", "DELETE FROM t WHERE id = 1"),
    ("DROP TABLE child", "s", "DELETE FROM t WHERE id = 1"),
    ("RENAME TABLE other TO renamed", "s", "SELECT * FROM renamed"),
    ("TRUNCATE other", "s", "SELECT * FROM other"),
    (
        "CREATE TRIGGER no BEFORE DELETE ON other FOR EACH ROW SIGNAL SQLSTATE '45000'",
        "s",
        "DELETE FROM other",
    ),
    ("CREATE OR REPLACE VIEW w AS SELECT v FROM t", "s", "SELECT * FROM w"),
    ("CREATE OR REPLACE FUNCTION f() RETURNS INT DETERMINISTIC RETURN 2", "s", "SELECT f()"),
    ("DROP FUNCTION f", "s", "SELECT f()"),
    ("CREATE OR REPLACE PROCEDURE p() SELECT 2", "s", "CALL p()"),
    ("DROP PROCEDURE p", "s", "CALL p()"),
    ("CREATE DATABASE second", "s", "USE second"),
    ("GRANT SELECT ON shop.other TO ann", "ann", "SELECT * FROM other"),
    ("REVOKE SELECT ON shop.t FROM ann", "ann", "SELECT * FROM t"),
];

fn node() -> Node {
    let mut node = Node::new(1000);
    for sql in SET_UP {
        node.sql("s", sql).unwrap();
    }
    node
}

/// Runs a statement in a transaction that does not commit. Returns its answer, and the seqno for which that waits.
fn tried(node: &mut Node, session: &str, sql: &str) -> (String, Seqno) {
    node.sql(session, "BEGIN").unwrap();
    let (reply, depends_on) = node.request(session, Request::Sql { text: sql.into(), multi: false });
    node.sql(session, "ROLLBACK").unwrap();
    (format!("{:?}", reply.map(|reply| reply.results)), depends_on)
}

#[test]
fn an_answer_waits_for_the_definition_that_it_shows() {
    let mut early = Vec::new();
    for (change, session, sql) in CHANGES {
        let mut node = node();
        let (before, _) = tried(&mut node, session, sql);
        node.sql("s", change).unwrap();
        let changed = node.store.applied();

        let (after, depends_on) = tried(&mut node, session, sql);
        assert_ne!(before, after, "{sql} does not show {change}");
        if depends_on < changed {
            early.push((change, sql));
        }
    }
    assert_eq!(early, []);
}

#[test]
fn an_answer_waits_neither_for_other_tables_nor_for_ids() {
    for sql in ["SELECT * FROM t WHERE id = 2", "UPDATE t SET v = 3 WHERE id = 2"] {
        let mut node = node();
        let before = node.store.applied();
        node.sql("s", "ALTER TABLE other ADD extra INT").unwrap();
        node.sql("s", "INSERT INTO t (v) VALUES (3)").unwrap();

        assert!(tried(&mut node, "s", sql).1 <= before, "{sql}");
    }
}
