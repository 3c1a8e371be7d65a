//! Refuses messages that a correct node would never send.
//!
//! raft-rs trusts its peers and panics on a message that contradicts its log. Such a message can come from a
//! bug in another build, from damage that a checksum missed, or from an attacker. So each message is checked
//! first.
//! Invariant: a refused message changes nothing. It counts as lost, which Raft tolerates anyway.
//! Left to others: which nodes may connect, and false messages that look like those of a correct node.

use super::Group;
use crate::message::Message;
use crate::proposals;
use plait_base::{Index, MemberId, Slot, Term};
use raft::StateRole;
use raft::eraftpb::{ConfChange, EntryType, Message as RaftMessage, MessageType, Snapshot};

/// How far a term or an index may be ahead of this node's own. At 1,000 entries per second, it takes 34 years
/// to get that far. Values further ahead are refused, because terms and indexes never decrease again.
pub(super) const AHEAD_MAX: u64 = 1 << 40;
/// Largest term or index that is accepted at all, so that adding to it cannot overflow.
const NUMBER_MAX: u64 = 1 << 62;
/// Maximum number of members in a snapshot: the current and the previous member of each of the three slots.
const MEMBERS_MAX: usize = 6;

type Verdict = Result<(), &'static str>;

fn unless(bad: bool, why: &'static str) -> Verdict {
    if bad { Err(why) } else { Ok(()) }
}

fn near(number: u64, here: u64, why: &'static str) -> Verdict {
    unless(number > here.saturating_add(AHEAD_MAX).min(NUMBER_MAX), why)
}

impl Group {
    /// Checks that a correct node in slot `from` could have sent this message.
    pub(super) fn admits(&self, from: Slot, message: &Message) -> Verdict {
        let (term, index) = match message {
            Message::Raft(message) => return self.admits_raft(from, message),
            Message::Forward(proposals) => {
                let foreign = proposals.iter().any(|proposal| proposal.id.slot != from);
                return unless(foreign, "it hands in another node's proposals");
            }
            Message::LeaseAsk { term, applied: index, .. }
            | Message::LeaseGrant { term, floor: index, .. } => (*term, *index),
            Message::Taken { term, .. } => (*term, Index::ZERO),
            Message::Applied { index, .. } | Message::Stable { index, .. } => (Term::ZERO, *index),
            _ => return Ok(()),
        };
        if let Message::LeaseAsk { room, .. }
        | Message::LeaseGrant { room, .. }
        | Message::Applied { room, .. }
        | Message::Stable { room, .. } = message
        {
            unless(self.rooms.iter().all(|state| state.room != *room), "this node does not have its room")?;
        }
        self.near_term(term.0)?;
        self.near_index(index.0)
    }

    fn near_term(&self, term: u64) -> Verdict {
        near(term, self.raw.raft.term, "its term is impossibly far ahead")
    }

    fn near_index(&self, index: u64) -> Verdict {
        near(index, self.raw.raft.raft_log.last_index(), "its index is impossibly far ahead")
    }

    fn admits_raft(&self, from: Slot, m: &RaftMessage) -> Verdict {
        use MessageType::*;
        let sender = MemberId::from_raft(m.from).is_some_and(|member| member.slot == from);
        // A read-index request may name a different sender, because a former leader forwards such requests.
        unless(!sender && m.get_msg_type() != MsgReadIndex, "it speaks for another node")?;
        for term in [m.term, m.log_term, m.commit_term] {
            self.near_term(term)?;
        }
        for index in [m.index, m.commit, m.reject_hint] {
            self.near_index(index)?;
        }
        // Every message has a term, except for read-index requests.
        unless((m.term == 0) != (m.get_msg_type() == MsgReadIndex), "its kind and its term do not fit")?;
        unless(m.request_snapshot != 0, "it asks for a snapshot, as no node does")?;
        let log = &self.raw.raft.raft_log;
        match m.get_msg_type() {
            MsgAppend => self.admits_append(m),
            MsgReadIndex => unless(m.entries.len() != 1, "it asks for a read index without a question"),
            MsgAppendResponse if self.raw.raft.state == StateRole::Leader && !m.reject => {
                let beyond = m.term == self.raw.raft.term && m.index > log.last_index();
                unless(beyond, "it has entries that its leader lacks")
            }
            MsgSnapshot => self.admits_snapshot(m.get_snapshot(), m.term),
            _ => Ok(()),
        }
    }

    fn admits_append(&self, m: &RaftMessage) -> Verdict {
        let log = &self.raw.raft.raft_log;
        let mut last = (m.log_term, m.index);
        for entry in &m.entries {
            unless(entry.index != last.1 + 1, "its entries do not follow one another")?;
            unless(
                entry.term < last.0 || entry.term > m.term,
                "its entries are not in the order of their terms",
            )?;
            last = (entry.term, entry.index);
            let whole = match entry.get_entry_type() {
                EntryType::EntryNormal => proposals::check(&entry.data).is_ok(),
                _ => is_change(&entry.data),
            };
            unless(!whole, "an entry cannot be read")?;
        }
        // Every leader has all committed entries, and terms never decrease along the log.
        let committed = log.committed;
        let committed_term = log.term(committed).unwrap_or(0);
        let contradicts = m.term >= self.raw.raft.term
            && (m.index == committed && m.log_term != committed_term
                || m.index > committed && m.log_term < committed_term);
        unless(contradicts, "it contradicts what is committed")
    }

    fn admits_snapshot(&self, snapshot: &Snapshot, term: u64) -> Verdict {
        let meta = snapshot.get_metadata();
        self.near_index(meta.index)?;
        unless(meta.term > term || meta.index == 0, "its snapshot is of no term")?;
        let log = &self.raw.raft.raft_log;
        let contradicts =
            meta.index == log.committed && log.term(meta.index).is_ok_and(|term| term != meta.term);
        unless(contradicts, "its snapshot contradicts what is committed")?;
        let (voters, learners) = (meta.get_conf_state().get_voters(), meta.get_conf_state().get_learners());
        let mut members: Vec<u64> = voters.iter().chain(learners).copied().collect();
        members.sort_unstable();
        let odd = members.windows(2).any(|two| two[0] == two[1])
            || members.iter().any(|id| MemberId::from_raft(*id).is_none())
            || members.len() > MEMBERS_MAX
            || voters.is_empty();
        unless(odd, "its snapshot is of no group")
    }
}

/// True if `data` encodes a membership change. An empty change is accepted too, because Raft uses it to
/// replace an invalid change.
fn is_change(data: &[u8]) -> bool {
    let mut change = ConfChange::default();
    protobuf::Message::merge_from_bytes(&mut change, data).is_ok()
}
