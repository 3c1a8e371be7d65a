//! Finds the locks of a committed transaction that Galera would not have certified, because it knows only changed rows.
//!
//! Invariant: the result is only reported (`plait risks`), and decides nothing.

use crate::conflicts::LockMode;
use crate::key;
use crate::store::Store;
use crate::txn::held::{Guard, LockedKeys};
use crate::txn::locks::{LockPurpose, is_unique_value};
use crate::txn::{Isolation, Part, Txn, Write};
use plait_base::risk::Rule;
use std::collections::BTreeSet;
use std::ops::Bound;

impl Part {
    fn has_changed(&self, key: &[u8]) -> bool {
        self.writes.get(key).is_some_and(Write::changes)
    }

    /// Returns whether the transaction has changed each row of this lock.
    fn has_changed_all(&self, store: &Store, keys: &LockedKeys) -> bool {
        if let Some(key) = keys.row() {
            return self.has_changed(key);
        }
        let Some(table) = store.tables.get(&self.info.id).filter(|_| keys.space.1.is_none()) else {
            return false;
        };

        let end = keys.to.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let mut rows = table.rows.between((Bound::Included(&keys.from), end));
        rows.all(|(key, entry)| !entry.newest.is_row() || self.has_changed(key))
    }
}

impl Txn {
    /// The tables in which only a lock has guarded the transaction, each with the kind of that lock.
    pub fn guards(&self, store: &Store) -> BTreeSet<(&str, Rule)> {
        let mut found = BTreeSet::new();
        let mut gaps = BTreeSet::new();
        let has_writes = self.has_writes();

        for (keys, _, purpose) in self.locks().filter(|_| has_writes) {
            let part = &self.tables[&keys.space.0];
            let Guard::Lock(mode) = keys.guard else { continue };
            let rule = match (purpose, mode) {
                _ if mode.is_of_table() => continue,
                (LockPurpose::Foreign, _) => continue,
                (LockPurpose::ForShare, _) if self.isolation == Isolation::Serializable => continue,
                (_, LockMode::Gap) if self.has_filled(part, &keys) => continue,
                (LockPurpose::Source, LockMode::Gap) => Rule::SourceLock,
                (_, LockMode::Gap) => {
                    gaps.insert((keys.space.0, purpose));
                    continue;
                }
                // A row's own lock stands for those of its unique values.
                _ if keys.space.1.is_some() && mode != LockMode::Insert => continue,
                (LockPurpose::Scan, _) => continue,
                (LockPurpose::Write, _) if !self.has_unlocked_reads => continue,
                _ if part.has_changed_all(store, &keys) => continue,
                (LockPurpose::ForUpdate, _) => Rule::UpdateLock,
                (LockPurpose::ForShare, _) => Rule::SharedLock,
                (LockPurpose::Source, _) => Rule::SourceLock,
                (LockPurpose::Write, _) => Rule::UnchangedWrite,
            };
            found.insert((part.info.name(), rule));
        }

        // Almost each search locks a gap. That is a guard before an insert, or if a locking read has found nothing.
        for (table, purpose) in gaps {
            let part = &self.tables[&table];
            let has_inserted = part.writes.values().any(|write| write.base.is_none());
            let has_rows = !part.writes.is_empty() || found.iter().any(|(name, _)| *name == part.info.name());
            if has_inserted || !matches!(purpose, LockPurpose::Write | LockPurpose::Scan) && !has_rows {
                found.insert((part.info.name(), Rule::GapLock));
            }
        }
        found
    }

    /// Returns whether the gap is one unique value, which the transaction has then written.
    fn has_filled(&self, part: &Part, gap: &LockedKeys) -> bool {
        let is_one_value = match gap.space.1 {
            None => gap.row().is_some(),
            Some(index) => {
                let is_equality = gap.to.as_ref().is_some_and(|to| key::is_past(to, &gap.from));
                is_equality
                    && part.info.def.indexes.get(index).is_some_and(|def| is_unique_value(def, &gap.from))
            }
        };
        is_one_value && self.has_inserted(gap.space, &gap.from)
    }
}
