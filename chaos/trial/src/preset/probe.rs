//! `plait probe` runs small experiments that measure one promise each. A weaker mode breaks that promise on purpose.

use super::SCHEMA;
use crate::conn::Connection;
use crate::{ALL, Address, Ended, Load, Server, Setup, Trial, Verdict};
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res};
use plait_control::ops::{findings, modes};
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::{account, cluster};
use plait_load::probes::{Counter, sale, write};
use plait_load::{Cause, Outcome, Service, Txn};
use serde::Serialize;
use serde_json::{Value, json};
use std::time::Duration;

const ASK_MAX: Duration = Duration::from_secs(2);
/// Longest wait until a write has reached a node that reads locally, or until the cache has a primary.
const ARRIVE_MAX: Duration = Duration::from_secs(30);

fn stopped(code: Code, why: String) -> Fail {
    Fail::new(code, "the probe has stopped", why).next("it needs nodes that serve: plait status")
}

async fn check(ctx: &Context) -> Res<()> {
    cluster::need_three(&ctx.place, "a probe compares what several nodes say")?;
    talk::view(&ctx.place).await.map(drop)
}

async fn settle(ctx: &Context, load: &Load) -> Res<()> {
    load.alike(ctx, ctx.patience(ARRIVE_MAX)).await?.map_err(|why| stopped(Code::TimedOut, why))
}

/// Makes a counter at 0 that two nodes can see, and opens a connection to each.
async fn begin(ctx: &Context, name: &'static str, nodes: [Slot; 2]) -> Res<(Trial, Load, [Connection; 2])> {
    check(ctx).await?;
    let [one, other] = nodes.map(|slot| Server::of(ctx, Service::Sql, Some(slot)));
    let load = Load::new(Box::new(Counter(Service::Sql)), vec![one?, other?]);
    let open = async |at: usize| {
        Connection::open(&load.servers[at], load.deadline).await.map_err(|why| stopped(Code::WrongState, why))
    };
    let both = [open(0).await?, open(1).await?];
    load.prepare(ctx, &load.servers, load.deadline).await?;
    settle(ctx, &load).await?;
    Ok((Trial::begin(ctx, Setup { name, processes: 2, ..Setup::default() })?, load, both))
}

/// Runs a transaction, and returns the number in its value. That is 0 if it has lost a race for a row.
async fn run(
    (trial, client): (&Trial, usize),
    connection: &mut Connection,
    txn: Txn,
    before: impl AsyncFnMut(&str),
) -> Res<u64> {
    let labels = [ALL, txn.f];
    let end = connection.record((&trial.ledger, client), &labels, txn, before).await;
    match (end.outcome, end.cause) {
        (Outcome::Yes, _) => Ok(end.value.as_u64().unwrap_or_default()),
        (Outcome::No, Some(Cause::Refused(1020 | 1213))) => Ok(0),
        (Outcome::No, _) => Err(stopped(Code::WrongState, end.error.unwrap_or_default())),
        (Outcome::Unknown, _) => Err(stopped(Code::Unknown, end.error.unwrap_or_default())),
    }
}

/// `finding` is the verdict's sentence, whether the promise is broken or not.
async fn finish(trial: &Trial, is_broken: bool, finding: String, mut own: Value) -> Res<Ended> {
    own["mode"] = findings::mode(&account::all(&trial.ctx.place, ASK_MAX).await).into();
    let violations = Vec::from_iter(is_broken.then(|| finding.clone()));
    let is_idle = trial.ledger.tally(ALL).yes == 0;
    let doubts = Vec::from_iter(is_idle.then(|| "no request was acknowledged".to_owned()));
    trial.finish(SCHEMA, Verdict { kept: finding, violations, doubts }, own)
}

/// Writes on one node, and reads on another as soon as the write is confirmed.
pub async fn reads(ctx: &Context, writer: Slot, reader: Slot, rounds: u32) -> Res<Ended> {
    let (trial, load, [mut writing, mut reading]) = begin(ctx, "reads", [writer, reader]).await?;
    let (mut stale, step) =
        (0, ctx.step("load", format!("{rounds} writes on {writer}, each read on {reader}")));
    let work = async {
        for round in 1..=u64::from(rounds) {
            let read = load.work.borrow().last_reads().remove(0);
            let written = run((&trial, 0), &mut writing, write(round), async |_| {}).await?;
            stale += u32::from(run((&trial, 1), &mut reading, read, async |_| {}).await? < written);
        }
        Ok::<(), Fail>(())
    };
    trial.showing(&step, || trial.ledger.counts().all() as f64 / 2.0 / f64::from(rounds), work).await?;
    step.done("");
    let median_ms = |f| (trial.ledger.tally(f).latency(50.0).as_secs_f64() * 1e4).round() / 10.0;
    let finding = format!(
        "{stale} of {rounds} reads on {reader} did not show the write that {writer} had just acknowledged"
    );
    let own = json!({ "rounds": rounds, "stale": stale, "write_ms": median_ms("write"), "read_ms": median_ms("read") });
    finish(&trial, stale > 0, finding, own).await
}

