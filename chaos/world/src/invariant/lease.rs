//! A node with a usable lease has applied every write that any client may know about.
//!
//! Why it must hold: the stable index rises to n only after every possible lease holder has applied n. A
//! lease granted later carries a *floor*: an index at least as high as any stable index. The node may use
//! that lease only after applying the log up to the floor. So while a node's lease is valid on its own clock,
//! the node has applied every index that any node considers stable. This holds for any clock drift within the
//! bound. A paused node is checked too, because its clock keeps running: until its lease expires, the node
//! may wake up and serve a read.
//! The effects that clients see are checked by `count`, `ledger` and `linear`.

use super::Look;
use plait_base::Slot;

#[derive(Debug, Default)]
pub struct Leases {
    stable: u64,
    by: Option<Slot>,
    /// Number of checks that found a usable lease.
    pub usable: u64,
}

impl Leases {
    pub fn look(&mut self, nodes: &[Option<Look>; 3]) -> Result<(), String> {
        for look in nodes.iter().flatten() {
            if look.status.stable_index > self.stable {
                self.stable = look.status.stable_index;
                self.by = Some(look.slot);
            }
        }
        for look in nodes.iter().flatten() {
            let Some(until) = look.status.lease_until else { continue };
            if look.mono >= until {
                continue;
            }
            self.usable += 1;
            if look.status.applied_index < self.stable {
                let who = self.by.map_or("nobody".to_owned(), |s| s.to_string());
                return Err(format!(
                    "{} may answer reads for another {} ms, but has applied only entry {} of the log, while {who} may already acknowledge entry {}",
                    look.slot,
                    until.since(look.mono).as_millis(),
                    look.status.applied_index,
                    self.stable,
                ));
            }
        }
        Ok(())
    }
}
