//! Waits for a condition, with a deadline. This is the only place in the tests that sleeps.

use std::time::{Duration, Instant};

/// Bounds of the pause between two checks. It grows with the wait, because many checks start a process.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(150);

/// Calls `look` until it returns `Ok`. Panics with the last error once `limit` has passed.
#[track_caller]
pub fn until<T>(what: &str, limit: Duration, look: impl FnMut() -> Result<T, String>) -> T {
    match within(limit, look) {
        Ok(value) => value,
        Err(why) => panic!("{what}: not within {limit:?}; last: {why}"),
    }
}

/// Like [`until`], for a condition that may never hold. Returns the last result.
pub fn within<T, E>(limit: Duration, mut look: impl FnMut() -> Result<T, E>) -> Result<T, E> {
    let began = Instant::now();
    loop {
        match look() {
            Err(_) if began.elapsed() < limit => {
                std::thread::sleep((began.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX))
            }
            result => return result,
        }
    }
}

/// Lets a fault last for `span`, where its length is what is tested and no process can report it. `tidy` lists the tests
/// that may do so. To wait for a condition, use [`until`].
pub fn hold_fault(span: Duration) {
    std::thread::sleep(span);
}
