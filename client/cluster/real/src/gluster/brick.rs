//! The records in which a brick of GlusterFS notes the changes that another one has missed.
//!
//! An entry has an extended attribute for each other brick, with three counts: of data, metadata and names. An index
//! lists the entries whose counts are not zero, and the healer works through it.

use plait_supervisor::fail::{Fail, Res};
use plait_supervisor::home;
use plait_supervisor::slot::Slot;
use rustix::fs::{XattrFlags, getxattr, lgetxattr, setxattr};
use std::path::{Path, PathBuf};

/// The entries of one brick that are looked at.
const ENTRIES_MAX: usize = 10_000;
const VOLUME: &str = "trusted.glusterfs.volume-id";
const INDEX: &str = ".glusterfs/indices/xattrop";
const ROOT: &str = "00000000-0000-0000-0000-000000000001";
/// One change of each kind. Data on a directory makes the healer compare all its names.
const ALL_MISSED: [u8; 12] = [0, 0, 0, 1, 0, 0, 0, 1, 0, 0, 0, 1];

fn attribute(slot: Slot) -> String {
    format!("trusted.afr.files-client-{}", slot.at())
}

/// The number of entries for which a brick has recorded changes that the brick of `slot` has missed.
pub(super) fn missed(brick: &Path, slot: Slot) -> u64 {
    let name = attribute(slot);
    let is_missed = |id: &String| {
        let (Some(a), Some(b)) = (id.get(..2), id.get(2..4)) else { return false };
        let (path, mut counts) = (brick.join(".glusterfs").join(a).join(b).join(id), [0u8; 12]);
        // The entry of a directory is a symbolic link to it.
        let read = lgetxattr(&path, &name, &mut counts[..]).is_ok()
            || getxattr(&path, &name, &mut counts[..]).is_ok();
        read && counts != [0; 12]
    };
    let entries = std::fs::read_dir(brick.join(INDEX)).into_iter().flatten().flatten();
    entries.take(ENTRIES_MAX).filter_map(|it| it.file_name().into_string().ok()).filter(is_missed).count()
        as u64
}

/// Makes a new brick part of the volume of `sources`. They first note that it has missed everything, so that no mount
/// ever takes the empty brick for the truth. Does nothing for a brick that has a volume, or without sources.
pub(super) fn refill(brick: &Path, slot: Slot, sources: &[PathBuf]) -> Res<()> {
    let mut volume = [0u8; 16];
    if sources.is_empty() || getxattr(brick, VOLUME, &mut volume[..]).is_ok() {
        return Ok(());
    }
    for source in sources {
        let mut note = || {
            getxattr(source, VOLUME, &mut volume[..])?;
            setxattr(source, attribute(slot), &ALL_MISSED, XattrFlags::empty())?;
            std::fs::write(source.join(INDEX).join(ROOT), "")
        };
        note().map_err(|e| Fail::file("note a new brick in", source, &e))?;
    }
    home::make_dir(&brick.join(".glusterfs"))?;
    setxattr(brick, VOLUME, &volume, XattrFlags::empty()).map_err(|e| Fail::file("mark", brick, &e.into()))
}
