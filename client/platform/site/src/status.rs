//! The state of a site: its units with their health and traffic, its routes, and what its nodes use.

pub mod balance;
mod headline;
mod routes;
mod usage;

pub use headline::{Trouble, trouble};
pub use routes::{Line, Route};
pub use usage::{Statement, Usage};

use crate::cloud::Monitoring;
use crate::description::{Mistake, Service};
use crate::layout::{DOMAIN, Host, Layout, PAIR, USER, port};
use crate::machine::{Machine, WEB_MAX, WebNode};
use crate::{cron, preset};
use plait_control::context::Context;
use plait_control::events;
use plait_control::fail::{Fail, Res};
use plait_control::health::SWEEP;
use plait_control::operation::journal;
use plait_control::slot::Slot;
use plait_control::supervise::Role;
use plait_control::supervise::talk::{self, NodeState, UnitView};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Longest wait for a program that may be frozen.
const ASK_MAX: Duration = Duration::from_millis(300);
/// Longest wait for the home page, at a timing scale of 1.
const PAGE_MAX: Duration = Duration::from_secs(15);
const WHOLE_MAX: Duration = Duration::from_secs(120);
/// The levels with their roles, in the order in which a request passes them.
const LEVELS: [(&str, &[Role]); 12] = [
    ("dns", &[Role::Dns]),
    ("cdn", &[Role::Cdn]),
    ("lb", &[Role::Balancer]),
    ("gateway", &[Role::Gateway]),
    ("nginx", &[Role::Nginx]),
    ("php", &[Role::Php]),
    ("cron", &[Role::Cron]),
    ("worker", &[Role::Worker]),
    ("proxy", &[Role::Proxy]),
    ("search", &[Role::Search]),
    ("queue", &[Role::Queue]),
    ("monitoring", &[Role::Prometheus, Role::Jaeger, Role::Traces]),
];

#[derive(Debug, Clone, Serialize)]
pub struct Unit {
    pub name: String,
    pub role: Role,
    /// `outside` for a unit that is no part of the site.
    pub level: String,
    /// The node with which it fails. For a unit of a web node, that is the node from which it borrows.
    pub node: Option<Slot>,
    pub web_node: Option<WebNode>,
    pub state: NodeState,
    /// True if it runs, and the level in front of it sends it requests.
    pub healthy: bool,
    /// Its state in a word or two.
    pub word: &'static str,
    pub pid: Option<u32>,
    pub exit: Option<String>,
    pub address: Option<String>,
    /// The requests or connections that it was given since the level in front of it has started.
    pub requests: Option<u64>,
}

#[derive(Debug, Clone, Serialize)]
pub struct Web {
    pub name: WebNode,
    /// The node whose mount and ports it uses.
    pub node: Slot,
}

#[derive(Debug, Clone, Serialize)]
pub struct Status {
    pub url: String,
    pub application: String,
    /// True if the site's programs are meant to run.
    pub up: bool,
    /// True if a visitor can reach the application.
    pub serves: bool,
    /// True if every unit is healthy.
    pub whole: bool,
    pub sentence: String,
    pub with: BTreeSet<Service>,
    pub mistakes: BTreeSet<Mistake>,
    /// The password of the back office (user `admin`), and of the other addresses (user `plait`).
    pub password: String,
    pub addresses: BTreeMap<&'static str, String>,
    /// The addresses from which outgoing calls come.
    pub gateways: Vec<String>,
    pub web_nodes: Vec<Web>,
    pub units: Vec<Unit>,
}

/// The figures of a site at one moment.
#[derive(Debug, Clone, Serialize)]
pub struct Figures {
    /// Milliseconds since 1970.
    pub at: u64,
    /// The lists that this does not include are empty.
    pub monitoring: Monitoring,
    /// The memory of the nodes and of the site's programs.
    pub pss_bytes: u64,
    pub cron_node: Option<Slot>,
    pub routes: Vec<Route>,
    pub slowest_statements: Vec<Statement>,
    pub usage: Vec<Usage>,
}

/// The place of a role in [`LEVELS`]. `None` if it is no part of the site.
fn level_of(role: Role) -> Option<usize> {
    LEVELS.iter().position(|(_, roles)| roles.contains(&role))
}

