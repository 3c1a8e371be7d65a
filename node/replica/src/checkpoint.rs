//! Checkpoints: the state at one position of the log, written to disk while apply continues.
//!
//! The store keeps old row versions until the checkpoint is written, so all rows in a checkpoint are from the
//! same position. Two checkpoints (*generations*) are kept, each in its own storage location (*place*). A new
//! checkpoint adds its changes to the older one, and is valid only after it was read back. The log is truncated below
//! the *older* checkpoint, so nothing is lost if the newer one is damaged.

mod growth;
mod run;

use crate::api::State;
use crate::event::Event;
use crate::lag::INTERVALS;
use crate::node::Replica;
use crate::rooms::{Mark, Pinned};
use growth::Growth;
use plait_base::{Bytes, Index, Now, Room, Seqno, kv};
use plait_consensus::zoo::{self, Bug};
use run::Run;

/// A valid checkpoint in one of the two storage locations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Generation {
    pub number: u64,
    pub index: Index,
    pub seqno: Seqno,
    /// The size of the rows that each [`kv::Part`] stores, with those that no longer count. `None` if nothing can be added.
    pub weights: [Option<u64>; 2],
}

#[derive(Default)]
pub(crate) struct Checkpoints {
    /// The valid checkpoint in each storage location. Even numbers use the first location, odd numbers the
    /// second.
    places: [Option<Generation>; 2],
    newest_number: u64,
    /// The checkpoint that is being written. Checkpoint numbers are never reused. After a failure, the storage
    /// location is rewritten from scratch.
    run: Option<Run>,
    pub wanted: bool,
    /// True if the last checkpoint could not be written.
    pub has_failed: bool,
    log_bytes_at_last: u64,
    /// Largest size of the cache since the last checkpoint. With its present size, FLUSHALL would start a
    /// checkpoint while the node is busy freeing the keys.
    plain_bytes_peak: u64,
    pub growth: Growth,
    /// Checkpoint number under which an incoming snapshot is being stored.
    pub receiving: Option<u64>,
    /// Position of the next checkpoint. Set until every room has applied the log up to that position.
    pub mark: Option<Mark>,
    /// The last entry of the log, and the number of ticks for which it has been the last.
    idle: (Index, u32),
    ticks: u32,
    /// True if the next checkpoint is to replace the older one, even if the newer one is at the same position.
    settling: bool,
    /// True from a start until the log is cut. A crash may have come between a checkpoint and its cut.
    owes_cut: bool,
}

impl Checkpoints {
    /// Records a readable checkpoint found at startup.
    pub fn found(&mut self, number: u64, index: Index, seqno: Seqno, weight: Option<u64>) {
        self.newest_number = self.newest_number.max(number);
        self.places[(number % 2) as usize] =
            Some(Generation { number, index, seqno, weights: [weight, None] });
        self.owes_cut = true;
    }

    /// Records an unreadable checkpoint found at startup, so that its number is not reused.
    pub fn spoilt(&mut self, number: u64) {
        self.newest_number = self.newest_number.max(number);
    }

    pub fn newest(&self) -> Option<Generation> {
        self.places.iter().flatten().copied().max_by_key(|g| g.number)
    }

    pub fn older(&self) -> Option<Generation> {
        match self.places {
            [Some(a), Some(b)] => Some(if a.number < b.number { a } else { b }),
            _ => None,
        }
    }

    /// True if this node can recover only from its newest checkpoint, because no older checkpoint is recent
    /// enough for the log, which begins at `first`. This happens after a snapshot has replaced the log, or if a
    /// checkpoint was lost.
    fn alone(&self, first: Index) -> bool {
        self.newest().is_some()
            && first > Index::ZERO.next()
            && self.older().is_none_or(|older| older.index.next() < first)
    }

    /// Sets the baseline for measuring log growth. Called when a snapshot has replaced the log.
    pub fn measure_from(&mut self, log_bytes: u64) {
        self.log_bytes_at_last = log_bytes;
    }

