//! Shows what one action has done, and how to undo it.

use crate::cli::Ctx;
use crate::say;
use plait_control::fail::Res;
use plait_control::ops::execute::Executed;
use plait_control::ops::failover::Moved;
use plait_control::ops::fault::{Fault, Target};
use plait_control::slot::Slot;
use plait_control::supervise::talk::{self, Done, NodeState};
use plait_control::supervise::{Role, plan};
use plait_words::command::Action;
use serde_json::{Value, json};
use std::time::Duration;

/// Shows a change of the list of faults. `hint` follows its sentence.
pub(crate) fn shown(ctx: &Ctx, verb: &str, done: &Done, hint: String) {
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

fn sentence(ctx: &Ctx, verb: &str, document: Value, text: &str) {
    ctx.say.result(verb, document, || format!("{} {text}.", ctx.say.tick()));
}

fn fault(ctx: &Ctx, fault: &Fault, done: &Done) {
    let Some(target) = fault.target() else {
        let undo = ctx.command(&format!("heal {}", done.faults.first().cloned().unwrap_or_default()));
        shown(ctx, fault.word(), done, format!(" Undo it: {undo}"));
        if let Fault::Cut(_) = fault {
            mention_uncut_servers(ctx);
        }
        return;
    };

    let (on, kind) = (fault.on(), if let Target::Node(_) = target { "node" } else { "unit" });
    let stays = if let Fault::Pause(_) = fault { "paused" } else { "down" };
    let cure = ctx.command(&format!("{} {on}", fault.cure()));
    // `restart` is a stop and a start.
    let text = match ctx.say.is_part && fault.word() == "stop" {
        true => done.text.clone(),
        false => format!("{}. It stays {stays} until {cure}", done.text),
    };
    sentence(ctx, fault.word(), json!({ kind: on, "done": done.text }), &text);
}

fn mention_uncut_servers(ctx: &Ctx) {
    let plan = plan::read(&ctx.place);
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
}

/// Names the nodes that a heal has left down or paused.
async fn healed(ctx: &Ctx, done: &Done) -> Res<()> {
    let mut hint = String::new();
    for node in talk::view(&ctx.place).await?.nodes.iter().filter(|node| node.state != NodeState::Running) {
        let verb = if node.state == NodeState::Paused { "resume" } else { "start" };
        let cure = ctx.command(&format!("{verb} {}", node.slot));
        hint += &format!("\n! {} is still {}: {cure}", node.slot, node.state.word());
    }
    if !hint.is_empty() {
        hint += &format!("\n  to undo everything: {}", ctx.command("heal --all"));
    }
    shown(ctx, "heal", done, hint);
    Ok(())
}

fn powered_off(ctx: &Ctx, nodes: &[Slot], done: &Done) {
    let back = match nodes {
        [one] => ctx.command(&format!("start {one}")),
        _ => ctx.command("up"),
    };
    ctx.say.result("power-off", json!({ "nodes": nodes, "done": done.text }), || {
        format!("{} {}.\n  to bring the power back: {back}", ctx.say.tick(), done.text)
    });
}

fn moved(ctx: &Ctx, Moved { from, to, took, warning }: Moved) {
    let document = json!({ "from": from, "to": to, "took_s": took.as_secs_f64(), "warning": warning });
    ctx.say.result("failover", document, || {
        if from == to {
            return format!("{} {to} is the cache's primary already.", ctx.say.tick());
        }
        let warning =
            warning.map_or_else(String::new, |warning| format!("\n{} {warning}", ctx.say.warn("!")));
        format!(
            "{} The cache's primary moved from {from} to {to} in {}.{warning}",
            ctx.say.tick(),
            say::span(took)
        )
    });
}

fn wiped(ctx: &Ctx, nodes: &[Slot], aside: &[String]) {
    ctx.say.result("wipe", json!({ "nodes": nodes, "aside": aside }), || {
        let names: Vec<String> = nodes.iter().map(Slot::to_string).collect();
        let kept: String = aside.iter().map(|dir| format!("\n  the old files are kept in {dir}")).collect();
        format!(
            "{} No data is left on {}.{kept}\n  next: {}",
            ctx.say.tick(),
            names.join(", "),
            ctx.command("up")
        )
    });
}

pub(super) async fn show(
    ctx: &Ctx,
    action: &Action,
    executed: Executed,
    waited: bool,
    took: Duration,
) -> Res<()> {
    match (executed, action) {
        (Executed::PoweredOff(nodes, done), _) => powered_off(ctx, &nodes, &done),
        (Executed::Moved(how), _) => moved(ctx, how),
        (Executed::Wiped(nodes, aside), _) => wiped(ctx, &nodes, &aside),
        (Executed::Started(up), _) => return crate::verb::up::show(ctx, *up),

        (Executed::Done(done), Action::Fault(made)) => fault(ctx, made, &done),
        (Executed::Done(done), Action::Start(node) | Action::Refill(node)) => {
            let document =
                json!({ "node": node, "done": done.text, "waited": waited, "took_s": took.as_secs_f64() });
            let serves =
                if waited { format!(" and serves after {}", say::span(took)) } else { String::new() };
            sentence(ctx, "start", document, &format!("{}{serves}", done.text));
        }
        (Executed::Done(done), Action::Resume(node)) => {
            sentence(ctx, "resume", json!({ "node": node, "done": done.text }), &done.text);
        }
        (Executed::Done(done), Action::StartUnits(units)) => {
            sentence(ctx, "start", json!({ "unit": units.name, "done": done.text }), &done.text);
        }
        (Executed::Done(done), Action::ResumeUnits(units)) => {
            sentence(ctx, "resume", json!({ "unit": units.name, "done": done.text }), &done.text);
        }
        (Executed::Done(done), _) => healed(ctx, &done).await?,
    }
    Ok(())
}
