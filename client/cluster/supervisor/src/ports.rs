//! A cluster's ports. Each cluster keeps one block of 100 ports on 127.0.0.1. If a port is in use, this
//! module finds the program that uses it.
//!
//! The default block begins at 13300, below every ephemeral range and away from common desktop and database
//! ports. `plait_proto::doors` lists the purpose of each port. The supervisor binds its own ports first and
//! holds them until it exits, so two clusters can't use the same block.

pub mod claims;

use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::process;
use crate::slot::Slot;
use plait_proto::doors::{self, DOORS, Door, Kind};
use plait_system::machine::ephemeral_ports as ephemeral;
use plait_system::sockets::{self, State};
use plait_words::outcome::Service;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::ops::RangeInclusive;

pub const DEFAULT_BASE: u16 = 13300;
pub const BLOCK: u16 = 100;
/// Stands for any free block. It is taken from those below [`DEFAULT_BASE`], which no other cluster gets unasked.
pub const ANY_BASE: u16 = 0;
const LOWEST_ANY_BASE: u16 = 2000;
/// Highest base port to try when searching for a free port block.
const LAST_BASE: u16 = 16200;

/// The ports of one cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Block(u16);

impl Block {
    /// `base` must be an unprivileged port, and low enough for the whole block to fit.
    pub fn new(base: u16) -> Res<Block> {
        if !(1024..=65_400).contains(&base) {
            return Err(Fail::usage(
                format!("{base} can't be a port base"),
                "a cluster takes the ports from its base to base + 99, all between 1024 and 65499",
            )
            .next(format!("take one from 1024 to 65400, as in `--port-base {DEFAULT_BASE}`")));
        }
        Ok(Block(base))
    }

    pub fn base(self) -> u16 {
        self.0
    }

    /// The port on which node `slot` serves `door`.
    pub fn port(self, door: &Door, slot: Slot) -> u16 {
        self.0 + door.offset + u16::from(slot.get())
    }

    /// The port of a door that exists once per cluster, not once per node.
    pub fn front(self, door: &Door) -> u16 {
        self.0 + door.offset
    }

    /// Port of the SQL front door, which forwards connections to a ready node.
    pub fn door(self) -> u16 {
        self.front(&doors::SQL_FRONT)
    }

    /// The SQL front door's second port, for clients that only read.
    pub fn reader(self) -> u16 {
        self.0 + doors::SQL_READER_OFFSET
    }

    /// Port of the console. A cluster also runs if this port is taken.
    pub fn console(self) -> u16 {
        self.0
    }

    pub fn sql(self, slot: Slot) -> u16 {
        self.port(&doors::SQL, slot)
    }

    /// The node's HTTP port, for `/metrics`, `/livez` and `/readyz`.
    pub fn http(self, slot: Slot) -> u16 {
        self.port(&doors::HTTP, slot)
    }

    /// The port at which a node's real server answers `/readyz` and `/primaryz`.
    pub fn health(self, service: Service, slot: Slot) -> u16 {
        let offset = match service {
            Service::Sql => 43,
            Service::Cache => 46,
            Service::Files => 53,
        };
        self.0 + offset + u16::from(slot.get())
    }

    pub fn grpc(self, slot: Slot) -> u16 {
        self.port(&doors::GRPC, slot)
    }

