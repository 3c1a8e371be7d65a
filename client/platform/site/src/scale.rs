//! `plait site scale` adds and removes web nodes while the site serves.
//!
//! Each balancer has a server for every possible web node, and those of absent ones are disabled. So no balancer starts
//! again: a running one is told through its socket, and its file is rewritten for its next start.
//! Each step looks at the present state, so the same command continues an interrupted one.

use crate::layout::Layout;
use crate::level::{Planner, Unit};
use crate::machine::{Machine, WEB_MAX, WebNode};
use crate::status::{self, Status};
use crate::{steer, tools, up};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::home::Lock;
use plait_control::operation::{self, Run, Stored, Title, Undo};
use plait_control::ops::unit;
use plait_control::supervise::Role;
use plait_control::supervise::plan::{self, Program};
use plait_control::supervise::talk::{self, NodeState, UnitView};
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

pub(crate) use steer::admit;

pub struct Scaled {
    pub added: Vec<WebNode>,
    pub removed: Vec<WebNode>,
    pub status: Status,
    pub took: Duration,
}

/// Makes the programs and the balancers agree with the site's description again.
#[derive(Debug, Serialize, Deserialize)]
pub struct Rebalance {
    /// The number of web nodes that was wanted, and the programs from before. They count unless the description has that
    /// number.
    unsaved: Option<(u8, Vec<Program>)>,
}

impl Rebalance {
    /// For an operation that has only drained machines.
    pub(crate) const BALANCERS: Rebalance = Rebalance { unsaved: None };
}

impl Stored for Rebalance {
    const NAME: &str = "balancers";
}

impl Undo for Rebalance {
    async fn undo(self, ctx: &Context) -> Res<String> {
        if plan::read(&ctx.place).is_empty() || talk::view(&ctx.place).await.is_err() {
            return Ok(String::new());
        }
        let (_only, layout) = (up::only_me(ctx)?, Layout::load(ctx)?);
        let Some((wanted, before)) = self.unsaved else {
            return admit(ctx, &layout).await.map(|()| String::new());
        };
        if layout.site.web == wanted {
            let (tools, code) = (tools::find(&ctx.place, &layout.site)?, layout.code_digest());
            write((Planner { layout: &layout, tools: &tools, code: &code }).told_of_web_nodes())?;
        } else {
            unit::follow(ctx, &before).await?;
        }
        admit(ctx, &layout).await?;
        Ok(format!("The site has {}.", plait_control::text::counted(layout.site.web.into(), "web node")))
    }
}

fn write(units: impl IntoIterator<Item = Unit>) -> Res<Vec<Program>> {
    units.into_iter().map(Unit::write).collect()
}

/// Refuses a site with a unit that has failed without its node. The supervisor would start it with the new plan.
async fn refuse_faults(ctx: &Context, status: &Status, leaving: &[WebNode]) -> Res<()> {
    let view = talk::view(&ctx.place).await?;
    let has_failed = |unit: &&status::Unit| {
        unit.state != NodeState::Running
            && unit.node.is_none_or(|slot| view.node(slot).state == NodeState::Running)
            && unit.web_node.is_none_or(|web| !leaving.contains(&web))
    };
    status.units.iter().find(has_failed).map_or(Ok(()), |unit| {
        let name = unit.web_node.map_or_else(|| unit.name.clone(), |web| web.to_string());
        Err(Fail::state(
            "the site is not scaled while a unit is down",
            format!("{} is {}", unit.name, unit.word),
        )
        .next(ctx.command(&format!("start {name}"))))
    })
}

/// Waits until the balancers use each web node whose node they use.
async fn in_use(ctx: &Context, layout: &Layout) -> Res<Status> {
    let look = async || {
        let status = status::status(ctx, layout).await?;
        let gateways =
            status.units.iter().filter(|unit| unit.role == Role::Gateway && unit.web_node.is_none());
        let serves =
            |web: WebNode| gateways.clone().any(|unit| unit.node == Some(web.node()) && unit.healthy);
        let late =
            status.units.iter().find(|unit| !unit.healthy && unit.web_node.is_some_and(serves)).map(|unit| {
                Fail::timeout(format!("{} gets no requests", unit.name), format!("it is {}", unit.word))
                    .next(ctx.command(&format!("site logs {}", unit.name)))
            });
        Ok(late.map_or(Ok(status), Err))
    };
    ctx.until(ctx.patience(steer::WAIT_MAX), look).await?
}

