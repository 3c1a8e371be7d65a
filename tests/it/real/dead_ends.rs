//! States of the real servers that never end by themselves are named with their cure, and never with "wait".

use super::{WAIT_MAX, start, value};
use crate::readings::{follow, list};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{COM_QUERY, Raw};
use plait_tests::wait;
use serde_json::Value;

/// These share one cluster, because Galera takes long to start.
#[test]
#[ignore = "nightly"]
fn each_dead_end_is_named_and_its_advice_ends_it() {
    let Some(cluster) = start("real-dead-ends", &["--set", "sql.time_zone=asia/calcutta"]) else { return };
    a_zone_means_the_same_as_on_plaits_store(&cluster);
    differing_defaults_are_shown(&cluster);
    a_change_of_a_definition_behind_locked_tables_is_a_deadlock(&cluster);
    replicas_that_overflow_in_each_sync_are_not_coming_back(&cluster);
}

/// Waits for the finding with this text.
fn finding(cluster: &Cluster, text: &str, mut meanwhile: impl FnMut()) -> Value {
    wait::until(&format!("the status names: {text}"), WAIT_MAX, || {
        meanwhile();
        let status = cluster.status();
        let found = list(&status["findings"]).iter().find(|it| it["found"].to_string().contains(text));
        found.cloned().ok_or_else(|| status["sentence"].to_string())
    })
}

fn assert_explained_without_waiting(cluster: &Cluster, text: &str) {
    let advice = cluster.status()["next"].to_string();
    assert!(!advice.contains("wait until") && !advice.contains("wait for"), "{advice}");
    super::operator::explained(cluster, text);
}

fn a_zone_means_the_same_as_on_plaits_store(cluster: &Cluster) {
    for node in ["n1", "n3"] {
        assert_eq!(value(cluster, node, "SELECT TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), NOW())"), 330);
        let summer = "SELECT HOUR(CONVERT_TZ('2024-07-01 12:00:00', 'UTC', 'Europe/Berlin'))";
        assert_eq!(value(cluster, node, summer), 14);
    }
}

fn differing_defaults_are_shown(cluster: &Cluster) {
    cluster.plait(&["sql", "n2", "-e", "SET GLOBAL time_zone = 'UTC'"]).ok();
    finding(cluster, "'UTC' on n2", || ());
    cluster.plait(&["sql", "n2", "-e", "SET GLOBAL time_zone = SYSTEM"]).ok();
}

fn a_change_of_a_definition_behind_locked_tables_is_a_deadlock(cluster: &Cluster) {
    let [mut restore, mut installer, mut watcher] = [(); 3].map(|()| Raw::open(cluster, 1));
    let send = |raw: &mut Raw, text: &str| raw.send(0, &[&[COM_QUERY], text.as_bytes()].concat()).unwrap();
    restore.ok("CREATE TABLE r (id INT PRIMARY KEY)");
    restore.ok("LOCK TABLES r WRITE");

    send(&mut installer, "CREATE DATABASE IF NOT EXISTS shop");
    wait::until("the change waits", WAIT_MAX, || {
        let list = watcher.rows("SHOW PROCESSLIST").join("\n");
        if list.contains("metadata lock") { Ok(()) } else { Err(list) }
    });
    send(&mut restore, "INSERT INTO r VALUES (1)");

    let found = finding(cluster, "deadlock", || ());
    assert_explained_without_waiting(cluster, "waited for locked tables");
    follow(cluster, &found["next"]);
    cluster.plait(&["wait", "--timeout", "5m"]).ok();
}

fn replicas_that_overflow_in_each_sync_are_not_coming_back(cluster: &Cluster) {
    let mut primary = crate::cache::connect(cluster.base + 7).unwrap();
    let limits = [
        "client-output-buffer-limit",
        "replica 2mb 1mb 5",
        "repl-diskless-sync",
        "no",
        "rdb-key-save-delay",
        "3000",
    ];
    primary.ask(&[&["CONFIG", "SET"][..], &limits].concat()).unwrap();
    primary.ask(&["EVAL", "for key = 1, 1500 do redis.call('SET', key, key) end", "0"]).unwrap();

    let large = "x".repeat(6 << 20);
    let found = finding(cluster, "client-output-buffer-limit", || {
        drop(primary.ask(&["SET", "large", &large]).unwrap())
    });
    assert_explained_without_waiting(cluster, "kept dropping its replicas");
    follow(cluster, &found["next"]);
    cluster.plait(&["wait", "--timeout", "5m"]).ok();
}

/// A backup relies on this when it says whose copy it has.
pub(super) fn each_mount_reads_its_own_brick(cluster: &Cluster) {
    let nodes = ["n1", "n2", "n3"];
    let name = "pub/media/own";
    let mounted = |node: &str| cluster.dir().join("files").join(node).join(name);
    std::fs::write(mounted("n1"), "--").unwrap();
    cluster.plait(&["wait", "--for", "equal"]).ok();

    for node in nodes {
        let brick = cluster.dir().join(format!("real/{node}/gluster/brick/files"));
        std::fs::write(brick.join(name), node).unwrap();
    }

    // A mount keeps what it has read or written for a second.
    for node in nodes {
        wait::until(&format!("{node} reads its own brick"), WAIT_MAX, || {
            let content = std::fs::read_to_string(mounted(node)).unwrap();
            if content == node { Ok(()) } else { Err(content) }
        });
    }
    std::fs::remove_file(mounted("n1")).unwrap();
}

/// It needs root, so it runs only in the step `gluster`.
pub(super) fn files_that_a_brick_has_lost_are_named_and_backed_up(cluster: &Cluster) {
    let name = "pub/media/lost";
    std::fs::write(cluster.dir().join("files/n2").join(name), "kept").unwrap();
    cluster.plait(&["wait", "--for", "equal"]).ok();
    let files = |backup: &Value| backup["counts"]["files"].as_u64().expect("a count");
    let whole = cluster.plait(&["backup", "create", "--json"]).ok().json();

    std::fs::remove_file(cluster.dir().join("real/n1/gluster/brick/files").join(name)).unwrap();
    let refusal = cluster.plait(&["wait", "--for", "equal"]).refused(1).err;
    assert!(refusal.contains(name) && refusal.contains("plait wipe n1"), "{refusal}");

    let backup = cluster.plait(&["backup", "create", "--json"]).ok().json();
    assert!(files(&backup) == files(&whole) && backup["caveats"].to_string().contains(name), "{backup}");

    follow(cluster, &refusal.lines().find(|line| line.contains("plait wipe n1")).expect("an advice").into());
    cluster.shell("plait wait && plait wait --for equal").ok();
}
