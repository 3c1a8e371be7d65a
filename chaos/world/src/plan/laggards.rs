//! The profile `laggards`: one node crashes again and again, each time before it has applied its log.
//!
//! Its peers get no proof of the deaths. If each new process got a lease, all writes would wait for the whole time.

use super::{Fault, FaultKind, Plan};
use plait_base::Draws;

pub(super) fn crashing(mut plan: Plan) -> Plan {
    plan.span_ms = 12_000;
    plan.proof_per_mille = 0;
    plan.index_reads.clear();

    // A start applies a long log in small, slow steps.
    plan.step_us = 1000;
    plan.limits.step_work_max = 4;
    plan.limits.checkpoint_log_bytes = 400 << 10;

    // No other limit ends a write's wait before the invariant `stall` sees it.
    plan.limits.lease_lag_max = 8192;
    plan.limits.stable_timeout_ms = 2000;
    plan.limits.commit_timeout_ms = 3000;

    let mut draws = Draws::new(plan.seed, "plan.laggards", 0);
    let node = draws.between(1, 3) as u8;
    let kind = FaultKind::CrashLoop { node, every_ms: draws.between(40, 240), down_us: 5000 };
    plan.faults = vec![Fault { id: 0, at_ms: 6000, until_ms: 9500, kind }];
    plan
}
