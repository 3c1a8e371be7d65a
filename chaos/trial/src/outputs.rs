//! Writes files whose names Plait has chosen into a folder of the user's.
//!
//! Invariant: such a file replaces only an earlier output of the same kind, which is recognised by its content.
//! A file that the user has named as the output is replaced without these checks.

use crate::junit::{self, Problem, Test};
use plait_control::fail::{Code, Fail, Res};
use plait_control::home;
use std::fs;
use std::io::Read;
use std::path::Path;
use std::time::Duration;

/// Each kind of output shows what it is within so many bytes.
const HEAD_BYTES: u64 = 1 << 20;
const VERDICT: &str = "verdict.json";
/// Stands in the directory of a trial until that has its verdict.
const NO_VERDICT_YET: &str = r#"{ "schema": "plait.verdict/1", "verdict": "unknown", "sentence": "the trial has not ended" }
"#;

/// True if nothing has this name, or a regular file whose beginning `is_own` accepts.
pub fn is_free(path: &Path, is_own: impl Fn(&str) -> bool) -> bool {
    match path.symlink_metadata() {
        Ok(found) if found.is_file() => {
            let mut head = Vec::new();
            let read = fs::File::open(path).and_then(|file| file.take(HEAD_BYTES).read_to_end(&mut head));
            read.is_ok() && is_own(&String::from_utf8_lossy(&head))
        }
        Ok(_) => false,
        // The write reports any other error.
        Err(_) => true,
    }
}

/// Fails unless [`is_free`]. `option` lets the user choose another place.
pub fn need_free(path: &Path, is_own: impl Fn(&str) -> bool, option: &str) -> Res<()> {
    if is_free(path, is_own) {
        return Ok(());
    }
    Err(Fail::new(Code::Unsafe, format!("{} is not replaced", path.display()), "Plait has not made it")
        .next(format!("move it away, or choose another place with {option}")))
}

/// Writes a file after [`need_free`], and makes its folder.
pub fn write(path: &Path, text: &str, is_own: impl Fn(&str) -> bool, option: &str) -> Res<()> {
    need_free(path, is_own, option)?;
    let made = path.parent().map_or(Ok(()), fs::create_dir_all);
    made.and_then(|()| fs::write(path, text)).map_err(|why| Fail::file("write", path, &why))
}

/// Takes the file that a user has named for the JUnit of `plait VERB`, and marks the run as one that has not ended.
///
/// So an interrupted run leaves no earlier pass. A file that is no JUnit is refused, because `--junit *.plait` names a scenario.
pub fn begin_junit(path: &Path, verb: &str) -> Res<()> {
    let Some(old) = fs::canonicalize(path).ok().filter(|file| file.is_file()) else { return Ok(()) };
    need_free(&old, |text| text.trim().is_empty() || text.contains("<testsuite"), "--junit")?;

    let message = "the run has not ended".to_owned();
    let problem = Problem { tag: "error", kind: "unknown", text: message.clone(), message };
    let test = Test { name: format!("plait {verb}"), took: Duration::ZERO, problem: Some(problem) };
    fs::write(path, junit::suite(verb, &[test], Duration::ZERO))
        .map_err(|why| Fail::file("write", path, &why))
}

fn is_verdict(text: &str) -> bool {
    let schemas = ["\"plait.verdict/", "\"plait.live-verdict/"];
    text.contains("\"schema\"") && schemas.iter().any(|schema| text.contains(schema))
}

/// Takes a directory that the user has named for a trial, which also writes the files `more`.
///
/// The files of an earlier trial are removed, so that none is mistaken for this one's. `verdict.json` proves that they are such.
pub(crate) fn take_directory(dir: &Path, more: &[String]) -> Res<()> {
    let verdict = dir.join(VERDICT);
    need_free(&verdict, is_verdict, "--out")?;
    let had_trial = verdict.exists();

    let names =
        ["history.jsonl", "events.jsonl", "report.html"].into_iter().chain(more.iter().map(String::as_str));
    let files: Vec<_> = names.map(|name| (name, dir.join(name))).collect();
    for (name, path) in &files {
        let is_own = |text: &str| match *name {
            "report.html" => plait_report::is_page(text),
            "plan.json" => had_trial && text.contains("\"left_out\""),
            _ => had_trial,
        };
        need_free(path, is_own, "--out")?;
    }

    write(&verdict, NO_VERDICT_YET, is_verdict, "--out")?;
    files.iter().try_for_each(|(_, path)| home::remove(path))
}
