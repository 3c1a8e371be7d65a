//! Tracks the locks that processes have taken through this mount, and the requests that wait for a lock.
//!
//! A lock ends with its node's session (`life`). A later write through the same descriptor must fail, because
//! another process may now hold the lock. So each change carries the session in which its descriptor took
//! locks.
//!
//! A process that waits for a lock must react to signals, but `fuser` 0.18 does not report them. So
//! [`Locks::interrupted`] reads a thread's pending signals from `/proc`.

use plait_files::Ino;
use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks of one owner on one file.
#[derive(Debug)]
struct Taken {
    owner: u64,
    /// The descriptor through which the locks were taken.
    handle: u64,
    life: u32,
    /// First and last byte of each locked range.
    ranges: Vec<(u64, u64)>,
}

#[derive(Default)]
pub(crate) struct Locks {
    taken: Mutex<HashMap<Ino, Vec<Taken>>>,
    /// The waiting lock requests, each with the id of the requesting thread.
    waiting: Mutex<HashMap<u64, u32>>,
}

impl Locks {
    fn taken(&self) -> MutexGuard<'_, HashMap<Ino, Vec<Taken>>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn waiting(&self) -> MutexGuard<'_, HashMap<u64, u32>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn take(&self, ino: Ino, owner: u64, handle: u64, life: u32, range: (u64, u64)) {
        let mut taken = self.taken();
        let all = taken.entry(ino).or_default();
        // Locks from an earlier session (`life`) ended with that session.
        all.retain(|taken| (taken.owner, taken.handle) != (owner, handle) || taken.life == life);
        match all.iter_mut().find(|taken| (taken.owner, taken.handle) == (owner, handle)) {
            Some(taken) => taken.ranges.push(range),
            None => all.push(Taken { owner, handle, life, ranges: vec![range] }),
        }
    }

    /// Forgets an owner's locks in a range. Returns true if the owner may have held a lock there.
    pub fn release(&self, ino: Ino, owner: u64, range: (u64, u64)) -> bool {
        let mut taken = self.taken();
        let Some(all) = taken.get_mut(&ino) else { return false };
        let mut found = false;
        for own in all.iter_mut().filter(|taken| taken.owner == owner) {
            found = true;
            own.ranges = own.ranges.iter().flat_map(|old| without(*old, range)).collect();
        }
        all.retain(|taken| !taken.ranges.is_empty());
        if all.is_empty() {
            taken.remove(&ino);
        }
        found
    }

    /// The node's session (`life`) in which this descriptor took its current locks.
    pub fn life(&self, ino: Ino, handle: u64) -> Option<u32> {
        let taken = self.taken();
        taken.get(&ino)?.iter().find(|taken| taken.handle == handle).map(|taken| taken.life)
    }

    pub fn wait(&self, ticket: u64, thread: u32) {
        self.waiting().insert(ticket, thread);
    }

    pub fn waited(&self, ticket: u64) {
        self.waiting().remove(&ticket);
    }

    pub fn any_waits(&self) -> bool {
        !self.waiting().is_empty()
    }

    /// Waiting requests whose thread has a signal to handle.
    pub fn interrupted(&self) -> Vec<u64> {
        let waiting: Vec<(u64, u32)> =
            self.waiting().iter().map(|(ticket, thread)| (*ticket, *thread)).collect();
        waiting.into_iter().filter(|(_, thread)| has_signal(*thread)).map(|(ticket, _)| ticket).collect()
    }
}

/// The parts of `old` that are not in `gone`.
fn without(old: (u64, u64), gone: (u64, u64)) -> impl Iterator<Item = (u64, u64)> {
    let apart = old.1 < gone.0 || gone.1 < old.0;
    let before = (!apart && old.0 < gone.0).then(|| (old.0, gone.0 - 1));
    let after = (!apart && gone.1 < old.1).then(|| (gone.1 + 1, old.1));
    apart.then_some(old).into_iter().chain(before).chain(after)
}

/// Returns whether a thread has a signal that it neither blocks nor ignores.
fn has_signal(thread: u32) -> bool {
    std::fs::read_to_string(format!("/proc/{thread}/status")).is_ok_and(|status| signals(&status) != 0)
}

fn signals(status: &str) -> u64 {
    let set = |name: &str| {
        let line = status.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        line.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok()).unwrap_or_default()
    };
    (set("SigPnd") | set("ShdPnd")) & !set("SigBlk") & !set("SigIgn")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_descriptor_has_a_life_while_it_has_locks() {
        let (locks, ino) = (Locks::default(), Ino(8));
        locks.take(ino, 1, 10, 3, (0, 99));
        assert_eq!((locks.life(ino, 10), locks.life(ino, 11)), (Some(3), None));
        assert!(locks.release(ino, 1, (10, 19)));
        assert!(locks.release(ino, 1, (0, 9)));
        assert_eq!(locks.life(ino, 10), Some(3), "bytes 20 to 99 are still locked");
        assert!(locks.release(ino, 1, (20, u64::MAX)));
        assert_eq!(locks.life(ino, 10), None);
        assert!(!locks.release(ino, 1, (0, u64::MAX)));
    }

    #[test]
    fn signals_that_are_blocked_or_ignored_do_not_count() {
        let status = "Name:\tphp\nSigPnd:\t0000000000000100\nShdPnd:\t0000000000004003\nSigBlk:\t0000000000000001\n\
                      SigIgn:\t0000000000000002\n";
        assert_eq!(signals(status), 0x4100);
    }
}
