//! A map from each key to the newest seqno at which a range has covered it.
//!
//! Invariant: the stored ranges do not overlap. Each operation can pause, and the map is valid meanwhile.

use crate::key::Key;
use plait_base::Seqno;
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone)]
pub(crate) struct RangeMap {
    /// The end and the seqno of each range, by its start.
    ranges: BTreeMap<Key, (Key, Seqno)>,
    newest: Seqno,
    /// The next key of the garbage collection that is under way, and the horizon at its start.
    collecting: Option<Key>,
    collected: Seqno,
}

/// The result of [`RangeMap::newer`].
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Search {
    Found(Seqno),
    Nothing,
    /// The budget is spent. The search must go on from this key.
    Paused(Key),
}

impl RangeMap {
    pub fn len(&self) -> usize {
        self.ranges.len()
    }

    /// The highest seqno of any range.
    pub fn newest(&self) -> Seqno {
        self.newest
    }

    /// Covers `from..to`. Seqnos must not fall. Returns false if the budget has sufficed only for a part; repeat the call then.
    pub fn insert(&mut self, from: &Key, to: &Key, seqno: Seqno, budget: &mut u32) -> bool {
        if from >= to {
            return true;
        }
        self.newest = seqno;

        // After a pause, the first range is the part that is done.
        let beyond_budget = self.ranges.range::<Key, _>(from..to).nth((*budget as usize).saturating_add(1));
        let end = beyond_budget.map_or(to, |(start, _)| start).clone();

        self.split_at(from);
        self.split_at(&end);
        let replaced = self.ranges.extract_if(from..&end, |_, _| true).count();
        *budget = budget.saturating_sub(replaced as u32 + 1);

        let is_whole = end == *to;
        self.ranges.insert(from.clone(), (end, seqno));
        is_whole
    }

    /// Cuts the range that reaches across `key` in two.
    fn split_at(&mut self, key: &Key) {
        if let Some((_, (end, seqno))) = self.ranges.range_mut::<Key, _>(..key).next_back()
            && *end > *key
        {
            let rest = (std::mem::replace(end, key.clone()), *seqno);
            self.ranges.insert(key.clone(), rest);
        }
    }

    /// The seqno of the range that has this key, or 0.
    pub fn at(&self, key: &Key) -> Seqno {
        let last = self.ranges.range::<Key, _>(..=key).next_back();
        last.filter(|(_, (end, _))| end > key).map_or(Seqno::ZERO, |(_, (_, seqno))| *seqno)
    }

    /// The start and the seqno of each range that has a key of `from..to`.
    fn overlapping(&self, from: &Key, to: &Key) -> impl Iterator<Item = (&Key, Seqno)> {
        let before = self.ranges.range::<Key, _>(..from).next_back().filter(|(_, (end, _))| end > from);
        let inside = self.ranges.range::<Key, _>(from..to.max(from));
        before.into_iter().chain(inside).map(|(start, (_, seqno))| (start, *seqno))
    }

    /// Searches `from..to` for the first key that was covered after `since`.
    pub fn newer(&self, from: &Key, to: &Key, since: Seqno, budget: &mut u32) -> Search {
        for (start, seqno) in self.overlapping(from, to) {
            if seqno > since {
                return Search::Found(seqno);
            }
            if *budget == 0 {
                return Search::Paused(start.max(from).clone());
            }
            *budget -= 1;
        }
        Search::Nothing
    }

    /// Removes the ranges up to `horizon`. Returns true if the budget ran out with work left.
    pub fn collect(&mut self, horizon: Seqno, budget: &mut u32) -> bool {
        // The horizon can rise with each commit. A pass is worth its cost once that has ended a quarter of the seqnos.
        let is_due = 4 * (horizon.0 - self.collected.0) > self.newest.0.saturating_sub(self.collected.0);
        if is_due && self.collecting.is_none() {
            self.collecting = self.ranges.keys().next().cloned();
            self.collected = horizon;
        }

        while let Some(from) = self.collecting.take_if(|_| *budget > 0) {
            *budget -= 1;
            if self.ranges.get(&from).is_some_and(|(_, seqno)| *seqno <= horizon) {
                self.ranges.remove(&from);
            }
            let mut starts = self.ranges.range::<Key, _>(&from..).map(|(start, _)| start);
            self.collecting = starts.find(|start| **start > from).cloned();
        }
        self.collecting.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn key(byte: u8) -> Key {
        Key::from(&[byte][..])
    }

    proptest! {
        #[test]
        fn it_answers_like_an_array_with_any_budget(
            steps in proptest::collection::vec((0..24_u8, 1..12_u8, 0..8_u64), 1..40),
            budget in 1..5_u32,
        ) {
            let mut map = RangeMap::default();
            let mut array = [0_u64; 36];

            for (seqno, (from, length, age)) in (10..).zip(steps) {
                let (to, since) = (from + length, seqno - age);
                let cells = &mut array[from.into()..to.into()];

                let mut search = Search::Paused(key(from));
                while let Search::Paused(next) = search {
                    search = map.newer(&next, &key(to), Seqno(since), &mut { budget });
                }
                let expected = cells.iter().find(|cell| **cell > since);
                prop_assert_eq!(search, expected.map_or(Search::Nothing, |cell| Search::Found(Seqno(*cell))));

                while !map.insert(&key(from), &key(to), Seqno(seqno), &mut { budget }) {}
                cells.fill(seqno);
                map.collect(Seqno(seqno - 8), &mut { budget });
            }

            for _pass in 0..2 {
                while map.collect(map.newest(), &mut { budget }) {}
            }
            prop_assert_eq!(map.len(), 0);
        }
    }
}
