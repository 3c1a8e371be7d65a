//! Finds connections that go to a node's own port, past the front doors, where no failure can reach them.
//!
//! The kernel lists each open connection, and each closed one for another minute (TIME_WAIT). So this needs nothing
//! from the servers, and works for Plait's and the real ones.

use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::process;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The doors of a node that applications use.
const DOORS: [&str; 3] = ["sql", "cache", "replica"];
const ESTABLISHED: &str = "01";
const TIME_WAIT: &str = "06";
const LISTENING: &str = "0A";
/// The end of an address in 127.0.0.0/8. The kernel writes its bytes in reverse.
const LOOPBACK: &str = "7F:";
/// No socket has this inode.
const REMOTE: u64 = 0;
/// The flag of a Unix socket that listens.
const ACCEPTING: &str = "00010000";
/// The unit of the kernel's timers in these tables.
const TICK: Duration = Duration::from_millis(10);
/// The kernel reuses the ports of a closed connection after a second at the earliest. Half of that allows for rounding.
const REUSE_AFTER: Duration = Duration::from_millis(500);

/// One end of a connection to such a door.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    /// The port of the client, and that of the node.
    ports: (u16, u16),
    /// The inode, if this is the client's end and the connection is open. A client on another host has [`REMOTE`].
    open_as: Option<u64>,
    /// When the kernel will forget the connection, if it is closed.
    expires: Option<Instant>,
}

/// Reads a line of /proc/net/tcp, as it was at `read_at`.
fn socket(line: &str, read_at: Instant, is_door: impl Fn(u16) -> bool) -> Option<Socket> {
    let fields: Vec<&str> = line.split_whitespace().collect();
    let port = |at: usize| u16::from_str_radix(fields.get(at)?.rsplit_once(':')?.1, 16).ok();
    let (own, other) = (port(1)?, port(2).filter(|port| *port != 0)?);
    let ticks_left = u32::from_str_radix(fields.get(5)?.split_once(':')?.1, 16).ok()?;
    if fields[3] == TIME_WAIT && ticks_left == 0 {
        // The kernel removes an expired connection some seconds late. Its expiry would seem to move.
        return None;
    }
    let expires = (fields[3] == TIME_WAIT).then(|| read_at + TICK * ticks_left);

    if is_door(other) {
        let inode = fields.get(9)?.parse().ok().filter(|_| fields[3] == ESTABLISHED);
        Some(Socket { ports: (own, other), open_as: inode, expires })
    } else {
        let is_remote = fields[3] == ESTABLISHED && !fields[2].contains(LOOPBACK);
        is_door(own).then_some(Socket { ports: (other, own), open_as: is_remote.then_some(REMOTE), expires })
    }
}

/// The process that has each socket open.
pub(crate) fn holders() -> BTreeMap<u64, u32> {
    let mut holders = BTreeMap::new();
    for entry in std::fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        holders.extend(process::mark::sockets(pid).into_iter().map(|inode| (inode, pid)));
    }
    holders
}

/// The inodes of all sockets that wait for clients, in the network namespace of a process.
pub(crate) fn listening(pid: u32) -> BTreeSet<u64> {
    let mut inodes = BTreeSet::new();
    for (table, state, inode_at) in [("tcp", LISTENING, 9), ("tcp6", LISTENING, 9), ("unix", ACCEPTING, 6)] {
        let table = std::fs::read_to_string(format!("/proc/{pid}/net/{table}")).unwrap_or_default();
        let lines = table.lines().filter(|line| line.split_whitespace().nth(3) == Some(state));
        inodes.extend(lines.filter_map(|line| line.split_whitespace().nth(inode_at)?.parse::<u64>().ok()));
    }
    inodes
}

/// The inode of the socket that waits for clients at each port.
pub(crate) fn listeners() -> BTreeMap<u16, u64> {
    let listener = |line: &str| {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let port = u16::from_str_radix(fields.get(1)?.rsplit_once(':')?.1, 16).ok()?;
        Some((port, fields.get(9)?.parse().ok()?)).filter(|_| fields[3] == LISTENING)
    };
    let tables: String =
        ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().flat_map(std::fs::read_to_string).collect();
    tables.lines().filter_map(listener).collect()
}

