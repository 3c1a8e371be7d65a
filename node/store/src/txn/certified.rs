//! Makes a transaction's locks hold in the whole cluster.
//!
//! Each request for a lock on the node is recorded with the node's position ([`Txn::record_locks`]). The write-set names
//! the locks, and the log certifies them (`certify::locks`). A transaction that neither changes a row nor locks one
//! exclusively has no write-set ([`Txn::takes_part`]), and checks its locks by itself ([`Txn::check_locks`]).

use crate::conflicts::LockMode;
use crate::op::{HeldLock, ReadRange, WriteSet};
use crate::store::Store;
use crate::table::{TableId, TableInfo};
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{KeyRange, LockPurpose, LockRequest, Wanted, is_unique_value};
use crate::txn::{Isolation, Txn};
use crate::zoo::{self, Bug};
use crate::{Error, names};
use plait_base::{Bytes, Seqno, Slot};
use std::sync::Arc;

const READER_LOCKS_MAX: usize = 256;

/// The ranges of one time slice. A scan asks for its range in many parts, which are joined here.
#[derive(Default)]
struct JoinedRanges(Vec<(LockedKeys, LockPurpose)>);

impl JoinedRanges {
    /// Adds `keys`, or joins them to the last range of their kind if the scan has `passed` all keys between the two.
    fn add(&mut self, keys: LockedKeys, passed: &LockedKeys, purpose: LockPurpose) {
        match self.0.iter_mut().rfind(|(last, _)| last.group() == keys.group()) {
            Some((last, _)) if last.touches(passed) => last.enclose(keys),
            _ => self.0.push((keys, purpose)),
        }
    }
}

/// The weakest mode that has the same conflicts. A changed row carries a lock in the mode `Update`, and needs no mark then.
fn weakest(store: &Store, info: &TableInfo, mode: LockMode) -> LockMode {
    if mode == LockMode::Exclusive && store.referrers(info.name()).is_empty() {
        LockMode::Update
    } else {
        mode
    }
}

impl Txn {
    /// Returns whether the commit must go through the log.
    pub fn takes_part(&self) -> bool {
        let has_locks = self.is_firm && !zoo::on(Bug::ReaderNotCertified) || self.may_lack_waits;
        has_locks && !self.galera || self.has_writes()
    }

    /// Returns whether the transaction's locks on a table are recorded. Otherwise its locking reads are certified as reads.
    pub(super) fn records_locks(&self, info: &TableInfo) -> bool {
        self.lists_locks && !names::is_hidden(info.name())
    }

    /// Notes that a statement has locked a row exclusively that meets its conditions.
    pub(super) fn note_firm(&mut self, info: &TableInfo) {
        self.is_firm = self.is_firm || self.records_locks(info);
    }

    /// Records the locks that the last time slice has requested. Call it before [`take_requests`](Txn::take_requests).
    /// The records may take `bytes_max` bytes of memory.
    pub fn record_locks(&mut self, store: &Store, bytes_max: u64) {
        self.held.bytes_max = Some(bytes_max);

        let requests = std::mem::take(&mut self.requests);
        let mut ranges = JoinedRanges::default();
        for request in &requests {
            let info = store.tables[&request.space.0].info();
            if let Some(purpose) = request.purpose.filter(|_| !names::is_hidden(info.name())) {
                self.part(info);
                self.record(store, info, request, purpose, &mut ranges);
            }
        }

        self.requests = requests;
        for (keys, purpose) in ranges.0 {
            self.held.add(keys, store.applied(), purpose);
        }
    }

    fn record(
        &mut self,
        store: &Store,
        info: &TableInfo,
        LockRequest { space, wanted, .. }: &LockRequest,
        purpose: LockPurpose,
        ranges: &mut JoinedRanges,
    ) {
        match wanted {
            Wanted::Key { mode, .. } if mode.is_of_table() => {
                self.hold_table(info.id, *mode, store.applied())
            }
            // A written row carries the locks of its new keys.
            Wanted::Key { keep: false, .. } | Wanted::Key { mode: LockMode::Insert, .. } => {}
            Wanted::Key { key, mode, .. } => {
                let mode = weakest(store, info, *mode);
                let is_needed = match space.1 {
                    None => mode == LockMode::Exclusive || !self.has_inserted(*space, key),
                    // The lock on its row stands for any other entry.
                    Some(at) => info.def.indexes.get(at).is_some_and(|def| is_unique_value(def, key)),
                };
                if is_needed {
                    self.held.add(LockedKeys::key(*space, Guard::Lock(mode), key), store.applied(), purpose);
                }
            }
            Wanted::Searched { keys, rows, mode, keep, .. } => {
                if let Some(rows) = rows {
                    let guard = Guard::Lock(weakest(store, info, *mode));
                    let passed = LockedKeys::range(*space, guard, keys);
                    ranges.add(LockedKeys::range(*space, guard, rows), &passed, purpose);
                }
                if *keep && purpose != LockPurpose::Foreign && !zoo::on(Bug::MissedKeyNotCertified) {
                    let gap = LockedKeys::range(*space, Guard::Lock(LockMode::Gap), keys);
                    ranges.add(gap.clone(), &gap, purpose);
                }
            }
            // The rest of a gap has no key that the statement has looked for.
            Wanted::Gap { .. } => {}
        }
    }

    fn hold_table(&mut self, table: TableId, mode: LockMode, at: Seqno) {
        let whole = KeyRange { from: Vec::new(), to: None };
        self.held.add(LockedKeys::range((table, None), Guard::Lock(mode), &whole), at, LockPurpose::Write);
    }

