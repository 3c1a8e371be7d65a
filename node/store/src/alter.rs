//! Applies ALTER TABLE in log order: replaces a table's definition, one slice of work at a time.
//!
//! Most alterations leave the rows as they are. An added or dropped column changes only the definition, which
//! says how older rows are read (`layout`). New keys and conditions are built or checked row by row. Only an
//! alteration that changes stored values, the primary key or the auto-increment column copies the rows into
//! another table, and so does one that is asked to free the cells of dropped columns. When the copy is complete, it
//! takes the old table's name.
//! Invariant: nothing of an alteration is visible before it is complete, and a refused alteration changes
//! nothing. A transaction that read the old table cannot commit on the new one, because the schema version or
//! the table id differs.
//! Not here: the meaning of an ALTER statement (the SQL crate).

mod cells;

use crate::apply::{UNIT_BYTES, class_of};
use crate::check::{Compile, Conditions};
use crate::definition::{Check, Column, ColumnType, ForeignKey, Form, IndexDef, IndexPart, TableDef};
use crate::error::Error;
use crate::foreign::{Renamed, no_parent};
use crate::index::Index;
use crate::key::Key;
use crate::layout::LAYOUTS_MAX;
use crate::op::{Alter, Source};
use crate::packed::Packed;
use crate::store::{Store, row_key, row_value, table_key};
use crate::stored::{Body, Entry, Version};
use crate::table::{Marks, Table, TableHead, TableId, TableInfo};
use crate::value::convert::Mode;
use crate::value::{Datum, Value, convert};
use crate::verdict::Verdict;
use crate::zoo::{self, Bug};
use crate::{catalogue, check, index, key, row};
use plait_base::Seqno;
use plait_base::rare::{self, Site};
use std::ops::Bound;
use std::sync::Arc;

/// A write of the cache or the files waits for one step at each hop. So a step with the usual budget takes only so many rows.
const STEP_ROWS: u32 = 128;
const ROW_WORK_MAX: u32 = 8;
/// The first rules that admit an ALTER with the copies of a new column's default that the old layouts get.
const LAYOUT_DEFAULTS_RULES: u16 = 5;

/// How an ALTER treats stored rows. A node always uses the default. The log of an old disk format is applied
/// with the rules under which it was written.
#[derive(Debug, Clone, Copy)]
pub struct AlterRules {
    /// If false, adding, dropping or moving a column copies the table, and a copy counts its ids by itself.
    pub layouts: bool,
    /// If false, rows are taken to meet the CHECK conditions.
    pub checks: bool,
    /// Converts a value to the type of its new column.
    pub cast: fn(&Column, &Value) -> Result<Value, Error>,
}

impl Default for AlterRules {
    fn default() -> AlterRules {
        AlterRules {
            layouts: true,
            checks: true,
            cast: |column, value| convert::into_column(column, Datum::of(value)),
        }
    }
}

/// An alteration in progress.
pub(crate) struct Altering {
    def: TableDef,
    /// Key of the last row that was processed; `None` at the start.
    from: Option<Key>,
    way: Way,
    /// True if the rows are copied only to free memory.
    is_rebuild: bool,
    /// New foreign keys; every row must have a parent.
    foreign: Vec<ForeignKey>,
    /// CHECK conditions to evaluate for every row. If the table is copied, all conditions are evaluated;
    /// otherwise only the new conditions, and those whose columns change.
    checks: (Vec<Check>, Conditions),
    /// Lowest id that may be assigned after the alteration; 0 if the statement does not set one.
    ids_from: i64,
    /// New definitions of other tables, whose foreign keys refer to a renamed table or column.
    followers: Vec<(TableId, TableDef)>,
}

enum Way {
    /// The rows stay as they are, and are read under this definition from now on.
    InPlace(Arc<TableInfo>, Vec<Built>),
    /// Each row is copied into this new table.
    Copy(Box<Table>, cells::Converter),
}

/// A secondary key of the new definition.
enum Built {
    /// An unchanged key, with its position in the old definition.
    Kept(usize),
    New {
        index: Index,
        /// Index entries of the newest row versions, to detect duplicates; used for unique keys only.
        taken: Packed,
    },
}

