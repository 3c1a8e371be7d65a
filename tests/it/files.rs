//! Tests of the shared files on real processes: mounts of all nodes, a node that is killed, and a power cut.

mod gluster;

use plait_tests::cluster::Cluster;
use plait_tests::{need, wait};
use std::fs::{self, File, OpenOptions};
use std::io::{ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

const NODES: [u8; 3] = [1, 2, 3];

fn mount(cluster: &Cluster, node: u8) -> PathBuf {
    cluster.dir().join("files").join(format!("n{node}"))
}

/// Starts a cluster whose nodes mount the files; `None`: this machine can't mount them.
pub fn up(test: &str) -> Option<Cluster> {
    let cluster = Cluster::new(test);
    let card = cluster.start();
    if !need::met("fuse", card["files"].is_string(), "can't be used here, so the files are not mounted") {
        return None;
    }
    cluster.whole();
    mounted(&cluster);
    Some(cluster)
}

/// Waits until each node answers through its mount.
fn mounted(cluster: &Cluster) {
    for node in NODES {
        wait::until("the files are mounted", Duration::from_secs(30), || {
            let var = mount(cluster, node).join("var");
            fs::read_dir(&var).map(drop).map_err(|error| format!("{}: {error}", var.display()))
        });
    }
}

/// Waits until every node has all contents.
fn healed(cluster: &Cluster) {
    wait::until("nothing is missing", Duration::from_secs(30), || {
        let missing = cluster.plait(&["files", "heal", "--json"]).ok().json()["missing"].clone();
        if missing == serde_json::json!({ "n1": 0, "n2": 0, "n3": 0 }) {
            Ok(())
        } else {
            Err(missing.to_string())
        }
    });
}

fn write(path: &Path, text: &str) -> std::io::Result<()> {
    let mut file = File::create(path)?;
    file.write_all(text.as_bytes())
}

#[test]
fn what_one_node_has_confirmed_every_node_shows_at_once() {
    let Some(cluster) = up("files-fresh") else { return };
    for round in 0..need::rounds(1000) {
        let from = mount(&cluster, NODES[round as usize % 3]);
        let to = mount(&cluster, NODES[(round as usize + 1 + round as usize / 3 % 2) % 3]);
        let (name, text) = (format!("var/{}", round % 7), format!("round {round}"));
        write(&from.join(&name), &text).unwrap();
        assert_eq!(fs::read_to_string(to.join(&name)).unwrap(), text, "round {round}");
        assert_eq!(fs::metadata(to.join(&name)).unwrap().len(), text.len() as u64);
        fs::rename(from.join(&name), from.join("var/other")).unwrap();
        assert_eq!(fs::metadata(to.join(&name)).unwrap_err().kind(), ErrorKind::NotFound);
        assert_eq!(fs::read_to_string(to.join("var/other")).unwrap(), text);
        fs::remove_file(to.join("var/other")).unwrap();
        assert_eq!(fs::metadata(from.join("var/other")).unwrap_err().kind(), ErrorKind::NotFound);
    }
    cluster.note();
    cluster.down();
}

/// When a file is replaced with `rename`, readers must get the old or the new file, never an error.
#[test]
fn a_file_that_is_replaced_can_always_be_opened() {
    let Some(cluster) = up("files-replaced") else { return };
    let [here, there] = [1, 2].map(|node| mount(&cluster, node).join("app/etc/env.php"));
    write(&here, "0").unwrap();
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let mut newest = 0;
            while !stop.load(Relaxed) {
                let text = fs::read_to_string(&there).expect("the file is always there");
                let found = text.parse::<u64>().expect("it is whole");
                assert!(found >= newest, "{found} after {newest}");
                newest = found;
            }
        });
        for round in 1..need::rounds(1000) {
            write(&here.with_extension("new"), &round.to_string()).unwrap();
            fs::rename(here.with_extension("new"), &here).unwrap();
        }
        stop.store(true, Relaxed);
        reader.join().expect("no read failed");
    });
    cluster.note();
    cluster.down();
}

