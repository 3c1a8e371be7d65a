//! Apply: certifies one ordered operation, then applies it atomically.
//!
//! Two transactions may change copies of one row at the same time. The log decides which of them was first,
//! and the seqno of the row's newest version tells the second transaction that it is too late.
//! Invariant: a verdict depends only on the operations before it: never on a clock, a node, the order of a
//! map, garbage collection, or interruptions of the work.
//! Not here: ordering (consensus), duplicates (replica), retries (sessions).
//! Source: Pedone, Guerraoui, Schiper, "The Database State Machine Approach", 2003. The design follows
//! Galera's certification, without its exception for write-sets from the same node.
//!
//! The same pass detects corrupt nodes. After certification, an insert of an existing row or an update of a
//! row with a mismatching hash can only come from a node whose state is wrong. All healthy nodes refuse such
//! a write-set. The corrupt node's hash chain then differs from theirs, and that node has to leave. A panic
//! here would stop the healthy nodes instead.

use crate::alter::{Altering, admitted};
use crate::certify::locks::LockCursor;
use crate::definition::TableDef;
use crate::error::Error;
use crate::key::Key;
use crate::op::{HeldLock, Op, RowChange, RowOp, WriteSet};
use crate::store::{Report, Store, TOMBSTONE_BYTES, row_key, row_value, table_key};
use crate::stored::{Body, Version};
use crate::table::{Marks, Table, TableHead, TableId, TableInfo};
use crate::verdict::Verdict;
use crate::zoo::Bug;
use crate::{catalogue, ids, index, key, lock_marks, op, row, zoo};
use plait_base::rare::{self, Site};
use plait_base::{Bytes, Digest, ProposalId, Seqno, Slot};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A row takes one more unit of work for each so many bytes, which are copied and hashed.
pub(crate) const UNIT_BYTES: u64 = 4096;

/// An operation in progress.
pub(crate) struct Work {
    seqno: Seqno,
    op: Op,
    stage: Stage,
    /// Index of the next item to process in the current stage.
    at: usize,
    /// Key at which the scan of the current range resumes; `None` at the start of the range.
    from: Option<Key>,
    lock: LockCursor,
    /// The locks on the index entries that the rows written so far have lost.
    removed: Vec<HeldLock>,
    /// Unique index entries claimed by the rows checked so far, as (table, index, entry).
    taken: BTreeSet<(usize, usize, Vec<u8>)>,
    /// Length of the encoded write-set; `None` if it came in pieces.
    length: Option<usize>,
    /// The pieces that are not yet part of `op`.
    pieces: std::vec::IntoIter<Seqno>,
    /// Bytes that the rows checked so far add to the store; `None` if the write-set certainly fits.
    growth: Option<i64>,
    /// State of an ALTER in progress.
    altering: Option<Box<Altering>>,
    verdict: Option<Verdict>,
}

/// Stages of applying a write-set, in order. A refused write-set skips to `Purge`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Rows,
    Reads,
    Ranges,
    Locks,
    RowLocks,
    Write,
    Marks,
    Purge,
}

impl Store {
    /// Applies one ordered operation as `seqno`, which must be the next seqno. Returns `None` when the budget
    /// (about one unit for each row) is spent: call again with the same arguments. Readers do not see the
    /// operation before [`publish`](Store::publish).
    pub fn apply(&mut self, seqno: Seqno, id: ProposalId, op: &Bytes, budget: &mut u32) -> Option<Verdict> {
        let mut work = match self.work.take() {
            Some(work) => work,
            None => self.begin(seqno, id, op),
        };
        assert_eq!(work.seqno, seqno, "an operation that was begun is ended before the next");
        if !self.go_on(&mut work, id, budget) {
            self.work = Some(work);
            return None;
        }
        let verdict = work.verdict.expect("an operation that is done has a verdict");
        self.seal(seqno, op, &verdict, &work.op);
        Some(verdict)
    }

