//! Exports the keyspace as it was at one log position, while the keys keep changing.
//!
//! An export begins by *pinning* the position, which copies only the keys with uncommitted changes. After
//! that, a key's old value is saved when the key first changes. The export consists of these saved values and
//! all unchanged keys.
//! Invariant: an export contains only committed changes, and contains the same changes on every node.

mod changes;

use crate::cost;
use crate::keyspace::{DATABASES, Db, Entry, Keyspace, Undo, Was};
use crate::value::{Blob, Value};
use crate::zoo::{self, Bug};
use changes::{Changes, Period};
use plait_base::room::Chunk;
use plait_base::{Bytes, Reader, Room, Seqno, Writer, codec};
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

const KEY: u8 = Room::Cache.tag(1);
const SETTING: u8 = Room::Cache.tag(2);
/// A key that was removed after the rows before this one were exported.
const REMOVED: u8 = Room::Cache.tag(3);

/// Piece size in bytes. A larger value is exported in several pieces.
const PIECE_BYTES: usize = 128 << 10;

type Saved = BTreeMap<Blob, Option<Entry>>;

#[derive(Debug)]
struct Export {
    at: Seqno,
    places: [u8; DATABASES],
    settings: BTreeMap<Blob, Blob>,
    /// The old values of keys that changed after the export was pinned; `None` if the key did not exist. There is
    /// one map per database, indexed by storage index (`place`).
    saved: [Saved; DATABASES],
    /// The contents of each flushed database just before the flush, indexed by storage index (`place`).
    flushed: [Option<Arc<Db>>; DATABASES],
    /// The exported key and the encoding of a large value that is being exported in pieces.
    encoded: Option<(Bytes, Bytes)>,
    periods: Vec<Arc<Period>>,
}

#[derive(Debug, Default)]
pub(crate) struct Exports(Vec<Export>, Changes);

impl Exports {
    /// Must be called before a key changes.
    pub fn before_change(&mut self, place: u8, key: &[u8], db: &Db) {
        self.1.note(place, key);
        for export in &mut self.0 {
            let place = usize::from(place);
            if export.flushed[place].is_none() && !export.saved[place].contains_key(key) {
                export.saved[place].insert(key.into(), db.get(key).cloned());
            }
        }
    }

    /// Called when the database `old` has just been replaced. Keeps it for the pinned exports.
    pub fn before_flush(&mut self, place: u8, old: &Arc<Db>) {
        self.1.forget();
        for export in &mut self.0 {
            export.flushed[usize::from(place)].get_or_insert_with(|| Arc::clone(old));
        }
    }

    /// Must be called when a setting or the number of a database changes.
    pub fn before_other_change(&mut self) {
        self.1.forget();
    }

    /// Drops the exports at positions earlier than `before`, and returns the databases that those exports held.
    pub fn release(&mut self, before: Seqno) -> Vec<Arc<Db>> {
        let old = self.0.extract_if(.., |export| export.at < before);
        old.flat_map(|export| export.flushed.into_iter().flatten()).collect()
    }
}

/// Where an export continues.
struct Cursor<'a> {
    /// What is being exported. 0: unchanged keys; 1: saved keys; 2: settings.
    phase: u8,
    place: usize,
    /// The keys at positions `0..left` have not been exported yet.
    left: usize,
    /// `name` is the last exported name. `piece` is the number of bytes of its value exported so far, or 0 if the
    /// value is complete.
    name: Option<&'a [u8]>,
    piece: usize,
}

impl Cursor<'_> {
    fn encode(&self) -> Vec<u8> {
        let mut w = Writer::new();
        w.u8(self.phase).u8(self.place as u8).varint(self.left as u64).varint(self.piece as u64);
        w.bool(self.name.is_some()).raw(self.name.unwrap_or_default());
        w.0
    }

    /// The bytes come from a peer, so they may be malformed.
    fn decode(bytes: &[u8]) -> Option<Cursor<'_>> {
        if bytes.is_empty() {
            return Some(Cursor { phase: 0, place: 0, left: usize::MAX, name: None, piece: 0 });
        }
        let mut r = Reader::new(bytes);
        let (phase, place) = (r.u8().ok()?, usize::from(r.u8().ok()?));
        let (left, piece) = (r.varint().ok()? as usize, r.varint().ok()? as usize);
        let has_name = r.bool().ok()?;
        let name = r.raw(r.left()).ok().filter(|_| has_name);
        (place < DATABASES).then_some(Cursor { phase, place, left, name, piece })
    }
}

