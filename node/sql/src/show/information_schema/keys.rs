//! The tables of `information_schema` that describe keys and constraints.

use super::Rows;
use crate::show::tables::{key_cells, keys};
use crate::show::{Catalogue, Listed, NULL, row};
use plait_store::{PRIMARY, foreign};

pub fn statistics(it: &mut Catalogue<'_>, table: &Listed) -> Rows {
    let mut rows = Vec::new();
    for mut cells in key_cells(it, table) {
        cells.splice(1..1, row![&table.database]);
        rows.push([row!["def", &table.database, &table.name], cells].concat());
    }
    rows
}

pub fn constraints(_: &mut Catalogue<'_>, Listed { database, name: table, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    let mut add =
        |name: &str, kind: &str| rows.push(row!["def", database, name, database, table, kind, true]);
    for key in keys(&info.def).iter().filter(|key| key.unique) {
        add(&key.name, if key.name == PRIMARY { "PRIMARY KEY" } else { "UNIQUE" });
    }
    info.def.foreign.iter().for_each(|key| add(&key.name, "FOREIGN KEY"));
    info.def.checks.iter().for_each(|check| add(&check.name, "CHECK"));
    rows
}

pub fn checks(_: &mut Catalogue<'_>, Listed { database, name, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    for check in &info.def.checks {
        let level = if check.column.is_some() { "Column" } else { "Table" };
        rows.push(row![
            "def",
            database,
            name,
            &check.name,
            level,
            crate::parse::complete::shown(&check.condition)
        ]);
    }
    rows
}

/// Lists the columns of unique keys and foreign keys. For foreign keys, also lists the referenced columns.
pub fn key_columns(it: &mut Catalogue<'_>, Listed { database, name: table, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    let own = |key: &str, column: usize, at: usize| {
        row!["def", database, key, "def", database, table, &info.def.columns[column].name, at + 1]
    };
    for key in keys(&info.def).iter().filter(|key| key.unique) {
        for (at, part) in
            key.parts.iter().enumerate().filter(|(_, part)| !info.def.columns[part.column].hidden)
        {
            rows.push([own(&key.name, part.column, at), row![NULL, NULL, NULL, NULL]].concat());
        }
    }
    for key in &info.def.foreign {
        let (schema, parent) = it.vars.split(&key.parent);
        for (at, (column, theirs)) in key.columns.iter().zip(&key.parent_columns).enumerate() {
            rows.push([own(&key.name, *column, at), row![at + 1, schema, parent, theirs]].concat());
        }
    }
    rows
}

pub fn references(it: &mut Catalogue<'_>, Listed { database, name, info }: &Listed) -> Rows {
    let mut rows = Vec::new();
    for key in &info.def.foreign {
        let (found, (schema, parent)) =
            (it.txn.table_if_any(it.store, &key.parent), it.vars.split(&key.parent));
        let unique = found.as_ref().and_then(|parent| foreign::parent_key(key, &parent.def));
        let (update, delete) = (foreign::rule(key.on_update), foreign::rule(key.on_delete));
        rows.push(row![
            "def", database, &key.name, "def", schema, unique, "NONE", update, delete, name, parent
        ]);
    }
    rows
}
