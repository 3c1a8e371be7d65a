//! The keyspace: sixteen databases of keys, which can be changed, undone and exported.
//!
//! Every change goes through [`Keyspace::change`] or a related function, which returns the inverse of the
//! change. Replaying the changes of a log gives the same keys on every node.
//! Not here: which changes are committed (`cache`), and what a command does (`command`).

use crate::change::Change;
use crate::cost;
use crate::dense_map::DenseMap;
use crate::export::Exports;
use crate::tracking::ChangedKeys;
use crate::value::{Blob, Hashing, Key, Value};
use plait_base::{Reader, Writer};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

pub const DATABASES: usize = 16;

/// A key's value and metadata.
#[derive(Debug, Clone)]
pub struct Entry {
    pub value: Value,
    /// Time at which the key expires, in ms since 1970; 0: never.
    pub expires: u64,
    /// The last wave (group of changes) that changed the key; see [`Cache`](crate::Cache).
    pub wave: u64,
    /// Approximate memory use of this entry, in bytes.
    pub size: usize,
    /// For eviction: `used` is the time of the last access in seconds, and `uses` is a logarithmic access
    /// counter.
    pub used: u32,
    pub uses: u8,
}

impl Entry {
    /// True if the key has expired. `now`: ms since 1970.
    pub fn has_expired(&self, now: u64) -> bool {
        self.expires != 0 && self.expires <= now
    }
}

/// Initial use counter of a new key. It keeps the key from being evicted at once.
pub const USES_AT_FIRST: u8 = 5;

#[derive(Debug, Default, Clone)]
pub struct Db {
    keys: DenseMap<Entry>,
    /// The keys that have an expiry time, ordered by that time.
    expiring: BTreeSet<(u64, Blob)>,
    /// Approximate memory use of the keys, in bytes.
    pub bytes: usize,
    /// `changed` is the last wave (group of changes) that changed any key. `removed` is the last wave that
    /// removed a key.
    pub changed: u64,
    pub removed: u64,
    /// Position of the key that a command accessed last. It is only a hint, and may be outdated.
    accessed: usize,
}

/// The inverse of a change. The newest inverse must be applied first.
#[derive(Debug)]
pub enum Undo {
    Key {
        place: u8,
        key: Key,
        was: Was,
    },
    /// `old` is the entry that the rename overwrote, if any.
    Rename {
        from: (u8, Blob),
        to: (u8, Blob),
        old: Option<Box<Entry>>,
    },
    Flush {
        place: u8,
        db: Arc<Db>,
    },
    Swap {
        a: u8,
        b: u8,
    },
    Setting {
        name: Blob,
        value: Option<Blob>,
    },
}

/// The state of a key before a change.
#[derive(Debug)]
pub enum Was {
    Absent,
    Whole(Entry),
    /// Apply this change to restore the key.
    Near(Change),
}

/// Keys with their database numbers, in the order of their first change.
pub(crate) type Touched = indexmap::IndexSet<(usize, Blob), Hashing>;

#[derive(Debug)]
pub struct Keyspace {
    /// The databases. `SWAPDB` can renumber them, so `places` maps each database number to an index in `dbs`.
    pub(crate) dbs: [Db; DATABASES],
    pub(crate) places: [u8; DATABASES],
    /// Replicated settings, scripts, functions and users, by name.
    pub(crate) settings: BTreeMap<Blob, Blob>,
    /// Approximate memory use of the settings, in bytes.
    settings_bytes: usize,
    pub(crate) exports: Exports,
    /// Flushed databases and large values that are freed in small steps. Each large value is wrapped in its own
    /// `Db`.
    garbage: Vec<Arc<Db>>,
    /// Number of keys that were or will be freed through `garbage`.
    pub(crate) freed_later: u64,
    /// For each database: the keys that clients wait for or watch, with the number of such clients.
    interest: [BTreeMap<Blob, u32>; DATABASES],
    /// Changed keys that a client watches or waits for (see `interest`).
    pub(crate) touched: Touched,
    /// Keys that have changed, for clients that keep copies (`CLIENT TRACKING`).
    pub(crate) changed: ChangedKeys,
    /// Number that grows with each change of a setting.
    pub(crate) settings_version: u64,
}

