//! One SQL session on a real MariaDB server.

use super::load::Target;
use crate::source::NodeLost;
use anyhow::{Result, bail};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Longest wait for a statement's answer, or for its next row.
const ANSWER_MAX: Duration = Duration::from_secs(600);
const PACKET_BYTES_MAX: usize = 1 << 30;
/// Longest wait for a connection. A server that is paused accepts one, and never answers.
const CONNECT_MAX: Duration = Duration::from_secs(10);
/// The error of a node that is not in Galera's Primary component.
pub(super) const NOT_READY: u16 = 1047;
/// The errors of a session that has met a lock, or a change of the schema.
const DISTURBED: [u16; 5] = [1205, 1213, 1317, 1412, 1684];
/// The errors for a database, column, account, table, routine, trigger or event that does not exist.
const GONE: [u16; 8] = [1049, 1054, 1133, 1141, 1146, 1305, 1360, 1539];
/// The table that each start of a cluster makes.
const OF_START: &str = "plait_ready";

/// An error that MariaDB has answered with.
#[derive(Debug)]
pub struct Refused {
    pub(super) code: u16,
    pub(super) message: String,
}

impl std::error::Error for Refused {}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "MariaDB says: {}", self.message)
    }
}

impl Refused {
    /// The error for an object that has appeared since the objects were listed.
    pub(super) fn new_object(what: &str) -> Refused {
        Refused { code: 1412, message: format!("{what} was created during the backup") }
    }

    /// True if another attempt, or another node, may not meet this error.
    pub fn is_passing(&self) -> bool {
        self.code == NOT_READY || DISTURBED.contains(&self.code)
    }

    pub(super) fn is_gone(&self) -> bool {
        GONE.contains(&self.code)
    }
}

/// A server at a port of 127.0.0.1, and a user who may do everything there.
#[derive(Clone, Copy)]
pub struct Server<'a> {
    pub port: u16,
    pub user: &'a str,
    pub password: &'a str,
}

pub struct MariaDb {
    connection: Conn,
    runtime: Runtime,
    /// The first warning of an INSERT into each table.
    pub(super) warnings: BTreeMap<String, String>,
}

fn within<T>(
    limit: Duration,
    runtime: &Runtime,
    work: impl Future<Output = mysql_async::Result<T>>,
) -> Result<T> {
    match runtime.block_on(async { tokio::time::timeout(limit, work).await }) {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(mysql_async::Error::Server(it))) => Err(Refused { code: it.code, message: it.message }.into()),
        Ok(Err(error)) => Err(NodeLost(format!("MariaDB has failed: {error}")).into()),
        Err(_) => Err(NodeLost(format!("MariaDB has not answered for {} s", limit.as_secs())).into()),
    }
}

fn patiently<T>(runtime: &Runtime, work: impl Future<Output = mysql_async::Result<T>>) -> Result<T> {
    within(ANSWER_MAX, runtime, work)
}

