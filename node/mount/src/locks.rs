//! Tracks the locks that processes take through this mount, and releases them when their holders are gone.
//!
//! A release must not be lost, because a process that has ended can't repeat it. So a range stays *owed* until the
//! node has confirmed its release. The same holds for a lock whose request has an unknown outcome.
//! Invariant: an owner's release is never in flight together with one of its requests for a lock. So a repeated
//! release can't take a newer lock away.
//!
//! A lock ends with its node's session (`life`). A later write through the same descriptor must fail, because
//! another process may now hold the lock. So each change carries the session in which its descriptor took
//! locks.

use crate::Backend;
use crate::zoo::{self, Bug};
use plait_base::Slot;
use plait_files::{Answer, Errno, Ino, Lock, Request};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// First and last byte.
pub(crate) type Range = (u64, u64);
pub(crate) const WHOLE_FILE: Range = (0, i64::MAX as u64);
/// No session (`life`) has this number, so every change under such a lock fails.
const LOST: u32 = 0;

/// Receives the outcome of a request.
type Done = Box<dyn FnOnce(Result<(), Errno>) + Send>;

/// An owner of locks on one file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Key {
    pub ino: Ino,
    pub flock: bool,
    /// The kernel's id of a process (`fcntl`), or of an open file (`flock`, `F_OFD_SETLK`).
    pub owner: u64,
}

impl Key {
    pub fn lock(self, (from, to): Range, exclusive: bool, pid: u32) -> Lock {
        // The node fills in `slot` and `life`.
        Lock { slot: Slot::ALL[0], life: 0, owner: self.owner, pid, flock: self.flock, exclusive, from, to }
    }

    fn all_of(ino: Ino) -> RangeInclusive<Key> {
        Key { ino, flock: false, owner: 0 }..=Key { ino, flock: true, owner: u64::MAX }
    }
}

/// A process's request for a lock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wanted {
    /// The kernel's number of the request.
    pub ticket: u64,
    /// The descriptor through which the lock is taken.
    pub handle: u64,
    pub range: Range,
    pub exclusive: bool,
    pub pid: u32,
    /// True if the process waits while another owner has the lock.
    pub waits: bool,
}

struct Pending {
    wanted: Wanted,
    /// True once the request is sent to the node.
    sent: bool,
    /// True if the process has got a signal.
    signalled: bool,
    then: Done,
}

/// A range that a process has locked.
#[derive(Debug, Clone, Copy)]
struct Held {
    range: Range,
    handle: u64,
    life: u32,
}

#[derive(Default)]
struct Owner {
    held: Vec<Held>,
    /// Ranges that the tree may have locked for this owner, although no process holds them.
    owed: Vec<Range>,
    /// True while the release of an owed range is in flight.
    releasing: bool,
    /// The processes that wait until nothing is owed.
    unlocking: Vec<Done>,
    pending: Vec<Pending>,
}

/// Something to do once the table is no longer locked.
enum Step {
    Lock(Wanted),
    Unlock(Range),
    Interrupt(u64),
    Tell(Done, Result<(), Errno>),
}

impl Owner {
    fn is_idle(&self) -> bool {
        self.held.is_empty() && self.owed.is_empty() && !self.releasing && self.pending.is_empty()
    }

    fn let_go(&mut self, gone: Range) {
        let rest = |held: Held| without(held.range, gone).map(move |range| Held { range, ..held });
        self.held = self.held.iter().copied().flat_map(rest).collect();
    }

    fn owe(&mut self, range: Range) {
        self.settle(range);
        self.owed.push(range);
    }

    fn settle(&mut self, gone: Range) {
        self.owed = self.owed.iter().flat_map(|owed| without(*owed, gone)).collect();
    }

    /// Decides what can be sent to the node, and who can be answered.
    fn advance(&mut self, steps: &mut Vec<Step>) {
        let is_clear = self.owed.is_empty() && !self.releasing;
        // A request that waits for another owner could delay a release for ever. So it is withdrawn and sent again.
        let withdraws = !is_clear && !zoo::on(Bug::UnlockBehindWaiter);
        for Pending { wanted, sent, signalled, .. } in &mut self.pending {
            if *sent && wanted.waits && (*signalled || withdraws) {
                steps.push(Step::Interrupt(wanted.ticket));
            } else if !*sent && (is_clear || zoo::on(Bug::LockPassesUnlock)) {
                *sent = true;
                steps.push(Step::Lock(*wanted));
            }
        }
        if is_clear {
            steps.extend(self.unlocking.drain(..).map(|then| Step::Tell(then, Ok(()))));
        } else if !self.releasing && !self.pending.iter().any(|pending| pending.sent) {
            self.releasing = true;
            steps.push(Step::Unlock(self.owed[0]));
        }
    }

