//! Tests with real mounts of a tree, without replication. Two mounts of one tree act as two nodes.
//!
//! Each test needs `/dev/fuse` and permission to mount. If either is missing, the test prints a line that
//! begins with `skipped: `.
#![cfg(target_os = "linux")]

mod cluster;

use cluster::Node;
use plait_base::Draws;
use plait_files::op::Change;
use plait_files::{Ino, Request, Stale};
use plait_mount::{Backend, Mount, Options};
use plait_tests::need;
use rustix::fs::{FallocateFlags, Timestamps};
use rustix::io::Errno;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::sync::{Arc, Barrier};
use std::thread;
use std::time::{Duration, Instant};

/// Two nodes with a mount each.
struct Two {
    nodes: [Node; 2],
    mounts: [Mount; 2],
    folders: [PathBuf; 2],
}

/// Makes an empty directory for a test's mount.
fn folder(test: &str, node: usize) -> PathBuf {
    let folder = std::env::temp_dir().join(format!("plait-mount-{}-{test}-{node}", std::process::id()));
    fs::create_dir_all(&folder).unwrap();
    folder
}

fn can_mount() -> bool {
    plait_mount::available()
        .map_or_else(|why| need::met("fuse", false, &format!("can't be used: {why}")), |_| true)
}

impl Two {
    /// Returns `None` if mounting is not possible on this machine.
    fn new(test: &str, cache: Duration) -> Option<Two> {
        if !can_mount() {
            return None;
        }
        let [a, b, _] = cluster::cluster();
        let folders = [0, 1].map(|node| folder(test, node));
        let mount = |node: &Node, folder: &PathBuf| {
            let options = Options { cache, ..Options::new(folder) };
            plait_mount::mount(Arc::new(node.clone()), options).unwrap()
        };
        let mounts = [mount(&a, &folders[0]), mount(&b, &folders[1])];
        Some(Two { nodes: [a, b], mounts, folders })
    }

    /// Path of a file in the writable directory `var`, under the given node's mount.
    fn path(&self, node: usize, name: &str) -> PathBuf {
        self.folders[node].join("var").join(name)
    }

    fn open(&self, node: usize, name: &str) -> File {
        OpenOptions::new().read(true).write(true).open(self.path(node, name)).unwrap()
    }
}

impl Drop for Two {
    fn drop(&mut self) {
        for folder in &self.folders {
            rustix::mount::unmount(folder, rustix::mount::UnmountFlags::DETACH).unwrap();
            plait_mount::remove(folder);
        }
    }
}

fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let begin = Instant::now();
    while !holds() {
        assert!(begin.elapsed() < Duration::from_secs(20), "{what}");
        thread::yield_now();
    }
}

#[test]
fn another_node_sees_each_change_at_once() {
    let Some(two) = Two::new("changes", Duration::ZERO) else { return };
    let (a, b) = (|name| two.path(0, name), |name| two.path(1, name));
    assert_eq!(fs::read(b("page")).unwrap_err().kind(), io::ErrorKind::NotFound);
    fs::write(a("page"), "one").unwrap();
    assert_eq!(fs::read(b("page")).unwrap(), b"one");
    fs::write(b("next"), "two").unwrap();
    fs::rename(b("next"), b("page")).unwrap();
    assert_eq!(fs::read(a("page")).unwrap(), b"two");
    assert!(!fs::exists(a("next")).unwrap());
    fs::create_dir(a("folder")).unwrap();
    fs::hard_link(b("page"), b("folder/page")).unwrap();
    assert_eq!(fs::metadata(a("page")).unwrap().nlink(), 2);
    std::os::unix::fs::symlink("folder/page", b("link")).unwrap();
    assert_eq!(fs::read(a("link")).unwrap(), b"two");
    fs::remove_file(b("folder/page")).unwrap();
    fs::remove_dir(a("folder")).unwrap();
    let names = fs::read_dir(b("")).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.collect();
    names.sort();
    assert_eq!(names, ["link", "page"]);
}

#[test]
fn only_some_directories_can_be_changed() {
    let Some(two) = Two::new("read-only", Duration::ZERO) else { return };
    for place in ["file", "pub/file", "app/file"] {
        let error = fs::write(two.folders[0].join(place), "x").unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::ReadOnlyFilesystem, "{place}");
    }
    for place in ["var/file", "pub/media/file", "pub/static/file", "app/etc/file"] {
        fs::write(two.folders[0].join(place), "x").unwrap();
        assert_eq!(fs::read(two.folders[1].join(place)).unwrap(), b"x");
    }
}