    /// All listening ports of a running cluster, each with its door and its node. The node is `None` for the
    /// supervisor's ports.
    pub fn listeners(self) -> Vec<(&'static Door, Option<Slot>, u16)> {
        let ports = |door: &'static Door| match door.kind {
            Kind::PassedOn { .. } => vec![(door, None, self.front(door))],
            Kind::Served => Slot::ALL.map(|slot| (door, Some(slot), self.port(door, slot))).to_vec(),
        };
        DOORS.into_iter().flat_map(ports).collect()
    }

    /// Builds a table of client ports, with one row for each door that the nodes serve. A row lists the front
    /// port, which forwards to a ready node, and the ports of the three nodes.
    pub fn table(self) -> Vec<Vec<String>> {
        let mut rows = vec![["", "proxy", "n1", "n2", "n3"].map(str::to_owned).to_vec()];
        for door in doors::served() {
            let leads =
                |front: &&&Door| matches!(front.kind, Kind::PassedOn { to, .. } if to.name == door.name);
            let front = DOORS
                .iter()
                .find(leads)
                .map_or_else(|| "-".to_owned(), |front| self.front(front).to_string());
            let nodes = Slot::ALL.map(|slot| self.port(door, slot).to_string());
            rows.push([door.title.to_owned(), front].into_iter().chain(nodes).collect());
        }
        rows
    }

    /// The first port of the block that can't be bound.
    pub fn taken(self) -> Option<(String, u16)> {
        let taken = |port: u16| TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_err();
        self.listeners()
            .into_iter()
            .find(|(.., port)| taken(*port))
            .map(|(door, slot, port)| (name(door, slot), port))
            .or_else(|| taken(self.reader()).then(|| (name(&doors::SQL_FRONT, None), self.reader())))
    }

    /// Takes this block if it is free. The listener is on a port that no door has, and keeps other searches away until
    /// the supervisor has bound its own.
    pub fn reserve(self) -> Option<(Block, TcpListener)> {
        let reservation = TcpListener::bind(local(self.0 + 1)).ok()?;
        self.taken().is_none().then_some((self, reservation))
    }

    /// True if all ports can be bound, including the console's.
    pub fn is_free(self) -> bool {
        self.taken().is_none() && TcpListener::bind(local(self.console())).is_ok()
    }

    /// True if the kernel may give one of its ports to any outgoing connection, so that a restarting node can lose it.
    pub fn is_ephemeral(self) -> bool {
        self.meets(&ephemeral())
    }

    fn meets(self, ports: &RangeInclusive<u16>) -> bool {
        self.0 <= *ports.end() && *ports.start() < self.0 + BLOCK
    }

    /// Creates the error for a port that is in use. The message names the process that holds the port and
    /// suggests two solutions.
    pub fn refusal(self, name: &str, port: u16) -> Fail {
        let free = self.after().find(|block| block.taken().is_none());
        let (why, stop) = match holder(port) {
            Some(pid) => (
                format!("pid {pid} ({}) listens on it; it was wanted for {name}", process::name_of(pid)),
                format!("stop that program: kill {pid}"),
            ),
            None => (
                format!(
                    "another user's program, or a lingering connection, holds it; it was wanted for {name}"
                ),
                format!("find and stop its holder: ss -ltnp 'sport = :{port}' as root"),
            ),
        };
        let fail = Fail::unfit(format!("port {port} is taken"), why).next(stop);
        match free {
            Some(block) => fail.next(format!("move the cluster: plait up --port-base {}", block.0)),
            None => fail.next("move the cluster to a free block: plait up --port-base N"),
        }
    }

    /// The port blocks to try next if this block is in use.
    pub fn after(self) -> impl Iterator<Item = Block> {
        (self.0..=LAST_BASE).step_by(usize::from(BLOCK)).skip(1).map(Block)
    }
}

/// The first of these blocks that is free, and shares no port with another cluster of this user, even one that is down.
/// A block with ephemeral ports is the last resort.
pub fn first_free(place: &Place, bases: impl Iterator<Item = u16>) -> Option<Block> {
    in_order(bases, &claims::bases(place), &ephemeral()).into_iter().find(|block| block.is_free())
}

/// Reserves a block for [`ANY_BASE`].
pub fn reserve_any(place: &Place) -> Res<(Block, TcpListener)> {
    let bases = (LOWEST_ANY_BASE..DEFAULT_BASE).step_by(BLOCK.into()).rev();
    let is_whole = |(block, _): &(Block, TcpListener)| block.is_free();
    let blocks = in_order(bases, &claims::bases(place), &ephemeral());
    blocks.into_iter().filter_map(Block::reserve).find(is_whole).ok_or_else(|| {
        let why = format!(
            "every block of {BLOCK} from {LOWEST_ANY_BASE} to {DEFAULT_BASE} has a port that is taken"
        );
        Fail::unfit("no block of ports is free", why).next("run fewer clusters at a time")
    })
}

