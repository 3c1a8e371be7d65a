//! If all writers of some rows read them `FOR UPDATE` first, none of them loses a conflict.
//!
//! Why it must hold in the workload `turns`, in a run without faults: there is one leader, and it hears all nodes. It
//! gives a row to one transaction at a time, and the next one reads it only after its node has applied the commit of the
//! one before. A deadlock may end a transaction; `stall` reports one that is not found.

use plait_sql::Error;

/// Checks the error with which a transaction ended.
pub fn ended(error: &Error) -> Result<(), String> {
    match error {
        Error::Conflict { .. } | Error::NewerRow { .. } => Err(format!(
            "no fault is active and all writers wait in a queue, but one got this error: {error}"
        )),
        _ => Ok(()),
    }
}
