//! Rotations of a cluster under load: they lose nothing, stop at a second failure, and continue after a kill.

use plait_tests::cluster::Cluster;
use plait_tests::sql::Session;
use plait_tests::wait;
use serde_json::json;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(180);

fn connections_max(cluster: &Cluster) -> [String; 3] {
    [1, 2, 3].map(|node| Session::open(cluster, node).rows("SELECT @@max_connections").remove(0))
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
    assert_eq!(Session::open(&cluster, first).rows("SELECT @@max_connections"), ["800"]);
    assert!(cluster.plait(&["status"]).out.contains("1 of 3 nodes have had their turn"));
    cluster.plait(&["start", &format!("n{second}")]).ok();

    // New options give every node another turn.
    let (old, rotation) =
        (cluster.note(), cluster.begin(&["rotate", "--set", "host.sql_connections_max=777"]));
    wait::until("a node has left", WAIT_MAX, || {
        old.iter().any(|process| !process.alive()).then_some(()).ok_or_else(|| "all run".to_owned())
    });
    rotation.process().expect("it has two more nodes to do").signal(libc::SIGKILL);
    rotation.end(WAIT_MAX);
    let finished = cluster.plait(&["rotate", "--json"]).ok().json();
    assert_eq!((&finished["finished"], &finished["workers"]), (&json!(true), &json!(8)));
    assert_eq!(connections_max(&cluster), ["777"; 3]);
    assert!(!cluster.plait(&["status"]).ok().out.contains("rotation"));

    load.process().expect("the load runs").signal(libc::SIGINT);
    let verdict = load.end(WAIT_MAX).json();
    assert!(verdict["verdict"] == "valid" && verdict["yes"].as_u64() > Some(0), "{verdict}");
    cluster.plait(&["down"]).ok();
    cluster.start();
    assert_eq!(connections_max(&cluster), ["777"; 3]);
    cluster.down();
}
