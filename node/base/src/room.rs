//! Rooms: the replicated states of a node, and the contract between them and the log.
//!
//! A room owns one replicated state, for example the SQL store. The log carries the operations of all rooms
//! in one order. Each room has its own apply queue, so a long operation of one room does not delay the
//! others. A room implements [`Replicated`], and [`Checkpointed`] for checkpoints and snapshots. Both are
//! called by `plait-replica` only.
//! Invariant: a room's state depends only on the operations that were applied before. It must not depend on a
//! clock, on the node, on the budget, or on the order in which a map iterates.
//! The contract does not cover client access, because a SQL interpreter, a command table and a file system
//! need very different interfaces.

use crate::{Bytes, Index, ProposalId, Seqno, SetHash, Term};
use std::fmt;
use std::time::Duration;

/// Names a room, in the log, in messages and in exported keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Room {
    /// The SQL store.
    Store = 1,
    /// The Redis-like cache.
    Cache = 2,
    /// The shared files.
    Files = 3,
    /// A room of counters, used in tests. It is the smallest room that uses the whole room interface.
    Tally = 15,
}

impl Room {
    pub const ALL: [Room; 4] = [Room::Store, Room::Cache, Room::Files, Room::Tally];

    /// `None` if no room has this number.
    pub fn from_u8(n: u8) -> Option<Room> {
        Room::ALL.into_iter().find(|room| *room as u8 == n)
    }

    /// Position in [`Room::ALL`], for arrays.
    pub fn at(self) -> usize {
        Room::ALL.iter().position(|room| *room == self).expect("every room is in the list")
    }

    /// True if only the leader serves this room's writes, and only while it holds a lease. Other rooms accept
    /// writes on every node.
    pub fn has_primary(self) -> bool {
        self == Room::Cache
    }

    /// True if this room's rows have no order, and go to the plain file of a checkpoint. They tell a removal by
    /// themselves. A row without a value says that the room does not know all changes since the export's base.
    pub fn is_sequential(self) -> bool {
        self == Room::Cache
    }

    /// How long the kernel may go on using an answer of this room, even after the node's process has ended.
    pub fn cached_max(self, lease: Duration) -> Duration {
        if self == Room::Files { lease / 3 } else { Duration::ZERO }
    }

    /// First byte of this room's exported keys. `kind` is below 16 and chosen by the room.
    pub const fn tag(self, kind: u8) -> u8 {
        (self as u8) << 4 | kind
    }

    /// The room that this exported key belongs to, if any.
    pub fn of_key(key: &[u8]) -> Option<Room> {
        Room::from_u8(key.first()? >> 4)
    }
}

impl fmt::Display for Room {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Room::Store => "store",
            Room::Cache => "cache",
            Room::Files => "files",
            Room::Tally => "tally",
        })
    }
}

/// Position of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Place {
    /// `index` identifies the log entry that contains the operation. `term` is the term in which that entry was
    /// proposed.
    pub index: Index,
    pub term: Term,
    /// Sequence number of the operation, counted across all rooms. It increases with each operation. A single
    /// room sees gaps, because other rooms' operations and duplicates also use up numbers.
    pub seqno: Seqno,
}

/// A state that is changed by applying the operations of the log.
pub trait Replicated: Checkpointed {
    /// The result of an operation. Every node computes the same result, and the proposing node reports it to the
    /// client.
    type Verdict: Clone;

    /// Tells the room the term of the next log entry, even if that entry has no operation for this room.
    fn enter(&mut self, term: Term) {
        let _ = term;
    }

    /// Applies one operation, or refuses it. Returns `None` if the budget (about one unit per row) is used up;
    /// the caller then calls again with the same arguments, possibly in a later step. Nothing is visible to
    /// readers before [`publish`](Self::publish).
    fn apply(&mut self, place: Place, id: ProposalId, op: &Bytes, budget: &mut u32) -> Option<Self::Verdict>;

    /// Makes all operations of one log entry visible together, after they were applied.
    fn publish(&mut self);

    /// Encodes a verdict for the duplicate table. A duplicate operation is answered from that table and not
    /// applied.
    fn encode_verdict(verdict: &Self::Verdict) -> Bytes;

    /// Decodes an operation's result. Panics on invalid bytes: this cluster wrote them, so that would be a bug.
    fn decode_verdict(bytes: &[u8]) -> Self::Verdict;

    /// Called with `Some(term)` when this node becomes the leader, and with `None` when it loses leadership.
    /// Needed by rooms that have a primary.
    fn leads(&mut self, term: Option<Term>) {
        let _ = term;
    }

    /// Returns the next operation that the room itself wants to propose. On the leader, each step calls this
    /// method until it returns `None`. The operation is never resent and is not recorded in the duplicate table.
    /// It is lost if another node becomes the leader. It may also appear in an entry of a later term.
    fn propose(&mut self) -> Option<Bytes> {
        None
    }

    /// Continues work that [`apply`](Self::apply) began, for at most `budget` units. Returns true while there is more
    /// work that can be done at once.
    fn work(&mut self, budget: &mut u32) -> bool {
        let _ = budget;
        false
    }

    /// The first log entry whose work is not finished; `None` if all work is finished. This node does not report
    /// that entry as applied yet. So all nodes hold back the answers that depend on the entry.
    fn unfinished(&self) -> Option<Index> {
        None
    }

    /// The first log entry that this node still needs for recovery, because its effect can be restored only from
    /// the log. `None` if there is no such entry. Checkpoints and log truncation are delayed if they would
    /// include that entry.
    fn needs_log_from(&self) -> Option<Index> {
        None
    }
}

/// A state that is saved in checkpoints and snapshots. An earlier version of the state can be exported while
/// new operations are being applied.
pub trait Checkpointed {
    /// Hash of everything that was applied, in order. Two nodes with the same chain have the same state.
    fn chain(&self) -> u64;

    /// Hash of all rows in an export of the current state.
    fn hash(&self) -> SetHash;

    /// Data that an import needs in addition to the rows.
    fn head(&self) -> Bytes;

    /// Called when all operations up to `at` are applied and an export of this state will follow. The state must remain
    /// exportable until [`collect`](Self::collect) is called with a later position.
    fn pin(&mut self, at: Seqno) {
        let _ = at;
    }

    /// Exports rows of the state as of `at`, in key order. Includes only rows that changed after `since` (0: all
    /// rows), and starts after `cursor` (empty: at the first row). Keys begin with [`Room::tag`]. Until the
    /// export is complete, [`collect`](Self::collect) is not called with a position later than `at`.
    fn export(&mut self, at: Seqno, since: Seqno, cursor: &[u8], bytes_max: usize, budget: &mut u32)
    -> Chunk;

    /// The lowest `since` that `export` supports. Rows removed before that position have been forgotten.
    fn exports_since(&self) -> Seqno;

    /// Forgets the rows that were removed up to `through`. No later export needs them.
    fn forget_removed(&mut self, through: Seqno);

    /// Drops row versions that are visible only at positions before `oldest`. Returns true if the budget ran out
    /// before the work was finished.
    fn collect(&mut self, oldest: Seqno, budget: &mut u32) -> bool;
}

/// Part of an export.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Chunk {
    /// Rows in key order. A value of `None` means that the row existed at the export's `since` position and was
    /// then removed.
    pub rows: Vec<(Bytes, Option<Bytes>)>,
    /// The cursor for the next call; `None` after the last chunk.
    pub next: Option<Vec<u8>>,
}
