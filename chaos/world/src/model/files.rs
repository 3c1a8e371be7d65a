//! The workload `files-model`: arbitrary requests to the files, checked against a model that follows the log.
//!
//! Each verdict must be the model's. Reads must be linearizable: a query shows a state that is no older than any state
//! that was acknowledged or read before it arrived. No other workload of the run may change the files.
//! Left to the workload `files`: the kernel's caches of names and attributes, and the number of disks that have an acknowledged content.

mod answers;
mod call;
mod deadlocks;
mod generator;
mod history;
mod obligations;
mod oracle;
#[cfg(test)]
mod tests;

use super::silent::SilentNodes;
use super::{Causes, Commit, Model, RequestId};
use crate::plan::{LoadPlan, Plan};
use call::{Call, Logged};
use generator::{Generator, Operation};
use history::History;
use obligations::NodeSession;
use oracle::Done;
use plait_base::{BootEpoch, Budget, Draws, Index, ProposalId, Room, Slot, Term};
use plait_replica::reference::{Reference, RoomVerdict};
use plait_replica::tree::{Change, Ino, Op, Query, Request};
use plait_replica::{Refusal, Reply};
use std::collections::{BTreeMap, BTreeSet};

pub struct FilesModel {
    operations: Vec<Operation>,
    load: LoadPlan,
    has_few_proposals: bool,
    /// The bounds that a refused proposal may name. A forced refusal names 0.
    proposal_bounds: Vec<u64>,
    is_single: bool,
    /// The tree's share of a node's memory, and the last position at which it was almost used up.
    memory_bytes_max: u64,
    memory_full_at: Option<usize>,
    history: History,
    silent: SilentNodes,
    /// The newest position that each node has acknowledged or shown to a reader.
    shown: [usize; 3],
    /// The entry of the log that has made each position.
    entries: Vec<Index>,
    calls: BTreeMap<RequestId, Call>,
    /// The unanswered requests that may wait for a lock.
    waiting: BTreeSet<RequestId>,
    /// The share of the requests that end such a wait. Where it is low, a wait can outlast a fault.
    wait_end_per_mille: u64,
    /// The two requests that wait for each other, and the time for which they have done so without a fault.
    deadlock: Option<([RequestId; 2], u64)>,
    /// The tickets for which an `Interrupt` was sent.
    interrupted: BTreeSet<u64>,
    /// The open files, each with the request and the node's process that have opened it.
    open: BTreeMap<RequestId, (Ino, BootEpoch)>,
    /// The open files that another node has written, each with that position, until their kernel is told.
    stale: BTreeMap<RequestId, usize>,
    sessions: BTreeMap<Slot, NodeSession>,
    /// The processes that have ended.
    dead: BTreeSet<(Slot, BootEpoch)>,
    /// The size up to which a content travels in the log.
    logged_bytes_max: usize,
}

impl FilesModel {
    pub fn new(plan: &Plan, load: &LoadPlan) -> FilesModel {
        let budget = plan.limits.budget_bytes.map(|bytes| Budget::new(bytes, 0, Default::default));
        FilesModel {
            operations: generator::operations(plan.seed),
            load: load.clone(),
            has_few_proposals: !plan.limits.proposal_bounds().is_empty(),
            proposal_bounds: plan.limits.proposal_bounds(),
            is_single: plan.slots().len() == 1,
            memory_bytes_max: budget.unwrap_or_default().files_bytes_max(),
            memory_full_at: None,
            history: History::new(),
            silent: SilentNodes::new(&plan.limits),
            shown: [0; 3],
            entries: vec![Index::ZERO],
            calls: BTreeMap::new(),
            waiting: BTreeSet::new(),
            wait_end_per_mille: *Draws::new(plan.seed, "model.files.waits", 0).pick(&[100, 12]),
            deadlock: None,
            interrupted: BTreeSet::new(),
            open: BTreeMap::new(),
            stale: BTreeMap::new(),
            sessions: BTreeMap::new(),
            dead: BTreeSet::new(),
            logged_bytes_max: plan.limits.limits().files_logged_bytes,
        }
    }

    fn call(&mut self, id: RequestId) -> &mut Call {
        self.calls.get_mut(&id).expect("the model has drawn the request")
    }

