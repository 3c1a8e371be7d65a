//! Garbage collection: drops row versions that nobody can read any more. It also drops tombstones and tables
//! that no checkpoint needs.
//!
//! Invariant: collection never influences a verdict. A verdict depends only on newest row versions above the
//! horizon (the oldest snapshot that can be certified). These versions are always kept.

use crate::store::Store;
use crate::stored::{Body, Version};
use crate::zoo::{self, Bug};
use plait_base::Seqno;

/// Number of places that an empty queue of garbage keeps.
const QUEUE_KEPT: usize = 256;
/// Units of work for freeing one page of a dropped table.
const PAGE_WORK: u32 = 8;

impl Store {
    /// Drops versions that no snapshot at or above `oldest` can see. Returns true if the budget (about one unit
    /// per row) ran out with work left. `oldest` is the lowest seqno of any open snapshot or export, or
    /// [`applied`](Store::applied) if there are none.
    pub fn collect(&mut self, oldest: Seqno, budget: &mut u32) -> bool {
        // Collect nothing while an operation is partly applied, because it may still need the old data.
        if self.work.is_some() {
            return false;
        }
        let oldest = oldest.min(self.applied);
        while self.superseded.front().is_some_and(|(seqno, ..)| *seqno <= oldest) {
            if *budget == 0 {
                return true;
            }
            *budget -= 1;
            let (_, id, key) = self.superseded.front().expect("it was there a moment ago");
            if let Some(table) = self.tables.get_mut(id) {
                let mut sweep = self.sweep.take().or_else(|| table.begin_sweep(key, oldest));
                if sweep.as_mut().is_some_and(|sweep| !table.sweep(key, sweep, budget)) {
                    self.sweep = sweep;
                    return true;
                }
                table.prune(key, sweep.map_or(oldest, |sweep| sweep.oldest));
            }
            self.superseded.pop_front();
        }
        while self.purged.front().is_some_and(|(seqno, ..)| *seqno <= oldest) {
            if *budget == 0 {
                return true;
            }
            *budget -= 1;
            let (at, id, key) = self.purged.pop_front().expect("it was there a moment ago");
            let Some(table) = self.tables.get_mut(&id) else { continue };
            // A row that was inserted again has a newer version and stays.
            if table.rows.get(&key).is_some_and(|entry| entry.newest.body == Body::Tombstone { purged: at }) {
                table.rows.remove(&key);
                if !zoo::on(Bug::RemovalNotExported) {
                    table.removed.insert(key.clone(), at);
                    self.removed.push_back((at, id, key));
                }
            }
        }
        let removable = oldest.min(self.forgotten);
        while self.removed.front().is_some_and(|(seqno, ..)| *seqno <= removable) {
            if *budget == 0 {
                return true;
            }
            *budget -= 1;
            let (at, id, key) = self.removed.pop_front().expect("it was there a moment ago");
            if let Some(table) = self.tables.get_mut(&id).filter(|table| table.removed.get(&key) == Some(&at))
            {
                table.removed.remove(&key);
            }
        }
        for queue in [&mut self.superseded, &mut self.purged, &mut self.removed] {
            if queue.is_empty() {
                queue.shrink_to(QUEUE_KEPT);
            }
        }
        while self.dropped.front().is_some_and(|(seqno, _)| *seqno <= removable) {
            let (_, id) = *self.dropped.front().expect("it was there a moment ago");
            let table = self.tables.get_mut(&id).expect("a dropped table stays until here");
            loop {
                if *budget == 0 {
                    return true;
                }
                *budget = budget.saturating_sub(PAGE_WORK);
                let forget = |key: &[u8], version: Version<'_>| {
                    if !version.is_row() {
                        self.tombstones.remove(&(version.seqno, id, key.into()));
                    }
                };
                if !table.rows.shed(forget) && !table.indexes.iter_mut().any(|it| it.entries.shed(|_, _| ()))
                {
                    break;
                }
            }
            let table = self.tables.remove(&id).expect("it was there a moment ago");
            self.forget_names(&table);
            self.dropped.pop_front();
        }
        for table in self.tables.values_mut().filter(|table| table.heads.len() > 1) {
            let current = table.heads.iter().rposition(|head| head.seqno <= oldest).unwrap_or(0);
            table.heads.drain(..current);
        }
        self.lock_marks.collect(self.horizon, budget)
    }

    /// Lets incremental exports omit removals with a seqno of at most `through`. The previous checkpoint already
    /// contains these removals.
    pub fn forget_removed(&mut self, through: Seqno) {
        self.forgotten = self.forgotten.max(through.min(self.applied));
    }
}
