//! Describes how a node's process exited, and decides whether to restart it.
//!
//! A restart may help after a bug, an external signal or a deleted directory. The pause grows with each
//! restart, and after [`RESTARTS_MAX`] restarts in a row the node stays down. A wrong configuration key, a
//! full disk or unusable files need manual repair, so in those cases the node is not restarted.

use super::now;
use crate::home::Place;
use crate::slot::Slot;
use plait_system::machine::memory_kills;
use serde::Deserialize;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Exit code of a node whose surroundings are not fit, for example its disk.
pub const UNFIT: i32 = 5;
/// Exit code of a node that has moved its own files aside and must be started with no data.
pub const RESEED: i32 = 75;
/// Exit code of a node whose data directory was deleted or replaced while it ran.
const DIRECTORY_GONE: i32 = 74;
const DEFECT: i32 = 70;
/// Exit code of a node that could not get memory. A node that the kernel has killed for that reason gets it too.
pub const OUT_OF_MEMORY: i32 = 71;
/// Largest number of restarts in a row. The count begins again after a node has run for [`RECOVERED_AFTER_S`].
pub const RESTARTS_MAX: u32 = 3;
const RECOVERED_AFTER_S: u64 = 60;
/// Pause before the first restart. Each further pause is four times as long as the previous pause.
const PAUSE: Duration = Duration::from_millis(500);

/// How a process ended.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct End {
    pub code: Option<i32>,
    pub signal: Option<i32>,
    /// The exit reason reported by the node. `None` if there is no report, for example because the node was
    /// killed.
    pub why: Option<String>,
}

/// Content of the file in which a node records the reason for its exit.
#[derive(Deserialize)]
struct LastWords {
    pid: u32,
    code: i32,
    why: String,
}

impl End {
    /// Collects what is known about a process's exit. `status` is `None` if another supervisor started the
    /// process. Only a node (`slot`) records its reason.
    pub fn of(place: &Place, slot: Option<Slot>, pid: u32, status: Option<ExitStatus>) -> End {
        let text =
            slot.and_then(|slot| std::fs::read_to_string(place.last_words(slot)).ok()).unwrap_or_default();
        let words = serde_json::from_str::<LastWords>(&text).ok().filter(|words| words.pid == pid);
        End {
            code: status.map_or(words.as_ref().map(|words| words.code), |status| status.code()),
            signal: status.and_then(|status| status.signal()),
            why: words.filter(|words| words.code != 0).map(|words| words.why),
        }
    }

    /// For a node that nobody was asked to end: puts a SIGKILL down to the memory, if the kernel has killed for that reason.
    pub fn unasked(self) -> End {
        if self.signal == Some(9) && take_memory_kill() {
            End { code: Some(OUT_OF_MEMORY), ..self }
        } else {
            self
        }
    }

    /// Delay before the node is restarted; `None` if the node should stay down.
    pub fn restart_after(&self, restarts: u32) -> Option<Duration> {
        let may_help = match self.code {
            Some(code) => matches!(code, DIRECTORY_GONE | DEFECT | OUT_OF_MEMORY),
            // The process was ended by a signal, or its exit code is not known.
            None => true,
        };
        (may_help && restarts < RESTARTS_MAX).then(|| PAUSE * 4_u32.pow(restarts))
    }
}

/// The number of the kernel's kills for want of memory that are older than any process, or were matched with one's end.
static MEMORY_KILLS_SEEN: AtomicU64 = AtomicU64::new(u64::MAX);

/// Notes that a process starts, so that earlier kills are not taken for its end.
pub fn forget_memory_kills() {
    MEMORY_KILLS_SEEN.store(memory_kills(), Ordering::Relaxed);
}

/// True if the kernel has killed a process for want of memory, and no other end was put down to that.
fn take_memory_kill() -> bool {
    let next = |seen| (seen < memory_kills()).then(|| seen + 1);
    MEMORY_KILLS_SEEN.try_update(Ordering::Relaxed, Ordering::Relaxed, next).is_ok()
}

/// Returns the count of consecutive restarts: 0 if the process ran long enough since `began`, otherwise
/// `restarts`.
pub fn restarts_in_a_row(restarts: u32, began: u64) -> u32 {
    if now().saturating_sub(began) >= RECOVERED_AFTER_S { 0 } else { restarts }
}

impl std::fmt::Display for End {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match (self.code, self.signal) {
            (Some(0), _) => f.write_str("exit code 0 (a clean shutdown)"),
            (Some(2), _) => f.write_str("exit code 2 (its configuration is not valid)"),
            (Some(UNFIT), _) => f.write_str("exit code 5 (the machine lacks something that it needs)"),
            (Some(6), _) => f.write_str("exit code 6 (it can't start from what is on its disk)"),
            (Some(DEFECT), _) => f.write_str("exit code 70 (a defect of Plait)"),
            (Some(OUT_OF_MEMORY), None) => f.write_str("exit code 71 (out of memory)"),
            (Some(OUT_OF_MEMORY), _) => {
                f.write_str("signal 9 (SIGKILL; probably from the kernel, which was out of memory)")
            }
            (Some(DIRECTORY_GONE), _) => {
                f.write_str("exit code 74 (its data directory was deleted or replaced)")
            }
            (Some(RESEED), _) => {
                f.write_str("exit code 75 (it has moved its data aside, to get a new copy from the others)")
            }
            (Some(code), _) => write!(f, "exit code {code}"),
            (None, Some(6)) => f.write_str("signal 6 (abort: a broken invariant; see its log)"),
            (None, Some(9)) => f.write_str("signal 9 (SIGKILL)"),
            (None, Some(15)) => f.write_str("signal 15 (SIGTERM)"),
            (None, Some(signal)) => write!(f, "signal {signal}"),
            (None, None) => f.write_str("ended while no supervisor watched"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restarts_slow_down_and_come_to_an_end() {
        let defect = End { code: Some(DEFECT), ..End::default() };
        let pauses: Vec<_> = (0..).map_while(|restarts| defect.restart_after(restarts)).collect();
        assert_eq!(pauses, [500, 2000, 8000].map(Duration::from_millis));
        assert_eq!((restarts_in_a_row(2, now()), restarts_in_a_row(2, now() - 60)), (2, 0));
    }

    #[test]
    fn what_needs_a_person_is_not_tried_again() {
        for code in [0, 2, 5, 6, 7] {
            assert_eq!(End { code: Some(code), ..End::default() }.restart_after(0), None, "{code}");
        }
        assert!(End { signal: Some(9), ..End::default() }.restart_after(0).is_some());
        assert!(End { code: Some(DIRECTORY_GONE), ..End::default() }.restart_after(0).is_some());
    }
}
