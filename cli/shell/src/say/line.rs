//! Owns the last line of the terminal, and shows a clock there when a command has been silent for two seconds.
//!
//! Invariant: the clock never overwrites the line of a step, and both are erased before anything else is printed.

use std::io::Write;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

const SILENCE_MAX: Duration = Duration::from_secs(2);
const LOOK_EVERY: Duration = Duration::from_millis(250);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shows {
    Nothing,
    Step,
    Clock,
}

/// The content of the last line, and the time of the last output.
static LINE: Mutex<(Shows, Option<Instant>)> = Mutex::new((Shows::Nothing, None));

fn without_clock() -> MutexGuard<'static, (Shows, Option<Instant>)> {
    let mut line = LINE.lock().unwrap_or_else(PoisonError::into_inner);
    if line.0 == Shows::Clock {
        let _ = write!(std::io::stderr(), "\r\x1b[K");
        line.0 = Shows::Nothing;
    }
    line
}

/// Calls `print`, which leaves `after` on the last line.
pub(super) fn print<T>(after: Shows, print: impl FnOnce() -> T) -> T {
    let mut line = without_clock();
    if line.0 == Shows::Step {
        let _ = write!(std::io::stderr(), "\r\x1b[K");
    }

    let printed = print();
    *line = (after, Some(Instant::now()));
    printed
}

/// The clock runs until this is dropped.
pub(crate) struct Clock {
    stop: mpsc::Sender<()>,
    thread: Option<JoinHandle<()>>,
}

impl Clock {
    pub(super) fn start(text: String) -> Clock {
        let ((stop, stopped), began) = (mpsc::channel(), Instant::now());
        let run = move || {
            while stopped.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
                let mut line = LINE.lock().unwrap_or_else(PoisonError::into_inner);
                let silence = line.1.map_or(began, |last| last.max(began)).elapsed();
                if line.0 != Shows::Step && silence >= SILENCE_MAX && !super::in_background() {
                    let _ = write!(std::io::stderr(), "\r\x1b[K{text}: {} s", began.elapsed().as_secs());
                    line.0 = Shows::Clock;
                }
            }
            drop(without_clock());
        };
        Clock { stop, thread: std::thread::Builder::new().spawn(run).ok() }
    }
}

impl Drop for Clock {
    fn drop(&mut self) {
        let _ = self.stop.send(());
        let _ = self.thread.take().map(JoinHandle::join);
    }
}
