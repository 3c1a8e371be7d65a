//! The profile `small-disks`: clients fill the disks through SQL, the cache and the files in turn, and empty them again.
//!
//! Odd seeds give one node a large disk. Meanwhile a node's checkpoints are slow, and nodes are killed or partitioned,
//! so that they fall behind and catch up.

use super::{Fault, FaultKind, LoadPlan, Plan};
use plait_base::Draws;

pub(crate) const SMALL_DISKS: &str = "small-disks";
const SEGMENT_BYTES: u64 = 32 << 10;
const SPAN_MS: u64 = 24_000;

pub(super) fn with_small_disks(mut plan: Plan) -> Plan {
    let mut draws = Draws::new(plan.seed, "plan.small-disks", 0);
    let limits = &mut plan.limits;
    (limits.segment_bytes, limits.log_bytes_max) = (SEGMENT_BYTES, 8 << 20);
    limits.checkpoint_log_bytes = *draws.pick(&[16 << 10, 400 << 10]);
    (limits.entry_bytes_max, limits.step_work_max, limits.commit_timeout_ms) = (1 << 20, 1024, 3000);
    (limits.chunk_bytes, limits.writeset_piece_bytes) = (64 << 10, Some(1 << 10));
    (plan.step_us, plan.net.ns_per_byte, plan.span_ms) = (15, 1, SPAN_MS);

    let audit = plan.loads.pop().expect("each plan has an audit");
    let hoard = LoadPlan { kind: "hoard".to_owned(), clients: 6, pause_us: 30_000, ..audit.clone() };
    plan.loads = vec![hoard, audit];

    let mut faults = Vec::new();
    let (small_bytes, spared) = (draws.between(12, 24) * SEGMENT_BYTES, draws.between(1, 3) as u8);
    for node in 1..=3 {
        let is_spared = node == spared && !plan.seed.is_multiple_of(2);
        let bytes = if is_spared { 100 * small_bytes } else { small_bytes };
        faults.push((0, SPAN_MS, FaultKind::SmallDisk { node, bytes }));
    }
    for at_ms in [3000, 9000, 15_000] {
        let node = draws.between(1, 3) as u8;
        let (write_us, read_back_ms) = (draws.between(1000, 50_000), draws.between(50, 500));
        let kind = match draws.below(5) {
            0 => FaultKind::Kill { node },
            1 => FaultKind::Partition { node },
            2 => FaultKind::KillAll {},
            _ => FaultKind::SlowTransfer { node, write_us, read_back_ms, checkpoints: true },
        };
        let span_ms = if kind == (FaultKind::KillAll {}) { 300 } else { draws.between(1000, 4000) };
        faults.push((at_ms, at_ms + span_ms, kind));
    }

    plan.faults =
        (0..).zip(faults).map(|(id, (at_ms, until_ms, kind))| Fault { id, at_ms, until_ms, kind }).collect();
    plan
}
