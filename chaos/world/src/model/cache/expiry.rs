//! The expiries that are due: the primary's clock must advance, and the log must remove each key whose time has come.

use plait_base::{Mono, Term};
use plait_replica::cache::{DATABASES, Keyspace};
use std::time::Duration;

/// Without a fault, the removal of an expired key is committed within this time, in ms.
const REMOVAL_MS_MAX: u64 = 320;
/// The cache's clock may run faster or slower than the node's by one such part.
const SLEW_PARTS: u64 = 10;
/// The error of comparing times in whole ms.
const ROUNDING_MS: u64 = 3;

#[derive(Default)]
pub(super) struct ExpiryCheck {
    /// The primary's last round: its term, its start, and the cache's time.
    last_round: Option<(Term, Mono, u64)>,
    /// The time without a fault since that round.
    idle_ms: u64,
    /// The earliest expiry time that has passed, and the time without a fault for which its key has stayed since.
    overdue: Option<(u64, u64)>,
}

impl ExpiryCheck {
    /// Checks the speed of a primary's clock. It may jump only to `logged`, the time of the last committed change.
    pub fn begin_round(&mut self, term: Term, at: Mono, time: u64, logged: u64) -> Result<(), String> {
        self.idle_ms = 0;
        let last = self.last_round.replace((term, at, time));
        let Some((_, last_at, last_time)) = last.filter(|last| last.0 == term) else { return Ok(()) };

        let passed_ms = at.since(last_at).as_millis() as u64;
        let is_in_step = time.abs_diff(last_time + passed_ms) <= passed_ms / SLEW_PARTS + ROUNDING_MS;
        if !is_in_step && logged <= last_time {
            return Err(format!("the cache's clock went from {last_time} to {time} within {passed_ms} ms"));
        }
        Ok(())
    }

    /// Checks that no committed key outlives its expiry time. `calm` is zero after a fault.
    pub fn time_passed(&mut self, calm: Duration, keys: &Keyspace) -> Result<(), String> {
        let calm_ms = calm.as_millis() as u64;
        let before = self.overdue.take();
        let is_active = calm_ms > 0 && keys.setting(b"config:active-expire") != Some(b"no");
        let Some((_, _, time)) = self.last_round.filter(|_| is_active) else { return Ok(()) };

        let earliest_now = time + self.idle_ms - 2 * self.idle_ms / SLEW_PARTS;
        self.idle_ms += calm_ms;
        let entries = (0..DATABASES).flat_map(|db| (0..).map_while(move |at| keys.db(db).nth(at)));
        let expired = entries.filter(|(_, entry)| entry.has_expired(earliest_now));
        let Some((expires, key)) = expired.map(|(key, entry)| (entry.expires, key)).min() else {
            return Ok(());
        };

        let stayed_ms = before.filter(|(at, _)| *at == expires).map_or(0, |(_, ms)| ms + calm_ms);
        self.overdue = Some((expires, stayed_ms));
        if stayed_ms > REMOVAL_MS_MAX {
            return Err(format!("'{}' is still there {stayed_ms} ms after its expiry", key.escape_ascii()));
        }
        Ok(())
    }
}
