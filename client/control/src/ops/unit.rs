//! Operations on the programs that run around the nodes.

use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::supervise::plan::{self, Program};
use crate::supervise::talk::{self, Ask, Changes, Deed, Done, UnitView};
use crate::tail;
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
    talk::deed(&ctx.place, &Ask::Act { unit: unit.to_owned(), deed }, drain_max(ctx)).await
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
