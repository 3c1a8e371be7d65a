//! `plait load shop` uses all three services at once: orders go into the database, sessions into the cache, and
//! invoices into the shared files.
//!
//! The database and the cache are reached through their front doors. The files are written on each node in turn.

use super::SCHEMA;
use crate::orders::{Book, Compared, Orders};
use crate::trial::alone;
use crate::{ALL, Address, Ended, Load, Pace, Server, Setup, Trial, Verdict};
use futures_util::future::join_all;
use plait_control::cluster;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::slot::Slot;
use plait_control::supervise::talk;
use plait_control::text::{count, counted, span};
use plait_load::Service;
use serde::Serialize;
use serde_json::json;
use std::time::Duration;

/// Largest number of orders in a run.
const ORDERS_MAX: u64 = 500_000;
const ORDERS_PER_FILE: f64 = 10.0;
/// With fewer confirmed writes of a service, the verdict is *unknown*.
const CONFIRMED_MIN: u64 = 3;
/// Longest wait for a write, and for emptying or reading everything.
const WRITE_MAX: Duration = Duration::from_secs(5);
const ALL_MAX: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Serialize)]
pub struct Report {
    pub service: &'static str,
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    /// Orders that were due, and could not be sent in time.
    pub not_asked: u64,
    #[serde(flatten)]
    pub found: Compared,
    pub longest_pause_s: f64,
    pub longest_pause_because: Option<String>,
}

/// Refuses a load that would be too large to check.
pub fn check_size(span: Duration, rate: u32) -> Res<()> {
    if rate > 0 && span.as_secs_f64() * f64::from(rate) <= ORDERS_MAX as f64 {
        return Ok(());
    }
    let why = format!("a run has at most {} orders, and at least one a second", count(ORDERS_MAX));
    Err(Fail::usage("this load is not run", why).next("change --for or --rate"))
}

/// The load on one service.
struct Part {
    load: Load,
    front: Server,
    rate: f64,
    book: Book,
}

fn part(ctx: &Context, service: Service, rate: f64) -> Res<Part> {
    let front = Server::of(ctx, service, None)?;
    let on = |slot: Slot| Server { name: slot.to_string(), address: Address::Files(ctx.clone(), Some(slot)) };
    // The set is in database 0, which is `quorum` unless the cache is classic.
    let (place, clients, servers, rate) = match service {
        Service::Sql => ("plait_shop", 0..1, vec![front.clone()], rate),
        Service::Cache => ("plait:shop", 1..2, vec![front.clone()], rate),
        Service::Files => ("plait-shop", 2..5, Slot::ALL.map(on).into(), rate / ORDERS_PER_FILE),
    };
    let (roams, load) = (servers.len() > 1, Load::new(Box::new(Orders { service, place, next: 0 }), servers));
    let load = Load { clients, roams, pace: Pace::Open(rate), deadline: WRITE_MAX, ..load };
    Ok(Part { load, front, rate, book: Book::default() })
}

/// Runs the load for `time`, or until a signal, with `rate` orders a second.
pub async fn shop(ctx: &Context, time: Duration, rate: u32) -> Res<(Ended, Vec<Report>)> {
    cluster::need_three(&ctx.place, "this load writes on three nodes, and compares them")?;
    check_size(time, rate)?;
    talk::view(&ctx.place).await?;
    let _alone = alone(ctx, "shop")?;
    let parts = [Service::Sql, Service::Cache, Service::Files].map(|service| part(ctx, service, rate.into()));
    let parts = parts.into_iter().collect::<Res<Vec<Part>>>()?;
    ctx.cancelled_by_signals(async {
        let step = ctx.step("setup", "emptying the shop's table, key and directory");
        for Part { load, front, .. } in &parts {
            load.prepare(ctx, std::slice::from_ref(front), ALL_MAX).await?;
        }
        step.done("");
        let trial = Trial::begin(ctx, Setup { name: "shop", processes: 5, ..Setup::default() })?;
        for Part { load, rate, .. } in &parts {
            trial.ledger.needs(load.label, Duration::from_secs_f64(1.0 / rate));
        }
        let sell = async |part: &Part| part.load.run(&trial, &|end| part.book.note(end)).await;
        let text = format!("{rate} orders a second for {}", span(time));
        trial.run_for(text, time, join_all(parts.iter().map(sell))).await;

        let ctx = &ctx.after_cancellation();
        let step = ctx.step("check", "comparing the answers with what the cluster holds");
        let kept = format!(
            "all {} acknowledged writes are stored, and no refused write was stored",
            count(trial.ledger.tally(ALL).yes)
        );
        let (mut verdict, mut services) = (Verdict { kept, ..Verdict::default() }, Vec::<Report>::new());
        for Part { load, front, rate, book } in &parts {
            let (service, tally) = (load.label, trial.ledger.tally(load.label));
            let read = load.read(ctx, front, Some((&trial.ledger, load.clients.start)), ALL_MAX).await?;
            let found = verdict.compare(book, service, read);
            if tally.yes < CONFIRMED_MIN {
                verdict.doubts.push(format!("the {service} acknowledged too few writes for a verdict"));
            }
            let longest_pause_s = (tally.pause.as_secs_f64() - 1.0 / rate).max(0.0);
            let (yes, no, unknown, longest_pause_because) =
                (tally.yes, tally.no, tally.unknown, trial.cause(&tally));
            services.push(Report {
                service,
                yes,
                no,
                unknown,
                not_asked: tally.unsent,
                found,
                longest_pause_s,
                longest_pause_because,
            });
        }
        let losses: Vec<String> = services
            .iter()
            .filter(|it| it.found.lost > 0)
            .map(|it| format!("{} in the {}", count(it.found.lost), it.service))
            .collect();
        if !losses.is_empty() && verdict.violations.len() > 1 {
            let lost = counted(services.iter().map(|it| it.found.lost).sum(), "acknowledged write");
            verdict.violations.insert(0, format!("{lost} lost: {}", losses.join(", ")));
        }
        step.done("");
        Ok((trial.finish(SCHEMA, verdict, json!({ "services": services }))?, services))
    })
    .await
}
