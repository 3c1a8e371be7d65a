//! Tests of faults: a minority refuses, a majority serves, no read is stale, and a bad entry is reported.

use plait_tests::cluster::Cluster;
use plait_tests::sql::{Answer, Session};
use plait_tests::{need, wait};
use std::time::Duration;

pub(crate) fn is_frozen(process: &plait_tests::cluster::Process) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.pid)).unwrap_or_default();
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with('T'))
}

const SOON: Duration = Duration::from_secs(60);

/// Repeats a statement until it succeeds. Until then, only errors that allow a retry are accepted.
fn eventually(session: &mut Session, statement: &str) -> Vec<String> {
    wait::until(statement, SOON, || match session.run(statement) {
        Answer::Rows(rows) => Ok(rows),
        Answer::Error(code, text) if [1047, 1205, 1213].contains(&code) => Err(text),
        other => panic!("{statement}: {other:?}"),
    })
}

#[test]
fn a_node_alone_neither_writes_nor_reads() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("alone");
    let mut on_n1 = Session::open(&cluster, 1);
    on_n1.rows("CREATE TABLE t (id INT PRIMARY KEY, v INT)");
    on_n1.rows("INSERT INTO t VALUES (1, 10)");
    cluster.plait(&["cut", "n1|n2,n3"]).ok();

    // Once n1 is cut off, it acknowledges no writes. After its lease expires, it also answers no reads.
    let mut on_n2 = Session::open(&cluster, 2);
    eventually(&mut on_n2, "UPDATE t SET v = 11 WHERE id = 1");
    match on_n1.run("SELECT v FROM t WHERE id = 1") {
        Answer::Rows(rows) => panic!("a stale read: {rows:?} after another node wrote 11"),
        Answer::Error(code, text) => assert_eq!(code, 1047, "{text}"),
        Answer::Gone(text) => panic!("a read needs no hang-up: {text}"),
    }
    let mut other = Session::open(&cluster, 1);
    let write = other.run("UPDATE t SET v = 99 WHERE id = 1");
    assert!(!write.is_ok(), "a write was acknowledged by a node alone: {write:?}");

    cluster.plait(&["heal"]).ok();
    cluster.whole();
    let mut on_n1 = Session::open(&cluster, 1);
    assert_eq!(eventually(&mut on_n1, "SELECT v FROM t WHERE id = 1"), ["11"]);
    cluster.down();
}

#[test]
fn status_does_not_call_an_election_an_outage() {
    let cluster = Cluster::up("electing");
    let leader = wait::until("a leader", SOON, || {
        cluster.status()["leader"].as_str().map(str::to_owned).ok_or("none".to_owned())
    });
    cluster.plait(&["kill", &leader]).ok();
    wait::until("another leader", SOON, || {
        let status = cluster.status();
        assert_eq!(status["available"], true, "{status}");
        status["leader"].as_str().map(drop).ok_or(status.to_string())
    });
    cluster.down();
}

#[test]
fn two_of_three_go_on_and_the_third_catches_up() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("two");
    let mut session = Session::open(&cluster, 1);
    session.rows("CREATE TABLE t (id INT PRIMARY KEY, v VARCHAR(200))");
    cluster.plait(&["kill", "n3"]).ok();
    for id in 0..200 {
        eventually(&mut session, &format!("INSERT INTO t VALUES ({id}, REPEAT('x', 150))"));
    }
    cluster.plait(&["start", "n3"]).ok();
    cluster.note();
    cluster.whole();
    let mut on_n3 = Session::open(&cluster, 3);
    assert_eq!(eventually(&mut on_n3, "SELECT COUNT(*) FROM t"), ["200"]);
    cluster.down();
}

