//! The log of requests that were refused for lack of permission (`ACL LOG`). It is local to one node.

use crate::value::Blob;
use plait_base::Mono;
use std::collections::VecDeque;
use std::time::Duration;

/// Within this time, equal events are counted in one entry.
const SAME_TIME_MAX: Duration = Duration::from_secs(60);
/// Number of recent entries that are searched for an equal event.
const SAME_ENTRIES_MAX: usize = 10;

/// Where a command was called.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Context {
    #[default]
    Toplevel,
    Transaction,
    Script,
}

#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub count: u64,
    /// `command`, `key`, `channel` or `auth`.
    pub reason: &'static str,
    pub context: Context,
    /// Name of the refused object, such as a command, a key or a channel.
    pub object: Blob,
    pub user: Blob,
    /// `at` is when the event last happened, and `client` describes the client that caused it.
    pub at: Mono,
    pub client: String,
}

#[derive(Debug, Default)]
pub(crate) struct Log {
    /// The entries, newest first.
    pub entries: VecDeque<Entry>,
}

impl Context {
    pub fn name(self) -> &'static str {
        match self {
            Context::Toplevel => "toplevel",
            Context::Transaction => "multi",
            Context::Script => "lua",
        }
    }
}

impl Log {
    pub fn add(&mut self, mut new: Entry, entries_max: usize) {
        let same = |old: &Entry| {
            (old.reason, old.context, &old.object, &old.user)
                == (new.reason, new.context, &new.object, &new.user)
                && new.at.since(old.at) <= SAME_TIME_MAX
        };
        if let Some(at) = self.entries.iter().take(SAME_ENTRIES_MAX).position(same) {
            new.count += self.entries.remove(at).map_or(0, |old| old.count);
        }
        self.entries.push_front(new);
        self.entries.truncate(entries_max);
    }
}
