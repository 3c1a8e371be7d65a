//! Measures the node's share of its disk, on a thread of its own. `plait_replica` decides what follows from it.
//!
//! The nodes of a local cluster divide their disk's free space, and the space that they already take, in equal shares. So a
//! node that is down keeps its share, and a share changes only with the files of other programs.
//! Invariant: packs and large checkpoints never take the disk's last bytes, whatever the measurements say. Those are for the logs,
//! because a node ends if it can't write its log.

use super::{Done, Report};
use crate::config::Config;
use plait_base::Slot;
use plait_base::disk::File;
use plait_base::kv::Part;
use plait_replica::Space;
use rustix::fs::{StatVfs, fstatvfs, statvfs};
use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The next measurement is due before a program that writes this fast could fill the disk, within these bounds.
const FASTEST_BYTES_PER_S: f64 = 4e9;
const INTERVAL_MIN: Duration = Duration::from_millis(100);
const INTERVAL_MAX: Duration = Duration::from_secs(2);
const STACK_BYTES: usize = 256 << 10;

/// The directories that share one disk.
pub struct SharedDisk {
    dir: PathBuf,
    /// The directories of the other nodes on this machine. `None` if the place of one is unknown.
    neighbours: Vec<Option<PathBuf>>,
    /// `host.disk_bytes_max`; 0 if only the free space limits the node.
    bytes_max: u64,
    segment_bytes: u64,
}

/// The space that this user may still fill. `None` if the file system does not report its size.
fn free_bytes(disk: &StatVfs) -> Option<u64> {
    (disk.f_blocks > 0).then(|| disk.f_bavail.saturating_mul(disk.f_frsize))
}

/// Fails as a full disk does, if a write up to `end` would lengthen the file and leave less than `floor_bytes` free.
pub(super) fn check_floor(file: &fs::File, end: u64, write_bytes: u64, floor_bytes: u64) -> io::Result<()> {
    let free = fstatvfs(file).ok().as_ref().and_then(free_bytes);
    if free.is_some_and(|free| free < floor_bytes + write_bytes) && end > file.metadata()?.len() {
        return Err(io::Error::new(
            io::ErrorKind::StorageFull,
            "no space left on device, except for the log's reserve",
        ));
    }
    Ok(())
}

/// The space that a file or a directory takes on `device`. A file that vanishes meanwhile takes none.
fn used_bytes(path: &Path, device: u64) -> u64 {
    let Some(meta) = fs::symlink_metadata(path).ok().filter(|meta| meta.dev() == device) else { return 0 };
    let entries = meta.is_dir().then(|| fs::read_dir(path)).into_iter().flatten().flatten().flatten();
    meta.blocks() * 512 + entries.map(|entry| used_bytes(&entry.path(), device)).sum::<u64>()
}

/// Divides `pool_bytes` equally. A neighbour that already takes more than its share keeps that.
fn share_of(mut pool_bytes: u64, mut neighbours_bytes: Vec<u64>) -> u64 {
    neighbours_bytes.sort_unstable();
    loop {
        let share = pool_bytes / (neighbours_bytes.len() as u64 + 1);
        match neighbours_bytes.pop_if(|bytes| *bytes > share) {
            Some(bytes) => pool_bytes -= bytes,
            None => return share,
        }
    }
}

impl SharedDisk {
    pub fn of(config: &Config) -> SharedDisk {
        let dir = config.data_dir.clone();
        let is_named_by_slot = dir.file_name().is_some_and(|name| *name == *config.slot.to_string());
        let beside = |slot: Slot| is_named_by_slot.then(|| dir.with_file_name(slot.to_string()));
        let neighbours = config.slot.others().take(config.nodes_on_machine() - 1).map(beside).collect();
        SharedDisk {
            dir,
            neighbours,
            bytes_max: config.host.disk_bytes_max,
            segment_bytes: config.limits.segment_bytes,
        }
    }

    /// The free space that only the logs may take: one segment for each node.
    pub fn floor_bytes(&self) -> u64 {
        let device = fs::metadata(&self.dir).map_or(0, |meta| meta.dev());
        (self.neighbours_bytes(device).len() as u64 + 1) * self.segment_bytes
    }

    /// The space that each neighbour on this device takes. A directory that is missing may come back.
    fn neighbours_bytes(&self, device: u64) -> Vec<u64> {
        let bytes = |dir: &Option<PathBuf>| match dir.as_ref().and_then(|dir| fs::canonicalize(dir).ok()) {
            Some(dir) if fs::metadata(&dir).is_ok_and(|meta| meta.dev() != device) => None,
            Some(dir) => Some(used_bytes(&dir, device)),
            None => Some(0),
        };
        self.neighbours.iter().filter_map(bytes).collect()
    }

