//! No lock and no open transaction stops a backup, and it has exactly the committed rows.

use super::{Home, Server, has};
use serde_json::json;
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

/// Runs statements in a session that stays open until the result is dropped.
pub(super) fn hold(port: u16, statements: &str) -> Server {
    let mut client = Command::new("mariadb");
    client.args(["--no-defaults", "--skip-ssl", "-NB", "--unbuffered", "-h127.0.0.1", "-uplait", "-pplait"]);
    client.args([&format!("-P{port}"), "shop"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut session = Server(client.spawn().expect("mariadb starts"));

    writeln!(session.0.stdin.as_mut().expect("it is piped"), "{statements}; SELECT 'held';")
        .expect("it reads");
    let answers = BufReader::new(session.0.stdout.as_mut().expect("it is piped"));
    assert!(answers.lines().map_while(Result::ok).any(|line| line == "held"), "{statements}");
    session
}

#[test]
fn a_backup_passes_every_kind_of_lock() {
    let Some(home) = has("mariadb").then(Home::up).flatten() else { return };
    let tables = ["written", "shared", "changed", "altered"];
    let each = "CREATE TABLE % (id INT PRIMARY KEY, n INT); INSERT INTO % VALUES (1, 1), (2, 2)";
    home.rows("default", &tables.map(|table| each.replace('%', table)).join("; "));
    home.rows("default", "CREATE VIEW seen AS SELECT * FROM written");
    let ports = || (11..=13).map(|node| home.base + node).cycle();
    let counts = || home.json(&["backup", "create"])["counts"].clone();
    let unlocked = counts();

    let read_lock = hold(home.base + 11, "FLUSH TABLES WITH READ LOCK");
    assert_eq!(counts(), unlocked);
    drop(read_lock);

    // The lock of a file is held by `flock`, where there is a mount.
    let file = std::fs::File::create(home.dir.join("default/files/n1/var/locked"));
    file.iter().for_each(|file| file.lock().expect("it is free"));
    let holders = [
        "LOCK TABLES written WRITE; UPDATE written SET n = 10",
        "LOCK TABLES shared READ",
        "DO GET_LOCK('import', 0)",
        "BEGIN; SELECT * FROM changed WHERE id = 1 FOR UPDATE",
        "BEGIN; UPDATE changed SET n = 100 WHERE id = 2; INSERT INTO changed VALUES (3, 100)",
        "CREATE TEMPORARY TABLE own SELECT 1 n",
        "LOCK TABLES altered WRITE; ALTER TABLE altered ADD more INT DEFAULT 5",
    ];
    let _sessions: Vec<Server> =
        ports().zip(holders).map(|(port, statements)| hold(port, statements)).collect();
    let locked = counts();
    assert_eq!([&locked["rows"], &locked["files"]], [&unlocked["rows"], &json!(u8::from(file.is_ok()))]);

    home.json(&[
        "backup",
        "restore",
        "latest",
        "--into",
        "copy",
        "--port-base",
        &(home.base + 100).to_string(),
    ]);
    let sums = "SET lock_wait_timeout = 1; DELETE FROM shared WHERE id = 1; \
        SELECT (SELECT MAX(n) FROM seen), (SELECT MAX(n) FROM changed), (SELECT MAX(more) FROM altered)";
    assert_eq!(home.rows("copy", sums), json!([[10, 2, 5]]));
}
