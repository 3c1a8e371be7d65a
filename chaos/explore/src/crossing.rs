//! Finds two statements that take conflicting locks in opposite orders.
//!
//! On a real server they can have a deadlock while both run. The simulator never shows that one, because a statement takes all its
//! locks at one instant there.
//! Source: Havelund, "Using Runtime Analysis to Guide Model Checking of Java Programs", 2000.

use plait_stage::scenario::LockMode;
use plait_stage::scenario::locks::{KeyRange, KeySpace, LockRequest, Wanted};
use std::collections::BTreeSet;

/// A lock on the keys with `from <= key < to`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Lock {
    pub space: KeySpace,
    from: Vec<u8>,
    to: Option<Vec<u8>>,
    pub mode: LockMode,
    /// False for the rest of a gap, which is granted at once.
    pub can_wait: bool,
    pub is_kept: bool,
    is_descending: bool,
}

/// The key that follows `key` directly.
fn after(key: &[u8]) -> Option<Vec<u8>> {
    Some([key, &[0]].concat())
}

impl Lock {
    pub fn of(request: &LockRequest) -> Vec<Lock> {
        let lock = |keys: &KeyRange, mode, is_kept| Lock {
            space: request.space,
            from: keys.from.clone(),
            to: keys.to.clone(),
            mode,
            can_wait: true,
            is_kept,
            is_descending: false,
        };

        match &request.wanted {
            Wanted::Key { mode, .. } if mode.is_of_table() => Vec::new(),
            Wanted::Key { key, mode, keep } => vec![lock(&KeyRange::between(key, key), *mode, *keep)],
            Wanted::Gap { keys, .. } => vec![Lock { can_wait: false, ..lock(keys, LockMode::Gap, true) }],
            Wanted::Searched { keys, rows, mode, backwards, keep } => {
                let rows =
                    rows.iter().map(|rows| Lock { is_descending: *backwards, ..lock(rows, *mode, true) });
                [lock(keys, LockMode::Gap, *keep)].into_iter().chain(rows).collect()
            }
        }
    }

    pub fn contains(&self, key: &[u8]) -> bool {
        *self.from <= *key && self.to.as_deref().is_none_or(|to| key < to)
    }

    fn blocks(&self, wanted: &Lock) -> bool {
        self.space == wanted.space
            && self.is_kept
            && wanted.can_wait
            && !self.mode.allows(wanted.mode)
            && (self.contains(&wanted.from) || wanted.contains(&self.from))
    }

    /// The first and the last of its rows.
    fn ends(&self) -> impl Iterator<Item = (KeySpace, &[u8])> {
        let last = self.to.as_deref().and_then(|to| to.strip_suffix(&[0]));
        let ends = [&self.from[..]].into_iter().chain(last);
        ends.filter(|_| self.mode != LockMode::Gap).map(|key| (self.space, key))
    }

    /// Divides a run of rows into those among `rows`, in the order of its scan.
    fn one_by_one(&self, rows: &BTreeSet<(KeySpace, &[u8])>) -> Vec<Lock> {
        if self.mode == LockMode::Gap {
            return vec![self.clone()];
        }

        let later = rows.iter().skip_while(|row| **row < (self.space, &self.from[..]));
        let own = later.take_while(|(space, key)| *space == self.space && self.contains(key));
        let mut locks: Vec<Lock> =
            own.map(|(_, key)| Lock { from: key.to_vec(), to: after(key), ..self.clone() }).collect();
        if self.is_descending {
            locks.reverse();
        }
        locks
    }
}

/// The locks of one statement, and those that its transaction has had before.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LockOrder {
    pub earlier: BTreeSet<Lock>,
    pub own: Vec<Lock>,
}

impl LockOrder {
    /// True if this statement can come to wait for the other one, while that waits for this one.
    pub fn crosses(&self, other: &LockOrder) -> bool {
        let conflict = |a: &Lock, b: &Lock| a.blocks(b) || b.blocks(a);
        if self.earlier.iter().any(|a| other.earlier.iter().any(|b| conflict(a, b))) {
            return false;
        }

        let rows = self.own.iter().chain(&other.own).flat_map(Lock::ends).collect();
        let [own, theirs] =
            [self, other].map(|it| it.own.iter().flat_map(|lock| lock.one_by_one(&rows)).collect::<Vec<_>>());

        // The other statement has the locks before `reached`. A wait for an earlier statement's lock shows in the search itself.
        let is_free = |wanted: &&Lock| !self.earlier.iter().any(|held| held.blocks(wanted));
        let mut reached = theirs.iter().take_while(is_free).count();
        let mut is_waiting = false;
        for lock in own.iter().take_while(|wanted| !other.earlier.iter().any(|held| held.blocks(wanted))) {
            if is_waiting && theirs[..reached].iter().any(|held| held.blocks(lock)) {
                return true;
            }
            if let Some(at) = theirs[..reached].iter().position(|it| conflict(lock, it)) {
                (reached, is_waiting) = (at, lock.blocks(&theirs[at]));
            }
        }
        false
    }
}
