//! The thread that takes a node's turns at the pages of one file.
//!
//! A turn is an exclusive lock of the file, on a byte that no program can name. A node that waits for it has a shared lock
//! on the next byte. The holder looks for that from time to time, so a file that one node maps alone stays with that node.
//! Invariant: the lock is released only after the changed pages are stored, and no process can change another.

use super::{Mappings, Phase};
use crate::locks::{Key, Range, Wanted};
use plait_files::{Answer, Errno, Ino, Query, Request};
use std::hash::{BuildHasher, RandomState};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{io, thread};

/// Stands for the descriptor of a turn's lock. No open file has this number.
pub(super) const HANDLE: u64 = 0;
/// The bytes that are locked. The locks of programs end at `i64::MAX`.
const TURN: Range = (1 << 63, 1 << 63);
const REQUEST: Range = (TURN.0 + 1, TURN.0 + 1);
/// The shortest turn. The pauses between two looks for another node's request double from this up to the maximum.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(250);
const STACK_BYTES: usize = 256 << 10;

pub(super) enum Event {
    /// The last writable descriptor is closed.
    Closed,
    ReadHeld,
    /// The kernel has dropped the pages, during the turn with this number.
    Dropped(u64),
}

/// Its steps return `None` once the mount has ended.
struct Turns {
    mappings: Weak<Mappings>,
    ino: Ino,
    /// The owner of the turn's lock. It is random, so that the node knows its own lock among those of the file.
    owner: u64,
    events: Receiver<Event>,
}

fn spawn(work: impl FnOnce() + Send + 'static) -> io::Result<()> {
    thread::Builder::new().name("mount-mapping".to_owned()).stack_size(STACK_BYTES).spawn(work).map(drop)
}

/// Starts a request, and waits for its answer.
fn wait_for<T: Send + 'static>(start: impl FnOnce(Box<dyn FnOnce(T) + Send>)) -> Option<T> {
    let (sender, answer) = channel();
    start(Box::new(move |outcome| drop(sender.send(outcome))));
    answer.recv().ok()
}

/// Starts the thread. It ends when no read waits for another turn.
pub(super) fn start(mappings: &Arc<Mappings>, ino: Ino) -> io::Result<Sender<Event>> {
    let (sender, events) = channel();
    let turns =
        Turns { mappings: Arc::downgrade(mappings), ino, owner: RandomState::new().hash_one(ino), events };
    spawn(move || _ = (0..).try_for_each(|number| turns.take(number)))?;
    Ok(sender)
}

impl Turns {
    /// Takes one turn. Returns `None` if it was the last.
    fn take(&self, number: u64) -> Option<()> {
        let outcome = self.acquire()?;
        self.enter(if outcome.is_ok() { Phase::Own } else { Phase::Awaited })?;
        for read in self.mappings.upgrade()?.pages.take_held(self.ino) {
            (read.then)(outcome);
        }

        if outcome.is_ok() {
            self.keep()?;
            self.drop_pages(number)?;
            let writes = self.mappings.upgrade()?.writes.clone();
            wait_for(|then| writes.settled(self.ino, move || then(())))?;
            self.unlock(TURN)?;
        }
        self.go_on()
    }

    fn enter(&self, next: Phase) -> Option<()> {
        let mappings = self.mappings.upgrade()?;
        mappings.files().get_mut(&self.ino)?.turn.as_mut()?.0 = next;
        Some(())
    }

    /// The two locks have different owners, because a refused `flock` costs its owner all other locks.
    fn key(&self, range: Range) -> Key {
        Key { ino: self.ino, flock: true, owner: self.owner ^ u64::from(range == REQUEST) }
    }

    fn lock(&self, range: Range) -> Option<Result<(), Errno>> {
        let locks = self.mappings.upgrade()?.locks.clone();
        let is_turn = range == TURN;
        let wanted = Wanted {
            // The kernel numbers its requests from 0 upwards.
            ticket: u64::MAX - self.ino.0,
            handle: if is_turn { HANDLE } else { u64::MAX },
            range,
            exclusive: is_turn,
            pid: std::process::id(),
            waits: is_turn,
        };
        wait_for(|then| locks.lock(self.key(range), wanted, then))
    }

