//! Tests that a cluster starts, stays up, and leaves nothing behind when it ends.

use plait_tests::cluster::{Cluster, Process};
use plait_tests::load::Load;
use plait_tests::{need, wait};
use serde_json::Value;
use std::io::{BufRead, BufReader};
use std::net::TcpListener;
use std::process::Stdio;
use std::time::Duration;

#[test]
fn up_gives_three_nodes_that_serve_and_down_leaves_nothing() {
    let cluster = Cluster::new("life");
    let card = cluster.start();
    assert_eq!(card["schema"], "plait.up/1");
    assert_eq!(card["port_base"], cluster.base);
    let status = cluster.status();
    assert_eq!((&status["available"], &status["chains_agree"]), (&true.into(), &true.into()), "{status}");
    assert_eq!(status["nodes"].as_array().map(Vec::len), Some(3));
    assert_eq!(cluster.note().len(), 4, "three nodes and the supervisor");

    // A second `up` changes nothing: the processes and the cluster are the same.
    let again = cluster.start();
    assert_eq!(
        (&again["already_up"], &again["pids"], &again["id"]),
        (&true.into(), &card["pids"], &card["id"])
    );

    cluster.down();
    let outside: Vec<_> =
        std::fs::read_dir(&cluster.home).expect("its home").flatten().map(|e| e.file_name()).collect();
    assert_eq!(outside, ["t"], "nothing outside the cluster's own directory");
    cluster.plait(&["down"]).ok();

    // After `down`, the next `up` uses the same data and the same ports.
    let third = cluster.start();
    assert_eq!((&third["id"], &third["port_base"]), (&card["id"], &card["port_base"]));
    cluster.plait(&["down", "--wipe"]).ok();
    cluster.nothing_runs();
    assert!(!cluster.dir().exists(), "--wipe removes the directory");
}

#[test]
fn a_node_is_ended_and_started_in_every_way() {
    let cluster = Cluster::up("ways");
    for (end, back) in [("kill", "start"), ("stop", "start"), ("pause", "resume")] {
        for node in ["n1", "n2", "n3"] {
            cluster.plait(&[end, node]).ok();
            cluster.plait(&[back, node]).ok();
            cluster.note();
            cluster.whole();
        }
    }
    cluster.down();
}

/// A leader that is being stopped transfers leadership before it exits, so writers find a new leader at once.
#[test]
fn a_leader_that_is_stopped_hands_over() {
    let cluster = Cluster::up("handover");
    for _ in 0..3 {
        let leader = cluster.leader();
        let name = format!("n{leader}");
        cluster.plait(&["stop", &name]).ok();
        let events = std::fs::read_to_string(cluster.dir().join(&name).join("events.ndjson"))
            .expect("a node writes its events down");
        let handed = events.lines().rev().find(|line| line.contains("handed_over"));
        assert!(handed.is_some_and(|line| line.contains("about to end")), "{name}: {events}");
        let deposed = events.lines().rev().find(|line| line.contains("stepped_down"));
        assert!(deposed.is_some(), "it stayed until somebody had taken over: {events}");
        cluster.plait(&["start", &name]).ok();
        cluster.note();
        cluster.whole();
    }
    cluster.down();
}

/// If the supervisor is killed, the nodes continue to serve, and the next command starts another supervisor.
#[test]
fn nodes_outlive_their_supervisor_and_get_another() {
    let cluster = Cluster::up("supervisor");
    let load = Load::begin(&cluster, "counter");
    cluster.plait(&["cut", "n1>n3"]).ok();
    cluster.plait(&["pause", "n2"]).ok();
    let before = cluster.status();
    cluster.supervisor().signal(libc::SIGKILL);
    let after = cluster.status();
    cluster.note();
    assert_ne!(before["supervisor_pid"], after["supervisor_pid"]);
    let known = |status: &Value| {
        let nodes = status["nodes"].as_array().expect("three nodes").clone();
        let faults = status["faults"].as_array().expect("a list").len();
        (nodes.iter().map(|n| (n["pid"].clone(), n["process"].clone())).collect::<Vec<_>>(), faults)
    };
    assert_eq!(known(&after), known(&before));
    cluster.plait(&["resume", "n2"]).ok();
    cluster.plait(&["heal"]).ok();
    load.confirms(100);
    load.valid();
    cluster.whole();

    // The new supervisor can end nodes that it did not start. `up` and `down` work without a running supervisor.
    cluster.plait(&["kill", "n1"]).ok();
    cluster.supervisor().signal(libc::SIGKILL);
    cluster.start();
    cluster.whole();
    cluster.supervisor().signal(libc::SIGKILL);
    cluster.down();
}

/// The directory is deleted while the cluster runs. All its processes end by themselves.
#[test]
fn a_cluster_whose_directory_is_deleted_ends() {
    let cluster = Cluster::up("directory");
    cluster.note();
    cluster.delete_directory();
    wait::until("every process has ended", Duration::from_secs(30), || cluster.running());
    cluster.nothing_runs();
}

/// One node can't be used. The two others still serve, and the command that `up` suggests repairs the node.
#[test]
fn an_unusable_node_leaves_the_two_others_alone() {
    let cluster = Cluster::up("unusable");
    cluster.down();
    let identity = |node: &str| cluster.dir().join(node).join("identity");
    std::fs::copy(identity("n3"), identity("n2")).expect("a copy");
    let ran = cluster.plait(&["up"]).refused(6);
    cluster.note();
    assert!(ran.err.contains("n2 ended") && ran.err.contains("belongs to n3.1"), "{ran}");
    assert!(ran.err.contains("plait start n2 --refill"), "{ran}");
    let status = cluster.status();
    let node = &status["nodes"][1];
    assert_eq!((&status["available"], &node["process"]), (&true.into(), &"crashed".into()), "{status}");
    assert!(node["why"].as_str().is_some_and(|why| why.contains("belongs to n3.1")), "{status}");
    assert_eq!(node["crashes"], 1, "it is not tried again by itself: {status}");

    cluster.plait(&["start", "n2", "--refill"]).ok();
    cluster.note();
    cluster.whole();
    cluster.down();
}

