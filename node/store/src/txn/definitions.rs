//! The definitions of the tables and views that a transaction has used.
//!
//! InnoDB's metadata lock would make a change of such a definition wait. Here the change goes first, and the transaction
//! gets a conflict: when it would see the new state, or at its commit.
//! The same holds for another session's `LOCK TABLES … WRITE`.
//! Invariant: a transaction that goes through the log names all these definitions in its write-set.

use crate::certify::locks::table_conflict;
use crate::conflicts::LockMode;
use crate::error::Error;
use crate::names;
use crate::op::{HeldLock, ReadRange, WriteSet};
use crate::store::Store;
use crate::table::{TableId, TableInfo};
use crate::txn::{Isolation, Txn};
use crate::zoo::{self, Bug};
use plait_base::Seqno;
use std::sync::Arc;

#[derive(Debug, Default)]
pub(super) struct Definitions {
    /// In the order of their first use, each with its position. Those from `statement` on belong to the current statement.
    used: Vec<(Arc<TableInfo>, Seqno)>,
    statement: usize,
    /// None of them had changed at this position.
    checked_at: Seqno,
}

impl Definitions {
    pub fn iter(&self) -> impl Iterator<Item = &Arc<TableInfo>> {
        self.used.iter().map(|(info, _)| info)
    }

    /// Adds them to a write-set. With `locks`, each table gets an intention lock from its first use on.
    pub fn add_to(&self, set: &mut WriteSet, locks: bool) {
        for (info, at) in &self.used {
            let table = set.table_number(info.id, info.schema_version);
            let has_it = |lock: &HeldLock| {
                lock.keys.table == table && lock.mode.is_of_table() && lock.keys.read_at <= *at
            };

            if locks && !set.locks.iter().any(has_it) {
                let keys = ReadRange { table, index: None, from: Default::default(), to: None, read_at: *at };
                set.locks.push(HeldLock { mode: LockMode::IntentionShared, keys });
            }
        }
    }

    /// Fails if another session has locked one of those that `count` for writing, since its first use.
    fn check_table_locks(&self, store: &Store, counts: impl Fn(&TableInfo) -> bool) -> Result<(), Error> {
        for (info, at) in
            self.used.iter().filter(|(info, at)| store.lock_marks.newest() > *at && counts(info))
        {
            let winner = store.newest_mark((info.id, None), [LockMode::TableWrite], &[]);
            if winner > *at {
                return Err(table_conflict(info, *at, winner));
            }
        }
        Ok(())
    }

    pub fn begin_statement(&mut self) {
        self.statement = self.used.len();
    }

    pub fn forget_statement(&mut self) {
        self.used.truncate(self.statement);
    }

    fn add(&mut self, info: &Arc<TableInfo>, at: Seqno) {
        if !names::is_hidden(info.name()) && self.used.iter().rev().all(|(used, _)| used.id != info.id) {
            self.used.push((Arc::clone(info), at));
        }
    }

    /// Fails if one of those that `count` is not the newest published definition.
    pub fn check(&mut self, store: &Store, counts: impl Fn(&TableInfo) -> bool) -> Result<(), Error> {
        if store.catalogue_changed() <= self.checked_at {
            return Ok(());
        }

        let mut outdated =
            self.used.iter().map(|(info, _)| info).filter(|info| !is_newest(store, info)).peekable();
        if outdated.peek().is_none() {
            self.checked_at = store.applied();
        }
        outdated.find(|info| counts(info)).map_or(Ok(()), |info| Err(schema_changed(info.name())))
    }
}

fn is_newest(store: &Store, info: &TableInfo) -> bool {
    let table = store.tables.get(&info.id).filter(|table| table.dropped.is_none());
    let head = table.and_then(|table| table.head_at(store.applied()));
    head.is_some_and(|head| head.info.schema_version == info.schema_version)
}

fn schema_changed(table: &str) -> Error {
    Error::SchemaChanged { table: table.to_owned() }
}

impl Txn {
    /// Returns a table's newest definition. The commit will fail if the definition changes.
    pub fn table(&mut self, store: &Store, name: &str) -> Result<Arc<TableInfo>, Error> {
        let found = self.look_up(store, name);
        match &found {
            Ok(info) => self.use_definition(store, info),
            Err(_) => self.rest_on(store.catalogue_changed()),
        }
        found
    }

    fn look_up(&mut self, store: &Store, name: &str) -> Result<Arc<TableInfo>, Error> {
        // Above READ COMMITTED, the snapshot still shows the other tables as they were before the change.
        let sees_change = self.isolation == Isolation::ReadCommitted;
        self.definitions.check(store, |info| sees_change || info.name() == name)?;
        if self.sees_newest() && !self.galera {
            self.definitions.check_table_locks(store, |info| sees_change || info.name() == name)?;
        }

        let Some(info) = store.table(name, store.applied()) else {
            self.unlocked.has_read_catalogue = true;
            // The table may be in the snapshot, or about to be published. Then a retry gives the right answer.
            let is_changing =
                [self.at(), store.applied_unpublished()].iter().any(|at| store.table(name, *at).is_some());
            return Err(if is_changing {
                schema_changed(name)
            } else {
                Error::NoTable { table: name.to_owned() }
            });
        };

        let is_as_written =
            self.tables.get(&info.id).is_none_or(|part| part.info.schema_version == info.schema_version);
        if is_as_written && is_newest(store, info) && self.can_reach(store, info) {
            Ok(Arc::clone(info))
        } else {
            Err(schema_changed(name))
        }
    }

    /// Returns whether writes can see a table in its newest definition. The snapshot moves forward if that is necessary.
    pub(super) fn can_reach(&mut self, store: &Store, info: &TableInfo) -> bool {
        is_defined_at(store, info, self.seen_by_writes()) || self.extend(store)
    }

    /// Refuses a plain read of a table whose definition is newer than the snapshot. Its new indexes lack the old rows.
    pub(super) fn check_defined_in_snapshot(&self, store: &Store, info: &TableInfo) -> Result<(), Error> {
        if is_defined_at(store, info, self.at()) { Ok(()) } else { Err(schema_changed(info.name())) }
    }

    /// Notes that the statement's answer can show this definition.
    pub(super) fn use_definition(&mut self, store: &Store, info: &Arc<TableInfo>) {
        self.definitions.add(info, store.applied());
        if zoo::on(Bug::DefinitionNotAwaited) {
            return self.rest_on(info.created);
        }
        self.rest_on(store.tables[&info.id].defined_at(info.schema_version));
    }

    /// Replaces `#id` in an error with the table's name. The apply step does not know the names of dropped tables.
    pub fn named(&self, error: Error) -> Error {
        let Error::SchemaChanged { table } = &error else { return error };
        let id = table.strip_prefix('#').and_then(|id| id.parse().ok()).map(TableId);

        let mut known = self.tables.values().map(|part| &part.info).chain(self.definitions.iter());
        known.find(|info| Some(info.id) == id).map_or(error, |info| schema_changed(info.name()))
    }
}

fn is_defined_at(store: &Store, info: &TableInfo, at: Seqno) -> bool {
    if store.catalogue_changed() <= at || names::is_hidden(info.name()) {
        return true;
    }
    let table = store.tables.get(&info.id).filter(|table| table.exists_at(at));
    table
        .and_then(|table| table.head_at(at))
        .is_some_and(|head| head.info.schema_version == info.schema_version)
}
