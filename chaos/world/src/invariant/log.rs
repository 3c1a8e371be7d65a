//! No node's log outgrows its bound by more than what was on its way.
//!
//! Why it must hold in the profile `floods`: no checkpoint fails. A node that lags repeats that at each tick, and the leader
//! passes it on. So each node that can write hears it soon, and holds its writers back. Each of them has one write under
//! way, and SQL writes little.

use super::Look;
use crate::plan::floods::LOG_BYTES;

/// The writes under way, the entries of SQL during the longest wait, and what arrives until the next tick cuts the log.
const SLACK_BYTES: u64 = 48 << 10;

pub fn look(look: &Look) -> Result<(), String> {
    match look.status.log_bytes {
        bytes if bytes > LOG_BYTES + SLACK_BYTES => {
            Err(format!("the log of {} has {bytes} bytes, and its bound is {LOG_BYTES}", look.slot))
        }
        _ => Ok(()),
    }
}
