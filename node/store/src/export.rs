//! Export and import: the state at a position as key-value rows, for checkpoints and for joining nodes.
//!
//! An export reads the versions of one position, so newer operations can be applied meanwhile.
//! Invariant: the exported rows at `n` hash to the state digest after `n`. A store imported from these rows
//! and the header (`Head`) at `n` behaves exactly like the original.
//! Not here: storage and transport of the rows (replica, host).

use crate::check::Compile;
use crate::key::Key;
use crate::op::RULES;
use crate::packed::Batch;
use crate::store::{ROWS, Store, TABLES, TOMBSTONE_BYTES, push_version, row_key, table_key};
use crate::stored::{Body, Version};
use crate::table::{Table, TableId};
use crate::{Settings, catalogue};
use plait_base::codec::{self, Reader, Writer};
use plait_base::room::Chunk;
use plait_base::{Bytes, Digest, FORMATS, HEAD_FORMAT, Seqno, SetHash};
use std::ops::Bound;

/// An import gathers index entries up to this size.
const BATCHES_BYTES_MAX: usize = if cfg!(test) { 256 } else { 6 << 20 };

struct Filling<'a> {
    /// The keys and values of all rows, and where each key and each value ends.
    bytes: Writer,
    ends: Vec<(usize, Option<usize>)>,
    bytes_max: usize,
    budget: &'a mut u32,
}

impl Filling<'_> {
    /// Returns whether the limits allow exporting another row. If so, subtracts the row's cost from the budget.
    fn room(&mut self) -> bool {
        if *self.budget == 0 || self.bytes.0.len() >= self.bytes_max {
            return false;
        }
        *self.budget -= 1;
        true
    }

    fn table(&mut self, id: TableId, value: Option<Vec<u8>>) {
        let key = self.bytes.raw(&table_key(id)).0.len();
        self.ends.push((key, value.map(|value| self.bytes.raw(&value).0.len())));
    }

    fn row(&mut self, id: TableId, key: &[u8], version: Option<Version<'_>>) {
        let key = self.bytes.u8(ROWS).raw(&id.0.to_be_bytes()).raw(key).0.len();
        version.inspect(|version| push_version(&mut self.bytes, *version));
        self.ends.push((key, version.map(|_| self.bytes.0.len())));
    }

    fn finish(self, next: Option<Vec<u8>>) -> Chunk {
        let (bytes, mut start) = (self.bytes.finish(), 0);
        let mut until = |end| bytes.slice(std::mem::replace(&mut start, end)..end);
        let rows = self.ends.into_iter().map(|(key, value)| (until(key), value.map(&mut until)));
        Chunk { rows: rows.collect(), next }
    }
}

impl Store {
    /// Exports rows as of the published seqno `at`. Only rows changed after `since` are included; 0 includes all
    /// rows. The export resumes at `cursor`, or starts from the beginning if `cursor` is empty.
    ///
    /// During the export, [`collect`](Store::collect) must not be called with a seqno above `at`. `since` must be
    /// 0 or at least [`incremental_from`](Store::incremental_from).
    pub fn export(
        &self,
        at: Seqno,
        since: Seqno,
        cursor: &[u8],
        bytes_max: usize,
        budget: &mut u32,
    ) -> Chunk {
        assert!(
            since == Seqno::ZERO || since >= self.incremental_from(),
            "an incremental export knows all removals since its base"
        );
        let mut out = Filling { bytes: Writer::new(), ends: Vec::new(), bytes_max: bytes_max.max(1), budget };
        let stopped = match cursor.first() {
            None => self
                .export_tables(at, since, None, &mut out)
                .or_else(|| self.export_rows(at, since, None, &mut out)),
            Some(&TABLES) => self
                .export_tables(at, since, Some(id_in(cursor)), &mut out)
                .or_else(|| self.export_rows(at, since, None, &mut out)),
            Some(_) => self.export_rows(at, since, Some((id_in(cursor), &cursor[5..])), &mut out),
        };
        out.finish(stopped)
    }

