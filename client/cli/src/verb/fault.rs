//! `plait cut`, `slow`, `drop`, `throttle`, `clock`, `full-disk`, `slow-disk` and `heal` inject and undo faults. These
//! commands do not need root privileges.

use crate::cli::Ctx;
use clap::Subcommand;
use plait_control::fail::Res;
use plait_control::faults;
use plait_control::ops::fault::{self, Fault, Target};
use plait_control::ops::{mend, unit, wait};
use plait_control::slot::Slot;
use plait_control::supervise::Role;
use plait_control::supervise::talk::{self, Done, NodeState};
use serde_json::json;
use std::time::Duration;

/// Makes a fault, and says how to undo it.
pub(crate) async fn make(ctx: &Ctx, fault: Fault) -> Res<()> {
    let done = fault::make(&ctx.control(), &fault).await?;
    let Some(target) = fault.target() else {
        let undo = ctx.command(&format!("heal {}", done.faults.first().cloned().unwrap_or_default()));
        shown(ctx, fault.word(), &done, format!(" Undo it: {undo}"));
        return Ok(());
    };
    let (on, kind) = (fault.on(), if let Target::Node(_) = target { "node" } else { "unit" });
    ctx.say.result(fault.word(), json!({ kind: on, "done": done.text }), || {
        // `restart` is a stop and a start.
        if ctx.say.is_part && fault.word() == "stop" {
            return format!("{} {}.", ctx.say.tick(), done.text);
        }

        let stays = if let Fault::Pause(_) = fault { "paused" } else { "down" };
        let cure = ctx.command(&format!("{} {on}", fault.cure()));
        format!("{} {}. It stays {stays} until {cure}.", ctx.say.tick(), done.text)
    });
    Ok(())
}

pub(super) fn shown(ctx: &Ctx, verb: &str, done: &Done, hint: String) {
    let pending = done.pending.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    ctx.say.result(
        verb,
        json!({ "faults": done.faults, "done": done.text, "pending": done.pending }),
        || {
            let late = if pending.is_empty() {
                String::new()
            } else {
                format!("\n! {pending} does not answer. The change takes effect there when it answers again")
            };
            format!("{} {}.{hint}{late}", ctx.say.tick(), done.text)
        },
    );
}

pub async fn cut(ctx: &Ctx, links: &str) -> Res<()> {
    make(ctx, Fault::Cut(links.parse()?)).await?;
    let plan = plait_control::supervise::plan::read(&ctx.place);
    let is_there = |(role, _): &(Role, &str)| plan.iter().any(|program| program.role == *role);
    let servers = [(Role::Search, "search"), (Role::Queue, "queue")].into_iter().filter(is_there);
    let not_cut: Vec<&str> = servers.map(|(_, name)| name).collect();
    if !not_cut.is_empty() {
        ctx.say.note(&format!(
            "the cut does not separate the site's {} servers; to make one unreachable, pause it: {}",
            not_cut.join(" and "),
            ctx.command(&format!("pause n1/{}", not_cut[0]))
        ));
    }
    Ok(())
}

pub async fn slow(ctx: &Ctx, links: &str, delay: Duration, jitter: Duration) -> Res<()> {
    make(ctx, Fault::Slow { links: links.parse()?, delay, jitter }).await
}

pub async fn drop(ctx: &Ctx, links: &str, loss_per_mille: u32) -> Res<()> {
    make(ctx, Fault::Drop { links: links.parse()?, per_mille: loss_per_mille }).await
}

pub async fn throttle(ctx: &Ctx, links: &str, rate: u64) -> Res<()> {
    make(ctx, Fault::Throttle { links: links.parse()?, bytes_per_s: rate }).await
}

pub async fn clock(ctx: &Ctx, nodes: &[Slot], wall_ms: i64) -> Res<()> {
    make(ctx, Fault::Clock { nodes: nodes.to_vec(), by_ms: wall_ms }).await
}

#[derive(Debug, Subcommand)]
pub enum DiskVerb {
    /// Let a node's disk refuse all writes; the real disk is not filled
    FullDisk {
        /// One node or several: n2, leader, or n2,n3
        nodes: faults::Nodes,
    },
    /// Delay each sync of a node's disk: n2 --delay 300ms
    SlowDisk {
        /// One node or several: n2, leader, or n2,n3
        nodes: faults::Nodes,
        /// Time that is added to each sync
        #[arg(long, value_parser = faults::span, default_value = fault::SYNC_DELAY)]
        delay: Duration,
    },
}

pub async fn disk(ctx: &Ctx, verb: DiskVerb) -> Res<()> {
    let fault = match verb {
        DiskVerb::FullDisk { nodes } => Fault::FullDisk(nodes.0),
        DiskVerb::SlowDisk { nodes, delay } => Fault::SlowDisk { nodes: nodes.0, delay },
    };
    make(ctx, fault).await
}

pub async fn heal(ctx: &Ctx, id: Option<String>) -> Res<()> {
    let node = id.as_deref().filter(|id| id.starts_with('n')).and_then(|id| id.parse::<Slot>().ok());
    let done = match node {
        Some(slot) => {
            let faults = mend::one(&ctx.control(), slot).await?;
            Done { text: format!("{slot} runs, and no fault touches it"), faults, pending: Vec::new() }
        }
        None => fault::heal(&ctx.control(), id).await?,
    };

    let left =
        talk::view(&ctx.place).await?.nodes.into_iter().filter(|node| node.state != NodeState::Running).map(
            |node| {
                let verb = if node.state == NodeState::Paused { "resume" } else { "start" };
                format!(
                    "\n! {} is still {}: {}",
                    node.slot,
                    node.state.word(),
                    ctx.command(&format!("{verb} {}", node.slot))
                )
            },
        );
    let mut hint: String = left.collect();
    if !hint.is_empty() {
        hint += &format!("\n  to undo everything: {}", ctx.command("heal --all"));
    }
    shown(ctx, "heal", &done, hint);
    Ok(())
}

/// Undoes every fault, and returns when the whole cluster serves.
pub(crate) async fn heal_all(ctx: &Ctx) -> Res<()> {
    let control = ctx.control();
    let faults = talk::view(&ctx.place).await?.faults.into_iter().map(|fault| fault.id);
    let faults: Vec<String> = faults.collect();
    mend::everything(&control).await?;

    wait::wait(&control, wait::What::Ready, None).await?;
    unit::ready(&control, |_| true, |_| {}).await?;

    let done = "No fault is active, and all nodes serve";
    ctx.say.result("heal", json!({ "faults": faults, "done": done, "pending": [] }), || {
        format!("{} {done}.", ctx.say.tick())
    });
    Ok(())
}
