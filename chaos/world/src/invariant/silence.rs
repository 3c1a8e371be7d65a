//! A leader takes a node's locks only after it has listened for that node in vain for the whole `lock_timeout`, or
//! was given the proof that the very process which took them has ended.
//!
//! Why it must hold: the locks belong to living processes until their node is gone. A leader that was paused, or whose
//! machine slept, has not listened during that time. It can't tell a short pause from a late tick, so each pause may
//! count as two ticks.

use plait_base::{BootEpoch, Slot};
use plait_replica::Limits;

#[derive(Debug, Default)]
pub struct Silences {
    /// For each node: the total time for which it was paused, and the beginning of its present pause.
    asleep_ns: [u64; 3],
    paused_ns: [Option<u64>; 3],
    /// For each node and peer: when the node took the peer's last frame, on a clock that stands still during pauses.
    heard_ns: [[u64; 3]; 3],
    /// For each node and peer: the longest silence that a frame has ended since the node's last flush. A node decides at
    /// a tick and tells at the next flush, so a frame may arrive in between.
    ended_ns: [[u64; 3]; 3],
    /// For each node: the processes whose death it was told.
    proofs: [Vec<(Slot, BootEpoch)>; 3],
}

impl Silences {
    pub fn paused(&mut self, slot: Slot, now_ns: u64) {
        self.paused_ns[slot.at()].get_or_insert(now_ns);
    }

    /// Notes that a node runs again, after a pause or as a new process.
    pub fn runs(&mut self, slot: Slot, now_ns: u64, limits: &Limits) {
        if let Some(since_ns) = self.paused_ns[slot.at()].take() {
            self.asleep_ns[slot.at()] +=
                (now_ns - since_ns).saturating_sub(2 * limits.tick.as_nanos() as u64);
        }
    }

    pub fn heard(&mut self, slot: Slot, from: Slot, now_ns: u64) {
        self.ended_ns[slot.at()][from.at()] = self.listened_ns(slot, from, now_ns);
        self.heard_ns[slot.at()][from.at()] = now_ns - self.asleep_ns[slot.at()];
    }

    pub fn proved(&mut self, to: Slot, dead: Slot, epoch: BootEpoch) {
        self.proofs[to.at()].push((dead, epoch));
    }

    pub fn has_proof(&self, slot: Slot, dead: Slot, epoch: BootEpoch) -> bool {
        self.proofs[slot.at()].contains(&(dead, epoch))
    }

    pub fn flushed(&mut self, slot: Slot) {
        self.ended_ns[slot.at()] = [0; 3];
    }

    fn listened_ns(&self, slot: Slot, of: Slot, now_ns: u64) -> u64 {
        let present_ns = now_ns - self.asleep_ns[slot.at()] - self.heard_ns[slot.at()][of.at()];
        present_ns.max(self.ended_ns[slot.at()][of.at()])
    }

    pub fn is_silent(&self, leader: Slot, of: Slot, now_ns: u64, limits: &Limits) -> bool {
        // A tenth allows for a clock that runs fast.
        self.listened_ns(leader, of, now_ns) >= limits.lock_timeout.as_nanos() as u64 / 10 * 9
    }

    pub fn took_locks(&self, leader: Slot, of: Slot, now_ns: u64, limits: &Limits) -> Result<(), String> {
        if self.is_silent(leader, of, now_ns, limits) {
            return Ok(());
        }
        Err(format!(
            "{leader} takes a lock from {of}, although it has waited only {} ms for a sign of life from that node",
            self.listened_ns(leader, of, now_ns) / 1_000_000
        ))
    }
}
