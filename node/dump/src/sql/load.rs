//! Runs the SQL of a backup on an empty store, or on a new MariaDB server.
//!
//! Invariant: all rows come back, or the load fails. A definition that is broken costs only itself, and is named.

use super::engine::Engine;
use super::literal::{name, unquoted};
use super::mariadb::{MariaDb, Server};
use super::names::{file_of, files};
use super::rescue::rescue;
use super::{
    DIR, MARIADB_FIRST, MARIADB_LAST, MODE, PROGRAMS, TABLES, USERS, VIEWS, from_mariadb, history, moved,
    storage,
};
use crate::manifest::{Ids, Manifest};
use anyhow::{Context, Result, ensure};
use plait_base::lexer::{Kind, Lexer};
use plait_sql::{Client, Login};
use plait_store::{Store, names};
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};

/// Number of characters of a statement that an error shows.
const SHOWN_MAX: usize = 120;
/// Takes the place of [`MODE`]. In the tables and views of older releases, `||` stands for CONCAT, and never for OR.
const LOADING_MODE: &str = "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES,PIPES_AS_CONCAT'";

pub(super) fn each_statement(path: &Path, each: &mut dyn FnMut(String) -> Result<()>) -> Result<()> {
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
            crate::progress::add(statement.len() as u64);
            statement.truncate(before.saturating_sub(1));
            each(std::mem::take(&mut statement))?;
        }
    }
}

fn start_of(statement: &str) -> String {
    statement.chars().take(SHOWN_MAX).collect()
}

/// The kind and the name of the table, view or program that a statement creates.
fn created(statement: &str) -> Option<(String, String)> {
    let words =
        Lexer::new(statement.strip_prefix("CREATE ")?).map(|it| (it.kind, &statement[7..][it.start..it.end]));
    let mut rest =
        words.skip_while(|(_, word)| !["TABLE", "VIEW", "TRIGGER", "FUNCTION", "PROCEDURE"].contains(word));
    let ((_, kind), (Kind::Name, name)) = (rest.next()?, rest.next()?) else { return None };
    Some((kind.to_lowercase(), unquoted(name)))
}

/// A session that runs the statements of a backup.
pub(super) trait Target {
    fn execute(&mut self, statement: String) -> Result<()>;
}

impl Target for Engine {
    fn execute(&mut self, statement: String) -> Result<()> {
        if self.insert_directly(&statement).is_some() {
            return Ok(());
        }
        self.run(statement, &mut |_| Ok(()))
    }
}

struct Load<T> {
    engine: T,
    /// Set if Plait's definitions are loaded into MariaDB, which gets their declared engines and options from it.
    declaring: Option<Manifest>,
    dir: PathBuf,
    /// See [`files`].
    files: BTreeMap<String, PathBuf>,
    with_rows: bool,
    /// The database that the last USE has selected.
    database: String,
    /// One sentence for each definition that has not come back whole.
    left_out: Vec<String>,
}

impl Load<Engine> {
    fn new(store: Store, client: Client, dir: &Path, manifest: &Manifest, with_rows: bool) -> Result<Self> {
        let (home, loads_old_views) = (manifest.database.clone(), !manifest.has_complete_definitions);
        let client =
            Client { home, loads_old_views, backup_rules: Some(manifest.expression_rules()), ..client };
        let mut engine = Engine::new(store, client, manifest.taken_us)?;
        if manifest.has_complete_definitions {
            engine.use_newest_rules();
        }
        Load::on(engine, dir, with_rows)
    }
}

impl<T: Target> Load<T> {
    fn on(engine: T, dir: &Path, with_rows: bool) -> Result<Self> {
        Ok(Load {
            engine,
            declaring: None,
            dir: dir.join(DIR),
            files: files(dir)?,
            with_rows,
            database: String::new(),
            left_out: Vec::new(),
        })
    }

    fn run(&mut self, statement: String) -> Result<()> {
        if let Some(database) = statement.strip_prefix("USE ") {
            self.database = unquoted(database);
        }
        self.engine.execute(if statement == MODE { LOADING_MODE.to_owned() } else { statement })
    }

    /// Runs a statement without which the load fails.
    fn must(&mut self, statement: String) -> Result<()> {
        let start = start_of(&statement);
        self.run(statement).context(start)
    }

    fn file(&mut self, file: &str, each: &mut dyn FnMut(&mut Self, String) -> Result<()>) -> Result<()> {
        let path = self.files.get(file).cloned().unwrap_or_else(|| self.dir.join(file));
        each_statement(&path, &mut |statement| each(self, statement))
            .with_context(|| path.display().to_string())
    }

