//! The profile `donors`: the donor of a snapshot restarts again and again during a slow transfer.
//!
//! The third node is down, so nothing is committed meanwhile, and each new process offers a snapshot of the same index.

use super::{Fault, FaultKind, LoadPlan, Plan};
use plait_base::Draws;

/// The receiver is down from the first to the second moment, so that it needs a snapshot. All moments are in ms.
const RECEIVER_DOWN_MS: (u64, u64) = (2000, 4500);
const THIRD_DOWN_MS: (u64, u64) = (4000, 20_000);
/// The donor lives for less time than most transfers take, and is down for less than the receiver's patience.
const DONOR_UP_MS: (u64, u64) = (900, 2000);
const DONOR_DOWN_MS: (u64, u64) = (1700, 2700);

pub(super) fn restarting(mut plan: Plan) -> Plan {
    plan.span_ms = 22_000;

    // The log is cut early, and a snapshot has many chunks.
    (plan.limits.checkpoint_log_bytes, plan.limits.log_bytes_max) = (64, 0);
    plan.limits.chunk_bytes = 256;
    (plan.step_us, plan.limits.step_work_max) = (60, 4);

    // Only the cache's keys have another order in each process, so they fill the snapshot.
    let audit = plan.loads.pop().expect("each plan has an audit");
    let cache = LoadPlan {
        kind: "cache".to_owned(),
        clients: 6,
        keys: 100,
        pause_us: 20_000,
        read_per_mille: 100,
        ..audit.clone()
    };
    plan.loads = vec![cache, audit];

    plan.faults = faults(&mut Draws::new(plan.seed, "plan.donors", 0));
    plan
}

fn faults(draws: &mut Draws) -> Vec<Fault> {
    let donor = draws.between(1, 3) as u8;
    let (receiver, third) = (donor % 3 + 1, (donor + 1) % 3 + 1);
    let (begin_ms, end_ms) = (RECEIVER_DOWN_MS.1, THIRD_DOWN_MS.1);

    let delay_us = draws.between(60_000, 120_000);
    let mut faults = vec![
        (RECEIVER_DOWN_MS, FaultKind::Kill { node: receiver }),
        (THIRD_DOWN_MS, FaultKind::Kill { node: third }),
        ((begin_ms, end_ms), FaultKind::Slow { from: donor, to: receiver, delay_us, jitter_us: 0 }),
    ];

    let mut at_ms = begin_ms + draws.between(DONOR_UP_MS.0, DONOR_UP_MS.1);
    while at_ms < end_ms {
        let until_ms = end_ms.min(at_ms + draws.between(DONOR_DOWN_MS.0, DONOR_DOWN_MS.1));
        faults.push(((at_ms, until_ms), FaultKind::Kill { node: donor }));
        at_ms = until_ms + draws.between(DONOR_UP_MS.0, DONOR_UP_MS.1);
    }

    let numbered = faults.into_iter().zip(0..);
    numbered.map(|(((at_ms, until_ms), kind), id)| Fault { id, at_ms, until_ms, kind }).collect()
}