/// Writes wait for every node that has a lease. So while writes continue, a node that always lags gets no
/// lease.
#[test]
fn a_slow_node_is_not_waited_for() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("slow");
    let leader = cluster.leader();
    let (slow, quick) = if leader == 3 { (1, 2) } else { (3, 3 - leader) };
    let mut session = Session::open(&cluster, leader);
    session.rows("CREATE TABLE t (id INT PRIMARY KEY, n INT)");
    session.rows("INSERT INTO t VALUES (1, 0)");
    let delayed = |peer| cluster.plait(&["slow", &format!("n{slow}-n{peer}"), "--delay", "120ms"]).ok();
    delayed(leader);
    delayed(quick);
    let serves = |node: u8| cluster.status()["nodes"][usize::from(node) - 1]["serves"] == true;
    wait::until("the slow node has no lease", SOON, || {
        eventually(&mut session, "UPDATE t SET n = n + 1 WHERE id = 1");
        if serves(slow) { Err("it has one".to_owned()) } else { Ok(()) }
    });
    assert!(serves(leader) && serves(quick));
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    let n = session.rows("SELECT n FROM t");
    assert_eq!(Session::open(&cluster, slow).rows("SELECT n FROM t"), n);
    cluster.down();
}

/// After a write was confirmed on one node, the next read on any other node sees it.
#[test]
fn no_read_is_stale() {
    if need::program("mariadb") {
        let cluster = Cluster::up("stale");
        none_is_stale(&cluster);
        cluster.down();
    }
}

/// No read is stale with `read = index`, where no node has a lease. An isolated node answers no reads.
#[test]
fn no_read_by_the_read_index_is_stale() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("index");
    cluster.set("read", "index");
    cluster.start();
    none_is_stale(&cluster);
    let mut on_n1 = Session::open(&cluster, 1);
    on_n1.rows("DROP TABLE t");
    cluster.plait(&["cut", "n1|n2,n3"]).ok();
    assert_eq!(on_n1.run("SELECT 1 FROM plait_ready").error(), Some(1047));
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    cluster.down();
}

fn none_is_stale(cluster: &Cluster) {
    let mut sessions = [1, 2, 3].map(|node| Session::open(cluster, node));
    sessions[0].rows("CREATE TABLE t (id INT PRIMARY KEY, v INT)");
    sessions[0].rows("INSERT INTO t VALUES (1, 0)");
    for round in 1..=150 {
        let (writer, reader) = (round % 3, (round / 3 + round + 1) % 3);
        sessions[writer].rows(&format!("UPDATE t SET v = {round} WHERE id = 1"));
        let seen = sessions[reader].rows("SELECT v FROM t WHERE id = 1");
        assert_eq!(seen, [round.to_string()], "written on n{}, read on n{}", writer + 1, reader + 1);
    }
}

/// Simulates a bug in the state machine: one log entry crashes the process that applies it. Each node tries
/// the entry twice. After that the node stays up, serves nothing and reports the entry. A build that can
/// apply the entry continues from there.
#[test]
fn an_entry_that_no_node_can_apply_is_named_and_nothing_is_lost() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("bad-entry");
    cluster.plant("LargeOperationPanics");
    cluster.start();
    let log = std::fs::read_to_string(cluster.dir().join("logs/n1.log")).unwrap_or_default();
    if !need::met(
        "zoo",
        log.contains("PLAIT_ZOO=LargeOperationPanics"),
        "is not built into plait-node (feature zoo)",
    ) {
        return;
    }
    let mut session = Session::open(&cluster, 2);
    session.rows("CREATE TABLE t (id INT PRIMARY KEY, v TEXT)");
    let acknowledged = 5;
    for id in 1..=acknowledged {
        session.rows(&format!("INSERT INTO t VALUES ({id}, 'small')"));
    }
    let answer = session.run("INSERT INTO t VALUES (0, REPEAT('large', 2000))");
    assert!(!answer.is_ok(), "the entry has not ended n2");

    // Restarts each node until it stays up. The last node may never learn that the entry is committed, because
    // the other two no longer take part.
    let names_it = |node: &serde_json::Value| {
        let why = node["account"]["unready_because"].as_str().unwrap_or_default();
        why.contains("ended its process twice")
    };
    let naming: Vec<u8> = wait::until("two nodes name the entry", SOON, || {
        let status = cluster.status();
        let nodes = status["nodes"].as_array().expect("three nodes");
        for node in nodes.iter().filter(|node| node["process"] == "crashed") {
            cluster.plait(&["start", node["node"].as_str().expect("its name"), "--no-wait"]).ok();
        }
        let naming: Vec<u8> = (1..=3).filter(|n| names_it(&nodes[usize::from(*n) - 1])).collect();
        if naming.len() >= 2 { Ok(naming) } else { Err(status.to_string()) }
    });
    cluster.note();
    for node in naming {
        let ends =
            std::fs::read_to_string(cluster.dir().join(format!("n{node}/ended-by"))).expect("its notes");
        assert_eq!(ends.lines().count(), 2, "{ends}");
        let answer = Session::open(&cluster, node).run("SELECT COUNT(*) FROM t");
        assert_eq!(answer.error(), Some(1047), "{answer:?}");
    }

    // From here on, the nodes have a build that can apply the entry.
    cluster.down();
    cluster.heal_build();
    cluster.start();
    cluster.whole();
    let mut session = Session::open(&cluster, 3);
    let there: usize = session.rows("SELECT COUNT(*) FROM t")[0].parse().expect("a number");
    assert_eq!(there, acknowledged + 1, "the large row was committed too");
    cluster.down();
}