    /// Number of the next checkpoint. It is higher than all earlier numbers, and is chosen so that the newest
    /// valid checkpoint is not overwritten.
    pub fn next_number(&self) -> u64 {
        let next = self.newest_number + 1;
        match self.newest() {
            Some(newest) if newest.number % 2 == next % 2 => next + 1,
            _ => next,
        }
    }

    /// Begins to overwrite the storage location for checkpoint `number`. Returns the checkpoint that was stored
    /// there, which is now invalid.
    pub fn begin(&mut self, number: u64) -> Option<Generation> {
        self.newest_number = number;
        self.places[(number % 2) as usize].take()
    }

    pub fn done(&mut self, made: Generation) {
        self.places[(made.number % 2) as usize] = Some(made);
    }

    /// The position at which the export reads. Its row versions must be kept. `None` if no export is running.
    pub fn snapshot(&self) -> Option<Seqno> {
        let mark = self.mark.as_ref().map(|mark| mark.at.seqno);
        mark.or_else(|| self.run.as_ref().filter(|run| run.cursor.is_some()).map(|run| run.made.seqno))
    }

    pub fn has_work(&self) -> bool {
        self.run.as_ref().is_some_and(|run| !run.waiting && !run.finishing)
    }

    pub fn is_running(&self) -> bool {
        self.run.is_some()
    }

    /// True if the cache's writes are more than `slack_bytes` ahead of the running checkpoint.
    pub fn is_outpaced(&self, slack_bytes: u64) -> bool {
        self.run
            .as_ref()
            .is_some_and(|run| self.growth.cache_bytes.saturating_sub(slack_bytes) > run.allowed_bytes())
    }

    pub fn is_busy(&self) -> bool {
        self.run.is_some() || self.mark.is_some() || self.receiving.is_some()
    }
}

/// While recovery depends on a single checkpoint, the next checkpoint is due after 1/16 of the usual log
/// growth.
const ALONE_SOONER: u64 = 16;

/// A checkpoint is due when the log has grown by `STATES` times the size of the state, but at the latest
/// after [`LATER_MAX`] times [`Limits::checkpoint_log_bytes`](crate::Limits). A restart replays that part of
/// the log.
const STATES: u64 = 2;
pub(crate) const LATER_MAX: u64 = 8;

/// An idle node writes a checkpoint after this many ticks, and the second one after as many more. Then its log can be
/// cut, and the rooms can forget what was removed. It does so if the log has at least 1/`IDLE_SHARE` of the size of
/// the state, counted within the bounds of the usual interval.
const IDLE_TICKS: u32 = 100;
const IDLE_SHARE: u64 = 8;

/// Each place is written anew once in so many checkpoints, which bounds the number of its segments.
const WHOLE_EVERY: u64 = 512;

/// Returns the operation that stores one room's exported rows in the correct part of a checkpoint.
pub(crate) fn store_rows(
    generation: u64,
    rows: Vec<(Bytes, Option<Bytes>)>,
    plain: &mut kv::Plain,
) -> kv::Op {
    let room = rows.first().and_then(|(key, _)| Room::of_key(key));
    if !room.is_some_and(Room::is_sequential) {
        return kv::Op::Write { generation, rows };
    }
    append_rows(generation, &rows, plain)
}

/// Returns the operation that stores the rows of a full export in the plain file.
pub(crate) fn append_rows(generation: u64, rows: &[(Bytes, Option<Bytes>)], plain: &mut kv::Plain) -> kv::Op {
    const WHOLE: &str = "the rows of this room are always exported whole";
    let block = kv::block(rows.iter().map(|(key, value)| (&key[..], value.as_deref().expect(WHOLE))));
    plain.add(&block);
    kv::Op::Append { generation, block }
}

