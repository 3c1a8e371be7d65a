//! Tracks what the clients have learned about append-only lists with unique elements.
//!
//! All answers must agree on the order of the elements, and a list must never be shorter than in an earlier
//! answer.

use std::collections::{BTreeMap, BTreeSet};

/// The clients' knowledge of one list.
#[derive(Default)]
pub struct List {
    /// The longest version of the list that a client has seen.
    known: Vec<u64>,
    /// Elements beyond the end of `known`, by position.
    placed: BTreeMap<usize, u64>,
    /// Minimum length of the list in every later answer.
    pub floor: usize,
    /// Elements whose write was refused.
    pub refused: BTreeSet<u64>,
}

impl List {
    /// Records an answer that reported `element` at position `at`.
    pub fn place(&mut self, at: usize, element: u64) -> Result<(), String> {
        match self.known.get(at).or(self.placed.get(&at)) {
            Some(other) if *other != element => {
                Err(format!("{element} was acknowledged at place {at}, where another answer showed {other}"))
            }
            Some(_) => Ok(()),
            None => {
                self.placed.insert(at, element);
                Ok(())
            }
        }
    }

    /// Checks a read of the list. `floor` is the confirmed length at the time when the read began.
    pub fn read(&mut self, floor: usize, found: &[u64]) -> Result<(), String> {
        if found.len() < floor {
            return Err(format!("it has {} elements, and {floor} were there before", found.len()));
        }
        if let Some(element) = found.iter().find(|element| self.refused.contains(element)) {
            return Err(format!("it has {element}, whose write was refused"));
        }
        for (at, element) in found.iter().enumerate() {
            self.place(at, *element)?;
        }
        if found.len() > self.known.len() {
            self.known = found.to_vec();
            self.placed = self.placed.split_off(&found.len());
        }
        self.floor = self.floor.max(found.len());
        Ok(())
    }
}
