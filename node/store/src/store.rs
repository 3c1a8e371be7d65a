//! The replicated state: tables, versions of rows, high-water marks of ids, and the hash by which nodes
//! compare their states.
//!
//! The versions are numbered by positions in the log. A reader chooses a position and sees the state after
//! that prefix of the log, even while later operations are applied.
//! Invariant: the state after `n` depends only on the operations `1..=n`. Two stores that applied the same
//! operations have equal hash chains, even if one was exported and imported meanwhile.
//! Not here: applying (`apply`), reading in a transaction (`txn`), checkpoints (`export`), garbage collection
//! (`collect`).

use crate::Settings;
use crate::alter::AlterRules;
use crate::apply::Work;
use crate::check::Compile;
use crate::fulltext::large;
use crate::key::Key;
use crate::lock_marks::RangeMap;
use crate::stored::{Body, Version};
use crate::table::{Table, TableId, TableInfo};
use crate::value::Value;
use plait_base::codec::Writer;
use plait_base::map::Map;
use plait_base::{Digest, Room, Seqno, SetHash};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Bound;
use std::sync::Arc;

/// First byte of an exported table definition. It is below `ROWS`, so that definitions come before rows.
pub(crate) const TABLES: u8 = Room::Store.tag(1);
/// First byte of an exported row.
pub(crate) const ROWS: u8 = Room::Store.tag(2);

/// Overhead counted for each tombstone in addition to its key, in bytes.
pub(crate) const TOMBSTONE_BYTES: u64 = 16;

/// What a node said in its newest [`Op::Purge`](crate::Op::Purge). A node that has just started may not know it.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Report {
    /// The position of that operation.
    pub seqno: Seqno,
    pub oldest: Seqno,
}

pub struct Store {
    pub(crate) settings: Settings,
    /// Compiles the CHECK conditions of tables.
    pub(crate) compile: Compile,
    pub(crate) alter_rules: AlterRules,
    /// True if no other node applies the operations, so that no rules need to be agreed on.
    pub(crate) is_unshared: bool,
    /// The version of the rules that the nodes have agreed on, after the newest operation.
    pub(crate) rules: u16,
    /// The work that is left for large texts in FULLTEXT keys: for the row that was written last, and for the first one
    /// of `superseded`.
    pub(crate) entering: Vec<(TableId, Key, large::Entering)>,
    pub(crate) sweep: Option<large::Sweep>,
    /// All tables that a snapshot or checkpoint may need, including dropped ones.
    pub(crate) tables: BTreeMap<TableId, Table>,
    /// Maps a name to all tables with that current or former name, oldest first.
    pub(crate) names: Map<String, Vec<TableId>>,
    pub(crate) next_table: u32,
    /// Maps a parent table's name to its child tables, based on the foreign keys in the newest definitions.
    pub(crate) referrers: BTreeMap<String, Vec<TableId>>,
    /// Seqno of the last change of the catalogue. A read that finds no table depends on this seqno.
    pub(crate) catalogue_changed: Seqno,
    /// Seqno of the last change of `referrers`, or a later one. It is not replicated.
    pub(crate) referrers_changed: Seqno,
    /// Newest seqno that is published (visible to readers).
    pub(crate) applied: Seqno,
    /// Newest applied seqno, including unpublished operations. It is ahead of the field `applied` while a log
    /// entry is being applied.
    pub(crate) newest: Seqno,
    pub(crate) chain: Digest,
    pub(crate) state: SetHash,
    /// Oldest snapshot that can still be certified; tombstones before it may be gone.
    pub(crate) horizon: Seqno,
    /// The retained tombstones, oldest first. Dropping a table removes its tombstones.
    pub(crate) tombstones: BTreeSet<(Seqno, TableId, Key)>,
    /// Size of the remembered tombstones of existing tables, in bytes.
    pub(crate) tombstone_bytes: u64,
    /// The index of the tombstones that are marks of locks.
    pub(crate) lock_marks: RangeMap,
    /// The unfinished operation, if the budget ran out while it was being applied.
    pub(crate) work: Option<Work>,
    /// Rows whose older versions may be collected, each with the seqno of its new version.
    pub(crate) superseded: VecDeque<(Seqno, TableId, Key)>,
    /// Purged tombstones that are still among the rows, each with the seqno of the purge.
    pub(crate) purged: VecDeque<(Seqno, TableId, Key)>,
    /// The keys of all [`Table::removed`], in the order of their purges.
    pub(crate) removed: VecDeque<(Seqno, TableId, Key)>,
    pub(crate) reports: [Report; 3],
    pub(crate) memory: crate::memory::Memory,
    /// Dropped tables, each with the seqno of the drop; kept for the next incremental checkpoint.
    pub(crate) dropped: VecDeque<(Seqno, TableId)>,
    /// An incremental export may miss removals if its `since` is below this seqno.
    pub(crate) forgotten: Seqno,
    /// Seqno of the row version that the last applied operation incremented. `None` if that operation was not an
    /// `Add`.
    pub(crate) added_over: Option<Seqno>,
    /// The slot that wrote each seqno, for the planted bug `SameOriginSkipped`.
    #[cfg(feature = "zoo")]
    pub(crate) origins: BTreeMap<Seqno, plait_base::Slot>,
}

