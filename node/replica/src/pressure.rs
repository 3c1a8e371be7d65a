//! What a node does when its memory is above the line of its [budget](plait_base::budget).
//!
//! Requests never take it there, but entries of the log can, and old versions. The node then ends the sessions that hold
//! the most, and those that keep old versions. It applies no further entry of SQL while waiting frees some.
//! Invariant: no request is told *no* that may have committed, and nothing here changes a verdict.

use crate::api::{MemoryStatus, Refusal};
use crate::apply_queue::Queue;
use crate::event::Event;
use crate::node::Replica;
use plait_base::budget::Pressure;
use plait_base::rare::{self, Site};
use plait_base::{Now, Room, Seqno};
use std::time::Duration;

/// A queue on the way to a disk or a peer may have one such part of the budget.
pub const QUEUE_PARTS: u64 = 32;
/// Old versions are worth freeing from one such part of the budget on.
const OLD_PARTS: u64 = 16;
/// A follower takes no entries while those that it has not applied exceed one such part of the budget.
const BACKLOG_PARTS: u64 = 8;
/// A transaction that is younger than this is waited for, and not ended.
const READER_PATIENCE: Duration = Duration::from_secs(1);

impl Replica {
    /// At a tick: brings the shares up to date, and frees memory if the node is above its line.
    pub(crate) fn tend_memory(&mut self, now: Now) {
        let (budget, store) = (self.config.limits.budget.clone(), &self.rooms.store.state);
        if budget.bytes().is_none() {
            return;
        }
        let rows = store.allocated_bytes().min(store.usage().bytes_max.unwrap_or(u64::MAX));
        let data = rows + self.rooms.plain_bytes() + self.rooms.files.state.memory_bytes();
        budget.follow(store.lowest_budget(), data);
        self.rooms.files.state.memory_bytes_max = budget.files_bytes_max();
        let sessions = self.sessions.memory_bytes();
        let transient = self.rooms.store.state.old_bytes() + sessions + self.consensus.log_memory_bytes();
        budget.set_transient(transient, self.memory_holder(sessions));
        if budget.pressure() == Pressure::Low {
            return;
        }

        if self.has_many_old_versions() {
            self.free_old_versions(now);
        }
        // The memory of an ended session may not be freed yet.
        if self.sessions.closed.is_empty() {
            self.end_greediest(budget.overdraft());
        }
    }

    fn has_many_old_versions(&self) -> bool {
        self.rooms.store.state.old_bytes() >= self.config.limits.budget.part(OLD_PARTS)
    }

    /// The session whose snapshot keeps many old versions.
    fn oldest_reader(&self) -> Option<crate::SessionId> {
        let others = self.oldest_export().unwrap_or(self.rooms.store.state.applied());
        let (at, id) = self.sessions.oldest_reader()?;
        (at < others && self.has_many_old_versions()).then_some(id)
    }

    fn client_of(&self, id: crate::SessionId) -> String {
        match self.sessions.connection(id) {
            0 => "a gRPC client, such as `plait sql`".to_owned(),
            number => format!("connection {number}, which KILL {number} ends"),
        }
    }

    /// A sentence for errors, which names who holds much memory. `sessions` is the memory of all sessions.
    fn memory_holder(&self, sessions: u64) -> Option<String> {
        let (old, much) = (self.rooms.store.state.old_bytes(), self.config.limits.budget.part(OLD_PARTS));
        if old.max(sessions) < much {
            return None;
        }
        if let Some((bytes, id)) = self.sessions.by_memory().first().filter(|it| it.0 > old.max(much)) {
            return Some(format!(
                "The largest session has {} MiB, and belongs to {}.",
                bytes >> 20,
                self.client_of(*id)
            ));
        }

        let keeper = match self.oldest_reader() {
            Some(id) => format!("the open transaction of {}", self.client_of(id)),
            None if self.backup.is_some() => "a running backup; wait for its end".to_owned(),
            None if self.prepared.is_some() => {
                "a snapshot that another node receives; wait for its end".to_owned()
            }
            None => "a checkpoint; wait for its end".to_owned(),
        };
        (old >= much).then(|| format!("{} MiB of old row versions are kept for {keeper}.", old >> 20))
    }

