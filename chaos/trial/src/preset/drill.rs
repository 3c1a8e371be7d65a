//! `plait drill` shows what an application notices when its database node fails.
//!
//! One client writes orders through the SQL front door, one after the other, or runs the user's command. Meanwhile the
//! node behind that door fails in several ways. Each fault stands until the other nodes confirm orders.

use super::SCHEMA;
use super::own::Own;
use crate::orders::{Book, Compared, Orders};
use crate::{ALL, Ended, Load, Server, Setup, Trial, Verdict};
use plait_control::cluster::{self, Cluster};
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::faults::is_cut_off;
use plait_control::operation::{self, Run, Title};
use plait_control::ops::fault::{self, Fault, Links, Target};
use plait_control::ops::mend::Mend;
use plait_control::ops::ready;
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState};
use plait_control::text::{self, count};
use plait_load::{End, Service};
use serde::Serialize;
use serde_json::json;
use std::cell::OnceCell;
use std::time::{Duration, Instant};

/// Time during which orders are written before each fault.
const CALM: Duration = Duration::from_secs(1);
/// Longest wait for a confirmed order, and for the failed node to serve again.
const BACK_MAX: Duration = Duration::from_secs(120);
/// Longest time for the query of the orders, when it is tried before the drill.
const CHECK_MAX: Duration = Duration::from_secs(3);

/// A way in which a drill lets a node or a unit fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Deed {
    /// Its process is ended at once
    Kill,
    /// Its process is stopped gracefully, as for an update
    Stop,
    /// Its links to the other nodes are cut
    Cut,
    /// Its process stands still [aliases: freeze]
    #[value(alias = "freeze")]
    Pause,
}

impl Deed {
    pub fn words(self) -> &'static str {
        match self {
            Deed::Kill => "killed",
            Deed::Stop => "stopped gracefully",
            Deed::Cut => "cut off from the others",
            Deed::Pause => "paused",
        }
    }

    /// `None` for the cut of a unit, which has no links.
    pub fn to(self, target: Target) -> Option<Fault> {
        Some(match (self, target) {
            (Deed::Kill, target) => Fault::Kill(target),
            (Deed::Stop, target) => Fault::Stop(target),
            (Deed::Pause, target) => Fault::Pause(target),
            (Deed::Cut, Target::Node(slot)) => Fault::Cut(Links::around(slot)),
            (Deed::Cut, Target::Units(_)) => return None,
        })
    }
}

/// The effects of one fault on the orders.
#[derive(Debug, Serialize)]
pub struct Noticed {
    #[serde(skip)]
    pub deed: Deed,
    /// The deed in the words that scripts know.
    done: &'static str,
    pub node: Slot,
    /// The longest time without a confirmed order.
    pub wait_s: f64,
    pub connections_lost: u64,
    pub without_answer: u64,
}

/// Makes these faults one after the other, or all four if none is named.
pub async fn drill(ctx: &Context, deeds: &[Deed], own: Option<&Own>) -> Res<(Ended, Vec<Noticed>)> {
    cluster::need_three(&ctx.place, "the drill shows how the other nodes take over")?;
    let orders = Orders { service: Service::Sql, place: "plait_drill", next: 1 };
    let (door, is_checked) =
        (Server::of(ctx, Service::Sql, None)?, own.is_none_or(|own| own.orders.is_some()));
    let load =
        own.map_or_else(|| Ok(Load::new(Box::new(orders), vec![door.clone()])), |own| own.load(ctx))?;
    let deeds = if deeds.is_empty() { &[Deed::Kill, Deed::Stop, Deed::Cut, Deed::Pause] } else { deeds };
    operation::run(ctx, Title::new("drill"), check(ctx), async |run: &Run<'_>, ()| {
        load.prepare(ctx, &load.servers, load.deadline).await?;
        load.read(ctx, &door, None, CHECK_MAX).await?.map_err(|why| {
            Fail::usage("the orders can't be read", why)
                .next(format!("try that query with: {}", ctx.command("sql")))
        })?;
        let trial = Trial::begin(ctx, Setup { name: "drill", processes: 1, ..Setup::default() })?;
        let (book, mut noticed) = (Book::default(), Vec::new());
        let first_failure = OnceCell::new();
        let faults = async {
            ctx.until_true(BACK_MAX * 2, async || Ok(trial.ledger.tally(ALL).sent() > 0)).await?;
            if let Some(why) = first_failure.get().cloned() {
                return Err(Fail::state("an order fails without any fault", why).next("make it work first"));
            }
            for (id, deed) in (1..).zip(deeds) {
                noticed.push(one(run, &trial, (id, deeds.len()), *deed).await?);
            }
            trial.end_at(trial.ledger.now());
            Ok(())
        };
        let selling = async {
            let note = |end: &End| {
                end.error.iter().for_each(|why| drop(first_failure.set(why.clone())));
                book.note(end);
            };
            load.run(&trial, &note).await;
            Ok::<(), Fail>(())
        };
        tokio::try_join!(faults, selling)?;
        trial.ledger.close();
        let read = load.read(ctx, &door, Some((&trial.ledger, 0)), BACK_MAX).await?;
        let tally = trial.ledger.tally(ALL);
        let kept = format!(
            "each of the {} acknowledged orders is stored, and no refused order was stored",
            count(tally.yes)
        );
        let unread = format!(
            "{} orders were acknowledged; without --orders, nothing checks that they are stored",
            count(tally.yes)
        );
        let mut verdict =
            Verdict { kept, doubts: Vec::from_iter((!is_checked).then_some(unread)), violations: Vec::new() };
        let found = if is_checked { verdict.compare(&book, load.label, read) } else { Compared::default() };
        let own = json!({
            "drills": noticed, "unknown_done": is_checked.then_some(found.unknown_done),
            "orders_checked": is_checked, "lost_orders": found.lost, "doubled_orders": found.doubled,
        });
        Ok((trial.finish(SCHEMA, verdict, own)?, noticed))
    })
    .await
}