    /// Exports table definitions. If the export is incomplete, returns the cursor for resuming.
    fn export_tables(
        &self,
        at: Seqno,
        since: Seqno,
        after: Option<TableId>,
        out: &mut Filling<'_>,
    ) -> Option<Vec<u8>> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let mut last = after;
        for (id, table) in self.tables.range((from, Bound::Unbounded)) {
            if !out.room() {
                // An empty cursor restarts from the beginning, which is correct if nothing was exported yet.
                return Some(last.map_or_else(Vec::new, |id| table_key(id).to_vec()));
            }
            last = Some(*id);
            if table.exists_at(at) {
                let head = table.head_at(at).expect("a head is as old as its table");
                if head.seqno > since {
                    out.table(*id, Some(catalogue::value(head)));
                }
            } else if removed_since(table, at, since) {
                out.table(*id, None);
            }
        }
        None
    }

    fn export_rows(
        &self,
        at: Seqno,
        since: Seqno,
        after: Option<(TableId, &[u8])>,
        out: &mut Filling<'_>,
    ) -> Option<Vec<u8>> {
        let from = after.map_or(TableId(0), |(id, _)| id);
        for (id, table) in self.tables.range(from..) {
            let exists = table.exists_at(at);
            let touched = if exists { table.changed > since } else { removed_since(table, at, since) };
            if !touched {
                continue;
            }
            let mut last = after.filter(|(there, _)| there == id).map(|(_, key)| key);
            let lo = last.map_or(Bound::Unbounded, Bound::Excluded);
            let mut rows = table.rows.changed_after(if exists { since } else { Seqno::ZERO }, lo).peekable();
            let removed =
                (since > Seqno::ZERO).then(|| table.removed.range::<[u8], _>((lo, Bound::Unbounded)));
            let mut removed = removed.into_iter().flatten().map(|(key, purged)| (&**key, purged)).peekable();
            loop {
                let firsts = [rows.peek().map(|(key, _)| *key), removed.peek().map(|(key, _)| *key)];
                let Some(key) = firsts.into_iter().flatten().min() else { break };
                let entry = rows.next_if(|(next, _)| *next == key).map(|(_, entry)| entry);
                let gone = removed.next_if(|(next, _)| *next == key).map(|(_, purged)| *purged);
                if !out.room() {
                    return Some(row_key(*id, last.unwrap_or_default()));
                }
                last = Some(key);
                if !exists {
                    out.row(*id, key, None);
                    continue;
                }
                let Some(version) = entry.and_then(|entry| entry.at(at)) else {
                    if gone.is_some_and(|purged| purged > since) {
                        out.row(*id, key, None);
                    }
                    continue;
                };
                let forgotten = match version.body {
                    Body::Tombstone { purged } => (purged > Seqno::ZERO && purged <= at).then_some(purged),
                    Body::Row(_) => None,
                };
                if let Some(purged) = forgotten {
                    if since > Seqno::ZERO && purged > since {
                        out.row(*id, key, None);
                    }
                } else if version.seqno > since {
                    // A tombstone that was purged after `at` still belongs to the state at `at`.
                    out.row(*id, key, Some(version));
                }
            }
        }
        None
    }

    /// Returns the lowest valid `since` for an incremental export; a lower value could miss removals. After an
    /// import this is the imported seqno, so the next checkpoint must be a full checkpoint.
    pub fn incremental_from(&self) -> Seqno {
        self.forgotten
    }

    /// Encodes the header, which holds all state except the rows: position, hash chain, row digest, horizon,
    /// settings and counters. Call it only when no operation is in progress or unpublished.
    pub fn head(&self) -> Bytes {
        assert!(self.work.is_none() && self.newest == self.applied, "a head is of a published position");
        let mut w = Writer::with_capacity(160);
        let rules = self.agreed_versions(self.applied).rules.min(RULES);
        w.u16(HEAD_FORMAT).u16(rules).u64(self.applied.0).raw(&self.chain.0).raw(&self.state.digest().0);
        w.u64(self.horizon.0).u32(self.next_table).u64(self.catalogue_changed.0);
        self.settings.encode(&mut w);
        let check = Digest::of(&[&w.0]);
        w.raw(&check.0);
        w.finish()
    }
}

/// Returns whether a table existed at `since` but was dropped at or before `at`.
fn removed_since(table: &Table, at: Seqno, since: Seqno) -> bool {
    table.info().created <= since && table.dropped.is_some_and(|dropped| dropped > since && dropped <= at)
}

fn id_in(cursor: &[u8]) -> TableId {
    let id = cursor.get(1..5).and_then(|id| id.try_into().ok());
    TableId(u32::from_be_bytes(id.expect("a cursor comes from an earlier chunk")))
}

/// The decoded header of a checkpoint or snapshot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    pub seqno: Seqno,
    pub chain: Digest,
    /// Digest of all rows.
    pub state: Digest,
    pub horizon: Seqno,
    pub settings: Settings,
    next_table: u32,
    catalogue_changed: Seqno,
}

impl Head {
    pub fn decode(bytes: &[u8]) -> Result<Head, String> {
        let read = || -> Result<(Head, Digest), codec::Error> {
            let mut r = Reader::new(bytes);
            match r.u16()? {
                format if FORMATS.contains(&format) => {}
                other => return Err(codec::Error::Format(other)),
            }
            // An older version of `RULES` is accepted, because importing does not recompute any values.
            let rules = r.u16()?;
            if rules > RULES {
                return Err(codec::Error::TooLarge {
                    what: "the version of the rules for casts, defaults and CHECK",
                    got: rules.into(),
                    max: RULES.into(),
                });
            }
            let digest = |r: &mut Reader<'_>| r.raw(32).map(|raw| Digest(raw.try_into().expect("32 bytes")));
            let head = Head {
                seqno: Seqno(r.u64()?),
                chain: digest(&mut r)?,
                state: digest(&mut r)?,
                horizon: Seqno(r.u64()?),
                next_table: r.u32()?,
                catalogue_changed: Seqno(r.u64()?),
                settings: Settings::decode(&mut r)?,
            };
            let check = digest(&mut r)?;
            r.end()?;
            Ok((head, check))
        };
        let (head, check) = read().map_err(|error| format!("the head of the state {error}"))?;
        if Digest::of(&[&bytes[..bytes.len() - 32]]) != check {
            return Err("the head of the state does not match its checksum".into());
        }
        Ok(head)
    }
}

