//! `fcntl` and `flock` locks, and node sessions. A session is called a *life*; a node's locks end with it.
//!
//! An `fcntl` lock covers a range of bytes. An owner's ranges never overlap: a new lock replaces the owner's
//! earlier locks in that range, and adjacent ranges of the same kind are merged. Waiting for a lock is left
//! to the requesting node.

use crate::api::{Answer, Errno, Ino, Lock};
use crate::rows::{Held, LockKey, Removed};
use crate::tree::{Done, Life, Tree, spend};
use crate::zoo::{self, Bug};
use plait_base::Slot;

/// [`Tree::may_hold_locks`] looks at no more than this number of locks.
const SEARCHED_MAX: usize = 1024;

pub(crate) fn whole(key: &LockKey, held: &Held) -> Lock {
    let LockKey { flock, from, slot, owner, .. } = *key;
    let Held { life, pid, exclusive, to } = *held;
    Lock { slot, life, owner, pid, flock, exclusive, from, to }
}

fn same_owner(a: &Lock, b: &Lock) -> bool {
    a.owner == b.owner && (a.slot == b.slot || zoo::on(Bug::OwnerWithoutNode))
}

/// Returns whether `other` blocks `wanted`.
pub(crate) fn conflict(wanted: &Lock, other: &Lock) -> bool {
    let overlap = wanted.from <= other.to && other.from <= wanted.to;
    overlap && (wanted.exclusive || other.exclusive) && !same_owner(wanted, other)
}

impl Lock {
    /// Returns whether this lock is in the way of `wanted`, on the same file.
    pub fn blocks(&self, wanted: &Lock) -> bool {
        self.flock == wanted.flock && conflict(wanted, self)
    }
}

/// The smallest possible key of a lock with this file, kind and first byte.
pub(crate) fn first_lock(ino: Ino, flock: bool, from: u64) -> LockKey {
    LockKey { ino, flock, from, slot: Slot::ALL[0], owner: 0 }
}

impl Tree {
    /// Fails unless `life` is the node's current session.
    pub(crate) fn lives(&self, slot: Slot, life: u32) -> Result<(), Errno> {
        let present = self.facts.lives[slot.at()];
        if present == (Life { number: life, ended: false }) { Ok(()) } else { Err(Errno::Io) }
    }

    /// Returns false if the owner of `lock` certainly holds no lock on any file.
    pub fn may_hold_locks(&self, lock: &Lock) -> bool {
        let mut all = self.tables.locks.range(..).enumerate();
        all.any(|(seen, (key, _))| seen == SEARCHED_MAX || (key.slot, key.owner) == (lock.slot, lock.owner))
    }

    /// Returns the file's locks of one kind (`flock` or `fcntl`) that start at or before byte `to`.
    fn locks(&self, ino: Ino, flock: bool, to: u64) -> impl Iterator<Item = Lock> {
        let all = self.tables.locks.range(first_lock(ino, flock, 0)..);
        let same = all.take_while(move |(key, _)| key.ino == ino && key.flock == flock && key.from <= to);
        same.map(|(key, held)| whole(key, held))
    }

    pub(crate) fn lock(&mut self, ino: Ino, lock: &Lock) -> Done {
        self.inode(ino)?;
        self.lives(lock.slot, lock.life)?;
        if lock.from > lock.to {
            return Err(Errno::Invalid.into());
        }
        let blocked = self.locks(ino, lock.flock, lock.to).any(|other| conflict(lock, &other));
        if blocked && !lock.flock {
            return Err(Errno::Again.into());
        }
        // When an `flock` lock changes its kind, the old lock is released even if the new one can't be taken.
        self.replace_locks(ino, lock, !blocked);
        if blocked {
            return Err(Errno::Again.into());
        }
        Ok(Answer::Done)
    }

    pub(crate) fn unlock(&mut self, ino: Ino, lock: &Lock) -> Done {
        // The locks of an ended session (`life`) are gone. Any lock that this owner holds now belongs to a later
        // session. A range that ends before its start has no bytes, and must not split a lock.
        if self.lives(lock.slot, lock.life).is_ok() && lock.from <= lock.to {
            self.replace_locks(ino, lock, false);
        }
        Ok(Answer::Done)
    }