    /// Creates a table, in place of an earlier attempt, and fills it. The outer error is one of reading its file.
    fn attempt(&mut self, table: &str, create: String) -> Result<Result<()>> {
        let (file, mut outcome) = (file_of(&self.database, table), Ok(()));
        let mut run = |load: &mut Self, statement| {
            if outcome.is_ok() {
                outcome = load.run(statement);
            }
            Ok(())
        };
        run(self, format!("DROP TABLE IF EXISTS {}", name(table)))?;
        run(self, create)?;
        if self.with_rows && self.files.contains_key(&file) {
            self.file(&file, &mut run)?;
        }
        Ok(outcome)
    }

    /// Creates and fills a table with its declared engine and options. Returns false, and says why, if that fails.
    fn as_declared(&mut self, table: &str, create: &str) -> Result<bool> {
        let declared =
            self.declaring.as_ref().and_then(|it| it.storage.get(&it.dotted(&self.database, table)));
        let Some((declared, lacking)) = declared.map(|it| storage::for_mariadb(create, it)) else {
            return Ok(false);
        };
        let whole = format!("{}.{table}", self.database);
        let lacks = |option| format!("the option {option} of {whole} is left out: MariaDB has none");
        self.left_out.extend(lacking.iter().map(lacks));
        if declared == create {
            return Ok(false);
        }

        let Err(error) = self.attempt(table, declared)? else { return Ok(true) };
        self.left_out
            .push(format!("{whole} is a table of InnoDB without its declared engine and options: {error}"));
        Ok(false)
    }

    fn tables(&mut self) -> Result<()> {
        self.file(TABLES, &mut |load, statement| {
            let Some((_, table)) = created(&statement) else { return load.must(statement) };
            if !load.as_declared(&table, &statement)? && load.attempt(&table, statement.clone())?.is_err() {
                let whole = format!("{}.{table}", load.database);
                let lost = rescue(&statement, &whole, &mut |create| load.attempt(&table, create))?;
                load.left_out.extend(lost);
            }
            Ok(())
        })
    }

    /// Runs a statement that may be broken. Returns the sentence that says so.
    fn may_fail(&mut self, statement: String) -> Result<Option<String>> {
        let what = match created(&statement) {
            Some((kind, name)) => format!("the {kind} {}.{name}", self.database),
            None if ["GRANT ", "CREATE DEFINER"].iter().any(|it| statement.starts_with(it)) => {
                start_of(&statement)
            }
            None => return self.must(statement).map(|()| None),
        };
        Ok(self.run(statement).err().map(|error| format!("{what} is left out: {error}")))
    }

    fn each_alone(&mut self, file: &str) -> Result<()> {
        self.file(file, &mut |load, statement| {
            let lost = load.may_fail(statement)?;
            load.left_out.extend(lost);
            Ok(())
        })
    }

    /// Runs a file of the objects that only MariaDB knows, if the backup has it.
    fn only_mariadb(&mut self, file: &str) -> Result<()> {
        if !self.files.contains_key(file) {
            return Ok(());
        }
        self.file(file, &mut |load, statement| {
            // The rest of an account's statement may have its password.
            let start = start_of(statement.split(" IDENTIFIED ").next().unwrap_or_default());
            let lost = load.run(statement).err().map(|error| format!("{start} is left out: {error}"));
            load.left_out.extend(lost);
            Ok(())
        })
    }

    /// Older releases have written some views before those that they read. So the file is run until no more views come.
    fn views(&mut self) -> Result<()> {
        let mut made = std::collections::BTreeSet::new();
        loop {
            let (before, mut lost) = (made.len(), Vec::new());
            self.file(VIEWS, &mut |load, statement| {
                let view = created(&statement).map(|(_, name)| (load.database.clone(), name));
                if view.as_ref().is_none_or(|view| !made.contains(view)) {
                    match load.may_fail(statement)? {
                        Some(sentence) => lost.push(sentence),
                        None => made.extend(view),
                    }
                }
                Ok(())
            })?;
            if lost.is_empty() || made.len() == before {
                self.left_out.append(&mut lost);
                return Ok(());
            }
        }
    }

    fn definitions(mut self) -> Result<Self> {
        crate::progress::begin("loading the rows", crate::progress::bytes_in(&self.dir));
        self.tables()?;
        self.each_alone(PROGRAMS)?;
        self.views().map(|()| self)
    }
}

/// Loads the tables without their rows, the stored programs and the views.
pub fn load_definitions(store: Store, dir: &Path, manifest: &Manifest) -> Result<Engine> {
    Ok(Load::new(store, Client::default(), dir, manifest, false)?.definitions()?.engine)
}

