//! The account of all writes that the proxies have seen outside the aftermath of a fault.
//!
//! Invariant: a write is entered as it was recorded, and only [`Account::open`] excuses one. It is excused if it has its cases,
//! or if the idle application sends it too.

use crate::trace::Usual;
use plait_control::aim::{Naming, Request};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct Account {
    /// Each write by its key, with the times that it has come.
    seen: BTreeMap<u32, (Request, u64)>,
    /// The keys of the writes that only some runs send so often. A case at their first occurrence does not cover that.
    pub unsteady: BTreeSet<u32>,
    /// The keys of what the idle application sends, also at a worker's start.
    idle: BTreeSet<u32>,
    /// For each usual write, how often cases have lacked it, and how often it has come outside its run.
    lacking: BTreeMap<u32, usize>,
    late: BTreeMap<u32, usize>,
}

/// True for a write that has changed something, and for a message that was published.
pub(crate) fn has_effect(request: &Request) -> bool {
    !request.is_delayed && request.is_stored
}

impl Account {
    pub fn enter(&mut self, requests: &[Request]) {
        for write in requests.iter().filter(|request| has_effect(request)) {
            self.seen.entry(write.key).or_insert_with(|| (write.clone(), 0)).1 += 1;
        }
    }

    pub fn enter_idle<'a>(&mut self, requests: impl IntoIterator<Item = &'a Request>) {
        self.idle.extend(requests.into_iter().map(|request| request.key));
    }

    /// True if a write has no case among the requests with these keys, and is none of the idle application.
    pub fn is_open(&self, write: &Request, with_cases: &BTreeSet<u32>, naming: &Naming) -> bool {
        let keys = [write.key, write.form, naming.present_key(write)];
        let has_cases =
            keys.iter().any(|key| with_cases.contains(key)) && !self.unsteady.contains(&write.key);
        !has_cases && !keys.iter().any(|key| self.idle.contains(key))
    }

    /// The writes that have had no fault, each with the times that it has come.
    pub fn open(&self, with_cases: &BTreeSet<u32>, naming: &Naming) -> Vec<(Request, u64)> {
        self.seen.values().filter(|(write, _)| self.is_open(write, with_cases, naming)).cloned().collect()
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
}
