//! The statements that clients and tools send when they start, recorded from the real programs.
//!
//! The file `tests/fixtures/starts` has these kinds of lines:
//! - `== NAME` starts a new session for a client.
//! - `> STATEMENT` runs a statement.
//! - `prepare> STATEMENT` prepares a statement.
//! - `fields> TABLE` requests a table's columns.
//! - `= COLUMN | …` lists the result columns that the client needs.
//!
//! `tests/it/clients/record.py` recorded the statements. The expected columns come from MariaDB 10.11, but those of
//! `information_schema` are spelt as in MySQL 8.

use crate::scripts::Node;
use plait_sql::Request;
use plait_store::StepResult;

const STARTS: &str = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/fixtures/starts"));

/// The tables that existed when the clients were recorded.
const TABLES: &[&str] = &[
    "CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, c VARCHAR(9), KEY (c))",
    "CREATE TABLE u (id INT PRIMARY KEY, t INT, FOREIGN KEY (t) REFERENCES t (id))",
    "CREATE VIEW v AS SELECT id FROM t",
    "INSERT INTO t VALUES (1, 'x')",
];

/// Runs a statement and returns the names of its result columns, if any.
fn columns(node: &mut Node, client: &str, kind: &str, statement: &str) -> Result<Vec<String>, String> {
    let request = match kind {
        "prepare" => Request::Prepare(statement.to_owned()),
        "fields" => Request::Sql { text: format!("SELECT * FROM `{statement}` LIMIT 0"), multi: false },
        _ => Request::Sql { text: statement.to_owned(), multi: false },
    };
    let reply = node.request(client, request).0.map_err(|error| error.mysql_text("shop"))?;
    let prepared = reply.prepared.map(|prepared| prepared.columns);
    let rows = reply.results.into_iter().find_map(|result| match result {
        StepResult::Rows(rows) => Some(rows.columns),
        StepResult::Done(_) => None,
    });
    let heads = prepared.or(rows).unwrap_or_default();
    Ok(heads.into_iter().map(|head| head.name).collect())
}

#[test]
fn every_client_gets_what_it_asks_for_when_it_starts() {
    let mut node = Node::new(1000);
    TABLES.iter().for_each(|text| assert!(node.sql("setup", text).is_ok(), "{text}"));
    let (mut client, mut clients, mut asked) = (String::new(), 0, 0);
    let mut wrong = Vec::new();
    let mut lines = STARTS.lines().peekable();
    while let Some(line) = lines.next() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if let Some(name) = line.strip_prefix("== ") {
            clients += 1;
            client = name.to_owned();
            continue;
        }
        let (kind, statement) =
            line.split_once("> ").expect("a line is a client, a statement or its columns");
        let statement = statement.replace("\\n", "\n");
        let wanted = lines.next_if(|line| line.starts_with("= "));
        let wanted: Vec<&str> = wanted.map_or_else(Vec::new, |line| line[2..].split(" | ").collect());
        asked += 1;
        match columns(&mut node, &client, kind, &statement) {
            Ok(got) if got == wanted => {}
            Ok(got) => wrong.push(format!("{client}: {statement}\n  wants {wanted:?}\n  got {got:?}")),
            Err(error) => wrong.push(format!("{client}: {statement}\n  {error}")),
        }
    }
    assert!(clients >= 7 && asked > 100, "the file has {asked} statements of {clients} clients");
    assert!(wrong.is_empty(), "{} of {asked}:\n{}", wrong.len(), wrong.join("\n"));
}
