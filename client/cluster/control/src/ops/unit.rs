//! Operations on the programs that run around the nodes.

use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::supervise::plan::{self, Program};
use crate::supervise::talk::{self, Ask, Changes, Deed, Done, NodeState, UnitView};
use crate::tail;
pub use plait_words::fault::Units;
use std::time::Duration;

/// Longest time in which the supervisor lets programs finish their requests, and ends them, at a timing scale of 1.
const DRAIN_MAX: Duration = Duration::from_secs(30);
const LOG_LINES: usize = 8;

/// Longest time that the supervisor of this cluster takes to end programs in order.
pub fn drain_max(ctx: &Context) -> Duration {
    DRAIN_MAX * crate::cluster::timing_scale(&ctx.place, crate::slot::Slot::ALL[0])
}

/// Kills, stops, pauses, resumes or starts one program. It does not wait until a started one is ready.
pub async fn act(ctx: &Context, unit: &str, deed: Deed) -> Res<Done> {
    if let Some(done) = super::buyers::act(&ctx.place, unit, deed) {
        return done;
    }
    talk::deed(&ctx.place, &Ask::Act { unit: unit.to_owned(), deed }, drain_max(ctx)).await
}

/// Kills, stops, pauses, resumes or starts those members for which that is a change.
pub async fn act_on_all(ctx: &Context, units: &Units, deed: Deed) -> Res<Done> {
    let (name, views) = (&units.name, talk::units(&ctx.place).await?);
    let mut own: Vec<&UnitView> =
        units.members.iter().filter_map(|member| views.iter().find(|view| view.name == *member)).collect();
    if own.is_empty() && units.members.len() > 1 {
        return Err(Fail::state(format!("there is no web node {name}"), "the site has fewer, or is down")
            .next(ctx.command("site status")));
    }
    own.retain(|view| match deed {
        Deed::Kill | Deed::Stop => view.state.up() || view.restarts,
        Deed::Pause => view.state == NodeState::Running,
        Deed::Resume => view.state == NodeState::Paused,
        Deed::Start => view.state != NodeState::Running,
    });
    if deed == Deed::Start && own.iter().any(|view| view.role.is_service()) {
        super::real::check_files(ctx)?;
    }
    if matches!(deed, Deed::Start | Deed::Resume) {
        own.reverse();
    }
    // If nothing is to change, the answer about the first member says why.
    let first = own.first().map_or(&units.members[0], |view| &view.name);
    let rename = |text: &String| text.replace(first, name);
    let done = act(ctx, first, deed).await.map_err(|fail| Fail {
        what: rename(&fail.what),
        next: fail.next.iter().map(rename).collect(),
        ..fail
    })?;
    for view in own.iter().skip(1) {
        act(ctx, &view.name, deed).await?;
    }
    Ok(Done { text: rename(&done.text), ..done })
}

/// Starts every member. One that runs may be stopping; the supervisor starts it when that is over.
pub(super) async fn revive(ctx: &Context, units: &Units) -> Res<()> {
    for member in units.members.iter().rev() {
        act(ctx, member, Deed::Start).await?;
    }
    Ok(())
}

/// Makes these programs run, and no others. One whose plan is the same as before is not started again.
pub async fn follow(ctx: &Context, programs: &[Program]) -> Res<()> {
    plan::write(&ctx.place, programs)?;
    talk::deed(&ctx.place, &Ask::FollowPlan, drain_max(ctx)).await.map(drop)
}

/// The last lines of a log, without the frames of Java's stack traces.
fn last_words(log: &str) -> String {
    let lines: Vec<&str> = log.lines().filter(|line| !line.starts_with('\t')).collect();
    lines[lines.len().saturating_sub(LOG_LINES)..].join("\n")
}

/// Waits until the chosen programs are ready. `late` hears the names of those that are not. Fails if one has ended.
pub async fn ready(ctx: &Context, chosen: impl Fn(&UnitView) -> bool, late: impl Fn(&str)) -> Res<()> {
    let mut changes = Changes::of(&ctx.place).await?;
    let longest = plan::read(&ctx.place).iter().map(|program| program.start_max).max();
    let (patience, mut names) = (ctx.patience(longest.unwrap_or(DRAIN_MAX)), String::new());
    let wait = async {
        loop {
            let overview = changes.next().await.ok_or_else(|| talk::down(&ctx.place))?;
            let unready = overview.units.iter().filter(|unit| unit.planned && !unit.ready && chosen(unit));
            if let Some(unit) = unready.clone().find(|unit| !unit.state.up() && !unit.restarts) {
                let log = last_words(&tail::tail(&ctx.place.log(&unit.name), 50 * LOG_LINES));
                let why = format!(
                    "{}; its log ends with:\n{log}",
                    unit.exit.as_deref().unwrap_or(unit.state.word())
                );
                return Err(Fail::unfit(format!("{} did not start", unit.name), why).next(format!(
                    "see its configuration: {}",
                    ctx.command(&format!("site config {}", unit.name))
                )));
            }
            names = unready.map(|unit| unit.name.as_str()).collect::<Vec<_>>().join(", ");
            if names.is_empty() {
                return Ok(());
            }
            late(&names);
        }
    };
    tokio::time::timeout(patience, wait).await.unwrap_or_else(|_| {
        Err(Fail::timeout(format!("not ready: {names}"), format!("{} s have passed", patience.as_secs()))
            .next(format!("see what they do: {}", ctx.command("site logs"))))
    })
}