    fn measure(&self) -> io::Result<Space> {
        let device = fs::metadata(&self.dir)?.dev();
        let free_before = free_bytes(&statvfs(&self.dir)?);

        let (mut space, mut own_bytes) = (Space::default(), 0);
        for entry in fs::read_dir(&self.dir)? {
            let path = entry?.path();
            let bytes = used_bytes(&path, device);
            own_bytes += bytes;
            match path.file_name().and_then(|name| name.to_str()).unwrap_or_default() {
                "checkpoint-a.segments" => space.checkpoints[0][Part::Sorted as usize] = bytes,
                "checkpoint-a.plain" => space.checkpoints[0][Part::Plain as usize] = bytes,
                "checkpoint-b.segments" => space.checkpoints[1][Part::Sorted as usize] = bytes,
                "checkpoint-b.plain" => space.checkpoints[1][Part::Plain as usize] = bytes,
                "contents" => space.contents = bytes,
                name if name == super::file::SPARE || File::parse(name).is_some() => {}
                _ => space.other += bytes,
            }
        }
        let neighbours_bytes = self.neighbours_bytes(device);

        // Files grow and vanish while they are counted. With the lower figure, no byte counts as both used and free.
        let free = free_before.min(free_bytes(&statvfs(&self.dir)?));
        let pool_bytes =
            free.map(|free| free.saturating_add(own_bytes + neighbours_bytes.iter().sum::<u64>()));
        let share = pool_bytes.map_or(u64::MAX, |pool_bytes| share_of(pool_bytes, neighbours_bytes));
        space.is_capped = (1..share).contains(&self.bytes_max);
        space.share = if space.is_capped { self.bytes_max } else { share };
        Ok(space)
    }

    /// Reports a first measurement, and starts the thread for the later ones. It ends with the node.
    pub fn watch(self, report: Report) -> io::Result<()> {
        let mut space = self.measure()?;
        report.done(Done::Space(space));

        let keep_measuring = move || {
            while !report.sender.is_closed() {
                let until_full = Duration::from_secs_f64(space.share as f64 / FASTEST_BYTES_PER_S);
                std::thread::sleep(until_full.clamp(INTERVAL_MIN, INTERVAL_MAX));
                // The log's thread ends the node if its directory is gone.
                space = self.measure().unwrap_or(space);
                report.done(Done::Space(space));
            }
        };
        std::thread::Builder::new()
            .name("plait-space".into())
            .stack_size(STACK_BYTES)
            .spawn(keep_measuring)
            .map(drop)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn shares_are_equal_unless_a_neighbour_has_taken_more() {
        assert_eq!(share_of(900, vec![]), 900);
        assert_eq!(share_of(900, vec![0, 300]), 300);
        assert_eq!(share_of(900, vec![500, 100]), 200);
        assert_eq!(share_of(900, vec![500, 250]), 150);
    }

    #[test]
    fn each_file_is_counted_for_its_purpose() {
        let scratch = Scratch::new("space");
        let dir = scratch.path().join("n1");
        fs::create_dir_all(dir.join("contents")).unwrap();
        let files = [
            "wal-00000001",
            "spare",
            "checkpoint-a.plain",
            "checkpoint-b.segments",
            "contents/1",
            "events.ndjson",
        ];
        for (name, mebibytes) in files.into_iter().zip(1..) {
            // A file system may compress zeros.
            let mut draws = plait_base::Draws::new(1, name, 0);
            let noise: Vec<u8> =
                (0..mebibytes << 17).flat_map(|_| draws.below(u64::MAX).to_le_bytes()).collect();
            fs::write(dir.join(name), noise).unwrap();
        }

        let disk = SharedDisk { dir, neighbours: vec![None], bytes_max: 40 << 20, segment_bytes: 1 << 20 };
        let space = disk.measure().unwrap();
        assert_eq!(space.checkpoints.map(|side| side.map(|bytes| bytes >> 20)), [[0, 3], [4, 0]]);
        assert_eq!([space.contents, space.other, space.share].map(|bytes| bytes >> 20), [5, 6, 40]);
        assert_eq!(disk.floor_bytes(), 2 << 20);
    }

    #[test]
    fn the_floor_refuses_only_writes_that_lengthen_a_file() {
        let scratch = Scratch::new("floor");
        let path = scratch.path().join("file");
        fs::write(&path, [1; 100]).unwrap();
        let file = fs::File::open(path).unwrap();

        let all_bytes = u64::MAX / 2;
        assert!(check_floor(&file, 100, 50, all_bytes).is_ok());
        assert!(check_floor(&file, 101, 50, 0).is_ok());
        assert_eq!(check_floor(&file, 101, 50, all_bytes).unwrap_err().kind(), io::ErrorKind::StorageFull);
    }
}
