//! `plait wait` returns when the cluster has reached a given state, so that scripts need no sleeps.

use crate::cli::Ctx;
use crate::say;
use clap::ValueEnum;
use plait_control::fail::{Fail, Res, nearest};
use plait_control::ops::wait::{self, What};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, NodeState};
use plait_words::command::Named;
use serde_json::json;

#[derive(Debug, clap::Args)]
pub struct WaitArgs {
    /// The state, which may also stand without --for [default: ready]
    #[arg(long = "for", value_enum)]
    what: Option<What>,
    /// One node only
    #[arg(value_name = "NODE", value_parser = operand, num_args = 0..=2)]
    operands: Vec<Operand>,
}

#[derive(Debug, Clone)]
enum Operand {
    State(What),
    Node(Named<Slot>),
}

fn operand(word: &str) -> Res<Operand> {
    What::from_str(word, false).map(Operand::State).or_else(|_| {
        word.parse().map(Operand::Node).map_err(|fail| {
            let states = What::value_variants().iter().map(|state| state.word());
            nearest(word, states).map_or(fail, |near| {
                Fail::usage(format!("there is no state '{word}'"), "a state or a node must stand here")
                    .next(format!("did you mean {near}?"))
            })
        })
    })
}

pub async fn run(ctx: &Ctx, args: &WaitArgs) -> Res<()> {
    let (what, node) = match (&args.operands[..], args.what) {
        ([], what) => (what.unwrap_or(What::Ready), None),
        ([Operand::Node(node)], what) => (what.unwrap_or(What::Ready), Some(node)),
        ([Operand::State(what)], None) => (*what, None),
        ([Operand::State(what), Operand::Node(node)], None) => (*what, Some(node)),
        _ => {
            let fail =
                Fail::usage("`plait wait` has too many words", "it takes one state, and then one node");
            return Err(fail.next("for example: plait wait ready n2"));
        }
    };
    until(ctx, what, ctx.node(node).await?).await
}

/// Says that a wait for all nodes can't end by itself.
async fn mention_absent_node(ctx: &Ctx) {
    let Ok(view) = talk::view(&ctx.place).await else { return };
    let Some(node) = view.nodes.iter().find(|node| node.state != NodeState::Running) else { return };

    let (slot, state) = (node.slot, node.state.word());
    let (heal, available) = (ctx.command("heal --all"), ctx.command("wait --for available"));
    ctx.say.note(&format!("{slot} is {state}, and this waits for all nodes. To bring it back: {heal}. To wait only for writes: {available}"));
}

pub(super) async fn until(ctx: &Ctx, what: What, node: Option<Slot>) -> Res<()> {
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
