//! `plait rotate`. It adds the site's part to a rotation of the nodes: a node leaves only when the balancers use all
//! units and its requests have ended, and it comes back with its new number of PHP workers.

use crate::description::Site;
use crate::doors::running;
use crate::layout::Layout;
use crate::level::Planner;
use crate::scale::Rebalance;
use crate::{status, steer, tools, up};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::operation::{self, Run, Title};
use plait_control::ops::mend::Mend;
use plait_control::ops::rotate::{Options, Progress, Rotation};
use plait_control::ops::unit;
use plait_control::slot::Slot;
use plait_control::supervise::Role;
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
        let is_resized = unit.program.owner == Some(slot) && unit.program.role == Role::Php;
        if let Some(program) = programs.iter_mut().find(|it| is_resized && it.name == unit.program.name) {
            // The variables that PHP has inherited from `plait site up` stay.
            program.digest = unit.write()?.digest;
        }
    }
    unit::follow(ctx, &programs).await
}

/// Takes the next node out, when its requests and those of its web nodes have ended.
async fn take_out(run: &Run<'_>, rotation: &mut Rotation<'_>) -> Res<Slot> {
    let ctx = run.ctx;
    if rotation.progress.out.is_none() {
        check(ctx).await?;
    }
    let (slot, site) = (rotation.next().await?, running(ctx)?);
    if let Some(layout) = &site {
        run.on_failure(&Rebalance::BALANCERS)?;
        let leaving: Vec<_> = layout.machines().filter(|machine| machine.node() == slot).collect();
        let what = format!("{slot} is not taken out, and no request is cut off");
        run.step("drain", format!("waiting for the requests of {slot}"), async |_| {
            steer::drain(ctx, layout, &leaving, &what).await
        })
        .await?;
    }
    run.on_failure(&Mend::of(ctx, slot).await?)?;
    run.step("out", format!("{slot} finishes its requests and stops"), async |_| {
        rotation.take_out(slot).await?;
        // From now on, the balancers' checks keep the node out until it serves.
        match &site {
            Some(layout) => steer::admit(ctx, layout).await,
            None => Ok(()),
        }
    })
    .await
    .map(|()| slot)
}

/// Rotates the nodes, or continues an unfinished rotation. With `pauses`, it returns as soon as it has taken a node out.
pub async fn rotate(ctx: &Context, options: &Options, pauses: bool) -> Res<Progress> {
    let begin = async {
        let only = Site::load(&ctx.place)?.map(|_| up::only_me(ctx)).transpose()?;
        Ok((only, Rotation::begin(ctx, options).await?))
    };
    operation::run(ctx, Title::new("rolling restart"), begin, async |run, (_only, mut rotation)| {
        loop {
            let slot = match rotation.waiting().await? {
                Some(slot) => run.on_failure(&Mend::of(ctx, slot).await?).map(|()| slot)?,
                None if pauses => return take_out(run, &mut rotation).await.map(|_| rotation.progress),
                None => take_out(run, &mut rotation).await?,
            };
            run.step("node", format!("{slot} serves"), async |_| {
                if let Some(workers) = rotation.progress.workers {
                    resize(ctx, slot, workers).await?;
                }
                rotation.put_back(slot).await
            })
            .await?;
            run.settle()?;
            if rotation.count()? {
                if let Some(layout) = running(ctx)? {
                    status::whole(ctx, &layout).await?;
                }
                return Ok(rotation.progress);
            }
        }
    })
    .await
}