impl Replica {
    fn is_checkpoint_due(&mut self) -> bool {
        if (self.is_log_too_long() || self.is_disk_crowding())
            && !self.rooms.cache.state.is_inside_large_wave()
        {
            self.checkpoints.settling = true;
            return true;
        }
        let grown = self.consensus.log_appended_bytes().saturating_sub(self.checkpoints.log_bytes_at_last);
        let alone = self.checkpoints.alone(self.consensus.first_index());
        if self.checkpoints.wanted || !alone && grown < self.config.limits.checkpoint_log_bytes {
            return self.checkpoints.wanted;
        }
        let bytes_max = match self.config.limits.checkpoint_log_bytes {
            bytes if alone => bytes / ALONE_SOONER,
            bytes => (STATES * self.rooms.hash().bytes()).clamp(bytes, bytes.saturating_mul(LATER_MAX)),
        };
        // A checkpoint may have to rewrite the whole plain file, so wait until the log has grown by the size of that file.
        let peak = &mut self.checkpoints.plain_bytes_peak;
        *peak = self.rooms.plain_bytes().max(*peak);
        let whole = (*peak).min(self.config.limits.log_bytes_max / INTERVALS);
        let interval = bytes_max.max(whole).min(self.config.limits.log_bound() / INTERVALS);
        grown >= interval
            && (alone || self.checkpoints.growth.pays_for_checkpoint(interval))
            && !self.rooms.cache.state.is_inside_large_wave()
    }

    /// At a tick: asks for the checkpoints of an idle node, and for those that free the memory or the disk space of
    /// removed data.
    pub(crate) fn tick_checkpoints(&mut self) {
        // A node that serves has heard which entries the others still need.
        if self.state == State::Synced
            && std::mem::take(&mut self.checkpoints.owes_cut)
            && let Some(older) = self.checkpoints.older()
        {
            self.consensus.cut(older.index.next());
        }

        let (last, bytes) = (self.rooms.last.index, self.config.limits.checkpoint_log_bytes);
        self.checkpoints.ticks = (self.checkpoints.ticks + 1) % IDLE_TICKS;
        if self.checkpoints.ticks == 0
            && !self.checkpoints.is_busy()
            && (self.rooms.store.state.dropped_bytes() >= bytes
                || self.checkpoints.growth.has_shrunk(bytes)
                || self.should_retry_checkpoint())
        {
            (self.checkpoints.wanted, self.checkpoints.settling) = (true, true);
        }
        // Both requests could come during one long checkpoint, and would count as one.
        if self.checkpoints.run.is_some() {
            return;
        }
        let (index, ticks) = &mut self.checkpoints.idle;
        *ticks = if std::mem::replace(index, last) == last { ticks.saturating_add(1) } else { 0 };
        if ![IDLE_TICKS, 2 * IDLE_TICKS].contains(ticks)
            || self.checkpoints.older().is_some_and(|older| older.index == last)
        {
            return;
        }
        let state_bytes = self.rooms.hash().bytes() + self.rooms.plain_bytes();
        if self.consensus.log_bytes()
            >= state_bytes.clamp(bytes, bytes.saturating_mul(LATER_MAX)) / IDLE_SHARE
        {
            (self.checkpoints.wanted, self.checkpoints.settling) = (true, true);
        }
    }

