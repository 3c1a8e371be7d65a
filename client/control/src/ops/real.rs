//! The part of the operations that concerns real servers. Each function does nothing for a cluster that has none.

use super::status::Level;
use super::{unit, up};
use crate::account::Account;
use crate::cluster::{self, Cluster, Login, service_word};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::faults;
use crate::home::{self, Place};
use crate::ports::Block;
use crate::real::choice::Choice;
use crate::real::health::{self, Report};
use crate::real::{self, Service};
use crate::slot::Slot;
use crate::supervise::talk::{self, Deed, NodeState, UnitView, View};
use crate::tail;
use std::time::{Duration, Instant};

/// Longest wait for the servers to serve, at a timing scale of 1 and beside the time for copying their data.
const READY_MAX: Duration = Duration::from_secs(60);
const COPIED_BYTES_PER_S_MIN: u64 = 8 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Time for which the other servers are awaited once one has ended for good. They may be waiting for it.
const WITHOUT_ONE_MAX: Duration = Duration::from_secs(20);
const LOG_LINES: usize = 6;

/// The state of each real service.
pub async fn reports(place: &Place) -> Vec<Report> {
    if real::services(place).is_empty() {
        return Vec::new();
    }
    health::reports(place, &talk::units(place).await.unwrap_or_default()).await
}

/// The reason why a node's real servers do not serve, if there is one.
pub fn obstacle(reports: &[Report], slot: Slot) -> Option<String> {
    let report = reports.iter().find(|report| !report.nodes[slot.at()].serves)?;
    Some(format!("{}: {}", real::program(report.service), report.nodes[slot.at()].text))
}

/// Checks `--real` and keeps the user's files, for a cluster that runs.
pub fn confirm(ctx: &Context, flags: &[String]) -> Res<()> {
    let choice = Choice::take(&mut flags.to_vec())?;
    choice.apply(ctx, &mut Cluster::load(&ctx.place)?, &[])?;
    let changed = choice.keep_files(&ctx.place)?;
    if !changed.is_empty() {
        let (files, rotate) = (changed.join(" and "), ctx.command("rotate"));
        ctx.note(&format!(
            "the servers read the new {files} at their next start; to restart them in turn: {rotate}"
        ));
    }
    Ok(())
}

/// Starts or resumes the real servers of the nodes that run. Returns true if there was one.
pub(super) async fn revive(ctx: &Context) -> Res<bool> {
    if real::services(&ctx.place).is_empty() {
        return Ok(false);
    }
    let overview = talk::overview(&ctx.place).await?;
    let has_node =
        |unit: &UnitView| unit.owner.is_none_or(|slot| overview.view.node(slot).state == NodeState::Running);
    let idle = overview
        .units
        .iter()
        .filter(|it| it.role.is_service() && it.state != NodeState::Running && has_node(it));
    let names: Vec<String> = idle.map(|unit| unit.name.clone()).collect();
    for name in &names {
        unit::act(ctx, name, Deed::Start).await?;
    }
    Ok(!names.is_empty())
}

fn ended(ctx: &Context, unit: &UnitView) -> Fail {
    let (name, log) = (&unit.name, ctx.place.log(&unit.name));
    if matches!(unit.state, NodeState::Killed | NodeState::Stopped) {
        return Fail::state(format!("{name} does not run"), format!("it is {}", unit.state.word()))
            .next(ctx.command(&format!("start {name}")));
    }
    let text = tail::tail(&log, 40 * LOG_LINES);
    let mut errors: Vec<&str> = text.lines().rev().filter(|line| line.contains("[ERROR]")).take(3).collect();
    errors.reverse();
    let end = if errors.is_empty() { tail::tail(&log, LOG_LINES) } else { errors.join("\n") };
    let fail = Fail::unfit(
        format!("{name} did not start"),
        format!("{}\n{end}", unit.exit.as_deref().unwrap_or("")),
    )
    .next(format!("if your own configuration is at fault, correct it in {}", ctx.place.dir().display()))
    .next(format!("its whole log: {}", ctx.command(&format!("logs {name} -n 200"))));
    match unit.owner {
        Some(slot) => fail.next(format!("if its data is damaged: {}", ctx.command(&format!("wipe {slot}")))),
        None => fail,
    }
}

