//! Cuts the power below a real file system. It needs root.
//!
//! The cluster lives on ext4 on a loop device. A copy of the device's file has only what ext4 has written, and
//! nothing from the page cache above it. The cluster must start from that copy with each acknowledged write.

#[path = "../../chaos/writers.rs"]
mod writers;

use super::WAIT_MAX;
use plait_tests::cluster::{Cluster, run};
use plait_tests::{need, wait};
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use writers::Writers;

/// Size of the device. Its file is sparse.
const DEVICE_BYTES: u64 = 4 << 30;

struct LoopDisk {
    image: PathBuf,
    copy: PathBuf,
    mount_point: PathBuf,
}

impl LoopDisk {
    /// Mounts a new file system at the cluster's directory. `None`: the test is skipped.
    fn below(cluster: &Cluster) -> Option<LoopDisk> {
        if !need::on_path("mkfs.ext4") {
            return None;
        }
        let [image, copy] = ["image", "copy"].map(|name| cluster.home.join(name));
        let disk = LoopDisk { image, copy, mount_point: cluster.dir() };

        fs::create_dir(&disk.mount_point).unwrap();
        File::create(&disk.image).unwrap().set_len(DEVICE_BYTES).unwrap();
        run(Command::new("mkfs.ext4").arg("-q").arg(&disk.image), WAIT_MAX).ok();
        need::met("mount", disk.mount(), "of a loop device is not allowed to this user").then_some(disk)
    }

    /// With these options, ext4 writes as little as it may without a sync.
    fn mount(&self) -> bool {
        let mut mount = Command::new("mount");
        mount.args(["-o", "loop,commit=600,noauto_da_alloc,noinit_itable"]);
        run(mount.arg(&self.image).arg(&self.mount_point), WAIT_MAX).code == Some(0)
    }

    fn unmount(&self) -> bool {
        run(Command::new("umount").arg("--lazy").arg(&self.mount_point), WAIT_MAX).code == Some(0)
    }

    /// Drops all that has not reached the device.
    fn cut_power(&self) {
        let modified = || self.image.metadata().unwrap().modified().unwrap();
        wait::until("the device is copied between two writes", WAIT_MAX, || {
            let before = modified();
            run(Command::new("cp").arg(&self.image).arg(&self.copy), WAIT_MAX).ok();
            if modified() == before { Ok(()) } else { Err("it has changed".to_owned()) }
        });

        assert!(self.unmount());
        fs::rename(&self.copy, &self.image).unwrap();
        assert!(self.mount(), "ext4 recovers");
    }
}

impl Drop for LoopDisk {
    fn drop(&mut self) {
        self.unmount();
    }
}

/// Stops all processes before it kills any, so that none reacts to the end of another.
fn kill_at_once(cluster: &Cluster) {
    let processes = cluster.note();
    for signal in [libc::SIGSTOP, libc::SIGKILL] {
        processes.iter().for_each(|process| process.signal(signal));
    }
    wait::until("all processes end", WAIT_MAX, || cluster.running());
}

#[test]
#[ignore = "nightly"]
fn no_acknowledged_write_is_lost_below_a_real_file_system() {
    let mut cluster = Cluster::new("loop");
    let Some(disk) = LoopDisk::below(&cluster) else { return };

    // With these limits, the cuts meet new segments, checkpoints, and contents that only the packs have.
    cluster.set("limits.segment_bytes", "64KiB");
    cluster.set("limits.checkpoint_log_bytes", "32KiB");
    cluster.set("limits.files_logged_bytes", "100");
    cluster.set("files.mount", "false");
    cluster.start();

    let mut has_lost_unsynced = false;
    let written = Writers::run(&cluster, |writers| {
        for round in 0..need::rounds(8) {
            writers.are_confirmed();
            kill_at_once(&cluster);

            let unsynced = cluster.dir().join(format!("unsynced-{round}"));
            fs::write(&unsynced, "text").unwrap();
            disk.cut_power();
            has_lost_unsynced |= fs::read(unsynced).unwrap_or_default().is_empty();

            cluster.start();
        }
    });
    assert!(has_lost_unsynced, "no cut has lost a file that was not synced, so the cuts prove nothing");

    cluster.whole();
    written.are_on_each_node(&cluster);
    cluster.down();
}
