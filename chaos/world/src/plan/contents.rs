//! The faults that the profile `contents` adds to the drawn ones.

use super::{Fault, FaultKind, Plan};
use plait_base::Draws;

const OUTAGES: u64 = 2;
const SYNC_ERRORS: u64 = 8;
const SYNC_ERROR_MS: u64 = 200;

/// Lets one node's syncs fail while another node is cut off, so that the third finds no second disk for a large write.
pub(super) fn with_lone_disks(mut plan: Plan) -> Plan {
    let mut draws = Draws::new(plan.seed, "plan.contents", 0);
    let mut add = |kind, at_ms, length_ms| {
        plan.faults.push(Fault { id: plan.faults.len() as u32, at_ms, until_ms: at_ms + length_ms, kind });
    };

    for _ in 0..OUTAGES {
        let at_ms = draws.between(2500, 23_000);
        let absent = draws.between(1, 3) as u8;
        add(FaultKind::Partition { node: absent }, at_ms, SYNC_ERRORS * SYNC_ERROR_MS);
        for number in 0..SYNC_ERRORS {
            add(
                FaultKind::PackSyncError { node: absent % 3 + 1 },
                at_ms + number * SYNC_ERROR_MS,
                SYNC_ERROR_MS - 1,
            );
        }
    }

    plan.faults.sort_by_key(|fault| (fault.at_ms, fault.id));
    plan
}
