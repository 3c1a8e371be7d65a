//! A purge of tombstones ends no open transaction.
//!
//! Why it must hold in the profile `purges`, in a run without faults: all nodes report in time how far back their
//! transactions have read, and the limits for the age and the size of tombstones are never reached.

use plait_sql::Error;

/// Checks the error with which a transaction ended.
pub fn ended(error: &Error) -> Result<(), String> {
    match error {
        Error::TooOld { .. } => {
            Err(format!("no fault is active, but an open transaction got this error: {error}"))
        }
        _ => Ok(()),
    }
}
