//! Slows down the guessing of passwords, without locking anybody out.
//!
//! When wrong passwords come faster than [`WRONG_EVERY`] for a while, each new connection waits up to [`WAIT_MAX`]
//! before its password is checked. The waits of several connections run at the same time. Connections that are logged
//! in already are not delayed.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Wrong passwords cause no throttling if they are at least this far apart.
const WRONG_EVERY: Duration = Duration::from_millis(100);
/// Size of the burst of wrong passwords that is tolerated, for example when several programs start with an
/// old password.
const WRONG_AT_ONCE: u32 = 20;
/// Maximum delay imposed on a new connection.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Throttles password attempts at one door.
#[derive(Default)]
pub struct Brake(Mutex<Guesses>);

#[derive(Default)]
struct Guesses {
    /// Time at which past wrong passwords stop counting; `None` if there has been no wrong password.
    forgotten: Option<Instant>,
}

impl Brake {
    /// Sleeps if there were many wrong passwords recently. Call this before checking a connection's first
    /// password.
    pub async fn pause(&self) {
        let wait = self.guesses().wait(Instant::now());
        if !wait.is_zero() {
            sleep(wait).await;
        }
    }

    /// Notes a wrong password.
    pub fn wrong(&self) {
        self.guesses().wrong(Instant::now());
    }

    fn guesses(&self) -> MutexGuard<'_, Guesses> {
        self.0.lock().expect("nothing panics with it locked")
    }
}

impl Guesses {
    fn wait(&self, now: Instant) -> Duration {
        let owed = self.forgotten.map_or(Duration::ZERO, |at| at.saturating_duration_since(now));
        owed.saturating_sub(WRONG_EVERY * WRONG_AT_ONCE).min(WAIT_MAX)
    }

    fn wrong(&mut self, now: Instant) {
        let most = now + WRONG_EVERY * WRONG_AT_ONCE + WAIT_MAX;
        self.forgotten = Some((self.forgotten.unwrap_or(now).max(now) + WRONG_EVERY).min(most));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guessing_is_slowed_down_and_the_wait_has_a_bound() {
        let began = Instant::now();
        let mut guesses = Guesses::default();
        let mut now = began;
        for _ in 0..200 {
            now += guesses.wait(now);
            guesses.wrong(now);
            assert!(guesses.wait(now) <= WAIT_MAX);
        }
        assert!(now - began > Duration::from_secs(15), "{:?}", now - began);
        assert_eq!(guesses.wait(now + WAIT_MAX), Duration::ZERO, "soon forgotten");
    }

    #[test]
    fn a_few_wrong_passwords_cost_nobody_anything() {
        let mut guesses = Guesses::default();
        let now = Instant::now();
        (0..WRONG_AT_ONCE).for_each(|_| guesses.wrong(now));
        assert_eq!(guesses.wait(now), Duration::ZERO);
    }
}
