//! Writes a sweep in JUnit's XML, which most CI systems show. Each case that was not left out is a test.

use crate::cases::Fate;
use crate::verdict::{Listed, Swept};
use plait_control::fail::Fail;
use plait_trial::junit::{Problem, Test, suite};
use std::time::Duration;

/// Without this test, a sweep that has seen nothing would pass.
fn completeness(doubts: &[String]) -> Test {
    let problem = doubts.first().map(|first| Problem {
        tag: "error",
        kind: "incomplete",
        message: first.clone(),
        text: doubts.join("\n"),
    });
    Test { name: "the sweep is complete".to_owned(), took: Duration::ZERO, problem }
}

/// The document of a sweep that has ended without a verdict.
pub(crate) fn of_failure(fail: &Fail, took: Duration) -> String {
    suite("sweep", &[completeness(&[format!("{}: {}", fail.what, fail.why)])], took)
}

pub(crate) fn document(swept: &Swept, cases: &[Listed<'_>]) -> String {
    let of_case = |tried: &Listed| {
        let name = tried.name.clone();
        let finding = swept.findings.iter().find(|finding| finding.cases.contains(&name));
        let text = finding.map(|it| {
            let parts = [&it.table, &it.reaction, it.remedy, &it.repeat.replacen(&it.cases[0], &name, 1)];
            parts.join("\n").trim_start_matches('\n').to_owned()
        });
        let is_open = swept.differences.iter().any(|group| group.is_open() && group.cases.contains(&name));
        let tag = match tried.fate {
            Fate::Harmful => finding.map(|finding| ("failure", finding.harm)),
            Fate::NotReached => Some(("error", "not-reached")),
            Fate::Differs => is_open.then_some(("error", "to-review")),
            Fate::OutOfTime | Fate::NeedsGalera => Some(("skipped", "")),
            Fate::Sound | Fate::Unconfirmed | Fate::LeftOut => None,
        };

        let problem = tag.map(|(tag, kind)| Problem {
            tag,
            kind,
            message: tried.why.to_owned(),
            text: text.unwrap_or_default(),
        });
        Test { name: format!("{} ({name})", tried.said), took: tried.took, problem }
    };

    let mut tests: Vec<Test> =
        cases.iter().filter(|tried| tried.fate != Fate::LeftOut).map(of_case).collect();
    tests.push(completeness(&swept.ended.verdict.doubts));
    suite("sweep", &tests, swept.ended.span)
}
