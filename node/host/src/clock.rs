//! A node's clock: the kernel's clock in a real process, or tokio's simulated clock in multi-node tests.
//!
//! Always read the clock after receiving an input, never before. With an outdated time, the node could use an
//! expired lease.

use crate::sys;
use plait_base::{Mono, Now, Wall};

/// A node's monotonic clock and wall clock.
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
    /// Creates a clock whose wall time starts at `wall_us`. Monotonic time starts at one second, because a
    /// deadline of 0 means "immediately".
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
