//! Compares numbers with MariaDB: a grid of types, operators, contexts and values.
//!
//! `scripts/numbers` has a checksum of each answer of MariaDB 10.11, on tables without indexes. Plait must give that
//! answer with and without indexes. MariaDB's own answer can change with an index, which rounds the value that it looks for.
//!
//! If `PLAIT_MARIADB` is the socket of a server, that server answers instead, as `root` in a new database `plait_numbers`,
//! and a failure shows the rows that differ. `PLAIT_GOLDEN=write` then records the answers:
//!
//! ```text
//! PLAIT_MARIADB=/run/mysqld/mysqld.sock PLAIT_GOLDEN=write cargo test -p plait-sql numbers
//! ```

mod differences;
mod grid;

use crate::scripts::{Node, rows};
use differences::DIFFERENCES;
use grid::Case;
use plait_sql::{Param, Reply, Request, float_text};
use plait_store::{ColumnHead, ColumnType, Error, Form, StepResult, Value};
use std::io::Write as _;
use std::process::{Command, Stdio};

/// The sorted rows of a case with tabs between their cells, or the number of its error.
type Answer = Vec<String>;

fn checksum(answer: &Answer) -> String {
    format!("{:06x}", crc32fast::hash(answer.join("\n").as_bytes()) >> 8)
}

fn filled_node() -> Node {
    let mut node = Node::new(100_000);
    for statement in [grid::tables(false), grid::tables(true)].concat() {
        rows(&mut node, &statement);
    }
    node
}

fn parameter(literal: &str) -> Param {
    if let Some(text) = literal.strip_prefix('\'') {
        return Param::Text(text.trim_end_matches('\'').to_owned());
    }
    if literal.contains('.') && !literal.contains('e') {
        return Param::Decimal(literal.to_owned());
    }
    let integer = literal.parse().map(Param::Int).or_else(|_| literal.parse().map(Param::UInt));
    integer.unwrap_or_else(|_| Param::Double(literal.parse::<f64>().expect("a number").to_bits()))
}

fn run(node: &mut Node, statement: &str, literal: Option<&str>) -> Result<Reply, Error> {
    let Some(literal) = literal else { return node.sql("s", statement) };

    let prepared = node.request("s", Request::Prepare(statement.to_owned())).0?.prepared;
    let number = prepared.expect("the statement was prepared").number;
    node.request("s", Request::Execute { number, params: vec![parameter(literal)] }).0
}

/// A value as the text protocol sends it.
fn cell((value, head): (&Value, &ColumnHead)) -> String {
    match (value, head.kind, head.form) {
        (Value::Text(text), ColumnType::Float, Form::Plain) => float_text(text.parse().expect("a number")),
        _ => value.to_string(),
    }
}

fn ask_plait(node: &mut Node, case: &Case, indexed: bool) -> Answer {
    let mut answer = Vec::new();
    for statement in case.statements(indexed) {
        let results = match run(node, &statement, case.parameter()) {
            Ok(reply) => reply.results,
            Err(error) => {
                answer.push(format!("Error\t{}", error.code().0));
                continue;
            }
        };
        for result in results {
            let StepResult::Rows(rows) = result else { continue };
            for row in rows.rows.values() {
                answer.push(row.iter().zip(&rows.columns).map(cell).collect::<Vec<_>>().join("\t"));
            }
        }
    }
    answer.sort();
    answer
}

/// A script for the client `mariadb`, in whose output a line `#` ends each answer.
fn script(cases: &[Case]) -> String {
    let mut script = "CREATE OR REPLACE DATABASE plait_numbers;\nUSE plait_numbers;\n".to_owned();
    // A materialized subquery is searched through an index.
    script += "SET optimizer_switch = 'materialization=off';\n";
    script += &(grid::tables(false).join(";\n") + ";\n");

    for case in cases {
        for statement in case.statements(false) {
            script += &match case.parameter() {
                Some(literal) => format!("EXECUTE IMMEDIATE '{statement}' USING {literal};\n"),
                None => format!("{statement};\n"),
            };
            // Only a statement that reads a table clears the errors.
            script += "SHOW ERRORS;\nSELECT id FROM edges LIMIT 0;\n";
        }
        script += "SELECT '#';\n";
    }
    script + "DROP DATABASE plait_numbers;\n"
}

