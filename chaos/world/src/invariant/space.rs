//! A node's log, checkpoints and packs always fit its disk.
//!
//! Why it must hold in the profile `small-disks`: at least two disks are equally small from the start, no checkpoint fails, and each change is
//! much smaller than the reserve. So the writes that are under way when a limit is reached fit into what that limit leaves.
//! The workload `hoard` checks the clients' part: a removal is never refused, and growth is admitted again after it.

use plait_base::Slot;
use plait_replica::Space;

pub fn check(slot: Slot, space: &Space, log_bytes: u64) -> Result<(), String> {
    let checkpoints: u64 = space.checkpoints.iter().flatten().sum();
    if log_bytes + checkpoints + space.contents <= space.share {
        return Ok(());
    }
    Err(format!(
        "the disk of {slot} has {} bytes, but its log takes {log_bytes}, its checkpoints {checkpoints} and its packs {}",
        space.share, space.contents
    ))
}
