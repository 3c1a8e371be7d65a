//! The mount's background thread. Other threads hand it the work that they can't do themselves.

use crate::serve::Server;
use crate::writes::GATHERED_FOR_MAX;
use plait_files::{Ino, Request};
use std::sync::Weak;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::Duration;

/// How often the threads that wait for a lock are checked for signals.
const SIGNALS_EVERY: Duration = Duration::from_millis(50);

pub(crate) enum Task {
    /// The next write of this file is large, and must be hashed.
    Write(Ino),
    /// A process waits for a lock.
    Watch,
}

/// Runs until the mount ends.
pub(crate) fn attend(server: &Weak<Server>, inbox: &Receiver<Task>) {
    let mut every = GATHERED_FOR_MAX;
    loop {
        let task = inbox.recv_timeout(every);
        let Some(server) = server.upgrade() else { return };
        match task {
            Ok(Task::Write(ino)) => server.writes.run(ino),
            Ok(Task::Watch) | Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        server.writes.pass_on_old();
        for ticket in server.locks.interrupted() {
            server.backend.ask(Request::Interrupt { ticket }, Box::new(|_| {}));
        }
        every = if server.locks.any_waits() { SIGNALS_EVERY } else { GATHERED_FOR_MAX };
    }
}
