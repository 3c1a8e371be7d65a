//! A simple model of the file tree: inodes that hold their own entries, bytes, attributes and locks.
//!
//! It has no tables, versions, counters or work budget, and uses only the tree's types. Its errors follow the Linux
//! manual pages. Copies share their unchanged inodes, so the state after each entry of the log can be kept.

mod attributes;
mod contents;
mod locks;
mod names;

pub use attributes::{ACCESS_ACL, CAPABILITIES, DEFAULT_ACL};

use contents::Cell;
use plait_base::{Bytes, Digest, Slot};
use plait_replica::tree::{Answer, Attr, Change, Errno, Ino, Kind, Lock, Op, Terms, Time};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub type Done<T = Answer> = Result<T, Errno>;
/// The bytes of each chunk that was written or merged.
pub type Chunks = BTreeMap<Digest, Bytes>;

/// The limits of a new tree.
pub const BYTES_MAX: u64 = 64 << 30;
pub const FILES_MAX: u64 = 4_000_000;

#[derive(Clone)]
pub struct Inode {
    /// Without the values that [`Oracle::attr`] derives. `links` is the number of names, even for a directory.
    pub attr: Attr,
    pub parent: Ino,
    pub entries: BTreeMap<Bytes, Ino>,
    pub target: Bytes,
    /// Each byte outside the holes, by offset.
    pub cells: BTreeMap<u64, Cell>,
    pub xattrs: BTreeMap<Bytes, Bytes>,
    pub locks: Vec<Lock>,
    /// The nodes that must still close this inode, if it has no name.
    pub kept_for: BTreeSet<Slot>,
}

impl Inode {
    fn new(ino: Ino, kind: Kind, mode: u16, time: Time) -> Inode {
        Inode {
            attr: Attr {
                ino,
                kind,
                mode,
                links: 0,
                uid: 0,
                gid: 0,
                device: 0,
                size: 0,
                stored: 0,
                accessed: time,
                modified: time,
                changed: time,
            },
            parent: Ino::ROOT,
            entries: BTreeMap::new(),
            target: Bytes::new(),
            cells: BTreeMap::new(),
            xattrs: BTreeMap::new(),
            locks: Vec::new(),
            kept_for: BTreeSet::new(),
        }
    }
}

#[derive(Clone, Default)]
pub struct Oracle {
    pub inodes: BTreeMap<Ino, Arc<Inode>>,
    pub last_ino: u64,
    /// The present session (`life`) of each node that has one.
    pub lives: BTreeMap<Slot, u32>,
    lives_begun: [u32; 3],
    pub bytes_max: u64,
    pub files_max: u64,
    /// The number and the time of the present operation.
    op_number: u64,
    time: Time,
}

pub fn require(condition: bool, errno: Errno) -> Done<()> {
    if condition { Ok(()) } else { Err(errno) }
}

pub fn writable(ino: Ino) -> Done<()> {
    require(![1, 3, 6].contains(&ino.0), Errno::ReadOnly)
}

impl Oracle {
    pub fn new() -> Oracle {
        let mut oracle =
            Oracle { last_ino: 7, bytes_max: BYTES_MAX, files_max: FILES_MAX, ..Oracle::default() };
        for ino in (1..=oracle.last_ino).map(Ino) {
            let mode = if writable(ino).is_ok() { 0o777 } else { 0o755 };
            oracle.inodes.insert(ino, Arc::new(Inode::new(ino, Kind::Directory, mode, Time(0))));
        }

        oracle.edit(Ino::ROOT).attr.links = 1;
        let first =
            [(1, "var", 2), (1, "pub", 3), (3, "media", 4), (3, "static", 5), (1, "app", 6), (6, "etc", 7)];
        for (parent, name, ino) in first {
            oracle.set_entry(Ino(parent), &name.into(), Some(Ino(ino)));
        }
        oracle
    }

    pub fn inode(&self, ino: Ino) -> Done<&Inode> {
        self.inodes.get(&ino).map(Arc::as_ref).ok_or(Errno::NotFound)
    }

    fn edit(&mut self, ino: Ino) -> &mut Inode {
        Arc::make_mut(self.inodes.get_mut(&ino).expect("the operation has found the inode"))
    }

    /// Advances an inode's `ctime`. It goes back only if it is more than a second ahead of the clock.
    fn touch(&mut self, ino: Ino) -> &mut Inode {
        let now = self.time;
        let inode = self.edit(ino);
        inode.attr.changed = match inode.attr.changed.0 - now.0 {
            0..=1_000_000_000 => Time(inode.attr.changed.0 + 1),
            _ => now,
        };
        inode
    }

    /// Advances an inode's `ctime` and `mtime`.
    fn modify(&mut self, ino: Ino) -> &mut Inode {
        let inode = self.touch(ino);
        inode.attr.modified = inode.attr.changed;
        inode
    }

