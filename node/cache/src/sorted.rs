//! A sorted set: members in the order of their scores, with their ranks.
//!
//! The members are stored in a list of short sorted lists, called parts. A member's rank is found by adding
//! up the lengths of the preceding parts, which takes a few microseconds for a million members. This
//! structure is simpler and needs less memory than a balanced tree with counts.

use crate::cost::is_sparse;
use crate::value::Hashing;
use std::cmp::Ordering;
use std::sync::Arc;

/// Maximum number of members in a part. A larger part is split in two.
const PART_MAX: usize = 512;

type Member = Arc<[u8]>;

/// Members with unique names, and any score except NaN. Members with equal scores are ordered by name.
#[derive(Debug, Clone, Default)]
pub struct Sorted {
    scores: indexmap::IndexMap<Member, f64, Hashing>,
    /// The members in order, split into short lists. None of the lists is empty.
    parts: Vec<Vec<(f64, Member)>>,
}

/// The order of two members: first by score, then by name.
pub(crate) fn order(a: (f64, &[u8]), b: (f64, &[u8])) -> Ordering {
    // -0 and 0 are equal here, unlike in `total_cmp`.
    a.0.partial_cmp(&b.0).expect("no score is NaN").then_with(|| a.1.cmp(b.1))
}

impl Sorted {
    pub fn len(&self) -> usize {
        self.scores.len()
    }

    pub fn is_empty(&self) -> bool {
        self.scores.is_empty()
    }

    pub fn score(&self, member: &[u8]) -> Option<f64> {
        self.scores.get(member).copied()
    }

    /// Sets the score of a member, and returns its previous score.
    pub fn set(&mut self, member: &[u8], score: f64) -> Option<f64> {
        // This turns -0 into 0, as clients expect.
        let score = score + 0.0;
        let (name, old) = match self.scores.get_full_mut(member) {
            Some((_, name, old)) => {
                let before = std::mem::replace(old, score);
                if before == score {
                    return Some(before);
                }
                (name.clone(), Some(before))
            }
            None => {
                let name: Member = member.into();
                self.scores.insert(name.clone(), score);
                (name, None)
            }
        };
        if let Some(old) = old {
            self.take_out(old, member);
        }
        let (part, at) = self.find(score, member);
        match self.parts.get_mut(part) {
            Some(list) => list.insert(at, (score, name)),
            None => match self.parts.last_mut() {
                Some(list) => list.push((score, name)),
                None => self.parts.push(vec![(score, name)]),
            },
        }
        let part = part.min(self.parts.len() - 1);
        if self.parts[part].len() > PART_MAX {
            let second = self.parts[part].split_off(PART_MAX / 2);
            self.parts.insert(part + 1, second);
        }
        old
    }

    /// Removes a member and returns its score.
    pub fn remove(&mut self, member: &[u8]) -> Option<f64> {
        let score = self.scores.swap_remove(member)?;
        self.take_out(score, member);
        if is_sparse(self.scores.len(), self.scores.capacity()) {
            self.scores.shrink_to_fit();
        }
        Some(score)
    }

    /// Removes up to a few hundred members with the highest scores.
    pub(crate) fn shrink(&mut self) {
        for (_, name) in self.parts.pop().unwrap_or_default() {
            self.scores.swap_remove(&name);
        }
    }

    fn take_out(&mut self, score: f64, member: &[u8]) {
        let (part, at) = self.find(score, member);
        self.parts[part].remove(at);
        if self.parts[part].is_empty() {
            self.parts.remove(part);
        } else if is_sparse(self.parts[part].len(), self.parts[part].capacity()) {
            self.parts[part].shrink_to_fit();
        }
    }

    /// The position (part and offset) where a member is, or where it would be inserted.
    fn find(&self, score: f64, member: &[u8]) -> (usize, usize) {
        let below = |(other, name): &(f64, Member)| order((*other, name), (score, member)) == Ordering::Less;
        let part = self.parts.partition_point(|list| list.last().is_some_and(below));
        (part, self.parts.get(part).map_or(0, |list| list.partition_point(below)))
    }

    /// The rank of `member`, which is the number of members before it.
    pub fn rank(&self, member: &[u8]) -> Option<usize> {
        let (part, at) = self.find(self.score(member)?, member);
        Some(self.parts[..part].iter().map(Vec::len).sum::<usize>() + at)
    }

