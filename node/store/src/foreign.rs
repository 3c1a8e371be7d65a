//! Foreign keys between table definitions: which references are allowed, and which index is used to find a
//! row's parent or children.
//!
//! Invariant: when a table gets a new foreign key, the parent table's schema version increases. So a
//! transaction is refused if it wrote to the parent without knowing the new foreign key. The apply step
//! therefore need not check rows again. A transaction's lookups of parent and child rows are certified like
//! any other read.
//! Not here: rows (`txn::foreign`), the meaning of statements (the SQL crate).

use crate::apply::PRIMARY;
use crate::catalogue::NAME_CHARS_MAX;
use crate::definition::{ColumnType, ForeignKey, Referential, TableDef};
use crate::error::Error;
use crate::op::Source;
use crate::store::Store;
use crate::table::{TableHead, TableId, TableInfo};
use crate::value::Value;
use crate::zoo::{self, Bug};
use crate::{key, names};
use plait_base::Seqno;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

/// Access path: the index used to look up rows. The lookup uses the leading columns of that index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Path {
    /// All columns of the primary key; at most one row.
    Row,
    /// The first columns of the primary key.
    Primary,
    Index(usize),
}

/// Finds a key that begins with `columns`; `None` if there is no such key.
pub fn path(def: &TableDef, columns: &[usize]) -> Option<Path> {
    if def.primary == columns && def.whole_primary() == columns {
        return Some(Path::Row);
    }
    if def.whole_primary().starts_with(columns) {
        return Some(Path::Primary);
    }
    let begins = |index: &crate::IndexDef| {
        let parts = index.parts.iter().take(columns.len());
        !index.fulltext
            && index.parts.len() >= columns.len()
            && parts.zip(columns).all(|(part, column)| part.column == *column && part.prefix == 0)
    };
    // Prefer a unique key, because a lookup then finds at most one row.
    let unique = def.indexes.iter().position(|index| index.unique && begins(index));
    unique.or_else(|| def.indexes.iter().position(begins)).map(Path::Index)
}

/// Positions of the parent columns that a foreign key refers to; `None` if any of them is missing.
pub(crate) fn parent_columns(key: &ForeignKey, parent: &TableDef) -> Option<Vec<usize>> {
    let place = |name: &String| parent.columns.iter().position(|c| c.name.eq_ignore_ascii_case(name));
    key.parent_columns.iter().map(place).collect()
}

/// Name of the key used to look up rows in the parent table.
pub fn parent_key<'d>(key: &ForeignKey, parent: &'d TableDef) -> Option<&'d str> {
    Some(match path(parent, &parent_columns(key, parent)?)? {
        Path::Row | Path::Primary => PRIMARY,
        Path::Index(at) => &parent.indexes[at].name,
    })
}

/// Encodes the row's values in `columns` bytewise, to see if they changed. Returns `None` if any value is NULL; such a row has no parent.
pub(crate) fn values(row: &[Value], columns: &[usize]) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(columns.len() * 10);
    for at in columns {
        match &row[*at] {
            Value::Null => return None,
            value => key::push(&mut out, value),
        }
    }
    Some(out)
}

/// Encodes the row's values in `columns` for a lookup in the columns `targets` of the table `def`.
pub(crate) fn place(row: &[Value], columns: &[usize], def: &TableDef, targets: &[usize]) -> Vec<u8> {
    let mut out = Vec::with_capacity(columns.len() * 10);
    for (at, target) in columns.iter().zip(targets) {
        key::push_as(&mut out, &row[*at], def.columns[*target].order());
    }
    out
}

fn quoted(names: impl Iterator<Item = impl AsRef<str>>) -> String {
    names.map(|name| format!("`{}`", name.as_ref().replace('`', "``"))).collect::<Vec<_>>().join(", ")
}

