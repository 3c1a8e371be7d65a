//! Foreign keys in a transaction: a child row needs its parent, and a deleted or changed parent affects its
//! children.
//!
//! Invariant: when the write-set is applied, the parent of each written row exists. Its key has a shared lock, as in
//! InnoDB. When a parent is deleted, the key range of its children is certified as under `FOR UPDATE`, so no
//! child is missed.
//! Cascades run in slices after the parent's change. Before the next change, the caller must call
//! [`Txn::cascade`] until all cascades are complete.
//! Not here: references between table definitions (`crate::foreign`).

use crate::apply::UNIT_BYTES;
use crate::check::Condition;
use crate::conflicts::LockMode;
use crate::definition::{Check, ForeignKey, Referential, TableDef};
use crate::error::Error;
use crate::foreign::{Path, has_children, no_parent};
use crate::store::Store;
use crate::stored::Version;
use crate::table::{TableId, TableInfo};
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{LockPurpose, Locking, is_unique_value};
use crate::txn::{Scan, Txn, Walk, entry};
use crate::value::Value;
use crate::value::convert::{Mode, assign};
use crate::zoo::Bug;
use crate::{foreign, index, key, row, zoo};
use plait_base::Seqno;
use std::ops::{Bound, ControlFlow};
use std::sync::Arc;

/// Maximum depth of a cascade over tables. InnoDB has the same limit.
const DEPTH_MAX: usize = 15;
/// Number of child rows changed in one batch. After each batch, the changes cascade to the next level.
const BATCH: u32 = 64;
/// A batch also ends when its rows have so many bytes.
const BATCH_BYTES: usize = 1 << 20;

/// A pending cascade from a changed parent row to its child rows, for one foreign key.
#[derive(Debug)]
pub(super) struct Cascade {
    child: Arc<TableInfo>,
    /// Position among the child table's foreign keys.
    key: usize,
    scan: Scan,
    /// The parent's old values, encoded bytewise.
    old: Vec<u8>,
    /// The parent's new values; `None` if it is deleted.
    new: Option<Vec<Value>>,
    /// Tables whose changes led to this cascade.
    chain: Vec<TableId>,
}

impl Txn {
    /// Refuses a row whose parent is missing. `before` is the row's old content. An unchanged reference is not
    /// checked again.
    pub(super) fn parents(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        before: Option<&[u8]>,
        values: &[Value],
    ) -> Result<(), Error> {
        if info.def.foreign.is_empty() || !self.foreign_checks {
            return Ok(());
        }
        let before = before.map(row::kept);
        for key in &info.def.foreign {
            let Some(place) = foreign::values(values, &key.columns) else { continue };
            let had = before.as_ref().and_then(|before| foreign::values(before, &key.columns));
            if had.as_ref() != Some(&place) && !self.has_parent(store, info, key, values)? {
                return Err(no_parent(&info.def, key));
            }
        }
        Ok(())
    }

    fn has_parent(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        key: &ForeignKey,
        values: &[Value],
    ) -> Result<bool, Error> {
        let parent = match key.parent == info.name() {
            true => Arc::clone(info),
            false => match self.table(store, &key.parent) {
                Err(Error::NoTable { .. }) => return Ok(false),
                parent => parent?,
            },
        };
        let Some(columns) = foreign::parent_columns(key, &parent.def) else { return Ok(false) };
        let place = &foreign::place(values, &key.columns, &parent.def, &columns);
        // A row may be its own parent.
        if parent.id == info.id && foreign::place(values, &columns, &parent.def, &columns) == *place {
            return Ok(true);
        }
        let mut scan = match foreign::path(&parent.def, &columns) {
            None => return Ok(false),
            Some(Path::Row) => return self.hold(store, &parent, place),
            Some(Path::Index(at)) if is_unique_value(&parent.def.indexes[at], place) => {
                return self.hold_value(store, &parent, at, place);
            }
            Some(path) => scan(&parent, path, place),
        };
        let mut found = None;
        // The scan reads only one row, so it needs no budget.
        let mut all = u32::MAX;
        self.walk(store, &mut scan, &mut all, &mut |key, _| {
            found = Some(key.to_vec());
            ControlFlow::Break(())
        })?;

        // Galera's rules certify no single read, and the index's range would not show that the parent has left it.
        if let Some(row) = found.as_ref().filter(|_| self.galera) {
            self.certify(&parent, LockedKeys::key((parent.id, None), Guard::Read, row));
        }
        Ok(found.is_some())
    }

    /// Returns whether a row exists now, and locks it. Under snapshot isolation, a row that is newer than a snapshot which
    /// the client has seen is a conflict.
    fn hold(&mut self, store: &Store, info: &Arc<TableInfo>, key: &[u8]) -> Result<bool, Error> {
        if let Some(write) = self.tables.get(&info.id).and_then(|part| part.writes.get(key)) {
            return Ok(write.now.is_some());
        }
        let version = entry(store, info, key).and_then(|entry| entry.at(store.applied()));
        let there = version.is_some_and(Version::is_row);
        self.lock_parent(store, info, None, key, there);

        let seqno = version.map_or(Seqno::ZERO, |it| it.seqno);
        if self.is_snapshot_seen && !self.sees_newest() && seqno > self.at() {
            return Err(self.lost(info, key, seqno));
        }
        self.rest_on(seqno);
        Ok(there)
    }