/// The kernel caches names of directories, and attributes. Each change here follows a use that fills those caches.
#[test]
fn the_kernels_cache_is_never_stale() {
    let Some(cluster) = up("files-cached") else { return };
    let [here, there] = [1, 2].map(|node| mount(&cluster, node).join("var"));
    let mode = |name: &str| fs::metadata(there.join(name)).map(|found| found.mode() & 0o777).ok();
    let stop = AtomicBool::new(false);
    std::thread::scope(|scope| {
        // This writer often holds the kernel's lock of the directory, which an invalidation needs.
        scope.spawn(|| {
            while !stop.load(Relaxed) {
                fs::create_dir(there.join("busy")).and_then(|()| fs::remove_dir(there.join("busy"))).unwrap();
            }
        });
        let probes = scope.spawn(|| {
            for _ in 0..need::rounds(300) {
                fs::create_dir(here.join("a")).and_then(|()| write(&here.join("a/file"), "text")).unwrap();
                for (name, new) in [("a", 0o750), ("a/file", 0o600), ("a", 0o700), ("a/file", 0o640)] {
                    fs::set_permissions(here.join(name), fs::Permissions::from_mode(new)).unwrap();
                    assert_eq!([mode(name), mode(name)], [Some(new); 2]);
                }
                fs::rename(here.join("a"), here.join("b")).unwrap();
                assert_eq!((mode("a/file"), mode("b/file")), (None, Some(0o640)));
                fs::remove_dir_all(here.join("b")).unwrap();
                assert_eq!(mode("b"), None);
            }
        });
        let probes = probes.join();
        stop.store(true, Relaxed);
        probes.expect("no probe was stale");
    });
    cluster.down();
}

#[test]
fn long_names_deep_trees_and_open_files_harm_nobody() {
    let Some(cluster) = up("files-extremes") else { return };
    let [here, there] = [1, 2].map(|node| mount(&cluster, node).join("var"));
    let deep = "d/".repeat(300);
    fs::create_dir_all(here.join(&deep)).unwrap();
    let longest = deep + &"x".repeat(255);
    assert_eq!(write(&here.join(format!("{longest}x")), "").unwrap_err().kind(), ErrorKind::InvalidFilename);
    let mut never_closed = File::create(here.join(&longest)).unwrap();
    never_closed.write_all(b"text").unwrap();
    wait::until("buffered writes reach other nodes", Duration::from_secs(30), || {
        let text = fs::read_to_string(there.join(&longest)).unwrap();
        if text == "text" { Ok(()) } else { Err(text) }
    });
    fs::remove_dir_all(there.join("d")).unwrap();
    assert_eq!(never_closed.metadata().unwrap().nlink(), 0);
    cluster.plait(&["kill", "n1"]).ok();
    let _any_verdict = cluster.plait(&["doctor"]);
    assert_eq!(fs::metadata(&here).unwrap_err().kind(), ErrorKind::NotADirectory, "the stale mount is gone");
    cluster.down();
}

/// Reads a growing file as `tail -f` does, until it has `lines` lines. Every read must return only written text.
fn follow(mut file: File, mut lines: usize) {
    let mut grew = Instant::now();
    while lines > 0 {
        let mut text = String::new();
        if file.read_to_string(&mut text).unwrap() > 0 {
            grew = Instant::now();
        }
        assert!(!text.contains('\0'), "nobody has written zeros: {text:?}");
        assert!(grew.elapsed() < Duration::from_secs(30), "{lines} lines are missing");
        lines -= text.matches('\n').count();
    }
}

#[test]
fn three_nodes_append_to_one_file() {
    let lines = need::rounds(500) as usize;
    let Some(cluster) = up("files-append") else { return };
    std::thread::scope(|scope| {
        for node in NODES {
            let path = mount(&cluster, node).join("var/log");
            let reader =
                OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path).unwrap();
            scope.spawn(move || follow(reader, NODES.len() * lines));
            scope.spawn(move || {
                let mut file = OpenOptions::new().append(true).create(true).open(path).unwrap();
                for line in 0..lines {
                    file.write_all(format!("n{node} line {line}\n").as_bytes()).unwrap();
                }
            });
        }
    });
    let text = fs::read_to_string(mount(&cluster, 2).join("var/log")).unwrap();
    for node in NODES {
        let prefix = format!("n{node} ");
        let own: Vec<&str> = text.lines().filter(|line| line.starts_with(&prefix)).collect();
        let expected: Vec<String> = (0..lines).map(|line| format!("n{node} line {line}")).collect();
        assert_eq!(own, expected);
    }
    assert_eq!(text.lines().count(), NODES.len() * lines);
    cluster.note();
    cluster.down();
}

