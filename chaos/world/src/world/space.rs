//! Measures a simulated node's disk, as the host does, from the first fault `small_disk` on.

use super::{MS, World};
use crate::invariant::space;
use plait_base::Slot;
use plait_replica::{Input, Space};

const MEASURE_EVERY_NS: u64 = 100 * MS;

impl World {
    /// Checks that the node's files fit its disk. Returns a measurement for the node, if one is due.
    pub(super) fn measure_disk(&mut self, slot: Slot) -> Option<Input> {
        let is_any_small = self.hosts.iter().any(|host| host.small_disk.is_some());
        let host = &mut self.hosts[slot.at()];
        if !is_any_small && host.measured_ns.is_none() {
            return None;
        }
        let share = host.small_disk.map_or(u64::MAX, |(_, bytes)| bytes);
        let measured = Space {
            share,
            checkpoints: host.kv.sizes(),
            contents: host.contents.bytes(),
            ..Space::default()
        };

        if self.judge.bounds_space
            && let Err(why) = space::check(slot, &measured, host.disk.bytes())
        {
            self.judge.broken("space", why);
        }
        if host.measured_ns.is_some_and(|last_ns| self.now_ns < last_ns + MEASURE_EVERY_NS) {
            return None;
        }

        host.measured_ns = Some(self.now_ns);
        let status = host.machine.as_ref().and_then(|machine| machine.space_status());
        if let Some((fault, _)) = host.small_disk.filter(|_| status.is_some_and(|it| it.available == 0)) {
            self.blame(fault);
        }
        Some(Input::Space(measured))
    }
}
