//! Reads the tables, the cache and the files past the proxies, and finds what has changed between two readings.
//!
//! Readings share what has not changed. Between two surveys, a table that no run has written costs nothing.

mod files;
pub(crate) mod keys;
pub(crate) mod keyspace;
pub(crate) mod reset;
pub(crate) mod sql;
mod tables;

use crate::accepted::Accepted;
use crate::check::{Area, Row, RowChange, Store};
use files::Files;
use keys::Cache;
use keyspace::{EXPIRES, FIELD, KEY, Keyspace};
use plait_control::aim::{Change, Naming, Request, Service, orders_in};
use plait_control::context::Context;
use plait_control::fail::Res;
use sql::Sql;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::rc::Rc;
use std::time::{Duration, Instant};
use tables::{Definition, Table};

/// The sweep keeps a copy of so many bytes of the tables, of the cache, and of the files.
const BYTES_MAX: u64 = 256 << 20;

/// The number of rows that name one order, in each store.
pub(crate) type Copies = BTreeMap<Store, usize>;

/// All data at one moment.
#[derive(Default, Clone)]
pub(crate) struct Reading {
    tables: BTreeMap<String, Rc<Table>>,
    pub keys: Rc<Keyspace>,
    files: Rc<Files>,
    /// In milliseconds since 1970.
    pub at_ms: i64,
}

/// The data that the idle application changes. It is neither compared nor reset.
#[derive(Default)]
pub(crate) struct Background {
    pub stores: BTreeSet<Store>,
    pub rows: BTreeSet<(Store, String)>,
}

impl Background {
    pub fn add(&mut self, change: RowChange) {
        if change.store.area == Area::Table && change.old.is_some() && change.new.is_some() {
            self.rows.insert((change.store, change.key));
        } else {
            self.stores.insert(change.store);
        }
    }

    fn is_empty(&self) -> bool {
        self.stores.is_empty() && self.rows.is_empty()
    }

    pub fn has(&self, store: &Store, key: &str) -> bool {
        self.stores.contains(store) || self.rows.contains(&(store.clone(), key.to_owned()))
    }
}

/// Bytes that are not UTF-8 are escaped, so that they stay different.
fn text(bytes: &[u8]) -> String {
    str::from_utf8(bytes).map_or_else(|_| bytes.escape_ascii().to_string(), str::to_owned)
}

/// The entries that two maps do not share, each with its old and its new value.
fn unshared<'a, K: Ord, V>(
    old: &'a BTreeMap<K, Rc<V>>,
    new: &'a BTreeMap<K, Rc<V>>,
) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> {
    let keys = old.keys().chain(new.keys().filter(|key| !old.contains_key(key)));
    keys.filter(|key| old.get(key).map(Rc::as_ptr) != new.get(key).map(Rc::as_ptr))
        .map(|key| (key, old.get(key).map(Rc::as_ref), new.get(key).map(Rc::as_ref)))
}

/// The changes between two lists of rows. Rows with the same key are paired in their order.
fn row_changes(store: &Store, old: Vec<(String, Row)>, new: Vec<(String, Row)>) -> Vec<RowChange> {
    let mut by_key: BTreeMap<String, [Vec<Row>; 2]> = BTreeMap::new();
    for (side, rows) in [old, new].into_iter().enumerate() {
        rows.into_iter().for_each(|(key, row)| by_key.entry(key).or_default()[side].push(row));
    }

    let mut changes = Vec::new();
    for (key, [mut old, mut new]) in by_key {
        while !old.is_empty() || !new.is_empty() {
            changes.push(RowChange {
                store: store.clone(),
                key: key.clone(),
                old: old.pop(),
                new: new.pop(),
            });
        }
    }
    changes.retain(|it| it.old != it.new);
    changes
}

impl Reading {
    pub fn changes_since(&self, before: &Reading, naming: &Naming) -> Vec<RowChange> {
        let tables = unshared(&before.tables, &self.tables)
            .flat_map(|(name, old, new)| tables::changes(name, old, new));
        let keys = keyspace::changes(&before.keys, &self.keys, self.at_ms, naming);
        tables.chain(keys).chain(files::changes(&before.files, &self.files)).collect()
    }

