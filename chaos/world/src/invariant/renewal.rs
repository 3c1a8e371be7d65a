//! In a run without faults, no lease expires, even if the nodes are far apart.
//!
//! Why it must hold in the profile `distant`: a node asks every L/3 = 100 ms, and a grant counts for L from its
//! request. So the next grant is in time if it takes less than 200 ms. It needs two round trips: one to the leader, and
//! the leader's heartbeat round. With delays of at most 44 ms and a jitter of at most 2 ms, that is 184 ms.
//! A node that never gets a lease refuses its clients, and `busy` reports that.

use crate::plan::Plan;

/// Checks a node's report that it has lost its lease.
pub fn lost(plan: &Plan, why: &str) -> Result<(), String> {
    if plan.profile != "distant" || !plan.faults.is_empty() {
        return Ok(());
    }
    Err(format!(
        "no fault is active and a message takes {} ms, but the lease is lost: {why}",
        plan.net.delay_us / 1000
    ))
}
