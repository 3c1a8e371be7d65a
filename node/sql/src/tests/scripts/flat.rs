//! Tests of long flat statements, as libraries write them.

use crate::tests::scripts::{Node, rows};

fn node() -> Node {
    let mut node = Node::new(1000);
    rows(&mut node, "CREATE TABLE t (id INT PRIMARY KEY, v INT, s VARCHAR(9), d DATE)");
    rows(
        &mut node,
        "INSERT INTO t VALUES (1, 1, 'a', '2024-01-01'), (2, 2, 'b', '2024-01-02'), (2999, 3, NULL, NULL)",
    );
    node
}

fn joined(count: usize, between: &str, each: impl Fn(usize) -> String) -> String {
    (0..count).map(each).collect::<Vec<_>>().join(between)
}

/// The last line of a statement's output.
fn last(node: &mut Node, text: &str) -> String {
    node.told("s", text).lines().last().unwrap_or_default().to_owned()
}

#[test]
fn a_chain_may_have_any_length() {
    let mut node = node();
    let ors = joined(3000, " OR ", |n| format!("id = {} AND s IS NOT NULL", n + 2));
    let ands = joined(3000, " AND ", |n| format!("id NOT BETWEEN {0} AND {0}", n + 2));
    let whens = joined(3000, " ", |n| format!("WHEN id = {n} THEN {n} + 1"));
    let union = |word| joined(3000, word, |n| format!("SELECT {} n", n % 1000));
    for (text, expected) in [
        (format!("SELECT SUM(id) FROM t WHERE {ors}"), "= 2"),
        (
            format!("SELECT SUM(id) FROM t WHERE {ands} AND EXISTS (SELECT 1 FROM t u WHERE u.v = t.id)"),
            "= 1",
        ),
        (format!("SELECT SUM(CASE {whens} END) FROM t"), "= 3005"),
        (format!("SELECT 1{} FROM t WHERE id = 2", " + v * 2 - id".repeat(3000)), "= 6001"),
        (format!("SELECT id FROM t WHERE 6000 = 0{}", " + v".repeat(3000)), "= 2"),
        (format!("SELECT 0{0} x FROM t GROUP BY 0{0} ORDER BY x", " + v".repeat(300)), "= 900"),
        (format!("SELECT 0{} FROM t WHERE id = 2", " + (SELECT MAX(v) FROM t)".repeat(100)), "= 300"),
        (format!("SELECT id{} FROM t WHERE id = 1", " XOR v".repeat(3001)), "= 0"),
        (format!("SELECT d{} FROM t WHERE id = 1", " + INTERVAL v DAY".repeat(366)), "= 2025-01-01"),
        (format!("SELECT COUNT(*), SUM(n) FROM ({}) u", union(" UNION ALL ")), "= 3000 | 1498500"),
        (format!("{} UNION ALL SELECT 999 ORDER BY n LIMIT 999, 5", union(" UNION ")), "= 999"),
        (
            format!("SELECT COUNT(*) FROM ({} UNION ALL {}) u", union(" UNION "), union(" UNION ALL ")),
            "= 4000",
        ),
    ] {
        assert_eq!(last(&mut node, &text), expected, "{}", &text[..60]);
    }
}

#[test]
fn a_long_chain_is_stored_as_it_was_written() {
    let mut node = node();
    let sum = joined(1200, " + ", |n| format!("abs(`v` - {n})"));
    rows(&mut node, &format!("ALTER TABLE t ADD g INT AS ({sum})"));
    rows(&mut node, &format!("CREATE VIEW w AS SELECT {sum} n FROM t WHERE id = 1"));
    assert!(node.told("s", "SHOW CREATE TABLE t").contains(&format!("AS ({sum}) VIRTUAL")));
    assert_eq!(last(&mut node, "SELECT g, n FROM t, w WHERE id = 1"), "= 718202 | 718202");
}
