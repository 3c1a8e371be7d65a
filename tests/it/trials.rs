//! What all trials have in common: their verdict's fields, their directory, and their end at a signal.

use plait_tests::cluster::{Cluster, Running, binary, run};
use plait_tests::load::Load;
use serde_json::Value;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);

#[test]
fn every_trial_leaves_the_same_files_and_counts_each_request_once() {
    let cluster = Cluster::up("trials");
    let all = [
        ("drill cut", Some("set")),
        ("load counter", Some("counter")),
        ("load shop", None),
        ("probe reads --rounds 5", None),
        ("probe cashiers --tries 5", Some("counter")),
        ("probe cache --for 300ms", None),
    ];
    for (command, judge) in all {
        let ran = match command.strip_prefix("load ") {
            Some(workload) => Load::begin(&cluster, workload).end().ok(),
            None => cluster.plait(&command.split(' ').chain(["--json"]).collect::<Vec<_>>()).ok(),
        };
        let (mut printed, latest) = (ran.json(), cluster.dir().join("runs/latest"));
        let dir = Path::new(printed["run"].as_str().expect("a directory")).to_owned();
        assert_eq!(latest.canonicalize().expect("a link"), dir.canonicalize().expect("a directory"));
        let read = |name: &str| std::fs::read_to_string(dir.join(name)).expect("a file of each trial");
        printed["schema"] = "plait.verdict/1".into();
        assert_eq!(serde_json::from_str::<Value>(&read("verdict.json")).expect("JSON"), printed);
        assert!(printed["verdict"] == "valid" && printed["yes"].as_u64() > Some(0), "{ran}");
        assert!(read("report.html").contains(printed["sentence"].as_str().expect("a sentence")), "{command}");
        assert!(read("events.jsonl").contains("elected"), "{command}");
        let history = read("history.jsonl");
        assert_eq!(printed["requests"], history.matches("\"type\":\"invoke\"").count(), "{command}");
        // A second judge, which shares no code with the trial's own.
        if let Some(workload) = judge {
            let mut check = Command::new(binary("plait-chaos"));
            check.arg("check").arg(dir.join("history.jsonl")).args(["--workload", workload]);
            assert_eq!(run(&mut check, LIMIT).ok().json()["valid"], true, "{command}");
        }
    }
    a_hangup_ends_no_load_under_nohup(&cluster);
    cluster.down();
}

#[test]
fn a_probe_that_finds_a_lost_update_fails() {
    let mut cluster = Cluster::new("probe");
    cluster.set("galera_compat", "on");
    cluster.start();

    let ran = cluster.plait(&["probe", "cashiers", "--tries", "1", "--json"]);
    assert!(ran.code == Some(1) && ran.json()["verdict"] == "invalid", "{ran}");

    // These nodes can't notice a lost update, so they can't rule one out.
    cluster.plait(&["sql", "-e", "CREATE TABLE t (id INT PRIMARY KEY)"]).ok();
    let ran = cluster.plait(&["risks", "--json"]);
    assert!(ran.code == Some(3) && ran.out.contains("--ignore lost-update"), "{ran}");
    cluster.down();
}

fn a_hangup_ends_no_load_under_nohup(cluster: &Cluster) {
    let mut nohup = Command::new("nohup");
    nohup.arg(binary("plait")).args("load bank --for 1h --json --progress json --name t".split(' '));

    let running = Running::start(nohup.env("PLAIT_HOME", &cluster.home));
    let process = running.process().expect("it runs");
    let load = Load::watch(running);

    process.signal(libc::SIGHUP);
    load.confirms(500);
    assert!(process.alive());
    load.valid();
}
