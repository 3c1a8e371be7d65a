//! Tests that clients do not wait needlessly during a table copy, during a leader change, or on an isolated
//! node.

use plait_tests::cluster::Cluster;
use plait_tests::sql::Session;
use plait_tests::{need, wait};
use std::time::Duration;

const SOON: Duration = Duration::from_secs(60);
/// A time-out that is longer than a test may run, so a statement that waits for it fails the test.
const FOREVER: &str = "3600s";

/// Number of rows in the table. Copying them takes several lease periods, even on a fast machine.
const ROWS: usize = 64_000;

/// While a large table is copied on all nodes, each node still answers reads. A commit that follows the copy
/// in the log is confirmed, no matter how long it has to wait.
#[test]
fn an_alter_that_copies_a_large_table_stops_no_read_and_loses_no_write() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("copy");
    // The table copy takes longer than this time-out.
    cluster.set("limits.commit_timeout", "500ms");
    cluster.start();
    let mut session = Session::open(&cluster, 1);
    session.rows("CREATE TABLE small (id INT PRIMARY KEY, n INT)");
    session.rows("INSERT INTO small VALUES (1, 10)");
    session.rows("CREATE TABLE large (id INT PRIMARY KEY, n INT)");
    let thousand = |from: usize| (from..from + 1000).map(|id| format!("({id},{id})")).collect::<Vec<_>>();
    for from in (0..ROWS).step_by(1000) {
        session.rows(&format!("INSERT INTO large VALUES {}", thousand(from).join(",")));
    }
    let mut readers = [1, 2, 3].map(|node| Session::open(&cluster, node));
    let mut writer = Session::open(&cluster, 2);
    let alter = std::thread::spawn(move || {
        session.rows("ALTER TABLE large MODIFY n VARCHAR(20)");
        session
    });
    let write = std::thread::spawn(move || {
        wait::until("the ALTER has begun", SOON, || {
            let running = writer.rows("SHOW PROCESSLIST").concat();
            let definition = writer.rows("SHOW CREATE TABLE large").concat();
            if running.contains("ALTER") || definition.contains("varchar") { Ok(()) } else { Err(running) }
        });
        writer.rows("INSERT INTO small VALUES (2, 20)");
    });
    let mut reads = 0;
    while !alter.is_finished() {
        for reader in &mut readers {
            assert_eq!(reader.rows("SELECT n FROM small WHERE id = 1"), ["10"]);
            reads += 1;
        }
    }
    let mut session = alter.join().expect("the table is altered");
    write.join().expect("the write is confirmed");
    eprintln!("{reads} reads were answered during the copy");
    assert_eq!(session.rows("SELECT COUNT(*), MAX(id) FROM large"), [format!("{ROWS}\t{}", ROWS - 1)]);
    assert_eq!(session.rows("SELECT COUNT(*) FROM small"), ["2"]);
    cluster.down();
}

/// After the leader is killed, single statements and an open transaction on another node wait for the new leader.
#[test]
fn a_new_leader_is_waited_for_by_statements_and_by_open_transactions() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("elect");
    let leader = cluster.leader();
    let (a, b) = match leader {
        1 => (2, 3),
        2 => (1, 3),
        _ => (1, 2),
    };
    let mut open = Session::open(&cluster, a);
    let mut single = Session::open(&cluster, b);
    open.rows("CREATE TABLE t (id INT PRIMARY KEY, v INT)");
    open.rows("INSERT INTO t VALUES (1, 10)");
    open.rows("BEGIN");
    assert_eq!(open.rows("SELECT v FROM t WHERE id = 1"), ["10"]);
    cluster.plait(&["kill", &format!("n{leader}")]).ok();
    for id in 100..130 {
        single.rows(&format!("INSERT INTO t VALUES ({id}, 0)"));
        open.rows(&format!("INSERT INTO t VALUES ({}, 0)", id + 100));
    }
    open.rows("COMMIT");
    assert_eq!(single.rows("SELECT COUNT(*) FROM t"), ["61"]);
    cluster.plait(&["start", &format!("n{leader}")]).ok();
    cluster.note();
    cluster.whole();
    cluster.down();
}

