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

use crate::cluster::{Cluster, Login};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::home::Lock;
use crate::ports::local;
use crate::slot::Slot;
use crate::supervise::talk;
use crate::text::{self, count};
use connection::Connection;
use history::History;
use plait_library::{Client, Policy};
use plait_load::{Answer, Audit, Lock as Reads, Settings, Workload};
use serde_json::{Value as Json, json};
use std::path::PathBuf;
use std::time::{Duration, Instant};

pub use end::End;
pub use workers::{Options, Pause, Tally};

/// Longest wait for the answer to one statement.
const ANSWER_MAX: Duration = Duration::from_secs(12);
/// Minimum number of transactions in a run. Below this number, the verdict is *unknown*.
const TRANSACTIONS_MIN: u64 = 100;
/// If more than this percentage of transactions get no answer, the verdict is unknown.
const UNKNOWN_PERCENT_MAX: u64 = 40;
/// Timeout for creating the tables.
const SETUP_MAX: Duration = Duration::from_secs(30);

/// The verdict on a run.
pub struct Verdict {
    /// The exit code; `None` if the verdict is *valid*.
    pub code: Option<Code>,
    pub violations: Vec<String>,
    pub doubts: Vec<String>,
}

#[derive(Debug, Clone, Copy)]
pub enum Work {
    Bank { accounts: u32 },
    Counter { counters: u32 },
}

/// Runs a workload for its time, or until Ctrl-C, and judges it.
pub async fn load(ctx: &Context, work: Work, args: &Options) -> Res<Run> {
    crate::cluster::need_three(&ctx.place, "this load writes on three nodes, and compares them")?;
    let common = Settings { read_per_mille: 0, lock: Reads::ForUpdate, ..Settings::default() };
    let (name, settings) = match work {
        Work::Bank { accounts } => ("bank", Settings { keys: u64::from(accounts), ..common }),
        Work::Counter { counters } => ("counter", Settings { counters: u64::from(counters), ..common }),
    };
    let mut work = plait_load::make(name, &settings).expect("it is in the list");
    let mut audit = work.audit().expect("both workloads have one");
    drive(ctx, args, &mut *work, &mut *audit).await
}

async fn drive(ctx: &Context, args: &Options, work: &mut dyn Workload, audit: &mut dyn Audit) -> Res<Run> {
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
    let step = ctx.step("setup", format!("making the tables of {}", work.name()));
    setup(&cluster, &login, work).await?;
    step.done("");

    // Three more clients read the whole state, one on each node.
    let readers = args.clients as usize;
    let mut history = History::create(&ctx.place, work.name(), readers + 3)?;
    let step = ctx.step("load", format!("{} clients for {}", args.clients, text::span(args.span)));
    let tally = workers::run(&step, args, work, audit, &clients, &mut history).await?;
    step.done(&format!("{} confirmed", count(tally.yes)));

    let step = ctx.step("check", "comparing the answers with what the nodes hold");
    let open = (readers, tally.unknown > 0);
    let end = end::look(&ctx.place, work, &clients, &mut history, open, |why| step.now(why)).await;
    let verdict = judge(audit, &tally, &end);
    step.done("");
    let cause = tally.pause.cause(&ctx.place);
    let done = end.seen.first().and_then(|(_, seen)| audit.done(seen));
    let (dir, is_complete) = (history.dir().to_owned(), history.complete());
    let run =
        Run { name: work.name(), clients: args.clients, tally, end, verdict, cause, done, dir, is_complete };
    history.finish(&run.document())?;
    Ok(run)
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
pub struct Run {
    pub name: &'static str,
    pub clients: u32,
    /// Number of transactions that got no answer but were committed. `None` if the number is unknown.
    pub done: Option<u64>,
    /// Directory with the history and the verdict.
    pub dir: PathBuf,
    /// True if the history has every operation.
    pub is_complete: bool,
    pub tally: Tally,
    pub end: End,
    pub verdict: Verdict,
    /// The fault that may have caused the longest pause.
    pub cause: Option<String>,
}

impl Run {
    fn word(&self) -> &'static str {
        match self.verdict.code {
            None => "valid",
            Some(Code::Unknown) => "unknown",
            Some(_) => "invalid",
        }
    }

    pub fn rate(&self) -> f64 {
        self.tally.yes as f64 / self.tally.span.as_secs_f64().max(1e-9)
    }

    /// The verdict as JSON, as the file `verdict.json` has it.
    pub fn document(&self) -> Json {
        let Run { tally, end, verdict, .. } = self;
        let skipped: serde_json::Map<String, Json> =
            end.skipped.iter().map(|(slot, why)| (slot.to_string(), why.as_str().into())).collect();
        json!({
            "workload": self.name,
            "verdict": self.word(),
            "violations": verdict.violations,
            "doubts": verdict.doubts,
            "clients": self.clients,
            "span_s": tally.span.as_secs_f64(),
            "yes": tally.yes,
            "no": tally.no,
            "no_because": tally.refusals,
            "unknown": tally.unknown,
            "unknown_done": self.done,
            "unknown_present": self.done,
            "unknown_absent": self.done.map(|done| tally.unknown.saturating_sub(done)),
            // Number of transactions that were committed, with or without an answer.
            "ledger_rows": self.done.map(|done| tally.yes + done),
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
            "run": self.dir,
            "history_complete": self.is_complete,
        })
    }
}

#[cfg(test)]
mod tests;