    fn begin(&mut self, seqno: Seqno, id: ProposalId, bytes: &Bytes) -> Work {
        assert!(seqno > self.newest, "operations are applied in order");
        self.added_over = None;
        #[cfg(feature = "zoo")]
        if zoo::on(Bug::SameOriginSkipped) {
            self.origins.insert(seqno, id.slot);
        }
        let mut work = Work {
            seqno,
            op: Op::WriteSet(WriteSet::default()),
            stage: Stage::Rows,
            at: 0,
            from: None,
            lock: LockCursor::default(),
            removed: Vec::new(),
            taken: BTreeSet::new(),
            length: Some(bytes.len()),
            pieces: Default::default(),
            growth: None,
            altering: None,
            verdict: None,
        };
        let rules = Op::rules(bytes).map(|version| (version, self.agreed_versions(seqno).rules));
        if let Some((version, agreed)) = rules.filter(|(version, agreed)| !(1..=*agreed).contains(version)) {
            let why = format!(
                "operation {id} at seqno {seqno} follows version {version} of the rules for casts, defaults and CHECK, \
                 and the cluster has agreed on version {agreed}"
            );
            work.refuse(Error::Internal { why });
            return work;
        }
        match Op::decode_with_locks(bytes) {
            Ok((Op::Assemble(pieces), _)) => (work.pieces, work.length) = (pieces.into_iter(), None),
            Ok((op, locks)) => match self.admit_definition(&op, &locks) {
                Ok(()) => work.op = op,
                Err(error) => work.refuse(error),
            },
            Err(error) => {
                let why = format!("operation {id} at seqno {seqno} is not readable: it {error}");
                work.refuse(Error::Internal { why });
            }
        }
        work
    }

    /// Continues an operation; returns whether it is complete.
    fn go_on(&mut self, work: &mut Work, id: ProposalId, budget: &mut u32) -> bool {
        while let (Op::WriteSet(set), 1..) = (&mut work.op, *budget)
            && let Some(piece) = work.pieces.next()
        {
            if let Err(error) = self.append_piece(work.seqno, piece, set, budget) {
                work.refuse(error);
            }
        }
        if work.pieces.len() > 0 {
            return false;
        }
        if work.stage != Stage::Purge {
            let seqno = work.seqno;
            match &work.op {
                Op::WriteSet(_) => {
                    if !self.write_set(work, id.slot, budget) {
                        rare::mark(Site::WriteSetPaused);
                        return false;
                    }
                }
                Op::Create(def) => {
                    let verdict = self.create(seqno, def);
                    work.rule(verdict);
                }
                Op::Drop(drop) => {
                    let verdict = self.drop_table(seqno, drop);
                    work.rule(verdict);
                }
                Op::Alter(_) => {
                    let Op::Alter(alter) = std::mem::replace(&mut work.op, Op::WriteSet(WriteSet::default()))
                    else {
                        unreachable!("the caller looked");
                    };
                    let altered = self.alter(seqno, &alter, &mut work.altering, budget);
                    work.op = Op::Alter(alter);
                    match altered {
                        None => return false,
                        Some(verdict) => work.rule(verdict),
                    }
                }
                Op::Add(add) => {
                    *budget = budget.saturating_sub(1);
                    let verdict = self.add(seqno, add);
                    work.rule(verdict);
                }
                Op::Rename(pairs) => {
                    let verdict = self.rename(seqno, pairs);
                    work.rule(verdict);
                }
                Op::Edit(edit) => {
                    let verdict = self.edit(seqno, edit);
                    work.rule(verdict);
                }
                Op::Reserve { table, slot, above, count } => {
                    let verdict = self.reserve(seqno, *table, *slot, *above, *count);
                    work.rule(verdict);
                }
                Op::Piece(piece) => {
                    let verdict = self.keep_piece(seqno, piece, budget);
                    work.rule(verdict);
                }
                Op::Fence(set) => {
                    *budget = budget.saturating_sub(set.locks.len() as u32);
                    let verdict = self.fence(seqno, set);
                    work.rule(verdict);
                }
                Op::Assemble(_) => unreachable!("it has become a write-set"),
                Op::Purge { oldest, through } => {
                    if !self.purge_pieces(seqno, *through, budget) {
                        return false;
                    }
                    self.reports[id.slot.at()] = Report { seqno, oldest: *oldest };
                    work.rule(Ok(Verdict::done(seqno)));
                }
            }
        }
        let through = if let Op::Purge { through, .. } = work.op { through } else { Seqno::ZERO };
        work.free(budget) && self.purge(work.seqno, through, budget)
    }

