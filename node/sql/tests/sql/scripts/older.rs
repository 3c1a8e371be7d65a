//! Tests that definitions of older releases keep their meaning, and that a cluster with such a node stores no newer ones.

use crate::scripts::{Node, rows};
use plait_sql::{Context, Progress, Request};
use plait_store::{Op, Versions};

const TABLE: &str = "(id INT PRIMARY KEY, n INT CHECK (n > 0), s VARCHAR(9), e ENUM('a', 'b'), j JSON, t TIME(1), \
                     word VARCHAR(9) AS (REGEXP_REPLACE(s, '\\\\W', '')), listed INT AS (e IN (1, '2')), \
                     zero INT AS (j = 0), seconds DOUBLE AS (TIME_TO_SEC(t)), CHECK (id > 0))";

#[test]
fn an_older_definition_keeps_its_meaning_and_its_names() {
    let mut node = Node::of_first_rules(1000);
    rows(&mut node, &format!("CREATE TABLE old {TABLE}"));
    node.agree();
    rows(&mut node, &format!("CREATE TABLE new {TABLE}"));
    let shown = node.told("s", "SHOW CREATE TABLE old").replace("\\n", "\n");
    rows(&mut node, &shown[shown.find("CREATE TABLE").unwrap()..].replacen("`old`", "loaded", 1));
    assert_eq!(shown.matches("/*plait rules 1*/").count(), 4);
    for (table, values, names) in [
        ("loaded", "= Gre | 1 | 1 | 1.5", "= CONSTRAINT_1,n"),
        ("old", "= Gre | 1 | 1 | 1.5", "= CONSTRAINT_1,n"),
        ("new", "= Größe | 0 | 0 | 1", "= new_chk_1,new_chk_2"),
    ] {
        rows(&mut node, &format!("ALTER TABLE {table} ADD more INT"));
        let insert =
            format!("INSERT INTO {table} (id, s, e, j, t) VALUES (1, 'Größe', 'b', 'false', '00:00:01.5')");
        rows(&mut node, &insert);
        let told = node.told("s", &format!("SELECT word, listed, zero, seconds FROM {table}"));
        assert_eq!(told.lines().last(), Some(values));
        let checks =
            "SELECT GROUP_CONCAT(constraint_name ORDER BY 1) FROM information_schema.check_constraints";
        let told = node.told("s", &format!("{checks} WHERE table_name = '{table}'"));
        assert_eq!(told.lines().last(), Some(names));
    }
    assert!(node.told("s", "SHOW CREATE TABLE old").contains("CONSTRAINT `n` CHECK (`n` > 0)"));
    rows(&mut node, "ALTER TABLE old DROP CHECK n");
    rows(&mut node, "UPDATE old SET n = 0");
}

#[test]
fn newer_definitions_wait_until_all_nodes_know_them() {
    let mut node = Node::of_first_rules(1000);
    rows(&mut node, "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, s VARCHAR(9)) AUTO_INCREMENT=50");
    let newer = [
        "CREATE TABLE a (n DECIMAL(39,0))",
        "CREATE TABLE b (s VARCHAR(9), PRIMARY KEY (s(2)))",
        "CREATE TABLE c (n INT) COLLATE utf8mb4_swedish_ci",
        "CREATE DATABASE d COLLATE utf8mb4_0900_as_cs",
        "CREATE PROCEDURE p (s TEXT COLLATE utf8mb4_0900_as_cs) DO 1",
        "CREATE INDEX k ON t ((LOWER(s)))",
        "ALTER TABLE t AUTO_INCREMENT=1",
        "ALTER TABLE t ADD CHECK (s COLLATE utf8mb4_0900_as_cs <> 'a')",
        "ALTER TABLE t ADD CHECK (s <> CHAR(233 USING utf16))",
        "ALTER TABLE t ADD CHECK (CAST(s AS DECIMAL(50,0)) > 0)",
        &format!("ALTER TABLE t ADD CHECK (s{} > 0)", " + s".repeat(300)),
    ];
    for text in newer {
        let refused = node.sql("s", text).expect_err(text);
        assert!(refused.to_string().contains("until all nodes run this release"), "{text}: {refused}");
    }
    node.agree();
    newer.into_iter().for_each(|text| drop(rows(&mut node, text)));
}

