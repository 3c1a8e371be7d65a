//! A command ends with the code of its verdict, even if its output goes to a closed pipe or a full disk.

use plait_tests::cluster::Cluster;
use plait_tests::need;

/// Makes descriptor 3 a pipe whose reader has left.
const CLOSED_PIPE: &str = "exec 3> >(:); wait $!";
const UNFIT: i32 = 5;

#[track_caller]
fn assert_ends_with(cluster: &Cluster, command: &str, code: i32) {
    let unread = cluster.shell(&format!("{CLOSED_PIPE}; {command} >&3 2>&3"));
    assert_eq!(unread.code, Some(code), "{command}, into a closed pipe");

    let full = cluster.shell(&format!("{command} >/dev/full"));
    assert_eq!(full.code, Some(if code == 0 { UNFIT } else { code }), "{command}: {full}");
    assert!(full.err.contains("its output is incomplete"), "{command}: {full}");
}

#[test]
fn a_simulation_keeps_its_verdict() {
    let cluster = Cluster::new("lost-output-simulated");
    std::fs::write(cluster.home.join("skew.jsonl"), crate::judge::SKEW).unwrap();
    std::fs::write(cluster.home.join("empty.json"), "[]").unwrap();
    for (words, code) in [
        ("check skew.jsonl --workload list-append --model serializable", 1),
        ("check empty.json --workload list-append", 3),
        ("list", 0),
    ] {
        assert_ends_with(&cluster, &format!("plait-chaos {words}"), code);
    }

    let bug = "--bug ClockReadBefore";
    let hunt = cluster.shell(&format!("plait-chaos hunt --seeds 27..500 --jobs 1 {bug} --save plans --json"));
    if !need::met("zoo", hunt.code != Some(2), "is not built into plait-chaos (feature zoo)") {
        return;
    }
    let plan =
        std::fs::read_dir(cluster.home.join("plans")).unwrap().next().expect("a seed fails").unwrap().path();
    let seed = &serde_json::from_slice::<serde_json::Value>(&std::fs::read(plan).unwrap()).unwrap()["seed"];
    for words in [
        format!("run --seed {seed} {bug} --story"),
        format!("hunt --seeds {seed} {bug} --json"),
        "replay plans".to_owned(),
    ] {
        assert_ends_with(&cluster, &format!("plait-chaos {words}"), 1);
    }
}

#[test]
fn a_command_on_a_cluster_keeps_its_verdict() {
    let cluster = Cluster::up("lost-output");
    cluster.plait(&["sql", "CREATE TABLE keyless (n INT)"]).ok();
    for (words, code) in [
        ("risks", 1),
        ("risks --json", 1),
        ("sql --json 'SELECT nothing'", 1),
        ("status --json --no-such-flag", 2),
        ("status --json --name other", 6),
        ("status", 0),
        ("status --watch", 0),
        ("events --follow", 0),
        ("logs --follow", 0),
    ] {
        assert_ends_with(&cluster, &format!("plait {words}"), code);
    }
    cluster.down();
}