/// Writes numbered files on a node until an operation fails. Returns the number of files closed without an
/// error.
fn write_until_it_ends(directory: &Path, done: &AtomicU64, sync: bool) -> u64 {
    let mut closed = 0;
    loop {
        let path = directory.join(closed.to_string());
        // Dropping a `File` would hide an error from `close`, so the file is synced or closed explicitly.
        let written = File::create(path).and_then(|mut file| {
            file.write_all(format!("file {closed}").as_bytes())?;
            if sync { file.sync_all() } else { close(file) }
        });
        if written.is_err() {
            return closed;
        }
        closed += 1;
        done.store(closed, Relaxed);
    }
}

/// Closes a file, and returns the error that `close` reports.
fn close(file: File) -> std::io::Result<()> {
    use std::os::fd::IntoRawFd;
    // SAFETY: the descriptor is owned, and is not used afterwards.
    #[allow(unsafe_code, reason = "std ignores the error of close")]
    let closed = unsafe { libc::close(file.into_raw_fd()) };
    if closed == 0 { Ok(()) } else { Err(std::io::Error::last_os_error()) }
}

fn assert_files(directory: &Path, count: u64) {
    for number in 0..count {
        let found = fs::read_to_string(directory.join(number.to_string()));
        assert_eq!(found.ok(), Some(format!("file {number}")), "{count} were acknowledged");
    }
}

#[test]
fn closed_files_outlive_their_node_and_the_others_go_on() {
    let Some(cluster) = up("files-kill") else { return };
    let directory = mount(&cluster, 1).join("var/kept");
    fs::create_dir(&directory).unwrap();
    let (done, stop) = (AtomicU64::new(0), AtomicBool::new(false));
    let other = mount(&cluster, 3).join("var/other");
    let (closed, pause) = std::thread::scope(|scope| {
        let writer = scope.spawn(|| write_until_it_ends(&directory, &done, false));
        let others = scope.spawn(|| {
            let mut longest = Duration::ZERO;
            while !stop.load(Relaxed) {
                let began = Instant::now();
                write(&other, "text").expect("a node that is sound reports no error");
                longest = longest.max(began.elapsed());
            }
            longest
        });
        wait::until("files are written", Duration::from_millis(300 * need::rounds(200)), || {
            match done.load(Relaxed) {
                count if count < need::rounds(200) => Err("too few".to_owned()),
                _ => Ok(()),
            }
        });
        cluster.plait(&["kill", "n1"]).ok();
        let closed = writer.join().expect("the writer does not panic");
        stop.store(true, Relaxed);
        (closed, others.join().expect("no operation failed"))
    });
    println!("{closed} files were closed; the longest pause of another node was {pause:?}");
    assert_files(&mount(&cluster, 2).join("var/kept"), closed);
    cluster.plait(&["start", "n1"]).ok();
    cluster.whole();
    mounted(&cluster);
    assert_files(&directory, closed);
    cluster.note();
    cluster.down();
}

#[test]
fn synced_files_outlive_a_power_cut() {
    let Some(cluster) = up("files-power") else { return };
    let directory = mount(&cluster, 2).join("var/kept");
    fs::create_dir(&directory).unwrap();
    let done = AtomicU64::new(0);
    let synced = std::thread::scope(|scope| {
        let writer = scope.spawn(|| write_until_it_ends(&directory, &done, true));
        wait::until("files are written", Duration::from_secs(60), || match done.load(Relaxed) {
            0..100 => Err("too few".to_owned()),
            _ => Ok(()),
        });
        cluster.plait(&["power-off", "site"]).ok();
        writer.join().expect("the writer does not panic")
    });
    cluster.start();
    cluster.whole();
    mounted(&cluster);
    NODES.into_iter().for_each(|node| assert_files(&mount(&cluster, node).join("var/kept"), synced));
    cluster.note();
    cluster.down();
}

/// Files are written while a node is down. Soon after it returns, the node has all file names and contents.
#[test]
fn a_node_that_was_away_gets_everything() {
    let Some(cluster) = up("files-away") else { return };
    cluster.plait(&["kill", "n3"]).ok();
    let here = mount(&cluster, 1).join("var/new");
    fs::create_dir(&here).unwrap();
    let text = |number: usize| format!("{number} ").repeat(20_000);
    for number in 0..50 {
        write(&here.join(number.to_string()), &text(number)).unwrap();
    }
    // A node that starts empty gets a snapshot, so it must also fetch all small contents.
    let small = need::rounds(3000);
    (0..small).for_each(|n| write(&here.with_file_name(n.to_string()), &format!("file {n}")).unwrap());
    cluster.plait(&["start", "n3", "--refill"]).ok();
    cluster.whole();
    mounted(&cluster);
    let there = mount(&cluster, 3).join("var/new");
    assert_eq!(fs::read_dir(&there).unwrap().count(), 50);
    (0..50).for_each(|number| {
        assert_eq!(fs::read_to_string(there.join(number.to_string())).unwrap(), text(number))
    });
    healed(&cluster);
    assert_files(&mount(&cluster, 3).join("var"), small);
    cluster.note();
    cluster.down();
}

