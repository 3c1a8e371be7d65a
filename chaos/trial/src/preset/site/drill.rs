//! `plait site drill`: visitors and buyers use the site while each unit and each node fails in turn.
//!
//! It is a trial. `crowd` runs the clients; `shoppers` are the clients of the shop. This file makes the faults. `judge`
//! compares the visits with the orders in the database.
//! Invariant: every fault is undone, also after an error, Ctrl-C or a kill.

mod crowd;
mod judge;
mod shoppers;

pub use judge::Row;

use crate::preset::SCHEMA;
use crate::preset::drill::Deed;
use crate::{Ended, Setup, Trial, Verdict, check_out};
use crowd::Crowd;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res, nearest};
use plait_control::operation::{self, Run, Stored, Title, Undo};
use plait_control::ops::fault::{self, Target};
use plait_control::ops::mend::Mend;
use plait_control::ops::{node, sessions, wait};
use plait_control::real;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::{plan, talk};
use plait_control::text;
use plait_site::description::Kind;
use plait_site::layout::Layout;
use plait_site::machine::WebNode;
use plait_site::status::{self, Status};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::path::PathBuf;
use std::time::Duration;

/// A fault stands this long, and then until each client has finished one more request.
const HOLD_MIN: Duration = Duration::from_secs(1);
/// Longest wait for an order that is at its worst moment.
const AIM_MAX: Duration = Duration::from_secs(2);

/// True if only a time-out can reveal the fault.
fn is_silent(deed: Deed) -> bool {
    matches!(deed, Deed::Pause | Deed::Cut)
}

/// The longest wait that the site aims at, at a timing scale of 1.
fn goal(deed: Deed) -> Duration {
    Duration::from_secs(if is_silent(deed) { 5 } else { 2 })
}

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// Units, web nodes and nodes. Empty: all.
    pub targets: Vec<String>,
    /// Empty: a kill and a pause.
    pub faults: Vec<Deed>,
    /// Addresses that visitors ask for, in place of the shop's own visitors.
    pub addresses: Vec<String>,
    /// A command for the shell that plays a buyer. Its exit code 0 confirms the order in `$PLAIT_ORDER`.
    pub command: Option<String>,
    /// A query that returns one row for each order, with the value of `$PLAIT_ORDER` somewhere in it.
    pub orders: Option<String>,
    /// A file for a copy of the report.
    pub out: Option<PathBuf>,
}

/// A fault that was made. Its times count from the start of the drill.
#[derive(Debug, Clone)]
struct Made {
    target: String,
    deed: Deed,
    /// The fault took effect between `from` and `standing`.
    from: Duration,
    standing: Duration,
    undone: Duration,
}

#[derive(Debug, Clone, Serialize)]
pub struct Drill {
    pub sentence: String,
    /// Each broken promise.
    pub findings: Vec<String>,
    pub faults: Vec<Row>,
    pub pages: usize,
    /// The pages that the CDN had.
    pub cached_pages: usize,
    /// The sum of [`Row::hidden_errors`].
    pub hidden_errors: usize,
    pub confirmed_orders: usize,
    /// False if nothing told the drill where the orders are stored.
    pub orders_checked: bool,
}

/// `servers` are the units of the real services. They fail with their nodes, and alone only if they are named.
fn planned(status: &Status, servers: &[String], options: &Options) -> Res<Vec<(String, Deed)>> {
    let units = status.units.iter().filter(|unit| unit.level != "outside").map(|unit| unit.name.clone());
    let webs = status.web_nodes.iter().map(|web| web.name.to_string());
    let all: Vec<String> = units.chain(webs).chain(Slot::ALL.map(|slot| slot.to_string())).collect();
    if let Some(name) = options.targets.iter().find(|name| !all.contains(name) && !servers.contains(name)) {
        let near = nearest(name, all.iter().map(String::as_str));
        return Err(Fail::usage(
            format!("'{name}' can't fail in a drill"),
            format!("these can: {}", [&all, servers].concat().join(", ")),
        )
        .next(near.map_or_else(|| "name one of them".to_owned(), |near| format!("did you mean {near}?"))));
    }
    let targets = if options.targets.is_empty() { &all } else { &options.targets };
    let faults = if options.faults.is_empty() { &[Deed::Kill, Deed::Pause][..] } else { &options.faults };
    let pairs = targets.iter().flat_map(|target| faults.iter().map(move |fault| (target.clone(), *fault)));
    let plan: Vec<_> =
        pairs.filter(|(target, fault)| *fault != Deed::Cut || target.parse::<Slot>().is_ok()).collect();
    if plan.is_empty() {
        return Err(
            Fail::usage("only a node can be cut off", "no node is among the targets").next("name one: n1")
        );
    }
    Ok(plan)
}

/// Lets the orders go on that the drill has put off.
#[derive(Debug, Serialize, Deserialize)]
pub struct LetPay {}

impl Stored for LetPay {
    const NAME: &str = "site-drill";
}

impl Undo for LetPay {
    async fn undo(self, ctx: &Context) -> Res<String> {
        if !plan::read(&ctx.place).is_empty() && talk::view(&ctx.place).await.is_ok() {
            shoppers::let_pay(&Layout::load(ctx)?).await;
        }
        Ok(String::new())
    }
}

struct Round<'a> {
    run: &'a Run<'a>,
    trial: &'a Trial,
    layout: &'a Layout,
    crowd: &'a Crowd,
    has_shoppers: bool,
}