    fn draw(&mut self, id: RequestId, draws: &mut Draws) -> Option<Request> {
        // A connection ends only when it has closed its files. They stay open long enough to be removed meanwhile.
        let opened = self.open.keys().find(|opened| opened.connection == id.connection).copied();
        let end_per_mille = if opened.is_some() { 50 } else { 300 };
        if id.number > 60 || (id.number > 1 && draws.chance(end_per_mille)) {
            return self.open.remove(&opened?).map(|(ino, _)| Request::Close { ino });
        }
        if draws.chance(self.wait_end_per_mille)
            && self.deadlock.is_none()
            && let Some(request) = self.waiting.iter().find_map(|waiter| self.end_wait(*waiter, id.slot))
        {
            return Some(request);
        }

        if let Some(request) = self.draw_deadlock(id.slot, draws) {
            return Some(request);
        }

        let mut generator = Generator {
            draws,
            history: &self.history,
            slot: id.slot,
            names_max: 2 * self.load.keys as usize,
            may_wait: self.waiting.len() < (self.load.clients as usize * 2 / 3),
        };
        match generator.request(&self.operations) {
            // The request reports its chunks as damaged, and a single node has no other copy.
            Request::Fetch { .. } if self.is_single => Some(Request::Fetch { chunks: Vec::new() }),
            // Any change of a file's locks wakes its waiters, and would hide a missing wake-up.
            Request::Lock { ino, .. } | Request::Unlock { ino, .. } if self.has_due_waiter(ino) => {
                Some(Request::Ask(Query::Locks { ino }))
            }
            request => Some(request),
        }
    }

    /// Returns a request to `slot` that releases a lock in a waiter's way, or that interrupts the waiter.
    fn end_wait(&self, waiter: RequestId, slot: Slot) -> Option<Request> {
        let call = &self.calls[&waiter];
        if let Some((_, ino, wanted)) = call.conflict()
            && let Ok(inode) = self.history.now.inode(ino)
            && let Some(lock) = inode.blocker(&wanted).filter(|lock| lock.slot == slot)
        {
            return Some(Request::Unlock { ino, lock });
        }

        // An interrupt would hide a missing wake-up.
        let is_due = self.must_wake(call) && !call.is_interrupted;
        (waiter.slot == slot && !is_due).then_some(Request::Interrupt { ticket: call.ticket()? })
    }

    fn follow(&mut self, commit: &Commit, verdict: &Done) -> Result<(), String> {
        let Ok((op, Some(terms))) = Op::decode_with_terms(&commit.op.op) else {
            return Err(format!("{} is not an operation with terms", commit.op.id));
        };

        if let Some(id) = commit.request {
            let position = self.history.states.len();
            let call = self.call(id);
            call.check_logged(id.slot, &op, terms).map_err(|why| format!("{id}: {why}"))?;
            call.logged = Some(Logged { position, change: op.change.clone(), verdict: verdict.clone() });
            call.overdue_ns = 0;
        } else if !self.may_propose(commit.op.id, &op.change) {
            return Err(format!("{} has no reason to propose {:?}", commit.op.id.slot, op.change));
        }

        if let (Change::Write { ino, data, .. }, Ok(_)) = (&op.change, verdict)
            && data.chunk.bytes > 0
        {
            let elsewhere =
                self.open.iter().filter(|(id, (open, _))| open == ino && id.slot != commit.op.id.slot);
            self.stale.extend(elsewhere.map(|(id, _)| (*id, self.history.states.len())));
        }
        if commit.request.is_none() {
            self.follow_session(commit.op.id, &op.change)?;
        }
        self.history.apply(&op, terms, verdict)
    }

    /// Checks that a node which has applied a write to an open file has told its kernel.
    fn check_pages(&mut self) -> Result<(), String> {
        // A removed file ends with its node's session, and a snapshot then has nothing to say of it.
        self.stale.retain(|id, _| {
            let Some((ino, epoch)) = self.open.get(id) else { return false };
            !self.dead.contains(&(id.slot, *epoch)) && self.history.now.inode(*ino).is_ok()
        });
        match self.stale.iter().find(|(id, position)| **position < self.shown[id.slot.at()]) {
            Some((id, _)) => Err(format!("the kernel keeps old pages of the file that {id} has opened")),
            None => Ok(()),
        }
    }

    /// Returns whether a node may propose this change without a request. It must not give up a file that it has open.
    fn may_propose(&self, proposal: ProposalId, change: &Change) -> bool {
        let state = &self.history.now;
        match change {
            Change::Closed { slot, life, files } => {
                let is_kept = |ino: Ino| state.inode(ino).is_ok_and(|inode| inode.kept_for.contains(slot));
                let mut open = self
                    .open
                    .iter()
                    .filter(|(id, (_, process))| id.slot == *slot && *process == proposal.epoch);
                let closes_open_file = open.any(|(_, (ino, _))| files.contains(ino) && is_kept(*ino));
                *slot == proposal.slot && !(closes_open_file && state.is_alive(*slot, *life))
            }
            &Change::ClosedAsOf { slot, life, ref files } => {
                self.may_propose(proposal, &Change::Closed { slot, life, files: state.unchanged(files) })
            }
            Change::Begin { slot } => *slot == proposal.slot,
            _ => matches!(change, Change::Ended { .. } | Change::Merge { .. } | Change::Hint(_)),
        }
    }
}

