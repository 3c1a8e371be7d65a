//! Foreign keys: no row ever exists without its parent.
//!
//! Why it must hold: a transaction that writes a child row has read the parent row. A transaction that
//! deletes a parent has read the range where the children would be. Both reads are certified at every
//! isolation level. So if two transactions together would leave a child without a parent, the second is
//! refused, even if they ran on different nodes. ON DELETE CASCADE deletes the children in the same
//! transaction. So no read sees an orphan.

use plait_base::Slot;
use std::collections::BTreeSet;

/// Checks one snapshot. `parents` holds the keys of the parent rows, and `children` holds (id, parent) pairs.
pub fn no_orphan(slot: Slot, what: &str, parents: &[i64], children: &[(i64, i64)]) -> Result<(), String> {
    let parents: BTreeSet<i64> = parents.iter().copied().collect();
    match children.iter().find(|(_, parent)| !parents.contains(parent)) {
        None => Ok(()),
        Some((id, parent)) => Err(format!("a read on {slot} finds {what} {id}, and not its parent {parent}")),
    }
}
