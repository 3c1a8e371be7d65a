//! Writes results in JUnit's XML, which most CI systems show.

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

pub struct Test {
    pub name: String,
    pub took: Duration,
    pub problem: Option<Problem>,
}

pub struct Problem {
    /// `failure`, `error` or `skipped`.
    pub tag: &'static str,
    pub kind: &'static str,
    pub message: String,
    pub text: String,
}

fn element(verb: &str, test: &Test) -> String {
    let inner = test.problem.as_ref().map(|Problem { tag, kind, message, text }| {
        let kind = if *tag == "skipped" { String::new() } else { format!(" type=\"{kind}\"") };
        format!("<{tag} message=\"{}\"{kind}>{}</{tag}>", xml(message), xml(text))
    });
    let (name, seconds) = (xml(&test.name), test.took.as_secs_f64());
    format!(
        "  <testcase classname=\"plait.{verb}\" name=\"{name}\" time=\"{seconds:.3}\">{}</testcase>\n",
        inner.unwrap_or_default()
    )
}

/// The document of the command `plait VERB`. It keeps to the schema of Apache Ant.
pub fn suite(verb: &str, tests: &[Test], took: Duration) -> String {
    let count =
        |tag: &str| tests.iter().flat_map(|test| &test.problem).filter(|problem| problem.tag == tag).count();
    let [failures, errors, skipped] = ["failure", "error", "skipped"].map(count);
    let began = time::OffsetDateTime::UNIX_EPOCH
        + Duration::from_micros(plait_control::events::now_us() as u64)
        - took;
    let timestamp =
        format!("{}T{:02}:{:02}:{:02}", began.date(), began.hour(), began.minute(), began.second());

    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuite name=\"plait {verb}\" tests=\"{}\" failures=\"{failures}\" \
         errors=\"{errors}\" skipped=\"{skipped}\" time=\"{:.3}\" timestamp=\"{timestamp}\" hostname=\"localhost\">\n  \
         <properties/>\n{}  <system-out/>\n  <system-err/>\n</testsuite>\n",
        tests.len(),
        took.as_secs_f64(),
        tests.iter().map(|test| element(verb, test)).collect::<String>()
    )
}
