//! A fault as one value, which can be made, described and undone. Commands, buttons and trials all use it.
//!
//! No fault needs root privileges. [`Mend`](super::mend::Mend) undoes one.

use super::node;
use super::unit::Units;
use crate::context::Context;
use crate::fail::{Fail, Res};
use crate::faults;
use crate::real;
use crate::slot::Slot;
use crate::supervise::talk::{self, Ask, Deed, Done};
use crate::text::quoted;
use plait_library::{DiskRule, LinkRule};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Timeout for the supervisor's answer. The supervisor itself waits up to 2 s for the nodes to confirm.
const FAULT_MAX: Duration = Duration::from_secs(5);

/// The processes that a fault ends or pauses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// A node with all its units.
    Node(Slot),
    Units(Units),
}

/// Links are written as [`faults::ways`] reads them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    Kill(Target),
    Stop(Target),
    Pause(Target),
    /// Of one node, or of all that run (`None`).
    PowerOff(Option<Slot>),
    Cut(String),
    Slow {
        links: String,
        delay: Duration,
        jitter: Duration,
    },
    Drop {
        links: String,
        per_mille: u32,
    },
    Throttle {
        links: String,
        bytes_per_s: u64,
    },
    Clock {
        nodes: Vec<Slot>,
        by_ms: i64,
    },
    /// The disks of these nodes refuse all writes.
    FullDisk(Vec<Slot>),
    /// Each sync of these nodes takes longer.
    SlowDisk {
        nodes: Vec<Slot>,
        delay: Duration,
    },
}

/// The links between one node and the two others.
pub fn around(slot: Slot) -> String {
    format!("{slot}|{}", names(slot.others()))
}

fn names(slots: impl Iterator<Item = Slot>) -> String {
    slots.map(|slot| slot.to_string()).collect::<Vec<_>>().join(",")
}

