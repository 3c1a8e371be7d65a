//! Runs the SQL of a backup on an empty store.

use super::engine::Engine;
use super::literal::name;
use super::{DIR, USERS, VIEWS};
use crate::manifest::{Ids, Manifest};
use anyhow::{Context, Result, ensure};
use plait_host::config::Config;
use plait_sql::Login;
use plait_store::{Store, names};
use std::io::{BufRead, BufReader};
use std::path::Path;

/// Number of characters of a statement that an error shows.
const SHOWN_MAX: usize = 120;

fn each_statement(path: &Path, each: &mut dyn FnMut(String) -> Result<()>) -> Result<()> {
    let (mut file, mut statement) = (BufReader::new(std::fs::File::open(path)?), String::new());
    file.read_line(&mut statement)?;
    let delimiter = statement.strip_prefix("DELIMITER ").context("it has no delimiter")?.to_owned();
    statement.clear();
    loop {
        let before = statement.len();
        if file.read_line(&mut statement)? == 0 {
            ensure!(before == 0, "it ends inside a statement");
            return Ok(());
        }
        if statement[before..] == delimiter {
            statement.truncate(before.saturating_sub(1));
            each(std::mem::take(&mut statement))?;
        }
    }
}

/// Returns the store, and the views and grants that could not be made. No table gives out an id below one in `floors`.
pub fn load(
    config: &Config,
    dir: &Path,
    manifest: &Manifest,
    floors: &[Ids],
) -> Result<(Store, Vec<String>)> {
    let store = Store::new(config.limits.store.clone(), 0, plait_sql::compile_check);
    let mut engine = Engine::new(store, &config.sql, &manifest.database, manifest.taken_us)?;
    let files = std::fs::read_dir(dir.join(DIR)).context(DIR)?.map(|entry| Ok(entry?.path()));
    let (mut files, mut left_out) = (files.collect::<Result<Vec<_>>>()?, Vec::new());
    files.sort();
    for path in &files {
        let mut run = |statement: String| {
            let may_fail = path.ends_with(VIEWS) || path.ends_with(USERS) && statement.starts_with("GRANT");
            let shown: String = statement.chars().take(SHOWN_MAX).collect();
            match engine.run(statement, &mut |_| Ok(())) {
                Err(error) if may_fail => left_out.push(format!("{shown}: {error}")),
                ran => ran.context(shown)?,
            }
            Ok(())
        };
        each_statement(path, &mut run).with_context(|| path.display().to_string())?;
    }
    for password in &manifest.passwords {
        let op = Login::set_hashes(&engine.store, &password.user, &password.host, password.hashes.clone());
        engine.apply(&op.with_context(|| format!("the user {} is missing", password.user))?);
    }
    let mut rows = 0;
    for info in engine.store.tables(engine.store.applied()).iter().filter(|it| !names::is_hidden(it.name())) {
        rows += engine.store.rows_about(info.id);
        let (dotted, (database, table)) = (names::dotted(info.name().to_owned()), names::split(info.name()));
        let Some(own) = manifest.ids.iter().find(|ids| ids.table == dotted) else { continue };
        let same = floors.iter().filter(|ids| ids.table == own.table || ids.number == own.number);
        if let Some(next) = same.map(|ids| ids.next).max().filter(|next| *next > own.next) {
            let table = format!("{}.{}", name(database.unwrap_or(&manifest.database)), name(table));
            engine.texts(format!("ALTER TABLE {table} AUTO_INCREMENT = {next}"))?;
        }
    }
    ensure!(
        rows == manifest.counts.rows,
        "{rows} rows were loaded, and the backup had {}",
        manifest.counts.rows
    );
    Ok((engine.store, left_out))
}