fn in_order(bases: impl Iterator<Item = u16>, used: &[u16], ephemeral: &RangeInclusive<u16>) -> Vec<Block> {
    let unused = bases.filter(|base| used.iter().all(|other| other.abs_diff(*base) >= BLOCK));
    let mut blocks: Vec<Block> = unused.filter_map(|base| Block::new(base).ok()).collect();
    blocks.sort_by_key(|block| block.meets(ephemeral));
    blocks
}

/// A human-readable name for a port, as in `SQL of n2`.
pub fn name(door: &Door, slot: Option<Slot>) -> String {
    slot.map_or_else(|| door.title.to_owned(), |slot| format!("{} of {slot}", door.title))
}

/// The ports outside the block at which the proxies of the cluster's last start listen too.
pub fn further(place: &Place) -> impl Iterator<Item = (&'static Door, u16)> {
    [(&doors::SQL_FRONT, "sql_port"), (&doors::CACHE_FRONT, "cache_port")].into_iter().filter_map(
        |(door, key)| {
            let port = crate::cluster::started_with(place, Slot::ALL[0], &["proxy", key])?.parse().ok()?;
            (port != 0).then_some((door, port))
        },
    )
}

pub fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

/// Fails if a program listens on this address. `name` is the unit that wants it.
pub fn check_free(address: SocketAddr, name: &str) -> Res<()> {
    let Err(error) = TcpListener::bind(address) else { return Ok(()) };
    let fail = match holder_of(address.port(), Some(address.ip())) {
        Some(pid) => {
            let why = format!(
                "pid {pid} ({}) listens on {address}; it was wanted for {name}",
                process::name_of(pid)
            );
            Fail::unfit(format!("port {} is taken", address.port()), why)
                .next(format!("stop that program: kill {pid}"))
        }
        None => Fail::unfit(format!("{name} can't listen on {address}"), error.to_string()),
    };
    Err(fail.next("move the cluster to a free block: plait down, then plait up --port-base N"))
}

/// Finds the local process that listens on `port`. `None` if the process is not visible.
pub fn holder(port: u16) -> Option<u32> {
    holder_of(port, None)
}

/// With `at`, a process that listens only on another address of IPv4 does not count.
fn holder_of(port: u16, at: Option<IpAddr>) -> Option<u32> {
    let counts = |bound: IpAddr| at.is_none_or(|at| bound == at || bound.is_unspecified() || bound.is_ipv6());
    let listener = sockets::tcp()
        .find(|it| it.state == State::Listening && it.own.port() == port && counts(it.own.ip()))?;
    sockets::holders().remove(&listener.id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_block_has_the_documented_ports() {
        let block = Block::new(DEFAULT_BASE).expect("it is in range");
        let n3 = Slot::new(3).expect("three is a slot");
        assert_eq!(
            (block.door(), block.sql(n3), block.http(n3), block.grpc(n3)),
            (13306, 13313, 13343, 13353)
        );
        let mut ports: Vec<u16> = block.listeners().into_iter().map(|(.., port)| port).collect();
        ports.dedup();
        assert_eq!(ports.len(), 20);
        assert!(Block::new(80).is_err() && Block::new(65_500).is_err());
    }

    #[test]
    fn a_search_avoids_other_clusters_and_prefers_ports_that_are_not_ephemeral() {
        let bases = [32_400, 32_500, 32_600, 32_700, 60_950, 61_000, 65_500];
        let order = in_order(bases.into_iter(), &[32_450], &(32_768..=60_999));
        assert_eq!(order, [32_600, 61_000, 32_700, 60_950].map(Block));
    }

    #[test]
    fn the_holder_of_a_port_is_named() {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let port = listener.local_addr().expect("it is bound").port();
        assert_eq!(holder(port), Some(std::process::id()));
        drop(listener);
        assert_eq!(holder(port), None);
    }
}
