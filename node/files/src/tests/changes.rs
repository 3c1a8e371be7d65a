//! Generates random changes to a small tree. [`aim`] replaces their random inode numbers with existing
//! inodes, so that most changes have an effect.

use super::driver::data;
use crate::op::{Allocate, Change, Rename, SetAttr, SetXattr};
use crate::{Ino, Kind, Lock, Tree};
use plait_base::{Bytes, Slot};
use proptest::prelude::*;
use proptest::sample::select;

fn ino() -> impl Strategy<Value = Ino> {
    (0..60_u64).prop_map(Ino)
}

fn name() -> impl Strategy<Value = Bytes> {
    select(vec!["a", "b", "c"]).prop_map(|name| Bytes::from_static(name.as_bytes()))
}

fn content() -> impl Strategy<Value = Bytes> {
    // Few different contents, so that files share chunks.
    (select(vec![b'x', b'y']), 0..9_usize).prop_map(|(byte, count)| vec![byte; count].into())
}

fn at() -> std::ops::Range<u64> {
    0..24
}

fn of_names_and_contents() -> impl Strategy<Value = Change> {
    let kind = prop_oneof![3 => Just(Kind::File), 2 => Just(Kind::Directory)];
    let create = (ino(), name(), kind).prop_map(|(parent, name, kind)| Change::Create {
        parent,
        name,
        kind,
        mode: 0o777,
        umask: 0o022,
        uid: 0,
        gid: 0,
        device: 0,
        target: Bytes::new(),
    });
    let link = (ino(), ino(), name()).prop_map(|(ino, parent, name)| Change::Link { ino, parent, name });
    let unlink = (ino(), name()).prop_map(|(parent, name)| Change::Unlink { parent, name });
    let remove = (ino(), name()).prop_map(|(parent, name)| Change::RemoveDirectory { parent, name });
    let how = select(vec![Rename::Replace, Rename::Replace, Rename::NoReplace, Rename::Exchange]);
    let rename =
        ((ino(), name()), (ino(), name()), how).prop_map(|(from, to, how)| Change::Rename { from, to, how });
    let write = (ino(), proptest::option::weighted(0.7, at()), content())
        .prop_map(|(ino, at, bytes)| Change::Write { ino, at, data: data(&bytes), keep_mode: false });
    let truncate = (ino(), at()).prop_map(|(ino, size)| Change::SetAttr {
        ino,
        set: SetAttr { size: Some(size), ..SetAttr::default() },
    });
    let how =
        select(vec![Allocate::Grow, Allocate::Keep, Allocate::Hole, Allocate::Zero, Allocate::ZeroKeep]);
    let allocate = (ino(), at(), 0..12_u64, how).prop_map(|(ino, at, bytes, how)| Change::Allocate {
        ino,
        at,
        bytes,
        how,
    });
    let clone = (ino(), at(), ino(), at(), at())
        .prop_map(|(from, from_at, to, to_at, bytes)| Change::Clone { from, from_at, to, to_at, bytes });
    let closed = proptest::collection::vec(ino(), 0..4).prop_map(|files| Change::Closed {
        slot: Slot::ALL[0],
        life: 1,
        files,
    });
    prop_oneof![
        6 => create, 2 => link, 3 => unlink, 2 => remove, 5 => rename,
        6 => write, 2 => truncate, 3 => allocate, 3 => clone, 2 => closed,
    ]
}

fn lock() -> impl Strategy<Value = Lock> {
    let slot = select(Slot::ALL.to_vec());
    (slot, 1..3_u32, 0..2_u64, any::<[bool; 2]>(), 0..9_u64, 0..9_u64).prop_map(
        |(slot, life, owner, [flock, exclusive], from, to)| Lock {
            slot,
            life,
            owner,
            pid: 7,
            flock,
            exclusive,
            from,
            to,
        },
    )
}

/// Changes to names, contents, attributes, locks and sessions. Limits are low enough to be reached.
pub fn of_everything() -> impl Strategy<Value = Change> {
    let xattr = || {
        select(vec!["user.a", "user.b", "security.capability"])
            .prop_map(|name| Bytes::from_static(name.as_bytes()))
    };
    let set = (ino(), xattr(), content()).prop_map(|(ino, name, value)| Change::SetXattr {
        ino,
        name,
        value,
        how: SetXattr::Any,
    });
    let remove = (ino(), xattr()).prop_map(|(ino, name)| Change::RemoveXattr { ino, name });
    let slot = || select(Slot::ALL.to_vec());
    let bound =
        (0..40_u64, 0..16_u64).prop_map(|(bytes_max, files_max)| Change::Bound { bytes_max, files_max });
    prop_oneof![
        16 => of_names_and_contents(),
        1 => set,
        1 => remove,
        2 => (ino(), lock()).prop_map(|(ino, lock)| Change::Lock { ino, lock }),
        1 => (ino(), lock()).prop_map(|(ino, lock)| Change::Unlock { ino, lock }),
        1 => slot().prop_map(|slot| Change::Begin { slot }),
        1 => (slot(), 1..3_u32).prop_map(|(slot, life)| Change::Ended { slot, life }),
        1 => bound,
    ]
}

/// Replaces the random inode numbers in `change`. Usually picks an existing inode of the right kind, but
/// sometimes an inode of any kind, or one that does not exist.
pub fn aim(change: &mut Change, tree: &Tree) {
    let all: Vec<(Ino, bool)> =
        tree.tables.inodes.range(..).map(|(ino, inode)| (*ino, inode.is_directory())).collect();
    let pick = |drawn: &mut Ino, directory: bool| {
        let suits = |inode: &&(Ino, bool)| inode.1 == directory && Tree::writable(inode.0).is_ok();
        let suitable: Vec<_> = match drawn.0 % 10 {
            0 => all.iter().collect(),
            _ => all.iter().filter(suits).collect(),
        };
        *drawn = suitable.get(drawn.0 as usize % (suitable.len() + 1)).map_or(Ino(1000), |inode| inode.0);
    };
    match change {
        Change::Create { parent, .. }
        | Change::Unlink { parent, .. }
        | Change::RemoveDirectory { parent, .. } => pick(parent, true),
        Change::Link { ino, parent, .. } => {
            pick(ino, false);
            pick(parent, true);
        }
        Change::Rename { from, to, .. } => {
            pick(&mut from.0, true);
            pick(&mut to.0, true);
        }
        Change::Clone { from, to, .. } => {
            pick(from, false);
            pick(to, false);
        }
        Change::SetAttr { ino, .. }
        | Change::Write { ino, .. }
        | Change::Allocate { ino, .. }
        | Change::SetXattr { ino, .. }
        | Change::RemoveXattr { ino, .. }
        | Change::Lock { ino, .. }
        | Change::Unlock { ino, .. } => pick(ino, false),
        Change::Closed { files, .. } => files.iter_mut().for_each(|ino| pick(ino, false)),
        Change::ClosedAsOf { files, .. } => files.iter_mut().for_each(|(ino, _)| pick(ino, false)),
        Change::CreateUnnamed { .. } | Change::Name { .. } | Change::Hint(_) => {}
        Change::Begin { .. } | Change::Ended { .. } | Change::Bound { .. } | Change::Merge { .. } => {}
    }
}
