//! The part of the operations that concerns real servers. Each function does nothing for a cluster that has none.

use super::{unit, up};
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::health::States;
use crate::home;
use crate::real::choice::Choice;
use crate::real::{self, Service};
use crate::service::Services;
use crate::slot::Slot;
use crate::supervise::talk::{self, Deed, NodeState, UnitView};
use crate::tail;
use std::time::{Duration, Instant};

/// Longest wait for the servers to serve, at a timing scale of 1 and beside the time for copying their data.
const READY_MAX: Duration = Duration::from_secs(60);
const COPIED_BYTES_PER_S_MIN: u64 = 8 << 20;
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Time for which the other servers are awaited once one has ended for good. They may be waiting for it.
const WITHOUT_ONE_MAX: Duration = Duration::from_secs(20);
/// Longest wait for a server of Galera that is joining. It may have to apply one large write-set, and shows no progress meanwhile.
const JOINING_MAX: Duration = Duration::from_secs(600);
const LOG_LINES: usize = 6;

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

/// Fails if a server would refuse the user's configuration, which may have been edited in the cluster's directory.
pub(super) fn check_files(ctx: &Context) -> Res<()> {
    Services::at(&ctx.place)?.real().iter().try_for_each(|service| real::check_files(&ctx.place, *service))
}

/// Waits until the server that a unit belongs to serves. It does not wait for one that needs units which do not run.
pub async fn server_ready(ctx: &Context, name: &str) -> Res<()> {
    let units = talk::units(&ctx.place).await?;
    let Some(unit) = units.iter().find(|unit| unit.name == name) else { return Ok(()) };
    let (Some(slot), Some(service)) = (unit.owner, real::plan::service_of(unit.role)) else { return Ok(()) };
    let is_partner = |other: &&UnitView| {
        other.name != name && other.owner == Some(slot) && real::plan::service_of(other.role) == Some(service)
    };
    if units.iter().filter(is_partner).any(|other| other.state != NodeState::Running) {
        return Ok(());
    }

    let states = States::of(&ctx.place).await?;
    let is_idle = |unit: &UnitView| {
        real::plan::service_of(unit.role) == Some(service) && unit.state != NodeState::Running
    };
    if units.iter().any(is_idle) && !slot.others().any(|other| states.claims(service, other)) {
        ctx.note(&format!("{name} may not serve until the other servers are back: {}", ctx.command("up")));
        return Ok(());
    }

    let deadline = Instant::now() + ctx.patience(READY_MAX);
    ready(ctx, &[slot], Some(service), deadline, |_| {}).await?.pop().map_or(Ok(()), |(_, fail)| Err(fail))
}

/// Starts or resumes the real servers of the nodes that run. Returns true if there was one.
pub(super) async fn revive(ctx: &Context) -> Res<bool> {
    if Services::at(&ctx.place)?.share_one_log() {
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
    if !names.is_empty() {
        check_files(ctx)?;
    }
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
/// counts only if the user has given a timeout. `only` leaves the other services out.
pub(super) async fn ready(
    ctx: &Context,
    slots: &[Slot],
    only: Option<Service>,
    mut deadline: Instant,
    waiting: impl Fn(&str),
) -> Res<Vec<(Slot, Fail)>> {
    let place = &ctx.place;
    if Services::at(place)?.share_one_log() {
        return Ok(Vec::new());
    }
    if ctx.timeout.is_none() {
        let copying = Duration::from_secs(home::disk_bytes(&place.real()) / COPIED_BYTES_PER_S_MIN);
        deadline = Instant::now() + READY_MAX * cluster::timing_scale(place, Slot::ALL[0]) + copying;
    }
    let began = Instant::now();
    loop {
        let states = States::of(place).await?;
        let late: Vec<(Slot, String)> =
            slots.iter().filter_map(|slot| Some((*slot, states.obstacle(*slot, only)?))).collect();
        let down = |slot: Slot| {
            let is_meant = |unit: &UnitView| {
                only.is_none_or(|service| real::plan::service_of(unit.role) == Some(service))
            };
            let is_own = |unit: &&UnitView| {
                unit.role.is_service() && is_meant(unit) && unit.owner.is_none_or(|owner| owner == slot)
            };
            let ended = states
                .units
                .iter()
                .filter(is_own)
                .find(|unit| !unit.state.up() && !unit.restarts)
                .map(|unit| ended(ctx, unit));
            ended.or_else(|| {
                states
                    .dead_ends(ctx, &[slot])
                    .pop()
                    .map(|finding| finding.fail(format!("{slot} can't serve")))
            })
        };
        let is_joining = |(_, why): &(Slot, String)| why.contains("Join");
        if late.iter().any(is_joining) && ctx.timeout.is_none() {
            deadline = deadline.max((Instant::now() + WITHOUT_ONE_MAX).min(began + JOINING_MAX));
        }

        let lost = late.iter().filter(|(slot, _)| down(*slot).is_some()).count();
        if lost > 0 && ctx.timeout.is_none() {
            deadline = deadline.min(Instant::now() + WITHOUT_ONE_MAX);
        }
        if lost == late.len() || Instant::now() >= deadline {
            let fail = |slot, why| down(slot).unwrap_or_else(|| is_late(ctx, slot, why));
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
    let next = match why.starts_with(real::program(Service::Sql)) {
        true => format!("if Galera then has no Primary component: {}", ctx.command("bootstrap")),
        false => format!("see what else keeps them: {}", ctx.command("status")),
    };
    Fail::timeout(format!("the real servers of {slot} are not ready"), why)
        .next(format!(
            "end all faults, and start all nodes: {} && {}",
            ctx.command("heal"),
            ctx.command("up")
        ))
        .next(next)
        .next("give it more time: --timeout 10m")
}

/// Restarts all nodes if Galera has no Primary component. With all three positions known, the newest server begins the
/// cluster, and nothing is lost. Returns `None`, and does nothing, if Galera needs no bootstrap.
pub(super) async fn bootstrap(ctx: &Context) -> Res<Option<up::Up>> {
    let states = States::of(&ctx.place).await;
    let has_galera = Services::at(&ctx.place)?.real().contains(&Service::Sql);
    let has_primary = |states: &States| {
        states.report(Service::Sql).is_some_and(|it| it.nodes.iter().any(|node| node.is_primary))
    };
    if !has_galera || states.as_ref().is_ok_and(has_primary) {
        return Ok(None);
    }

    check_files(ctx)?;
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
