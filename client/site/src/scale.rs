//! `plait site scale` adds and removes web nodes while the site serves, and [`act`] makes a whole web node fail.
//!
//! Each balancer has a server for every possible web node, and those of absent ones are disabled. So no balancer starts
//! again: a running one is told through its socket, and its file is rewritten for its next start.
//! Invariant: a web node gets a request only after it has passed a check, and is ended only when it has none.
//! Each step looks at the present state, so the same command continues an interrupted one.

use crate::layout::{Layout, PAIR};
use crate::level::{Planner, Unit};
use crate::machine::{WEB_MAX, WebNode};
use crate::status::{self, Status, balance};
use crate::{tools, up};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::ops::unit;
use plait_control::supervise::plan::{self, Program};
use plait_control::supervise::talk::{self, Deed, Done, NodeState, UnitView};
use std::time::{Duration, Instant};

/// Longest wait for the requests of the web nodes that leave, and for the balancers to take in new ones.
const WAIT_MAX: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// The backends of a balancer that check the gateways. All others follow these two.
const CHECKING: [&str; 2] = ["ready", "alive"];

pub struct Scaled {
    pub added: Vec<WebNode>,
    pub removed: Vec<WebNode>,
    pub status: Status,
    pub took: Duration,
}

/// A web node, as one balancer sees it.
struct Server {
    is_disabled: bool,
    /// The requests that it has now.
    requests: u64,
}

impl Server {
    /// Reads the answer to `show stat`. `None` if it lacks this web node.
    fn of(statistics: &str, web: WebNode) -> Option<Server> {
        // The manual of HAProxy, section 9.1, fixes the order of these columns.
        let (name, rows) =
            (web.to_string(), statistics.lines().map(|line| line.split(',').collect::<Vec<_>>()));
        let rows: Vec<Vec<&str>> = rows.filter(|row| row.len() > 17 && row[1] == name).collect();
        (!rows.is_empty()).then(|| Server {
            is_disabled: rows.iter().all(|row| row[17].starts_with("MAINT")),
            requests: rows.iter().filter_map(|row| row[4].parse::<u64>().ok()).sum(),
        })
    }
}

/// Changes web nodes in one balancer, and returns their state afterwards. `None` if it did not answer in time.
async fn change(
    layout: &Layout,
    balancer: &str,
    webs: &[WebNode],
    changes: fn(&Server) -> &'static [&'static str],
) -> Option<Vec<Server>> {
    let (before, mut commands) = (balance::ask(layout, balancer, "show stat").await, String::new());
    for web in webs {
        for change in changes(&Server::of(&before, *web)?) {
            commands.extend(CHECKING.map(|backend| format!("set server {backend}/{web} {change};")));
        }
    }
    let after = balance::ask(layout, balancer, &format!("{commands}show stat")).await;
    webs.iter().map(|web| Server::of(&after, *web)).collect()
}

