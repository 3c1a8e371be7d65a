//! Small clients for the cache's protocol (RESP2): one that blocks, and one for tokio.

pub use plait_wire::resp::Answer;
use plait_wire::resp::Reply;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

/// Minimum buffer size for one read, in bytes.
const READ_BYTES: usize = 4096;
/// Buffer size for an answer that is skipped, in bytes.
const SKIP_BYTES: usize = 256 << 10;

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
        self.send(&encode(words))?;
        self.read()
    }

    /// Sends raw bytes, for example inline commands typed by a user.
    pub fn send(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.write_all(bytes)
    }

    /// Reads the only outstanding answer without keeping it, which is fast for an answer of any size. An answer that is or
    /// contains an error becomes an `Err`.
    pub fn skip(&mut self) -> io::Result<()> {
        let unread = io::Cursor::new(std::mem::take(&mut self.buffer));
        let mut reader = BufReader::with_capacity(SKIP_BYTES, unread.chain(&self.stream));
        let (mut left, mut line) = (1_usize, String::new());
        while left > 0 {
            line.clear();
            reader.read_line(&mut line)?;
            let (kind, text) = line.trim_end().split_at_checked(1).ok_or(io::ErrorKind::UnexpectedEof)?;
            left -= 1;
            match (kind, text.parse::<usize>()) {
                ("-", _) => return Err(io::Error::other(text)),
                ("*", Ok(count)) => left += count,
                ("$", Ok(length)) => {
                    let mut bytes = length + 2;
                    while bytes > 0 {
                        let found = reader.fill_buf()?.len().min(bytes);
                        reader.consume(
                            Some(found).filter(|found| *found > 0).ok_or(io::ErrorKind::UnexpectedEof)?,
                        );
                        bytes -= found;
                    }
                }
                _ => {}
            }
        }
        Ok(())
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

/// A connection for tasks of tokio. The caller sets the deadlines, and drops the connection after a missed one.
pub struct AsyncConnection {
    stream: tokio::net::TcpStream,
    buffer: Vec<u8>,
}

impl AsyncConnection {
    pub async fn open(address: SocketAddr) -> io::Result<AsyncConnection> {
        let stream = tokio::net::TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(AsyncConnection { stream, buffer: Vec::new() })
    }

    pub async fn ask(&mut self, words: &[&str]) -> io::Result<Answer> {
        self.ask_encoded(&encode(words)).await
    }

    /// Sends one command that [`encode`] has made.
    pub async fn ask_encoded(&mut self, command: &[u8]) -> io::Result<Answer> {
        use tokio::io::{AsyncReadExt, AsyncWriteExt};
        self.stream.write_all(command).await?;
        loop {
            let mut rest = &self.buffer[..];
            if let Some(answer) = Answer::read(&mut rest).map_err(io::Error::other)? {
                self.buffer.drain(..self.buffer.len() - rest.len());
                return Ok(answer);
            }
            self.buffer.reserve(READ_BYTES.max(self.buffer.len()));
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// The bytes of a command.
pub fn encode(words: &[impl AsRef<[u8]>]) -> Vec<u8> {
    // RESP encodes a command in the same way as a reply that is an array of strings.
    let mut command = Reply::default();
    command.array(words.len());
    words.iter().for_each(|word| command.bulk(word.as_ref()));
    command.bytes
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
