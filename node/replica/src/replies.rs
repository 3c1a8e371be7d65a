//! Held replies: a node sends a reply only when everything that the reply depends on is stable.
//!
//! A success reply waits until its commit is stable. The reply to a read waits until the newest version in it
//! is stable. A definite refusal waits for the versions that caused it. Each room has its own positions, so a
//! slow room does not delay the replies of other rooms.
//! If a commit does not become stable in time, its outcome is reported as *unknown*, never as failed.

use crate::api::{Output, Refusal, Reply, SessionId, Ticket};
use crate::event::Event;
use crate::locks::{OWN_SESSION, OWN_TICKET};
use crate::node::Replica;
use plait_base::{Mono, Now, ProposalId, Room, Seqno};
use plait_consensus::zoo::{self, Bug};
use std::collections::BTreeMap;

/// A reply that waits for a log position to become stable.
pub(crate) struct Held {
    pub ticket: Ticket,
    /// The SQL session that made the request; `None` if the request was for another room.
    pub session: Option<SessionId>,
    /// The commit that a success reply would confirm.
    pub commit: Option<ProposalId>,
    pub reply: Reply,
    /// True if the session ends with this reply.
    pub hangup: bool,
}

struct Waiting {
    held: Held,
    /// Time at which the node checks whether the position can still become stable.
    deadline: Mono,
    /// Final deadline: the node stops waiting at this time, even if the position could still become stable.
    last: Mono,
}

#[derive(Default)]
pub(crate) struct Replies(BTreeMap<(Room, Seqno, Ticket), Waiting>);

impl Replies {
    pub fn take_all(&mut self) -> impl Iterator<Item = Held> + use<> {
        std::mem::take(&mut self.0).into_values().map(|waiting| waiting.held)
    }
}

pub(crate) const NO_LEADER: &str = "it is cut off from the majority: there is no leader";

impl Replica {
    /// Holds a reply until position `depends_on` is stable in `room`.
    pub(crate) fn hold(&mut self, now: Now, room: Room, depends_on: Seqno, held: Held) {
        if depends_on <= self.stable_seqno(room) {
            return self.reply(held);
        }
        self.out.push(Output::Event(Event::Held { seqno: depends_on }));
        let limits = &self.config.limits;
        let (deadline, last) = (now.mono + limits.stable_timeout, now.mono + limits.apply_timeout);
        self.replies.0.insert((room, depends_on, held.ticket), Waiting { held, deadline, last });
    }

    /// Sends a reply now, and ends its session if `hangup` is set.
    pub(crate) fn reply(&mut self, held: Held) {
        let Held { ticket, session, reply, hangup, .. } = held;
        if let Some(session) = session {
            self.sessions.answered(session);
        }
        self.tell(ticket, reply);
        if let Some(session) = session.filter(|_| hangup) {
            self.close_session(session);
            if session != OWN_SESSION {
                self.out.push(Output::Hangup { session });
            }
        }
    }

    /// Sends the replies whose position has become stable, and tells consensus what the others wait for.
    pub(crate) fn release(&mut self) {
        if self.replies.0.is_empty() {
            return;
        }
        for room in Room::ALL {
            let first = (room, Seqno::ZERO, Ticket(0));
            if self.replies.0.range(first..).next().is_none_or(|(key, _)| key.0 != room) {
                continue;
            }
            let stable = self.stable_seqno(room);
            while let Some((key, _)) = self.replies.0.range(first..=(room, stable, Ticket(u64::MAX))).next() {
                let key = *key;
                let waiting = self.replies.0.remove(&key).expect("it was found a moment ago");
                self.reply(waiting.held);
            }

            let last = (room, Seqno(u64::MAX), Ticket(u64::MAX));
            if let Some(((_, newest, _), _)) = self.replies.0.range(first..=last).next_back() {
                let index = self.rooms.queue(room).history().index_of(*newest);
                self.consensus.await_stable(room, index.unwrap_or(self.consensus.commit()));
            }
        }
    }

    /// At a tick: expires held replies whose position did not become stable in time. If the node is cut off, all
    /// held replies expire.
    pub(crate) fn expire_replies(&mut self, now: Now) {
        let cut_off = self.is_cut_off(now);
        let late = self.replies.0.iter().filter(|(_, waiting)| cut_off || waiting.deadline <= now.mono);
        for key in late.map(|(key, _)| *key).collect::<Vec<_>>() {
            let still_applied = !cut_off && self.is_ahead_of_leader(key.0, key.1);
            let waiting = self.replies.0.get_mut(&key).expect("it was found a moment ago");
            if still_applied && now.mono < waiting.last {
                waiting.deadline = now.mono + self.config.limits.stable_timeout;
                continue;
            }
            let Waiting { held, .. } = self.replies.0.remove(&key).expect("it was found a moment ago");
            self.event(Event::HoldExpired { seqno: key.1 });
            self.give_up(held, cut_off);
        }
    }

    /// True if this node has applied `seqno`, but the leader has not finished the entry that contains it. An entry
    /// that this node is still applying counts too: a slow statement may follow `seqno` in it.
    fn is_ahead_of_leader(&mut self, room: Room, seqno: Seqno) -> bool {
        let Some(applied) = self.consensus.leader_applied(room) else { return false };
        match self.rooms.queue(room).history().index_of(seqno) {
            Some(index) => applied < index,
            None => !zoo::on(Bug::UnfinishedEntryExpires),
        }
    }

    pub(crate) fn give_up(&mut self, mut held: Held, cut_off: bool) {
        if let Some(session) = held.session {
            self.sessions.drop_rest(session);
            // The statement has run, and may have changed or ended its transaction. The error would deny that.
            held.hangup |= !plait_store::zoo::on(plait_store::zoo::Bug::ExpiredStatementStays);
        }
        let refusal = if let Some(id) = held.commit {
            // The commit is applied here, but another node may still serve the older state. So the reply cannot report
            // success.
            self.counters.unknown += 1;
            held.hangup = true;
            Refusal::Unknown { id }
        } else if cut_off {
            Refusal::NotPrimary { why: NO_LEADER.to_owned() }
        } else {
            let waited_ms = self.config.limits.stable_timeout.as_millis() as u64;
            Refusal::TimedOut { what: "a stable position for what was read", waited_ms }
        };
        held.reply = Reply::Refused(refusal);
        self.reply(held);
    }

    /// Sends an answer, unless the node itself made the request.
    pub(crate) fn tell(&mut self, ticket: Ticket, reply: Reply) {
        if ticket != OWN_TICKET {
            self.out.push(Output::Reply { ticket, reply });
        }
    }
}
