//! Names the fault behind a node's refusal, if the supervisor knows one.

use crate::context::Context;
use crate::fail::Fail;
use crate::faults;
use crate::slot::Slot;
use crate::supervise::talk::{self, NodeState, View};

/// Adds the cause to the failure of a request to `slot`, and replaces its advice. `other` gives the same request for
/// another node. The failure stays as it is if no fault explains it.
pub async fn explain(ctx: &Context, slot: Slot, fail: Fail, other: impl Fn(Slot) -> String) -> Fail {
    let Ok(view) = talk::view(&ctx.place).await else { return fail };
    let Some((found, mend)) = cause(&view, slot) else { return fail };
    let works = |node: &Slot| cause(&view, *node).is_none();
    let ask =
        slot.others().find(works).map(|node| format!("ask another node: {}", ctx.command(&other(node))));
    let next = ask.into_iter().chain([format!("end the fault: {}", ctx.command(&mend))]).collect();
    Fail { why: joined(&found, &fail.why), next, ..fail }
}

/// The cause, and then the node's own words. If these only repeat that it is cut off, their error number is enough.
fn joined(cause: &str, refusal: &str) -> String {
    if !cause.contains("is cut off") || !refusal.contains("this node does not serve now") {
        return format!("{cause}\n{refusal}");
    }
    match refusal.rfind("(error ") {
        Some(at) => format!("{cause} {}", &refusal[at..]),
        None => cause.to_owned(),
    }
}

/// True if a fault keeps this node from serving.
pub(super) fn is_hindered(view: &View, slot: Slot) -> bool {
    cause(view, slot).is_some()
}

/// The faults that cut the link between two nodes, in either direction.
fn cuts(view: &View, slot: Slot, other: Slot) -> impl Iterator<Item = &faults::Fault> {
    let between = move |way: &faults::Way| [(slot, other), (other, slot)].contains(&(way.from, way.to));
    view.faults.iter().filter(move |fault| fault.rule.cut && fault.ways.iter().any(between))
}

/// True if a wait for this node is in vain, because it is cut off from both others. A user who has given a timeout may
/// heal that meanwhile.
pub(super) fn is_waiting_in_vain(ctx: &Context, view: &View, slot: Slot) -> bool {
    let is_cut_off = slot.others().all(|other| cuts(view, slot, other).next().is_some());
    is_cut_off && view.nodes.len() > 1 && ctx.timeout.is_none()
}

/// Adds what keeps a started node from serving, and the command that ends it, if the supervisor knows. A node that
/// joins may need both other nodes.
pub(super) fn name_obstacle(ctx: &Context, view: &View, slot: Slot, fail: Fail) -> Fail {
    let mut nodes = [slot].into_iter().chain(slot.others()).filter(|_| view.nodes.len() > 1);
    match nodes.find_map(|node| cause(view, node)) {
        Some((found, mend)) => Fail { why: format!("{found}\n{}", fail.why), ..fail }
            .next(format!("end the fault: {}", ctx.command(&mend))),
        None => fail,
    }
}

/// Why a node can't serve, and the command that ends this.
fn cause(view: &View, slot: Slot) -> Option<(String, String)> {
    match view.node(slot).state {
        NodeState::Running => {}
        NodeState::Unreachable => return Some((format!("{slot} is unreachable"), "status".to_owned())),
        NodeState::Paused => return Some((format!("{slot} is paused"), format!("resume {slot}"))),
        NodeState::Crashed if faults::disk(&view.faults, slot).full => {
            return Some((format!("the disk of {slot} is full"), "heal".to_owned()));
        }
        state => return Some((format!("{slot} is {}", state.word()), format!("start {slot}"))),
    }
    let cuts = |other: Slot| cuts(view, slot, other);
    let is_down = |other: Slot| view.node(other).state != NodeState::Running;
    if !slot.others().all(|other| is_down(other) || cuts(other).next().is_some()) {
        return None;
    }
    let mut reasons: Vec<String> =
        slot.others().flat_map(cuts).map(|fault| format!("fault {}: {}", fault.id, fault.text)).collect();
    reasons.dedup();
    let mend = if reasons.is_empty() { "up" } else { "heal" };
    let down = slot.others().filter(|other| is_down(*other));
    reasons.extend(down.map(|other| format!("{other} is {}", view.node(other).state.word())));
    let cause = format!(
        "{slot} is cut off from the majority ({}).\nIt may have missed writes, so it refuses instead of answering with old data.",
        reasons.join("; ")
    );
    Some((cause, mend.to_owned()))
}