    /// Takes the node's answer to a request for a lock: the session (`life`) in which the lock is valid.
    fn locked(&mut self, flock: bool, ticket: u64, answer: Result<u32, Errno>, steps: &mut Vec<Step>) {
        let place = self.pending.iter().position(|pending| pending.wanted.ticket == ticket);
        let pending = self.pending.remove(place.expect("this request is in flight"));
        let Wanted { range, handle, waits, .. } = pending.wanted;
        match answer {
            Ok(life) => {
                self.let_go(range);
                self.settle(range);
                self.held.push(Held { range, handle, life });
            }
            // `flock` gives up its old lock before it waits for one of the other kind.
            Err(Errno::Again | Errno::Interrupted) if flock && !self.held.is_empty() => {
                self.held.clear();
                self.owe(range);
            }
            Err(errno) if errno == Errno::Io || flock && waits => self.doubt(range),
            Err(_) => {}
        }
        match answer {
            Err(Errno::Interrupted) if !pending.signalled => {
                self.pending.push(Pending { sent: false, ..pending })
            }
            _ => steps.push(Step::Tell(pending.then, answer.map(drop))),
        }
    }

    /// Handles a request that may or may not have changed the locks in its range. Those that the process holds count
    /// as lost, because their kind is unknown. The rest of the range is released.
    fn doubt(&mut self, range: Range) {
        if !zoo::on(Bug::UnknownLockKept) {
            self.owe(range);
        }
        for at in 0..self.held.len() {
            let held = self.held[at].range;
            self.settle(held);
            if overlap(held, range) {
                self.held[at].life = LOST;
            }
        }
    }

    /// Takes the node's answer to a release. After a failure nobody is kept waiting, and the range stays owed.
    fn unlocked(&mut self, range: Range, answer: Result<(), Errno>, steps: &mut Vec<Step>) {
        self.releasing = false;
        if answer.is_ok() || zoo::on(Bug::UnlockForgotten) {
            self.settle(range);
        }
        if answer.is_err() {
            let unsent = self.pending.extract_if(.., |pending| !pending.sent).map(|pending| pending.then);
            steps.extend(self.unlocking.drain(..).chain(unsent).map(|then| Step::Tell(then, answer)));
        } else {
            self.advance(steps);
        }
    }
}

pub(crate) struct Locks {
    backend: Arc<dyn Backend>,
    owners: Mutex<BTreeMap<Key, Owner>>,
}

impl Locks {
    pub fn new(backend: Arc<dyn Backend>) -> Arc<Locks> {
        Arc::new(Locks { backend, owners: Mutex::default() })
    }

    fn owners(&self) -> MutexGuard<'_, BTreeMap<Key, Owner>> {
        self.owners.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Edits an owner, and then performs the steps that follow from that.
    fn edit(self: &Arc<Self>, key: Key, edit: impl FnOnce(&mut Owner, &mut Vec<Step>)) {
        let (mut owners, mut steps) = (self.owners(), Vec::new());
        let owner = owners.entry(key).or_default();
        edit(owner, &mut steps);
        if owner.is_idle() {
            owners.remove(&key);
        }
        drop(owners);
        steps.into_iter().for_each(|step| self.perform(key, step));
    }

    fn perform(self: &Arc<Self>, key: Key, step: Step) {
        let (locks, ino) = (self.clone(), key.ino);
        match step {
            Step::Tell(then, outcome) => then(outcome),
            Step::Interrupt(ticket) => self.backend.ask(Request::Interrupt { ticket }, Box::new(|_| {})),
            Step::Unlock(range) => {
                let unlocked = move |answer: Result<Answer, Errno>| {
                    locks.edit(key, |owner, steps| owner.unlocked(range, answer.map(drop), steps));
                };
                self.backend
                    .ask(Request::Unlock { ino, lock: key.lock(range, false, 0) }, Box::new(unlocked));
            }
            Step::Lock(Wanted { ticket, range, exclusive, pid, waits, .. }) => {
                let locked = move |answer: Result<Answer, Errno>| {
                    let life = answer.map(|answer| match answer {
                        Answer::Life(life) => life,
                        other => {
                            unreachable!("a request for a lock is answered with a life, not with {other:?}")
                        }
                    });
                    locks.edit(key, |owner, steps| {
                        owner.locked(key.flock, ticket, life, steps);
                        owner.advance(steps);
                    });
                };
                let lock = key.lock(range, exclusive, pid);
                self.backend
                    .ask(Request::Lock { ino, lock, ticket: waits.then_some(ticket) }, Box::new(locked));
            }
        }
    }

