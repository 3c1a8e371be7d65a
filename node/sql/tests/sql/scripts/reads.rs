//! Tests that a query for a few rows does little work, whatever its shape. Work is counted in units of the budget: one is
//! about the cost of reading a row.

use super::{Node, rows};

const SLICE: u32 = 10;
const ROWS: u64 = 4_000;

/// `t` has `ROWS` rows with four values of `a`, and `u` has two rows for each of them.
fn node() -> Node {
    let mut node = Node::new(100_000);
    for text in [
        "CREATE TABLE t (id INT PRIMARY KEY, a INT, b INT, s VARCHAR(9) COLLATE utf8mb4_general_ci, pad TEXT, KEY (a, b), KEY (s, b))",
        "CREATE TABLE u (id INT PRIMARY KEY, k INT, v INT, KEY (k), KEY (v))",
        "SET cte_max_recursion_depth = 10000",
        "INSERT INTO t WITH RECURSIVE c AS (SELECT 0 n UNION ALL SELECT n + 1 FROM c WHERE n < 3999) \
         SELECT n, n % 4, n DIV 8, CONCAT('s', n % 5), REPEAT('x', 2000) FROM c",
        "INSERT INTO u SELECT id, id, b FROM t UNION ALL SELECT id + 4000, id, b FROM t",
    ] {
        rows(&mut node, text);
    }
    node.slice = SLICE;
    node
}

fn work(node: &mut Node, text: &str) -> u64 {
    let before = node.slices;
    rows(node, text);
    (node.slices - before) * u64::from(SLICE)
}

#[test]
fn a_few_rows_cost_little() {
    let mut node = node();
    for text in [
        "SELECT DISTINCT a FROM t",
        "SELECT DISTINCT s FROM t ORDER BY s DESC",
        "SELECT COUNT(DISTINCT a) FROM t",
        "SELECT a, MAX(b) FROM t GROUP BY a",
        "SELECT s, MIN(b), MAX(b) FROM t WHERE b > 7 GROUP BY s",
        "SELECT id FROM t WHERE b = 77",
        "SELECT id FROM t WHERE a = 1 AND (b < 90 OR (b = 90 AND id < 723)) ORDER BY b DESC, id DESC LIMIT 20",
        "SELECT id FROM t WHERE (a, b) > (2, 400) ORDER BY a, b LIMIT 20",
        "SELECT id FROM t WHERE (a, b) >= (1, 495) AND (a, b) <= (2, 4)",
        "SELECT id FROM t WHERE (a, b) IN ((1, 5), (2, 400), (3, 77))",
        "SELECT id FROM t WHERE id < 5 OR id > 3995 ORDER BY id DESC",
        "SELECT id FROM t WHERE a = 1 AND id > 3000 AND b = 380",
        "SELECT id FROM u ORDER BY v DESC, k LIMIT 10",
        "SELECT t.id, COUNT(u.id) FROM t LEFT JOIN u ON u.k = t.id GROUP BY t.id ORDER BY t.id LIMIT 25",
        "SELECT t.id, t.s, SUM(u.v) FROM t JOIN u ON u.k = t.id WHERE a = 2 GROUP BY t.id ORDER BY t.b DESC LIMIT 10",
        "SELECT u.id, t.id, COUNT(x.id) FROM u LEFT JOIN t ON t.id = u.k JOIN u x ON x.k = u.v GROUP BY u.id, t.id LIMIT 9",
        "SELECT k, COUNT(*) FROM u GROUP BY k HAVING k = 9",
        "SELECT DISTINCT a FROM t WHERE 1 = 1",
        "SELECT STRAIGHT_JOIN x.id FROM t, u x, u y WHERE t.id = 5 AND y.k = t.b AND x.k = y.k",
        "SELECT id FROM u WHERE (7 IS NULL OR k = 7) AND (NULL IS NULL OR v = NULL)",
        "SELECT id FROM t WHERE EXISTS (SELECT 1 FROM u WHERE u.v = 9 AND u.k = t.id LIMIT 1)",
        "SELECT u.id FROM t, u WHERE (u.k = t.id AND t.id = 5 AND u.v = 0) OR (u.k = t.id AND t.id = 900 AND u.v > 1)",
        "SELECT g.n FROM t JOIN (SELECT k, COUNT(*) n FROM u GROUP BY k) g ON g.k = t.id WHERE t.id < 9",
        "SELECT g.n FROM t LEFT JOIN (SELECT k, COUNT(*) n FROM u GROUP BY k) g ON g.k = t.id WHERE t.id = 9",
        "SELECT * FROM (SELECT k, RANK() OVER (PARTITION BY k ORDER BY id) r FROM u) g WHERE k = 7",
        "UPDATE u SET v = v WHERE (k > 3997 OR (k = 3997 AND id > 5)) AND k < 9000",
    ] {
        let work = work(&mut node, text);
        assert!(work < ROWS / 10, "{work} units: {}", node.told("s", &format!("EXPLAIN FORMAT=TREE {text}")));
    }
}

