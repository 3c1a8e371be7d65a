//! Counts all orders of a sweep again and again, because a worker may store one long after its run.

use crate::data::Copies;
use std::collections::BTreeMap;

#[derive(Default)]
struct Entry {
    present: Copies,
    /// The copies that `--before` has removed.
    removed: Copies,
    /// The highest count since the end of its run.
    most: Copies,
}

#[derive(Default)]
pub(crate) struct Census(BTreeMap<u64, Entry>);

impl Census {
    /// Begins to follow an order whose run has ended.
    pub fn add(&mut self, order: u64, copies: &Copies) {
        self.0.insert(order, Entry { present: copies.clone(), removed: Copies::new(), most: copies.clone() });
    }

    pub fn forget(&mut self, order: u64) {
        self.0.remove(&order);
    }

    /// Takes in the copies that are there now. `was_reset` is true if `--before` has run since the last time.
    pub fn note(&mut self, now: &BTreeMap<u64, Copies>, was_reset: bool) {
        let none = Copies::new();
        for (order, entry) in &mut self.0 {
            let now = now.get(order).unwrap_or(&none);
            if *now == entry.present {
                continue;
            }

            for (store, before) in entry.present.iter().filter(|_| was_reset) {
                *entry.removed.entry(store.clone()).or_default() +=
                    before.saturating_sub(now.get(store).copied().unwrap_or(0));
            }
            for (store, count) in now {
                let most = entry.most.entry(store.clone()).or_default();
                *most = (*most).max(count + entry.removed.get(store).unwrap_or(&0));
            }
            entry.present = now.clone();
        }
    }

    pub fn copies(&self, order: u64) -> &Copies {
        &self.0[&order].most
    }

    pub fn orders(&self) -> impl Iterator<Item = u64> {
        self.0.keys().copied()
    }
}

#[test]
fn a_copy_that_comes_after_a_reset_is_a_second_one() {
    let copies = |count| Copies::from([(Default::default(), count)]);
    for (was_reset, wanted) in [(true, 2), (false, 1)] {
        let mut census = Census::default();
        census.add(7, &copies(1));
        census.note(&BTreeMap::new(), was_reset);
        census.note(&BTreeMap::from([(7, copies(1))]), false);
        assert_eq!(census.copies(7), &copies(wanted));
    }
}
