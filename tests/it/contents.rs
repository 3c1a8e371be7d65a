//! Tests of the files' contents on real processes: damaged packs, slow links, a full disk, a sleeping machine, and
//! what the tools say about them.

use crate::disks::onto_small_disk;
use plait_tests::cluster::{Cluster, Process, run};
use plait_tests::{need, wait};
use serde_json::{Value, json};
use std::fs::{self, File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(90);

fn path(cluster: &Cluster, node: u8, name: &str) -> PathBuf {
    cluster.dir().join(format!("files/n{node}/var/{name}"))
}

/// Bytes that differ for each seed, and in which no long run repeats.
fn content(seed: u64, bytes: usize) -> Vec<u8> {
    let word = |at: u64| (seed << 32 | at).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29).to_le_bytes();
    (0..).flat_map(word).take(bytes).collect()
}

fn write(cluster: &Cluster, node: u8, name: &str, bytes: &[u8]) -> std::io::Result<()> {
    let mut file = File::create(path(cluster, node, name))?;
    file.write_all(bytes).and_then(|()| file.sync_all())
}

fn complete(cluster: &Cluster) {
    wait::until("every node has all contents", WAIT_MAX, || {
        let heal = cluster.plait(&["files", "heal", "--json"]).json();
        (heal["missing"] == json!({ "n1": 0, "n2": 0, "n3": 0 })).then_some(()).ok_or(heal.to_string())
    });
}

fn account(cluster: &Cluster, node: u8) -> Value {
    cluster.status()["nodes"][usize::from(node) - 1]["account"].take()
}

fn http(cluster: &Cluster, node: u8, route: &str) -> String {
    plait_tests::http::get(cluster.admin_port(node), route).unwrap()
}

/// Flips one bit of a node's first pack, at this distance from the beginning of a content.
fn flip(cluster: &Cluster, node: u8, content: &[u8], distance: i64) {
    let path = cluster.dir().join(format!("n{node}/contents/1"));
    let pack = fs::read(&path).unwrap();
    let start =
        pack.windows(32).rposition(|bytes| bytes == &content[..32]).expect("the node has this content");
    let at = start.strict_add_signed(distance as isize);
    OpenOptions::new().write(true).open(path).unwrap().write_all_at(&[pack[at] ^ 4], at as u64).unwrap();
}

#[test]
fn damage_costs_only_its_chunk_and_the_tools_name_what_is_lost() {
    let Some(cluster) = crate::files::up("damage") else { return };
    let files: Vec<Vec<u8>> = (0..need::rounds(20)).map(|n| content(n, 100_000)).collect();
    files.iter().enumerate().for_each(|(n, bytes)| write(&cluster, 1, &format!("f{n}"), bytes).unwrap());
    complete(&cluster);
    cluster.down();
    // A bit of a content, of a length, and of a name. Then the same content on all nodes.
    for (node, distance) in [(1, 500), (2, -38), (3, -20)] {
        flip(&cluster, node, &files[usize::from(node)], distance);
        flip(&cluster, node, &files[7], 99_000);
    }
    cluster.start();
    let status = wait::until("the lost file is found", WAIT_MAX, || {
        let status = cluster.status();
        let settled =
            |node: &Value| node["account"]["files_chunks_missing"] == 1 && node["account"]["files_lost"] == 1;
        status["nodes"]
            .as_array()
            .unwrap()
            .iter()
            .all(settled)
            .then(|| status.clone())
            .ok_or(status.to_string())
    });
    assert_eq!(status["lost_files"], json!({ "files": 1, "paths": ["var/f7"] }));
    assert!(!status["sentence"].as_str().unwrap().contains("nothing that was acknowledged"), "{status}");
    for (node, (n, bytes)) in (1..=3).flat_map(|node| files.iter().enumerate().map(move |file| (node, file)))
    {
        match fs::read(path(&cluster, node, &format!("f{n}"))) {
            Ok(found) => assert!(found == *bytes && n != 7, "f{n} on n{node}"),
            Err(error) => assert_eq!((n, error.raw_os_error()), (7, Some(libc::EIO))),
        }
    }
    for (words, code) in
        [(&["status"][..], 0), (&["doctor"], 5), (&["files", "heal"], 1), (&["files", "scrub"], 1)]
    {
        let ran = cluster.plait(words);
        assert!(
            ran.code == Some(code) && ran.out.contains("var/f7") && !ran.out.contains("all are sound"),
            "{ran}"
        );
    }
    let (node, of_files) = (http(&cluster, 2, "/readyz"), http(&cluster, 2, "/readyz/files"));
    assert!(
        node.starts_with("HTTP/1.1 200") && node.contains("lost files: 1") && !node.contains("f7"),
        "{node}"
    );
    assert!(of_files.starts_with("HTTP/1.1 503"), "{of_files}");
    assert!(
        fs::read_to_string(cluster.dir().join("logs/n2.log"))
            .unwrap()
            .contains("a part of a pack is damaged")
    );

    write(&cluster, 2, "copy", &files[7]).unwrap();
    complete(&cluster);
    assert!(
        fs::read(path(&cluster, 3, "f7")).unwrap() == files[7],
        "the same bytes under any name repair it"
    );
    flip(&cluster, 3, &files[9], 1);
    let scrub = cluster.plait(&["files", "scrub", "--json"]).ok().json();
    assert_eq!((&scrub["nodes"][2]["damaged"], &scrub["nodes"][2]["missing"]), (&json!(1), &json!(0)));

    cluster.plait(&["kill", "n1"]).ok();
    cluster.plait(&["cut", "n1|n2,n3"]).ok();
    cluster.plait(&["start", "n1", "--refill", "--no-wait"]).ok();
    wait::until("n1 answers", WAIT_MAX, || {
        account(&cluster, 1).is_object().then_some(()).ok_or(String::new())
    });
    let heal = cluster.plait(&["files", "heal"]).ok();
    assert!(heal.out.lines().next().unwrap().contains("not up to date"), "{heal}");
}

