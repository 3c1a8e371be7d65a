//! Reports the results of `plait test` as text, as JSON and in JUnit's XML. Only the XML has times.

use super::files::unwritable;
use plait_control::fail::{Code, Fail, Res};
use plait_scenario::Mismatch;
use plait_trial::junit::{self, Problem, Test};
use serde_json::{Value, json};
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// Lines of a diff that are shown: common ones around the change, and changed ones of each side.
const CONTEXT_LINES: usize = 2;
const CHANGED_LINES_MAX: usize = 20;

pub struct FileResult {
    pub file: String,
    /// The verdict, from which the text, the exit code, the JSON and JUnit all come. `None` is valid.
    pub code: Option<Code>,
    pub text: String,
    /// Further fields of its JSON object.
    pub details: Value,
}

fn marked(sign: char, lines: &[&str]) -> Vec<String> {
    let mut shown: Vec<String> =
        lines.iter().take(CHANGED_LINES_MAX).map(|line| format!("      {sign} {line}")).collect();
    if lines.len() > CHANGED_LINES_MAX {
        shown.push(format!("      {sign} … and {} more lines", lines.len() - CHANGED_LINES_MAX));
    }
    shown
}

fn diff(mismatch: &Mismatch) -> Vec<String> {
    let [step, old, new] =
        [&mismatch.step, &mismatch.expected, &mismatch.actual].map(|text| text.lines().collect::<Vec<_>>());
    let head = old.iter().zip(&new).take_while(|(a, b)| a == b).count();
    let tail = old[head..].iter().rev().zip(new[head..].iter().rev()).take_while(|(a, b)| a == b).count();

    [
        marked(' ', &step),
        marked(' ', &old[head.saturating_sub(CONTEXT_LINES)..head]),
        marked('-', &old[head..old.len() - tail]),
        marked('+', &new[head..new.len() - tail]),
        marked(' ', &old[old.len() - tail..][..tail.min(CONTEXT_LINES)]),
    ]
    .concat()
}

pub fn verdict(code: Option<Code>) -> &'static str {
    match code {
        None => "valid",
        Some(Code::Invalid) => "invalid",
        Some(Code::Unknown) => "unknown",
        Some(_) => "error",
    }
}

/// An error outweighs a failure, and a failure outweighs an unknown verdict.
fn severity(code: Option<Code>) -> u8 {
    match code {
        None => 0,
        Some(Code::Unknown) => 1,
        Some(Code::Invalid) => 2,
        Some(_) => 3,
    }
}

/// The row that decides a verdict. Among equally bad ones it is the last, if that is one of them, and else the first.
pub fn worst<T>(rows: &[T], code: impl Fn(&T) -> Option<Code>) -> &T {
    let (last, others) = rows.split_last().expect("a scenario has a server");
    others
        .iter()
        .fold(last, |worst, row| if severity(code(row)) > severity(code(worst)) { row } else { worst })
}

/// The first word of a file's result.
fn label(code: Option<Code>) -> &'static str {
    match code {
        None => "ok     ",
        Some(Code::Invalid) => "FAILED ",
        Some(Code::Unknown) => "UNKNOWN",
        Some(_) => "ERROR  ",
    }
}

impl FileResult {
    pub fn of_run(
        path: &Path,
        code: Option<Code>,
        mismatch: Option<&Mismatch>,
        is_updated: bool,
    ) -> FileResult {
        let file = path.display().to_string();
        let label = label(code);
        let note = if is_updated { " (updated)" } else { "" };
        let Some(mismatch) = mismatch else {
            let text = format!("{label} {file}{note}");
            return FileResult { file, code, text, details: json!({ "updated": is_updated }) };
        };

        let Mismatch { place, what, step, expected, actual } = mismatch;
        let text = [vec![format!("{label} {place}{note}: {what}")], diff(mismatch)].concat().join("\n");
        let failure =
            json!({ "line": place.line, "what": what, "step": step, "expected": expected, "actual": actual });
        FileResult { file, code, text, details: json!({ "updated": is_updated, "failure": failure }) }
    }

    pub fn with_notes(mut self, notes: &[String]) -> FileResult {
        if !notes.is_empty() {
            let lines: Vec<String> = notes.iter().map(|note| format!("note: {note}")).collect();
            let end = if self.text.ends_with('\n') { "\n" } else { "" };
            self.text = format!("{}\n{}{end}", self.text.trim_end(), lines.join("\n"));
            self.details["notes"] = notes.into();
        }
        self
    }

    pub fn of_error(path: &Path, fail: &Fail) -> FileResult {
        let file = path.display().to_string();
        let prefix = if fail.what.contains(&file) { String::new() } else { format!("{file}: ") };
        let text = format!("{} {prefix}{fail}", label(Some(fail.code)));
        FileResult { file, code: Some(fail.code), text, details: json!({ "error": fail.json() }) }
    }

    fn json(&self) -> Value {
        let mut object = json!({ "file": self.file });
        for (name, value) in self.details.as_object().into_iter().flatten() {
            object[name] = value.clone();
        }
        object["verdict"] = verdict(self.code).into();
        object
    }

    fn junit(&self, took: Duration) -> Test {
        let problem = self.code.map(|code| Problem {
            tag: if code == Code::Invalid { "failure" } else { "error" },
            kind: verdict(self.code),
            message: self.text.lines().next().unwrap_or_default().to_owned(),
            text: self.text.clone(),
        });
        Test { name: self.file.clone(), took, problem }
    }
}

pub struct Results {
    json: bool,
    all: Vec<(FileResult, Duration)>,
}

impl Results {
    pub fn new(json: bool) -> Results {
        Results { json, all: Vec::new() }
    }

    pub fn add(&mut self, result: FileResult, took: Duration) {
        if !self.json {
            println!("{}", result.text);
        }
        self.all.push((result, took));
    }

    /// `abort` has ended the command before its last scenario.
    pub fn write_junit(&self, file: &Path, abort: Option<&Fail>) -> Res<()> {
        let mut tests: Vec<Test> = self.all.iter().map(|(result, took)| result.junit(*took)).collect();
        tests.extend(
            abort.map(|fail| FileResult::of_error(Path::new("plait test"), fail).junit(Duration::ZERO)),
        );
        let document = junit::suite("test", &tests, tests.iter().map(|test| test.took).sum());

        let made = file.parent().map_or(Ok(()), std::fs::create_dir_all);
        made.and_then(|()| std::fs::write(file, document)).map_err(|why| unwritable(file, why))
    }

    /// Prints the totals, and returns the exit code of the worst file.
    pub fn conclude(&self) -> ExitCode {
        let codes = || self.all.iter().map(|(result, _)| result.code);
        let worst = codes().rev().max_by_key(|code| severity(*code)).flatten();
        let [passed, failed, unknown, errors] = ["valid", "invalid", "unknown", "error"]
            .map(|word| codes().filter(|code| verdict(*code) == word).count());

        if self.json {
            let scenarios: Vec<Value> = self.all.iter().map(|(result, _)| result.json()).collect();
            println!(
                "{}",
                json!({ "schema": "plait.test/1", "verdict": verdict(worst), "scenarios": scenarios })
            );
        } else {
            let mut totals = format!("{passed} passed, {failed} failed");
            if unknown > 0 {
                totals += &format!(", {unknown} unknown");
            }
            if errors > 0 {
                totals += &format!(", {errors} with an error");
            }
            println!("{totals}");
        }
        ExitCode::from(worst.map_or(0, |code| code as u8))
    }
}
