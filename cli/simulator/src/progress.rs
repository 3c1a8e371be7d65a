//! Counts seeds on standard error, once a command has run for two seconds.
//!
//! A terminal shows one line that is rewritten. Elsewhere a line is added every ten seconds, so that a log stays short.

use std::io::{IsTerminal, Write};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

const FIRST_AFTER: Duration = Duration::from_secs(2);
const TERMINAL_EVERY: Duration = Duration::from_millis(200);
const LOG_EVERY: Duration = Duration::from_secs(10);

/// True while the count stands on the terminal's last line.
static IS_SHOWN: AtomicBool = AtomicBool::new(false);

/// Erases the count, so that other output can take its line.
pub fn erase() {
    let mut stderr = std::io::stderr().lock();
    if IS_SHOWN.swap(false, Ordering::Relaxed) {
        let _ = write!(stderr, "\r\x1b[K");
    }
}

pub struct Progress {
    began: Instant,
    /// Time after `began` at which the count is shown next.
    due: Mutex<Duration>,
}

impl Progress {
    pub fn begin() -> Progress {
        Progress { began: Instant::now(), due: Mutex::new(FIRST_AFTER) }
    }

    /// Shows `count` if it is time to.
    pub fn now(&self, count: std::fmt::Arguments<'_>) {
        let (mut due, took) = (self.due.lock().unwrap_or_else(PoisonError::into_inner), self.began.elapsed());
        if took < *due {
            return;
        }
        let mut stderr = std::io::stderr().lock();
        let is_live = stderr.is_terminal() && std::env::var_os("TERM").is_none_or(|term| term != "dumb");
        let (start, end, every) =
            if is_live { ("\r\x1b[K", "", TERMINAL_EVERY) } else { ("", "\n", LOG_EVERY) };
        let _ = write!(stderr, "{start}{count}, {} s{end}", took.as_secs());
        IS_SHOWN.store(is_live, Ordering::Relaxed);
        *due = took + every;
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        erase();
    }
}