    /// Certifies and then writes a write-set; returns whether both are complete.
    fn write_set(&mut self, work: &mut Work, origin: Slot, budget: &mut u32) -> bool {
        let Op::WriteSet(mut set) = std::mem::replace(&mut work.op, Op::WriteSet(WriteSet::default())) else {
            unreachable!("the caller looked");
        };
        let begins = work.stage == Stage::Rows && work.at == 0;
        if begins {
            match self.admit(&set, work.seqno) {
                Ok(()) => {
                    work.growth = work.length.is_none_or(|length| self.may_outgrow(&set, length)).then_some(0)
                }
                Err(error) => work.refuse(error),
            }
        }
        while work.stage != Stage::Purge && self.go_on_entering(budget) && *budget > 0 {
            let length = match work.stage {
                Stage::Rows | Stage::RowLocks | Stage::Write => set.rows.len(),
                Stage::Reads => set.reads.len(),
                Stage::Ranges => set.ranges.len(),
                Stage::Locks | Stage::Marks => set.locks.len(),
                Stage::Purge => unreachable!("the loop ends there"),
            };
            if work.at == length {
                work.at = 0;
                work.stage = match work.stage {
                    Stage::Rows => Stage::Reads,
                    Stage::Reads => Stage::Ranges,
                    Stage::Ranges => Stage::Locks,
                    Stage::Locks if set.checks_marks && self.lock_marks.newest() > set.read_at => {
                        Stage::RowLocks
                    }
                    Stage::Locks | Stage::RowLocks => {
                        match work.growth.map(|growth| self.admit_write_set(&set, growth)) {
                            Some(Err(error)) => {
                                work.refuse(error);
                                break;
                            }
                            _ => Stage::Write,
                        }
                    }
                    Stage::Write => {
                        set.locks.append(&mut work.removed);
                        Stage::Marks
                    }
                    Stage::Marks | Stage::Purge => {
                        work.rule(Ok(Verdict::done(work.seqno)));
                        break;
                    }
                };
                continue;
            }
            let certified = match work.stage {
                Stage::Rows => {
                    *budget = budget.saturating_sub(self.row_work(&set, work.at));
                    self.certify_row(&set, work.at, origin)
                        .and_then(|()| self.certify_unique(&set, work.at, &mut work.taken, budget))
                        .map(|()| {
                            work.growth = work.growth.map(|sum| sum + self.growth(&set, &set.rows[work.at]))
                        })
                }
                Stage::Reads => {
                    *budget -= 1;
                    let read = &set.reads[work.at];
                    if zoo::on(Bug::ReadKeysDropped) { Ok(()) } else { self.certify_read(&set, read, origin) }
                }
                Stage::Ranges => {
                    match self.certify_range(&set, &set.ranges[work.at], &mut work.from, origin, budget) {
                        Some(certified) => certified,
                        None => break,
                    }
                }
                Stage::Locks => {
                    match self.certify_lock(&set, &set.locks[work.at], &mut work.lock, origin, budget) {
                        Some(certified) => certified,
                        None => break,
                    }
                }
                Stage::RowLocks => {
                    *budget = budget.saturating_sub(self.row_work(&set, work.at));
                    self.certify_row_lock(&set, &set.rows[work.at], origin)
                }
                Stage::Marks => {
                    work.at += self.leave_mark(&set, work.at, work.seqno, budget);
                    continue;
                }
                Stage::Write => {
                    *budget = budget.saturating_sub(self.row_work(&set, work.at));
                    if work.at == 0 {
                        self.note_last_ids(&set, work.seqno);
                    }
                    if set.checks_marks {
                        self.lock_removed(&set, &set.rows[work.at], &mut work.removed);
                    }
                    self.write(&set, &set.rows[work.at], work.seqno);
                    Ok(())
                }
                Stage::Purge => unreachable!("the loop ends there"),
            };
            match certified {
                Ok(()) => work.at += 1,
                Err(error) => work.refuse(error),
            }
        }
        work.op = Op::WriteSet(set);
        work.stage == Stage::Purge
    }

