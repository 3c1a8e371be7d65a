//! Compares each kind of JSON document with each kind of value, by each operator that compares.
//!
//! A line of `scripts/json_comparisons` has an expression, and the answers of MySQL 8.4.2 and MariaDB 10.11.19 for all
//! documents. To record it again, set `PLAIT_MYSQL` and `PLAIT_MARIADB` to the sockets of servers with a database `test`.

use crate::scripts::{Node, rows};
use plait_store::{Op, Versions};
use std::process::Command;

const DOCUMENTS: &[&str] = &[
    "NULL",
    "'null'",
    "'true'",
    "'false'",
    "'0'",
    "'5'",
    "'5.0'",
    "'5.5'",
    "'10'",
    "'-1'",
    r#"'"5"'"#,
    r#"'"a"'"#,
    r#"'"A"'"#,
    r#"'"null"'"#,
    r#"'"2024-01-02"'"#,
    "'[1,2]'",
    r#"'{"a": 1}'"#,
];
const DATE: &str = "DATE'2024-01-02'";
const NUMBERS: &[&str] = &["0", "5", "5.5", "5e0", "TRUE"];
const OTHER_VALUES: &[&str] = &[
    "NULL",
    "'null'",
    "'true'",
    "'5'",
    "'a'",
    r#"'"a"'"#,
    "'[1, 2]'",
    "word",
    DATE,
    "JSON_EXTRACT('5', '$')",
    "JSON_ARRAY(1, 2)",
];
/// The operators that convert the value `?` to JSON.
const AS_JSON: &[&str] = &[
    "j = ?",
    "j <> ?",
    "j <=> ?",
    "j < ?",
    "j >= ?",
    "? < j",
    "(j, 1) = (?, 1)",
    "j IN (?, 'z', 77)",
    "? NOT IN (j, j)",
    "j IN (SELECT ?)",
    "NULLIF(j, ?) IS NULL",
    "NULLIF(?, j) IS NULL",
];
/// The operators that convert the document `j`.
const AS_SQL: &[&str] = &[
    "j BETWEEN ? AND j",
    "j BETWEEN ? AND 7",
    "j NOT BETWEEN '1' AND ?",
    "CASE j WHEN ? THEN 1 ELSE 0 END",
    "CASE ? WHEN j THEN 1 ELSE 0 END",
    "CASE JSON_EXTRACT(j, '$') WHEN 'null' THEN 1 WHEN 10 THEN 2 WHEN ? THEN 3 ELSE 0 END",
    "FIELD(j, ?)",
    "FIELD(?, 'z', j)",
    "GREATEST(j, ?)",
    "LEAST(?, j)",
    "INTERVAL(j, ?)",
    "STRCMP(JSON_EXTRACT(j, '$'), ?)",
    "JSON_EXTRACT(j, '$') LIKE ?",
];

fn setup() -> String {
    let rows: Vec<_> =
        DOCUMENTS.iter().enumerate().map(|(id, json)| format!("({id}, {json}, 'true')")).collect();
    format!(
        "CREATE TEMPORARY TABLE t (id INT PRIMARY KEY, j JSON, word VARCHAR(9) COLLATE utf8mb4_general_ci);
         INSERT INTO t VALUES {}",
        rows.join(", ")
    )
}

fn cases() -> impl Iterator<Item = (&'static str, &'static str)> {
    AS_JSON
        .iter()
        .chain(AS_SQL)
        .flat_map(|operator| NUMBERS.iter().chain(OTHER_VALUES).map(|value| (*operator, *value)))
}

fn query(expression: &str) -> String {
    format!("SELECT GROUP_CONCAT(IFNULL(CONCAT({expression}), '-') ORDER BY id SEPARATOR '|') FROM t")
}

fn ask_server(socket: &str, expression: &str) -> String {
    let mut client = Command::new("mariadb");
    client.args([
        "--no-defaults",
        "--default-character-set=utf8mb4",
        "-Nr",
        "-uroot",
        "-S",
        socket,
        "test",
        "-e",
    ]);
    let output =
        client.arg(format!("{}; {}", setup(), query(expression))).output().expect("the client starts");
    assert!(output.status.success(), "{expression}: {output:?}");
    String::from_utf8_lossy(&output.stdout).trim_end().to_owned()
}

