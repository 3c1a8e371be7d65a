//! Quiet commits: a message of Raft that nobody waits for travels with a later one, or is not sent.
//!
//! In a room with a primary, clients get their answers from the leader. So followers can learn of a commit
//! from the next append. This saves two messages and their replies per entry. The leader still announces the
//! commit at the next tick, and before it gives a follower a lease or a read index.
//!
//! The third node, whose disk no commit waits for (`fast_quorum`), does not need these entries at once either. Its
//! appends stay in the outbox until the next tick, or until any other message goes to that node. Entries of the other
//! rooms wait too, except the first one after each tick, and leave with the announcement of their commit.
//! A follower sends no frame that would only repeat its last acknowledgement.
//! These rules only delay or drop messages, as a network may, so they affect only performance.

use super::{Member, fast_quorum};
use crate::message::{Message, Sign};
use plait_base::{Lane, Slot};
use raft::eraftpb::Entry;
use std::ops::Range;

/// Maximum number and size of the appends that wait to be sent to the third node.
const WAITING_MAX: usize = 64;
const WAITING_BYTES_MAX: usize = 64 << 10;

#[derive(Debug, Default)]
pub(super) struct Quiet {
    /// Index range of the newest entries that may be committed without notifying the followers.
    entries: Range<u64>,
    /// The commit index at the last announcement.
    announced: u64,
    /// True if the appends that wait for the third node must be sent now.
    is_due: bool,
    /// Index of the first entry after the last tick.
    first_since_tick: u64,
    /// Follower: the term and the index of its last acknowledgement since the last tick.
    acked: Option<(u64, u64)>,
}

impl Quiet {
    /// Records a new entry that needs no commit announcement, because it affects only rooms with a primary.
    pub fn add(&mut self, index: u64) {
        let start = if self.entries.end == index { self.entries.start } else { index };
        self.entries = start..index + 1;
    }
}

impl Member {
    /// Makes Raft skip the commit announcement if no uncommitted entry needs an announcement.
    pub(super) fn choose_quiet(&mut self) {
        let (log, entries) = (&self.group.raw.raft.raft_log, &self.group.quiet.entries);
        let is_quiet = entries.contains(&(log.committed + 1)) && entries.contains(&log.last_index());
        self.group.raw.skip_bcast_commit(is_quiet);
    }

    /// Leader: returns the follower whose messages can stay in the outbox. No commit needs that follower, and the
    /// messages only append entries that it does not need yet.
    pub(super) fn waiting_appends(&mut self) -> Option<Slot> {
        let is_due = std::mem::take(&mut self.group.quiet.is_due);
        let third = self.config.slot.others().find(|slot| !self.group.fast_quorum.needs(*slot))?;
        let appends = self.outbox.get(&(third, Lane::Bulk))?;
        let quiet = &self.group.quiet.entries;
        let first_since_tick = self.group.quiet.first_since_tick;
        let can_wait = |message: &Message| {
            let Message::Raft(append) = message else { return false };
            let Some((first, last)) = append.entries.first().zip(append.entries.last()) else { return false };
            let is_quiet = quiet.contains(&append.commit) && quiet.contains(&last.index);
            let is_busy = first.index > first_since_tick;
            fast_quorum::may_defer(append) && (is_quiet || is_busy)
        };
        let waits = !is_due
            && !self.outbox.contains_key(&(third, Lane::Fast))
            && appends.len() < WAITING_MAX
            && appends.iter().all(can_wait)
            && appends.iter().filter_map(Message::entry_bytes).sum::<usize>() < WAITING_BYTES_MAX;
        waits.then_some(third)
    }

    /// Follower: drops a frame that would only repeat an acknowledgement. Raft answers each commit announcement
    /// with one. If the original was lost, a repetition after the next tick gets through.
    pub(super) fn drop_repeated_acks(&mut self) {
        let Some(to) = self.leader().map(|leader| (leader, Lane::Fast)) else { return };
        let Some(messages) = self.outbox.get(&to) else { return };
        let ack = |message: &Message| match message {
            Message::Raft(ack) if message.sign() == Sign::AppendAck => Some((ack.term, ack.index)),
            _ => None,
        };

        let acked = &mut self.group.quiet.acked;
        if acked.is_some() && messages.iter().all(|message| ack(message) == *acked) {
            self.outbox.remove(&to);
        } else {
            *acked = messages.iter().rev().find_map(ack).or(*acked);
        }
    }

    /// At a tick: sends everything that has waited. If the chosen follower has fallen silent, the entries that are not
    /// committed need the third node's disk, so they must not wait for its tick as well.
    pub(super) fn tick_quiet(&mut self) {
        let commit = self.commit().0;
        let quiet = &mut self.group.quiet;
        let is_needed = |entry: &Entry| entry.index > commit && !quiet.entries.contains(&entry.index);
        for message in self.outbox.values_mut().flatten() {
            if let Message::Raft(append) = message
                && fast_quorum::may_defer(append)
                && append.entries.iter().any(is_needed)
            {
                fast_quorum::forbid_deferral(append);
            }
        }

        quiet.first_since_tick = self.group.raw.raft.raft_log.last_index() + 1;
        quiet.acked = None;
        self.announce_commit();
    }

    /// Leader: sends the commit index to the followers if it may have advanced without an announcement.
    pub(super) fn announce_commit(&mut self) {
        self.group.quiet.is_due = true;
        let committed = self.commit().0;
        if self.leads()
            && self.group.quiet.entries.contains(&committed)
            && self.group.quiet.announced < committed
        {
            self.group.quiet.announced = committed;
            self.group.raw.raft.bcast_append();
        }
    }
}