/// A node in a cluster with one of release 33cc512, and a table with one row.
fn of_second_rules() -> Node {
    let mut node = Node::of_first_rules(1000);
    node.apply(&Op::Edit(Versions { rules: 2, ..Versions::BUILD }.first_agreement()).encode());
    rows(&mut node, "CREATE TABLE t (ts TIMESTAMP NULL, f FLOAT, body TEXT)");
    rows(&mut node, "INSERT INTO t VALUES ('2020-01-01 08:00:00', 1.1, 'a')");
    node
}

#[test]
fn an_alter_converts_as_before_until_all_nodes_know_the_third_rules() {
    let mut node = of_second_rules();
    rows(&mut node, "SET time_zone = '+02:00'");
    for text in ["ALTER TABLE t MODIFY ts DATETIME", "ALTER TABLE t ADD d DATETIME DEFAULT (ts)"] {
        let refused = node.sql("s", text).expect_err(text);
        assert!(refused.to_string().contains("until all nodes run this release"), "{text}: {refused}");
    }

    rows(&mut node, "ALTER TABLE t MODIFY f DOUBLE");
    assert_eq!(node.told("s", "SELECT ts, f FROM t"), "ts | f\n= 2020-01-01 10:00:00 | 1.1\n");
}

#[test]
fn older_nodes_get_no_operation_that_they_cannot_read() {
    for text in ["ALTER TABLE t MODIFY ts DATETIME", "ALTER TABLE t DROP body, FORCE", "TRUNCATE t"] {
        let mut node = of_second_rules();
        let mut session = node.session("s");
        session.start(Request::Sql { text: text.into(), multi: false }).expect("it is idle");

        let ctx = Context::alone(Default::default());
        let Progress::Order(op) = session.run(&node.store, &mut node.local, &ctx, &mut 1000) else {
            panic!("{text} orders an operation")
        };
        let Ok(Op::Alter(alter)) = Op::decode(&op) else { panic!("{text} is an ALTER") };
        assert_eq!((alter.def.clock, alter.def.rebuilds), (None, false), "{text}");
    }
}

#[test]
fn a_column_that_becomes_auto_increment_gets_ids_once_all_nodes_give_them() {
    let mut node = Node::of_first_rules(1000);
    let modified = |node: &mut Node, id: &str| {
        rows(node, "DROP TABLE IF EXISTS t");
        rows(node, "CREATE TABLE t (id INT)");
        rows(node, &format!("INSERT INTO t VALUES ({id})"));
        node.told("s", "ALTER TABLE t MODIFY id INT AUTO_INCREMENT PRIMARY KEY");
        node.told("s", "SELECT id FROM t").lines().last().unwrap().to_owned()
    };

    node.apply(&Op::Edit(Versions { rules: 3, ..Versions::BUILD }.first_agreement()).encode());
    assert_eq!([modified(&mut node, "0"), modified(&mut node, "NULL")], ["= 0", "= NULL"]);

    let mut node = Node::new(1000);
    assert_eq!([modified(&mut node, "0"), modified(&mut node, "NULL")], ["= 1", "= 1"]);
}