/// The exported rows of one chunk. The chunk is full when it reaches `bytes_max` bytes or the budget is used
/// up.
struct Rows<'a> {
    chunk: Chunk,
    bytes: usize,
    bytes_max: usize,
    budget: &'a mut u32,
}

impl Rows<'_> {
    fn is_full(&self) -> bool {
        self.bytes >= self.bytes_max || *self.budget == 0
    }

    fn push(&mut self, key: Bytes, value: Bytes) {
        self.bytes += key.len() + value.len();
        *self.budget = self.budget.saturating_sub(1 + (value.len() >> 12) as u32);
        self.chunk.rows.push((key, Some(value)));
    }

    /// Adds a whole entry, as [`value`](Self::value) does. One that fits a piece is copied only once.
    fn entry(&mut self, key: &Bytes, entry: &Entry) -> Option<(Bytes, usize)> {
        let piece = encode_piece(entry);
        if piece.len() > 1 + PIECE_BYTES {
            return self.value(key, piece.slice(1..), 0);
        }
        self.push(key.clone(), piece);
        None
    }

    /// Adds a value, starting at byte `from`. If the chunk fills up first, returns the value and the offset at
    /// which to continue.
    fn value(&mut self, key: &Bytes, whole: Bytes, from: usize) -> Option<(Bytes, usize)> {
        let mut at = from.min(whole.len());
        loop {
            let end = whole.len().min(at + PIECE_BYTES);
            let mut w = Writer::with_capacity(1 + end - at);
            w.bool(end < whole.len()).raw(&whole[at..end]);
            self.push(key.clone(), w.finish());
            at = end;
            if at == whole.len() {
                return None;
            }
            if self.is_full() {
                return Some((whole, at));
            }
        }
    }
}

impl Export {
    fn number(&self, place: usize) -> u8 {
        let number = self.places.iter().position(|other| usize::from(*other) == place);
        number.expect("every database has a number") as u8
    }

    fn row_key(&self, place: usize, name: &[u8]) -> Bytes {
        let mut w = Writer::with_capacity(2 + name.len());
        w.u8(KEY).u8(self.number(place)).raw(name);
        w.finish()
    }

    /// Removes and returns a key's saved entry, or copies the entry from `live` if none was saved. The caller
    /// must save the entry again.
    fn take(&mut self, place: usize, key: &[u8], live: &Db) -> Option<Entry> {
        let db = self.flushed[place].as_deref().unwrap_or(live);
        self.saved[place].remove(key).unwrap_or_else(|| db.get(key).cloned())
    }

    /// Exports the unchanged keys of one database. Goes from the last position to the first, so that removing a
    /// key cannot move another key past the cursor.
    fn unchanged(&mut self, place: usize, live: &Db, mut left: usize, rows: &mut Rows) -> Option<Vec<u8>> {
        let flushed = self.flushed[place].clone();
        let db = flushed.as_deref().unwrap_or(live);
        left = left.min(db.len());
        while left > 0 {
            if rows.is_full() {
                return Some(Cursor { phase: 0, place, left, name: None, piece: 0 }.encode());
            }
            left -= 1;
            let (name, entry) = db.nth(left).expect("positions are dense");
            if self.saved[place].contains_key(name) {
                *rows.budget = rows.budget.saturating_sub(1);
                continue;
            }
            let key = self.row_key(place, name);
            if let Some((whole, piece)) = rows.entry(&key, entry) {
                self.encoded = Some((key, whole));
                return Some(Cursor { phase: 0, place, left, name: Some(name), piece }.encode());
            }
        }
        None
    }

