//! A reference for the simulator: replicated states that have only applied the log.
//!
//! They never restart, import, undo or collect garbage. A node that has done any of that must still have the same states
//! at the same position of the log. Hash chains can't show this, because an import takes its chain from the checkpoint.
//! Invariant: neither observing a node nor comparing it changes its outputs.

use crate::api::{Config, Ticket};
use crate::apply_queue::{ApplyQueue, Outcome, Queue};
use crate::node::{Replica, map_key};
use crate::rooms::{Importer, Rooms};
use plait_base::room::{Checkpointed, Replicated};
use plait_base::{Bytes, Digest, Index, Now, ProposalId, Room, Seqno, Slot, Term};
use plait_cache::Cache;
use plait_consensus::Proposal;
use plait_files::{Answer, Errno, Tree};
use plait_store::Store;
use std::collections::BTreeMap;

/// A step of a node that its outputs do not show.
#[derive(Debug)]
pub enum Observation {
    /// The node has proposed an operation of SQL or of the files for the request with this ticket.
    Proposed { id: ProposalId, ticket: Ticket },
    /// The node has learned that this entry is committed.
    Committed { index: Index, term: Term, group: Vec<Proposal> },
}

/// An operation that the reference has applied.
#[derive(Debug)]
pub struct AppliedOp {
    pub seqno: Seqno,
    pub id: ProposalId,
    pub op: Bytes,
    pub verdict: RoomVerdict,
}

#[derive(Debug)]
pub enum RoomVerdict {
    Store(plait_store::Verdict),
    Cache,
    Files(Result<Answer, Errno>),
}

/// The last log entry that the checkpoint with this head contains; `None` if the head is damaged.
pub fn checkpoint_index(head: &Bytes) -> Option<Index> {
    crate::head::Head::decode(head).ok().map(|head| head.index)
}

pub struct Reference {
    rooms: Rooms,
}

impl Replica {
    /// Returns the observations since the last call. A node makes none before the first call.
    pub fn take_observations(&mut self) -> Vec<Observation> {
        self.observations.replace(Vec::new()).unwrap_or_default()
    }

    pub(crate) fn observe(&mut self, observation: impl FnOnce() -> Observation) {
        if let Some(observations) = &mut self.observations {
            observations.push(observation());
        }
    }
}

impl Reference {
    /// The states of a new cluster whose nodes have this configuration.
    pub fn new(config: &Config) -> Reference {
        Reference { rooms: Importer::empty(config.limits.store.clone(), map_key(config), &config.rooms()) }
    }

    /// The index of the last applied entry.
    pub fn index(&self) -> Index {
        self.rooms.last.index
    }

    pub fn store(&self) -> &Store {
        &self.rooms.store.state
    }

    pub fn cache(&self) -> &Cache {
        self.rooms.cache.state.home.as_ref().expect("the keys are lent only within `apply`")
    }

    pub fn tree(&self) -> &Tree {
        &self.rooms.files.state
    }

    /// Applies the next entry. Returns each room's operations in their order, without duplicates.
    pub fn apply(&mut self, index: Index, term: Term, group: Vec<Proposal>) -> Vec<AppliedOp> {
        let rooms = &mut self.rooms;
        rooms.push(index, term, group);

        let mut applied = apply_all(&mut rooms.store, RoomVerdict::Store);
        applied.extend(apply_all(&mut rooms.cache, |()| RoomVerdict::Cache));
        applied.extend(apply_all(&mut rooms.files, RoomVerdict::Files));
        rooms.files.state.take_news();

        let mut keys = rooms.cache.state.lend();
        keys.obey(u32::MAX);
        keys.cache.take_news();
        rooms.cache.state.take_back(keys);
        applied
    }

