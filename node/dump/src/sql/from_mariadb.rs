//! Writes the contents of a real MariaDB server into the same files as a store's, from one snapshot.
//!
//! Invariant: the manifest names each object for which these files have no place.
//! Not here: the tables that differ between the nodes (`copies`), and the objects that Plait lacks (`only_mariadb`).

use super::dump::{Inserts, SETTINGS, program, script};
use super::galera::Node;
use super::literal::{self, name, text};
use super::mariadb::{MariaDb, Refused};
use super::only_mariadb::OnlyMariaDb;
use super::{DIR, PROGRAMS, TABLES, USERS, VIEWS, characters, copies, history, storage};
use crate::manifest::{Ids, Manifest, Password};
use anyhow::{Context, Result};
use plait_base::lexer::Lexer;
use plait_base::risk::Storage;
use plait_sql::Cell;
use std::collections::BTreeMap;
use std::path::Path;

pub(super) const OWN_DATABASES: &str = "('mysql', 'sys', 'information_schema', 'performance_schema')";
/// Length of the hash for `caching_sha2_password`. MariaDB has none, so it is left as zeros, which no password has.
const SHA2_HASH_BYTES: usize = 32;

/// A database and a name.
pub(super) type TableName = (String, String);

/// The way in which a column's values are written.
#[derive(Clone, Copy)]
enum Form {
    Exact,
    Double,
    Bytes,
    Text,
}

/// The expression that gives a column's value in full, and its form.
fn selected(column: &str, kind: &str, has_charset: bool) -> (String, Form) {
    let column = name(column);
    match kind {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "year" => (column, Form::Exact),
        "bit" => (format!("CAST({column} AS UNSIGNED)"), Form::Exact),
        // A FLOAT is printed with only six digits.
        "float" | "double" => (format!("CAST({column} AS DOUBLE)"), Form::Double),
        "date" | "time" | "datetime" | "timestamp" | "uuid" | "inet4" | "inet6" | "enum" | "set" => {
            (column, Form::Text)
        }
        _ => (column, if has_charset { Form::Text } else { Form::Bytes }),
    }
}

fn push(out: &mut Vec<u8>, value: Option<&[u8]>, form: Form) -> Result<()> {
    match (value, form) {
        (None, _) => literal::push(out, Cell::Null),
        (Some(digits), Form::Exact) => out.extend(digits),
        (Some(digits), Form::Double) => {
            out.extend(format!("{:e}", str::from_utf8(digits)?.parse::<f64>()?).as_bytes());
        }
        (Some(text), Form::Text) if str::from_utf8(text).is_ok() => literal::push(out, Cell::Text(text)),
        (Some(bytes), _) => literal::push(out, Cell::Bytes(bytes)),
    }
    Ok(())
}

/// Reads `columns` of the objects that a table of `information_schema` lists, in the order of their names.
pub(super) fn listed(
    server: &mut MariaDb,
    table: &str,
    columns: &str,
    more: &str,
) -> Result<Vec<Vec<String>>> {
    let schema = columns.split(',').next().unwrap_or_default();
    let mut rows = server.catalogue(format!(
        "SELECT {columns} FROM information_schema.{table} WHERE {schema} NOT IN {OWN_DATABASES} {more}"
    ))?;
    rows.sort_by(|one, other| one[..2].cmp(&other[..2]));
    Ok(rows)
}

/// The engine of each table that has rows.
pub(super) fn tables(server: &mut MariaDb) -> Result<BTreeMap<TableName, String>> {
    let all = listed(
        server,
        "tables",
        "table_schema, table_name, engine",
        "AND table_type IN ('BASE TABLE', 'SYSTEM VERSIONED')",
    )?;
    Ok(all.into_iter().map(|row| ((row[0].clone(), row[1].clone()), row[2].clone())).collect())
}

