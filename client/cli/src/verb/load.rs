//! `plait load` runs self-checking workloads while you inject faults into the cluster, and shows their verdicts.

use crate::cli::{Ctx, LoadVerb};
use crate::say::{self, count};
use plait_control::fail::{Code, Res};
use plait_control::ops::load::{self, Options, Run, Work};
use std::process::ExitCode;

pub async fn run(ctx: &Ctx, verb: &LoadVerb) -> Res<ExitCode> {
    let (work, args) = match verb {
        LoadVerb::Bank { load, accounts } => (Work::Bank { accounts: *accounts }, load),
        LoadVerb::Counter { load, counters } => (Work::Counter { counters: *counters }, load),
        LoadVerb::Shop(args) => return super::shop::run(ctx, args).await,
    };
    let options = Options { span: args.span, clients: args.clients, rate: args.rate };
    let run = load::load(&ctx.control(), work, &options).await?;
    ctx.say.result("load", run.document(), || text(&run, ctx));
    Ok(run.verdict.code.map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8)))
}

fn head(run: &Run, ctx: &Ctx) -> String {
    let looks = count(run.tally.looks);
    match run.verdict.code {
        None => ctx.say.good(&match run.name {
            "bank" => format!(
                "{} Valid: no confirmed payment was lost, and the total was right in all {looks} looks.",
                ctx.say.tick()
            ),
            _ => format!(
                "{} Valid: no confirmed addition was lost, and none of {looks} reads was too old.",
                ctx.say.tick()
            ),
        }),
        Some(Code::Unknown) => ctx.say.warn("! Unknown: nothing is wrong, but too little is known."),
        Some(_) => {
            ctx.say.bad(&format!("{} Invalid: the cluster contradicts its own answers.", ctx.say.cross()))
        }
    }
}

fn text(run: &Run, ctx: &Ctx) -> String {
    let Run { tally, end, verdict, .. } = run;
    let mut text = head(run, ctx) + "\n";
    verdict.violations.iter().for_each(|why| text.push_str(&format!("  {} {why}\n", ctx.say.cross())));
    verdict.doubts.iter().for_each(|why| text.push_str(&format!("  ! {why}\n")));
    let mut row = |name: &str, value: String| text.push_str(&format!("  {name:<15}{value}\n"));
    row("confirmed", format!("{} ({:.0} a second)", count(tally.yes), run.rate()));
    let mut reasons: Vec<(&String, &u64)> = tally.refusals.iter().collect();
    reasons.sort_by_key(|(_, n)| std::cmp::Reverse(**n));
    row(
        "refused",
        format!("{}{}", count(tally.no), if tally.no == 0 { "" } else { ", and nothing was changed:" }),
    );
    reasons.iter().for_each(|(reason, n)| row("", format!("{} {reason}", count(**n))));
    row("without answer", unanswered(tally.unknown, run.done));
    let (half, most) = (say::span(tally.latency(50.0)), say::span(tally.latency(99.0)));
    row("time for one", format!("half took up to {half}, 99 % up to {most}"));
    let because = run.cause.as_ref().map_or_else(String::new, |cause| format!(", when {cause}"));
    row("longest pause", format!("{}{because}", say::span(tally.pause.span)));
    let nodes: Vec<String> = end.seen.iter().map(|(slot, _)| slot.to_string()).collect();
    row("compared on", if nodes.is_empty() { "no node".into() } else { nodes.join(", ") });
    end.skipped.iter().for_each(|(slot, why)| row("", format!("not {slot}: {why}")));
    row("history", run.dir.join("history.jsonl").display().to_string());
    text
}

/// Describes the transactions that got no answer: their number, and how many of them were committed.
fn unanswered(unknown: u64, done: Option<u64>) -> String {
    match (unknown, done) {
        (0, _) => "0".to_owned(),
        (n, None) => count(n),
        (n, Some(done)) if done == n => format!("{}; all of them turned out done", count(n)),
        (n, Some(0)) => format!("{}; none of them was done", count(n)),
        (n, Some(done)) => format!("{}; {} turned out done, {} not", count(n), count(done), count(n - done)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transactions_without_an_answer_are_explained() {
        assert_eq!(unanswered(3, Some(3)), "3; all of them turned out done");
        assert_eq!(unanswered(1_200, Some(1)), "1,200; 1 turned out done, 1,199 not");
    }
}
