//! What a database's administrator reads and runs: the process list, counters, the slow log, and Percona's tools.

use plait_base::Draws;
use plait_tests::cluster::{Cluster, run};
use plait_tests::raw::{COM_QUERY, Raw, Told};
use plait_tests::{need, wait};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
const ROWS: u64 = 9000;

/// The last cell of each row.
fn cells(raw: &mut Raw, query: &str) -> Vec<String> {
    match raw.query(query) {
        Told::Rows(rows) => rows.into_iter().filter_map(|mut row| row.pop()?).collect(),
        other => panic!("{query}: {other:?}"),
    }
}

fn tool(program: &str, words: &[&str]) -> String {
    let ran = run(Command::new(program).args(words), LIMIT);
    assert_eq!(ran.code, Some(0), "{program}: {ran}");
    ran.out
}

#[test]
fn a_write_behind_the_read_lock_is_listed_counted_and_logged() {
    let cluster = Cluster::up("processes");
    let [mut dumper, mut writer, mut admin] = [1, 2, 2].map(|node| Raw::open(&cluster, node));
    dumper.ok("CREATE TABLE t (id INT PRIMARY KEY)");
    dumper.ok("FLUSH TABLES WITH READ LOCK");
    assert_eq!(dumper.query("INSERT INTO t VALUES (1)").error(), Some(1223));
    assert_eq!(cells(&mut writer, "SELECT COUNT(*) FROM t"), ["0"]);
    writer.ok("SET long_query_time = 0");
    writer.send(0, &[&[COM_QUERY], &b"INSERT INTO t VALUES (2)"[..]].concat()).unwrap();
    let waiting = "SELECT info FROM information_schema.processlist WHERE state = 'Waiting for a lock'";
    let listed =
        wait::until("the write waits", LIMIT, || cells(&mut admin, waiting).pop().ok_or_else(String::new));
    assert_eq!(listed, "INSERT INTO t VALUES (2)");
    assert_eq!(cells(&mut admin, "SHOW GLOBAL STATUS LIKE 'Threads_running'"), ["2"]);
    dumper.ok("UNLOCK TABLES");
    assert_eq!(writer.told(), Told::Ok);
    assert_eq!(cells(&mut writer, "SHOW STATUS LIKE 'Com_insert'"), ["1"]);

    writer.ok("CREATE USER ann IDENTIFIED BY 'hidden'");
    let path = cells(&mut admin, "SELECT @@slow_query_log_file").remove(0);
    let log = wait::until("the log has both statements", LIMIT, || {
        std::fs::read_to_string(&path).ok().filter(|log| log.contains("CREATE USER")).ok_or_else(String::new)
    });
    assert!(!log.contains("hidden"), "{log}");
    if need::program("pt-query-digest") {
        assert!(tool("pt-query-digest", &["--no-version-check", "--limit=20", &path]).contains(&listed));
    }
    admin.ok("USE mysql");
    assert!(cells(&mut admin, "SHOW TABLES").contains(&"user".to_owned()));
    assert_eq!(cells(&mut admin, "SELECT user FROM user ORDER BY user"), ["ann", "plait"]);
    cluster.down();
}

#[test]
fn a_table_is_changed_online_under_deletes_on_three_nodes_and_dumped() {
    if !need::program("pt-online-schema-change") || !need::program("mydumper") {
        return;
    }
    let cluster = Cluster::up("online");
    let (port, mut writers) = (cluster.sql_port(1), [1, 2, 3].map(|node| Raw::open(&cluster, node)));
    let mut kept: BTreeSet<u64> = (0..ROWS).collect();
    let values: Vec<_> = kept.iter().map(|id| format!("({id})")).collect();
    writers[0].ok("CREATE TABLE t (id INT PRIMARY KEY)");
    writers[0].ok(&format!("INSERT INTO t VALUES {}", values.join(",")));
    let change = std::thread::spawn(move || {
        let table = format!("h=127.0.0.1,P={port},u=plait,p=plait,D=shop,t=t");
        tool("pt-online-schema-change", &["--no-version-check", "--alter=ADD n INT", "--execute", &table])
    });
    let mut draws = Draws::new(1, "deletes", 0);
    while !change.is_finished() {
        let (writer, id) = (&mut writers[draws.below(3) as usize], draws.below(ROWS));
        let statements =
            ["BEGIN", "SELECT MIN(id) FROM t", &format!("DELETE FROM t WHERE id = {id}"), "COMMIT"];
        match statements.iter().find_map(|text| writer.query(text).error()) {
            None => drop(kept.remove(&id)),
            Some(code) => assert_eq!(code, 1213),
        }
    }
    change.join().unwrap();

    let dump = cluster.home.join("dump");
    let (port, dump) = (port.to_string(), dump.to_str().unwrap());
    let login = ["-h", "127.0.0.1", "-P", &port, "-u", "plait", "-p", "plait"];
    tool("mydumper", &[&login[..], &["-B", "shop", "-o", dump]].concat());
    tool("myloader", &[&login[..], &["-B", "copy", "-d", dump]].concat());
    let kept: Vec<String> = kept.iter().map(u64::to_string).collect();
    for table in ["shop.t", "copy.t"] {
        assert_eq!(
            cells(&mut writers[2], &format!("SELECT n, id FROM {table} ORDER BY id")),
            kept,
            "{table}"
        );
    }
    cluster.down();
}
