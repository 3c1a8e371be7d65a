//! `plait load buyers` lets buyers visit the shop, through the real site or through a model of it.
//!
//! The ledger and the history have the orders. The console's picture follows two more files: `requests.jsonl` in the
//! trial's directory gets each request with its hops, and the cluster's `buyers.json` has the present state.

use super::SCHEMA;
use crate::sockets::Sockets;
use crate::trial::alone;
use crate::{ALL, Ended, Ledger, Setup, Trial, Verdict};
use plait_control::clients::Witness;
use plait_control::cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::buyers as shared;
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::text::{count, counted, span};
use plait_load::buyers::{self, Findings, Front, Model, Options, Records, Request, Snapshot, Step, Stock};
use plait_load::buyers::{UnitState, Units, VISITS_PER_ORDER};
use plait_load::client::Network;
use plait_load::{Cause, End, Outcome};
use plait_words::command::BUYERS_RATE_MAX;
use serde_json::json;
use std::cell::RefCell;
use std::io::Write;
use std::time::Duration;

/// Largest number of orders in a run. Each is a row and a file, and all are read at the end.
const ORDERS_MAX: u64 = 200_000;
const PUBLISH_EVERY: Duration = Duration::from_millis(100);
/// Bound on the requests of one step that wait at a time. Each is a client in the history.
const CLIENTS_MAX: usize = buyers::OPEN_MAX + BUYERS_RATE_MAX as usize;
/// Another command holds the model's lock only for a moment, to see whether a model runs.
const LOCK_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
pub struct Plan {
    pub span: Duration,
    /// Visits a second.
    pub rate: u32,
}

/// A load that has its verdict.
pub struct Visited {
    pub ended: Ended,
    pub snapshot: Snapshot,
    pub findings: Findings,
}

impl Plan {
    /// Refuses a load that would be too large to check.
    pub fn check(self) -> Res<()> {
        if self.span.as_secs_f64() * f64::from(self.rate) <= (ORDERS_MAX * VISITS_PER_ORDER) as f64 {
            return Ok(());
        }
        let why = format!("a run has at most {} orders, and every second visit orders", count(ORDERS_MAX));
        Err(Fail::usage("this load is not run", why).next("lower --for or --rate"))
    }

    fn options(self, ctx: &Context, stock: Option<Stock>) -> Options {
        let nodes = cluster::slots(&ctx.place).iter().map(|slot| plait_load::Slot::ALL[slot.at()]).collect();
        Options { rate: self.rate, nodes, scale: cluster::timing_scale(&ctx.place, Slot::ALL[0]), stock }
    }
}

/// Runs the load through the model of the site.
pub async fn through_model(ctx: &Context, plan: Plan, has_one_writer: bool) -> Res<Visited> {
    plan.check()?;
    talk::view(&ctx.place).await?;
    let _alone = alone(ctx, "buyers")?;
    let sockets = Sockets::new(ctx);
    let options = plan.options(ctx, Some(Stock::of_model()));
    let model = Model::new(&sockets, &options, has_one_writer);

    ctx.cancelled_by_signals(async {
        let step = ctx.step("setup", "making the shop's tables and its directory");
        let unprepared = |why| {
            Fail::state("the shop can't be prepared", why)
                .next(format!("see whether the servers serve: {}", ctx.command("status")))
        };
        ctx.unless_cancelled(async { model.prepare().await.map_err(unprepared) }).await?;
        step.done("");

        // A load that was killed has left the faults of its model in the record.
        shared::revive_model(&ctx.place)?;
        let model_lock = shared::model_lock(&ctx.place, LOCK_MAX)?;
        let visited = run(ctx, plan, &sockets, &model, options, "model").await;
        drop(model_lock);
        shared::revive_model(&ctx.place)?;
        visited
    })
    .await
}

/// Runs the load through a real site. Without a `stock`, the buyers only look at pages.
pub async fn through_site(
    ctx: &Context,
    plan: Plan,
    site: &impl Front,
    stock: Option<Stock>,
) -> Res<Visited> {
    plan.check()?;
    talk::view(&ctx.place).await?;
    let _alone = alone(ctx, "buyers")?;
    ctx.cancelled_by_signals(run(ctx, plan, &Sockets::new(ctx), site, plan.options(ctx, stock), "site")).await
}

/// Writes the requests of one step into the ledger.
struct History<'a> {
    ledger: &'a Ledger,
    subject: Step,
    /// For each client of the history, the visit of its open request and the time at which that began.
    clients: RefCell<Vec<Option<(u64, Duration)>>>,
}

