//! The table of a cluster's doors. A door is a TCP port on which clients are served.
//!
//! `plait up` assigns a port to each door and writes it into the nodes' configuration. Each node opens the
//! doors that it serves, and the supervisor opens the remaining doors. `plait up`, `status` and `doctor` list
//! all doors.
//! To add a door, add a row here. If nodes serve the door, also add a file for it in `node/host/src/edge/`.

use std::net::Ipv4Addr;
use std::path::Path;

/// Describes a door: a TCP port on which clients are served.
#[derive(Debug)]
pub struct Door {
    /// Name in the nodes' configuration: `listen.NAME` is the address, `host.NAME_connections_max` is the
    /// connection limit.
    pub name: &'static str,
    /// Name in tables and messages for users.
    pub title: &'static str,
    /// Offset from the cluster's first port. If the nodes serve this door, each node adds its own number (1 to
    /// 3).
    pub offset: u16,
    /// Default for the largest number of open connections.
    pub connections_max: usize,
    pub kind: Kind,
}

#[derive(Debug)]
pub enum Kind {
    /// Each node serves this door itself, on its own port.
    Served,
    /// The supervisor listens on one port and forwards each connection to a ready node. The connection is closed
    /// when another node takes over, unless the cache hands it over ([`relay`](crate::relay)).
    PassedOn {
        /// The door on the node that receives the forwarded connections.
        to: &'static Door,
        /// HTTP path of the node's readiness check. It returns 200 while the node may receive connections.
        ready: &'static str,
        /// Builds the bytes sent to a client when no node is ready. The argument is the reason to include.
        refusal: fn(&str) -> Vec<u8>,
    },
}

pub static SQL: Door =
    Door { name: "sql", title: "SQL", offset: 10, connections_max: 4096, kind: Kind::Served };

pub static HTTP: Door =
    Door { name: "http", title: "/metrics", offset: 40, connections_max: 256, kind: Kind::Served };

pub static GRPC: Door =
    Door { name: "grpc", title: "gRPC", offset: 50, connections_max: 1024, kind: Kind::Served };

/// The cache port. On every node, it connects clients to the cache's primary.
pub static CACHE: Door =
    Door { name: "cache", title: "cache", offset: 20, connections_max: 10_000, kind: Kind::Served };

/// The port for reading the node's own copy of the cache.
pub static REPLICA: Door =
    Door { name: "replica", title: "cache replica", offset: 60, connections_max: 10_000, kind: Kind::Served };

/// Tells Redis clients which node is the primary.
pub static SENTINEL: Door =
    Door { name: "sentinel", title: "Sentinel", offset: 70, connections_max: 1024, kind: Kind::Served };

pub static CACHE_FRONT: Door = Door {
    name: "cache_front",
    title: "cache proxy",
    offset: 7,
    connections_max: 10_000,
    kind: Kind::PassedOn { to: &CACHE, ready: "/primaryz", refusal: redis_not_primary },
};

pub static SQL_FRONT: Door = Door {
    name: "sql_front",
    title: "SQL proxy",
    offset: 6,
    connections_max: 1024,
    kind: Kind::PassedOn { to: &SQL, ready: "/readyz", refusal: mysql_not_primary },
};

/// The offset of the SQL front door's second port, which is for clients that only read. A sweep can make it lag.
pub const SQL_READER_OFFSET: u16 = 4;

/// The file with the address that Sentinels name in place of the primary's. It lies beside the nodes' admin sockets,
/// and exists during a sweep, and while a fault is aimed at the cache.
pub const ANNOUNCED_PRIMARY_FILE: &str = "announced-primary";

/// A file beside it that says: a Sentinel has sent a client to a node's own port.
pub const BYPASSED_PROXY_FILE: &str = "bypassed-proxy";

/// A file beside it that exists while a sweep makes an outage of the cache.
pub const SENTINELS_AWAY_FILE: &str = "sentinels-away";

/// True while a Sentinel must close each connection without an answer.
pub fn are_sentinels_away(run_dir: &Path) -> bool {
    run_dir.is_absolute() && run_dir.join(SENTINELS_AWAY_FILE).exists()
}

/// The address that a Sentinel must name in place of the primary's. If there is none, notes that its client bypasses the proxy.
pub fn announced_primary(run_dir: &Path) -> Option<String> {
    let announced = std::fs::read_to_string(run_dir.join(ANNOUNCED_PRIMARY_FILE)).ok();
    if announced.is_none() && run_dir.is_absolute() {
        // Without the note, a later aim only misses this client.
        let _ = std::fs::write(run_dir.join(BYPASSED_PROXY_FILE), "");
    }
    announced
}

/// All doors, in the order in which they are shown.
pub static DOORS: [&Door; 8] = [&SQL_FRONT, &SQL, &CACHE_FRONT, &CACHE, &REPLICA, &SENTINEL, &GRPC, &HTTP];

/// The doors that each node opens.
pub fn served() -> impl Iterator<Item = &'static Door> {
    DOORS.into_iter().filter(|door| matches!(door.kind, Kind::Served))
}

/// The addresses to bind, so that a port answers at this one and at 127.0.0.1.
pub fn with_loopback(address: Ipv4Addr) -> Vec<Ipv4Addr> {
    match address {
        Ipv4Addr::LOCALHOST | Ipv4Addr::UNSPECIFIED => vec![address],
        _ => vec![Ipv4Addr::LOCALHOST, address],
    }
}

/// A node also returns this code when it has no majority.
fn mysql_not_primary(why: &str) -> Vec<u8> {
    mysql_refusal(1047, why)
}

/// Builds a MySQL error packet to send instead of the greeting.
pub fn mysql_refusal(code: u16, why: &str) -> Vec<u8> {
    let length = u8::try_from(why.len() + 3).expect("a reason is shorter than 250 bytes");
    let mut packet = vec![length, 0, 0, 0, 0xff];
    packet.extend_from_slice(&code.to_le_bytes());
    packet.extend_from_slice(why.as_bytes());
    packet
}

fn redis_not_primary(why: &str) -> Vec<u8> {
    format!("-MASTERDOWN {why}\r\n").into_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_doors_share_a_name_or_a_port() {
        let mut names: Vec<&str> = DOORS.iter().map(|door| door.name).collect();
        names.sort_unstable();
        names.dedup();
        let ports = DOORS.iter().flat_map(|door| match door.kind {
            Kind::Served => (1..=3).map(|slot| door.offset + slot).collect(),
            Kind::PassedOn { .. } => vec![door.offset],
        });
        let ports: Vec<u16> = ports.collect();
        let different: std::collections::BTreeSet<u16> = ports.iter().copied().collect();
        assert_eq!((names.len(), different.len()), (DOORS.len(), ports.len()));
        assert!(ports.iter().all(|port| *port < 100), "a cluster has a block of 100 ports");
    }

    #[test]
    fn a_mysql_client_can_read_its_refusal() {
        assert_eq!(mysql_not_primary("no"), [5, 0, 0, 0, 0xff, 0x17, 0x04, b'n', b'o']);
    }
}
