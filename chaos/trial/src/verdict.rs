//! The verdict on a trial: *invalid* if a promise is broken, *unknown* if there is too little evidence, else *valid*.

use crate::ledger::Tally;
use plait_control::fail::Code;

/// If more than this percentage of the requests get no answer, a trial proves little.
const UNKNOWN_PERCENT_MAX: u64 = 40;
/// Number of violations that are kept. One is enough for the verdict; more help to see a pattern.
const VIOLATIONS_MAX: usize = 16;

#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Verdict {
    /// The promises that a valid trial has kept.
    pub kept: String,
    pub violations: Vec<String>,
    pub doubts: Vec<String>,
}

impl Verdict {
    pub(crate) fn violation(&mut self, text: String) {
        if self.violations.len() < VIOLATIONS_MAX && !self.violations.contains(&text) {
            self.violations.push(text);
        }
    }

    /// Doubts a trial with fewer than `least` requests, or with too few answers.
    pub fn weigh(&mut self, tally: &Tally, least: u64) {
        let sent = tally.sent();
        if sent < least {
            self.doubts.push(format!("{sent} requests are too few to say anything (at least {least})"));
        }
        if tally.unknown * 100 > sent * UNKNOWN_PERCENT_MAX {
            self.doubts.push(format!("more than {UNKNOWN_PERCENT_MAX} % of the requests have no answer"));
        }
    }

    /// The exit code; `None` if the verdict is *valid*.
    pub fn code(&self) -> Option<Code> {
        let invalid = (!self.violations.is_empty()).then_some(Code::Invalid);
        invalid.or((!self.doubts.is_empty()).then_some(Code::Unknown))
    }

    pub fn word(&self) -> &'static str {
        self.code().map_or("valid", |code| if code == Code::Invalid { "invalid" } else { "unknown" })
    }

    /// The first reason for the verdict.
    pub fn sentence(&self) -> &str {
        self.violations.first().or(self.doubts.first()).unwrap_or(&self.kept)
    }
}
