//! Named locks and table locks, in the order of the log.
//!
//! A client may lose a lock during a fault without knowing it. So the rule is not that only one client believes that it has a
//! lock, but that nobody commits rows in that belief after another one has got in.

use std::collections::BTreeMap;

/// A node releases a lock that no session has within so many answers to all clients, if there is no fault.
const ANSWERS_TO_RELEASE: u32 = 300;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lock {
    Named(u64),
    Table(usize),
}

struct Holder {
    connection: u64,
    /// The number of answers since there was last a reason for the lock to stay.
    idle_answers: u32,
}

/// The connection that has last taken each lock.
#[derive(Default)]
pub struct Holders(BTreeMap<Lock, Holder>);

impl Holders {
    pub fn take(&mut self, lock: Lock, connection: u64) {
        self.0.insert(lock, Holder { connection, idle_answers: 0 });
    }

    /// Follows a commit to `tables` by a client that believes that it has the locks `held`.
    pub fn commit(&mut self, connection: u64, held: &[Lock], tables: &[usize]) -> Result<(), String> {
        let is_lost = |lock: &&Lock| self.0.get(lock).is_none_or(|it| it.connection != connection);
        if let Some(lock) = held.iter().find(is_lost) {
            return Err(format!("commits under the lock {lock:?}, although another session has got in"));
        }

        let is_written = |lock: &Lock| matches!(lock, Lock::Table(table) if tables.contains(table));
        self.0.retain(|lock, holder| holder.connection == connection || !is_written(lock));
        Ok(())
    }

    /// Counts an answer. `may_stay` says whether a connection may still have a lock.
    pub fn count_answer(&mut self, may_stay: impl Fn(u64, Lock) -> bool) {
        for (lock, holder) in &mut self.0 {
            holder.idle_answers =
                if may_stay(holder.connection, *lock) { 0 } else { holder.idle_answers + 1 };
        }
    }

    pub fn may_be_taken(&self, lock: Lock) -> bool {
        self.0.get(&lock).is_some_and(|it| it.idle_answers < ANSWERS_TO_RELEASE)
    }
}
