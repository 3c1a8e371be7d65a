//! The disk budget of a node. See `docs/decisions/0027-disk.md`.
//!
//! The host measures the node's share of its disk. Two checkpoints of the present data and the files' contents come first,
//! and the rest is the [`Headroom`]. What checkpoints could free is *reclaimable*: the log's closed segments, and the bytes
//! by which the stored checkpoints exceed the present data. As it fills the headroom, the node
//! 1. writes checkpoints without a pause,
//! 2. lets the writers of all nodes wait (`lag`),
//! 3. and takes no more entries from the others.
//!
//! Changes are admitted by the headroom that a majority of the nodes has. So one full disk does not stop the two others.
//! Invariant: a measurement only refuses or delays requests. It never decides a verdict.

use crate::node::Replica;
use plait_base::kv::Part;
use plait_base::{Headroom, Mono, Now, Slot};
use plait_consensus::zoo::{self, Bug};

/// The reserve has so many segments, and one such part of the data, so that much of it can be deleted at once.
const RESERVE_SEGMENTS: u64 = 6;
const RESERVE_DATA_PARTS: u64 = 4;
/// The log always takes so many segments: the open one, one for reuse, and the one that the host prepares.
const FIXED_SEGMENTS: u64 = 3;
/// A checkpoint may exceed its data by one such part (`checkpoint::run`).
pub(crate) const WASTE_PARTS: u64 = 8;
/// Below the limit, a checkpoint is not worth less than one such part of it.
const WORTH_PARTS: u64 = 16;
/// With a headroom of more than so many reserves, the other nodes need to hear of it only now and then.
const AMPLE_RESERVES: u64 = 8;

/// A measurement of the node's directory and its disk, in bytes.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// The size up to which the directory may grow.
    pub share: u64,
    /// True if a setting limits the share, and not the disk. It is only reported.
    pub is_capped: bool,
    /// The files of both checkpoints, by side and by [`Part`].
    pub checkpoints: [[u64; 2]; 2],
    /// The packs with the files' contents.
    pub contents: u64,
    /// Everything else but the log, such as events and files that were moved aside.
    pub other: u64,
}

/// What one node tells another about its disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpaceReport {
    /// The bytes that the replicated data and the log may take. Each node subtracts the data itself, so this seldom changes.
    pub capacity: u64,
    /// True if all writers must wait for the sender's checkpoints. The leader also says so for the third node.
    pub is_crowded: bool,
}

/// A node's share of its disk, and what takes it, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SpaceStatus {
    pub share: u64,
    pub is_capped: bool,
    /// What two checkpoints take for the rows and for the cache.
    pub rows: u64,
    pub cache: u64,
    pub files: u64,
    /// Contents that no file refers to. `is_freeing` is true while some of them wait for their removal.
    pub removed: u64,
    pub is_freeing: bool,
    pub other: u64,
    /// The log's closed segments.
    pub log: u64,
    pub reserve: u64,
    /// What the data may still take of this share.
    pub available: u64,
    /// True if no majority has space available, so that this node refuses growth.
    pub refuses: bool,
}

/// The state of the budget. Without a measurement, nothing is limited.
#[derive(Debug, Default)]
pub(crate) struct DiskBudget {
    measured: Option<Space>,
    /// The last report of each other node, and the time until which it counts.
    pub others: [Option<(SpaceReport, Mono)>; 3],
    /// This field and the following ones are computed by [`Replica::tend_space`].
    pub own: Option<SpaceReport>,
    own_headroom: Headroom,
    /// The headroom that a majority of the nodes has.
    pub headroom: Headroom,
    /// True if any node's writers must wait.
    pub is_crowded: bool,
    reclaimable_bytes: u64,
    /// Writers wait while more than this is reclaimable.
    limit_bytes: Option<u64>,
}

/// The second highest capacity among the nodes that report one; the only one, if there is no other.
fn majority_capacity(reports: [Option<SpaceReport>; 3]) -> u64 {
    let mut capacities = reports.map(|report| report.map(|it| it.capacity));
    capacities.sort_unstable();
    let [_, second, highest] = capacities;
    second.or(highest).unwrap_or(u64::MAX)
}

impl DiskBudget {
    /// The last report of another node, unless it is too old.
    pub fn report_of(&self, slot: Slot, now: Mono) -> Option<SpaceReport> {
        self.others[slot.at()].filter(|(_, until)| now < *until).map(|(report, _)| report)
    }

    /// Takes a measurement. `unwritten_bytes` are contents on their way to the disk.
    pub fn measure(&mut self, space: Space, unwritten_bytes: u64) {
        self.measured = Some(Space { contents: space.contents + unwritten_bytes, ..space });
    }

    /// Counts contents that the next measurement will find.
    pub fn add_contents(&mut self, bytes: u64) {
        if let Some(space) = &mut self.measured {
            space.contents += bytes;
        }
    }

    /// The bytes by which a small part of a checkpoint may exceed its data, if `usual_bytes` is too much for this disk.
    pub fn waste_bytes(&self, usual_bytes: u64) -> u64 {
        self.limit_bytes.map_or(usual_bytes, |limit| usual_bytes.min(limit / WORTH_PARTS))
    }

    pub fn is_ample(&self) -> bool {
        self.own_headroom.bytes / AMPLE_RESERVES > self.own_headroom.reserve_bytes
    }

    /// Returns whether more than so many halves of the limit are reclaimable.
    fn exceeds_halves(&self, halves: u64) -> bool {
        self.limit_bytes.is_some_and(|limit| self.reclaimable_bytes > limit / 2 * halves)
    }
}