#[test]
fn each_expression_of_rules_5_keeps_its_meaning_through_show_create() {
    // Each has its type, its value under rules 5, and its value now.
    let cases = [
        ("INT", "x = 1.14", "0", "1"),
        ("DOUBLE", "f * 1", "0.1", "0.10000000149011612"),
        ("DOUBLE", "f", "0.1", "0.10000000149011612"),
        ("INT", "IF(n, 'Paid', 'Open') = 'paid'", "0", "1"),
        ("INT", "INSTR(s, 'e')", "4", "0"),
        ("TIME", "TIMEDIFF(d, TIMESTAMP '2026-01-01 12:00:00')", "12:00:00", "NULL"),
        ("DATE", "d + INTERVAL CONCAT(n, '.5') DAY", "2026-01-10", "2026-01-09"),
        ("VARCHAR(9)", "CONCAT(n)", "7", "0007"),
    ];
    let columns =
        "x DOUBLE(8,2), f FLOAT, n INT(4) ZEROFILL, s VARCHAR(9) COLLATE utf8mb4_general_ci, d DATE";

    for (kind, expression, old, new) in cases {
        let mut node = Node::new(1000);
        rows(&mut node, "SET sql_mode = ''");
        rows(
            &mut node,
            &format!("CREATE TABLE old ({columns}, c {kind} AS (/*plait rules 5*/ {expression}) STORED)"),
        );
        rows(&mut node, &format!("CREATE TABLE new ({columns}, c {kind} AS ({expression}) STORED)"));
        copy_definition(&mut node);

        for (table, value) in [("old", old), ("loaded", old), ("new", new)] {
            rows(
                &mut node,
                &format!("INSERT INTO {table} (x, f, n, s, d) VALUES (1.14, 0.1, 7, 'café', '2026-01-02')"),
            );
            let told = node.told("s", &format!("SELECT c FROM {table}"));
            assert_eq!(told.lines().last(), Some(&*format!("= {value}")), "{expression} in {table}");
        }
    }
}

#[test]
fn older_keys_and_checks_keep_their_zone_and_their_collation() {
    let definitions = [
        ("day DATE AS (? DATE(at)) STORED", 1235),
        ("CHECK (? HOUR(at) < 24)", 1235),
        ("UNIQUE ((? HOUR(at)))", 1235),
        ("local DATETIME AS (? at) VIRTUAL, h INT AS (? HOUR(local)) STORED", 1235),
        ("UNIQUE ((? CAST(s AS CHAR(9))))", 1062),
    ];

    for (definition, refusal) in definitions {
        let mut node = Node::new(1000);
        for (table, mark) in [("old", "/*plait rules 5*/"), ("new", "")] {
            let definition = definition.replace("? ", mark);
            rows(
                &mut node,
                &format!("CREATE TABLE {table} (at TIMESTAMP NULL, s VARBINARY(9), {definition})"),
            );
        }
        copy_definition(&mut node);

        rows(&mut node, "SET time_zone = '+09:00'");
        for (table, expected) in [("old", None), ("loaded", None), ("new", Some(refusal))] {
            let values = "('2026-03-01 08:00:00', 'a'), ('2026-03-01 09:00:00', 'A')";
            let inserted = node.sql("s", &format!("INSERT INTO {table} (at, s) VALUES {values}"));
            assert_eq!(inserted.err().map(|error| error.code().0), expected, "{definition} in {table}");
            rows(&mut node, &format!("DELETE FROM {table}"));
        }
    }
}

#[test]
fn an_older_expression_with_the_same_meaning_has_no_mark() {
    let mut node = Node::new(1000);
    rows(
        &mut node,
        "CREATE TABLE old (n INT, s CHAR(1), CHECK (/*plait rules 5*/ ABS(n) < 9 AND s IN ('a', 'b')))",
    );
    assert!(!node.told("s", "SHOW CREATE TABLE old").contains("plait rules"));
}

/// Makes the table `loaded` from the definition of `old`, as a dump does.
fn copy_definition(node: &mut Node) {
    let shown = node.told("s", "SHOW CREATE TABLE old").replace("\\n", "\n");
    rows(node, &shown[shown.find("CREATE TABLE").unwrap()..].replacen("`old`", "loaded", 1));
}