    /// A release that fails is repeated by [`Locks`](crate::locks::Locks).
    fn unlock(&self, range: Range) -> Option<()> {
        let locks = self.mappings.upgrade()?.locks.clone();
        wait_for(|then| locks.unlock(self.key(range), range, then)).map(drop)
    }

    fn acquire(&self) -> Option<Result<(), Errno>> {
        let outcome = match self.lock(REQUEST)? {
            Ok(()) => self.lock(TURN)?,
            refused => refused,
        };
        self.unlock(REQUEST).map(|()| outcome)
    }

    /// Returns when the file is closed, another node asks for its turn, or the lock has ended with the node's session.
    fn keep(&self) -> Option<()> {
        let mut pause = PAUSE_MIN;
        loop {
            match self.events.recv_timeout(pause) {
                Ok(Event::Closed) | Err(RecvTimeoutError::Timeout) => {}
                Ok(Event::ReadHeld | Event::Dropped(_)) => continue,
                Err(RecvTimeoutError::Disconnected) => return None,
            }
            pause = PAUSE_MAX.min(pause * 2);

            let mappings = self.mappings.upgrade()?;
            if mappings.files().get(&self.ino)?.writable.is_empty() {
                return Some(());
            }
            // A node that is cut off gets no answer. It keeps its pages, but the log refuses them if its session ends.
            let question = Request::Ask(Query::Locks { ino: self.ino });
            if let Ok(Answer::Locks(held)) = wait_for(|then| mappings.backend.ask(question, then))? {
                let is_own = held.iter().any(|lock| lock.from == TURN.0 && lock.owner == self.owner);
                if !is_own || held.iter().any(|lock| lock.from == REQUEST.0) {
                    return Some(());
                }
            }
        }
    }

    /// Makes the kernel write back and drop the pages, so that the next access of a process reads them again.
    ///
    /// The kernel waits at each page that is being read, and such a read waits for the next turn. So an attempt leaves
    /// out the reads that are held when it begins, and each later read starts another attempt. The first to end counts.
    fn drop_pages(&self, number: u64) -> Option<()> {
        self.enter(Phase::Ending)?;
        loop {
            let is_started = self.attempt_to_drop(number)?.is_ok();
            loop {
                match self.events.recv_timeout(PAUSE_MAX) {
                    Ok(Event::Dropped(turn)) if turn == number => return Some(()),
                    Ok(Event::ReadHeld) => break,
                    Err(RecvTimeoutError::Timeout) if !is_started => break,
                    Err(RecvTimeoutError::Disconnected) => return None,
                    Ok(Event::Closed | Event::Dropped(_)) | Err(RecvTimeoutError::Timeout) => {}
                }
            }
        }
    }

    fn attempt_to_drop(&self, number: u64) -> Option<io::Result<()>> {
        let mappings = self.mappings.upgrade()?;
        let events = mappings.files().get(&self.ino)?.turn.as_ref()?.1.clone();
        let (ino, pages, kernel) = (self.ino, mappings.pages.clone(), mappings.kernel.get()?.clone());
        Some(spawn(move || {
            pages.drop_now(&kernel, ino);
            // The thread has ended if another attempt was faster.
            let _ = events.send(Event::Dropped(number));
        }))
    }

    /// Returns `None`, and forgets the thread, unless a read waits for another turn.
    fn go_on(&self) -> Option<()> {
        let mappings = self.mappings.upgrade()?;
        let mut files = mappings.files();
        let file = files.get_mut(&self.ino)?;
        if !mappings.pages.held(self.ino).is_empty() {
            file.turn.as_mut()?.0 = Phase::Awaited;
            return Some(());
        }

        file.turn = None;
        if file.writable.is_empty() {
            files.remove(&self.ino);
        }
        None
    }
}
