//! The profile `terms`: one node after another misses an election, and learns the new term while it cuts its log.
//!
//! Its disk is slow, so heartbeats arrive between the write of the cut and the write of the term.
//! In every third seed all links fail for a moment instead, so that a leader is often elected again.

use super::{Fault, FaultKind, LimitsPlan, LoadPlan, Plan};
use plait_base::Draws;

const FIRST_MS: u64 = 2000;
const LAST_MS: u64 = 26_000;
/// Long enough for the others to elect a leader.
const PAUSED_MS: (u64, u64) = (600, 900);
const RUNNING_MS: (u64, u64) = (300, 600);
/// Longer than the time between two heartbeats.
const SYNC_US: (u64, u64) = (40_000, 120_000);
/// Long enough for a leader to step down.
const CUT_MS: (u64, u64) = (450, 650);
/// Longer than the invariant `stall` lets a request wait.
const HEALED_MS: u64 = 4000;

pub(super) fn changing(mut plan: Plan) -> Plan {
    if plan.seed.is_multiple_of(3) {
        return electing_again(plan);
    }

    // A checkpoint is nearly always under way, and each one cuts the log.
    (plan.limits.checkpoint_log_bytes, plan.limits.log_bytes_max) = (64, 0);
    plan.disk.kv_us = 5000;

    plan.faults = faults(&mut Draws::new(plan.seed, "plan.terms", 0));
    plan
}

/// The disks are slow, so a leader that steps down has proposals that are not in its log yet.
fn electing_again(mut plan: Plan) -> Plan {
    let draws = &mut Draws::new(plan.seed, "plan.terms", 0);
    plan.disk.sync_us = draws.between(SYNC_US.0, 2 * SYNC_US.0);
    plan.limits.commit_timeout_ms = LimitsPlan::plain().commit_timeout_ms;
    // Its clients go on proposing until then: its lease lasts, and they wait for no other node.
    (plan.limits.lease_ms, plan.limits.row_queues) = (600, Some(false));

    let audit = plan.loads.pop().expect("each plan has an audit");
    let bank = LoadPlan {
        kind: "bank".to_owned(),
        clients: 60,
        keys: 200,
        pause_us: 400_000,
        script_per_mille: 1000,
        read_per_mille: 0,
        ..audit.clone()
    };
    plan.loads = vec![bank, audit];

    for at_ms in (FIRST_MS..=LAST_MS).step_by(HEALED_MS as usize + CUT_MS.1 as usize) {
        let until_ms = at_ms + draws.between(CUT_MS.0, CUT_MS.1);
        for (a, b) in [(1, 2), (1, 3), (2, 3)] {
            let id = plan.faults.len() as u32;
            plan.faults.push(Fault { id, at_ms, until_ms, kind: FaultKind::Cut { a, b } });
        }
    }
    plan
}

fn faults(draws: &mut Draws) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut at_ms = FIRST_MS;
    while at_ms < LAST_MS {
        let node = draws.between(1, 3) as u8;
        let resumed_ms = at_ms + draws.between(PAUSED_MS.0, PAUSED_MS.1);
        let next_ms = resumed_ms + draws.between(RUNNING_MS.0, RUNNING_MS.1);
        let sync_us = draws.between(SYNC_US.0, SYNC_US.1);

        faults.push(((at_ms, resumed_ms), FaultKind::Pause { node }));
        faults.push(((resumed_ms - 1, next_ms), FaultKind::SlowDisk { node, sync_us }));
        at_ms = next_ms;
    }

    let numbered = faults.into_iter().zip(0..);
    numbered.map(|(((at_ms, until_ms), kind), id)| Fault { id, at_ms, until_ms, kind }).collect()
}
