//! Times the statements of one connection, for the table of slow statements and for traces.
//!
//! A statement is traced if it ends with a comment in the form of sqlcommenter: `/*traceparent='00-TRACE-PARENT-01'*/`.

use crate::slow::{SLOW_MIN, SlowStatements, TEXT_BYTES_MAX};
use crate::spans::TARGET;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;
use tracing::Span;
use tracing::field::Empty;

const OPENING: &str = "/*traceparent='00-";
const CLOSING: &str = "-01'*/";
const TRACE_DIGITS: usize = 32;
const PARENT_DIGITS: usize = 16;
/// The part of a statement that the slow log gets, in bytes.
const LOGGED_BYTES_MAX: usize = 16 << 10;

#[derive(Default)]
pub(super) struct Timing {
    /// The beginnings of the running statement and of the prepared ones.
    text: String,
    prepared: BTreeMap<u32, String>,
    began: Option<Instant>,
    span: Option<Span>,
}

pub(super) fn beginning(text: &str) -> &str {
    &text[..text.floor_char_boundary(LOGGED_BYTES_MAX)]
}

/// The ids of the trace and of the parent span, if the statement is traced.
fn traced(text: &str) -> Option<(&str, &str)> {
    let rest = text.strip_suffix(CLOSING)?;
    let (before, ids) = rest.split_at_checked(rest.len().checked_sub(TRACE_DIGITS + 1 + PARENT_DIGITS)?)?;
    let (trace, parent) = ids.split_once('-')?;
    let is_hex = [trace, parent].concat().bytes().all(|byte| byte.is_ascii_hexdigit());
    (before.ends_with(OPENING) && trace.len() == TRACE_DIGITS && is_hex).then_some((trace, parent))
}

impl Timing {
    pub fn text(&self) -> &str {
        &self.text
    }

    fn short(&self) -> &str {
        &self.text[..self.text.floor_char_boundary(TEXT_BYTES_MAX)]
    }

    /// Frees a long text, so that an idle connection needs little memory.
    pub fn forget(&mut self) {
        self.text.clear();
        self.text.shrink_to(TEXT_BYTES_MAX);
    }

    pub fn begin(&mut self, text: &str) {
        self.text.clear();
        self.text.push_str(beginning(text));
        self.began = Some(Instant::now());
        self.span = traced(text).map(|(trace, parent)| {
            let statement = plait_base::shape::shape(self.short());
            tracing::info_span!(target: TARGET, "sql", trace, parent, statement, seqno = Empty, error = Empty)
        });
    }

    pub fn prepare(&mut self, number: u32, text: String) {
        self.prepared.insert(number, text);
    }

    /// Forgets one prepared statement, or all (`None`).
    pub fn close(&mut self, number: Option<u32>) {
        match number {
            Some(number) => drop(self.prepared.remove(&number)),
            None => self.prepared.clear(),
        }
    }

    pub fn begin_prepared(&mut self, number: u32) {
        if let Some(text) = self.prepared.get(&number) {
            self.text.clone_from(text);
            self.began = Some(Instant::now());
        }
    }

    /// Notes the first answer of the running statement, and returns how long it took. The time
    /// in which a client reads a long result is left out.
    pub fn end(
        &mut self,
        answer: &Result<plait_sql::Reply, plait_sql::Error>,
        slow: &SlowStatements,
    ) -> Option<Duration> {
        let began = self.began.take()?;
        let now = Instant::now();
        if now - began >= SLOW_MIN {
            slow.note(self.short(), now - began, now);
        }
        if let Some(span) = self.span.take() {
            match answer {
                Ok(reply) => span.record("seqno", reply.seqno.map(|seqno| seqno.0)),
                Err(error) => span.record("error", error.code().0),
            };
        }
        Some(now - began)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_comment_at_the_end_starts_a_trace() {
        let (trace, parent) = ("ab".repeat(16), "c0".repeat(8));
        let text = format!("COMMIT {OPENING}{trace}-{parent}{CLOSING}");
        assert_eq!(traced(&text), Some((&*trace, &*parent)));
        for other in [text.replace("c0", "é"), text.replace("ab", "zz"), text.clone() + ";", CLOSING.into()]
        {
            assert_eq!(traced(&other), None, "{other}");
        }
    }
}
