//! The story is a human-readable log of a run's events. It is written only on request.
//!
//! A search for bugs writes no story. A run depends only on its plan, so a failed run can be repeated to get
//! its story.

use serde::Serialize;

/// How detailed a story is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Faults, elections, deaths, answers to clients, and the verdict.
    Story,
    /// Also every input and output of the nodes.
    Events,
}

#[derive(Debug, Clone, Serialize)]
pub struct Line {
    pub at_ns: u64,
    /// The subject of the line: `n1`, `client 4` or `world`.
    pub who: String,
    pub what: String,
    /// Number of the fault that the line is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<u32>,
}

impl std::fmt::Display for Line {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:>10.6}  {:<9} {}", self.at_ns as f64 / 1e9, self.who, self.what)
    }
}

/// Maximum number of lines. A longer story loses its oldest lines.
const LINES_MAX: usize = 400_000;

#[derive(Debug)]
pub struct Story {
    pub level: Level,
    pub lines: std::collections::VecDeque<Line>,
    pub dropped: u64,
}

impl Story {
    pub fn new(level: Level) -> Story {
        Story { level, lines: Default::default(), dropped: 0 }
    }

    pub fn tell(&mut self, at_ns: u64, who: impl Into<String>, what: String, fault: Option<u32>) {
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
            self.dropped += 1;
        }
        self.lines.push_back(Line { at_ns, who: who.into(), what, fault });
    }
}
