//! `plait cut`, `slow`, `drop`, `throttle`, `clock` and `heal` inject and undo link and clock faults. These
//! commands do not need root privileges.

use crate::cli::Ctx;
use plait_control::fail::Res;
use plait_control::ops::fault;
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, Done, NodeState};
use serde_json::json;
use std::time::Duration;

fn stands(ctx: &Ctx, verb: &str, done: Done) -> Res<()> {
    let id = done.faults.first().cloned().unwrap_or_default();
    let undo = ctx.command(&format!("heal {id}"));
    shown(ctx, verb, &done, format!(" Undo it: {undo}"));
    Ok(())
}

fn shown(ctx: &Ctx, verb: &str, done: &Done, hint: String) {
    let pending = done.pending.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    ctx.say.result(
        verb,
        json!({ "faults": done.faults, "done": done.text, "pending": done.pending }),
        || {
            let late = if pending.is_empty() {
                String::new()
            } else {
                format!("\n! {pending} does not answer; it takes effect there when it does")
            };
            format!("{} {}.{hint}{late}", ctx.say.tick(), done.text)
        },
    );
}

pub async fn cut(ctx: &Ctx, links: &str) -> Res<()> {
    let done = fault::cut(&ctx.control(), links).await?;
    let plan = plait_control::supervise::plan::read(&ctx.place);
    let is_there = |service: &&str| plan.iter().any(|program| program.name.ends_with(&format!("/{service}")));
    let not_cut: Vec<&str> = ["search", "queue"].into_iter().filter(is_there).collect();
    if !not_cut.is_empty() {
        ctx.say.note(&format!(
            "the site's {} servers are not cut off from each other; to lose one, pause it: {}",
            not_cut.join(" and "),
            ctx.command(&format!("pause n1/{}", not_cut[0]))
        ));
    }
    stands(ctx, "cut", done)
}

pub async fn slow(ctx: &Ctx, links: &str, delay: Duration, jitter: Duration) -> Res<()> {
    stands(ctx, "slow", fault::slow(&ctx.control(), links, delay, jitter).await?)
}

pub async fn drop(ctx: &Ctx, links: &str, loss_per_mille: u32) -> Res<()> {
    stands(ctx, "drop", fault::drop(&ctx.control(), links, loss_per_mille).await?)
}

pub async fn throttle(ctx: &Ctx, links: &str, rate: u64) -> Res<()> {
    stands(ctx, "throttle", fault::throttle(&ctx.control(), links, rate).await?)
}

pub async fn clock(ctx: &Ctx, nodes: &[Slot], wall_ms: i64) -> Res<()> {
    stands(ctx, "clock", fault::clock(&ctx.control(), nodes, wall_ms).await?)
}

pub async fn heal(ctx: &Ctx, id: Option<String>) -> Res<()> {
    let done = fault::heal(&ctx.control(), id).await?;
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
    shown(ctx, "heal", &done, left.collect());
    Ok(())
}
