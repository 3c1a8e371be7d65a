//! `plait site drill`: visitors and buyers use the site while each unit and each node fails in turn.
//!
//! `crowd` runs the clients and records every request; `shoppers` are the clients of the shop. This file makes the faults.
//! `judge` compares the record with the orders in the database, and `report` draws it.
//! Invariant: every fault is undone, also after an error or Ctrl-C.

mod crowd;
mod judge;
mod report;
mod shoppers;

pub use judge::Row;

use crate::description::Kind;
use crate::layout::Layout;
use crate::machine::WebNode;
use crate::scale;
use crate::status::{self, Status};
use crowd::Crowd;
use plait_control::context::Context;
use plait_control::fail::{Code, Fail, Res, nearest};
use plait_control::ops::{fault, node, sessions};
use plait_control::slot::Slot;
use plait_control::supervise::talk::Deed;
use plait_control::{events, text};
use serde::Serialize;
use std::path::PathBuf;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// A fault stands this long, and then until each client has finished one more request.
const HOLD_MIN: Duration = Duration::from_secs(1);
/// Longest wait for an order that is at its worst moment.
const AIM_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
    Kill,
    #[cfg_attr(feature = "clap", value(alias = "pause"))]
    Freeze,
    Stop,
    /// Cuts a node off from the two others
    Cut,
}

impl Fault {
    pub fn words(self) -> &'static str {
        match self {
            Fault::Kill => "killed",
            Fault::Freeze => "frozen",
            Fault::Stop => "stopped",
            Fault::Cut => "cut off",
        }
    }

    /// True if only a time-out can reveal it.
    fn is_silent(self) -> bool {
        matches!(self, Fault::Freeze | Fault::Cut)
    }

    /// The longest wait that the site aims at, at a timing scale of 1.
    fn goal(self) -> Duration {
        Duration::from_secs(if self.is_silent() { 5 } else { 2 })
    }
}

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// Units, web nodes and nodes. Empty: all.
    pub targets: Vec<String>,
    /// Empty: a kill and a freeze.
    pub faults: Vec<Fault>,
    /// Addresses that visitors ask for, in place of the shop's own visitors.
    pub addresses: Vec<String>,
    /// A command for the shell that plays a buyer. Its exit code 0 confirms the order in `$PLAIT_ORDER`.
    pub command: Option<String>,
    /// A query that returns one row for each order, with the value of `$PLAIT_ORDER` somewhere in it.
    pub orders: Option<String>,
    /// The file for the report.
    pub out: Option<PathBuf>,
}

/// A fault that was made. Its times count from the start of the drill.
#[derive(Debug, Clone)]
struct Made {
    target: String,
    fault: Fault,
    /// The fault took effect between `from` and `standing`.
    from: Duration,
    standing: Duration,
    undone: Duration,
}

#[derive(Debug, Clone, Serialize)]
pub struct Drill {
    pub valid: bool,
    pub sentence: String,
    /// Each broken promise.
    pub findings: Vec<String>,
    pub faults: Vec<Row>,
    pub pages: usize,
    /// The pages that the CDN had.
    pub cached_pages: usize,
    pub confirmed_orders: usize,
    /// False if nothing told the drill where the orders are stored.
    pub orders_checked: bool,
    pub report: PathBuf,
}

fn planned(status: &Status, options: &Options) -> Res<Vec<(String, Fault)>> {
    let units = status.units.iter().filter(|unit| unit.level != "outside").map(|unit| unit.name.clone());
    let webs = status.web_nodes.iter().map(|web| web.name.to_string());
    let all: Vec<String> = units.chain(webs).chain(Slot::ALL.map(|slot| slot.to_string())).collect();
    if let Some(name) = options.targets.iter().find(|name| !all.contains(name)) {
        let near = nearest(name, all.iter().map(String::as_str));
        return Err(Fail::usage(
            format!("'{name}' can't fail in a drill"),
            format!("these can: {}", all.join(", ")),
        )
        .next(near.map_or_else(|| "name one of them".to_owned(), |near| format!("did you mean {near}?"))));
    }
    let targets = if options.targets.is_empty() { &all } else { &options.targets };
    let faults = if options.faults.is_empty() { &[Fault::Kill, Fault::Freeze][..] } else { &options.faults };
    let pairs = targets.iter().flat_map(|target| faults.iter().map(move |fault| (target.clone(), *fault)));
    let plan: Vec<_> =
        pairs.filter(|(target, fault)| *fault != Fault::Cut || target.parse::<Slot>().is_ok()).collect();
    if plan.is_empty() {
        return Err(
            Fail::usage("only a node can be cut off", "no node is among the targets").next("name one: n1")
        );
    }
    Ok(plan)
}

/// Makes a fault. Returns the id of a cut.
async fn make(ctx: &Context, target: &str, fault: Fault) -> Res<Option<String>> {
    let done = match (target.parse::<Slot>(), fault) {
        (Ok(slot), Fault::Kill) => node::kill(ctx, slot).await,
        (Ok(slot), Fault::Freeze) => node::pause(ctx, slot).await,
        (Ok(slot), Fault::Stop) => node::stop(ctx, slot).await,
        (Ok(slot), Fault::Cut) => {
            let others: Vec<String> = slot.others().map(|other| other.to_string()).collect();
            fault::cut(ctx, &format!("{slot}|{}", others.join(","))).await
        }
        (Err(_), Fault::Freeze) => scale::act(ctx, target, Deed::Pause).await,
        (Err(_), Fault::Stop) => scale::act(ctx, target, Deed::Stop).await,
        (Err(_), _) => scale::act(ctx, target, Deed::Kill).await,
    };
    done.map(|mut done| done.faults.pop())
}

