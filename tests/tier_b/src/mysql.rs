//! Clients that make money transfers over the MySQL protocol, with both text queries and prepared statements.
//! The transfers are the same as those of the gRPC clients.

use crate::clients::{ACCOUNTS, BALANCE, NODES, PATIENCE, SQL_PORT, Shared};
use crate::trace::Trace;
use plait_tests::raw::{
    COM_QUERY, COM_STMT_EXECUTE, COM_STMT_PREPARE, Told, cells, error, is_eof, response, salt,
};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;
use turmoil::net::TcpStream;

/// The server's error number for a COMMIT with an unknown outcome.
const UNKNOWN: u16 = 1180;

/// An open connection that is logged in.
struct Connection {
    stream: TcpStream,
    /// Id of the prepared INSERT.
    insert: u32,
}

fn broken(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

impl Connection {
    async fn open(node: usize) -> io::Result<Connection> {
        let stream = TcpStream::connect(format!("{}:{SQL_PORT}", NODES[node])).await?;
        let mut connection = Connection { stream, insert: 0 };
        let greeting = connection.packet().await?;
        connection.send(1, &response(&salt(&greeting))).await?;
        connection.expect_ok().await?;
        connection.query("SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE").await?;
        connection.send(0, &[&[COM_STMT_PREPARE], &b"INSERT INTO ledger VALUES (?, ?)"[..]].concat()).await?;
        connection.insert = connection.prepared().await?;
        Ok(connection)
    }

    async fn expect_ok(&mut self) -> io::Result<()> {
        match self.told().await? {
            Told::Ok => Ok(()),
            other => Err(broken(&format!("an OK was expected, not {other:?}"))),
        }
    }

    async fn send(&mut self, sequence: u8, body: &[u8]) -> io::Result<()> {
        let n = body.len() as u32;
        let mut packet = n.to_le_bytes();
        packet[3] = sequence;
        self.stream.write_all(&[&packet, body].concat()).await?;
        self.stream.flush().await
    }

    async fn packet(&mut self) -> io::Result<Vec<u8>> {
        let mut header = [0; 4];
        self.stream.read_exact(&mut header).await?;
        let n = u32::from_le_bytes([header[0], header[1], header[2], 0]);
        let mut body = vec![0; n as usize];
        self.stream.read_exact(&mut body).await?;
        Ok(body)
    }

    /// Skips packets up to and including an EOF packet.
    async fn skip(&mut self) -> io::Result<()> {
        while !is_eof(&self.packet().await?) {}
        Ok(())
    }

    /// Reads the answer to a PREPARE, and returns the statement's id.
    async fn prepared(&mut self) -> io::Result<u32> {
        let first = self.packet().await?;
        if first.first() != Some(&0x00) {
            return Err(broken(&format!("a prepared statement was expected, not {:?}", error(&first))));
        }
        for _ in [&first[7..9], &first[5..7]].into_iter().filter(|count| *count != [0, 0]) {
            self.skip().await?;
        }
        Ok(u32::from_le_bytes(first[1..5].try_into().expect("four bytes")))
    }

    async fn told(&mut self) -> io::Result<Told> {
        let first = self.packet().await?;
        match first.first() {
            Some(0x00) => return Ok(Told::Ok),
            Some(0xff) => return Ok(error(&first)),
            _ => self.skip().await?,
        }
        let mut rows = Vec::new();
        loop {
            let row = self.packet().await?;
            if is_eof(&row) {
                return Ok(Told::Rows(rows));
            }
            rows.push(cells(&row));
        }
    }

    async fn query(&mut self, text: &str) -> io::Result<Told> {
        self.send(0, &[&[COM_QUERY], text.as_bytes()].concat()).await?;
        self.told().await
    }

    async fn insert(&mut self, id: i64, amount: i64) -> io::Result<Told> {
        let mut body = vec![COM_STMT_EXECUTE];
        body.extend_from_slice(&self.insert.to_le_bytes());
        // No cursor, one execution, no NULL values, and then the types: two BIGINTs.
        body.extend_from_slice(&[0, 1, 0, 0, 0, 0, 1, 8, 0, 8, 0]);
        body.extend_from_slice(&id.to_le_bytes());
        body.extend_from_slice(&amount.to_le_bytes());
        self.send(0, &body).await?;
        self.told().await
    }
}

/// Outcome of a transfer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    Yes,
    No,
    Unknown,
}

