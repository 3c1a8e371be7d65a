//! A set of keys, kept as ranges that neither overlap nor touch.

use plait_store::txn::locks::KeyRange;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

/// The end of each range, by its start.
#[derive(Debug, Default)]
pub(in crate::contention) struct RangeSet(BTreeMap<Vec<u8>, Option<Vec<u8>>>);

impl RangeSet {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        let last = self.0.range::<[u8], _>((Unbounded, Included(key))).next_back();
        last.is_some_and(|(_, to)| to.as_deref().is_none_or(|to| key < to))
    }

    /// Returns whether it has all of these keys.
    pub fn covers(&self, keys: &KeyRange) -> bool {
        let last = self.0.range::<[u8], _>((Unbounded, Included(&keys.from[..]))).next_back();
        last.is_some_and(|(_, to)| to.as_ref().is_none_or(|to| keys.to.as_ref().is_some_and(|end| end <= to)))
    }

    pub fn ranges(&self) -> impl Iterator<Item = KeyRange> {
        self.0.iter().map(|(from, to)| KeyRange { from: from.clone(), to: to.clone() })
    }

    pub fn insert(&mut self, KeyRange { mut from, mut to }: KeyRange) {
        loop {
            let end = to.as_deref().map_or(Unbounded, Included);
            let last = self.0.range::<[u8], _>((Unbounded, end)).next_back();
            let Some((start, _)) = last.filter(|(_, to)| to.as_ref().is_none_or(|to| from <= *to)) else {
                break;
            };
            let (start, end) = self.0.remove_entry(&start.clone()).expect("it was just found");
            (from, to) = (from.min(start), to.zip(end).map(|(a, b)| a.max(b)));
        }
        self.0.insert(from, to);
    }

    /// The first key of `keys` that is in the set. With `backwards`, the first such key in the last range of the set.
    pub fn first_in(&self, keys: &KeyRange, backwards: bool) -> Option<Vec<u8>> {
        if keys.is_empty() {
            return None;
        }
        let end = keys.to.as_deref().map_or(Unbounded, Excluded);
        let mut starts = self.0.range::<[u8], _>((Included(&keys.from[..]), end)).map(|(start, _)| start);
        let at_start = Some(&keys.from).filter(|from| self.contains(from));
        if backwards { starts.next_back().or(at_start) } else { at_start.or(starts.next()) }.cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(300))]

        #[test]
        fn it_has_the_keys_of_its_ranges(
            ranges in proptest::collection::vec((0..20_u8, proptest::option::weighted(0.9, 1..6_u8)), 1..7),
        ) {
            let range = |(from, length): &(u8, Option<u8>)| KeyRange { from: vec![*from], to: length.map(|n| vec![from + n]) };
            let (mut set, sought) = (RangeSet::default(), range(&ranges[0]));
            ranges[1..].iter().for_each(|it| set.insert(range(it)));
            let has = |key: &u8| ranges[1..].iter().any(|it| range(it).contains(&[*key]));
            (0..30).for_each(|key| assert_eq!(set.contains(&[key]), has(&key)));
            let first = (0..30).find(|key| has(key) && sought.contains(&[*key]));
            prop_assert_eq!(set.first_in(&sought, false), first.map(|key| vec![key]));
            let last = set.first_in(&sought, true);
            prop_assert_eq!(last.is_some(), first.is_some());
            prop_assert!(last.is_none_or(|key| has(&key[0]) && sought.contains(&key)));
        }
    }
}
