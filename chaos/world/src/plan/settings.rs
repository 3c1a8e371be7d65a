//! Draws the nodes' settings that no profile needs at a certain value.

use super::Plan;
use plait_base::Draws;
use plait_base::rare::Impact;
use plait_replica::Limits;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Further overrides. [`Limits`] describes the fields of the same names.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SettingsPlan {
    pub election_ticks: [u32; 3],
    pub heartbeat_ticks: u32,
    pub clock_drift_per_mille: u32,
    pub lease_late_max_ms: u64,
    pub cache_batch_bytes: usize,
    pub files_logged_bytes: usize,
    pub files_window_bytes: usize,
    pub files_merged_extents_min: usize,
    pub log_refill_bytes_max: u64,
    pub tombstones_kept: usize,
    pub tombstone_bytes_max: u64,
    /// The share of the requests of `sql-model` that change a drawn definition or a session's setting.
    pub definitions_per_mille: u64,
    /// The share of its requests that ask for a table's columns, while another client alters that table.
    #[serde(default)]
    pub columns_per_mille: u64,
}

impl SettingsPlan {
    pub(super) fn apply(&self, limits: &mut Limits) {
        limits.election_ticks = self.election_ticks;
        limits.heartbeat_ticks = self.heartbeat_ticks;
        limits.clock_drift_per_mille = self.clock_drift_per_mille;
        limits.lease_late_max = Duration::from_millis(self.lease_late_max_ms);
        limits.cache_batch_bytes = self.cache_batch_bytes;
        limits.files_logged_bytes = self.files_logged_bytes;
        limits.files_window_bytes = self.files_window_bytes;
        limits.files_merged_extents_min = self.files_merged_extents_min;
        limits.log_refill_bytes_max = self.log_refill_bytes_max;
        limits.tombstones_kept = self.tombstones_kept;
        limits.store.tombstone_bytes_max = self.tombstone_bytes_max;
    }
}

/// Keeps the usual value in half of the draws.
fn vary<T: Copy>(draws: &mut Draws, usual: T, others: &[T]) -> T {
    if draws.chance(500) { usual } else { *draws.pick(others) }
}

/// Draws the settings. The times stay within those on which the bound of the invariant `stall` rests.
pub(super) fn draw(plan: &mut Plan, impact_max: Impact) {
    let draws = &mut Draws::new(plan.seed, "plan.settings", 0);
    let usual = plan.limits.limits();
    // The workload `files` chooses the sizes of its writes by the usual value.
    let logged_bytes = if plan.profile == "files-model" { [8, 16] } else { [usual.files_logged_bytes; 2] };

    plan.limits.settings = Some(SettingsPlan {
        election_ticks: vary(draws, usual.election_ticks, &[[13, 16, 10], [16, 10, 13], [16, 13, 10]]),
        heartbeat_ticks: vary(draws, usual.heartbeat_ticks, &[2, 4, 4]),
        // The clocks of two nodes differ by up to 20.2 thousandths.
        clock_drift_per_mille: vary(draws, usual.clock_drift_per_mille, &[21]),
        lease_late_max_ms: vary(draws, usual.lease_late_max.as_millis() as u64, &[10, 100]),
        cache_batch_bytes: vary(draws, usual.cache_batch_bytes, &[24, 200, 64 << 10]),
        files_logged_bytes: vary(draws, usual.files_logged_bytes, &logged_bytes),
        files_window_bytes: vary(draws, usual.files_window_bytes, &[512, 64 << 10]),
        files_merged_extents_min: vary(draws, usual.files_merged_extents_min, &[0, 2, 16]),
        log_refill_bytes_max: vary(draws, usual.log_refill_bytes_max, &[256 << 10]),
        tombstones_kept: vary(draws, usual.tombstones_kept, &[0, 4]),
        tombstone_bytes_max: vary(draws, usual.store.tombstone_bytes_max, &[64, 1000]),
        definitions_per_mille: *draws.pick(&[10, 30, 80]),
        columns_per_mille: 700,
    });
    if plan.profile == "sql-model" && draws.chance(200) {
        plan.limits.row_queues = Some(false);
    }

    let draws = &mut Draws::new(plan.seed, "plan.locks", 0);
    // This draw was for a retired setting. It stays, so that each seed keeps its sizes.
    draws.chance(500);
    if impact_max >= Impact::Conflict && draws.chance(400) {
        plan.limits.small_sizes = Some(plan.seed);
    }
}
