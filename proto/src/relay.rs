//! Carries a Redis client's connection to the cache's primary, and on to the next one.
//!
//! The front door is such a relay, and so is each node that is not the primary. A relay sends [`GREETING`], and after it
//! the client's bytes. The primary sends *frames*: a [`Kind`], a length of eight bytes, and so many bytes.
//! Invariant: a client's bytes go to a second node only if the first has given them back, or if they only set up a
//! connection and had no answer.

use std::future::Future;
use std::io;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::time::{Instant, sleep, timeout, timeout_at};

pub const GREETING: &[u8] = b"\0plait relay 1\n";
pub const HEAD_BYTES: usize = 9;
/// A connection stays with its node once the client has sent more than this number of bytes.
const REPEATED_BYTES_MAX: usize = 4096;
/// Beginning of the answer of a node that is not the cache's primary.
const NOT_PRIMARY: &[u8] = b"-MASTERDOWN ";
/// How long a replaced primary has to begin giving the connection back, and how long to finish. Both grow with the
/// timing scale.
const GRACE: Duration = Duration::from_millis(250);
const RETURN_MAX: Duration = Duration::from_secs(5);
/// Size of the buffer for each direction, in bytes. It grows while large values pass.
const BUFFER_BYTES_MIN: usize = 8 << 10;
const BUFFER_BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Kind {
    /// Bytes for the client. The first frame is empty, and says that this node serves it.
    Answers = b'A',
    /// Bytes for the next primary. The relay closes its side, and the node gives back all that it has not run.
    Returned = b'R',
    /// Everything has been given back.
    End = b'E',
}

impl Kind {
    /// The beginning of a frame with `length` bytes.
    pub fn head(self, length: usize) -> [u8; HEAD_BYTES] {
        let mut head = [self as u8; HEAD_BYTES];
        head[1..].copy_from_slice(&(length as u64).to_le_bytes());
        head
    }
}

/// How a connection's time with one node has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Carried {
    /// The client has left.
    Left,
    /// The node has closed the connection, or was replaced without giving it back.
    Closed,
    /// The node has not begun to serve the client. Try another one.
    Refused,
    /// The node has handed over, or has failed before the client needed it. Go on with the next primary.
    Moved,
}

/// One client's connection, between its nodes.
pub struct Relay {
    up: Up,
    scale: u32,
}

/// The direction from the client to the node.
struct Up {
    bytes: Vec<u8>,
    /// How many of `bytes` the present node has got.
    sent: usize,
    may_repeat: fn(&[u8]) -> bool,
    has_left: bool,
}

/// The direction from the node to the client.
struct Down<R> {
    node: R,
    buffer: Vec<u8>,
    taken: usize,
    /// The present frame's kind, and how many of its bytes have not been taken.
    frame: (u8, u64),
}

/// The size for a buffer whose last read has brought this number of bytes.
pub fn buffer_bytes(read: usize) -> usize {
    (4 * read).next_power_of_two().clamp(BUFFER_BYTES_MIN, BUFFER_BYTES_MAX)
}

/// Empties a buffer, and fits its size to its last contents.
fn renew(buffer: &mut Vec<u8>) {
    let wanted = buffer_bytes(buffer.len());
    buffer.clear();
    if wanted != buffer.capacity() {
        *buffer = Vec::with_capacity(wanted);
    }
}

impl Up {
    /// Copies bytes until the node takes no more. It may be cancelled at any point. While `is_new` holds, `bytes`
    /// has all that the node was sent. Only an error of the client is returned.
    async fn copy(
        &mut self,
        client: &mut (impl AsyncRead + Unpin),
        node: &mut (impl AsyncWrite + Unpin),
        is_new: &AtomicBool,
    ) -> io::Result<()> {
        loop {
            if is_new.load(Relaxed) && !self.bytes.is_empty() {
                if self.bytes.starts_with(GREETING) {
                    return Err(io::Error::other("a relay is served only by the primary itself"));
                }
                is_new
                    .store(self.bytes.len() <= REPEATED_BYTES_MAX && (self.may_repeat)(&self.bytes), Relaxed);
            }
            while self.sent < self.bytes.len() {
                let Ok(written @ 1..) = node.write(&self.bytes[self.sent..]).await else { return Ok(()) };
                self.sent += written;
            }
            if is_new.load(Relaxed) {
                self.bytes.reserve(BUFFER_BYTES_MIN);
            } else {
                renew(&mut self.bytes);
                self.sent = 0;
            }
            if client.read_buf(&mut self.bytes).await? == 0 {
                self.has_left = true;
                let _ = node.shutdown().await;
                return Ok(());
            }
        }
    }
}

