//! The names in answers: none is one that only the store uses, and none is as long as a value.

use crate::scripts::{Node, rows};
use plait_store::StepResult;

/// The parts of stored names, for tables of the database `other`.
const INNER: [&str; 7] =
    ["other\0", "`other.", "REFERENCES ``", "!hidden!", "plait$locks", "\0objects", " .objects"];

macro_rules! texts {
    ($($name:literal),*) => { [$(include_str!(concat!("../../../scripts/", $name))),*] };
}

fn in_other_database() -> Node {
    let mut node = Node::new(1000);
    rows(&mut node, "CREATE DATABASE other");
    rows(&mut node, "USE other");
    node
}

/// All that a client of either protocol can read about a statement.
fn said(node: &mut Node, statement: &str) -> String {
    let mut texts = Vec::new();
    match node.sql("s", statement) {
        Err(error) => texts.extend([error.text("shop"), error.mysql_text("shop")]),
        Ok(reply) => {
            for result in reply.results {
                let StepResult::Rows(rows) = result else { continue };
                texts.extend(rows.columns.iter().flat_map(|head| [head.name.clone(), head.table.clone()]));
                texts.extend(rows.rows.values().iter().flatten().map(super::cell));
            }
        }
    }
    texts.push(node.told("s", "SHOW WARNINGS"));

    let said = texts.join("\n");
    assert!(
        !INNER.iter().any(|name| said.contains(name) && !statement.contains(name)),
        "{statement}: {said:?}"
    );
    said
}

#[test]
fn the_scripts_show_no_stored_name_in_another_database() {
    let scripts = texts!(
        "altered",
        "checks",
        "columns",
        "comments",
        "definitions",
        "explains",
        "foreign",
        "generated",
        "indexes",
        "inserts",
        "keyed",
        "keys",
        "lenient",
        "programs",
        "refusals",
        "renames",
        "routines",
        "shows",
        "temporary",
        "triggers",
        "upkeep",
        "views"
    );
    for script in scripts {
        let mut node = in_other_database();
        let statements: Vec<_> =
            script.lines().filter_map(|line| line.strip_prefix("s> ").or(line.strip_prefix("a> "))).collect();
        assert!(!statements.is_empty(), "{script}");
        for statement in statements {
            said(&mut node, &statement.replace("shop", "other"));
        }
    }
}

#[test]
fn a_constraint_names_its_tables_with_their_databases() {
    let mut node = in_other_database();
    for statement in [
        "CREATE TABLE shop.p (id INT PRIMARY KEY)",
        "CREATE TABLE c (id INT, n INT, FOREIGN KEY (id) REFERENCES shop.p (id))",
        "INSERT INTO shop.p VALUES (1)",
        "INSERT INTO c VALUES (1, 2)",
    ] {
        rows(&mut node, statement);
    }
    for statement in [
        "INSERT INTO c VALUES (2, 2)",
        "INSERT IGNORE INTO c VALUES (2, 2)",
        "DELETE FROM shop.p",
        "TRUNCATE shop.p",
        "ALTER TABLE c ADD FOREIGN KEY (n) REFERENCES shop.p (id)",
    ] {
        let said = said(&mut node, statement);
        assert!(said.contains("(`other`.`c`, ") && said.contains("REFERENCES `shop`.`p`"), "{said}");
    }

    rows(&mut node, "CREATE TABLE k (n INT, KEY ((CAST(REPEAT('x', n) AS CHAR(9)))), UNIQUE ((n + 1)))");
    said(&mut node, "INSERT INTO k VALUES (20000), (20000)");
}

#[test]
fn a_long_item_has_a_short_label() {
    let mut node = Node::new(1000);
    let long = "1".repeat(100_000);
    for item in [
        "'?'",
        "\"?\"",
        "('?')",
        "N'?'",
        "_binary'?'",
        "x'?'",
        "'a' '?'",
        "CONCAT('?')",
        "1 AS `?`",
        "* FROM (SELECT '?') t",
    ] {
        let told = node.told("s", &format!("SELECT {}", item.replace('?', &long)));
        assert_eq!(told.lines().next().map(str::len), Some(255), "{item}");
    }
}
