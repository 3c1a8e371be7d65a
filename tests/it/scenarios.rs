//! The two- and three-node scenarios of Galera's test suites, with stricter checks (see docs/internals/galera.md).
//! Those that are only scripts are in `tests/scenarios/galera`. The tests here need more, such as a node's files or other limits.

mod status;

use plait_tests::cluster::{Cluster, run};
use plait_tests::load::Load;
use plait_tests::sql::{Answer, Session};
use plait_tests::tree::root;
use plait_tests::{need, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::time::Duration;

const SOON: Duration = Duration::from_secs(60);
const NODES: [&str; 3] = ["n1", "n2", "n3"];
const WITH_FAULTS_OR_SETTINGS: [&str; 4] =
    ["compat-off.plait", "compat-on.plait", "quorum.plait", "restarts.plait"];

/// Repeats a statement until it succeeds. Until then, only errors that allow a retry are accepted.
fn eventually(session: &mut Session, statement: &str) -> Vec<String> {
    wait::until(statement, SOON, || match session.run(statement) {
        Answer::Rows(rows) => Ok(rows),
        Answer::Error(code, text) if [1047, 1205, 1213].contains(&code) => Err(text),
        other => panic!("{statement}: {other:?}"),
    })
}

/// Checks that all nodes serve, that their hash chains are equal, and that each returns these rows.
#[track_caller]
fn each_gives(cluster: &Cluster, statement: &str, expected: &[&str]) {
    cluster.note();
    cluster.whole();
    for node in [1, 2, 3] {
        assert_eq!(Session::open(cluster, node).rows(statement), expected, "n{node}: {statement}");
    }
}

/// A node's own report of its state.
fn account(cluster: &Cluster, node: u8) -> Value {
    cluster.status()["nodes"][usize::from(node) - 1]["account"].clone()
}

fn member(cluster: &Cluster, node: u8) -> String {
    account(cluster, node)["member"].as_str().expect("a node that runs is a member").to_owned()
}

/// Waits until n3, which has just been started, has come so far: 0 not at all, 1 it answers, 2 it knows the others, 3 it has
/// received something, 4 it serves.
fn n3_reaches(cluster: &Cluster, stage: u64) {
    let mut first_index = None;
    wait::until(&format!("n3 reaches stage {stage}"), SOON, || {
        let account = account(cluster, 3);
        let index = account["commit_index"].as_u64();
        first_index = first_index.or(index);

        let serves = account["state"] == "Synced";
        let has_reached = match stage {
            0 => true,
            1 => account.is_object(),
            2 => account.is_object() && account["state"] != "Initialized",
            3 => serves || index > first_index || account["snapshot_bytes"].as_u64() > Some(0),
            _ => serves,
        };
        if has_reached { Ok(()) } else { Err(account.to_string()) }
    });
}

/// Inserts `rows` rows of 1,000 bytes into `t (id INT PRIMARY KEY, v TEXT)`, starting at id `first`.
fn fill(session: &mut Session, first: u32, rows: u32) {
    for chunk in (first..first + rows).step_by(100) {
        let end = (chunk + 100).min(first + rows);
        let values: Vec<String> = (chunk..end).map(|id| format!("({id}, REPEAT('x', 1000))")).collect();
        eventually(session, &format!("INSERT INTO t VALUES {}", values.join(",")));
    }
}

fn table(cluster: &Cluster) -> Session {
    let mut session = Session::open(cluster, 1);
    session.rows("CREATE TABLE t (id INT PRIMARY KEY, v TEXT)");
    session
}

/// Stops a node and deletes its files.
fn wipe(cluster: &Cluster, node: u8) {
    let name = NODES[usize::from(node) - 1];
    cluster.plait(&["stop", name]).ok();
    std::fs::remove_dir_all(cluster.dir().join(name)).expect("the node's directory");
}

/// Runs the chosen files of `tests/scenarios/galera` on real nodes.
fn pass_live(is_chosen: impl Fn(&str) -> bool) {
    let folder = root().join("tests/scenarios/galera");
    let entries = std::fs::read_dir(&folder).expect("the folder of the scripts");
    let names = entries.map(|entry| entry.expect("a file").file_name().to_string_lossy().into_owned());

    let place = Cluster::new("galera");
    let mut command = place.command(&["test", "--live"]);
    command.args(names.filter(|name| name.ends_with(".plait") && is_chosen(name)));
    run(command.current_dir(folder).env("TMPDIR", &place.home), 10 * SOON).ok();
}

#[test]
fn the_scripts_with_faults_or_settings_pass_on_real_nodes() {
    pass_live(|name| WITH_FAULTS_OR_SETTINGS.contains(&name));
}

#[test]
#[ignore = "nightly"]
fn the_other_scripts_pass_on_real_nodes() {
    pass_live(|name| !WITH_FAULTS_OR_SETTINGS.contains(&name));
}

/// Scenario 8 (test_causal): each node reads a write as soon as it is acknowledged. A scenario has no loop across sessions.
#[test]
#[ignore = "nightly"]
fn a_write_is_read_at_once_on_every_node() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("causal");
    table(&cluster).rows("INSERT INTO t VALUES (1, 0)");

    let mut on = [1, 2, 3].map(|node| Session::open(&cluster, node));
    for round in 1..=150 {
        on[round % 3].rows(&format!("UPDATE t SET v = {round} WHERE id = 1"));
        for reader in &mut on {
            assert_eq!(reader.rows("SELECT v FROM t WHERE id = 1"), [round.to_string()]);
        }
    }
    each_gives(&cluster, "SELECT v FROM t", &["150"]);
    cluster.down();
}

