//! One greedy client at a time: what it is told, and what the others keep.

use super::{LIMIT, SMALL_KIB, assert_no_node_has_ended, fill, up_within};
use plait_library::resp::Answer;
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::{need, wait};
use serde_json::Value;

const SETTING: &str = "host.memory_bytes_max";

/// A cluster under the small limit. Its table `t` has 1,000 rows of 10 KB.
fn with_wide_rows(test: &str) -> Cluster {
    let cluster = Cluster::new(test);
    up_within(&cluster, SMALL_KIB).ok();

    let mut client = Raw::open(&cluster, 1);
    client.ok("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT DEFAULT 0, body TEXT)");
    client.ok(&thousand_rows(10_000));
    cluster
}

/// An INSERT into `t` of rows with so many bytes.
fn thousand_rows(bytes: u32) -> String {
    let numbers = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1000)";
    format!("INSERT INTO t (body) {numbers} SELECT REPEAT('x', {bytes}) FROM n")
}

fn assert_refused(told: Told, code: u16) {
    assert!(matches!(&told, Told::Error(got, _, text) if *got == code && text.contains(SETTING)), "{told:?}");
}

fn count(cluster: &Cluster, db: &str) -> u64 {
    let mut client = crate::cache::connect(cluster.base + 7).unwrap();
    client.ask(&["SELECT", db]).unwrap();
    client.ask(&["DBSIZE"]).unwrap().number().unwrap() as u64
}

/// Sets so many values of 1 MiB under new keys. Returns the first refusal. Database 1 is `async`, and evicts.
fn set_values(cluster: &Cluster, db: &str, count: u32) -> Option<String> {
    let (mut client, value) = (crate::cache::connect(cluster.base + 7).unwrap(), "v".repeat(1 << 20));
    if db == "1" {
        client
            .ask(&["CONFIG", "SET", "repl-ack", "1:async", "maxmemory-async-policy", "allkeys-lru"])
            .unwrap();
    }
    client.ask(&["SELECT", db]).unwrap();
    (0..count).find_map(|key| match client.ask(&["SET", &key.to_string(), &value]).unwrap() {
        Answer::Error(why) => Some(why),
        _ => None,
    })
}

#[test]
#[ignore = "nightly"]
fn an_idle_reader_is_ended_and_the_writer_goes_on() {
    let cluster = with_wide_rows("memory-reader");
    let (mut reader, mut writer) = (Raw::open(&cluster, 1), Raw::open(&cluster, 2));
    reader.ok("BEGIN");
    assert!(matches!(reader.query("SELECT COUNT(*) FROM t"), Told::Rows(_)));

    for _ in 0..35 {
        writer.ok("UPDATE t SET n = n + 1");
    }

    assert_refused(reader.query("SELECT COUNT(*) FROM t"), 1041);
    assert_eq!(writer.query("SELECT MIN(n) FROM t"), Told::Rows(vec![vec![Some("35".to_owned())]]));
    assert!(cluster.plait(&["events", "-n", "1000"]).ok().out.contains("its memory is short"));
    assert_no_node_has_ended(&cluster);
}

#[test]
fn temporary_tables_sorts_and_requests_are_refused() {
    let cluster = with_wide_rows("memory-statements");
    let mut clients = [(); 3].map(|()| Raw::open(&cluster, 1));
    for client in &mut clients {
        client.ok("CREATE TEMPORARY TABLE copy (body TEXT)");
        let mut copies = (0..20).map(|_| client.query("INSERT INTO copy SELECT body FROM t"));
        assert_refused(copies.find(|told| *told != Told::Ok).expect("200 MB don't fit"), 1114);
    }
    clients.iter_mut().for_each(|client| client.ok("DROP TEMPORARY TABLE copy"));

    let [client, ..] = &mut clients;
    assert_refused(client.query("SELECT CONCAT(a.body, b.id) AS c FROM t a, t b ORDER BY c"), 1038);
    assert_refused(client.query(&format!("SELECT 0{}", " OR 1".repeat(400_000))), 1041);
    assert!(matches!(client.query("SELECT body FROM t ORDER BY CONCAT(body, id)"), Told::Rows(_)));
    assert_no_node_has_ended(&cluster);
}

#[test]
fn large_messages_over_grpc_are_refused() {
    let cluster = Cluster::new("memory-grpc");
    up_within(&cluster, SMALL_KIB).ok();
    let script = cluster.home.join("large.sql");
    std::fs::write(&script, format!("SELECT LENGTH('{}');", "x".repeat(60 << 20))).unwrap();

    let send = || cluster.shell(&format!("plait sql n1 < {}", script.display()));
    for ran in std::thread::scope(|scope| [(); 3].map(|()| scope.spawn(send)).map(|it| it.join().unwrap())) {
        assert!(ran.err.contains(SETTING), "{:.500}", ran.err);
    }

    cluster.plait(&["sql", "n1", "-e", "SELECT 1"]).ok();
    assert_no_node_has_ended(&cluster);
}

#[test]
fn the_cache_keeps_to_its_share_and_the_cluster_starts_again() {
    let cluster = with_wide_rows("memory-cache");
    assert_eq!(set_values(&cluster, "1", 100), None);
    assert!((20..40).contains(&count(&cluster, "1")));

    let refusal = set_values(&cluster, "0", 200).expect("database 0 loses no key");
    assert!(refusal.starts_with("OOM") && refusal.contains(SETTING), "{refusal}");
    let doctor = cluster.plait(&["doctor"]).out;
    assert!(doctor.contains(SETTING) && doctor.contains("old versions"), "{doctor}");
    assert_no_node_has_ended(&cluster);

    let kept = count(&cluster, "0");
    cluster.plait(&["down"]).ok();
    up_within(&cluster, SMALL_KIB).ok();
    assert_eq!(count(&cluster, "0"), kept);
    cluster.shell("plait cache FLUSHDB && plait cache SET a b && plait sql -e 'DELETE FROM t'").ok();
}

