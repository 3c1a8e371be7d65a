//! Galera's status rows (galera_status_*, galera_defaults, wsrep/variables). SQL can't compare a row with its earlier value, so
//! this is no scenario.

use super::SOON;
use plait_tests::cluster::Cluster;
use plait_tests::sql::Session;
use plait_tests::{need, wait};

const WRITE: &str = "UPDATE t SET v = v + 1, id = 2 WHERE id = 2";
const INCREMENT: &str = "UPDATE t SET v = v + 1 WHERE id = 1";

fn status(session: &mut Session, name: &str) -> String {
    let rows = session.rows(&format!("SHOW GLOBAL STATUS LIKE 'wsrep_{name}'"));
    let [row] = &rows[..] else { panic!("{name}: {rows:?}") };
    row.split_once('\t').expect("a name and a value").1.to_owned()
}

fn counter(session: &mut Session, name: &str) -> i64 {
    status(session, name).parse().expect("a number")
}

fn growth(session: &mut Session, name: &str, work: impl FnOnce(&mut Session)) -> i64 {
    let before = counter(session, name);
    work(session);
    counter(session, name) - before
}

fn wait_for(session: &mut Session, name: &str, holds: impl Fn(i64) -> bool) {
    wait::until(name, SOON, || match counter(session, name) {
        value if holds(value) => Ok(()),
        value => Err(value.to_string()),
    });
}

fn check_defaults(session: &mut Session, index: usize) {
    for (name, expected) in [
        ("ready", "ON"),
        ("connected", "ON"),
        ("cluster_status", "Primary"),
        ("cluster_size", "3"),
        ("cluster_weight", "3"),
        ("local_state", "4"),
        ("local_state_comment", "Synced"),
        ("local_index", &index.to_string()),
    ] {
        assert_eq!(status(session, name), expected, "{name}");
    }

    assert_eq!(status(session, "cluster_state_uuid"), status(session, "local_state_uuid"));
    assert_eq!(session.rows("SELECT @@wsrep_on, @@wsrep_sync_wait, @@wsrep_osu_method"), ["1\t0\tTOI"]);
}

fn check_writes(on: &mut [Session; 3]) {
    let before = on.each_mut().map(|session| counter(session, "local_commits"));
    for id in 10..20 {
        on[1].rows(&format!("INSERT INTO t VALUES ({id}, 0)"));
    }
    let after = on.each_mut().map(|session| counter(session, "local_commits"));
    assert_eq!(after, [before[0], before[1] + 10, before[2]]);

    let [a, b, c] = on;
    let write = |session: &mut Session| drop(session.rows(WRITE));
    assert_eq!(growth(a, "replicated", write), 1);
    assert_eq!(growth(a, "local_commits", write), 1);
    assert!(growth(a, "replicated_bytes", write) > 0);
    assert!(growth(b, "last_committed", write) > 0);

    for name in ["received", "received_bytes"] {
        let before = counter(c, name);
        write(a);
        wait_for(c, name, |value| value > before);
    }
}

fn check_conflicts([a, b, _]: &mut [Session; 3]) {
    let failures = growth(a, "local_cert_failures", |a| {
        a.rows("BEGIN");
        a.rows("SELECT v FROM t WHERE id = 1");
        a.rows("UPDATE t SET v = 5 WHERE id = 1");
        b.rows(INCREMENT);
        assert_eq!(a.run("COMMIT").error(), Some(1213));
    });
    assert_eq!(failures, 1);
    assert_eq!(counter(a, "local_replays"), 0);
}

/// galera_bf_abort, galera_certification_double_failure: only the loser's node counts, and only once for two winners.
fn check_who_counts_a_conflict(on: &mut [Session; 3]) {
    on[0].rows("CREATE TABLE u (id INT PRIMARY KEY)");
    let before = on.each_mut().map(|session| counter(session, "local_cert_failures"));

    on[1].rows("BEGIN");
    for (winner, insert) in [(0, "INSERT INTO t VALUES (3, 0)"), (2, "INSERT INTO u VALUES (3)")] {
        on[1].rows(insert);
        on[winner].rows(insert);
    }
    assert_eq!(on[1].run("COMMIT").error(), Some(1213));

    let after = on.each_mut().map(|session| counter(session, "local_cert_failures"));
    assert_eq!(after, [before[0], before[1] + 1, before[2]]);
}

fn check_connections(cluster: &Cluster, on_n2: &mut Session) {
    wait_for(on_n2, "open_connections", |count| count == 1);
    let mut other = Session::open(cluster, 2);
    other.rows("BEGIN");
    other.rows("SELECT v FROM t");
    assert_eq!(counter(on_n2, "open_connections"), 2);
    assert_eq!(counter(on_n2, "open_transactions"), 1);

    other.rows("ROLLBACK");
    assert_eq!(counter(on_n2, "open_transactions"), 0);
    drop(other);
    wait_for(on_n2, "open_connections", |count| count == 1);
}

/// A write of many rows stays in each queue long enough to be seen.
fn check_queues(cluster: &Cluster, on_n3: &mut Session) {
    on_n3.rows("CREATE TABLE wide (id INT AUTO_INCREMENT PRIMARY KEY, v INT)");
    on_n3.rows(&format!("INSERT INTO wide (v) VALUES {}", ["(0)"].repeat(5000).join(",")));

    for (node, name) in [(3, "local_send_queue"), (1, "local_recv_queue")] {
        let mut watcher = Session::open(cluster, node);
        wait::until(name, SOON, || {
            std::thread::scope(|scope| {
                let writer = scope.spawn(|| on_n3.rows("UPDATE wide SET v = v + 1"));
                while !writer.is_finished() {
                    if counter(&mut watcher, name) > 0 {
                        return Ok(());
                    }
                }
                Err("it was never above 0".to_owned())
            })
        });
    }
}

#[test]
#[ignore = "nightly"]
fn each_row_moves_with_the_events_that_it_counts() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("status-rows");
    let mut on = [1, 2, 3].map(|node| Session::open(&cluster, node));
    on[0].rows("CREATE TABLE t (id INT PRIMARY KEY, v INT)");
    on[0].rows("INSERT INTO t VALUES (1, 0), (2, 0)");

    for (index, session) in on.iter_mut().enumerate() {
        check_defaults(session, index);
    }
    check_writes(&mut on);
    check_conflicts(&mut on);
    check_who_counts_a_conflict(&mut on);
    check_connections(&cluster, &mut on[1]);
    check_queues(&cluster, &mut on[2]);

    cluster.whole();
    let mut hashes = || on.each_mut().map(|it| (status(it, "last_committed"), status(it, "state_hash")));
    wait::until("the nodes show one hash", SOON, || match hashes() {
        [a, b, c] if a == b && b == c => Ok(()),
        different => Err(format!("{different:?}")),
    });
    cluster.down();
}
