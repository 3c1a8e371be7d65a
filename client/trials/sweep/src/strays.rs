//! Notes the writes that have come where no case has expected them: unknown ones, and usual ones outside their run.

use crate::trace::Usual;
use plait_control::aim::Request;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct Strays {
    /// The keys that need no further case: those of the baseline, and those of a worker's start.
    known: BTreeSet<u32>,
    /// Each write by its key, with the times that it has come.
    pub seen: BTreeMap<u32, (Request, u64)>,
    /// For each usual write, how often cases have lacked it, and how often it has come outside its run.
    lacking: BTreeMap<u32, usize>,
    late: BTreeMap<u32, usize>,
}

/// True for a write that has changed something, and for a message that was published.
pub(crate) fn has_effect(request: &Request) -> bool {
    !request.is_delayed && request.is_stored
}

impl Strays {
    pub fn allow<'a>(&mut self, requests: impl IntoIterator<Item = &'a Request>) {
        self.known.extend(requests.into_iter().map(|request| request.key));
    }

    /// Books the usual writes among the requests of so many confirmed orders.
    pub fn book(&mut self, usual: &Usual, requests: &[Request], orders: usize) {
        let has_fault = requests.iter().any(|request| request.failure.is_some());
        for (write, found, usual) in usual.counted(requests) {
            let delayed =
                requests.iter().filter(|it| it.is_delayed && it.is_stored && it.key == write.key).count();
            let extra = if has_fault { 0 } else { found.saturating_sub(usual * orders) };
            *self.lacking.entry(write.key).or_default() += (usual * orders).saturating_sub(found);
            *self.late.entry(write.key).or_default() += delayed + extra;
        }
    }

    /// True if this write may still come for an earlier run.
    pub fn is_owed(&self, write: &Request) -> bool {
        self.lacking.get(&write.key) > self.late.get(&write.key)
    }

    /// The times that it has come late, although no run has lacked it.
    pub fn late_repeats(&self, write: &Request) -> usize {
        self.late.get(&write.key).map_or(0, |late| late.saturating_sub(self.lacking[&write.key]))
    }

    pub fn add(&mut self, write: &Request) {
        self.seen.entry(write.key).or_insert_with(|| (write.clone(), 0)).1 += 1;
    }

    pub fn note(&mut self, requests: &[Request]) {
        for write in requests.iter().filter(|request| has_effect(request)) {
            if !self.known.contains(&write.key) && !self.known.contains(&write.form) {
                self.add(write);
            }
        }
    }
}
