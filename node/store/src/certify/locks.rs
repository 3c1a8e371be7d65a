//! Certification of locks: a transaction is refused if another one has committed a conflicting lock while it held its own.
//!
//! [`LockMode::rivals`] says which locks conflict. A committed lock shows as a new version of its row, or else as a mark.
//! "While" means after the position at which the transaction took the lock. That can be long after its snapshot.

use super::{conflict, row_after};
use crate::conflicts::LockMode;
use crate::error::{Error, LOCKED, TABLE_LOCKED};
use crate::index;
use crate::key::{self, Key};
use crate::lock_marks::{MarkRange, Search};
use crate::op::{HeldLock, ReadKey, RowOp, WriteSet};
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::locks::{KeySpace, is_unique_value};
use crate::zoo::{self, Bug};
use plait_base::{Seqno, Slot};

/// The place at which the certification of one lock goes on.
#[derive(Debug, Default)]
pub(crate) struct LockCursor {
    has_checked_rows: bool,
    /// Number of the rival modes whose marks are checked.
    modes: usize,
    from: Option<Key>,
}

impl Store {
    /// Certifies a lock against the rows, and then against the marks. `None` means that the budget is spent.
    pub(crate) fn certify_lock(
        &self,
        set: &WriteSet,
        lock: &HeldLock,
        cursor: &mut LockCursor,
        origin: Slot,
        budget: &mut u32,
    ) -> Option<Result<(), Error>> {
        let keys = &lock.keys;
        // Older rules name the unique value of a row that is gone again as an exclusive lock.
        let is_old_insert = !self.follows_law() && keys.index.is_some();
        let mode = if is_old_insert { LockMode::Insert } else { lock.mode };
        if !cursor.has_checked_rows && !zoo::on(Bug::ReadKeysDropped) {
            if let Err(error) = self.certify_locked_rows(set, lock, mode, &mut cursor.from, origin, budget)? {
                return Some(Err(error));
            }
            cursor.has_checked_rows = true;
        }

        let may_meet_marks = set.checks_marks && self.lock_marks.newest() > keys.read_at;
        while may_meet_marks && let Some(rival) = lock.mode.rivals(Some(origin)).nth(cursor.modes) {
            let space = set.space(lock);
            let range = MarkRange::new(space, rival, &keys.from, keys.to.as_deref());
            let from = cursor.from.take().unwrap_or(range.from);

            match self.lock_marks.newer(&from, &range.to, keys.read_at, budget) {
                Search::Nothing => cursor.modes += 1,
                Search::Found(winner) => {
                    let info = self.tables[&space.0].info();
                    return Some(Err(match rival.is_of_table() {
                        true => table_conflict(info, keys.read_at, winner),
                        false => lock_conflict(info, &keys.from, keys.read_at, winner),
                    }));
                }
                Search::Paused(next) => {
                    cursor.from = Some(next);
                    return None;
                }
            }
        }

        *cursor = LockCursor::default();
        *budget = budget.saturating_sub(1);
        Some(Ok(()))
    }

    /// Certifies the keys of a lock in this mode against the changes of rows. `None` means that the budget is spent.
    pub(crate) fn certify_locked_rows(
        &self,
        set: &WriteSet,
        HeldLock { keys, .. }: &HeldLock,
        mode: LockMode,
        from: &mut Option<Key>,
        origin: Slot,
        budget: &mut u32,
    ) -> Option<Result<(), Error>> {
        let table = &self.tables[&set.tables[keys.table].0];
        let to = keys.to.as_deref().unwrap_or_default();

        // The rest of a row may change under a lock on one of its keys. A key that has come back has left a mark.
        Some(match (keys.index, mode) {
            _ if mode.is_of_table() => Ok(()),
            (None, LockMode::Parent) if to == key::after(&keys.from) => {
                let read =
                    ReadKey { table: keys.table, key: keys.from.clone(), read_at: keys.read_at, held: true };
                self.certify_read(set, &read, origin)
            }
            (Some(at), LockMode::Parent | LockMode::Shared)
                if key::is_past(to, &keys.from)
                    && table
                        .info()
                        .def
                        .indexes
                        .get(at)
                        .is_some_and(|def| is_unique_value(def, &keys.from))
                    && table.holder(at, &keys.from, |_| false).0.is_none() =>
            {
                let mark = self.newest_mark((table.info().id, keys.index), [LockMode::Insert], &keys.from);
                Err(conflict(table.info(), &keys.from, keys.read_at, mark.max(keys.read_at.next())))
            }
            (_, LockMode::Parent) | (Some(_), LockMode::Shared | LockMode::Update | LockMode::Exclusive) => {
                Ok(())
            }
            _ => return self.certify_range(set, keys, from, origin, budget),
        })
    }

