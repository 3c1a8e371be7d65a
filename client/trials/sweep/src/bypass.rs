//! Finds connections that go to a node's own port, past the front doors, where no failure can reach them.
//!
//! The kernel lists each open connection, and each closed one for another minute (TIME_WAIT). So this needs nothing
//! from the servers, and works for Plait's and the real ones.

use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::process;
use std::collections::{BTreeMap, BTreeSet};

/// The doors of a node that applications use.
const DOORS: [&str; 3] = ["sql", "cache", "replica"];
const ESTABLISHED: &str = "01";
const LISTENING: &str = "0A";
/// The flag of a Unix socket that listens.
const ACCEPTING: &str = "00010000";

/// One end of a connection to such a door.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    /// The port of the client, and that of the node.
    ports: (u16, u16),
    /// The inode, if this is the client's end and the connection is open.
    open_as: Option<u64>,
}

/// Reads a line of /proc/net/tcp.
fn socket(line: &str, is_door: impl Fn(u16) -> bool) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let port = |at: usize| u16::from_str_radix(fields.get(at)?.rsplit_once(':')?.1, 16).ok();
    let (own, other) = (port(1)?, port(2).filter(|port| *port != 0)?);
    if is_door(other) {
        let inode = fields.get(9)?.parse().ok().filter(|_| fields[3] == ESTABLISHED);
        Some(Socket { ports: (own, other), open_as: inode })
    } else {
        is_door(own).then_some(Socket { ports: (other, own), open_as: None })
    }
}

/// The process that has each socket open.
fn holders() -> BTreeMap<u64, u32> {
    let mut holders = BTreeMap::new();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        holders.extend(process::mark::sockets(pid).into_iter().map(|inode| (inode, pid)));
    }
    holders
}

/// The inodes of all sockets that wait for clients.
pub(crate) fn listening() -> BTreeSet<u64> {
    let mut inodes = BTreeSet::new();
    for (table, state, inode_at) in [("tcp", LISTENING, 9), ("tcp6", LISTENING, 9), ("unix", ACCEPTING, 6)] {
        let table = std::fs::read_to_string(format!("/proc/net/{table}")).unwrap_or_default();
        let lines = table.lines().filter(|line| line.split_whitespace().nth(3) == Some(state));
        inodes.extend(lines.filter_map(|line| line.split_whitespace().nth(inode_at)?.parse::<u64>().ok()));
    }
    inodes
}

/// The connections to the nodes' ports at one moment.
pub(crate) struct Sockets {
    /// The title of each port's door. It lacks the node, because a balancer may lead each run to another one.
    doors: BTreeMap<u16, &'static str>,
    known: BTreeSet<(u16, u16)>,
}

impl Sockets {
    pub fn now(ctx: &Context) -> Res<Sockets> {
        let listeners = Cluster::load(&ctx.place)?.block().listeners().into_iter();
        let own = listeners.filter(|(door, ..)| DOORS.contains(&door.name));
        let doors = own.map(|(door, _, port)| (port, door.title)).collect();

        let mut sockets = Sockets { doors, known: BTreeSet::new() };
        sockets.known = sockets.read().iter().map(|socket| socket.ports).collect();
        Ok(sockets)
    }

    pub fn read(&self) -> Vec<Socket> {
        let tables =
            ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
        let lines = tables.iter().flat_map(|table| table.lines());
        lines.filter_map(|line| socket(line, |port| self.doors.contains_key(&port))).collect()
    }

    /// Names the ports that others than Plait have used since then, or keep open. `of_doors` are the front doors' own ports.
    pub fn bypassed(&self, mut sockets: Vec<Socket>, of_doors: &BTreeSet<u16>) -> BTreeSet<String> {
        sockets.retain(|socket| !of_doors.contains(&socket.ports.0));
        let holders = holders();
        let holder =
            |socket: &Socket| holders.get(&socket.open_as?).map(|pid| (*pid, process::name_of(*pid)));
        let is_plaits = |socket: &Socket| {
            holder(socket).is_some_and(|(_, name)| ["plait", "plait-node"].contains(&&*name))
        };
        let own: BTreeSet<(u16, u16)> =
            sockets.iter().filter(|socket| is_plaits(socket)).map(|socket| socket.ports).collect();

        sockets.retain(|socket| {
            !own.contains(&socket.ports) && (socket.open_as.is_some() || !self.known.contains(&socket.ports))
        });
        let name = |socket: &Socket| {
            let by = holder(socket).map(|(pid, name)| format!(", by {name} (pid {pid})")).unwrap_or_default();
            format!("a node's own {} port{by}", self.doors[&socket.ports.1])
        };
        sockets.iter().map(name).collect()
    }
}

#[test]
fn either_end_of_a_connection_names_it() {
    let line = |own: &str, other: &str, state: &str| {
        format!("3: 0100007F:{own} 0100007F:{other} {state} 0:0 00:0 0 0 0 42 1")
    };
    let read = |line: String| socket(&line, |port| port == 0x33ff);
    assert_eq!(read(line("A000", "33FF", "01")), Some(Socket { ports: (0xa000, 0x33ff), open_as: Some(42) }));
    assert_eq!(read(line("33FF", "A000", "06")), Some(Socket { ports: (0xa000, 0x33ff), open_as: None }));
    assert_eq!([read(line("33FF", "0000", "0A")), read(line("A000", "0050", "01"))], [None, None]);
}
