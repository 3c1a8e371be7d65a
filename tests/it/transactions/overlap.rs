//! The second rule of the law of locks, with MariaDB as the judge of what conflicts.
//!
//! Two statements conflict if the second must wait for the first on MariaDB. On Plait the second must then wait too, or at most
//! one of the two transactions may commit, unless one of the manual's two exceptions between nodes applies.

use crate::roundtrip::Maria;
use plait_base::Draws;
use plait_tests::cluster::Cluster;
use plait_tests::raw::Raw;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

/// Each thread has a database of its own. Most of their time is spent in waits of a second.
const THREADS: usize = 24;
const TIMED_OUT: u16 = 1205;

const SCHEMA: [&str; 4] = [
    "CREATE TABLE t (id INT PRIMARY KEY, u INT UNIQUE, k INT, v INT, KEY (k))",
    "CREATE TABLE child (id INT, u INT, FOREIGN KEY (id) REFERENCES t (id) ON DELETE CASCADE, \
     FOREIGN KEY (u) REFERENCES t (u) ON DELETE CASCADE)",
    "CREATE TABLE own (who INT)",
    "CREATE VIEW w AS SELECT * FROM t",
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Locks the row 5 shared, or a key without a row.
    Reads,
    /// Meets the unique value 5, and so inserts no row.
    Collides,
    Locks,
    Updates,
    /// Changes `u`.
    Rekeys,
    Inserts,
    /// Matches no row, and has no key.
    Scans,
    RefersToId,
    RefersToUnique,
    Table,
}

/// The kind, the keys that are searched, and the text. Rows have the keys 1, 5 and 9.
type Statement = (Kind, &'static [u8], &'static str);

const ALL: &[u8] = &[5, 6, 7];
const STATEMENTS: [Statement; 28] = [
    (Kind::Reads, &[5], "SELECT v FROM t WHERE id = 5 LOCK IN SHARE MODE"),
    (Kind::Reads, &[5], "SELECT v FROM t WHERE u = 5 LOCK IN SHARE MODE"),
    (Kind::Reads, ALL, "SELECT v FROM t FORCE INDEX (k) WHERE k BETWEEN 5 AND 7 LOCK IN SHARE MODE"),
    (Kind::Reads, &[5], "INSERT IGNORE INTO t VALUES (5, NULL, 0, 0)"),
    (Kind::Collides, &[5], "INSERT IGNORE INTO t VALUES (20 + CONNECTION_ID(), 5, 0, 0)"),
    (Kind::Reads, &[6], "SELECT v FROM t WHERE id = 6 FOR UPDATE"),
    (Kind::Reads, &[7], "SELECT v FROM t WHERE u = 7 FOR UPDATE"),
    (Kind::Reads, &[7], "DELETE FROM t WHERE k = 7"),
    (Kind::Locks, &[5], "SELECT v FROM t WHERE id = 5 FOR UPDATE"),
    (Kind::Locks, &[5], "SELECT v FROM t WHERE u = 5 FOR UPDATE"),
    (Kind::Locks, &[5], "SELECT v FROM w WHERE k = 5 FOR UPDATE"),
    (Kind::Locks, ALL, "SELECT v FROM t WHERE id BETWEEN 5 AND 7 FOR UPDATE"),
    (Kind::Locks, &[5], "DELETE FROM t WHERE id = 5"),
    (Kind::Rekeys, &[5], "UPDATE t SET u = 0 WHERE id = 5"),
    (Kind::Updates, &[5], "UPDATE t SET v = v + 1 WHERE id = 5"),
    (Kind::Updates, &[5], "UPDATE t SET v = v WHERE u = 5"),
    (Kind::Updates, &[5], "INSERT INTO t VALUES (5, 5, 5, 0) ON DUPLICATE KEY UPDATE v = v"),
    (Kind::Inserts, &[7], "INSERT INTO t VALUES (7, 7, 7, 7)"),
    (Kind::Inserts, &[7], "INSERT INTO t VALUES (7, 7, 7, 7); DELETE FROM t WHERE id = 7"),
    (Kind::Scans, ALL, "DELETE FROM t WHERE v = 7"),
    (Kind::Scans, ALL, "SELECT id FROM t WHERE v = 7 FOR UPDATE"),
    (Kind::RefersToId, &[5], "INSERT INTO child (id) VALUES (5)"),
    (Kind::RefersToUnique, &[5], "INSERT INTO child (u) VALUES (5)"),
    (Kind::Table, ALL, "LOCK TABLES t WRITE"),
    (Kind::Table, ALL, "LOCK TABLES t READ"),
    (Kind::Table, ALL, "LOCK TABLES w WRITE"),
    (Kind::Table, ALL, "LOCK TABLES w READ"),
    (Kind::Table, ALL, "LOCK TABLES own READ, t WRITE"),
];

#[derive(Debug)]
struct Case {
    statements: [Statement; 2],
    level: &'static str,
    is_on_one_node: bool,
    /// For each transaction, true if it also writes another table.
    writes: [bool; 2],
    first_to_commit: usize,
}

impl Case {
    /// The two exceptions, in the order of the manual.
    fn is_excepted(&self) -> bool {
        let [(first, first_keys, _), (second, second_keys, _)] = self.statements;
        let has = |kind| [first, second].contains(&kind);
        let is_idle = |at: usize| {
            matches!(self.statements[at].0, Kind::Reads | Kind::Collides | Kind::Scans) && !self.writes[at]
        };

        // MariaDB also waits for the gap of a primary key that it then does not insert.
        let is_beside = !first_keys.iter().any(|key| second_keys.contains(key))
            || has(Kind::Collides) && has(Kind::Scans);
        !self.is_on_one_node && (is_beside || is_idle(0) || is_idle(1))
    }
}

