//! Follows which connections may hold or await locks on rows. A deadlock or a refused wait needs such a rival.

use super::rows::TABLES;
use crate::model::RequestId;
use crate::world::MS;
use plait_base::Slot;
use std::collections::BTreeMap;

/// The leader's queues may keep a transaction for this long after its end, if a fault hides that from them.
const STALE_NS_MAX: u64 = 3000 * MS;
/// A node releases the locks of a closed connection within this time.
const CLOSE_NS_MAX: u64 = 100 * MS;

/// The times are `u64::MAX` until they are known.
struct Rival {
    slot: Slot,
    /// The end of its last request that could wait for a row.
    awaits_until_ns: u64,
    /// For each table: the end of its last transaction that could lock rows there.
    holds_until_ns: [u64; TABLES],
}

#[derive(Default)]
pub struct Rivals {
    connections: BTreeMap<u64, Rival>,
    now_ns: u64,
    /// The last time at which a fault could delay the messages of the leader's queues.
    delayed_ns: u64,
}

impl Rivals {
    /// Notes a request that may lock rows of these tables.
    pub fn asks(&mut self, id: RequestId, tables: &[usize]) {
        let new = Rival { slot: id.slot, awaits_until_ns: 0, holds_until_ns: [0; TABLES] };
        let rival = self.connections.entry(id.connection).or_insert(new);
        for table in tables {
            rival.awaits_until_ns = u64::MAX;
            rival.holds_until_ns[*table] = u64::MAX;
        }
    }

    pub fn answered(&mut self, connection: u64, now_ns: u64, keeps_locks: bool) {
        let Some(rival) = self.connections.get_mut(&connection) else { return };
        rival.awaits_until_ns = rival.awaits_until_ns.min(now_ns);
        if !keeps_locks {
            rival.holds_until_ns = rival.holds_until_ns.map(|until_ns| until_ns.min(now_ns));
        }
    }

    pub fn closed(&mut self, connection: u64) {
        self.answered(connection, self.now_ns + CLOSE_NS_MAX, false);
    }

    pub fn time_passed(&mut self, now_ns: u64, is_calm: bool) {
        self.now_ns = now_ns;
        if !is_calm {
            self.delayed_ns = now_ns;
        }
    }

    /// The other connections, if this request may lock rows itself.
    fn others(&self, id: RequestId) -> impl Iterator<Item = &Rival> {
        let locks = self.connections.get(&id.connection).is_some_and(|it| it.awaits_until_ns == u64::MAX);
        self.connections.iter().filter(move |(other, _)| locks && **other != id.connection).map(|(_, it)| it)
    }

    /// The oldest time whose state the leader's queues can have had at `asked_ns`.
    fn known_since(&self, asked_ns: u64) -> u64 {
        if self.delayed_ns + CLOSE_NS_MAX < asked_ns {
            asked_ns
        } else {
            asked_ns.saturating_sub(STALE_NS_MAX)
        }
    }

    pub fn has_waiter(&self, id: RequestId, asked_ns: u64) -> bool {
        self.others(id).any(|it| it.awaits_until_ns >= self.known_since(asked_ns))
    }

    pub fn has_local_holder(&self, id: RequestId, tables: &[usize], since_ns: u64) -> bool {
        self.others(id).any(|it| it.slot == id.slot && it.holds(tables, since_ns))
    }

    /// Returns whether there is a holder that its own node can name.
    pub fn has_open_holder(&self, id: RequestId, tables: &[usize], since_ns: u64) -> bool {
        self.others(id).any(|it| it.holds(tables, since_ns))
    }

    /// The same for the leader's queues.
    pub fn has_holder(&self, id: RequestId, tables: &[usize], since_ns: u64) -> bool {
        self.others(id).any(|it| it.holds(tables, self.known_since(since_ns)))
    }
}

impl Rival {
    fn holds(&self, tables: &[usize], since_ns: u64) -> bool {
        tables.iter().any(|table| self.holds_until_ns[*table] >= since_ns)
    }
}
