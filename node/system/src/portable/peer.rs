//! macOS does not tell who is at the other end of a TCP connection.

use std::io;
use std::net::SocketAddr;

pub fn can_tell_users() -> bool {
    false
}

pub fn peer_user(_own: SocketAddr, _peer: SocketAddr) -> io::Result<u32> {
    Err(io::ErrorKind::Unsupported.into())
}

pub fn is_own_user(_own: SocketAddr, _peer: SocketAddr) -> bool {
    true
}
