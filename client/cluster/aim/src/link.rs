//! The two sockets of a tapped connection, each with the bytes that have come and are not yet taken.

use crate::upstream::{self, Stream};
use plait_proto::tls::{Socket, TlsAcceptor};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const READ_BYTES: usize = 16 << 10;
/// A client may send so much ahead while it reads no answers. Servers take large pipelines in the same way.
const AHEAD_BYTES_MAX: usize = 256 << 20;
/// Longest wait for the other side to close too.
const CLOSE_MAX: Duration = Duration::from_secs(1);
/// A pipeline has ended when its client has sent nothing for this time.
const PIPELINE_PAUSE: Duration = Duration::from_millis(100);

/// The reason why a tap stops reading a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    ClientLeft,
    NodeLeft,
    /// The tap closes it, as a failure would.
    Closed,
    /// It goes on unread. The text says why a sweep can't vouch for it, if that is so.
    Unread(Option<&'static str>),
}

pub(crate) type Step<T> = Result<T, Ending>;

/// Bytes from one side.
#[derive(Default)]
pub(crate) struct Inbox {
    bytes: Vec<u8>,
    taken: usize,
}

impl Inbox {
    pub fn rest(&mut self) -> &mut [u8] {
        &mut self.bytes[self.taken..]
    }

    pub fn take(&mut self, count: usize) -> Vec<u8> {
        self.taken += count;
        self.bytes[self.taken - count..self.taken].to_vec()
    }

    pub fn take_all(&mut self) -> Vec<u8> {
        self.take(self.bytes.len() - self.taken)
    }

    /// Returns false at the end of the stream.
    pub async fn fill(&mut self, from: &mut (impl AsyncReadExt + Unpin)) -> bool {
        self.bytes.drain(..std::mem::take(&mut self.taken));
        self.bytes.reserve(READ_BYTES);
        matches!(from.read_buf(&mut self.bytes).await, Ok(1..))
    }
}

pub(crate) struct Link<'a> {
    client: Socket<&'a mut TcpStream>,
    node: Box<dyn Stream>,
    node_address: Option<SocketAddr>,
    pub from_client: Inbox,
    pub from_node: Inbox,
    client_has_left: bool,
    is_mute: bool,
}

