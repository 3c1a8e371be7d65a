//! Secondary indexes in memory: entries that map key values to rows.
//!
//! An index entry only points to a row. If the row has several versions, the reader checks the values of the one
//! that it sees.
//! Invariant: every retained row version has an entry for its values. An entry that matches no version is
//! removed together with the row's last version. An index is derived entirely from the rows, so it is neither
//! hashed nor exported. Certification compares only the newest row versions.
//! Source: PostgreSQL, whose indexes also refer to versions and know nothing of visibility.

use crate::definition::{IndexDef, TableDef};
use crate::fulltext::large::{self, Entering};
use crate::packed::{Batch, Packed};
use crate::stored::{Older, Version};
use crate::table::{Table, TableInfo};
use crate::value::Value;
use crate::{fulltext, key, row};
use plait_base::Seqno;
use std::borrow::Cow;
use std::collections::BTreeSet;

#[derive(Debug, Clone, Default)]
pub(crate) struct Index {
    /// Each entry is a row's encoded index values, followed by the row's primary key.
    pub entries: Packed,
    /// Seqno at which a row was last removed from this index, by a delete or an update. A read that finds nothing
    /// depends on this seqno.
    pub left: Seqno,
    /// Seqno at which a row last got an entry, by an insert or an update. It is not kept for a FULLTEXT key.
    pub entered: Seqno,
    /// Cost of the entries of the newest row versions ([`crate::memory`]).
    pub bytes: u64,
}

/// Truncates text to `prefix` characters, or a byte string to `prefix` bytes; 0 keeps the whole value.
pub fn prefixed(value: Value, prefix: u32) -> Value {
    match (value, prefix as usize) {
        (value, 0) => value,
        (Value::Text(mut text), chars) => {
            if let Some((at, _)) = text.char_indices().nth(chars) {
                text.truncate(at);
            }
            Value::Text(text)
        }
        (Value::Bytes(mut bytes), count) => {
            bytes.truncate(count);
            Value::Bytes(bytes)
        }
        (value, _) => value,
    }
}

/// Encodes a row's values in the indexed columns (its "place"). Also returns whether any of them is NULL.
pub(crate) fn place(info: &TableInfo, def: &IndexDef, cell: impl Fn(usize) -> Value) -> (Vec<u8>, bool) {
    let mut out = Vec::with_capacity(def.parts.len() * 12 + 10);
    let mut null = false;
    for part in &def.parts {
        let value = prefixed(cell(part.column), part.prefix);
        null |= value == Value::Null;
        key::push_as(&mut out, &value, info.def.columns[part.column].order());
    }
    (out, null)
}

/// Like [`place`], but takes the indexed values from an encoded row.
pub(crate) fn place_of(info: &TableInfo, def: &IndexDef, row: &[u8]) -> (Vec<u8>, bool) {
    place(info, def, |column| row::cell(row, column))
}

/// Calls `each` with every place of an encoded row: one for each word in a FULLTEXT key, and otherwise exactly one.
pub(crate) fn places(info: &TableInfo, def: &IndexDef, row: &[u8], mut each: impl FnMut(Vec<u8>)) {
    if def.fulltext {
        fulltext::terms(info, def, row).into_iter().for_each(each)
    } else {
        each(place_of(info, def, row).0)
    }
}

/// Like [`places`], for a transaction's own row. A large text has only one place there.
pub(crate) fn own_places(info: &TableInfo, def: &IndexDef, row: &[u8], mut each: impl FnMut(Vec<u8>)) {
    if large::is_large(def, row) { each(large::unindexed()) } else { places(info, def, row, each) }
}

/// An index entry: the encoded values and the row's key.
pub(crate) fn entry(mut place: Vec<u8>, key: &[u8]) -> Vec<u8> {
    place.extend_from_slice(key);
    place
}

/// Splits an entry into the encoded values and the row's key.
pub(crate) fn split<'e>(def: &IndexDef, entry: &'e [u8]) -> (&'e [u8], &'e [u8]) {
    let parts = if def.fulltext { 1 } else { def.parts.len() };
    entry.split_at(key::length(entry, parts).expect("an entry begins with its index's values"))
}

/// Returns whether `version` is a row whose encoded index values equal `place`.
pub(crate) fn stands(info: &TableInfo, def: &IndexDef, version: Option<Version<'_>>, place: &[u8]) -> bool {
    version.and_then(|version| info.row(version)).is_some_and(|row| match def.fulltext {
        true => fulltext::has_term(info, def, &row, place),
        false => place_of(info, def, &row).0 == place,
    })
}

/// Like [`stands`], but always true for a large text. That is enough for a search, which reads the text anyway.
pub(crate) fn may_stand(
    info: &TableInfo,
    def: &IndexDef,
    version: Option<Version<'_>>,
    place: &[u8],
) -> bool {
    large::any_large(info, def, version) || stands(info, def, version, place)
}

/// Adds all index entries of a row's first version. If an index has one of the `batches`, its entry may go there.
pub(crate) fn enter(
    indexes: &mut [Index],
    batches: &mut [Batch],
    info: &TableInfo,
    key: &[u8],
    now: Version<'_>,
) {
    for mut rest in begin_entering(indexes, batches, info, key, None, now) {
        rest.go_on(indexes, info, key, now, &mut { u32::MAX });
    }
}