impl Default for Keyspace {
    fn default() -> Keyspace {
        Keyspace {
            dbs: Default::default(),
            places: std::array::from_fn(|n| n as u8),
            settings: BTreeMap::new(),
            settings_bytes: 0,
            exports: Exports::default(),
            garbage: Vec::new(),
            freed_later: 0,
            interest: Default::default(),
            touched: Touched::default(),
            changed: ChangedKeys::default(),
            settings_version: 0,
        }
    }
}

impl Db {
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    pub fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub fn get(&self, key: &[u8]) -> Option<&Entry> {
        self.keys.get(key)
    }

    /// The key at position `at`. Positions have no gaps: when a key is removed, the last key takes its position.
    pub fn nth(&self, at: usize) -> Option<(&[u8], &Entry)> {
        self.keys.nth(at)
    }

    /// The position of a key.
    pub fn find(&self, key: &[u8]) -> Option<usize> {
        self.keys.find(key)
    }

    /// Records an access to the key at position `at`. `used` is the access time, in seconds.
    pub fn touch(&mut self, at: usize, used: u32, uses: impl FnOnce(&Entry) -> u8) {
        let entry = self.keys.nth_mut(at);
        (entry.uses, entry.used) = (uses(entry), used);
        self.accessed = at;
    }

    /// Like `find`, but faster for the key that was accessed last. Commands read a key before they change it.
    fn find_again(&self, key: &[u8]) -> Option<usize> {
        match self.keys.nth(self.accessed) {
            Some((last, _)) if last == key => Some(self.accessed),
            _ => self.keys.find(key),
        }
    }

    /// Returns the number of keys that have an expiry time, and the earliest expiry time with its key.
    pub fn expiring(&self) -> (usize, Option<(u64, &Blob)>) {
        (self.expiring.len(), self.expiring.first().map(|(at, key)| (*at, key)))
    }

    /// The first and the last time at which a key expires.
    pub(crate) fn expiry_bounds(&self) -> Option<(u64, u64)> {
        Some((self.expiring.first()?.0, self.expiring.last()?.0))
    }

    /// The keys that expire at time `at` or later, earliest first.
    pub(crate) fn by_expiry_from(&self, at: u64) -> impl Iterator<Item = &(u64, Blob)> {
        self.expiring.range((at, Blob::default())..)
    }

    pub(crate) fn put(&mut self, key: &[u8], entry: Entry) -> Option<Entry> {
        let expires = entry.expires;
        self.bytes += entry.size;
        if expires != 0 {
            self.expiring.insert((expires, key.into()));
        }
        let old = match self.find_again(key) {
            Some(at) => Some(std::mem::replace(self.keys.nth_mut(at), entry)),
            None => {
                self.keys.push(key, entry);
                None
            }
        };
        self.forget(key, old.as_ref(), expires);
        old
    }

    pub(crate) fn take(&mut self, key: &[u8]) -> Option<Entry> {
        let entry = self.keys.swap_remove(self.keys.find(key)?);
        self.forget(key, Some(&entry), 0);
        Some(entry)
    }

    /// Subtracts the size of `old` from the memory use. Also removes the old expiry time from `expiring`, unless
    /// it equals the new time `expires`.
    fn forget(&mut self, key: &[u8], old: Option<&Entry>, expires: u64) {
        let Some(old) = old else { return };
        self.bytes -= old.size;
        if old.expires != 0 && old.expires != expires {
            self.expiring.remove(&(old.expires, key.into()));
        }
    }

    /// Changes a key. `now` is the access time in seconds since 1970. It is 0 for an undo, which does not count
    /// as an access.
    fn change(&mut self, key: &[u8], change: Change, wave: u64, now: u32) -> Was {
        self.changed = wave;
        match change {
            Change::Put { value, expires } => {
                let size = cost::key(key, expires) + value.size();
                let entry = Entry { value, expires, wave, size, used: now, uses: USES_AT_FIRST };
                let Some(old) = self.put(key, entry) else { return Was::Absent };
                if old.uses != USES_AT_FIRST {
                    self.keys.get_mut(key).expect("it was just put there").uses = old.uses;
                }
                Was::Whole(old)
            }
            Change::Delete => {
                self.removed = wave;
                Was::Whole(self.take(key).expect("the command has found the key"))
            }
            Change::Expires(at) => {
                let entry = self.keys.get_mut(key).expect("the command has found the key");
                entry.wave = wave;
                let old = std::mem::replace(&mut entry.expires, at);
                let (came, went) = (cost::key(key, at), cost::key(key, old));
                entry.size = entry.size + came - went;
                self.bytes = self.bytes + came - went;
                if old != 0 {
                    self.expiring.remove(&(old, key.into()));
                }
                if at != 0 {
                    self.expiring.insert((at, key.into()));
                }
                Was::Near(Change::Expires(old))
            }
            element => self.change_element(key, element, wave, now),
        }
    }

