//! Ordinary programs on the mounts: errors of writes, locks, uploads, and the place and the owner of the files.

use plait_tests::cluster::{Cluster, Ran, binary, run};
use plait_tests::tree::root;
use plait_tests::{need, wait};
use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;
use std::process::Command;
use std::time::Duration;

const WAIT_MAX: Duration = Duration::from_secs(400);
/// Ids of the users `nobody` and `www-data` on most systems.
const NOBODY: u32 = 65534;
const WEB: u32 = 33;
const DIRECTORIES: [&str; 4] = ["var", "pub/media", "pub/static", "app/etc"];

fn is_mounted(card: &serde_json::Value) -> bool {
    need::met("fuse", card["files"].is_string(), "can't be used here, so the files are not mounted")
}

/// The cases are in `clients/mounts.py`.
#[test]
fn programs_get_the_results_of_a_local_disk() {
    if !need::program("python3") || !need::program("flock") {
        return;
    }
    let mut cluster = Cluster::new("mounts");
    // With so short a log, a node that is cut off soon needs a snapshot.
    cluster.set("limits.log_bytes_max", "4MiB");
    cluster.set("limits.log_memory_bytes", "1MiB");
    cluster.set("limits.segment_bytes", "1MiB");
    cluster.set("limits.checkpoint_log_bytes", "128KiB");
    if !is_mounted(&cluster.start()) {
        return;
    }
    cluster.whole();
    let mut python = Command::new("python3");
    python.arg(root().join("tests/it/clients/mounts.py")).arg(binary("plait"));
    println!("{}", run(python.env("PLAIT_HOME", &cluster.home).env("PLAIT_NAME", "t"), WAIT_MAX).ok().out);
    cluster.note();
    cluster.down();
}

fn as_user(user: u32, program: &Path, words: &[&str], home: &Path) -> Ran {
    let mut command = Command::new("setpriv");
    command.args([format!("--reuid={user}"), format!("--regid={user}")]).arg("--clear-groups").arg(program);
    run(command.args(words).env("PLAIT_HOME", home).env("HOME", home).current_dir(home), WAIT_MAX)
}

/// A user who is not root may be unable to mount. So that user makes the cluster, and root then mounts its files.
#[test]
fn the_files_belong_to_their_user_and_can_be_mounted_for_others() {
    let is_root = fs::metadata("/proc/self").expect("a process").uid() == 0;
    if !need::met("root", is_root, "is needed to act as another user")
        || !["setpriv", "rsync", "git"].into_iter().all(need::program)
    {
        return;
    }
    let mut cluster = Cluster::new("mounts-users");
    let (home, base) = (cluster.home.clone(), cluster.base.to_string());
    // Other users can't read the build directory.
    for program in ["plait", "plait-node"] {
        fs::copy(binary(program), home.join(program)).expect("a copy");
    }
    chown(&home, Some(NOBODY), Some(NOBODY)).expect("root may");
    let plait = |words: &[&str]| {
        as_user(NOBODY, &home.join("plait"), &[words, &["--name", "t"]].concat(), &home).ok()
    };
    plait(&["up", "--port-base", &base]);
    wait::until("the directories are the user's", WAIT_MAX, || {
        let owners = DIRECTORIES.map(|name| plait(&["files", "stat", name, "--json"]).json()["uid"].clone());
        if owners.iter().all(|uid| *uid == NOBODY) { Ok(()) } else { Err(format!("{owners:?}")) }
    });
    plait(&["down"]);

    cluster.plait(&["up", "--set", "files.directory=shop"]).refused(2);
    let mounts = home.join("srv/shop");
    cluster.set("files.directory", mounts.to_str().expect("text"));
    if !is_mounted(&cluster.start()) {
        return;
    }
    cluster.down();
    fs::remove_file(mounts.join("n2")).expect("an unused mount point is a note");
    fs::create_dir_all(mounts.join("n2/var/local")).expect("a directory");
    cluster.start();
    cluster.whole();
    assert!(mounts.join("n2.local-1/var/local").is_dir(), "what a mount would hide is moved aside");
    assert_eq!(
        cluster.plait(&["env", "--json"]).ok().json()["variables"]["PLAIT_FILES"].as_str(),
        mounts.to_str()
    );
    let script = "mkdir -p src/a && echo text > src/a/page && chmod -R a+rX src && tar -C src -cf src.tar . && cd srv/shop/n1 && \
                  rsync -a ~/src/ pub/media/ && cp -a ~/src/. pub/static && tar -C var -xf ~/src.tar && chmod -R g+w var && \
                  git init -q app/etc && git -C app/etc status";
    as_user(NOBODY, Path::new("sh"), &["-c", script], &home).ok();
    assert_eq!(as_user(WEB, Path::new("cat"), &["srv/shop/n3/pub/media/a/page"], &home).ok().out, "text\n");

    cluster.plait(&["kill", "n1"]).ok();
    cluster.down();
    for node in ["n1", "n2", "n3"] {
        assert_eq!(
            fs::create_dir_all(mounts.join(node).join("var/log")).unwrap_err().kind(),
            ErrorKind::NotADirectory
        );
    }
    cluster.plait(&["down", "--wipe"]).ok();
    let left: Vec<_> =
        fs::read_dir(&mounts).expect("it stays").map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(left, ["n2.local-1"]);
}