/// When a node dies, its named locks are released. Its transactions that held such a lock can no longer
/// commit.
#[test]
fn locks_end_at_the_proof_of_a_death() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("dead-locks");
    cluster.set("limits.lock_timeout", "3600s");
    let is_mounted = cluster.start()["files"].is_string();
    let has_files = plait_system::IS_LINUX && need::met("fuse", is_mounted, "can't be used here");
    let lock_file = |node: u8| {
        let path = cluster.dir().join(format!("files/n{node}/var/lock"));
        let file =
            std::fs::File::options().create(true).append(true).open(path).map_err(|e| e.to_string())?;
        file.try_lock().map(|()| file).map_err(|e| e.to_string())
    };
    // The leader dies, so the proof reaches the next one before its election.
    let (dying, limit) = (cluster.leader(), Duration::from_secs(60));
    let other = dying % 3 + 1;
    let mut holder = Session::open(&cluster, dying);
    assert_eq!(holder.rows("SELECT GET_LOCK('job', 0)"), ["1"]);
    let _held = has_files.then(|| lock_file(dying).expect("it is free"));
    assert!(!has_files || lock_file(other).is_err());
    cluster.plait(&["kill", &format!("n{dying}")]).ok();
    wait::until("the named lock is free", limit, || {
        let ran = cluster.plait(&["sql", &format!("n{other}"), "-e", "SELECT GET_LOCK('job', 0) + 40 AS n"]);
        if ran.out.contains("41") { Ok(()) } else { Err(ran.to_string()) }
    });
    if has_files {
        wait::until("the file's lock is free", limit, || lock_file(other));
    }
}

#[test]
fn the_named_lock_of_a_killed_node_is_given_away() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("locks");
    let mut holder = Session::open(&cluster, 1);
    let mut other = Session::open(&cluster, 2);
    assert_eq!(holder.rows("SELECT GET_LOCK('job', 0)"), ["1"]);
    assert_eq!(other.rows("SELECT GET_LOCK('job', 0)"), ["0"]);
    cluster.plait(&["kill", "n1"]).ok();
    assert_eq!(other.rows("SELECT GET_LOCK('job', 100)"), ["1"]);
    cluster.plait(&["start", "n1"]).ok();
    let mut back = Session::open(&cluster, 1);
    assert_eq!(back.rows("SELECT GET_LOCK('job', 0)"), ["0"]);
    // Locks taken before a node restarted are released, no matter which node is the leader.
    assert_eq!(back.rows("SELECT GET_LOCK('mine', 0)"), ["1"]);
    cluster.plait(&["kill", "n1"]).ok();
    cluster.plait(&["start", "n1"]).ok();
    let mut again = Session::open(&cluster, 1);
    assert_eq!(again.rows("SELECT GET_LOCK('mine', 100)"), ["1"]);
    cluster.note();
    cluster.whole();
    cluster.down();
}
