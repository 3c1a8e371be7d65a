//! Lets the mount's thread ask the machine itself, while the main loop waits for its next input.
//!
//! Reading a small file takes five questions. Waking the node's thread for each would cost more than all their answers.
//! Invariant: the machine sees the same order of requests, and the kernel the same order of answers and invalidations,
//! as without the shortcut. So it is taken only while no request is queued, and the kernel is answered under its lock.

use super::{Drive, panic_text};
use crate::clock::Clock;
use crate::exit::Exit;
use plait_mount::Then;
use plait_replica::tree::{Answer, Errno, Query, Request};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

/// Holds the main loop's state. The loop locks it for each round.
#[derive(Default)]
pub struct Seat(Arc<Mutex<Option<Drive>>>);

/// A way to a [`Seat`] for other threads. It never waits for the lock.
#[derive(Clone, Default)]
pub struct Shortcut(Weak<Mutex<Option<Drive>>>);

impl Seat {
    pub fn shortcut(&self) -> Shortcut {
        Shortcut(Arc::downgrade(&self.0))
    }

    fn lock(&self) -> MutexGuard<'_, Option<Drive>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn put(&self, drive: Drive) {
        *self.lock() = Some(drive);
    }

    pub(super) fn with<T>(&self, work: impl FnOnce(&mut Drive) -> T) -> T {
        work(self.lock().as_mut().expect("the main loop has put its state here"))
    }

    pub(super) fn take(&self) -> Drive {
        self.lock().take().expect("the main loop has put its state here")
    }
}

impl Shortcut {
    /// Calls `then` with the answer, or gives it back if the request must go through the queue.
    pub fn ask(&self, request: &Request, then: Then<Answer>) -> Option<Then<Answer>> {
        let Some(seat) = self.0.upgrade() else { return Some(then) };
        let Ok(mut held) = seat.try_lock() else { return Some(then) };
        let Some(answer) = held.as_mut().and_then(|drive| drive.ask_at_once(request)) else {
            return Some(then);
        };
        // The kernel gets no part of this answer, and its receiver goes on to read the disk.
        if matches!(request, Request::Ask(Query::Parts { .. })) {
            drop(held);
        }
        then(answer);
        None
    }
}

impl Drive {
    fn ask_at_once(&mut self, request: &Request) -> Option<Result<Answer, Errno>> {
        let has_queue = !self.parts.inbox.asked.is_empty() || !self.ready.asked.is_empty();
        if has_queue || self.exit.is_some() || self.parts.replica.is_sql_lent() {
            return None;
        }
        let (now, mut out) = (self.parts.clock.now(), Vec::new());
        let answer =
            catch_unwind(AssertUnwindSafe(|| self.parts.replica.ask_files_at_once(now, request, &mut out)));
        // After a panic the request goes into the queue, which wakes the main loop.
        let answer = answer.map_err(|panic| self.exit = Some(Exit::Bug(panic_text(&*panic)))).ok()?;
        for output in out {
            self.exit = self.put_out(output).or(self.exit.take());
        }
        self.requests += u64::from(answer.is_some());
        answer
    }
}
