//! Consensus: one replicated log that carries everything on which the nodes must agree.
//!
//! Three nodes keep one Raft log (with the algorithm of the `raft` crate). An entry holds a *group* of
//! proposals that were packed together, so that many transactions share one sync. Every node applies the
//! entries in order. This crate does not know what a proposal means.
//!
//! The path of one proposal: [`Consensus::propose`] gives it an id and keeps it until its verdict is known.
//! The proposal travels to the leader ([`Message::Forward`]), which puts it into the next entry. Once a
//! majority has that entry on disk, the entry is committed, and every node gets it as [`Effect::Committed`].
//! A duplicate proposal is recognised by its id ([`Verdicts`]). The proposing node answers its client once
//! the entry is *stable*: applied on every node that may serve reads ([`lease`]).
//!
//! Invariants:
//! - An entry is committed only after a majority has it on disk. A follower may apply the entry before
//!   writing it to its own disk.
//! - A vote or an acknowledgement is sent only after its log record is on disk.
//! - A lease is usable only while this node has applied every write that may have been acknowledged.
//!
//! Left to others: the meaning of proposals, files and sockets.
//! Sources: Ongaro, "Consensus: Bridging Theory and Practice" (pre-vote, check-quorum, read index, membership
//! changes one at a time); Gray and Cheriton, "Leases". The lease protocol is in
//! docs/decisions/0001-lease.md.

mod consensus;
mod envelope;
mod event;
mod group;
mod joining;
pub mod lease;
mod log;
mod members;
mod message;
mod proposals;
mod saying;
mod verdicts;
pub mod wal;
pub mod zoo;

pub use consensus::Consensus;
pub use envelope::Envelope;
pub use event::Event;
pub use group::{Boot, Config, Effect, Image, Inside, LoggedEntry, OpenError, Reads, identity};
pub use members::Members;
pub use message::{Message, Sign};
pub use proposals::{Proposal, Refusal};
pub use raft::eraftpb::{Message as RaftMessage, MessageType};
pub use verdicts::{Seen, Verdicts};
