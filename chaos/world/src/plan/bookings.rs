//! The profile `bookings`: clients on all nodes guard their inserts with locks on rows that they do not change.

use super::{LoadPlan, Plan};

/// In half of the seeds the row queues are off, so that certification alone must keep the holders apart.
pub(super) fn guarded(mut plan: Plan) -> Plan {
    plan.step_us = 15;
    plan.limits.row_queues = Some(plan.seed.is_multiple_of(2));
    plan.limits.purge_interval_ms = Some(500);
    // A node that restarts must often find marks in its checkpoint.
    plan.limits.checkpoint_log_bytes = 8 << 10;

    let audit = plan.loads.pop().expect("each plan has an audit");
    let bookings = LoadPlan {
        kind: "bookings".to_owned(),
        clients: 6,
        pause_us: 150_000,
        think_us: 10_000,
        roam_per_mille: 300,
        ..audit.clone()
    };
    plan.loads = vec![bookings, audit];
    plan
}