    /// The units of work for certifying or writing one row. The table's average stands for the size of the stored row.
    fn row_work(&self, set: &WriteSet, at: usize) -> u32 {
        let row = &set.rows[at];
        let stored = self
            .tables
            .get(&set.tables[row.table].0)
            .map_or(0, |table| table.hash.bytes() / table.live.max(1));
        (1 + stored.max(row.bytes() as u64) / UNIT_BYTES).min(u32::MAX.into()) as u32
    }

    /// Adds index entries of the large texts that were just written. Returns true once all are there.
    fn go_on_entering(&mut self, budget: &mut u32) -> bool {
        while let Some((id, key, rest)) = self.entering.last_mut() {
            let table = self.tables.get_mut(id).expect("the row was written a moment ago");
            let info = Arc::clone(table.info());
            if !rest.go_on(&mut table.indexes, &info, key, table.rows.known(key).newest, budget) {
                return false;
            }
            self.entering.pop();
        }
        true
    }

    /// Checks a write-set as far as possible without looking at rows.
    pub(crate) fn admit(&self, set: &WriteSet, seqno: Seqno) -> Result<(), Error> {
        for (id, schema_version) in &set.tables {
            // Treat a dropped table as missing. Only some nodes may still have it in memory, and all nodes must reach the
            // same verdict.
            let table = self.tables.get(id).filter(|table| table.dropped.is_none());
            if table.is_none_or(|table| table.info().schema_version != *schema_version) {
                return Err(Error::SchemaChanged { table: format!("#{}", id.0) });
            }
        }
        if set.read_at < self.horizon {
            return Err(Error::TooOld { read_at: set.read_at, horizon: self.horizon });
        }
        let latest = set.rows.iter().map(|row| row.read_at).max();
        if latest.is_some_and(|latest| latest >= seqno) {
            return Err(Error::Internal {
                why: format!("a write-set at seqno {seqno} says that it read later"),
            });
        }
        let changes = |table| set.rows.iter().any(|row| row.table == table);
        self.certify_table_locks(&set.tables, &set.reads, changes, set.read_at)
    }

