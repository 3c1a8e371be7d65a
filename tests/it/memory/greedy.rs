//! Seeded mixes of greedy clients (`greedy.py`) end no node, and the cluster starts again under its limit.

use super::{assert_no_node_has_ended, up_within};
use plait_tests::cluster::{Cluster, run};

use plait_tests::tree::root;
use plait_tests::turn::{Company, Turn};
use std::process::Command;
use std::time::Duration;

/// What a mix may take beyond its own time.
const LATE_MAX: Duration = Duration::from_secs(300);

fn survives(mebibytes: u32, seconds: u64) {
    if !crate::sweep::has_drivers() {
        return;
    }
    let _alone = Turn::take(Company::Alone);
    let cluster = Cluster::new("greedy");
    up_within(&cluster, mebibytes << 10).ok();
    cluster.shell("plait cache CONFIG SET repl-ack 1:async maxmemory-async-policy allkeys-lru").ok();

    let seed = std::env::var("PLAIT_FIRST_SEED").unwrap_or_else(|_| "1".to_owned());
    let variables = cluster.plait(&["env", "--json"]).ok().json()["variables"].take();
    let variables =
        variables.as_object().unwrap().iter().map(|(name, value)| (name, value.as_str().unwrap()));
    let mut python = Command::new("python3");
    python.arg(root().join("tests/it/memory/greedy.py")).args([seed, seconds.to_string()]).envs(variables);
    println!("{}", run(&mut python, Duration::from_secs(seconds) + LATE_MAX).ok().out);
    assert_no_node_has_ended(&cluster);

    cluster.shell("plait kill n1 && plait kill n2 && plait kill n3 && plait down").ok();
    up_within(&cluster, mebibytes << 10).ok();
    cluster.shell("plait sql -e 'DROP TABLE small, large' && plait cache FLUSHALL").ok();
    assert_no_node_has_ended(&cluster);
}

#[test]
fn greedy_clients_end_no_node() {
    survives(300, 20);
}

#[test]
#[ignore = "nightly"]
fn ten_minutes_with_300_mib() {
    survives(300, 600);
}

#[test]
#[ignore = "nightly"]
fn ten_minutes_with_1_gib() {
    survives(1024, 600);
}