impl Way {
    /// Planted bug `AlterForgetsValues`: empties the sets that detect duplicates.
    fn forget_values(&mut self) {
        let Way::InPlace(_, built) = self else { return };
        for index in built {
            if let Built::New { taken, .. } = index {
                *taken = Packed::default();
            }
        }
    }

    /// Like [`growth`](Way::growth) after the last row, with the new definition and the implied cells.
    fn whole_growth(&self, old: &Table, def: &TableDef, reserved: u64, rules: u16) -> u64 {
        let implied = match self {
            Way::InPlace(info, _) => old.implied_bytes_under(info).saturating_sub(old.implied_bytes()),
            Way::Copy(..) => 0,
        };
        let defaults_bytes =
            |info: &TableInfo| info.layouts.iter().map(|layout| layout.implied_bytes()).sum::<u64>();
        let defaults = match self {
            Way::InPlace(info, _) if rules >= LAYOUT_DEFAULTS_RULES => {
                defaults_bytes(info).saturating_sub(defaults_bytes(old.info()))
            }
            _ => 0,
        };
        let definition = def.memory_bytes().saturating_sub(old.info().def.memory_bytes());
        self.growth(old, reserved) + implied + defaults + definition
    }

    /// The memory that the work so far takes beyond what the end of the alteration frees. `reserved` is already counted
    /// for the old table's implied cells.
    fn growth(&self, old: &Table, reserved: u64) -> u64 {
        match self {
            Way::Copy(copy, _) => copy.memory_bytes().saturating_sub(old.memory_bytes() + reserved),
            Way::InPlace(_, built) => {
                let bytes = |built: &Built| match built {
                    Built::Kept(at) => old.indexes[*at].bytes,
                    Built::New { index, .. } => index.bytes,
                };
                let before = old.indexes.iter().map(|index| index.bytes).sum();
                built.iter().map(bytes).sum::<u64>().saturating_sub(before)
            }
        }
    }
}

impl Store {
    pub fn set_alter_rules(&mut self, rules: AlterRules) {
        self.alter_rules = rules;
    }

    /// Continues an alteration. `None` means that the budget is spent: call again.
    pub(crate) fn alter(
        &mut self,
        seqno: Seqno,
        alter: &Alter,
        under_way: &mut Option<Box<Altering>>,
        budget: &mut u32,
    ) -> Option<Result<Verdict, Error>> {
        let mut altering = match under_way.take() {
            Some(altering) => altering,
            None => match self.begin_alter(seqno, alter, alter.def.rebuilds) {
                Ok(altering) => Box::new(altering),
                Err(error) => return Some(Err(error)),
            },
        };
        let table = &self.tables[&alter.table];
        let reserved = self.reserved_bytes(table);
        let Altering { def, from, way, is_rebuild, foreign, checks, .. } = &mut *altering;
        let none = match way {
            Way::InPlace(_, built) => {
                foreign.is_empty()
                    && checks.0.is_empty()
                    && built.iter().all(|built| matches!(built, Built::Kept(_)))
            }
            Way::Copy(..) => alter.cells.is_none(),
        };
        *budget = rare::cut(Site::AlterCut, *budget);
        let lo = from.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let (mut last, work): (Option<&[u8]>, _) = (None, (*budget / STEP_ROWS).clamp(1, ROW_WORK_MAX));
        for (key, entry) in table.rows.between((lo, Bound::Unbounded)) {
            if none {
                break;
            }
            if *budget == 0 {
                rare::mark(Site::AlterPaused);
                if zoo::on(Bug::AlterForgetsValues) {
                    way.forget_values();
                }
                *from = last.map(Key::from).or_else(|| from.take());
                *under_way = Some(altering);
                return None;
            }
            let bytes = entry.newest.raw().map_or(0, |row| row.len() as u64);
            *budget = budget.saturating_sub(work + (bytes / UNIT_BYTES) as u32);
            last = Some(key);
            let done = match &mut *way {
                Way::InPlace(info, built) => {
                    let looks = !foreign.is_empty() || !checks.0.is_empty();
                    let row = looks.then(|| info.row(entry.newest)).flatten();
                    let fits = row.map_or(Ok(()), |row| {
                        let row = row::kept(&row);
                        meets(def, checks, &row)?;
                        self.have_parents(seqno, def, foreign, &row)
                    });
                    fits.and_then(|()| enter(info, built, key, entry))
                }
                Way::Copy(copy, converter) => table.info().row(entry.newest).map_or(Ok(()), |row| {
                    let defs = (&table.info().def, &copy.info().def);
                    let new = converter.row(self.alter_rules, alter, defs, &row, copy.live + 1)?;
                    let row = copied(table.info(), copy, key, new, seqno)?;
                    meets(def, checks, &row)?;
                    self.have_parents(seqno, def, foreign, &row)
                }),
            };
            // A rebuild that frees nothing and finds no room leaves the rows as they are.
            if done.is_ok() && *is_rebuild && way.growth(table, reserved) > self.room() {
                let in_place = self.begin_alter(seqno, alter, false);
                *budget = 0;
                return in_place.map(|altering| *under_way = Some(Box::new(altering))).err().map(Err);
            }
            if let Err(error) = done.and_then(|()| self.admit_growth(&def.name, way.growth(table, reserved)))
            {
                rare::mark(Site::AlterRefused);
                return Some(Err(error));
            }
        }
        if self.counts_derived()
            && let Err(error) =
                self.admit_growth(&def.name, way.whole_growth(table, def, reserved, self.rules))
        {
            return Some(Err(error));
        }
        self.end_alter(seqno, alter.table, *altering);
        Some(Ok(Verdict::done(seqno)))
    }

