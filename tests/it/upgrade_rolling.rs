//! Upgrades a running cluster of the last release, whose real programs `tests/run rolling` builds.

use plait_tests::cluster::{Cluster, generous, programs, run};
use plait_tests::{need, wait};
use serde_json::Value;
use std::path::PathBuf;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(300);

/// The agreed rules, as each node that answers has them.
fn rules(status: &Value) -> Vec<u64> {
    status["nodes"].as_array().unwrap().iter().filter_map(|node| node["account"]["rules"].as_u64()).collect()
}

#[test]
#[ignore = "nightly"]
fn the_last_release_is_upgraded_while_it_serves() {
    let release = PathBuf::from(std::env::var_os("PLAIT_LAST_RELEASE").unwrap_or_default());
    if !need::met("last-release", release.join("plait-node").is_file(), "is not in PLAIT_LAST_RELEASE") {
        return;
    }

    let cluster = Cluster::new("rolling");
    let old = |words: &[&str]| {
        let mut plait = generous(release.join("plait"));
        run(plait.args(["--json", "--name", "t"]).args(words).env("PLAIT_HOME", &cluster.home), LIMIT)
    };
    old(&["up", "--port-base", &cluster.base.to_string()]).ok();
    cluster.note();
    old(&["sql", "CREATE TABLE orders (id INT AUTO_INCREMENT PRIMARY KEY, total DECIMAL(8, 2))"]).ok();
    old(&["load", "shop", "--for", "1h", "--detach"]).ok();
    let old_rules = rules(&old(&["status"]).json())[0];

    // Each step leaves one node out. The two others are both old, then mixed, and then both new.
    let new_programs = programs();
    for step in 0..3 {
        let paused = old(&["rotate", "--program", new_programs.to_str().unwrap(), "--step"]).ok().json();
        for node in ["n1", "n2", "n3"].into_iter().filter(|node| paused["out"] != *node) {
            old(&["sql", node, "INSERT INTO orders (total) VALUES (17.77)"]).ok();
            old(&["cache", "--via", node, "INCR", "orders"]).ok();
            old(&["files", node, "mkdir", &format!("var/{step}-{node}")]).ok();
        }
        assert_eq!(rules(&old(&["status"]).json()), [old_rules; 2]);
    }
    old(&["rotate"]).ok();
    wait::until("all nodes follow the new rules", LIMIT, || {
        let found = rules(&old(&["status"]).json());
        if found == [u64::from(plait_store::op::RULES); 3] { Ok(()) } else { Err(format!("{found:?}")) }
    });

    let load = old(&["jobs", "cancel"]).ok().json();
    assert_eq!(load["result"]["verdict"], "valid", "{load}");

    cluster.plait(&["down"]).ok();
    cluster.start();
    cluster.whole();
    assert!(cluster.plait(&["sql", "n2", "SELECT SUM(total) FROM orders"]).ok().out.contains("106.62"));
    assert_eq!(cluster.shell("plait cache GET orders").ok().out.trim().trim_matches('"'), "6");
    assert!(cluster.plait(&["files", "ls", "var"]).ok().out.contains("2-n"));
    cluster.down();
}