fn addresses(layout: &Layout) -> BTreeMap<&'static str, String> {
    let mut all = BTreeMap::new();
    all.extend(
        preset::back_office(layout.site.application.kind()).map(|path| ("back_office", layout.url() + path)),
    );
    if layout.site.has(Service::Monitoring) {
        let page = |port| format!("http://{USER}:{}@{}/", layout.site.password, layout.at(Host::Front, port));
        all.extend([("prometheus", page(port::PROMETHEUS)), ("jaeger", page(port::JAEGER))]);
    }
    if layout.site.has(Service::Dns) {
        let server = layout.at(Host::Dns(PAIR[0]), port::DNS);
        all.insert("dns", format!("dig @{} -p {} {DOMAIN}", server.ip(), server.port()));
    }
    all
}

fn unit(view: &UnitView, seen: Option<&balance::Seen>, address: Option<String>) -> Unit {
    let word = match (view.state, seen) {
        (NodeState::Running, _) if !view.ready => "starting",
        (NodeState::Running, Some(seen)) if !seen.is_up => "taken out",
        (NodeState::Running, _) => "healthy",
        (_, _) if view.restarts => "restarting",
        (state, _) => state.word(),
    };
    Unit {
        name: view.name.clone(),
        role: view.role,
        level: level_of(view.role).map_or("outside", |at| LEVELS[at].0).to_owned(),
        node: view.owner,
        web_node: WebNode::of(&view.name),
        state: view.state,
        healthy: word == "healthy",
        word,
        pid: view.pid,
        exit: view.exit.clone().filter(|_| !view.state.up()),
        address,
        requests: seen.map(|seen| seen.requests),
    }
}

fn sentence(layout: &Layout, units: &[Unit]) -> (bool, String) {
    let has = |role| units.iter().any(|u| u.role == role && u.healthy);
    let is_healthy = |name: String| units.iter().any(|u| u.name == name && u.healthy);
    let is_serving = |machine: Machine| machine.units().into_iter().all(is_healthy);
    let is_held = layout.site.cloud().is_some() && !crate::release::is_open(&layout.place);
    let serves = !is_held
        && (has(Role::Cdn) || layout.cdns().is_empty())
        && has(Role::Balancer)
        && Machine::all(WEB_MAX).any(is_serving);
    let ill: Vec<&str> = units.iter().filter(|unit| !unit.healthy).map(|unit| unit.name.as_str()).collect();
    let text = match (serves, has(Role::Cdn)) {
        _ if units.is_empty() => "The site is down.".to_owned(),
        _ if is_held => {
            "A deploy holds all requests. If none is running, `plait site up` lets them through.".to_owned()
        }
        (true, _) if ill.is_empty() && layout.slots.len() == 1 => {
            "The site serves. No level has a spare.".to_owned()
        }
        (false, _) if layout.cdns().is_empty() => {
            format!("The site does not serve, because it lacks {}.", ill.join(", "))
        }
        (true, _) if ill.is_empty() => "The site serves, and every level has a spare.".to_owned(),
        (true, _) => format!("The site serves, without {}.", ill.join(", ")),
        (false, true) => "The CDN shows the pages that it has. Everything else fails.".to_owned(),
        (false, false) => "Nobody can reach the site: no server of the CDN answers.".to_owned(),
    };
    (serves, text)
}

async fn views(ctx: &Context) -> Res<Vec<UnitView>> {
    match talk::units(&ctx.place).await {
        Err(fail) if fail == talk::down(&ctx.place) => Ok(Vec::new()),
        views => views,
    }
}

