//! The undo of a fault that an operation makes at a node: a drill's, or the stop in a rotation.

use super::{fault, node, ready};
use crate::cluster::{self, Cluster};
use crate::context::Context;
use crate::fail::Res;
use crate::operation::{Stored, Undo};
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Longest wait for the node to serve, at a timing scale of 1. It never does while the two others are down.
const SERVES_MAX: Duration = Duration::from_secs(10);

/// Lets a node run again, and heals the cut that [`Mend::cut`] has made.
#[derive(Debug, Serialize, Deserialize)]
pub struct Mend {
    slot: Slot,
    /// The faults that stood before, which are the user's.
    others: Vec<String>,
}

fn around(slot: Slot) -> String {
    format!("{slot}|{}", slot.others().map(|other| other.to_string()).collect::<Vec<_>>().join(","))
}

impl Mend {
    /// Call it before the fault is made.
    pub async fn of(ctx: &Context, slot: Slot) -> Res<Mend> {
        Ok(Mend { slot, others: talk::view(&ctx.place).await?.faults.into_iter().map(|it| it.id).collect() })
    }

    /// Cuts a node off from the two others.
    pub async fn cut(ctx: &Context, slot: Slot) -> Res<talk::Done> {
        fault::cut(ctx, &around(slot)).await
    }

    /// Ends the fault. It does not wait until the node serves.
    pub async fn now(&self, ctx: &Context) -> Res<()> {
        let (view, text) = (talk::view(&ctx.place).await?, format!("cut {}", around(self.slot)));
        for own in view.faults.iter().filter(|it| it.text == text && !self.others.contains(&it.id)) {
            fault::heal(ctx, Some(own.id.clone())).await?;
        }
        if view.node(self.slot).state == NodeState::Paused {
            node::resume(ctx, self.slot).await?;
        }
        // A node that runs may be stopping. The supervisor starts it when that is over.
        node::start(ctx, self.slot, false, false).await.map(drop)
    }
}

impl Stored for Mend {
    const NAME: &str = "node";
}

impl Undo for Mend {
    async fn undo(self, ctx: &Context) -> Res<String> {
        let (place, slot) = (&ctx.place, self.slot);
        if talk::view(place).await.is_err_and(|fail| fail == talk::down(place)) {
            return Ok(String::new());
        }
        self.now(ctx).await?;
        let (block, patience) =
            (Cluster::load(place)?.block(), SERVES_MAX * cluster::timing_scale(place, slot));
        let look = async || {
            let is_down = talk::view(place).await?.node(slot).is_down();
            Ok(if is_down { Ok(false) } else { ready::serves(block, slot).await.map(|()| true) })
        };
        Ok(match ctx.until(patience, look).await? {
            Ok(true) => format!("{slot} serves again."),
            Ok(false) => format!("{slot} was started, and has ended again; see {}.", ctx.command("status")),
            Err(why) => format!("{slot} runs again, and does not serve yet: {why}."),
        })
    }
}
