//! The profile `floods`: clients write the cache and the files without a pause, while the checkpoints of a node are slow.
//! Half of its seeds also lose messages.
//! In the profile `large-cache`, they write only the cache, which is large compared with the log's usual bound.

use super::{Fault, FaultKind, LoadPlan, Plan};
use crate::workload::flood::VALUE_BYTES;
use plait_base::Draws;

pub(crate) const FLOODS: &str = "floods";
/// The bound of the log in this profile, in bytes.
pub(crate) const LOG_BYTES: u64 = 128 << 10;

pub(crate) const LARGE_CACHE: &str = "large-cache";
const LARGE_CACHE_KEYS: u32 = 48;
/// The size of the cache in that profile, with the overhead of each key.
pub(crate) const LARGE_CACHE_BYTES: u64 = LARGE_CACHE_KEYS as u64 * (VALUE_BYTES as u64 + 100);

/// After the slow checkpoints, all nodes are killed, and must replay a log that does not fit into their memory.
pub(super) fn with_large_cache(plan: Plan) -> Plan {
    let mut plan = flooding(plan);
    plan.limits.log_memory_bytes = 4 << 10;
    plan.loads[0].clients = 3;
    plan.loads[0].keys = LARGE_CACHE_KEYS;
    plan.loads[0].pause_us = 10_000;

    plan.faults.retain(|fault| fault.id == 0);
    plan.faults.push(Fault { id: 1, at_ms: 9000, until_ms: 9300, kind: FaultKind::KillAll {} });
    plan
}

pub(super) fn flooding(mut plan: Plan) -> Plan {
    let limits = &mut plan.limits;
    (limits.log_bytes_max, limits.checkpoint_log_bytes) = (LOG_BYTES, 4 << 10);
    (limits.entry_bytes_max, limits.step_work_max, limits.commit_timeout_ms) = (1 << 20, 1024, 3000);
    (plan.step_us, plan.net.ns_per_byte, plan.span_ms) = (15, 1, 14_000);

    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, pause_us: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys: 5,
        pause_us,
        read_per_mille: 0,
        roam_per_mille: 0,
        ..audit.clone()
    };
    plan.loads = vec![like("flood", 9, 30_000), like("increments", 3, 400_000), audit];

    let mut draws = Draws::new(plan.seed, "plan.floods", 0);
    let slow = |id: u32| {
        let (node, at_ms) = (draws.between(1, 3) as u8, 2500 + 5000 * u64::from(id));
        let (write_us, read_back_ms) = (draws.between(1000, 200_000), draws.between(500, 2000));
        let kind = FaultKind::SlowTransfer { node, write_us, read_back_ms, checkpoints: true };
        Fault { id, at_ms, until_ms: at_ms + 4500, kind }
    };
    plan.faults = (0..2).map(slow).collect();

    if plan.seed.is_multiple_of(2) {
        let kind = lossy(&mut draws);
        plan.faults.insert(0, Fault { id: 2, at_ms: 2400, until_ms: 12_000, kind });
    }
    plan
}

/// A fault that loses some or all of the messages in which a node says that it lags.
fn lossy(draws: &mut Draws) -> FaultKind {
    let a = draws.between(1, 3) as u8;
    let per_mille = draws.between(10, 150);
    if draws.chance(500) { FaultKind::Loss { per_mille } } else { FaultKind::Cut { a, b: a % 3 + 1 } }
}
