//! The slowest SQL statements of a node's MySQL clients.
//!
//! Statements that differ only in their values share one row. No value is kept, because it may be a password.

use plait_base::shape::shape;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

/// Faster statements are not noted.
pub const SLOW_MIN: Duration = Duration::from_millis(1);
/// Only the beginning of a statement is looked at, in bytes.
pub const TEXT_BYTES_MAX: usize = 512;
const ROWS_MAX: usize = 64;
/// A row is forgotten this long after its slowest run.
const KEPT: Duration = Duration::from_secs(600);

#[derive(Debug)]
struct Row {
    runs: u64,
    total: Duration,
    longest: Duration,
    longest_at: Instant,
}

#[derive(Debug, Default)]
pub struct SlowStatements(Mutex<BTreeMap<String, Row>>);

impl SlowStatements {
    fn current(&self, now: Instant) -> MutexGuard<'_, BTreeMap<String, Row>> {
        let mut rows = self.0.lock().expect("a panic ends the process");
        rows.retain(|_, row| now - row.longest_at < KEPT);
        rows
    }

    pub fn note(&self, text: &str, took: Duration, now: Instant) {
        let mut rows = self.current(now);
        let first = Row { runs: 0, total: Duration::ZERO, longest: took, longest_at: now };
        let row = rows.entry(shape(text)).or_insert(first);
        (row.runs, row.total) = (row.runs + 1, row.total + took);
        if took > row.longest {
            (row.longest, row.longest_at) = (took, now);
        }
        if rows.len() > ROWS_MAX {
            let fastest = rows.iter().min_by_key(|(_, row)| row.longest).map(|(shape, _)| shape.clone());
            fastest.map(|shape| rows.remove(&shape));
        }
    }

    pub fn json(&self) -> Value {
        let ms = |span: Duration| span.as_secs_f64() * 1e3;
        let row = |(shape, row): (&String, &Row)| json!({ "statement": shape, "runs": row.runs, "total_ms": ms(row.total), "longest_ms": ms(row.longest) });
        self.current(Instant::now()).iter().map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_slowest_stay_until_they_are_old() {
        let (slow, now) = (SlowStatements::default(), Instant::now());
        for ms in 1..=200 {
            slow.note(&format!("SELECT c{} FROM t LIMIT {ms}", ms % 100), Duration::from_millis(ms), now);
        }
        let longest: Vec<u128> = slow.current(now).values().map(|row| row.longest.as_millis()).collect();
        assert_eq!((longest.len(), longest.iter().min()), (ROWS_MAX, Some(&137)));
        assert!(slow.current(now + KEPT).is_empty());
    }
}
