//! One SQL session on a real MariaDB server.

use super::load::Target;
use crate::source::NodeLost;
use anyhow::{Result, anyhow};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Value};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::runtime::Runtime;

/// Longest wait for a statement's answer, or for its next row.
const ANSWER_MAX: Duration = Duration::from_secs(600);
const PACKET_BYTES_MAX: usize = 1 << 30;
/// Errors that another attempt may not meet: the node is not ready, or a change of the schema has ended the snapshot.
const PASSING: [u16; 4] = [1047, 1205, 1213, 1412];

/// A server at a port of 127.0.0.1, and a user who may do everything there.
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

fn patiently<T>(runtime: &Runtime, work: impl Future<Output = mysql_async::Result<T>>) -> Result<T> {
    match runtime.block_on(async { tokio::time::timeout(ANSWER_MAX, work).await }) {
        Ok(Ok(answer)) => Ok(answer),
        Ok(Err(mysql_async::Error::Server(it))) if !PASSING.contains(&it.code) => {
            Err(anyhow!("MariaDB says: {}", it.message))
        }
        Ok(Err(error)) => Err(NodeLost(format!("MariaDB has failed: {error}")).into()),
        Err(_) => Err(NodeLost(format!("MariaDB has not answered for {} s", ANSWER_MAX.as_secs())).into()),
    }
}

impl MariaDb {
    pub fn open(server: &Server) -> Result<MariaDb> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let options = OptsBuilder::default().ip_or_hostname("127.0.0.1").tcp_port(server.port);
        let options = options.user(Some(server.user)).pass(Some(server.password)).prefer_socket(false);
        let connection = patiently(&runtime, Conn::new(options.max_allowed_packet(Some(PACKET_BYTES_MAX))))?;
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
        MariaDb::open(server)?.texts(format!(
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
