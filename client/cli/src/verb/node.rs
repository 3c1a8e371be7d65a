//! `plait kill`, `start`, `stop`, `pause`, `resume` and `wipe`: commands for one node's process and disk.

use super::fault::make;
use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::fault::{Fault, Target};
use plait_control::ops::node;
use plait_control::slot::Slot;
use serde_json::json;
use std::time::Instant;

pub async fn kill(ctx: &Ctx, slot: Slot) -> Res<()> {
    make(ctx, Fault::Kill(Target::Node(slot))).await
}

pub async fn stop(ctx: &Ctx, slot: Slot) -> Res<()> {
    make(ctx, Fault::Stop(Target::Node(slot))).await
}

pub async fn start(ctx: &Ctx, slot: Slot, no_wait: bool, refill: bool) -> Res<()> {
    let began = Instant::now();
    let done = node::start(&ctx.control(), slot, !no_wait, refill).await?;
    let took = began.elapsed();
    ctx.say.result(
        "start",
        json!({ "node": slot, "done": done.text, "waited": !no_wait, "took_s": took.as_secs_f64() }),
        || {
            let serves =
                if no_wait { String::new() } else { format!(" and serves after {}", say::span(took)) };
            format!("{} {}{serves}.", ctx.say.tick(), done.text)
        },
    );
    Ok(())
}

pub async fn pause(ctx: &Ctx, slot: Slot) -> Res<()> {
    make(ctx, Fault::Pause(Target::Node(slot))).await
}

pub async fn resume(ctx: &Ctx, slot: Slot) -> Res<()> {
    let done = node::resume(&ctx.control(), slot).await?;
    ctx.say.result("resume", json!({ "node": slot, "done": done.text }), || {
        format!("{} {}.", ctx.say.tick(), done.text)
    });
    Ok(())
}

pub async fn wipe(ctx: &Ctx, slots: &[Slot], accepted: bool) -> Res<()> {
    let aside = node::wipe(&ctx.control(), slots, accepted).await?;
    ctx.say.result("wipe", json!({ "nodes": slots, "aside": aside }), || {
        let names: Vec<String> = slots.iter().map(Slot::to_string).collect();
        let kept: String = aside.iter().map(|dir| format!("\n  the old files are kept in {dir}")).collect();
        format!(
            "{} No data is left on {}.{kept}\n  next: {}",
            ctx.say.tick(),
            names.join(", "),
            ctx.command("up")
        )
    });
    Ok(())
}