impl<R: AsyncRead + Unpin> Down<R> {
    /// The next bytes of a frame, with its kind; `None` if the node has closed the connection. A refusal without a frame
    /// has the kind `-`, and begins with that byte.
    async fn next(&mut self) -> Option<(u8, &[u8])> {
        let mut is_begun = self.frame.1 > 0;
        loop {
            let rest = &self.buffer[self.taken..];
            if !is_begun && rest.first() == Some(&b'-') {
                (self.frame, is_begun) = ((b'-', u64::MAX), true);
            } else if !is_begun && let Some(([kind, length @ ..], _)) = rest.split_first_chunk::<HEAD_BYTES>()
            {
                (self.frame, is_begun) = ((*kind, u64::from_le_bytes(*length)), true);
                self.taken += HEAD_BYTES;
            }
            let length = (self.buffer.len() - self.taken).min(self.frame.1.try_into().unwrap_or(usize::MAX));
            if is_begun && (length > 0 || self.frame.1 == 0) {
                self.taken += length;
                self.frame.1 -= length as u64;
                return Some((self.frame.0, &self.buffer[self.taken - length..self.taken]));
            }
            let begun_head = self.buffer[self.taken..].to_vec();
            renew(&mut self.buffer);
            self.buffer.extend(begun_head);
            self.taken = 0;
            self.node.read_buf(&mut self.buffer).await.ok().filter(|read| *read > 0)?;
        }
    }

    /// Passes answers on. If the node begins to give the connection back, returns the first of these bytes.
    async fn copy(
        &mut self,
        client: &mut (impl AsyncWrite + Unpin),
        is_new: &AtomicBool,
    ) -> io::Result<Option<Vec<u8>>> {
        while let Some((kind, bytes)) = self.next().await {
            if is_new.load(Relaxed) && kind == Kind::Answers as u8 && bytes.starts_with(NOT_PRIMARY) {
                break;
            }
            is_new.store(false, Relaxed);
            if kind != Kind::Answers as u8 {
                return Ok((kind == Kind::Returned as u8).then(|| bytes.to_vec()));
            }
            client.write_all(bytes).await?;
        }
        Ok(None)
    }

    /// Adds all that the node gives back. `None` if the node does not finish.
    async fn take_back(&mut self, mut returned: Vec<u8>) -> Option<Vec<u8>> {
        loop {
            match self.next().await? {
                (kind, bytes) if kind == Kind::Returned as u8 => returned.extend_from_slice(bytes),
                (kind, _) => return (kind == Kind::End as u8).then_some(returned),
            }
        }
    }
}

impl Relay {
    /// `first` is sent before the client's next bytes. `may_repeat` says whether bytes that had no answer may also go to a
    /// second node.
    pub fn new(first: Vec<u8>, may_repeat: fn(&[u8]) -> bool, timing_scale: u32) -> Relay {
        Relay { up: Up { bytes: first, sent: 0, may_repeat, has_left: false }, scale: timing_scale }
    }

    /// The bytes that the next primary must get first.
    pub fn into_first(self) -> Vec<u8> {
        self.up.bytes
    }