/// The columns of a table whose values are stored.
pub(super) struct Columns {
    /// They are quoted.
    names: Vec<String>,
    expressions: Vec<String>,
    forms: Vec<Form>,
    has_history: bool,
}

impl Columns {
    pub(super) fn of(server: &mut MariaDb, (database, table): &TableName) -> Result<Columns> {
        // This takes the table's definition, so that it can't change between the list and the rows of a transaction.
        server.texts(format!("SELECT 0 FROM {}.{} LIMIT 0", name(database), name(table)))?;
        let columns = server.catalogue(format!(
            "SELECT column_name, data_type, character_set_name, table_schema, table_name FROM information_schema.columns \
             WHERE table_schema = {} AND table_name = {} AND is_generated = 'NEVER' ORDER BY ordinal_position",
            text(database),
            text(table)
        ))?;

        let columns: Vec<_> = columns.iter().filter(|it| it[3] == *database && it[4] == *table).collect();
        let (expressions, forms) =
            columns.iter().map(|it| selected(&it[0], &it[1], !it[2].is_empty())).unzip();
        Ok(Columns {
            names: columns.iter().map(|it| name(&it[0])).collect(),
            expressions,
            forms,
            has_history: false,
        })
    }

    /// The same for all versions of the rows. `period` has the quoted columns of their start and end.
    pub(super) fn of_all_versions(mut self, period: Vec<String>) -> Columns {
        self.forms.extend(period.iter().map(|_| Form::Text));
        self.expressions.extend(period.clone());
        self.names.extend(period);
        Columns { has_history: true, ..self }
    }

    pub(super) fn names(&self) -> &[String] {
        &self.names
    }

    /// Returns the number of rows.
    pub(super) fn write(&self, server: &mut MariaDb, table: &TableName, mut inserts: Inserts) -> Result<u64> {
        self.each_row(server, table, &mut |values| {
            inserts.row(|out| {
                out.extend(values);
                Ok(())
            })
        })?;
        inserts.finish()
    }

    /// Gives each row to `each`, as its literals with commas between them.
    pub(super) fn each_row(
        &self,
        server: &mut MariaDb,
        (database, table): &TableName,
        each: &mut dyn FnMut(&[u8]) -> Result<()>,
    ) -> Result<()> {
        let list = if self.names.is_empty() { "0".to_owned() } else { self.expressions.join(",") };
        let versions = if self.has_history { "FOR SYSTEM_TIME ALL" } else { "" };
        // A scan of another index would give another order in each server.
        let select = format!("SELECT {list} FROM {}.{} {versions} USE INDEX ()", name(database), name(table));

        let mut values = Vec::new();
        server.rows(select, &mut |row| {
            values.clear();
            for (at, (value, form)) in row.iter().zip(&self.forms).enumerate() {
                values.extend((at > 0).then_some(b','));
                push(&mut values, value.as_deref(), *form)?;
            }
            each(&values)
        })
    }
}

/// A table whose rows are written.
pub(super) struct Table {
    create: String,
    storage: Storage,
    rows: u64,
}

impl Table {
    /// Writes a table's rows into `dir`, as those of the table `stored_as` in the same database.
    pub(super) fn read(
        server: &mut MariaDb,
        table: &TableName,
        stored_as: &str,
        dir: &Path,
    ) -> Result<Table> {
        let columns = Columns::of(server, table)?;
        let rows = columns.write(server, table, Inserts::new(dir, &table.0, stored_as, &columns.names))?;

        let quoted = name(&table.1);
        server.texts(format!("USE {}", name(&table.0)))?;
        let shown = server
            .texts(format!("SHOW CREATE TABLE {quoted}"))?
            .concat()
            .pop()
            .context("it has no definition")?;
        let mut create = characters::restore(server, &quoted, &shown)?;
        if stored_as != table.1 {
            create = without_foreign_keys(&create).replacen(&quoted, &name(stored_as), 1);
        }
        Ok(Table { create, storage: storage::of_definition(&shown), rows })
    }
}

