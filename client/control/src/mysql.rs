//! The client for servers that speak MySQL's protocol, Plait's or others. It is a library that is not ours.

use crate::cluster::Login;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, IoError, OptsBuilder, Row, Value};
use plait_load::{Answer, Got};
use std::net::SocketAddr;
use std::time::Duration;

/// Largest packet, and the time that a server waits for an idle client. Without them, the library would ask the server.
const PACKET_BYTES_MAX: usize = 16 << 20;
const IDLE_S: usize = 28_800;
/// Error number of a commit whose outcome the server does not know.
const OUTCOME_UNKNOWN: u16 = 1180;

/// An open connection that is logged in.
pub struct Connection(Conn);

/// The reason why a statement was not answered with OK.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The server refused, and says why.
    Refused(String),
    /// The statement may have been executed: no answer came, or the server does not know the outcome. The
    /// connection can't be used any more.
    Lost(String),
}

impl Failure {
    pub fn why(self) -> String {
        match self {
            Failure::Refused(why) | Failure::Lost(why) => why,
        }
    }
}

fn why(error: Error) -> String {
    match error {
        Error::Server(refusal) => format!("error {}: {}", refusal.code, refusal.message),
        Error::Io(IoError::Io(why)) => why.to_string(),
        other => other.to_string(),
    }
}

/// Connects, logs in and pings. Errors from the server are returned with their original text.
pub async fn ping(address: SocketAddr, login: &Login, deadline: Duration) -> Result<(), String> {
    let talk = async { Connection::open(address, login).await?.0.ping().await.map_err(why) };
    match tokio::time::timeout(deadline, talk).await {
        Ok(result) => result.map_err(|why| format!("{address}: {why}")),
        Err(_) => Err(format!("{address} did not finish a login within {} ms", deadline.as_millis())),
    }
}

impl Connection {
    pub async fn open(address: SocketAddr, login: &Login) -> Result<Connection, String> {
        Connection::to(&address.ip().to_string(), address.port(), login).await
    }

    pub async fn to(host: &str, port: u16, login: &Login) -> Result<Connection, String> {
        let opts = OptsBuilder::default()
            .ip_or_hostname(host)
            .tcp_port(port)
            .user(Some(&login.user))
            .pass(Some(&login.password))
            .db_name(Some(&login.database))
            .prefer_socket(false)
            .tcp_nodelay(true)
            .max_allowed_packet(Some(PACKET_BYTES_MAX))
            .wait_timeout(Some(IDLE_S))
            .stmt_cache_size(0);
        Conn::new(opts).await.map(Connection).map_err(why)
    }

    /// Runs a statement that returns no rows.
    pub async fn execute(&mut self, sql: &str) -> Result<(), Failure> {
        self.0.query_drop(sql).await.map_err(|error| match &error {
            Error::Server(refusal) if refusal.code != OUTCOME_UNKNOWN => Failure::Refused(why(error)),
            _ => Failure::Lost(why(error)),
        })
    }

    /// Runs a statement. After [`Answer::Lost`] the connection must not be used again.
    pub async fn ask(&mut self, sql: &str) -> Answer {
        let got = async {
            let mut result = self.0.query_iter(sql).await?;
            let (affected, insert_id) = (result.affected_rows(), result.last_insert_id().unwrap_or_default());
            let rows: Vec<Row> = result.collect().await?;
            result.drop_result().await?;
            let rows = rows.into_iter().map(|row| row.unwrap().into_iter().map(text).collect()).collect();
            Ok(Got { rows, affected, insert_id })
        };
        match got.await {
            Ok(got) => Answer::Done(got),
            Err(Error::Server(refusal)) => Answer::Refused { code: refusal.code, text: refusal.message },
            Err(error) => Answer::Lost(why(error)),
        }
    }
}

/// The text protocol has only bytes and NULL.
fn text(value: Value) -> Option<String> {
    match value {
        Value::NULL => None,
        Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        other => Some(other.as_sql(true)),
    }
}
