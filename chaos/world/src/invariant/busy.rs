//! While a slow entry (such as a table copy) is being applied, only writes wait. Every node continues to
//! serve reads, and no outcome becomes unknown.
//!
//! Why it must hold, in a run without faults: the slow entry cannot be stable before a node has applied it.
//! So a node may serve reads from the earlier state, and keeps its lease while it copies the table. A later
//! commit already has its log position; it waits to be applied and then gets its verdict. No node is cut off,
//! so no request is refused.
//! A read may wait for a slow node's steps, and for the other nodes to apply the data that was read. The
//! total wait is at most [`READ_NS_MAX`].
//! The wait of a write is not checked, because a write must wait for the copy.

use plait_sql::Error;

/// Maximum duration of a read, in nanoseconds. A node that lost its lease would answer only after the table
/// copy has finished.
pub const READ_NS_MAX: u64 = 500_000_000;

/// Checks how long a read-only request has waited.
pub fn read(waited_ns: u64) -> Result<(), String> {
    if waited_ns <= READ_NS_MAX {
        return Ok(());
    }
    Err(format!("no fault is active, but a read has waited {} ms", waited_ns / 1_000_000))
}

/// Checks the error with which a transaction ended.
pub fn ended(error: &Error) -> Result<(), String> {
    match error {
        Error::NotPrimary { .. } | Error::Unknown { .. } | Error::TimedOut { .. } => {
            Err(format!("no fault is active, but a client got this error: {error}"))
        }
        _ => Ok(()),
    }
}
