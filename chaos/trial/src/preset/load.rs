//! `plait load bank` and `plait load counter` check themselves while you make the faults.
//!
//! An audit checks reads as they arrive, so the trial may run for days. At the end, the answers are compared with each
//! node's data. Two nodes that agree are enough for a verdict, and those that do not run are skipped.

use super::SCHEMA;
use crate::trial::alone;
use crate::{ALL, Ended, Load, Pace, Server, Setup, Tally, Trial, Verdict};
use futures_util::future::join_all;
use plait_control::context::Context;
use plait_control::fail::Res;
use plait_control::health::States;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState};
use plait_control::text::{self, count};
use plait_control::{account, cluster};
use plait_load::{Audit, Lock, Outcome, Service, Settings};
use serde_json::{Value, json};
use std::cell::RefCell;
use std::time::Duration;

/// With fewer transactions, the verdict is *unknown*.
const TRANSACTIONS_MIN: u64 = 100;
/// Pause between two reads of the whole state on each node, and their label in the ledger.
const LOOK_EVERY: Duration = Duration::from_millis(50);
const LOOKS: &str = "looks";
/// Longest wait for two nodes to reach the same position and answer, and then for the third.
const SETTLE_MAX: Duration = Duration::from_secs(30);
const THIRD_MAX: Duration = Duration::from_secs(5);
const ASK_MAX: Duration = Duration::from_secs(1);
/// The last reads are repeated if the nodes differ while transactions without an answer may still be applied.
const LAST_READS_MAX: u32 = 3;

#[derive(Debug, Clone, Copy)]
pub enum Work {
    Bank { accounts: u32 },
    Counter { counters: u32 },
}

/// What the nodes hold at the end.
#[derive(Default)]
pub struct Held {
    pub seen: Vec<(Slot, Value)>,
    /// The nodes that were not read, each with the reason.
    pub skipped: Vec<(Slot, String)>,
    /// `None` if no two nodes had hash chains at the same position.
    chains_equal: Option<bool>,
}

/// The reads during the load that the audit has refused.
#[derive(Default)]
struct WrongReads {
    count: u64,
    first: Option<String>,
}

impl Held {
    fn agree(&self) -> bool {
        self.seen.windows(2).all(|pair| pair[0].1 == pair[1].1)
    }
}

/// Runs a workload for `span`, or until a signal, and judges it. Without `rate` it runs as fast as it can.
pub async fn load(
    ctx: &Context,
    work: Work,
    span: Duration,
    clients: u32,
    rate: Option<u32>,
) -> Res<(Ended, Held)> {
    cluster::need_three(&ctx.place, "this load writes on three nodes, and compares them")?;
    talk::view(&ctx.place).await?;
    let (_alone, clients) = (alone(ctx, "load")?, clients as usize);
    let common = Settings { read_per_mille: 0, lock: Lock::ForUpdate, ..Settings::default() };
    let (name, settings) = match work {
        Work::Bank { accounts } => ("bank", Settings { keys: u64::from(accounts), ..common }),
        Work::Counter { counters } => ("counter", Settings { counters: u64::from(counters), ..common }),
    };
    let workload = plait_load::make(name, &settings).expect("it is in the list");
    let (audit, wrong) = (RefCell::new(workload.audit().expect("both have one")), RefCell::default());
    let pace = rate.map_or(Pace::Closed(Duration::ZERO), |rate| Pace::Open(rate.into()));
    let load = Load {
        clients: 0..clients,
        pace,
        roams: true,
        ..Load::new(workload, Server::all(ctx, Service::Sql)?)
    };
    ctx.cancelled_by_signals(async {
        let step = ctx.step("setup", format!("making the tables of {name}"));
        load.prepare(ctx, &load.servers, Duration::from_secs(5)).await?;
        step.done("");
        let trial = Trial::begin(ctx, Setup { name, processes: clients + 3, ..Setup::default() })?;
        let note = |end: &plait_load::End| audit.borrow_mut().note(end);
        let looks = join_all((0..3).map(|node| look(&trial, &load, node, &audit, &wrong)));
        let text = format!("{} for {}", text::counted(clients as u64, "client"), text::span(span));
        trial.run_for(text, span, async { tokio::join!(load.run(&trial, &note), looks) }).await;

        let (ctx, [tally, looks]) = (&ctx.after_cancellation(), [ALL, LOOKS].map(|label| trial.ledger.tally(label)));
        let step = ctx.step("check", "comparing the answers with what the nodes hold");
        let mut held = read_all(ctx, &trial, &load).await?;
        for _ in 1..LAST_READS_MAX {
            if !held.agree() && tally.unknown > 0 {
                held = read_all(ctx, &trial, &load).await?;
            }
        }
        let reads = count(looks.yes);
        let kept = match work {
            Work::Bank { .. } => format!("no acknowledged payment was lost, and the total was right in all {reads} reads"),
            Work::Counter { .. } => format!("no acknowledged addition was lost, and none of {reads} reads was too old"),
        };
        let mut verdict = judge(&**audit.borrow(), &tally, &held, Verdict { kept, ..Verdict::default() });
let WrongReads { count: wrong_reads, first } = wrong.take();
verdict.violations.extend(first.map(|first| format!("{} of {reads} reads were wrong; the first {first}", count(wrong_reads))));
        let done = held.seen.first().and_then(|(_, seen)| audit.borrow().done(seen));
        step.done("");
        let own = json!({
            "clients": clients, "unknown_done": done,
            "unknown_absent": done.map(|done| tally.unknown.saturating_sub(done)),
            // Number of transactions that were committed, with or without an answer.
            "ledger_rows": done.map(|done| tally.yes + done),
            "reads": looks.yes, "reads_wrong": wrong_reads, "reads_refused": looks.no + looks.unknown, "chains_equal": held.chains_equal,
            "checked_on": held.seen.iter().map(|(slot, _)| slot).collect::<Vec<_>>(),
            "not_checked": held.skipped.iter().map(|(slot, why)| (slot.to_string(), why.clone())).collect::<Value>(),
        });
        Ok((trial.finish(SCHEMA, verdict, own)?, held))
    })
    .await
}

