//! Limits the cache's share of a node's time while the SQL store or the files are being written.
//!
//! All rooms share one thread, one log and one disk. Cache clients can send commands much faster than other
//! clients, and would delay every step of their commits. So while other rooms are committing, the cache works
//! in short steps and at a limited rate. Only sustained load is slowed down; short bursts are not.

use plait_base::Mono;
use std::time::Duration;

/// How long the cache stays rate-limited after another room has committed.
const CONTESTED: Duration = Duration::from_millis(100);
/// Maximum number of commands in one step.
const STEP_WORK_MAX: u32 = 64;
/// Time charged for each command (`COMMAND`) and for each byte written to the log (`BYTE`). These costs allow
/// 100,000 commands or 10 MB per second. Freeing a flushed key costs as much as a command.
const COMMAND: Duration = Duration::from_micros(10);
const BYTE: Duration = Duration::from_nanos(100);
/// Maximum amount of unused time that the cache can save for a later burst.
const SAVED_MAX: Duration = Duration::from_millis(100);
/// Longest pause, even after a very large write.
const PAUSE_MAX: Duration = Duration::from_millis(50);
/// Writes from this size on also wait for the rest of their price, while the others go on.
pub(crate) const LARGE_WRITE_BYTES: usize = 16 << 10;

#[derive(Debug, Default)]
pub(crate) struct Share {
    contested_until: Mono,
    /// The cache must pause until this time to stay within its rate limit. Charging work moves the time forward.
    paid_at: Mono,
    /// The same for large writes. It counts only bytes, and has no bound.
    bytes_paid_at: Mono,
}

impl Share {
    /// Notes that another room has committed an operation.
    pub fn contest(&mut self, now: Mono) {
        if self.contested_until <= now {
            self.bytes_paid_at = now - SAVED_MAX;
        }
        self.contested_until = now + CONTESTED;
    }

    /// The budget for one step, which is at most `usual`. The caller must [`charge`](Self::charge) what it uses.
    pub fn budget(&self, now: Mono, usual: u32) -> u32 {
        if now < self.contested_until { usual.min(STEP_WORK_MAX) } else { usual }
    }

    pub fn charge(&mut self, now: Mono, commands: u32, bytes: u32) {
        if now < self.contested_until {
            let price = COMMAND * commands + BYTE * bytes;
            self.paid_at = (self.paid_at.max(now - SAVED_MAX) + price).min(now + PAUSE_MAX);
            self.bytes_paid_at = self.bytes_paid_at.max(now - SAVED_MAX) + BYTE * bytes;
        }
    }

    /// True if large writes must wait.
    pub fn holds_large_writes(&self, now: Mono) -> bool {
        now < self.bytes_paid_at.min(self.contested_until)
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

    #[test]
    fn large_values_keep_to_the_rate_too() {
        let (mut share, mut megabytes) = (Share::default(), 0);
        for now in (1000..11_000).map(|millisecond| Mono(millisecond * 1_000_000)) {
            share.contest(now);
            if share.paused_until(now).is_none() && !share.holds_large_writes(now) {
                share.charge(now, 1, 2_000_000);
                megabytes += 2;
            }
        }
        assert_eq!(megabytes, 102, "ten seconds at 10 MB each, and the saved time");
    }
}
