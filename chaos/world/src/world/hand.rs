//! Lets a person drive the world: look inside it, and add requests, faults and mishaps of single frames while it runs.
//!
//! All invariants stay in force. Invariant: a method that takes `&self` does not change the run.

use super::net::{Frame, Rule};
use super::{Happening, MS, World};
use crate::invariant::{Judge, Violation};
use crate::plan::{Fault, FaultKind, Plan};
use plait_base::reach::{self, Reach, Way};
use plait_base::{Bytes, Digest, Outcome, Slot};
use plait_replica::{CacheMode, Config, Input, Output, Reads, Replica, Request, SessionId, SqlImage, Ticket};
use std::ops::Deref;
use std::sync::Arc;

/// The number of the client in a person's tickets. No workload has that many clients.
const PERSON: usize = 0xffe;
/// Number of operations that the checks of an endless run remember.
const REMEMBERED_MAX: usize = 10_000;

/// Something that has just happened.
pub enum Note {
    Sent(Frame),
    /// The frame with this number has reached its process.
    Arrived(u64),
    /// A reply, a hang-up, an event or a stop.
    Output(Slot, Box<Output>),
    Worked(Slot),
    Started(Slot),
    Ended(Slot),
}

/// Settings that a node takes at its next start. The default changes nothing.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    pub galera_compat: bool,
    pub reads: Option<Reads>,
    pub cache: Option<CacheMode>,
    pub cache_bytes_max: Option<u64>,
    pub row_queues: Option<bool>,
    pub snapshot_isolation: Option<bool>,
}

impl Settings {
    pub(super) fn change(&self, config: &mut Config) {
        config.galera_compat = self.galera_compat;
        config.snapshot_isolation = self.snapshot_isolation.unwrap_or(config.snapshot_isolation);
        config.reads = self.reads.unwrap_or(config.reads);
        config.cache = self.cache.unwrap_or(config.cache);
        config.limits.row_queues = self.row_queues.unwrap_or(config.limits.row_queues);
    }
}

#[derive(Default)]
pub struct Hand {
    /// The driver takes these out after each step.
    pub notes: Vec<Note>,
    pub settings: Settings,
    /// For each node, the SQL state with which the log begins. Empty for a cluster that begins without data.
    pub images: Arc<[SqlImage]>,
    /// How far each node's log reached when its process ended.
    pub(super) reaches: [Option<Reach>; 3],
}

impl World {
    /// From the first call on, the world takes notes.
    pub fn hand(&mut self) -> &mut Hand {
        self.hand.get_or_insert_default()
    }

    pub(super) fn note(&mut self, note: impl FnOnce() -> Note) {
        if let Some(hand) = &mut self.hand {
            hand.notes.push(note());
        }
    }

    pub(super) fn forget_old_entries(&mut self) {
        if self.plan.is_endless() {
            self.judge.acks.keep(REMEMBERED_MAX);
            self.judge.chains.keep(REMEMBERED_MAX);
        }
    }

    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    pub fn settings(&self) -> Settings {
        self.hand.as_ref().map(|hand| hand.settings).unwrap_or_default()
    }

    pub fn violations(&self) -> &[Violation] {
        &self.judge.violations
    }

    /// The hash of all that the nodes have put out so far, if the options ask for one.
    pub fn fingerprint(&self) -> Option<String> {
        self.trace.as_ref().map(|trace| trace.hash())
    }

    pub fn next_ns(&self) -> u64 {
        self.queue.next_ns().expect("a look is always queued")
    }

    /// Lets the time pass, at most until the next event.
    pub fn pass(&mut self, to_ns: u64) {
        self.now_ns = to_ns.min(self.next_ns()).max(self.now_ns);
        self.judge.now_ns = self.now_ns;
    }

    /// The node of a process that runs or is paused.
    pub fn node(&self, slot: Slot) -> Option<&Replica> {
        self.hosts[slot.at()].machine.as_deref().map(Deref::deref)
    }

    /// The number of the node's present process; `None` if it has none.
    pub fn life(&self, slot: Slot) -> Option<u32> {
        self.node(slot).map(|_| self.hosts[slot.at()].life)
    }

    pub fn is_paused(&self, slot: Slot) -> bool {
        self.hosts[slot.at()].still()
    }

    pub fn is_syncing(&self, slot: Slot) -> bool {
        self.hosts[slot.at()].disk.busy()
    }

    pub fn is_cut(&self, from: Slot, to: Slot) -> bool {
        self.net.is_cut(from, to)
    }

    pub fn rules(&self, from: Slot, to: Slot) -> impl Iterator<Item = Rule> {
        self.net.rules(from, to)
    }

    /// The index and the term of the entries on a node's disk, newest first.
    pub fn on_disk(&self, slot: Slot) -> impl Iterator<Item = (u64, u64)> {
        self.judge.acks.on_disk(slot).take_while(move |_| !self.hosts[slot.at()].destroyed)
    }

    /// The frames under way, each with the time of its arrival.
    pub fn under_way(&self) -> impl Iterator<Item = (u64, &Frame)> {
        self.queue.iter().filter_map(|(at_ns, happening)| match happening {
            Happening::Frame(frame) => Some((at_ns, &**frame)),
            _ => None,
        })
    }

    /// Gives a frame that is under way another time of arrival, or none.
    pub fn move_frame(&mut self, number: u64, due_ns: impl FnOnce(u64) -> Option<u64>) {
        let found = self.queue.remove(|it| matches!(it, Happening::Frame(frame) if frame.number == number));
        if let Some((at_ns, frame)) = found.and_then(|(at_ns, frame)| Some((due_ns(at_ns)?, frame))) {
            self.queue.push(at_ns, frame);
        }
    }

