//! A SQL session on a real server, with the answers and errors of Plait's own client library.

use mysql_async::prelude::Queryable;
use mysql_async::{Conn, OptsBuilder, Row};
use plait_library::{Answer, Error, Rows, Value, Warning};
use std::time::Duration;
use tokio::time::timeout;

/// Errors after which the same transaction may succeed: a changed row, not ready, lock wait timeout, deadlock.
const PASSING: [u16; 4] = [1020, 1047, 1205, 1213];
/// The error of a commit whose outcome the server does not know.
pub const OUTCOME_UNKNOWN: u16 = 1180;
pub const UNKNOWN_DATABASE: u32 = 1049;

pub struct Session {
    /// `None` after a statement without an answer.
    connection: Option<Conn>,
    patience: Duration,
}

fn refusal(error: mysql_async::Error, otherwise: fn(String) -> Error) -> Error {
    match error {
        mysql_async::Error::Server(it) if it.code != OUTCOME_UNKNOWN => {
            let retry = PASSING.contains(&it.code);
            Error::Refused { code: it.code.into(), sqlstate: it.state, message: it.message, retry }
        }
        other => otherwise(other.to_string()),
    }
}

fn values(row: Row) -> Vec<Value> {
    let columns = row.columns();
    let value = |(value, column): (mysql_async::Value, &mysql_async::Column)| match value {
        mysql_async::Value::Bytes(bytes) => match String::from_utf8(bytes) {
            Ok(text) if column.column_type().is_numeric_type() => text
                .parse()
                .ok()
                .filter(|n: &i64| n.to_string() == text)
                .map_or(Value::Text(text), Value::Int),
            Ok(text) => Value::Text(text),
            Err(error) => Value::Bytes(error.into_bytes().into()),
        },
        _ => Value::Null,
    };
    row.unwrap().into_iter().zip(columns.iter()).map(value).collect()
}

/// Runs statements that are separated by semicolons, until one fails.
pub async fn ask(connection: &mut Conn, text: &[u8]) -> Result<Answer, mysql_async::Error> {
    let (mut answer, mut result) = (Answer::default(), connection.query_iter(text).await?);
    loop {
        let columns = result.columns_ref().iter().map(|column| column.name_str().into_owned()).collect();
        let (affected, insert_id) =
            (result.affected_rows(), result.last_insert_id().unwrap_or_default() as i64);
        let rows = result.collect::<Row>().await?.into_iter().map(values).collect();
        let rows = Rows { columns, rows, ..Rows::default() };
        answer.results.push(if rows.columns.is_empty() {
            Rows { affected, insert_id, ..rows }
        } else {
            rows
        });
        if result.is_empty() {
            break;
        }
    }

    // A result also looks empty if the next statement has failed. Its error must not be left for the next query.
    result.drop_result().await?;
    Ok(answer)
}

async fn ask_with_warnings(connection: &mut Conn, text: &[u8]) -> Result<Answer, mysql_async::Error> {
    let mut answer = ask(connection, text).await?;
    if connection.get_warnings() > 0 {
        let warning = |(level, code, message)| Warning { level, code, message };
        answer.warnings = connection.query_map("SHOW WARNINGS", warning).await?;
    }
    Ok(answer)
}

/// Logs in. An empty database selects none.
pub async fn connect(
    host: &str,
    port: u16,
    [user, password, database]: [&str; 3],
) -> Result<Conn, mysql_async::Error> {
    let options = OptsBuilder::default()
        .ip_or_hostname(host)
        .tcp_port(port)
        .prefer_socket(false)
        .user(Some(user))
        .pass(Some(password))
        .db_name(Some(database).filter(|name| !name.is_empty()));
    // With these two the library asks the server nothing, so a node outside the Primary component takes the login.
    Conn::new(options.max_allowed_packet(Some(1 << 30)).wait_timeout(Some(28_800))).await
}

impl Session {
    /// Logs in at a port of 127.0.0.1. `patience` bounds the login, and each statement.
    pub async fn open(port: u16, login: [&str; 3], patience: Duration) -> Result<Session, Error> {
        match timeout(patience, connect("127.0.0.1", port, login)).await {
            Ok(Ok(connection)) => Ok(Session { connection: Some(connection), patience }),
            Ok(Err(error)) => Err(refusal(error, |why| Error::Unreachable { why })),
            Err(_) => {
                Err(Error::Unreachable { why: format!("port {port} did not answer before the deadline") })
            }
        }
    }

    /// The number that the server has given to the connection.
    pub fn id(&self) -> Option<u32> {
        self.connection.as_ref().map(Conn::id)
    }

    /// Says goodbye, so that the server does not count an aborted client.
    pub async fn close(self) {
        if let Some(connection) = self.connection {
            let _ = timeout(self.patience, connection.disconnect()).await;
        }
    }

    /// True if the connection has ended, and with it any transaction.
    pub fn gone(&self) -> bool {
        self.connection.is_none()
    }

    /// Runs statements that are separated by semicolons, until one fails.
    pub async fn run(&mut self, text: &[u8]) -> Result<Answer, Error> {
        let lost = || Error::Unreachable { why: "the session has lost its connection".to_owned() };
        let mut connection = self.connection.take().ok_or_else(lost)?;
        let answer = match timeout(self.patience, ask_with_warnings(&mut connection, text)).await {
            Ok(answer) => answer.map_err(|error| refusal(error, |why| Error::Unknown { why })),
            Err(_) => Err(Error::Unknown { why: "the server did not answer before the deadline".to_owned() }),
        };
        self.connection = Some(connection).filter(|_| !matches!(answer, Err(Error::Unknown { .. })));
        answer
    }
}