/// Reads the counter, awaits `think`, and writes the counter plus one.
async fn sell(client: (&Trial, usize), connection: &mut Connection, mut think: impl AsyncFnMut()) -> Res<()> {
    let before = async |text: &str| {
        if text.starts_with("UPDATE") {
            think().await
        }
    };
    run(client, connection, sale(), before).await.map(drop)
}

/// Two clients on two nodes read a counter, add one, and write it back, each `tries` times.
pub async fn cashiers(ctx: &Context, nodes: [Slot; 2], tries: u32) -> Res<Ended> {
    let (trial, load, [mut one, mut other]) = begin(ctx, "cashiers", nodes).await?;
    let step = ctx.step("load", format!("two cashiers try {tries} sales each"));
    // In the first try, one cashier thinks until the other's sale has arrived. So the race happens on any machine.
    let mut overtaken = Ok(());
    let overtake =
        async || overtaken = sell((&trial, 1), &mut other, async || {}).await.and(settle(ctx, &load).await);
    sell((&trial, 0), &mut one, overtake).await.and(overtaken)?;
    let work = async |client: usize, connection: &mut Connection, pauses_ms: [u64; 3]| {
        for pause in pauses_ms.into_iter().cycle().take(tries as usize).skip(1) {
            sell((&trial, client), connection, async || {
                tokio::time::sleep(Duration::from_millis(pause)).await
            })
            .await?;
        }
        Ok::<(), Fail>(())
    };
    let both = async { tokio::try_join!(work(0, &mut one, [0, 1, 12]), work(1, &mut other, [8, 0, 0])) };
    trial.showing(&step, || trial.ledger.counts().all() as f64 / 2.0 / f64::from(tries), both).await?;
    step.done("");
    trial.ledger.close();
    settle(ctx, &load).await?;
    let Counted { confirmed, shown, lost, .. } = counted(ctx, &trial, &load, ALL).await?;
    let (tries, refused) = (2 * tries, trial.ledger.tally(ALL).no);
    let finding = format!(
        "{confirmed} of {tries} tries were acknowledged, and the counter shows {shown}, so {lost} updates were lost"
    );
    let own =
        json!({ "tries": tries, "confirmed": confirmed, "refused": refused, "shown": shown, "lost": lost });
    finish(&trial, lost > 0, finding, own).await
}

#[derive(Debug, Clone, Serialize)]
pub struct Counted {
    pub database: u64,
    pub confirmed: u64,
    pub unknown: u64,
    pub shown: u64,
    /// Smallest number of confirmed increments that are missing.
    pub lost: u64,
}

async fn counted(ctx: &Context, trial: &Trial, load: &Load, label: &str) -> Res<Counted> {
    let (tally, client) = (trial.ledger.tally(label), load.clients.start);
    let read = load.read(ctx, &load.servers[0], Some((&trial.ledger, client)), ARRIVE_MAX).await?;
    let shown = read.map_err(|why| stopped(Code::WrongState, why))?[0].as_u64().unwrap_or_default();
    let (confirmed, unknown) = (tally.yes, tally.unknown);
    Ok(Counted { database: client as u64, confirmed, unknown, shown, lost: confirmed.saturating_sub(shown) })
}

/// Increments a counter in the cache's database 0 and one in database 1, for `time` or until a signal. Database 1 is
/// `async` meanwhile, unless it has a user's keys.
pub async fn cache(ctx: &Context, time: Duration) -> Res<(Ended, [Counted; 2])> {
    check(ctx).await?;
    ctx.cancelled_by_signals(modes::with_async(ctx, 1, plait_load::probes::KEY, count_in_both(ctx, time)))
        .await
}

async fn count_in_both(ctx: &Context, time: Duration) -> Res<(Ended, [Counted; 2])> {
    let on = async |database: usize, label| {
        let mut server = Server::of(ctx, Service::Cache, None)?;
        if let Address::Cache { login, .. } = &mut server.address {
            login.database = database.to_string();
        }
        let load = Load::new(Box::new(Counter(Service::Cache)), vec![server]);
        load.prepare(ctx, &load.servers, load.deadline).await?;
        Ok::<Load, Fail>(Load { label, clients: database..database + 1, ..load })
    };

    // Both counters exist before either counts, so a fault that follows the first increment finds both at work.
    let (zero, one) = (on(0, "database 0").await?, on(1, "database 1").await?);
    let trial = Trial::begin(ctx, Setup { name: "cache", processes: 2, ..Setup::default() })?;
    let counting = async { tokio::join!(zero.run(&trial, &|_| {}), one.run(&trial, &|_| {})) };
    trial.run_for("counting in the cache's databases 0 and 1".to_owned(), time, counting).await;
    let ctx = &ctx.after_cancellation();
    let both = [counted(ctx, &trial, &zero, zero.label).await?, counted(ctx, &trial, &one, one.label).await?];
    let [lost_0, lost_1] = [both[0].lost, both[1].lost];
    let finding =
        format!("database 0 has lost {lost_0} acknowledged increments, and database 1 has lost {lost_1}");
    Ok((finish(&trial, lost_0 + lost_1 > 0, finding, json!({ "databases": both })).await?, both))
}
