//! Runs commands of the cache over the protocol of Redis.

use plait_load::Answer;
use plait_wire::resp;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use turmoil::net::TcpStream;

pub const PRIMARY_PORT: u16 = 6379;
pub const REPLICA_PORT: u16 = 6380;

/// An open connection that is logged in.
pub struct Connection(TcpStream);

impl Connection {
    pub async fn open(node: &str, replica: bool) -> turmoil::Result<Connection> {
        let port = if replica { REPLICA_PORT } else { PRIMARY_PORT };
        let mut connection = Connection(TcpStream::connect((node, port)).await?);

        match connection.ask("AUTH plait").await? {
            Answer::Done(_) => Ok(connection),
            other => Err(format!("no login: {other:?}").into()),
        }
    }

    /// Sends one command for each line, and returns the answer to the last one.
    pub async fn ask(&mut self, commands: &str) -> turmoil::Result<Answer> {
        self.0.write_all(format!("{commands}\n").as_bytes()).await?;

        let mut bytes = Vec::new();
        while self.0.read_buf(&mut bytes).await? > 0 {
            let answers = resp::Answer::all(&bytes).expect("a node answers in RESP2");
            if let Some(last) = answers.into_iter().nth(commands.lines().count() - 1) {
                return Ok(last.into());
            }
        }
        Err("the connection has ended".into())
    }
}