/// Scenario 17 (galera_autoinc_sst): ids stay unique while a node receives a full copy of the data, and that
/// node never repeats an id.
#[test]
fn ids_are_distinct_while_a_node_is_seeded_anew() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("ids-anew");
    let mut on = [1, 2, 3].map(|node| Session::open(&cluster, node));
    on[0].rows("CREATE TABLE i (id BIGINT AUTO_INCREMENT PRIMARY KEY, node INT)");
    let mut given = BTreeSet::new();
    let mut insert = |session: &mut Session, node: u8| -> u64 {
        eventually(session, &format!("INSERT INTO i (node) VALUES ({node})"));
        let id: u64 = session.rows("SELECT LAST_INSERT_ID()")[0].parse().expect("a number");
        assert_eq!(id % 3, u64::from(node) % 3, "n{node} gave {id}");
        assert!(given.insert(id), "{id} was given twice");
        id
    };
    let before = (0..20).map(|_| insert(&mut on[2], 3)).max().expect("twenty ids");
    // Delete all rows, so that only the replicated id counter records which ids this node has assigned.
    on[0].rows("DELETE FROM i");
    wipe(&cluster, 3);
    let start = cluster.begin(&["start", "n3"]);
    let mut meanwhile = 0;
    while start.process().is_some() || meanwhile < 40 {
        insert(&mut on[0], 1);
        insert(&mut on[1], 2);
        meanwhile += 2;
    }
    start.end(SOON).ok();
    on[2] = Session::open(&cluster, 3);
    let after = insert(&mut on[2], 3);
    assert!(after > before, "n3 gave {after} after {before}");
    for node in [1, 2, 3] {
        insert(&mut on[usize::from(node) - 1], node);
    }
    let count = (meanwhile + 4).to_string();
    each_gives(&cluster, "SELECT COUNT(*), COUNT(DISTINCT id) FROM i", &[&format!("{count}\t{count}")]);
    assert_eq!(member(&cluster, 3), "n3.2");
    cluster.down();
}

/// Scenario 30 (galera_shutdown_nonprim): an isolated node shuts down cleanly, and the cluster starts again.
#[test]
fn a_node_alone_is_stopped_in_good_order() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("stop-alone");
    let mut session = table(&cluster);
    fill(&mut session, 0, 10);
    cluster.plait(&["kill", "n1"]).ok();
    cluster.plait(&["kill", "n2"]).ok();
    let mut alone = Session::open(&cluster, 3);
    wait::until("n3 knows that it is alone", SOON, || {
        let ready = alone.rows("SHOW STATUS LIKE 'wsrep_ready'");
        if ready == ["wsrep_ready\tOFF"] { Ok(()) } else { Err(format!("{ready:?}")) }
    });
    let process = cluster.process(3).expect("it runs");
    cluster.plait(&["stop", "n3"]).ok();
    assert!(!process.alive(), "it has ended");
    let node = cluster.status()["nodes"][2].clone();
    assert_eq!(node["process"], "stopped", "not crashed: {node}");
    for node in NODES {
        cluster.plait(&["start", node, "--no-wait"]).ok();
    }
    each_gives(&cluster, "SELECT COUNT(*) FROM t", &["10"]);
    cluster.down();
}

