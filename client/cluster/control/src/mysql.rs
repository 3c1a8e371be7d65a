//! The client of [`crate::real::sql`] for a load, which sets its own deadlines and takes all values as text.

use crate::cluster::Login;
use crate::real::sql;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, IoError};
use plait_library::Value;
use plait_words::outcome::{Answer, Got, Outcome};
use std::net::SocketAddr;
use std::time::Duration;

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
        sql::connect(host, port, [&login.user, &login.password, &login.database])
            .await
            .map(Connection)
            .map_err(why)
    }

    /// Runs a statement that returns no rows.
    pub async fn execute(&mut self, sql: &str) -> Result<(), Failure> {
        let commit = sql::commit_of(&self.0, sql.as_bytes());
        self.0.query_drop(sql).await.map_err(|error| match &error {
            Error::Server(refusal) if Outcome::of_sql_error(refusal.code, commit) == Outcome::No => {
                Failure::Refused(why(error))
            }
            _ => Failure::Lost(why(error)),
        })
    }

    /// Runs a statement. After [`Answer::Lost`] the connection must not be used again.
    pub async fn ask(&mut self, sql: &str) -> Answer {
        match sql::ask(&mut self.0, sql.as_bytes()).await {
            Ok(mut answer) => {
                let first = answer.results.swap_remove(0);
                let rows = first.rows.into_iter().map(|row| row.into_iter().map(text).collect()).collect();
                Answer::Done(Got { rows, affected: first.affected, insert_id: first.insert_id as u64 })
            }
            Err(Error::Server(refusal)) => Answer::Refused { code: refusal.code, text: refusal.message },
            Err(error) => Answer::Lost(why(error)),
        }
    }
}

fn text(value: Value) -> Option<String> {
    match value {
        Value::Null => None,
        Value::Text(text) => Some(text),
        Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        number => Some(number.to_string()),
    }
}