/// Reads the whole state of a node in one snapshot, again and again. The audit checks each read.
async fn look(
    trial: &Trial,
    load: &Load,
    node: usize,
    audit: &RefCell<Box<dyn Audit>>,
    wrong: &RefCell<WrongReads>,
) {
    let (server, mut open) = (&load.servers[node], None);
    while trial.reaches(trial.ledger.now() + LOOK_EVERY).await {
        if open.is_none() {
            open = load.log_in(server).await.ok();
        }
        let (txn, confirmed) = (load.work.borrow().look(), audit.borrow().confirmed());
        let (Some(connection), Some(txn)) = (&mut open, txn) else { continue };
        let end =
            connection.record((&trial.ledger, load.clients.end + node), &[LOOKS], txn, async |_| {}).await;
        if end.outcome == Outcome::Yes
            && let Err(why) = audit.borrow().look(confirmed, &end.value)
        {
            let mut wrong = wrong.borrow_mut();
            wrong.count += 1;
            wrong.first.get_or_insert_with(|| format!("on {}: {why}", server.name));
        }
        open = open.filter(|_| end.reusable);
    }
}

/// Waits until all nodes that serve, at least two, are at the same position. Then reads each node that runs.
async fn read_all(ctx: &Context, trial: &Trial, load: &Load) -> Res<Held> {
    let settled = ctx.until(SETTLE_MAX, async || {
        let accounts = account::all(&ctx.place, ASK_MAX).await;
        let agree = account::chains_agree(&accounts);
        let seqnos: Vec<_> =
            accounts.iter().filter(|it| it.serves()).map(|it| it.status().map(|it| it.seqno)).collect();
        let together = seqnos.len() >= 2 && seqnos.iter().all(|seqno| *seqno == seqnos[0]);
        Ok(if agree == Some(false) || (together && agree.is_some()) { Ok(accounts) } else { Err(accounts) })
    });
    let (Ok(accounts) | Err(accounts)) = settled.await?;
    if let Ok(earlier) = States::of(&ctx.place).await {
        let has_caught_up = async || {
            let now = States::of(&ctx.place).await.map_or_else(|_| Vec::new(), |states| states.reports);
            Ok(now.iter().zip(&earlier.reports).all(|(now, earlier)| now.has_caught_up_with(earlier)))
        };
        ctx.until_true(SETTLE_MAX, has_caught_up).await?;
    }

    let has_chains = Services::at(&ctx.place)?.sql.is_strict();
    let mut held =
        Held { chains_equal: account::chains_agree(&accounts).filter(|_| has_chains), ..Held::default() };
    let (view, mut slots) = (talk::view(&ctx.place).await.ok(), Slot::ALL);
    slots.sort_by_key(|slot| !accounts[slot.at()].serves());
    for slot in slots {
        let node = view.as_ref().map(|view| view.node(slot));
        let patience = if held.seen.len() >= 2 { THIRD_MAX } else { SETTLE_MAX };
        let client = Some((&trial.ledger, load.clients.end + slot.at()));
        match node.filter(|node| node.state != NodeState::Running && !node.restarts) {
            Some(node) => held.skipped.push((slot, format!("it is {}", node.state.word()))),
            None => match load.read(ctx, &load.servers[slot.at()], client, patience).await? {
                Ok(mut seen) => held.seen.push((slot, seen.remove(0))),
                Err(why) => held.skipped.push((slot, why)),
            },
        }
    }
    held.seen.sort_by_key(|(slot, _)| *slot);
    Ok(held)
}