#[test]
fn a_hundred_small_writes_cost_few_log_entries() {
    let Some(two) = Two::new("entries", Duration::ZERO) else { return };
    // Opening the first file begins the node's session (`life`), which also takes a log entry.
    fs::write(two.path(0, "first"), "x").unwrap();
    let before = two.nodes[0].entries();
    let mut file = File::create_new(two.path(0, "page")).unwrap();
    (0..100).for_each(|line| writeln!(file, "line {line}").unwrap());
    drop(file);
    // One entry creates the file, and one holds its content. The content takes more entries if another process
    // looks at the file, or if there is a long pause.
    let entries = two.nodes[0].entries() - before;
    assert!((2..=5).contains(&entries), "{entries} entries");
}

#[test]
fn pages_are_dropped_when_an_old_time_hides_a_change() {
    let Some(two) = Two::new("hidden", Duration::ZERO) else { return };
    fs::write(two.path(0, "page"), "old").unwrap();
    let reader = two.open(1, "page");
    let read = || {
        let mut content = [0; 3];
        reader.read_exact_at(&mut content, 0).unwrap();
        content
    };
    assert_eq!(&read(), b"old");
    let time = fs::metadata(two.path(0, "page")).unwrap().modified().unwrap();
    for content in [b"new", b"two", b"six"] {
        let writer = two.open(0, "page");
        writer.write_all_at(content, 0).unwrap();
        writer.set_modified(time).unwrap();
        assert_eq!(&read(), content);
    }
    // The answer to `chmod` contains the new time, but does not make the kernel drop pages.
    let writer = two.open(0, "page");
    writer.write_all_at(b"ten", 0).unwrap();
    writer.sync_all().unwrap();
    reader.set_permissions(Permissions::from_mode(0o600)).unwrap();
    assert_eq!(&read(), b"ten");
}

#[test]
fn a_cache_with_a_time_is_stale_until_the_node_reports_a_change() {
    let Some(two) = Two::new("cache", Duration::from_secs(3600)) else { return };
    fs::write(two.path(0, "page"), "old").unwrap();
    let reader = two.open(1, "page");
    let read = || {
        let mut content = [0; 3];
        reader.read_exact_at(&mut content, 0).unwrap();
        content
    };
    assert_eq!(&read(), b"old");
    fs::write(two.path(0, "page"), "new").unwrap();
    assert_eq!(&read(), b"old");
    two.mounts[1].invalidate(Stale::Pages(Ino(reader.metadata().unwrap().ino())));
    wait_until("the kernel still has the old page", || &read() == b"new");
}

#[test]
fn appended_lines_of_two_nodes_are_all_there() {
    // Enough lines for several pages, because the kernel splits writes at page boundaries.
    const LINES: usize = 1000;
    let Some(two) = Two::new("append", Duration::ZERO) else { return };
    fs::write(two.path(0, "log"), "").unwrap();
    let begin = Barrier::new(2);
    thread::scope(|scope| {
        for node in 0..2 {
            let (two, begin) = (&two, &begin);
            scope.spawn(move || {
                let mut log = OpenOptions::new().append(true).open(two.path(node, "log")).unwrap();
                begin.wait();
                (0..LINES).for_each(|line| log.write_all(format!("{node} {line}\n").as_bytes()).unwrap());
            });
        }
    });
    let text = fs::read_to_string(two.path(0, "log")).unwrap();
    assert_eq!(fs::read_to_string(two.path(1, "log")).unwrap(), text);
    for node in ["0 ", "1 "] {
        let lines: Vec<usize> = text
            .lines()
            .filter_map(|line| line.strip_prefix(node))
            .map(|line| line.parse().unwrap())
            .collect();
        assert_eq!(lines, (0..LINES).collect::<Vec<_>>());
    }
}

#[test]
fn a_removed_file_lives_until_it_is_closed() {
    let Some(two) = Two::new("removed", Duration::ZERO) else { return };
    fs::write(two.path(0, "page"), "text").unwrap();
    let file = two.open(1, "page");
    fs::remove_file(two.path(0, "page")).unwrap();
    assert!(!fs::exists(two.path(1, "page")).unwrap());
    assert_eq!(file.metadata().unwrap().nlink(), 0);
    file.write_all_at(b"TE", 0).unwrap();
    let mut content = [0; 4];
    file.read_exact_at(&mut content, 0).unwrap();
    assert_eq!(&content, b"TExt");
    drop(file);
    wait_until("the file is not reported as closed", || two.nodes[1].open_files() == 0);
}