/// The node holds its old state until the new one is complete.
#[test]
#[ignore = "nightly"]
fn a_node_whose_shares_are_full_receives_a_snapshot() {
    const FILL_FILES: &str = "eval \"$(plait env)\" && cd $PLAIT_FILES/n1/var && python3 -c \"import os
for name in map(str, range(9999)): open(name, 'w').close(); os.setxattr(name, 'user.a', bytes(30000))\"";
    let cluster = Cluster::new("memory-snapshot");
    up_within(&cluster, SMALL_KIB).ok();
    let is_mounted = cluster.shell("eval \"$(plait env)\" && mountpoint $PLAIT_FILES/n1").code == Some(0);
    if !need::met("fuse", is_mounted, "can't be used here") || !need::program("python3") {
        return;
    }

    cluster.plait(&["sql", "-e", "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, body TEXT)"]).ok();
    fill(&cluster, &thousand_rows(2000));
    let fill_cache = || assert_eq!(set_values(&cluster, "1", 30), None);
    fill_cache();
    assert!(cluster.shell(FILL_FILES).err.contains("No space left"));

    let follower = if cluster.leader() == 3 { "n2" } else { "n3" };
    cluster.plait(&["pause", follower]).ok();
    // The log keeps up to eight times the cache.
    (0..11).for_each(|_| fill_cache());
    cluster.plait(&["resume", follower]).ok();
    wait::until("it has the snapshot", LIMIT, || {
        assert_no_node_has_ended(&cluster);
        let events = cluster.plait(&["events", "-n", "1000"]).ok().out;
        if events.contains("by the received copy") { Ok(()) } else { Err(events) }
    });
    assert_no_node_has_ended(&cluster);
}

#[test]
fn data_above_a_new_budget_opens_whole() {
    let mut cluster = Cluster::up("memory-above");
    assert_eq!(set_values(&cluster, "1", 30), None);
    cluster.plait(&["wait", "--for", "equal"]).ok();
    cluster.plait(&["down"]).ok();

    cluster.set(SETTING, "128MiB");
    cluster.start();
    cluster.plait(&["doctor"]).ok();
    assert_eq!(count(&cluster, "1"), 30);
}

#[test]
#[ignore = "nightly"]
fn the_tree_of_the_files_keeps_to_its_share() {
    let mut cluster = Cluster::new("memory-files");
    cluster.set(SETTING, "64MiB");
    if !need::met("fuse", cluster.start()["files"].is_string(), "can't be used here") {
        return;
    }
    let fill = "eval \"$(plait env)\" && mkdir $PLAIT_FILES/n1/var/many && cd $_ && for n in $(seq 9000); do echo $n >$n || exit; done";
    assert!(cluster.shell(fill).err.contains("No space left"));
    let doctor = cluster.plait(&["doctor"]).out;
    assert!(doctor.contains("ENOSPC") && doctor.contains(SETTING), "{doctor}");

    cluster.shell("plait files rm -r var/many && echo 1 | plait files put - var/one && plait doctor").ok();
}

fn longest_log(cluster: &Cluster) -> u64 {
    let log_bytes = |node: &Value| node["account"]["log_bytes"].as_u64().expect("a running node has a log");
    cluster.status()["nodes"].as_array().unwrap().iter().map(log_bytes).max().unwrap()
}

#[test]
#[ignore = "nightly"]
fn a_large_cache_has_a_longer_log_which_a_start_reads_in_parts() {
    const CACHE: u64 = 60 << 20;
    let mut cluster = Cluster::new("memory-replay");
    cluster.set("limits.log_memory_bytes", "4MiB");
    cluster.start();

    wait::until("the log is five times as large as the cache", LIMIT, || {
        assert_eq!(set_values(&cluster, "0", 60), None);
        let bytes = longest_log(&cluster);
        assert!(bytes < 8 * CACHE + (18 << 20), "{bytes}");
        if bytes >= 5 * CACHE { Ok(()) } else { Err(format!("it has {bytes} bytes")) }
    });
    cluster
        .shell("plait cache SET last write && plait kill n1 n2 n3 && plait up && plait wait --for equal")
        .ok();

    assert_eq!(count(&cluster, "0"), 61);
    for node in cluster.status()["nodes"].as_array().unwrap() {
        let peak = cluster.shell(&format!("awk '/VmHWM/ {{ print $2 }}' /proc/{}/status", node["pid"])).ok();
        assert!(peak.out.trim().parse::<u64>().unwrap() << 10 < 4 * CACHE, "{peak}");
    }
}

/// The cache is too small to raise the bound.
#[test]
fn the_log_keeps_its_bound_under_a_flood() {
    const BOUND: u64 = 16 << 20;
    let mut cluster = Cluster::new("memory-log");
    cluster.set("limits.log_bytes_max", "16MiB");
    cluster.set("limits.checkpoint_log_bytes", "256KiB");
    cluster.set("host.checkpoint_bytes_per_s", "2MiB");
    cluster.start();

    std::thread::scope(|scope| {
        let flood = scope.spawn(|| (0..160).for_each(|_| assert_eq!(set_values(&cluster, "1", 1), None)));
        wait::until("the flood ends", LIMIT, || {
            // The primary may have 16 MiB under way, and one more value.
            let bytes = longest_log(&cluster);
            assert!(bytes < BOUND + (18 << 20), "{bytes}");
            if flood.is_finished() { Ok(()) } else { Err(format!("the log has {bytes} bytes")) }
        });
    });
    assert!(cluster.plait(&["events", "-n", "1000"]).ok().out.contains("wait for its checkpoint"));
}
