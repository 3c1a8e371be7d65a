//! The mounted files behave as POSIX says: the suites `pjdfstest` and `fsx` run on a node of a real cluster.
//!
//! `tests/run` installs both suites.

use plait_tests::cluster::{Cluster, run};
use plait_tests::{need, wait};
use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

const SUITE_MAX: Duration = Duration::from_secs(300);
/// Configuration of `pjdfstest`: the Linux features to test, and the user accounts to use.
const SETTINGS: &str = r#"
features = { posix_fallocate = {}, utimensat = {}, utime_now = {}, rename_ctime = {} }
settings = { naptime = 0.01, expected_failures = [] }
dummy_auth = { entries = [["nobody", "nogroup"], ["daemon", "daemon"]] }
"#;

/// Starts a cluster, and returns a directory in the mount of its first node; `None`: the test can't run here.
fn directory(test: &str, suite: &str) -> Option<(Cluster, PathBuf)> {
    if !need::program(suite) {
        return None;
    }
    // pjdfstest makes sockets deep in this directory, and the path of a socket has at most 107 bytes.
    let cluster = Cluster::new(&test[..3]);
    let card = cluster.start();
    if !need::met("fuse", card["files"].is_string(), "can't be used here, so the files are not mounted") {
        return None;
    }
    cluster.whole();
    let directory = cluster.dir().join("files/n1/var/suite");
    fs::create_dir(&directory).expect("the files are mounted");
    Some((cluster, directory))
}

#[test]
#[ignore = "nightly"]
fn pjdfstest_finds_no_difference_to_posix() {
    let root = fs::metadata("/proc/self").expect("a process").uid() == 0;
    if !need::met("root", root, "is needed to act as another user") {
        return;
    }
    let Some((cluster, directory)) = directory("pjdfstest", "pjdfstest") else { return };
    // The suite also runs as other users, who need access to the mount.
    for place in [cluster.home.clone(), cluster.dir(), cluster.dir().join("files")] {
        fs::set_permissions(place, Permissions::from_mode(0o711)).expect("it is ours");
    }
    let (settings, other) = (cluster.home.join("settings.toml"), cluster.home.join("other"));
    fs::write(&settings, SETTINGS).expect("a file");
    fs::create_dir(&other).expect("a directory");
    let mut command = Command::new("pjdfstest");
    command.arg("-c").arg(settings).arg("-s").arg(other).arg("-p").arg(directory);
    let ran = run(&mut command, SUITE_MAX);
    let failed: Vec<&str> = ran.out.lines().filter(|line| line.to_lowercase().ends_with("failed")).collect();
    assert!(ran.code == Some(0), "{failed:#?}\n{ran}");
    cluster.note();
    cluster.down();
}

/// All operations of `fsx` that Linux has. `close_open` is frequent, because it may switch to the other node.
const FSX_SETTINGS: &str = "[weights]
close_open = 10
copy_file_range = 3
fsync = 1
invalidate = 1
posix_fallocate = 1
punch_hole = 3
sendfile = 1
";

/// `fsx` changes one file at random, and compares it with a copy in memory. It opens the file through a symbolic
/// link, which points to the mounts of two nodes in turns.
#[test]
#[ignore = "nightly"]
fn fsx_finds_no_difference_to_memory() {
    let Some((cluster, _)) = directory("fsx", "fsx") else { return };
    let [settings, link, next] = ["settings.toml", "file", "next"].map(|name| cluster.home.join(name));
    fs::write(&settings, FSX_SETTINGS).expect("a file");
    let mut nodes = [1, 2].into_iter().cycle();
    let mut switch = || {
        let file = cluster.dir().join(format!("files/n{}/var/suite/file", nodes.next().unwrap()));
        symlink(file, &next).and_then(|()| fs::rename(&next, &link)).unwrap();
    };
    switch();
    let operations = need::rounds(5000);
    let limit = SUITE_MAX + Duration::from_millis(10 * operations);
    let mut command = Command::new("fsx");
    command
        .args(["-N", &operations.to_string(), "-S", "17", "-f"])
        .arg(settings)
        .arg("-P")
        .arg(&cluster.home)
        .arg(&link);
    std::thread::scope(|scope| {
        let fsx = scope.spawn(|| run(&mut command, limit).ok());
        wait::until("fsx ends", limit, || {
            switch();
            fsx.is_finished().then_some(()).ok_or_else(|| "it runs".to_owned())
        });
    });
    cluster.note();
    cluster.down();
}