/// Formats a foreign key as SQL, in MySQL's style.
pub fn shown(def: &TableDef, key: &ForeignKey) -> String {
    let columns = quoted(key.columns.iter().filter_map(|at| def.columns.get(*at)).map(|c| &c.name));
    let action = |when: &str, what: Referential| match what {
        Referential::NoAction => String::new(),
        other => format!(" ON {when} {}", rule(other)),
    };
    format!(
        "CONSTRAINT {} FOREIGN KEY ({columns}) REFERENCES {} ({}){}{}",
        quoted([&key.name].into_iter()),
        parent_shown(def, key),
        quoted(key.parent_columns.iter()),
        action("DELETE", key.on_delete),
        action("UPDATE", key.on_update),
    )
}

/// The quoted name of a foreign key's parent, with its database if that is another one. The store does not know the
/// name of the home database: the placeholder [`HOME`] stands for it.
fn parent_shown(def: &TableDef, key: &ForeignKey) -> String {
    let (database, table) = names::split(&key.parent);
    let table = quoted([table].into_iter());
    match database {
        same if same == names::split(&def.name).0 => table,
        Some(database) => format!("{}.{table}", quoted([database].into_iter())),
        None => format!("{HOME}.{table}"),
    }
}

/// Stands for the home database in the text of a foreign key.
pub const HOME: &str = "``";

pub fn rule(action: Referential) -> &'static str {
    match action {
        Referential::NoAction => "NO ACTION",
        Referential::Restrict => "RESTRICT",
        Referential::Cascade => "CASCADE",
        Referential::SetNull => "SET NULL",
    }
}

pub(crate) fn no_parent(def: &TableDef, key: &ForeignKey) -> Error {
    Error::NoParent { table: def.name.clone(), constraint: shown(def, key) }
}

pub(crate) fn has_children(def: &TableDef, key: &ForeignKey) -> Error {
    Error::HasChildren { table: def.name.clone(), constraint: shown(def, key) }
}

fn refuse(code: u16, why: String) -> Error {
    Error::Cells { code, why }
}

/// Checks the foreign keys of a definition without looking at other tables.
pub(crate) fn own(def: &TableDef) -> Result<(), Error> {
    for (at, key) in def.foreign.iter().enumerate() {
        let name = &key.name;
        if name.is_empty() || name.chars().count() > NAME_CHARS_MAX {
            let shown: String = name.chars().take(NAME_CHARS_MAX).collect();
            return Err(refuse(1059, format!("Identifier name '{shown}…' is too long")));
        }
        if def.foreign[..at].iter().any(|other| other.name.eq_ignore_ascii_case(name)) {
            return Err(refuse(1826, format!("Duplicate foreign key constraint name '{name}'")));
        }
        if key.columns.is_empty() || key.columns.len() != key.parent_columns.len() {
            let why = format!(
                "Incorrect foreign key definition for '{name}': Key reference and table reference don't match"
            );
            return Err(refuse(1239, why));
        }
        if let Some(at) = key.columns.iter().find(|at| **at >= def.columns.len()) {
            return Err(refuse(1072, format!("Key column {at} doesn't exist in table")));
        }
        if path(def, &key.columns).is_none() {
            let why = format!("foreign key '{name}' has no key of its table that begins with its columns");
            return Err(Error::Misuse { why });
        }
        let sets_null = [key.on_delete, key.on_update].contains(&Referential::SetNull);
        let fixed = key.columns.iter().map(|at| &def.columns[*at]).find(|column| !column.nullable);
        if let Some(column) = fixed.filter(|_| sets_null) {
            let why = format!(
                "Column '{}' cannot be NOT NULL: needed in a foreign key constraint '{name}' SET NULL",
                column.name
            );
            return Err(refuse(1830, why));
        }
    }
    Ok(())
}

