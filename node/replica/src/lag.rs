//! The bound of the log: while the checkpoints of any node lag, writers of the cache and of the files wait.
//!
//! A node can cut its log only below its older checkpoint. If more than the bound is above that, the node writes
//! checkpoints without a pause, and tells the others. The leader passes that on, because the followers may not reach each
//! other. Readers and SQL go on. The same messages carry each node's report on its disk (`space`), for which SQL waits too.
//! Long before that, a node lags for a moment whenever the cache's writes outpace its running checkpoint. Each exported batch
//! ends that wait, so the writers are slowed to the checkpoint's pace, and seldom reach the bound.
//! Invariant: writers wait only while a checkpoint or an export is under way that will end their wait.

use crate::api::{Limits, Output};
use crate::checkpoint::LATER_MAX;
use crate::event::Event;
use crate::mail::Frame;
use crate::node::Replica;
use crate::space::SpaceReport;
use plait_base::budget::Pressure;
use plait_base::{Index, Lane, Mono, Now, Room, Slot};
use plait_consensus::zoo::{self, Bug};

/// The first protocol in which nodes tell each other of their lag.
const LAG_PROTOCOL: u16 = 9;
/// A node repeats its word at each tick. Without that, the others forget it after so many ticks.
const FORGOTTEN_TICKS: u32 = 40;
/// While its disk has ample space, a node reports on it once in so many ticks.
const REPORT_TICKS: u32 = 16;
/// The log may have one such part of the cluster's lowest budget, because each entry takes some memory.
const LOG_PARTS: u64 = 6;
/// The bound leaves room for so many intervals between checkpoints.
pub(crate) const INTERVALS: u64 = 4;
/// The cache's writes may be ahead of a checkpoint by one such part of the bound.
const SLACK_PARTS: u64 = 8;

#[derive(Debug, Default)]
pub(crate) struct Lag {
    is_own: bool,
    /// True if the writers wait for the end of a checkpoint, and not only for its next batch.
    is_lasting: bool,
    /// For each other node: until when it counts as lagging.
    others: [Mono; 3],
    /// For each other node: whether it was last told to hold the writers of the cache and the files, and all writers.
    told: [(bool, bool); 3],
    ticks: u32,
}

impl Limits {
    /// The size of the log above the older checkpoint at which writers wait, in bytes. A large cache raises it.
    pub fn log_bound(&self) -> u64 {
        let intervals = self.checkpoint_log_bytes.saturating_mul(INTERVALS * LATER_MAX);
        self.log_bytes_max.max(intervals).min(self.budget.part(LOG_PARTS))
    }
}

impl Replica {
    /// Size of the committed entries after `index`.
    pub(crate) fn committed_bytes_after(&self, index: Index) -> u64 {
        let uncommitted = self.consensus.log_bytes_after(self.rooms.last.index);
        self.consensus.log_bytes_after(index).saturating_sub(uncommitted)
    }

    /// Size of the entries that this node needs if it has to start from its older checkpoint.
    pub(crate) fn needed_log_bytes(&self) -> u64 {
        self.committed_bytes_after(self.checkpoints.older().map_or(Index::ZERO, |older| older.index))
    }

    /// True if the log has passed its bound, and checkpoints can mend that.
    pub(crate) fn is_log_too_long(&self) -> bool {
        self.needed_log_bytes() > self.config.limits.log_bound().max(self.checkpoints.growth.log_bound())
            && self.can_checkpoint()
    }

    /// True if nothing lasting keeps this node from writing a checkpoint.
    pub(crate) fn can_checkpoint(&self) -> bool {
        !self.consensus.is_replaying()
            && !self.checkpoints.has_failed
            && self.checkpoints.receiving.is_none()
            && self.refused_entry.is_none()
            && !self.does_disk_refuse_contents()
    }

    /// Notes whether this node lags. The others hear of a change at once, and with `repeats` of a lag that lasts.
    pub(crate) fn tend_lag(&mut self, now: Now, repeats: bool) {
        self.checkpoints.growth.note_size(self.rooms.cache.state.summary.stored_bytes());
        self.tend_space(now);

        // An export keeps a copy of each key that changes meanwhile.
        let is_short = self.oldest_export().is_some() && self.config.limits.budget.pressure() > Pressure::Low;
        let is_lasting =
            is_short || self.is_log_too_long() || self.disk.own.is_some_and(|own| own.is_crowded);
        if is_lasting && !self.lag.is_lasting {
            self.event(Event::CheckpointLags { log_bytes: self.needed_log_bytes() });
        }
        let lags = is_lasting || self.checkpoints.is_outpaced(self.config.limits.log_bound() / SLACK_PARTS);
        self.lag.is_lasting = is_lasting;
        self.lag.is_own = lags;

        if self.versions().protocol >= LAG_PROTOCOL && !zoo::on(Bug::LagNotTold) {
            self.tell_lag(now, repeats);
        }
    }

    fn tell_lag(&mut self, now: Now, repeats: bool) {
        self.lag.ticks = (self.lag.ticks + u32::from(repeats)) % REPORT_TICKS;
        let is_report_due = self.lag.ticks == 1 || !self.disk.is_ample();
        let relays = self.consensus.leads() && !zoo::on(Bug::LagNotRelayed);

        for to in self.config.peers() {
            let third_lags = to.others().any(|other| now.mono < self.lag.others[other.at()]);
            let must_hold = self.lag.is_own || relays && third_lags;

            let mut thirds = to.others().filter_map(|other| self.disk.report_of(other, now.mono));
            let is_third_crowded = relays && thirds.any(|third| third.is_crowded);
            let own = self.disk.own.filter(|_| !zoo::on(Bug::SpaceNotTold));
            let report = own.map(|own| SpaceReport { is_crowded: own.is_crowded || is_third_crowded, ..own });

            let word = (must_hold, report.is_some_and(|report| report.is_crowded));
            let is_repeated = repeats && (must_hold || is_report_due && report.is_some());
            if word != self.lag.told[to.at()] || is_repeated {
                self.lag.told[to.at()] = word;
                let bytes = self.encode(&Frame::Lag(must_hold, report));
                self.out.push(Output::Send { to, lane: Lane::Fast, bytes });
            }
        }
    }

    pub(crate) fn lag_received(&mut self, now: Now, from: Slot, lags: bool, report: Option<SpaceReport>) {
        let until = now.mono + self.config.limits.tick * FORGOTTEN_TICKS;
        self.lag.others[from.at()] = if lags { until } else { now.mono };
        if plait_store::zoo::on(plait_store::zoo::Bug::SmallDiskRemembered)
            && self
                .disk
                .report_of(from, now.mono)
                .zip(report)
                .is_some_and(|(old, new)| old.capacity < new.capacity / 2)
        {
            return;
        }
        self.disk.others[from.at()] = report.map(|report| (report, until));
    }

    /// True if the writers of this room must wait. A node that is cut off refuses them instead.
    pub(crate) fn holds_writers(&self, now: Now, room: Room) -> bool {
        let lags = self.lag.is_own || self.lag.others.iter().any(|until| now.mono < *until);
        let must_wait = self.disk.is_crowded || lags && matches!(room, Room::Cache | Room::Files);
        must_wait && !self.is_cut_off(now)
    }
}
