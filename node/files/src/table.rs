//! A table that can be read as it was at an earlier position of the log.
//!
//! Before a row is changed, its old version is saved. So queries see the last complete log entry while the
//! next entry is being applied, and a checkpoint reads one fixed position while the tree keeps changing.
//! [`Table::collect`] drops the versions that nobody can read any more.
//! Invariant: the table's hash equals the hash of the rows in a full export of its newest state.

use crate::export::Filling;
use plait_base::codec::Error;
use plait_base::{Reader, Seqno, SetHash, Writer};
use std::collections::VecDeque;
use std::collections::btree_map::{BTreeMap, Range};
use std::iter::Peekable;
use std::ops::{Bound, RangeBounds};

/// The key type of a table. Its encoding must preserve the sort order.
pub(crate) trait Key: Ord + Clone {
    /// First byte of the exported keys.
    const TAG: u8;
    fn encode(&self, w: &mut Writer);
    fn decode(r: &mut Reader<'_>) -> Result<Self, Error>;
}

pub(crate) trait Value: Clone {
    fn encode(&self, w: &mut Writer);
    fn decode(r: &mut Reader<'_>) -> Result<Self, Error>;
}

#[derive(Debug)]
struct Row<V> {
    /// The operation that wrote this version.
    since: Seqno,
    value: V,
}

#[derive(Debug)]
pub(crate) struct Table<K, V> {
    rows: BTreeMap<K, Row<V>>,
    /// The keys of removed rows, each with the seqno of the removal.
    removed: BTreeMap<K, Seqno>,
    /// Earlier versions, indexed by key and by the operation that wrote them; `None`: there was no row.
    old: BTreeMap<(K, Seqno), Option<V>>,
    /// For each version in `old`: the operation that replaced it. Oldest first.
    replaced: VecDeque<(Seqno, K, Seqno)>,
    /// The keys in `removed`, oldest first. A key stays in this queue even if it is inserted again.
    removals: VecDeque<(Seqno, K)>,
    /// `newest` is the seqno of the latest change. `published` is the latest seqno visible to readers.
    newest: Seqno,
    published: Seqno,
    hash: SetHash,
    /// Keys of changed rows that [`AnyTable::settle`] has yet to add to `hash`. Hashing is deferred because an
    /// operation often changes a row several times.
    unhashed: Vec<K>,
}

/// Maximum number of changed rows whose hashing is deferred.
const UNHASHED_MAX: usize = 16;
/// The queues of old versions and removals keep room for at least this many entries.
const QUEUE_KEPT: usize = 256;

/// One version of a row: the seqno that wrote it, and its value (`None` if the row was removed). The outer
/// `None` means that the key did not exist yet.
pub(crate) type Version<'a, V> = Option<(Seqno, Option<&'a V>)>;

impl<K: Key, V: Value> Default for Table<K, V> {
    fn default() -> Table<K, V> {
        Table {
            rows: BTreeMap::new(),
            removed: BTreeMap::new(),
            old: BTreeMap::new(),
            replaced: VecDeque::new(),
            removals: VecDeque::new(),
            newest: Seqno::ZERO,
            published: Seqno::ZERO,
            hash: SetHash::default(),
            unhashed: Vec::new(),
        }
    }
}

fn encoded_key<K: Key>(key: &K) -> Vec<u8> {
    let mut w = Writer::with_capacity(24);
    w.u8(K::TAG);
    key.encode(&mut w);
    w.0
}

fn encoded<V: Value>(value: &V) -> Vec<u8> {
    let mut w = Writer::with_capacity(80);
    value.encode(&mut w);
    w.0
}

/// Methods that read and change the newest state. Used by operations.
impl<K: Key, V: Value> Table<K, V> {
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn get(&self, key: &K) -> Option<&V> {
        self.rows.get(key).map(|row| &row.value)
    }

    pub fn range(&self, range: impl RangeBounds<K>) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.rows.range(range).map(|(key, row)| (key, &row.value))
    }

    /// The first row at or after this key.
    pub fn first_from(&self, key: &K) -> Option<(&K, &V)> {
        self.rows.range(key..).next().map(|(key, row)| (key, &row.value))
    }

    /// Inserts or replaces a row. `now` is the seqno of the current operation.
    pub fn put(&mut self, now: Seqno, key: K, value: V) {
        if self.rows.contains_key(&key) {
            return self.change(now, &key, |old| *old = value);
        }
        if let Some(since) = self.removed.remove(&key) {
            self.save(now, &key, since, None);
        }
        self.newest = now;
        self.hash.add(&encoded_key(&key), &encoded(&value));
        self.rows.insert(key, Row { since: now, value });
    }

    /// Changes a row, which must be there.
    pub fn change(&mut self, now: Seqno, key: &K, edit: impl FnOnce(&mut V)) {
        if !self.unhashed.contains(key) {
            if self.unhashed.len() == UNHASHED_MAX {
                self.settle();
            }
            let row = self.get(key).expect("a row that is changed is there");
            self.hash.remove(&encoded_key(key), &encoded(row));
            self.unhashed.push(key.clone());
        }
        let row = self.rows.get_mut(key).expect("a row that is changed is there");
        let since = std::mem::replace(&mut row.since, now);
        // No reader sees the state between two operations of one entry.
        let old = (since <= self.published).then(|| row.value.clone());
        edit(&mut row.value);
        self.newest = now;
        if old.is_some() {
            self.save(now, key, since, old);
        }
    }

