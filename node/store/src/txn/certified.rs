//! Makes a transaction's locks hold in the whole cluster.
//!
//! The rule: of two committed transactions with conflicting locks, the later one took its lock after the earlier one had
//! committed. Its reads after that see the earlier one's writes, unless a plain read had fixed its snapshot before.
//!
//! 1. Each request for a lock on the node is recorded with the node's position ([`Txn::record_locks`]).
//! 2. The first plain read must see the commits of the locks' earlier holders, or it is a conflict.
//! 3. The write-set names the locks, and the log certifies them (`certify::locks`).
//! 4. A transaction without changes is certified on its own node ([`Txn::certify_unchanged`]). It needs no mark, because
//!    it has no writes that a later holder could miss.

use crate::certify::locks::{AGAINST_INSERT, LockCursor, lock_conflict};
use crate::error::Error;
use crate::key::{self, Key};
use crate::names;
use crate::op::{HeldLock, LockKind, ReadRange, WriteSet};
use crate::store::Store;
use crate::table::TableId;
use crate::txn::held::{HeldLocks, LockedKeys};
use crate::txn::locks::{LockMode, LockPurpose, LockRequest, Wanted};
use crate::txn::{Isolation, Txn};
use crate::zoo::{self, Bug};
use plait_base::{Bytes, Seqno, Slot};

#[derive(Debug, Default)]
pub(super) struct CertifiedLocks {
    pub held: HeldLocks,
    /// True once the transaction has read something that is not certified, so that only its locks protect it.
    pub has_unlocked_reads: bool,
    /// True once it has used `FOR UPDATE` or `FOR SHARE`.
    has_clause: bool,
    /// True if a plain read had fixed the snapshot before the current time slice.
    pub was_snapshot_seen: bool,
    /// The newest commit of an earlier holder of one of the locks, with the table and the key of that lock.
    earlier_holder: Option<(Seqno, TableId, Key)>,
    /// The locks that [`Txn::certify_unchanged`] has yet to check.
    unchecked: Option<Box<(WriteSet, LockCursor)>>,
}

impl CertifiedLocks {
    pub fn begin_statement(&mut self) {
        self.held.begin_statement();
        self.unchecked = None;
    }

    /// Notes that the transaction has locked a key after another holder committed at `seqno`.
    pub fn follow(&mut self, seqno: Seqno, table: TableId, key: &[u8]) {
        if self.earlier_holder.as_ref().is_none_or(|(newest, ..)| seqno > *newest) {
            self.earlier_holder = Some((seqno, table, key.into()));
        }
    }
}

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

fn kind_of(mode: LockMode) -> LockKind {
    if mode == LockMode::Shared { LockKind::Shared } else { LockKind::Exclusive }
}

impl Txn {
    /// Records the locks that the last time slice has requested. Call it before [`take_requests`](Txn::take_requests).
    /// The records may take `bytes_max` bytes of memory.
    ///
    /// Returns a conflict if that slice has fixed the snapshot before the commit of an earlier holder.
    pub fn record_locks(&mut self, store: &Store, bytes_max: u64) -> Result<(), Error> {
        self.certified.held.bytes_max = Some(bytes_max);
        let was_seen = std::mem::replace(&mut self.certified.was_snapshot_seen, self.is_snapshot_seen);
        // SERIALIZABLE certifies each read, so it needs no newer snapshot.
        let movable = self.snapshot.filter(|_| !was_seen && self.isolation != Isolation::Serializable);
        let may_meet_marks = movable.is_some_and(|at| at < store.lock_marks.newest());

        let requests = std::mem::take(&mut self.requests);
        let mut ranges = JoinedRanges::default();
        for request in &requests {
            if may_meet_marks {
                self.follow_marks(store, request);
            }
            if let Some(purpose) = request.purpose {
                self.record(store, request, purpose, &mut ranges);
            }
        }
        self.requests = requests;
        for (keys, purpose) in ranges.0 {
            self.hold_lock(store, keys, purpose);
        }

        match (movable, &self.certified.earlier_holder) {
            _ if !self.is_snapshot_seen || zoo::on(Bug::SnapshotOlderThanLock) => Ok(()),
            _ if zoo::on(Bug::SnapshotStuckBeforeLock) && self.unlocked.has_read_catalogue => Ok(()),
            (Some(at), Some((winner, table, key))) if *winner > at => {
                Err(lock_conflict(store.tables[table].info(), key, at, *winner))
            }
            _ => Ok(()),
        }
    }

    fn record(
        &mut self,
        store: &Store,
        request: &LockRequest,
        purpose: LockPurpose,
        ranges: &mut JoinedRanges,
    ) {
        let is_explicit_share = purpose == LockPurpose::ForShare && self.isolation != Isolation::Serializable;
        self.certified.has_clause |= purpose == LockPurpose::ForUpdate || is_explicit_share;

        let space = request.space;
        match &request.wanted {
            // A written row carries its own lock, and those of its index entries.
            Wanted::Key { key, mode: mode @ (LockMode::Shared | LockMode::Exclusive), keep: true } => {
                if space.1.is_none() && !self.has_inserted(space, key) {
                    self.hold_lock(store, LockedKeys::key(space, kind_of(*mode), key), purpose);
                }
            }
            Wanted::Searched { keys, rows, mode, keep, .. } => {
                if let Some(rows) = rows {
                    let passed = LockedKeys::range(space, kind_of(*mode), keys);
                    ranges.add(LockedKeys::range(space, kind_of(*mode), rows), &passed, purpose);
                }
                if *keep && !zoo::on(Bug::MissedKeyNotCertified) {
                    let gap = LockedKeys::range(space, LockKind::Gap, keys);
                    ranges.add(gap.clone(), &gap, purpose);
                }
            }
            // The rest of a gap has no key that the statement has looked for.
            Wanted::Key { .. } | Wanted::Gap { .. } => {}
        }
    }

