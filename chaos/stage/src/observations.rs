//! The record of what the clients of a load have seen, for the chart and for the explanations of faults.

use plait_base::Slot;
use plait_load::Outcome;
use plait_story::{Observation, Witness};

/// The time that one observation covers.
const SPAN_US: u64 = 250_000;
/// About a quarter of an hour of a load.
const KEPT_MAX: usize = 4000;

#[derive(Default)]
pub struct Observations(Vec<Observation>);

impl Observations {
    /// Sorted by their ends.
    pub fn all(&self) -> &[Observation] {
        &self.0
    }

    /// Notes a request that has ended now.
    pub fn answer(
        &mut self,
        witness: Witness,
        outcome: Outcome,
        node: Option<Slot>,
        began_ns: u64,
        now_ns: u64,
    ) {
        let now_us = now_ns / 1000;
        if self.0.last().is_none_or(|last| last.witness != witness || last.from_us + SPAN_US <= now_us) {
            if self.0.len() == KEPT_MAX {
                self.0.drain(..KEPT_MAX / 4);
            }
            self.0.push(Observation { witness, from_us: now_us, ..Observation::default() });
        }

        let current = self.0.last_mut().expect("there is one now");
        current.to_us = now_us;
        current.slowest_us = current.slowest_us.max((now_ns - began_ns) / 1000);
        match outcome {
            Outcome::Yes => current.counts.acknowledged += 1,
            Outcome::No => current.counts.refused += 1,
            Outcome::Unknown => current.counts.unknown += 1,
        }
        if let (Outcome::Yes, Some(node)) = (outcome, node) {
            current.nodes[node.at()] = true;
        }
    }

    /// Notes a time without an acknowledgement that lasts until the newest answer.
    pub fn pause(&mut self, from_ns: u64, to_ns: u64) {
        if let Some(current) = self.0.last_mut() {
            current.note_pause(from_ns / 1000, to_ns / 1000);
        }
    }
}