    fn is_directory(&self, ino: Ino) -> bool {
        self.inodes[&ino].attr.kind == Kind::Directory
    }

    pub fn attr(&self, ino: Ino) -> Done<Attr> {
        let inode = self.inode(ino)?;
        let mut attr = Attr { stored: inode.cells.len() as u64, ..inode.attr };
        if attr.kind == Kind::Directory && attr.links > 0 {
            attr.links = 2 + inode.entries.values().filter(|ino| self.is_directory(**ino)).count() as u32;
            attr.size = inode.entries.len() as u64;
        }
        Ok(attr)
    }

    pub fn stat(&self, ino: Ino) -> Done {
        self.attr(ino).map(Answer::Attr)
    }

    /// Returns the files that still have these change times.
    pub fn unchanged(&self, files: &[(Ino, Time)]) -> Vec<Ino> {
        let is_current = |(ino, seen): &&(Ino, Time)| self.attr(*ino).is_ok_and(|attr| attr.changed == *seen);
        files.iter().filter(is_current).map(|(ino, _)| *ino).collect()
    }

    /// Applies an operation, and returns its verdict. `chunks` must have the content of a write.
    pub fn apply(&mut self, op: &Op, terms: Terms, chunks: &mut Chunks) -> Done {
        self.op_number += 1;
        self.time = op.time;
        if let Some((slot, life)) = op.life {
            require(self.is_alive(slot, life), Errno::Io)?;
        }

        let verdict = self.change(&op.change, terms, chunks);
        self.inodes.retain(|_, inode| inode.attr.links > 0 || !inode.kept_for.is_empty());
        verdict
    }

    fn change(&mut self, change: &Change, terms: Terms, chunks: &mut Chunks) -> Done {
        match *change {
            Change::Create { parent, ref name, kind, mode, umask, uid, gid, device, ref target } => {
                self.vacant(parent, name)?;
                let mut inode = self.new_inode(parent, kind, (mode, umask), (uid, gid))?;
                inode.set_special(device, target)?;

                let ino = self.insert(inode);
                self.set_entry(parent, name, Some(ino));
                self.modify(parent);
                self.stat(ino)
            }
            Change::CreateUnnamed { parent, mode, umask, uid, gid } => {
                self.directory(parent)?;
                require(!self.lives.is_empty(), Errno::Io)?;
                let inode = self.new_inode(parent, Kind::File, (mode, umask), (uid, gid))?;

                let ino = self.insert(inode);
                self.touch(ino).kept_for = self.lives.keys().copied().collect();
                self.stat(ino)
            }
            Change::Link { ino, parent, ref name } => self.link(ino, parent, name),
            Change::Name { ino, parent, ref name, replace } => self.name(ino, parent, name, replace),
            Change::Unlink { parent, ref name } => self.remove(parent, name, false),
            Change::RemoveDirectory { parent, ref name } => self.remove(parent, name, true),
            Change::Rename { ref from, ref to, how } => self.rename(from, to, how),
            Change::SetAttr { ino, ref set } => self.set_attr(ino, set),
            Change::SetXattr { ino, ref name, ref value, how } => self.set_xattr(ino, name, value, how),
            Change::RemoveXattr { ino, ref name } => self.remove_xattr(ino, name),
            Change::Write { ino, at, ref data, keep_mode } => {
                require(self.attr(ino)?.size >= terms.size_min, Errno::Again)?;
                self.write(ino, at, data.chunk, &chunks[&data.chunk.name], keep_mode)
            }
            Change::Allocate { ino, at, bytes, how } => self.allocate(ino, at, bytes, how),
            Change::Clone { from, from_at, to, to_at, bytes } => {
                self.clone_range((from, from_at), (to, to_at), bytes)
            }
            Change::Merge { ino, at, chunk, .. } => self.merge(ino, at, chunk, chunks),
            Change::Lock { ino, lock } => self.lock(ino, lock),
            Change::Unlock { ino, lock } => self.unlock(ino, lock),
            Change::Closed { slot, life, ref files } => self.close(slot, life, files),
            Change::ClosedAsOf { slot, life, ref files } => self.close(slot, life, &self.unchanged(files)),
            Change::Begin { slot } => Ok(Answer::Life(self.begin_life(slot))),
            Change::Ended { slot, life } => {
                if self.is_alive(slot, life) {
                    self.end_life(slot);
                }
                Ok(Answer::Done)
            }
            Change::Bound { bytes_max, files_max } => {
                self.bytes_max = bytes_max;
                self.files_max = files_max;
                Ok(Answer::Done)
            }
            Change::Hint(_) => Ok(Answer::Done),
        }
    }

    fn insert(&mut self, inode: Inode) -> Ino {
        let ino = inode.attr.ino;
        self.last_ino = ino.0;
        self.inodes.insert(ino, Arc::new(inode));
        ino
    }
}
