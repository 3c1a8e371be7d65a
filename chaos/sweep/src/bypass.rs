//! Finds connections that go to a node's own port, past the front doors, where no failure can reach them.
//!
//! The kernel lists each open connection, and each closed one for another minute (TIME_WAIT). So this needs nothing
//! from the servers, and works for Plait's and the real ones. On macOS, only open ones are seen.

use plait_control::cluster::Cluster;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::process;
use plait_system::sockets::{State, Tcp, holders, tcp};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// The doors of a node that applications use.
const DOORS: [&str; 3] = ["sql", "cache", "replica"];
/// No socket has this id.
const REMOTE: u64 = 0;
/// The kernel reuses the ports of a closed connection after a second at the earliest. Half of that allows for rounding.
const REUSE_AFTER: Duration = Duration::from_millis(500);

/// One end of a connection to such a door.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Socket {
    /// The port of the client, and that of the node.
    ports: (u16, u16),
    /// The id, if this is the client's end and the connection is open. A client on another host has [`REMOTE`].
    open_as: Option<u64>,
    /// When the kernel will forget the connection, if it is closed.
    expires: Option<Instant>,
}

/// Judges a socket that was listed at `read_at`.
fn socket(found: Tcp, read_at: Instant, is_door: impl Fn(u16) -> bool) -> Option<Socket> {
    let (own, other, is_open) = (found.own.port(), found.peer?, found.state == State::Established);
    let expires = match found.state {
        // The kernel removes an expired connection some seconds late. Its expiry would seem to move.
        State::TimeWait(Duration::ZERO) => return None,
        State::TimeWait(left) => Some(read_at + left),
        _ => None,
    };

    if is_door(other.port()) {
        Some(Socket { ports: (own, other.port()), open_as: is_open.then_some(found.id), expires })
    } else {
        let is_remote = is_open && !other.ip().is_loopback();
        is_door(own).then_some(Socket {
            ports: (other.port(), own),
            open_as: is_remote.then_some(REMOTE),
            expires,
        })
    }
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
        tcp().filter_map(|found| socket(found, began, |port| self.doors.contains_key(&port))).collect()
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

#[cfg(test)]
fn between(own: u16, other: u16, state: State) -> Tcp {
    let address = |port| std::net::SocketAddr::from(([127, 0, 0, 1], port));
    Tcp { own: address(own), peer: (other != 0).then(|| address(other)), state, id: 42 }
}

#[test]
fn either_end_of_a_connection_names_it() {
    let (now, left) = (Instant::now(), Duration::from_millis(10));
    let read = |own, other, state| socket(between(own, other, state), now, |port| port == 0x33ff);
    assert_eq!(
        read(0xa000, 0x33ff, State::Established),
        Some(Socket { ports: (0xa000, 0x33ff), open_as: Some(42), expires: None })
    );
    assert_eq!(
        read(0x33ff, 0xa000, State::TimeWait(left)),
        Some(Socket { ports: (0xa000, 0x33ff), open_as: None, expires: Some(now + left) })
    );
    assert_eq!(read(0x33ff, 0xa000, State::TimeWait(Duration::ZERO)), None);
    assert_eq!([read(0x33ff, 0, State::Listening), read(0xa000, 80, State::Established)], [None, None]);
}

#[test]
fn a_connection_with_the_ports_of_a_closed_one_is_new() {
    let began = Instant::now();
    let (open, closed) =
        (State::Established, |seconds_left| State::TimeWait(Duration::from_secs(seconds_left)));
    let seen = |second: u64, state: State| {
        socket(between(0xa000, 0x33ff, state), began + Duration::from_secs(second), |port| port == 0x33ff)
            .unwrap()
    };
    let is_new = |before: &[Socket], after: Socket| {
        let mut sockets = Sockets { doors: BTreeMap::new(), known: BTreeMap::new() };
        sockets.remember(before, Duration::ZERO);
        sockets.is_new(&after)
    };

    assert!(is_new(&[], seen(5, closed(56))));
    assert!(is_new(&[seen(0, closed(59))], seen(5, closed(55))));
    assert!(is_new(&[seen(0, closed(59))], seen(5, open)));
    assert!(!is_new(&[seen(0, closed(59))], seen(5, closed(54))));
    assert!(!is_new(&[seen(0, open)], seen(5, closed(56))));
    assert!(!is_new(&[seen(0, open), seen(0, closed(60))], seen(5, closed(59))));
}