/// The connections to the nodes' ports at one moment.
pub(crate) struct Sockets {
    /// The title of each port's door. It lacks the node, because a balancer may lead each run to another one.
    doors: BTreeMap<u16, &'static str>,
    /// The ports of each connection. A closed one has the latest time at which it may expire.
    known: BTreeMap<(u16, u16), Option<Instant>>,
}

impl Sockets {
    pub fn now(ctx: &Context) -> Res<Sockets> {
        let listeners = Cluster::load(&ctx.place)?.block().listeners().into_iter();
        let own = listeners.filter(|(door, ..)| DOORS.contains(&door.name));
        let doors = own.map(|(door, _, port)| (port, door.title)).collect();

        let mut sockets = Sockets { doors, known: BTreeMap::new() };
        let began = Instant::now();
        let found = sockets.read();
        sockets.remember(&found, began.elapsed());
        Ok(sockets)
    }

    /// `reading` is the time that it took to read the sockets. Their timers are uncertain by that much.
    fn remember(&mut self, found: &[Socket], reading: Duration) {
        for socket in found {
            let expires = socket.expires.map(|at| at + reading);
            // While one end is not closed, the connection counts as open.
            let known = self.known.entry(socket.ports).or_insert(expires);
            *known = known.zip(expires).map(|(one, other)| one.max(other));
        }
    }

    /// Returns whether this connection was made since then. It may have the ports of an earlier, closed one.
    fn is_new(&self, socket: &Socket) -> bool {
        match self.known.get(&socket.ports) {
            None => true,
            Some(None) => false,
            Some(Some(earlier)) => socket.expires.is_none_or(|at| at > *earlier + REUSE_AFTER),
        }
    }

    pub fn read(&self) -> Vec<Socket> {
        let began = Instant::now();
        let tables =
            ["/proc/net/tcp", "/proc/net/tcp6"].map(|path| std::fs::read_to_string(path).unwrap_or_default());
        let lines = tables.iter().flat_map(|table| table.lines());
        lines.filter_map(|line| socket(line, began, |port| self.doors.contains_key(&port))).collect()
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
            !own.contains(&socket.ports) && (socket.open_as.is_some() || self.is_new(socket))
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
        format!("3: 0100007F:{own} 0100007F:{other} {state} 0:0 03:1 0 0 0 42 1")
    };
    let now = Instant::now();
    let read = |line: String| socket(&line, now, |port| port == 0x33ff);
    assert_eq!(
        read(line("A000", "33FF", "01")),
        Some(Socket { ports: (0xa000, 0x33ff), open_as: Some(42), expires: None })
    );
    assert_eq!(
        read(line("33FF", "A000", "06")),
        Some(Socket { ports: (0xa000, 0x33ff), open_as: None, expires: Some(now + TICK) })
    );
    assert_eq!(read(line("33FF", "A000", "06").replace("03:1", "03:0")), None);
    assert_eq!([read(line("33FF", "0000", "0A")), read(line("A000", "0050", "01"))], [None, None]);
}

#[test]
fn a_connection_with_the_ports_of_a_closed_one_is_new() {
    let began = Instant::now();
    let seen = |second: u64, state: &str, seconds_left: u32| {
        let line =
            format!("3: 0100007F:A000 0100007F:33FF {state} 0:0 03:{:X} 0 0 0 0 1", seconds_left * 100);
        socket(&line, began + Duration::from_secs(second), |port| port == 0x33ff).unwrap()
    };
    let is_new = |before: &[Socket], after: Socket| {
        let mut sockets = Sockets { doors: BTreeMap::new(), known: BTreeMap::new() };
        sockets.remember(before, Duration::ZERO);
        sockets.is_new(&after)
    };

    assert!(is_new(&[], seen(5, TIME_WAIT, 56)));
    assert!(is_new(&[seen(0, TIME_WAIT, 59)], seen(5, TIME_WAIT, 55)));
    assert!(is_new(&[seen(0, TIME_WAIT, 59)], seen(5, ESTABLISHED, 0)));
    assert!(!is_new(&[seen(0, TIME_WAIT, 59)], seen(5, TIME_WAIT, 54)));
    assert!(!is_new(&[seen(0, ESTABLISHED, 0)], seen(5, TIME_WAIT, 56)));
    assert!(!is_new(&[seen(0, ESTABLISHED, 0), seen(0, TIME_WAIT, 60)], seen(5, TIME_WAIT, 59)));
}
