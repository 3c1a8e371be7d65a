//! A cluster that has a sound copy serves again, and a node that is sent all data needs it only once.
//!
//! Why it must hold:
//! - A node serves only if it votes. So if all three serve and one loses its disk, two voters are left.
//! - A forced recovery needs no other node. It replays the log, and elects its node.
//! - A snapshot holds only committed entries. So a node can use a whole snapshot however long it took, and whoever
//!   leads by then. Both other nodes keep the entries after it from the offer on, so the node goes on with the log.
//!
//! These checks do not wait for the clients to stop, because a node may well rejoin an idle cluster and never a busy
//! one. `live` checks at the end that the recovery which [`plait_base::reach::way`] chose has worked.
//! Not checked: a second snapshot after another fault or an election. The new leader may have cut its log before it
//! heard of the first one.

use super::Look;
use plait_base::reach::Way;
use plait_base::{Index, Slot};

/// Longest time for which the process of a forced recovery may run, in nanoseconds.
pub const BOOTSTRAP_NS_MAX: u64 = 10_000_000_000;

/// Checks the way that is left after `wiped` lost its disk while all three nodes served.
pub fn wiped_while_all_served(wiped: Slot, way: Way) -> Result<(), String> {
    match way {
        Way::Election => Ok(()),
        _ => {
            Err(format!("all three nodes served, {wiped} was wiped, and the two others can't elect a leader"))
        }
    }
}

/// Checks how long the process of a forced recovery has been running.
pub fn bootstraps(slot: Slot, for_ns: u64) -> Result<(), String> {
    if for_ns <= BOOTSTRAP_NS_MAX {
        return Ok(());
    }
    Err(format!("the forced recovery from {slot} has not ended after {} s", for_ns / 1_000_000_000))
}

/// Checks that a node still has the entries after the snapshot at `index`, which `receiver` begins to fetch.
pub fn continues_snapshot(node: &Look, receiver: Slot, index: Index) -> Result<(), String> {
    let first = node.status.log_first_index;
    if first <= index.next().0 {
        return Ok(());
    }
    Err(format!(
        "{receiver} was offered a snapshot as of entry {}, and {} has cut its log before {first}",
        index.0, node.slot
    ))
}

/// The last snapshot that a process was sent since it last served.
#[derive(Debug, Clone, Copy)]
pub struct Transfer {
    pub begun_ns: u64,
    pub term: u64,
    /// When its last row arrived; `None` until then.
    pub whole_ns: Option<u64>,
    pub is_installed: bool,
}

impl Transfer {
    /// Checks that the node may give this snapshot up. `is_needless` is true if its log has come as far.
    pub fn dropped(&self, slot: Slot, is_needless: bool, why: &str) -> Result<(), String> {
        if self.whole_ns.is_none() || is_needless {
            return Ok(());
        }
        Err(format!("{slot} has received a whole snapshot, and drops it: {why}"))
    }

    /// Checks that the node may need another snapshot, in `term`, although no other fault has struck since this one
    /// began.
    pub fn repeated(&self, slot: Slot, term: u64) -> Result<(), String> {
        if !self.is_installed || term != self.term {
            return Ok(());
        }
        Err(format!("{slot} has installed a snapshot, and needs another one before it has served"))
    }
}
