//! Savepoints of a transaction.

use crate::conflicts::LockMode;
use crate::error::Error;
use crate::table::TableId;
use crate::txn::Txn;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{LockPurpose, Undone};
use crate::zoo::{self, Bug};

/// Maximum number of savepoints in one transaction.
const SAVEPOINTS_MAX: usize = 1_000;

/// A moment within a statement, to which its writes can be undone.
#[derive(Debug, Clone, Copy)]
pub struct Mark {
    writes: usize,
    bytes: u64,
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

        for (_, length, _) in &mut self.savepoints {
            *length = self.undo[..*length].iter().filter(|(other, ..)| *other != table).count();
        }
        for (_, key, before) in self.undo.extract_if(.., |(other, ..)| *other == table) {
            self.undo_bytes -= before.map_or(0, |row| super::write::written_bytes(&key, row.as_deref()));
        }
        self.mark();
    }

    /// Sets a savepoint for [`back_to`](Txn::back_to). Replaces any savepoint with the same name.
    pub fn savepoint(&mut self, name: String) -> Result<(), Error> {
        self.savepoints.retain(|(other, ..)| *other != name);
        if self.savepoints.len() == SAVEPOINTS_MAX {
            let (got, max) = (SAVEPOINTS_MAX as u64 + 1, SAVEPOINTS_MAX as u64);
            return Err(Error::TooLarge { what: "the number of savepoints", got, max });
        }
        // Nothing before the first savepoint can be undone any more.
        if self.savepoints.is_empty() {
            self.clear_undo();
        }
        self.savepoints.push((name, self.undo.len(), self.bytes));
        Ok(())
    }

    /// Undoes all writes since a savepoint. Keeps that savepoint and removes all later ones.
    pub fn back_to(&mut self, name: &str) -> Result<(), Error> {
        let at = self.savepoints.iter().position(|(other, ..)| other == name);
        let at = at.ok_or_else(|| Txn::no_savepoint(name))?;
        self.savepoints.truncate(at + 1);
        let (_, length, bytes) = self.savepoints[at];
        self.remember_undone(length);
        self.undo_to(length, bytes);
        self.undone = Some(Undone::ToSavepoint);
        self.unlocked.has_read_catalogue |= zoo::on(Bug::SnapshotStuckBeforeLock);
        Ok(())
    }

    /// Removes the named savepoint and all later savepoints. No writes are undone.
    pub fn release(&mut self, name: &str) -> Result<(), Error> {
        let at = self.savepoints.iter().position(|(other, ..)| other == name);
        self.savepoints.truncate(at.ok_or_else(|| Txn::no_savepoint(name))?);
        Ok(())
    }

    /// Removes all savepoints. No writes are undone.
    pub fn release_all(&mut self) {
        self.savepoints.clear();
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