    /// Sends a copy of a frame.
    pub fn repeat_frame(&mut self, frame: &Frame, after_ns: u64) {
        self.counts.frames += 1;
        let copy = Frame { number: self.counts.frames, sent_ns: self.now_ns, drawn: None, ..frame.clone() };
        self.note(|| Note::Sent(copy.clone()));
        self.after(after_ns, Happening::Frame(Box::new(copy)));
    }

    /// Tells the checks that the cluster was not sound just now.
    pub fn disturb(&mut self) {
        let fault = self.begin_loss(&[], 0);
        self.end_fault(fault);
    }

    fn add_fault(&mut self, kind: FaultKind) -> usize {
        let id = self.plan.faults.last().map_or(0, |fault| fault.id.wrapping_add(1));
        self.plan.faults.push(Fault { id, at_ms: self.now_ns / MS, until_ms: u64::MAX / MS, kind });
        self.effect.push(false);
        self.active.push(false);
        self.judge.has_faults = true;
        self.calm.clear();
        self.plan.faults.len() - 1
    }

    /// Begins a fault now, and returns its position in the plan.
    pub fn begin_fault(&mut self, kind: FaultKind) -> usize {
        let fault = self.add_fault(kind);
        self.fault_on(fault);
        fault
    }

    /// Begins a loss of frames on these links only.
    pub fn begin_loss(&mut self, ways: &[(Slot, Slot)], per_mille: u64) -> usize {
        let kind = FaultKind::Loss { per_mille };
        self.judge.stalls.fault_on(&kind);
        let fault = self.add_fault(kind);
        self.active[fault] = true;
        for (from, to) in ways {
            self.net.add(*from, *to, (fault, self.plan.faults[fault].id), Rule::Loss { per_mille });
        }
        fault
    }

    pub fn end_fault(&mut self, fault: usize) {
        self.fault_off(fault);
    }

    /// The faults that stand, with their positions in the plan.
    pub fn standing(&self) -> impl DoubleEndedIterator<Item = (usize, &FaultKind)> {
        self.plan.faults.iter().map(|fault| &fault.kind).enumerate().filter(|(at, _)| self.active[*at])
    }

    pub fn open_session(&mut self) -> SessionId {
        self.new_session()
    }

    pub fn close_session(&mut self, slot: Slot, session: SessionId) {
        self.input(slot, Input::Closed { session });
    }

    /// Gives a node a request. A note brings the reply.
    pub fn submit(&mut self, slot: Slot, session: SessionId, request: Request) -> Ticket {
        let ticket = self.ticket(PERSON);
        self.input(slot, Input::Request { ticket, session, request });
        ticket
    }

    /// Counts the answer to a person's request for the report.
    pub fn count(&mut self, outcome: Outcome, has_written: bool) {
        *match outcome {
            Outcome::Yes if has_written => &mut self.counts.yes,
            Outcome::Yes => &mut self.counts.reads,
            Outcome::No => &mut self.counts.no,
            Outcome::Unknown => &mut self.counts.unknown,
        } += 1;
    }

    /// Adds a person's action to the story, if one is written.
    pub fn mention(&mut self, action: String) {
        self.tell("person", action, None);
    }

    /// Reads a chunk of a file from a node's disk.
    pub fn chunk(&self, slot: Slot, name: &Digest) -> Option<Bytes> {
        self.node(slot).and_then(|_| self.hosts[slot.at()].contents.reader().whole(name).ok())
    }

    /// Asks a node to hand the lead over, if it has it.
    pub fn resign(&mut self, slot: Slot, to: Option<Slot>, why: &'static str) {
        let now = self.node_now(slot);
        if let Some(machine) = &mut self.host(slot).machine {
            machine.resign_to(now, to, why);
            self.input(slot, Input::Tick);
            self.disturb();
        }
    }

    fn reach_of(&self, slot: Slot) -> Option<Reach> {
        self.node(slot).map_or_else(|| self.hand.as_ref()?.reaches[slot.at()].clone(), Replica::reach)
    }

    /// How the cluster could go on without the disks of these nodes.
    pub fn way_on(&self, lost: &[Slot]) -> Way {
        let copies = Slot::ALL.map(|slot| self.reach_of(slot).filter(|_| !lost.contains(&slot)));
        reach::way(&copies.each_ref().map(Option::as_ref))
    }

    /// Empties the disk of a node that has no process.
    pub fn wipe_disk(&mut self, slot: Slot) {
        self.empty(slot);
        self.host(slot).wiped = true;
        self.hand().reaches[slot.at()] = None;
    }

    pub fn is_bootstrapping(&self) -> bool {
        self.hosts.iter().any(|host| host.bootstraps_since.is_some())
    }

    /// Recovers by force from one copy, if that has data. Confirmed writes may be lost, so the checks of the log begin
    /// again.
    pub fn bootstrap(&mut self, source: Slot) -> bool {
        if self.reach_of(source).is_none() || self.is_bootstrapping() {
            return false;
        }
        let fault = self.begin_loss(&[], 0);
        self.go_on_alone(fault, source);
        let Judge { chains, leases, leaders, names, acks, .. } = &mut self.judge;
        (*chains, *leases, *leaders, *names) = Default::default();
        *acks = Default::default();
        acks.is_single = true;
        true
    }
}