impl Model for FilesModel {
    fn request(&mut self, id: RequestId, draws: &mut Draws) -> Option<plait_replica::Request> {
        let request = self.draw(id, draws)?;
        match &request {
            Request::Write { name, bytes, .. } | Request::WriteAfter { name, bytes, .. } => {
                self.history.chunks.insert(*name, bytes.clone());
            }
            Request::Lock { ticket: Some(_), .. } => {
                self.waiting.insert(id);
            }
            Request::Interrupt { ticket } => {
                self.interrupted.insert(*ticket);
            }
            _ => {}
        }

        self.calls.insert(id, Call::new(request.clone()));
        Some(plait_replica::Request::Files(request))
    }

    fn may_wait(&self, id: RequestId) -> bool {
        let call = &self.calls[&id];
        match call.request {
            _ if call.logged.is_some() => self.waiting.contains(&id),
            // These need a session. Its beginning waits while other clients use up the node's proposals.
            Request::Open { .. }
            | Request::Lock { .. }
            | Request::Change { change: Change::CreateUnnamed { .. }, .. } => self.has_few_proposals,
            _ => false,
        }
    }

    fn arrived(&mut self, id: RequestId) {
        let shown = self.shown;
        let call = self.call(id);
        call.oldest = shown.into_iter().fold(0, usize::max);
        call.oldest_on_node = shown[id.slot.at()];

        if let Request::Interrupt { ticket } = call.request {
            for waiter in self.waiting.iter().filter(|it| it.slot == id.slot) {
                let call = self.calls.get_mut(waiter).expect("the model has drawn the request");
                call.is_interrupted |= call.ticket() == Some(ticket) && call.conflict().is_some();
            }
        }
    }

    fn needs_space(&self, id: RequestId) -> bool {
        match &self.calls[&id].request {
            Request::Change { change, .. } => answers::takes_space(change),
            request => matches!(request, Request::Write { .. } | Request::WriteAfter { .. }),
        }
    }

    fn needs_peers(&self, id: RequestId) -> bool {
        match &self.calls[&id].request {
            Request::Write { bytes, .. } | Request::WriteAfter { bytes, .. } => {
                bytes.len() > self.logged_bytes_max
            }
            Request::Fetch { chunks } => !chunks.is_empty(),
            _ => false,
        }
    }

    fn time_passed(&mut self, now_ns: u64, calm_ns: u64) -> Result<(), String> {
        self.check_pages()?;
        self.check_waiters(calm_ns)?;
        self.silent.check(now_ns, |slot| self.history.now.lives.contains_key(&slot))?;
        self.check_deadlocks(calm_ns)
    }

    fn fell_silent(&mut self, slot: Slot) {
        self.silent.fell_silent(slot);
        self.sessions.entry(slot).and_modify(|session| session.was_silent = true);
    }

    fn died(&mut self, slot: Slot, epoch: BootEpoch) {
        self.dead.insert((slot, epoch));
    }

    fn answered(&mut self, id: RequestId, reply: &Reply, causes: Causes) -> Result<(), String> {
        self.waiting.remove(&id);

        let call = &self.calls[&id];
        match reply {
            Reply::Refused(refusal) => self.check_refusal(call, refusal)?,
            Reply::Files(found) => {
                let position = self.check_answer(id.slot, call, found, causes)?;
                self.shown[id.slot.at()] = self.shown[id.slot.at()].max(position);
                if let (Request::Open { ino }, Ok(_)) = (&call.request, found) {
                    let session =
                        self.sessions.get(&id.slot).ok_or("a node without a session opens a file")?;
                    self.open.insert(id, (*ino, session.begun_by.epoch));
                }
            }
            other => return Err(format!("{other:?} is not an answer of the files")),
        }

        if !matches!(reply, Reply::Refused(Refusal::Unknown { .. })) {
            self.call(id).answered_at = Some(self.history.states.len());
        }
        Ok(())
    }

    fn invalidated(&mut self, slot: Slot, ino: Ino) {
        self.stale.retain(|id, _| id.slot != slot || self.open.get(id).is_some_and(|(open, _)| *open != ino));
    }

    fn closed(&mut self, connection: u64) {
        self.waiting.retain(|id| id.connection != connection);
        self.open.retain(|id, _| id.connection != connection);
    }

    fn committed(&mut self, term: Term, commits: &[Commit], reference: &Reference) -> Result<(), String> {
        self.silent.committed(term);
        let mut last_change = None;
        for commit in commits {
            if let RoomVerdict::Files(verdict) = &commit.op.verdict {
                self.follow(commit, verdict)?;
                last_change = Some(commit.op.seqno);
            }
        }
        let Some(seqno) = last_change else { return Ok(()) };

        // A node also measures in the middle of an entry.
        if reference.tree().memory_bytes() >= self.memory_bytes_max / 10 * 9 {
            self.memory_full_at = Some(self.history.states.len());
        }
        self.entries.push(reference.index());
        self.history.publish(reference.tree(), seqno)
    }

    fn shown(&self) -> Option<(Room, Index)> {
        Some((Room::Files, *self.entries.get(self.shown.into_iter().max()?)?))
    }
}
