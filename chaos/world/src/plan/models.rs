//! The plans with [generated workloads](crate::model). Each has a profile of its name, and a share of the default one.
//!
//! Odd seeds have tiny limits, and times in which memory or disk space is short.

use super::{Fault, FaultKind, LoadPlan, Plan};
use plait_base::Draws;

/// So small a budget makes a request of a few hundred bytes subject to admission.
const BUDGET_BYTES: u64 = 2 << 20;
/// An empty cache counts as 1 MiB. This budget leaves it about 40 KiB for keys.
const CACHE_BUDGET_BYTES: u64 = 26 << 20;
const SHORTAGES: usize = 8;
const LAGS: usize = 4;
const LAG_MS: u64 = 3000;

/// The workload that this seed of the default profile has in place of the others. The period is odd, so both kinds of limits occur.
pub(super) fn of_default_profile(seed: u64) -> Option<&'static str> {
    match seed % 15 {
        0 | 10 | 13 => Some("sql-model"),
        9 => Some("cache-model"),
        14 => Some("files-model"),
        _ => None,
    }
}

fn load(seed: u64, kind: &str, clients: u32) -> LoadPlan {
    let mut draws = Draws::new(seed, "plan.model", 0);
    LoadPlan {
        kind: kind.to_owned(),
        clients,
        keys: *draws.pick(&[3, 6, 10]),
        pause_us: 100_000,
        // With these pauses, a seed takes about as long as one with other workloads.
        think_us: *draws.pick(&[20_000, 35_000]),
        script_per_mille: *draws.pick(&[0, 150, 300, 450]),
        read_per_mille: 0,
        roam_per_mille: 500,
        isolation: None,
    }
}

/// Leaves only the clients of the workload that has the profile's name.
pub(super) fn with_one_model(mut plan: Plan) -> Plan {
    // The last writes need the audit's table. Its clients would take a refusal for a defect.
    let audit = plan.loads.pop().expect("each plan has an audit");
    plan.loads = vec![load(plan.seed, &plan.profile, 6), LoadPlan { clients: 0, ..audit }];

    if !plan.seed.is_multiple_of(2) && plan.profile != "sql-scripts" {
        tighten_limits(&mut plan);
        add_shortages(&mut plan);
    }
    match plan.seed % 8 {
        0 | 1 => add_lags(&mut plan, false),
        2 | 3 | 6 => add_lags(&mut plan, true),
        _ => {}
    }
    plan.faults.sort_by_key(|fault| (fault.at_ms, fault.id));
    plan
}

/// Adds times in which one node hears late. Commits then take longer to become stable, and transactions overlap more.
///
/// With `needs_snapshots`, the node first hears nothing, and the log is short. So a snapshot meets its clients' commits.
fn add_lags(plan: &mut Plan, needs_snapshots: bool) {
    let mut draws = Draws::new(plan.seed, "plan.lags", 0);
    if needs_snapshots {
        plan.limits.checkpoint_log_bytes = 64;
        plan.limits.log_bytes_max = 0;
        plan.limits.chunk_bytes = 1 << 10;
        plan.limits.commit_timeout_ms = 3000;
    }

    for _ in 0..LAGS {
        let at_ms = draws.between(2500, 23_000);
        let to = draws.between(1, 3) as u8;
        let deaf_ms = draws.between(600, 1500);
        let mut add = |kind, length_ms| {
            plan.faults.push(Fault {
                id: plan.faults.len() as u32,
                at_ms,
                until_ms: at_ms + length_ms,
                kind,
            });
        };

        for from in (1..=3).filter(|node| *node != to) {
            add(FaultKind::Slow { from, to, delay_us: 40_000, jitter_us: 100 }, LAG_MS);
            if needs_snapshots {
                add(FaultKind::OneWay { from, to }, deaf_ms);
            }
        }
    }
}

fn tighten_limits(plan: &mut Plan) {
    let mut draws = Draws::new(plan.seed, "plan.tight", 0);
    let limits = &mut plan.limits;
    limits.budget_bytes = Some(if plan.profile == "cache-model" { CACHE_BUDGET_BYTES } else { BUDGET_BYTES });
    limits.checkpoint_log_bytes = limits.checkpoint_log_bytes.min(24 << 10);
    limits.segment_bytes = 16 << 10;

    limits.proposals_max = *draws.pick(&[None, Some(1), Some(2)]);
    limits.writeset_bytes_max = *draws.pick(&[None, Some(1500)]);
    limits.writeset_piece_bytes = *draws.pick(&[None, None, Some(1), Some(16)]);
    limits.purge_interval_ms = *draws.pick(&[None, Some(200)]);
}

fn add_shortages(plan: &mut Plan) {
    let mut draws = Draws::new(plan.seed, "plan.shortages", 0);
    let budget_bytes = plan.limits.budget_bytes.expect("the limits are tight");
    // Requests may fill the budget up to here.
    let line_bytes = budget_bytes / 2 / 100 * 70;

    for _ in 0..SHORTAGES {
        let at_ms = draws.between(2500, 25_000);
        let until_ms = at_ms + draws.between(200, 2500);
        let is_of_disks = draws.chance(300);
        // Just below the line, large requests are refused. Above it sessions are ended, and then all growth is refused.
        let used_bytes = *draws.pick(&[line_bytes - 2000, line_bytes, line_bytes + 2000, budget_bytes]);
        let bytes = draws.between(5, 9) * plan.limits.segment_bytes;

        let spared = draws.between(1, 6) as u8;
        for node in (1..=3).filter(|node| *node != spared) {
            let kind = match is_of_disks {
                true => FaultKind::SmallDisk { node, bytes },
                false => FaultKind::LowMemory { node, used_bytes },
            };
            plan.faults.push(Fault { id: plan.faults.len() as u32, at_ms, until_ms, kind });
        }
    }
}