    /// Number of members for which `below` is true. These members must come before all others in the order.
    pub fn count_below(&self, below: impl Fn(&[u8], f64) -> bool) -> usize {
        let below = |(score, name): &(f64, Member)| below(name, *score);
        let part = self.parts.partition_point(|list| list.last().is_some_and(below));
        let before: usize = self.parts[..part].iter().map(Vec::len).sum();
        before + self.parts.get(part).map_or(0, |list| list.partition_point(below))
    }

    /// All members in order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&[u8], f64)> {
        self.parts.iter().flatten().map(|(score, name)| (&name[..], *score))
    }

    /// The position (part and offset) of the member with this rank; past the last part if there is no such
    /// member.
    fn place(&self, rank: usize) -> (usize, usize) {
        let lengths = self.parts.iter().map(Vec::len).enumerate();
        let (mut before, mut behind) = (rank, self.len().saturating_sub(rank));
        if before < behind {
            for (part, length) in lengths {
                match before.checked_sub(length) {
                    Some(rest) => before = rest,
                    None => return (part, before),
                }
            }
        } else if behind > 0 {
            for (part, length) in lengths.rev() {
                match length.checked_sub(behind) {
                    Some(at) => return (part, at),
                    None => behind -= length,
                }
            }
        }
        (self.parts.len(), 0)
    }

    /// The members with ranks in `from..to`, in order.
    pub fn range(&self, from: usize, to: usize) -> impl DoubleEndedIterator<Item = (&[u8], f64)> {
        let ((start, first), (end, last)) = (self.place(from.min(to)), self.place(to));
        let list = |part: usize| self.parts.get(part).map_or(&[][..], |list| &list[..]);
        let (head, middle, tail) = match start < end {
            true => (&list(start)[first..], &self.parts[start + 1..end], &list(end)[..last]),
            false => (&list(start)[first..last], &[][..], &[][..]),
        };
        head.iter().chain(middle.iter().flatten()).chain(tail).map(|(score, name)| (&name[..], *score))
    }

    /// The member at position `at` of an unsorted list of the members. Used for random draws and cursors.
    pub fn nth(&self, at: usize) -> Option<(&[u8], f64)> {
        self.scores.get_index(at).map(|(name, score)| (&name[..], *score))
    }
}

impl<'a> FromIterator<(&'a [u8], f64)> for Sorted {
    fn from_iter<I: IntoIterator<Item = (&'a [u8], f64)>>(members: I) -> Sorted {
        let mut sorted = Sorted::default();
        for (member, score) in members {
            sorted.set(member, score);
        }
        sorted
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_is_a_sorted_list(steps in prop::collection::vec((0_u16..900, prop::option::of(-20_i32..20)), 0..3000)) {
            let (mut sorted, mut model) = (Sorted::default(), BTreeMap::new());
            for (name, score) in steps {
                let name = name.to_string().into_bytes();
                match score.map(f64::from) {
                    Some(score) => prop_assert_eq!(sorted.set(&name, score), model.insert(name, score)),
                    None => prop_assert_eq!(sorted.remove(&name), model.remove(&name)),
                }
            }
            let mut list: Vec<(f64, Vec<u8>)> = model.into_iter().map(|(name, score)| (score, name)).collect();
            list.sort_by(|a, b| order((a.0, &a.1), (b.0, &b.1)));
            let found: Vec<_> = sorted.iter().map(|(name, score)| (score, name.to_vec())).collect();
            prop_assert_eq!(&found, &list);
            for (rank, (score, name)) in list.iter().enumerate().step_by(37) {
                prop_assert_eq!(sorted.rank(name), Some(rank));
                let below = list.iter().filter(|(other, _)| other < score).count();
                prop_assert_eq!(sorted.count_below(|_, other| other < *score), below);
                for n in [0, 1, 40, 1000] {
                    let range: Vec<_> = sorted.range(rank, rank + n).map(|(name, _)| name.to_vec()).collect();
                    let expected: Vec<_> = list.iter().skip(rank).take(n).map(|(_, name)| name.clone()).collect();
                    prop_assert_eq!(range, expected);
                }
            }
            prop_assert!(sorted.parts.iter().all(|part| !part.is_empty() && part.len() <= PART_MAX));
        }
    }
}
