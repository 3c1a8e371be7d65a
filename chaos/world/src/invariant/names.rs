//! No two starts of a node have the same boot epoch.
//!
//! Why it must hold: a proposal id consists of the node's boot epoch and a counter that begins at 1 with each
//! start. If two starts had the same epoch, new proposals would be mistaken for duplicates of old proposals,
//! and would get the old verdicts. The client would get a *yes* although nothing was done. So a node
//! participates only after its new epoch is on its disk, and the other nodes have confirmed that they know no
//! later epoch.

use super::Look;
use plait_base::{BootEpoch, Slot};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct Names {
    /// Maps (node, boot epoch) to the first process that used the epoch. A process is identified by the node's
    /// start count.
    lives: BTreeMap<(Slot, BootEpoch), u32>,
}

impl Names {
    pub fn look(&mut self, look: &Look) -> Result<(), String> {
        let epoch = look.status.epoch;
        if epoch == BootEpoch::ZERO {
            return Ok(());
        }
        match *self.lives.entry((look.slot, epoch)).or_insert(look.life) {
            life if life == look.life => Ok(()),
            life => Err(format!(
                "{} uses boot epoch {:x} in life {}, as in life {life}",
                look.slot, epoch.0, look.life
            )),
        }
    }
}
