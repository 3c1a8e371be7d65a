//! Facts that only the host knows: about the process, the machine and the other nodes. `INFO` and `ROLE` show them.

use std::time::Duration;

/// The host renews these facts about once a second.
#[derive(Debug, Default, Clone)]
pub struct Facts {
    /// 40 hexadecimal digits that differ with each start of the process.
    pub run_id: String,
    pub process: u32,
    /// Name and version of the operating system.
    pub system: String,
    /// Memory that the process uses, and memory of the machine, in bytes.
    pub resident: u64,
    pub installed: u64,
    /// Processor time that the process has used inside and outside of the kernel.
    pub cpu_system: Duration,
    pub cpu_user: Duration,
    /// 40 hexadecimal digits that all nodes of the cluster have in common.
    pub log: String,
    /// Position in the log up to which this node has applied the changes.
    pub position: u64,
    /// The primary, if this node is a replica and knows it.
    pub primary: Option<Peer>,
    /// The replicas, if this node is the primary.
    pub replicas: Vec<Peer>,
}

/// Another node, with the address and port at which it serves clients of the cache.
#[derive(Debug, Clone)]
pub struct Peer {
    pub address: String,
    pub port: u16,
    /// Position in the log up to which that node has applied the changes.
    pub position: u64,
    /// Time since the peer's last message.
    pub silent: Duration,
}