impl Replica {
    /// The most that each [`Part`] of a checkpoint of the present data takes.
    fn checkpoint_bytes(&self) -> [u64; 2] {
        let mut parts = [0; 2];
        parts[Part::Sorted as usize] = self.rooms.hash().bytes();
        parts[Part::Plain as usize] = self.rooms.plain_bytes();
        parts.map(|bytes| bytes + bytes / WASTE_PARTS)
    }

    /// Brings the budget up to date with the data, the log and the reports of the other nodes.
    pub(crate) fn tend_space(&mut self, now: Now) {
        let Some(space) = self.disk.measured else { return };
        let parts = self.checkpoint_bytes();
        let (state_bytes, contents_bytes) = (parts[0] + parts[1], self.rooms.files.state.contents_bytes());
        let copies = if zoo::on(Bug::OneCheckpointCounted) { 1 } else { 2 };
        let reserve_bytes =
            RESERVE_SEGMENTS * self.config.limits.segment_bytes + state_bytes / RESERVE_DATA_PARTS;
        let headroom_at = |capacity: u64| Headroom {
            bytes: capacity.saturating_sub(copies * state_bytes + contents_bytes),
            reserve_bytes,
        };

        let unused_contents = space.contents.saturating_sub(contents_bytes);
        let capacity = space.share.saturating_sub(space.other + unused_contents);
        let excess = |side: &[u64; 2]| side[0].saturating_sub(parts[0]) + side[1].saturating_sub(parts[1]);
        self.limit_log(headroom_at(capacity), space.checkpoints.iter().map(excess).sum());

        // If checkpoints fail, each write takes space for good, so only removals are admitted.
        let is_beyond_limit = self.disk.exceeds_halves(2);
        let is_stuck = is_beyond_limit && (self.checkpoints.has_failed || self.does_disk_refuse_contents());
        let is_crowded = is_beyond_limit && self.can_reclaim();
        let own = SpaceReport { capacity: if is_stuck { 0 } else { capacity }, is_crowded };
        self.disk.own = Some(own);

        let mut reports = Slot::ALL.map(|slot| self.disk.report_of(slot, now.mono));
        reports[self.config.slot.at()] = Some(own);
        self.disk.headroom = headroom_at(majority_capacity(reports));
        self.disk.is_crowded = reports.iter().flatten().any(|report| report.is_crowded);
    }

    /// Gives half of this node's headroom to what is reclaimable. The other half takes the writes that are under way.
    fn limit_log(&mut self, headroom: Headroom, excess_bytes: u64) {
        self.disk.own_headroom = headroom;
        if zoo::on(Bug::LogIgnoresDisk) {
            return;
        }

        let limit = headroom.bytes.saturating_sub(FIXED_SEGMENTS * self.config.limits.segment_bytes) / 2;
        self.disk.limit_bytes = Some(limit);
        self.disk.reclaimable_bytes = self.consensus.log_closed_bytes() + excess_bytes;
        self.consensus.limit_log_on_disk(limit.saturating_sub(excess_bytes));
    }

    /// True if further checkpoints would let the log be cut further.
    fn can_reclaim(&self) -> bool {
        self.needed_log_bytes() > 0 && self.can_checkpoint()
    }

    /// True if the disk needs a checkpoint now.
    pub(crate) fn is_disk_crowding(&self) -> bool {
        let is_worth_it =
            |limit: u64| self.disk.exceeds_halves(2) || self.needed_log_bytes() > limit / WORTH_PARTS;
        self.disk.exceeds_halves(1) && self.disk.limit_bytes.is_some_and(is_worth_it) && self.can_reclaim()
    }

    /// True if a checkpoint has failed, the disk needs one, and the data would fit.
    pub(crate) fn should_retry_checkpoint(&self) -> bool {
        self.checkpoints.has_failed && self.disk.exceeds_halves(1) && self.disk.own_headroom.bytes > 0
    }

    /// True if this node drops further entries and proposals, as if they were lost. Their senders repeat them.
    ///
    /// A node that catches up gets entries that were committed long ago, so no wait of the writers protects it.
    pub(crate) fn is_disk_overrun(&self) -> bool {
        self.disk.exceeds_halves(3) && self.can_reclaim() && !self.rooms.cache.state.is_inside_large_wave()
    }

    /// `None` until the host has measured the disk.
    pub fn space_status(&self) -> Option<SpaceStatus> {
        let (space, own) = self.disk.measured.zip(self.disk.own)?;
        let (parts, files) = (self.checkpoint_bytes(), self.rooms.files.state.contents_bytes());
        Some(SpaceStatus {
            share: space.share,
            is_capped: space.is_capped,
            rows: 2 * parts[Part::Sorted as usize],
            cache: 2 * parts[Part::Plain as usize],
            files,
            removed: space.contents.saturating_sub(files),
            is_freeing: self.files.contents.has_expiring(),
            other: space.other,
            log: self.consensus.log_closed_bytes(),
            reserve: self.disk.own_headroom.reserve_bytes,
            available: if own.capacity == 0 { 0 } else { self.disk.own_headroom.available_bytes() },
            refuses: self.disk.headroom.is_full(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_small_disk_limits_the_others_only_if_they_need_it() {
        let capacity = |all: [Option<u64>; 3]| {
            majority_capacity(all.map(|it| it.map(|capacity| SpaceReport { capacity, is_crowded: false })))
        };
        assert_eq!(capacity([Some(1), Some(30), Some(20)]), 20);
        assert_eq!(capacity([Some(1), None, Some(20)]), 1);
        assert_eq!(capacity([None, Some(30), None]), 30);
    }
}
