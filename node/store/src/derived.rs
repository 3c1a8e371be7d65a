//! Checks the values that a store derives from its rows. A checkpoint lacks them, so its hash does not cover them.

use crate::store::Store;
use crate::table::Table;

/// The counts of rows, of tombstones' bytes and of each index's bytes.
fn counts(table: &Table) -> Vec<u64> {
    let mut counts = vec![table.live, table.tombstone_bytes];
    counts.extend(table.indexes.iter().map(|index| index.bytes));
    counts
}

impl Store {
    /// `reference` has the same rows, and has never loaded a checkpoint. The error describes the first wrong value.
    pub fn check_derived(&self, reference: &Store) -> Result<(), String> {
        for (id, table) in self.tables.iter().filter(|(_, table)| table.dropped.is_none()) {
            let name = table.info().name();
            if table.rows.values().any(|entry| entry.newest.seqno > table.changed) {
                return Err(format!(
                    "{name} has a newer version than its last change at seqno {}",
                    table.changed
                ));
            }

            let found = counts(table);
            let expected = counts(&reference.tables[id]);
            if found != expected {
                return Err(format!("the counts of {name} are {found:?} and {expected:?}"));
            }
        }
        Ok(())
    }
}
