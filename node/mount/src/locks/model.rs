//! Compares the lock bookkeeping with a model, on a node that delays, reorders and fails requests and answers.
//!
//! The model is what each process knows about each byte from the results of its calls. The node's locks are those of
//! a real tree. An owner of `fcntl` locks has two threads, so its calls overlap.

use super::*;
use crate::Then;
use crate::fake::{Node, Promise, check};
use plait_base::room::{Place, Replicated};
use plait_base::{BootEpoch, Draws, Index, ProposalId, Room, Seqno, Term};
use plait_files::{Change, Op, Query, Time, Tree};

const FILE: Ino = Ino(2);
const SLOT: Slot = Slot::ALL[0];
const BYTES: u64 = 4;
const SEEDS: u64 = 300;
const STEPS: usize = 300;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Known {
    Free,
    Locked {
        exclusive: bool,
    },
    /// The byte was locked when the node's session (`life`) ended.
    Lost,
    /// Calls have overlapped, or an error has left the state open.
    Unsure,
}

struct Call {
    owner: usize,
    range: Range,
    /// `None` for an unlock.
    wanted: Option<Wanted>,
    /// True if something else has happened to the range during the call.
    raced: bool,
    signalled: bool,
    promise: Promise,
}

struct World {
    draws: Draws,
    node: Arc<Node>,
    locks: Arc<Locks>,
    tree: Tree,
    /// Counts operations, tickets and descriptors.
    counter: u64,
    life: u32,
    waiting: Vec<(u64, Lock, Then<Answer>)>,
    handles: [u64; 4],
    known: [[Known; BYTES as usize]; 4],
    calls: Vec<Call>,
}

fn key(owner: usize) -> Key {
    Key { ino: FILE, flock: owner >= 2, owner: owner as u64 }
}

fn bytes(range: Range) -> RangeInclusive<usize> {
    range.0 as usize..=range.1.min(BYTES - 1) as usize
}

impl World {
    fn apply(&mut self, change: Change) -> Result<Answer, Errno> {
        self.counter += 1;
        let place = Place { index: Index(self.counter), term: Term(1), seqno: Seqno(self.counter) };
        let id = ProposalId { slot: SLOT, epoch: BootEpoch(1), room: Room::Files, counter: self.counter };
        let op = Op { time: Time(0), life: None, change }.encode();
        let answer = self.tree.apply(place, id, &op, &mut 1000).expect("the budget is enough");
        self.tree.publish();
        answer
    }

    fn in_tree(&self) -> Vec<Lock> {
        let Ok(Answer::Locks(locks)) = self.tree.ask(&Query::Locks { ino: FILE }).0 else {
            panic!("no locks")
        };
        locks
    }

    /// The kind of an owner's lock on a byte in the tree; `None` if it has none.
    fn kind(&self, owner: usize, byte: usize) -> Option<bool> {
        let covers = |lock: &Lock| lock.owner == owner as u64 && bytes((lock.from, lock.to)).contains(&byte);
        self.in_tree().into_iter().find(covers).map(|lock| lock.exclusive)
    }

    fn begin_life(&mut self) {
        let Ok(Answer::Life(life)) = self.apply(Change::Begin { slot: SLOT }) else { panic!("no life") };
        self.life = life;
        let locked = self.known.iter_mut().flatten().filter(|known| matches!(known, Known::Locked { .. }));
        locked.for_each(|known| *known = Known::Lost);
        self.calls.iter_mut().for_each(|call| call.raced = true);
    }

    fn try_lock(&mut self, lock: Lock, ticket: Option<u64>, then: Then<Answer>) {
        match (self.apply(Change::Lock { ino: FILE, lock: Lock { life: self.life, ..lock } }), ticket) {
            (Err(Errno::Again), Some(ticket)) => self.waiting.push((ticket, lock, then)),
            (answer, _) => self.node.answer_later(then, answer.map(|_| Answer::Life(self.life))),
        }
    }

    fn retry_waiting(&mut self) {
        for (ticket, lock, then) in std::mem::take(&mut self.waiting) {
            self.try_lock(lock, Some(ticket), then);
        }
    }

