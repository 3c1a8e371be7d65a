//! How much the log has grown since a checkpoint began, compared with the size of the cache.
//!
//! Under a flood of writes, each checkpoint copies the whole cache. So the distance between checkpoints and the bound of
//! the log grow with the cache, and a write costs the same at any size. Redis rewrites its append-only file by such a rule.

use plait_base::Room;
use plait_consensus::Proposal;
use plait_consensus::zoo::{self, Bug};

/// The cache's writes cause a checkpoint when the log has grown by so many times the cache's size.
const INTERVAL_SIZES: u64 = 3;
/// The log holds two intervals, and what arrives during a checkpoint.
const BOUND_SIZES: u64 = 8;
/// What an entry, and each operation in it, adds to the log besides the operations' bytes.
const ENTRY_BYTES: u64 = 34;
const OPERATION_BYTES: u64 = 16;

#[derive(Debug, Default)]
pub(crate) struct Growth {
    /// The size of the cache's committed operations.
    pub cache_bytes: u64,
    /// The size of everything else that was committed. It takes far longer to replay.
    other_bytes: u64,
    /// The cache's largest size in this interval, and in the two before it.
    sizes: [u64; 3],
    present_size: u64,
}

impl Growth {
    /// Counts a committed entry.
    pub fn add(&mut self, group: &[Proposal]) {
        self.other_bytes += ENTRY_BYTES + OPERATION_BYTES * group.len() as u64;
        for proposal in group {
            match proposal.id.room {
                Room::Cache => self.cache_bytes += proposal.op.len() as u64,
                _ => self.other_bytes += proposal.op.len() as u64,
            }
        }
    }

    /// Notes the size that the cache would have in a checkpoint.
    pub fn note_size(&mut self, bytes: u64) {
        self.present_size = bytes;
        if !zoo::on(Bug::FixedCheckpointInterval) {
            self.sizes[0] = self.sizes[0].max(bytes);
        }
    }

    pub fn begin_interval(&mut self) {
        let (sizes, present_size) = ([0, self.sizes[0], self.sizes[1]], self.present_size);
        *self = Growth { sizes, present_size, ..Growth::default() };
    }

    /// True if the log or a checkpoint is from a time when the cache was twice as large, and `bytes_min` larger. Two
    /// checkpoints then cost less than they free.
    pub fn has_shrunk(&self, bytes_min: u64) -> bool {
        let lost = self.sizes[0].max(self.sizes[1]).saturating_sub(self.present_size);
        lost >= self.present_size.max(bytes_min)
    }

    /// True if a checkpoint is worth a copy of the cache. `usual_bytes` is the interval for the other services.
    pub fn pays_for_checkpoint(&self, usual_bytes: u64) -> bool {
        self.other_bytes >= usual_bytes
            || self.other_bytes + self.cache_bytes >= INTERVAL_SIZES * self.sizes[0]
    }

    /// The size of the log that this cache needs.
    pub fn log_bound(&self) -> u64 {
        BOUND_SIZES * self.sizes.into_iter().max().unwrap_or_default()
    }
}
