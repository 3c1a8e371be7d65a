//! Finds the other servers that the application uses, by looking at the sockets of the sweep's descendants again and again.
//!
//! This is sampling, so it can miss a connection that lasts less than a millisecond each time.

use crate::bypass::holders;
use plait_control::process::mark::{Mark, sockets};
use plait_control::process::name_of;
use rustix::process::{Pid, PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{SocketAddr, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_micros(150);
const DNS_PORT: u16 = 53;
const DATABASE_PORTS: [u16; 5] = [1433, 3306, 5432, 6379, 27017];
/// Parts of the names of their programs and sockets.
const DATABASES: [&str; 8] = ["maria", "mysql", "redis", "valkey", "postgres", "PGSQL", "mongo", "plait"];

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Seen {
    Tcp {
        own_port: u16,
        peer: SocketAddr,
    },
    Unix(PathBuf),
    /// The system does not let the sweep look at a socket.
    Forbidden,
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Server {
    pub address: String,
    pub is_database: bool,
}

fn entries(path: String) -> impl Iterator<Item = std::fs::DirEntry> {
    std::fs::read_dir(path).into_iter().flatten().flatten()
}

fn descendants(pid: u32) -> Vec<u32> {
    let lists: String = entries(format!("/proc/{pid}/task"))
        .flat_map(|it| std::fs::read_to_string(it.path().join("children")))
        .collect();
    let children = lists.split_whitespace().flat_map(str::parse);
    children.flat_map(|child| descendants(child).into_iter().chain([child])).collect()
}

/// `None` if the socket is not connected.
fn look_at(pid: u32, descriptor: i32) -> Option<Seen> {
    let process = pidfd_open(Pid::from_raw(pid as i32)?, PidfdFlags::empty());
    let socket = match process.and_then(|it| pidfd_getfd(it, descriptor, PidfdGetfdFlags::empty())) {
        Err(rustix::io::Errno::PERM | rustix::io::Errno::NOSYS) => {
            return (!sockets(pid).is_empty()).then_some(Seen::Forbidden);
        }
        copy => TcpStream::from(copy.ok()?),
    };

    match socket.peer_addr() {
        Ok(peer) => Some(Seen::Tcp { own_port: socket.local_addr().ok()?.port(), peer }),
        Err(_) => Some(Seen::Unix(
            UnixStream::from(OwnedFd::from(socket)).peer_addr().ok()?.as_pathname()?.to_owned(),
        )),
    }
}

/// `seen` has the connections by the names of their sockets.
fn look(seen: &mut BTreeMap<PathBuf, Seen>) {
    for pid in descendants(std::process::id()) {
        for entry in entries(format!("/proc/{pid}/fd")) {
            let Ok(name) = entry.path().read_link() else { continue };
            if name.to_string_lossy().starts_with("socket:") && !seen.contains_key(&name) {
                let descriptor = entry.file_name().to_string_lossy().parse().ok();
                seen.extend(descriptor.and_then(|it| look_at(pid, it)).map(|it| (name, it)));
            }
        }
    }
}

/// A thread that looks until this is dropped.
pub(crate) struct Watch(Sender<()>, JoinHandle<Vec<Seen>>);

impl Watch {
    pub fn begin() -> Watch {
        let (stop, stopped) = channel();
        let watch = move || {
            let mut seen = BTreeMap::new();
            while stopped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                look(&mut seen);
            }
            seen.into_values().collect()
        };
        Watch(stop, std::thread::spawn(watch))
    }

    pub fn end(self) -> Vec<Seen> {
        drop(self.0);
        self.1.join().expect("a look does not panic")
    }
}

/// The servers that belong neither to the cluster nor to the application.
pub(crate) fn others(
    seen: &BTreeSet<Seen>,
    mark: &Mark,
    is_of_cluster: impl Fn(u16) -> bool,
) -> BTreeSet<Server> {
    let holders = holders();
    let listeners = crate::bypass::listeners();
    let own: Vec<u32> = mark.find().into_iter().map(|(process, _)| process.pid).collect();
    let holder = |port: u16| listeners.get(&port).and_then(|inode| holders.get(inode)).copied();
    let is_own = |port: u16| holder(port).is_some_and(|pid| own.contains(&pid));
    let names_database = |name: &str| DATABASES.iter().any(|it| name.contains(it));

    let server = |seen: &Seen| match seen {
        Seen::Tcp { own_port, peer } => {
            let is_local = peer.ip().to_canonical().is_loopback();
            let program = holder(peer.port()).filter(|_| is_local).map(name_of).unwrap_or_default();
            let is_database = DATABASE_PORTS.contains(&peer.port()) || names_database(&program);

            let is_known = is_local && (is_of_cluster(peer.port()) || is_own(peer.port()) && !is_database);
            (!is_known && !is_own(*own_port) && peer.port() != DNS_PORT)
                .then(|| Server { address: peer.to_string(), is_database })
        }
        Seen::Unix(path) => names_database(&path.file_name()?.to_string_lossy())
            .then(|| Server { address: path.display().to_string(), is_database: true }),
        Seen::Forbidden => None,
    };
    seen.iter().filter_map(server).collect()
}