    /// Compares the whole state of one of a node's rooms. The error describes the first difference.
    /// Returns `None` if that room is at another position, or has changes that are not committed.
    pub fn compare(&mut self, node: &mut Replica, room: Room) -> Option<Result<(), String>> {
        let at = self.rooms.last;
        if node.rooms.last != at || node.refused_entry.is_some() {
            return None;
        }
        let queue = node.rooms.queue(room);
        if queue.has_work() || queue.state().chain() != self.rooms.queue(room).state().chain() {
            return None;
        }

        match room {
            Room::Store => {
                let rows = compare_rows(&mut node.rooms.store, &mut self.rooms.store, at.seqno);
                Some(rows.and_then(|()| node.rooms.store.state.check_derived(self.store())))
            }
            Room::Files => Some(compare_rows(&mut node.rooms.files, &mut self.rooms.files, at.seqno)),
            Room::Cache => {
                let state = &node.rooms.cache.state;
                let cache = state.home.as_ref().filter(|it| it.is_settled() && !state.has_orders(true))?;
                Some(compare_caches(cache, self.cache()))
            }
            Room::Tally => None,
        }
    }
}

impl Replica {
    /// Number of all proposals that this process has made, with those that no client has asked for.
    pub fn proposed(&self) -> u64 {
        self.consensus.proposed()
    }

    /// The last entry that a room has applied.
    pub fn applied_in(&self, room: Room) -> Index {
        self.consensus.applied_in(room)
    }

    /// The last entry that the files have applied, and the last one whose contents they no longer need from the log.
    pub fn contents_positions(&self) -> (Index, Index) {
        let applied = self.consensus.applied_in(Room::Files);
        let needed = self.rooms.files.state.needs_log_from();
        (applied, needed.map_or(applied, |needed| applied.min(Index(needed.0 - 1))))
    }

    /// Returns whether a file of this node has the chunk.
    pub fn uses_chunk(&self, name: &Digest) -> bool {
        self.rooms.files.state.chunk(name).is_some()
    }

    /// The last entry that a read under this node's lease would see now; `None` if it may serve no such read.
    pub fn readable_index(&self, now: Now, room: Room) -> Option<Index> {
        let has_lease = self.refused_entry.is_none() && self.consensus.may_read(now, room).is_ok();
        has_lease.then(|| self.consensus.applied_in(room))
    }
}

fn apply_all<S: Replicated>(
    queue: &mut ApplyQueue<S>,
    wrap: fn(S::Verdict) -> RoomVerdict,
) -> Vec<AppliedOp> {
    let mut applied = Vec::new();
    let mut keep = |_: &S, outcome: Outcome<'_, S::Verdict>| {
        if !outcome.duplicate {
            let Proposal { id, op } = outcome.proposal.clone();
            applied.push(AppliedOp {
                seqno: outcome.place.seqno,
                id,
                op,
                verdict: wrap(outcome.verdict.clone()),
            });
        }
    };

    while queue.has_work() {
        queue.advance(Slot::ALL[0], &mut { u32::MAX }, &mut keep);
    }
    applied
}

fn export_all(state: &mut dyn Checkpointed, at: Seqno) -> BTreeMap<Bytes, Option<Bytes>> {
    let mut rows = BTreeMap::new();
    let mut next = Some(Vec::new());
    while let Some(cursor) = next {
        let chunk = state.export(at, Seqno::ZERO, &cursor, usize::MAX, &mut { u32::MAX });
        rows.extend(chunk.rows);
        next = chunk.next;
    }
    rows
}

fn compare_rows<S: Replicated>(
    node: &mut ApplyQueue<S>,
    reference: &mut ApplyQueue<S>,
    at: Seqno,
) -> Result<(), String> {
    if node.verdicts != reference.verdicts {
        return Err("the duplicate tables differ".to_owned());
    }

    let found = export_all(&mut node.state, at);
    let expected = export_all(&mut reference.state, at);
    if let Some(key) = found.keys().chain(expected.keys()).find(|key| found.get(*key) != expected.get(*key)) {
        return Err(format!("the row {key:?} is {:?} and {:?}", found.get(key), expected.get(key)));
    }
    compare_heads(&node.state, &reference.state)
}

fn compare_caches(node: &Cache, reference: &Cache) -> Result<(), String> {
    match node.keyspace().difference(reference.keyspace()) {
        Some(difference) => Err(difference),
        None => compare_heads(node, reference),
    }
}

fn compare_heads(node: &dyn Checkpointed, reference: &dyn Checkpointed) -> Result<(), String> {
    if node.head() != reference.head() {
        return Err(format!("the headers are {:x} and {:x}", node.head(), reference.head()));
    }
    Ok(())
}
