//! Compares the files in the bricks of GlusterFS.

use crate::home::Place;
use crate::real;
use crate::service::odd_one;
use crate::slot::Slot;
use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The hash of an entry's kind and its content or link target.
type Hash = [u8; 32];
/// The paths at which the bricks differ, each with what each brick has there.
pub(super) type Differences = BTreeMap<PathBuf, Vec<(Slot, Option<Hash>)>>;

/// Adds the entries below a directory of a brick, without GlusterFS's own records.
fn list(brick: &Path, dir: &Path, all: &mut BTreeMap<PathBuf, Hash>) -> io::Result<()> {
    for entry in fs::read_dir(brick.join(dir))? {
        let entry = entry?;
        if entry.file_name().as_bytes().starts_with(b".glusterfs") {
            continue;
        }

        let (name, kind, mut hash) = (dir.join(entry.file_name()), entry.file_type()?, blake3::Hasher::new());
        hash.update(&[kind.is_dir().into(), kind.is_symlink().into()]);
        if kind.is_dir() {
            list(brick, &name, all)?;
        } else if kind.is_symlink() {
            hash.update(fs::read_link(entry.path())?.as_os_str().as_bytes());
        } else if kind.is_file() {
            hash.update_reader(fs::File::open(entry.path())?)?;
        }
        all.insert(name, hash.finalize().into());
    }
    Ok(())
}

pub(super) fn differences(place: &Place, slots: &[Slot]) -> Result<Differences, String> {
    let mut bricks = Vec::new();
    for slot in slots {
        let mut entries = BTreeMap::new();
        list(&real::gluster_brick(place, *slot), Path::new(""), &mut entries)
            .map_err(|error| format!("the brick of {slot} was not read: {error}"))?;
        bricks.push((*slot, entries));
    }

    let copies =
        |path: &PathBuf| Vec::from_iter(bricks.iter().map(|(slot, it)| (*slot, it.get(path).copied())));
    let all = bricks.iter().flat_map(|(_, entries)| entries.keys()).map(|path| (path, copies(path)));
    Ok(all
        .filter(|(_, copies)| odd_one(copies).is_some())
        .map(|(path, copies)| (path.clone(), copies))
        .collect())
}

/// The node whose brick differs from the others most often.
pub(super) fn oddest(differences: &Differences) -> Option<Slot> {
    let count = |slot: &Slot| differences.values().filter(|copies| odd_one(copies) == Some(*slot)).count();
    Slot::ALL.into_iter().max_by_key(count).filter(|slot| count(slot) > 0)
}
