//! Makes a fault on a cluster of real processes. Commands, buttons and trials all use it.
//!
//! No fault needs root privileges. [`Mend`](super::mend::Mend) undoes one.

use super::{node, unit};
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::real;
use crate::service::Services;
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask, Deed, Done};
use plait_library::{DiskRule, LinkRule};
pub use plait_words::fault::{Fault, Links, Target, WORDS, word_of};
use std::time::Duration;

/// Timeout for the supervisor's answer. The supervisor itself waits up to 2 s for the nodes to confirm.
const FAULT_MAX: Duration = Duration::from_secs(5);

/// The reason why real servers can't have this fault. `None` if they can.
pub fn needs_own_nodes(fault: &Fault) -> Option<&'static str> {
    match fault {
        Fault::Kill(_) | Fault::Stop(_) | Fault::Pause(_) | Fault::Cut(_) | Fault::Drop { .. } => None,
        Fault::PowerOff(_) => Some("a real server keeps what it has not synced when it is killed"),
        Fault::Slow { .. } | Fault::Throttle { .. } => {
            Some("packets between real servers can be dropped, but not delayed")
        }
        _ => Some("only Plait's own nodes can simulate it"),
    }
}

/// Fails if the cluster has a service on which this fault can't be made.
pub fn check(ctx: &Context, fault: &Fault) -> Res<()> {
    let Some(why) = needs_own_nodes(fault) else { return Ok(()) };
    let is_possible = Services::at(&ctx.place)?.need_own(&format!("the fault `{}`", fault.word()), why);
    is_possible.map_err(|fail| fail.next("make one that works: kill, stop, pause, cut or drop"))
}

/// Fails if the fault has a delay that no cluster can have.
pub fn check_delay(fault: &Fault) -> Res<()> {
    match fault {
        Fault::Slow { delay, jitter, .. } => slow(*delay, *jitter).map(drop),
        Fault::SlowDisk { delay, .. } => slow_disk(*delay).map(drop),
        _ => Ok(()),
    }
}

pub async fn make(ctx: &Context, fault: &Fault) -> Res<Done> {
    check(ctx, fault)?;

    let sound = LinkRule::default();
    let of_links = |links: &Links, rule| Ask::Fault {
        text: fault.text(),
        ways: links.ways().to_vec(),
        rule,
        clocks: Vec::new(),
    };
    let of_disks = |nodes: &[Slot], rule| Ask::Disk { text: fault.text(), nodes: nodes.to_vec(), rule };
    let ask = match fault {
        Fault::Kill(Target::Node(slot)) => return node::kill(ctx, *slot).await,
        Fault::Stop(Target::Node(slot)) => return node::stop(ctx, *slot).await,
        Fault::Pause(Target::Node(slot)) => return node::pause(ctx, *slot).await,
        Fault::Kill(Target::Units(units)) => return unit::act_on_all(ctx, units, Deed::Kill).await,
        Fault::Stop(Target::Units(units)) => return unit::act_on_all(ctx, units, Deed::Stop).await,
        Fault::Pause(Target::Units(units)) => return unit::act_on_all(ctx, units, Deed::Pause).await,
        Fault::PowerOff(slot) => return Ok(node::power_off(ctx, *slot).await?.1),
        Fault::FullDisk(nodes) => of_disks(nodes, DiskRule { full: true, sync_ms: 0 }),
        Fault::SlowDisk { nodes, delay } => of_disks(nodes, slow_disk(*delay)?),
        Fault::Cut(links) => of_links(links, LinkRule { cut: true, ..sound }),
        Fault::Slow { links, delay, jitter } => of_links(links, slow(*delay, *jitter)?),
        Fault::Drop { links, per_mille } => of_links(links, LinkRule { loss_per_mille: *per_mille, ..sound }),
        Fault::Throttle { links, bytes_per_s } => of_links(links, LinkRule { rate: *bytes_per_s, ..sound }),
        Fault::Clock { nodes, by_ms } => {
            let clocks = nodes.iter().map(|slot| (*slot, *by_ms)).collect();
            Ask::Fault { text: fault.text(), ways: Vec::new(), rule: sound, clocks }
        }
    };

    let done = talk::deed(&ctx.place, &ask, FAULT_MAX).await?;
    real::network::settle(ctx).await.map(|()| done)
}

fn slow_disk(delay: Duration) -> Res<DiskRule> {
    match u32::try_from(delay.as_millis()) {
        Ok(sync_ms @ 1..=60_000) => Ok(DiskRule { full: false, sync_ms }),
        _ => Err(Fail::usage("the disk can't have this delay", "a sync takes from 1 ms to 60 s longer")
            .next("--delay 300ms")),
    }
}

fn slow(delay: Duration, jitter: Duration) -> Res<LinkRule> {
    let millis = |span: Duration, what: &str| {
        u32::try_from(span.as_millis()).ok().filter(|ms| *ms <= 60_000).ok_or_else(|| {
            Fail::usage(format!("{what} is too long"), "at most 60 s; a longer one is a cut")
                .next("plait cut LINKS")
        })
    };
    let (delay_ms, jitter_ms) = (millis(delay, "the delay")?, millis(jitter, "the jitter")?);
    if delay_ms + jitter_ms == 0 {
        return Err(Fail::usage(
            "a delay of nothing is no fault",
            "both --delay and --jitter are below 1 ms",
        )
        .next("--delay 80ms"));
    }
    Ok(LinkRule { delay_ms, jitter_ms, ..LinkRule::default() })
}

/// Undoes one fault of links, clocks or disks, or all (`None`). A node that a full disk has ended is started. Other
/// nodes that do not run stay as they are.
pub async fn heal(ctx: &Context, id: Option<String>) -> Res<Done> {
    let done = talk::deed(&ctx.place, &Ask::Heal { id }, FAULT_MAX).await?;
    real::network::settle(ctx).await.map(|()| done)
}
