//! Quiet commits: if no follower is waiting for a commit, the leader sends no extra message to announce it.
//!
//! In a room with a primary, clients get their answers from the leader. So followers can learn of a commit
//! from the next append. This saves two messages and their replies per entry. The leader still announces the
//! commit at the next tick, and before it gives a follower a lease or a read index. Quiet commits affect only
//! performance.

use super::Member;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct Quiet {
    /// Index range of the newest entries that may be committed without notifying the followers.
    entries: Range<u64>,
    /// The commit index at the last announcement.
    announced: u64,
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

    /// Leader: sends the commit index to the followers if it may have advanced without an announcement.
    pub(super) fn announce_commit(&mut self) {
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