    /// Exports the saved old values of one database. During the export, more keys may be saved behind the cursor.
    /// Skipping those keys is safe, because they were exported before they changed.
    fn saved(&mut self, place: usize, after: Option<&[u8]>, rows: &mut Rows) -> Option<Vec<u8>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        for (name, entry) in self.saved[place].range::<[u8], _>((from, Bound::Unbounded)) {
            let Some(entry) = entry else { continue };
            let key = self.row_key(place, name);
            let rest = rows.entry(&key, entry);
            let piece = rest.as_ref().map_or(0, |(_, piece)| *piece);
            if piece > 0 || rows.is_full() {
                let next = Cursor { phase: 1, place, left: 0, name: Some(name), piece }.encode();
                self.encoded = rest.map(|(whole, _)| (key, whole));
                return Some(next);
            }
        }
        None
    }

    /// Exports the keys that have changed after the pin at `since`. The cursor's `place` counts the periods from there.
    fn changed(
        &mut self,
        dbs: &[Db; DATABASES],
        since: Seqno,
        from: Cursor,
        rows: &mut Rows,
    ) -> Option<Vec<u8>> {
        let Some(first) = self.periods.iter().position(|period| period.from == since) else {
            rows.chunk.rows.push((Bytes::from_static(&[KEY]), None));
            return None;
        };
        let periods = self.periods[first + usize::from(zoo::on(Bug::ChangedKeysMissed))..].to_vec();
        let Cursor { mut left, mut piece, .. } = from;
        for (at, period) in periods.iter().enumerate().skip(from.place) {
            left = if at == from.place { left.min(period.keys.len()) } else { period.keys.len() };
            while left > 0 {
                if rows.is_full() {
                    return Some(Cursor { phase: 0, place: at, left, name: None, piece }.encode());
                }
                let changed = &period.keys[left - 1];
                let (place, name) = (usize::from(changed.0), &changed.1[..]);
                let key = self.row_key(place, name);
                if periods[at + 1..].iter().any(|later| later.keys.contains(changed)) {
                    *rows.budget -= 1;
                } else if let Some(whole) = self.rest(place, name, &dbs[place]) {
                    if let Some((whole, next)) = rows.value(&key, whole, piece) {
                        (self.encoded, piece) = (Some((key, whole)), next);
                        continue;
                    }
                } else {
                    rows.push([&[REMOVED], &key[1..]].concat().into(), Bytes::new());
                }
                (left, piece) = (left - 1, 0);
            }
        }
        None
    }

    /// The whole encoding of a partly exported value. If the value has changed in the meantime, its saved copy is
    /// used.
    fn rest(&mut self, place: usize, name: &[u8], live: &Db) -> Option<Bytes> {
        let key = self.row_key(place, name);
        if let Some((_, whole)) = self.encoded.take_if(|(of, _)| *of == key) {
            return Some(whole);
        }
        let db = self.flushed[place].as_deref().unwrap_or(live);
        let saved = self.saved[place].get(name).map(Option::as_ref);
        saved.unwrap_or_else(|| db.get(name)).map(|entry| encode_piece(entry).slice(1..))
    }
}

/// Encodes an entry behind the mark of a last piece.
fn encode_piece(entry: &Entry) -> Bytes {
    let mut w = Writer::with_capacity(entry.size);
    w.bool(false).varint(entry.expires);
    entry.value.encode(&mut w);
    w.finish()
}

