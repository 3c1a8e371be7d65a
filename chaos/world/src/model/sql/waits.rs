//! Checks that locks are released and waiters are served, also where the invariant `stall` sets no limit.

use super::SqlModel;
use super::command::Command;
use super::rows::{TABLES, TEMPORARY, Verb};
use super::session::SessionState;
use crate::model::RequestId;
use crate::world::MS;
use plait_base::Index;
use plait_sql::Isolation;
use plait_store::named;

/// A request waits at most this long for rows, which is twice the life of a connection. Times with a fault, a locked
/// table or a commit in pieces do not count.
const ROW_WAIT_NS_MAX: u64 = 3000 * MS;

/// An open connection, with its last request that has reached the node.
pub struct Connection {
    pub id: RequestId,
    /// The last entry of the log when it was opened.
    pub opened_at: Index,
    /// An entry that its node had applied when the request arrived.
    pub applied: Index,
    pub waited_ns: u64,
}

/// The tables in which a command may lock rows.
pub fn locked_tables(session: &SessionState, command: &Command) -> Vec<usize> {
    let isolation = session.open.as_ref().map_or(session.mode, |it| it.mode).isolation;
    match command {
        Command::Run(it, _) if it.table == TEMPORARY => Vec::new(),
        Command::Run(it, _) if matches!(it.verb, Verb::Copy(_)) => (0..TABLES).collect(),
        Command::Run(it, _)
            if it.writes() || it.is_locking_read() || isolation == Isolation::Serializable =>
        {
            vec![it.table]
        }
        Command::LockTable(_) | Command::LockForReading => (0..TABLES).collect(),
        // A commit may run its transaction again.
        _ if session.open.is_some() && session.is_committed_by(command) => (0..TABLES).collect(),
        _ => Vec::new(),
    }
}

impl SqlModel {
    pub(super) fn check_waiters(&mut self, calm_ns: u64) -> Result<(), String> {
        let since = std::mem::replace(&mut self.waits_checked_at, self.reasons.newest);
        if self.reasons.piece > since || self.reasons.locks.was_held(named::OF_TABLE, since) {
            return Ok(());
        }

        for Connection { id, waited_ns, .. } in self.connections.values_mut() {
            *waited_ns += calm_ns;
            if *waited_ns > ROW_WAIT_NS_MAX && self.history.pending.contains_key(id) {
                return Err(format!("{id} still waits, although no fault and no table lock is in its way"));
            }
        }
        Ok(())
    }

    pub(super) fn check_unclaimed_locks(&mut self, calm_ns: u64) -> Result<(), String> {
        let claims = |id: RequestId, name: &str, taken_at: Index| {
            // A request may have taken a lock that its client does not know of.
            let has_taken = self.history.pending.get(&id).is_some_and(|it| it.committed_as.is_some());
            let is_older = self.history.pending.get(&id).is_some_and(|it| self.entries[it.oldest] < taken_at);
            has_taken && is_older
                || self.sessions[&id.connection].locks.iter().any(|lock| name.starts_with(&lock.name()))
        };
        self.reasons.locks.check_released(calm_ns, |row, taken_at| {
            self.connections.values().any(|it| it.id.slot == row.slot && claims(it.id, &row.name, taken_at))
        })
    }
}
