//! Certification: decides whether the rows and ranges that a write-set read are still unchanged.
//!
//! Invariant: a verdict depends only on the operations before it, never on garbage collection. An index may still have
//! entries of old versions on one node and not on another; certification ignores them and compares newest versions.
//! Not here: writing the rows (`apply`).

pub(crate) mod locks;

use crate::apply::{PRIMARY, duplicate};
use crate::error::Error;
use crate::key::Key;
use crate::op::{ReadKey, ReadRange, RowChange, RowOp, WriteSet};
use crate::store::Store;
use crate::stored::Entry;
use crate::table::{Table, TableInfo};
use crate::zoo::Bug;
use crate::{index, key, row, zoo};
use plait_base::{Seqno, Slot};
use std::collections::BTreeSet;
use std::ops::Bound;

impl Store {
    pub(crate) fn certify_row(&self, set: &WriteSet, at: usize, origin: Slot) -> Result<(), Error> {
        let row = &set.rows[at];
        let ascends = |before: &RowOp| (before.table, &before.key) < (row.table, &row.key);
        if at > 0 && !ascends(&set.rows[at - 1]) {
            return Err(Error::Internal { why: "the rows of a write-set must ascend, each key once".into() });
        }
        let table = &self.tables[&set.tables[row.table].0];
        let entry = table.rows.get(row.key.as_ref());
        self.certify_entry(table, entry, &row.key, row.read_at, origin)?;
        let now = entry.and_then(|entry| table.info().row(entry.newest));
        let columns = table.info().def.columns.len();
        let astray = |what: &str| {
            let (name, key) = (table.info().name(), key::show(&row.key));
            Err(Error::Internal {
                why: format!(
                    "row {key} of {name} {what}, although nobody wrote it after seqno {}: the node that proposed \
                     this does not hold what the others hold",
                    row.read_at
                ),
            })
        };
        match (&row.change, now.as_deref()) {
            (RowChange::Insert(new), None) if row::whole(new, columns) => Ok(()),
            (RowChange::Insert(_), None) => astray("would not have a cell for each column"),
            (RowChange::Insert(_), Some(_)) if table.info().hidden_key() => {
                Err(duplicate(table.info(), PRIMARY, &row.key))
            }
            (RowChange::Insert(_), Some(now)) => Err(table.info().duplicate(None, &row::kept(now))),
            (RowChange::Update { .. } | RowChange::Delete { .. }, None) => astray("is not there"),
            (RowChange::Update { before, cells }, Some(now)) => {
                if defended() && row::hash(now) != *before {
                    astray("has another hash")
                } else if cells.iter().any(|(at, cell)| *at >= columns || !row::whole(cell, 1)) {
                    astray("does not have the cells that would change")
                } else {
                    Ok(())
                }
            }
            (RowChange::Delete { before }, Some(now)) if !defended() || row::hash(now) == *before => Ok(()),
            (RowChange::Delete { .. }, Some(_)) => astray("has another hash"),
        }
    }

    pub(crate) fn certify_read(&self, set: &WriteSet, read: &ReadKey, origin: Slot) -> Result<(), Error> {
        let table = &self.tables[&set.tables[read.table].0];
        let entry = table.rows.get(read.key.as_ref());
        let there = entry.is_some_and(|entry| entry.newest.is_row());
        if read.held && there {
            return Ok(());
        }
        self.certify_entry(table, entry, &read.key, read.read_at, origin)?;
        if read.held && defended() {
            let (name, key, at) = (table.info().name(), key::show(&read.key), read.read_at);
            let why = format!("row {key} of {name} is not there, although nobody wrote it after seqno {at}");
            return Err(Error::Internal { why });
        }
        Ok(())
    }

    /// Reports a conflict if the key was written or deleted after the transaction read it.
    pub(crate) fn certify_entry(
        &self,
        table: &Table,
        entry: Option<Entry<'_>>,
        key: &[u8],
        read_at: Seqno,
        origin: Slot,
    ) -> Result<(), Error> {
        match entry {
            Some(entry) if self.lost(entry, read_at, origin) => {
                Err(conflict(table.info(), key, read_at, entry.newest.seqno))
            }
            _ => Ok(()),
        }
    }

    /// A range conflicts if any key in it conflicts. `None` means that the budget is spent.
    pub(crate) fn certify_range(
        &self,
        set: &WriteSet,
        range: &ReadRange,
        from: &mut Option<Key>,
        origin: Slot,
        budget: &mut u32,
    ) -> Option<Result<(), Error>> {
        let table = &self.tables[&set.tables[range.table].0];
        if range.index.is_some_and(|at| at >= table.indexes.len()) {
            let why = "a write-set read through a key that its table has not got".to_owned();
            return Some(Err(Error::Internal { why }));
        }
        let last = from.take();
        let lo = match &last {
            Some(last) => Bound::Excluded::<&[u8]>(last),
            None => Bound::Included::<&[u8]>(&range.from),
        };
        let hi = range.to.as_ref().map_or(Bound::Unbounded, |to| Bound::Excluded::<&[u8]>(to));
        let empty = match (&lo, &hi) {
            (Bound::Included(lo) | Bound::Excluded(lo), Bound::Excluded(hi)) => lo >= hi,
            _ => false,
        };
        if empty || table.changed <= range.read_at || zoo::on(Bug::RangesDropped) {
            return Some(Ok(()));
        }
        if let Some(at) = range.index {
            // Check only the rows that are in the range now. If a row was read and then left the range, the row is
            // certified separately by its key.
            let def = &table.info().def.indexes[at];
            for place in table.indexes[at].entries.keys((lo, hi)) {
                if *budget == 0 {
                    return None;
                }
                *budget -= 1;
                *from = Some(Key::from(place));
                let (values, key) = index::split(def, place);
                let Some(entry) = table.rows.get(key) else { continue };
                if self.lost(entry, range.read_at, origin)
                    && index::stands(table.info(), def, Some(entry.newest), values)
                {
                    *from = None;
                    return Some(Err(conflict(table.info(), key, range.read_at, entry.newest.seqno)));
                }
            }
            *from = None;
            return Some(Ok(()));
        }
        for (key, entry) in table.rows.between((lo, hi)) {
            if *budget == 0 {
                return None;
            }
            *budget -= 1;
            *from = Some(Key::from(key));
            if self.lost(entry, range.read_at, origin) {
                *from = None;
                return Some(Err(conflict(table.info(), key, range.read_at, entry.newest.seqno)));
            }
        }
        *from = None;
        Some(Ok(()))
    }

