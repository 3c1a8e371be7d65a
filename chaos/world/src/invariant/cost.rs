//! With a large cache, checkpoints write less than the log, and the log stays within a multiple of the cache's size.
//!
//! Why it must hold in the profile `large-cache`: nearly all entries are the cache's, so a checkpoint begins only after the
//! log has grown by three times the cache. It holds each key at most twice.

use super::Look;
use crate::plan::floods::LARGE_CACHE_BYTES;
use plait_base::{Slot, disk, kv};

/// A snapshot, the checkpoint after it, and the two checkpoints of an idle node come on top.
const EXTRA_COPIES: u64 = 4;
/// The bound of the log, and one more size for the writes under way.
const LOG_SIZES: u64 = 9;

/// The bytes that each node has written.
#[derive(Debug, Default)]
pub struct Costs {
    logged: [u64; 3],
    copied: [u64; 3],
}

impl Costs {
    pub fn persisted(&mut self, slot: Slot, persist: &disk::Persist) {
        for op in &persist.ops {
            if let disk::Op::Write { bytes, .. } = op {
                self.logged[slot.at()] += bytes.len() as u64;
            }
        }
    }

    pub fn checkpointed(&mut self, slot: Slot, op: &kv::Op) {
        if let kv::Op::Append { block, .. } = op {
            self.copied[slot.at()] += block.len() as u64;
        }
    }

    pub fn look(&self, look: &Look) -> Result<(), String> {
        let slot = look.slot;
        let (logged, copied) = (self.logged[slot.at()], self.copied[slot.at()]);
        if copied > logged * 2 / 3 + EXTRA_COPIES * LARGE_CACHE_BYTES {
            return Err(format!(
                "{slot} has written {copied} bytes of checkpoints for {logged} bytes of log"
            ));
        }

        let bytes = look.status.log_bytes;
        if bytes > LOG_SIZES * LARGE_CACHE_BYTES {
            return Err(format!("the log of {slot} has {bytes} bytes, and its cache {LARGE_CACHE_BYTES}"));
        }
        Ok(())
    }
}
