//! Writes a sweep in JUnit's XML, which most CI systems show. Each case that was not left out is a test.

use crate::baseline::Baseline;
use crate::cases::{Fate, Tried};
use crate::verdict::{Swept, said};

/// A text for an attribute or an element. XML has no way to write most control characters.
fn xml(text: &str) -> String {
    let escape = |c: char| match c {
        '&' | '<' | '>' | '"' | '\n' | '\t' => format!("&#{};", u32::from(c)),
        '\0'..' ' | '\u{fffe}' | '\u{ffff}' => '\u{fffd}'.to_string(),
        other => other.to_string(),
    };
    text.chars().map(escape).collect()
}

/// `problem` has the name of its element, its message and its text.
fn test(name: &str, problem: Option<(&str, &str, String)>) -> String {
    let inner = problem
        .map(|(tag, message, text)| format!("<{tag} message=\"{}\">{}</{tag}>", xml(message), xml(&text)));
    format!(
        "  <testcase classname=\"plait.sweep\" name=\"{}\">{}</testcase>\n",
        xml(name),
        inner.unwrap_or_default()
    )
}

pub(crate) fn document(swept: &Swept, baseline: &Baseline, cases: &[Tried]) -> String {
    let of_case = |tried: &Tried| {
        let name = tried.case.to_string();
        let finding = swept.findings.iter().find(|finding| finding.cases.contains(&name));
        let text = finding.map(|it| {
            format!("{}\n{}\n{}", it.reaction, it.remedy, it.repeat.replacen(&it.cases[0], &name, 1))
        });
        let tag = match tried.fate {
            Fate::Harmful => Some("failure"),
            Fate::NotReached => Some("error"),
            Fate::OutOfTime | Fate::NeedsGalera => Some("skipped"),
            Fate::Sound | Fate::Unconfirmed | Fate::LeftOut => None,
        };
        test(
            &format!("{} ({name})", said(baseline, tried)),
            tag.map(|tag| (tag, tried.why.as_str(), text.unwrap_or_default())),
        )
    };
    let mut tests: Vec<String> =
        cases.iter().filter(|tried| tried.fate != Fate::LeftOut).map(of_case).collect();

    // Without this test, a sweep that has seen nothing would pass.
    let doubts = &swept.ended.verdict.doubts;
    tests.push(test(
        "the sweep is complete",
        doubts.first().map(|first| ("error", first.as_str(), doubts.join("\n"))),
    ));

    let (counts, seconds) = (swept.counts, swept.ended.span.as_secs_f64());
    let errors = counts.not_reached + u64::from(!doubts.is_empty());
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"plait sweep\" tests=\"{}\" failures=\"{}\" \
         errors=\"{errors}\" skipped=\"{}\" time=\"{seconds:.3}\">\n{}</testsuite>\n",
        tests.len(),
        counts.harmful,
        counts.not_tried,
        tests.concat()
    )
}
