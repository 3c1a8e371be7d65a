//! A Unix socket that asks the kernel about room for writing only while it is full.
//!
//! tokio's own sockets always ask. Linux then wakes the sender each time that the receiver reads, so every message
//! between two nodes would cost one more wake-up.

use crate::sys;
use std::io::{self, IoSlice, Write};
use std::net::Shutdown;
use std::os::unix::net::UnixStream;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncWrite, Interest, ReadBuf};

/// Holds the largest usual entry of the log.
const SEND_BUFFER_BYTES: usize = 1 << 20;

pub struct Stream {
    socket: AsyncFd<UnixStream>,
    /// A second descriptor of the socket, which is watched for room. It exists only while a write waits.
    full: Option<AsyncFd<UnixStream>>,
}

impl Stream {
    pub fn new(socket: tokio::net::UnixStream) -> io::Result<Stream> {
        // Linux grants less if its limit is lower, and a large frame then only takes more wake-ups.
        let _ = socket2::SockRef::from(&socket).set_send_buffer_size(SEND_BUFFER_BYTES);
        let socket = sys::watch(socket.into_std()?, Interest::READABLE)?;
        Ok(Stream { socket, full: None })
    }
}

impl AsyncRead for Stream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        loop {
            let mut readable = ready!(self.socket.poll_read_ready(cx))?;
            let room = buf.remaining();
            let Ok(read) = readable.try_io(|socket| sys::receive(socket.get_ref(), buf)) else { continue };

            // A short read has emptied the socket, so another call would find nothing.
            if (1..room).contains(&read?) {
                readable.clear_ready();
            }
            return Poll::Ready(Ok(()));
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        loop {
            if let Some(full) = &self.full {
                ready!(full.poll_write_ready(cx))?.clear_ready();
            }

            match self.socket.get_ref().write_vectored(parts) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                written => {
                    self.full = None;
                    return Poll::Ready(written);
                }
            }

            if self.full.is_none() {
                let second = self.socket.get_ref().try_clone()?;
                self.full = Some(sys::watch(second, Interest::WRITABLE)?);
            }
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(self.socket.get_ref().shutdown(Shutdown::Write))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    fn pair() -> (Stream, Stream) {
        let (near, far) = tokio::net::UnixStream::pair().unwrap();
        (Stream::new(near).unwrap(), Stream::new(far).unwrap())
    }

    /// Writes until the socket is full, and returns the number of bytes.
    fn fill(stream: &mut Stream) -> usize {
        let mut cx = Context::from_waker(std::task::Waker::noop());
        let mut filled = 0;
        while let Poll::Ready(written) = Pin::new(&mut *stream).poll_write(&mut cx, &[0; 4096]) {
            filled += written.unwrap();
        }
        filled
    }

    #[tokio::test]
    async fn a_full_socket_goes_on_when_the_peer_reads() {
        let (mut near, mut far) = pair();
        let filled = fill(&mut near);
        assert!(near.full.is_some());

        let sent: Vec<u8> = (0..4 * filled).map(|n| (n % 251) as u8).collect();
        let mut received = Vec::new();
        let write = async {
            near.write_all(&sent).await?;
            near.shutdown().await
        };
        tokio::try_join!(write, far.read_to_end(&mut received)).unwrap();

        assert!(received[filled..] == sent);
        assert!(near.full.is_none(), "the socket is no longer watched for room");
    }

    #[tokio::test]
    async fn a_write_that_waits_fails_when_the_peer_closes() {
        let (mut near, far) = pair();
        fill(&mut near);

        let (written, ()) = tokio::join!(near.write_all(&[0; 4096]), async { drop(far) });
        assert_eq!(written.unwrap_err().kind(), io::ErrorKind::BrokenPipe);
    }
}