    fn begin_alter(&self, seqno: Seqno, alter: &Alter, rebuilds: bool) -> Result<Altering, Error> {
        let table = self.tables.get(&alter.table).filter(|table| table.dropped.is_none());
        let Some(table) = table.filter(|table| table.info().schema_version == alter.schema_version) else {
            return Err(Error::SchemaChanged { table: format!("#{}", alter.table.0) });
        };
        let mut def = admitted(self.compile, &alter.def)?;
        let (old, unchecked) = (&table.info().def, alter.def.unchecked);
        if def.name != old.name && self.table(&def.name, seqno).is_some() {
            return Err(Error::TableExists { table: def.name });
        }
        let cells = alter.cells.as_deref();
        let strange = |cell: &Source| matches!(cell, Source::Column(at) if *at >= old.columns.len());
        if cells.is_some_and(|cells| cells.len() != def.columns.len() || cells.iter().any(strange)) {
            return Err(Error::Misuse { why: "an alteration names a source for each column".into() });
        }
        let renamed = Renamed { old, new: &def, cells };
        let (own, followers) = (renamed.own()?, self.followers(alter.table, &renamed, unchecked)?);
        def.foreign = own;
        self.admit_foreign(seqno, Some(table.info()), &def, unchecked)?;
        if def.name != old.name {
            self.admit_parent(&def, unchecked)?;
        }
        if cells.is_none() {
            self.admit_truncate(table.info(), unchecked)?;
        }
        let new = |key: &&ForeignKey| !unchecked && !old.foreign.iter().any(|old| old.name == key.name);
        let foreign = def.foreign.iter().filter(new).cloned().collect();
        // Before version 3 of the rules, a condition is not evaluated again when its columns change.
        let changed =
            cells.filter(|_| alter.def.clock.is_some()).map(|cells| changed_columns(old, &def, cells));
        let mut checks = check::unproven(self.compile, old, &def, &changed.unwrap_or_default());
        let layouts = self.alter_rules.layouts;
        let unmoved = |cells: &[Source]| cells.iter().cloned().eq((0..old.columns.len()).map(Source::Column));
        let info =
            cells.filter(|cells| rows_stay(old, &def, cells, alter.def.mode) && (layouts || unmoved(cells)));
        // A copy has another table id, so no block of ids that a node has reserved applies to it.
        let restarts = alter.def.restarts_ids;
        let info = info.filter(|_| !restarts);
        let info = info.map(|cells| table.info().altered(seqno, def.clone(), Some(cells), self.compile));
        let info = info.filter(|info| info.layouts.len() <= LAYOUTS_MAX);
        let is_rebuild = rebuilds && info.as_ref().is_some_and(TableInfo::has_dropped_cells);
        let way = if let Some(info) = info.filter(|_| !is_rebuild) {
            let cells = cells.unwrap_or_default();
            let built = |index: &IndexDef| match old.indexes.iter().position(|kept| same(kept, index, cells))
            {
                Some(at) => Built::Kept(at),
                None => Built::New { index: Index::default(), taken: Packed::default() },
            };
            let built = def.indexes.iter().map(built).collect();
            Way::InPlace(info.into(), built)
        } else {
            checks.clone_from(&def.checks);
            let mut info = TableInfo::new(TableId(self.next_table), 1, seqno, def.clone(), self.compile);
            let counts_on = layouts && !restarts && cells.is_some_and(|cells| same_ids(old, &def, cells));
            if counts_on {
                info.ids_of = table.info().ids_of;
            }
            // Ids are never reused, except after TRUNCATE and after a lower AUTO_INCREMENT.
            let renumbers =
                def.auto_increment.zip(cells).is_some_and(|(at, cells)| cells[at] == Source::Computed);
            let marks =
                if cells.is_some() && !renumbers && !restarts { table.marks() } else { Marks::default() };
            let mut copy = Table::new(info, (seqno, marks));
            if counts_on {
                copy.known = table.known;
            }
            Way::Copy(Box::new(copy), cells::Converter::new(self.compile, self.agreed_versions(seqno).rules))
        };
        checks.retain(|_| self.alter_rules.checks);
        let ids_from = alter.def.ids_from;
        let conditions = Conditions::new(self.compile, &def, &checks);
        Ok(Altering {
            def,
            from: None,
            way,
            is_rebuild,
            foreign,
            checks: (checks, conditions),
            ids_from,
            followers,
        })
    }