    /// Certifies a changed row against the marks. It must have passed [`certify_row`](Store::certify_row).
    pub(crate) fn certify_row_lock(&self, set: &WriteSet, op: &RowOp, origin: Slot) -> Result<(), Error> {
        if self.lock_marks.newest() <= op.locked_at || zoo::on(Bug::WriteIgnoresMarks) {
            return Ok(());
        }

        let table = &self.tables[&set.tables[op.table].0];
        let info = table.info();
        let before = table.rows.get(&op.key).and_then(|entry| info.row(entry.newest));
        let after = row_after(&op.change, before.as_deref());

        let change = [before.as_deref(), after.as_deref()];
        match self.mark_against_change(info, &op.key, change, op.locked_at, Some(origin)) {
            Some(winner) => Err(lock_conflict(info, &op.key, op.locked_at, winner)),
            None => Ok(()),
        }
    }

    /// The newest mark after `since` whose lock would have held up this change of a row.
    pub(crate) fn mark_against_change(
        &self,
        info: &TableInfo,
        key: &[u8],
        [before, after]: [Option<&[u8]>; 2],
        since: Seqno,
        origin: Option<Slot>,
    ) -> Option<Seqno> {
        if self.lock_marks.newest() <= since {
            return None;
        }

        let mode = match (before, after) {
            (None, _) if !zoo::on(Bug::PrimaryGapIgnored) => LockMode::Insert,
            (_, None) => LockMode::Exclusive,
            _ => LockMode::Update,
        };
        let mut newest = self.newest_mark((info.id, None), mode.rivals(origin), key);

        for (at, def, [old, new]) in index::moves(info, key, before, after) {
            let space = (info.id, Some(at));
            if let Some(entry) = new.filter(|_| !zoo::on(Bug::IndexGapIgnored)) {
                // Two rows never have the same entry of an index that is not unique.
                let rivals = LockMode::Insert
                    .rivals(origin)
                    .filter(|mode| def.unique || *mode == LockMode::Gap || mode.is_fence());
                newest = newest.max(self.newest_mark(space, rivals, &entry));
            }
            if let Some(entry) = old.filter(|_| def.unique && self.follows_law()) {
                newest = newest.max(self.newest_mark(space, LockMode::Exclusive.rivals(origin), &entry));
            }
        }
        (newest > since).then_some(newest)
    }

    /// The seqno of the newest mark of these modes on a key, or 0.
    pub(crate) fn newest_mark(
        &self,
        space: KeySpace,
        modes: impl IntoIterator<Item = LockMode>,
        key: &[u8],
    ) -> Seqno {
        let marks = modes.into_iter().map(|mode| self.lock_marks.at(&MarkRange::key(space, mode, key)));
        marks.max().unwrap_or_default()
    }
}

/// The conflict with a transaction that has locked `key` and committed at `winner`.
fn lock_conflict(info: &TableInfo, key: &[u8], read_at: Seqno, winner: Seqno) -> Error {
    // A range can begin just after a key.
    let whole = key.strip_suffix(&[0]).filter(|it| key::decode(it).is_ok()).unwrap_or(key);
    let key = key::show(whole) + LOCKED;
    Error::Conflict { table: info.name().to_owned(), key, read_at, winner }
}

/// The conflict with a session that has locked the whole table at `winner`.
pub(crate) fn table_conflict(info: &TableInfo, read_at: Seqno, winner: Seqno) -> Error {
    Error::Conflict { table: info.name().to_owned(), key: TABLE_LOCKED.to_owned(), read_at, winner }
}
