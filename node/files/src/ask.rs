//! Answers queries from the state after the last completely applied log entry.

use crate::api::{Answer, Entry, Errno, Ino, Lock, Part, Query, Space};
use crate::locks::{conflict, first_lock, whole};
use crate::names::cookies;
use crate::rows::{Extent, File, Inode, Node, Offset, Place, XattrKey};
use crate::tree::Tree;
use plait_base::{Bytes, Seqno};
use std::ops::Bound::{Excluded, Included};

type Asked = Result<Answer, Errno>;

/// Seqno of the newest change that is reflected in an answer.
struct Newest(Seqno);

impl Newest {
    fn see<T>(&mut self, (value, since): (T, Seqno)) -> T {
        self.0 = self.0.max(since);
        value
    }
}

impl Tree {
    /// Answers a query. Also returns the seqno of the newest change that the answer reflects. Only changes to the
    /// queried inode or directory count, not changes elsewhere in the tree.
    pub fn ask(&self, query: &Query) -> (Asked, Seqno) {
        let mut newest = Newest(Seqno::ZERO);
        let answer = self.answer(query, &mut newest);
        (answer, newest.0)
    }

    fn answer(&self, query: &Query, newest: &mut Newest) -> Asked {
        match query {
            Query::Lookup { parent, name } => {
                let ino = self.lookup(*parent, name, newest)?;
                Ok(Answer::Attr(self.see(ino, newest)?.attr(ino)))
            }
            Query::Attr { ino } => Ok(Answer::Attr(self.see(*ino, newest)?.attr(*ino))),
            Query::Target { ino } => match &self.see(*ino, newest)?.node {
                Node::Link(target) => Ok(Answer::Target(Bytes::copy_from_slice(target))),
                _ => Err(Errno::Invalid),
            },
            Query::List { ino, after, entries_max } => self.list(*ino, *after, *entries_max, newest),
            Query::Parts { ino, at, bytes } => {
                let file = self.see_file(*ino, newest)?;
                Ok(Answer::Parts(file.size, self.parts(*ino, *at, at.saturating_add(*bytes).min(file.size))))
            }
            Query::Seek { ino, at, hole } => {
                let size = self.see_file(*ino, newest)?.size;
                if *at >= size {
                    return Err(Errno::NoAddress);
                }
                let found = self.pieces(*ino, *at, size).find(|part| part.from.is_none() == *hole);
                match found {
                    Some(part) => Ok(Answer::Offset(part.at)),
                    None if *hole => Ok(Answer::Offset(size)),
                    None => Err(Errno::NoAddress),
                }
            }
            Query::Xattr { ino, name } => {
                self.see(*ino, newest)?;
                let key = XattrKey { ino: *ino, name: name[..].into() };
                let value = self.tables.xattrs.get_at(self.visible, &key).0.ok_or(Errno::NoData)?;
                Ok(Answer::Xattr(Bytes::copy_from_slice(value)))
            }
            Query::Xattrs { ino } => {
                self.see(*ino, newest)?;
                let first = XattrKey { ino: *ino, name: [].into() };
                let all = self.tables.xattrs.range_at(self.visible, Included(&first));
                let own = all.take_while(|(key, ..)| key.ino == *ino);
                Ok(Answer::Xattrs(own.map(|(key, ..)| Bytes::copy_from_slice(&key.name)).collect()))
            }
            Query::Blocker { ino, lock } => {
                self.see(*ino, newest)?;
                Ok(Answer::Blocker(self.blocker(*ino, lock, newest)))
            }
            Query::Locks { ino } => {
                self.see(*ino, newest)?;
                let first = first_lock(*ino, false, 0);
                let all = self.tables.locks.versions(self.visible, Included(&first));
                let own = all.take_while(|(key, _)| key.ino == *ino);
                let held = own.filter_map(|(key, version)| {
                    let (since, held) = version?;
                    newest.see((held, since)).map(|held| whole(key, held))
                });
                Ok(Answer::Locks(held.collect()))
            }
            Query::Space => {
                let bounds = self.shown.bounds;
                Ok(Answer::Space(Space {
                    files: self.shown.files,
                    files_max: bounds.files.min(self.shown.files + self.files_that_fit()),
                    bytes: self.shown.bytes,
                    bytes_max: bounds.bytes,
                }))
            }
            Query::Life { slot } => {
                let life = newest.see((self.shown.lives[slot.at()], self.shown.changed));
                Ok(Answer::Life(if life.ended { 0 } else { life.number }))
            }
        }
    }