/// The rows of `t` are long, so reading them costs several times as much as reading the entries of a key.
#[test]
fn a_key_answers_alone_unless_the_snapshot_needs_the_rows() {
    let mut node = node();
    let queries = [
        "SELECT SUM(b + id) FROM t WHERE a = 1",
        "SELECT SUM(b) FROM t WHERE s = 'S1'",
        "SELECT s, COUNT(*) FROM t WHERE s > 's3' GROUP BY s",
    ];
    let costs = |node: &mut Node| queries.map(|text| work(node, text));
    assert!(costs(&mut node).iter().all(|work| *work < ROWS / 2), "{:?}", costs(&mut node));
    rows(&mut node, "START TRANSACTION WITH CONSISTENT SNAPSHOT");
    let before = queries.map(|text| node.told("s", text));
    node.sql("other", "UPDATE t SET pad = 'y' WHERE id = 1").expect("it is an update");
    assert!(costs(&mut node).iter().all(|work| *work < ROWS / 2), "the keys have not changed");
    node.sql("other", "INSERT INTO t VALUES (9000, 1, 5, 's1', '')").expect("it is an insert");
    assert!(costs(&mut node).iter().all(|work| *work > ROWS / 2), "{:?}", costs(&mut node));
    assert_eq!(queries.map(|text| node.told("s", text)), before);
}

#[test]
fn what_nothing_reads_costs_nothing() {
    let mut node = node();
    let alone = work(&mut node, "SELECT COUNT(v) FROM u");
    for text in [
        "SELECT COUNT(u.v) FROM u LEFT JOIN t ON t.id = u.k LEFT JOIN t x ON x.id = t.b",
        "SELECT COUNT(u.v) FROM u LEFT JOIN (SELECT b, MAX(pad) FROM t GROUP BY b) g ON g.b = u.v",
        "SELECT COUNT(*) FROM (SELECT (SELECT pad FROM t WHERE t.id = u.k) FROM u) g",
    ] {
        assert!(work(&mut node, text) < alone + alone / 4, "{text}");
    }
}

/// A read that has left out rows still depends on them: the snapshot must not move past a change that it would see.
#[test]
fn a_short_read_holds_the_snapshot() {
    let mut node = node();
    for (query, change) in [
        ("SELECT COUNT(*) FROM t WHERE a = 1 AND b = 3", "DELETE FROM t WHERE id = 25"),
        ("SELECT COUNT(*) FROM t WHERE b = 77", "INSERT INTO t VALUES (9000, 9, 77, 'new', '')"),
        ("SELECT DISTINCT a FROM t", "INSERT INTO t VALUES (9001, 5, 0, 's1', '')"),
    ] {
        rows(&mut node, "BEGIN");
        let before = node.told("s", query);
        for text in [change, "UPDATE u SET v = v + 1 WHERE id = 1"] {
            node.sql("other", text).expect("nothing is locked");
        }
        if node.sql("s", "UPDATE u SET v = v + 1 WHERE id = 1").is_ok() {
            assert_eq!(node.told("s", query), before, "{query}");
        }
        rows(&mut node, "ROLLBACK");
        assert_ne!(node.told("s", query), before, "{query}");
    }
}