/// One client with its connections.
pub struct Teller {
    who: String,
    trace: Trace,
    connections: [Option<Connection>; 3],
}

/// State of a transfer before COMMIT is sent. At this point nothing is committed yet.
enum Before {
    Commit,
    /// The transfer was refused or rolled back.
    Over,
}

impl Teller {
    pub fn new(who: String, trace: Trace) -> Teller {
        Teller { who, trace, connections: [None, None, None] }
    }

    async fn connection(&mut self, node: usize) -> Option<&mut Connection> {
        if self.connections[node].is_none() {
            self.connections[node] = timeout(PATIENCE, Connection::open(node)).await.ok()?.ok();
        }
        self.connections[node].as_mut()
    }

    fn note(&self, node: usize, what: &str) {
        self.trace.add(&self.who, NODES[node], what.as_bytes());
    }

    /// Moves money and inserts a row into the ledger in the same transaction.
    pub async fn transfer(&mut self, node: usize, id: i64, from: i64, to: i64, amount: i64) -> Ended {
        let Some(connection) = self.connection(node).await else { return Ended::No };
        let before = async {
            let look = format!("SELECT balance FROM accounts WHERE id = {from} FOR UPDATE");
            connection.query("BEGIN").await?;
            let balance = match connection.query(&look).await? {
                Told::Rows(rows) => {
                    rows.into_iter().flatten().flatten().next().and_then(|text| text.parse::<i64>().ok())
                }
                _ => None,
            };
            if balance.is_none_or(|balance| balance < amount) {
                connection.query("ROLLBACK").await?;
                return Ok(Before::Over);
            }
            for (account, change) in [(from, -amount), (to, amount)] {
                let text = format!("UPDATE accounts SET balance = balance + {change} WHERE id = {account}");
                if let Told::Error(..) = connection.query(&text).await? {
                    connection.query("ROLLBACK").await?;
                    return Ok(Before::Over);
                }
            }
            if let Told::Error(..) = connection.insert(id, amount).await? {
                connection.query("ROLLBACK").await?;
                return Ok(Before::Over);
            }
            Ok::<Before, io::Error>(Before::Commit)
        };
        match timeout(PATIENCE, before).await {
            Ok(Ok(Before::Commit)) => {}
            Ok(Ok(Before::Over)) => {
                self.note(node, "refused");
                return Ended::No;
            }
            Ok(Err(_)) | Err(_) => {
                self.connections[node] = None;
                self.note(node, "broken before its commit");
                return Ended::No;
            }
        }
        let connection = self.connections[node].as_mut().expect("it was used a moment ago");
        let (ended, text) = match timeout(PATIENCE, connection.query("COMMIT")).await {
            Ok(Ok(Told::Ok)) => (Ended::Yes, "yes".to_owned()),
            Ok(Ok(Told::Error(UNKNOWN, _, text))) => (Ended::Unknown, text),
            Ok(Ok(Told::Error(_, _, text))) => (Ended::No, text),
            Ok(Ok(other)) => (Ended::Unknown, format!("{other:?}")),
            Ok(Err(error)) => (Ended::Unknown, error.to_string()),
            Err(_) => (Ended::Unknown, "nothing".to_owned()),
        };
        if ended == Ended::Unknown {
            self.connections[node] = None;
        }
        self.note(node, &text);
        ended
    }

    /// Reads the total of all accounts, which never changes.
    pub async fn look(&mut self, node: usize, shared: &Shared) {
        let Some(connection) = self.connection(node).await else { return };
        let told = timeout(PATIENCE, connection.query("SELECT SUM(balance) FROM accounts")).await;
        self.note(node, &format!("{told:?}"));
        match told {
            Ok(Ok(Told::Rows(rows))) => {
                let mut book = shared.book();
                book.reads += 1;
                let total =
                    rows.into_iter().flatten().flatten().next().and_then(|text| text.parse::<i64>().ok());
                if total != Some(ACCOUNTS * BALANCE) {
                    book.violations.push(format!("a SUM on {} found a total of {total:?}", NODES[node]));
                }
            }
            Ok(Ok(_)) => {}
            Ok(Err(_)) | Err(_) => self.connections[node] = None,
        }
    }
}