    /// Begins a checkpoint if the log has grown enough, and continues the one that is being written.
    pub(crate) fn tend_checkpoint(&mut self) {
        if self.consensus.is_replaying() {
            return;
        }
        if self.checkpoints.run.is_none() {
            if self.checkpoints.mark.is_none() {
                let news = self.checkpoints.newest().is_none_or(|g| g.index < self.rooms.last.index);
                if !self.is_checkpoint_due() || self.checkpoints.is_busy() || self.consensus.is_changing() {
                    return;
                }
                let Some(members) = self.consensus.members() else { return };
                self.checkpoints.wanted = false;
                let settling = std::mem::take(&mut self.checkpoints.settling);
                if !(news || settling) || self.rooms.last.index == Index::ZERO {
                    return;
                }
                self.checkpoints.mark = Some(self.rooms.pin(members));
            }
            let Some(pinned) = self.checkpoints.mark.as_ref().and_then(|mark| self.rooms.pinned(mark)) else {
                return;
            };
            self.checkpoints.mark = None;
            self.begin_checkpoint(pinned);
        }
        let grown = self.consensus.log_appended_bytes().saturating_sub(self.checkpoints.log_bytes_at_last);
        // While writers wait, the log stands still, and the checkpoint must hurry most.
        let must_hurry =
            self.checkpoints.run.is_some() && (self.is_log_too_long() || self.is_disk_crowding());
        let grown = if must_hurry { u64::MAX } else { grown };
        let cache_bytes = self.checkpoints.growth.cache_bytes;
        if let Some(op) = self
            .checkpoints
            .run
            .as_mut()
            .and_then(|run| run.step(&mut self.rooms, &self.config.limits, grown, cache_bytes))
        {
            self.checkpoint(op);
        }
    }

    fn begin_checkpoint(&mut self, pinned: Pinned) {
        let seqno = pinned.head.seqno;
        let number = self.checkpoints.next_number();
        // A store that was loaded from a checkpoint does not know which rows were removed before that checkpoint. So
        // the older checkpoint cannot be updated incrementally, and is rewritten from scratch.
        let known_from = self.rooms.exports_since();
        // If a number was skipped after a failure, this storage location holds an even older checkpoint. That
        // checkpoint cannot be updated either, so it is rewritten from scratch.
        let over = self.checkpoints.begin(number);
        let over = over.filter(|g| g.seqno >= known_from && g.number + 2 == number);
        let over =
            over.filter(|g| g.seqno > Seqno::ZERO && g.weights[0].is_some() && number % WHOLE_EVERY > 1);
        self.checkpoints.log_bytes_at_last = self.consensus.log_appended_bytes();
        self.checkpoints.plain_bytes_peak = 0;
        self.checkpoints.growth.begin_interval();
        let waste_bytes = self.disk.waste_bytes(self.config.limits.checkpoint_log_bytes);
        self.checkpoints.run = Some(Run::new(number, pinned, over, waste_bytes));
        self.checkpoint(kv::Op::Begin { generation: number, over: over.map(|g| g.number) });
        self.event(Event::CheckpointBegun { generation: number, seqno });
    }

    pub(crate) fn checkpoint_answered(&mut self, now: Now, answer: kv::Answer) {
        let number = match &answer {
            kv::Answer::Written { generation }
            | kv::Answer::Done { generation }
            | kv::Answer::Failed { generation, .. } => *generation,
        };
        if self.checkpoints.receiving == Some(number) {
            return self.received_answered(now, answer);
        }
        let Some(run) = self.checkpoints.run.as_mut().filter(|run| run.made.number == number) else { return };
        match answer {
            kv::Answer::Written { .. } => run.waiting = false,
            kv::Answer::Failed { generation, why } => {
                (self.checkpoints.run, self.checkpoints.has_failed) = (None, true);
                self.event(Event::CheckpointFailed { generation, why });
                self.take_up_offer(now);
            }
            kv::Answer::Done { generation } => {
                let made = run.made;
                (self.checkpoints.run, self.checkpoints.has_failed) = (None, false);
                self.checkpoints.done(made);
                self.counters.checkpoints += 1;
                self.event(Event::CheckpointDone { generation, seqno: made.seqno });
                self.cut_log();
                self.take_up_offer(now);
            }
        }
    }

    pub(crate) fn cut_log(&mut self) {
        let cut_at =
            if zoo::on(Bug::CutAtNewest) { self.checkpoints.newest() } else { self.checkpoints.older() };
        if let Some(generation) = cut_at {
            self.consensus.cut(generation.index.next());
            self.rooms.list_mut().for_each(|queue| queue.state_mut().forget_removed(generation.seqno));
            self.checkpoints.log_bytes_at_last = self.consensus.log_appended_bytes();
        }
    }
}
