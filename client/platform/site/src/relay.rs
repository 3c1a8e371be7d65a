//! A relay keeps other users of the machine away from ports that have no password.
//!
//! It opens the ports, and then runs the unit's program as its child. So both are killed and frozen together, and clients
//! notice a fault as they would without it.
//! Invariant: only connections of the cluster's owner, or of root, are passed on.

use plait_control::fail::{Fail, Res};
use plait_proto::local;
use rustix::process::{Pid, Signal, kill_process};
use std::ffi::OsString;
use std::net::SocketAddr;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use std::{fmt, io};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::signal::unix::{SignalKind, signal};

/// Pause after a failed `accept`, as when no file descriptor is left.
const ACCEPT_AGAIN: Duration = Duration::from_millis(50);
const BUFFER_BYTES: usize = 32 << 10;
/// A shell adds this to the number of the signal that has ended a program.
const SIGNALLED: i32 = 128;

#[derive(Debug, Clone)]
pub enum Address {
    Tcp(SocketAddr),
    /// A Unix socket. Its path is relative to the unit's directory, which other users can't enter.
    Unix(PathBuf),
}

/// The relay listens at `from`, and connects each client to `to`. As a text, it is `FROM=TO`.
#[derive(Debug, Clone)]
pub struct Route {
    pub from: Address,
    pub to: Address,
}

impl fmt::Display for Address {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Address::Tcp(address) => address.fmt(out),
            Address::Unix(path) => path.display().fmt(out),
        }
    }
}

impl fmt::Display for Route {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}={}", self.from, self.to)
    }
}

impl std::str::FromStr for Route {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Route, &'static str> {
        let address = |text: &str| text.parse().map_or_else(|_| Address::Unix(text.into()), Address::Tcp);
        let (from, to) = text.split_once('=').ok_or("a route is FROM=TO")?;
        Ok(Route { from: address(from), to: address(to) })
    }
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

enum Listener {
    Tcp(TcpListener),
    Unix(local::Listener),
}

impl Address {
    async fn listen(&self) -> io::Result<Listener> {
        match self {
            Address::Tcp(address) => TcpListener::bind(address).await.map(Listener::Tcp),
            Address::Unix(path) => local::listen(path).await.map(Listener::Unix),
        }
    }

    async fn connect(&self) -> io::Result<Box<dyn Stream>> {
        match self {
            Address::Tcp(address) => {
                let stream = TcpStream::connect(address).await?;
                stream.set_nodelay(true)?;
                Ok(Box::new(stream))
            }
            Address::Unix(path) => Ok(Box::new(local::connect(path).await?)),
        }
    }
}

impl Listener {
    /// Waits for the next connection of the owner or of root. Other connections are closed.
    async fn accept(&self) -> io::Result<Box<dyn Stream>> {
        let listener = match self {
            Listener::Tcp(listener) => listener,
            Listener::Unix(listener) => return Ok(Box::new(listener.accept().await?)),
        };

        loop {
            let (stream, peer) = listener.accept().await?;
            if plait_system::sockets::is_own_user(stream.local_addr()?, peer) {
                stream.set_nodelay(true)?;
                return Ok(Box::new(stream));
            }
        }
    }
}

async fn pass_on(listener: Listener, to: Address) {
    loop {
        let Ok(mut client) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_AGAIN).await;
            continue;
        };

        // After a failure on either side, the other one sees its connection end.
        let to = to.clone();
        tokio::spawn(async move {
            let mut server = to.connect().await?;
            tokio::io::copy_bidirectional_with_sizes(&mut client, &mut server, BUFFER_BYTES, BUFFER_BYTES)
                .await
        });
    }
}

/// Serves the routes while `program` runs, and returns its exit code.
pub async fn run(routes: Vec<Route>, program: &OsString, arguments: &[OsString]) -> Res<ExitCode> {
    let unfit = |what: String| move |error: io::Error| Fail::unfit(what, error.to_string());

    for Route { from, to } in routes {
        let listener = from.listen().await.map_err(unfit(format!("can't listen at {from}")))?;
        tokio::spawn(pass_on(listener, to));
    }

    // The supervisor stops and drains a unit with signals to its first process.
    let listen = |kind| signal(kind).map_err(unfit("can't listen for signals".into()));
    let (mut stop, mut drain) = (listen(SignalKind::terminate())?, listen(SignalKind::user_defined1())?);
    let child = tokio::process::Command::new(program).args(arguments).spawn();
    let mut child = child.map_err(unfit(format!("can't start {}", program.display())))?;
    let pid = child.id().and_then(|pid| Pid::from_raw(pid.cast_signed())).expect("it was not waited for yet");

    loop {
        let signal = tokio::select! {
            _ = stop.recv() => Signal::TERM,
            _ = drain.recv() => Signal::USR1,
            status = child.wait() => {
                let status = status.map_err(unfit(format!("can't wait for {}", program.display())))?;
                let code = status.code().or(status.signal().map(|signal| SIGNALLED + signal));
                return Ok(code.and_then(|code| u8::try_from(code).ok()).map_or(ExitCode::FAILURE, ExitCode::from));
            }
        };
        // The child may have just ended. Its pid stays its own until it is waited for.
        let _ = kill_process(pid, signal);
    }
}