    /// Lets the node handle a request. After `NotConnected` nothing was done, and after `Io` that is unknown.
    fn serve(&mut self, may_fail: bool) {
        let Some((request, then)) = self.node.next_request(&mut self.draws) else { return };
        let failure =
            (may_fail && self.draws.chance(150)).then(|| *self.draws.pick(&[Errno::NotConnected, Errno::Io]));
        let change = match request {
            Request::Interrupt { ticket } => {
                for (.., then) in self.waiting.extract_if(.., |waiting| waiting.0 == ticket) {
                    self.node.answer_later(then, Err(Errno::Interrupted));
                }
                return;
            }
            Request::Lock { lock, ticket, .. } if failure.is_none() => {
                return self.try_lock(lock, ticket, then);
            }
            Request::Lock { ino, lock, .. } => Change::Lock { ino, lock: Lock { life: self.life, ..lock } },
            Request::Unlock { ino, lock } => Change::Unlock { ino, lock: Lock { life: self.life, ..lock } },
            other => panic!("{other:?}"),
        };
        if failure.is_none() || failure == Some(Errno::Io) && self.draws.chance(500) {
            let _ = self.apply(change);
        }
        self.node.answer_later(then, failure.map_or(Ok(Answer::Done), Err));
    }

    fn call(&mut self) {
        let owner = self.draws.below(4) as usize;
        let (key, busy) = (key(owner), self.calls.iter().filter(|call| call.owner == owner).count());
        if busy == 0 && self.draws.chance(100) {
            return self.close(owner);
        }
        if busy >= if key.flock { 1 } else { 2 } {
            return;
        }
        let from = self.draws.below(BYTES);
        let range = if key.flock { WHOLE_FILE } else { (from, self.draws.between(from, BYTES - 1)) };
        self.counter += 1;
        let (exclusive, waits) = (self.draws.chance(500), self.draws.chance(500));
        let wanted =
            Wanted { ticket: self.counter, handle: self.handles[owner], range, exclusive, pid: 1, waits };
        let (wanted, promise) = (self.draws.chance(650).then_some(wanted), Promise::default());
        let others = self.calls.iter_mut().filter(|call| call.owner == owner && overlap(call.range, range));
        let raced = others.map(|call| call.raced = true).count() > 0;
        match wanted {
            Some(wanted) => self.locks.lock(key, wanted, promise.callback()),
            None => self.locks.unlock(key, range, promise.callback()),
        }
        self.calls.push(Call { owner, range, wanted, raced, signalled: false, promise });
    }

    /// Closes an owner's descriptor and opens another. The kernel gives it the same owner's id.
    fn close(&mut self, owner: usize) {
        self.locks.release(FILE, self.handles[owner]);
        self.counter += 1;
        (self.handles[owner], self.known[owner]) = (self.counter, [Known::Free; BYTES as usize]);
    }

    fn signal(&mut self, place: usize) {
        if let Some(Call { wanted: Some(wanted), signalled, .. }) = self.calls.get_mut(place) {
            *signalled = true;
            self.locks.interrupt(wanted.ticket);
        }
    }

    /// Learns from a call that has returned.
    fn returned(&mut self, call: &Call, outcome: Result<(), Errno>) -> Result<(), String> {
        let owner = call.owner;
        check(outcome != Err(Errno::Interrupted) || call.signalled, || {
            "interrupted without a signal".into()
        })?;
        for byte in bytes(call.range) {
            let released = call.wanted.is_none() && outcome.is_ok() && !call.raced;
            check(!released || self.kind(owner, byte).is_none(), || {
                format!("{owner} keeps {byte} after its unlock")
            })?;
            let known = &mut self.known[owner][byte];
            *known = match (call.wanted, outcome) {
                _ if call.raced => Known::Unsure,
                (None, _) => Known::Free,
                (Some(Wanted { exclusive, .. }), Ok(())) => Known::Locked { exclusive },
                (_, Err(errno)) if *known == Known::Free || errno != Errno::Io && !key(owner).flock => *known,
                _ => Known::Unsure,
            };
        }
        Ok(())
    }

