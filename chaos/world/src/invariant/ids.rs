//! AUTO_INCREMENT ids: each id belongs to the residue class of its node, and no id is ever assigned twice.
//!
//! Why it must hold: the node in slot s assigns only ids ≡ s (mod 3). It takes them from ranges that are
//! reserved through the log before the first id is used. It never returns to lower ids, even after a crash or
//! after a row was deleted. So each id that was acknowledged, or was found in the table, belongs to one
//! transaction for ever. The only node of a cluster has all classes.

use plait_base::Slot;
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct Ids {
    /// Maps each id to the transaction that received it.
    given: BTreeMap<i64, u64>,
}

impl Ids {
    /// Checks the generated `id` of transaction `op` on node `slot`. The id comes from the node's answer or from
    /// the inserted row.
    pub fn seen(&mut self, id: i64, op: u64, slot: Slot, is_single: bool) -> Result<(), String> {
        if id <= 0 || !is_single && id % 3 != i64::from(slot.get()) % 3 {
            return Err(format!(
                "transaction {op} on {slot} got id {id}, which only another node may give out"
            ));
        }
        match *self.given.entry(id).or_insert(op) {
            first if first == op => Ok(()),
            first => Err(format!("id {id} was given to transaction {first} and again to {op}")),
        }
    }

    pub fn len(&self) -> usize {
        self.given.len()
    }

    pub fn is_empty(&self) -> bool {
        self.given.is_empty()
    }
}