/// The bytes that a node has sent on the lane for transfers.
fn transferred(cluster: &Cluster, node: u8) -> u64 {
    let metrics = http(cluster, node, "/metrics");
    let lines = metrics
        .lines()
        .filter(|line| line.starts_with("plait_peer_bytes_total") && line.contains("transfer"));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

#[test]
fn a_slow_link_carries_each_content_about_once() {
    const BYTES: usize = 8 << 20;
    let Some(cluster) = crate::files::up("slow-link") else { return };
    cluster.plait(&["sql", "-e", "CREATE TABLE t (id INT PRIMARY KEY)"]).ok();
    cluster.plait(&["stop", "n3"]).ok();
    write(&cluster, 1, "missed", &content(1, BYTES)).unwrap();
    for link in ["n1-n2", "n1-n3", "n2-n3"] {
        cluster.plait(&["throttle", link, "--rate", "20mbit"]).ok();
    }
    let sent = || transferred(&cluster, 1) + transferred(&cluster, 2);
    let before = sent();
    cluster.plait(&["start", "n3"]).ok();
    cluster.note();
    complete(&cluster);
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| write(&cluster, 1, "new", &content(2, BYTES)));
        for id in (1..).take_while(|_| !writer.is_finished()) {
            cluster.plait(&["sql", "n1", "-e", &format!("INSERT INTO t VALUES ({id})")]).ok();
        }
        writer.join().unwrap().unwrap();
    });
    assert!(fs::read(path(&cluster, 3, "new")).unwrap() == content(2, BYTES));
    assert!(sent() - before < 5 * BYTES as u64, "{} bytes for three copies of {BYTES}", sent() - before);
}

#[test]
#[ignore = "nightly"]
fn a_full_disk_is_named_and_its_space_comes_back() {
    let mut cluster = Cluster::new("full-contents");
    cluster.set("limits.segment_bytes", "4MiB");
    if !need::met("fuse", cluster.start()["files"].is_string(), "can't be used here") {
        return;
    }
    cluster.plait(&["stop", "n3"]).ok();
    let Some(disk) = onto_small_disk(&cluster, "n3", 48) else { return };
    // Chunks that a node has fetched may be removed sooner than those that a writer has sent to it.
    (0..50).for_each(|n| write(&cluster, 1, &format!("f{n}"), &content(n, 1 << 20)).unwrap());
    cluster.plait(&["start", "n3"]).ok();
    cluster.note();
    wait::until("n3 is full", WAIT_MAX, || {
        (account(&cluster, 3)["files_disk_full"] == true)
            .then_some(())
            .ok_or_else(|| cluster.status().to_string())
    });
    for words in [&["status"][..], &["doctor"], &["files", "heal"]] {
        let ran = cluster.plait(words);
        assert!(ran.out.contains("The disk of n3 is full"), "{ran}");
    }
    assert!(http(&cluster, 3, "/readyz").contains("the disk is full"));
    assert_eq!(
        write(&cluster, 3, "more", &content(99, 2 << 20)).unwrap_err().raw_os_error(),
        Some(libc::ENOSPC)
    );

    (2..50).for_each(|n| fs::remove_file(path(&cluster, 1, &format!("f{n}"))).unwrap());
    wait::until("the space is back", WAIT_MAX, || {
        let packs =
            fs::read_dir(disk.0.join("contents")).unwrap().filter_map(|pack| pack.ok()?.metadata().ok());
        let bytes: u64 = packs.map(|pack| pack.blocks() * 512).sum();
        (bytes < 8 << 20).then_some(()).ok_or(format!("{bytes} bytes"))
    });
    write(&cluster, 3, "more", &content(99, 10 << 20)).unwrap();
    cluster.plait(&["stop", "n3"]).ok();
    cluster.plait(&["start", "n3", "--refill"]).ok();
    cluster.note();
    complete(&cluster);
    assert!(fs::read(path(&cluster, 3, "f1")).unwrap() == content(1, 1 << 20));
    cluster.down();
}

