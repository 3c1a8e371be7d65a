//! Facts that only the host knows: about the process, the machine and the other nodes. `INFO` and `ROLE` show them.

use std::time::Duration;

/// Information about the process, the machine and the other nodes. The host refreshes it about once a second.
#[derive(Debug, Default, Clone)]
pub struct Facts {
    /// 40 hexadecimal digits that differ with each start of the process.
    pub run_id: String,
    pub process: u32,
    /// Name and version of the operating system.
    pub system: String,
    /// `resident` is the process's memory use, and `installed` is the machine's total memory. Both are in bytes.
    pub resident: u64,
    pub installed: u64,
    /// CPU time that the process has used in kernel mode (`cpu_system`) and in user mode (`cpu_user`).
    pub cpu_system: Duration,
    pub cpu_user: Duration,
    /// An id of 40 hexadecimal digits that is the same on all nodes of the cluster.
    pub log: String,
    /// Position in the log up to which this node has applied the changes.
    pub position: u64,
    /// The primary, if this node is a replica and the primary is known.
    pub primary: Option<Peer>,
    /// The replicas, if this node is the primary.
    pub replicas: Vec<Peer>,
}

/// Another node, with the address and port at which it serves clients of the cache.
#[derive(Debug, Clone)]
pub struct Peer {
    pub address: String,
    pub port: u16,
    /// The log position up to which the peer has applied changes.
    pub position: u64,
    /// Time since the peer's last message.
    pub silent: Duration,
}