    /// Makes the commit certify keys as the statement sees them, although the node has not locked them.
    pub(super) fn certify(&mut self, info: &Arc<TableInfo>, keys: LockedKeys) {
        self.certify_since(info, keys, self.seen_by_writes());
    }

    pub(super) fn certify_since(&mut self, info: &Arc<TableInfo>, keys: LockedKeys, at: Seqno) {
        self.part(info);
        if matches!(keys.guard, Guard::Lock(_)) {
            self.hold_table(info.id, LockMode::IntentionShared, at);
        }
        self.held.add(keys, at, LockPurpose::ForShare);
    }

    /// Makes the commit depend on rows being as they were at `at`.
    pub(crate) fn certify_unchanged(&mut self, info: &Arc<TableInfo>, keys: &KeyRange, at: Seqno) {
        self.certify_since(info, LockedKeys::range((info.id, None), Guard::Read, keys), at);
    }

    /// The protection of a plain read at `SERIALIZABLE` that the node has not locked.
    pub(super) fn guard_of_read(&self, info: &TableInfo, mode: LockMode) -> Guard {
        if self.records_locks(info) { Guard::Lock(mode) } else { Guard::Read }
    }

    /// The recorded locks, and those of the rows that were changed and changed back. Each has its position.
    pub(super) fn locks(&self) -> impl Iterator<Item = (LockedKeys, Seqno, LockPurpose)> {
        let recorded = self.held.iter().map(|(keys, taken)| (keys.clone(), taken.at, taken.purpose));
        let restored = self.tables.iter().flat_map(|(id, part)| {
            part.writes.iter().filter(|(_, write)| !write.changes()).map(|(key, write)| {
                let mode = if write.base.is_some() { LockMode::Update } else { LockMode::Insert };
                let guard = self.guard_of_read(&part.info, mode);
                (LockedKeys::key((*id, None), guard, key), write.locked_at, LockPurpose::Write)
            })
        });
        recorded.chain(restored)
    }

    /// The keys of a lock as a write-set names them.
    pub(super) fn range_in(&self, set: &mut WriteSet, keys: &LockedKeys, read_at: Seqno) -> ReadRange {
        let (id, index) = keys.space;
        let table = set.table_number(id, self.tables[&id].info.schema_version);
        let (from, to) = (Bytes::copy_from_slice(&keys.from), keys.to.as_deref().map(Bytes::copy_from_slice));
        ReadRange { table, index, from, to, read_at }
    }

    /// Ends a transaction that takes no part. It fails if another node has changed what it has locked, or has committed a
    /// conflicting lock whose effects it may have seen.
    pub fn check_locks(&mut self, store: &Store, me: Slot) -> Result<(), Error> {
        // At SERIALIZABLE all reads are from one snapshot, whatever has happened since.
        let is_exempt = self.galera || self.isolation == Isolation::Serializable;
        if is_exempt || self.held.is_empty() || zoo::on(Bug::ReaderLocksNotChecked) {
            return Ok(());
        }
        self.definitions.check(store, |_| true)?;

        for (keys, taken) in self.held.iter() {
            let mode = if let Guard::Lock(mode) = keys.guard { mode } else { LockMode::Gap };
            let has_read_since = taken.at < self.current;
            let has_changed = store.tables.get(&keys.space.0).is_some_and(|table| table.changed > taken.at);
            let checks_marks = has_read_since && keys.guard == Guard::Lock(mode) && !mode.is_of_table();

            // If it has read nothing after its last search, an idle worker may have ended right there.
            let counts = has_read_since || (taken.purpose, mode) == (LockPurpose::ForShare, LockMode::Shared);
            if counts && has_changed || checks_marks && store.lock_marks.newest() > taken.at {
                let mut set = WriteSet { checks_marks, ..WriteSet::default() };
                let lock = HeldLock { mode, keys: self.range_in(&mut set, keys, taken.at) };
                let verdict = store.certify_lock(&set, &lock, &mut Default::default(), me, &mut { u32::MAX });
                verdict.expect("the budget has no limit")?;
            }
        }
        Ok(())
    }

    /// The same check after a statement of an open transaction, because a reader may end with ROLLBACK. Its cost for each
    /// statement is bounded, so a reader with many locks is checked only at its COMMIT.
    pub fn check_reader(&mut self, store: &Store, me: Slot) -> Result<(), Error> {
        let is_due =
            self.held.len() <= READER_LOCKS_MAX && self.held.iter().any(|(_, it)| it.at < self.current);
        if is_due && !self.takes_part() { self.check_locks(store, me) } else { Ok(()) }
    }

    /// The memory that the recorded locks need until the commit is applied.
    pub fn locks_bytes(&self) -> u64 {
        self.held.bytes()
    }

    /// Returns whether the transaction has written this row, or has locked it in an earlier statement.
    pub fn has_locked_row(&self, table: TableId, key: &[u8]) -> bool {
        let has_lock = |mode| self.held.had(((table, None), Guard::Lock(mode)), key);
        self.has_inserted((table, None), key)
            || [LockMode::Shared, LockMode::Update, LockMode::Exclusive].into_iter().any(has_lock)
    }

    /// Returns whether the transaction has locked keys that it has not written.
    pub fn has_locked_more(&self) -> bool {
        self.held.iter().any(|(keys, _)| matches!(keys.guard, Guard::Lock(mode) if !mode.is_of_table()))
    }
}
