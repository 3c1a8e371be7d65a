//! Unique keys: no two rows ever have the same value.
//!
//! Why it must hold: a node checks for a duplicate when the statement runs, but another node's write may be
//! ordered before the commit. So every node checks again when it applies the write-set. This check depends
//! only on the preceding log, and refuses the second of two rows with the same value. So no read sees a
//! duplicate.

use plait_base::Slot;
use std::collections::BTreeMap;

/// Checks that no two rows of a snapshot have the same seat. `rows` holds (id, seat) pairs.
pub fn one_each(slot: Slot, rows: &[(i64, i64)]) -> Result<(), String> {
    let mut taken = BTreeMap::new();
    for (id, seat) in rows {
        if let Some(first) = taken.insert(seat, id) {
            return Err(format!("a read on {slot} finds rows {first} and {id} both in seat {seat}"));
        }
    }
    Ok(())
}
