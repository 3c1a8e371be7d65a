//! Named locks and table locks, in the order of the log.
//!
//! A client may lose a lock during a fault without knowing it. So the rule is not that only one client believes that it has a
//! lock, but that nobody commits rows in that belief after another one has got in.
//! A lock is lost only after its node was silent, and it is released soon after its session has given it up.

use super::text::stored_name;
use crate::world::MS;
use plait_base::{Index, Slot};
use plait_store::named;
use std::collections::BTreeMap;

/// Without a fault, a node releases a lock that no session has within this time.
const RELEASE_NS_MAX: u64 = 1000 * MS;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lock {
    Named(u64),
    Table(usize),
    /// `LOCK TABLES … READ` on the first table. Several sessions can have it.
    Reader,
}

impl Lock {
    /// The key of its row in the table of locks, or the beginning of that.
    pub fn name(self) -> String {
        match self {
            Lock::Named(number) => format!("model{number}"),
            Lock::Table(table) => named::lock_of_table(&stored_name(table)),
            Lock::Reader => named::readers_of(&stored_name(0)),
        }
    }
}

/// The connection that has last taken each lock.
#[derive(Default)]
pub struct Holders(BTreeMap<Lock, u64>);

impl Holders {
    pub fn take(&mut self, lock: Lock, connection: u64) {
        self.0.insert(lock, connection);
    }

    /// Follows a commit to `tables` by a client that believes that it has the locks `held`.
    pub fn commit(&mut self, connection: u64, held: &[Lock], tables: &[usize]) -> Result<(), String> {
        let is_lost = |lock: &&Lock| **lock != Lock::Reader && self.0.get(lock) != Some(&connection);
        if let Some(lock) = held.iter().find(is_lost) {
            return Err(format!("commits under the lock {lock:?}, although another session has got in"));
        }

        let is_written = |lock: &Lock| matches!(lock, Lock::Table(table) if tables.contains(table));
        self.0.retain(|lock, holder| *holder == connection || !is_written(lock));
        Ok(())
    }
}

/// The time for which one session has had a lock.
struct Tenure {
    row: named::Lock,
    taken_at: Index,
    /// True once a leader has had a reason to take the lock.
    was_silent: bool,
    /// The time without faults since a client last had a claim on it.
    unclaimed_ns: u64,
}

/// The rows of the table of locks. They include the locks that a starving statement takes by itself.
#[derive(Default)]
pub struct LockRows {
    held: Vec<Tenure>,
    /// The entry that has last released each lock.
    released: BTreeMap<String, Index>,
    /// The entry that has last released each lock of a silent node.
    given_away: BTreeMap<(Slot, String), Index>,
}

impl LockRows {
    /// Follows an entry of the log, after which the table has these rows.
    pub fn follow(&mut self, index: Index, rows: Vec<named::Lock>) {
        for Tenure { row, was_silent, .. } in self.held.extract_if(.., |it| !rows.contains(&it.row)) {
            if was_silent {
                self.given_away.insert((row.slot, row.name.clone()), index);
            }
            self.released.insert(row.name, index);
        }

        for row in rows {
            if self.held.iter().all(|it| it.row != row) {
                self.held.push(Tenure { row, taken_at: index, was_silent: false, unclaimed_ns: 0 });
            }
        }
    }

    pub fn fell_silent(&mut self, slot: Slot) {
        self.held.iter_mut().for_each(|it| it.was_silent |= it.row.slot == slot);
    }

    pub fn has_any(&self, slot: Slot) -> bool {
        self.held.iter().any(|it| it.row.slot == slot)
    }

    pub fn was_given_away(&self, slot: Slot, name: &str, after: Index) -> bool {
        self.given_away.get(&(slot, name.to_owned())).is_some_and(|index| *index > after)
    }

    /// Returns whether a lock whose name begins with `prefix` was held at the entry `since`, or later.
    pub fn was_held(&self, prefix: &str, since: Index) -> bool {
        let released = self.released.iter().filter(|(_, index)| **index > since).map(|(name, _)| name);
        self.held.iter().map(|it| &it.row.name).chain(released).any(|name| name.starts_with(prefix))
    }

    pub fn check_released(
        &mut self,
        calm_ns: u64,
        is_claimed: impl Fn(&named::Lock, Index) -> bool,
    ) -> Result<(), String> {
        for Tenure { row, taken_at, unclaimed_ns, .. } in &mut self.held {
            *unclaimed_ns = if is_claimed(row, *taken_at) { 0 } else { *unclaimed_ns + calm_ns };
            if *unclaimed_ns > RELEASE_NS_MAX {
                return Err(format!("{} keeps the lock {}, although no session has it", row.slot, row.name));
            }
        }
        Ok(())
    }
}
