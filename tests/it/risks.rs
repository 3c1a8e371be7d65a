//! `plait risks` on a running cluster, through faults and restarts, and on dumps as people save them.

use plait_tests::cluster::{Cluster, Ran};
use plait_tests::wait;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(60);

/// Each entry as its rule, its table or else its statement, and its count.
fn entries(ran: &Ran) -> Vec<String> {
    let entry = |it: &serde_json::Value| {
        let subject = it["table"].as_str().or(it["statement"].as_str()).expect("it has a subject");
        format!("{} {subject} {}", it["rule"].as_str().expect("a rule"), it["count"])
    };
    ran.json()["risks"].as_array().expect("a list").iter().map(entry).collect()
}

#[test]
fn risks_outlast_a_restart_and_a_missing_node_is_no_all_clear() {
    let cluster = Cluster::up("risks");
    let sql = |node: &str, text: &str| drop(cluster.plait(&["sql", node, "-e", text]).ok());
    let risks = || cluster.plait(&["risks", "--json"]);
    sql(
        "n1",
        "CREATE TABLE good (id TINYINT AUTO_INCREMENT PRIMARY KEY, u INT UNIQUE); INSERT INTO good (u) VALUES (1)",
    );
    let clear = risks();
    assert_eq!((clear.code, entries(&clear)), (Some(0), vec![]));

    sql(
        "n2",
        "CREATE DATABASE d; CREATE TABLE d.log (line TEXT) ENGINE=MyISAM; SELECT GET_LOCK('secret', 0)",
    );
    sql("n3", "RENAME TABLE d.log TO d.old; SELECT GET_LOCK('other', 1); ALTER TABLE good ADD n INT");
    sql("n1", &"INSERT INTO good (u) VALUES (1) ON DUPLICATE KEY UPDATE n = 1;".repeat(30));
    let before = risks();
    assert!(before.code == Some(1) && !before.out.contains("secret"), "{before}");
    let mut listed = entries(&before);
    assert!(listed.remove(3).starts_with("key-near-end shop.good"), "{before}");
    let schema = ["engine d.old 0", "no-primary-key d.old 0"];
    assert_eq!(
        listed,
        [&schema[..], &["named-lock SELECT GET_LOCK(?) 2", "blocking-ddl shop.good 1"]].concat()
    );

    cluster.down();
    cluster.start();
    assert_eq!(entries(&risks()), entries(&before));
    sql("n1", "DROP TABLE good");
    cluster.plait(&["risks", "--reset"]).ok();
    assert_eq!(entries(&risks()), schema);

    // Only n2 knows the engine.
    cluster.plait(&["stop", "n2"]).ok();
    let asked = || cluster.plait(&["risks", "--ignore", "no-primary-key:old"]);
    let ran = wait::until("a schema", WAIT_MAX, || {
        Some(asked()).filter(|it| it.code != Some(6)).ok_or(String::new())
    });
    assert!(
        ran.code == Some(3) && ran.out.contains("n2 can't be asked") && ran.out.contains("d.old"),
        "{ran}"
    );
    cluster.plait(&["risks", "--reset"]).refused(6);
}

#[test]
fn a_dump_needs_no_cluster_and_a_damaged_one_is_refused() {
    let cluster = Cluster::new("risks-dump");
    let path = cluster.home.join("dump.sql");
    let judged = |bytes: &[u8]| {
        std::fs::write(&path, bytes).expect("a temporary file");
        cluster.plait(&["risks", "--json", path.to_str().expect("it is UTF-8")])
    };
    let dump = "mysqldump: [Warning] Using a password\r\nCREATE TABLE `é` (a INT);\r\nINSERT INTO é VALUES (1),\r\n(2);\r\n";
    let utf16: Vec<u8> = format!("\u{feff}{dump}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [&utf16, dump.as_bytes()] {
        assert_eq!(entries(&judged(bytes)), ["no-primary-key é 2"]);
    }
    let packed = std::process::Command::new("gzip").arg("-c").arg(&path).output().expect("gzip runs").stdout;
    assert_eq!(entries(&judged(&packed)), ["no-primary-key é 2"]);
    for bytes in [&packed[..packed.len() - 9], b"PK\x03\x04", b"id;name\n1;a\n"] {
        assert_eq!(judged(bytes).code, Some(2));
    }

    let cut = "-- MariaDB dump 10.19  Distrib 10.11.19-MariaDB\nCREATE TABLE t (a INT KEY);\n";
    let whole = format!("{cut}-- Dump completed on 2026-01-01\n");
    for (text, code, verdict) in
        [(cut, 3, "unknown"), (&whole, 0, "clear"), (&format!("{whole}{cut}"), 3, "unknown")]
    {
        let ran = judged(text.as_bytes());
        assert!(ran.code == Some(code) && ran.json()["verdict"] == verdict, "{ran}");
    }
    assert_eq!([judged(b"").code, judged(b"CREATE TABLE t (a INT KEY)").code], [Some(3), Some(0)]);
}
