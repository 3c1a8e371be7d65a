//! A MySQL client that sends raw bytes for a test, whether they are valid or not.
//!
//! Standard clients cannot send invalid packets. This client logs in (`mysql_native_password`), and then the
//! test writes each packet itself.

use crate::cluster::Cluster;
use sha1::{Digest, Sha1};
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

/// Longest wait for an answer.
const PATIENCE: Duration = Duration::from_secs(60);
/// Largest number of bytes that one packet header can announce.
const PART_BYTES_MAX: usize = 0xff_ffff;

pub const COM_QUIT: u8 = 1;
pub const COM_QUERY: u8 = 3;
pub const COM_PING: u8 = 14;
pub const COM_STMT_PREPARE: u8 = 22;
pub const COM_STMT_EXECUTE: u8 = 23;

pub struct Raw {
    pub stream: TcpStream,
}

/// Answer to a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    Ok,
    /// Rows with their cells as text. `None` is NULL.
    Rows(Vec<Vec<Option<String>>>),
    /// Error number, SQLSTATE and text.
    Error(u16, String, String),
    /// The connection has ended.
    Gone,
}

impl Told {
    pub fn error(&self) -> Option<u16> {
        match self {
            Told::Error(code, ..) => Some(*code),
            _ => None,
        }
    }
}

impl Raw {
    /// Opens a connection and reads the greeting, but does not log in. Also returns the salt of the greeting.
    pub fn greeted(port: u16) -> (Raw, Vec<u8>) {
        Raw::try_greeted(port).expect("the port listens, and greets in protocol 10")
    }

    fn try_greeted(port: u16) -> Option<(Raw, Vec<u8>)> {
        let stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        stream.set_read_timeout(Some(PATIENCE)).expect("a socket");
        stream.set_write_timeout(Some(PATIENCE)).expect("a socket");
        stream.set_nodelay(true).ok()?;
        let mut raw = Raw { stream };
        let (_, greeting) = raw.packet().filter(|(_, greeting)| greeting[0] == 10)?;
        Some((raw, salt(&greeting)))
    }

    /// Opens a connection and logs in. `None` if nobody serves at this port now.
    pub fn try_open(port: u16) -> Option<Raw> {
        Raw::try_open_as("plait", port)
    }

    /// The same for another user with the same password.
    pub fn try_open_as(user: &str, port: u16) -> Option<Raw> {
        let (mut raw, salt) = Raw::try_greeted(port)?;
        raw.send(1, &response_of(user, &salt)).ok()?;
        (raw.told() == Told::Ok).then_some(raw)
    }

    /// Opens a connection and logs in.
    pub fn open(cluster: &Cluster, node: u8) -> Raw {
        let (mut raw, salt) = Raw::greeted(cluster.sql_port(node));
        raw.send(1, &response(&salt)).expect("it listens");
        assert_eq!(raw.told(), Told::Ok, "a login");
        raw
    }

    /// Sends one packet. A long one is sent in several parts.
    pub fn send(&mut self, mut sequence: u8, body: &[u8]) -> io::Result<()> {
        let mut rest = body;
        loop {
            let (part, after) = rest.split_at(rest.len().min(PART_BYTES_MAX));
            let n = part.len();
            self.stream.write_all(&[n as u8, (n >> 8) as u8, (n >> 16) as u8, sequence])?;
            self.stream.write_all(part)?;
            sequence = sequence.wrapping_add(1);
            rest = after;
            if n < PART_BYTES_MAX {
                return Ok(());
            }
        }
    }

    /// Reads the next packet. `None`: the connection has ended.
    pub fn packet(&mut self) -> Option<(u8, Vec<u8>)> {
        let mut body = Vec::new();
        loop {
            let mut header = [0; 4];
            self.stream.read_exact(&mut header).ok()?;
            let n = usize::from(header[0]) | usize::from(header[1]) << 8 | usize::from(header[2]) << 16;
            let at = body.len();
            body.resize(at + n, 0);
            self.stream.read_exact(&mut body[at..]).ok()?;
            if n < PART_BYTES_MAX {
                return Some((header[3], body));
            }
        }
    }

