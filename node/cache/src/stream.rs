//! Streams: entries in the order of their ids, and groups of consumers that share them.

mod change;
mod entries;
mod group;
#[cfg(test)]
mod tests;

pub use change::StreamChange;
pub use entries::{Entries, Entry, Keep, NodeMax, Parts};
pub use group::{Group, GroupChange, Name, Pending};

use crate::value::Blob;
use plait_base::{Reader, Writer, codec};
use std::collections::BTreeMap;
use std::fmt;

/// Id of an entry: a time in milliseconds, and a number within that millisecond.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Id {
    pub ms: u64,
    pub number: u64,
}

impl Id {
    pub const MAX: Id = Id { ms: u64::MAX, number: u64::MAX };

    /// The next larger id; `None` if `self` is the largest possible id.
    pub fn next(self) -> Option<Id> {
        match self.number.checked_add(1) {
            Some(number) => Some(Id { number, ..self }),
            None => Some(Id { ms: self.ms.checked_add(1)?, number: 0 }),
        }
    }

    /// The next smaller id; `None` if `self` is the smallest possible id.
    pub fn previous(self) -> Option<Id> {
        match self.number.checked_sub(1) {
            Some(number) => Some(Id { number, ..self }),
            None => Some(Id { ms: self.ms.checked_sub(1)?, number: u64::MAX }),
        }
    }

    fn encode(self, w: &mut Writer) {
        w.varint(self.ms).varint(self.number);
    }

    fn decode(r: &mut Reader) -> Result<Id, codec::Error> {
        Ok(Id { ms: r.varint()?, number: r.varint()? })
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.ms, self.number)
    }
}

#[derive(Debug, Default, Clone)]
pub struct Stream {
    pub entries: Entries,
    pub info: Info,
    pub groups: BTreeMap<Blob, Group>,
}

/// Metadata of a stream, which remains when entries are removed.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Info {
    /// The largest id that was ever added.
    pub last: Id,
    /// The largest id that was ever deleted. Trimming doesn't count.
    pub deleted: Id,
    /// Number of entries that were ever added.
    pub added: u64,
}

impl Info {
    fn encode(&self, w: &mut Writer) {
        self.last.encode(w);
        self.deleted.encode(w);
        w.varint(self.added);
    }

    fn decode(r: &mut Reader) -> Result<Info, codec::Error> {
        Ok(Info { last: Id::decode(r)?, deleted: Id::decode(r)?, added: r.varint()? })
    }
}

impl Stream {
    /// Id of the oldest entry; 0-0 if there is none.
    pub fn first(&self) -> Id {
        self.entries.first().unwrap_or_default()
    }

    /// True if an entry with the id `from` or a larger id was deleted. Deletions before the oldest remaining
    /// entry don't count.
    fn has_gap(&self, from: Id) -> bool {
        !self.entries.is_empty() && self.first() <= self.info.deleted && from <= self.info.deleted
    }

    /// Number of entries ever added up to `id`. `None` if the number is unknown, because deletions have left
    /// gaps, or because `id` is in the middle of the stream or past its end.
    pub fn count_to(&self, id: Id) -> Option<u64> {
        let Info { last, deleted, added } = self.info;
        let first = self.first();
        match () {
            () if added == 0 => Some(0),
            () if id == last || self.entries.is_empty() && id < last => Some(added),
            () if id > last || deleted >= first => None,
            () if id < first => Some(added.saturating_sub(self.entries.len() as u64)),
            () if id == first => Some((added + 1).saturating_sub(self.entries.len() as u64)),
            () => None,
        }
    }

    /// Returns a group's count of read entries after the delivery of entry `id`. `before` is the count before the
    /// delivery.
    pub fn count_read(&self, before: Option<u64>, id: Id) -> Option<u64> {
        match before {
            Some(read) if !self.has_gap(id) => Some(read + 1),
            _ if self.info.added > 0 => self.count_to(id),
            _ => before,
        }
    }

    /// Number of entries not yet delivered to a group; `None` if unknown. The result is negative if
    /// `XGROUP SETID` has set the group's read counter too high.
    pub fn lag(&self, group: &Group) -> Option<i64> {
        let read = match group.read {
            _ if self.info.added == 0 => return Some(0),
            Some(read) if !self.has_gap(group.last) => read,
            _ => self.count_to(group.last)?,
        };
        Some(self.info.added.wrapping_sub(read) as i64)
    }

    /// Approximate memory use, in bytes.
    pub fn size(&self) -> usize {
        self.entries.size() + self.groups.iter().map(|(name, group)| name.len() + group.size()).sum::<usize>()
    }

    pub(crate) fn encode(&self, w: &mut Writer) {
        self.info.encode(w);
        self.entries.encode(w);
        w.varint(self.groups.len() as u64);
        for (name, group) in &self.groups {
            w.bytes(name);
            group.encode(w);
        }
    }

    pub(crate) fn decode(r: &mut Reader) -> Result<Stream, codec::Error> {
        let (info, entries) = (Info::decode(r)?, Entries::decode(r)?);
        let mut stream = Stream { entries, info, groups: BTreeMap::new() };
        for _ in 0..r.count("groups")? {
            stream.groups.insert(r.bytes()?.into(), Group::decode(r)?);
        }
        Ok(stream)
    }
}