    fn change_element(&mut self, key: &[u8], change: Change, wave: u64, now: u32) -> Was {
        let (at, is_new) = match self.find_again(key) {
            Some(at) => (at, false),
            None => {
                let value = change.creates().expect("it is a change of an element");
                let size = cost::key(key, 0) + value.size();
                let entry = Entry { value, expires: 0, wave, size, used: now, uses: USES_AT_FIRST };
                self.bytes += size;
                (self.keys.push(key, entry), true)
            }
        };
        let entry = self.keys.nth_mut(at);
        let of_string = |value: &Value| if let Value::Bytes(bytes) = value { cost::string(bytes) } else { 0 };
        let (added, before) = (change.weight(), of_string(&entry.value));
        let inverse = change.apply(&mut entry.value);
        entry.value.free_spare_room();
        let (came, went) = (added + of_string(&entry.value), before + inverse.weight());
        // `entry.size` already includes `went`, so this cannot underflow.
        entry.size = entry.size + came - went;
        self.bytes = self.bytes + came - went;
        entry.wave = wave;
        entry.used = entry.used.max(now);
        match () {
            () if is_new => Was::Absent,
            () if entry.value.is_empty() => {
                self.removed = wave;
                let mut entry = self.take(key).expect("it is there");
                let _ = inverse.apply(&mut entry.value);
                entry.size += went;
                Was::Whole(entry)
            }
            () => Was::Near(inverse),
        }
    }

    fn undo(&mut self, key: &[u8], was: Was, wave: u64) {
        match was {
            Was::Absent => drop(self.take(key)),
            Was::Whole(entry) => drop(self.put(key, entry)),
            Was::Near(change) => drop(self.change(key, change, wave, 0)),
        }
    }

    /// Frees some keys and elements. Returns true if nothing is left.
    fn free(&mut self, budget: &mut u32) -> bool {
        while *budget > 0
            && let Some(last) = self.keys.len().checked_sub(1)
        {
            *budget -= 1;
            if !self.keys.nth_mut(last).value.shrink() {
                self.keys.discard_last();
                self.expiring.pop_last();
            }
        }
        self.keys.is_empty()
    }
}

impl Keyspace {
    pub fn db(&self, number: usize) -> &Db {
        &self.dbs[usize::from(self.places[number])]
    }

    pub(crate) fn db_mut(&mut self, number: usize) -> &mut Db {
        &mut self.dbs[usize::from(self.places[number])]
    }

    /// Copies the keys and settings.
    pub(crate) fn copy(&self) -> Keyspace {
        let Keyspace { places, settings_bytes, .. } = *self;
        Keyspace {
            dbs: self.dbs.clone(),
            settings: self.settings.clone(),
            places,
            settings_bytes,
            ..Keyspace::default()
        }
    }

    /// Describes the first difference in keys, values, times of expiry or settings. `None`: there is none.
    pub fn difference(&self, other: &Keyspace) -> Option<String> {
        for number in 0..DATABASES {
            let (mine, theirs) = (self.db(number), other.db(number));
            for (key, entry) in mine.keys.iter() {
                let found = theirs.get(key);
                if !found
                    .is_some_and(|found| found.expires == entry.expires && found.value.equals(&entry.value))
                {
                    return Some(format!(
                        "'{}' of database {number} is {entry:?} and {found:?}",
                        key.escape_ascii()
                    ));
                }
            }
            if mine.len() != theirs.len() {
                return Some(format!("database {number} has {} and {} keys", mine.len(), theirs.len()));
            }
        }
        (self.settings != other.settings).then(|| "the settings differ".to_owned())
    }

    pub fn setting(&self, name: &[u8]) -> Option<&[u8]> {
        self.settings.get(name).map(|value| &value[..])
    }