    /// Reads the answer to the last command.
    pub fn told(&mut self) -> Told {
        let Some((_, first)) = self.packet() else { return Told::Gone };
        match first.first() {
            Some(0x00) => return Told::Ok,
            Some(0xff) => return error(&first),
            _ => {}
        }
        // The columns end with an EOF packet, and so do the rows.

        loop {
            match self.packet() {
                None => return Told::Gone,
                Some((_, packet)) if is_eof(&packet) => break,
                Some(_) => {}
            }
        }
        let mut rows = Vec::new();
        loop {
            match self.packet() {
                None => return Told::Gone,
                Some((_, packet)) if is_eof(&packet) => return Told::Rows(rows),
                Some((_, packet)) if packet.first() == Some(&0xff) => return error(&packet),
                Some((_, packet)) => rows.push(cells(&packet)),
            }
        }
    }

    pub fn command(&mut self, command: u8, body: &[u8]) -> Told {
        let whole = [&[command], body].concat();
        match self.send(0, &whole) {
            // Sending fails if the server refuses the command before receiving all of it. The answer can still be read.
            Ok(()) | Err(_) => self.told(),
        }
    }

    pub fn query(&mut self, text: &str) -> Told {
        self.command(COM_QUERY, text.as_bytes())
    }

    /// Runs a statement that must succeed.
    #[track_caller]
    pub fn ok(&mut self, text: &str) {
        let told = self.query(text);
        assert_eq!(told, Told::Ok, "{}", text.chars().take(80).collect::<String>());
    }

    /// Runs a query. Returns each row as one line, with tabs between its values.
    #[track_caller]
    pub fn rows(&mut self, text: &str) -> Vec<String> {
        let line = |row: &Vec<Option<String>>| {
            row.iter().map(|cell| cell.as_deref().unwrap_or("NULL")).collect::<Vec<_>>().join("\t")
        };
        match self.query(text) {
            Told::Rows(rows) => rows.iter().map(line).collect(),
            other => panic!("{text}: {other:?}"),
        }
    }
}

pub fn is_eof(packet: &[u8]) -> bool {
    packet.first() == Some(&0xfe) && packet.len() < 9
}

/// The salt for the password, from a server's greeting.
pub fn salt(greeting: &[u8]) -> Vec<u8> {
    let version = greeting[1..].iter().position(|byte| *byte == 0).expect("a version") + 2;
    [&greeting[version + 4..version + 12], &greeting[version + 31..version + 43]].concat()
}

pub fn error(packet: &[u8]) -> Told {
    let code = u16::from_le_bytes([packet[1], packet[2]]);
    let text = String::from_utf8_lossy(&packet[3..]).into_owned();
    match text.strip_prefix('#') {
        Some(rest) => Told::Error(code, rest[..5].to_owned(), rest[5..].to_owned()),
        None => Told::Error(code, String::new(), text),
    }
}

/// Reads the cells of a row in the text protocol.
pub fn cells(mut row: &[u8]) -> Vec<Option<String>> {
    let mut cells = Vec::new();
    while let Some(first) = row.first() {
        let (bytes, length) = match first {
            0xfb => (1, None),
            0xfc => (3, Some(usize::from(row[1]) | usize::from(row[2]) << 8)),
            0xfd => (4, Some(usize::from(row[1]) | usize::from(row[2]) << 8 | usize::from(row[3]) << 16)),
            0xfe => (9, Some(u64::from_le_bytes(row[1..9].try_into().expect("eight bytes")) as usize)),
            n => (1, Some(usize::from(*n))),
        };
        row = &row[bytes..];
        cells.push(length.map(|length| {
            let text = String::from_utf8_lossy(&row[..length]).into_owned();
            row = &row[length..];
            text
        }));
    }
    cells
}

/// Answers a greeting, as user `plait` with password `plait` and database `shop`.
pub fn response(salt: &[u8]) -> Vec<u8> {
    response_of("plait", salt)
}

fn response_of(user: &str, salt: &[u8]) -> Vec<u8> {
    // LONG_PASSWORD, CONNECT_WITH_DB, PROTOCOL_41, SECURE_CONNECTION, MULTI_STATEMENTS, PLUGIN_AUTH.
    let capabilities: u32 = 0x1 | 0x8 | 0x200 | 0x8000 | 0x1_0000 | 0x8_0000;
    let mut body = capabilities.to_le_bytes().to_vec();
    body.extend_from_slice(&(1_u32 << 30).to_le_bytes());
    body.push(45);
    body.extend_from_slice(&[0; 23]);
    body.extend(user.bytes().chain([0]));
    let once = Sha1::digest(b"plait");
    let salted = Sha1::new().chain_update(salt).chain_update(Sha1::digest(once)).finalize();
    body.push(20);
    body.extend(once.iter().zip(salted).map(|(a, b)| a ^ b));
    body.extend_from_slice(b"shop\0mysql_native_password\0");
    body
}