/// Checks that a foreign key fits its parent table.
fn fits(def: &TableDef, key: &ForeignKey, parent: &TableDef) -> Result<(), Error> {
    let name = &key.name;
    let Some(places) = parent_columns(key, parent) else {
        let missing = key.parent_columns.iter().find(|n| !parent.columns.iter().any(|c| c.name == **n));
        let missing = missing.map_or("", String::as_str);
        let why = format!(
            "Failed to add the foreign key constraint. Missing column '{missing}' for constraint '{name}' in the \
             referenced table '{}'",
            parent.name
        );
        return Err(refuse(3734, why));
    };
    for (own, theirs) in key.columns.iter().zip(&places) {
        let (own, theirs) = (&def.columns[*own], &parent.columns[*theirs]);
        let alike = match (own.kind, theirs.kind) {
            (ColumnType::Text { .. }, ColumnType::Text { .. }) => own.collation == theirs.collation,
            (ColumnType::Bytes { .. }, ColumnType::Bytes { .. }) => true,
            (a, b) => a == b,
        };
        if !alike {
            let why = format!(
                "Referencing column '{}' and referenced column '{}' in foreign key constraint '{name}' are \
                 incompatible.",
                own.name, theirs.name
            );
            return Err(refuse(3780, why));
        }
    }
    if path(parent, &places).is_none() {
        let why = format!(
            "Failed to add the foreign key constraint. Missing index for constraint '{name}' in the referenced \
             table '{}'",
            parent.name
        );
        return Err(refuse(1822, why));
    }
    Ok(())
}

/// Describes how an ALTER renames a table and its columns.
pub(crate) struct Renamed<'a> {
    pub old: &'a TableDef,
    pub new: &'a TableDef,
    /// Source of each new column; `None` means that the columns are unchanged.
    pub cells: Option<&'a [Source]>,
}

impl Renamed<'_> {
    /// The altered table's own foreign keys, with self-references updated to the new names.
    pub(crate) fn own(&self) -> Result<Vec<ForeignKey>, Error> {
        let was = |key: &ForeignKey| self.old.foreign.iter().any(|old| old.name == key.name);
        let one = |key: &ForeignKey| match key.parent == self.old.name && was(key) {
            true => self.followed(&self.new.name, key),
            false => Ok(key.clone()),
        };
        self.new.foreign.iter().map(one).collect()
    }

    /// Updates the table and column names in a foreign key after its parent table was altered. Fails if a
    /// referenced column was dropped.
    fn followed(&self, child: &str, key: &ForeignKey) -> Result<ForeignKey, Error> {
        let mut key = ForeignKey { parent: self.new.name.clone(), ..key.clone() };
        let Some(cells) = self.cells else { return Ok(key) };
        for name in &mut key.parent_columns {
            let Some(old) = self.old.columns.iter().position(|c| c.name.eq_ignore_ascii_case(name)) else {
                continue;
            };
            match cells.iter().position(|cell| *cell == Source::Column(old)) {
                Some(new) => name.clone_from(&self.new.columns[new].name),
                None => {
                    let why = format!(
                        "Cannot drop column '{name}': needed in a foreign key constraint '{}' of table '{child}'",
                        key.name
                    );
                    return Err(refuse(1829, why));
                }
            }
        }
        Ok(key)
    }
}

impl Store {
    /// Tables whose foreign keys refer to table `name`, as of the newest applied operation.
    pub(crate) fn referrers(&self, name: &str) -> &[TableId] {
        self.referrers.get(name).map_or(&[], Vec::as_slice)
    }

    /// Returns whether a foreign key refers to this column.
    pub fn is_named(&self, info: &TableInfo, column: usize) -> bool {
        let name = &info.def.columns[column].name;
        let names = |key: &ForeignKey| {
            key.parent == info.name() && key.parent_columns.iter().any(|one| one.eq_ignore_ascii_case(name))
        };
        self.referrers(info.name()).iter().any(|id| self.tables[id].info().def.foreign.iter().any(names))
    }

    /// Rebuilds the list of references between tables. Called after each change of the catalogue.
    pub(crate) fn refer(&mut self) {
        let mut referrers: BTreeMap<String, Vec<TableId>> = BTreeMap::new();
        for (id, table) in self.tables.iter().filter(|(_, table)| table.dropped.is_none()) {
            for key in &table.info().def.foreign {
                let list = referrers.entry(key.parent.clone()).or_default();
                if list.last() != Some(id) {
                    list.push(*id);
                }
            }
        }

        if referrers != self.referrers {
            self.referrers = referrers;
            self.referrers_changed = self.catalogue_changed;
        }
    }

