//! Savepoints of a transaction.
//!
//! Only the transaction's memory limits their number, so no operation on one passes over the others.

use crate::conflicts::LockMode;
use crate::error::Error;
use crate::table::TableId;
use crate::txn::Txn;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{LockPurpose, Undone};
use crate::zoo::{self, Bug};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The memory of a savepoint, without the two copies of its name.
const SAVEPOINT_BYTES: u64 = 192;

/// A moment within a statement, to which its writes can be undone.
#[derive(Debug, Clone, Copy)]
pub struct Mark {
    writes: usize,
    bytes: u64,
}

#[derive(Debug, Default)]
pub(super) struct Savepoints {
    /// The savepoints by their numbers, which begin at 1 and are never used again.
    by_number: BTreeMap<u64, (String, Mark)>,
    numbers: BTreeMap<String, u64>,
    last_number: u64,
    bytes: u64,
}

impl Savepoints {
    pub fn is_empty(&self) -> bool {
        self.by_number.is_empty()
    }

    fn number(&self, name: &str) -> Result<u64, Error> {
        self.numbers.get(name).copied().ok_or_else(|| Txn::no_savepoint(name))
    }

    fn push(&mut self, name: String, mark: Mark) {
        self.last_number += 1;
        self.bytes += Txn::savepoint_bytes(&name);
        self.numbers.insert(name.clone(), self.last_number);
        self.by_number.insert(self.last_number, (name, mark));
    }

    fn remove(&mut self, numbers: impl std::ops::RangeBounds<u64>) {
        for (_, (name, _)) in self.by_number.extract_if(numbers, |_, _| true) {
            self.bytes -= Txn::savepoint_bytes(&name);
            self.numbers.remove(&name);
        }
    }
}

impl Txn {
    /// The present moment of the current statement. No cascade may be under way.
    pub fn here(&self) -> Mark {
        Mark { writes: self.undo.len(), bytes: self.bytes }
    }

    /// Undoes the writes since a moment of the current statement. Its reads stay recorded.
    pub fn undo_since(&mut self, mark: Mark) {
        self.remember_undone(mark.writes);
        self.cascades.clear();
        self.chain.clear();
        self.undo_to(mark.writes, mark.bytes);
    }

    /// Forgets all reads and writes of a table that is about to be dropped. The savepoints stay.
    pub fn discard(&mut self, table: TableId) {
        self.tables.remove(&table);
        self.held.remove(|keys, _| keys.space.0 == table);

        let (mut passed, mut kept) = (0, 0);
        for (_, mark) in self.savepoints.by_number.values_mut() {
            kept += self.undo[passed..mark.writes].iter().filter(|(other, ..)| *other != table).count();
            passed = mark.writes;
            mark.writes = kept;
        }
        for (_, key, before) in self.undo.extract_if(.., |(other, ..)| *other == table) {
            self.undo_bytes -= before.map_or(0, |row| super::write::written_bytes(&key, row.as_deref()));
        }
        self.mark();
    }

    /// Sets a savepoint for [`back_to`](Txn::back_to). Replaces any savepoint with the same name.
    pub fn savepoint(&mut self, name: String) {
        if let Ok(number) = self.savepoints.number(&name) {
            self.savepoints.remove(number..=number);
        }
        // Nothing before the first savepoint can be undone any more.
        if self.savepoints.is_empty() {
            self.clear_undo();
        }
        self.savepoints.push(name, self.here());
    }

    /// The memory that a savepoint with this name takes.
    pub fn savepoint_bytes(name: &str) -> u64 {
        SAVEPOINT_BYTES + 2 * name.len() as u64
    }

    /// The memory of all savepoints.
    pub fn savepoints_bytes(&self) -> u64 {
        self.savepoints.bytes
    }

    /// The number of the last savepoint that was set, even if that is gone; 0 if none was set.
    pub fn last_savepoint(&self) -> u64 {
        self.savepoints.last_number
    }

    /// Undoes all writes since a savepoint. Keeps that savepoint and removes all later ones. Returns its number.
    pub fn back_to(&mut self, name: &str) -> Result<u64, Error> {
        let number = self.savepoints.number(name)?;
        self.savepoints.remove(number + 1..);

        let (_, mark) = self.savepoints.by_number[&number];
        self.remember_undone(mark.writes);
        self.undo_to(mark.writes, mark.bytes);
        self.undone = self.undone.max(Some(Undone::ToSavepoint(Reverse(number))));
        self.unlocked.has_read_catalogue |= zoo::on(Bug::SnapshotStuckBeforeLock);
        Ok(number)
    }

    /// Forgets the snapshot and all locks. The savepoints stay, so they must be from before the first write.
    pub fn begin_again(&mut self) {
        let (savepoints, accesses) = (std::mem::take(&mut self.savepoints), self.accesses.take());
        *self = Txn { savepoints, accesses, ..Txn::new(self.isolation) };
        self.unlocked.has_read_catalogue |= zoo::on(Bug::SnapshotStuckBeforeLock);
    }

    /// Removes the named savepoint and all later savepoints. No writes are undone.
    pub fn release(&mut self, name: &str) -> Result<(), Error> {
        let number = self.savepoints.number(name)?;
        self.savepoints.remove(number..);
        Ok(())
    }

    /// Removes all savepoints. No writes are undone.
    pub fn release_all(&mut self) {
        self.savepoints.remove(..);
    }

    pub fn no_savepoint(name: &str) -> Error {
        Error::Sql { code: 1305, state: "42000", message: format!("SAVEPOINT {name} does not exist") }
    }

    pub(super) fn clear_undo(&mut self) {
        self.undo.clear();
        self.undo_bytes = 0;
    }

    /// Keeps what outlasts the writes that are about to be undone, from number `length` on. As in InnoDB, their rows stay
    /// locked. And the client has seen their results, so their keys and unique values count as read.
    pub(super) fn remember_undone(&mut self, length: usize) {
        for (table, key, before) in self.undo.iter().skip(length) {
            let part = &self.tables[table];
            let write = &part.writes[key];

            if self.lists_locks && before.is_none() && write.base.is_some() {
                let row = LockedKeys::key((*table, None), Guard::Lock(LockMode::Update), key);
                self.held.add(row, write.locked_at, LockPurpose::Write);
            }
            if self.unlocked.tracks(*table) {
                self.unlocked.undone(&part.info, key, write.now.as_deref());
            }
        }
    }

    pub(super) fn undo_to(&mut self, length: usize, bytes: u64) {
        self.undone = self.undone.max(Some(Undone::InStatement));
        while self.undo.len() > length {
            let Some((table, key, before)) = self.undo.pop() else { break };
            let part = self.tables.get_mut(&table).expect("a write belongs to a table that was looked up");
            let undone = match before {
                Some(now) => {
                    self.undo_bytes -= super::write::written_bytes(&key, now.as_deref());
                    if zoo::on(Bug::SavepointKeepsRewrite) {
                        continue;
                    }
                    let write = part.writes.get_mut(&key).expect("it was written before");
                    let undone = std::mem::replace(&mut write.now, now);
                    let now = write.now.clone();
                    part.moved(&key, undone.as_deref(), now.as_deref());
                    continue;
                }
                None => part.writes.remove(&key).and_then(|write| {
                    self.replaced_bytes -= write.base.map_or(0, |row| row.len() as u64);
                    write.now
                }),
            };
            part.moved(&key, undone.as_deref(), None);
        }
        self.bytes = bytes;
    }
}
