//! `plait load` runs self-checking workloads while you inject faults into the cluster.
//!
//! The transactions come from `plait-load`, which `plait chaos live` also uses. At the end, each answer is
//! compared with the nodes' data. A confirmed transaction must be present, and a refused transaction must be
//! absent. An unanswered transaction must be on all nodes or on none. The verdict is *invalid* if the data
//! breaks these rules, *unknown* if there is too little evidence, and *valid* otherwise.

mod connection;
mod end;
mod history;
mod workers;

use crate::cli::{Ctx, LoadArgs, LoadVerb};
use crate::client::{Client, Policy};
use crate::cluster::{Cluster, Login};
use crate::events;
use crate::fail::{Code, Fail, Res};
use crate::home::Lock;
use crate::ports::local;
use crate::say::{self, count};
use crate::slot::Slot;
use crate::supervise::talk;
use connection::Connection;
use end::End;
use history::History;
use plait_load::{Answer, Audit, Lock as Reads, Settings, Workload};
use serde_json::{Value as Json, json};
use std::process::ExitCode;
use std::time::{Duration, Instant};
use workers::Tally;

/// Longest wait for the answer to one statement.
const ANSWER_MAX: Duration = Duration::from_secs(12);
/// Minimum number of transactions in a run. Below this number, the verdict is *unknown*.
const TRANSACTIONS_MIN: u64 = 100;
/// If more than this percentage of transactions get no answer, the verdict is unknown.
const UNKNOWN_PERCENT_MAX: u64 = 40;
/// Timeout for creating the tables.
const SETUP_MAX: Duration = Duration::from_secs(30);
/// Maximum time from a fault to a pause, in microseconds. An older fault is not considered a cause of the
/// pause.
const CAUSE_US_MAX: u64 = 500_000;

/// The verdict on a run.
struct Verdict {
    /// The exit code; `None` if the verdict is *valid*.
    code: Option<Code>,
    violations: Vec<String>,
    doubts: Vec<String>,
}

pub async fn run(ctx: &Ctx, verb: &LoadVerb) -> Res<ExitCode> {
    let common = Settings { read_per_mille: 0, lock: Reads::ForUpdate, ..Settings::default() };
    let (name, args, settings) = match verb {
        LoadVerb::Bank { load, accounts } => {
            ("bank", load, Settings { keys: u64::from(*accounts), ..common })
        }
        LoadVerb::Counter { load, counters } => {
            ("counter", load, Settings { counters: u64::from(*counters), ..common })
        }
    };
    let mut work = plait_load::make(name, &settings).expect("it is in the list");
    let mut audit = work.audit().expect("both workloads have one");
    drive(ctx, args, &mut *work, &mut *audit).await
}

async fn drive(ctx: &Ctx, args: &LoadArgs, work: &mut dyn Workload, audit: &mut dyn Audit) -> Res<ExitCode> {
    let cluster = Cluster::load(&ctx.place)?;
    talk::view(&ctx.place).await?;
    let lock = Lock::take(&ctx.place.run().join("load.lock"), Duration::ZERO)?;
    let Some(_lock) = lock else {
        return Err(Fail::state(
            "a workload runs on this cluster already",
            "two at a time would drop each other's tables",
        )
        .next("wait for it, or end it with Ctrl-C where it runs"));
    };
    let login = Login::told(&ctx.place)?;
    let clients = login.clients(cluster.block()).map(|client| client.with(Policy::once(ANSWER_MAX)));
    let step = ctx.say.step("setup", format!("making the tables of {}", work.name()));
    setup(&cluster, &login, work).await?;
    step.done("");

    // Three more clients read the whole state, one on each node.
    let readers = args.clients as usize;
    let mut history = History::create(&ctx.place, work.name(), readers + 3)?;
    let step = ctx.say.step("load", format!("{} clients for {}", args.clients, say::span(args.span)));
    let tally = workers::run(&step, args, work, audit, &clients, &mut history).await?;
    step.done(&format!("{} confirmed", count(tally.yes)));

    let step = ctx.say.step("check", "comparing the answers with what the nodes hold");
    let open = (readers, tally.unknown > 0);
    let end = end::look(&ctx.place, work, &clients, &mut history, open, |why| step.now(why)).await;
    let verdict = judge(audit, &tally, &end);
    step.done("");
    let cause = cause(ctx, &tally);
    let run = Run { name: work.name(), args, audit, tally, end, verdict, cause };
    let document = run.document(&history);
    history.finish(&document)?;
    ctx.say.result("load", document, || run.text(ctx, &history));
    Ok(run.verdict.code.map_or(ExitCode::SUCCESS, |code| ExitCode::from(code as u8)))
}

