//! Opens gRPC channels, over any kind of socket.
//!
//! tonic's client is generic over its connector, and brings all of HTTP/2 with it. Every program connects through
//! [`connect`], so that this code is compiled once.

use hyper_util::rt::TokioIo;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tonic::transport::{Channel, Endpoint, Error};

/// A connection of any kind. Code that takes `dyn Socket` is compiled once for all kinds.
pub trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

type Pending<T> = Pin<Box<dyn Future<Output = T> + Send>>;
type Connector = Box<dyn Fn() -> Pending<io::Result<Box<dyn Socket>>> + Send>;

/// Opens a channel with the settings of `endpoint`. `open` makes its socket, and a new one after each failure.
pub fn connect<S, F>(
    endpoint: Endpoint,
    open: impl Fn() -> F + Send + 'static,
) -> Pending<Result<Channel, Error>>
where
    S: Socket + 'static,
    F: Future<Output = io::Result<S>> + Send + 'static,
{
    let connector: Connector = Box::new(move || {
        let opening = open();
        Box::pin(async { Ok(Box::new(opening.await?) as Box<dyn Socket>) })
    });
    connect_boxed(endpoint, connector)
}

/// Opens a channel over TCP, without Nagle's algorithm.
pub fn connect_tcp(endpoint: Endpoint, address: SocketAddr) -> Pending<Result<Channel, Error>> {
    connect(endpoint, move || async move {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    })
}

/// This is no `async fn`, because the body of one is compiled in each crate that awaits it.
#[inline(never)]
fn connect_boxed(endpoint: Endpoint, connector: Connector) -> Pending<Result<Channel, Error>> {
    let service = tower::service_fn(move |_| {
        let opening = connector();
        async { opening.await.map(TokioIo::new) }
    });
    Box::pin(async move { endpoint.connect_with_connector(service).await })
}
