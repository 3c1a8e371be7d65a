//! The slowest SQL statements of a node's MySQL clients.
//!
//! Statements that differ only in their values share one row. No value is kept, because it may be a password.

use plait_base::lexer::{Kind, Lexer};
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

/// A statement with `?` in place of each value or list of values, and without comments.
pub fn shape(text: &str) -> String {
    let (mut shape, mut end) = (String::new(), 0);
    for token in Lexer::new(text).filter(|token| token.kind != Kind::Comment) {
        let part = match token.kind {
            Kind::Number | Kind::Text { .. } | Kind::DoubleQuoted | Kind::Unclosed => "?",
            _ => text.get(token.start..token.end).unwrap_or_default(),
        };
        if part == "?" && shape.ends_with("?,") {
            shape.pop();
        } else {
            shape.extend((token.start > end && !shape.is_empty()).then_some(' '));
            shape.push_str(part);
        }
        end = token.end;
    }
    shape
}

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
    fn no_value_is_kept() {
        for (text, expected) in [
            ("SELECT  a FROM `t` WHERE b IN (1, 2,3) /* c */", "SELECT a FROM `t` WHERE b IN (?)"),
            ("CREATE USER é IDENTIFIED BY \"secret\"", "CREATE USER é IDENTIFIED BY ?"),
            ("UPDATE t SET a = 'it''s', b = 'cut in the mid", "UPDATE t SET a = ?, b = ?"),
        ] {
            assert_eq!(shape(text), expected);
        }
    }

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
