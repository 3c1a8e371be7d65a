//! Writes a sweep in JUnit's XML, which most CI systems show. Each case that was not left out is a test.

use crate::baseline::Baseline;
use crate::cases::{Fate, Tried};
use crate::verdict::{Swept, said};
use plait_control::fail::Fail;
use std::time::Duration;

/// A text for an attribute or an element. XML has no way to write most control characters.
fn xml(text: &str) -> String {
    let escape = |c: char| match c {
        '&' | '<' | '>' | '"' | '\n' | '\t' => format!("&#{};", u32::from(c)),
        '\0'..' ' | '\u{fffe}' | '\u{ffff}' => '\u{fffd}'.to_string(),
        other => other.to_string(),
    };
    text.chars().map(escape).collect()
}

struct Test {
    name: String,
    took: Duration,
    problem: Option<Problem>,
}

struct Problem {
    /// `failure`, `error` or `skipped`.
    tag: &'static str,
    kind: &'static str,
    message: String,
    text: String,
}

fn element(test: &Test) -> String {
    let inner = test.problem.as_ref().map(|Problem { tag, kind, message, text }| {
        let kind = if *tag == "skipped" { String::new() } else { format!(" type=\"{kind}\"") };
        format!("<{tag} message=\"{}\"{kind}>{}</{tag}>", xml(message), xml(text))
    });
    let (name, seconds) = (xml(&test.name), test.took.as_secs_f64());
    format!(
        "  <testcase classname=\"plait.sweep\" name=\"{name}\" time=\"{seconds:.3}\">{}</testcase>\n",
        inner.unwrap_or_default()
    )
}

/// It keeps to the schema of Apache Ant.
fn suite(tests: &[Test], took: Duration) -> String {
    let count =
        |tag: &str| tests.iter().flat_map(|test| &test.problem).filter(|problem| problem.tag == tag).count();
    let [failures, errors, skipped] = ["failure", "error", "skipped"].map(count);
    let began = time::OffsetDateTime::UNIX_EPOCH
        + Duration::from_micros(plait_control::events::now_us() as u64)
        - took;
    let timestamp =
        format!("{}T{:02}:{:02}:{:02}", began.date(), began.hour(), began.minute(), began.second());

    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"plait sweep\" tests=\"{}\" failures=\"{failures}\" \
         errors=\"{errors}\" skipped=\"{skipped}\" time=\"{:.3}\" timestamp=\"{timestamp}\" hostname=\"localhost\">\n  \
         <properties/>\n{}  <system-out/>\n  <system-err/>\n</testsuite>\n",
        tests.len(),
        took.as_secs_f64(),
        tests.iter().map(element).collect::<String>()
    )
}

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
    suite(&[completeness(&[format!("{}: {}", fail.what, fail.why)])], took)
}

pub(crate) fn document(swept: &Swept, baseline: &Baseline, cases: &[Tried]) -> String {
    let of_case = |tried: &Tried| {
        let name = tried.case.to_string();
        let finding = swept.findings.iter().find(|finding| finding.cases.contains(&name));
        let text = finding.map(|it| {
            format!("{}\n{}\n{}", it.reaction, it.remedy, it.repeat.replacen(&it.cases[0], &name, 1))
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
            message: tried.why.clone(),
            text: text.unwrap_or_default(),
        });
        Test { name: format!("{} ({name})", said(baseline, tried)), took: tried.took, problem }
    };

    let mut tests: Vec<Test> =
        cases.iter().filter(|tried| tried.fate != Fate::LeftOut).map(of_case).collect();
    tests.push(completeness(&swept.ended.verdict.doubts));
    suite(&tests, swept.ended.span)
}
