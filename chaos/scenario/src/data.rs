//! Reads all data of the services that a scenario's sessions use, as a client would.

use crate::expiry::databases;
use crate::{Answer, Call, Driver, FileCall, Row, Runner, Scenario, Service, Step};
use plait_words::fail::{Fail, Res};
use std::collections::BTreeMap;
use std::sync::Arc;

const SYSTEM_DATABASES: [&str; 4] = ["information_schema", "mysql", "performance_schema", "sys"];
/// Definitions are read only if a session has one of these words.
const DEFINING: [&str; 5] = ["CREATE", "ALTER", "DROP", "RENAME", "EXECUTE"];
/// For each kind of definition: its table in `information_schema`, the column with its database, and its other columns.
const DEFINITIONS: [(&str, &str, &str); 7] = [
    ("schemata", "schema_name", "default_collation_name"),
    ("columns", "table_schema", "table_name, column_name, column_type, is_nullable, column_default, extra"),
    ("statistics", "table_schema", "table_name, index_name, seq_in_index, column_name, non_unique"),
    ("table_constraints", "table_schema", "table_name, constraint_name, constraint_type"),
    ("views", "table_schema", "table_name, view_definition"),
    ("triggers", "trigger_schema", "trigger_name, action_timing, event_manipulation, action_statement"),
    ("routines", "routine_schema", "routine_name, routine_definition"),
];

/// Each table, key, file and directory, by a name such as `table booking`.
pub type Data = BTreeMap<String, Arc<Contents>>;

#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Contents {
    /// They are sorted, unless their order is part of the data.
    pub rows: Vec<Row>,
    /// The time that a key of the cache has left.
    pub expires_in_ms: Option<u64>,
}

/// A table that the driver knows without a request.
pub struct KnownTable {
    pub database: String,
    pub name: String,
    /// The data after the set-up, if the table has not changed since.
    pub unchanged: Option<Arc<Data>>,
}

fn text(row: &Row, column: usize) -> String {
    String::from_utf8_lossy(row[column].as_deref().unwrap_or_default()).into_owned()
}

fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

struct Reader<'a, D> {
    runner: &'a mut Runner<D>,
    /// The model for its steps.
    step: Step,
    data: Data,
}

