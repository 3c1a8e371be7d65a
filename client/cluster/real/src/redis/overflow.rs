//! Notices that the primary drops its replicas again and again, because their output buffers overflow.
//!
//! Only the server's log says so. Its keeper counts those lines in a file, which the health check reads.

use crate::keeper::text_of;
use plait_supervisor::home::{self, Place};
use plait_supervisor::slot::Slot;
use std::cell::RefCell;
use std::path::PathBuf;
use std::time::Duration;

/// Overflows belong together if they are at most this far apart.
const GAP_MAX: Duration = Duration::from_secs(60);
/// One burst of writes drops both replicas. Another overflow shows that they don't catch up.
const REPEATED_MIN: u32 = 3;

thread_local! {
    static REPORTED_LIMIT: RefCell<Option<String>> = const { RefCell::new(None) };
}

fn file(place: &Place, slot: Slot) -> PathBuf {
    place.run().join(format!("{slot}.redis.overflows"))
}

fn recent_count(place: &Place, slot: Slot) -> u32 {
    let path = file(place, slot);
    let age = path.metadata().and_then(|it| it.modified()).ok().and_then(|time| time.elapsed().ok());
    age.filter(|age| *age < GAP_MAX).and_then(|_| text_of(&path).parse().ok()).unwrap_or(0)
}

/// Takes a line of the server's log.
pub(super) fn follow(place: &Place, slot: Slot, line: &str) {
    let is_overflow = line.contains("overcoming of output buffer limits") && line.contains(" flags=S");
    if is_overflow
        && let Err(fail) = home::replace(&file(place, slot), &(recent_count(place, slot) + 1).to_string())
    {
        eprintln!("plait: {}", fail.what);
    }
}

pub(super) fn is_repeated(place: &Place, slot: Slot) -> bool {
    recent_count(place, slot) >= REPEATED_MIN
}

/// Returns whether the server's limit has changed since the overflows were first reported.
pub(super) fn has_other_limit(limit: String) -> bool {
    REPORTED_LIMIT.with_borrow_mut(|first| *first.get_or_insert_with(|| limit.clone()) != limit)
}

/// Called when both replicas are in step, or may now get there.
pub(super) fn forget(place: &Place, slot: Slot) {
    REPORTED_LIMIT.set(None);
    let _ = std::fs::remove_file(file(place, slot));
}
