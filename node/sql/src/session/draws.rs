//! Records the times, random seeds and ids that a session draws, so that another session can be given the same.
//!
//! Statement-based replication does this too. `plait test` compares a run with serial ones in this way.
//! A draw is known by its position. That is part of the session's state, so a statement that runs again overwrites its earlier draws.

use crate::function::Checks;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// This bounds the memory of an endless loop.
const DRAWS_MAX: usize = 1 << 20;

/// The numbers of statements and of ids that a session has had.
#[derive(Debug, Clone, Copy, Default)]
pub struct DrawPosition {
    statements: u32,
    ids: u32,
}

/// The values that a session has drawn, in their order.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Drawn {
    /// The time of each statement in microseconds, and its seed.
    pub statements: Vec<(i64, u64)>,
    pub ids: Vec<i64>,
}

/// A handle to the draws of one session. They outlast the session and its node.
#[derive(Debug, Clone, Default)]
pub struct DrawLog {
    values: Arc<Mutex<Drawn>>,
    is_replayed: bool,
}

impl PartialEq for DrawLog {
    fn eq(&self, other: &DrawLog) -> bool {
        Arc::ptr_eq(&self.values, &other.values)
    }
}

impl Eq for DrawLog {}

impl DrawLog {
    /// A log that gives out these values. After their end, the session keeps its own.
    pub fn replaying(values: Drawn) -> DrawLog {
        DrawLog { values: Arc::new(Mutex::new(values)), is_replayed: true }
    }

    pub fn values(&self) -> MutexGuard<'_, Drawn> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn exchange<T: Copy>(&self, values: &mut Vec<T>, position: &mut u32, own: T) -> T {
        let at = *position as usize;
        *position += 1;

        match values.get_mut(at) {
            Some(recorded) if self.is_replayed => return *recorded,
            Some(recorded) => *recorded = own,
            None if at < DRAWS_MAX => values.push(own),
            None => {}
        }
        own
    }

    pub(crate) fn statement(&self, position: &mut DrawPosition, checks: &mut Checks) {
        let own = (checks.now.0, checks.seed);
        (checks.now.0, checks.seed) =
            self.exchange(&mut self.values().statements, &mut position.statements, own);
    }

    pub(crate) fn id(&self, position: &mut DrawPosition, own: i64) -> i64 {
        self.exchange(&mut self.values().ids, &mut position.ids, own)
    }
}
