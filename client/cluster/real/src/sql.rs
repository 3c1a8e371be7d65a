//! A SQL session on a real server, with the answers and errors of Plait's own client library.

use futures_util::{StreamExt, stream};
use mysql_async::consts::{ColumnType, StatusFlags};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, LocalInfileError, OptsBuilder, Row};
use plait_library::{Answer, Error, Rows, Value, Warning};
pub use plait_words::outcome::OUTCOME_UNKNOWN;
use plait_words::outcome::{Commit, Outcome};
use std::time::Duration;
use tokio::time::timeout;

/// Errors after which the same transaction may succeed: a changed row, not ready, lock wait timeout, deadlock.
const PASSING: [u16; 4] = [1020, 1047, 1205, 1213];
pub const UNKNOWN_DATABASE: u32 = 1049;
/// Size of the packets in which a file is sent.
const FILE_PIECE_BYTES: usize = 64 << 10;

pub struct Session {
    /// `None` after a statement without an answer.
    connection: Option<Conn>,
    patience: Duration,
    /// The numeric columns whose values stay texts, even if they are whole.
    text_types: &'static [ColumnType],
}

/// Says whether this request can commit anything on this connection. Call it before the request is sent.
pub fn commit_of(connection: &Conn, text: &[u8]) -> Commit {
    Commit::of(&String::from_utf8_lossy(text), is_in_transaction(connection) == Some(true))
}

fn refusal(error: mysql_async::Error, commit: Commit, otherwise: fn(String) -> Error) -> Error {
    match error {
        mysql_async::Error::Server(it) if Outcome::of_sql_error(it.code, commit) == Outcome::No => {
            let retry = PASSING.contains(&it.code);
            Error::Refused { code: it.code.into(), sqlstate: it.state, message: it.message, retry }
        }
        other => otherwise(other.to_string()),
    }
}

fn values(row: Row, text_types: &[ColumnType]) -> Vec<Value> {
    let columns = row.columns();
    let value = |(value, column): (mysql_async::Value, &mysql_async::Column)| match value {
        mysql_async::Value::Bytes(bytes) => match String::from_utf8(bytes) {
            Ok(text) if text_types.contains(&column.column_type()) => Value::Text(text),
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
    ask_typed(connection, text, &[]).await
}

async fn ask_typed(
    connection: &mut Conn,
    text: &[u8],
    text_types: &[ColumnType],
) -> Result<Answer, mysql_async::Error> {
    let (mut answer, mut result) = (Answer::default(), connection.query_iter(text).await?);
    loop {
        // The library calls the last result empty if it has no rows, although it has a count.
        let is_last = result.is_empty();
        let columns = result.columns_ref().iter().map(|column| column.name_str().into_owned()).collect();
        let (affected, insert_id) =
            (result.affected_rows(), result.last_insert_id().unwrap_or_default() as i64);
        let rows = result.collect::<Row>().await?.into_iter().map(|row| values(row, text_types)).collect();
        let rows = Rows { columns, rows, ..Rows::default() };
        answer.results.push(if rows.columns.is_empty() {
            Rows { affected, insert_id, ..rows }
        } else {
            rows
        });
        if is_last || result.columns().is_none() {
            break;
        }
    }

    // The results also end if the next statement has failed. Its error must not be left for the next query.
    result.drop_result().await?;
    Ok(answer)
}

async fn ask_with_warnings(
    connection: &mut Conn,
    text: &[u8],
    text_types: &[ColumnType],
) -> Result<Answer, mysql_async::Error> {
    let mut answer = ask_typed(connection, text, text_types).await?;
    if connection.get_warnings() > 0 {
        let warning = |(level, code, message)| Warning { level, code, message };
        // The statement has succeeded, even if this request fails.
        answer.warnings = connection.query_map("SHOW WARNINGS", warning).await.unwrap_or_default();
    }
    Ok(answer)
}

/// True if the last statement has left a transaction open. `None` after an error, which does not say so.
pub fn is_in_transaction(connection: &Conn) -> Option<bool> {
    Some(connection.last_ok_packet()?.status_flags().contains(StatusFlags::SERVER_STATUS_IN_TRANS))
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
            Ok(Ok(connection)) => Ok(Session { connection: Some(connection), patience, text_types: &[] }),
            Ok(Err(error)) => Err(refusal(error, Commit::Never, |why| Error::Unreachable { why })),
            Err(_) => {
                Err(Error::Unreachable { why: format!("port {port} did not answer before the deadline") })
            }
        }
    }

    /// Gives all decimals and floats as texts from now on, as Plait's nodes do over gRPC.
    pub fn keep_decimals_as_text(&mut self) {
        self.text_types =
            &[ColumnType::MYSQL_TYPE_NEWDECIMAL, ColumnType::MYSQL_TYPE_FLOAT, ColumnType::MYSQL_TYPE_DOUBLE];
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

    pub fn may_be_in_transaction(&self) -> bool {
        self.connection.as_ref().and_then(is_in_transaction).unwrap_or(true)
    }

    /// True if the last statement has succeeded, and left `NO_BACKSLASH_ESCAPES` in `sql_mode`.
    pub fn no_backslash_escapes(&self) -> bool {
        let last = self.connection.as_ref().and_then(Conn::last_ok_packet);
        last.is_some_and(|it| it.status_flags().contains(StatusFlags::SERVER_STATUS_NO_BACKSLASH_ESCAPES))
    }

    /// Runs a LOAD DATA LOCAL. The server gets this content, whichever file it asks for.
    pub async fn load(&mut self, text: &[u8], content: Vec<u8>) -> Result<Answer, Error> {
        if let Some(connection) = &mut self.connection {
            let pieces: Vec<_> =
                content.chunks(FILE_PIECE_BYTES).map(|piece| Ok(piece.to_vec().into())).collect();
            connection.set_infile_handler(async { Ok(stream::iter(pieces).boxed()) });
        }
        let answer = self.run(text).await;

        // The server may not have asked for it, and no later statement may get it.
        if let Some(connection) = &mut self.connection {
            connection.set_infile_handler(async { Err(LocalInfileError::NoHandler.into()) });
        }
        answer
    }

    /// Runs statements that are separated by semicolons, until one fails.
    pub async fn run(&mut self, text: &[u8]) -> Result<Answer, Error> {
        let lost = || Error::Unreachable { why: "the session has lost its connection".to_owned() };
        let mut connection = self.connection.take().ok_or_else(lost)?;
        let commit = commit_of(&connection, text);
        let answer = match timeout(self.patience, ask_with_warnings(&mut connection, text, self.text_types))
            .await
        {
            Ok(answer) => answer.map_err(|error| refusal(error, commit, |why| Error::Unknown { why })),
            Err(_) => Err(Error::Unknown { why: "the server did not answer before the deadline".to_owned() }),
        };
        self.connection = (!matches!(answer, Err(Error::Unknown { .. }))).then_some(connection);
        answer
    }
}