    fn have_parents(
        &self,
        seqno: Seqno,
        def: &TableDef,
        foreign: &[ForeignKey],
        row: &[Value],
    ) -> Result<(), Error> {
        match foreign.iter().find(|key| !self.has_parent(seqno, key, row)) {
            None => Ok(()),
            Some(key) => {
                let error = no_parent(def, key);
                Err(Error::Cells { code: error.code().0, why: error.to_string() })
            }
        }
    }

    fn end_alter(&mut self, seqno: Seqno, id: TableId, altering: Altering) {
        let Altering { def, way, ids_from, followers, .. } = altering;
        if def.foreign != self.tables[&id].info().def.foreign {
            self.tell_parents(seqno, &def);
        }
        for (child, def) in followers {
            self.redefine(seqno, child, def);
        }
        match way {
            Way::InPlace(info, built) => {
                let table = self.tables.get_mut(&id).expect("the alteration began with it");
                let mut old = std::mem::take(&mut table.indexes);
                let mut indexes: Vec<Index> = Vec::with_capacity(built.len());
                // New position of each kept index. An index is moved rather than cloned, because cloning is slow. If two new
                // keys use the same old index, the second key gets a clone.
                let mut went: Vec<Option<usize>> = vec![None; old.len()];
                for built in built {
                    let index = match built {
                        Built::Kept(at) => match went[at].replace(indexes.len()) {
                            None => std::mem::take(&mut old[at]),
                            Some(there) => indexes[there].clone(),
                        },
                        Built::New { mut index, .. } => {
                            index.left = seqno;
                            index
                        }
                    };
                    indexes.push(index);
                }
                table.indexes = indexes;
                let (name, marks) = (info.name().to_owned(), table.marks().all_below(ids_from));
                table.known.highest = table.known.highest.all_below(ids_from);
                if !table.names.contains(&name) {
                    table.names.push(name.clone());
                }
                self.set_head(id, TableHead { seqno, info, marks });
                self.name(id, name);
            }
            Way::Copy(mut copy, _) => {
                self.next_table += 1;
                let new = copy.info().id;
                copy.heads[0].marks = copy.heads[0].marks.all_below(ids_from);
                copy.known.highest = copy.known.highest.all_below(ids_from);
                copy.hash.add(&table_key(new), &catalogue::value(copy.head()));
                self.state.join(&copy.hash);
                self.take_out(seqno, id);
                self.add_table(*copy);
            }
        }
        self.catalogue_changed = seqno;
        self.refer();
    }
}

