//! The disk budget: no amount of writes ends a node, growth is refused near the reserve, and the user gets out again.
//!
//! All three nodes share one small disk. That is a tmpfs where this user may mount one, and otherwise `host.disk_bytes_max`.

use crate::disks::SmallDisk;
use plait_library::resp::{Answer, Connection, encode};
use plait_tests::cluster::Cluster;
use plait_tests::raw::{Raw, Told};
use plait_tests::{need, wait};
use serde_json::Value;
use std::fs;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(180);
const VALUE_BYTES: usize = 10_000;
/// The number of commands in one pipeline.
const BATCH: u64 = 50;

/// The cluster must end before its disk is unmounted, so it comes first.
struct OnSmallDisk {
    cluster: Cluster,
    tmpfs: Option<SmallDisk>,
    mebibytes: u32,
}

fn on_small_disk(test: &str, mebibytes: u32, settings: &[(&str, &str)]) -> OnSmallDisk {
    let mut cluster = Cluster::new(test);
    let disk = SmallDisk::if_allowed(&cluster.home, mebibytes);
    if disk.is_none() {
        cluster.set("host.disk_bytes_max", &format!("{}MiB", mebibytes / 3));
    }
    for (key, value) in settings {
        cluster.set(key, value);
    }
    OnSmallDisk { cluster, tmpfs: disk, mebibytes }
}

fn small(test: &str) -> OnSmallDisk {
    on_small_disk(test, 270, &[("limits.segment_bytes", "2MiB")])
}

/// Bytes that differ for each seed, so that no two chunks are alike.
fn noise(seed: u64, bytes: usize) -> Vec<u8> {
    let word = |at: u64| (seed << 32 | at).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29).to_le_bytes();
    (0..).flat_map(word).take(bytes).collect()
}

fn used_bytes(path: &Path) -> u64 {
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    fs::metadata(path).map_or(0, |meta| meta.blocks() * 512)
        + entries.map(|it| used_bytes(&it.path())).sum::<u64>()
}

fn cache(cluster: &Cluster) -> Connection {
    crate::cache::connect(cluster.base + 7).expect("the cache serves")
}

/// Sets the keys of one batch to a value that depends on `turn`. Returns the answers.
fn set_batch(cache: &mut Connection, batch: u64, turn: u64) -> Vec<Answer> {
    let value = noise(turn, VALUE_BYTES);
    let set = |key: u64| encode(&[b"SET", format!("session:{key}").as_bytes(), &value]);
    cache
        .send(&(batch * BATCH..(batch + 1) * BATCH).flat_map(set).collect::<Vec<u8>>())
        .expect("it is connected");
    (0..BATCH).map(|_| cache.read().expect("each command is answered")).collect()
}

fn rewrite_sessions(cluster: &Cluster, sessions: u64, turns: std::ops::Range<u64>) {
    let mut cache = cache(cluster);
    for (turn, batch) in turns.flat_map(|turn| (0..sessions / BATCH).map(move |batch| (turn, batch))) {
        let answers = set_batch(&mut cache, batch, turn);
        assert!(answers.iter().all(|it| matches!(it, Answer::Text(_))), "turn {turn}: {answers:?}");
    }
}

fn disk_finding(cluster: &Cluster) -> Option<Value> {
    disk_finding_in(&cluster.status())
}

fn disk_finding_in(status: &Value) -> Option<Value> {
    status["findings"].as_array()?.iter().find(|it| it["about"] == "disk").cloned()
}

impl OnSmallDisk {
    fn assert_sound(&self) {
        let nodes = self.cluster.status()["nodes"].as_array().cloned().expect("a list");
        assert!(nodes.iter().all(|node| node["crashes"] == 0), "{nodes:?}");
        let used: u64 =
            ["n1", "n2", "n3"].iter().map(|node| used_bytes(&self.cluster.dir().join(node))).sum();
        assert!(used < u64::from(self.mebibytes) << 20, "{used}");
    }

    /// Calls `add` until it is refused. Checks that `status` warns before, and then advises `remedy`.
    fn fill(&self, remedy: &str, mut add: impl FnMut(u64) -> bool) -> u64 {
        let (mut added, mut has_warned) = (0, false);
        while add(added) {
            added += 1;
            assert!(added < 2000, "nothing is refused");
            has_warned = has_warned
                || added % 8 == 0 && disk_finding(&self.cluster).is_some_and(|it| it["serious"] == false);
        }
        assert!(has_warned && added > 20, "{added}");

        // A share varies a little while the other nodes write checkpoints, so there may be room again after a refusal.
        let finding = wait::until("status says that the disk is full, and that writes fail", LIMIT, || {
            while add(added) {
                added += 1;
            }

            let status = self.cluster.status();
            let finding = disk_finding_in(&status).filter(|it| it["serious"] == true);
            finding.filter(|_| status["available"] == false).ok_or_else(|| status.to_string())
        });
        assert!(finding["next"].as_str().is_some_and(|next| next.starts_with(remedy)), "{finding}");
        added
    }