    fn free_old_versions(&mut self, now: Now) {
        // The next checkpoints are then written whole, and need not know what was removed.
        if !self.checkpoints.is_running() {
            let store = &mut self.rooms.store.state;
            store.forget_removed(store.applied());
        }

        let applied = self.rooms.store.state.applied();
        for id in self.sessions.readers_before(applied, now.mono - READER_PATIENCE) {
            self.end_for_memory(
                id,
                "Its snapshot keeps old versions of rows, and",
                "Keep transactions short",
            );
        }

        if self.config.limits.budget.pressure() == Pressure::Critical {
            if self.backup.as_ref().and_then(|backup| backup.position()).is_some_and(|at| at < applied) {
                let why =
                    self.config.limits.budget.refusal("The backup", "Try again when there are fewer writes");
                self.end_backup(Refusal::NotPrimary { why });
            }
            if self.prepared.as_ref().is_some_and(|prepared| prepared.at.seqno < applied) {
                self.release_prepared();
            }
        }
    }

    /// Ends the largest sessions until they make up for so many bytes.
    fn end_greediest(&mut self, mut bytes: u64) {
        for (held, id) in self.sessions.by_memory() {
            if bytes == 0 || !self.config.limits.budget.must_end(held) {
                break;
            }
            self.end_for_memory(id, "It", "Keep less in transactions, temporary tables and variables");
            bytes = bytes.saturating_sub(held);
        }
    }

    fn end_for_memory(&mut self, id: crate::SessionId, what: &str, remedy: &str) {
        let why = self.config.limits.budget.refusal(what, remedy);
        let message = format!("The session was ended, and its transaction was rolled back. {why}");
        if self.revoke_session(id, plait_sql::Error::Sql { code: 1041, state: "HY000", message }) {
            rare::mark(Site::SessionEnded);
            self.event(Event::SessionEnded { session: id.0 });
        }
    }

    /// The oldest position that a checkpoint, a snapshot or a backup still exports.
    pub(crate) fn oldest_export(&self) -> Option<Seqno> {
        self.checkpoints.snapshot().into_iter().chain(self.oldest_long_export()).min()
    }

    fn oldest_long_export(&self) -> Option<Seqno> {
        let backup = self.backup.as_ref().and_then(|backup| backup.position());
        self.prepared.as_ref().map(|prepared| prepared.at.seqno).into_iter().chain(backup).min()
    }

    /// True if the next entry of SQL must wait, because memory is short and old versions are about to be freed.
    pub(crate) fn awaits_memory(&self) -> bool {
        let store = &self.rooms.store;
        if store.next().is_none() || store.under_way().is_some() || self.config.limits.budget.overdraft() == 0
        {
            return false;
        }

        // What these keep is not freed by waiting.
        let lasting = self.oldest_long_export().into_iter().chain(self.sessions.oldest_committing());
        let freed_to = lasting.fold(store.state.applied(), Seqno::min);
        store.state.oldest_garbage().is_some_and(|seqno| seqno <= freed_to) && self.has_many_old_versions()
    }

    /// True if this follower drops further entries, as if they were lost. The leader sends them again.
    pub(crate) fn has_backlog(&self) -> bool {
        let applied = self.consensus.applied_in(Room::Store);
        let is_too_long = self.committed_bytes_after(applied) > self.config.limits.budget.part(BACKLOG_PARTS);
        !self.consensus.leads() && (is_too_long || rare::forced(Site::BacklogDropped))
    }

    /// The parts of this node's memory; `None` if it has no budget.
    pub fn memory_status(&self) -> Option<MemoryStatus> {
        let budget = &self.config.limits.budget;
        Some(MemoryStatus {
            budget: budget.bytes()?,
            used: budget.allocated(),
            is_short: budget.pressure() > Pressure::Low,
            is_exhausted: budget.is_exhausted(),
            oldest_reader: self.oldest_reader().map(|id| self.sessions.connection(id)),
            old_versions: self.rooms.store.state.old_bytes(),
            sessions: self.sessions.by_memory().iter().map(|(bytes, _)| bytes).sum(),
            cache_share: budget.cache_bytes_max(),
            files: self.rooms.files.state.memory_bytes(),
            files_max: budget.files_bytes_max(),
            log: self.consensus.log_memory_bytes(),
        })
    }
}