#[test]
fn a_log_is_merged_while_it_is_read_and_its_lock_survives_a_sleep() {
    let mut cluster = Cluster::new("log-sleep");
    cluster.set("limits.lock_timeout", "3s");
    if !need::met("fuse", cluster.start()["files"].is_string(), "can't be used here") {
        return;
    }
    let leader = cluster.leader();
    let follower = leader % 3 + 1;
    let mut log = OpenOptions::new().create(true).append(true).open(path(&cluster, follower, "log")).unwrap();
    log.lock().unwrap();
    let mut lines = String::new();
    for n in 0..need::rounds(1000) {
        let line = format!("{n:099}\n");
        log.write_all(line.as_bytes()).unwrap();
        lines += &line;
        if n % 100 == 0 {
            assert!(fs::read_to_string(path(&cluster, leader, "log")).unwrap() == lines);
        }
    }
    wait::until("the extents are merged", WAIT_MAX, || {
        let extents = account(&cluster, follower)["files_extents"].as_u64().unwrap();
        (extents < 30 + lines.len() as u64 / 16_384).then_some(()).ok_or(format!("{extents} extents"))
    });

    let processes = cluster.note();
    processes.iter().for_each(|process: &Process| process.signal(libc::SIGSTOP));
    wait::hold_fault(Duration::from_secs(4));
    processes.iter().for_each(|process| process.signal(libc::SIGCONT));
    cluster.whole();
    log.write_all(b"awake\n").unwrap();
    assert!(File::open(path(&cluster, leader, "log")).unwrap().try_lock().is_err());
    drop(log);
    cluster.plait(&["power-off", "site"]).ok();
    cluster.start();
    assert!(fs::read_to_string(path(&cluster, leader, "log")).unwrap() == lines + "awake\n");
}

#[test]
fn the_tools_state_the_promise_in_force() {
    let mut cluster = Cluster::up("promises-in-force");
    cluster.whole();
    let said = |cluster: &Cluster| {
        [
            cluster.plait(&["status"]).ok().out,
            cluster.plait(&["doctor"]).out,
            http(cluster, 1, "/readyz?verbose"),
        ]
    };
    assert!(cluster.status()["sentence"].to_string().contains("nothing that was acknowledged is lost"));
    cluster.shell("plait cache CONFIG SET repl-ack '1:async 2:async'").ok();
    wait::until("each tool names the async databases", WAIT_MAX, || {
        let is_right = |text: &String| {
            text.contains("async in databases 1, 2") && !text.contains("nothing that was acknowledged")
        };
        said(&cluster).into_iter().find(|text| !is_right(text)).map_or(Ok(()), Err)
    });
    assert!(http(&cluster, 1, "/readyz").ends_with("\r\n\r\nready\n"));
    run(cluster.command(&[]).args(["cache", "CONFIG", "SET", "repl-ack", "quorum"]), WAIT_MAX).ok();
    wait::until("every database is quorum", WAIT_MAX, || {
        let sentence = cluster.status()["sentence"].to_string();
        sentence.contains("nothing that was acknowledged is lost").then_some(()).ok_or(sentence)
    });
    cluster.down();
    ["galera_compat", "cache.classic", "files.classic"].into_iter().for_each(|key| cluster.set(key, "on"));
    cluster.start();
    for text in said(&cluster).into_iter().chain([http(&cluster, 1, "/readyz")]) {
        assert!(
            text.contains("galera_compat: lost updates")
                && text.contains("classic: acknowledged writes can be lost"),
            "{text}"
        );
        assert!(!text.contains("nothing that was acknowledged") && !text.contains(" none "), "{text}");
    }
}