    /// Like [`hold`](Txn::hold), for a value of a unique secondary index.
    fn hold_value(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        at: usize,
        value: &[u8],
    ) -> Result<bool, Error> {
        if self.has_inserted((info.id, Some(at)), value) {
            return Ok(true);
        }
        let (table, now, def) = (self.unaltered(store, info)?, store.applied(), &info.def.indexes[at]);
        let end = key::past(value);
        let entries = table.indexes[at].entries.keys((Bound::Included(value), Bound::Excluded(&end)));
        let found = entries.map(|entry| index::split(def, entry).1).find_map(|key| {
            let version =
                table.rows.get(key)?.at(now).filter(|_| !self.has_inserted((info.id, None), key))?;
            index::stands(info, def, Some(version), value).then_some((key, version.seqno))
        });

        self.rest_on(found.map_or(table.indexes[at].left.min(now), |(_, seqno)| seqno));
        self.lock_parent(store, info, Some(at), value, found.is_some());
        // Other rules can't name a value, so its whole row must stay as it is.
        if let Some((key, _)) = found.filter(|_| self.galera || !store.follows_law()) {
            self.certify_since(info, LockedKeys::key((info.id, None), Guard::Read, key), now);
        }
        Ok(found.is_some())
    }

    /// Locks a parent's key, or the gap in which it would be.
    fn lock_parent(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        index: Option<usize>,
        key: &[u8],
        exists: bool,
    ) {
        let space = (info.id, index);
        if !exists {
            return self.lock_absent(store, info, index, key, LockMode::Shared);
        }
        if index.is_none() {
            self.queued.lock(info.id, key, LockMode::Shared);
        }

        let purpose = (!zoo::on(Bug::ParentNotCertified)).then_some(LockPurpose::Foreign);
        self.locking_for(purpose, |txn| txn.lock(space, key, LockMode::Parent));
        // Children are often added while their parent changes. Without a wait, one of the two would be refused.
        let keys = LockedKeys::key(space, Guard::Lock(LockMode::Parent), key);
        if !self.held.has(&keys) {
            self.note_searched(space, &keys.keys(), LockMode::Shared);
        }
        if !self.lists_locks {
            self.certify_since(info, keys, store.applied());
        }
    }

    /// Returns whether a change of a row in this table may affect rows of other tables.
    pub fn has_children(&self, store: &Store, info: &TableInfo) -> bool {
        self.foreign_checks && !store.referrers(info.name()).is_empty()
    }

    /// Queues the cascades for a changed row. `after` holds the row's new values, or `None` if the row was
    /// deleted.
    pub(super) fn set_off(
        &mut self,
        store: &Store,
        info: &Arc<TableInfo>,
        before: &[u8],
        after: Option<&[Value]>,
    ) -> Result<(), Error> {
        let before = row::kept(before);
        for id in store.referrers(info.name()) {
            let child = if *id == info.id { Arc::clone(info) } else { self.table_of(store, *id)? };
            let keys = child.def.foreign.iter().enumerate().filter(|(_, key)| key.parent == info.name());
            for (at, key) in keys {
                let Some(columns) = foreign::parent_columns(key, &info.def) else { continue };
                let Some(place) = foreign::values(&before, &columns) else { continue };
                if after.and_then(|after| foreign::values(after, &columns)).as_ref() == Some(&place) {
                    continue;
                }
                let Some(path) = foreign::path(&child.def, &key.columns) else { continue };
                // The scan of the children would not find a deleted row that refers to itself.
                let is_own_child =
                    *id == info.id && foreign::values(&before, &key.columns).as_ref() == Some(&place);
                let restricts = matches!(key.on_delete, Referential::NoAction | Referential::Restrict);
                if after.is_none() && is_own_child && restricts {
                    return Err(has_children(&child.def, key));
                }
                if self.chain.len() == DEPTH_MAX {
                    let message =
                        format!("Foreign key cascade delete/update exceeds max depth of {DEPTH_MAX}.");
                    return Err(Error::Sql { code: 3008, state: "HY000", message });
                }
                let new = after.map(|after| columns.iter().map(|at| after[*at].clone()).collect());
                let mut chain = self.chain.clone();
                chain.push(info.id);
                let scan = scan(&child, path, &foreign::place(&before, &columns, &child.def, &key.columns));
                self.cascades.push(Cascade {
                    child: Arc::clone(&child),
                    key: at,
                    scan,
                    old: place,
                    new,
                    chain,
                });
            }
        }
        Ok(())
    }

