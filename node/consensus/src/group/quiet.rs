//! Quiet commits: the leader sends no extra message to announce a commit for which no follower waits.
//!
//! Clients of a room with a primary get their answers from the leader. So followers can learn of such a commit with the
//! next append, which saves two messages and their answers for each entry. The leader still announces it at its next tick,
//! and before it gives a follower a lease or a read index. Only speed depends on this.

use super::Member;
use std::ops::Range;

#[derive(Debug, Default)]
pub(super) struct Quiet {
    /// Indexes of the newest consecutive entries whose commit may be quiet.
    entries: Range<u64>,
    /// The commit index at the last announcement.
    announced: u64,
}

impl Quiet {
    /// Notes a new entry whose operations are all for rooms with a primary.
    pub fn add(&mut self, index: u64) {
        let start = if self.entries.end == index { self.entries.start } else { index };
        self.entries = start..index + 1;
    }
}

impl Member {
    /// Lets Raft commit without an announcement if all uncommitted entries are quiet.
    pub(super) fn choose_quiet(&mut self) {
        let (log, entries) = (&self.group.raw.raft.raft_log, &self.group.quiet.entries);
        let is_quiet = entries.contains(&(log.committed + 1)) && entries.contains(&log.last_index());
        self.group.raw.skip_bcast_commit(is_quiet);
    }

    /// Leader: tells the followers the commit index, if it may have risen quietly.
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
