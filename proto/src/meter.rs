//! How far a long piece of work has come, and how long it will still take.

use std::time::{Duration, Instant};

/// The file in which a node says how far it has read its checkpoint. It answers on no port until then.
pub const LOADING_FILE: &str = "loading";
/// Makes `plait-node backup` print its progress, in lines with this prefix. Its value is the size of the node's state.
pub const BACKUP_VARIABLE: &str = "PLAIT_BACKUP_PROGRESS";
pub const BACKUP_PREFIX: &str = "progress: ";

const REPORT_EVERY: Duration = Duration::from_millis(500);

#[derive(Debug, Clone)]
pub struct Meter {
    began: Instant,
    reported: Instant,
    /// What was done when the meter began.
    first: u64,
}

impl Meter {
    pub fn from(first: u64) -> Meter {
        Meter { began: Instant::now(), reported: Instant::now(), first }
    }

    /// For example `43 %, about 12 s left`.
    pub fn words(&self, done: u64, total: u64) -> String {
        words(self.began.elapsed(), self.first, done, total)
    }

    /// Like [`words`](Meter::words), but at most twice a second, and not for short work.
    pub fn report(&mut self, done: u64, total: u64) -> Option<String> {
        (self.reported.elapsed() >= REPORT_EVERY).then(|| {
            self.reported = Instant::now();
            self.words(done, total)
        })
    }
}

fn words(took: Duration, first: u64, done: u64, total: u64) -> String {
    let percent = (done.saturating_mul(100) / total.max(1)).min(99);
    if done <= first || done >= total {
        return format!("{percent} %");
    }
    match (took.as_secs_f64() * (total - done) as f64 / (done - first) as f64).ceil() as u64 {
        left @ ..120 => format!("{percent} %, about {left} s left"),
        left => format!("{percent} %, about {} min left", left.div_ceil(60)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_from_the_part_that_was_seen() {
        let after_10_s = |first, done, total| words(Duration::from_secs(10), first, done, total);
        assert_eq!(after_10_s(0, 25, 100), "25 %, about 30 s left");
        assert_eq!(after_10_s(20, 25, 100), "25 %, about 3 min left");
        assert_eq!(
            [after_10_s(0, 0, 0), after_10_s(5, 5, 10), after_10_s(0, 11, 10)],
            ["0 %", "50 %", "99 %"]
        );
    }
}
