//! Writes a store as SQL. The definitions are those that `SHOW CREATE` gives to any client.
//!
//! Each table's rows have a file of their own, in the order of the primary key. So a backup after new rows shares all but
//! the ends of those files with the one before it.

use super::engine::Engine;
use super::literal::{self, name, text};
use super::names::file_of;
use super::{DIR, MODE, PROGRAMS, TABLES, USERS, VIEWS};
use crate::manifest::{Ids, Manifest, Password};
use anyhow::{Context, Result};
use plait_sql::Login;
use plait_store::objects::Kind;
use plait_store::{Store, TableInfo, names};
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An INSERT ends with the row that makes it longer than this.
const STATEMENT_BYTES: usize = 256 << 10;
/// A file is synced in steps of this size, so that the syncs of a log on the same disk never wait long.
const UNSYNCED_BYTES_MAX: usize = 2 << 20;
pub(super) const SETTINGS: [&str; 3] =
    ["SET NAMES utf8mb4", "SET time_zone = '+00:00', foreign_key_checks = 0", MODE];
/// Length of a SHA-1 hash.
const NATIVE_HASH_BYTES: usize = 20;

fn tables(store: &Store) -> Vec<Arc<TableInfo>> {
    store.tables(store.applied()).into_iter().filter(|info| !names::is_hidden(info.name())).collect()
}

pub fn ids(store: &Store) -> Vec<Ids> {
    let counters = tables(store).into_iter().filter_map(|info| store.counter(info.id));
    counters.map(|it| Ids { table: names::dotted(it.table), number: it.number, next: it.next }).collect()
}

struct Dump<'a> {
    engine: &'a mut Engine,
    home: &'a str,
}

/// Writes the directory `sql` into `dir`, and the facts about it into the manifest.
pub fn dump(engine: &mut Engine, dir: &Path, manifest: &mut Manifest) -> Result<()> {
    let (dir, logins, home) = (&dir.join(DIR), Login::all(&engine.store), &engine.client.home.clone());
    std::fs::create_dir(dir).context(DIR)?;
    let write =
        |(file, script): (&str, String)| std::fs::write(dir.join(file), script).context(file.to_owned());
    definitions(engine)?.into_iter().try_for_each(write)?;
    (manifest.database, manifest.has_complete_definitions) = (home.clone(), true);
    manifest.ids = ids(&engine.store);
    crate::progress::begin(
        "writing the rows",
        tables(&engine.store).iter().map(|it| engine.store.rows_about(it.id)).sum(),
    );
    let mut dump = Dump { engine, home };
    for info in tables(&dump.engine.store).iter().filter(|info| !info.is_view()) {
        manifest.counts.tables += 1;
        manifest.counts.rows +=
            dump.rows(info, dir).with_context(|| names::dotted(info.name().to_owned()))?;
    }
    write((USERS, script(&dump.users(&logins)?)))?;
    let password = |Login { user, host, hashes, .. }| Password { user, host, hashes };
    manifest.passwords = logins.into_iter().map(password).collect();
    Ok(())
}