    /// Writes one certified row as a new version, and updates hash, tombstones and counters.
    pub(crate) fn write(&mut self, set: &WriteSet, op: &RowOp, seqno: Seqno) {
        let (id, key) = (set.tables[op.table].0, op.key.as_ref());
        if let RowChange::Insert(row) = &op.change {
            self.note_id(id, key, row, seqno);
        }
        let table = self.tables.get_mut(&id).expect("the write-set was certified against this table");
        let export_key = row_key(id, key);
        let tombstone_bytes = key.len() as u64 + TOMBSTONE_BYTES;
        table.changed = seqno;
        let (info, overhead) = (Arc::clone(table.info()), table.overhead());
        let entry = table.rows.get(key);
        let patched;
        let body = match &op.change {
            RowChange::Insert(row) => Body::Row(row),
            RowChange::Delete { .. } => Body::Tombstone { purged: Seqno::ZERO },
            RowChange::Update { cells, .. } => {
                let changes_id = cells.iter().any(|(at, _)| info.def.auto_increment == Some(*at));
                let now = entry.and_then(|entry| info.row(entry.newest));
                let cells = cells.iter().map(|(at, cell)| (*at, cell.as_ref()));
                patched = now.and_then(|now| row::patch(&now, cells));
                let row = patched.as_deref().expect("the update was certified against this row");
                if changes_id {
                    // The replicated marks stay as they are, so the verdicts of old logs do too.
                    table.known.see(&info, key, row);
                }
                Body::Row(row)
            }
        };
        let version = Version { seqno, body };
        let gone = !version.is_row();
        let value = row_value(version).expect("a new version is remembered");
        let before = entry.map(|entry| entry.newest);
        let rest = index::begin_entering(&mut table.indexes, &mut [], &info, key, before, version);
        self.entering.extend(rest.into_iter().map(|rest| (id, Key::from(key), rest)));
        match entry {
            Some(entry) => {
                if let Some(value) = row_value(entry.newest) {
                    Store::hash_out(&mut self.state, &mut table.hash, &export_key, &value);
                }
                match entry.newest.body {
                    Body::Row(_) => {
                        table.live -= 1;
                        if let Some(at) = info.layout_number(entry.newest.seqno) {
                            table.in_layouts[at] -= 1;
                            self.memory.implied -= info.layouts[at].implied_bytes();
                        }
                    }
                    Body::Tombstone { purged: Seqno::ZERO } => {
                        table.tombstone_bytes -= tombstone_bytes;
                        self.tombstone_bytes -= tombstone_bytes;
                        self.tombstones.remove(&(entry.newest.seqno, id, Key::from(key)));
                    }
                    Body::Tombstone { .. } => {}
                }
                if gone && zoo::on(Bug::TombstonesForgotten) {
                    table.rows.remove(key);
                    return;
                }
                table.rows.supersede(key, version);
                self.superseded.push_back((seqno, id, Key::from(key)));
            }
            None => {
                assert!(!gone || info.name() == lock_marks::TABLE, "a delete was certified against a row");
                table.rows.insert(key, version);
            }
        }
        Store::hash_in(&mut self.state, &mut table.hash, &export_key, &value);
        if gone {
            table.tombstone_bytes += tombstone_bytes;
            self.tombstone_bytes += tombstone_bytes;
            self.tombstones.insert((seqno, id, Key::from(key)));
        } else {
            table.live += 1;
        }
        self.memory.overhead = self.memory.overhead + table.overhead() - overhead;
    }

    /// The ids of a dump ascend. With the last ones first, the table's head is hashed three times, and not for each row.
    fn note_last_ids(&mut self, set: &WriteSet, seqno: Seqno) {
        for op in set.rows.iter().skip(Slot::ALL.len()).rev().take(Slot::ALL.len()) {
            if let RowChange::Insert(row) = &op.change {
                self.note_id(set.tables[op.table].0, &op.key, row, seqno);
            }
        }
    }

    /// Raises the high-water mark of the id's class (id modulo 3). So a used id is never assigned again, even if
    /// a client chose the id.
    fn note_id(&mut self, id: TableId, key: &[u8], row: &[u8], seqno: Seqno) {
        let table = self.tables.get_mut(&id).expect("the write-set was certified against this table");
        let info = Arc::clone(table.info());
        let Some(value) = table.known.see(&info, key, row) else { return };
        let slot = class_of(value);
        let mut marks = table.marks();
        if value > marks.of(slot) {
            marks.lift(slot, value);
            self.set_marks(id, seqno, marks);
        }
    }

    fn set_marks(&mut self, id: TableId, seqno: Seqno, marks: Marks) {
        if zoo::on(Bug::IdMarkLost) {
            return;
        }
        let info = Arc::clone(self.tables[&id].info());
        self.set_head(id, TableHead { seqno, info, marks });
    }

    pub(crate) fn set_head(&mut self, id: TableId, head: TableHead) {
        let table = self.tables.get_mut(&id).expect("a head belongs to a table");
        let before = catalogue::value(table.head());
        Store::hash_out(&mut self.state, &mut table.hash, &table_key(id), &before);
        table.set_head(head);
        let after = catalogue::value(table.head());
        Store::hash_in(&mut self.state, &mut table.hash, &table_key(id), &after);
    }

