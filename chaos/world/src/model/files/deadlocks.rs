//! Leads owners of `fcntl` locks into deadlocks, and checks that the nodes break them.

use super::FilesModel;
use crate::model::RequestId;
use crate::world::MS;
use plait_base::{Draws, Slot};
use plait_replica::tree::{Ino, Lock, Request};

/// Without a fault, a deadlock ends within this time.
const DEADLOCK_NS_MAX: u64 = 500 * MS;

fn owner(lock: &Lock) -> (Slot, u64) {
    (lock.slot, lock.owner)
}

impl FilesModel {
    /// Each request that waits for an `fcntl` lock, with its file, the lock that it wants, and one in its way.
    fn waits(&self) -> impl Iterator<Item = (RequestId, Ino, Lock, Lock)> {
        self.waiting.iter().filter_map(|id| {
            let (_, ino, wanted) = self.calls[id].conflict().filter(|(_, _, lock)| !lock.flock)?;
            Some((*id, ino, wanted, self.history.now.inode(ino).ok()?.blocker(&wanted)?))
        })
    }

    /// Now and then lets an owner on `slot` wait for a lock of somebody who waits for that owner.
    pub(super) fn draw_deadlock(&self, slot: Slot, draws: &mut Draws) -> Option<Request> {
        let has_room = self.load.script_per_mille > 0 && self.waiting.len() + 2 < self.load.clients as usize;
        let (_, ino, wanted, blocker) =
            self.waits().find(|(.., blocker)| has_room && blocker.slot == slot)?;

        let locks = &self.history.now.inode(ino).ok()?.locks;
        let held = locks.iter().find(|it| !it.flock && owner(it) == owner(&wanted))?;
        let lock = Lock { exclusive: true, from: held.from, to: held.to, ..blocker };
        draws.chance(self.load.script_per_mille).then(|| Request::Lock {
            ino,
            lock,
            ticket: Some(draws.next_u64()),
        })
    }

    /// True if the two requests waited for each other when the later one met its conflict. As in Linux, only then is a
    /// deadlock sought. A cycle can also close when another thread of a waiting owner gets a lock.
    fn began_as_cycle(&self, pair: [RequestId; 2]) -> bool {
        let [Some(one), Some(other)] = pair.map(|id| self.calls[&id].conflict()) else { return false };
        let Some(state) = self.history.states.get(one.0.max(other.0)) else { return false };

        let waits_for = |(_, ino, wanted): (usize, Ino, Lock), holder: &Lock| {
            let blocker = state.inode(ino).ok().and_then(|inode| inode.blocker(&wanted));
            blocker.is_some_and(|blocker| owner(&blocker) == owner(holder))
        };
        waits_for(one, &other.2) && waits_for(other, &one.2)
    }

    pub(super) fn check_deadlocks(&mut self, calm_ns: u64) -> Result<(), String> {
        let pair = self.waits().find_map(|(id, _, wanted, blocker)| {
            let other =
                self.waits().find(|it| owner(&it.2) == owner(&blocker) && owner(&it.3) == owner(&wanted))?;
            Some([id, other.0]).filter(|pair| self.began_as_cycle(*pair))
        });
        let Some(pair) = pair.filter(|_| calm_ns > 0 && !self.has_few_proposals) else {
            self.deadlock = None;
            return Ok(());
        };

        self.deadlock.take_if(|(known, _)| *known != pair);
        let (_, waited_ns) = self.deadlock.get_or_insert((pair, 0));
        *waited_ns += calm_ns;
        if *waited_ns > DEADLOCK_NS_MAX {
            return Err(format!(
                "{} and {} wait for each other's locks, and neither fails",
                pair[0], pair[1]
            ));
        }
        Ok(())
    }
}