    /// Refuses a write-set that would create a duplicate in a unique key.
    pub(crate) fn certify_unique(
        &self,
        set: &WriteSet,
        at: usize,
        taken: &mut BTreeSet<(usize, usize, Vec<u8>)>,
        budget: &mut u32,
    ) -> Result<(), Error> {
        let op = &set.rows[at];
        let table = &self.tables[&set.tables[op.table].0];
        let info = table.info();
        if zoo::on(Bug::UniqueNotCertified) || !info.def.indexes.iter().any(|index| index.unique) {
            return Ok(());
        }
        let before = table.rows.get(op.key.as_ref()).and_then(|entry| info.row(entry.newest));
        let before = before.as_deref();
        let Some(after) = row_after(&op.change, before) else { return Ok(()) };
        for (n, def) in info.def.indexes.iter().enumerate().filter(|(_, def)| def.unique) {
            let (place, null) = index::place_of(info, def, &after);
            if null || before.is_some_and(|before| index::place_of(info, def, before).0 == place) {
                continue;
            }
            // An existing row does not count as a duplicate if this write-set deletes the row or changes its indexed
            // values.
            let moves = |key: &[u8]| {
                let found =
                    set.rows.binary_search_by(|row| (row.table, row.key.as_ref()).cmp(&(op.table, key)));
                let Ok(found) = found else { return false };
                let before = table.rows.get(key).and_then(|entry| info.row(entry.newest));
                match (&set.rows[found].change, row_after(&set.rows[found].change, before.as_deref())) {
                    (RowChange::Insert(_), _) => false,
                    // Skip a malformed row here; it is refused when it is written.
                    (_, Some(after)) if row::whole(&after, info.def.columns.len()) => {
                        index::place_of(info, def, &after).0 != place
                    }
                    _ => true,
                }
            };
            let (holder, looks) = table.holder(n, &place, |key| key == op.key.as_ref() || moves(key));
            *budget = budget.saturating_sub(looks);
            let same_bytes = |holder: &&[u8]| {
                let held = info.row(table.rows.known(holder).newest).unwrap_or_default();
                def.parts.iter().all(|part| row::cell(&held, part.column) == row::cell(&after, part.column))
            };
            if let Some(holder) =
                holder.filter(|holder| !zoo::on(Bug::CollationNotCertified) || same_bytes(holder))
            {
                let winner = table.rows.known(holder).newest.seqno;
                return Err(if winner > op.read_at {
                    conflict(info, holder, op.read_at, winner)
                } else {
                    info.duplicate(Some(def), &row::kept(&after))
                });
            }
            if !taken.insert((op.table, n, place.clone())) {
                return Err(info.duplicate(Some(def), &row::kept(&after)));
            }
        }
        Ok(())
    }

    pub(crate) fn lost(&self, entry: Entry<'_>, read_at: Seqno, origin: Slot) -> bool {
        let winner = entry.newest.seqno;
        if zoo::on(Bug::CertWindowOffByOne) {
            return winner > read_at.next();
        }
        let _ = origin;
        #[cfg(feature = "zoo")]
        if zoo::on(Bug::SameOriginSkipped) && self.origins.get(&winner) == Some(&origin) {
            return false;
        }
        winner > read_at
    }
}

/// Returns whether the checks for corrupt nodes are enabled. They are disabled when a planted bug allows
/// stale writes, because they would hide that bug.
fn defended() -> bool {
    !(zoo::on(Bug::LastSeenAtCommit) || zoo::on(Bug::SameOriginSkipped) || zoo::on(Bug::CertWindowOffByOne))
}

/// The row after a certified change; `None` if it is deleted.
pub(crate) fn row_after<'a>(
    change: &'a RowChange,
    before: Option<&[u8]>,
) -> Option<std::borrow::Cow<'a, [u8]>> {
    match change {
        RowChange::Insert(row) => Some(row.as_ref().into()),
        RowChange::Delete { .. } => None,
        RowChange::Update { cells, .. } => {
            row::patch(before?, cells.iter().map(|(at, cell)| (*at, cell.as_ref()))).map(Into::into)
        }
    }
}

pub(crate) fn conflict(info: &TableInfo, key: &[u8], read_at: Seqno, winner: Seqno) -> Error {
    Error::Conflict { table: info.name().to_owned(), key: key::show(key), read_at, winner }
}
