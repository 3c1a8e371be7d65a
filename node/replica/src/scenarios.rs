//! The simulator's view into a node that runs a scenario, and a start from the SQL state after that scenario's set-up.

use crate::api::SessionId;
use crate::apply_queue::ApplyQueue;
use crate::node::Replica;
use crate::rooms::Rooms;
use plait_base::{Index, Room, Seqno};
use plait_sql::{DeadlockWait, LocalCopy, Session};
use plait_store::Store;

/// A node's SQL state. In another cluster, it can take the place of the empty state that comes before the log.
pub struct SqlImage {
    store: Store,
    seqno: Seqno,
    local: LocalCopy,
}

impl SqlImage {
    /// `rooms` have applied nothing.
    pub(crate) fn install(&self, rooms: &mut Rooms) {
        let store = self.store.copy().expect("a copy has no work under way");
        rooms.store = ApplyQueue::new(Room::Store, store, Default::default(), Index::ZERO, self.seqno);
        rooms.last.seqno = self.seqno;
    }
}

impl Replica {
    /// `None` while the store has work under way.
    pub fn sql_image(&self) -> Option<SqlImage> {
        let store = self.rooms.store.state.copy()?;
        Some(SqlImage { store, seqno: self.rooms.last.seqno, local: self.local.copy() })
    }

    /// Takes over the ids that the image's node has reserved. Only a node's first process may do so.
    pub fn adopt_ids(&mut self, image: &SqlImage) {
        self.local.adopt(image.local.clone());
    }

    /// The stored name of each table, with whether it may have changed since the image.
    pub fn tables_since(&self, image: &SqlImage) -> Vec<(&str, bool)> {
        self.rooms.store.state.tables_since(image.seqno)
    }

    pub fn session(&self, id: SessionId) -> Option<&Session> {
        self.sessions.get(id)
    }

    pub fn latest_deadlock(&self) -> Vec<DeadlockWait> {
        self.local.queues.latest_deadlock(&self.rooms.store.state)
    }

    /// The keys of the cache that have a time to live, in all its databases. Each comes after the time of its end.
    pub fn expiring_keys(&self) -> Vec<(u64, Vec<u8>)> {
        let Some(cache) = &self.rooms.cache.state.home else { return Vec::new() };
        let databases = (0..plait_cache::DATABASES).map(|number| cache.keyspace().db(number));
        let entries = databases.flat_map(|db| (0..db.len()).filter_map(|at| db.nth(at)));
        entries
            .filter(|(_, entry)| entry.expires != 0)
            .map(|(key, entry)| (entry.expires, key.to_vec()))
            .collect()
    }
}
