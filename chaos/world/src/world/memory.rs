//! Simulates the measurement of a node's memory, so that the fault `low_memory` makes its admissions refuse.

use super::World;
use plait_base::budget::Reading;
use plait_base::{Budget, Slot};
use std::cell::Cell;

/// A real node's gauge includes the mount's buffer, so the budget subtracts this much.
const MOUNT_BYTES: u64 = 16 << 20;

thread_local! {
    /// The memory that each node uses. A gauge is a plain function, so the worlds of a thread share this.
    static USED_BYTES: [Cell<u64>; 3] = const { [Cell::new(0), Cell::new(0), Cell::new(0)] };
}

fn gauge<const NODE: usize>() -> Reading {
    Reading { allocated: MOUNT_BYTES + USED_BYTES.with(|used| used[NODE].get()), footprint: 0 }
}

impl World {
    /// The budget of a node that starts now.
    pub(super) fn budget(&self, slot: Slot) -> Budget {
        let Some(bytes) = self.plan.limits.budget_bytes else { return Budget::default() };
        self.measure_memory(slot);
        Budget::new(bytes, 0, [gauge::<0>, gauge::<1>, gauge::<2>][slot.at()])
    }

    /// Lets the gauges show this world's faults. Call it before going on, if another world may have run on this thread.
    pub fn restore_gauges(&self) {
        for slot in Slot::ALL {
            self.measure_memory(slot);
        }
    }

    /// Lets a node's gauge show its present fault.
    pub(super) fn measure_memory(&self, slot: Slot) {
        let used_bytes = self.hosts[slot.at()].low_memory.map_or(0, |(_, bytes)| bytes);
        USED_BYTES.with(|used| used[slot.at()].set(used_bytes));
    }
}
