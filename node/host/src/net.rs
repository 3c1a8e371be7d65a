//! The host's network interface: listen, accept and connect. Sockets are real in a process and simulated in
//! tests.

mod unix;

use plait_proto::{local, other_users};
use socket2::{SockRef, TcpKeepalive};
use std::future::Future;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};

/// A real or simulated network. Addresses are strings, and are resolved on use.
pub trait Net: Clone + Send + Sync + 'static {
    type Stream: AsyncRead + AsyncWrite + Unpin + Send + 'static;
    type Listener: Send + Sync + 'static;

    fn listen(&self, at: &str) -> impl Future<Output = io::Result<Self::Listener>> + Send;
    fn accept(
        &self,
        listener: &Self::Listener,
    ) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;
    fn connect(&self, to: &str) -> impl Future<Output = io::Result<Self::Stream>> + Send;

    /// True if an accepted connection is that of [another user](other_users) of this machine.
    fn is_other_user(&self, _client: &Self::Stream) -> bool {
        false
    }

    /// Connects on behalf of such a user.
    fn connect_for_other_user(&self, to: &str) -> impl Future<Output = io::Result<Self::Stream>> + Send {
        self.connect(to)
    }
}

/// The kernel probes an idle connection after 60 s, then every 10 s, and closes it after nine probes without answer.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(60)).with_interval(Duration::from_secs(10));

/// The kernel's sockets: `unix:PATH` is a Unix socket that only this user can open, `HOST:PORT` is TCP. Nagle's
/// algorithm is off, because a node already collects the output of a round into one write.
#[derive(Debug, Clone, Copy)]
pub struct Real;

pub enum Listener {
    Tcp(TcpListener),
    Unix(local::Listener),
}

pub enum Stream {
    Tcp(TcpStream),
    Unix(unix::Stream),
}

fn unix(address: &str) -> Option<&Path> {
    address.strip_prefix(local::SCHEME).map(Path::new)
}

impl Net for Real {
    type Stream = Stream;
    type Listener = Listener;

    async fn listen(&self, at: &str) -> io::Result<Listener> {
        match unix(at) {
            Some(path) => local::listen(path).await.map(Listener::Unix),
            None => {
                // The check takes a descriptor, which may be lacking when clients have come.
                plait_system::sockets::can_tell_users();
                TcpListener::bind(at).await.map(Listener::Tcp)
            }
        }
    }

    async fn accept(&self, listener: &Listener) -> io::Result<(Stream, SocketAddr)> {
        match listener {
            Listener::Tcp(listener) => {
                let (stream, from) = listener.accept().await?;
                stream.set_nodelay(true)?;
                // Detects clients that have vanished (a pulled cable, a power cut), so that their locks are released.
                SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE)?;
                Ok((Stream::Tcp(stream), from))
            }
            // The client is on this machine and has no port.
            Listener::Unix(listener) => {
                let stream = unix::Stream::new(listener.accept().await?)?;
                Ok((Stream::Unix(stream), (Ipv4Addr::LOCALHOST, 0).into()))
            }
        }
    }

    async fn connect(&self, to: &str) -> io::Result<Stream> {
        if let Some(path) = unix(to) {
            return local::connect(path).await.and_then(unix::Stream::new).map(Stream::Unix);
        }
        let stream = TcpStream::connect(to).await?;
        stream.set_nodelay(true)?;
        Ok(Stream::Tcp(stream))
    }

    fn is_other_user(&self, client: &Stream) -> bool {
        matches!(client, Stream::Tcp(client) if other_users::is_other_user(client))
    }

    async fn connect_for_other_user(&self, to: &str) -> io::Result<Stream> {
        // An address with a host's name is on another machine.
        let Ok(server) = to.parse() else { return self.connect(to).await };
        let stream = other_users::connect(server, true).await?;
        stream.set_nodelay(true)?;
        Ok(Stream::Tcp(stream))
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_read(cx, buf),
            Stream::Unix(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_write(cx, bytes),
            Stream::Unix(stream) => Pin::new(stream).poll_write(cx, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_flush(cx),
            Stream::Unix(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_shutdown(cx),
            Stream::Unix(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Tcp(stream) => Pin::new(stream).poll_write_vectored(cx, bytes),
            Stream::Unix(stream) => Pin::new(stream).poll_write_vectored(cx, bytes),
        }
    }

    /// Both TCP and Unix sockets can write several buffers in one call.
    fn is_write_vectored(&self) -> bool {
        true
    }
}
