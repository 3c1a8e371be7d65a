//! The profile `checkpoints`: nodes start from checkpoints that consist of many increments.
//!
//! Each key of the cache changes seldom, so that one which an increment has missed stays wrong.

use super::{LoadPlan, Plan};

pub(super) fn with_many(mut plan: Plan) -> Plan {
    (plan.limits.checkpoint_log_bytes, plan.limits.purge_interval_ms) = (1 << 10, Some(60));
    (plan.step_us, plan.limits.step_work_max) = (15, plan.limits.step_work_max.max(16));
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, keys: u32, pause_us: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys,
        pause_us,
        read_per_mille: 200,
        ..audit.clone()
    };
    plan.loads =
        vec![like("transfers", 4, 40, 30_000), like("seats", 2, 4, 100_000), like("cache", 2, 16, 150_000)];
    plan.loads.push(audit);
    plan
}