    fn hold_lock(&mut self, store: &Store, keys: LockedKeys, purpose: LockPurpose) {
        let info = store.tables[&keys.space.0].info();
        if !names::is_hidden(info.name()) {
            self.part(info);
            self.certified.held.add(keys, store.applied(), purpose);
        }
    }

    /// Notes the newest commit that has left a mark against a requested lock.
    fn follow_marks(&mut self, store: &Store, request: &LockRequest) {
        let (kinds, from, to) = match &request.wanted {
            Wanted::Key { key, mode: LockMode::Inserting, .. } => {
                (AGAINST_INSERT, &key[..], Some(key::past(key)))
            }
            Wanted::Key { key, mode, .. } => (kind_of(*mode).rivals(), &key[..], Some(key::after(key))),
            Wanted::Searched { rows: Some(rows), mode, .. } => {
                (kind_of(*mode).rivals(), &rows.from[..], rows.to.clone())
            }
            Wanted::Searched { rows: None, .. } | Wanted::Gap { .. } => return,
        };

        // Marks up to the horizon may be gone.
        let newest = store.newest_mark(request.space, kinds, from, to.as_deref()).max(store.horizon);
        self.certified.follow(newest, request.space.0, from);
    }

    /// Adds the locks to a write-set that has the transaction's rows.
    pub(super) fn add_locks(&self, store: &Store, set: &mut WriteSet) {
        if self.galera || !store.certifies_locks() {
            return;
        }
        // If all its reads are certified, the transaction might as well have run at the moment of its commit.
        set.checks_marks = self.certified.has_unlocked_reads || self.certified.has_clause;

        for (keys, at, _) in self.locks() {
            let (id, index) = keys.space;
            let table = set.table_number(id, self.tables[&id].info.schema_version);

            let row = keys.row().filter(|_| keys.kind == LockKind::Exclusive);
            let changed = row.and_then(|key| {
                set.rows.binary_search_by(|it| (it.table, &it.key[..]).cmp(&(table, key))).ok()
            });
            match changed.map(|number| &mut set.rows[number]) {
                Some(row) => {
                    row.locked_at = row.locked_at.min(at);
                    row.read_at = row.read_at.min(at);
                }
                None => {
                    let from = Bytes::copy_from_slice(&keys.from);
                    let to = keys.to.as_deref().map(Bytes::copy_from_slice);
                    set.locks.push(HeldLock {
                        kind: keys.kind,
                        keys: ReadRange { table, index, from, to, read_at: at },
                    });
                }
            }
        }
    }

    /// The recorded locks, and those of the rows that were changed and changed back. Each has its position.
    pub(super) fn locks(&self) -> impl Iterator<Item = (LockedKeys, Seqno, LockPurpose)> {
        let recorded =
            self.certified.held.iter().map(|(keys, taken)| (keys.clone(), taken.at, taken.purpose));
        let restored = self.tables.iter().flat_map(|(id, part)| {
            part.writes.iter().filter(|(_, write)| !write.changes()).map(|(key, write)| {
                (LockedKeys::key((*id, None), LockKind::Exclusive, key), write.locked_at, LockPurpose::Write)
            })
        });
        recorded.chain(restored)
    }

    /// Certifies the locks of a transaction that has changed nothing. `None` means that the budget is spent; call it again.
    pub fn certify_unchanged(&mut self, store: &Store, budget: &mut u32) -> Option<Result<(), Error>> {
        // All reads of one snapshot fit together. Such a transaction is refused only for rows that it has locked by name.
        let has_one_snapshot = !self.sees_newest();
        if has_one_snapshot && !self.certified.has_clause || zoo::on(Bug::ReaderNotCertified) {
            return Some(Ok(()));
        }

        let mut unchecked = self.certified.unchecked.take().unwrap_or_else(|| {
            let mut set = WriteSet::default();
            self.add_locks(store, &mut set);
            set.locks.retain(|lock| lock.kind != LockKind::Gap || !has_one_snapshot);
            set.read_at = set.locks.iter().map(|lock| lock.keys.read_at).min().unwrap_or_default();
            Box::new((set, LockCursor::default()))
        });

        let (set, cursor) = &mut *unchecked;
        if !set.locks.is_empty()
            && let Err(error) = store.admit(set, store.applied())
        {
            return Some(Err(self.named(error)));
        }
        while let Some(lock) = set.locks.last() {
            if *budget == 0 {
                self.certified.unchecked = Some(unchecked);
                return None;
            }
            match store.certify_lock(set, lock, cursor, Slot::ALL[0], budget) {
                Some(Ok(())) => drop(set.locks.pop()),
                Some(Err(error)) => return Some(Err(error)),
                None => {}
            }
        }
        Some(Ok(()))
    }

    /// The memory that the recorded locks need until the commit is applied.
    pub fn locks_bytes(&self) -> u64 {
        self.certified.held.bytes()
    }
}
