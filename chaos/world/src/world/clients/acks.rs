//! Checks that the disks have what a client was told is stored.

use crate::world::World;
use plait_base::Slot;
use plait_sql::{Error, Reply};

impl World {
    /// Checks that each confirmed file content is on a majority of the disks, unless a node has lost its disk.
    pub(super) fn check_contents(&mut self) {
        let lost = self.hosts.iter().any(|host| host.destroyed || host.wiped || host.from_copy);
        for name in std::mem::take(&mut self.judge.confirmed) {
            let disks = self.hosts.iter().filter(|host| host.contents.is_durable(&name)).count();
            if disks < self.plan.slots().len().min(2) && !lost {
                self.judge.broken("files", format!("a content was acknowledged that is on {disks} disks"));
            }
        }
    }

    pub(super) fn check_ack(&mut self, slot: Slot, reply: &Result<Reply, Error>) {
        if let Ok(Reply { seqno: Some(seqno), .. }) = reply
            && let Some(look) = self.look_at(slot)
        {
            let applied = self.ordered[slot.at()];
            let index = look.status.applied_index;
            let found = self.judge.acks.yes(slot, seqno.0, applied, index);
            if let Err(why) = found {
                self.judge.broken("ack", why);
            }
        }
    }
}
