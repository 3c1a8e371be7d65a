//! Serves clients of the tally. An addition waits until it is applied. Every answer waits until its position
//! is stable.

use crate::api::{Refusal, Reply, Ticket};
use crate::apply_queue::Outcome;
use crate::event::Event;
use crate::node::Replica;
use crate::replies::Held;
use crate::tally::{self, Tally};
use crate::{Output, TallyRequest};
use plait_base::{Bytes, Index, Mono, Now, ProposalId, Room};
use plait_consensus::Reads;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// Clients whose additions are not applied yet.
pub(crate) type Adding = BTreeMap<ProposalId, Ticket>;

/// A read that first waits to get a read index, and then waits until the log is applied up to that index.
pub(crate) struct Reading {
    ticket: Ticket,
    name: Bytes,
    round: u64,
    index: Option<Index>,
    deadline: Mono,
}

impl Replica {
    pub(crate) fn start_tally(&mut self, now: Now, ticket: Ticket, request: TallyRequest) {
        if self.rooms.tally.is_none() {
            let why = "this node does not have the room tally".to_owned();
            return self.tell(ticket, Reply::Refused(Refusal::Misuse { why }));
        }
        match request {
            TallyRequest::Read { name } => {
                if self.config.reads() == Reads::Index
                    && let Some(round) = self.consensus.ask_read_index(Room::Tally)
                {
                    let deadline = now.mono + self.config.limits.lease_timeout;
                    return self.reading.push(Reading { ticket, name, round, index: None, deadline });
                }
                self.read_tally(now, ticket, &name);
            }
            TallyRequest::Add { name, n } => {
                match self.consensus.propose(now, Room::Tally, tally::add(&name, n)) {
                    Ok(id) => drop(self.adding.insert(id, ticket)),
                    Err(refusal) => self.tell(ticket, Reply::Refused(refusal.into())),
                }
            }
        }
    }

    /// Ends the additions under way after a snapshot. Their entries may lie before it, and would then never be applied here.
    pub(crate) fn reset_tally(&mut self) {
        for (id, ticket) in std::mem::take(&mut self.adding) {
            self.consensus.settle(id);
            self.tell(ticket, Reply::Refused(Refusal::Unknown { id }));
        }
    }

    fn read_tally(&mut self, now: Now, ticket: Ticket, name: &[u8]) {
        if let Err(why) = self.consensus.may_read(now, Room::Tally) {
            return self.tell(ticket, Reply::Refused(Refusal::NotPrimary { why: why.to_owned() }));
        }
        let tally = self.rooms.tally.as_ref().expect("the request was taken for it");
        let (value, depends_on) = tally.state.read(name);
        let held = Held { ticket, session: None, commit: None, reply: Reply::Tally(value), hangup: false };
        self.hold(now, Room::Tally, depends_on, held);
    }

    pub(crate) fn tally_index_known(&mut self, round: u64, index: Index) {
        for reading in self.reading.iter_mut().filter(|reading| reading.round <= round) {
            reading.index.get_or_insert(index);
        }
    }

    /// Serves the reads whose read index is applied.
    fn read_applied(&mut self, now: Now) {
        let applied = self.consensus.applied_in(Room::Tally);
        let ready = |reading: &mut Reading| {
            reading.index.is_some_and(|index| index <= applied) || reading.deadline <= now.mono
        };
        for Reading { ticket, name, index, .. } in self.reading.extract_if(.., ready).collect::<Vec<_>>() {
            match index.filter(|index| *index <= applied) {
                Some(_) => self.read_tally(now, ticket, &name),
                None => {
                    let why = "no leader said in time how far the log is applied".to_owned();
                    self.tell(ticket, Reply::Refused(Refusal::NotPrimary { why }));
                }
            }
        }
    }

    pub(crate) fn apply_tally(&mut self, now: Now) {
        let me = self.config.slot;
        let mut budget = self.config.limits.step_work_max;
        // Run pending background work first, so that a stream of new entries cannot starve it.
        self.rooms.queue(Room::Tally).work(&mut budget);
        while budget > 0
            && let Some(queue) = &mut self.rooms.tally
        {
            let out = &mut self.out;
            let mut newest = None;
            let each = |_: &Tally, outcome: Outcome<'_, i64>| {
                let Outcome { place, proposal, verdict, duplicate } = outcome;
                newest = Some(place.seqno);
                let (index, id) = (place.index, proposal.id);
                out.push(Output::Event(match duplicate {
                    true => Event::DuplicateAnswered { index, id },
                    false => {
                        let verdict = Cow::Owned(verdict.to_string());
                        Event::Ordered { index, seqno: place.seqno, id, verdict, summary: None }
                    }
                }));
            };
            let Some(own) = queue.advance(me, &mut budget, each) else { break };
            for (id, value) in own {
                if !self.consensus.settle(id) {
                    continue;
                }
                let Some(ticket) = self.adding.remove(&id) else { continue };
                let Some((value, seqno)) = value.zip(newest) else {
                    self.tell(ticket, Reply::Refused(Refusal::Unknown { id }));
                    continue;
                };
                let held = Held {
                    ticket,
                    session: None,
                    commit: Some(id),
                    reply: Reply::Tally(value),
                    hangup: false,
                };
                self.hold(now, Room::Tally, seqno, held);
            }
        }
        self.working = self.rooms.queue(Room::Tally).work(&mut budget);
        self.report(now, Room::Tally);
        self.read_applied(now);
    }
}