impl Round<'_> {
    /// Makes the fault with this number, and undoes it.
    async fn one(&self, (id, of): (u32, usize), target: &str, deed: Deed) -> Res<Made> {
        let (quiet, run, crowd, ledger) = (self.run.ctx.silent(), self.run, self.crowd, &self.trial.ledger);
        let aim =
            target.parse().map_or_else(|_| Target::Units(plait_words::unit::units(target)), Target::Node);
        let fault = deed.to(aim).expect("only nodes are cut off");
        let mend = Mend::before(&quiet, fault.clone()).await?;
        run.on_failure(&mend).and_then(|()| run.on_failure(&LetPay {}))?;
        let fail = async {
            if self.has_shoppers {
                let node = target.split('/').next().and_then(|name| name.parse().ok());
                let worst =
                    shoppers::worst_moment(self.layout, node.or(WebNode::of(target).map(WebNode::node)));
                let _ = tokio::time::timeout(self.layout.scaled(AIM_MAX), worst).await;
            }
            // A stop waits for the requests that are under way.
            if deed == Deed::Stop {
                shoppers::let_pay(self.layout).await;
            }
            let from = ledger.fault_begins(id, fault.word(), &fault.on());
            fault::make(&quiet, &fault).await?;
            let standing = ledger.now();
            shoppers::let_pay(self.layout).await;
            tokio::time::sleep(HOLD_MIN).await;
            crowd.each_finishes_one(self.layout.scaled(4 * goal(deed))).await;
            Ok(Made { target: target.to_owned(), deed, from, standing, undone: ledger.now() })
        };
        let (text, done) =
            (format!("{id} of {of}: {target} is {}", deed.words()), || f64::from(id - 1) / of as f64);
        let made = run.step("fault", text, async |step| self.trial.showing(step, done, fail).await).await?;
        mend.now(&quiet).await?;
        ledger.fault_ends(id, Some(fault.cure()), &fault.on());
        run.settle()?;
        let recover = async {
            if let Ok(slot) = target.parse() {
                node::start(&quiet, slot, true, false).await?;
            }
            if !Services::at(&quiet.place)?.share_one_log() {
                wait::wait(&quiet, wait::What::Ready, None).await?;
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
    let mut session = sessions::SqlSession::open(&layout.place, Slot::ALL[0]).await?;
    let done = session.sql(query).await.map_err(|e| {
        Fail::usage("the orders can't be read", format!("{query}: {e}"))
            .next("try that query with: plait sql")
    })?;
    let text =
        |row: &Vec<plait_library::Value>| row.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    Ok(done.results.iter().flat_map(|result| &result.rows).map(text).collect())
}

pub async fn drill(ctx: &Context, options: &Options) -> Res<(Ended, Drill)> {
    plait_control::cluster::need_three(&ctx.place, "the drill shows how the spare of each level takes over")?;
    Layout::load(ctx)?;
    let check = async {
        let layout = Layout::load(ctx)?;
        let status = status::status(ctx, &layout).await?;
        let plan = planned(&status, &real::plan::servers(&ctx.place), options);
        if !status.whole {
            return Err(Fail::state("a drill needs a healthy site to begin", status.sentence)
                .next(ctx.command("site up")));
        }
        let plan = plan?;
        if let Some(query) = &options.orders {
            rows(&layout, query).await?;
        }
        options.out.as_deref().map_or(Ok(()), check_out).map(|()| (layout, plan))
    };
    operation::run(ctx, Title::new("drill of the site"), check, async |run, (layout, plan)| {
        let (layout, is_own) = (&layout, !options.addresses.is_empty() || options.command.is_some());
        let has_shoppers = !is_own && layout.site.application.kind() == Kind::Shop;
        let setup = Setup { name: "site", processes: crowd::CLIENTS_MAX, ..Setup::default() };
        let trial = &Trial::begin(ctx, setup)?;
        let crowd = run.step("crowd", "the visitors arrive", async |step| {
            let crowd = Crowd::gather(&trial.ledger, layout, options, has_shoppers)?;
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
        let round = Round { run, trial, layout, crowd: &crowd, has_shoppers };
        for (id, (target, deed)) in (1..).zip(&plan) {
            made.push(round.one((id, plan.len()), target, *deed).await?);
        }
        let drill = run.step("judge", "counting the orders", async |_| {
            trial.end_at(trial.ledger.now());
            let record = crowd.leave().await;
            for visit in record
                .visits
                .iter()
                .filter(|visit| visit.method != crowd::Method::Command && visit.to >= made[0].from)
            {
                trial.ledger.waited(visit.from, visit.to);
            }
            let stored = match &options.orders {
                _ if has_shoppers => Some(shoppers::stored(layout, &record.mark).await?),
                Some(query) => {
                    Some(judge::Stored { orders: rows(layout, query).await?, ..judge::Stored::default() })
                }
                None => None,
            };
            Ok(judge::judge(&record, &made, stored.as_ref(), layout.scale))
        });
        let drill = drill.await?;
        let verdict =
            Verdict { kept: drill.sentence.clone(), violations: drill.findings.clone(), doubts: Vec::new() };
        let mut own = json!(drill);
        own["stories"] = made.iter().zip(&drill.faults).map(|(made, row)| row.story(made)).collect();
        let mut ended = trial.finish(SCHEMA, verdict, own)?;
        if let Some(out) = &options.out {
            std::fs::copy(&ended.report, out).map_err(|e| Fail::file("write", out, &e))?;
            (ended.report, ended.document["report"]) = (out.clone(), out.to_string_lossy().into());
        }
        Ok((ended, drill))
    })
    .await
}