    /// Removes the owner's locks in the range of `lock`. Then inserts `lock` if `takes` is true.
    fn replace_locks(&mut self, ino: Ino, lock: &Lock, takes: bool) {
        let reach = lock.to.saturating_add(1);
        let own: Vec<Lock> = self
            .locks(ino, lock.flock, reach)
            .filter(|other| same_owner(lock, other) && other.to.saturating_add(1) >= lock.from)
            .collect();
        let mut new = *lock;
        for old in &own {
            let overlaps = old.from <= lock.to && lock.from <= old.to;
            if takes && old.exclusive == lock.exclusive {
                new.from = new.from.min(old.from);
                new.to = new.to.max(old.to);
            } else if !overlaps {
                continue;
            }
            self.tables.locks.remove(self.newest, &key(ino, old));
            if !takes || old.exclusive != lock.exclusive {
                if old.from < lock.from {
                    self.hold(ino, &Lock { to: lock.from - 1, ..*old });
                }
                if old.to > lock.to {
                    self.hold(ino, &Lock { from: lock.to + 1, ..*old });
                }
            }
        }
        if takes {
            self.hold(ino, &new);
        }
        if !own.is_empty() {
            self.coming.unlocked.push(ino);
        }
    }

    fn hold(&mut self, ino: Ino, lock: &Lock) {
        let Lock { life, pid, exclusive, to, .. } = *lock;
        self.tables.locks.put(self.newest, key(ino, lock), Held { life, pid, exclusive, to });
    }

    pub(crate) fn free_locks(&mut self, ino: Ino, budget: &mut u32) -> Done<()> {
        while let Some(key) = self.tables.locks.first_from(&first_lock(ino, false, 0)).map(|(key, _)| *key)
            && key.ino == ino
        {
            spend(budget)?;
            self.tables.locks.remove(self.newest, &key);
        }
        Ok(())
    }

    pub(crate) fn begin(&mut self, slot: Slot, budget: &mut u32) -> Done {
        let Life { number, ended } = self.facts.lives[slot.at()];
        if number > 0 && !ended {
            self.end(slot, budget)?;
        }
        self.facts.lives[slot.at()] = Life { number: number + 1, ended: false };
        self.facts.changed = self.newest;
        Ok(Answer::Life(number + 1))
    }

    pub(crate) fn ended(&mut self, slot: Slot, life: u32, budget: &mut u32) -> Done {
        if self.lives(slot, life).is_ok() {
            self.end(slot, budget)?;
            self.facts.lives[slot.at()].ended = true;
            self.facts.changed = self.newest;
        }
        Ok(Answer::Done)
    }

    /// Releases a node's locks and closes its files. Scans all locks and all removed files; `progress` is the
    /// next inode to scan.
    fn end(&mut self, slot: Slot, budget: &mut u32) -> Done<()> {
        loop {
            let ino = Ino(self.progress);
            let lock = self.tables.locks.first_from(&first_lock(ino, false, 0)).map(|(key, _)| key.ino);
            let removed = self.tables.removed.first_from(&Removed(ino)).map(|(file, _)| file.0);
            let Some(ino) = lock.into_iter().chain(removed).min() else { return Ok(()) };
            self.progress = ino.0;
            let own: Vec<LockKey> = self
                .tables
                .locks
                .range(first_lock(ino, false, 0)..first_lock(Ino(ino.0 + 1), false, 0))
                .filter(|(key, _)| key.slot == slot && !zoo::on(Bug::LockOutlivesNode))
                .map(|(key, _)| *key)
                .collect();
            for key in &own {
                self.tables.locks.remove(self.newest, key);
            }
            if !own.is_empty() {
                self.coming.unlocked.push(ino);
            }
            self.close(slot, ino, budget)?;
            self.progress = ino.0 + 1;
            spend(budget)?;
        }
    }
}

fn key(ino: Ino, lock: &Lock) -> LockKey {
    LockKey { ino, flock: lock.flock, from: lock.from, slot: lock.slot, owner: lock.owner }
}
