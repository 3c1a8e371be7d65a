//! Under `galera_compat`, a write of another node aborts the local transactions whose locks are in its way.

use crate::api::SessionId;
use crate::node::Replica;
use plait_store::ApplierLock;

impl Replica {
    pub(crate) fn abort_holders(&mut self, locks: &[ApplierLock]) {
        for lock in locks {
            for id in self.local.queues.holders(lock).into_iter().map(SessionId) {
                let client = self.sessions.clients.get_mut(&id);
                if client.is_some_and(|client| client.session.abort(lock, &self.rooms.store.state)) {
                    self.local.queues.release(id.0);
                    self.wake(id);
                }
            }
        }
    }
}
