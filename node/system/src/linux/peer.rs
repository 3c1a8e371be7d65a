//! The user at the other end of a TCP connection within this machine. The kernel finds it by one lookup (`sock_diag(7)`).

use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener, TcpStream};
use std::os::fd::OwnedFd;
use std::sync::{LazyLock, Mutex};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
/// Sizes of `struct nlmsghdr`, and of it with a `struct inet_diag_req_v2`.
const HEADER_BYTES: usize = 16;
const REQUEST_BYTES: usize = HEADER_BYTES + 56;
/// Offsets in the `struct inet_diag_msg` of an answer.
const STATE_AT: usize = HEADER_BYTES + 1;
const USER_AT: usize = HEADER_BYTES + 64;
const INODE_AT: usize = HEADER_BYTES + 68;
const LISTENING: u8 = 10;

struct Kernel {
    socket: Mutex<OwnedFd>,
    /// This process's user, as the answers name it.
    own_user: u32,
}

/// `None` if the kernel does not answer such questions.
static KERNEL: LazyLock<Option<Kernel>> = LazyLock::new(|| Kernel::open().ok());

/// Asks for the TCP socket that has the address `from`, and is connected to `to`.
fn request(from: SocketAddr, to: SocketAddr) -> Vec<u8> {
    let family = if from.is_ipv4() { libc::AF_INET } else { libc::AF_INET6 };
    let address = |address: SocketAddr| match address.ip() {
        IpAddr::V4(ip) => (u128::from(ip.to_bits()) << 96).to_be_bytes(),
        IpAddr::V6(ip) => ip.octets(),
    };

    let mut bytes = Vec::with_capacity(REQUEST_BYTES);
    bytes.extend((REQUEST_BYTES as u32).to_ne_bytes());
    bytes.extend(SOCK_DIAG_BY_FAMILY.to_ne_bytes());
    bytes.extend((libc::NLM_F_REQUEST as u16).to_ne_bytes());
    bytes.resize(HEADER_BYTES, 0);

    let (all_states, any_interface, no_cookie) = ([0xff; 4], [0; 4], [0xff; 8]);
    bytes.extend([family as u8, libc::IPPROTO_TCP as u8, 0, 0]);
    bytes.extend(all_states);
    bytes.extend([from, to].into_iter().flat_map(|end| end.port().to_be_bytes()));
    bytes.extend([from, to].into_iter().flat_map(address));
    bytes.extend(any_interface);
    bytes.extend(no_cookie);
    bytes
}

impl Kernel {
    fn open() -> io::Result<Kernel> {
        let (family, flags) = (AddressFamily::NETLINK, SocketFlags::CLOEXEC);
        let socket = rustix::net::socket_with(family, SocketType::DGRAM, flags, Some(netlink::SOCK_DIAG))?;
        let kernel = Kernel { socket: Mutex::new(socket), own_user: rustix::process::geteuid().as_raw() };

        // A kernel without `tcp_diag` says of every socket that it does not exist. So ask for one that does.
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let client = TcpStream::connect(listener.local_addr()?)?;
        let user = kernel.peer_user(listener.local_addr()?, client.local_addr()?)?;
        if user == kernel.own_user { Ok(kernel) } else { Err(ErrorKind::Unsupported.into()) }
    }

    fn peer_user(&self, own: SocketAddr, peer: SocketAddr) -> io::Result<u32> {
        let [own, peer] = [own, peer].map(|end| SocketAddr::new(end.ip().to_canonical(), end.port()));
        let socket = self.socket.lock().expect("nothing panics with it locked");
        let mut answer = [0; 256];
        rustix::net::send(&*socket, &request(peer, own), SendFlags::empty())?;
        // The kernel has answered by the time that `send` returns.
        rustix::net::recv(&*socket, &mut answer, RecvFlags::DONTWAIT)?;

        let number =
            |at: usize| u32::from_ne_bytes(*answer[at..].first_chunk().expect("it is within the answer"));
        let is_found = answer[4..6] == SOCK_DIAG_BY_FAMILY.to_ne_bytes();
        // A closed socket has no inode, and is shown as root's. Without a connection, the lookup finds a listener.
        if !is_found || number(INODE_AT) == 0 || answer[STATE_AT] == LISTENING {
            return Err(ErrorKind::NotFound.into());
        }
        Ok(number(USER_AT))
    }
}

/// True if this system tells who is at the other end of a connection.
///
/// The first call of a function of this module fixes the network and the users that all answers are about. So a process that
/// enters other namespaces must call this before.
pub fn can_tell_users() -> bool {
    KERNEL.is_some()
}

/// The user whose socket is connected from `peer` to `own`. Fails if that socket is closed, or on another machine.
pub fn peer_user(own: SocketAddr, peer: SocketAddr) -> io::Result<u32> {
    KERNEL.as_ref().ok_or(ErrorKind::Unsupported)?.peer_user(own, peer)
}

/// True if that user is this process's or root, or if the system [can't tell](can_tell_users).
pub fn is_own_user(own: SocketAddr, peer: SocketAddr) -> bool {
    KERNEL.as_ref().is_none_or(|kernel| {
        kernel.peer_user(own, peer).is_ok_and(|user| [kernel.own_user, 0].contains(&user))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_open_connection_has_a_user() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let own = listener.local_addr().unwrap();
        let client = TcpStream::connect(own).unwrap();
        let (_server, peer) = listener.accept().unwrap();

        assert_eq!(peer_user(own, peer).unwrap(), rustix::process::geteuid().as_raw());
        client.shutdown(std::net::Shutdown::Write).unwrap();
        assert!(is_own_user(own, peer), "it still waits for answers");

        drop(client);
        assert!(!is_own_user(own, peer), "a client must not pass for root by leaving at once");
        assert!(!is_own_user(([127, 0, 0, 1], 1).into(), own), "a listener is no connection");
    }
}
