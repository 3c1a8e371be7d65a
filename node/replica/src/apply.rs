//! Applies committed entries in each room, and hands the verdicts to the sessions that wait for them.

use crate::api::{Counters, Output, Refusal, Stop};
use crate::apply_queue::{Chains, Done, Outcome};
use crate::event::Event;
use crate::node::Replica;
use crate::sessions::Sessions;
use plait_base::rare::{self, Site};
use plait_base::{Index, Now, Room, Seqno, Slot};
use plait_store::{Store, Verdict};
use std::borrow::Cow;

impl Replica {
    /// Applies committed entries in all rooms. A room is one replicated state, such as the SQL store or the cache. Each
    /// room has its own budget in every call, so no room delays another.
    pub(crate) fn apply(&mut self, now: Now) {
        let me = self.config.slot;
        let mut budget = self.config.limits.step_work_max;
        while budget > 0 && !self.comes_to_refused_entry() && !self.awaits_memory() {
            if rare::forced(Site::ApplyAwaitsMemory) {
                break;
            }

            let (out, sessions, counters) = (&mut self.out, &self.sessions, &mut self.counters);
            let aborts = self.config.galera_compat && sessions.len() > 0;
            let mut applier_locks = Vec::new();
            let each = |store: &Store, outcome: Outcome<'_, Verdict>| {
                note(me, store, &outcome, sessions, counters, out);

                let is_new = !outcome.duplicate && matches!(outcome.verdict, Verdict::Done { .. });
                if aborts && is_new && outcome.proposal.id.slot != me {
                    applier_locks.extend(store.applier_locks(&outcome.proposal.op, outcome.place.seqno));
                }
            };
            let own = self.rooms.store.advance(me, &mut budget, each);
            self.abort_holders(&applier_locks);

            let Some(own) = own else { break };
            self.counters.entries_applied += 1;
            self.report(now, Room::Store);
            for (id, verdict) in own {
                if self.consensus.settle(id) {
                    self.resume(id, verdict.ok_or(Refusal::Unknown { id }));
                }
            }
        }
        if self.refused_entry.is_none() {
            self.apply_cache(now);
        }
        if self.refused_entry.is_none() {
            self.apply_files(now);
        }
        if self.refused_entry.is_none() && self.rooms.tally.is_some() {
            self.apply_tally(now);
        }
    }

    /// Reports to consensus which entries this room has applied.
    pub(crate) fn report(&mut self, now: Now, room: Room) {
        while let Some(Done { index, chain, concerned }) = self.rooms.queue(room).finished() {
            self.consensus.applied(now, room, index, chain, concerned);
        }
    }

    /// True if the next entry must not be applied again ([`Config::avoid`](crate::Config)). This node then stops
    /// taking part in the cluster, because it can never apply later entries. The other two nodes may be able to
    /// continue.
    fn comes_to_refused_entry(&mut self) -> bool {
        if self.refused_entry.is_none()
            && let Some(index) = self.config.avoid
            && self.rooms.list().any(|queue| queue.next() == Some(index))
        {
            self.refused_entry = Some(index);
            self.rooms.list_mut().for_each(|queue| queue.clear());
            self.event(Event::EntryRefused { index });
        }
        self.refused_entry.is_some()
    }

    pub(crate) fn stable_seqno(&mut self, room: Room) -> Seqno {
        let stable = self.consensus.stable(room);
        self.rooms.queue(room).history().stable_seqno(stable)
    }

    /// Compares another node's hash chain with this node's. If both peers agree with each other but differ from
    /// this node, the local state is wrong. This node then stops, and rejoins with no data.
    pub(crate) fn compare_chains(&mut self, slot: Slot, room: Room, index: Index, chain: u64) {
        let found = self.rooms.queue(room).history().compare(slot, index, chain);
        if found == Chains::Agree {
            return;
        }
        self.event(Event::ChainDiffers { slot, index });
        if let Chains::OddOneOut { mine } = found {
            self.event(Event::Diverged { index });
            self.stop(Stop::Reseed {
                why: format!(
                    "at {index} the other two nodes have the hash chain {chain:016x}, this one {mine:016x}"
                ),
            });
        }
    }
}

/// Counts an applied operation of the store, and reports it as an event.
fn note(
    me: Slot,
    store: &Store,
    outcome: &Outcome<'_, Verdict>,
    sessions: &Sessions,
    counters: &mut Counters,
    out: &mut Vec<Output>,
) {
    let Outcome { place, proposal, verdict, duplicate } = outcome;
    let (id, own) = (proposal.id, proposal.id.slot == me);
    if *duplicate {
        return out.push(Output::Event(Event::DuplicateAnswered { index: place.index, id }));
    }
    if own
        && let Some(asked_at) = sessions.proposed_at(id)
        && let Verdict::Done { first, last, .. } = verdict
    {
        if let Some(table) = plait_store::Op::reserves_ids(&proposal.op) {
            let (table, first, last) = (table.0, *first, *last);
            out.push(Output::Event(Event::IdsReserved { table, first, last }));
        }
        if let Some(over) = store.added_over().filter(|over| asked_at < *over) {
            out.push(Output::Event(Event::AddedOverNewer { seqno: place.seqno, over }));
        }
    }
    let retired = store.dropped_counters(place.seqno).filter(|counter| counter.next > 1);
    out.extend(retired.map(|counter| Output::Event(Event::IdsRetired(counter))));
    let done = matches!(verdict, Verdict::Done { .. });
    if plait_store::Op::is_purge(&proposal.op) {
        // The nodes purge by themselves, at any time. The counters describe the work of clients.
    } else if own {
        counters.local_commits += u64::from(done);
        counters.local_cert_failures += u64::from(!done);
    } else {
        counters.received += 1;
        counters.received_bytes += proposal.op.len() as u64;
    }
    let verdict = match verdict {
        Verdict::Done { .. } => Cow::Borrowed("done"),
        Verdict::Refused(error) => Cow::Owned(plait_store::names::dotted(error.to_string())),
    };
    let summary = plait_store::Op::summary(&proposal.op);
    out.push(Output::Event(Event::Ordered { index: place.index, seqno: place.seqno, id, verdict, summary }));
}
