//! The rows of a table, with the versions that snapshots may still read.
//!
//! The newest version of each row is [packed]: a number with its seqno and two flags, and then its
//! cells. The few older versions are in a map beside them. Readers get views of both.
//! Invariant: a row has the flag [`HAS_OLDER`] exactly if that map has its key.

use crate::key::Key;
use crate::packed::{self, Bounds, Packed};
use plait_base::Seqno;
use std::collections::BTreeMap;
use std::ops::Bound;

const IS_TOMBSTONE: u8 = 1;
const HAS_OLDER: u8 = 2;
const FLAG_BITS: u32 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Body<'a> {
    Row(&'a [u8]),
    /// The row was deleted. `purged` is the seqno at which the tombstone was purged, or 0 if it is not purged
    /// yet.
    Tombstone {
        purged: Seqno,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Version<'a> {
    pub seqno: Seqno,
    pub body: Body<'a>,
}

impl<'a> Version<'a> {
    /// Returns whether this version is a row and not a tombstone.
    pub fn is_row(self) -> bool {
        matches!(self.body, Body::Row(_))
    }

    /// The row's bytes in their original layout. [`TableInfo::row`](crate::TableInfo::row) converts them to the current layout.
    #[inline]
    pub fn raw(self) -> Option<&'a [u8]> {
        match self.body {
            Body::Row(row) => Some(row),
            Body::Tombstone { .. } => None,
        }
    }

    #[inline]
    fn unpack(packed: &'a [u8]) -> Version<'a> {
        let (mut number, mut length) = (0, 0);
        for byte in packed {
            number |= u64::from(byte & 0x7f) << (7 * length);
            length += 1;
            if *byte < 0x80 {
                break;
            }
        }
        let rest = &packed[length..];
        let body = match number as u8 & IS_TOMBSTONE {
            0 => Body::Row(rest),
            _ => Body::Tombstone { purged: Seqno(u64::from_le_bytes(rest.try_into().expect("eight bytes"))) },
        };
        Version { seqno: Seqno(number >> FLAG_BITS), body }
    }
}

/// A version that is not the newest one.
#[derive(Debug, Clone)]
pub struct Older(Box<[u8]>);

impl Older {
    pub fn version(&self) -> Version<'_> {
        Version::unpack(&self.0)
    }
}

fn bytes_of(versions: &[Older]) -> u64 {
    versions.iter().map(|older| older.0.len() as u64).sum()
}

/// The versions of one key.
#[derive(Debug, Clone, Copy)]
pub struct Entry<'a> {
    pub newest: Version<'a>,
    /// Older versions, oldest first. They are kept while a snapshot may need them.
    pub older: &'a [Older],
}

impl<'a> Entry<'a> {
    /// The version visible at seqno `at`; `None` if the key was first written later.
    #[inline]
    pub fn at(self, at: Seqno) -> Option<Version<'a>> {
        if self.newest.seqno <= at {
            return Some(self.newest);
        }
        self.versions().find(|version| version.seqno <= at)
    }

    /// All kept versions, newest first.
    pub fn versions(self) -> impl Iterator<Item = Version<'a>> {
        std::iter::once(self.newest).chain(self.older.iter().rev().map(Older::version))
    }
}

#[derive(Debug, Default, Clone)]
pub struct StoredRows {
    newest: Packed,
    older: BTreeMap<Key, Vec<Older>>,
    older_bytes: u64,
}

impl StoredRows {
    /// The keys of all rows and tombstones.
    pub fn keys(&self) -> &Packed {
        &self.newest
    }

    /// The size of the versions that are not the newest.
    pub fn older_bytes(&self) -> u64 {
        self.older_bytes
    }

    /// The versions of a pair from [`keys`](StoredRows::keys).
    #[inline]
    pub fn entry<'s>(&'s self, key: &[u8], packed: &'s [u8]) -> Entry<'s> {
        let older = if packed[0] & HAS_OLDER == 0 { &[] } else { self.older(key) };
        Entry { newest: Version::unpack(packed), older }
    }

    #[cold]
    fn older(&self, key: &[u8]) -> &[Older] {
        &self.older[&Key::from(key)]
    }

