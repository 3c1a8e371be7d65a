//! `CLIENT PAUSE`: for a while, the server holds back either all commands or only those that may write.
//!
//! No key expires or is evicted meanwhile, so nothing changes. A pause is local to one node.
//! The node can hold writes back in the same way ([`Server::hold_writes`]).

use super::Server;
use super::scripts::declaration;
use crate::args::{Args, is};
use crate::cache::Cache;
use crate::client::{Client, Door};
use crate::command::{Row, flag};
use crate::table;
use plait_base::Mono;

#[derive(Debug, Default)]
pub(crate) struct Pause {
    /// When the pause ends; `None` if there is no pause.
    until: Option<Mono>,
    /// True if all commands wait, not only those that may write.
    all: bool,
    /// Clients whose next command waits.
    waiting: Vec<u64>,
    /// If set, the node holds back each write of at least so many bytes.
    held_from: Option<usize>,
    /// The size of the smallest change that waits for memory, in bytes.
    lacking: Option<u64>,
}

impl Server {
    /// Begins a pause. If a pause is already active, it can only become longer or stricter.
    pub(crate) fn pause(&mut self, until: Mono, all: bool) {
        let pause = &mut self.pause;
        pause.until = Some(pause.until.map_or(until, |old| old.max(until)));
        pause.all |= all;
    }

    /// True if no key may expire or be evicted, because of a pause or an unfinished script.
    pub(crate) fn is_paused(&self) -> bool {
        self.pause.until.is_some() || self.scripts.is_waiting()
    }

    /// Lets each write of at least `bytes_min` bytes wait, until a later call allows it. With `None`, none waits.
    /// Also resumes the writes that have waited for memory, if their wait is over.
    pub fn hold_writes(&mut self, bytes_min: Option<usize>) {
        let has_changed = self.pause.held_from != bytes_min;
        let has_memory = self.pause.lacking.is_some_and(|bytes| !self.must_wait_for_memory(bytes));

        self.pause.held_from = bytes_min;
        if has_changed || has_memory {
            self.pause.lacking = None;
            self.wake_paused();
        }
    }

    /// True if [`hold_writes`](Self::hold_writes) may have made a client wait.
    pub(crate) fn has_waiting_writers(&self) -> bool {
        !self.pause.waiting.is_empty()
    }

    pub(crate) fn end_pause(&mut self) {
        (self.pause.until, self.pause.all) = (None, false);
        self.wake_paused();
    }

    fn wake_paused(&mut self) {
        for id in std::mem::take(&mut self.pause.waiting) {
            let Some(client) = self.clients.get_mut(&id) else { continue };
            client.is_paused = false;
            match client.door {
                Door::Primary => self.ready.push_back(id),
                Door::Replica => self.readers.push_back(id),
            }
        }
    }

    /// Ends the pause if its time is over.
    pub(super) fn check_pause(&mut self, now: Mono) {
        if self.pause.until.is_some_and(|until| until <= now) {
            self.end_pause();
        }
    }

    /// True if the pause holds back this command. A command that will be refused is not held back.
    pub(super) fn holds_back(&mut self, cache: &Cache, client: &mut Client, args: Args) -> bool {
        let Pause { until, held_from, .. } = self.pause;
        let may_hold = until.is_some() || held_from.is_some() || self.budget.is_freeing();
        if !may_hold || client.user.is_none() || client.monitors {
            return false;
        }

        let queued = client.queued.as_ref().filter(|_| is(&args[0], "exec"));
        let queued_bytes = queued.map_or(0, |queued| queued.bytes);
        let bytes = queued_bytes + args.iter().map(<[u8]>::len).sum::<usize>();
        let change = queued_bytes as u64 + super::memory::change_bytes(args);
        let lacks_memory = self.must_wait_for_memory(change);
        let is_held = lacks_memory || held_from.is_some_and(|min| bytes >= min);
        if until.is_none() && (client.door == Door::Replica || !is_held) {
            return false;
        }

        let Ok(row) = table::find(args) else { return false };
        let waits = self.pause.all
            || queued.is_some_and(|queued| queued.may_write)
            || self.may_write(cache, row, args);
        if waits {
            client.is_paused = true;
            self.pause.waiting.push(client.id);
        }
        if waits && lacks_memory {
            self.pause.lacking = Some(self.pause.lacking.map_or(change, |other| other.min(change)));
        }
        waits
    }

    /// True if a command may change something. A script can declare itself read-only.
    pub(super) fn may_write(&mut self, cache: &Cache, row: &Row, args: Args) -> bool {
        let declared = match row.name {
            _ if !row.has(flag::MAY_WRITE) => return row.has(flag::WRITE),
            // `SCRIPT` changes no keys, and Redis doesn't replicate scripts. So clients expect an answer during a
            // pause.
            _ if is(&args[0], "script") => return false,
            "eval" => declaration(&args[1]).ok().map(|(declared, _)| declared),
            "evalsha" => self.declared_by_known(cache, &args[1]),
            "fcall" => self.function(cache, &args[1]).map(|(_, _, declared)| declared),
            _ => None,
        };
        !declared.is_some_and(|declared| declared.no_writes)
    }
}
