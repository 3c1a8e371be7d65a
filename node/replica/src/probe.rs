//! A probe finds out whether this node would confirm a write now, and changes no state to do so.
//!
//! It is admitted as a new row would be. It then asks for a read index, which needs a leader with a majority, and waits
//! until an entry is stable that the log did not have yet. An idle leader appends an entry without operations for it.
//! Invariant: a confirmed probe names an entry that became stable after the probe had arrived.

use crate::api::{Reply, Ticket};
use crate::node::Replica;
use crate::replies::NO_LEADER;
use plait_base::{Index, Mono, Now, Room, Slot};
use plait_consensus::zoo::{self, Bug};
use plait_store::named::Lock;

/// Maximum number of probes that wait on one node.
const WAITING_MAX: usize = 256;
/// The memory that the store must have left: that of a short row.
const ROW_BYTES: u64 = 64;

/// The reason why a write would not be confirmed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProbeFailure {
    #[error("the memory of the SQL store is full (error 1114)")]
    MemoryFull,
    #[error("the disks of a majority are full")]
    DiskFull,
    #[error("connection {connection} holds FLUSH TABLES WITH READ LOCK")]
    ReadLocked { connection: i64 },
    #[error("{why}")]
    NotServing { why: String },
    #[error("no entry of the log became stable within {waited_ms} ms")]
    TimedOut { waited_ms: u64 },
}

pub(crate) struct Probe {
    ticket: Ticket,
    room: Room,
    round: u64,
    read_index: Index,
    /// The entry that must become stable. `None` until the read index has come.
    goal: Option<Index>,
    deadline: Mono,
}

impl Replica {
    pub(crate) fn start_probe(&mut self, now: Now, ticket: Ticket, room: Room) {
        match self.admit_probe(room) {
            Ok(round) => {
                let deadline = now.mono + self.config.limits.commit_timeout;
                self.probes.push(Probe { ticket, room, round, read_index: Index(0), goal: None, deadline });
            }
            Err(failure) => self.tell(ticket, Reply::Probe(Err(failure))),
        }
    }

    /// Returns the round of the read index for which the probe waits.
    fn admit_probe(&mut self, room: Room) -> Result<u64, ProbeFailure> {
        if self.disk.headroom.is_full() {
            return Err(ProbeFailure::DiskFull);
        }
        if room == Room::Store {
            self.admit_row()?;
        }
        if room == Room::Files && self.rooms.files.state.is_memory_full()
            || self.config.limits.budget.is_exhausted()
        {
            return Err(ProbeFailure::MemoryFull);
        }

        let refusal = |why: &str| ProbeFailure::NotServing { why: why.to_owned() };
        if !self.config.rooms().contains(&room) {
            return Err(refusal("it does not have this room"));
        }
        if self.probes.len() >= WAITING_MAX {
            return Err(refusal("too many probes wait"));
        }
        self.consensus.ask_read_index(room).ok_or_else(|| refusal("it has not joined the cluster"))
    }

    fn admit_row(&self) -> Result<(), ProbeFailure> {
        let store = &self.rooms.store.state;
        let usage = store.usage();
        if usage.bytes_max.is_some_and(|max| usage.bytes + ROW_BYTES > max) {
            return Err(ProbeFailure::MemoryFull);
        }

        match store.named_lock_row(plait_sql::READ_LOCK).and_then(Lock::read) {
            Some(lock) => Err(ProbeFailure::ReadLocked { connection: lock.connection }),
            None => Ok(()),
        }
    }

    pub(crate) fn probe_index_known(&mut self, room: Room, round: u64, index: Index) {
        // An entry that is under way may have waited for a slow disk for any time, so it says nothing about a new write.
        let newest = index.max(self.consensus.last_index());
        let mut has_new_goal = false;
        for probe in &mut self.probes {
            if probe.room == room && probe.round <= round && probe.goal.is_none() {
                (probe.read_index, probe.goal) = (index, Some(Index(newest.0 + 1)));
                has_new_goal = true;
            }
        }

        if has_new_goal {
            self.ask_for_probed_entry();
        }
    }

    /// Asks the leader for an entry if a probe lacks one. Each tick repeats this, because the request may be lost.
    pub(crate) fn ask_for_probed_entry(&mut self) {
        let last = self.consensus.last_index();
        for probe in &mut self.probes {
            // A new leader may have cut the end of the log off.
            probe.goal = probe.goal.min(Some(Index(last.max(probe.read_index).0 + 1)));
        }
        if self.probes.iter().any(|probe| probe.goal > Some(last)) {
            self.consensus.ask_for_entry();
        }
    }

    /// Answers the probes that have an outcome.
    pub(crate) fn end_probes(&mut self, now: Now) {
        for probe in std::mem::take(&mut self.probes) {
            if let Some(goal) = probe.goal.filter(|goal| *goal <= self.consensus.applied_in(probe.room)) {
                self.consensus.await_stable(probe.room, goal);
            }
            match self.outcome_of(now, &probe) {
                Some(outcome) => self.tell(probe.ticket, Reply::Probe(outcome)),
                None => self.probes.push(probe),
            }
        }
    }

    /// `None` while the probe must wait.
    fn outcome_of(&self, now: Now, probe: &Probe) -> Option<Result<Index, ProbeFailure>> {
        let refusal = |why: &str| Some(Err(ProbeFailure::NotServing { why: why.to_owned() }));
        let may_read = self.consensus.may_read(now, probe.room);
        let reached = self.consensus.stable(probe.room).min(self.consensus.applied_in(probe.room));
        let goal = if zoo::on(Bug::ProbeSkipsLog) { Some(reached) } else { probe.goal };

        if self.is_cut_off(now) {
            return refusal(NO_LEADER);
        }
        if probe.room.has_primary() && self.consensus.leader().is_some() && !self.consensus.leads() {
            return refusal("it is not the primary");
        }
        if let Some(goal) =
            goal.filter(|goal| *goal <= reached && may_read.is_ok() && !self.holds_writers(now, probe.room))
        {
            return Some(Ok(goal));
        }
        if now.mono < probe.deadline {
            return None;
        }

        let waited_ms = self.config.limits.commit_timeout.as_millis() as u64;
        may_read.map_or_else(refusal, |()| Some(Err(ProbeFailure::TimedOut { waited_ms })))
    }

    /// True if this node leads, and no write becomes stable without the node in `slot`, which may hold a lease.
    pub fn awaits(&self, now: Now, slot: Slot) -> bool {
        self.consensus.awaits(now.mono, Room::Store, slot)
    }
}
