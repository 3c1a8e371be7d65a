//! The rules about tables, and the facts that they need from a server's `information_schema`.

use super::{Risk, Rule};
use crate::cluster::{Cluster, Login, timing_scale};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::mysql::Connection;
use crate::ports;
use crate::text::{count, counted};
use plait_base::risk::is_plaits_own;
use plait_words::outcome::Answer;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

const LOGIN_MAX: Duration = Duration::from_secs(2);
const READ_MAX: Duration = Duration::from_secs(30);
/// The server's own databases.
const SYSTEM: [&str; 4] = ["mysql", "information_schema", "performance_schema", "sys"];
/// A cluster of three nodes uses every third id.
const ID_STEP: u64 = 3;

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Key {
    #[default]
    None,
    /// A UNIQUE key of whole NOT NULL columns, which InnoDB uses as the primary key.
    Unique,
    Primary,
}

#[derive(Debug, Default)]
pub(super) struct Table {
    /// Empty in a dump that names no database.
    pub database: String,
    pub name: String,
    /// `None` if it is not known.
    pub engine: Option<String>,
    /// An engine that Galera does not replicate, and under which it has got rows before it became InnoDB.
    pub former: Option<String>,
    pub key: Key,
    pub rows: u64,
    /// The AUTO_INCREMENT column, with its largest value.
    pub counter: Option<(String, u64)>,
    pub next_id: u64,
}

/// The largest value of an integer type, such as `smallint`.
pub(super) fn integer_max(kind: &str, is_unsigned: bool) -> Option<u64> {
    let bits = match &*kind.to_ascii_lowercase() {
        "tinyint" | "int1" => 8,
        "smallint" | "int2" => 16,
        "mediumint" | "int3" => 24,
        "int" | "integer" | "int4" => 32,
        "bigint" | "int8" | "serial" => 64,
        _ => return None,
    };
    Some(u64::MAX >> (64 - bits + u32::from(!is_unsigned)))
}

impl Table {
    pub fn is_the_users(&self) -> bool {
        !SYSTEM.contains(&&*self.database) && !is_plaits_own(&self.name)
    }

    pub fn dotted(&self) -> String {
        if self.database.is_empty() { self.name.clone() } else { format!("{}.{}", self.database, self.name) }
    }

    pub fn risks(&self) -> Vec<Risk> {
        let (mut risks, rows) = (Vec::new(), counted(self.rows, "row"));
        let mut add = |rule, count, detail| risks.push(Risk::new(rule, Some(self.dotted()), count, detail));
        if let Some(engine) = self.engine.as_ref().filter(|engine| !engine.eq_ignore_ascii_case("InnoDB")) {
            add(Rule::Engine, self.rows, format!("{engine}, {rows}"));
        } else if let Some(former) = &self.former {
            add(
                Rule::Engine,
                self.rows,
                format!(
                    "InnoDB now, but it got rows as {former}, and ALTER TABLE does not copy those to the other nodes"
                ),
            );
        }
        match self.key {
            Key::None => add(Rule::NoPrimaryKey, self.rows, rows),
            Key::Unique => add(Rule::UniqueKeyOnly, self.rows, rows),
            Key::Primary => {}
        }
        if let Some((column, max)) = self.counter.as_ref().filter(|(_, max)| self.next_id > max / 2) {
            let left = max.checked_sub(self.next_id).map_or(0, |above| above / ID_STEP + 1);
            let (next, max) = (count(self.next_id), count(*max));
            let detail =
                format!("{column} is at {next} of {max}: {} left in steps of three", counted(left, "id"));
            add(Rule::KeyNearEnd, left, detail);
        }
        risks
    }
}

pub(super) struct Schema {
    pub tables: Vec<Table>,
    /// The database of the login.
    pub home: String,
    /// False if the server is MariaDB. Plait calls every table's engine InnoDB.
    pub is_plait: bool,
}

