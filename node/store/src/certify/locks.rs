//! Certification of locks: a transaction is refused if another one has committed a conflicting lock while it held its own.
//!
//! | it has | it conflicts with a later |
//! |---|---|
//! | a shared lock | change of the row, or mark of an exclusive lock |
//! | an exclusive lock, or a changed row | change of the row, or mark of any lock on it |
//! | a lock on a gap | new key in the gap |
//! | a new key | mark of a lock on its gap |
//!
//! "Later" means after the position at which the transaction took the lock. That can be long after its snapshot.

use super::row_after;
use crate::error::{Error, LOCKED};
use crate::index;
use crate::key::{self, Key};
use crate::lock_marks::{MarkRange, Search};
use crate::op::{HeldLock, LockKind, RowOp, WriteSet};
use crate::store::Store;
use crate::table::TableInfo;
use crate::txn::locks::KeySpace;
use crate::zoo::{self, Bug};
use plait_base::{Seqno, Slot};

/// Maximum number of marks that [`Store::newest_mark`] looks at for each kind of lock.
const LOOKS_MAX: usize = 1_024;

/// The kinds of lock that keep out a new key.
pub(crate) const AGAINST_INSERT: &[LockKind] = &[LockKind::Exclusive, LockKind::Shared, LockKind::Gap];

impl LockKind {
    /// The kinds that another transaction can't hold on the same keys. Locks on gaps keep out only inserts.
    pub(crate) fn rivals(self) -> &'static [LockKind] {
        match self {
            LockKind::Shared => &[LockKind::Exclusive],
            LockKind::Exclusive => &[LockKind::Exclusive, LockKind::Shared],
            LockKind::Gap => &[],
        }
    }
}

/// The place at which the certification of one lock goes on.
#[derive(Debug, Default)]
pub(crate) struct LockCursor {
    has_checked_rows: bool,
    /// Number of the rival kinds whose marks are checked.
    kinds: usize,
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
        if !cursor.has_checked_rows && !zoo::on(Bug::ReadKeysDropped) {
            if let Err(error) = self.certify_range(set, keys, &mut cursor.from, origin, budget)? {
                return Some(Err(error));
            }
            cursor.has_checked_rows = true;
        }

        let may_meet_marks = set.checks_marks && self.lock_marks.newest() > keys.read_at;
        while may_meet_marks && let Some(kind) = lock.kind.rivals().get(cursor.kinds) {
            let space = set.space(lock);
            let range = MarkRange::new(space, *kind, &keys.from, keys.to.as_deref());
            let from = cursor.from.take().unwrap_or(range.from);

            match self.lock_marks.newer(&from, &range.to, keys.read_at, budget) {
                Search::Nothing => cursor.kinds += 1,
                Search::Found(winner) => {
                    let info = self.tables[&space.0].info();
                    return Some(Err(lock_conflict(info, &keys.from, keys.read_at, winner)));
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

    /// Certifies a changed row against the marks. It must have passed [`certify_row`](Store::certify_row).
    pub(crate) fn certify_row_lock(&self, set: &WriteSet, op: &RowOp) -> Result<(), Error> {
        if self.lock_marks.newest() <= op.locked_at || zoo::on(Bug::WriteIgnoresMarks) {
            return Ok(());
        }

        let table = &self.tables[&set.tables[op.table].0];
        let info = table.info();
        let before = table.rows.get(&op.key).and_then(|entry| info.row(entry.newest));
        let after = row_after(&op.change, before.as_deref());

        match self.mark_against_change(info, &op.key, [before.as_deref(), after.as_deref()], op.locked_at) {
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
    ) -> Option<Seqno> {
        if self.lock_marks.newest() <= since {
            return None;
        }

        let on_key =
            |index, kinds, key: &[u8]| self.newest_mark((info.id, index), kinds, key, Some(&key::after(key)));
        let kinds = if before.is_some() { LockKind::Exclusive.rivals() } else { AGAINST_INSERT };
        let mut newest = on_key(None, kinds, key);

        let indexes = info.def.indexes.iter().enumerate().filter(|(_, def)| !def.fulltext);
        if let Some(after) = after.filter(|_| !zoo::on(Bug::IndexGapIgnored)) {
            for (at, def) in indexes {
                let place = index::place_of(info, def, after).0;
                if before.is_none_or(|before| index::place_of(info, def, before).0 != place) {
                    newest = newest.max(on_key(Some(at), AGAINST_INSERT, &index::entry(place, key)));
                }
            }
        }
        (newest > since).then_some(newest)
    }

    /// The seqno of the newest mark of these kinds in a range, or 0. For a range with many marks it is an upper bound, so a
    /// verdict may use it only for single keys.
    pub(crate) fn newest_mark(
        &self,
        space: KeySpace,
        kinds: &[LockKind],
        from: &[u8],
        to: Option<&[u8]>,
    ) -> Seqno {
        let mut newest = Seqno::ZERO;
        for kind in kinds {
            let range = MarkRange::new(space, *kind, from, to);
            let mut seqnos = self.lock_marks.overlapping(&range.from, &range.to).map(|(_, seqno)| seqno);

            newest = seqnos.by_ref().take(LOOKS_MAX).fold(newest, Seqno::max);
            if seqnos.next().is_some() {
                return self.lock_marks.newest();
            }
        }
        newest
    }
}

/// The conflict with a transaction that has locked `key` and committed at `winner`.
pub(crate) fn lock_conflict(info: &TableInfo, key: &[u8], read_at: Seqno, winner: Seqno) -> Error {
    // A range can begin just after a key.
    let whole = key.strip_suffix(&[0]).filter(|it| key::decode(it).is_ok()).unwrap_or(key);
    let key = key::show(whole) + LOCKED;
    Error::Conflict { table: info.name().to_owned(), key, read_at, winner }
}