fn ask_mariadb(socket: &str, cases: &[Case]) -> Vec<Answer> {
    let mut client = Command::new("mariadb");
    client.args(["--no-defaults", "--comments", "-fNr", "-uroot", "-S", socket]);
    client.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut client = client.spawn().expect("the client starts");

    let mut input = client.stdin.take().expect("a pipe");
    let output = std::thread::scope(|scope| {
        scope.spawn(move || input.write_all(script(cases).as_bytes()).expect("the client reads"));
        client.wait_with_output().expect("the client ends").stdout
    });

    let without_message = |line: &str| match line.starts_with("Error\t") {
        true => line.split('\t').take(2).collect::<Vec<_>>().join("\t"),
        false => line.to_owned(),
    };
    let answer = |text: &str| {
        let mut lines: Answer = text.lines().map(without_message).collect();
        lines.sort();
        lines
    };
    String::from_utf8_lossy(&output).split_terminator("#\n").map(answer).collect()
}

/// The text of `scripts/numbers`: a line for each context and first operand, with a checksum for each second operand.
fn recording(cases: &[Case], answers: &[Answer]) -> String {
    let all: Vec<_> = cases.iter().zip(answers).collect();
    let mut text = String::new();
    for line in all.chunk_by(|(a, _), (b, _)| (a.context, a.a) == (b.context, b.a)) {
        let checksums: Vec<_> = line.iter().map(|(_, answer)| checksum(answer)).collect();
        text += &format!("{} {}: {}\n", line[0].0.context, line[0].0.a, checksums.join(" "));
    }
    text
}

/// The first rows of one answer that the other lacks.
fn only_in<'a>(answer: &'a Answer, other: &Answer) -> Vec<&'a String> {
    answer.iter().filter(|row| other.binary_search(row).is_err()).take(3).collect()
}

#[test]
#[allow(clippy::disallowed_methods)] // The environment only decides who gives the right answers.
fn the_grid_gives_the_answers_of_mariadb() {
    let cases = grid::cases();
    let live = std::env::var("PLAIT_MARIADB").ok().map(|socket| ask_mariadb(&socket, &cases));
    let recorded = match &live {
        Some(answers) => recording(&cases, answers),
        None => include_str!("../../../scripts/numbers").to_owned(),
    };

    let checksums: Vec<_> = recorded.lines().flat_map(|line| line.split(' ').skip(2)).collect();
    assert_eq!(checksums.len(), cases.len(), "each case has an answer");
    if std::env::var("PLAIT_GOLDEN").is_ok_and(|what| what == "write") {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/numbers");
        std::fs::write(path, &recorded).expect("it can be written");
    }

    let mut node = filled_node();
    let mut wrong = Vec::new();
    let mut unseen: Vec<_> = DIFFERENCES.iter().collect();
    for (at, case) in cases.iter().enumerate() {
        let name = format!("{} {} {}", case.context, case.a, case.b);
        let got = ask_plait(&mut node, case, false);
        if case.may_use_index() && ask_plait(&mut node, case, true) != got {
            wrong.push(format!("{name}: an index changes the answer"));
        }

        if checksum(&got) == checksums[at] {
            continue;
        }
        unseen.retain(|difference| !difference.covers(case));
        if DIFFERENCES.iter().any(|difference| difference.covers(case)) {
            continue;
        }
        wrong.push(match live.as_ref().map(|answers| &answers[at]) {
            Some(right) => {
                format!("{name}: {:?}, and {:?} in MariaDB", only_in(&got, right), only_in(right, &got))
            }
            None => format!("{name}: {}", case.statements(false).join("; ")),
        });
    }

    assert!(wrong.is_empty(), "{} of {} cases are wrong:\n{}", wrong.len(), cases.len(), wrong.join("\n"));
    assert!(unseen.is_empty(), "these differences are gone: {unseen:?}");
}

#[test]
fn each_price_is_found_through_its_index() {
    let mut node = filled_node();
    for column in ["dec2", "dbl", "dbl2", "dbl3"] {
        let query = |price: &str| format!("SELECT id FROM indexed_prices WHERE {column} = {price}");
        let plan = node.told("s", &format!("EXPLAIN {}", query("1.14")));
        assert!(plan.contains(" ref "), "{plan}");

        for (id, price) in (1..).zip(grid::prices()) {
            assert_eq!(node.told("s", &query(&price)), format!("id\n= {id}\n"), "{column} = {price}");
        }
    }
}

#[test]
fn a_long_decimal_is_found_among_short_texts_through_its_index() {
    let mut node = Node::new(1000);
    rows(&mut node, "CREATE TABLE prices (id INT PRIMARY KEY, price DECIMAL(20,6), name TEXT, KEY (price))");
    let values: Vec<_> = (0..200).map(|n| format!("({n}, {n}.5, '')")).collect();
    rows(&mut node, &format!("INSERT INTO prices VALUES {}", values.join(", ")));

    for condition in ["IN ('1.50', '19.5')", "BETWEEN '1' AND '2.99'"] {
        let plan = node.told("s", &format!("EXPLAIN SELECT * FROM prices WHERE price {condition}"));
        assert!(plan.contains(" range "), "{plan}");
    }
}
