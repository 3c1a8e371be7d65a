//! The cache's clock, which decides when keys expire.
//!
//! It starts at the wall time and then follows the monotonic clock. If the wall clock jumps, the cache's
//! clock runs 10 % faster or slower until the two agree. So a wrong wall clock neither removes all sessions
//! at once nor keeps them for ever.
//! Invariant: the cache's clock never goes back, and is never behind a committed change of an earlier
//! primary.

use plait_base::{Mono, Now};

/// A correction of the clock is at most the elapsed time divided by `SLEW`.
const SLEW: u64 = 10;

/// The last value of the cache's clock (ns since 1970), and the monotonic time at which it was read.
#[derive(Debug, Default)]
pub(super) struct Clock(Option<(u64, Mono)>);

impl Clock {
    /// Returns the time in ms since 1970. `committed`: the time of the last committed change.
    pub fn read(&mut self, now: Now, committed: u64) -> u64 {
        let wall = (now.wall.0.max(0) as u64).saturating_mul(1000);
        let (last, at) = self.0.unwrap_or((wall, now.mono));
        let passed = now.mono.since(at).as_nanos() as u64;
        let slewed = wall.clamp(last + passed - passed / SLEW, last + passed + passed / SLEW);
        let time = slewed.max(committed * 1_000_000);
        self.0 = Some((time, now.mono));
        time / 1_000_000
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jump_of_the_wall_clock_changes_only_the_speed() {
        let at = |mono_s: u64, wall_s: i64| Now {
            mono: Mono(mono_s * 1_000_000_000),
            wall: plait_base::Wall(wall_s * 1_000_000),
        };
        let mut clock = Clock::default();
        assert_eq!(clock.read(at(0, 5000), 0), 5_000_000);
        assert_eq!(clock.read(at(10, 8610), 0), 5_011_000);
        assert_eq!(clock.read(at(20, 1420), 0), 5_020_000);
        assert_eq!(clock.read(at(30, 5030), 0), 5_030_000);
        assert_eq!(clock.read(at(30, 5030), 6_000_000), 6_000_000, "an earlier primary was ahead");
    }
}
