//! Tests that acknowledged writes are never lost when any node is killed, is cut off or loses power.
//!
//! `plait load` records the outcome of each transaction: *yes*, *no* or *unknown*. At the end it looks for
//! each transaction on every node.

use plait_tests::cluster::{Cluster, run};
use plait_tests::load::Load;
use plait_tests::raw::Raw;
use plait_tests::{need, wait};
use serde_json::Value;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const LOAD_MAX: Duration = Duration::from_secs(180);

/// Number of confirmed transactions that show that the cluster serves.
const ENOUGH: u64 = 100;

#[test]
fn a_bank_survives_a_kill_of_each_node_in_turn() {
    let cluster = Cluster::up("kill");
    let load = Load::begin(&cluster, "bank");
    for node in ["n1", "n2", "n3"] {
        cluster.plait(&["kill", node]).ok();
        load.confirms(ENOUGH);
        cluster.plait(&["start", node]).ok();
        cluster.note();
        load.confirms(ENOUGH);
    }
    let verdict = load.valid();
    assert_eq!(verdict["chains_equal"], true);
    cluster.whole();
    cluster.down();
}

#[test]
fn a_bank_survives_a_cut_and_a_pause() {
    let cluster = Cluster::up("cut");
    let load = Load::begin(&cluster, "bank");
    cluster.plait(&["cut", "n1|n2,n3"]).ok();
    load.confirms(ENOUGH);
    cluster.plait(&["heal"]).ok();
    cluster.plait(&["wait", "--for", "ready"]).ok();
    cluster.plait(&["cut", "n2>n3"]).ok();
    load.confirms(ENOUGH);
    cluster.plait(&["heal"]).ok();
    cluster.plait(&["wait", "--for", "ready"]).ok();
    let leader = format!("n{}", cluster.leader());
    cluster.plait(&["pause", &leader]).ok();
    load.confirms(ENOUGH);
    cluster.plait(&["resume", &leader]).ok();
    load.valid();
    cluster.whole();
    cluster.down();
}

/// Simulates a closed laptop: all three nodes are frozen for a while, and their leases expire.
#[test]
fn a_bank_survives_that_all_three_stand_still() {
    let cluster = Cluster::up("still");
    let load = Load::begin(&cluster, "bank");
    cluster.plait(&["pause", "n1", "n2", "n3"]).ok();
    wait::hold_fault(Duration::from_secs(10));
    cluster.plait(&["resume", "n1", "n2", "n3"]).ok();
    load.confirms(ENOUGH);
    let verdict = load.valid();
    assert_eq!(verdict["chains_equal"], true);
    cluster.whole();
    cluster.down();
}

/// Leases and elections do not use the wall clock. `NOW()` returns the wall-clock time of the node that runs
/// the statement.
#[test]
fn a_bank_survives_wall_clocks_that_are_an_hour_off() {
    let cluster = Cluster::up("clock");
    let term = |cluster: &Cluster| cluster.status()["nodes"][0]["account"]["term"].as_u64();
    let before = term(&cluster);
    let load = Load::begin(&cluster, "bank");
    let mut on_n2 = Raw::open(&cluster, 2);
    on_n2.ok("CREATE TABLE t (id INT PRIMARY KEY, at DATETIME NOT NULL)");
    on_n2.ok("INSERT INTO t VALUES (1, NOW())");
    cluster.plait(&["clock", "n2", "+1h"]).ok();
    load.confirms(ENOUGH);
    cluster.plait(&["clock", "n1,n3", "-1h"]).ok();
    on_n2.ok("INSERT INTO t VALUES (2, NOW())");
    load.confirms(ENOUGH);
    let mut on_n3 = Raw::open(&cluster, 3);
    let minutes = "SELECT TIMESTAMPDIFF(MINUTE, a.at, b.at) >= 60, b.at > NOW() FROM t a JOIN t b ON a.id = 1 AND b.id = 2";
    assert_eq!(on_n3.rows(minutes), ["1\t1"], "a date is what its node held for right, everywhere");
    cluster.plait(&["heal"]).ok();
    let verdict = load.valid();
    assert_eq!(verdict["chains_equal"], true);
    assert_eq!(term(&cluster), before, "nobody was elected for it");
    cluster.whole();
    cluster.down();
}

#[test]
fn a_bank_survives_slow_and_lossy_links() {
    let cluster = Cluster::up("links");
    let load = Load::begin(&cluster, "bank");
    cluster.plait(&["slow", "n1-n2", "--delay", "30ms", "--jitter", "20ms"]).ok();
    cluster.plait(&["drop", "n1>n3", "--loss", "20%"]).ok();
    cluster.plait(&["drop", "n3>n2", "--loss", "20%"]).ok();
    let faults = cluster.status()["faults"].as_array().map(Vec::len);
    assert_eq!(faults, Some(3));
    load.confirms(ENOUGH);
    cluster.plait(&["heal"]).ok();
    load.valid();
    cluster.whole();
    cluster.down();
}

