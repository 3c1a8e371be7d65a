//! Measures whether the machine was quiet during a run: a thread sleeps 1 ms at a time and notes how late it wakes.
//!
//! If even this thread woke late, the other results are not reliable.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// A run counts as quiet if the 99th percentile of the wake-up delays does not exceed this limit.
pub const DISTURBED: Duration = Duration::from_millis(20);
const SLEEP: Duration = Duration::from_millis(1);

pub struct Calibrator {
    stop: Arc<AtomicBool>,
    thread: JoinHandle<Vec<Duration>>,
}

impl Calibrator {
    pub fn start() -> Calibrator {
        let stop = Arc::new(AtomicBool::new(false));
        let seen = stop.clone();
        let thread = std::thread::spawn(move || {
            let mut delays = Vec::new();
            while !seen.load(Ordering::Relaxed) {
                let began = Instant::now();
                std::thread::sleep(SLEEP);
                delays.push(began.elapsed().saturating_sub(SLEEP));
            }
            delays
        });
        Calibrator { stop, thread }
    }

    /// Ends the thread and returns the 99th percentile of its delays.
    pub fn p99(self) -> Duration {
        self.stop.store(true, Ordering::Relaxed);
        let mut delays = self.thread.join().expect("the calibrator only sleeps");
        delays.sort();
        delays.get(delays.len().saturating_sub(1) * 99 / 100).copied().unwrap_or_default()
    }
}

/// Says in one word whether the machine was quiet.
pub fn verdict(p99: Duration) -> &'static str {
    if p99 > DISTURBED { "disturbed" } else { "quiet" }
}