    /// Checks that SQL and the cache refuse growth, also after a restart.
    fn assert_full_across_a_restart(&self) {
        for is_restarted in [false, true] {
            if is_restarted {
                self.cluster.down();
                self.cluster.start();
            }
            let told =
                Raw::open(&self.cluster, 2).query("INSERT INTO t (body) VALUES (REPEAT('x', 8000000))");
            assert_eq!(told.error(), Some(1114), "{told:?}");
            let answer =
                cache(&self.cluster).ask(&["SETRANGE", "more", "30000000", "x"]).expect("it is answered");
            assert!(matches!(&answer, Answer::Error(why) if why.starts_with("OOM")), "{answer:?}");
            self.assert_sound();
        }
    }

    fn assert_grows_again(&self) {
        wait::until("the disk has room again", LIMIT, || {
            disk_finding(&self.cluster).map_or(Ok(()), |it| Err(it.to_string()))
        });
        Raw::open(&self.cluster, 3).ok("INSERT INTO t (body) VALUES (REPEAT('x', 1000000))");
        rewrite_sessions(&self.cluster, BATCH, 0..1);
        self.assert_sound();
        self.cluster.plait(&["wait", "--for", "equal"]).ok();
    }

    fn start_with_table(&self) -> Value {
        let card = self.cluster.start();
        Raw::open(&self.cluster, 1).ok("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, body LONGBLOB)");
        card
    }
}

/// Rewrites the sessions with all nodes, with a follower down, and while that one catches up.
fn survives_rewritten_sessions(disk: &OnSmallDisk, sessions: u64, turns: u64) {
    let cluster = &disk.cluster;
    cluster.start();
    rewrite_sessions(cluster, sessions, 0..turns);

    let follower = format!("n{}", cluster.leader() % 3 + 1);
    cluster.plait(&["stop", &follower]).ok();
    rewrite_sessions(cluster, sessions, turns..2 * turns);

    let starting = cluster.begin(&["start", &follower]);
    rewrite_sessions(cluster, sessions, 2 * turns..2 * turns + 4);
    starting.end(LIMIT).ok();
    cluster.note();

    disk.assert_sound();
    cluster.plait(&["wait", "--for", "equal"]).ok();
    let last = cache(cluster).ask(&["GET", "session:7"]).expect("it is answered");
    assert!(last == Answer::Bytes(noise(2 * turns + 3, VALUE_BYTES)));
}

#[test]
fn rewritten_sessions_end_no_node() {
    survives_rewritten_sessions(&small("space-sessions"), 1500, 10);
}

#[test]
#[ignore = "nightly"]
fn five_gigabytes_of_sessions_end_no_node_on_one_gibibyte() {
    survives_rewritten_sessions(&on_small_disk("space-gigabytes", 1024, &[]), 6000, 84);
}

#[test]
fn rewritten_rows_end_no_node() {
    let disk = small("space-rewrites");
    disk.start_with_table();
    (1..=12).for_each(|id| {
        Raw::open(&disk.cluster, 1).ok(&format!("INSERT INTO t VALUES ({id}, REPEAT('a', 1000000))"))
    });

    std::thread::scope(|scope| {
        for id in 1..=12 {
            let mut client = Raw::open(&disk.cluster, id % 3 + 1);
            let rewrite = move |letter: char| {
                format!("UPDATE t SET body = REPEAT('{letter}', 1000000) WHERE id = {id}")
            };
            scope.spawn(move || ('b'..='p').for_each(|letter| client.ok(&rewrite(letter))));
        }
    });
    disk.assert_sound();
}

#[test]
fn rows_fill_the_disk_and_are_deleted() {
    let disk = small("space-rows");
    disk.start_with_table();
    let mut clients = [1, 2, 3].map(|node| Raw::open(&disk.cluster, node));
    let rows = disk.fill("delete rows", |row| {
        let told = clients[row as usize % 3].query("INSERT INTO t (body) VALUES (REPEAT('x', 200000))");
        assert!(matches!(told, Told::Ok | Told::Error(1114, ..)), "{told:?}");
        told == Told::Ok
    });
    disk.assert_full_across_a_restart();

    let mut client = Raw::open(&disk.cluster, 1);
    assert_eq!(client.query("SELECT COUNT(*) FROM t"), Told::Rows(vec![vec![Some(rows.to_string())]]));
    client.ok("DELETE FROM t");
    disk.assert_grows_again();
}