/// Scenario 31 (galera_ist_restart_joiner): a returning node is killed several times while it catches up. If
/// the log is short (galera_ist_gcache_rollover), the other nodes no longer have the missed entries, so the
/// node gets a snapshot.
#[test]
fn a_node_is_killed_while_it_catches_up() {
    if !need::program("mariadb") {
        return;
    }
    for (test, log_bytes) in [("catch-up", "64MiB"), ("rollover", "256KiB")] {
        let mut cluster = Cluster::new(test);
        cluster.set("limits.checkpoint_log_bytes", log_bytes);
        cluster.set("limits.log_bytes_max", log_bytes);
        cluster.set("limits.segment_bytes", "256KiB");
        cluster.start();
        let mut session = table(&cluster);
        cluster.plait(&["kill", "n3"]).ok();
        let missed = account(&cluster, 1)["commit_index"].as_u64().map(|index| index + 1);
        fill(&mut session, 0, 8_000);
        if log_bytes == "256KiB" {
            wait::until("what n3 needs next is in nobody's log", SOON, || {
                let first = [1, 2].map(|node| account(&cluster, node)["log_first_index"].as_u64());
                if first.iter().all(|first| *first > missed) { Ok(()) } else { Err(format!("{first:?}")) }
            });
        }
        for round in 0..5 {
            cluster.plait(&["start", "n3", "--no-wait"]).ok();
            cluster.note();
            n3_reaches(&cluster, round);
            cluster.plait(&["kill", "n3"]).ok();
            fill(&mut session, 8_000 + 100 * round as u32, 100);
        }
        cluster.plait(&["start", "n3"]).ok();
        each_gives(&cluster, "SELECT COUNT(*), COUNT(DISTINCT id) FROM t", &["8500\t8500"]);
        assert_eq!(member(&cluster, 3), "n3.1", "it is who it was");
        if log_bytes == "64MiB" {
            assert_eq!(account(&cluster, 3)["snapshots_received"], 0, "the tail of the log was enough");
        }
        cluster.down();
    }
}

/// While a node is paused, the other nodes make checkpoints but keep the log entries that the paused node
/// needs.
#[test]
fn a_node_that_was_paused_under_load_needs_no_snapshot() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("paused");
    cluster.set("limits.checkpoint_log_bytes", "256KiB");
    cluster.set("limits.segment_bytes", "256KiB");
    cluster.start();
    let mut session = table(&cluster);
    cluster.plait(&["pause", "n3"]).ok();
    fill(&mut session, 0, 8_000);
    wait::until("two checkpoints without n3", SOON, || {
        let made = account(&cluster, 1)["checkpoints"].as_u64();
        if made >= Some(2) { Ok(()) } else { Err(format!("{made:?}")) }
    });
    cluster.plait(&["resume", "n3"]).ok();
    each_gives(&cluster, "SELECT COUNT(*) FROM t", &["8000"]);
    assert_eq!(account(&cluster, 3)["snapshots_received"], 0, "the log was enough");
    cluster.down();
}

/// Scenario 32 (galera_gcache_recover): all nodes are killed at once. No node needs a full copy of the data
/// after the restart.
#[test]
fn all_killed_come_back_by_their_logs() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("recover");
    let mut session = table(&cluster);
    fill(&mut session, 0, 6_000);
    // Kill n2 first, so that it lags behind when the other nodes are killed.
    cluster.plait(&["kill", "n2"]).ok();
    fill(&mut session, 6_000, 500);
    cluster.plait(&["kill", "n1"]).ok();
    cluster.plait(&["kill", "n3"]).ok();
    for node in ["n2", "n1", "n3"] {
        cluster.plait(&["start", node, "--no-wait"]).ok();
    }
    each_gives(&cluster, "SELECT COUNT(*), COUNT(DISTINCT id) FROM t", &["6500\t6500"]);
    for node in [1, 2, 3] {
        assert_eq!(member(&cluster, node), format!("n{node}.1"));
        assert_eq!(account(&cluster, node)["snapshots_received"], 0, "n{node}");
    }
    cluster.down();
}

