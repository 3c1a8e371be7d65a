//! `plait rotate`. It adds the site's part to a rotation of the nodes: each node comes back with its new number of PHP
//! workers, and the next one leaves only when the balancers use all units.

use crate::description::Site;
use crate::layout::Layout;
use crate::level::Planner;
use crate::{status, tools, up};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::ops::rotate::{Options, Progress, Rotation};
use plait_control::ops::unit;
use plait_control::slot::Slot;
use plait_control::supervise::plan;
use plait_control::supervise::talk::{self, NodeState};

/// Waits until the site is whole. Fails at once for a unit that is down although its node runs.
async fn check(ctx: &Context) -> Res<()> {
    let view = talk::view(&ctx.place).await?;
    let are_running = Slot::ALL.into_iter().all(|slot| view.node(slot).state == NodeState::Running);
    if plan::read(&ctx.place).is_empty() || !are_running {
        return Ok(());
    }
    let status = status::whole(ctx, &Layout::load(ctx)?).await?;
    status.units.iter().find(|unit| unit.state != NodeState::Running).map_or(Ok(()), |unit| {
        Err(Fail::state("no further node is taken out", format!("{} is {}", unit.name, unit.word))
            .next(format!("bring it back: {}; then run this command again", ctx.command("site up"))))
    })
}

/// Plans PHP with this many workers for a node that is out, and for the web nodes that start with it.
async fn resize(ctx: &Context, slot: Slot, workers: u32) -> Res<()> {
    let Some(mut site) = Site::load(&ctx.place)? else { return Ok(()) };
    site.workers = workers;
    site.save(&ctx.place)?;
    let mut programs = plan::read(&ctx.place);
    if programs.is_empty() {
        return Ok(());
    }
    let layout = Layout::load(ctx)?;
    let (tools, code) = (tools::find(&ctx.place, &layout.site)?, layout.code_digest());
    for unit in (Planner { layout: &layout, tools: &tools, code: &code }).units()? {
        let is_resized = unit.program.owner == Some(slot) && unit.program.name.ends_with("/php");
        if let Some(program) = programs.iter_mut().find(|it| is_resized && it.name == unit.program.name) {
            // The variables that PHP has inherited from `plait site up` stay.
            program.digest = unit.write()?.digest;
        }
    }
    unit::follow(ctx, &programs).await
}

/// Rotates the nodes, or continues an unfinished rotation. With `pauses`, it returns as soon as it has taken a node out.
pub async fn rotate(ctx: &Context, options: &Options, pauses: bool) -> Res<Progress> {
    let _only = Site::load(&ctx.place)?.map(|_| up::only_me(ctx)).transpose()?;
    let mut rotation = Rotation::begin(ctx, options).await?;
    loop {
        let slot = match rotation.waiting().await? {
            Some(slot) => slot,
            None => {
                if rotation.progress.out.is_none() {
                    check(ctx).await?;
                }
                let slot = rotation.take_out().await?;
                if pauses {
                    return Ok(rotation.progress);
                }
                slot
            }
        };
        if let Some(workers) = rotation.progress.workers {
            resize(ctx, slot, workers).await?;
        }
        if rotation.put_back(slot).await? {
            if !plan::read(&ctx.place).is_empty() {
                status::whole(ctx, &Layout::load(ctx)?).await?;
            }
            return Ok(rotation.progress);
        }
    }
}
