//! Sockets, as the kernel's tables show them.

use super::{entries, text};
use crate::sockets::{Seen, State, Tcp};
use rustix::io::Errno;
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

const ESTABLISHED: &str = "01";
const TIME_WAIT: &str = "06";
const LISTENING: &str = "0A";
/// The flag of a Unix socket that listens.
const ACCEPTING: &str = "00010000";
/// The unit of the kernel's timers in its tables.
const TICK: Duration = Duration::from_millis(10);

/// The kernel writes an address as words of 32 bits, in the processor's byte order.
fn address(field: &str) -> Option<SocketAddr> {
    let (host, port) = field.split_once(':')?;
    let mut bytes = Vec::with_capacity(16);
    for at in (0..host.len()).step_by(8) {
        bytes.extend(u32::from_str_radix(host.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    }

    let host = <[u8; 4]>::try_from(&bytes[..])
        .map(IpAddr::from)
        .or(<[u8; 16]>::try_from(&bytes[..]).map(IpAddr::from));
    Some(SocketAddr::new(host.ok()?.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

/// Reads a line of /proc/net/tcp.
fn parse(line: &str) -> Option<Tcp> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let id = fields.get(9)?.parse().ok()?;
    let state = match fields[3] {
        LISTENING => State::Listening,
        ESTABLISHED => State::Established,
        TIME_WAIT => State::TimeWait(TICK * u32::from_str_radix(fields[5].split_once(':')?.1, 16).ok()?),
        _ => State::Other,
    };
    Some(Tcp {
        own: address(fields[1])?,
        peer: address(fields[2]).filter(|peer| peer.port() != 0),
        state,
        id,
    })
}

/// All TCP sockets. A closed connection is listed for another minute.
pub fn tcp() -> impl Iterator<Item = Tcp> {
    ["/proc/net/tcp", "/proc/net/tcp6"]
        .into_iter()
        .flat_map(|table| Vec::from_iter(text(table).lines().filter_map(parse)))
}

fn inode(link: &Path) -> Option<u64> {
    link.read_link().ok()?.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.parse().ok()
}

/// The ids of the sockets that a process has open.
pub fn held_by(pid: u32) -> BTreeSet<u64> {
    entries(format!("/proc/{pid}/fd")).filter_map(|link| inode(&link.path())).collect()
}

/// True if the process has opened a port or a Unix socket for clients.
pub fn listens(pid: u32) -> bool {
    let held = held_by(pid);
    let tables = [("tcp", LISTENING, 9), ("tcp6", LISTENING, 9), ("unix", ACCEPTING, 6)];

    tables.into_iter().any(|(table, state, inode_at)| {
        let table = text(format!("/proc/{pid}/net/{table}"));
        let lines = table.lines().filter(|line| line.split_whitespace().nth(3) == Some(state));
        lines
            .filter_map(|line| line.split_whitespace().nth(inode_at)?.parse().ok())
            .any(|id| held.contains(&id))
    })
}

fn descendants(pid: u32) -> Vec<u32> {
    let lists: String =
        entries(format!("/proc/{pid}/task")).map(|it| text(it.path().join("children"))).collect();
    let children = lists.split_whitespace().flat_map(str::parse);
    children.flat_map(|child| descendants(child).into_iter().chain([child])).collect()
}

/// `None` if the socket is not connected.
fn look_at(pid: u32, descriptor: i32) -> Option<Seen> {
    let process = pidfd_open(Pid::from_raw(pid as i32)?, PidfdFlags::empty());
    let socket = match process.and_then(|it| pidfd_getfd(it, descriptor, PidfdGetfdFlags::empty())) {
        Err(Errno::PERM | Errno::NOSYS) => return (!held_by(pid).is_empty()).then_some(Seen::Forbidden),
        copy => TcpStream::from(copy.ok()?),
    };

    match socket.peer_addr() {
        Ok(peer) => Some(Seen::Tcp { own_port: socket.local_addr().ok()?.port(), peer }),
        Err(_) => Some(Seen::Unix(
            UnixStream::from(OwnedFd::from(socket)).peer_addr().ok()?.as_pathname()?.to_owned(),
        )),
    }
}

/// Adds the connections that this process's descendants have now, by their ids. Returns whether another look can add more.
pub fn sample(seen: &mut BTreeMap<u64, Seen>) -> bool {
    for pid in descendants(std::process::id()) {
        for entry in entries(format!("/proc/{pid}/fd")) {
            let Some(id) = inode(&entry.path()).filter(|id| !seen.contains_key(id)) else { continue };
            let descriptor = entry.file_name().to_string_lossy().parse().ok();
            seen.extend(descriptor.and_then(|it| look_at(pid, it)).map(|it| (id, it)));
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_of_the_kernel_is_read() {
        let line = "   0: 0100007F:33FA 00000000:0000 0A 00000000:00000000 00:00000000 00000000     0        0 4242 1 0 100 0 0 10 0";
        let listener =
            Tcp { own: ([127, 0, 0, 1], 13306).into(), peer: None, state: State::Listening, id: 4242 };

        assert_eq!(parse(line), Some(listener));
        assert_eq!(parse(&line.replace(" 0A ", " 01 ")), Some(Tcp { state: State::Established, ..listener }));
    }

    #[test]
    fn a_closed_connection_of_ipv6_has_its_addresses_and_its_time() {
        let mapped = "0000000000000000FFFF00000100007F";
        let found = parse(&format!("3: {mapped}:33FF {mapped}:A000 06 0:0 03:64 0 0 0 0 1")).unwrap();

        assert_eq!(
            (found.own.to_string(), found.peer.unwrap().port()),
            ("127.0.0.1:13311".to_owned(), 0xa000)
        );
        assert_eq!((found.state, found.id), (State::TimeWait(Duration::from_secs(1)), 0));
    }
}