fn judge(audit: &dyn Audit, tally: &Tally, held: &Held, mut verdict: Verdict) -> Verdict {
    // The worst comes first: what is lost. A finding that holds on several nodes is told once.
    let mut found: Vec<(String, Vec<String>)> = Vec::new();
    for (slot, why) in
        held.seen.iter().flat_map(|(slot, seen)| audit.last(seen).into_iter().map(move |why| (slot, why)))
    {
        match found.iter_mut().find(|(known, _)| *known == why) {
            Some((_, nodes)) => nodes.push(slot.to_string()),
            None => found.push((why, vec![slot.to_string()])),
        }
    }
    verdict
        .violations
        .extend(found.iter().map(|(why, nodes)| format!("{why} (at the end, on {})", nodes.join(", "))));

    if !held.agree() {
        verdict.violations.push("the nodes do not hold the same data at the end".into());
    }
    if held.chains_equal == Some(false) {
        verdict.violations.push("the hash chains of two nodes differ at the same seqno".into());
    }

    verdict.weigh(tally, TRANSACTIONS_MIN);
    if held.seen.len() < 2 {
        verdict
            .doubts
            .push(format!("{} of 3 nodes could be read, and a comparison needs two", held.seen.len()));
    }
    verdict
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges a counter. Each addition is 1; `yes` of them were confirmed, and `unknown` got no answer.
    fn word(yes: u64, unknown: u64, seen: &[u64], chains_equal: bool) -> &'static str {
        let mut audit =
            plait_load::make("counter", &Settings::default()).expect("known").audit().expect("it has one");
        for (outcome, n) in [(Outcome::Yes, yes), (Outcome::Unknown, unknown)] {
            let end = plait_load::End { outcome, value: 1.into(), error: None, cause: None, reusable: true };
            (0..n).for_each(|_| audit.note(&end));
        }
        let mut tally = Tally::default();
        (tally.yes, tally.unknown) = (yes, unknown);
        let seen = Slot::ALL.into_iter().zip(seen.iter().map(|n| Value::from(*n))).collect();
        let held = Held { seen, skipped: Vec::new(), chains_equal: Some(chains_equal) };
        judge(&*audit, &tally, &held, Verdict::default()).word()
    }

    #[test]
    fn true_answers_are_valid_also_with_one_node_down() {
        assert_eq!([word(200, 2, &[202, 202, 202], true), word(200, 2, &[200, 200], true)], ["valid"; 2]);
    }

    #[test]
    fn what_contradicts_an_answer_is_invalid() {
        assert_eq!(word(200, 2, &[199, 199, 199], true), "invalid", "an acknowledged addition is lost");
        assert_eq!(word(200, 2, &[203, 203, 203], true), "invalid", "a refused addition was done");
        assert_eq!(word(200, 2, &[201, 202, 202], true), "invalid", "two nodes differ");
        assert_eq!(word(200, 2, &[202, 202], false), "invalid");
    }

    #[test]
    fn too_little_evidence_is_unknown_and_never_valid() {
        assert_eq!(word(99, 0, &[99, 99, 99], true), "unknown", "too few");
        assert_eq!(word(50, 50, &[70, 70, 70], true), "unknown", "too many without an answer");
        assert_eq!(word(200, 0, &[200], true), "unknown", "one node alone");
    }
}