    /// Returns the definitions of all tables with a foreign key to the given table. Skips the table `besides`.
    fn children(
        &self,
        name: &str,
        besides: Option<TableId>,
    ) -> impl Iterator<Item = (TableId, Arc<TableInfo>)> {
        let others = self.referrers(name).iter().filter(move |id| Some(**id) != besides);
        others.map(|id| (*id, Arc::clone(self.tables[id].info()))).collect::<Vec<_>>().into_iter()
    }

    /// Checks the foreign keys of a new or altered definition against the other tables. `was` is the old definition of
    /// an altered table.
    pub(crate) fn admit_foreign(
        &self,
        seqno: Seqno,
        was: Option<&TableInfo>,
        def: &TableDef,
        unchecked: bool,
    ) -> Result<(), Error> {
        for key in &def.foreign {
            let others = self.tables.iter().filter(|(_, table)| table.dropped.is_none());
            let mut others = others.filter(|(other, _)| was.is_none_or(|was| was.id != **other));
            let taken = |other: &ForeignKey| other.name.eq_ignore_ascii_case(&key.name);
            let beside = |other: &TableDef| names::split(&other.name).0 == names::split(&def.name).0;
            if others
                .any(|(_, table)| table.info().def.foreign.iter().any(taken) && beside(&table.info().def))
            {
                return Err(refuse(1826, format!("Duplicate foreign key constraint name '{}'", key.name)));
            }
            if unchecked {
                continue;
            }
            let old = was.filter(|was| was.def.foreign.iter().any(|old| old.name == key.name));
            if key.parent == def.name {
                fits(def, key, def)?;
                // During the ALTER, parent rows are looked up in the old table. So a new self-referencing foreign key must
                // also fit the old definition.
                if let (Some(was), None) = (was, old) {
                    fits(def, key, &was.def)?;
                }
                continue;
            }
            match self.table(&key.parent, seqno) {
                Some(parent) => fits(def, key, &parent.def)?,
                // The parent table was already missing before this ALTER.
                None if old.is_some() => {}
                None => {
                    let why = format!("Failed to open the referenced table '{}'", key.parent);
                    return Err(refuse(1824, why));
                }
            }
        }
        Ok(())
    }

    /// Checks that a new table fits the existing foreign keys that refer to it.
    pub(crate) fn admit_parent(&self, def: &TableDef, unchecked: bool) -> Result<(), Error> {
        let children = self.children(&def.name, None).filter(|_| !unchecked);
        for (_, child) in children {
            for key in child.def.foreign.iter().filter(|key| key.parent == def.name) {
                fits(&child.def, key, def)?;
            }
        }
        Ok(())
    }

    /// Returns updated definitions for the child tables of an altered table. Fails if a foreign key would become
    /// invalid. Self-references are not included; they are in `renamed.new`.
    pub(crate) fn followers(
        &self,
        id: TableId,
        renamed: &Renamed<'_>,
        unchecked: bool,
    ) -> Result<Vec<(TableId, TableDef)>, Error> {
        let mut followers = Vec::new();
        for (child, info) in self.children(&renamed.old.name, Some(id)) {
            let mut def = info.def.clone();
            for key in def.foreign.iter_mut().filter(|key| key.parent == renamed.old.name) {
                *key = match renamed.followed(info.name(), key) {
                    Err(_) if unchecked => continue,
                    followed => followed?,
                };
            }
            for key in def.foreign.iter().filter(|key| key.parent == renamed.new.name && !unchecked) {
                self.still(&info, key, renamed)?;
            }
            if def != info.def {
                followers.push((child, def));
            }
        }
        Ok(followers)
    }

    /// Checks that an altered table still fits a child's foreign key; the error names the missing key or the changed
    /// column.
    fn still(&self, child: &TableInfo, key: &ForeignKey, renamed: &Renamed<'_>) -> Result<(), Error> {
        let lost = match fits(&child.def, key, renamed.new) {
            Err(Error::Cells { code: 1822, .. }) => renamed.lost(child, key),
            other => return other,
        };
        let why = format!("Cannot drop index '{lost}': needed in a foreign key constraint");
        Err(refuse(1553, why))
    }