/// Reads the schema from the first node that serves.
pub(super) async fn read(ctx: &Context, cluster: &Cluster) -> Res<Schema> {
    let (login, mut failures) = (Login::told(&ctx.place)?, Vec::new());
    for &slot in cluster.slots() {
        let (address, scale) = (ports::local(cluster.block().sql(slot)), timing_scale(&ctx.place, slot));
        let read = read_at(address, &login, ctx.patience(LOGIN_MAX * scale));
        match tokio::time::timeout(ctx.patience(READ_MAX * scale), read).await {
            Ok(Ok(schema)) => return Ok(schema),
            Ok(Err(why)) => failures.push(format!("{slot}: {why}")),
            Err(_) => failures.push(format!("{slot}: it does not answer")),
        }
    }
    Err(Fail::state("no node shows the schema, so the risks are not known", failures.join("\n"))
        .next(ctx.command("status")))
}

/// The rows of a query with `N` columns. NULL becomes an empty text.
async fn rows<const N: usize>(server: &mut Connection, query: &str) -> Result<Vec<[String; N]>, String> {
    let cells = |row: Vec<Option<String>>| {
        let mut cells = row.into_iter();
        std::array::from_fn(|_| cells.next().flatten().unwrap_or_default())
    };
    match server.ask(query).await {
        Answer::Done(got) => Ok(got.rows.into_iter().map(cells).collect()),
        Answer::Refused { code, text } => Err(format!("error {code}: {text}")),
        Answer::Lost(why) | Answer::Declined(why) => Err(why),
    }
}

async fn read_at(address: SocketAddr, login: &Login, patience: Duration) -> Result<Schema, String> {
    let server = tokio::time::timeout(patience, Connection::open(address, login)).await;
    let server = &mut server.map_err(|_| "it does not answer")??;
    let is_plait = rows(server, "SELECT VERSION()").await?.iter().any(|[version]| version.contains("plait"));
    let select = |columns: &str, view: &str, condition: &str| {
        let system = SYSTEM.join("', '");
        format!(
            "SELECT TABLE_SCHEMA, TABLE_NAME{columns} FROM information_schema.{view} \
             WHERE TABLE_SCHEMA NOT IN ('{system}') AND ({condition})"
        )
    };
    let is_table = "TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED')";
    // A table that is created or dropped between these queries would seem to have no key. So it must be in the first and the last.
    let mut tables = BTreeMap::new();
    for [database, name] in rows(server, &select("", "TABLES", is_table)).await? {
        tables.insert((database.clone(), name.clone()), Table { database, name, ..Table::default() });
    }
    let is_special = "COLUMN_KEY = 'PRI' OR EXTRA LIKE '%auto_increment%'";
    let columns = select(", COLUMN_NAME, DATA_TYPE, COLUMN_TYPE, COLUMN_KEY, EXTRA", "COLUMNS", is_special);
    for [database, name, column, kind, whole_type, key, extra] in rows(server, &columns).await? {
        let Some(table) = tables.get_mut(&(database, name)) else { continue };
        table.key = table.key.max(if key == "PRI" { Key::Unique } else { Key::None });
        if extra.contains("auto_increment") {
            table.counter = integer_max(&kind, whole_type.contains("unsigned")).map(|max| (column, max));
        }
    }
    for [database, name] in rows(server, &select("", "STATISTICS", "INDEX_NAME = 'PRIMARY'")).await? {
        tables.entry((database, name)).and_modify(|table| table.key = Key::Primary);
    }
    let last = rows(server, &select(", ENGINE, TABLE_ROWS, AUTO_INCREMENT", "TABLES", is_table)).await?;
    let whole = |[database, name, engine, rows, next_id]: [String; 5]| {
        let (rows, next_id) = (rows.parse().unwrap_or(0), next_id.parse().unwrap_or(0));
        Some(Table { engine: Some(engine), rows, next_id, ..tables.remove(&(database, name))? })
    };
    let mut tables: Vec<Table> = last.into_iter().filter_map(whole).filter(Table::is_the_users).collect();
    tables.sort_by_key(Table::dotted);
    Ok(Schema { tables, home: login.database.clone(), is_plait })
}
