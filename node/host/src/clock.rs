//! The clock of a node: the kernel's clock in a real process, tokio's simulated clock in a test of several
//! nodes.
//!
//! The time of an input is read after the input is taken, never before. With an older time, a lease would be
//! used for too long.

use crate::sys;
use plait_base::{Mono, Now, Wall};

/// The two clocks of one node.
pub trait Clock {
    fn now(&self) -> Now;
}

/// A clock whose wall time is shifted by an injected fault. Leases use the monotonic time, which stays
/// correct.
pub struct Shifted {
    pub clock: Box<dyn Clock + Send>,
    pub wall_us: i64,
}

impl Clock for Shifted {
    fn now(&self) -> Now {
        let now = self.clock.now();
        Now { wall: Wall(now.wall.0.saturating_add(self.wall_us)), ..now }
    }
}

/// The kernel's clocks: CLOCK_BOOTTIME, which also counts the time in suspend, and CLOCK_REALTIME.
#[derive(Debug, Clone, Copy)]
pub struct Kernel;

impl Clock for Kernel {
    fn now(&self) -> Now {
        Now { mono: Mono(sys::boottime_ns()), wall: Wall(sys::realtime_us()) }
    }
}

/// Tokio's clock, which a simulation controls.
#[derive(Debug, Clone, Copy)]
pub struct Simulated {
    origin: tokio::time::Instant,
    wall_us: i64,
}

impl Simulated {
    /// Makes a clock that shows `wall_us` now. Its monotonic time starts at one second, because 0 means "at once".
    pub fn starting_at(wall_us: i64) -> Simulated {
        Simulated { origin: tokio::time::Instant::now(), wall_us }
    }
}

impl Clock for Simulated {
    fn now(&self) -> Now {
        let passed = self.origin.elapsed();
        let mono = Mono(1_000_000_000) + passed;
        Now { mono, wall: Wall(self.wall_us + i64::try_from(passed.as_micros()).unwrap_or(i64::MAX)) }
    }
}
