//! Replays a long log at a start, a few entries at a time.
//!
//! Raft reads the entries that it hands out for applying without waiting, so they must be in memory. The log above a
//! checkpoint can be several times as large as the cache. So Raft is told that the older committed entries are applied
//! already, and this module reads them from disk as fast as the node applies them.
//! Invariant: Raft gets no tick and no message until they are applied, so it never acts on an outdated membership.

use super::{Effect, Member};
use crate::log::to_raft;
use crate::wal::LogEntry;
use crate::zoo::{self, Bug};
use plait_base::{Index, Now};

#[derive(Debug)]
pub(super) struct Replay {
    /// The last entry that was read.
    read: Index,
    /// The last entry to read. Later ones are in memory.
    pub last: Index,
    /// Entries that were read, and wait for the next flush.
    entries: Vec<LogEntry>,
    has_failed: bool,
}

impl Replay {
    /// The replay of the entries after `applied`, up to `last`; `None` if there are none.
    pub fn of(applied: Index, last: Index) -> Option<Replay> {
        (applied < last).then_some(Replay { read: applied, last, entries: Vec::new(), has_failed: false })
    }

    /// Takes the result of a read. Returns the effect of a failure.
    pub fn take(&mut self, found: Result<Vec<LogEntry>, String>) -> Option<Effect> {
        match found {
            Ok(entries) => {
                self.read = Index(self.read.0 + entries.len() as u64);
                self.entries = entries;
                None
            }
            // The next start reads the log again, and finds out whether it is damaged.
            Err(why) => {
                self.has_failed = true;
                let why = format!("the log can't be read after entry {}: {why}", self.read);
                Some(Effect::Unreadable { why })
            }
        }
    }
}

impl Member {
    pub fn is_replaying(&self) -> bool {
        self.group.replay.is_some()
    }

    /// Hands out the entries that were read, and reads the next ones if few wait to be applied.
    pub(super) fn replay(&mut self, now: Now) {
        let group = &mut self.group;
        let Some(replay) = &mut group.replay else { return };
        let mut entries = std::mem::take(&mut replay.entries);
        if let Some(last) = entries.last_mut().filter(|it| it.kind == 0 && zoo::on(Bug::ReplayDropsEntry)) {
            last.data.clear();
        }

        let log = group.raw.store();
        let waiting_bytes = log.bytes_after(group.applied) - log.bytes_after(replay.read);
        let may_read = self.durable >= self.started_at && group.reading.is_empty() && !replay.has_failed;
        if may_read && replay.read < replay.last && waiting_bytes <= self.config.log_memory_bytes / 8 {
            let range = log.range(replay.read.next(), self.config.entry_bytes_max as u64);
            self.read_range(range);
        }

        for entry in &entries {
            self.committed(now, to_raft(entry));
        }
    }
}