impl<D: Driver> Reader<'_, D> {
    async fn rows(&mut self, call: Call) -> Res<Vec<Row>> {
        match self.runner.ask(&self.step.with_call(call)).await? {
            Answer::Rows { rows, .. } => Ok(rows),
            Answer::Done(_) => Ok(Vec::new()),
            failure => {
                let fail = Fail::usage("the data can't be read at the end", failure.explained());
                Err(self.step.place.locate(fail.next("put `$ heal` and `$ up` before the checks")))
            }
        }
    }

    async fn cache(&mut self, words: &[&[u8]]) -> Res<Vec<Row>> {
        self.rows(Call::Cache(words.iter().map(|word| word.to_vec()).collect())).await
    }

    fn insert(&mut self, name: String, rows: Vec<Row>, expires_in_ms: Option<u64>) {
        self.data.insert(name, Arc::new(Contents { rows, expires_in_ms }));
    }

    async fn list_tables(&mut self) -> Res<Vec<KnownTable>> {
        let mut known = Vec::new();
        for database in self.rows(Call::Sql("SHOW DATABASES".to_owned())).await? {
            let database = text(&database, 0);
            if SYSTEM_DATABASES.contains(&&*database) {
                continue;
            }

            let tables =
                self.rows(Call::Sql(format!("SHOW FULL TABLES FROM {}", identifier(&database)))).await?;
            for name in tables.iter().filter(|row| text(row, 1) != "VIEW").map(|row| text(row, 0)) {
                known.push(KnownTable { database: database.clone(), name, unchanged: None });
            }
        }
        Ok(known)
    }

    async fn tables(&mut self) -> Res<()> {
        let tables = match self.runner.driver.tables_since_set_up() {
            Some(tables) => tables,
            None => self.list_tables().await?,
        };

        for KnownTable { database, name, unchanged } in tables {
            let label =
                if database == "shop" { format!("table {name}") } else { format!("table {database}.{name}") };
            if let Some(contents) = unchanged.and_then(|data| data.get(&label).cloned()) {
                self.data.insert(label, contents);
                continue;
            }

            let query = format!("SELECT * FROM {}.{}", identifier(&database), identifier(&name));
            let mut rows = self.rows(Call::Sql(query)).await?;
            rows.sort();
            self.insert(label, rows, None);
        }
        Ok(())
    }

    async fn definitions(&mut self) -> Res<()> {
        let system = SYSTEM_DATABASES.join("', '");
        for (kind, database, columns) in DEFINITIONS {
            let table = format!("information_schema.{kind}");
            let query =
                format!("SELECT {database}, {columns} FROM {table} WHERE {database} NOT IN ('{system}')");
            let mut rows = self.rows(Call::Sql(query)).await?;
            rows.sort();
            self.insert(format!("table {table}"), rows, None);
        }
        Ok(())
    }

    async fn keys(&mut self) -> Res<()> {
        let keyspace = text(&self.cache(&[b"INFO", b"keyspace"]).await?[0], 0);
        for database in databases(&keyspace) {
            self.cache(&[b"SELECT", database.as_bytes()]).await?;
            let suffix = if database == "0" { String::new() } else { format!(" of database {database}") };

            for key in self.cache(&[b"KEYS", b"*"]).await?.into_iter().flatten().flatten() {
                let rows = self.value(&key).await?;
                let left = text(&self.cache(&[b"PTTL", &key]).await?[0], 0);
                let has_expired = left == "-2";
                if !has_expired {
                    self.insert(format!("key {}{suffix}", key.escape_ascii()), rows, left.parse().ok());
                }
            }
        }
        Ok(())
    }

    async fn value(&mut self, key: &[u8]) -> Res<Vec<Row>> {
        let pairs = |rows: Vec<Row>| rows.chunks(2).map(<[Row]>::concat).collect();
        let mut rows: Vec<Row> = match &*text(&self.cache(&[b"TYPE", key]).await?[0], 0) {
            "list" => return self.cache(&[b"LRANGE", key, b"0", b"-1"]).await,
            "stream" => {
                let entries = self.cache(&[b"XRANGE", key, b"-", b"+"]).await?;
                return Ok([entries, self.cache(&[b"XINFO", b"GROUPS", key]).await?].concat());
            }
            "set" => self.cache(&[b"SMEMBERS", key]).await?,
            "hash" => pairs(self.cache(&[b"HGETALL", key]).await?),
            "zset" => pairs(self.cache(&[b"ZRANGE", key, b"0", b"-1", b"WITHSCORES"]).await?),
            _ => self.cache(&[b"GET", key]).await?,
        };
        rows.sort();
        Ok(rows)
    }

    async fn files(&mut self) -> Res<()> {
        let mut directories = vec![String::new()];
        while let Some(directory) = directories.pop() {
            let list = FileCall::List(directory.trim_end_matches('/').to_owned());
            for entry in self.rows(Call::Files(list)).await? {
                let path = format!("{directory}{}", text(&entry, 0));
                if path.ends_with('/') {
                    self.insert(format!("directory {path}"), Vec::new(), None);
                    directories.push(path);
                } else {
                    let rows = self.rows(Call::Files(FileCall::Read(path.clone()))).await?;
                    self.insert(format!("file {path}"), rows, None);
                }
            }
        }
        Ok(())
    }
}

impl Scenario {
    /// True if a session may create, alter or drop something.
    pub fn changes_definitions(&self) -> bool {
        self.steps()
            .any(|step| step.service == Service::Sql && DEFINING.iter().any(|word| step.has_keyword(word)))
    }
}

impl<D: Driver> Runner<D> {
    /// Fills [`Runner::data`].
    pub async fn read_data(&mut self, scenario: &Scenario) -> Res<()> {
        let Some(last) = scenario.steps().last() else { return Ok(()) };
        let uses = |service| scenario.uses(service);
        self.driver.serving().await;

        let mut reader = Reader { runner: self, step: Step::of_runner(&last.place), data: Data::new() };
        if uses(Service::Sql) {
            reader.tables().await?;
        }
        if scenario.changes_definitions() {
            reader.definitions().await?;
        }
        if uses(Service::Cache) {
            reader.keys().await?;
        }
        if uses(Service::Files) {
            reader.files().await?;
        }

        self.data = Some(reader.data);
        Ok(())
    }
}
