//! A start fits into the memory of a running node, however many entries its log has.

use super::{LIMIT, SMALL_KIB, assert_no_node_has_ended, up_within};
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::wait;

#[test]
#[ignore = "nightly"]
fn a_cluster_starts_after_many_small_sets() {
    let cluster = Cluster::new("memory-restart");
    up_within(&cluster, SMALL_KIB).ok();
    let mut cache = crate::cache::connect(cluster.base + 7).unwrap();
    let mut set = |key: String, bytes: usize| {
        let answer = cache.ask(&["SET", &key, &"x".repeat(bytes)]).unwrap();
        assert!(matches!(answer, Answer::Text(_)), "{answer:?}");
    };

    // The large keys make checkpoints rare, and one client makes each SET an entry of its own.
    (0..2340).for_each(|key| set(format!("large:{key}"), 10_000));
    (0..320_000).for_each(|turn| set(format!("small:{}", turn % 1000), 250));

    cluster.down();
    up_within(&cluster, SMALL_KIB).ok();
    assert_no_node_has_ended(&cluster);
    let keys = crate::cache::connect(cluster.base + 7).unwrap().ask(&["DBSIZE"]).unwrap();
    assert_eq!(keys, Answer::Integer(3340));
}

/// The resident memory of node 1 that no file backs, in MiB.
fn anonymous_mebibytes(cluster: &Cluster) -> u64 {
    let pid = cluster.process(1).unwrap().pid;
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find(|line| line.starts_with("RssAnon:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap() >> 10
}

#[test]
fn loading_a_checkpoint_leaves_nothing_resident_but_its_data() {
    let mut cluster = Cluster::new("memory-checkpoint");
    cluster.set("limits.checkpoint_log_bytes", "1MiB");
    cluster.start();
    let empty = anonymous_mebibytes(&cluster);

    let insert = "CREATE TABLE t (body LONGBLOB); INSERT INTO t VALUES (REPEAT('x', 1500000))";
    cluster.plait(&["sql", "-e", insert]).ok();
    wait::until("n1 has a checkpoint", LIMIT, || {
        let account = cluster.status()["nodes"][0]["account"].clone();
        if account["checkpoint_generation"].as_u64() > Some(0) { Ok(()) } else { Err(account.to_string()) }
    });

    cluster.down();
    cluster.start();
    wait::until("n1 has returned what its start needed", LIMIT, || {
        let loaded = anonymous_mebibytes(&cluster);
        if loaded < empty + 12 { Ok(()) } else { Err(format!("{loaded} MiB, and {empty} MiB when empty")) }
    });
}