/// A second copy of a table must not take the names of its foreign keys, nor hinder changes of the tables that they name.
fn without_foreign_keys(create: &str) -> String {
    let is_foreign_key = |line: &str| line.starts_with("  CONSTRAINT ") && line.contains("` FOREIGN KEY (");
    let kept: Vec<&str> = create.split('\n').filter(|line| !is_foreign_key(line)).collect();
    kept.join("\n").replace(",\n) ENGINE=", "\n) ENGINE=")
}

/// The id counters. Their numbers are 0, because MariaDB has none that outlives a change of the table.
pub fn ids(server: &mut MariaDb, home: &str) -> Result<Vec<Ids>> {
    let all = listed(server, "tables", "table_schema, table_name, auto_increment", "AND auto_increment > 0")?;
    let counter = |row: Vec<String>| {
        let table = if row[0] == home { row[1].clone() } else { row[..2].join(".") };
        Ids { table, number: 0, next: row[2].parse().unwrap_or(i64::MAX) }
    };
    Ok(all.into_iter().map(counter).collect())
}

struct Dump<'a> {
    server: &'a mut MariaDb,
    manifest: &'a mut Manifest,
    /// The collation of each database.
    databases: BTreeMap<String, String>,
    only_mariadb: OnlyMariaDb,
}

/// Writes the directory `sql` into `dir`, and the facts about it into the manifest, which names the home database.
/// `nodes` are all those of the server's cluster, or none. The users of the cluster's settings are left to those.
pub fn dump(
    server: &mut MariaDb,
    nodes: &mut [Node],
    users: &[&str],
    dir: &Path,
    manifest: &mut Manifest,
) -> Result<()> {
    let (backup, dir) = (dir, &dir.join(DIR));
    std::fs::create_dir(dir).context(DIR)?;
    // These may wait for locks, so they come before the snapshot, which would hold up changes of the schema meanwhile.
    let replicated = copies::replicated_engines(server)?;
    let mut read = copies::read(nodes, &replicated, dir, manifest)?;

    let begin = [
        "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
        "START TRANSACTION WITH CONSISTENT SNAPSHOT",
    ];
    SETTINGS.iter().chain(&begin).try_for_each(|statement| server.texts(*statement).map(drop))?;
    let databases = listed(server, "schemata", "schema_name, default_collation_name", "")?;
    let databases = databases.into_iter().map(|row| (row[0].clone(), row[1].clone())).collect();
    let all = listed(server, "tables", "table_schema, table_name, table_type, engine", "")?;
    let (views, tables): (Vec<_>, Vec<_>) = all.into_iter().partition(|row| row[2] == "VIEW");

    for row in tables.iter().filter(|row| row[2] != "SEQUENCE") {
        let (table, whole, engine) = ((row[0].clone(), row[1].clone()), row[..2].join("."), row[3].as_str());
        if row[2] == "SYSTEM VERSIONED" {
            let history = format!("the history of {whole}");
            if !read.contains_key(&table)
                && history::write(server, &table, backup).context(history.clone())?
            {
                manifest.only_mariadb.push(history);
            } else {
                manifest.left_out.push(format!("{history} is left out: MariaDB could not load it"));
            }
        }
        if read.contains_key(&table) {
            continue;
        }
        if !nodes.is_empty() && !replicated.contains(&engine) {
            return Err(Refused::new_object(&whole).into());
        }
        manifest.caveats.extend((engine != "InnoDB").then(|| copies::caveat(&whole, engine, "one node")));
        let rows = Table::read(server, &table, &table.1, dir).context(whole)?;
        read.insert(table, rows);
    }

    let mut dump = Dump { server, manifest, databases, only_mariadb: OnlyMariaDb::default() };
    dump.only_mariadb.definitions(dump.server, &dump.databases)?;
    let files = [
        (TABLES, dump.tables(read)),
        (PROGRAMS, dump.programs()?),
        (VIEWS, dump.views(&views)?),
        (USERS, dump.users(users)?),
    ];
    for (file, statements) in files {
        std::fs::write(dir.join(file), script(&statements)).context(file)?;
    }
    dump.only_mariadb.events(dump.server, nodes)?;
    let objects = dump.only_mariadb.write(dir)?;
    manifest.only_mariadb.extend(objects);

    let numbered = (1..).zip(ids(server, &manifest.database)?);
    manifest.ids = numbered.map(|(number, ids)| Ids { number, ..ids }).collect();
    manifest.has_complete_definitions = true;
    Ok(())
}