impl History<'_> {
    fn note(&self, request: &Request) {
        if request.step != self.subject {
            return;
        }

        let mut clients = self.clients.borrow_mut();
        let Some(reply) = &request.reply else {
            let client = clients.iter().position(Option::is_none).expect("the open requests are bounded");
            let began = self.ledger.begin(
                client,
                "",
                request.step.word(),
                &format!("visit {}", request.visit).into(),
            );
            clients[client] = Some((request.visit, began));
            return;
        };

        let is_own = |open: &Option<(u64, Duration)>| open.is_some_and(|(visit, _)| visit == request.visit);
        let client = clients.iter().position(is_own).expect("a request that ends has begun");
        let (_, began) = clients[client].take().expect("it was just found");

        let has_failed = reply.outcome != Outcome::Yes;
        let end = End {
            outcome: reply.outcome,
            value: reply
                .order_id
                .map_or(format!("visit {}", request.visit), |id| format!("order {id}"))
                .into(),
            error: has_failed.then(|| reply.why.clone()),
            cause: has_failed.then_some(Cause::Declined),
            reusable: true,
        };
        match request.machine() {
            Some(machine) => self.ledger.end(client, machine, began, &[ALL, machine], &end),
            None => self.ledger.end(client, "", began, &[ALL], &end),
        };
    }
}

/// Adds the requests that have ended to their file, and then replaces the snapshot. So a reader of both misses none.
fn publish(
    trial: &Trial,
    records: &Records<'_>,
    snapshot: &Snapshot,
    has_ended: bool,
) -> std::io::Result<()> {
    let requests = trial.dir.join("requests.jsonl");
    let lines: String = records.take_ended().iter().map(|request| format!("{}\n", json!(request))).collect();
    std::fs::File::options().create(true).append(true).open(&requests)?.write_all(lines.as_bytes())?;

    let file = shared::snapshot_file(&trial.ctx.place);
    let draft = file.with_extension("new");
    let document =
        json!({ "requests": requests.to_string_lossy(), "has_ended": has_ended, "buyers": snapshot });
    std::fs::write(&draft, document.to_string())?;
    std::fs::rename(draft, file)
}

async fn run(
    ctx: &Context,
    plan: Plan,
    sockets: &Sockets,
    front: &impl Front,
    options: Options,
    through: &str,
) -> Res<Visited> {
    let subject = options.subject();
    let witness = if subject == Step::Order { Witness::Orders } else { Witness::Pages };
    let trial =
        Trial::begin(ctx, Setup { name: "buyers", processes: CLIENTS_MAX, witness, ..Setup::default() })?;
    trial.ledger.begins_at(trial.ledger.now() + options.lead_time());
    let history = History { ledger: &trial.ledger, subject, clients: RefCell::new(vec![None; CLIENTS_MAX]) };
    let records = Records::new(options, sockets.now(), |request| history.note(request));

    // The picture is no part of the verdict, so a full disk must not end the load.
    let keep_publishing = async {
        loop {
            let _ = publish(&trial, &records, &records.snapshot(front, sockets.now()), false);
            sockets.sleep(PUBLISH_EVERY).await;
        }
    };
    let visits =
        plait_load::tasks::first(buyers::run(sockets, front, &records, || trial.is_over()), keep_publishing);
    let text = format!("{} a second for {}", counted(plan.rate.into(), "visit"), span(plan.span));
    trial.run_for(text, plan.span, visits).await;
    let snapshot = records.snapshot(front, sockets.now());
    let _ = publish(&trial, &records, &snapshot, true);

    let ctx = &ctx.after_cancellation();
    let step = ctx.step("check", "comparing the answers with what each node holds");
    let absent = |node: plait_load::Slot| match sockets.state(&node.to_string()) {
        UnitState::Running => None,
        state => Some(format!("it is {}", state.word())),
    };
    let findings = buyers::check(sockets, &records, absent).await;
    let mut verdict = Verdict {
        kept: findings.kept.clone(),
        violations: findings.violations.clone(),
        doubts: findings.doubts.clone(),
    };
    verdict.weigh(&trial.ledger.tally(ALL), 0);
    step.done("");

    let own = json!({
        "through": through, "rate": plan.rate, "steps": snapshot.counts, "cached_pages": snapshot.cached_pages,
        "lost_carts": snapshot.lost_carts, "visits_not_sent": snapshot.not_sent,
        "checked_on": findings.checked_on, "not_checked": findings.not_checked, "unknown_done": findings.unknown_done,
    });
    Ok(Visited { ended: trial.finish(SCHEMA, verdict, own)?, snapshot, findings })
}