/// The files with the tables, the stored programs and the views, each with its name.
pub fn definitions(engine: &mut Engine) -> Result<[(&'static str, String); 3]> {
    SETTINGS.iter().try_for_each(|setting| engine.texts(*setting).map(drop))?;
    let (views, tables): (Vec<_>, Vec<_>) =
        tables(&engine.store).into_iter().partition(|info| info.is_view());
    let home = &engine.client.home.clone();
    let mut dump = Dump { engine, home };
    let all =
        [(TABLES, dump.tables(&tables)?), (PROGRAMS, dump.programs(&tables)?), (VIEWS, dump.views(views)?)];
    Ok(all.map(|(file, statements)| (file, script(&statements))))
}

pub(super) fn script(statements: &[String]) -> String {
    let mut delimiter = ";;".to_owned();
    while statements.iter().any(|statement| statement.contains(&delimiter)) {
        delimiter.push(';');
    }
    let all = SETTINGS.into_iter().chain(statements.iter().map(String::as_str));
    all.fold(format!("DELIMITER {delimiter}\n"), |script, statement| {
        script + statement + "\n" + &delimiter + "\n"
    })
}

/// Adds the statements that make a routine or a trigger. `row` is that of `SHOW CREATE`, and `now` the collation of the
/// database.
pub(super) fn program(database: &str, now: &str, row: &[String], out: &mut Vec<String>) {
    let (mode, collation, then) = (text(&row[1]), text(&row[4]), &row[5]);
    // The variables of a program get the collation that its database has at that moment.
    let alter = |to: &str| (then != now).then(|| format!("ALTER DATABASE {} COLLATE {to}", name(database)));
    out.extend(alter(then));
    out.extend([format!("SET sql_mode = {mode}, collation_connection = {collation}"), row[2].clone()]);
    out.push(MODE.to_owned());
    out.extend(alter(now));
}

/// The file with a table's rows. A table without rows has none.
pub(super) struct Inserts {
    path: PathBuf,
    file: Option<File>,
    insert: String,
    statement: Vec<u8>,
    count: u64,
    unsynced: usize,
}

impl Inserts {
    /// The names of the columns are quoted.
    pub(super) fn new(dir: &Path, database: &str, table: &str, columns: &[String]) -> Inserts {
        let insert =
            format!("INSERT INTO {}.{} ({}) VALUES\n", name(database), name(table), columns.join(","));
        let path = dir.join(file_of(database, table));
        Inserts { path, file: None, insert, statement: Vec::new(), count: 0, unsynced: 0 }
    }

    /// Adds a row, whose values `write` appends.
    pub(super) fn row(&mut self, write: impl FnOnce(&mut Vec<u8>) -> Result<()>) -> Result<()> {
        self.statement.extend(if self.statement.is_empty() { self.insert.as_bytes() } else { b",\n" });
        self.statement.push(b'(');
        write(&mut self.statement)?;
        self.statement.push(b')');
        self.count += 1;
        if self.statement.len() >= STATEMENT_BYTES { self.end_statement() } else { Ok(()) }
    }

    fn end_statement(&mut self) -> Result<()> {
        let file = match &mut self.file {
            Some(file) => file,
            None => {
                let file = self.file.insert(File::create(&self.path)?);
                file.write_all(script(&[]).as_bytes())?;
                file
            }
        };
        self.statement.extend(b"\n;;\n");
        file.write_all(&self.statement)?;
        self.unsynced += self.statement.len();
        self.statement.clear();
        if self.unsynced >= UNSYNCED_BYTES_MAX {
            self.unsynced = 0;
            file.sync_data()?;
        }
        Ok(())
    }

    /// Returns the number of rows.
    pub(super) fn finish(mut self) -> Result<u64> {
        if !self.statement.is_empty() {
            self.end_statement()?;
        }
        Ok(self.count)
    }
}

impl<'a> Dump<'a> {
    fn collation_of(&mut self, database: &str) -> Result<String> {
        let schemas =
            "SELECT default_collation_name FROM information_schema.schemata WHERE schema_name = BINARY";
        Ok(self.engine.texts(format!("{schemas} {}", text(database)))?.concat().concat())
    }

    /// The database and the name of a table.
    fn split<'t>(&self, info: &'t TableInfo) -> (&'t str, &'t str)
    where
        'a: 't,
    {
        let (database, table) = names::split(info.name());
        (database.unwrap_or(self.home), table)
    }

    /// The only row of `SHOW CREATE`. Also adds the statement that selects the database.
    fn show(
        &mut self,
        kind: &str,
        database: &str,
        object: &str,
        out: &mut Vec<String>,
    ) -> Result<Vec<String>> {
        let select = format!("USE {}", name(database));
        if out.iter().rfind(|statement| statement.starts_with("USE ")) != Some(&select) {
            self.engine.texts(&select)?;
            out.push(select);
        }
        let show = format!("SHOW CREATE {kind} {}", name(object));
        self.engine.texts(&show).and_then(|mut rows| rows.pop().context("it has no answer")).context(show)
    }

    fn tables(&mut self, tables: &[Arc<TableInfo>]) -> Result<Vec<String>> {
        let mut out = Vec::new();
        let stored = self.engine.store.objects(Kind::Database, self.engine.store.applied());
        let others =
            stored.iter().map(|(object, _)| object.database.as_str()).filter(|name| !name.is_empty());
        let has_home = stored.iter().all(|(object, value)| !object.database.is_empty() || !value.is_empty());
        for database in has_home.then_some(self.home).into_iter().chain(others) {
            let (collation, database) = (self.collation_of(database)?, name(database));
            out.push(format!("CREATE DATABASE IF NOT EXISTS {database}"));
            out.push(format!("ALTER DATABASE {database} COLLATE {collation}"));
        }
        for info in tables {
            let (database, table) = self.split(info);
            let mut create = self.show("TABLE", database, table, &mut out)?.remove(1);
            // SHOW gives an estimate. This counter is also above the ids that the nodes have reserved.
            if let Some(counter) = self.engine.store.counter(info.id).filter(|counter| counter.next > 1) {
                let (columns, options) =
                    create.rsplit_once("\n) ENGINE=InnoDB").context("a table has no engine")?;
                let rest =
                    &options[options.find(" DEFAULT CHARSET=").context("a table has no character set")?..];
                create = format!("{columns}\n) ENGINE=InnoDB AUTO_INCREMENT={}{rest}", counter.next);
            }
            out.push(create);
        }
        Ok(out)
    }

    /// Returns the number of rows.
    fn rows(&mut self, info: &TableInfo, dir: &Path) -> Result<u64> {
        if self.engine.store.rows_about(info.id) == 0 {
            return Ok(0);
        }
        let (database, table) = self.split(info);
        let stored = info.def.columns.iter().filter(|column| column.generated.is_none());
        let columns: Vec<String> = stored.map(|column| name(&column.name)).collect();
        let (list, width) = (columns.join(","), columns.len());
        let mut inserts = Inserts::new(dir, database, table, &columns);
        let table = format!("{}.{}", name(database), name(table));
        let select = format!("SELECT {} FROM {table}", if width == 0 { "0" } else { &list });
        self.engine.run(select, &mut |rows| {
            crate::progress::add(rows.len() as u64);
            let mut cells = rows.cells();
            for _ in 0..rows.len() {
                inserts.row(|out| {
                    for (at, cell) in cells.by_ref().take(width).enumerate() {
                        out.extend((at > 0).then_some(b','));
                        literal::push(out, cell);
                    }
                    Ok(())
                })?;
            }
            Ok(())
        })?;
        inserts.finish()
    }

    /// Routines and triggers. The triggers come after the rows, so that loading does not fire them.
    fn programs(&mut self, tables: &[Arc<TableInfo>]) -> Result<Vec<String>> {
        let (mut all, mut out) = (Vec::new(), Vec::new());
        for (kind, word) in [(Kind::Function, "FUNCTION"), (Kind::Procedure, "PROCEDURE")] {
            for (object, _) in self.engine.store.objects(kind, self.engine.store.applied()) {
                let database =
                    if object.database.is_empty() { self.home.to_owned() } else { object.database };
                all.push((word, database, object.name));
            }
        }
        for info in tables {
            let database = self.split(info).0;
            all.extend(info.def.triggers.iter().map(|it| ("TRIGGER", database.to_owned(), it.name.clone())));
        }
        for (word, database, object) in all {
            let row = self.show(word, &database, &object, &mut out)?;
            program(&database, &self.collation_of(&database)?, &row, &mut out);
        }
        Ok(out)
    }

    /// A view comes after those that it reads.
    fn views(&mut self, mut views: Vec<Arc<TableInfo>>) -> Result<Vec<String>> {
        views.sort_by_cached_key(|view| {
            plait_sql::view_rank(&self.engine.store, &self.engine.client, &view.def)
        });
        let mut out = Vec::new();
        for view in &views {
            let (database, name) = self.split(view);
            let row = self.show("VIEW", database, name, &mut out)?;
            out.extend([format!("SET collation_connection = {}", text(&row[3])), row[1].clone()]);
        }
        Ok(out)
    }

    /// MariaDB takes a password's hash from a comment that only it reads. Plait takes both hashes from the manifest.
    fn users(&mut self, logins: &[Login]) -> Result<Vec<String>> {
        let mut out = Vec::new();
        for login in logins {
            let account = format!("{}@{}", name(&login.user), name(&login.host));
            let mut create = format!("CREATE USER IF NOT EXISTS {account}").into_bytes();
            if let Some(hash) = login.hashes.get(..NATIVE_HASH_BYTES) {
                create.extend(b" /*M! IDENTIFIED BY PASSWORD '*");
                literal::hex(&mut create, hash);
                create.extend(b"' */");
            }
            let options = [(login.needs_tls, " REQUIRE SSL"), (login.locked, " ACCOUNT LOCK")];
            options
                .iter()
                .filter(|(is_set, _)| *is_set)
                .for_each(|(_, words)| create.extend(words.as_bytes()));
            out.push(String::from_utf8(create)?);
            out.extend(self.engine.texts(format!("SHOW GRANTS FOR {account}"))?.concat());
        }
        Ok(out)
    }
}