async fn undo(ctx: &Context, target: &str, fault: Fault, cut: Option<String>) -> Res<()> {
    match (target.parse::<Slot>(), fault) {
        (_, Fault::Cut) => fault::heal(ctx, cut).await,
        (Ok(slot), Fault::Freeze) => node::resume(ctx, slot).await,
        (Ok(slot), _) => node::start(ctx, slot, true, false).await,
        (Err(_), _) => scale::act(ctx, target, Deed::Start).await,
    }
    .map(drop)
}

struct Run<'a> {
    ctx: &'a Context,
    layout: &'a Layout,
    crowd: &'a Crowd,
    has_shoppers: bool,
}

impl Run<'_> {
    /// Makes one fault and undoes it. `Err` with the code `Interrupted` if `interrupt` came meanwhile.
    async fn one(&self, target: &str, fault: Fault, interrupt: impl Future<Output = Fail>) -> Res<Made> {
        let (quiet, crowd) = (self.ctx.silent(), self.crowd);
        if self.has_shoppers {
            let node = target.split('/').next().and_then(|name| name.parse().ok());
            let node = node.or(WebNode::of(target).map(WebNode::node));
            let _ =
                tokio::time::timeout(self.layout.scaled(AIM_MAX), shoppers::worst_moment(self.layout, node))
                    .await;
        }
        // A stop waits for the requests that are under way.
        if fault == Fault::Stop {
            shoppers::let_pay(self.layout).await;
        }
        let from = crowd.now();
        let made = make(&quiet, target, fault).await;
        let standing = crowd.now();
        shoppers::let_pay(self.layout).await;
        let cut = made?;
        let hold = async {
            tokio::time::sleep(HOLD_MIN).await;
            crowd.each_finishes_one(self.layout.scaled(4 * fault.goal())).await;
        };
        let interrupted = tokio::select! {
            () = hold => None,
            fail = interrupt => Some(fail),
        };
        let undone = crowd.now();
        undo(&quiet, target, fault, cut).await?;
        interrupted.map_or(Ok(()), Err)?;
        status::whole(&quiet, self.layout).await?;
        crowd.each_finishes_one(crowd::REQUEST_MAX).await;
        Ok(Made { target: target.to_owned(), fault, from, standing, undone })
    }

    async fn all(&self, plan: &[(String, Fault)]) -> Res<Vec<Made>> {
        let listen = |kind| signal(kind).map_err(|e| Fail::unfit("can't listen for signals", e.to_string()));
        let (mut int, mut term) = (listen(SignalKind::interrupt())?, listen(SignalKind::terminate())?);
        let (mut hup, mut all) = (listen(SignalKind::hangup())?, Vec::new());
        for (at, (target, fault)) in plan.iter().enumerate() {
            let step = self
                .ctx
                .step("fault", format!("{} of {}: {target} is {}", at + 1, plan.len(), fault.words()));
            let interrupt = async {
                tokio::select! {
                    _ = int.recv() => {}
                    _ = term.recv() => {}
                    _ = hup.recv() => {}
                }
                Fail::new(Code::Interrupted, "the drill was interrupted", "its last fault is undone")
                    .next(self.ctx.command("site status"))
            };
            all.push(self.one(target, *fault, interrupt).await?);
            step.done("");
        }
        Ok(all)
    }
}

/// Runs a query on the first node that answers, and returns each row as one text.
async fn rows(layout: &Layout, query: &str) -> Res<Vec<String>> {
    let mut session = sessions::open(&layout.place, Slot::ALL[0]).await?;
    let done = session.sql(query).await.map_err(|e| {
        Fail::usage("the orders can't be read", format!("{query}: {e}"))
            .next("try that query with: plait sql")
    })?;
    let text =
        |row: &Vec<plait_library::Value>| row.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    Ok(done.results.iter().flat_map(|result| &result.rows).map(text).collect())
}

pub async fn drill(ctx: &Context, options: &Options) -> Res<Drill> {
    plait_control::cluster::need_three(&ctx.place, "the drill shows how the spare of each level takes over")?;
    let layout = &Layout::load(ctx)?;
    let status = status::status(ctx, layout).await?;
    let plan = planned(&status, options);
    if !status.whole {
        return Err(
            Fail::state("a drill begins with a whole site", status.sentence).next(ctx.command("site up"))
        );
    }
    let (plan, began_us) = (plan?, events::now_us());
    let is_own = !options.addresses.is_empty() || options.command.is_some();
    let has_shoppers = !is_own && layout.site.application.kind() == Kind::Shop;
    if let Some(query) = &options.orders {
        rows(layout, query).await?;
    }
    let out = report::place(ctx, options.out.as_deref(), began_us)?;
    let step = ctx.step("crowd", "the visitors arrive");
    let crowd = Crowd::gather(layout, options, has_shoppers)?;
    crowd.each_finishes_one(crowd::REQUEST_MAX).await;
    if let Some(visit) = crowd.first_failure() {
        return Err(Fail::state(
            format!("{} fails without any fault", visit.what),
            visit.failure.unwrap_or_default(),
        )
        .next(ctx.command("site logs")));
    }
    step.done(&text::counted(crowd.size() as u64, "client"));
    let made = Run { ctx, layout, crowd: &crowd, has_shoppers }.all(&plan).await?;

    let step = ctx.step("judge", "counting the orders");
    let record = crowd.leave().await;
    let stored = match &options.orders {
        _ if has_shoppers => Some(shoppers::stored(layout, &record.mark).await?),
        Some(query) => Some(judge::Stored { orders: rows(layout, query).await?, ..judge::Stored::default() }),
        None => None,
    };
    let drill = judge::judge(&record, &made, stored.as_ref(), layout.scale, out);
    report::write(ctx, &drill, &record, &made, began_us)?;
    step.done("");
    Ok(drill)
}