impl MariaDb {
    pub fn open(server: &Server) -> Result<MariaDb> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let options = OptsBuilder::default().ip_or_hostname("127.0.0.1").tcp_port(server.port);
        let options = options.user(Some(server.user)).pass(Some(server.password)).prefer_socket(false);
        let connection =
            within(CONNECT_MAX, &runtime, Conn::new(options.max_allowed_packet(Some(PACKET_BYTES_MAX))))?;
        let mut session = MariaDb { connection, runtime, warnings: BTreeMap::new() };
        // A user's my.cnf may have other values.
        session.texts(
            "SET NAMES utf8mb4, max_statement_time = 0, net_write_timeout = 3600, sql_quote_show_create = 1, \
             sql_select_limit = 18446744073709551615, sql_notes = 0, autocommit = 1, wsrep_sync_wait = 1, wsrep_OSU_method = TOI",
        )?;
        Ok(session)
    }

    /// Opens a session that fills a new server. The settings end when the server does.
    pub(super) fn open_to_fill(server: &Server) -> Result<MariaDb> {
        let mut session = MariaDb::open(server)?;
        let tables = super::from_mariadb::tables(&mut session)?;
        let found = tables.keys().find(|(_, table)| table != OF_START);
        if let Some((database, table)) = found {
            bail!(
                "the server has the table {database}.{table}, and a restore would replace tables; use a new server"
            );
        }

        session.texts(format!(
            "SET GLOBAL max_allowed_packet = {PACKET_BYTES_MAX}, GLOBAL wsrep_mode = 'REPLICATE_MYISAM,REPLICATE_ARIA'"
        ))?;
        MariaDb::open(server)
    }

    /// Runs a statement, and gives each of its rows to `each`. `None` is NULL.
    pub(super) fn rows(
        &mut self,
        text: String,
        each: &mut dyn FnMut(Vec<Option<Vec<u8>>>) -> Result<()>,
    ) -> Result<()> {
        let mut result = patiently(&self.runtime, self.connection.query_iter(text))?;
        while let Some(row) = patiently(&self.runtime, result.next())? {
            let bytes = |value| if let Value::Bytes(bytes) = value { Some(bytes) } else { None };
            each(row.unwrap().into_iter().map(bytes).collect())?;
        }
        patiently(&self.runtime, result.drop_result())
    }

    /// The rows of a short answer, as texts. NULL is the empty text.
    pub(super) fn texts(&mut self, text: impl Into<String>) -> Result<Vec<Vec<String>>> {
        let mut all = Vec::new();
        self.rows(text.into(), &mut |row| {
            all.push(row.into_iter().map(|it| as_text(&it.unwrap_or_default())).collect());
            Ok(())
        })?;
        Ok(all)
    }

    /// The same for a query of `information_schema`, which leaves a table out with only a warning if it is locked.
    pub(super) fn catalogue(&mut self, text: impl Into<String>) -> Result<Vec<Vec<String>>> {
        let rows = self.texts(text)?;
        if self.connection.get_warnings() == 0 {
            return Ok(rows);
        }
        let warnings = self.texts("SHOW WARNINGS")?.into_iter();
        let mut warnings =
            warnings.map(|row| Refused { code: row[1].parse().unwrap_or_default(), message: row[2].clone() });
        warnings.find(Refused::is_passing).map_or(Ok(rows), |refused| Err(refused.into()))
    }
}

/// MariaDB prints the default of a binary column as its bytes. A quoted text that is not UTF-8 becomes hexadecimal.
fn as_text(bytes: &[u8]) -> String {
    let mut out = Vec::new();
    for line in bytes.split_inclusive(|byte| *byte == b'\n') {
        match str::from_utf8(line).err().and_then(|_| binary_default(line)) {
            Some(line) => out.extend(line),
            None => out.extend(line),
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}

fn binary_default(line: &[u8]) -> Option<Vec<u8>> {
    const WORD: &[u8] = b" DEFAULT '";
    let begin = line.windows(WORD.len()).position(|it| it == WORD)? + WORD.len();
    let (mut value, mut rest) = (Vec::new(), &line[begin..]);
    loop {
        let (byte, after) = match rest {
            [b'\'', b'\'', after @ ..] => (b'\'', after),
            [b'\'', after @ ..] => {
                let mut out = [&line[..begin - 1], b"X'"].concat();
                super::literal::hex(&mut out, &value);
                return Some([&out[..], b"'", after].concat());
            }
            [b'\\', b'0', after @ ..] => (0, after),
            [b'\\', b'n', after @ ..] => (b'\n', after),
            [b'\\', b'r', after @ ..] => (b'\r', after),
            [b'\\', byte, after @ ..] | [byte, after @ ..] => (*byte, after),
            [] => return None,
        };
        value.push(byte);
        rest = after;
    }
}

impl Target for MariaDb {
    fn execute(&mut self, statement: String) -> Result<()> {
        let table = statement.strip_prefix("INSERT INTO ").and_then(|rest| rest.split_once("` ("));
        let table = table.map(|(table, _)| format!("{table}`"));
        patiently(&self.runtime, self.connection.query_drop(statement))?;
        if let Some(table) = table.filter(|_| self.connection.get_warnings() > 0) {
            let warning = self.texts("SHOW WARNINGS LIMIT 1")?.concat().pop().unwrap_or_default();
            self.warnings.entry(table).or_insert(warning);
        }
        Ok(())
    }
}
