//! Records the times, random seeds and ids that a session draws, so that another session can be given the same.
//!
//! Statement-based replication does this too. `plait test` compares a run with serial ones in this way.
//! A draw is known by its position. That is part of the session's state, so a statement that runs again overwrites its earlier draws.

use crate::function::Checks;
use plait_base::Wall;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The numbers of statements and of ids that a session has had.
#[derive(Debug, Clone, Copy, Default)]
pub struct DrawPosition {
    statements: u32,
    ids: u32,
}

#[derive(Debug, Default)]
struct Values {
    times_and_seeds: BTreeMap<u32, (Wall, u64)>,
    ids: BTreeMap<u32, i64>,
}

/// A handle to the draws of one session. They outlast the session and its node.
#[derive(Debug, Clone, Default)]
pub struct DrawLog {
    values: Arc<Mutex<Values>>,
    is_replayed: bool,
}

impl PartialEq for DrawLog {
    fn eq(&self, other: &DrawLog) -> bool {
        Arc::ptr_eq(&self.values, &other.values)
    }
}

impl Eq for DrawLog {}

impl DrawLog {
    /// A handle that gives out the recorded values. After their end, the session keeps its own.
    pub fn replayed(&self) -> DrawLog {
        DrawLog { values: Arc::clone(&self.values), is_replayed: true }
    }

    fn values(&self) -> MutexGuard<'_, Values> {
        self.values.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn exchange<T: Copy>(&self, values: &mut BTreeMap<u32, T>, position: &mut u32, own: T) -> T {
        *position += 1;
        if !self.is_replayed {
            values.insert(*position, own);
        }
        values.get(position).copied().unwrap_or(own)
    }

    pub(crate) fn statement(&self, position: &mut DrawPosition, checks: &mut Checks) {
        let own = (checks.now, checks.seed);
        (checks.now, checks.seed) =
            self.exchange(&mut self.values().times_and_seeds, &mut position.statements, own);
    }

    pub(crate) fn id(&self, position: &mut DrawPosition, own: i64) -> i64 {
        self.exchange(&mut self.values().ids, &mut position.ids, own)
    }
}
