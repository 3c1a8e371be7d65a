//! The memory and the work that `information_schema` and SHOW take.

use crate::scripts::{Node, rows};
use plait_store::StepResult;

/// The limit on the rows that statements hold, in bytes.
const HELD_BYTES_MAX: u64 = 200 << 10;

/// A node that runs `statements` 400 times, with a number in place of `{}`, and then limits the memory of rows.
fn node_with(statements: &[String]) -> Node {
    let mut node = Node { part_bytes: 16 << 10, ..Node::new(100) };
    for number in 0..400 {
        for statement in statements {
            rows(&mut node, &statement.replace("{}", &number.to_string()));
        }
    }

    // A session joins the node's account when it starts.
    node.sessions.clear();
    Node { local: node.local.with_held_max(HELD_BYTES_MAX), ..node }
}

fn with_wide_tables() -> Node {
    let columns: Vec<_> = (0..41).map(|at| format!("c{at} INT")).collect();
    node_with(&[format!("CREATE TABLE t{{}} ({}, KEY (c0, c1))", columns.join(", "))])
}

fn count(node: &mut Node, query: &str) -> usize {
    let [StepResult::Rows(found)] = &rows(node, query)[..] else { panic!("{query} returns rows") };
    found.rows.len()
}

fn error(node: &mut Node, query: &str) -> Option<u16> {
    node.sql("s", query).err().map(|error| error.code().0)
}

#[test]
fn tables_are_described_one_at_a_time() {
    let mut node = with_wide_tables();
    for (table, each) in [("columns", 41), ("statistics", 2), ("tables", 1)] {
        let query = format!("SELECT table_name FROM information_schema.{table} WHERE table_schema = 'shop'");
        assert_eq!(count(&mut node, &query), 400 * each, "{query}");
    }
}

#[test]
fn a_condition_on_names_skips_the_other_tables() {
    let mut node = with_wide_tables();
    let mut slices_of = |condition: &str| {
        let before = node.slices;
        let found = count(&mut node, &format!("SELECT * FROM information_schema.columns WHERE {condition}"));
        (found / 41, node.slices - before)
    };

    let (_, all_slices) = slices_of("column_name = 'none'");
    let names: Vec<_> = (0..12).map(|at| format!("'t{at}'")).collect();
    for (condition, tables) in [
        ("table_schema = DATABASE() AND table_name = 't7'", 1),
        ("table_schema = 'other'", 0),
        ("table_schema NOT IN ('shop', 'mysql')", 0),
        ("table_name IN ('t1', 't2')", 2),
        (&format!("table_name IN ({})", names.join(", ")), 12),
        ("table_name LIKE 't39_'", 10),
        ("UPPER(table_name) = 'T5' OR table_schema = 'other'", 1),
    ] {
        let (found, slices) = slices_of(condition);
        assert_eq!(found, tables, "{condition}");
        assert!(slices * 10 < all_slices, "{condition}: {slices} of {all_slices} slices");
    }
}

#[test]
fn lists_that_exceed_the_limit_are_refused() {
    let long = "x".repeat(1000);
    let name = "n".repeat(20);
    let grants = "SELECT, INSERT, UPDATE, DELETE";

    for (statements, queries) in [
        (&["CREATE TABLE t{} (a INT)".to_owned()][..], &["SHOW TABLE STATUS"][..]),
        (
            &[format!("CREATE PROCEDURE p{{}} (a INT, b INT) COMMENT '{long}' SELECT 1")],
            &["SHOW PROCEDURE STATUS", "information_schema.routines", "information_schema.parameters"],
        ),
        (
            &[format!("CREATE USER {name}{{}}"), format!("GRANT {grants} ON shop.* TO {name}{{}}")],
            &["mysql.user", "mysql.db", "information_schema.schema_privileges"],
        ),
        (
            &[
                "CREATE TABLE t{} (a INT)".to_owned(),
                format!("CREATE TRIGGER g{{}} BEFORE INSERT ON t{{}} FOR EACH ROW SET @a = '{long}'"),
            ],
            &["SHOW TRIGGERS"],
        ),
    ] {
        let mut node = node_with(statements);
        for query in queries {
            let query =
                if query.starts_with("SHOW") { query.to_string() } else { format!("SELECT * FROM {query}") };
            assert_eq!(error(&mut node, &query), Some(1038), "{query}");
        }

        // A refusal gives its memory back.
        assert!(count(&mut node, "SELECT * FROM information_schema.collations") > 100);
        assert!(count(&mut node, "SHOW TRIGGERS LIKE 't1'") <= 1);
    }
}
