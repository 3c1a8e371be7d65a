//! Waits for a condition, with a deadline. This is the only place in the tests that sleeps.

use std::time::{Duration, Instant};

/// Pause between two checks.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Calls `look` until it returns `Ok`. Panics with the last error once `limit` has passed.
pub fn until<T>(what: &str, limit: Duration, mut look: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match look() {
            Ok(value) => return value,
            Err(why) if began.elapsed() >= limit => panic!("{what}: not within {limit:?}; last: {why}"),
            Err(_) => std::thread::sleep(LOOK_EVERY),
        }
    }
}

/// Sleeps for `span`, to give a fault a fixed duration. To wait for a condition, use [`until`].
pub fn pass(span: Duration) {
    std::thread::sleep(span);
}