/// Builds a store from exported rows, which must come in key order.
pub struct Importer {
    store: Store,
    hash: SetHash,
    /// The table of the last row, and the entries that each of its indexes still lacks.
    last: TableId,
    batches: Vec<Batch>,
}

impl Importer {
    /// `settings` are used only for an empty state. Otherwise the settings in the imported header replace them.
    pub fn new(settings: Settings, map_key: u64, compile: Compile) -> Importer {
        Importer {
            store: Store::new(settings, map_key, compile),
            hash: SetHash::default(),
            last: TableId(0),
            batches: Vec::new(),
        }
    }

    fn complete_indexes(&mut self) {
        let indexes = self.store.tables.get_mut(&self.last).into_iter().flat_map(|table| &mut table.indexes);
        indexes.zip(&mut self.batches).for_each(|(index, batch)| batch.move_into(&mut index.entries));
    }

    pub fn row(&mut self, key: &[u8], value: &[u8]) -> Result<(), codec::Error> {
        let mut r = Reader::new(key);
        let kind = r.u8()?;
        let id = TableId(u32::from_be_bytes(r.raw(4)?.try_into().expect("four bytes")));
        match kind {
            TABLES => {
                r.end()?;
                let mut table = catalogue::read(self.store.compile, id, value)?;
                Store::hash_in(&mut self.hash, &mut table.hash, key, value);
                self.store.add_table(table);
            }
            ROWS => {
                if id != self.last || self.batches.iter().map(Batch::bytes).sum::<usize>() > BATCHES_BYTES_MAX
                {
                    self.complete_indexes();
                    self.last = id;
                }
                let place = r.raw(r.left())?;
                let unknown = codec::Error::Tag { what: "a row's table", tag: id.0.into() };
                let table = self.store.tables.get_mut(&id).ok_or(unknown)?;
                let mut r = Reader::new(value);
                let tag = r.u8()?;
                let seqno = Seqno(r.varint()?);
                let body = match tag {
                    0 => {
                        let bytes = place.len() as u64 + TOMBSTONE_BYTES;
                        table.tombstone_bytes += bytes;
                        self.store.tombstone_bytes += bytes;
                        self.store.tombstones.insert((seqno, id, Key::from(place)));
                        Body::Tombstone { purged: Seqno::ZERO }
                    }
                    1 => {
                        let row = r.raw(r.left())?;
                        if !crate::row::whole(row, table.info().width_at(seqno)) {
                            return Err(codec::Error::Tag { what: "a row's cells", tag: row.len() as u64 });
                        }
                        table.live += 1;
                        if let Some(at) = table.info().layout_number(seqno) {
                            table.in_layouts[at] +=
                                u64::from(!crate::zoo::on(crate::zoo::Bug::ImportForgetsDefaults));
                        }
                        Body::Row(row)
                    }
                    tag => return Err(codec::Error::Tag { what: "a version", tag: tag.into() }),
                };
                r.end()?;
                Store::hash_in(&mut self.hash, &mut table.hash, key, value);
                let version = Version { seqno, body };
                if version.is_row() || !crate::zoo::on(crate::zoo::Bug::ImportForgetsDeletes) {
                    table.changed = table.changed.max(seqno);
                }
                let info = std::sync::Arc::clone(table.info());
                if let Some(row) = info.row(version) {
                    table.known.see(&info, place, &row);
                }
                self.batches.resize_with(table.indexes.len(), Batch::default);
                crate::index::enter(&mut table.indexes, &mut self.batches, &info, place, version);
                table.rows.insert(place, version);
            }
            tag => return Err(codec::Error::Tag { what: "a row of the state", tag: tag.into() }),
        }
        Ok(())
    }

    /// Returns the imported store, or an error message if the rows do not match the header `head`.
    pub fn finish(mut self, head: &[u8]) -> Result<Store, String> {
        let head = Head::decode(head)?;
        self.complete_indexes();
        let Importer { mut store, hash, .. } = self;
        if hash.digest() != head.state {
            return Err(format!(
                "the rows of the state hash to {}, and its head at seqno {} says {}",
                hash.digest(),
                head.seqno,
                head.state
            ));
        }
        store.settings = head.settings;
        store.applied = head.seqno;
        store.newest = head.seqno;
        store.forgotten = head.seqno;
        store.chain = head.chain;
        store.state = hash;
        store.horizon = head.horizon;
        store.next_table = head.next_table;
        store.catalogue_changed = head.catalogue_changed;
        // The imported data does not record when a row was last removed from an index, so assume the latest possible
        // position.
        let indexes = store.tables.values_mut().flat_map(|table| &mut table.indexes);
        for index in indexes {
            index.left = head.seqno;
            if crate::zoo::on(crate::zoo::Bug::ImportForgetsIndexes) {
                index.bytes = 0;
            }
        }
        store.refer();
        store.count_memory();
        store.index_marks();
        Ok(store)
    }
}