    pub fn lock(self: &Arc<Self>, key: Key, wanted: Wanted, then: Done) {
        self.edit(key, |owner, steps| {
            owner.pending.push(Pending { wanted, sent: false, signalled: false, then });
            owner.advance(steps);
        });
    }

    /// Releases an owner's locks in a range. After an error they are released as soon as that is possible.
    pub fn unlock(self: &Arc<Self>, key: Key, range: Range, then: Done) {
        self.edit(key, |owner, steps| {
            let mut ranges = owner.held.iter().map(|held| &held.range).chain(&owner.owed);
            if !ranges.any(|other| overlap(*other, range)) {
                return steps.push(Step::Tell(then, Ok(())));
            }
            owner.let_go(range);
            owner.owe(range);
            owner.unlocking.push(then);
            owner.advance(steps);
        });
    }

    /// Releases the locks that were taken through a descriptor, because its last duplicate is closed.
    pub fn release(self: &Arc<Self>, ino: Ino, handle: u64) {
        let owners = self.owners();
        let holders = owners
            .range(Key::all_of(ino))
            .filter(|(_, owner)| owner.held.iter().any(|held| held.handle == handle));
        let keys: Vec<Key> =
            holders.map(|(key, _)| *key).filter(|_| !zoo::on(Bug::ReleaseKeepsLocks)).collect();
        drop(owners);
        for key in keys {
            self.edit(key, |owner, steps| {
                let gone: Vec<Held> = owner.held.extract_if(.., |held| held.handle == handle).collect();
                match owner.held.is_empty() {
                    true => owner.owe(WHOLE_FILE),
                    false => gone.iter().for_each(|held| owner.owe(held.range)),
                }
                owner.advance(steps);
            });
        }
    }

    /// The oldest session (`life`) of the node in which this descriptor took one of its locks; `None` if it has none.
    pub fn life(&self, ino: Ino, handle: u64) -> Option<u32> {
        let owners = self.owners();
        let held = owners.range(Key::all_of(ino)).flat_map(|(_, owner)| &owner.held);
        let lives = held.filter(|held| held.handle == handle).map(|held| held.life);
        if zoo::on(Bug::NewLockHidesLoss) { lives.max() } else { lives.min() }
    }

    /// Ends the wait of a process that has got a signal. Returns false if no request for a lock has this ticket.
    pub fn interrupt(self: &Arc<Self>, ticket: u64) -> bool {
        let named = |pending: &Pending| pending.wanted.ticket == ticket;
        let key =
            self.owners().iter().find(|(_, owner)| owner.pending.iter().any(named)).map(|(key, _)| *key);
        let Some(key) = key else { return false };
        self.edit(key, |owner, steps| {
            owner
                .pending
                .iter_mut()
                .filter(|pending| named(pending))
                .for_each(|pending| pending.signalled = true);
            let unsent = owner.pending.extract_if(.., |pending| named(pending) && !pending.sent);
            steps.extend(unsent.map(|pending| Step::Tell(pending.then, Err(Errno::Interrupted))));
            owner.advance(steps);
        });
        true
    }

    /// Repeats the releases that have failed, and the interrupts that may have overtaken their request.
    pub fn tend(self: &Arc<Self>) {
        let is_due =
            |owner: &Owner| !owner.owed.is_empty() || owner.pending.iter().any(|pending| pending.signalled);
        let due: Vec<Key> =
            self.owners().iter().filter(|(_, owner)| is_due(owner)).map(|(key, _)| *key).collect();
        due.into_iter().for_each(|key| self.edit(key, Owner::advance));
    }
}

fn overlap(a: Range, b: Range) -> bool {
    a.0 <= b.1 && b.0 <= a.1
}

/// The parts of `old` that are not in `gone`.
fn without(old: Range, gone: Range) -> impl Iterator<Item = Range> {
    let apart = !overlap(old, gone);
    let before = (!apart && old.0 < gone.0).then(|| (old.0, gone.0 - 1));
    let after = (!apart && gone.1 < old.1).then(|| (gone.1 + 1, old.1));
    apart.then_some(old).into_iter().chain(before).chain(after)
}

#[cfg(test)]
mod model;