/// After a SIGKILL of all three nodes, the cluster must restart without manual repair. This is only a weak
/// test of disk durability.
#[test]
fn all_three_are_killed_and_come_back() {
    let cluster = Cluster::up("all");
    for _ in 0..3 {
        let load = Load::begin(&cluster, "bank");
        for node in ["n1", "n2", "n3"] {
            cluster.plait(&["kill", node]).ok();
        }
        for node in ["n1", "n2", "n3"] {
            cluster.plait(&["start", node, "--no-wait"]).ok();
        }
        cluster.note();
        load.confirms(ENOUGH);
        load.valid();
        cluster.whole();
    }
    cluster.down();
}

/// Builds a sysbench command, to run ordinary writers alongside `plait load`.
fn sysbench(cluster: &Cluster, step: &str) -> Command {
    let ports = [1, 2, 3].map(|node| cluster.sql_port(node).to_string());
    let mut command = Command::new("sysbench");
    command.args([
        "oltp_write_only",
        "--mysql-host=127.0.0.1",
        "--mysql-user=plait",
        "--mysql-password=plait",
    ]);
    command.args(["--mysql-db=shop", "--tables=2", "--table-size=500", "--threads=8", "--time=60"]);
    command.args(&[format!("--mysql-port={}", ports.join(",")), step.to_owned()]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command
}

/// A child process that is killed on drop, even if the test fails.
struct Crowd(Child);

impl Crowd {
    fn of(command: &mut Command) -> Crowd {
        Crowd(command.spawn().expect("it was there a moment ago"))
    }
}

impl Drop for Crowd {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// All nodes lose power. Unsynced writes are lost, but all acknowledged writes survive.
#[test]
fn nothing_acknowledged_is_lost_with_the_power() {
    let cluster = Cluster::up("power");
    let crowded = need::program("sysbench");
    if crowded {
        let ran = run(&mut sysbench(&cluster, "prepare"), LOAD_MAX);
        assert_eq!(ran.code, Some(0), "{ran}");
    }
    for round in 0..need::rounds(5) {
        let load = Load::begin(&cluster, "bank");
        let crowd = crowded.then(|| Crowd::of(sysbench(&cluster, "run").arg("--mysql-ignore-errors=all")));
        // The power cut comes after another number of writes in each round.
        load.confirms(ENOUGH + 137 * round % 1500);
        cluster.plait(&["power-off", "site"]).ok();
        drop(crowd);
        cluster.start();
        load.confirms(ENOUGH);
        load.valid();
        cluster.whole();
    }
    cluster.down();
}

/// Shows that `nothing_acknowledged_is_lost_with_the_power` can fail. If syncs do nothing, a power cut is
/// noticed within three rounds: as an invalid verdict, as a damaged log, or as a cluster that does not start.
#[test]
fn a_sync_that_does_nothing_is_seen() {
    // The first start has a working sync, so that the initial files are durable. Only later syncs do nothing.
    let mut cluster = Cluster::up("nosync");
    cluster.down();
    cluster.plant("NoSync");
    cluster.start();
    let log = std::fs::read_to_string(cluster.dir().join("logs/n1.log")).unwrap_or_default();
    if !need::met("zoo", log.contains("PLAIT_ZOO=NoSync"), "is not built into plait-node (feature zoo)") {
        return;
    }
    for round in 0..3 {
        let load = Load::begin(&cluster, "bank");
        cluster.plait(&["power-off", "site"]).ok();
        let base = cluster.base.to_string();
        let up = cluster.plait(&["up", "--timeout", "20s", "--port-base", &base]);
        if up.code != Some(0) {
            return println!("seen in round {round}: the cluster doesn't come up");
        }
        let ran = load.end();
        if ran.json()["verdict"] == "invalid" {
            return println!("seen in round {round}: {}", ran.json()["violations"]);
        }
        cluster.note();
    }
    panic!("three losses of power with a sync that does nothing, and nothing was missed");
}

#[test]
fn a_wiped_node_joins_as_its_next_incarnation() {
    let cluster = Cluster::up("wiped");
    Load::begin(&cluster, "counter").valid();
    cluster.plait(&["stop", "n3"]).ok();
    std::fs::remove_dir_all(cluster.dir().join("n3")).expect("the node's directory");
    cluster.plait(&["start", "n3"]).ok();
    cluster.note();
    cluster.whole();
    let status = cluster.status();
    let member = status["nodes"][2]["account"]["member"].as_str().map(str::to_owned);
    assert_eq!(member.as_deref(), Some("n3.2"), "{status}");
    Load::begin(&cluster, "bank").valid();
    cluster.down();
}

/// A running node's directory is deleted. The node exits at once, restarts empty, and gets all data from the
/// other nodes.
#[test]
fn a_directory_deleted_under_its_node_costs_nothing() {
    let cluster = Cluster::up("deleted");
    let load = Load::begin(&cluster, "bank");
    remove_in_use(&cluster.dir().join("n2"));
    wait::until("n2 joins anew", Duration::from_secs(30), || {
        let node = cluster.status()["nodes"][1].clone();
        if node["account"]["member"] == "n2.2" { Ok(()) } else { Err(node.to_string()) }
    });
    cluster.note();
    let node = cluster.status()["nodes"][1].clone();
    assert!(node["why"].as_str().is_some_and(|why| why.contains("was deleted")), "{node}");
    cluster.plait(&["wait", "--for", "ready"]).ok();
    load.confirms(ENOUGH);
    let verdict = load.valid();
    assert_eq!(verdict["chains_equal"], true);
    cluster.whole();
    cluster.down();
}

/// After all three directories are deleted, no write is acknowledged, and no new cluster is created automatically.
#[test]
fn a_cluster_without_files_acknowledges_nothing() {
    let cluster = Cluster::up("all-deleted");
    cluster.note();
    for node in ["n1", "n2", "n3"] {
        remove_in_use(&cluster.dir().join(node));
    }
    wait::until("no node serves", Duration::from_secs(60), || {
        let status = cluster.status();
        if status["available"] == false { Ok(()) } else { Err(status["sentence"].to_string()) }
    });
    let lost = |node: &Value| node["why"].as_str().is_some_and(|why| why.contains("have lost their data"));
    wait::until("all three are left down", Duration::from_secs(30), || {
        let status = cluster.status();
        let nodes = status["nodes"].as_array().expect("three nodes");
        if nodes.iter().all(lost) { Ok(()) } else { Err(status.to_string()) }
    });
    cluster.plait(&["up"]).refused(7);
    cluster.plait(&["start", "n1"]).refused(7);
    cluster.down();
}

/// The data of two nodes is damaged, so `up` cannot start the cluster. `bootstrap` reports which node's data
/// is usable, and refuses the damaged data.
#[test]
fn bootstrap_tells_sound_copies_from_damaged_ones() {
    let cluster = Cluster::up("two-damaged");
    Load::begin(&cluster, "counter").valid();
    cluster.down();
    cluster.plait(&["bootstrap"]).refused(6);
    for node in ["n1", "n3"] {
        let log = cluster.dir().join(node).join("wal-00000001");
        let mut bytes = std::fs::read(&log).expect("the first segment of the log");
        bytes[700] ^= 0x10;
        std::fs::write(&log, bytes).expect("written");
    }
    let ran = cluster.plait(&["bootstrap"]).refused(7);
    for said in ["n1 can't be used", "n2 is sound", "n3 can't be used", "--node n2 --i-accept-data-loss"] {
        assert!(ran.err.contains(said), "{said}: {ran}");
    }
    cluster.plait(&["bootstrap", "--node", "n1", "--i-accept-data-loss"]).refused(6);
    cluster.plait(&["bootstrap", "--node", "n2", "--i-accept-data-loss"]).ok();
    cluster.note();
    cluster.whole();
    Load::begin(&cluster, "bank").valid();
    cluster.down();
}

#[test]
fn two_of_three_wiped_is_refused() {
    let cluster = Cluster::up("two-wiped");
    Load::begin(&cluster, "counter").valid();
    cluster.down();
    for node in ["n2", "n3"] {
        std::fs::remove_dir_all(cluster.dir().join(node)).expect("the node's directory");
    }
    let files = |node: &str| std::fs::read_dir(cluster.dir().join(node)).map(|d| d.count()).unwrap_or(0);
    let before = files("n1");
    let ran = cluster.plait(&["up"]).refused(7);
    assert!(ran.err.contains("bootstrap"), "the way out is named: {ran}");
    assert_eq!(files("n1"), before, "what is left is as it was");
    cluster.nothing_runs();
}

/// Removes the directory of a running node, which may create files in it meanwhile.
fn remove_in_use(dir: &std::path::Path) {
    while let Err(error) = std::fs::remove_dir_all(dir) {
        assert_eq!(error.kind(), std::io::ErrorKind::DirectoryNotEmpty, "{}", dir.display());
    }
}
