//! A whole node as one state machine: connects consensus, the replicated states (*rooms*) and the clients' sessions.
//!
//! The path of one statement: a client's request wakes its session (`sessions`), which reads rows while the node has a
//! lease. At COMMIT the session proposes a write-set. [`plait_consensus`] puts it at the same position of the log on
//! every node. `apply` hands it to the store, which certifies it. The reply leaves when that position is stable
//! (`replies`).
//!
//! Each step runs consensus and leases first, then apply, then sessions, each within a budget. So no statement,
//! however long, delays a heartbeat.
//!
//! Left to others: rows and SQL, votes, sockets and files.

pub mod api;
mod apply;
mod apply_queue;
mod backup;
mod cache_clients;
mod cache_room;
mod cache_share;
mod cache_step;
mod checkpoint;
pub mod event;
mod files;
mod first_checkpoint;
pub mod generations;
mod head;
mod inquiries;
mod lag;
mod locks;
mod mail;
mod node;
mod pressure;
mod probe;
mod purge;
pub mod reference;
mod replies;
mod rooms;
mod row_queues;
mod scenarios;
mod sessions;
mod space;
mod sql_step;
mod status;
pub mod tally;
mod tally_requests;
#[cfg(test)]
mod tests;
pub mod trail;
mod transfer;
mod versions;

pub use api::*;
pub use backup::{BACKUP_CONTENTS_MAX, BackupPart, BackupRequest, Services, ServicesImporter};
pub use cache_step::CacheStep;
pub use event::Event;
pub use first_checkpoint::FirstCheckpoint;
pub use mail::Frame;
pub use node::{OpenError, Replica};
pub use plait_base::{Index, MemberId, Mono, Now, Seqno, Slot};
pub use plait_cache as cache;
pub use plait_consensus::wal::describe as describe_log;
pub use plait_consensus::zoo as consensus_zoo;
pub use plait_files as tree;
pub use plait_store::Versions;
pub use plait_store::zoo as store_zoo;
pub use probe::ProbeFailure;
pub use scenarios::SqlImage;
pub use space::{Space, SpaceReport, SpaceStatus};
pub use sql_step::SqlStep;
pub use status::Positions;
pub use transfer::Message as TransferMessage;

/// Content of a node's `identity` file before the node's first start.
pub fn identity(
    cluster: plait_base::ClusterId,
    slot: plait_base::Slot,
    incarnation: plait_base::Incarnation,
) -> Vec<u8> {
    plait_consensus::identity(cluster, plait_base::MemberId { slot, incarnation }, false).to_vec()
}
pub use pressure::QUEUE_PARTS;