impl Store {
    /// Creates an empty store. `map_key` is the cluster's key for hash maps; `compile` compiles CHECK conditions.
    pub fn new(settings: Settings, map_key: u64, compile: Compile) -> Store {
        let mut w = Writer::new();
        settings.encode(&mut w);
        Store {
            chain: Digest::of(&[b"plait chain 1", &w.0]),
            settings,
            compile,
            alter_rules: AlterRules::default(),
            is_unshared: false,
            rules: crate::Versions::FIRST.rules,
            entering: Vec::new(),
            sweep: None,
            tables: BTreeMap::new(),
            names: Map::keyed(map_key),
            next_table: 1,
            referrers: BTreeMap::new(),
            catalogue_changed: Seqno::ZERO,
            referrers_changed: Seqno::ZERO,
            applied: Seqno::ZERO,
            newest: Seqno::ZERO,
            state: SetHash::default(),
            horizon: Seqno::ZERO,
            tombstones: BTreeSet::new(),
            tombstone_bytes: 0,
            lock_marks: RangeMap::default(),
            work: None,
            superseded: VecDeque::new(),
            purged: VecDeque::new(),
            removed: VecDeque::new(),
            reports: Default::default(),
            memory: Default::default(),
            dropped: VecDeque::new(),
            forgotten: Seqno::ZERO,
            added_over: None,
            #[cfg(feature = "zoo")]
            origins: BTreeMap::new(),
        }
    }

    /// The replicated settings of the state. They may differ from this node's configuration file.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Newest published seqno. A new snapshot reads the state at this seqno.
    pub fn applied(&self) -> Seqno {
        self.applied
    }

    /// Newest applied seqno, published or not.
    pub fn applied_unpublished(&self) -> Seqno {
        self.newest
    }

    /// The hash chain: C(n) = H(C(n-1), n, operation, verdict, state after n), where n is the newest applied operation.
    pub fn chain(&self) -> Digest {
        self.chain
    }

    /// Digest of all rows in their exported form, as of the newest applied operation.
    pub fn state_digest(&self) -> Digest {
        self.state.digest()
    }

    /// Size of the state in a checkpoint, in bytes.
    pub fn state_bytes(&self) -> u64 {
        self.state.bytes()
    }

    /// Oldest snapshot that can still be certified; tombstones before it may be gone.
    pub fn horizon(&self) -> Seqno {
        self.horizon
    }

    /// Number of old versions, tombstones and tables that wait for [`collect`](Store::collect).
    pub fn garbage(&self) -> usize {
        self.superseded.len() + self.purged.len() + self.removed.len() + self.dropped.len()
    }

    /// The memory of the dropped tables that are kept until both checkpoints are newer than their drop.
    pub fn dropped_bytes(&self) -> u64 {
        let kept = self.dropped.iter().filter(|(seqno, _)| *seqno > self.forgotten);
        kept.map(|(_, id)| self.tables[id].allocated_bytes()).sum()
    }

    /// Number of the tombstones that certification still uses.
    pub fn tombstones(&self) -> usize {
        self.tombstones.len()
    }

    pub fn reports(&self) -> [Report; 3] {
        self.reports
    }

    /// Makes everything that was applied visible to readers.
    pub fn publish(&mut self) {
        assert!(self.work.is_none(), "an entry is published whole, after its last operation is done");
        self.applied = self.newest;
    }

    /// Looks up a table by name, as of seqno `at`.
    pub fn table(&self, name: &str, at: Seqno) -> Option<&Arc<TableInfo>> {
        let ids = self.names.get(name)?;
        ids.iter().rev().map(|id| &self.tables[id]).filter(|table| table.exists_at(at)).find_map(|table| {
            let info = &table.head_at(at)?.info;
            (info.name() == name).then_some(info)
        })
    }

    /// All tables as of seqno `at`, sorted by name.
    pub fn tables(&self, at: Seqno) -> Vec<Arc<TableInfo>> {
        let mut tables: Vec<_> = (self.tables.values().filter(|table| table.exists_at(at)))
            .filter_map(|table| table.head_at(at).map(|head| Arc::clone(&head.info)))
            .collect();
        tables.sort_by(|a, b| a.name().cmp(b.name()));
        tables
    }

    /// Number of rows of a table after the newest applied operation; 0 if the table is gone.
    pub fn rows_about(&self, id: TableId) -> u64 {
        self.tables.get(&id).map_or(0, |table| table.live)
    }

    /// Size of a table's rows in a checkpoint after the newest applied operation, in bytes; 0 if the table is gone.
    pub fn bytes_about(&self, id: TableId) -> u64 {
        let head = |table: &Table| (table_key(id).len() + crate::catalogue::value(table.head()).len()) as u64;
        self.tables.get(&id).map_or(0, |table| table.hash.bytes().saturating_sub(head(table)))
    }

