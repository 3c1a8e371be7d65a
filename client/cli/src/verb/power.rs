//! `plait power-off` simulates a power cut: the nodes lose every write that was not synced.

use crate::cli::Ctx;
use plait_control::fail::{Fail, Res};
use plait_control::slot::Slot;
use serde_json::json;

pub async fn off(ctx: &Ctx, target: &str, before_answer: bool) -> Res<()> {
    let slot: Option<Slot> = match target {
        "site" | "all" => None,
        node => Some(
            node.parse()
                .map_err(|fail: Fail| fail.next("cut the power of all nodes: plait power-off all"))?,
        ),
    };
    if before_answer {
        plait_control::ops::node::withhold_answer(&ctx.control(), slot).await?;
    }
    let (slots, done) = plait_control::ops::node::power_off(&ctx.control(), slot).await?;
    let back = match slots.as_slice() {
        [one] => ctx.command(&format!("start {one}")),
        _ => ctx.command("up"),
    };
    ctx.say.result("power-off", json!({ "nodes": slots, "done": done.text }), || {
        format!("{} {}.\n  to bring the power back: {back}", ctx.say.tick(), done.text)
    });
    Ok(())
}