/// Waits until the real servers of these nodes serve. Returns the failure of each node whose servers do not. `deadline`
/// counts only if the user has given a timeout.
pub(super) async fn ready(
    ctx: &Context,
    slots: &[Slot],
    mut deadline: Instant,
    waiting: impl Fn(&str),
) -> Res<Vec<(Slot, Fail)>> {
    let place = &ctx.place;
    if real::services(place).is_empty() {
        return Ok(Vec::new());
    }
    if ctx.timeout.is_none() {
        let copying = Duration::from_secs(home::disk_bytes(&place.real()) / COPIED_BYTES_PER_S_MIN);
        deadline = Instant::now() + READY_MAX * cluster::timing_scale(place, Slot::ALL[0]) + copying;
    }
    loop {
        let units = talk::units(place).await?;
        let reports = health::reports(place, &units).await;
        let late: Vec<(Slot, String)> =
            slots.iter().filter_map(|slot| Some((*slot, obstacle(&reports, *slot)?))).collect();
        let down = |slot: Slot| {
            let is_own =
                |unit: &&UnitView| unit.role.is_service() && unit.owner.is_none_or(|owner| owner == slot);
            units.iter().filter(is_own).find(|unit| !unit.state.up() && !unit.restarts)
        };
        let lost = late.iter().filter(|(slot, _)| down(*slot).is_some()).count();
        if lost > 0 && ctx.timeout.is_none() {
            deadline = deadline.min(Instant::now() + WITHOUT_ONE_MAX);
        }
        if lost == late.len() || Instant::now() >= deadline {
            let fail =
                |slot, why| down(slot).map_or_else(|| is_late(ctx, slot, why), |unit| ended(ctx, unit));
            let mut fails: Vec<(Slot, Fail)> =
                late.into_iter().map(|(slot, why)| (slot, fail(slot, why))).collect();
            fails.sort_by_key(|(slot, _)| down(*slot).is_none());
            return Ok(fails);
        }
        waiting(&format!("{}, {}", late[0].0, late[0].1));
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

fn is_late(ctx: &Context, slot: Slot, why: String) -> Fail {
    Fail::timeout(format!("the real servers of {slot} are not ready"), why)
        .next(format!(
            "end all faults, and start all nodes: {} && {}",
            ctx.command("heal"),
            ctx.command("up")
        ))
        .next(format!("if Galera then has no Primary component: {}", ctx.command("bootstrap")))
        .next("give it more time: --timeout 10m")
}

/// One look at whether the copies of the real services have caught up with each other.
pub async fn equal(place: &Place) -> Result<(), String> {
    let (earlier, now) = (reports(place).await, reports(place).await);
    match now.iter().zip(&earlier).find(|(now, earlier)| !now.has_caught_up_with(earlier)) {
        None => Ok(()),
        Some((report, _)) => {
            let at = |slot: Slot| {
                format!(
                    "{slot} at {}",
                    report.nodes[slot.at()].position.map_or("?".into(), |it| it.to_string())
                )
            };
            Err(format!("{}: {}", real::program(report.service), Slot::ALL.map(at).join(", ")))
        }
    }
}

/// Says what an application notices, for a cluster with real services. `None` for any other.
pub fn notice(view: &View, accounts: &[Account; 3], reports: &[Report]) -> Option<(Level, String)> {
    reports.first()?;
    let own = accounts.iter().filter(|it| it.serves() && !faults::is_cut_off(&view.faults, it.slot));
    let own: Vec<String> = own.map(|it| it.slot.to_string()).collect();
    let rest = [Service::Sql, Service::Cache, Service::Files].into_iter();
    let rest: Vec<&str> =
        rest.filter(|it| reports.iter().all(|real| real.service != *it)).map(service_word).collect();
    let mut sentences: Vec<String> = reports.iter().map(Report::sentence).collect();
    let rest = rest.join(" and ");
    sentences.extend(match own.len() {
        _ if rest.is_empty() => None,
        3 => Some(format!("Plait serves {rest} on all three nodes.")),
        2 => Some(format!("Plait serves {rest} on {}.", own.join(" and "))),
        _ => Some(format!("Plait has no majority for {rest}.")),
    });
    let (level, word) = match () {
        () if own.len() < 2 || !reports.iter().all(Report::is_available) => (Level::Down, "Not available"),
        () if own.len() == 3 && view.faults.is_empty() && reports.iter().all(Report::is_whole) => {
            (Level::Good, "Available")
        }
        () => (Level::Impaired, "Available, but impaired"),
    };
    Some((level, format!("{word}: {}", sentences.join(" "))))
}

/// Restarts all nodes if Galera has no Primary component. With all three positions known, the newest server begins the
/// cluster, and nothing is lost. Returns `None`, and does nothing, if Galera needs no bootstrap.
pub(super) async fn bootstrap(ctx: &Context) -> Res<Option<up::Up>> {
    let lacks_primary =
        |it: &Report| it.service == Service::Sql && !it.nodes.iter().any(|node| node.is_primary);
    if !reports(&ctx.place).await.iter().any(lacks_primary) {
        return Ok(None);
    }
    let lock = super::down::only_me(&ctx.place)?;
    let step = ctx.step("bootstrap", "stopping all nodes, to find Galera's newest copy");
    if let Ok(view) = talk::view(&ctx.place).await {
        super::fault::heal(ctx, None).await?;
        up::stop_all(ctx, &view).await?;
    }
    step.done("");
    drop(lock);
    up::up(ctx, &up::Options::default(), None).await.map(Some)
}

/// Fails if a real server of these nodes runs, because its files are about to be moved.
pub(super) async fn check_idle(ctx: &Context, slots: &[Slot]) -> Res<()> {
    let units = talk::units(&ctx.place).await.unwrap_or_default();
    let is_own =
        |unit: &&UnitView| unit.role.is_service() && unit.owner.is_some_and(|slot| slots.contains(&slot));
    match units.iter().filter(is_own).find(|unit| unit.state.up() || unit.restarts) {
        None => Ok(()),
        Some(UnitView { name, .. }) => {
            Err(Fail::state(format!("the files of {name} are not put aside"), "it uses them")
                .next(format!("end it first: {}", ctx.command(&format!("kill {name}")))))
        }
    }
}

/// Opens a session on a node's MariaDB, or through the front door (`None`).
pub async fn session(
    block: Block,
    slot: Option<Slot>,
    login: &Login,
    patience: Duration,
) -> Result<real::sql::Session, plait_library::Error> {
    let port = slot.map_or(block.door(), |slot| block.sql(slot));
    real::sql::Session::open(port, [&login.user, &login.password, &login.database], patience).await
}