impl Link<'_> {
    /// `first` has the bytes that were already read from the client.
    pub fn new(client: &mut TcpStream, node: TcpStream, first: Vec<u8>) -> Link<'_> {
        let from_client = Inbox { bytes: first, taken: 0 };
        let client = Socket::Plain(client);
        Link {
            client,
            node_address: node.peer_addr().ok(),
            node: Box::new(node),
            from_client,
            from_node: Inbox::default(),
            client_has_left: false,
            is_mute: false,
        }
    }

    pub fn node_address(&self) -> Option<SocketAddr> {
        self.node_address
    }

    /// Makes the handshakes of TLS with the node and with the client.
    pub async fn secure(&mut self, acceptor: &TlsAcceptor) -> Step<()> {
        let plain = std::mem::replace(&mut self.node, Box::new(tokio::io::empty()));
        self.node = upstream::secure(plain, acceptor).await.map_err(|_| Ending::NodeLeft)?;
        self.client.secure(acceptor, &self.from_client.take_all()).await.map_err(|_| Ending::ClientLeft)
    }

    /// Drops all later answers, and closes the connection when the client waits for them.
    pub fn mute(&mut self) {
        self.is_mute = true;
    }

    /// Closes the client's side. The node does not notice.
    pub async fn drop_client(&mut self) {
        let _ = self.client.shutdown().await;
        self.client = Socket::Away;
        self.mute();
    }

    /// Gives the client time to send its next request.
    pub async fn await_follower(&mut self, limit: Duration) {
        if self.from_client.rest().is_empty() && !self.client_has_left {
            self.client_has_left = timeout(limit, self.from_client.fill(&mut self.client)).await == Ok(false);
        }
    }

    pub async fn client_leaves_within(&mut self, limit: Duration) -> bool {
        let read = async {
            while !self.client_has_left && self.from_client.rest().len() < AHEAD_BYTES_MAX {
                self.client_has_left = !self.from_client.fill(&mut self.client).await;
            }
        };
        let _ = timeout(limit, read).await;
        self.client_has_left
    }

    /// Waits for bytes from either side, while a request is incomplete.
    pub async fn await_client(&mut self) -> Step<()> {
        if self.client_has_left {
            return Err(Ending::ClientLeft);
        }
        tokio::select! {
            is_open = self.from_client.fill(&mut self.client) => is_open.then_some(()).ok_or(Ending::ClientLeft),
            is_open = self.from_node.fill(&mut self.node) => is_open.then_some(()).ok_or(Ending::NodeLeft),
            () = sleep(PIPELINE_PAUSE), if self.is_mute => Err(Ending::Closed),
        }
    }

    /// Waits for bytes from either side, while an answer is incomplete. The node hears if the client gives up.
    pub async fn await_node(&mut self) -> Step<()> {
        let ahead = self.from_client.rest().len();
        if self.client_has_left && ahead == 0 && !matches!(self.client, Socket::Away) {
            let _ = self.node.shutdown().await;
        }

        let reads_client = !self.client_has_left && ahead < AHEAD_BYTES_MAX;
        tokio::select! {
            is_open = self.from_client.fill(&mut self.client), if reads_client => self.client_has_left = !is_open,
            is_open = self.from_node.fill(&mut self.node) => if !is_open {
                return Err(if self.client_has_left { Ending::ClientLeft } else { Ending::NodeLeft });
            },
        }
        Ok(())
    }

    pub async fn send_to_node(&mut self, bytes: &[u8]) -> Step<()> {
        self.node.write_all(bytes).await.map_err(|_| Ending::NodeLeft)?;
        self.node.flush().await.map_err(|_| Ending::NodeLeft)
    }

    /// Reads meanwhile, because a client may send all of a pipeline before it reads the first answer.
    pub async fn send_to_client(&mut self, mut bytes: &[u8]) -> Step<()> {
        if self.is_mute {
            return Ok(());
        }

        let (mut from, mut to) = tokio::io::split(&mut self.client);
        while !bytes.is_empty() {
            let reads = !self.client_has_left && self.from_client.rest().len() < AHEAD_BYTES_MAX;
            tokio::select! {
                biased;
                written = to.write(bytes) => bytes = &bytes[written.map_err(|_| Ending::ClientLeft)?..],
                is_open = self.from_client.fill(&mut from), if reads => self.client_has_left = !is_open,
            }
        }
        to.flush().await.map_err(|_| Ending::ClientLeft)
    }

    /// Ends the session on the node, and waits for that. So its locks are free before the client connects again.
    pub async fn leave_node(&mut self) {
        let _ = self.node.shutdown().await;
        let _ = timeout(CLOSE_MAX, tokio::io::copy(&mut self.node, &mut tokio::io::sink())).await;
    }

    pub async fn end(mut self, ending: Ending) -> io::Result<()> {
        if let Ending::Unread(_) = ending {
            self.node.write_all(self.from_client.rest()).await?;
            self.client.write_all(self.from_node.rest()).await?;
            return tokio::io::copy_bidirectional(&mut self.client, &mut self.node).await.map(drop);
        }

        // A socket that is closed with unread bytes is reset, and the client might then miss the earlier answers.
        drop(self.node);
        // A node that dies does not say goodbye in TLS.
        let client = match self.client {
            Socket::Plain(client) => client,
            Socket::Secure(client) => client.into_inner().0,
            Socket::Away => return Ok(()),
        };
        client.shutdown().await?;
        timeout(CLOSE_MAX, tokio::io::copy(client, &mut tokio::io::sink())).await?.map(drop)
    }
}