impl Keyspace {
    /// Pins the committed state, so that it can be exported while the keys keep changing. `open` yields the undo
    /// records of all uncommitted changes, oldest first.
    pub(crate) fn pin<'a>(&mut self, at: Seqno, open: impl DoubleEndedIterator<Item = &'a Undo>) {
        if self.exports.0.iter().any(|export| export.at == at) {
            return;
        }
        let mut export = Export {
            at,
            places: self.places,
            settings: self.settings.clone(),
            saved: Default::default(),
            flushed: Default::default(),
            encoded: None,
            periods: self.exports.1.pin(at, self.dbs.iter().map(Db::len).sum()),
        };
        for undo in open.rev() {
            // This change is not a part of the pinned state, so it belongs to the next period.
            let changes = &mut self.exports.1;
            match undo {
                Undo::Key { place, key, .. } => changes.note(*place, key),
                Undo::Rename { from, to, .. } => {
                    [from, to].iter().for_each(|(place, key)| changes.note(*place, key))
                }
                Undo::Flush { .. } | Undo::Swap { .. } | Undo::Setting { .. } => changes.forget(),
            }
            match undo {
                Undo::Key { place, key, was } => {
                    let place = usize::from(*place);
                    let before = match was {
                        Was::Absent => None,
                        Was::Whole(entry) => Some(entry.clone()),
                        Was::Near(change) => {
                            let now = export.take(place, key, &self.dbs[place]);
                            let mut entry = now.expect("an element changed, so the key was there");
                            match change {
                                crate::Change::Expires(at) => entry.expires = *at,
                                change => drop(change.clone().apply(&mut entry.value)),
                            }
                            Some(entry)
                        }
                    };
                    export.saved[place].insert(key[..].into(), before);
                }
                Undo::Rename { from, to, old } => {
                    let ([from_place, to_place], old) = ([from.0, to.0].map(usize::from), old.as_deref());
                    let entry = export.take(to_place, &to.1, &self.dbs[to_place]);
                    export.saved[from_place].insert(from.1.clone(), entry);
                    export.saved[to_place].insert(to.1.clone(), old.cloned());
                }
                Undo::Flush { place, db } => {
                    export.saved[usize::from(*place)].clear();
                    export.flushed[usize::from(*place)] = Some(Arc::clone(db));
                }
                Undo::Swap { a, b } => export.places.swap((*a).into(), (*b).into()),
                Undo::Setting { name, value } => match value {
                    Some(value) => drop(export.settings.insert(name.clone(), value.clone())),
                    None => drop(export.settings.remove(name)),
                },
            }
        }
        self.exports.0.push(export);
    }

    /// See [`Checkpointed::export`](plait_base::room::Checkpointed::export).
    pub(crate) fn export(
        &mut self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        let mut rows = Rows { chunk: Chunk::default(), bytes: 0, bytes_max, budget };
        let found = self.exports.0.iter_mut().find(|export| export.at == at);
        let (Some(export), Some(cursor)) = (found, Cursor::decode(cursor)) else { return rows.chunk };
        rows.chunk.next = match since {
            Seqno::ZERO => advance(export, &self.dbs, cursor, &mut rows),
            _ => export.changed(&self.dbs, since, cursor, &mut rows),
        };
        rows.chunk
    }

    /// Imports one exported row. `open` keeps the pieces of a value until the last one arrives.
    pub(crate) fn import(
        &mut self,
        open: &mut Vec<u8>,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), codec::Error> {
        let mut r = Reader::new(value);
        match key {
            [SETTING, name @ ..] => {
                self.set(name.into(), Some(value.into()));
                Ok(())
            }
            [REMOVED, number, name @ ..] if usize::from(*number) < DATABASES => {
                self.db_mut(usize::from(*number)).take(name);
                Ok(())
            }
            [KEY, number, name @ ..] if usize::from(*number) < DATABASES => {
                let more = r.bool()?;
                open.extend_from_slice(r.raw(r.left())?);
                if more {
                    return Ok(());
                }
                let whole = std::mem::take(open);
                let mut r = Reader::new(&whole);
                let (expires, value) = (r.varint()?, Value::decode(&mut r)?);
                r.end()?;
                let expires = if zoo::on(Bug::ImportForgetsExpiry) { 0 } else { expires };
                let size = cost::key(name, expires) + value.size();
                let entry =
                    Entry { value, expires, wave: 0, size, used: 0, uses: crate::keyspace::USES_AT_FIRST };
                self.db_mut(usize::from(*number)).put(name, entry);
                Ok(())
            }
            _ => Err(codec::Error::Tag {
                what: "a row of the cache",
                tag: key.first().copied().unwrap_or(0).into(),
            }),
        }
    }
}

/// Exports until the chunk is full, and returns the cursor for the next chunk.
fn advance(export: &mut Export, dbs: &[Db; DATABASES], from: Cursor, rows: &mut Rows) -> Option<Vec<u8>> {
    let Cursor { phase, place: first, left, name, piece } = from;
    if let Some(name) = name.filter(|_| piece > 0)
        && let Some(whole) = export.rest(first, name, &dbs[first])
    {
        let key = export.row_key(first, name);
        if let Some((whole, piece)) = rows.value(&key, whole, piece) {
            export.encoded = Some((key, whole));
            return Some(Cursor { phase, place: first, left, name: Some(name), piece }.encode());
        }
    }
    if phase == 0 {
        for (place, db) in dbs.iter().enumerate().skip(first) {
            let left = if place == first { left } else { usize::MAX };
            if let Some(next) = export.unchanged(place, db, left, rows) {
                return Some(next);
            }
        }
    }
    if phase <= 1 {
        let first = if phase == 1 { first } else { 0 };
        for place in first..DATABASES {
            let after = name.filter(|_| phase == 1 && place == first);
            if let Some(next) = export.saved(place, after, rows) {
                return Some(next);
            }
        }
    }
    let after = name.filter(|_| phase == 2).unwrap_or_default();
    for (name, value) in export.settings.iter().filter(|(name, _)| &name[..] > after) {
        let mut w = Writer::with_capacity(1 + name.len());
        w.u8(SETTING).raw(name);
        rows.push(w.finish(), Bytes::copy_from_slice(value));
        if rows.is_full() {
            return Some(Cursor { phase: 2, place: 0, left: 0, name: Some(name), piece: 0 }.encode());
        }
    }
    None
}
