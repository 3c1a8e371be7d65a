//! The locks that a transaction's reads and writes need on their node, as InnoDB would take them.
//!
//! A transaction only lists its requests, in the order in which it met the rows. The session takes them after each
//! time slice, before anything else runs, and undoes the statement if one of them must wait.
//! Invariant: each lock is certified too (`certified`), unless its request has no [`LockPurpose`].
//! A key of the primary index stands for its row. In a secondary index, the key of a lock is the index entry; in a unique
//! index it is only the unique value, so two rows with that value want the same lock.
//! Not here: who holds what, and who waits (the SQL crate).

use crate::conflicts::LockMode;
use crate::definition::IndexDef;
use crate::key::Key;
use crate::op::Add;
use crate::store::Store;
use crate::table::{TableId, TableInfo};
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::{Isolation, Txn};
use crate::zoo::{self, Bug};
use crate::{index, key};
use plait_base::rare;
use std::cmp::Reverse;
use std::ops::Bound;

/// Maximum number of deleted keys that the search for the end of a gap passes over.
const DELETED_MAX: usize = 64;

/// The purpose of a read. It decides which rows the read sees, what it locks, and what is certified.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Locking {
    /// A plain read. It sees the snapshot.
    #[default]
    None,
    /// The search of `SKIP LOCKED`. It sees the rows that a write would see, and locks nothing.
    Skipping,
    /// A read of a statement that writes, in a table that it does not change.
    Source,
    /// The search of an UPDATE. At `READ COMMITTED` it waits only for rows that match.
    Update,
    Delete,
    /// `FOR SHARE` and `FOR UPDATE`.
    ForShare,
    ForUpdate,
}

impl Locking {
    /// `FOR UPDATE` if `lock` is true, and otherwise a plain read.
    pub fn for_update(lock: bool) -> Locking {
        if lock { Locking::ForUpdate } else { Locking::None }
    }

    /// The mode in which the rows are locked; `None` if they are not.
    pub fn mode(self) -> Option<LockMode> {
        match self {
            Locking::None | Locking::Skipping => None,
            Locking::Source | Locking::ForShare => Some(LockMode::Shared),
            Locking::Update | Locking::Delete => Some(LockMode::Update),
            Locking::ForUpdate => Some(LockMode::Exclusive),
        }
    }

    pub(super) fn is_clause(self) -> bool {
        matches!(self, Locking::ForShare | Locking::ForUpdate)
    }

    pub(super) fn purpose(self) -> Option<LockPurpose> {
        match self {
            Locking::None | Locking::Skipping => None,
            Locking::Source => Some(LockPurpose::Source),
            Locking::Update | Locking::Delete => Some(LockPurpose::Write),
            Locking::ForShare => Some(LockPurpose::ForShare),
            Locking::ForUpdate => Some(LockPurpose::ForUpdate),
        }
    }
}

/// The reason for a lock that holds in the whole cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LockPurpose {
    ForUpdate,
    /// `FOR SHARE`, or any read at `SERIALIZABLE`.
    ForShare,
    /// A statement has read these keys to write others.
    Source,
    /// A statement has looked at these keys to write them.
    Write,
    /// The same, in a search without a key.
    Scan,
    /// A foreign key has looked for a parent or for children.
    Foreign,
}

/// A table, and the position of a secondary index; `None` means the primary index.
pub type KeySpace = (TableId, Option<usize>);

/// The keys with `from <= key < to`. If `to` is `None`, they have no end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyRange {
    pub from: Vec<u8>,
    pub to: Option<Vec<u8>>,
}

impl KeyRange {
    /// The range from one key to another, both included.
    pub fn between(first: &[u8], last: &[u8]) -> KeyRange {
        KeyRange { from: first.to_vec(), to: Some(key::after(last)) }
    }

    pub fn is_empty(&self) -> bool {
        self.to.as_ref().is_some_and(|to| *to <= self.from)
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        *self.from <= *key && self.to.as_deref().is_none_or(|to| key < to)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockRequest {
    pub space: KeySpace,
    pub wanted: Wanted,
    /// `None` if the lock holds only on this node.
    pub purpose: Option<LockPurpose>,
}

/// A request without `keep` waits like any other, but leaves no lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    /// The lock of a table has the empty key of its primary index.
    Key { key: Key, mode: LockMode, keep: bool },
    /// Keys that a search has passed. It waits for the inserts of others among them, and keeps out later ones. `rows`
    /// reaches from the first to the last row that it found there.
    Searched { keys: KeyRange, rows: Option<KeyRange>, mode: LockMode, backwards: bool, keep: bool },
    /// The rest of a gap, `below` or above the keys of a search. It ends at the nearest insert that is not committed, and
    /// never waits.
    Gap { keys: KeyRange, below: bool },
}

/// How far writes were undone. Their inserts need no locks any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Undone {
    InStatement,
    /// Holds the [number](Txn::last_savepoint) of the savepoint. A lower one undoes more.
    ToSavepoint(Reverse<u64>),
}

