//! Decides when a leader must have released the locks of a node that it does not hear.
//!
//! Only the time counts in which one leader commits entries, so that it could have committed the release too.

use crate::plan::LimitsPlan;
use crate::world::MS;
use plait_base::{Slot, Term};

/// The time that the release may take after `lock_timeout`.
const RELEASE_MS_MAX: u64 = 800;

#[derive(Default)]
pub struct SilentNodes {
    /// `None` if tiny limits may refuse the release again and again.
    silent_ns_max: Option<u64>,
    silent_ns: [u64; 3],
    term: Term,
    /// The time of the last check, and what has happened since.
    checked_ns: u64,
    was_silent: [bool; 3],
    has_committed: bool,
}

impl SilentNodes {
    pub fn new(limits: &LimitsPlan) -> SilentNodes {
        let is_unlimited = limits.proposals_max.is_none() && limits.budget_bytes.is_none();
        let silent_ns_max = limits.lock_timeout_ms.saturating_add(RELEASE_MS_MAX).saturating_mul(MS);
        SilentNodes { silent_ns_max: is_unlimited.then_some(silent_ns_max), ..SilentNodes::default() }
    }

    pub fn fell_silent(&mut self, slot: Slot) {
        self.was_silent[slot.at()] = true;
    }

    pub fn committed(&mut self, term: Term) {
        self.has_committed = true;
        if term != self.term {
            self.term = term;
            self.silent_ns = [0; 3];
        }
    }

    pub fn check(&mut self, now_ns: u64, has_locks: impl Fn(Slot) -> bool) -> Result<(), String> {
        let passed_ns = if self.has_committed { now_ns - self.checked_ns } else { 0 };
        let was_silent = std::mem::take(&mut self.was_silent);
        self.checked_ns = now_ns;
        self.has_committed = false;

        for (slot, silent_ns) in Slot::ALL.into_iter().zip(&mut self.silent_ns) {
            *silent_ns = if was_silent[slot.at()] && has_locks(slot) { *silent_ns + passed_ns } else { 0 };
            if self.silent_ns_max.is_some_and(|max| *silent_ns > max) {
                return Err(format!("{slot} keeps its locks after a silence of {} ms", *silent_ns / MS));
            }
        }
        Ok(())
    }
}
