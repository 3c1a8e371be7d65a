//! Quiet commits: if no follower is waiting for a commit, the leader sends no extra message to announce it.
//!
//! In a room with a primary, clients get their answers from the leader. So followers can learn of a commit
//! from the next append. This saves two messages and their replies per entry. The leader still announces the
//! commit at the next tick, and before it gives a follower a lease or a read index.
//!
//! The third node, whose disk no commit waits for (`fast_quorum`), does not need these entries at once either. Its
//! appends stay in the outbox until the next tick, or until any other message goes to that node.
//! Both rules only delay messages, so they affect only performance.

use super::{Member, fast_quorum};
use crate::message::Message;
use plait_base::{Lane, Slot};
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
    /// messages only append quiet entries.
    pub(super) fn waiting_appends(&mut self) -> Option<Slot> {
        let is_due = std::mem::take(&mut self.group.quiet.is_due);
        let third = self.config.slot.others().find(|slot| !self.group.fast_quorum.needs(*slot))?;
        let appends = self.outbox.get(&(third, Lane::Bulk))?;
        let quiet = &self.group.quiet.entries;
        let can_wait = |message: &Message| {
            matches!(message, Message::Raft(append) if fast_quorum::may_defer(append)
                && quiet.contains(&append.commit)
                && append.entries.last().is_some_and(|entry| quiet.contains(&entry.index)))
        };
        let waits = !is_due
            && !self.outbox.contains_key(&(third, Lane::Fast))
            && appends.len() < WAITING_MAX
            && appends.iter().all(can_wait)
            && appends.iter().filter_map(Message::entry_bytes).sum::<usize>() < WAITING_BYTES_MAX;
        waits.then_some(third)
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