impl Fault {
    /// Its name, which is also its command.
    pub fn word(&self) -> &'static str {
        match self {
            Fault::Kill(_) => "kill",
            Fault::Stop(_) => "stop",
            Fault::Pause(_) => "pause",
            Fault::PowerOff(_) => "power-off",
            Fault::Cut(_) => "cut",
            Fault::Slow { .. } => "slow",
            Fault::Drop { .. } => "drop",
            Fault::Throttle { .. } => "throttle",
            Fault::Clock { .. } => "clock",
            Fault::FullDisk(_) => "full-disk",
            Fault::SlowDisk { .. } => "slow-disk",
        }
    }

    /// The command that undoes it.
    pub fn cure(&self) -> &'static str {
        match self {
            Fault::Kill(_) | Fault::Stop(_) | Fault::PowerOff(_) => "start",
            Fault::Pause(_) => "resume",
            _ => "heal",
        }
    }

    /// The processes that it hits. `None` for a fault of links, clocks or disks, or of the whole site.
    pub fn target(&self) -> Option<Target> {
        match self {
            Fault::Kill(target) | Fault::Stop(target) | Fault::Pause(target) => Some(target.clone()),
            Fault::PowerOff(slot) => slot.map(Target::Node),
            _ => None,
        }
    }

    /// Its node, unit or links, as its command takes them.
    pub fn on(&self) -> String {
        match (self, self.target()) {
            (_, Some(Target::Node(slot))) => slot.to_string(),
            (_, Some(Target::Units(units))) => units.name,
            (Fault::Cut(links) | Fault::Slow { links, .. }, _) => links.clone(),
            (Fault::Drop { links, .. } | Fault::Throttle { links, .. }, _) => links.clone(),
            (Fault::Clock { nodes, .. } | Fault::FullDisk(nodes) | Fault::SlowDisk { nodes, .. }, _) => {
                names(nodes.iter().copied())
            }
            _ => "site".to_owned(),
        }
    }

    /// The command that makes it, without the word `plait`.
    pub fn command(&self) -> String {
        let more = match self {
            Fault::Slow { delay, jitter, .. } if jitter.is_zero() => {
                format!(" --delay {}ms", delay.as_millis())
            }
            Fault::Slow { delay, jitter, .. } => {
                format!(" --delay {}ms --jitter {}ms", delay.as_millis(), jitter.as_millis())
            }
            Fault::SlowDisk { delay, .. } => format!(" --delay {}ms", delay.as_millis()),
            Fault::Drop { per_mille, .. } => format!(" --loss {}%", f64::from(*per_mille) / 10.0),
            Fault::Throttle { bytes_per_s, .. } => format!(" --rate {bytes_per_s}B"),
            Fault::Clock { by_ms, .. } => format!(" {}", faults::signed_text(*by_ms)),
            _ => String::new(),
        };
        format!("{} {}{more}", self.word(), quoted(&self.on()))
    }

    /// The text under which the supervisor lists a fault of links, clocks or disks.
    pub(super) fn text(&self) -> String {
        let more = match self {
            Fault::Slow { delay, jitter, .. } => {
                format!(" by {}±{} ms", delay.as_millis(), jitter.as_millis())
            }
            Fault::SlowDisk { delay, .. } => format!(" by {} ms", delay.as_millis()),
            Fault::Drop { per_mille, .. } => format!(" {}% of frames", f64::from(*per_mille) / 10.0),
            Fault::Throttle { bytes_per_s, .. } => format!(" to {}", faults::rate_text(*bytes_per_s)),
            Fault::Clock { by_ms, .. } => format!(" {}", faults::signed_text(*by_ms)),
            _ => String::new(),
        };
        format!("{} {}{more}", self.word(), self.on())
    }

    /// Fails if the cluster has a real service on which this fault can't be made.
    pub fn check(&self, ctx: &Context) -> Res<()> {
        let why = match self {
            Fault::Kill(_) | Fault::Stop(_) | Fault::Pause(_) | Fault::Cut(_) | Fault::Drop { .. } => {
                return Ok(());
            }
            Fault::PowerOff(_) => "a real server keeps what it has not synced when it is killed",
            Fault::Slow { .. } | Fault::Throttle { .. } => {
                "packets between real servers can be dropped, but not delayed"
            }
            _ => "only Plait's own nodes can simulate it",
        };
        real::refuse(&ctx.place, &real::choice::OFFERED, &format!("the fault `{}`", self.word()), why)
            .map_err(|fail| fail.next("make one that works: kill, stop, pause, cut or drop"))
    }

    pub async fn make(&self, ctx: &Context) -> Res<Done> {
        self.check(ctx)?;
        let sound = LinkRule::default();
        let (ways, rule, clocks) = match self {
            Fault::Kill(Target::Node(slot)) => return node::kill(ctx, *slot).await,
            Fault::Stop(Target::Node(slot)) => return node::stop(ctx, *slot).await,
            Fault::Pause(Target::Node(slot)) => return node::pause(ctx, *slot).await,
            Fault::Kill(Target::Units(units)) => return units.act(ctx, Deed::Kill).await,
            Fault::Stop(Target::Units(units)) => return units.act(ctx, Deed::Stop).await,
            Fault::Pause(Target::Units(units)) => return units.act(ctx, Deed::Pause).await,
            Fault::PowerOff(slot) => return Ok(node::power_off(ctx, *slot).await?.1),
            Fault::FullDisk(nodes) => {
                return self.of_disks(ctx, nodes, DiskRule { full: true, sync_ms: 0 }).await;
            }
            Fault::SlowDisk { nodes, delay } => return self.of_disks(ctx, nodes, slow_disk(*delay)?).await,
            Fault::Cut(links) => (faults::ways(links)?, LinkRule { cut: true, ..sound }, Vec::new()),
            Fault::Slow { links, delay, jitter } => {
                (faults::ways(links)?, slow(*delay, *jitter)?, Vec::new())
            }
            Fault::Drop { links, per_mille } => {
                (faults::ways(links)?, LinkRule { loss_per_mille: *per_mille, ..sound }, Vec::new())
            }
            Fault::Throttle { links, bytes_per_s } => {
                (faults::ways(links)?, LinkRule { rate: *bytes_per_s, ..sound }, Vec::new())
            }
            Fault::Clock { nodes, by_ms } => {
                (Vec::new(), sound, nodes.iter().map(|slot| (*slot, *by_ms)).collect())
            }
        };
        let done =
            talk::deed(&ctx.place, &Ask::Fault { text: self.text(), ways, rule, clocks }, FAULT_MAX).await?;
        real::network::settle(ctx).await.map(|()| done)
    }

    async fn of_disks(&self, ctx: &Context, nodes: &[Slot], rule: DiskRule) -> Res<Done> {
        talk::deed(&ctx.place, &Ask::Disk { text: self.text(), nodes: nodes.to_vec(), rule }, FAULT_MAX).await
    }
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