    /// The AUTO_INCREMENT column of each table that these changes add rows to.
    pub fn counters(&self, changes: &[RowChange]) -> BTreeMap<String, String> {
        let added = changes.iter().filter(|it| it.store.area == Area::Table && it.old.is_none());
        let counter =
            |table: &String| Some((table.clone(), self.tables.get(table)?.definition.counter()?.to_owned()));
        added.filter_map(|it| counter(&it.store.name)).collect()
    }

    /// True if both have the same tables, with the same definitions. A reset can't change those.
    pub fn has_tables_of(&self, other: &Reading) -> bool {
        self.tables.values().map(|it| &it.definition).eq(other.tables.values().map(|it| &it.definition))
    }

    /// The stores of the keys that expire.
    pub fn expiring(&self, naming: &Naming) -> BTreeSet<Store> {
        let keys = self.keys.iter().filter(|(_, key)| key.expires_ms > 0);
        keys.map(|(name, _)| keyspace::store(name, naming)).collect()
    }
}

/// True if a write's target is this table, which may have its database before it.
pub(crate) fn is_table(target: &str, table: &str) -> bool {
    table.rsplit('.').next().is_some_and(|name| name.to_lowercase() == target)
}

pub(crate) struct Gauge<'a> {
    pub sql: Sql<'a>,
    pub cache: Cache<'a>,
    pub now: Reading,
    pub background: Background,
    /// The copies of each order now.
    pub copies: BTreeMap<u64, Copies>,
    /// The reasons why some data is not compared.
    pub unread: BTreeSet<String>,
    /// The time that its readings and resets have taken.
    pub spent: Duration,

    ctx: &'a Context,
    accepted: &'a Accepted,
    mark: String,
    /// `None` if the files are not read.
    mount: Option<PathBuf>,
    reads_cache: bool,
    /// The checksums of the tables that are too large for a copy.
    oversized: BTreeMap<String, String>,
    /// The tables that any run has written, and the forms of the writes so far.
    watched: BTreeSet<String>,
    known_writes: BTreeSet<u32>,
    is_schema_changing: bool,
}

