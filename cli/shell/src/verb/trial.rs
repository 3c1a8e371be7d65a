//! Shows the end of a trial: its own table, its verdict, and the figures that every trial has.

use crate::cli::Ctx;
use crate::say::{self, Say, count};
use plait_control::fail::Code;
use plait_trial::{Ended, Verdict};
use std::process::ExitCode;

/// What a preset shows beside the common parts.
#[derive(Default)]
pub struct Own {
    /// The head and the rows of a table, which is left out if it has no rows.
    pub head: Vec<String>,
    pub table: Vec<Vec<String>>,
    /// More figures, each with its name.
    pub figures: Vec<(&'static str, String)>,
}

impl Own {
    pub fn table(head: &[&str], rows: impl Iterator<Item = Vec<String>>) -> Own {
        Own {
            head: head.iter().map(|word| (*word).to_owned()).collect(),
            table: rows.collect(),
            figures: Vec::new(),
        }
    }
}

/// Prints the result, and returns the verdict's exit code.
pub fn show(say: &Say, verb: &str, ended: &Ended, own: Own) -> ExitCode {
    say.result(verb, ended.document.clone(), || text(say, ended, own));
    exit_code(&ended.verdict)
}

pub fn exit_code(verdict: &Verdict) -> ExitCode {
    verdict.code().map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8))
}

/// The line that tells what a drill can't show.
pub(crate) fn by_chance(ctx: &Ctx) -> (&'static str, String) {
    (
        "not shown",
        format!(
            "each fault came at one moment only; to make each request fail in turn: {}",
            ctx.command("sweep")
        ),
    )
}

/// A pause with its cause.
pub fn pause(span: std::time::Duration, cause: Option<&String>) -> String {
    say::span(span) + &cause.map_or(String::new(), |cause| format!(", when {cause}"))
}

/// The verdict with its first reason, and a line for each further one.
pub fn verdict(say: &Say, verdict: &Verdict) -> String {
    let mut text = match verdict.code() {
        None => say.good(&format!("{} Valid: {}.", say.tick(), verdict.sentence())),
        Some(Code::Invalid) => say.bad(&format!("{} Invalid: {}.", say.cross(), verdict.sentence())),
        Some(_) => say.warn(&format!("! Unknown: {}.", verdict.sentence())),
    };
    let violations = verdict.violations.iter().map(|why| format!("\n  {} {why}", say.cross()));
    text.extend(violations.chain(verdict.doubts.iter().map(|why| format!("\n  ! {why}"))).skip(1));
    text
}

pub fn text(say: &Say, ended: &Ended, own: Own) -> String {
    let tally = &ended.tally;
    let mut text =
        if own.table.is_empty() { String::new() } else { say::table(&[vec![own.head], own.table].concat()) };
    text += &verdict(say, &ended.verdict);
    let mut row = |name: &str, value: String| text += &format!("\n  {name:<15}{value}");
    let rate = tally.yes as f64 / ended.span.as_secs_f64().max(1e-9);
    row("acknowledged", format!("{} ({rate:.0} a second)", count(tally.yes)));
    row("refused", count(tally.no) + if tally.no == 0 { "" } else { ", and nothing was changed:" });
    let mut reasons: Vec<(&String, &u64)> = tally.refusals.iter().collect();
    reasons.sort_by_key(|(_, n)| std::cmp::Reverse(**n));
    reasons.iter().for_each(|(reason, n)| row("", format!("{} {reason}", count(**n))));
    row("unknown", unanswered(tally.unknown, ended.document["unknown_done"].as_u64()));
    if tally.unsent > 0 {
        row(
            "not sent",
            format!(
                "{}: their client had no connection, or was still waiting for an answer",
                count(tally.unsent)
            ),
        );
    }
    let (half, most) = (say::span(tally.latency(50.0)), say::span(tally.latency(99.0)));
    row("latency", format!("half took up to {half}, 99 % up to {most}"));
    row("longest pause", pause(tally.pause, ended.cause.as_ref()));
    own.figures.into_iter().for_each(|(name, value)| row(name, value));
    row("ran on", ended.document["covers"].as_str().unwrap_or_default().to_owned());
    row("report", ended.report.display().to_string());
    text
}

/// Describes the transactions that got no answer: their number, and how many of them were committed.
fn unanswered(unknown: u64, done: Option<u64>) -> String {
    match (unknown, done) {
        (0, _) => "0".to_owned(),
        (n, None) => count(n),
        (n, Some(done)) if done == n => format!("{}; all of them were committed", count(n)),
        (n, Some(0)) => format!("{}; none of them was committed", count(n)),
        (n, Some(done)) => format!("{}; {} committed, {} not", count(n), count(done), count(n - done)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_without_an_answer_are_explained() {
        assert_eq!(unanswered(3, Some(3)), "3; all of them were committed");
        assert_eq!(unanswered(1_200, Some(1)), "1,200; 1 committed, 1,199 not");
    }
}