    /// Each owner and byte that no call is changing, with what the owner knows of it.
    fn at_rest(&self) -> Vec<(usize, usize, Known)> {
        let all = (0..4).flat_map(|owner| bytes(WHOLE_FILE).map(move |byte| (owner, byte)));
        let changing = |owner, byte| {
            self.calls.iter().any(|call| call.owner == owner && bytes(call.range).contains(&byte))
        };
        all.filter(|(owner, byte)| !changing(*owner, *byte))
            .map(|(owner, byte)| (owner, byte, self.known[owner][byte]))
            .collect()
    }

    /// No process loses a lock without noticing it.
    fn judge(&mut self) -> Result<(), String> {
        while let Some(place) = self.calls.iter().position(|call| call.promise.outcome().is_some()) {
            let call = self.calls.remove(place);
            self.returned(&call, call.promise.outcome().expect("it has returned"))?;
        }
        for (owner, byte, known) in self.at_rest() {
            let right = match known {
                Known::Locked { exclusive } => self.kind(owner, byte) == Some(exclusive),
                Known::Lost => {
                    self.locks.life(FILE, self.handles[owner]).is_some_and(|life| life != self.life)
                }
                Known::Free | Known::Unsure => true,
            };
            check(right, || {
                format!("{owner} has {byte} as {known:?}, and the tree has {:?}", self.in_tree())
            })?;
        }
        Ok(())
    }

    /// Without faults, every lock that nobody holds is released, and only calls that wait for a lock remain.
    fn settle(&mut self) -> Result<(), String> {
        for _ in 0..10 {
            self.locks.tend();
            self.retry_waiting();
            while !self.node.is_idle() {
                self.serve(false);
                self.node.deliver(&mut self.draws);
                self.judge()?;
            }
        }
        self.judge()?;
        let may_wait = |call: &Call| call.wanted.is_some_and(|wanted| wanted.waits) && !call.signalled;
        check(self.calls.iter().all(may_wait) && self.calls.len() == self.waiting.len(), || {
            "a call hangs".into()
        })?;
        let left = self
            .at_rest()
            .into_iter()
            .find(|(owner, byte, known)| *known == Known::Free && self.kind(*owner, *byte).is_some());
        check(left.is_none(), || format!("a lock outlives its holder: {left:?}"))
    }
}

fn run(seed: u64) -> Result<(), String> {
    let node = Arc::new(Node::default());
    let mut world = World {
        draws: Draws::new(seed, "locks", 0),
        locks: Locks::new(node.clone()),
        node,
        tree: Tree::new(),
        counter: 4,
        life: 0,
        waiting: Vec::new(),
        handles: [0, 1, 2, 3],
        known: [[Known::Free; BYTES as usize]; 4],
        calls: Vec::new(),
    };
    world.begin_life();
    for _ in 0..STEPS {
        match world.draws.below(100) {
            0 => world.begin_life(),
            1..3 => world.settle()?,
            place @ 3..7 => world.signal(place as usize - 3),
            7..12 => world.locks.tend(),
            12..20 => world.retry_waiting(),
            20..45 => world.serve(true),
            45..70 => world.node.deliver(&mut world.draws),
            _ => world.call(),
        }
        world.judge()?;
    }
    (0..world.calls.len()).for_each(|place| world.signal(place));
    world.settle()?;
    (0..4).for_each(|owner| world.close(owner));
    world.settle()?;
    check(world.locks.owners().is_empty(), || "an owner is left".into())
}

#[test]
fn locks_last_as_long_as_their_holders_and_no_longer() {
    (0..SEEDS).for_each(|seed| run(seed).unwrap_or_else(|why| panic!("seed {seed}: {why}")));
}

#[test]
fn planted_bugs_are_found() {
    use Bug::*;
    let bugs = [
        UnlockForgotten,
        UnknownLockKept,
        ReleaseKeepsLocks,
        LockPassesUnlock,
        UnlockBehindWaiter,
        NewLockHidesLoss,
    ];
    zoo::assert_found(&bugs, SEEDS, run);
}
