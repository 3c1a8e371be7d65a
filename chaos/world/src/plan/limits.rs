//! The limits of the nodes in a plan.

use super::{SettingsPlan, is_false};
use plait_replica::Limits;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// Overrides for the nodes' default limits. The values are small, so that even a short run reaches the
/// limits.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LimitsPlan {
    pub lease_ms: u64,
    pub lease_lag_max: u64,
    pub commit_timeout_ms: u64,
    pub stable_timeout_ms: u64,
    pub entry_bytes_max: usize,
    pub checkpoint_log_bytes: u64,
    pub segment_bytes: u64,
    /// Size limit for the log kept for a lagging member. Older plans default to 0, which keeps no such entries.
    #[serde(default)]
    pub log_bytes_max: u64,
    #[serde(default = "log_memory_bytes")]
    pub log_memory_bytes: u64,
    pub chunk_bytes: usize,
    pub step_work_max: u32,
    pub id_block: u64,
    pub tombstone_seqnos_max: u64,
    #[serde(default = "lock_timeout_ms")]
    pub lock_timeout_ms: u64,
    /// If set, the nodes purge each tombstone that nobody needs, at this interval.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purge_interval_ms: Option<u64>,
    /// If set, the limit on the store's memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory_bytes_max: Option<u64>,
    /// If set, the size of the pieces of a write-set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writeset_piece_bytes: Option<usize>,
    /// If set, the size of the largest write-set.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub writeset_bytes_max: Option<u64>,
    /// If set, the number of a node's proposals that may wait for a verdict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposals_max: Option<usize>,
    /// If set beside `proposals_max`, the same as `ProposalRefused` in `forced`. Only older plans have it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub busy_per_mille: Option<u64>,
    /// If set, each node's budget for its memory. Only the fault `low_memory` uses any of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget_bytes: Option<u64>,
    /// If false, transactions do not wait for the locked rows of other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub row_queues: Option<bool>,
    /// Has no effect. Plans of 0.6.0 have this field for the retired setting `sql.replay`.
    #[serde(default, skip_serializing_if = "is_false")]
    pub replay: bool,
    /// The seed from which the limits on sizes in the code of locks get tiny values; see [`plait_base::rare::size`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub small_sizes: Option<u64>,
    /// The [rare paths](plait_base::rare) that are forced, each with its probability in thousandths.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub forced: BTreeMap<String, u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SettingsPlan>,
}

/// Default for older plans, in which the whole log is in memory.
fn log_memory_bytes() -> u64 {
    u64::MAX
}

/// Default for plans written before named locks existed.
fn lock_timeout_ms() -> u64 {
    5000
}

impl LimitsPlan {
    /// The default limits of a node.
    pub fn plain() -> LimitsPlan {
        let limits = Limits::default();
        let ms = |span: Duration| span.as_millis() as u64;
        LimitsPlan {
            lease_ms: ms(limits.lease),
            lease_lag_max: limits.lease_lag_max,
            commit_timeout_ms: ms(limits.commit_timeout),
            stable_timeout_ms: ms(limits.stable_timeout),
            entry_bytes_max: limits.entry_bytes_max,
            checkpoint_log_bytes: limits.checkpoint_log_bytes,
            segment_bytes: limits.segment_bytes,
            log_bytes_max: limits.log_bytes_max,
            log_memory_bytes: limits.log_memory_bytes,
            chunk_bytes: limits.chunk_bytes,
            step_work_max: limits.step_work_max,
            id_block: limits.store.id_block,
            tombstone_seqnos_max: limits.store.tombstone_seqnos_max,
            lock_timeout_ms: ms(limits.lock_timeout),
            purge_interval_ms: None,
            memory_bytes_max: None,
            writeset_piece_bytes: None,
            writeset_bytes_max: None,
            proposals_max: None,
            busy_per_mille: None,
            budget_bytes: None,
            row_queues: None,
            replay: false,
            small_sizes: None,
            forced: BTreeMap::new(),
            settings: None,
        }
    }

    pub fn limits(&self) -> Limits {
        let mut limits = Limits {
            lease: Duration::from_millis(self.lease_ms),
            lease_lag_max: self.lease_lag_max,
            commit_timeout: Duration::from_millis(self.commit_timeout_ms),
            stable_timeout: Duration::from_millis(self.stable_timeout_ms),
            entry_bytes_max: self.entry_bytes_max,
            // If `entry_bytes_max` is small, a batch is too small to hold the changes of two commands.
            cache_batch_bytes: (self.entry_bytes_max / 64).max(8),
            files_logged_bytes: 32,
            files_window_bytes: 128,
            files_merged_extents_min: 4,
            checkpoint_log_bytes: self.checkpoint_log_bytes,
            segment_bytes: self.segment_bytes,
            log_bytes_max: self.log_bytes_max,
            log_memory_bytes: self.log_memory_bytes,
            chunk_bytes: self.chunk_bytes,
            step_work_max: self.step_work_max,
            lock_timeout: Duration::from_millis(self.lock_timeout_ms),
            ..Limits::default()
        };
        if let Some(ms) = self.purge_interval_ms {
            (limits.tombstones_kept, limits.purge_interval) = (0, Duration::from_millis(ms));
        }
        limits.capacity.bytes = self.memory_bytes_max.unwrap_or(u64::MAX);
        limits.writeset_piece_bytes = self.writeset_piece_bytes.unwrap_or(limits.writeset_piece_bytes);
        limits.store.writeset_bytes_max = self.writeset_bytes_max.unwrap_or(limits.store.writeset_bytes_max);
        limits.proposals_max = self.proposals_max.unwrap_or(limits.proposals_max);
        limits.store.id_block = self.id_block;
        limits.store.tombstone_seqnos_max = self.tombstone_seqnos_max;
        if let Some(settings) = &self.settings {
            settings.apply(&mut limits);
        }
        limits
    }
}
