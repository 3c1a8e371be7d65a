//! Tests of long flat statements, as libraries write them.

use crate::scripts::{Node, rows};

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

/// A long list is read from its text, and selects what its first items would select in a short one.
#[test]
fn a_long_list_means_what_a_short_one_does() {
    let mut node = node();
    rows(&mut node, r"INSERT INTO t VALUES (-4, 4, 'i''s\n\%', '2024-03-01')");
    let cases = [
        ("id", "2, -4", "9000000"),
        ("id", "1.0, 2.5, NULL", "9000000"),
        ("v + 0e0", "1, 4", "9000000"),
        ("id", "'2', '2999.0'", "'9000000'"),
        ("s", r"'b ', 'A', 'i\'s\n\%'", "'x0'"),
        ("s", "'a', 7", "'x0'"),
        ("d", "'2024-1-2', '2024-03-01 00:00:00'", "'1999-01-01'"),
        ("(id, s)", "(1, 'a'), (2, NULL), (-4, 'a')", "(9000000, 'x')"),
    ];
    for (sought, first, filler) in cases {
        let long = format!("{first}{}", format!(", {filler}").repeat(5000));
        for form in ["WHERE {} IN ({})", "WHERE {} NOT IN ({})", "WHERE ({} IN ({})) IS NULL"] {
            let [short, long] = [&format!("{first}, {filler}"), &long].map(|list| {
                let filter = form.replacen("{}", sought, 1).replacen("{}", list, 1);
                last(&mut node, &format!("SELECT GROUP_CONCAT(id ORDER BY id) FROM t {filter}"))
            });
            assert!(short.starts_with("= ") && long == short, "{sought} {form} {first}: {long}, not {short}");
        }
    }
    let (before, list) = (node.slices, joined(20_000, ",", |n| n.to_string()));
    assert_eq!(last(&mut node, &format!("DELETE FROM t WHERE id IN ({list})")), "ok affected=3");
    assert!(node.slices - before >= 10, "it pauses between the values");
}

/// Writing, reading and dropping a large text take many slices, and leave the key as a small text would.
#[test]
fn a_large_text_enters_and_leaves_a_fulltext_key_in_slices() {
    let mut node = node();
    rows(&mut node, "CREATE TABLE f (id INT PRIMARY KEY, n INT, t LONGTEXT, FULLTEXT (t))");
    let (empty, text) = (node.store.usage().bytes, joined(20_000, " ", |n| format!("wörd{n}")));
    let found = |node: &mut Node, name: &str, sought: &str| {
        let told = node.told(
            name,
            &format!("SELECT COUNT(*) FROM f WHERE MATCH (t) AGAINST ('{sought}' IN BOOLEAN MODE)"),
        );
        told.ends_with("= 1\n")
    };
    // Returns the number of slices that collecting takes.
    let collect = |node: &mut Node| (1..).find(|_| !node.store.collect(node.store.applied(), &mut 1000));
    rows(&mut node, "BEGIN");
    rows(&mut node, &format!("INSERT INTO f VALUES (1, 0, 'old {text} {} last')", "x".repeat(10_000)));
    assert!(!found(&mut node, "s", "last") && !found(&mut node, "b", "last"));
    let before = node.applies;
    rows(&mut node, "COMMIT");
    assert!(node.applies - before >= 10);
    let (before, phrase) = (node.slices, joined(900, " ", |n| format!("wörd{}", n + 7000)));
    assert!(found(&mut node, "b", &format!("\"{phrase}\"")) && node.slices - before >= 10);
    assert!(!found(&mut node, "b", "\"wörd7 wörd9\"") && !found(&mut node, "b", "xxx*"));

    rows(&mut node, "BEGIN");
    rows(&mut node, "UPDATE f SET n = 1");
    assert!(found(&mut node, "s", "last") && !found(&mut node, "s", "other"));
    rows(&mut node, "COMMIT");
    assert_eq!(collect(&mut node), Some(1));
    // The old word comes back while its entries are being removed.
    rows(&mut node, &format!("UPDATE f SET t = '{text}'"));
    (0..25).for_each(|_| assert!(node.store.collect(node.store.applied(), &mut 1000)));
    rows(&mut node, "UPDATE f SET t = CONCAT(t, ' last')");
    assert!(collect(&mut node) > Some(10));
    assert_eq!(["last", "wörd19999", "old"].map(|word| found(&mut node, "b", word)), [true, true, false]);
    rows(&mut node, "UPDATE f SET t = 'wörd5 small'");
    collect(&mut node);
    assert_eq!(["wörd5", "small", "wörd6"].map(|word| found(&mut node, "b", word)), [true, true, false]);
    let before = node.slices;
    assert!(found(&mut node, "b", "wörd*") && node.slices == before, "no entry of the large text is left");
    rows(&mut node, "DELETE FROM f");
    collect(&mut node);
    assert!(node.store.usage().bytes < empty + 1000);
}