#[test]
fn a_share_below_the_reserve_gets_no_advice_to_delete() {
    let disk = small("space-advice");
    if !need::met("mount", disk.tmpfs.is_some(), "of a tmpfs is not allowed to this user") {
        return;
    }
    disk.start_with_table();
    Raw::open(&disk.cluster, 1).ok("INSERT INTO t (body) VALUES (REPEAT('x', 600000))");

    // Each share is 11 MiB now, and the reserve 12 MiB.
    let foreign_bytes = (disk.mebibytes as usize - 33) << 20;
    let mut foreign = fs::File::create(disk.cluster.home.join("foreign")).unwrap();
    foreign.write_all(&vec![1; foreign_bytes]).unwrap();
    let advised: f64 = wait::until("status advises only to make room", LIMIT, || {
        let finding = disk_finding(&disk.cluster).unwrap_or_default();
        let next = finding["next"].as_str().filter(|next| next.starts_with("make room"));
        let amount =
            next.and_then(|next| next.split_once(": free ")?.1.strip_suffix(" MiB or more")?.parse().ok());
        amount.ok_or_else(|| finding.to_string())
    });

    foreign.set_len(foreign_bytes as u64 - ((advised as u64) << 20)).unwrap();
    disk.assert_grows_again();
}

#[test]
fn keys_fill_the_disk_and_are_deleted() {
    let disk = small("space-keys");
    disk.start_with_table();
    let (mut connection, mut keys) = (cache(&disk.cluster), 0);
    disk.fill("delete keys", |batch| {
        let answers = set_batch(&mut connection, batch, 0);
        let stored = answers.iter().filter(|it| matches!(it, Answer::Text(_))).count() as u64;
        keys += stored;
        stored > 0
    });
    disk.assert_full_across_a_restart();

    let mut connection = cache(&disk.cluster);
    assert_eq!(connection.ask(&["DBSIZE"]).expect("it is answered"), Answer::Integer(keys as i64));
    connection.ask(&["FLUSHALL"]).expect("it is answered");
    disk.assert_grows_again();
}

#[test]
fn files_fill_the_disk_and_are_removed() {
    let disk = small("space-files");
    if !need::met("fuse", disk.start_with_table()["files"].is_string(), "can't be used here") {
        return;
    }
    let path = |node: u8, file: u64| disk.cluster.dir().join(format!("files/n{node}/var/f{file}"));
    let write = |file: u64| {
        let mut handle = fs::File::create(path(1, file))?;
        handle.write_all(&noise(file, 500_000)).and_then(|()| handle.sync_all())
    };
    let files = disk.fill("remove shared files", |file| match write(file) {
        Ok(()) => true,
        Err(error) if error.raw_os_error() == Some(libc::ENOSPC) => false,
        Err(error) => panic!("{error}"),
    });
    disk.assert_full_across_a_restart();

    for file in 0..files {
        assert!(fs::read(path(2, file)).expect("it was acknowledged") == noise(file, 500_000));
        fs::remove_file(path(3, file)).expect("a removal is admitted");
    }
    disk.assert_grows_again();
}

#[test]
fn a_deletion_frees_the_log_although_another_program_has_taken_the_rest() {
    let disk = small("space-foreign");
    if !need::met("mount", disk.tmpfs.is_some(), "of a tmpfs is not allowed to this user") {
        return;
    }
    disk.start_with_table();
    rewrite_sessions(&disk.cluster, 1500, 0..3);
    disk.cluster.down();

    let free_bytes = || (u64::from(disk.mebibytes) << 20).saturating_sub(used_bytes(&disk.cluster.home));
    fs::write(disk.cluster.home.join("foreign"), vec![1; free_bytes() as usize - (5 << 20)]).unwrap();
    disk.cluster.start();

    let mut connection = cache(&disk.cluster);
    assert_eq!(connection.ask(&["DBSIZE"]).expect("it is answered"), Answer::Integer(1500));
    connection.ask(&["FLUSHALL"]).expect("it is answered");
    disk.assert_grows_again();
    wait::until("the log is cut", LIMIT, || match free_bytes() >> 20 {
        40.. => Ok(()),
        mebibytes => Err(format!("{mebibytes} MiB are free")),
    });
}

#[test]
fn the_log_shrinks_with_the_cache_while_rows_are_written() {
    let cluster = Cluster::up("space-shrinks");
    let mut client = Raw::open(&cluster, 1);
    client.ok("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)");
    rewrite_sessions(&cluster, 3000, 0..4);
    let node_bytes = || ["n1", "n2", "n3"].map(|node| used_bytes(&cluster.dir().join(node)) >> 20);
    assert!(node_bytes().iter().all(|mebibytes| *mebibytes > 100), "{:?}", node_bytes());

    cache(&cluster).ask(&["FLUSHALL"]).expect("it is answered");
    wait::until("each node keeps only its open and spare segments", LIMIT, || {
        client.ok("INSERT INTO t VALUES ()");
        let mebibytes = node_bytes();
        if mebibytes.iter().all(|it| *it < 52) { Ok(()) } else { Err(format!("{mebibytes:?} MiB")) }
    });
}
