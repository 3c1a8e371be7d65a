//! Decides when a chunk that no file refers to may be removed.
//!
//! Time is counted in *sweeps*, at most one a second, and only while the node is up to date. So a pause, a cut or a
//! sleeping laptop ages nothing.

use plait_base::{Digest, Mono};
use std::collections::BTreeMap;
use std::time::Duration;

/// Sweeps for which a chunk is kept for a write that is under way. No proposal can take that long.
pub(super) const FOR_A_WRITE: u32 = 60;
/// Sweeps for which a chunk is kept after its last use, for reads that have begun.
pub(super) const FOR_READERS: u32 = 5;
const SWEEP: Duration = Duration::from_secs(1);
/// Maximum number of chunks that expire at one tick.
const EXPIRED_MAX: usize = 4096;

#[derive(Default)]
pub(super) struct Unused {
    sweep: u32,
    next_sweep: Mono,
    /// The sweep at which each chunk expires.
    due: BTreeMap<Digest, u32>,
    /// The chunks of each sweep. A chunk stays listed if its time was extended.
    sweeps: BTreeMap<u32, Vec<Digest>>,
}

impl Unused {
    /// Keeps a chunk for at least this many sweeps.
    pub fn keep(&mut self, name: Digest, sweeps: u32) {
        let (due, wanted) = (self.due.entry(name).or_default(), self.sweep + sweeps);
        if *due < wanted {
            *due = wanted;
            self.sweeps.entry(wanted).or_default().push(name);
        }
    }

    pub fn is_empty(&self) -> bool {
        self.due.is_empty()
    }

    /// Returns chunks whose time is over. Some of them may be in use again.
    pub fn expired(&mut self, now: Mono) -> Vec<Digest> {
        if now >= self.next_sweep {
            (self.sweep, self.next_sweep) = (self.sweep + 1, now + SWEEP);
        }
        let Some(mut first) = self.sweeps.first_entry().filter(|first| *first.key() <= self.sweep) else {
            return Vec::new();
        };
        let (sweep, left) = (*first.key(), first.get().len().saturating_sub(EXPIRED_MAX));
        let mut names = if left == 0 { first.remove() } else { first.get_mut().split_off(left) };
        names.retain(|name| self.due.get(name) == Some(&sweep) && self.due.remove(name).is_some());
        names
    }
}