#[test]
fn locks_exclude_other_nodes_and_carry_the_content() {
    const ROUNDS: u32 = 100;
    let Some(two) = Two::new("locks", Duration::ZERO) else { return };
    fs::write(two.path(0, "counter"), "0").unwrap();
    thread::scope(|scope| {
        for node in [0, 1, 0, 1] {
            let two = &two;
            scope.spawn(move || {
                let file = two.open(node, "counter");
                for _ in 0..ROUNDS {
                    file.lock().unwrap();
                    let mut text = [0; 8];
                    let bytes = file.read_at(&mut text, 0).unwrap();
                    let count: u32 = std::str::from_utf8(&text[..bytes]).unwrap().parse().unwrap();
                    file.write_all_at((count + 1).to_string().as_bytes(), 0).unwrap();
                    file.unlock().unwrap();
                }
            });
        }
    });
    assert_eq!(fs::read_to_string(two.path(0, "counter")).unwrap(), (4 * ROUNDS).to_string());
}

#[test]
fn a_process_that_waits_for_a_lock_can_be_killed() {
    if !need::on_path("flock") {
        return;
    }
    let Some(two) = Two::new("killed", Duration::ZERO) else { return };
    fs::write(two.path(0, "lock"), "").unwrap();
    let holder = two.open(0, "lock");
    holder.lock().unwrap();
    let flock = Command::new("flock").arg(two.path(1, "lock")).arg("true").stdin(Stdio::null()).spawn();
    let mut waiter = flock.unwrap();
    wait_until("nobody waits for the lock", || two.nodes[1].waiting_locks() == 1);
    waiter.kill().unwrap();
    assert!(!waiter.wait().unwrap().success());
    assert_eq!(two.nodes[1].waiting_locks(), 0);
    // Closing a descriptor releases its lock.
    drop(holder);
    wait_until("the lock is not released", || two.open(1, "lock").try_lock().is_ok());
}

#[test]
fn a_write_that_fails_later_is_reported_once() {
    let Some(two) = Two::new("full", Duration::ZERO) else { return };
    let page = two.path(0, "page");
    fs::write(&page, "ten bytes!").unwrap();
    let file = two.open(0, "page");
    let change = Change::Bound { bytes_max: 10, files_max: 1000 };
    two.nodes[0]
        .ask(Request::Change { change, life: None, by_kernel: false }, Box::new(|done| drop(done.unwrap())));
    file.write_all_at(b"new words.", 0).unwrap();
    assert_eq!(file.sync_all().unwrap_err().kind(), io::ErrorKind::StorageFull);
    file.sync_all().unwrap();
    let read = || {
        let mut content = [0; 10];
        file.read_exact_at(&mut content, 0).unwrap();
        content
    };
    wait_until("the kernel has pages that were never stored", || &read() == b"ten bytes!");
    let durable = OpenOptions::new().write(true).custom_flags(libc::O_SYNC).open(page).unwrap();
    assert_eq!(durable.write_all_at(b"new words.", 0).unwrap_err().kind(), io::ErrorKind::StorageFull);
}

#[test]
fn a_mount_ends_while_it_is_used() {
    if !can_mount() {
        return;
    }
    let folder = folder("busy", 0);
    let [node, ..] = cluster::cluster();
    let mount = plait_mount::mount(Arc::new(node), Options::new(&folder)).unwrap();
    let path = folder.join("var/page");
    let file = File::create(&path).unwrap();
    mount.end().unwrap();
    assert_eq!(File::create(&path).unwrap_err().kind(), io::ErrorKind::NotADirectory);
    file.write_all_at(b"the file can be used until it is closed", 0).unwrap();
    file.sync_all().unwrap();
    drop(file);
    fs::remove_file(&folder).unwrap();
}

/// This test runs itself in a child process. The child mounts the directory and is then killed.
#[test]
fn a_dead_process_leaves_a_mount_that_can_be_cleared() {
    const FOLDER: &str = "PLAIT_TEST_MOUNT";
    if let Some(folder) = std::env::var_os(FOLDER) {
        let [node, ..] = cluster::cluster();
        let _mount = plait_mount::mount(Arc::new(node), Options::new(folder)).unwrap();
        io::copy(&mut io::stdin(), &mut io::sink()).unwrap();
        return;
    }
    if !can_mount() {
        return;
    }
    let folder = folder("dead", 0);
    assert!(!plait_mount::clear(&folder).unwrap());
    let mut process = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "a_dead_process_leaves_a_mount_that_can_be_cleared"])
        .env(FOLDER, &folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    wait_until("the other process mounts nothing", || folder.join("var").is_dir());
    process.kill().unwrap();
    process.wait().unwrap();
    let state = || rustix::fs::statfs(&folder).map(drop);
    assert_eq!(state(), Err(Errno::NOTCONN));
    assert!(plait_mount::clear(&folder).unwrap());
    assert_eq!(state(), Ok(()));
    fs::remove_file(&folder).unwrap();
}

/// Limits of the random test: `FILE_BYTES_MAX` for the file size, `RANGE_BYTES_MAX` for one operation's
/// range.
const FILE_BYTES_MAX: u64 = 300_000;
const RANGE_BYTES_MAX: u64 = 70_000;