#[allow(clippy::disallowed_methods)] // The environment only decides who gives the right answers.
fn answers() -> String {
    let (Ok(mysql), Ok(mariadb)) = (std::env::var("PLAIT_MYSQL"), std::env::var("PLAIT_MARIADB")) else {
        return include_str!("../../../scripts/json_comparisons").to_owned();
    };

    let mut lines = String::new();
    for (operator, value) in cases() {
        let expression = operator.replace('?', value);
        lines += &format!(
            "{expression}\t{}\t{}\n",
            ask_server(&mysql, &expression),
            ask_server(&mariadb, &expression)
        );
    }
    std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/json_comparisons"), &lines)
        .expect("it can be written");
    lines
}

#[test]
fn each_operator_compares_json_as_mysql_does() {
    let mut node = Node::new(1000);
    node.sql("multi", &setup()).expect("the documents are valid");
    let mut ask = |expression: &str| {
        let told = node.told("multi", &query(expression));
        told.lines().last().unwrap_or_default().trim_start_matches("= ").to_owned()
    };
    let answers = answers();
    assert_eq!(answers.lines().count(), cases().count(), "each case has its answers");

    let mut wrong = Vec::new();
    for ((operator, value), line) in cases().zip(answers.lines()) {
        let [expression, mysql, mariadb] = line.split('\t').collect::<Vec<_>>()[..] else { panic!("{line}") };
        assert_eq!(expression, operator.replace('?', value));

        let right = match value {
            // MySQL's FIELD has the collation of its first argument.
            r#"'"a"'"# if operator.starts_with("FIELD") => mariadb.to_owned(),
            // The servers disagree about a text that is no date.
            DATE if operator.starts_with("LEAST") => vec!["-"; DOCUMENTS.len()].join("|"),
            _ => mysql.to_owned(),
        };
        let got = ask(expression);
        if got != right {
            wrong.push(format!("{expression}\n  Plait   {got}\n  MySQL   {mysql}\n  MariaDB {mariadb}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_definition_keeps_the_comparisons_of_its_rules() {
    const EXPRESSIONS: [(&str, &str, &str); 4] = [
        ("CASE j WHEN '5' THEN 1 ELSE 0 END", "0", "1"),
        ("j BETWEEN '4' AND '6'", "0", "1"),
        ("FIELD(j, '5')", "0", "1"),
        ("LENGTH(LEAST(j, '10'))", "1", "2"),
    ];
    for (expression, old, new) in EXPRESSIONS {
        let define = |node: &mut Node, table: &str, value: &str| {
            rows(node, &format!("CREATE TABLE {table} (j JSON, CHECK (j = 5))"));
            rows(node, &format!("INSERT INTO {table} VALUES ('5')"));
            let columns = format!("ADD g INT AS ({expression}) STORED, ADD d INT DEFAULT ({expression})");
            rows(node, &format!("ALTER TABLE {table} {columns}, ADD CHECK (({expression}) = {value})"));
        };
        let mut node = Node::of_first_rules(1000);
        node.apply(&Op::Edit(Versions { rules: 4, ..Versions::BUILD }.first_agreement()).encode());
        define(&mut node, "old", old);
        let shown = node.told("s", "SHOW CREATE TABLE old").replace("\\n", "\n");
        assert_eq!(shown.matches("/*plait rules 2*/").count(), 3, "{shown}");

        let mut upgraded = Node::new(1000);
        rows(&mut upgraded, &shown[shown.find("CREATE TABLE").expect("a definition")..]);
        define(&mut upgraded, "new", new);
        assert!(!upgraded.told("s", "SHOW CREATE TABLE new").contains("/*"));

        let check = |node: &mut Node, table: &str, value: &str| {
            rows(node, &format!("ALTER TABLE {table} RENAME COLUMN j TO k"));
            rows(node, &format!("INSERT INTO {table} (k) VALUES ('5')"));
            let told = node.told("s", &format!("SELECT DISTINCT g, d FROM {table}"));
            assert_eq!(told, format!("g | d\n= {value} | {value}\n"), "{expression} in {table}");
        };
        check(&mut node, "old", old);
        check(&mut upgraded, "old", old);
        check(&mut upgraded, "new", new);
    }
}