    pub(crate) fn create(&mut self, seqno: Seqno, def: &TableDef) -> Result<Verdict, Error> {
        if self.table(&def.name, seqno).is_some() {
            return if def.if_not_exists {
                Ok(Verdict::done(seqno))
            } else {
                Err(Error::TableExists { table: def.name.clone() })
            };
        }
        self.admit_database(seqno, &def.name)?;
        let unchecked = def.unchecked;
        let marks = Marks::default().all_below(def.ids_from);
        let def = admitted(self.compile, def)?;
        self.admit_foreign(seqno, None, &def, unchecked)?;
        self.admit_parent(&def, unchecked)?;
        if self.counts_derived() {
            self.admit_growth(&def.name, def.memory_bytes())?;
        }
        self.tell_parents(seqno, &def);
        let id = TableId(self.next_table);
        self.next_table += 1;
        let mut table = Table::new(TableInfo::new(id, 1, seqno, def, self.compile), (seqno, marks));
        table.known.highest = marks;
        let value = catalogue::value(table.head());
        Store::hash_in(&mut self.state, &mut table.hash, &table_key(id), &value);
        self.add_table(table);
        self.catalogue_changed = seqno;
        self.refer();
        Ok(Verdict::done(seqno))
    }

    fn drop_table(&mut self, seqno: Seqno, drop: &op::Drop) -> Result<Verdict, Error> {
        let found = self.table(&drop.name, seqno).filter(|info| info.is_view() == drop.view);
        let Some(info) = found.map(Arc::clone) else {
            return if drop.if_exists {
                Ok(Verdict::done(seqno))
            } else {
                Err(Error::NoTable { table: drop.name.clone() })
            };
        };
        self.admit_drop(&info, &drop.along, drop.unchecked)?;
        self.take_out(seqno, info.id);
        self.refer();
        Ok(Verdict::done(seqno))
    }

    /// Drops a table. Its rows are removed from the replicated state at once, and from memory later.
    pub(crate) fn take_out(&mut self, seqno: Seqno, id: TableId) {
        let table = self.tables.get_mut(&id).expect("the caller looked");
        table.dropped = Some(seqno);
        table.changed = seqno;
        self.state.part(&table.hash);
        self.tombstone_bytes -= table.tombstone_bytes;
        self.dropped.push_back((seqno, id));
        self.catalogue_changed = seqno;
    }

    fn reserve(
        &mut self,
        seqno: Seqno,
        id: TableId,
        slot: Slot,
        above: i64,
        count: u64,
    ) -> Result<Verdict, Error> {
        let Some(table) = self.tables.get(&id).filter(|table| table.dropped.is_none()) else {
            return Err(Error::SchemaChanged { table: format!("#{}", id.0) });
        };
        let (mut marks, end) = (table.marks(), table.info().last_id());
        let fitting = |above: i64| id_above(slot, above).filter(|first| *first <= end);
        // If no id greater than `above` fits the column, use this slot's lower free ids.
        let first = fitting(marks.of(slot).max(above)).or_else(|| fitting(marks.of(slot)));
        let Some(first) = first else {
            return Err(ids::no_more_ids(table.info()));
        };
        let steps = i64::try_from(count.clamp(1, 1 << 40) - 1).expect("it is below 2^40");
        // Near the column's maximum value, the block may have fewer ids than requested.
        let last = first + steps.min((end - first) / 3) * 3;
        marks.lift(slot, last);
        self.set_marks(id, seqno, marks);
        Ok(Verdict::Done { seqno, first, last })
    }

