//! Rotations of a cluster under load: they lose nothing, stop at a second failure, and continue after a kill.

use plait_tests::cluster::{Cluster, binary};
use plait_tests::raw::Raw;
use plait_tests::{need, wait};
use serde_json::json;
use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(180);

fn connections_max(cluster: &Cluster) -> [String; 3] {
    [1, 2, 3].map(|node| Raw::open(cluster, node).rows("SELECT @@max_connections").remove(0))
}

#[test]
fn a_rotation_stops_at_a_second_failure_continues_after_a_kill_and_loses_nothing() {
    let cluster = Cluster::up("rotate");
    let file = || std::fs::read_to_string(cluster.dir().join("cluster.toml")).expect("cluster.toml");
    let (before, pids) = (file(), cluster.note());
    for wrong in ["limits.lease=1s", "host.sql_connections_max=many", "host.nothing=1", "log"] {
        cluster.plait(&["rotate", "--set", wrong]).refused(2);
    }
    assert!(file() == before && pids.iter().all(|process| process.alive()));

    let load = cluster.begin(&["load", "bank", "--for", "10m", "--rate", "50", "--json"]);
    wait::until("the load has begun", WAIT_MAX, || {
        let ran = cluster.plait(&["sql", "-e", "SELECT 1 FROM chaos_transfers LIMIT 1", "--json"]);
        if ran.json()["results"][0]["rows"][0].is_array() { Ok(()) } else { Err(ran.out) }
    });
    let paused = cluster.plait(&["rotate", "--plan", "pro24", "--step", "--json"]).ok().json();
    assert_eq!((&paused["finished"], &paused["done"]), (&json!(false), &json!([])));
    let first: u8 = paused["out"].as_str().expect("a node")[1..].parse().expect("its number");
    let second = first % 3 + 1;
    cluster.plait(&["kill", &format!("n{second}")]).ok();
    let stopped = cluster.plait(&["rotate"]).refused(6);
    assert!(stopped.err.contains(&format!("n{second} is killed")), "{stopped}");
    assert_eq!(Raw::open(&cluster, first).rows("SELECT @@max_connections"), ["800"]);
    let node = cluster.process(first).expect("it runs");
    let cores = std::thread::available_parallelism().expect("a number").get().div_ceil(5);
    let status = std::fs::read_to_string(format!("/proc/{}/status", node.pid)).expect("its status");
    let mask = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed:")).expect("its processors");
    assert_eq!(
        mask.chars().filter_map(|digit| digit.to_digit(16)).map(u32::count_ones).sum::<u32>(),
        cores as u32
    );
    assert!(cluster.plait(&["status"]).out.contains("1 of 3 nodes have had their turn"));
    cluster.plait(&["start", &format!("n{second}")]).ok();

    // New options give every node another turn.
    let (old, rotation) =
        (cluster.note(), cluster.begin(&["rotate", "--set", "host.sql_connections_max=777"]));
    wait::until("a node has left", WAIT_MAX, || {
        old.iter().any(|process| !process.alive()).then_some(()).ok_or_else(|| "all run".to_owned())
    });
    rotation.process().expect("it has two more nodes to do").signal(libc::SIGKILL);
    let _killed = rotation.end(WAIT_MAX);
    let finished = cluster.plait(&["rotate", "--json"]).ok().json();
    assert_eq!((&finished["finished"], &finished["workers"]), (&json!(true), &json!(8)));
    assert_eq!(connections_max(&cluster), ["777"; 3]);
    assert!(!cluster.plait(&["status"]).ok().out.contains("rolling restart"));

    wait::until("the load has done enough for a verdict", WAIT_MAX, || {
        let count = Raw::open(&cluster, 1).rows("SELECT COUNT(*) > 150 FROM chaos_transfers");
        if count == ["1"] { Ok(()) } else { Err("too few transfers".to_owned()) }
    });
    load.process().expect("the load runs").signal(libc::SIGINT);
    let verdict = load.end(WAIT_MAX).json();
    assert!(verdict["verdict"] == "valid" && verdict["yes"].as_u64() > Some(0), "{verdict}");
    cluster.plait(&["down"]).ok();
    cluster.start();
    assert_eq!(connections_max(&cluster), ["777"; 3]);
    an_upgrade_rolls_and_the_old_release_is_then_refused(&cluster);
    cluster.down();
}

/// The agreed protocol and rules, as each node has them.
fn versions(cluster: &Cluster) -> Vec<(Option<u64>, Option<u64>)> {
    let status = cluster.plait(&["status", "--json"]).json();
    let nodes = status["nodes"].as_array().expect("a list").iter().map(|node| &node["account"]);
    nodes.map(|node| (node["protocol"].as_u64(), node["rules"].as_u64())).collect()
}

fn an_upgrade_rolls_and_the_old_release_is_then_refused(cluster: &Cluster) {
    let (old, directory) = (binary("plait-node"), cluster.dir().join("next release"));
    let (new, old) = (directory.join("plait-node"), old.to_str().expect("a text"));
    let rotate = |program: &str| cluster.plait(&["rotate", "--program", program]);
    let next = directory.to_str().expect("a text");
    std::fs::create_dir(&directory).expect("a directory");
    rotate(next).refused(2);
    rotate("/bin/true").refused(2);
    std::fs::write(&new, format!("#!/bin/sh\nPLAIT_NEXT_RELEASE=1 exec '{old}' \"$@\"\n")).expect("a script");
    std::fs::set_permissions(&new, PermissionsExt::from_mode(0o700)).expect("it is ours");
    let newest = |program: &std::ffi::OsStr| {
        let known =
            plait_tests::cluster::run(std::process::Command::new(program).arg("versions"), WAIT_MAX).json();
        (known["protocol"][1].as_u64(), known["rules"][1].as_u64())
    };
    let (before, after) = (newest(old.as_ref()), newest(new.as_ref()));
    if !need::met("zoo", after != before, "is not built into plait-node (feature zoo)") {
        return;
    }
    let create = |node: &str, table: &str| {
        cluster.plait(&["sql", node, "-e", &format!("CREATE TABLE {table} (id INT PRIMARY KEY)")]).ok()
    };
    for step in 0..3 {
        let paused = cluster.plait(&["rotate", "--program", next, "--step", "--json"]).ok().json();
        create(if paused["out"] == "n1" { "n2" } else { "n1" }, &format!("mixed{step}"));
        assert_eq!(versions(cluster).iter().flat_map(|versions| versions.0).max(), before.0);
    }
    cluster.plait(&["rotate"]).ok();
    wait::until("all have agreed", WAIT_MAX, || {
        let found = versions(cluster);
        if found == [after; 3] { Ok(()) } else { Err(format!("{found:?}")) }
    });
    create("n1", "upgraded");
    cluster.plait(&["kill", "n2"]).ok();
    cluster.plait(&["start", "n2"]).ok();
    assert_eq!(Raw::open(cluster, 2).rows("SELECT COUNT(*) FROM mixed0, mixed2, upgraded"), ["0"]);
    let uses = format!("the cluster uses protocol {}", after.0.expect("a number"));
    assert!(rotate(old).refused(6).err.contains(&uses));
    cluster.plait(&["down"]).ok();
    let refused = cluster.plait(&["up"]);
    assert!(refused.code != Some(0) && refused.err.contains("start the newer release"), "{refused}");
}