/// Adds the index entries of a version that is about to replace `before`, except those of large texts. The caller must
/// add those with the result.
#[must_use]
pub(crate) fn begin_entering(
    indexes: &mut [Index],
    batches: &mut [Batch],
    info: &TableInfo,
    key: &[u8],
    before: Option<Version<'_>>,
    now: Version<'_>,
) -> Vec<Entering> {
    let mut rest = Vec::new();
    for (at, (index, def)) in indexes.iter_mut().zip(&info.def.indexes).enumerate() {
        if def.fulltext {
            let (old, new) = (before.and_then(|version| info.row(version)), info.row(now));
            if old.as_ref().map(|row| large::texts(def, row))
                == new.as_ref().map(|row| large::texts(def, row))
            {
                continue;
            }
            if large::any_large(info, def, before.into_iter().chain([now])) {
                let cost =
                    |row: &Option<Cow<[u8]>>| row.as_ref().map_or(0, |row| large::cost(info, def, row, key));
                index.bytes = index.bytes + cost(&new) - cost(&old);
                index.left = if old.is_some() { now.seqno } else { index.left };
                rest.push(Entering::new(at));
                continue;
            }
            let (old, new) = (terms(info, def, before), terms(info, def, [now]));
            index.bytes = index.bytes + cost(&new, key) - cost(&old, key);
            if !old.is_subset(&new) {
                index.left = now.seqno;
            }
            for term in new.difference(&old) {
                index.entries.insert(&entry(term.clone(), key));
            }
            continue;
        }
        let place = |version: Version<'_>| info.row(version).map(|row| place_of(info, def, &row).0);
        let (old, new) = (before.and_then(place), place(now));
        if old == new {
            continue;
        }
        index.bytes = index.bytes + cost(&new, key) - cost(&old, key);
        if old.is_some() {
            index.left = now.seqno;
        }
        if let Some(new) = new {
            index.entered = index.entered.max(now.seqno);
            match batches.get_mut(at) {
                Some(batch) => batch.add(&entry(new, key)),
                None => _ = index.entries.insert(&entry(new, key)),
            }
        }
    }
    rest
}

/// Cost of the entries of one row at these places.
pub(crate) fn cost<'p>(places: impl IntoIterator<Item = &'p Vec<u8>>, key: &[u8]) -> u64 {
    places.into_iter().map(|place| crate::memory::entry_bytes(place.len() + key.len())).sum()
}

/// The terms that some versions of a row have in a FULLTEXT key.
fn terms<'v>(
    info: &TableInfo,
    def: &IndexDef,
    versions: impl IntoIterator<Item = Version<'v>>,
) -> BTreeSet<Vec<u8>> {
    versions
        .into_iter()
        .filter_map(|version| info.row(version))
        .flat_map(|row| fulltext::terms(info, def, &row))
        .collect()
}

impl Table {
    /// Drops a row's obsolete versions and their index entries. A version is obsolete if no snapshot at or above
    /// `oldest` can see it. The entries of large texts must have been [swept](Table::sweep).
    pub fn prune(&mut self, key: &[u8], oldest: Seqno) {
        let gone = self.rows.prune(key, oldest);
        if self.indexes.is_empty() || gone.is_empty() {
            return;
        }
        let gone = gone.iter().map(Older::version);
        let info = std::sync::Arc::clone(self.info());
        let row = self.rows.known(key);
        for version in gone.clone().filter_map(|version| info.row(version)) {
            for (index, def) in self.indexes.iter_mut().zip(&info.def.indexes) {
                if large::any_large(&info, def, gone.clone().chain(row.versions())) {
                    continue;
                }
                if def.fulltext {
                    for term in
                        fulltext::terms(&info, def, &version).difference(&terms(&info, def, row.versions()))
                    {
                        index.entries.remove(entry(term.clone(), key).as_slice());
                    }
                    continue;
                }
                let (place, _) = place_of(&info, def, &version);
                if !row.versions().any(|version| stands(&info, def, Some(version), &place)) {
                    index.entries.remove(entry(place, key).as_slice());
                }
            }
        }
    }

    /// Finds a row whose newest version has the index values `place`, skipping rows for which `except` is true.
    /// Also returns the number of entries examined.
    pub fn holder(&self, at: usize, place: &[u8], except: impl Fn(&[u8]) -> bool) -> (Option<&[u8]>, u32) {
        let def = &self.info().def.indexes[at];
        let end = key::past(place);
        let mut looks = 0;
        for entry in self.indexes[at]
            .entries
            .keys((std::ops::Bound::Included(place), std::ops::Bound::Excluded(end.as_slice())))
        {
            looks += 1;
            let (_, key) = split(def, entry);
            if except(key) {
                continue;
            }
            let Some(row) = self.rows.get(key) else { continue };
            if stands(self.info(), def, Some(row.newest), place) {
                return (Some(key), looks);
            }
        }
        (None, looks)
    }
}

/// The indexes in which a change moves a row, each with the entry that it removes and the one that it adds.
/// FULLTEXT keys are left out, because their entries are not locked.
pub(crate) fn moves<'a>(
    info: &'a TableInfo,
    key: &'a [u8],
    before: Option<&'a [u8]>,
    after: Option<&'a [u8]>,
) -> impl Iterator<Item = (usize, &'a IndexDef, [Option<Vec<u8>>; 2])> {
    let indexes = info.def.indexes.iter().enumerate().filter(|(_, def)| !def.fulltext);
    indexes.filter_map(move |(at, def)| {
        let same = |(a, b)| def.parts.iter().all(|it| row::cell(a, it.column) == row::cell(b, it.column));
        if before.zip(after).is_some_and(same) {
            return None;
        }
        let [old, new] = [before, after].map(|row| row.map(|row| entry(place_of(info, def, row).0, key)));
        (old != new).then_some((at, def, [old, new]))
    })
}

/// Returns whether `column` is the first column of the primary key or of a secondary key.
pub fn leads(def: &TableDef, column: usize) -> bool {
    def.primary.first() == Some(&column)
        || def
            .indexes
            .iter()
            .any(|index| !index.fulltext && index.parts.first().is_some_and(|part| part.column == column))
}
