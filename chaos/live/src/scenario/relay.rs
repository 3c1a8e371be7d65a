//! Carries one TCP connection unchanged, so that the driver has its socket.
//!
//! A client library notices the end of a connection only at its next request, and can't close one while it waits for an answer.

use plait_control::ports::local;
use std::io;
use tokio::io::{AsyncWriteExt, copy, sink};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::spawn_local;

pub struct Relay {
    /// The port to which the client connects.
    pub port: u16,
    /// The task has the only receiver, until the server closes the connection.
    hang_up: watch::Sender<()>,
}

async fn carry(
    listener: TcpListener,
    mut server: TcpStream,
    mut hang_up: watch::Receiver<()>,
) -> io::Result<u64> {
    let (mut client, _) = listener.accept().await?;
    drop(listener);
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;

    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    tokio::select! {
        _ = copy(&mut from_server, &mut to_client) => {}
        _ = copy(&mut from_client, &mut to_server) => {}
        _ = hang_up.changed() => {}
    }

    to_server.shutdown().await?;
    copy(&mut from_server, &mut sink()).await
}

impl Relay {
    pub async fn to(server_port: u16) -> io::Result<Relay> {
        let server = TcpStream::connect(local(server_port)).await?;
        let listener = TcpListener::bind(local(0)).await?;
        let port = listener.local_addr()?.port();

        let (hang_up, receiver) = watch::channel(());
        spawn_local(carry(listener, server, receiver));
        Ok(Relay { port, hang_up })
    }

    pub fn hang_up(&self) {
        self.hang_up.send_replace(());
    }

    /// True if the server has closed the connection.
    pub fn has_ended(&self) -> bool {
        self.hang_up.is_closed()
    }
}
