//! The undo of a fault that an operation or a trial makes.

use super::fault::{self, Fault, Target};
use super::{node, ready, real, unit};
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::fail::Res;
use crate::operation::{Stored, Undo};
use crate::service::Services;
use crate::slot::Slot;
use crate::supervise::plan;
use crate::supervise::talk::{self, Deed, NodeState};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Longest wait for the node to serve, at a timing scale of 1. It never does while the two others are down.
const SERVES_MAX: Duration = Duration::from_secs(10);

/// Undoes a fault, which may have been made wholly, partly or not at all.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Mend {
    pub fault: Fault,
    /// The faults of links, clocks and disks that stood before, which are somebody else's.
    others: Vec<String>,
}

/// Lets a node run again. It does not wait until the node serves.
async fn revive(ctx: &Context, slot: Slot) -> Res<()> {
    if talk::view(&ctx.place).await?.node(slot).state == NodeState::Paused {
        node::resume(ctx, slot).await?;
    }
    // A node that runs may be stopping. The supervisor starts it when that is over.
    node::start(ctx, slot, false, false).await.map(drop)
}

async fn revive_all(ctx: &Context) -> Res<()> {
    for node in talk::view(&ctx.place).await?.nodes.iter().filter(|node| node.state != NodeState::Running) {
        revive(ctx, node.slot).await?;
    }
    Ok(())
}

/// Heals all faults of links, clocks and disks, and lets all nodes run. It does not wait until they serve.
pub async fn all(ctx: &Context) -> Res<()> {
    fault::heal(ctx, None).await?;
    revive_all(ctx).await?;
    real::revive(ctx).await.map(drop)
}

/// Heals the faults that touch one node, and lets it run. Returns their ids. It does not wait until the node serves.
pub async fn one(ctx: &Context, slot: Slot) -> Res<Vec<String>> {
    let mut healed = Vec::new();
    for standing in talk::view(&ctx.place).await?.faults {
        let has_way = standing.ways.iter().any(|way| way.from == slot || way.to == slot);
        if has_way || standing.clocks.iter().any(|(node, _)| *node == slot) {
            healed.extend(fault::heal(ctx, Some(standing.id)).await?.faults);
        }
    }

    if talk::view(&ctx.place).await?.node(slot).state != NodeState::Running {
        revive(ctx, slot).await?;
    }
    Ok(healed)
}

/// Like [`all`], but the site's units run again too. One that fails does not keep the others down.
pub async fn everything(ctx: &Context) -> Res<()> {
    all(ctx).await?;

    let mut result = super::buyers::revive_model(&ctx.place);
    for view in talk::units(&ctx.place).await?.iter().filter(|view| view.planned) {
        let deed = match view.state {
            NodeState::Running => continue,
            NodeState::Paused => Deed::Resume,
            _ => Deed::Start,
        };
        result = result.and(unit::act(ctx, &view.name, deed).await.map(drop));
    }
    result
}

impl Mend {
    /// Call it before the fault is made.
    pub async fn before(ctx: &Context, fault: Fault) -> Res<Mend> {
        Ok(Mend { fault, others: talk::view(&ctx.place).await?.faults.into_iter().map(|it| it.id).collect() })
    }

    /// The undo of a node's stop.
    pub async fn of(ctx: &Context, slot: Slot) -> Res<Mend> {
        Mend::before(ctx, Fault::Stop(Target::Node(slot))).await
    }

    /// Ends the fault. It does not wait until anything serves.
    pub async fn now(&self, ctx: &Context) -> Res<()> {
        match self.fault.target() {
            Some(Target::Node(slot)) => revive(ctx, slot).await,
            Some(Target::Units(units)) => unit::revive(ctx, &units).await,
            None if self.fault == Fault::PowerOff(None) => revive_all(ctx).await,
            None => {
                let (all, text) = (talk::view(&ctx.place).await?.faults, self.fault.text());
                match all.into_iter().find(|it| it.text == text && !self.others.contains(&it.id)) {
                    Some(own) => fault::heal(ctx, Some(own.id)).await.map(drop),
                    None => Ok(()),
                }
            }
        }
    }
}

impl Stored for Mend {
    const NAME: &str = "fault";
}

impl Undo for Mend {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let (place, target) = (&ctx.place, self.fault.target());
        let lacks_units = matches!(target, Some(Target::Units(_)))
            && plan::read(place).is_empty()
            && Services::at(place).map_or(true, |services| services.share_one_log());
        if lacks_units || talk::view(place).await.is_err_and(|fail| fail == talk::down(place)) {
            return Ok(String::new());
        }
        self.now(ctx).await?;
        let slot = match target {
            Some(Target::Node(slot)) => slot,
            Some(Target::Units(units)) => return Ok(format!("{} runs again.", units.name)),
            None => return Ok(format!("The fault `{}` is undone.", self.fault.command())),
        };
        let (block, patience) =
            (Cluster::load(place)?.block(), SERVES_MAX * cluster::timing_scale(place, slot));
        let look = async || {
            let is_down = talk::view(place).await?.node(slot).is_down();
            Ok(if is_down { Ok(false) } else { ready::serves_all(place, block, slot).await.map(|()| true) })
        };
        Ok(match ctx.until(patience, look).await? {
            Ok(true) => format!("{slot} serves again."),
            Ok(false) => format!("{slot} was started, and has ended again; see {}.", ctx.command("status")),
            Err(why) => format!("{slot} runs again, and does not serve yet: {why}."),
        })
    }
}
