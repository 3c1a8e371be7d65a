//! Transactions of one node keep each other out by their locks, as in InnoDB, and need no certification for that.
//!
//! Why it must hold in the workload `gaps`, in a run without faults: only one node writes each table, and a transaction
//! keeps its locks until that node has applied its commit. With faults, it gives them up when its outcome is unknown.

use plait_sql::Error;
use std::collections::BTreeSet;

/// Checks that "insert if absent" has added no tag twice.
pub fn once_each(tags: &[i64]) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    let twice = tags.iter().find(|tag| !seen.insert(**tag));
    twice.map_or(Ok(()), |tag| {
        Err(format!("two transactions of one node have found tag {tag} absent, and added it"))
    })
}

/// Checks the error with which a transaction ended. One that `keeps_snapshot` may fail at a row that is newer.
pub fn ended(error: &Error, keeps_snapshot: bool) -> Result<(), String> {
    match error {
        Error::NewerRow { .. } if keeps_snapshot => Ok(()),
        Error::Conflict { .. } | Error::NewerRow { .. } => {
            Err(format!("no other node writes to its table, but it got this error: {error}"))
        }
        _ => Ok(()),
    }
}