/// Fails if a node is out, because one more fault would stop the cluster.
async fn check(ctx: &Context) -> Res<()> {
    let view = talk::view(&ctx.place).await?;
    for node in &view.nodes {
        let state = (node.state != NodeState::Running).then(|| node.state.word());
        if let Some(state) = state.or(is_cut_off(&view.faults, node.slot).then_some("cut off")) {
            let mend = format!("{} && {}", ctx.command("heal"), ctx.command("up"));
            let why = format!("{} is {state}", node.slot);
            return Err(Fail::state("a drill begins with three nodes that serve", why).next(mend));
        }
    }
    all_serve(ctx).await
}

async fn all_serve(ctx: &Context) -> Res<()> {
    let block = Cluster::load(&ctx.place)?.block();
    for slot in Slot::ALL {
        ready::node(ctx, block, slot, Instant::now() + ctx.patience(BACK_MAX), |_| {}).await?;
    }
    Ok(())
}

/// Lets the node behind the front door fail, waits until orders are confirmed again, and undoes the fault.
async fn one(run: &Run<'_>, trial: &Trial, (id, of): (u32, usize), deed: Deed) -> Res<Noticed> {
    let (ctx, ledger) = (run.ctx, &trial.ledger);
    let main = ctx.until(BACK_MAX, async || Ok(talk::view(&ctx.place).await?.front().main.ok_or(()))).await?;
    let node = main.map_err(|()| {
        Fail::state("the proxy leads nowhere", "no node is ready").next(ctx.command("status"))
    })?;
    let fault = deed.to(Target::Node(node)).expect("a node can fail in each way");
    let mend = Mend::before(ctx, fault.clone()).await?;
    let fail = async |step: &Step<'_>| {
        tokio::time::sleep(CALM).await;
        run.on_failure(&mend)?;
        let (before, began) = (ledger.tally(ALL), ledger.fault_begins(id, fault.word(), &fault.on()));
        fault::make(ctx, &fault).await?;
        let is_back = async || {
            let (last_yes, now) = (ledger.tally(ALL).last_yes, ledger.now());
            Ok(now >= began + CALM * 2 && last_yes > began + CALM && now < last_yes + CALM / 4)
        };
        if !ctx.until_true(BACK_MAX, is_back).await? {
            let what = format!(
                "no order was acknowledged for {} s after {node} was {}",
                BACK_MAX.as_secs(),
                deed.words()
            );
            return Err(
                Fail::timeout(what, "two of three nodes should be enough").next(ctx.command("status"))
            );
        }
        let (after, wait) = (ledger.tally(ALL), ledger.marks()[id as usize - 1].gaps[ALL]);
        step.gives(&format!("orders waited {}", text::span(wait)));
        Ok(Noticed {
            deed,
            done: deed.words(),
            node,
            wait_s: wait.as_secs_f64(),
            connections_lost: after.connections_lost - before.connections_lost,
            without_answer: after.unknown - before.unknown,
        })
    };
    let shown =
        async |step: &Step<'_>| trial.showing(step, || f64::from(id - 1) / of as f64, fail(step)).await;
    let noticed = run.step("drill", format!("{node} is {}", deed.words()), shown).await?;
    mend.now(ctx).await?;
    ledger.fault_ends(id, Some(fault.cure()), &fault.on());
    run.settle()?;
    ctx.unless_cancelled(all_serve(ctx)).await.map(|()| noticed)
}