/// A node that is cut off refuses statements and new connections at once. For a commit that was under way, it reports
/// that the outcome is unknown.
#[test]
fn a_node_that_is_cut_off_lets_nobody_wait() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("cut-off");
    for timeout in ["commit_timeout", "stable_timeout", "lease_timeout"] {
        cluster.set(&format!("limits.{timeout}"), FOREVER);
    }
    cluster.start();
    let mut session = Session::open(&cluster, 1);
    let mut other = Session::open(&cluster, 1);
    session.rows("CREATE TABLE t (id INT PRIMARY KEY)");
    session.rows("BEGIN");
    session.rows("INSERT INTO t VALUES (1)");
    cluster.plait(&["cut", "n1|n2,n3"]).ok();
    let commit = session.run("COMMIT");
    assert!(matches!(commit.error(), Some(1180 | 1047)), "{commit:?}");
    assert_eq!(other.run("SELECT COUNT(*) FROM t").error(), Some(1047));
    assert_eq!(other.run("INSERT INTO t VALUES (2)").error(), Some(1047));
    wait::until("a new connection is refused", SOON, || {
        let answer = Session::open(&cluster, 1).run("SELECT 1");
        if answer.error() == Some(1047) { Ok(()) } else { Err(format!("{answer:?}")) }
    });
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    let there = Session::open(&cluster, 1).rows("SELECT id FROM t");
    assert!(there.is_empty() || commit.error() == Some(1180) && there == ["1"], "{commit:?}: {there:?}");
    cluster.down();
}

mod long {
    use super::*;

    #[test]
    fn a_transaction_of_140_megabytes_commits_and_outlasts_a_power_cut() {
        if !need::program("mariadb") {
            return;
        }
        let cluster = Cluster::up("large");
        let mut session = Session::open(&cluster, 2);
        session.rows("CREATE TABLE t (id INT PRIMARY KEY, body TEXT)");
        session.rows(
            "INSERT INTO t WITH RECURSIVE n (i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 199) \
             SELECT a.i * 200 + b.i, REPEAT('x', 3500) FROM n a, n b",
        );
        // The locks of a large transaction end with its connection.
        session.rows("BEGIN");
        session.rows("UPDATE t SET body = REPEAT('y', 3500)");
        drop(session);
        Session::open(&cluster, 2).rows("DELETE FROM t WHERE id = 0");
        cluster.plait(&["power-off", "site"]).ok();
        cluster.plait(&["up"]).ok();
        cluster.whole();
        let count = "SELECT COUNT(*) FROM t WHERE body = REPEAT('x', 3500)";
        assert_eq!([1, 2, 3].map(|node| Session::open(&cluster, node).rows(count)), [["39999"]; 3]);
        cluster.down();
    }
}

mod users_timing {
    use super::*;

    /// Each of these statements has steps that are longer than an election's time-out, or had them.
    #[test]
    fn no_statement_causes_an_election() {
        if !need::program("mariadb") {
            return;
        }
        let cluster = Cluster::alone("steps");
        cluster.start();
        let leader = cluster.leader();
        let mut session = Session::open(&cluster, leader);
        let joined = |count: usize, between: &str, each: fn(usize) -> String| {
            (0..count).map(each).collect::<Vec<_>>().join(between)
        };
        session.rows("CREATE TABLE t (id INT PRIMARY KEY, body LONGTEXT, FULLTEXT (body))");
        session.rows(&format!("INSERT INTO t VALUES (7, '{}')", joined(500_000, " ", |n| format!("w{n}"))));
        for (text, expected) in [
            (format!("SELECT id FROM t WHERE id IN ({})", joined(500_000, ",", |n| n.to_string())), "7"),
            (format!("SELECT id FROM t WHERE {}", joined(100_000, " OR ", |n| format!("id = {n}"))), "7"),
            (
                format!(
                    "SELECT CASE {} END FROM t",
                    joined(100_000, " ", |n| format!("WHEN id = {n} THEN {n}"))
                ),
                "7",
            ),
            ("SELECT id FROM t WHERE MATCH (body) AGAINST ('w499999')".to_owned(), "7"),
            ("SELECT LENGTH(REGEXP_REPLACE(body, ' +', '')) FROM t".to_owned(), "3388890"),
        ] {
            assert_eq!(session.rows(&text), [expected], "{}", &text[..40]);
        }
        session.rows("DELETE FROM t");
        assert_eq!(session.rows("SELECT COUNT(*) FROM t WHERE MATCH (body) AGAINST ('w499999')"), ["0"]);
        assert_eq!(cluster.leader(), leader, "nobody was elected meanwhile");
        cluster.down();
    }
}