pub async fn status(ctx: &Context, layout: &Layout) -> Res<Status> {
    let views: Vec<UnitView> = views(ctx).await?.into_iter().filter(|view| view.planned).collect();
    let (seen, plan) =
        (balance::seen(layout, &views).await, plait_control::supervise::plan::read(&ctx.place));
    let address =
        |name: &str| Some(plan.iter().find(|program| program.name == name)?.listens.first()?.to_string());
    let mut units: Vec<Unit> =
        views.iter().map(|view| unit(view, seen.get(&view.name), address(&view.name))).collect();
    units.sort_by_key(|unit| (level_of(unit.role).unwrap_or(LEVELS.len()), unit.name.clone()));
    let (serves, sentence) = sentence(layout, &units);
    Ok(Status {
        url: layout.url(),
        application: layout.site.application.title(),
        up: !units.is_empty(),
        serves,
        whole: serves && units.iter().all(|unit| unit.healthy),
        sentence,
        with: layout.site.with.clone(),
        mistakes: layout.site.mistakes.clone(),
        password: layout.site.password.clone(),
        addresses: addresses(layout),
        gateways: layout.slots.iter().map(|slot| Host::Gateway(*slot).ip().to_string()).collect(),
        web_nodes: WebNode::first(layout.site.web).map(|name| Web { name, node: name.node() }).collect(),
        units,
    })
}

/// Like [`status`], but the site serves only if a visitor gets its home page from the application.
pub async fn probed(ctx: &Context, layout: &Layout) -> Res<Status> {
    let status = status(ctx, layout).await?;
    // A sweep would take the request for one of its own.
    if !status.serves || journal::is_running(&ctx.place, SWEEP) {
        return Ok(status);
    }

    let why = match crate::visitors::home_page()
        .send(layout.front(), ctx.patience(layout.scaled(PAGE_MAX)))
        .await
    {
        Ok(page) if page.status < 500 => return Ok(status),
        Ok(page) => format!("has the status {}", page.status),
        Err(why) => format!("fails: {why}"),
    };
    let (logs, cluster) = (ctx.command("site logs"), ctx.command("status"));
    let sentence = format!("The site does not serve: its home page {why}. See `{logs}` and `{cluster}`.");
    Ok(Status { serves: false, whole: false, sentence, ..status })
}

/// A unit that is not healthy, and can become so by itself. A machine gets no requests while one of its units is down.
fn late(units: &[Unit]) -> Option<&Unit> {
    let machine = |unit: &Unit| {
        matches!(unit.role, Role::Gateway | Role::Nginx | Role::Php).then_some((unit.node, unit.web_node))
    };
    let is_down = |unit: &&Unit| unit.state != NodeState::Running && unit.word != "restarting";
    let incomplete: BTreeSet<_> = units.iter().filter(is_down).filter_map(machine).collect();
    units.iter().find(|unit| {
        !unit.healthy && !is_down(unit) && machine(unit).is_none_or(|machine| !incomplete.contains(&machine))
    })
}

/// Waits until every unit is healthy that can be so without help.
pub async fn whole(ctx: &Context, layout: &Layout) -> Res<Status> {
    let look = async || {
        let status = status(ctx, layout).await?;
        let late = late(&status.units).map(|unit| {
            Fail::timeout(format!("{} gets no requests", unit.name), format!("it is still {}", unit.word))
                .next(format!("see whether a fault is active: {}", ctx.command("status")))
                .next(ctx.command(&format!("site logs {}", unit.name)))
        });
        Ok(late.map_or(Ok(status), Err))
    };
    ctx.until(ctx.patience(WHOLE_MAX), look).await?
}

pub async fn figures(ctx: &Context, layout: &Layout) -> Res<Figures> {
    let views = views(ctx).await?;
    let holder = tokio::time::timeout(layout.scaled(ASK_MAX), cron::holder(layout));
    let (cron_node, mut slowest_statements) = tokio::join!(holder, usage::statements(layout, &views));
    let at = events::now_us() / 1000;
    let (mut routes, mut usage) = (routes::of(layout, at), usage::of(layout, &views));
    let (monitoring, pss_bytes) = (layout.site.monitoring(), usage.iter().map(|one| one.pss_bytes).sum());
    if monitoring < Monitoring::RequestsAndHosts {
        usage.clear();
    }
    if monitoring < Monitoring::Requests {
        (routes, slowest_statements) = (Vec::new(), Vec::new());
    }
    Ok(Figures {
        at,
        monitoring,
        pss_bytes,
        cron_node: cron_node.ok().flatten(),
        routes,
        slowest_statements,
        usage,
    })
}
