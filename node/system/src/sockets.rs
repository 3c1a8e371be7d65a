//! The sockets of this machine, and the processes that have them.

pub use crate::forms::peer::*;
pub use crate::forms::sockets::*;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Listening,
    Established,
    /// It is closed, and the kernel forgets it after this time.
    TimeWait(Duration),
    Other,
}

/// One end of a TCP connection, or a listener.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tcp {
    pub own: SocketAddr,
    pub peer: Option<SocketAddr>,
    pub state: State,
    /// What [`held_by`] has for the socket's process; 0 if no process has it.
    pub id: u64,
}

/// The other end of a descendant's connection.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Seen {
    Tcp {
        own_port: u16,
        peer: SocketAddr,
    },
    Unix(PathBuf),
    /// The system does not let this process look at a socket.
    Forbidden,
}

/// The process that has each socket open.
pub fn holders() -> BTreeMap<u64, u32> {
    let of_process = |pid: u32| held_by(pid).into_iter().map(move |id| (id, pid));
    crate::process::pids().into_iter().flat_map(of_process).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn a_listener_and_its_client_are_listed_with_their_process() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let client = TcpStream::connect(address).unwrap();

        let find = |own: SocketAddr| tcp().find(|it| it.own == own && it.id != 0).unwrap();
        let (server, client) = (find(address), find(client.local_addr().unwrap()));
        assert_eq!((server.state, server.peer), (State::Listening, None));
        assert_eq!((client.state, client.peer), (State::Established, Some(address)));
        assert!(held_by(std::process::id()).contains(&client.id) && listens(std::process::id()));
    }
}