    /// The settings whose names begin with `prefix`. The prefix is removed from the names.
    pub fn settings<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let from = self.settings.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
        from.map_while(move |(name, value)| Some((name.strip_prefix(prefix)?, &value[..])))
    }

    /// Approximate memory use of all keys, in bytes.
    pub fn bytes(&self) -> usize {
        self.dbs.iter().map(|db| db.bytes).sum()
    }

    /// Approximate memory use of all keys and settings, in bytes. The settings include scripts and functions.
    pub fn bytes_with_settings(&self) -> usize {
        self.bytes() + self.settings_bytes
    }

    /// Starts recording changes of this key in `touched`. Calls are counted: recording stops after the same
    /// number of calls to [`forget`](Self::forget).
    pub(crate) fn watch(&mut self, number: usize, key: &[u8]) {
        match self.interest[number].get_mut(key) {
            Some(count) => *count += 1,
            None => drop(self.interest[number].insert(key.into(), 1)),
        }
    }

    pub(crate) fn forget(&mut self, number: usize, key: &[u8]) {
        if let Some(count) = self.interest[number].get_mut(key) {
            *count -= 1;
            if *count == 0 {
                self.interest[number].remove(key);
            }
        }
    }

    /// Called when database `number` is emptied or replaced by `other`. Marks each key in `interest` as changed
    /// if it exists in either database.
    fn touch_all(&mut self, number: usize, other: usize) {
        self.changed.note_all();
        let is_there = |key: &&Blob| [number, other].iter().any(|db| self.db(*db).get(key).is_some());
        let changed: Vec<_> = self.interest[number].keys().filter(is_there).cloned().collect();
        self.touched.extend(changed.into_iter().map(|key| (number, key)));
    }

    /// Changes a key and returns the inverse change. `now` is in seconds since 1970.
    pub(crate) fn change(&mut self, number: usize, key: &[u8], change: Change, wave: u64, now: u32) -> Undo {
        let place = self.before_change(number, key, change.is_noticed());
        let was = self.dbs[usize::from(place)].change(key, change, wave, now);
        Undo::Key { place, key: Key::from(key), was }
    }

    /// Like [`change`](Self::change), but records no undo information, because the change is already committed.
    pub(crate) fn change_committed(&mut self, number: usize, key: &[u8], change: Change, now: u32) {
        let place = self.before_change(number, key, change.is_noticed());
        if let Was::Whole(old) = self.dbs[usize::from(place)].change(key, change, 0, now) {
            self.drop_entry(key, old);
        }
    }

    /// Must be called before a key changes. Returns the index of the key's database in `dbs`. If `noticed` is
    /// true, the change is recorded for blocked, watching and tracking clients.
    fn before_change(&mut self, number: usize, key: &[u8], noticed: bool) -> u8 {
        if noticed && self.interest[number].contains_key(key) {
            self.touched.insert((number, key.into()));
        }
        if noticed {
            self.changed.note(key);
        }
        let place = self.places[number];
        self.exports.before_change(place, key, &self.dbs[usize::from(place)]);
        place
    }

    /// Renames a key or moves it to another database.
    pub(crate) fn rename(&mut self, from: (usize, &[u8]), to: (usize, &[u8]), wave: u64) -> Undo {
        let [from, to] = [from, to].map(|(number, key)| (self.before_change(number, key, true), key.into()));
        let old = self.carry(&from, &to, wave).map(Box::new);
        Undo::Rename { from, to, old }
    }

    /// Moves a key. Returns the entry that was overwritten, if any.
    fn carry(&mut self, from: &(u8, Blob), to: &(u8, Blob), wave: u64) -> Option<Entry> {
        let source = &mut self.dbs[usize::from(from.0)];
        (source.changed, source.removed) = (wave, wave);
        let mut entry = source.take(&from.1).expect("the command has found the key");
        entry.size = entry.size + cost::key(&to.1, entry.expires) - cost::key(&from.1, entry.expires);
        entry.wave = wave;
        let target = &mut self.dbs[usize::from(to.0)];
        target.changed = wave;
        target.put(&to.1, entry)
    }

    /// Encodes and decodes every value in place. This round trip must not change any value.
    pub(crate) fn reload(&mut self) {
        for entry in self.dbs.iter_mut().flat_map(|db| db.keys.values_mut()) {
            let mut encoded = Writer::new();
            entry.value.encode(&mut encoded);
            let encoded = encoded.finish();
            entry.value = Value::decode(&mut Reader::new(&encoded)).expect("it was just encoded");
        }
    }

    /// Sets the last access time of every key to `now`, because the real access times are unknown.
    pub(crate) fn touch_keys(&mut self, now: u32) {
        self.dbs.iter_mut().flat_map(|db| db.keys.values_mut()).for_each(|entry| entry.used = now);
    }

    /// Removes all keys of a database.
    pub(crate) fn flush(&mut self, number: usize, wave: u64) -> Undo {
        self.touch_all(number, number);
        let place = self.places[number];
        let empty = Db { changed: wave, removed: wave, ..Db::default() };
        let db = Arc::new(std::mem::replace(&mut self.dbs[usize::from(place)], empty));
        self.exports.before_flush(place, &db);
        Undo::Flush { place, db }
    }

    /// Exchanges the numbers of two databases.
    pub(crate) fn swap(&mut self, a: usize, b: usize, wave: u64) -> Undo {
        self.exports.before_other_change();
        self.places.swap(a, b);
        for (number, other) in [(a, b), (b, a)] {
            self.touch_all(number, other);
            let db = self.db_mut(number);
            (db.changed, db.removed) = (wave, wave);
        }
        Undo::Swap { a: a as u8, b: b as u8 }
    }

    pub(crate) fn set(&mut self, name: Blob, value: Option<Blob>) -> Undo {
        self.exports.before_other_change();
        self.settings_version += 1;
        let size = |value: &Blob| cost::setting(&name, value);
        self.settings_bytes += value.as_ref().map_or(0, size);
        self.settings_bytes -= self.settings.get(&name).map_or(0, size);
        let old = match value {
            Some(value) => self.settings.insert(name.clone(), value),
            None => self.settings.remove(&name),
        };
        Undo::Setting { name, value: old }
    }

    /// Undoes a change. `wave` is the current wave (group of changes). If the same wave changed the key
    /// earlier, the key stays marked as changed by `wave`.
    pub(crate) fn undo(&mut self, undo: Undo, wave: u64) {
        match undo {
            Undo::Key { place, key, was } => {
                let db = &mut self.dbs[usize::from(place)];
                self.exports.before_change(place, &key, db);
                db.undo(&key, was, wave);
            }
            Undo::Rename { from, to, old } => {
                for (place, key) in [&from, &to] {
                    self.exports.before_change(*place, key, &self.dbs[usize::from(*place)]);
                }
                self.carry(&to, &from, wave);
                if let Some(old) = old {
                    self.dbs[usize::from(to.0)].put(&to.1, *old);
                }
            }
            Undo::Flush { place, db } => {
                let db = Arc::try_unwrap(db).unwrap_or_else(|shared| (*shared).clone());
                let now = Arc::new(std::mem::replace(&mut self.dbs[usize::from(place)], db));
                self.exports.before_flush(place, &now);
                self.garbage.push(now);
            }
            Undo::Swap { a, b } => self.places.swap(a.into(), b.into()),
            Undo::Setting { name, value } => drop(self.set(name, value)),
        }
    }

    /// Frees the undo data of a committed change.
    pub(crate) fn drop_undo(&mut self, undo: Undo) {
        match undo {
            Undo::Flush { db, .. } => {
                self.freed_later += db.len() as u64;
                self.garbage.push(db);
            }
            Undo::Key { was: Was::Whole(old), key, .. } => self.drop_entry(&key, old),
            Undo::Rename { old: Some(old), to: (_, key), .. } => self.drop_entry(&key, *old),
            _ => {}
        }
    }

    /// Frees a small entry at once, and a large one in later steps.
    fn drop_entry(&mut self, key: &[u8], entry: Entry) {
        if entry.value.is_large() {
            self.freed_later += 1;
            let mut db = Db::default();
            db.put(key, entry);
            self.garbage.push(Arc::new(db));
        }
    }

    /// Number of removed keys whose memory was not freed yet.
    pub fn garbage(&self) -> usize {
        self.garbage.iter().map(|db| db.len()).sum()
    }

    /// Frees memory of flushed databases. Returns true if more remains to be freed.
    pub(crate) fn free(&mut self, budget: &mut u32) -> bool {
        while let Some(last) = self.garbage.last_mut() {
            // If an export still needs the database, it is freed together with the export.
            let is_free = Arc::get_mut(last).is_none_or(|db| db.free(budget));
            if !is_free {
                return true;
            }
            self.garbage.pop();
        }
        false
    }

    pub(crate) fn release_exports(&mut self, before: plait_base::Seqno) {
        self.garbage.extend(self.exports.release(before));
    }
}
