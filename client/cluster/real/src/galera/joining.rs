//! Lets two servers join a Primary component one after the other.
//!
//! A joiner takes some seconds to ask for its state transfer. If clients write and another server enters the cluster in
//! that time, Galera 26.4 sends the joiner write sets that it has queued already. The joiner then fails with
//! "Unsupported WS version: 0", and leaves the cluster.

use super::position::{self, Copy};
use crate::keeper::Keeper;
use plait_supervisor::fail::Res;
use plait_supervisor::home::Lock;
use std::time::{Duration, Instant};

/// Longest wait for the other joiner, at a timing scale of 1. It may be paused or cut off.
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A server's turn to join. The other joiner may start when this is dropped.
#[derive(Default)]
pub struct Joining {
    _turn: Option<Lock>,
    waits_since: Option<Instant>,
}

impl Joining {
    /// Takes the turn if it is needed. False while the other joiner has it.
    pub fn may_start(&mut self, keeper: &Keeper, copies: &[Copy; 3]) -> Res<bool> {
        let Some(turn) = Lock::take(&keeper.place.run().join("galera-joining.lock"), Duration::ZERO)? else {
            let waited = self.waits_since.get_or_insert_with(Instant::now).elapsed();
            return Ok(waited >= WAIT_MAX * keeper.scale);
        };

        // Without a Primary component, both servers may be needed to make one. A new cluster has no clients yet.
        let has_primary = keeper.slot.others().any(|other| position::may_be_alone(&keeper.place, other));
        let is_new = copies.iter().filter(|copy| **copy == Copy::Empty).count() > 1;
        self._turn = (has_primary && !is_new).then_some(turn);
        Ok(true)
    }
}