    /// Purges the oldest tombstones up to `through`, and while they exceed the limit for age or size. Returns false if
    /// the budget ran out first.
    fn purge(&mut self, seqno: Seqno, through: Seqno, budget: &mut u32) -> bool {
        loop {
            let Some((at, id, _)) = self.tombstones.first() else { return true };
            let (at, id) = (*at, *id);
            let aged = at <= through || seqno.0 - at.0 >= self.settings.tombstone_seqnos_max;
            if !aged && self.tombstone_bytes <= self.settings.tombstone_bytes_max {
                return true;
            }
            if *budget == 0 {
                return false;
            }
            *budget -= 1;
            let (_, _, key) = self.tombstones.pop_first().expect("it was there a moment ago");
            let Some(table) = self.tables.get_mut(&id).filter(|table| table.dropped.is_none()) else {
                continue;
            };
            let bytes = key.len() as u64 + TOMBSTONE_BYTES;
            table.tombstone_bytes -= bytes;
            self.tombstone_bytes -= bytes;
            self.horizon = self.horizon.max(at);
            table.changed = seqno;
            let entry =
                table.rows.get(&key).expect("a remembered tombstone is the newest version of its key");
            assert_eq!(entry.newest.seqno, at, "a remembered tombstone is the newest version of its key");
            let value = row_value(entry.newest).expect("it was remembered until now");
            Store::hash_out(&mut self.state, &mut table.hash, &row_key(id, &key), &value);
            table.rows.purge(&key, seqno);
            self.purged.push_back((seqno, id, key));
        }
    }

    /// Ends an operation: extends the hash chain.
    fn seal(&mut self, seqno: Seqno, bytes: &Bytes, verdict: &Verdict, op: &Op) {
        self.newest = seqno;
        if self.catalogue_changed == seqno {
            self.count_memory();
        }
        let (n, state, verdict) = (seqno.0.to_le_bytes(), self.state.digest(), verdict.chained());
        let extra = extra(op);
        self.chain = Digest::of(&[&self.chain.0, &n, bytes, &verdict, &state.0, &extra]);
    }
}

impl Work {
    /// Frees a write-set that came in pieces, because that is too long for one step. Returns true once it is empty.
    fn free(&mut self, budget: &mut u32) -> bool {
        let (Op::WriteSet(set), None) = (&mut self.op, self.length) else { return true };
        while set.rows.pop().is_some()
            | set.reads.pop().is_some()
            | set.locks.pop().is_some()
            | self.taken.pop_last().is_some()
        {
            *budget = budget.saturating_sub(1);
            if *budget == 0 {
                return false;
            }
        }
        true
    }

    fn refuse(&mut self, error: Error) {
        self.verdict = Some(Verdict::Refused(error));
        self.stage = Stage::Purge;
    }

    fn rule(&mut self, verdict: Result<Verdict, Error>) {
        self.verdict = Some(verdict.unwrap_or_else(Verdict::Refused));
        self.stage = Stage::Purge;
    }
}

/// Name of the primary key.
pub const PRIMARY: &str = "PRIMARY";

pub(crate) fn duplicate(info: &TableInfo, index: &str, key: &[u8]) -> Error {
    Error::DuplicateKey { table: info.name().to_owned(), index: index.to_owned(), key: key::show(key) }
}

/// Extra input of the hash chain: empty, unless a planted bug makes the nodes' chains differ.
fn extra(op: &Op) -> Vec<u8> {
    let mut extra = Vec::new();
    if zoo::on(Bug::HashOrder)
        && let Op::WriteSet(set) = op
    {
        #[allow(clippy::disallowed_types)]
        let keys: std::collections::HashSet<&[u8]> = set.rows.iter().map(|row| row.key.as_ref()).collect();
        keys.iter().for_each(|key| extra.extend_from_slice(key));
    }
    if zoo::on(Bug::ClockRead) {
        #[allow(clippy::disallowed_methods, clippy::disallowed_types)]
        let now = std::time::SystemTime::now();
        extra.extend(format!("{now:?}").into_bytes());
    }
    extra
}

/// The slot that owns the class of `id` (its remainder modulo 3). `id` must be positive.
pub(crate) fn class_of(id: i64) -> Slot {
    Slot::ALL[(id - 1).rem_euclid(3) as usize]
}

/// Returns the lowest positive id that belongs to `slot` (modulo 3) and is greater than `above`, if any.
pub(crate) fn id_above(slot: Slot, above: i64) -> Option<i64> {
    let from = above.max(0).checked_add(1)?;
    from.checked_add((i64::from(slot.get()) - from).rem_euclid(3))
}