impl<'a> Gauge<'a> {
    pub fn new(ctx: &'a Context, accepted: &'a Accepted, mark: &str, reads_files: bool) -> Gauge<'a> {
        Gauge {
            sql: Sql::new(ctx),
            cache: Cache::new(ctx),
            now: Reading::default(),
            background: Background::default(),
            copies: BTreeMap::new(),
            unread: BTreeSet::new(),
            spent: Duration::ZERO,
            ctx,
            accepted,
            mark: mark.to_owned(),
            // Without FUSE, as in most containers, a regular file stands at the mount point.
            mount: reads_files.then(|| ctx.place.mounts().join("n1")).filter(|it| !it.is_file()),
            reads_cache: true,
            oversized: BTreeMap::new(),
            watched: BTreeSet::new(),
            known_writes: BTreeSet::new(),
            is_schema_changing: false,
        }
    }

    pub fn reads_files(&self) -> bool {
        self.mount.as_ref().is_some_and(|mount| mount.read_dir().is_ok_and(|mut it| it.next().is_some()))
    }

    fn leave_unread(&mut self, why: String) {
        if self.unread.insert(why.clone()) {
            self.ctx.note(&why);
        }
    }

    async fn note_oversized(&mut self, name: String, definition: &Definition) -> Res<()> {
        if self.accepted.ignores(&tables::store(&name).rows()) {
            self.oversized.insert(name, String::new());
            return Ok(());
        }

        let checksum = definition.checksum(&mut self.sql).await?;
        if self.oversized.insert(name.clone(), checksum.clone()).is_some_and(|before| before != checksum) {
            self.leave_unread(format!(
                "the table {name} changes, and is not compared, because all tables may have {} MiB; use less data, or accept `ignore table {name}`",
                BYTES_MAX >> 20
            ));
        }
        Ok(())
    }

    /// Reads the definitions. New tables get a copy, the smallest first, while there is room.
    async fn define(&mut self) -> Res<()> {
        let mut definitions = Definition::all(&mut self.sql).await?;
        self.now.tables.retain(|name, table| definitions.get(name) == Some(&table.definition));
        definitions.retain(|name, _| !self.now.tables.contains_key(name));

        let mut new = Vec::new();
        for (name, definition) in definitions {
            match self.oversized.contains_key(&name) {
                true => self.note_oversized(name, &definition).await?,
                false => {
                    new.extend(Table::measure(definition, &mut self.sql).await?.map(|table| (name, table)))
                }
            }
        }
        new.sort_by_key(|(_, table)| table.bytes);

        let mut bytes: u64 = self.now.tables.values().map(|table| table.bytes).sum();
        for (name, table) in new {
            bytes += table.bytes;
            if bytes > BYTES_MAX {
                self.note_oversized(name, &table.definition).await?;
            } else {
                let mut table = Rc::new(table);
                Table::refresh(&mut table, &mut self.sql).await?;
                self.now.tables.insert(name, table);
            }
        }
        Ok(())
    }

    /// Returns false if a definition is outdated.
    async fn read_tables(&mut self, is_survey: bool) -> Res<bool> {
        let mut is_current = true;
        for (_, table) in
            self.now.tables.iter_mut().filter(|(name, _)| is_survey || self.watched.contains(*name))
        {
            is_current &= Table::refresh(table, &mut self.sql).await?;
        }
        Ok(is_current)
    }

    async fn read_others(&mut self) -> Res<()> {
        if self.reads_cache {
            match keyspace::read(&mut self.cache, &self.now.keys).await? {
                Ok(keys) => self.now.keys = Rc::new(keys),
                Err(why) => {
                    self.reads_cache = false;
                    self.leave_unread(why);
                }
            }
        }

        match self.mount.as_ref().map(|mount| files::read(mount, &self.now.files, self.accepted)) {
            Some(Ok(files)) => self.now.files = Rc::new(files),
            Some(Err(why)) => {
                self.mount = None;
                self.leave_unread(format!(
                    "the files are not compared: {why}; accept `ignore files FOLDER/*`"
                ));
            }
            None => {}
        }
        Ok(())
    }

    /// The orders that a row stores. A key that expires stores none, and the fields of a hash are no copies of its name.
    fn orders_of(&self, store: &Store, row: Option<&Row>) -> BTreeSet<u64> {
        let is_key = store.area == Area::Keys;
        let Some(row) = row.filter(|row| !is_key || row[EXPIRES].as_deref() == Some("no")) else {
            return BTreeSet::new();
        };

        let cells = row.iter().filter(|(name, _)| !(is_key && *name == KEY && row.contains_key(FIELD)));
        cells.flat_map(|(_, value)| value).flat_map(|text| orders_in(text.as_bytes(), &self.mark)).collect()
    }

    fn follow(&mut self, RowChange { store, old, new, .. }: &RowChange) {
        if matches!(store.area, Area::Table | Area::Definition) {
            self.watched.insert(store.name.clone());
        }

        for (row, step) in [(new, 1), (old, -1)] {
            for order in self.orders_of(store, row.as_ref()) {
                let copies = self.copies.entry(order).or_default();
                let count = copies.entry(store.clone()).or_default();
                *count = count.saturating_add_signed(step);
                copies.retain(|_, count| *count > 0);
            }
        }
    }

    async fn refresh(&mut self, is_survey: bool, naming: &Naming) -> Res<()> {
        let began = Instant::now();
        let before = self.now.clone();

        if !self.read_tables(is_survey).await? || is_survey || self.is_schema_changing {
            self.define().await?;
        }
        self.read_others().await?;
        self.now.at_ms = (plait_control::events::now_us() / 1000).cast_signed();

        // No order is older than the first reading.
        if before.at_ms > 0 {
            self.now.changes_since(&before, naming).iter().for_each(|change| self.follow(change));
        }
        self.spent += began.elapsed();
        Ok(())
    }

    /// Reads everything. Returns the tables that have changed although they were not watched.
    pub async fn survey(&mut self, naming: &Naming) -> Res<Vec<String>> {
        let watched = self.watched.clone();
        self.refresh(true, naming).await?;
        Ok(self.watched.difference(&watched).cloned().collect())
    }

    /// Reads what these requests and earlier ones have written. A new kind of write may have changed any table.
    pub async fn read(&mut self, requests: &[Request], naming: &Naming) -> Res<()> {
        let mut is_survey = self.now.at_ms == 0;
        for request in requests.iter().filter(|it| it.service == Service::Sql) {
            self.is_schema_changing |= request.change == Change::Schema;
            is_survey |= request.is_stored && self.known_writes.insert(request.key);

            for target in request.targets.iter().filter(|it| !self.watched.contains(*it)).collect::<Vec<_>>()
            {
                self.watched.extend(self.now.tables.keys().filter(|table| is_table(target, table)).cloned());
            }
        }
        self.refresh(is_survey, naming).await
    }
}