/// Drops the old tables and creates new tables. After a failure, retries all statements from the beginning.
async fn setup(cluster: &Cluster, login: &Login, work: &dyn Workload) -> Res<()> {
    let addresses = Slot::ALL.map(|slot| local(cluster.block().grpc(slot)));
    let client =
        Client::new(&addresses, &login.user, &login.password).with(Policy::once(Duration::from_secs(5)));
    let deadline = Instant::now() + SETUP_MAX;
    for at in 0.. {
        let attempt = async {
            let mut connection =
                Connection::open(&client.preferring(at)).await.map_err(|error| error.to_string())?;
            for statement in work.schema() {
                match connection.ask(&statement).await {
                    Answer::Done(_) => {}
                    Answer::Refused { code, text } => return Err(format!("error {code}: {text}")),
                    Answer::Lost(why) | Answer::Declined(why) => return Err(why),
                }
            }
            Ok(())
        };
        match attempt.await {
            Ok(()) => break,
            Err(why) if Instant::now() >= deadline => {
                return Err(Fail::state("the tables of the workload can't be made", why)
                    .next("plait status")
                    .next("plait wait --for available"));
            }
            Err(_) => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
    Ok(())
}

/// The fault that happened shortly before or during the longest pause. `None`: there was none.
fn cause(ctx: &Ctx, tally: &Tally) -> Option<String> {
    let until_us = tally.pause.until.as_micros() as u64;
    let from_us = until_us.saturating_sub(tally.pause.span.as_micros() as u64 + CAUSE_US_MAX);
    events::harm_between(&events::read(&ctx.place, from_us), from_us, until_us)
}

fn judge(audit: &dyn Audit, tally: &Tally, end: &End) -> Verdict {
    let mut violations = tally.violations.clone();
    if end.chains_equal == Some(false) {
        violations.push("the hash chains of two nodes differ at the same seqno".into());
    }
    if !end.nodes_agree() {
        violations.push("the nodes do not hold the same at the end".into());
    }
    for (slot, seen) in &end.seen {
        violations.extend(audit.last(seen).into_iter().map(|why| format!("at the end on {slot}: {why}")));
    }
    let mut doubts = Vec::new();
    let all = tally.yes + tally.no + tally.unknown;
    if all < TRANSACTIONS_MIN {
        doubts.push(format!("{all} transactions are too few to say anything (at least {TRANSACTIONS_MIN})"));
    }
    if tally.unknown * 100 > all * UNKNOWN_PERCENT_MAX {
        doubts.push(format!("more than {UNKNOWN_PERCENT_MAX} % of the transactions have no answer"));
    }
    if end.seen.len() < 2 {
        doubts.push(format!("{} of 3 nodes could be read, and a comparison needs two", end.seen.len()));
    }
    let code = match (violations.is_empty(), doubts.is_empty()) {
        (false, _) => Some(Code::Invalid),
        (true, false) => Some(Code::Unknown),
        (true, true) => None,
    };
    Verdict { code, violations, doubts }
}

/// All results of a run.
struct Run<'a> {
    name: &'static str,
    args: &'a LoadArgs,
    audit: &'a dyn Audit,
    tally: Tally,
    end: End,
    verdict: Verdict,
    /// The fault that may have caused the longest pause.
    cause: Option<String>,
}

impl Run<'_> {
    fn word(&self) -> &'static str {
        match self.verdict.code {
            None => "valid",
            Some(Code::Unknown) => "unknown",
            Some(_) => "invalid",
        }
    }

    /// Number of transactions that got no answer but were committed. `None` if the number is unknown.
    fn done(&self) -> Option<u64> {
        self.audit.done(&self.end.seen.first()?.1)
    }

    fn rate(&self) -> f64 {
        self.tally.yes as f64 / self.tally.span.as_secs_f64().max(1e-9)
    }

    fn document(&self, history: &History) -> Json {
        let Run { tally, end, verdict, .. } = self;
        let skipped: serde_json::Map<String, Json> =
            end.skipped.iter().map(|(slot, why)| (slot.to_string(), why.as_str().into())).collect();
        json!({
            "workload": self.name,
            "verdict": self.word(),
            "violations": verdict.violations,
            "doubts": verdict.doubts,
            "clients": self.args.clients,
            "span_s": tally.span.as_secs_f64(),
            "yes": tally.yes,
            "no": tally.no,
            "no_because": tally.refusals,
            "unknown": tally.unknown,
            "unknown_done": self.done(),
            "unknown_present": self.done(),
            "unknown_absent": self.done().map(|done| tally.unknown.saturating_sub(done)),
            // Number of transactions that were committed, with or without an answer.
            "ledger_rows": self.done().map(|done| tally.yes + done),
            "not_asked": tally.not_asked,
            "reads": tally.looks,
            "reads_refused": tally.looks_refused,
            "yes_per_s": self.rate(),
            "longest_pause_s": tally.pause.span.as_secs_f64(),
            "longest_pause_because": self.cause,
            "p50_s": tally.latency(50.0).as_secs_f64(),
            "p99_s": tally.latency(99.0).as_secs_f64(),
            "checked_on": end.seen.iter().map(|(slot, _)| slot).collect::<Vec<_>>(),
            "not_checked": skipped,
            "chains_equal": end.chains_equal,
            "run": history.dir(),
            "history_complete": history.complete(),
        })
    }

    fn head(&self, ctx: &Ctx) -> String {
        let looks = count(self.tally.looks);
        match self.verdict.code {
            None => ctx.say.good(&match self.name {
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

    fn text(&self, ctx: &Ctx, history: &History) -> String {
        let Run { tally, end, verdict, .. } = self;
        let mut text = self.head(ctx) + "\n";
        verdict.violations.iter().for_each(|why| text.push_str(&format!("  {} {why}\n", ctx.say.cross())));
        verdict.doubts.iter().for_each(|why| text.push_str(&format!("  ! {why}\n")));
        let mut row = |name: &str, value: String| text.push_str(&format!("  {name:<15}{value}\n"));
        row("confirmed", format!("{} ({:.0} a second)", count(tally.yes), self.rate()));
        let mut reasons: Vec<(&String, &u64)> = tally.refusals.iter().collect();
        reasons.sort_by_key(|(_, n)| std::cmp::Reverse(**n));
        row(
            "refused",
            format!("{}{}", count(tally.no), if tally.no == 0 { "" } else { ", and nothing was changed:" }),
        );
        reasons.iter().for_each(|(reason, n)| row("", format!("{} {reason}", count(**n))));
        row("without answer", unanswered(tally.unknown, self.done()));
        let (half, most) = (say::span(tally.latency(50.0)), say::span(tally.latency(99.0)));
        row("time for one", format!("half took up to {half}, 99 % up to {most}"));
        let because = self.cause.as_ref().map_or_else(String::new, |cause| format!(", when {cause}"));
        row("longest pause", format!("{}{because}", say::span(tally.pause.span)));
        let nodes: Vec<String> = end.seen.iter().map(|(slot, _)| slot.to_string()).collect();
        row("compared on", if nodes.is_empty() { "no node".into() } else { nodes.join(", ") });
        end.skipped.iter().for_each(|(slot, why)| row("", format!("not {slot}: {why}")));
        row("history", history.dir().join("history.jsonl").display().to_string());
        text
    }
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
mod tests;
