//! The mount's background thread. It hashes large writes for the node's thread, and does what is due by the clock.

use crate::serve::Server;
use plait_files::Ino;
use std::sync::Weak;
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::time::{Duration, Instant};

/// How often old buffered writes are sent, and failed releases of locks are repeated.
const TICK: Duration = Duration::from_millis(250);

/// Runs until the mount ends. `large` names the files whose next write must be hashed.
pub(crate) fn attend(server: &Weak<Server>, large: &Receiver<Ino>) {
    let mut tick = Instant::now() + TICK;
    loop {
        let file = large.recv_timeout(tick.saturating_duration_since(Instant::now()));
        let Some(server) = server.upgrade() else { return };
        match file {
            Ok(ino) => server.writes.run(ino),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
        let now = Instant::now();
        if now >= tick {
            tick = now + TICK;
            server.writes.pass_on_old(now);
            server.locks.tend();
        }
    }
}
