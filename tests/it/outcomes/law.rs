//! The law that relates what a client has heard to what is stored, and a report of the cases that break it.

use std::collections::BTreeMap;
use std::fmt::{self, Debug, Display};
use std::time::Instant;

/// Number of violations that are shown for one refusal.
const SHOWN_MAX: usize = 12;

/// The outcome of a write, as its client has heard it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    Acknowledged,
    /// The text begins with the protocol's code, such as `1062`, `OOM` or `ENOSPC`.
    Refused(String),
    /// The connection has ended, or the node has said that it does not know.
    Unknown,
}

/// Values for [`Outcome::is_one_of`], beside the codes of errors.
pub const ACKNOWLEDGED: &str = "acknowledged";
pub const UNKNOWN: &str = "unknown";

impl Outcome {
    /// The states that may be stored after this outcome. `whole` is the state with all of the write.
    pub fn allows<State>(&self, before: State, whole: State) -> Vec<State> {
        match self {
            Outcome::Acknowledged => vec![whole],
            Outcome::Refused(_) => vec![before],
            Outcome::Unknown => vec![before, whole],
        }
    }

    pub fn is_one_of(&self, codes: &[&str]) -> bool {
        let text = self.to_string();
        codes.iter().any(|code| text.starts_with(code))
    }
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Acknowledged => f.write_str(ACKNOWLEDGED),
            Outcome::Refused(error) => write!(f, "{error:.160}"),
            Outcome::Unknown => f.write_str(UNKNOWN),
        }
    }
}

/// Checks that all nodes store the same state, and that it is one of the allowed ones.
pub fn check_stored<State: PartialEq + Debug>(stored: &[State], allowed: &[State]) -> Result<(), String> {
    if stored.iter().any(|state| *state != stored[0]) {
        return Err(format!("the nodes differ: {stored:?}"));
    }
    if !allowed.contains(&stored[0]) {
        return Err(format!("stored is {:?}, but allowed is {allowed:?}", stored[0]));
    }
    Ok(())
}

/// Checks that the refusal has really happened, so that a case can't pass without it.
pub fn check_heard(outcome: &Outcome, expected: &[&str]) -> Result<(), String> {
    if outcome.is_one_of(expected) { Ok(()) } else { Err(format!("expected was one of {expected:?}")) }
}

/// The results of all cases of one refusal. A violation does not end the test, so one run shows all of them.
pub struct Report {
    refusal: &'static str,
    began: Instant,
    /// The number of cases for each code that was heard.
    heard: BTreeMap<String, usize>,
    violations: Vec<String>,
}

impl Report {
    pub fn new(refusal: &'static str) -> Report {
        Report { refusal, began: Instant::now(), heard: BTreeMap::new(), violations: Vec::new() }
    }

    /// Records one case with the results of its checks.
    pub fn record(
        &mut self,
        case: impl Display,
        outcome: &Outcome,
        checks: impl IntoIterator<Item = Result<(), String>>,
    ) {
        let code = outcome.to_string().split(' ').next().unwrap_or_default().to_owned();
        *self.heard.entry(code).or_default() += 1;

        let failures: Vec<String> = checks.into_iter().filter_map(Result::err).collect();
        if !failures.is_empty() {
            self.violations.push(format!("{case}\n      {}", failures.join("\n      ")));
        }
    }

    /// Checks that at least one case has heard one of these codes.
    pub fn require_heard(&mut self, codes: &[&str]) {
        if !codes.iter().any(|code| self.heard.contains_key(*code)) {
            self.violations.push(format!("no case has heard one of {codes:?}"));
        }
    }

    /// Prints the report. Returns the refusal's name as an error if a case has failed, or if there was none.
    pub fn finish(self) -> Result<(), &'static str> {
        let failed = self.violations.len();
        let cases: usize = self.heard.values().sum();
        println!(
            "{}: {cases} cases, {failed} failed, {:.1?}, {:?}",
            self.refusal,
            self.began.elapsed(),
            self.heard
        );

        let shown = if std::env::var_os("PLAIT_SHOW_ALL").is_some() { failed } else { SHOWN_MAX };
        for violation in self.violations.iter().take(shown) {
            println!("   {violation}");
        }
        if failed > shown {
            println!("   and {} more; PLAIT_SHOW_ALL=1 shows them", failed - shown);
        }

        if failed == 0 && cases > 0 { Ok(()) } else { Err(self.refusal) }
    }
}

/// Runs all reports to their end, and then fails the test if one of them has failed.
#[track_caller]
pub fn assert_all(reports: impl IntoIterator<Item = Result<(), &'static str>>) {
    let failed: Vec<&str> = reports.into_iter().filter_map(Result::err).collect();
    assert!(failed.is_empty(), "the output above has the failed cases of {failed:?}");
}
