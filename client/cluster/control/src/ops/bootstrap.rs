//! `plait bootstrap`: forced recovery from one node's data, when the copies that are left can't elect a leader.
//!
//! The command first looks at each node's copy. If a majority of the voters is among them, no forced recovery is
//! needed. Nothing is deleted: the other nodes' files are moved aside.

use super::copies::{self, Copies};
use super::down;
use super::up::{self, Up};
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::fail::{Code, Fail, Res};
use crate::slot::Slot;
use crate::supervise::talk;
use plait_base::reach::Way;

pub async fn bootstrap(ctx: &Context, node: Option<Slot>, accepted: bool) -> Res<Up> {
    crate::cluster::need_three(&ctx.place, "it has no other nodes that could be lost")?;
    let place = &ctx.place;
    Cluster::load(place)?;
    if let Some(up) = up::from_old_data(ctx, accepted).await? {
        return Ok(up);
    }
    let lock = down::only_me(place)?;
    let copies = Copies::without(ctx, &[]).await?;
    if copies.way() == Some(Way::Election) {
        drop(lock);
        return super::real::bootstrap(ctx)
            .await?
            .ok_or_else(|| not_needed(ctx, &copies, copies.words(Slot::ALL)));
    }
    let source = choose(ctx, &copies, node, accepted)?;
    let step = ctx.step("bootstrap", format!("making {source} the whole cluster"));
    match talk::view(place).await {
        Ok(view) => up::stop_all(ctx, &view).await?,
        Err(_) => drop(down::end(place).await?),
    }
    // The other copies go first. If this command is interrupted, none of them is left beside a node that has removed it.
    for other in source.others() {
        if let Some(aside) = cluster::put_aside(place, other)? {
            ctx.note(&format!("{other}'s old files are kept in {aside}"));
        }
    }
    recover(ctx, source).await?;
    step.done("the others start empty and get all data from it");
    drop(lock);
    up::up(ctx, &up::Options::default(), Some(source)).await
}

/// Returns the node from which the cluster goes on, if a forced recovery is needed and the user has confirmed it.
fn choose(ctx: &Context, copies: &Copies, node: Option<Slot>, accepted: bool) -> Res<Slot> {
    let told = copies.words(Slot::ALL);
    let best = match copies.way() {
        Some(Way::Bootstrap(at)) => Slot::ALL[at],
        Some(Way::Election) => return Err(not_needed(ctx, copies, told)),
        Some(Way::Lost) => {
            let fail = Fail::state("no node has usable data", told)
                .next("restore a node's directory, from a backup or a disk that is not mounted");
            return Err(copies.advise(ctx, fail));
        }
        None => {
            return Err(
                copies.advise(ctx, Fail::state("the cluster is up, and not all copies can be seen", told))
            );
        }
    };
    let source = node.unwrap_or(best);
    let problem = match (copies.reach(source), copies.reach(best)) {
        (Some(own), Some(best)) if own.last_index > 0 => {
            own.is_behind(best).then_some("does not have the newest data")
        }
        _ => Some("has no usable data"),
    };
    if let Some(problem) = problem {
        let command = copies::bootstrap_command(ctx, best);
        return Err(Fail::state(format!("{source} {problem}"), told).next(format!("use {best}: {command}")));
    }
    if !accepted || node.is_none() {
        let loss = format!(
            "{told}\nWhat was acknowledged after the end of {source}'s log is lost for good. The other nodes' files \
             are kept aside."
        );
        return Err(Fail::new(
            Code::Unsafe,
            format!("bootstrap from {source} needs your confirmation"),
            loss,
        )
        .next("first look for the directories of the other nodes: with one of them nothing is lost")
        .next(copies::bootstrap_command(ctx, source)));
    }
    Ok(source)
}

fn not_needed(ctx: &Context, copies: &Copies, told: String) -> Fail {
    let fail = Fail::state("no bootstrap is needed: two of three copies are a majority", told);
    let fail = fail.next(ctx.command("up"));
    match copies.damaged() {
        Some(slot) => {
            fail.next(format!("then fill {slot} again: {}", ctx.command(&format!("start {slot} --refill"))))
        }
        None => fail,
    }
}

async fn recover(ctx: &Context, slot: Slot) -> Res<()> {
    let output = copies::plait_node(ctx, &["bootstrap", "--i-accept-data-loss"], slot).await?;
    if output.status.success() {
        return Ok(());
    }
    Err(Fail::state(format!("{slot} can't be made the whole cluster"), copies::last_line(&output))
        .next("restore the directory of one more node")
        .next(format!(
            "start with an empty cluster: {}, then {}",
            ctx.command("down --wipe"),
            ctx.command("up")
        )))
}
