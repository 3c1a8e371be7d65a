//! The profile `lockers`: clients on all nodes take all kinds of lock on a few rows, and hold them for a while.

use super::{LoadPlan, Plan};
use plait_base::Draws;

/// In half of the seeds the row queues are off, and a quarter have tiny limits on sizes.
pub(super) fn overlapping(mut plan: Plan) -> Plan {
    let draws = &mut Draws::new(plan.seed, "plan.lockers", 0);
    plan.step_us = 15;
    plan.limits.row_queues = Some(draws.chance(500));
    plan.limits.small_sizes = plan.seed.is_multiple_of(4).then_some(plan.seed);
    plan.limits.writeset_piece_bytes = *draws.pick(&[None, None, None, Some(8)]);
    plan.limits.purge_interval_ms = *draws.pick(&[None, Some(100), Some(500)]);
    plan.limits.tombstone_seqnos_max = plan.limits.tombstone_seqnos_max.max(200);
    // A node that restarts must often find marks in its checkpoint.
    plan.limits.checkpoint_log_bytes = 8 << 10;

    let audit = plan.loads.pop().expect("each plan has an audit");
    let lockers = LoadPlan {
        kind: "lockers".to_owned(),
        clients: *draws.pick(&[3, 4, 6]),
        pause_us: 20_000,
        think_us: *draws.pick(&[6000, 12_000]),
        roam_per_mille: 700,
        ..audit.clone()
    };
    plan.loads = vec![lockers, LoadPlan { clients: 0, ..audit }];
    plan
}
