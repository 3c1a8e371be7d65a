//! The profile `attributes`: clients look up the same names without a pause, while one node after the other is partitioned.
//!
//! So a kernel caches an answer in the last moment of its node's lease, and a change is acknowledged just after that.

use super::{Fault, FaultKind, LoadPlan, Plan};
use crate::workload::files::ATTRIBUTES;
use plait_base::Draws;

pub(super) fn looking_up(mut plan: Plan) -> Plan {
    plan.step_us = 15;
    plan.span_ms = 12_000;

    let audit = plan.loads.pop().expect("each plan has an audit");
    let lookups = LoadPlan {
        kind: ATTRIBUTES.to_owned(),
        clients: 9,
        keys: 1,
        pause_us: 25_000,
        roam_per_mille: 0,
        ..audit.clone()
    };
    plan.loads = vec![lookups, audit];

    let mut draws = Draws::new(plan.seed, "plan.attributes", 0);
    let partition = |id: u32| {
        let at_ms = 2500 + 1400 * u64::from(id) + draws.below(300);
        let kind = FaultKind::Partition { node: draws.between(1, 3) as u8 };
        Fault { id, at_ms, until_ms: at_ms + 600, kind }
    };
    plan.faults = (0..5).map(partition).collect();
    plan
}