/// The key under which an entry of a secondary index is locked.
pub(crate) fn lock_key<'e>(def: &IndexDef, entry: &'e [u8]) -> &'e [u8] {
    let place = index::split(def, entry).0;
    if is_unique_value(def, place) { place } else { entry }
}

/// Returns whether only one row can have these encoded values in the index.
pub(crate) fn is_unique_value(def: &IndexDef, place: &[u8]) -> bool {
    def.unique && key::length(place, def.parts.len()) == Some(place.len()) && !key::has_null(place)
}

impl Txn {
    /// Takes the requests since the last call. There are none unless [`lists_locks`](Txn::lists_locks) is set.
    pub fn take_requests(&mut self) -> std::vec::Drain<'_, LockRequest> {
        self.requests.drain(..)
    }

    /// Returns whether one of those requests is for a table.
    pub fn asks_for_table(&self) -> bool {
        self.requests.iter().any(|it| matches!(it.wanted, Wanted::Key { mode, .. } if mode.is_of_table()))
    }

    /// Number of rows that scans of primary keys have locked as runs. A row counts once for each scan.
    pub fn rows_in_runs(&self) -> u64 {
        self.rows_in_runs[0]
    }

    /// The names of the tables in which the transaction has written or locked something.
    pub fn table_names(&self) -> impl Iterator<Item = &str> {
        self.tables.values().map(|part| part.info.name())
    }

    pub fn take_undone(&mut self) -> Option<Undone> {
        self.undone.take()
    }

    /// Returns whether one of the transaction's written rows has this key.
    pub fn has_inserted(&self, (table, index): KeySpace, key: &[u8]) -> bool {
        let Some(part) = self.tables.get(&table) else { return false };
        let Some(index) = index else { return part.writes.contains_key(key) };
        let rest = (Bound::Included(key), Bound::Unbounded);
        let next = part.places.get(index).and_then(|entries| entries.range::<[u8], _>(rest).next());
        next.is_some_and(|entry| entry.starts_with(key))
    }

    /// Returns whether the lock of an insert must stay: its key is written, or a later write has removed it again.
    pub fn keeps_insert(&self, space: KeySpace, key: &[u8]) -> bool {
        self.has_inserted(space, key)
            || self.held.has(&LockedKeys::key(space, Guard::Lock(LockMode::Insert), key))
    }

    /// Requests the lock of one key.
    pub fn lock(&mut self, space: KeySpace, key: &[u8], mode: LockMode) {
        self.want(space, Wanted::Key { key: key.into(), mode, keep: true });
    }

    /// Requests the locks of an addition. Its new index entries are not known yet, so the empty key of an index stands for them.
    pub fn lock_addition(&mut self, store: &Store, add: &Add) {
        self.lock((add.table, None), &add.key, LockMode::Adding);

        let is_changed =
            |column| add.by.iter().any(|it| it.0 == column) || add.stamps.iter().any(|it| it.0 == column);
        for (at, def) in store.tables[&add.table].info().def.indexes.iter().enumerate() {
            if def.parts.iter().any(|part| is_changed(part.column)) {
                self.lock((add.table, Some(at)), &[], LockMode::Adding);
            }
        }
    }

    pub(super) fn want(&mut self, space: KeySpace, wanted: Wanted) {
        if !self.lists_locks {
            return;
        }
        if let Wanted::Key { mode, .. } | Wanted::Searched { mode, .. } = wanted {
            self.intend(space.0, mode.intention());
        }

        self.access_for_lock(space, &wanted);

        let request = LockRequest { space, wanted, purpose: self.purpose };
        if self.requests.last() != Some(&request) {
            self.requests.push(request);
        }
    }

    /// Requests an intention lock, unless the statement has one that is as strong.
    pub(super) fn intend(&mut self, table: TableId, mode: LockMode) {
        match self.used.iter_mut().find(|(used, _)| *used == table) {
            _ if !self.lists_locks => return,
            Some((_, intention)) if *intention >= Some(mode) => return,
            Some((_, intention)) => *intention = Some(mode),
            None => self.used.push((table, Some(mode))),
        }
        if !zoo::on(Bug::IntentionNotTaken) {
            self.request_table(table, mode);
        }
    }

    pub(crate) fn request_table(&mut self, table: TableId, mode: LockMode) {
        let wanted = Wanted::Key { key: Key::from(&[][..]), mode, keep: true };
        self.requests.push(LockRequest { space: (table, None), wanted, purpose: Some(LockPurpose::Write) });
    }

    /// Runs `work`, and gives its requests this purpose.
    pub(super) fn locking_for<T>(
        &mut self,
        purpose: Option<LockPurpose>,
        work: impl FnOnce(&mut Txn) -> T,
    ) -> T {
        let outer = std::mem::replace(&mut self.purpose, purpose);
        let result = work(self);
        self.purpose = outer;
        result
    }

    /// Returns whether searches keep others from inserting where they have looked.
    pub(super) fn locks_gaps(&self) -> bool {
        self.isolation != Isolation::ReadCommitted && !zoo::on(Bug::GapNotLocked)
    }

    /// Requests the locks for the index entries of a row that changes from `before` to `now`. `base` is the committed row,
    /// unless that is `before`.
    pub(super) fn lock_entries(
        &mut self,
        info: &TableInfo,
        key: &[u8],
        [base, before, now]: [Option<&[u8]>; 3],
    ) {
        if !self.lists_locks {
            return;
        }
        for (at, def, [old, new]) in index::moves(info, key, before, now) {
            let space = (info.id, Some(at));
            let committed = base.map(|row| index::entry(index::place_of(info, def, row).0, key));
            // The write-set's row stands for the lock on the entry that it removes.
            if let Some(old) = old {
                self.locking_for(None, |txn| txn.lock(space, lock_key(def, &old), LockMode::Exclusive));
            }
            if let Some(new) = new.filter(|new| Some(new) != committed.as_ref()) {
                self.lock(space, lock_key(def, &new), LockMode::Insert);
            }
        }
    }

    /// Requests the gap between `edge` and the entry before it.
    pub(super) fn lock_gap_below(
        &mut self,
        store: &Store,
        info: &TableInfo,
        index: Option<usize>,
        edge: &[u8],
    ) {
        if self.lists_locks && !edge.is_empty() {
            let before = self.neighbour(store, info, index, edge, true);
            let from = before.map_or_else(Vec::new, |entry| key::after(&entry));
            self.want(
                (info.id, index),
                Wanted::Gap { keys: KeyRange { from, to: Some(edge.to_vec()) }, below: true },
            );
        }
    }

    /// Requests the gap from `edge` to the next entry.
    pub(super) fn lock_gap_above(
        &mut self,
        store: &Store,
        info: &TableInfo,
        index: Option<usize>,
        edge: &[u8],
    ) {
        if self.lists_locks {
            let next = self.neighbour(store, info, index, edge, false);
            let to = next
                .map(|entry| index.map_or(&entry[..], |at| lock_key(&info.def.indexes[at], &entry)).to_vec());
            self.want(
                (info.id, index),
                Wanted::Gap { keys: KeyRange { from: edge.to_vec(), to }, below: false },
            );
        }
    }

    /// The last entry `below` an edge, or else the first one from it on, among the newest rows and the transaction's own.
    pub(super) fn neighbour(
        &self,
        store: &Store,
        info: &TableInfo,
        index: Option<usize>,
        edge: &[u8],
        below: bool,
    ) -> Option<Vec<u8>> {
        fn nearest<'k>(
            mut keys: impl DoubleEndedIterator<Item = (&'k [u8], bool)>,
            below: bool,
        ) -> Option<&'k [u8]> {
            let outwards = std::iter::from_fn(|| if below { keys.next_back() } else { keys.next() });
            outwards
                .enumerate()
                .find(|(n, (_, exists))| *exists || *n == rare::size("deleted keys", DELETED_MAX))
                .map(|(_, (key, _))| key)
        }
        let side = match below {
            true => (Bound::Unbounded, Bound::Excluded(edge)),
            false => (Bound::Included(edge), Bound::Unbounded),
        };
        let (table, part) = (store.tables.get(&info.id)?, self.tables.get(&info.id));
        let (theirs, own) = match index {
            None => (
                nearest(table.rows.between(side).map(|(key, row)| (key, row.newest.is_row())), below),
                part.and_then(|part| {
                    nearest(part.writes.range::<[u8], _>(side).map(|it| (&**it.0, true)), below)
                }),
            ),
            Some(at) => {
                let def = &info.def.indexes[at];
                let exists = |entry: &[u8]| {
                    let (place, key) = index::split(def, entry);
                    index::stands(info, def, table.rows.get(key).map(|row| row.newest), place)
                };
                let entries = table.indexes[at].entries.keys(side);
                (
                    nearest(entries.map(|entry| (entry, exists(entry))), below),
                    part.and_then(|part| {
                        nearest(part.places[at].range::<[u8], _>(side).map(|it| (&**it, true)), below)
                    }),
                )
            }
        };
        let both = theirs.into_iter().chain(own);
        if below { both.max() } else { both.min() }.map(<[u8]>::to_vec)
    }
}