    /// Connects the client with `node`, which must begin to serve it by `deadline`. `replaced` completes when another node
    /// is the primary. An error is one of the client's connection.
    pub async fn carry(
        &mut self,
        client: &mut (impl AsyncRead + AsyncWrite + Unpin),
        node: impl AsyncRead + AsyncWrite,
        replaced: impl Future,
        deadline: Instant,
    ) -> io::Result<Carried> {
        let ((mut from_client, mut to_client), (node, mut to_node)) =
            (tokio::io::split(client), tokio::io::split(node));
        let (mut down, mut replaced) =
            (Down { node, buffer: Vec::new(), taken: 0, frame: (0, 0) }, pin!(replaced));
        // A node that refuses may have closed its side already, and its reason can still be read.
        let _ = to_node.write_all(GREETING).await;
        tokio::select! {
            biased;
            first = timeout_at(deadline, down.next()) => match first {
                Ok(Some((kind, []))) if kind == Kind::Answers as u8 => {}
                Ok(Some((b'-', refusal))) if !refusal.starts_with(NOT_PRIMARY) => {
                    return to_client.write_all(refusal).await.map(|()| Carried::Closed);
                }
                _ => return Ok(Carried::Refused),
            },
            _ = &mut replaced => return Ok(Carried::Refused),
        }
        let (is_new, scale) = (AtomicBool::new(true), self.scale);
        let up = async {
            self.up.copy(&mut from_client, &mut to_node, &is_new).await?;
            std::future::pending().await
        };
        let given_up = async {
            replaced.await;
            if !is_new.load(Relaxed) {
                sleep(GRACE * scale).await;
            }
        };
        let returned = tokio::select! {
            biased;
            failed = up => return failed,
            returned = down.copy(&mut to_client, &is_new) => returned?,
            () = given_up => None,
        };
        let sent = std::mem::take(&mut self.up.sent);
        let Some(returned) = returned else {
            return Ok(match () {
                () if self.up.has_left => Carried::Left,
                () if is_new.load(Relaxed) => Carried::Moved,
                () => Carried::Closed,
            });
        };
        let _ = to_node.shutdown().await;
        let Ok(Some(mut first)) = timeout(RETURN_MAX * scale, down.take_back(returned)).await else {
            return Ok(Carried::Closed);
        };
        first.extend_from_slice(&self.up.bytes[sent..]);
        self.up.bytes = first;
        Ok(Carried::Moved)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;
    use tokio::io::{DuplexStream, duplex};

    fn frame(kind: Kind, bytes: &[u8]) -> Vec<u8> {
        [&kind.head(bytes.len()), bytes].concat()
    }

    fn relay() -> Relay {
        Relay::new(Vec::new(), |sent| sent == b"login", 100)
    }

    /// Carries the connection to a node that accepts it, reads `expected`, writes `answer` and closes. At most `room`
    /// bytes pass at a time.
    async fn visit(
        relay: &mut Relay,
        door: &mut DuplexStream,
        room: usize,
        expected: &[u8],
        answer: &[u8],
    ) -> Carried {
        let (to_node, mut node) = duplex(room);
        let serve = async move {
            let mut got = vec![0; GREETING.len() + expected.len()];
            node.read_exact(&mut got[..GREETING.len()]).await.expect("a greeting");
            node.write_all(&frame(Kind::Answers, b"")).await.expect("the relay reads");
            node.read_exact(&mut got[GREETING.len()..]).await.expect("the client's bytes");
            assert_eq!(got, [GREETING, expected].concat());
            let _ = node.write_all(answer).await;
        };
        let deadline = Instant::now() + Duration::from_secs(600);
        tokio::join!(relay.carry(door, to_node, pending::<()>(), deadline), serve)
            .0
            .expect("the client is there")
    }

    async fn heard(mut client: DuplexStream, door: DuplexStream) -> Vec<u8> {
        drop(door);
        let mut heard = Vec::new();
        client.read_to_end(&mut heard).await.expect("it has ended");
        heard
    }

    #[tokio::test]
    async fn a_login_goes_to_the_next_node_and_the_client_hears_only_that_node() {
        let ((mut client, mut door), mut relay) = (duplex(100), relay());
        client.write_all(b"login").await.expect("there is room");
        assert_eq!(visit(&mut relay, &mut door, 100, b"login", b"").await, Carried::Moved);
        let refusal = frame(Kind::Answers, b"-MASTERDOWN no");
        assert_eq!(visit(&mut relay, &mut door, 100, b"login", &refusal).await, Carried::Moved);
        let ((frozen, _node), deadline) = (duplex(100), Instant::now() + Duration::from_secs(600));
        assert_eq!(relay.carry(&mut door, frozen, async {}, deadline).await.ok(), Some(Carried::Refused));
        let answer = frame(Kind::Answers, b"+OK");
        assert_eq!(visit(&mut relay, &mut door, 100, b"login", &answer).await, Carried::Closed);
        assert_eq!(heard(client, door).await, b"+OK");
    }

    #[tokio::test]
    async fn a_write_goes_to_a_second_node_only_if_the_first_has_given_all_back() {
        for answer in [Vec::new(), frame(Kind::Returned, b"write")] {
            let ((mut client, mut door), mut relay) = (duplex(100), relay());
            client.write_all(b"login, write").await.expect("there is room");
            assert_eq!(visit(&mut relay, &mut door, 100, b"login, write", &answer).await, Carried::Closed);
        }
    }

    #[tokio::test]
    async fn a_move_keeps_the_order_of_all_bytes_however_they_are_split() {
        let frames = [
            (Kind::Answers, "-1"),
            (Kind::Answers, "2"),
            (Kind::Returned, "state "),
            (Kind::Returned, "c"),
            (Kind::End, ""),
        ];
        let answer: Vec<u8> =
            frames.iter().flat_map(|(kind, bytes)| frame(*kind, bytes.as_bytes())).collect();
        for room in 1..answer.len() {
            let ((mut client, mut door), mut relay) = (duplex(100), relay());
            client.write_all(b"abc").await.expect("there is room");
            assert_eq!(visit(&mut relay, &mut door, room, b"abc", &answer).await, Carried::Moved);
            client.write_all(b"d").await.expect("there is room");
            let last = frame(Kind::Answers, b"34");
            assert_eq!(visit(&mut relay, &mut door, room, b"state cd", &last).await, Carried::Closed);
            assert_eq!(heard(client, door).await, b"-1234");
        }
    }
}
