//! The profile `floods`: clients write the cache and the files without a pause, while the checkpoints of a node are slow.
//! Half of its seeds also lose messages.

use super::{Fault, FaultKind, LoadPlan, Plan};
use plait_base::Draws;

pub(crate) const FLOODS: &str = "floods";
/// The bound of the log in this profile, in bytes.
pub(crate) const LOG_BYTES: u64 = 128 << 10;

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
