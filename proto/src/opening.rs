//! The beginning of a forwarded connection, during which it can still be moved to another node.
//!
//! A node can die or lose its role just after a connection was forwarded to it. The client need not notice, as long as
//! it has heard nothing from that node and has sent only commands that may be repeated, such as a login.
//! Invariant: no other bytes are ever sent twice.

use std::future::Future;
use std::io;
use std::pin::pin;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// A connection stays with its node once the client has sent more than this number of bytes.
const SENT_BYTES_MAX: usize = 4096;
/// Beginning of the answer of a node that is not the cache's primary.
const NOT_PRIMARY: &[u8] = b"-MASTERDOWN ";

/// What a client has sent before its first answer.
pub struct Opening {
    sent: Vec<u8>,
    may_repeat: fn(&[u8]) -> bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opened {
    /// The connection belongs to this node. All bytes that were read have been passed on.
    Stays,
    /// This node does not serve the client. Try another one, with the same [`Opening`].
    Moves,
}

impl Opening {
    /// `may_repeat` says whether these bytes of a client may also be sent to a second node.
    pub fn new(may_repeat: fn(&[u8]) -> bool) -> Opening {
        Opening { sent: Vec::new(), may_repeat }
    }

    /// Passes bytes on until the connection stays or must move. `replaced` completes when new connections
    /// should no longer go to this node. An error ends the client's connection.
    pub async fn offer(
        &mut self,
        client: &mut (impl AsyncRead + AsyncWrite + Unpin),
        node: &mut (impl AsyncRead + AsyncWrite + Unpin),
        replaced: impl Future,
    ) -> io::Result<Opened> {
        let (mut replaced, mut answer, mut passed) = (pin!(replaced), Vec::with_capacity(SENT_BYTES_MAX), 0);
        loop {
            let written = node.write_all(&self.sent[passed..]).await;
            passed = self.sent.len();
            if passed > SENT_BYTES_MAX || passed > 0 && !(self.may_repeat)(&self.sent) {
                return written.map(|()| Opened::Stays);
            }
            if written.is_err() {
                return Ok(Opened::Moves);
            }
            self.sent.reserve(SENT_BYTES_MAX);
            tokio::select! {
                biased;
                read = node.read_buf(&mut answer) => {
                    if !matches!(read, Ok(1..)) || answer.starts_with(NOT_PRIMARY) {
                        return Ok(Opened::Moves);
                    }
                    return client.write_all(&answer).await.map(|()| Opened::Stays);
                }
                _ = &mut replaced => return Ok(Opened::Moves),
                read = client.read_buf(&mut self.sent) => if read? == 0 {
                    return Ok(Opened::Stays);
                },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::pending;
    use tokio::io::{DuplexStream, duplex};

    /// Offers the connection to a node that reads `expected`, writes `answer` and closes.
    async fn offer(opening: &mut Opening, door: &mut DuplexStream, expected: &[u8], answer: &[u8]) -> Opened {
        let (mut to_node, mut node) = duplex(100);
        let serve = async move {
            let mut got = vec![0; expected.len()];
            node.read_exact(&mut got).await.expect("the door is open");
            assert_eq!(got, expected);
            let _ = node.write_all(answer).await;
        };
        tokio::join!(opening.offer(door, &mut to_node, pending::<()>()), serve)
            .0
            .expect("the client is there")
    }

    #[tokio::test]
    async fn a_login_goes_to_the_next_node_and_the_client_hears_only_that_node() {
        let ((mut client, mut door), mut opening) = (duplex(100), Opening::new(|sent| sent == b"login"));
        client.write_all(b"login").await.expect("there is room");
        assert_eq!(offer(&mut opening, &mut door, b"login", b"").await, Opened::Moves);
        assert_eq!(offer(&mut opening, &mut door, b"login", b"-MASTERDOWN no").await, Opened::Moves);
        let (mut frozen, _node) = duplex(100);
        assert_eq!(opening.offer(&mut door, &mut frozen, async {}).await.ok(), Some(Opened::Moves));
        assert_eq!(offer(&mut opening, &mut door, b"login", b"+OK").await, Opened::Stays);
        drop(door);
        let mut heard = Vec::new();
        client.read_to_end(&mut heard).await.expect("it has ended");
        assert_eq!(heard, b"+OK");
    }

    #[tokio::test]
    async fn a_write_never_goes_to_a_second_node() {
        let ((mut client, mut door), mut opening) = (duplex(100), Opening::new(|sent| sent == b"login"));
        client.write_all(b"login, write").await.expect("there is room");
        assert_eq!(offer(&mut opening, &mut door, b"login, write", b"").await, Opened::Stays);
    }
}