#[test]
fn only_the_four_directories_take_files() {
    let Some(cluster) = up("files-places") else { return };
    let root = mount(&cluster, 1);
    for place in ["var", "pub/media", "pub/static", "app/etc"] {
        write(&root.join(place).join("x"), "x").unwrap();
        assert_eq!(fs::metadata(root.join(place).join("x")).unwrap().nlink(), 1);
    }
    for place in ["x", "pub/x", "app/x"] {
        assert_eq!(
            write(&root.join(place), "x").unwrap_err().kind(),
            ErrorKind::ReadOnlyFilesystem,
            "{place}"
        );
    }
    assert_eq!(fs::remove_dir(root.join("pub/media")).unwrap_err().kind(), ErrorKind::ReadOnlyFilesystem);
    cluster.note();
    cluster.down();
    assert!(
        !fs::read_to_string("/proc/mounts").unwrap().contains(&*cluster.dir().to_string_lossy()),
        "still mounted"
    );
}

/// The commands for copying files work without a mount.
#[test]
fn commands_copy_files_to_and_from_the_cluster() {
    let mut cluster = Cluster::new("files-commands");
    cluster.set("files.mount", "false");
    assert!(cluster.start()["files"].is_null());
    cluster.whole();
    let (here, back) = (cluster.home.join("here"), cluster.home.join("back"));
    let bytes: Vec<u8> = (0..3_000_000_u32).map(|at| (at.wrapping_mul(2_654_435_761) >> 13) as u8).collect();
    fs::write(&here, &bytes).unwrap();
    let (here, back) = (here.to_str().unwrap(), back.to_str().unwrap());
    let files = |words: &[&str]| cluster.plait(&[&["files"], words].concat());
    files(&["--node", "n1", "put", here, "var/a"]).ok();
    files(&["--node", "n2", "mv", "var/a", "var/b"]).ok();
    files(&["--node", "n3", "get", "var/b", back]).ok();
    assert_eq!(fs::read(back).unwrap(), bytes);

    // Only a file that the user names is replaced.
    fs::write(cluster.home.join("b"), "mine").unwrap();
    files(&["get", "var/b", cluster.home.to_str().unwrap()]).refused(7);
    assert_eq!(fs::read(cluster.home.join("b")).unwrap(), b"mine");

    // A link, a private mode and a pipe stay what they are.
    let (link, pipe) = (cluster.home.join("link"), cluster.home.join("pipe"));
    std::os::unix::fs::symlink(back, &link).unwrap();
    fs::write(back, "old").unwrap();
    fs::set_permissions(back, fs::Permissions::from_mode(0o600)).unwrap();
    files(&["get", "var/nothing", link.to_str().unwrap()]).refused(1);
    assert_eq!(fs::read(back).unwrap(), b"old");
    files(&["get", "var/b", link.to_str().unwrap()]).ok();
    assert!(link.is_symlink() && fs::read(back).unwrap() == bytes);
    assert_eq!(fs::metadata(back).unwrap().permissions().mode() & 0o777, 0o600);
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let reader = std::thread::spawn({
        let pipe = pipe.clone();
        move || fs::read(pipe).unwrap()
    });
    files(&["get", "var/b", pipe.to_str().unwrap()]).ok();
    assert!(!pipe.is_file() && reader.join().unwrap() == bytes);

    assert_eq!(files(&["stat", "var/b", "--json"]).ok().json()["size"], bytes.len());
    files(&["mkdir", "--parents", "var/c/d"]).ok();
    files(&["rm", "var/c"]).refused(1);
    files(&["rm", "--recursive", "var/c"]).ok();
    let listed = files(&["ls", "var", "--json"]).ok().json();
    let names: Vec<&str> =
        listed["entries"].as_array().unwrap().iter().filter_map(|e| e["name"].as_str()).collect();
    assert_eq!(names, ["b"]);
    files(&["cat", "var/nothing"]).refused(1);
    files(&["scrub"]).ok();
    cluster.note();
    cluster.down();
}
