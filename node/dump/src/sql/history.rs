//! Writes all versions of the rows of a system-versioned table. A restore into MariaDB loads them in place of its rows.

use super::dump::Inserts;
use super::from_mariadb::{Columns, TableName};
use super::literal::{name, text};
use super::mariadb::MariaDb;
use super::names::files_in;
use anyhow::Result;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// It is beside `sql`, whose files would otherwise have the current rows twice.
const DIR: &str = "history";
/// It lets an INSERT give the period of a row. MariaDB has it since 10.11.
pub(super) const VARIABLE: &str = "system_versioning_insert_history";

/// The files of a backup, by the names of those with the tables' current rows.
pub(super) fn files(backup: &Path) -> Result<BTreeMap<String, PathBuf>> {
    if backup.join(DIR).exists() { files_in(&backup.join(DIR)) } else { Ok(BTreeMap::new()) }
}

/// Returns false, and writes nothing, if the server could not load the history.
pub(super) fn write(server: &mut MariaDb, table: &TableName, backup: &Path) -> Result<bool> {
    let declared = server.catalogue(format!(
        "SELECT column_name, data_type FROM information_schema.columns WHERE table_schema = BINARY {} \
         AND table_name = BINARY {} AND generation_expression IN ('ROW START', 'ROW END')",
        text(&table.0),
        text(&table.1)
    ))?;
    // Periods of transaction ids mean nothing on another server.
    let has_ids = declared.iter().any(|column| column[1] != "timestamp");
    if has_ids || server.texts(format!("SHOW VARIABLES LIKE '{VARIABLE}'"))?.is_empty() {
        return Ok(false);
    }

    let period: Vec<String> = match declared.is_empty() {
        true => vec![name("row_start"), name("row_end")],
        false => declared.iter().map(|column| name(&column[0])).collect(),
    };
    let dir = backup.join(DIR);
    std::fs::create_dir_all(&dir)?;
    let columns = Columns::of(server, table)?.of_all_versions(period);
    columns.write(server, table, Inserts::new(&dir, &table.0, &table.1, columns.names())).map(|_| true)
}

/// Removes the files of an attempt that has failed.
pub(super) fn remove(backup: &Path) -> std::io::Result<()> {
    if backup.join(DIR).exists() { std::fs::remove_dir_all(backup.join(DIR)) } else { Ok(()) }
}