/// Repeats changes in every balancer that runs, until `is_done` holds for all these web nodes. False after `patience`.
async fn steer(
    layout: &Layout,
    webs: &[WebNode],
    changes: fn(&Server) -> &'static [&'static str],
    is_done: fn(&Server) -> bool,
    patience: Duration,
) -> Res<bool> {
    let deadline = Instant::now() + patience;
    loop {
        let (units, mut done) = (talk::units(&layout.place).await?, true);
        for name in PAIR.map(|copy| format!("lb{copy}")) {
            if units.iter().any(|unit| unit.name == name && unit.state.up()) {
                done &= change(layout, &name, webs, changes).await.is_some_and(|all| all.iter().all(is_done));
            }
        }
        if done || Instant::now() >= deadline {
            return Ok(done);
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

/// Lets the balancers use the site's web nodes, each from its next good check on.
pub(crate) async fn admit(ctx: &Context, layout: &Layout) -> Res<()> {
    // HAProxy takes a server for healthy when it is enabled. So it is marked as down while it can get no request.
    let changes = |server: &Server| match server.is_disabled {
        true => &["state drain", "health down", "state ready"][..],
        false => &["state ready"],
    };
    let webs: Vec<WebNode> = WebNode::first(layout.site.web).collect();
    if webs.is_empty() || steer(layout, &webs, changes, |server| !server.is_disabled, WAIT_MAX).await? {
        return Ok(());
    }
    Err(Fail::timeout("a balancer does not take the web nodes", "it does not answer at its socket")
        .next(format!("start it again: {}", ctx.command("site up"))))
}

/// Takes web nodes out of the balancers, and waits for their requests. If those take too long, the web nodes stay.
async fn dismiss(ctx: &Context, layout: &Layout, webs: &[WebNode]) -> Res<()> {
    let changes = |server: &Server| match server {
        Server { is_disabled: true, .. } => &[][..],
        _ => &["state drain"],
    };
    let patience = ctx.patience(WAIT_MAX);
    if steer(layout, webs, changes, |server| server.requests == 0, patience).await?
        && steer(layout, webs, |_| &["state maint"], |server| server.is_disabled, WAIT_MAX).await?
    {
        return Ok(());
    }
    admit(ctx, layout).await?;
    let why =
        format!("after {} s a request still runs on one, or a balancer does not answer", patience.as_secs());
    Err(Fail::timeout("no web node is removed", why)
        .next("wait longer: add --timeout 10m")
        .next(format!("end its requests first: {}", ctx.command(&format!("kill {}", webs[0])))))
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
    let deadline = Instant::now() + ctx.patience(WAIT_MAX);
    loop {
        let status = status::status(ctx, layout).await?;
        let serves = |web: WebNode| {
            status.units.iter().any(|unit| unit.name == format!("{}/gateway", web.node()) && unit.healthy)
        };
        match status.units.iter().find(|unit| !unit.healthy && unit.web_node.is_some_and(serves)) {
            None => return Ok(status),
            Some(_) if Instant::now() < deadline => tokio::time::sleep(LOOK_EVERY).await,
            Some(unit) => {
                return Err(Fail::timeout(
                    format!("{} gets no requests", unit.name),
                    format!("it is {}", unit.word),
                )
                .next(ctx.command(&format!("site logs {}", unit.name))));
            }
        }
    }
}

/// Starts the units that are new beside those that stay. If one does not start, only the latter remain.
async fn follow(ctx: &Context, staying: Vec<Program>, new: Vec<Unit>) -> Res<()> {
    let new: Vec<Program> = new.into_iter().map(Unit::write).collect::<Res<_>>()?;
    let start = async {
        unit::follow(ctx, &[&staying[..], &new].concat()).await?;
        let view = talk::view(&ctx.place).await?;
        let can_start = |unit: &UnitView| {
            new.iter().any(|program| program.name == unit.name)
                && unit.owner.is_some_and(|slot| view.node(slot).state == NodeState::Running)
        };
        unit::ready(ctx, can_start, |_| {}).await
    };
    match start.await {
        Err(fail) => unit::follow(ctx, &staying).await.and(Err(fail)),
        done => done,
    }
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
    let _only = Layout::load(ctx).and_then(|_| up::only_me(ctx))?;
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

    if !removed.is_empty() {
        let step = ctx.step("drain", "waiting for the requests of the web nodes that leave");
        dismiss(ctx, &before, &removed).await?;
        step.done("");
    }
    let step = ctx.step("units", if added.is_empty() { "ending programs" } else { "starting programs" });
    let stays = |program: &Program| WebNode::of(&program.name).is_none_or(|one| !removed.contains(&one));
    follow(ctx, running.into_iter().filter(stays).collect(), new).await?;
    layout.site.save(&ctx.place)?;
    told.into_iter().try_for_each(|unit| unit.write().map(drop))?;
    admit(ctx, &layout).await?;
    if web != before.site.web {
        events::write(&ctx.place, "site_scaled", "cluster", vec![("web", web.to_string())])
            .map_err(|e| Fail::file("write", &ctx.place.events(), &e))?;
    }
    let status = in_use(ctx, &layout).await?;
    step.done("");
    Ok(Scaled { added, removed, status, took: began.elapsed() })
}

/// Kills, stops, pauses, resumes or starts a unit, or all units of a web node such as `w2`.
pub async fn act(ctx: &Context, name: &str, deed: Deed) -> Res<Done> {
    let Some(web) = WebNode::named(name) else { return unit::act(ctx, name, deed).await };
    let (views, mut names) = (talk::units(&ctx.place).await?, web.units());
    let own = || views.iter().filter(|view| WebNode::of(&view.name) == Some(web));
    if own().count() == 0 {
        return Err(Fail::state(format!("there is no web node {web}"), "the site has fewer, or is down")
            .next(ctx.command("site status")));
    }
    let changes = |view: &&UnitView| match deed {
        Deed::Kill | Deed::Stop => view.state.up() || view.restarts,
        Deed::Pause => view.state == NodeState::Running,
        Deed::Resume => view.state == NodeState::Paused,
        Deed::Start => view.state != NodeState::Running,
    };
    // The gateway fails first and comes back last. If nothing is to change, its answer says why.
    let gateway = names[0].clone();
    if matches!(deed, Deed::Start | Deed::Resume) {
        names.reverse();
    }
    let mut chosen = names.iter().filter(|name| own().filter(changes).any(|view| view.name == **name));
    let first = chosen.next().unwrap_or(&gateway);
    let rename = |text: &String| text.replace(first, name);
    let mut done = unit::act(ctx, first, deed).await.map_err(|fail| Fail {
        what: rename(&fail.what),
        next: fail.next.iter().map(rename).collect(),
        ..fail
    })?;
    for name in chosen {
        unit::act(ctx, name, deed).await?;
    }
    done.text = rename(&done.text);
    Ok(done)
}