    /// Removes a row, if it is there.
    pub fn remove(&mut self, now: Seqno, key: &K) -> Option<V> {
        let Row { since, value } = self.rows.remove(key)?;
        match self.unhashed.iter().position(|changed| changed == key) {
            Some(at) => drop(self.unhashed.swap_remove(at)),
            None => self.hash.remove(&encoded_key(key), &encoded(&value)),
        }
        self.newest = now;
        if since <= self.published {
            self.save(now, key, since, Some(value.clone()));
        }
        self.removed.insert(key.clone(), now);
        self.removals.push_back((now, key.clone()));
        Some(value)
    }

    fn save(&mut self, now: Seqno, key: &K, since: Seqno, value: Option<V>) {
        if since <= self.published {
            self.old.insert((key.clone(), since), value);
            self.replaced.push_back((now, key.clone(), since));
        }
    }
}

/// Methods that read earlier states. Used by queries and exports.
impl<K: Key, V: Value> Table<K, V> {
    /// Returns the row as of seqno `at`, and the seqno that wrote or removed the row (0 if unknown).
    pub fn get_at(&self, at: Seqno, key: &K) -> (Option<&V>, Seqno) {
        match self.rows.get(key) {
            Some(row) if row.since <= at => return (Some(&row.value), row.since),
            None => match self.removed.get(key) {
                Some(since) if *since <= at => return (None, *since),
                _ => {}
            },
            Some(_) => {}
        }
        let from = (key.clone(), Seqno::ZERO)..=(key.clone(), at);
        let version = self.old.range(from).next_back();
        version.map_or((None, Seqno::ZERO), |((_, since), value)| (value.as_ref(), *since))
    }

    /// The keys of published rows that have been changed or removed since the last `publish`.
    pub fn unpublished(&self) -> impl Iterator<Item = &K> {
        self.replaced.iter().rev().take_while(|(now, ..)| *now > self.published).map(|(_, key, _)| key)
    }

    /// The rows as of `at`, starting at the given key, each with the operation that wrote it.
    pub fn range_at<'a>(
        &'a self,
        at: Seqno,
        from: Bound<&K>,
    ) -> impl Iterator<Item = (&'a K, &'a V, Seqno)> + use<'a, K, V> {
        let unchanged = self.newest <= at;
        let plain = unchanged.then(|| self.rows.range((from, Bound::Unbounded)));
        let merged = (!unchanged).then(|| self.versions(at, from));
        let plain = plain.into_iter().flatten().map(|(key, row)| (key, &row.value, row.since));
        let merged = merged.into_iter().flatten().filter_map(|(key, version)| {
            let (since, value) = version?;
            Some((key, value?, since))
        });
        plain.chain(merged)
    }

    /// The last row as of `at` in a range of keys.
    pub fn last_at(&self, at: Seqno, first: &K, last: &K) -> Option<(&K, &V)> {
        let rows = self.rows.range(first..=last).rev();
        let new = rows.filter(|(_, row)| row.since <= at).map(|(key, row)| (key, &row.value)).next();
        let old = self.old.range((first.clone(), Seqno::ZERO)..=(last.clone(), at));
        let old = old.rev().map(|((key, _), _)| key);
        let old = old.filter_map(|key| Some((key, self.get_at(at, key).0?))).next();
        new.into_iter().chain(old).max_by_key(|(key, _)| *key)
    }

    /// All keys that have or had a row, starting at `from`, with their versions as of `at`.
    pub fn versions(&self, at: Seqno, from: Bound<&K>) -> Versions<'_, K, V> {
        let old = match from {
            Bound::Included(key) => Bound::Included((key.clone(), Seqno::ZERO)),
            Bound::Excluded(key) => Bound::Excluded((key.clone(), Seqno(u64::MAX))),
            Bound::Unbounded => Bound::Unbounded,
        };
        Versions {
            at,
            rows: self.rows.range((from, Bound::Unbounded)).peekable(),
            removed: self.removed.range((from, Bound::Unbounded)).peekable(),
            old: self.old.range((old, Bound::Unbounded)).peekable(),
        }
    }
}

