//! A write never passes over a matching row in silence.
//!
//! Why it must hold for a sweep: a statement that writes needs a lease, so its node has every row that was confirmed
//! before it was sent. It acts on such a row, or its transaction fails.
//! Why it must hold for a copy: a row is copied under a certified read, so the copy fails if a change of the row commits
//! first. If the copy commits first, the change's trigger has found it, or has certified its absence and fails.

use std::collections::BTreeSet;

/// Checks that each row of a copy is in the original, in one snapshot.
pub fn copy(original: &[Vec<i64>], copy: &[Vec<i64>]) -> Result<(), String> {
    let extra = copy.iter().find(|row| !original.contains(row));
    extra.map_or(Ok(()), |row| Err(format!("the copy has the row {row:?}, and its original does not")))
}

/// Checks that none of the notes that a read has found was swept before it began.
pub fn notes(found: &[i64], swept: &BTreeSet<i64>) -> Result<(), String> {
    let left = found.iter().find(|id| swept.contains(id));
    left.map_or(Ok(()), |id| {
        Err(format!("note {id} is still there, though a DELETE was sent after it and has committed"))
    })
}
