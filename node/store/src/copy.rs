//! Copies a store, so that many simulated clusters can begin with the same data.

use crate::names;
use crate::store::Store;
use crate::table::Table;
use plait_base::Seqno;

impl Store {
    /// `None` while an operation or its background work is under way.
    pub fn copy(&self) -> Option<Store> {
        if self.work.is_some() || self.sweep.is_some() || !self.entering.is_empty() {
            return None;
        }

        Some(Store {
            work: None,
            sweep: None,
            entering: Vec::new(),
            settings: self.settings.clone(),
            tables: self.tables.clone(),
            names: self.names.clone(),
            referrers: self.referrers.clone(),
            tombstones: self.tombstones.clone(),
            lock_marks: self.lock_marks.clone(),
            superseded: self.superseded.clone(),
            purged: self.purged.clone(),
            removed: self.removed.clone(),
            memory: self.memory.copy(),
            dropped: self.dropped.clone(),
            #[cfg(feature = "zoo")]
            origins: self.origins.clone(),
            ..*self
        })
    }

    /// The name of each table that clients see, with whether its rows or its definition may have changed after `seqno`.
    pub fn tables_since(&self, seqno: Seqno) -> Vec<(&str, bool)> {
        let existing = self.tables.values().filter(|table| table.dropped.is_none());
        let visible =
            existing.filter(|table| !table.info().is_view() && !names::is_hidden(table.info().name()));

        let has_changed =
            |table: &Table| table.changed > seqno || table.heads.iter().any(|head| head.seqno > seqno);
        visible.map(|table| (table.info().name(), has_changed(table))).collect()
    }
}