/// `plait up 2>&1 | head -1`: the reader closes the pipe, and `plait up` continues.
#[test]
fn an_up_that_nobody_listens_to_goes_on() {
    let cluster = Cluster::new("unheard");
    let mut up = cluster
        .command(&["up", "--port-base", &cluster.base.to_string()])
        .stderr(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .expect("plait can be started");
    drop(up.stderr.take());
    let ended = wait::until("the end of `up`", Duration::from_secs(60), || {
        up.try_wait().expect("it is our child").ok_or_else(|| "it runs".to_owned())
    });
    assert_eq!(ended.code(), Some(0));
    cluster.note();
    cluster.whole();
    cluster.down();
}

/// No matter when `up` is interrupted, it leaves no process and no open port behind.
#[test]
fn an_interrupted_up_leaves_nothing_running() {
    let cluster = Cluster::new("interrupt");
    let base = cluster.base.to_string();
    for round in 0..need::rounds(12) {
        // Each round interrupts at another step. A step prints one line when it begins, and one when it ends.
        let mut up = cluster.begin(&["up", "--port-base", &base, "--progress", "json"]);
        let mut steps = BufReader::new(up.take_errors()).lines();
        steps.nth(round as usize % 12);
        let mut started = Vec::new();
        if let Some(process) = up.process() {
            started = descendants(process.pid);
            process.signal(libc::SIGINT);
        }
        let ran = up.end(Duration::from_secs(60));
        if ran.code == Some(0) {
            // The cluster was ready before the interrupt came.
            cluster.note();
            cluster.plait(&["down"]).ok();
        } else {
            assert_eq!(ran.code, Some(130), "{ran}");
        }
        let alive: Vec<_> = started.iter().filter(|process| process.alive()).collect();
        assert!(alive.is_empty(), "round {round}: {alive:?} are left of {ran}");
        cluster.nothing_runs();
    }
    cluster.start();
    cluster.whole();
    cluster.down();
}

/// All child processes of this process, and their children.
fn descendants(pid: u32) -> Vec<Process> {
    let mut found = Vec::new();
    let tasks = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    for task in tasks {
        let children = std::fs::read_to_string(task.path().join("children")).unwrap_or_default();
        for child in children.split_whitespace().filter_map(|child| child.parse().ok()) {
            found.extend(Process::of(child));
            found.extend(descendants(child));
        }
    }
    found
}

#[test]
fn a_taken_port_is_refused_by_the_name_of_its_holder() {
    let cluster = Cluster::new("port");
    let holder = TcpListener::bind(("127.0.0.1", cluster.sql_port(2))).expect("a free port");
    let base = cluster.base.to_string();
    let ran = cluster.plait(&["up", "--port-base", &base]).refused(5);
    let pid = std::process::id().to_string();
    assert!(ran.err.contains(&cluster.sql_port(2).to_string()) && ran.err.contains(&pid), "{ran}");
    drop(holder);
    cluster.start();
    cluster.down();
}

#[test]
fn a_single_node_has_all_three_services_and_says_that_nothing_is_redundant() {
    let cluster = Cluster::new("single");
    cluster.plait(&["up", "--nodes", "2"]).refused(2);
    cluster.plait(&["up", "--nodes", "1", "--port-base", &cluster.base.to_string()]).ok();
    cluster.note();
    assert!(cluster.plait(&["status"]).ok().out.contains("Nothing is redundant"));
    let sql = |text: &str| cluster.plait(&["sql", "-e", text, "--json"]).ok().json()["results"].take();
    sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, a INT); INSERT INTO t (a) VALUES (0), (0)");
    let cache = |words: &[&str]| {
        let mut command = std::process::Command::new(plait_tests::cluster::binary("plait"));
        command.args(["--name", "t", "cache"]).args(words).env("PLAIT_HOME", &cluster.home);
        plait_tests::cluster::run(&mut command, Duration::from_secs(60)).ok().out
    };
    cache(&["SET", "a", "kept"]);
    let (large, copy) = (cluster.home.join("large"), cluster.home.join("copy"));
    let bytes: Vec<u8> =
        (0..3_000_000u64).flat_map(|n| n.wrapping_mul(0x9e37_79b9_7f4a_7c15).to_le_bytes()).collect();
    std::fs::write(&large, &bytes).unwrap();
    cluster.plait(&["files", "put", large.to_str().unwrap(), "var/large"]).ok();

    cluster.plait(&["power-off", "n1"]).ok();
    cluster.start();
    cluster.plait(&["files", "get", "var/large", copy.to_str().unwrap()]).ok();
    assert!(std::fs::read(copy).unwrap() == bytes);
    assert!(cache(&["GET", "a"]).contains("kept"));
    assert_eq!(sql("SELECT id FROM t ORDER BY id")[0]["rows"], serde_json::json!([[1], [2]]));
    for words in [&["kill", "n2"][..], &["rotate"], &["up", "--nodes", "3"]] {
        assert!(cluster.plait(words).code != Some(0), "{words:?}");
    }
    cluster.down();
}
