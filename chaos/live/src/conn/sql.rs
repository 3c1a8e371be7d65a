//! A connection over MySQL's text protocol, using a third-party client library.

use crate::target::{Login, Node};
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Error, IoError, OptsBuilder, Row, Value};
use plait_load::{Answer, Got};

/// Maximum packet size that Plait accepts. Asking the server for its limit would cost a round trip.
const PACKET_BYTES_MAX: usize = 16 << 20;
/// Time that a server waits for an idle client, in seconds. Without this value, the library would ask the server.
const IDLE_S: usize = 28_800;

pub async fn open(node: &Node, login: &Login) -> Result<Conn, String> {
    let opts = OptsBuilder::default()
        .ip_or_hostname(node.host.clone())
        .tcp_port(node.port)
        .user(Some(login.user.clone()))
        .pass(Some(login.password.clone()))
        .db_name(Some(login.database.clone()))
        .prefer_socket(false)
        .tcp_nodelay(true)
        .max_allowed_packet(Some(PACKET_BYTES_MAX))
        .wait_timeout(Some(IDLE_S))
        .stmt_cache_size(0);
    Conn::new(opts).await.map_err(|why| why.to_string())
}

pub async fn ask(conn: &mut Conn, sql: &str) -> Answer {
    match got(conn, sql).await {
        Ok(got) => Answer::Done(got),
        Err(Error::Server(refusal)) => Answer::Refused { code: refusal.code, text: refusal.message },
        Err(Error::Io(IoError::Io(why))) => Answer::Lost(why.to_string()),
        Err(why) => Answer::Lost(why.to_string()),
    }
}

async fn got(conn: &mut Conn, sql: &str) -> Result<Got, Error> {
    let mut result = conn.query_iter(sql).await?;
    let (affected, insert_id) = (result.affected_rows(), result.last_insert_id().unwrap_or_default());
    let rows: Vec<Row> = result.collect().await?;
    result.drop_result().await?;
    let rows = rows.into_iter().map(|row| row.unwrap().into_iter().map(text).collect()).collect();
    Ok(Got { rows, affected, insert_id })
}

fn text(value: Value) -> Option<String> {
    match value {
        Value::NULL => None,
        Value::Bytes(bytes) => Some(String::from_utf8_lossy(&bytes).into_owned()),
        // The text protocol has no other kinds of values. If such a value arrives anyway, the library formats it.
        other => Some(other.as_sql(true)),
    }
}
