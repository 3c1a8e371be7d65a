//! Tests in which a node's disk loses confirmed data. The other nodes notice, and the cluster loses no
//! confirmed write.

use plait_tests::cluster::{Cluster, Ran};
use plait_tests::sql::Session;
use plait_tests::{need, wait};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(60);

fn copy(from: &Path, to: &Path) {
    let ran = std::process::Command::new("cp").arg("-a").arg(from).arg(to).status();
    assert!(ran.expect("cp is there").success(), "{} is copied", from.display());
}

fn insert(session: &mut Session, rows: std::ops::Range<u32>) {
    for row in rows {
        session.rows(&format!("INSERT INTO t (v) VALUES ({row})"));
    }
}

fn count(cluster: &Cluster, node: u8) -> Vec<String> {
    Session::open(cluster, node).rows("SELECT COUNT(*) FROM t")
}

/// Makes another node the leader, so that the test does not depend on the old leader's knowledge of its
/// followers.
fn change_leader(cluster: &Cluster) {
    let leader = format!("n{}", cluster.leader());
    cluster.plait(&["kill", &leader]).ok();
    wait::until("another node leads", Duration::from_secs(30), || {
        let now = cluster.status()["leader"].as_str().map(str::to_owned);
        now.filter(|now| *now != leader).ok_or_else(|| leader.clone())
    });
    cluster.plait(&["start", &leader]).ok();
}

#[test]
fn a_directory_put_back_from_a_copy_is_recognised() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("copy");
    let mut on_n1 = Session::open(&cluster, 1);
    on_n1.rows("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, v INT)");
    cluster.plait(&["stop", "n2"]).ok();
    let (now, then) = (cluster.dir().join("n2"), cluster.home.join("then"));
    copy(&now, &then);
    cluster.plait(&["start", "n2"]).ok();
    insert(&mut Session::open(&cluster, 2), 0..20);
    cluster.plait(&["stop", "n2"]).ok();
    fs::remove_dir_all(&now).expect("the node's directory");
    copy(&then, &now);
    cluster.plait(&["start", "n2"]).ok();
    cluster.whole();
    change_leader(&cluster);
    cluster.whole();
    let status = cluster.status();
    assert_eq!(status["nodes"][1]["account"]["member"], "n2.2", "it began anew: {status}");
    insert(&mut Session::open(&cluster, 2), 20..32);
    for node in 1..=3 {
        assert_eq!(count(&cluster, node), ["32"], "n{node}");
    }
    cluster.note();
    cluster.down();
}

/// Finds the newest record in a node's log that contains an entry. Returns the record's file and payload
/// offset.
fn last_entry(dir: &Path) -> (PathBuf, usize) {
    const HEADER_BYTES: usize = 64;
    let files = fs::read_dir(dir).expect("the node's directory").map(|entry| entry.expect("a file").path());
    let segments =
        files.filter(|path| path.file_name().is_some_and(|n| n.to_string_lossy().starts_with("wal-")));
    let mut newest = None;
    for path in segments {
        let bytes = fs::read(&path).expect("a segment");
        for at in (0..bytes.len().saturating_sub(HEADER_BYTES)).step_by(8) {
            let header = &bytes[at..at + HEADER_BYTES];
            let length = u32::from_le_bytes(header[8..12].try_into().expect("four bytes"));
            if header.starts_with(b"prec\x01") && length > 0 {
                let number = u64::from_le_bytes(header[16..24].try_into().expect("eight bytes"));
                newest = newest.max(Some((number, path.clone(), at + HEADER_BYTES)));
            }
        }
    }
    let (_, path, at) = newest.expect("the log has an entry");
    (path, at)
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).expect("a segment");
    bytes[at] ^= 1;
    fs::write(path, bytes).expect("written");
}

/// Nodes n1 and n2 have confirmed a row. Then n2's copy is damaged while n1 is down. n3 never received the
/// row, and must not serve clients until it has the row.
#[test]
fn a_confirmed_row_outlives_the_damage_of_one_copy() {
    if !need::program("mariadb") {
        return;
    }
    let cluster = Cluster::up("end");
    Session::open(&cluster, 1).rows("CREATE TABLE t (id INT PRIMARY KEY AUTO_INCREMENT, v INT)");
    cluster.whole();
    cluster.plait(&["kill", "n3"]).ok();
    insert(&mut Session::open(&cluster, 1), 0..3);
    // A mark is a record of the log which proves that all earlier ones are on disk.
    wait::until("n2 has a mark behind its last entry", WAIT_MAX, || {
        let log = cluster.plait(&["debug", "log", "n2"]).ok().out;
        if log.rfind(": mark") > log.rfind(": entry") { Ok(()) } else { Err(log) }
    });
    cluster.plait(&["kill", "n2"]).ok();
    cluster.plait(&["kill", "n1"]).ok();
    let (path, at) = last_entry(&cluster.dir().join("n2"));
    flip(&path, at);
    cluster.plait(&["start", "n3", "--no-wait"]).ok();
    let _may_end_at_once = cluster.plait(&["start", "n2", "--no-wait"]);
    wait::until("n2 has found the damage, and n3 answers", WAIT_MAX, || {
        let log = fs::read_to_string(cluster.dir().join("logs/n2.log")).expect("its log");
        let n3_answers = cluster.status()["nodes"][2]["account"].is_object();
        if log.contains("damaged") && n3_answers { Ok(()) } else { Err(log) }
    });
    let refused: Ran = cluster.plait(&["sql", "n3", "-e", "SELECT COUNT(*) FROM t"]);
    assert!(
        refused.code != Some(0) && refused.err.contains("1047"),
        "it lacks what was acknowledged: {refused}"
    );
    let _may_be_refused = cluster.plait(&["start", "n1"]);
    wait::until("n2 is taken in again", Duration::from_secs(60), || {
        let _may_be_refused = cluster.plait(&["start", "n2", "--no-wait"]);
        let status = cluster.status();
        let serving =
            status["nodes"].as_array().is_some_and(|nodes| nodes.iter().all(|node| node["serves"] == true));
        if serving { Ok(()) } else { Err(status.to_string()) }
    });
    for node in 1..=3 {
        assert_eq!(count(&cluster, node), ["3"], "n{node}");
    }
    cluster.note();
    cluster.down();
}