/// Applies one random change to both `file` and the in-memory `model`.
fn change(draws: &mut Draws, file: &File, model: &mut Vec<u8>) -> String {
    let at = draws.below(FILE_BYTES_MAX);
    let bytes = draws.between(1, RANGE_BYTES_MAX);
    let size = model.len() as u64;
    let grown = (at + bytes).max(size) as usize;
    let zero = |model: &mut [u8]| {
        let (from, to) = (at.min(size) as usize, (at + bytes).min(size) as usize);
        model[from..to].fill(0);
    };
    let allocate = |flags| rustix::fs::fallocate(file, flags, at, bytes).unwrap();
    match draws.below(8) {
        0..4 => {
            let content: Vec<u8> = (0..bytes).map(|_| draws.next_u64() as u8).collect();
            // Write in small pieces, which the mount merges.
            for (piece, content) in content.chunks(9_000).enumerate() {
                file.write_all_at(content, at + piece as u64 * 9_000).unwrap();
            }
            model.resize(grown, 0);
            model[at as usize..][..content.len()].copy_from_slice(&content);
            format!("write {bytes} at {at}")
        }
        4 => {
            file.set_len(at).unwrap();
            model.resize(at as usize, 0);
            format!("truncate to {at}")
        }
        5 => {
            allocate(FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE);
            zero(model);
            format!("hole of {bytes} at {at}")
        }
        6 => {
            allocate(FallocateFlags::ZERO_RANGE);
            zero(model);
            model.resize(grown, 0);
            format!("zeros of {bytes} at {at}")
        }
        _ => {
            let from = draws.below(size.max(1));
            let bytes = bytes.min(size - from.min(size)).min(from.abs_diff(at));
            let (mut from_at, mut to_at) = (from, at);
            let copied =
                rustix::fs::copy_file_range(file, Some(&mut from_at), file, Some(&mut to_at), bytes as usize);
            assert_eq!(copied, Ok(bytes as usize));
            let piece = model[from as usize..][..bytes as usize].to_vec();
            if bytes > 0 {
                model.resize(model.len().max((at + bytes) as usize), 0);
                model[at as usize..][..bytes as usize].copy_from_slice(&piece);
            }
            format!("copy {bytes} from {from} to {at}")
        }
    }
}

/// Two nodes change one file in turns, and both read it through descriptors that stay open. Like `fsx`, with
/// two nodes.
/// `PLAIT_STEPS` sets the number of changes, and `PLAIT_SEED` sets the random seed.
#[test]
fn two_nodes_agree_about_random_changes() {
    let Some(two) = Two::new("random", Duration::ZERO) else { return };
    let setting = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let steps = setting("PLAIT_STEPS").unwrap_or(1500);
    let seed = setting("PLAIT_SEED").unwrap_or(1);
    let mut draws = Draws::new(seed, "two mounts", 0);
    File::create(two.path(0, "page")).unwrap();
    let mut files = [0, 1].map(|node| two.open(node, "page"));
    let mut model = Vec::new();
    for step in 0..steps {
        let writer = draws.below(2) as usize;
        let before = files[writer].metadata().unwrap();
        let done = change(&mut draws, &files[writer], &mut model);
        let case = format!("seed {seed}, step {step}: node {writer}: {done}");
        if draws.chance(200) {
            let time = |seconds, nanoseconds| rustix::fs::Timespec { tv_sec: seconds, tv_nsec: nanoseconds };
            let times = Timestamps {
                last_access: time(before.atime(), before.atime_nsec()),
                last_modification: time(before.mtime(), before.mtime_nsec()),
            };
            rustix::fs::futimens(&files[writer], &times).unwrap();
        }
        // The descriptor stays open, so only a sync confirms its writes.
        files[writer].sync_data().unwrap();
        let reader = draws.below(2) as usize;
        if draws.chance(50) {
            files[reader] = two.open(reader, "page");
        }
        // A real node makes this call when another node has changed a file.
        two.mounts[1 - writer].invalidate(Stale::Pages(Ino(before.ino())));
        // A process may read without asking for the size first.
        if draws.chance(500) {
            assert_eq!(files[reader].metadata().unwrap().len(), model.len() as u64, "{case}");
        }
        let at = draws.below(FILE_BYTES_MAX) as usize;
        let mut content = vec![0; draws.between(1, RANGE_BYTES_MAX) as usize];
        let bytes = files[reader].read_at(&mut content, at as u64).unwrap();
        let expected = &model[at.min(model.len())..(at + content.len()).min(model.len())];
        assert!(content[..bytes] == *expected, "{case}: node {reader} reads other bytes from {at} on");
    }
    let read = [0, 1].map(|node| fs::read(two.path(node, "page")).unwrap());
    assert!(read == [model.clone(), model], "seed {seed}: the nodes differ at the end");
}