fn cases() -> Vec<Case> {
    let draws = &mut Draws::new(1, "overlap", 0);
    let pairs = STATEMENTS.iter().flat_map(|first| STATEMENTS.map(|second| [*first, second]));
    let mut cases = Vec::new();

    for statements in pairs {
        for (level, is_on_one_node) in
            [("REPEATABLE READ", false), ("REPEATABLE READ", true), ("READ COMMITTED", false)]
        {
            // In MariaDB, the holder of a table may use no other one.
            let writes = statements.map(|(kind, ..)| kind != Kind::Table && draws.chance(700));
            cases.push(Case {
                statements,
                level,
                is_on_one_node,
                writes,
                first_to_commit: draws.below(2) as usize,
            });
        }
    }
    cases
}

/// Runs statements up to the first error, and returns its number.
fn run(session: &mut Raw, statements: &str) -> Result<(), u16> {
    statements.split("; ").try_for_each(|statement| session.query(statement).error().map_or(Ok(()), Err))
}

fn connect(port: u16, database: &str, wait_s: u8) -> Raw {
    let mut session = Raw::try_open(port).expect("the server runs");
    session.ok(&format!("CREATE DATABASE IF NOT EXISTS {database}"));
    session.ok(&format!("USE {database}"));
    session.ok(&format!(
        "SET innodb_lock_wait_timeout = {wait_s}, lock_wait_timeout = {wait_s}, autocommit = 0"
    ));
    session
}

fn fill(session: &mut Raw) {
    let rows = "DELETE FROM child; DELETE FROM t; INSERT INTO t VALUES (1, 1, 1, 0), (5, 5, 5, 0), (9, 9, 9, 0); COMMIT";
    assert_eq!(run(session, rows), Ok(()));
}

/// Lets both sessions take their locks. An error is that of the second.
fn take_locks(sessions: &mut [&mut Raw; 2], case: &Case) -> Result<(), u16> {
    let [first, second] = [0, 1].map(|at| {
        format!("SET SESSION TRANSACTION ISOLATION LEVEL {}; {}", case.level, case.statements[at].2)
    });
    assert_eq!(run(sessions[0], &first), Ok(()), "{case:?}");
    run(sessions[1], &second)
}

fn end(sessions: [&mut Raw; 2]) {
    for session in sessions {
        assert_eq!(run(session, "ROLLBACK; UNLOCK TABLES"), Ok(()));
    }
}

fn both_commit(sessions: &mut [&mut Raw; 2], case: &Case) -> bool {
    let mut commit = |at: usize| {
        let write = if case.writes[at] { "INSERT INTO own VALUES (1); " } else { "" };
        run(sessions[at], &format!("{write}COMMIT; UNLOCK TABLES")).is_ok()
    };
    commit(case.first_to_commit) && commit(1 - case.first_to_commit)
}

/// Plays cases until none is left. Returns the number of conflicts, and the cases that break the law.
fn play<'a>(number: usize, ports: [u16; 3], next: impl Fn() -> Option<&'a Case>) -> (usize, Vec<&'a Case>) {
    let [maria, n1, n2] = ports;
    let database = format!("overlap{number}");
    let [mut m1, mut m2] = [maria; 2].map(|port| connect(port, &database, 0));
    let [mut holder, mut local, mut remote] = [n1, n1, n2].map(|port| connect(port, &database, 1));
    for session in [&mut m1, &mut holder] {
        SCHEMA.iter().for_each(|statement| session.ok(statement));
        fill(session);
    }

    let (mut conflicts, mut broken) = (0, Vec::new());
    while let Some(case) = next() {
        let mut theirs = [&mut m1, &mut m2];
        let waits = take_locks(&mut theirs, case) == Err(TIMED_OUT);
        end(theirs);
        if !waits {
            continue;
        }

        conflicts += 1;
        let mut ours = [&mut holder, if case.is_on_one_node { &mut local } else { &mut remote }];
        if take_locks(&mut ours, case).is_ok() && both_commit(&mut ours, case) && !case.is_excepted() {
            broken.push(case);
        }
        end(ours);
        fill(&mut holder);
    }
    (conflicts, broken)
}

#[test]
#[ignore = "nightly"]
fn what_waits_on_mariadb_never_commits_twice() {
    for queues in ["on", "off"] {
        let mut cluster = Cluster::new(&format!("overlap-{queues}"));
        cluster.set("limits.row_queues", queues);
        cluster.start();
        let Some(maria) = Maria::start(&cluster) else { return };

        let (cases, taken) = (cases(), AtomicUsize::new(0));
        let next = || cases.get(taken.fetch_add(1, SeqCst));
        let ports = [maria.port, cluster.sql_port(1), cluster.sql_port(2)];
        let results: Vec<_> = std::thread::scope(|scope| {
            let threads: Vec<_> =
                (0..THREADS).map(|number| scope.spawn(move || play(number, ports, next))).collect();
            threads.into_iter().map(|thread| thread.join().expect("no case panics")).collect()
        });

        let conflicts: usize = results.iter().map(|(conflicts, _)| conflicts).sum();
        let broken: Vec<String> =
            results.iter().flat_map(|(_, broken)| broken).map(|case| format!("{case:?}")).collect();
        assert!(conflicts > 1000, "only {conflicts} pairs conflict on MariaDB");
        assert!(broken.is_empty(), "with the queues {queues}, both commit:\n{}", broken.join("\n"));

        drop(maria);
        cluster.down();
    }
}
