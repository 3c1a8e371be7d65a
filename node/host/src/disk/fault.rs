//! Makes a node's storage answer as a full or a slow disk would. The real disk is not affected.
//!
//! The effects are those of the simulator's faults `full` and `slow_disk`. A full disk refuses every write of the log,
//! although a real one may still have room in the preallocated segment.

use std::io;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The injected faults of a disk. The default is none.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    pub full: bool,
    /// Time that is added to each sync.
    pub sync: Duration,
}

/// The rule in force, shared by the threads of the log, the checkpoints and the contents.
#[derive(Debug, Default, Clone)]
pub(super) struct Injected(Arc<(Mutex<Rule>, Condvar)>);

impl Injected {
    fn rule(&self) -> MutexGuard<'_, Rule> {
        self.0.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns true if the rule has changed.
    pub fn set(&self, rule: Rule) -> bool {
        let before = std::mem::replace(&mut *self.rule(), rule);
        self.0.1.notify_all();
        before != rule
    }

    /// Fails while the disk is full.
    pub fn check_space(&self) -> io::Result<()> {
        match self.rule().full {
            true => Err(io::Error::new(io::ErrorKind::StorageFull, "no space left on device (injected)")),
            false => Ok(()),
        }
    }

    /// Waits as long as a slow disk would. The wait ends early if the disk becomes faster.
    pub fn delay_sync(&self) {
        let rule = self.rule();
        let delay = rule.sync;
        if !delay.is_zero() {
            drop(self.0.1.wait_timeout_while(rule, delay, |rule| rule.sync >= delay));
        }
    }
}
