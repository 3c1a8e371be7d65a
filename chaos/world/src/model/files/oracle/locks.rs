//! The model's file locks, and the sessions (`life`) of the nodes.

use super::{Done, Inode, Oracle, require};
use plait_base::Slot;
use plait_replica::tree::{Answer, Errno, Ino, Lock};
use std::sync::Arc;

fn holder(lock: &Lock) -> (bool, Slot, u64) {
    (lock.flock, lock.slot, lock.owner)
}

impl Inode {
    pub fn blocker(&self, wanted: &Lock) -> Option<Lock> {
        let others =
            self.locks.iter().filter(|held| held.flock == wanted.flock && holder(held) != holder(wanted));
        let mut overlapping = others.filter(|held| held.from <= wanted.to && wanted.from <= held.to);
        overlapping.find(|held| held.exclusive || wanted.exclusive).copied()
    }

    fn add_lock(&mut self, lock: Lock) {
        self.locks.push(lock);
        self.locks.sort_by_key(|lock| (lock.flock, lock.from, lock.slot, lock.owner));
    }

    fn release(&mut self, range: &Lock) {
        let own: Vec<Lock> = self.locks.extract_if(.., |held| holder(held) == holder(range)).collect();
        for held in own {
            if held.from < range.from {
                self.add_lock(Lock { to: held.to.min(range.from - 1), ..held });
            }
            if held.to > range.to {
                self.add_lock(Lock { from: held.from.max(range.to + 1), ..held });
            }
        }
    }
}

impl Oracle {
    pub fn is_alive(&self, slot: Slot, life: u32) -> bool {
        self.lives.get(&slot) == Some(&life)
    }

    pub(super) fn lock(&mut self, ino: Ino, lock: Lock) -> Done {
        let is_free = self.inode(ino)?.blocker(&lock).is_none();
        require(self.is_alive(lock.slot, lock.life), Errno::Io)?;
        require(lock.from <= lock.to, Errno::Invalid)?;

        // As in flock(2), a conversion gives up the old lock even if it fails.
        let inode = self.edit(ino);
        if is_free || lock.flock {
            inode.release(&lock);
        }
        require(is_free, Errno::Again)?;

        let joins = |held: &mut Lock| {
            let is_adjacent =
                held.to.checked_add(1) == Some(lock.from) || lock.to.checked_add(1) == Some(held.from);
            is_adjacent && holder(held) == holder(&lock) && held.exclusive == lock.exclusive
        };
        let mut joined = lock;
        for neighbour in inode.locks.extract_if(.., joins) {
            joined.from = joined.from.min(neighbour.from);
            joined.to = joined.to.max(neighbour.to);
        }
        inode.add_lock(joined);
        Ok(Answer::Done)
    }

    pub(super) fn unlock(&mut self, ino: Ino, lock: Lock) -> Done {
        if self.inodes.contains_key(&ino) && self.is_alive(lock.slot, lock.life) && lock.from <= lock.to {
            self.edit(ino).release(&lock);
        }
        Ok(Answer::Done)
    }

    pub(super) fn close(&mut self, slot: Slot, life: u32, files: &[Ino]) -> Done {
        require(self.is_alive(slot, life), Errno::Io)?;
        for ino in files {
            if self.inodes.contains_key(ino) {
                self.edit(*ino).kept_for.remove(&slot);
            }
        }
        Ok(Answer::Done)
    }

    pub(super) fn begin_life(&mut self, slot: Slot) -> u32 {
        self.end_life(slot);
        self.lives_begun[slot.at()] += 1;
        self.lives.insert(slot, self.lives_begun[slot.at()]);
        self.lives[&slot]
    }

    pub(super) fn end_life(&mut self, slot: Slot) {
        self.lives.remove(&slot);
        for inode in self.inodes.values_mut().map(Arc::make_mut) {
            inode.locks.retain(|lock| lock.slot != slot);
            inode.kept_for.remove(&slot);
        }
    }
}
