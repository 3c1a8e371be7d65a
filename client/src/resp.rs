//! A small blocking client for the cache's protocol (RESP2), for `plait cache`.

pub use plait_wire::resp::Answer;
use plait_wire::resp::Reply;
use std::io::{self, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Minimum buffer size for one read, in bytes.
const READ_BYTES: usize = 4096;

pub struct Connection {
    stream: TcpStream,
    /// Bytes that have arrived and belong to later answers.
    buffer: Vec<u8>,
}

impl Connection {
    pub fn open(address: SocketAddr, within: Duration) -> io::Result<Connection> {
        let stream = TcpStream::connect_timeout(&address, within)?;
        stream.set_read_timeout(Some(within))?;
        stream.set_nodelay(true)?;
        Ok(Connection { stream, buffer: Vec::new() })
    }

    pub fn ask(&mut self, words: &[impl AsRef<[u8]>]) -> io::Result<Answer> {
        // RESP encodes a command in the same way as a reply that is an array of strings.
        let mut command = Reply::default();
        command.array(words.len());
        words.iter().for_each(|word| command.bulk(word.as_ref()));
        self.send(&command.bytes)?;
        self.read()
    }

    /// Sends raw bytes, for example inline commands typed by a user.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }

    /// Waits for the next answer.
    pub fn read(&mut self) -> io::Result<Answer> {
        loop {
            let mut rest = &self.buffer[..];
            if let Some(answer) = Answer::read(&mut rest).map_err(io::Error::other)? {
                self.buffer.drain(..self.buffer.len() - rest.len());
                return Ok(answer);
            }
            let mut more = vec![0; READ_BYTES.max(self.buffer.len())];
            match self.stream.read(&mut more)? {
                0 => {
                    return Err(io::Error::new(
                        io::ErrorKind::UnexpectedEof,
                        "the cache closed the connection",
                    ));
                }
                read => self.buffer.extend_from_slice(&more[..read]),
            }
        }
    }
}

pub fn json(answer: &Answer) -> serde_json::Value {
    match answer {
        Answer::Text(text) => text.as_str().into(),
        Answer::Error(text) => serde_json::json!({ "error": text }),
        Answer::Integer(n) => (*n).into(),
        Answer::Bytes(bytes) => String::from_utf8_lossy(bytes).into(),
        Answer::Nil => serde_json::Value::Null,
        Answer::List(list) => list.iter().map(json).collect(),
    }
}