    /// Applies the pending cascades; returns false if the budget ran out first.
    pub fn cascade(&mut self, store: &Store, budget: &mut u32) -> Result<bool, Error> {
        while let Some(mut one) = self.cascades.pop() {
            if *budget == 0 {
                self.cascades.push(one);
                return Ok(false);
            }
            // Cascades run depth-first: the cascades caused by this batch of child rows run before the next batch.
            let (at, chain) = (self.cascades.len(), one.chain.clone());
            let before = std::mem::replace(&mut self.chain, chain);
            let ended = self.batch(store, &mut one, budget)?;
            self.chain = before;
            if !ended {
                self.cascades.insert(at, one);
            }
        }
        Ok(true)
    }

    /// Changes the next batch of child rows; returns true if none are left.
    fn batch(&mut self, store: &Store, one: &mut Cascade, budget: &mut u32) -> Result<bool, Error> {
        let child = Arc::clone(&one.child);
        let key = &child.def.foreign[one.key];
        let action = match one.new {
            None => key.on_delete,
            // An update must not cascade in a cycle, back to a table in `chain`.
            Some(_) if one.chain.contains(&child.id) => Referential::Restrict,
            Some(_) => key.on_update,
        };
        let stays = matches!(action, Referential::NoAction | Referential::Restrict);
        let (mut found, mut bytes) = (Vec::new(), 0);
        let most = (*budget).min(BATCH);
        let mut left = most;
        let walk = self.walk(store, &mut one.scan, &mut left, &mut |key, row| {
            found.push((key.to_vec(), row.to_vec()));
            bytes += row.len();
            if stays || bytes >= BATCH_BYTES { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        *budget -= most - left;
        if stays && !found.is_empty() {
            return Err(has_children(&child.def, key));
        }
        let rewrites = !found.is_empty() && (action != Referential::Cascade || one.new.is_some());
        let formulas = if rewrites { dependents(store, &child.def, &key.columns)? } else { Vec::new() };
        for (place, row) in found {
            *budget = budget.saturating_sub(1 + (row.len() as u64 / UNIT_BYTES) as u32);
            let new = match (action, &one.new) {
                (Referential::Cascade, None) => {
                    self.delete(store, &child, place)?;
                    continue;
                }
                (Referential::Cascade, Some(new)) => new.clone(),
                _ => vec![Value::Null; key.columns.len()],
            };
            let mut values = row::kept(&row);
            key.columns.iter().zip(new).for_each(|(at, value)| values[*at] = value);
            for (at, formula) in &formulas {
                let (column, mode) = (&child.def.columns[*at], Mode::default().of_generated());
                values[*at] = assign(column, formula.value(&values)?, mode, 1, &mut |_, _| {})?;
            }
            let taken = |error| match error {
                Error::DuplicateKey { table, index, .. } => Error::Sql {
                    code: 1761,
                    state: "23000",
                    message: format!(
                        "Foreign key constraint for table '{}', record '{}' would lead to a duplicate entry in \
                         table '{table}', key '{index}'",
                        key.parent,
                        key::show(&one.old),
                    ),
                },
                error => error,
            };
            self.replace(store, &child, place, &values).map_err(taken)?;
        }
        Ok(walk == Walk::End)
    }

    /// Returns the definition of a child table, for a cascade from its parent.
    fn table_of(&mut self, store: &Store, id: TableId) -> Result<Arc<TableInfo>, Error> {
        let table = &store.tables[&id];
        let newest = table.head_at(store.applied()).filter(|_| table.exists_at(store.applied()));
        match newest.filter(|head| self.can_reach(store, &head.info)) {
            Some(head) => {
                self.use_definition(store, &head.info);
                Ok(Arc::clone(&head.info))
            }
            None => {
                self.rest_on(store.catalogue_changed());
                Err(Error::SchemaChanged { table: table.info().name().to_owned() })
            }
        }
    }
}

/// A generated column's position, and its expression.
type Formula = (usize, Arc<dyn Condition>);

/// The generated columns that depend on these columns, in the order in which they are computed.
fn dependents(store: &Store, def: &TableDef, columns: &[usize]) -> Result<Vec<Formula>, Error> {
    let mut found: Vec<Formula> = Vec::new();
    for (at, column) in def.columns.iter().enumerate() {
        let Some(generated) = &column.generated else { continue };
        let formula = (store.compile)(def, &Check::formula(at, &generated.text))?;
        if columns.iter().chain(found.iter().map(|(at, _)| at)).any(|changed| formula.reads(*changed)) {
            found.push((at, formula));
        }
    }
    Ok(found)
}

/// A certified scan of the rows whose encoded key values equal `place`.
fn scan(info: &Arc<TableInfo>, path: Path, place: &[u8]) -> Scan {
    let (info, from, to) = (Arc::clone(info), place.to_vec(), Some(key::past(place)));
    let scan = match path {
        Path::Row | Path::Primary => Scan::new(info, from, to, true),
        Path::Index(at) => Scan::through(info, at, from, to, true),
    };
    Scan { foreign: true, locking: Locking::ForShare, ..scan }
}