    pub fn get(&self, key: &[u8]) -> Option<Entry<'_>> {
        self.newest.get(key).map(|packed| self.entry(key, packed))
    }

    /// Like [`get`](StoredRows::get), for a key that the caller has seen.
    pub fn known(&self, key: &[u8]) -> Entry<'_> {
        self.get(key).expect("the caller has seen this key")
    }

    pub fn between<'s>(
        &'s self,
        bounds: Bounds<'_>,
    ) -> impl DoubleEndedIterator<Item = (&'s [u8], Entry<'s>)> + use<'s> {
        self.newest.between(bounds).map(|(key, packed)| (key, self.entry(key, packed)))
    }

    pub fn values(&self) -> impl Iterator<Item = Entry<'_>> {
        self.between(packed::ALL).map(|(_, entry)| entry)
    }

    /// The rows from a bound on that were written or purged after `since`, and some others.
    pub fn changed_after<'s>(
        &'s self,
        since: Seqno,
        from: Bound<&[u8]>,
    ) -> impl Iterator<Item = (&'s [u8], Entry<'s>)> + use<'s> {
        self.newest.changed_after(since, from).map(|(key, packed)| (key, self.entry(key, packed)))
    }

    fn pack(&mut self, key: &[u8], version: Version<'_>, flags: u8) {
        let (rest, flags, changed) = match version.body {
            Body::Row(row) => (row, flags, version.seqno),
            Body::Tombstone { purged } => {
                (&purged.0.to_le_bytes()[..], flags | IS_TOMBSTONE, version.seqno.max(purged))
            }
        };
        let number = version.seqno.0 << FLAG_BITS | u64::from(flags);
        let length = (number | 1).ilog2() as usize / 7 + 1;
        let (head, cells) = self.newest.put(key, length + rest.len(), changed).split_at_mut(length);
        head.iter_mut().enumerate().for_each(|(at, byte)| *byte = (number >> (7 * at)) as u8 | 0x80);
        head[length - 1] &= 0x7f;
        cells.copy_from_slice(rest);
    }

    /// Adds the first version of a key.
    pub fn insert(&mut self, key: &[u8], version: Version<'_>) {
        self.pack(key, version, 0);
    }

    /// Adds a further version of a key.
    pub fn supersede(&mut self, key: &[u8], version: Version<'_>) {
        let before = Older(self.newest.get(key).expect("the caller has seen this key").into());
        self.older_bytes += before.0.len() as u64;
        self.older.entry(Key::from(key)).or_insert_with(|| Vec::with_capacity(1)).push(before);
        self.pack(key, version, HAS_OLDER);
    }

    /// Marks the key's newest version, a tombstone, as purged.
    pub fn purge(&mut self, key: &[u8], purged: Seqno) {
        let Entry { newest: Version { seqno, .. }, older } = self.known(key);
        let flags = if older.is_empty() { 0 } else { HAS_OLDER };
        self.pack(key, Version { seqno, body: Body::Tombstone { purged } }, flags);
    }

    /// Removes and returns the versions that no snapshot at or above `oldest` can see.
    pub fn prune(&mut self, key: &[u8], oldest: Seqno) -> Vec<Older> {
        let Some(packed) = self.newest.get_mut(key).filter(|packed| packed[0] & HAS_OLDER != 0) else {
            return Vec::new();
        };
        let pruned: Vec<Older> = if Version::unpack(packed).seqno <= oldest {
            packed[0] &= !HAS_OLDER;
            self.older.remove(&Key::from(key)).expect("the flag says so")
        } else {
            let older = self.older.get_mut(&Key::from(key)).expect("the flag says so");
            let seen = older.partition_point(|older| older.version().seqno <= oldest);
            older.drain(..seen.saturating_sub(1)).collect()
        };
        self.older_bytes -= bytes_of(&pruned);
        pruned
    }

    pub fn remove(&mut self, key: &[u8]) {
        self.newest.remove(key);
        self.older_bytes -= self.older.remove(key).map_or(0, |older| bytes_of(&older));
    }

    /// Removes some rows of a table that nobody reads any more, and shows each to `each`. Returns false if there were none.
    pub fn shed(&mut self, mut each: impl FnMut(&[u8], Version<'_>)) -> bool {
        self.newest.shed(|key, packed| each(key, Version::unpack(packed)))
    }
}