/// Checks a definition and returns its stored form. Foreign key errors keep their own error code.
pub(crate) fn admitted(compile: Compile, def: &TableDef) -> Result<TableDef, Error> {
    catalogue::normal(compile, def).map_err(|error| match error {
        Error::Cells { .. } => error,
        error => Error::Misuse { why: error.to_string() },
    })
}

/// The positions of the new columns for which an expression may give other results than before the ALTER.
pub fn changed_columns(old: &TableDef, new: &TableDef, cells: &[Source]) -> Vec<usize> {
    let is_same = |a: &Column, b: &Column| {
        // Members that are appended leave the numbers of the others as they are.
        let keeps_members = match (&a.members, &b.members) {
            (Some(a), Some(b)) => a.set == b.set && b.names.starts_with(&a.names),
            (a, b) => a == b,
        };
        (a.kind, a.form, a.collation, &a.generated) == (b.kind, b.form, b.collation, &b.generated)
            && (a.unsigned, a.zerofill) == (b.unsigned, b.zerofill)
            && (b.nullable || !a.nullable)
            && keeps_members
    };

    let stays =
        |to: usize| matches!(cells[to], Source::Column(at) if is_same(&old.columns[at], &new.columns[to]));
    (0..cells.len()).filter(|to| !stays(*to)).collect()
}

/// Returns whether every stored row remains valid under the new definition, apart from added and dropped columns.
fn rows_stay(old: &TableDef, new: &TableDef, cells: &[Source], mode: Option<Mode>) -> bool {
    let wider = |a: ColumnType, b: ColumnType| match (a, b) {
        (ColumnType::Text { chars_max: a }, ColumnType::Text { chars_max: b }) => a <= b,
        (ColumnType::Bytes { bytes_max: a }, ColumnType::Bytes { bytes_max: b }) => a <= b,
        (a, b) => a == b,
    };
    // A CHAR can be read as a VARCHAR of the same length. Other changes of `form` may change the stored bytes.
    let form = |a: &Column, b: &Column| match (a.form, b.form) {
        (Form::Fixed, Form::Fixed) => a.kind == b.kind || matches!(a.kind, ColumnType::Text { .. }),
        (_, Form::Fixed) => false,
        (a, b @ (Form::Scaled { .. } | Form::Json | Form::Year | Form::Bit(_) | Form::Geometry { .. })) => {
            a == b
        }
        _ => true,
    };
    // Members may be appended to an ENUM or SET.
    let more = |a: &Column, b: &Column| match (&a.members, &b.members) {
        (_, None) => true,
        (Some(a), Some(b)) => a.set == b.set && b.names.starts_with(&a.names),
        (None, Some(_)) => false,
    };
    let fits = |a: &Column, b: &Column| {
        wider(a.kind, b.kind)
            && form(a, b)
            && (b.nullable || !a.nullable)
            && more(a, b)
            && a.collation == b.collation
            && (a.unsigned || !b.unsigned)
    };
    let was = |column: &usize| &cells[*column];
    new.primary.iter().map(was).eq(&columns(&old.primary))
        && new.primary_parts == old.primary_parts
        && same_ids(old, new, cells)
        && cells.iter().zip(&new.columns).all(|(cell, column)| match cell {
            Source::Column(at) => fits(&old.columns[*at], column),
            Source::Value(value) => cells::addable(column, value, mode),
            Source::Computed => false,
        })
}

/// Returns whether both definitions store generated ids in the same way: in the same column, or in a hidden
/// key.
fn same_ids(old: &TableDef, new: &TableDef, cells: &[Source]) -> bool {
    match (old.auto_increment, new.auto_increment) {
        (Some(old), Some(new)) => cells[new] == Source::Column(old),
        (None, None) => old.primary.is_empty() == new.primary.is_empty(),
        _ => false,
    }
}

fn columns(places: &[usize]) -> Vec<Source> {
    places.iter().map(|at| Source::Column(*at)).collect()
}