/// Fills an empty store. Also returns a sentence for each definition that has not come back whole. No table gives out an id
/// below one in `floors`.
pub fn load(
    store: Store,
    client: Client,
    dir: &Path,
    manifest: &Manifest,
    floors: &[Ids],
) -> Result<(Store, Vec<String>)> {
    let mut load = Load::new(store, client, dir, manifest, true)?.definitions()?;
    load.each_alone(USERS)?;
    let Load { mut engine, mut left_out, .. } = load;
    let lacks = |object| format!("{object} is left out: only a restore with --real sql brings it back");
    left_out.extend(manifest.only_mariadb.iter().map(lacks));
    for password in &manifest.passwords {
        let op = Login::set_hashes(&engine.store, &password.user, &password.host, password.hashes.clone());
        engine.apply(&op.with_context(|| format!("the user {} is missing", password.user))?);
        engine.store.collect(engine.store.applied(), &mut { u32::MAX });
    }
    let mut rows = 0;
    for info in engine.store.tables(engine.store.applied()).iter().filter(|it| !names::is_hidden(it.name())) {
        rows += engine.store.rows_about(info.id);
        let (dotted, (database, table)) = (names::dotted(info.name().to_owned()), names::split(info.name()));
        let Some(own) = manifest.ids.iter().find(|ids| ids.table == dotted) else { continue };
        if let Some(next) = floor(own, floors) {
            let table = format!("{}.{}", name(database.unwrap_or(&manifest.database)), name(table));
            engine.texts(format!("ALTER TABLE {table} AUTO_INCREMENT = {next}"))?;
        }
    }
    check_rows(rows, manifest)?;

    if manifest.is_real("sql") {
        left_out
            .extend(moved::differences(dir, |to| super::dump(&mut engine, to, &mut Manifest::default()))?);
    }
    Ok((engine.store, left_out))
}

/// The highest counter that `floors` has for a table, if it is above the table's own.
fn floor(own: &Ids, floors: &[Ids]) -> Option<i64> {
    let same = floors.iter().filter(|ids| ids.table == own.table || ids.number == own.number);
    same.map(|ids| ids.next).max().filter(|next| *next > own.next)
}

fn check_rows(rows: u64, manifest: &Manifest) -> Result<()> {
    ensure!(
        rows == manifest.counts.rows,
        "{rows} rows were loaded, and the backup had {}",
        manifest.counts.rows
    );
    Ok(())
}

/// Does for a new MariaDB server what [`load`] does for a store.
pub fn fill(server: &Server, dir: &Path, manifest: &Manifest, floors: &[Ids]) -> Result<Vec<String>> {
    let is_move = !manifest.is_real("sql");
    let declaring = is_move.then(|| manifest.clone());
    let mut load = Load { declaring, ..Load::on(MariaDb::open_to_fill(server)?, dir, true)? };
    let histories = history::files(dir)?;
    if !histories.is_empty() {
        load.must(format!("SET {} = 1", history::VARIABLE))?;
        load.files.extend(histories);
    }

    load.only_mariadb(MARIADB_FIRST)?;
    let mut load = load.definitions()?;
    load.each_alone(USERS)?;
    let (mut rows, mut database) = (0, String::new());
    load.file(TABLES, &mut |load, statement| {
        if let Some(selected) = statement.strip_prefix("USE ") {
            database = unquoted(selected);
        }
        let Some((_, table)) = created(&statement) else { return Ok(()) };
        let quoted = format!("{}.{}", name(&database), name(&table));
        rows +=
            load.engine.texts(format!("SELECT COUNT(*) FROM {quoted}"))?.concat().concat().parse::<u64>()?;
        let dotted = manifest.dotted(&database, &table);
        let next = manifest.ids.iter().find(|ids| ids.table == dotted).and_then(|own| floor(own, floors));
        next.map_or(Ok(()), |next| load.must(format!("ALTER TABLE {quoted} AUTO_INCREMENT = {next}")))
    })?;
    let changed = |(table, warning)| format!("a value in {table} may have changed: MariaDB says: {warning}");
    load.left_out.extend(load.engine.warnings.iter().map(changed));
    check_rows(rows, manifest)?;
    // An event may change rows as soon as it exists.
    load.only_mariadb(MARIADB_LAST)?;

    if is_move {
        let mut loaded = Manifest { database: manifest.database.clone(), ..Manifest::default() };
        let dump = |to: &Path| {
            from_mariadb::dump(&mut MariaDb::open(server)?, &mut [], &[server.user], to, &mut loaded)
        };
        load.left_out.extend(moved::differences(dir, dump)?);
        let in_memory = loaded.storage.iter().filter(|(_, it)| it.engine.as_deref() == Some("MEMORY"));
        load.left_out.extend(in_memory.map(|(table, _)| {
            format!("the rows of {table} are left out: MariaDB empties a MEMORY table when it starts")
        }));
    }
    Ok(load.left_out)
}
