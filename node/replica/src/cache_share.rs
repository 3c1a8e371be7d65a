//! Limits the cache's share of a node while SQL or the files are being written.
//!
//! All rooms use one thread, one log and one disk. Clients of the cache can send commands much faster than those of the
//! other rooms, which would then wait behind them at each step of a commit. So while the others commit, the cache works
//! in short steps and at a limited rate. A burst of commands is not delayed, only a lasting flood.

use plait_base::Mono;
use std::time::Duration;

/// The limits apply for this long after another room's commit.
const CONTESTED: Duration = Duration::from_millis(100);
/// Maximum number of commands in one step.
const STEP_WORK_MAX: u32 = 64;
/// The prices of a command and of a byte in the log. They allow 100,000 commands or 10 MB per second. Freeing a
/// flushed key costs as much as a command.
const COMMAND: Duration = Duration::from_micros(10);
const BYTE: Duration = Duration::from_nanos(100);
/// Maximum unused time that the cache may spend later.
const SAVED_MAX: Duration = Duration::from_millis(100);
/// Longest pause, even after a very large write.
const PAUSE_MAX: Duration = Duration::from_millis(50);

#[derive(Debug, Default)]
pub(crate) struct Share {
    contested_until: Mono,
    /// The time at which the work done so far is paid for.
    paid_at: Mono,
}

impl Share {
    /// Notes that another room has committed an operation.
    pub fn contest(&mut self, now: Mono) {
        self.contested_until = now + CONTESTED;
    }

    /// Gives `work` the budget of one step, at most the `usual` one, and charges what it has used.
    pub fn spend<T>(&mut self, now: Mono, usual: u32, work: impl FnOnce(&mut u32) -> T) -> T {
        let budget = if now < self.contested_until { usual.min(STEP_WORK_MAX) } else { usual };
        let mut left = budget;
        let result = work(&mut left);
        self.charge(now, budget - left, 0);
        result
    }

    pub fn charge(&mut self, now: Mono, commands: u32, bytes: u32) {
        if now < self.contested_until {
            let price = COMMAND * commands + BYTE * bytes;
            self.paid_at = (self.paid_at.max(now - SAVED_MAX) + price).min(now + PAUSE_MAX);
        }
    }

    /// The end of the cache's pause; `None` if it may run commands now.
    pub fn paused_until(&self, now: Mono) -> Option<Mono> {
        (now < self.paid_at).then_some(self.paid_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Offers 64 commands every 100 µs for one second. Returns how many of them run.
    fn flood(is_contested: bool, bytes_each: u32) -> u32 {
        let (mut share, mut ran) = (Share::default(), 0);
        for now in (10_000..20_000).map(|step| Mono(step * 100_000)) {
            if is_contested {
                share.contest(now);
            }
            if share.paused_until(now).is_none() {
                share.charge(now, 64, 64 * bytes_each);
                ran += 64;
            }
        }
        ran
    }

    #[test]
    fn a_flood_is_limited_only_while_other_rooms_commit() {
        assert_eq!(flood(false, 1000), 640_000);
        assert_eq!(flood(true, 0) / 1000, 110, "one second's commands, and those of the saved time");
        assert_eq!(flood(true, 1000) / 1000, 10);
    }
}
