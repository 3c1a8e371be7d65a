//! Accepts connections. Limits their number, the time until a client sends its first byte, and the time until
//! it has authenticated.

use crate::net::Net;
use crate::task;
use std::future::Future;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};

/// Pause after a failed accept, for example because no file descriptor is left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A listening socket with its connection limit and time-outs.
pub struct Door<N: Net> {
    net: N,
    listener: N::Listener,
    /// The same port at another address.
    second: Option<N::Listener>,
    room: Arc<Semaphore>,
    silence_max: Duration,
    /// Time limit for a connection to authenticate ([`Place::is_known`]). `None` means no limit.
    unknown_max: Option<Duration>,
}

impl<N: Net> Door<N> {
    pub async fn open(
        net: N,
        at: &str,
        connections_max: usize,
        silence_max: Duration,
    ) -> io::Result<Door<N>> {
        let listener = net.listen(at).await?;
        let room = Arc::new(Semaphore::new(connections_max));
        Ok(Door { net, listener, second: None, room, silence_max, unknown_max: None })
    }

    pub async fn listen_also(&mut self, at: &str) -> io::Result<()> {
        self.second = Some(self.net.listen(at).await?);
        Ok(())
    }

    pub fn net(&self) -> &N {
        &self.net
    }

    /// Requires each connection to authenticate within `unknown_max`.
    pub fn for_known(self, unknown_max: Duration) -> Door<N> {
        Door { unknown_max: Some(unknown_max), ..self }
    }

    /// Waits until the connection limit allows another connection, and accepts it. Meanwhile clients wait in the
    /// kernel's queue.
    pub async fn next(&self) -> (Conn<N::Stream>, SocketAddr) {
        let permit = self.room.clone().acquire_owned().await.expect("the semaphore is never closed");
        let (inner, from) = self.accept().await;
        let is_other_user = self.net.is_other_user(&inner);
        let place = Arc::new(Place { permit: Mutex::new(Some(permit)), is_other_user, ..Place::default() });
        let unknown = self.unknown_max.map(|span| Box::pin(sleep(span)));
        (Conn { inner, first: Some(Box::pin(sleep(self.silence_max))), unknown, place }, from)
    }

    /// Waits for the next connection, even if the connection limit is reached.
    pub async fn accept(&self) -> (N::Stream, SocketAddr) {
        loop {
            let accepted = match &self.second {
                None => self.net.accept(&self.listener).await,
                Some(second) => tokio::select! {
                    biased;
                    accepted = self.net.accept(&self.listener) => accepted,
                    accepted = self.net.accept(second) => accepted,
                },
            };
            match accepted {
                Ok(accepted) => return accepted,
                Err(error) => {
                    tracing::warn!(%error, "a connection could not be accepted");
                    sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    /// The connections as a stream, for tonic.
    pub fn connections(self) -> impl tokio_stream::Stream<Item = io::Result<Conn<N::Stream>>> {
        let (sender, receiver) = tokio::sync::mpsc::channel(1);
        task::spawn(async move {
            loop {
                let (conn, _) = self.next().await;
                if sender.send(Ok(conn)).await.is_err() {
                    return;
                }
            }
        });
        tokio_stream::wrappers::ReceiverStream::new(receiver)
    }
}

/// Holds a connection's permit, which counts towards the connection limit, and its authentication state.
#[derive(Debug, Default)]
pub struct Place {
    permit: Mutex<Option<OwnedSemaphorePermit>>,
    known: AtomicBool,
    /// See [`Net::is_other_user`].
    pub is_other_user: bool,
    /// True after a wrong password. It is locked while a password is checked.
    pub has_guessed: tokio::sync::Mutex<bool>,
}

impl Place {
    /// Notes that the client has proved its identity. The connection may stay.
    pub fn is_known(&self) {
        self.known.store(true, Relaxed);
    }

    /// Notes that the connection comes from another node. It may stay open, and no longer counts towards the
    /// limit.
    pub fn is_a_peers(&self) {
        self.is_known();
        self.permit.lock().expect("nothing panics with a place locked").take();
    }

    pub fn known(&self) -> bool {
        self.known.load(Relaxed)
    }
}

/// A connection. It must send its first byte in time, and it releases its permit (`Place`) when it ends.
pub struct Conn<S> {
    inner: S,
    first: Option<Pin<Box<Sleep>>>,
    unknown: Option<Pin<Box<Sleep>>>,
    place: Arc<Place>,
}

fn late(why: &'static str) -> Poll<io::Result<()>> {
    Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, why)))
}

impl<S: AsyncRead + Unpin> AsyncRead for Conn<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.place.known() {
            self.unknown = None;
        } else if let Some(unknown) = &mut self.unknown
            && unknown.as_mut().poll(cx).is_ready()
        {
            return late("the client did not prove who it is");
        }
        let read = Pin::new(&mut self.inner).poll_read(cx, buf);
        if read.is_ready() {
            self.first = None;
        } else if let Some(first) = &mut self.first
            && first.as_mut().poll(cx).is_ready()
        {
            return late("the client said nothing");
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Conn<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }
}

impl<S> tonic::transport::server::Connected for Conn<S> {
    type ConnectInfo = Arc<Place>;
    fn connect_info(&self) -> Arc<Place> {
        self.place.clone()
    }
}