/// Starts the units that are new beside those that stay.
async fn follow(ctx: &Context, staying: Vec<Program>, new: Vec<Program>) -> Res<()> {
    unit::follow(ctx, &[&staying[..], &new].concat()).await?;
    let view = talk::view(&ctx.place).await?;
    let can_start = |unit: &UnitView| {
        new.iter().any(|program| program.name == unit.name)
            && unit.owner.is_some_and(|slot| view.node(slot).state == NodeState::Running)
    };
    unit::ready(ctx, can_start, |_| {}).await
}

/// A change of the web nodes that has been checked.
struct Change {
    before: Layout,
    layout: Layout,
    running: Vec<Program>,
    added: Vec<WebNode>,
    removed: Vec<WebNode>,
    new: Vec<Unit>,
    /// The units whose files name the web nodes.
    told: Vec<Unit>,
    _only: Lock,
}

/// Gives the running site this many web nodes. No other unit starts again.
pub async fn scale(ctx: &Context, web: u8) -> Res<Scaled> {
    if web > WEB_MAX {
        return Err(Fail::usage(
            format!("a site can't have {web} web nodes"),
            format!("the limit is {WEB_MAX}"),
        )
        .next(format!("give each one more workers: {}", ctx.command("site up --workers 12"))));
    }
    plait_control::cluster::need_three(&ctx.place, "web nodes borrow from three nodes")?;
    let began = Instant::now();
    Layout::load(ctx)?;
    operation::run(ctx, Title::new("scaling of the site"), check(ctx, web), async |run, change| {
        steps(run, change, began).await
    })
    .await
}

async fn check(ctx: &Context, web: u8) -> Res<Change> {
    let _only = up::only_me(ctx)?;
    let (before, running) = (Layout::load(ctx)?, plan::read(&ctx.place));
    let status = status::status(ctx, &before).await?;
    if !status.up {
        return Err(
            Fail::state("the site is down", "only a running site is scaled").next(ctx.command("site up"))
        );
    }
    let runs = |one: &WebNode| running.iter().any(|program| WebNode::of(&program.name) == Some(*one));
    let added: Vec<WebNode> = WebNode::first(web).filter(|one| !runs(one)).collect();
    let removed: Vec<WebNode> = WebNode::first(WEB_MAX).skip(web.into()).filter(runs).collect();
    refuse_faults(ctx, &status, &removed).await?;

    let mut layout = before.clone();
    layout.site.web = web;
    let (tools, code) = (tools::find(&ctx.place, &layout.site)?, layout.code_digest());
    let planner = Planner { layout: &layout, tools: &tools, code: &code };
    let (new, told) = (planner.web_nodes(added.iter().copied())?, planner.told_of_web_nodes());
    if let Some(old) = told.iter().find(|unit| !running.iter().any(|program| unit.is(program))) {
        let why =
            format!("{} runs with the files of other settings, or of another release", old.program.name);
        return Err(Fail::state("the site can't be scaled yet", why).next(ctx.command("site up")));
    }
    up::check_addresses(&new, &running)?;
    Ok(Change { before, layout, running, added, removed, new, told, _only })
}

async fn steps(run: &Run<'_>, change: Change, began: Instant) -> Res<Scaled> {
    let (ctx, Change { before, layout, running, added, removed, new, told, _only }) = (run.ctx, change);
    let web = layout.site.web;
    run.on_failure(&Rebalance { unsaved: Some((web, running.clone())) })?;
    if !removed.is_empty() {
        let leaving: Vec<Machine> = removed.iter().copied().map(Machine::Web).collect();
        run.step("drain", "waiting for the requests of the web nodes that leave", async |_| {
            steer::drain(ctx, &before, &leaving, "no web node is removed").await?;
            steer::disable(ctx, &before, &leaving).await
        })
        .await?;
    }
    let stays = |program: &Program| WebNode::of(&program.name).is_none_or(|one| !removed.contains(&one));
    let (staying, text) = (
        running.into_iter().filter(stays).collect(),
        if added.is_empty() { "ending programs" } else { "starting programs" },
    );
    run.step("units", text, async |_| follow(ctx, staying, write(new)?).await).await?;
    let status = run.step("balance", "telling the balancers", async |_| {
        layout.site.save(&ctx.place)?;
        write(told)?;
        admit(ctx, &layout).await?;
        if web != before.site.web {
            events::write(&ctx.place, "site_scaled", "cluster", vec![("web", web.to_string())])
                .map_err(|e| Fail::file("write", &ctx.place.events(), &e))?;
        }
        in_use(ctx, &layout).await
    });
    Ok(Scaled { status: status.await?, added, removed, took: began.elapsed() })
}
