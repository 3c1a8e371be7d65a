//! The profile `probes`.

use super::{LoadPlan, Plan};

/// Lets clients probe the nodes. Writes are rare, so most probes need an entry of their own.
pub(super) fn probing(mut plan: Plan) -> Plan {
    let audit = plan.loads.pop().expect("each plan has an audit");
    let like = |kind: &str, clients: u32, pause_us: u64| LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys: 5,
        pause_us,
        read_per_mille: 0,
        ..audit.clone()
    };
    plan.loads = vec![like("probes", 6, 100_000), like("increments", 3, 400_000), audit];
    plan
}
