//! Runs SQL statements over the MySQL protocol.

use plait_load::{Answer, Got};
use plait_tests::raw::{COM_QUERY, Told, cells, error, is_eof, response, salt};
use std::io;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use turmoil::net::TcpStream;

pub const PORT: u16 = 3306;

/// An open connection that is logged in.
pub struct Connection(TcpStream);

impl Connection {
    pub async fn open(node: &str) -> turmoil::Result<Connection> {
        let mut connection = Connection(TcpStream::connect((node, PORT)).await?);
        let greeting = connection.packet().await?;
        if let Some(refusal) = refusal(&greeting) {
            return Err(format!("no greeting: {refusal:?}").into());
        }

        connection.send(1, &response(&salt(&greeting))).await?;
        match connection.answer().await? {
            Answer::Done(_) => Ok(connection),
            other => Err(format!("no login: {other:?}").into()),
        }
    }

    pub async fn ask(&mut self, statement: &str) -> turmoil::Result<Answer> {
        self.send(0, &[&[COM_QUERY], statement.as_bytes()].concat()).await?;
        Ok(self.answer().await?)
    }

    async fn send(&mut self, sequence: u8, body: &[u8]) -> io::Result<()> {
        let mut header = (body.len() as u32).to_le_bytes();
        header[3] = sequence;
        self.0.write_all(&[&header, body].concat()).await
    }

    async fn packet(&mut self) -> io::Result<Vec<u8>> {
        let length = self.0.read_u32_le().await? & 0xff_ffff;
        let mut body = vec![0; length as usize];
        self.0.read_exact(&mut body).await?;
        Ok(body)
    }

    async fn answer(&mut self) -> io::Result<Answer> {
        let first = self.packet().await?;
        if let Some(refusal) = refusal(&first) {
            return Ok(refusal);
        }
        if let [0, rest @ ..] = &first[..] {
            let (affected, rest) = integer(rest);
            let (insert_id, _) = integer(rest);
            return Ok(Answer::Done(Got { affected, insert_id, ..Got::default() }));
        }

        // Skip the definitions of the columns.
        while !is_eof(&self.packet().await?) {}

        let mut got = Got::default();
        loop {
            let row = self.packet().await?;
            match refusal(&row) {
                Some(refusal) => return Ok(refusal),
                None if is_eof(&row) => return Ok(Answer::Done(got)),
                None => got.rows.push(cells(&row)),
            }
        }
    }
}

/// Decodes an error packet. `None`: the packet is of another kind.
fn refusal(packet: &[u8]) -> Option<Answer> {
    if packet[0] != 0xff {
        return None;
    }
    let Told::Error(code, _, text) = error(packet) else { return None };
    Some(Answer::Refused { code, text })
}

/// Decodes a length-encoded integer. Also returns the bytes after it.
fn integer(bytes: &[u8]) -> (u64, &[u8]) {
    let (digits, rest) = match bytes[0] {
        0xfc => bytes[1..].split_at(2),
        0xfd => bytes[1..].split_at(3),
        0xfe => bytes[1..].split_at(8),
        _ => bytes.split_at(1),
    };
    (digits.iter().rfold(0, |sum, digit| sum << 8 | u64::from(*digit)), rest)
}