    /// Estimates the number of keys between two bounds, at most `max`. `index` is the position of a secondary key;
    /// `None` means the primary key. Old versions may be counted too.
    pub fn keys_about(
        &self,
        id: TableId,
        index: Option<usize>,
        from: &[u8],
        to: Option<&[u8]>,
        max: usize,
    ) -> usize {
        let Some(table) = self.table_with_index(id, index) else { return 0 };
        let span = (Bound::Included(from), to.map_or(Bound::Unbounded, Bound::Excluded));
        table.keys(index).count(span, max)
    }

    /// The seqno of the row's version at `at`; `None` if the row has none, or that version is collected.
    pub fn written_at(&self, id: TableId, key: &[u8], at: Seqno) -> Option<Seqno> {
        Some(self.tables.get(&id)?.rows.get(key)?.at(at)?.seqno)
    }

    /// Returns a table's name. Also works for a dropped table that is still in memory.
    pub fn name_of(&self, id: TableId) -> Option<&str> {
        self.tables.get(&id).map(|table| table.info().name())
    }

    /// Estimates a table's next auto-increment id; `None` if the table has no such column. The estimate is
    /// greater than all ids seen by this node. If the column's range allows, it is also greater than the lowest
    /// of the three nodes' high-water marks.
    pub fn next_id_about(&self, id: TableId) -> Option<i64> {
        let table = self.tables.get(&id)?;
        let column = &table.info().def.columns[table.info().def.auto_increment?];
        let seen = table.known_max().saturating_add(1);
        let all = table.marks().0.into_iter().min().unwrap_or(0).saturating_add(1).max(seen);
        // Reserved blocks may push this estimate above the column's maximum value.
        let fits = crate::row::fits(column, &Value::Int(all)).is_ok();
        Some(if fits { all } else { seen })
    }

    /// Returns whether a node has used or reserved `id` or a higher id of the table.
    pub fn has_passed_id(&self, table: TableId, id: i64) -> bool {
        self.tables.get(&table).is_some_and(|table| table.marks().0.into_iter().any(|mark| mark >= id))
    }

    /// Seqno of the last change of the catalogue. A read that finds no table depends on this seqno.
    pub fn catalogue_changed(&self) -> Seqno {
        self.catalogue_changed
    }

    pub(crate) fn add_table(&mut self, table: Table) {
        let id = table.info().id;
        let names = table.names.clone();
        self.tables.insert(id, table);
        names.into_iter().for_each(|name| self.name(id, name));
    }

    /// Makes a table available under a name.
    pub(crate) fn name(&mut self, id: TableId, name: String) {
        match self.names.get_mut(&name) {
            Some(ids) if ids.contains(&id) => {}
            Some(ids) => ids.push(id),
            None => drop(self.names.insert(name, vec![id])),
        }
    }

    /// Removes all names of a table that is dropped from memory.
    pub(crate) fn forget_names(&mut self, table: &Table) {
        for name in &table.names {
            let ids = self.names.get_mut(name).expect("a table is found by its names");
            ids.retain(|other| *other != table.info().id);
            if ids.is_empty() {
                self.names.remove(name);
            }
        }
    }

    /// Adds an exported row to both the state hash and the table hash.
    pub(crate) fn hash_in(state: &mut SetHash, table: &mut SetHash, key: &[u8], value: &[u8]) {
        let mut one = SetHash::default();
        one.add(key, value);
        state.join(&one);
        table.join(&one);
    }

    pub(crate) fn hash_out(state: &mut SetHash, table: &mut SetHash, key: &[u8], value: &[u8]) {
        let mut one = SetHash::default();
        one.add(key, value);
        state.part(&one);
        table.part(&one);
    }
}

/// Key of a row in an export.
pub(crate) fn row_key(table: TableId, key: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(5 + key.len());
    out.push(ROWS);
    out.extend_from_slice(&table.0.to_be_bytes());
    out.extend_from_slice(key);
    out
}

/// Appends a row version as an export has it. That does not tell whether a tombstone was purged later.
pub(crate) fn push_version(w: &mut Writer, version: Version<'_>) {
    w.u8(version.is_row().into()).varint(version.seqno.0).raw(version.raw().unwrap_or_default());
}

/// Encodes a row version for an export; `None` for a purged tombstone.
pub(crate) fn row_value(version: Version<'_>) -> Option<Vec<u8>> {
    if matches!(version.body, Body::Tombstone { purged } if purged > Seqno::ZERO) {
        return None;
    }
    let mut w = Writer::with_capacity(10 + version.raw().map_or(0, <[u8]>::len));
    push_version(&mut w, version);
    Some(w.0)
}

/// Export key for a table's definition and id high-water marks.
pub(crate) fn table_key(table: TableId) -> [u8; 5] {
    let id = table.0.to_be_bytes();
    [TABLES, id[0], id[1], id[2], id[3]]
}