    /// Increases the schema version of the parent tables. This prevents a transaction from committing if it wrote
    /// to a parent without knowing the new child table.
    pub(crate) fn tell_parents(&mut self, seqno: Seqno, def: &TableDef) {
        for key in def.foreign.iter().filter(|key| key.parent != def.name && !zoo::on(Bug::ParentNotTold)) {
            let Some(info) = self.table(&key.parent, seqno).map(Arc::clone) else { continue };
            let id = info.id;
            self.redefine(seqno, id, info.def.clone());
        }
    }

    /// Replaces a table's definition and increments its schema version.
    pub(crate) fn redefine(&mut self, seqno: Seqno, id: TableId, def: TableDef) {
        let table = &self.tables[&id];
        let (info, marks) = (table.info(), table.marks());
        let info = info.altered(seqno, def, None, self.compile);
        self.set_head(id, TableHead { seqno, info: info.into(), marks });
    }

    /// Refuses to drop a table if another table has a foreign key to it.
    pub(crate) fn admit_drop(
        &self,
        info: &TableInfo,
        along: &[String],
        unchecked: bool,
    ) -> Result<(), Error> {
        let mut children = self.children(info.name(), Some(info.id));
        let left = children.find(|(_, child)| !along.iter().any(|name| name == child.name()));
        match left.filter(|_| !unchecked) {
            None => Ok(()),
            Some((_, child)) => {
                let key = child.def.foreign.iter().find(|key| key.parent == info.name());
                let why = format!(
                    "Cannot drop table '{}' referenced by a foreign key constraint '{}' on table '{}'.",
                    info.name(),
                    key.map_or("", |key| &key.name),
                    child.name()
                );
                Err(refuse(3730, why))
            }
        }
    }

    /// Refuses to truncate a table if another table has a foreign key to it.
    pub(crate) fn admit_truncate(&self, info: &TableInfo, unchecked: bool) -> Result<(), Error> {
        let child = self.children(info.name(), Some(info.id)).next().filter(|_| !unchecked);
        let Some((_, child)) = child else { return Ok(()) };
        let key = child.def.foreign.iter().find(|key| key.parent == info.name());
        let constraint = key.map_or_else(String::new, |key| shown(&child.def, key));
        let why = format!(
            "Cannot truncate a table referenced in a foreign key constraint ({}, {constraint})",
            names::quoted(child.name())
        );
        Err(refuse(1701, why))
    }

    /// Returns whether the parent of `row` exists in the newest state.
    pub(crate) fn has_parent(&self, seqno: Seqno, key: &ForeignKey, row: &[Value]) -> bool {
        if values(row, &key.columns).is_none() {
            return true;
        }
        let Some(parent) = self.table(&key.parent, seqno) else { return false };
        let Some(columns) = parent_columns(key, &parent.def) else { return false };
        let (table, place) = (&self.tables[&parent.id], place(row, &key.columns, &parent.def, &columns));
        let end = key::past(&place);
        let range = (Bound::Included(place.as_slice()), Bound::Excluded(end.as_slice()));
        match path(&parent.def, &columns) {
            None => false,
            Some(Path::Row) => table.rows.get(place.as_slice()).is_some_and(|entry| entry.newest.is_row()),
            Some(Path::Primary) => table.rows.between(range).any(|(_, entry)| entry.newest.is_row()),
            Some(Path::Index(at)) => {
                let (info, def) = (table.info(), &parent.def.indexes[at]);
                table.indexes[at].entries.keys(range).any(|entry| {
                    let (values, key) = crate::index::split(def, entry);
                    let newest = table.rows.get(key).map(|row| row.newest);
                    crate::index::stands(info, def, newest, values)
                })
            }
        }
    }
}

impl Renamed<'_> {
    /// Name of the dropped key that was used to look up parent rows.
    fn lost(&self, child: &TableInfo, key: &ForeignKey) -> String {
        let before = child.def.foreign.iter().find(|before| before.name == key.name).unwrap_or(key);
        parent_key(before, self.old).unwrap_or(PRIMARY).to_owned()
    }
}
