//! The profile `meetings`: clients on all nodes search where the others have open writes.

use super::{LoadPlan, Plan};

/// In a quarter of the seeds the waits between nodes are off, so that only certification keeps the guarantee.
pub(super) fn searching(mut plan: Plan) -> Plan {
    plan.step_us = 15;
    plan.limits.row_queues = Some(!plan.seed.is_multiple_of(4));

    let audit = plan.loads.pop().expect("each plan has an audit");
    let meetings = LoadPlan {
        kind: "meetings".to_owned(),
        clients: 6,
        pause_us: 40_000,
        think_us: 4000,
        roam_per_mille: 300,
        ..audit.clone()
    };
    plan.loads = vec![meetings, audit];
    plan
}