/// Scenario 33 (galera_sst): a node receives a full copy of the data under load. The node is killed during
/// the transfer, and then each possible sender is killed.
/// Scenario 34 (galera_join_with_cc): while a node joins, each of the other nodes leaves and returns.
#[test]
fn a_node_is_seeded_under_load_and_either_side_is_killed() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("seed");
    let mut session = table(&cluster);
    fill(&mut session, 0, 8_000);
    wipe(&cluster, 3);
    let load = Load::begin(&cluster, "bank");
    for round in 0..3 {
        cluster.plait(&["start", "n3", "--no-wait"]).ok();
        cluster.note();
        n3_reaches(&cluster, 1 + round);
        cluster.plait(&["kill", "n3"]).ok();
    }
    cluster.plait(&["start", "n3", "--no-wait"]).ok();
    // Either n1 or n2 may be sending the snapshot.
    for name in ["n1", "n2"] {
        cluster.plait(&["kill", name]).ok();
        cluster.plait(&["start", name, "--no-wait"]).ok();
        cluster.note();
    }
    load.confirms(100);
    load.valid();
    each_gives(&cluster, "SELECT COUNT(*), COUNT(DISTINCT id) FROM t", &["8000\t8000"]);
    let joined = member(&cluster, 3);
    assert!(joined.starts_with("n3.") && joined != "n3.1", "it joined anew: {joined}");
    cluster.down();
}

/// Scenario 35 (galera_split_brain): the majority is lost during a commit. The client gets neither success
/// nor error 1213 (deadlock). Afterwards the transaction is applied either completely or not at all.
#[test]
fn an_unknown_outcome_is_no_deadlock() {
    if !need::program("mariadb") {
        return;
    }
    let mut cluster = Cluster::new("unknown");
    cluster.set("limits.commit_timeout", "2s");
    cluster.start();
    let mut session = table(&cluster);
    session.rows("BEGIN");
    session.rows("INSERT INTO t VALUES (1, 'on its way')");
    cluster.plait(&["pause", "n2"]).ok();
    cluster.plait(&["pause", "n3"]).ok();
    let commit = session.run("COMMIT");
    assert!(matches!(commit.error(), Some(1180 | 1205 | 1047)), "{commit:?}");
    let later = Session::open(&cluster, 1).run("INSERT INTO t VALUES (2, 'too late')");
    assert!(matches!(later.error(), Some(1205 | 1047)), "{later:?}");
    cluster.plait(&["resume", "n2"]).ok();
    cluster.plait(&["resume", "n3"]).ok();
    cluster.whole();
    let there = Session::open(&cluster, 2).rows("SELECT id FROM t");
    assert!(there.is_empty() || (commit.error() == Some(1180) && there == ["1"]), "{commit:?}: {there:?}");
    let expected: Vec<&str> = there.iter().map(String::as_str).collect();
    each_gives(&cluster, "SELECT id FROM t", &expected);
    cluster.down();
}

/// Scenario 36 (galera_pc_bootstrap): two of three nodes are lost. The cluster continues from the third node,
/// but only if the operator accepts data loss.
#[test]
fn one_node_begins_anew() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("anew");
    let mut session = table(&cluster);
    fill(&mut session, 0, 50);
    cluster.whole();
    cluster.down();
    for node in ["n1", "n3"] {
        std::fs::remove_dir_all(cluster.dir().join(node)).expect("the node's directory");
    }
    cluster.plait(&["bootstrap", "--node", "n2"]).refused(7);
    cluster.plait(&["bootstrap", "--node", "n2", "--i-accept-data-loss"]).ok();
    cluster.start();
    each_gives(&cluster, "SELECT COUNT(*) FROM t", &["50"]);
    fill(&mut Session::open(&cluster, 1), 50, 10);
    each_gives(&cluster, "SELECT COUNT(*) FROM t", &["60"]);
    cluster.down();
}
