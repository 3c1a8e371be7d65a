//! Follows the committed log with a [`Reference`], for the models and for the invariant `state`.
//!
//! `state`: after a start, a snapshot or a change of the leader, and at the end of a run, a node's whole state equals that
//! of the reference. It is compared as soon as both are at the same entry.
//! Why it must hold: a replicated state depends only on the log before it.

use super::World;
use super::promises::LoggedChunks;
use crate::model::{Commit, RequestId};
use plait_base::{BootEpoch, Index, ProposalId, Room, Slot, Term};
use plait_consensus::Proposal;
use plait_replica::reference::{Observation, Reference};
use plait_replica::{Config, Ticket};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

pub(super) struct LogObserver {
    pub reference: Reference,
    /// The states whose comparison is due.
    due: BTreeSet<(Slot, Room)>,
    /// Each request of a model's client, with the number of its workload.
    pub requests: BTreeMap<Ticket, (usize, RequestId)>,
    proposals: BTreeMap<ProposalId, (usize, RequestId)>,
    /// The entries with the proposals of each process to each room, in order.
    entries: BTreeMap<(Slot, BootEpoch, Room), Vec<Index>>,
    pub logged_chunks: LoggedChunks,
}

impl LogObserver {
    pub fn new(config: &Config) -> LogObserver {
        LogObserver {
            reference: Reference::new(config),
            due: BTreeSet::new(),
            requests: BTreeMap::new(),
            proposals: BTreeMap::new(),
            entries: BTreeMap::new(),
            logged_chunks: LoggedChunks::default(),
        }
    }
}

impl World {
    /// Takes a node's observations. Call it before the outputs of the same step are executed.
    pub(super) fn observe(&mut self, slot: Slot) {
        let (Some(machine), Some(observer)) = (&mut self.hosts[slot.at()].machine, &mut self.observer) else {
            return;
        };

        let mut entries = Vec::new();
        for observation in machine.take_observations() {
            match observation {
                Observation::Proposed { id, ticket } => {
                    observer.proposals.extend(observer.requests.get(&ticket).map(|request| (id, *request)));
                }
                Observation::Committed { index, .. } if index <= observer.reference.index() => {}
                Observation::Committed { index, term, group } => entries.push((index, term, group)),
            }
        }

        for (index, term, group) in entries {
            self.check_commit(index, term, &group);
            self.follow(index, term, group);
        }
        self.follow_cache_journal(slot);
    }

    /// Passes the commands that a node has run to the cache's model, if there is one.
    fn follow_cache_journal(&mut self, slot: Slot) {
        let (Some(machine), Some(observer)) = (&mut self.hosts[slot.at()].machine, &self.observer) else {
            return;
        };
        let mut models = self.loads.iter_mut().filter_map(|load| load.model());
        let Some(model) = models.find(|model| model.needs_primary()) else { return };

        for (ticket, entry) in machine.take_cache_journal() {
            let id = ticket.and_then(|ticket| observer.requests.get(&ticket)).map(|(_, id)| *id);
            if let Err(why) = model.cache_ran(slot, id, entry) {
                let place = id.map_or(slot.to_string(), |id| id.to_string());
                return self.judge.broken("model", format!("cache-model, {place}: {why}"));
            }
        }
    }

    fn follow(&mut self, index: Index, term: Term, group: Vec<Proposal>) {
        let Some(observer) = self.observer.as_mut().filter(|it| index > it.reference.index()) else { return };
        let Ok(ops) = catch_unwind(AssertUnwindSafe(|| observer.reference.apply(index, term, group))) else {
            self.observer = None;
            return self
                .judge
                .broken("panic", format!("applying entry {index} panics: {}", crate::run::last_panic()));
        };

        for id in ops.iter().map(|op| op.id) {
            observer.entries.entry((id.slot, id.epoch, id.room)).or_default().push(index);
        }

        observer.logged_chunks.follow(index, &ops);
        if ops.iter().any(|op| op.id.room == Room::Files) {
            self.judge.kernels.follow(observer.reference.tree());
        }
        for (number, load) in self.loads.iter_mut().enumerate() {
            let Some(model) = load.model() else { continue };
            let request_of =
                |id| observer.proposals.get(id).filter(|(of, _)| *of == number).map(|(_, it)| *it);
            let commits: Vec<Commit> =
                ops.iter().map(|op| Commit { op, request: request_of(&op.id) }).collect();

            if let Err(why) = model.committed(term, &commits, &observer.reference) {
                self.judge.broken("model", format!("{}, entry {index}: {why}", self.plan.loads[number].kind));
            }
        }
    }

    /// Number of a node's proposals of SQL and of the files whose verdicts it knows. Its limit no longer counts them.
    pub(super) fn settled_proposals(&self, slot: Slot) -> u64 {
        let (Some(machine), Some(observer)) = (&self.hosts[slot.at()].machine, &self.observer) else {
            return 0;
        };

        let settled_in = |room: Room| {
            let entries = observer.entries.get(&(slot, machine.epoch(), room))?;
            Some(entries.partition_point(|index| *index <= machine.applied_in(room)) as u64)
        };
        [Room::Store, Room::Files].into_iter().filter_map(settled_in).sum()
    }

    /// Says why a model could not check the whole run, if that is so.
    pub(crate) fn doubt(&mut self) -> Option<&'static str> {
        self.loads.iter_mut().find_map(|load| load.model()?.doubt())
    }

    /// Has all states of this node compared at the next opportunity.
    pub(super) fn compare_soon(&mut self, slot: Slot) {
        if let Some(observer) = &mut self.observer {
            observer.due.extend([Room::Store, Room::Cache, Room::Files].map(|room| (slot, room)));
            observer.logged_chunks.checked[slot.at()] = None;
        }
    }

    pub(super) fn compare_states(&mut self) {
        let Some(LogObserver { reference, due, .. }) = &mut self.observer else { return };
        for (slot, room) in due.clone() {
            let machine = self.hosts[slot.at()].machine.as_mut().filter(|it| !it.is_sql_lent());
            let Some(found) = machine.and_then(|machine| reference.compare(machine, room)) else { continue };

            due.remove(&(slot, room));
            self.counts.states_compared += 1;
            if let Err(why) = found {
                let index = reference.index();
                self.judge.broken(
                    "state",
                    format!("{slot} ({room}) differs from the log up to entry {index}: {why}"),
                );
            }
        }
    }
}
