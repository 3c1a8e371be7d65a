//! `plait wait` returns when the cluster has reached a given state, so that scripts need no sleeps.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::wait;
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState};
use serde_json::json;

pub use wait::What;

/// Says that a wait for all nodes can't end by itself.
async fn mention_absent_node(ctx: &Ctx) {
    let Ok(view) = talk::view(&ctx.place).await else { return };
    let Some(node) = view.nodes.iter().find(|node| node.state != NodeState::Running) else { return };

    let (slot, state) = (node.slot, node.state.word());
    let (heal, available) = (ctx.command("heal --all"), ctx.command("wait --for available"));
    ctx.say.note(&format!("{slot} is {state}, and this waits for all nodes. To bring it back: {heal}. To wait only for writes: {available}"));
}

pub async fn run(ctx: &Ctx, what: What, node: Option<Slot>) -> Res<()> {
    if what == What::Ready && node.is_none() {
        mention_absent_node(ctx).await;
    }

    let (wait::Waited { took, compared }, word) =
        (wait::wait(&ctx.control(), what, node).await?, what.word());
    let document = json!({ "for": word, "node": node, "took_s": took.as_secs_f64(), "compared": compared });
    ctx.say.result("wait", document, || {
        let compared: String = compared.iter().map(|what| format!("\n  in {what}")).collect();
        let state = match (what, node) {
            (What::Equal, _) => "The nodes' data is equal".to_owned(),
            (What::Down, _) | (_, None) => format!("The cluster is {word}"),
            (_, Some(slot)) => format!("{slot} is {word}"),
        };
        format!("{} {state} after {}{compared}", ctx.say.tick(), say::span(took))
    });
    Ok(())
}