impl Dump<'_> {
    /// The only row of `SHOW CREATE` for a database and a name. Also adds the statement that selects the database.
    fn show(&mut self, kind: &str, object: &[String], out: &mut Vec<String>) -> Result<Vec<String>> {
        let select = format!("USE {}", name(&object[0]));
        if out.iter().rfind(|statement| statement.starts_with("USE ")) != Some(&select) {
            self.server.texts(&select)?;
            out.push(select);
        }
        let show = format!("SHOW CREATE {kind} {}", name(&object[1]));
        self.server.texts(&show).and_then(|mut rows| rows.pop().context("it has no answer")).context(show)
    }

    fn tables(&mut self, tables: BTreeMap<TableName, Table>) -> Vec<String> {
        let mut out = Vec::new();
        for (database, collation) in &self.databases {
            out.push(format!("CREATE DATABASE IF NOT EXISTS {}", name(database)));
            out.push(format!("ALTER DATABASE {} COLLATE {collation}", name(database)));
        }

        let mut selected = None;
        for ((database, table), Table { create, storage, rows }) in tables {
            self.manifest.counts.tables += 1;
            self.manifest.counts.rows += rows;
            self.manifest.storage.insert(self.manifest.dotted(&database, &table), storage);
            if selected.as_ref() != Some(&database) {
                // Only another node may have the database.
                if !self.databases.contains_key(&database) {
                    out.push(format!("CREATE DATABASE IF NOT EXISTS {}", name(&database)));
                }
                out.push(format!("USE {}", name(&database)));
                selected = Some(database);
            }
            out.push(create);
        }
        out
    }

    fn programs(&mut self) -> Result<Vec<String>> {
        let mut out = Vec::new();
        let order = "AND routine_type NOT LIKE 'PACKAGE%' ORDER BY routine_type";
        for routine in listed(self.server, "routines", "routine_schema, routine_name, routine_type", order)? {
            let row = self.show(&routine[2], &routine, &mut out)?;
            program(&routine[0], self.collation_of(&routine[0])?, &row, &mut out);
        }
        let columns =
            "trigger_schema, event_object_table, trigger_name, definer, action_timing, event_manipulation";
        let order = "ORDER BY action_timing, event_manipulation, action_order";
        for it in listed(self.server, "triggers", columns, order)? {
            let mut row = self.show("TRIGGER", &[it[0].clone(), it[2].clone()], &mut out)?;
            // MariaDB shows the statement as it was typed, perhaps with names that have changed since.
            let words: Vec<_> = Lexer::new(&row[2]).map(|word| word.start..word.end).collect();
            let is = |at: &std::ops::Range<usize>, word: &str| row[2][at.clone()].eq_ignore_ascii_case(word);
            let head = words.windows(2).find(|pair| is(&pair[0], "EACH") && is(&pair[1], "ROW"));
            if let (Some(head), Some((user, host))) = (head, it[3].rsplit_once('@')) {
                let [user, host, trigger, table] = [user, host, &it[2], &it[1]].map(name);
                let (when, body) = (it[4..].join(" "), &row[2][head[1].end..]);
                row[2] = format!(
                    "CREATE DEFINER={user}@{host} TRIGGER {trigger} {when} ON {table} FOR EACH ROW{body}"
                );
            }
            program(&it[0], self.collation_of(&it[0])?, &row, &mut out);
        }
        Ok(out)
    }

    fn collation_of(&self, database: &str) -> Result<&str> {
        let found = self.databases.get(database).map(String::as_str);
        Ok(found.ok_or_else(|| Refused::new_object(database))?)
    }

    /// A view comes after those that it names.
    fn views(&mut self, views: &[Vec<String>]) -> Result<Vec<String>> {
        let (mut waiting, mut out) = (Vec::new(), Vec::new());
        for view in views {
            waiting.push((view, self.show("VIEW", view, &mut Vec::new())?));
        }
        while !waiting.is_empty() {
            let is_free = |(own, row): &(&Vec<String>, Vec<String>)| {
                waiting.iter().all(|(other, _)| other == own || !row[1].contains(&name(&other[1])))
            };
            let (view, row) = waiting.remove(waiting.iter().position(is_free).unwrap_or(0));
            let collation = format!("SET collation_connection = {}", text(&row[3]));
            out.extend([format!("USE {}", name(&view[0])), collation, row[1].clone()]);
        }
        Ok(out)
    }

    fn users(&mut self, of_settings: &[&str]) -> Result<Vec<String>> {
        let mut out = Vec::new();
        // An installation gives its own accounts the password `invalid`.
        let all = self.server.texts(
            "SELECT user, host, JSON_VALUE(priv, '$.plugin'), JSON_VALUE(priv, '$.authentication_string'), \
             JSON_VALUE(priv, '$.ssl_type') > 0, JSON_EXTRACT(priv, '$.account_locked') = 'true', JSON_VALUE(priv, '$.is_role') \
             FROM mysql.global_priv WHERE user <> 'PUBLIC' AND NOT (host = 'localhost' AND (user IN ('mariadb.sys', \
             'plait_keeper') OR JSON_VALUE(priv, '$.authentication_string') <=> 'invalid')) ORDER BY user, host",
        )?;
        for it in all.iter().filter(|it| it[1] != "%" || !of_settings.contains(&it[0].as_str())) {
            let account = format!("{}@{}", name(&it[0]), name(&it[1]));
            let digits = it[3].trim_start_matches('*');
            let byte = |at: usize| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
            let hash: Option<Vec<u8>> = (0..digits.len()).step_by(2).map(byte).collect();
            let Some(mut hashes) = hash.filter(|_| it[2] == "mysql_native_password" && it[6].is_empty())
            else {
                let is_role = !it[6].is_empty();
                self.only_mariadb.account(
                    self.server,
                    &if is_role { name(&it[0]) } else { account },
                    is_role,
                )?;
                continue;
            };
            let password = format!(" IDENTIFIED BY PASSWORD '{}'", it[3]);
            let options = [
                (!hashes.is_empty(), format!(" /*M!{password} */")),
                (it[4] == "1", " REQUIRE SSL".to_owned()),
                (it[5] == "1", " ACCOUNT LOCK".to_owned()),
            ];
            let options: String =
                options.into_iter().filter(|(is_set, _)| *is_set).map(|(_, words)| words).collect();
            out.push(format!("CREATE USER IF NOT EXISTS {account}{options}"));
            let grants = self.server.texts(format!("SHOW GRANTS FOR {account}"))?.concat();
            let grants = grants.iter().map(|it| it.replace(&password, "").replace(" REQUIRE SSL", ""));
            let is_of_role = |grant: &String| !grant.starts_with("GRANT ") || grant.starts_with("GRANT `");
            let (of_roles, mut grants): (Vec<_>, Vec<_>) = grants.partition(is_of_role);
            self.only_mariadb.grants(of_roles);
            grants.sort();
            out.append(&mut grants);
            if !hashes.is_empty() {
                hashes.extend([0; SHA2_HASH_BYTES]);
            }
            self.manifest.passwords.push(Password { user: it[0].clone(), host: it[1].clone(), hashes });
        }
        Ok(out)
    }
}
