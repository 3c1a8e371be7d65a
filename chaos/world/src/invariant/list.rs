//! An append-only list only grows: each read is a prefix of every longer read. A read shows every number that
//! was acknowledged before the read began. It shows no duplicates and no refused numbers.
//!
//! Why it must hold: an append reads the list and writes a longer list. If two appends did not see each
//! other, one number would be lost. And if a node is behind, or has a wrong state, its list is not a prefix
//! of the other lists.

use std::collections::BTreeSet;

#[derive(Debug, Default, Clone)]
struct List {
    /// The longest list that was read.
    longest: Vec<u64>,
    acknowledged: BTreeSet<u64>,
    refused: BTreeSet<u64>,
    /// The appended numbers that were acknowledged, in order of acknowledgement.
    order: Vec<u64>,
}

#[derive(Debug)]
pub struct Lists(Vec<List>);

impl Lists {
    pub fn new(n: usize) -> Lists {
        Lists(vec![List::default(); n])
    }

    /// Number of appends that were acknowledged so far. A read that begins now must show them.
    pub fn acknowledged(&self, key: usize) -> usize {
        self.0[key].order.len()
    }

    pub fn yes(&mut self, key: usize, number: u64) {
        self.0[key].acknowledged.insert(number);
        self.0[key].order.push(number);
    }

    pub fn no(&mut self, key: usize, number: u64) {
        self.0[key].refused.insert(number);
    }

    /// Checks a list that was read. `seen` is `None` if the value was not a list.
    pub fn read(&mut self, key: usize, seen: Option<Vec<u64>>, floor: usize) -> Result<(), String> {
        let list = &mut self.0[key];
        let seen = seen.ok_or("the value that was read is not a list")?;
        let common = seen.len().min(list.longest.len());
        if seen[..common] != list.longest[..common] {
            return Err(format!(
                "{seen:?} and {:?} were read, and neither list is a prefix of the other",
                list.longest
            ));
        }
        let numbers: BTreeSet<u64> = seen.iter().copied().collect();
        if numbers.len() < seen.len() {
            return Err(format!("{seen:?} has a number twice"));
        }
        if let Some(number) = list.order[..floor].iter().find(|number| !numbers.contains(number)) {
            return Err(format!("{seen:?} lacks {number}, which was acknowledged before the read began"));
        }
        if let Some(number) = numbers.iter().find(|number| list.refused.contains(number)) {
            return Err(format!("{seen:?} has {number}, which was refused"));
        }
        if seen.len() > list.longest.len() {
            list.longest = seen;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_only_grows_is_well_and_no_other() {
        let mut lists = Lists::new(1);
        lists.yes(0, 3);
        lists.no(0, 9);
        let read = |lists: &mut Lists, seen: &[u64], floor| lists.read(0, Some(seen.to_vec()), floor);
        read(&mut lists, &[], 0).unwrap();
        read(&mut lists, &[3, 5], 1).unwrap();
        read(&mut lists, &[3], 1).unwrap();
        assert!(read(&mut lists, &[], 1).unwrap_err().contains("lacks 3"));
        assert!(read(&mut lists, &[5, 3], 1).unwrap_err().contains("neither"));
        assert!(read(&mut lists, &[3, 5, 3], 1).unwrap_err().contains("twice"));
        assert!(read(&mut lists, &[3, 5, 9], 1).unwrap_err().contains("refused"));
        assert!(lists.read(0, None, 1).is_err());
    }
}