/// Returns whether the indexes `old` and `new` have the same entries.
fn same(old: &IndexDef, new: &IndexDef, cells: &[Source]) -> bool {
    let part = |old: &IndexPart, new: &IndexPart| {
        cells[new.column] == Source::Column(old.column) && old.prefix == new.prefix && old.desc == new.desc
    };
    old.unique == new.unique
        && (old.fulltext, old.parser) == (new.fulltext, new.parser)
        && old.parts.len() == new.parts.len()
        && old.parts.iter().zip(&new.parts).all(|(old, new)| part(old, new))
}

/// Refuses a row that fails a CHECK condition. Evaluation errors are reported as errors of the ALTER
/// statement.
fn meets(def: &TableDef, checks: &(Vec<Check>, Conditions), row: &[Value]) -> Result<(), Error> {
    checks.1.hold(def, &checks.0, row).map_err(|error| match error {
        failed @ Error::Check { .. } => failed,
        error => Error::Cells { code: error.code().0, why: error.to_string() },
    })
}

/// Adds all versions of a row to the indexes being built.
fn enter(info: &TableInfo, built: &mut [Built], key: &[u8], row: Entry<'_>) -> Result<(), Error> {
    for (built, index_def) in built.iter_mut().zip(&info.def.indexes) {
        let Built::New { index, taken } = built else { continue };
        if let Some(now) = info.row(row.newest).filter(|_| !index_def.fulltext) {
            let (place, null) = index::place_of(info, index_def, &now);
            fits(&place, key)?;
            if index_def.unique && !null && !taken.insert(&place) {
                return Err(info.duplicate(Some(index_def), &row::kept(&now)));
            }
        }
        if let Some(now) = info.row(row.newest) {
            match index_def.fulltext {
                true => index.bytes += crate::fulltext::large::cost(info, index_def, &now, key),
                false => {
                    index::places(info, index_def, &now, |place| index.bytes += index::cost([&place], key))
                }
            }
        }
        for version in row.versions().filter_map(|version| info.row(version)) {
            let entries = &mut index.entries;
            index::places(info, index_def, &version, |place| _ = entries.insert(&index::entry(place, key)));
        }
    }
    Ok(())
}

fn fits(place: &[u8], key: &[u8]) -> Result<(), Error> {
    if place.len().max(key.len()) <= key::KEY_BYTES_MAX {
        return Ok(());
    }
    let why = format!("Specified key was too long; max key length is {} bytes", key::KEY_BYTES_MAX);
    Err(Error::Cells { code: 1071, why })
}

/// Writes a converted row into the new table, and returns it. `key` is its key in the old table.
fn copied(
    old: &TableInfo,
    copy: &mut Table,
    key: &[u8],
    new: Vec<Value>,
    seqno: Seqno,
) -> Result<Vec<Value>, Error> {
    let info = std::sync::Arc::clone(copy.info());
    let key = match (info.hidden_key(), old.hidden_key()) {
        (false, _) => info.key_of(&new),
        (true, true) => key.to_vec(),
        (true, false) => key::encode(&[Value::Int(copy.known_max() + 1)]),
    };
    if copy.rows.get(&key).is_some() {
        return Err(info.duplicate(None, &new));
    }
    for (at, def) in info.def.indexes.iter().enumerate().filter(|(_, def)| !def.fulltext) {
        let (place, null) = index::place(&info, def, |column| new[column].clone());
        fits(&place, &key)?;
        if def.unique && !null && copy.holder(at, &place, |_| false).0.is_some() {
            return Err(info.duplicate(Some(def), &new));
        }
    }
    fits(&[], &key)?;
    let version = Version { seqno, body: Body::Row(&row::encode(&new)) };
    if let Some(id) = version.raw().and_then(|row| copy.known.see(&info, &key, row)) {
        copy.heads[0].marks.lift(class_of(id), id);
    }
    let value = row_value(version).expect("a row is remembered");
    copy.hash.add(&row_key(info.id, &key), &value);
    copy.live += 1;
    index::enter(&mut copy.indexes, &mut [], &info, &key, version);
    copy.rows.insert(&key, version);
    Ok(new)
}
