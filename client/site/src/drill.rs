//! `plait site drill`: visitors and buyers use the site while each unit and each node fails in turn.
//!
//! `crowd` runs the clients and records every request; `shoppers` are the clients of the shop. This file makes the faults.
//! `judge` compares the record with the orders in the database, and `report` draws it.
//! Invariant: every fault is undone, also after an error, Ctrl-C or a kill.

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
use plait_control::fail::{Fail, Res, nearest};
use plait_control::operation::{self, Run, Stored, Title, Undo};
use plait_control::ops::mend::Mend;
use plait_control::ops::{node, sessions};
use plait_control::slot::Slot;
use plait_control::supervise::talk::Deed;
use plait_control::supervise::{plan, talk};
use plait_control::{events, text};
use serde::{Deserialize, Serialize};
use std::path::PathBuf;
use std::time::Duration;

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

async fn make(ctx: &Context, target: &str, fault: Fault) -> Res<()> {
    match (target.parse::<Slot>(), fault) {
        (Ok(slot), Fault::Kill) => node::kill(ctx, slot).await,
        (Ok(slot), Fault::Freeze) => node::pause(ctx, slot).await,
        (Ok(slot), Fault::Stop) => node::stop(ctx, slot).await,
        (Ok(slot), Fault::Cut) => Mend::cut(ctx, slot).await,
        (Err(_), Fault::Freeze) => scale::act(ctx, target, Deed::Pause).await,
        (Err(_), Fault::Stop) => scale::act(ctx, target, Deed::Stop).await,
        (Err(_), _) => scale::act(ctx, target, Deed::Kill).await,
    }
    .map(drop)
}

/// Ends the fault of one target of the drill, and lets the orders go on that the drill has put off.
#[derive(Debug, Serialize, Deserialize)]
pub enum Revive {
    Node(Mend),
    /// A unit, or a web node.
    Units(String),
}

impl Revive {
    async fn now(&self, ctx: &Context) -> Res<()> {
        match self {
            Revive::Node(mend) => mend.now(ctx).await,
            Revive::Units(name) => {
                // A unit that runs may be stopping. The supervisor starts it when that is over.
                for unit in WebNode::named(name)
                    .map_or_else(|| vec![name.clone()], |web| web.units().into())
                    .iter()
                    .rev()
                {
                    scale::act(ctx, unit, Deed::Start).await?;
                }
                Ok(())
            }
        }
    }
}

impl Stored for Revive {
    const NAME: &str = "site-drill";
}

impl Undo for Revive {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let has_site = !plan::read(&ctx.place).is_empty() && talk::view(&ctx.place).await.is_ok();
        if has_site {
            shoppers::let_pay(&Layout::load(ctx)?).await;
        }
        match self {
            Revive::Node(mend) => mend.undo(ctx).await,
            Revive::Units(ref name) if has_site => {
                self.now(ctx).await.map(|()| format!("{name} runs again."))
            }
            Revive::Units(_) => Ok(String::new()),
        }
    }
}

struct Round<'a> {
    run: &'a Run<'a>,
    layout: &'a Layout,
    crowd: &'a Crowd,
    has_shoppers: bool,
}

impl Round<'_> {
    /// Makes one fault and undoes it. `text` describes it.
    async fn one(&self, target: &str, fault: Fault, text: String) -> Res<Made> {
        let (quiet, run, crowd) = (self.run.ctx.silent(), self.run, self.crowd);
        let revive = match target.parse() {
            Ok(slot) => Revive::Node(Mend::of(&quiet, slot).await?),
            Err(_) => Revive::Units(target.to_owned()),
        };
        run.on_failure(&revive)?;
        let made = run.step("fault", text, async |_| {
            if self.has_shoppers {
                let node = target.split('/').next().and_then(|name| name.parse().ok());
                let worst =
                    shoppers::worst_moment(self.layout, node.or(WebNode::of(target).map(WebNode::node)));
                let _ = tokio::time::timeout(self.layout.scaled(AIM_MAX), worst).await;
            }
            // A stop waits for the requests that are under way.
            if fault == Fault::Stop {
                shoppers::let_pay(self.layout).await;
            }
            let from = crowd.now();
            make(&quiet, target, fault).await?;
            let standing = crowd.now();
            shoppers::let_pay(self.layout).await;
            tokio::time::sleep(HOLD_MIN).await;
            crowd.each_finishes_one(self.layout.scaled(4 * fault.goal())).await;
            Ok(Made { target: target.to_owned(), fault, from, standing, undone: crowd.now() })
        });
        let made = made.await?;
        revive.now(&quiet).await?;
        run.settle()?;
        let recover = async {
            if let Ok(slot) = target.parse() {
                node::start(&quiet, slot, true, false).await?;
            }
            status::whole(&quiet, self.layout).await?;
            crowd.each_finishes_one(crowd::REQUEST_MAX).await;
            Ok(made)
        };
        quiet.unless_cancelled(recover).await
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
    Layout::load(ctx)?;
    let check = async {
        let layout = Layout::load(ctx)?;
        let status = status::status(ctx, &layout).await?;
        let plan = planned(&status, options);
        if !status.whole {
            return Err(
                Fail::state("a drill begins with a whole site", status.sentence).next(ctx.command("site up"))
            );
        }
        let (plan, began_us) = (plan?, events::now_us());
        if let Some(query) = &options.orders {
            rows(&layout, query).await?;
        }
        Ok((layout, plan, began_us, report::place(ctx, options.out.as_deref(), began_us)?))
    };
    operation::run(ctx, Title::new("drill of the site"), check, async |run, (layout, plan, began_us, out)| {
        let (layout, is_own) = (&layout, !options.addresses.is_empty() || options.command.is_some());
        let has_shoppers = !is_own && layout.site.application.kind() == Kind::Shop;
        let crowd = run.step("crowd", "the visitors arrive", async |step| {
            let crowd = Crowd::gather(layout, options, has_shoppers)?;
            crowd.each_finishes_one(crowd::REQUEST_MAX).await;
            if let Some(visit) = crowd.first_failure() {
                let what = format!("{} fails without any fault", visit.what);
                return Err(
                    Fail::state(what, visit.failure.unwrap_or_default()).next(ctx.command("site logs"))
                );
            }
            step.gives(&text::counted(crowd.size() as u64, "client"));
            Ok(crowd)
        });
        let (crowd, mut made) = (crowd.await?, Vec::new());
        for (at, (target, fault)) in plan.iter().enumerate() {
            let text = format!("{} of {}: {target} is {}", at + 1, plan.len(), fault.words());
            made.push(Round { run, layout, crowd: &crowd, has_shoppers }.one(target, *fault, text).await?);
        }
        run.step("judge", "counting the orders", async |_| {
            let record = crowd.leave().await;
            let stored = match &options.orders {
                _ if has_shoppers => Some(shoppers::stored(layout, &record.mark).await?),
                Some(query) => {
                    Some(judge::Stored { orders: rows(layout, query).await?, ..judge::Stored::default() })
                }
                None => None,
            };
            let drill = judge::judge(&record, &made, stored.as_ref(), layout.scale, out);
            report::write(ctx, &drill, &record, &made, began_us).map(|()| drill)
        })
        .await
    })
    .await
}
