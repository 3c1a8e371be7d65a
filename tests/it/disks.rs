//! Tests of a full and of a read-only disk. The affected node exits with an error message, the others keep
//! serving, and no acknowledged write is lost. The disk is a small tmpfs, which only root can mount, or has an injected fault.

use plait_tests::cluster::{Cluster, run};
use plait_tests::load::Load;
use plait_tests::{need, wait};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

const MOUNT_MAX: Duration = Duration::from_secs(20);

/// A disk of a few MiB, mounted at this directory. Dropping the value unmounts the disk.
pub struct SmallDisk(pub PathBuf);

impl SmallDisk {
    /// Mounts the disk. Prints a message and returns `None` if this user may not mount.
    fn at(dir: &Path, mib: u32) -> Option<SmallDisk> {
        let disk = SmallDisk::if_allowed(dir, mib);
        need::met("mount", disk.is_some(), "of a tmpfs is not allowed to this user");
        disk
    }

    /// Mounts the disk, if this user may do that.
    pub fn if_allowed(dir: &Path, mib: u32) -> Option<SmallDisk> {
        let size = format!("size={mib}m");
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &size, "tmpfs"]).arg(dir);
        let is_mounted = need::on_path("mount") && run(&mut mount, MOUNT_MAX).code == Some(0);
        is_mounted.then(|| SmallDisk(dir.to_owned()))
    }

    fn again(&self, options: &str) {
        run(Command::new("mount").args(["-o", &format!("remount,{options}")]).arg(&self.0), MOUNT_MAX).ok();
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _may_be_gone = run(Command::new("umount").arg("--lazy").arg(&self.0), MOUNT_MAX);
    }
}

/// Moves a node's files to a small disk, which is mounted at the node's directory.
pub fn onto_small_disk(cluster: &Cluster, node: &str, mib: u32) -> Option<SmallDisk> {
    let dir = cluster.dir().join(node);
    let aside = cluster.home.join(format!("{node}-files"));
    std::fs::rename(&dir, &aside).expect("nobody uses it");
    std::fs::create_dir(&dir).expect("it was moved");
    let disk = SmallDisk::at(&dir, mib);
    run(Command::new("cp").arg("-a").arg(aside.join(".")).arg(&dir), MOUNT_MAX).ok();
    disk
}

#[test]
fn a_full_disk_ends_its_node_alone_and_nothing_is_lost() {
    let mut cluster = Cluster::new("full");
    // With small segment files, the log soon has to allocate more disk space.
    cluster.set("limits.segment_bytes", "256KiB");
    cluster.start();
    cluster.plait(&["stop", "n2"]).ok();
    let Some(disk) = onto_small_disk(&cluster, "n2", 24) else { return };
    cluster.plait(&["start", "n2"]).ok();
    cluster.note();
    // The cluster's name must come first, or it is taken for a part of the cache's command.
    let fill = || {
        run(
            cluster.command(&[]).args(["cache", "SET", "filler", &"x".repeat(30_000)]),
            Duration::from_secs(60),
        )
    };
    fill().ok();
    let load = Load::begin(&cluster, "bank");
    // Another program's file fills the rest of the disk.
    let hog = disk.0.join("somebody-elses");
    let mut growing = std::fs::File::create(&hog).expect("a new file");
    wait::until("n2 meets its full disk", Duration::from_secs(60), || {
        // The node frees space when it removes a file, and that must not last.
        assert!(growing.write_all(&vec![1; 24 << 20]).is_err(), "a disk of 24 MiB took more");
        // On a slow machine the load alone does not fill a segment.
        let _may_be_refused = fill();
        let node = cluster.status()["nodes"][1].clone();
        if node["process"] == "crashed" { Ok(()) } else { Err(node.to_string()) }
    });
    let log = std::fs::read_to_string(cluster.dir().join("logs/n2.log")).expect("its log");
    assert!(log.contains("No space left"), "the reason is in its log: {log}");

    drop(growing);
    std::fs::remove_file(&hog).expect("the neighbour's file");
    cluster.plait(&["start", "n2"]).ok();
    cluster.note();
    load.confirms(100);
    load.valid();
    cluster.whole();
    cluster.down();
}

#[test]
fn a_read_only_disk_is_refused_at_the_start_and_left_as_it_is() {
    let cluster = Cluster::up("read-only");
    Load::begin(&cluster, "counter").valid();
    cluster.plait(&["stop", "n3"]).ok();
    let Some(disk) = onto_small_disk(&cluster, "n3", 64) else { return };
    disk.again("ro");
    let ran = cluster.plait(&["start", "n3"]).refused(5);
    assert!(ran.err.contains("Read-only file system"), "{ran}");
    assert_eq!(cluster.status()["available"], true, "the two others serve");
    disk.again("rw");
    cluster.plait(&["start", "n3"]).ok();
    cluster.note();
    cluster.whole();
    cluster.down();
}

#[test]
fn injected_faults_of_a_disk_outlast_a_restart_and_end_with_heal() {
    let cluster = Cluster::up("disk-faults");
    let sql = |node: &str, text: &str| cluster.plait(&["sql", node, "-e", text, "--json"]);
    sql("n1", "CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY)").ok();
    let confirmed = std::cell::Cell::new(0);
    let write_until = |what: &str, holds: &dyn Fn() -> bool| {
        wait::until(what, Duration::from_secs(60), || {
            confirmed.set(confirmed.get() + u64::from(sql("n1", "INSERT INTO t VALUES ()").code == Some(0)));
            if holds() { Ok(()) } else { Err(cluster.status().to_string()) }
        })
    };
    let has_ended = || cluster.status()["nodes"][1]["process"] == "crashed";

    cluster.plait(&["full-disk", "n2"]).ok();
    write_until("the full disk ends n2", &has_ended);
    let shown = cluster.plait(&["status"]).out;
    assert!(["full-disk n2", "no space left", "plait heal"].iter().all(|it| shown.contains(it)), "{shown}");
    cluster.plait(&["start", "n2", "--no-wait"]).ok();
    write_until("the disk is still full after a start", &has_ended);
    let healed = cluster.plait(&["heal"]).ok().out;
    assert!(!healed.contains("still"), "{healed}");
    cluster.note();
    cluster.whole();
    let story = cluster.plait(&["explain"]).ok().out;
    assert!(
        story.contains("The disk of n2 was full") && story.contains("could not write its log"),
        "{story}"
    );

    let leader = cluster.leader();
    cluster.plait(&["slow-disk", "leader", "--delay", "3s"]).ok();
    write_until("the slow leader hands over", &|| {
        cluster.plait(&["events", "-n", "500"]).out.contains("to lead: its disk is slow")
    });
    cluster.plait(&["heal"]).ok();
    cluster.whole();
    for node in ["n2".to_owned(), format!("n{leader}")] {
        let found = sql(&node, &format!("SELECT 'kept' FROM t HAVING COUNT(*) >= {}", confirmed.get())).ok();
        assert_eq!(found.json()["results"][0]["rows"][0][0], "kept", "{found}");
    }
    cluster.plait(&["slow-disk", "n1", "--delay", "2m"]).refused(2);
    cluster.down();
}