/// The table methods that do not depend on the key and value types.
pub(crate) trait AnyTable {
    /// First byte of the exported keys.
    fn tag(&self) -> u8;
    /// Hash of the newest rows, as of the last call of `settle`.
    fn hash(&self) -> SetHash;
    /// Brings the hash up to date. Called when an operation is complete.
    fn settle(&mut self);
    /// Makes all changes up to this operation visible.
    fn publish(&mut self, through: Seqno);
    /// Exports the rows that changed after `since`, as of `at`. Resumes after the encoded key `after`. Returns
    /// the last exported key if the export stopped before the end of the table.
    fn export(&self, at: Seqno, since: Seqno, after: Option<&[u8]>, out: &mut Filling<'_>)
    -> Option<Vec<u8>>;
    /// Drops row versions that are not visible at `oldest` or later. Also drops tombstones up to seqno
    /// `forgotten`, because no future export needs them. Returns true if the budget ran out before the end.
    fn collect(&mut self, oldest: Seqno, forgotten: Seqno, budget: &mut u32) -> bool;
    /// Imports one exported row.
    fn import(&mut self, key: &[u8], value: &[u8]) -> Result<(), Error>;
    /// Finishes the import. All rows count as written at `at`, the position of the imported state.
    fn imported(&mut self, at: Seqno);
}

impl<K: Key, V: Value> AnyTable for Table<K, V> {
    fn tag(&self) -> u8 {
        K::TAG
    }

    fn hash(&self) -> SetHash {
        self.hash
    }

    fn settle(&mut self) {
        for key in self.unhashed.drain(..) {
            self.hash.add(&encoded_key(&key), &encoded(&self.rows[&key].value));
        }
    }

    fn publish(&mut self, through: Seqno) {
        self.published = through;
    }

    fn export(
        &self,
        at: Seqno,
        since: Seqno,
        after: Option<&[u8]>,
        out: &mut Filling<'_>,
    ) -> Option<Vec<u8>> {
        // A cursor without a key means that the export has reached this table, but has exported none of its rows.
        let after = after.and_then(|key| K::decode(&mut Reader::new(&key[1..])).ok());
        let mut last = after.as_ref();
        for (key, version) in self.versions(at, last.map_or(Bound::Unbounded, Bound::Excluded)) {
            if !out.room() {
                return Some(last.map_or_else(|| vec![K::TAG], encoded_key));
            }
            last = Some(key);
            match version {
                Some((_, Some(value))) if since == Seqno::ZERO => {
                    out.push(encoded_key(key), Some(encoded(value)));
                }
                Some((written, value)) if since > Seqno::ZERO && written > since => {
                    out.push(encoded_key(key), value.map(encoded));
                }
                _ => {}
            }
        }
        None
    }

    fn collect(&mut self, oldest: Seqno, forgotten: Seqno, budget: &mut u32) -> bool {
        let oldest = oldest.min(self.published);
        while *budget > 0
            && let Some((_, key, since)) = self.replaced.pop_front_if(|(now, ..)| *now <= oldest)
        {
            self.old.remove(&(key, since));
            *budget -= 1;
        }
        // A removal must be remembered as long as an older version of the row is kept.
        let forgotten = oldest.min(forgotten);
        while *budget > 0
            && let Some((now, key)) = self.removals.pop_front_if(|(now, _)| *now <= forgotten)
        {
            if self.removed.get(&key) == Some(&now) {
                self.removed.remove(&key);
            }
            *budget -= 1;
        }
        // The queues keep the size of their largest burst, unless they are told otherwise.
        self.replaced.shrink_to(QUEUE_KEPT.max(4 * self.replaced.len()).next_power_of_two());
        self.removals.shrink_to(QUEUE_KEPT.max(4 * self.removals.len()).next_power_of_two());
        *budget == 0
    }

    fn import(&mut self, key: &[u8], value: &[u8]) -> Result<(), Error> {
        let (mut k, mut v) = (Reader::new(&key[1..]), Reader::new(value));
        let row = Row { since: Seqno::ZERO, value: V::decode(&mut v)? };
        let at = K::decode(&mut k)?;
        k.end()?;
        v.end()?;
        self.hash.add(key, value);
        self.rows.insert(at, row);
        Ok(())
    }

    fn imported(&mut self, at: Seqno) {
        self.rows.values_mut().for_each(|row| row.since = at);
        (self.newest, self.published) = (at, at);
    }
}

/// Iterator over all known keys, including removed keys. Yields each key with its version as of seqno `at`.
pub(crate) struct Versions<'a, K, V> {
    at: Seqno,
    rows: Peekable<Range<'a, K, Row<V>>>,
    removed: Peekable<Range<'a, K, Seqno>>,
    old: Peekable<Range<'a, (K, Seqno), Option<V>>>,
}

impl<'a, K: Ord, V> Iterator for Versions<'a, K, V> {
    type Item = (&'a K, Version<'a, V>);

    fn next(&mut self) -> Option<Self::Item> {
        let next = [
            self.rows.peek().map(|(key, _)| *key),
            self.removed.peek().map(|(key, _)| *key),
            self.old.peek().map(|((key, _), _)| key),
        ];
        let key = next.into_iter().flatten().min()?;
        let mut version = None;
        while let Some(((_, since), value)) = self.old.next_if(|((other, _), _)| other == key) {
            if *since <= self.at {
                version = Some((*since, value.as_ref()));
            }
        }
        if let Some((_, row)) = self.rows.next_if(|(other, _)| *other == key)
            && row.since <= self.at
        {
            version = Some((row.since, Some(&row.value)));
        }
        if let Some((_, since)) = self.removed.next_if(|(other, _)| *other == key)
            && *since <= self.at
        {
            version = Some((*since, None));
        }
        Some((key, version))
    }
}
