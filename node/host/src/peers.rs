//! Connections to the other two nodes. Each lane (traffic class) has two connections per peer: one opened by
//! this node, and one opened by the peer.
//!
//! Only nodes of this cluster can connect. On a single machine, each node listens on a Unix socket in a
//! directory owned by its user. Across machines, both ends present a certificate that names their slot
//! ([`Keys`]).
//!
//! Lanes do not share connections, so a heartbeat never waits behind a snapshot. Frames can be lost when a
//! connection breaks or a queue is full. Losses are counted, and the state machine resends the data that is
//! still needed. A connection begins with a greeting (format, cluster, slots, boot epoch). An invalid
//! greeting is refused, and both sides log the reason.

mod dial;
mod incoming;
mod keys;
mod presence;
mod queue;
mod serve;
mod tunnels;

pub use dial::{HTTP_FRAME_BYTES, WINDOW_BYTES, dial, keep, whole};
pub use incoming::{Greeted, Incoming};
pub use keys::Keys;
pub use presence::{Presence, Way};
pub use queue::{Figures, Outgoing, Queue};
pub use serve::PeerDoor;
pub use tunnels::{CacheRoute, Tunnels};

use plait_base::{BootEpoch, Bytes, ClusterId, Slot};
use plait_proto::peer::v1::Hello;
use plait_replica::{Lane, Versions};
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering::Relaxed};

/// The identity that this node presents to its peers.
#[derive(Debug)]
pub struct NodeIdentity {
    pub cluster: ClusterId,
    pub slot: Slot,
    /// Boot epoch of this start; 0 while an empty node has not joined.
    epoch: AtomicU64,
    /// The version that the cluster has agreed on.
    protocol: AtomicU16,
}

impl NodeIdentity {
    pub fn new(cluster: ClusterId, slot: Slot) -> NodeIdentity {
        NodeIdentity {
            cluster,
            slot,
            epoch: AtomicU64::new(0),
            protocol: AtomicU16::new(Versions::FIRST.protocol),
        }
    }

    pub fn cluster(&self) -> ClusterId {
        self.cluster
    }

    pub fn epoch(&self) -> BootEpoch {
        BootEpoch(self.epoch.load(Relaxed))
    }

    pub fn set_epoch(&self, epoch: BootEpoch) {
        self.epoch.store(epoch.0, Relaxed);
    }

    pub fn set_protocol(&self, protocol: u16) {
        self.protocol.store(protocol, Relaxed);
    }

    fn hello(&self, to: Slot, lane: Lane) -> Hello {
        Hello {
            format: self.protocol.load(Relaxed).into(),
            cluster: Bytes::copy_from_slice(&self.cluster.0),
            from_slot: self.slot.get().into(),
            to_slot: to.get().into(),
            lane: lane as u32,
            boot_epoch: self.epoch().0,
        }
    }

    /// Validates a greeting, and returns its sender and lane. The error says what is wrong and how to fix it.
    fn check(&self, hello: &Hello) -> Result<(Slot, Lane), String> {
        let known = crate::node::versions();
        if !u16::try_from(hello.format).is_ok_and(|protocol| known.knows_protocol(protocol)) {
            return Err(format!(
                "protocol {} was offered and this node speaks {} to {}: give the older node the newer release",
                hello.format,
                Versions::FIRST.protocol,
                known.protocol
            ));
        }
        if hello.cluster[..] != self.cluster.0 {
            return Err(format!(
                "cluster {} was named and this node belongs to another: correct `peers` or `cluster` in the caller's \
                 node.toml",
                name_cluster(&hello.cluster),
            ));
        }
        if hello.to_slot != u32::from(self.slot.get()) {
            return Err(format!(
                "n{} was called and this node is {}: correct `peers` in the caller's node.toml",
                hello.to_slot, self.slot
            ));
        }
        let from = u8::try_from(hello.from_slot).ok().and_then(Slot::new);
        let Some(from) = from.filter(|from| *from != self.slot) else {
            return Err(format!("the caller says it is n{}, and cannot be", hello.from_slot));
        };
        let Some(lane) = Lane::ALL.into_iter().find(|lane| *lane as u32 == hello.lane) else {
            return Err(format!("lane {} is unknown", hello.lane));
        };
        Ok((from, lane))
    }
}

fn name_cluster(bytes: &[u8]) -> String {
    match <[u8; 16]>::try_from(bytes) {
        Ok(id) => ClusterId(id).to_string(),
        Err(_) => format!("of {} bytes", bytes.len()),
    }
}

/// One outgoing connection.
pub struct Link<N> {
    pub net: N,
    pub me: Arc<NodeIdentity>,
    pub to: Slot,
    pub lane: Lane,
    pub address: String,
    pub keys: Option<Arc<Keys>>,
    pub queue: Arc<Queue>,
    pub presence: Arc<Presence>,
    pub cuts: Arc<crate::shim::Cuts>,
    pub bounds: crate::config::Host,
    pub seed: u64,
}

#[cfg(test)]
mod tests;
