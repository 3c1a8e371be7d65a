//! Queues for rows that are read `FOR UPDATE`, in the whole cluster.
//!
//! The leader keeps the queues in its memory ([`Arbiter`]). A transaction that has its node's row locks asks the leader
//! for the rows ([`Member`]), which costs one round trip and no write to a disk. It goes on when it has them and its
//! node has applied the commits of their earlier holders. For a minute after that, the node's other locks on rows of that
//! table go through the queues too.
//! Invariant: the queues are only an optimization, and certification ignores them. So they may be forgotten: a new leader
//! begins with empty queues, a leader drops the transactions of a silent node, and a transaction that hears nothing from
//! a leader goes on without its rows. The worst result is a conflict.
//! Not here: encoding and sending the messages (replica).

mod arbiter;
mod member;

pub use arbiter::Arbiter;
pub use member::Member;

use plait_base::Seqno;
use plait_store::txn::QueuedRow;

/// A message to the leader. A transaction has a number that is unique on its node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Letter {
    /// Asks for more rows. A higher `number` replaces the transaction's earlier request, and the same one repeats it.
    Ask { txn: u64, number: u64, rows: Vec<QueuedRow> },
    /// The transaction has ended. Its commit, if any, is at or before `applied`.
    Release { txn: u64, applied: Seqno },
    /// All transactions of the node that have asked and not ended, each with the one that it waits for on that node.
    Alive { txns: Vec<(u64, Option<u64>)> },
}

/// The leader's answer to [`Letter::Ask`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Answer {
    pub txn: u64,
    pub number: u64,
    pub standing: Standing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// The transaction still lacks this many of its rows, the last ones. Another one holds the first of them.
    Queued(u64),
    /// The transaction has the rows, and may read them once its node has applied this position.
    Granted(Seqno),
    /// The request is refused, because it completes a cycle of waiting transactions.
    Deadlock,
}

#[cfg(test)]
mod tests;