    fn see(&self, ino: Ino, newest: &mut Newest) -> Result<&Inode, Errno> {
        newest.see(self.tables.inodes.get_at(self.visible, &ino)).ok_or(Errno::NotFound)
    }

    fn see_file(&self, ino: Ino, newest: &mut Newest) -> Result<File, Errno> {
        match &self.see(ino, newest)?.node {
            Node::File(file) => Ok(*file),
            Node::Directory { .. } => Err(Errno::IsDirectory),
            _ => Err(Errno::Invalid),
        }
    }

    fn lookup(&self, parent: Ino, name: &[u8], newest: &mut Newest) -> Result<Ino, Errno> {
        // Only changes to this name matter, not other changes to the directory.
        let Some(&Inode { node: Node::Directory { parent: above, .. }, .. }) =
            self.tables.inodes.get_at(self.visible, &parent).0
        else {
            return self.see(parent, newest).and(Err(Errno::NotDirectory));
        };
        match name {
            b"." => return Ok(parent),
            b".." => return Ok(above),
            _ if name.len() > crate::names::NAME_BYTES_MAX => return Err(Errno::NameTooLong),
            _ => {}
        }
        let cookies = cookies(name);
        let first = Place { parent, cookie: *cookies.start() };
        for (place, version) in self.tables.names.versions(self.visible, Included(&first)) {
            if place.parent != parent || place.cookie > *cookies.end() {
                break;
            }
            let Some((since, entry)) = version else { continue };
            match entry {
                Some(entry) if *entry.name == *name => return Ok(newest.see((entry.ino, since))),
                Some(_) => {}
                None => newest.see(((), since)),
            }
        }
        Err(Errno::NotFound)
    }

    fn list(&self, ino: Ino, after: u64, entries_max: usize, newest: &mut Newest) -> Asked {
        if !self.see(ino, newest)?.is_directory() {
            return Err(Errno::NotDirectory);
        }
        let after = Place { parent: ino, cookie: after };
        let all = self.tables.names.range_at(self.visible, Excluded(&after));
        let mut own = all.take_while(|(place, ..)| place.parent == ino);
        let mut entries = Vec::new();
        for (place, entry, _) in own.by_ref().take(entries_max) {
            let attr = self.see(entry.ino, newest)?.attr(entry.ino);
            entries.push(Entry { name: Bytes::copy_from_slice(&entry.name), attr, cookie: place.cookie });
        }
        Ok(Answer::List(entries, own.next().is_some()))
    }

    fn parts(&self, ino: Ino, at: u64, to: u64) -> Vec<Part> {
        self.pieces(ino, at, to).collect()
    }

    /// Returns the parts of a file range, in order. Adjacent holes are merged.
    fn pieces(&self, ino: Ino, at: u64, to: u64) -> impl Iterator<Item = Part> {
        let offset = Offset { ino, at };
        let first = self.tables.extents.last_at(self.visible, &Offset { ino, at: 0 }, &offset);
        let first = first.filter(|(key, extent)| key.at + u64::from(extent.bytes) > at);
        let rest = self.tables.extents.range_at(self.visible, Excluded(&offset));
        let rest = rest
            .map(|(key, extent, _)| (key, extent))
            .take_while(move |(key, _)| key.ino == ino && key.at < to);
        let stored = |(_, extent): &(&Offset, &Extent)| extent.from.is_some();
        let mut stored = first.into_iter().chain(rest).filter(stored).peekable();
        let mut at = at;
        std::iter::from_fn(move || {
            if at >= to {
                return None;
            }
            let start = at;
            match stored.next_if(|(key, _)| key.at <= start) {
                Some((key, extent)) => {
                    at = to.min(key.at + u64::from(extent.bytes));
                    let from = extent.from.map(|(chunk, from)| (chunk, from + (start - key.at) as u32));
                    Some(Part { at: start, bytes: at - start, from })
                }
                None => {
                    at = stored.peek().map_or(to, |(key, _)| key.at);
                    Some(Part { at: start, bytes: at - start, from: None })
                }
            }
        })
    }

    fn blocker(&self, ino: Ino, lock: &Lock, newest: &mut Newest) -> Option<Lock> {
        let first = first_lock(ino, lock.flock, 0);
        for (key, version) in self.tables.locks.versions(self.visible, Included(&first)) {
            if (key.ino, key.flock) != (ino, lock.flock) || key.from > lock.to {
                break;
            }
            let Some((since, held)) = version else { continue };
            newest.see(((), since));
            if let Some(other) = held.map(|held| whole(key, held)).filter(|other| conflict(lock, other)) {
                return Some(other);
            }
        }
        None
    }
}
