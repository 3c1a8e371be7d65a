//! Applies faults of links, clocks and disks to the nodes, including after restarts and pauses.
//!
//! The active faults determine which rules each node needs. One task per node resends these rules until the
//! node's process confirms them. So a paused node gets new rules when it resumes, and a newly started node
//! gets its rules as soon as it answers. A node that a full disk has ended is started when that fault is undone.

use super::end::UNFIT;
use super::talk::NodeState;
use super::{State, Supervisor, log};
use crate::faults::{self, Way};
use crate::slot::Slot;
use plait_library::{DiskRule, LinkRule};
use std::time::Duration;

/// Delay before retrying a rule that could not be set.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// A change that a node's process has not confirmed yet.
#[derive(Debug, Clone, Copy)]
pub(super) enum Todo {
    Link(Way, LinkRule),
    /// New shift of the node's wall clock, in milliseconds.
    Clock(i64),
    Disk(DiskRule),
}

/// All changes that the node's process has not confirmed yet.
pub(super) fn pending(state: &State, slot: Slot) -> Vec<Todo> {
    let node = &state.contacts[slot.at()];
    let links = faults::rules(&state.faults).into_iter().filter(|(way, _)| way.from == slot);
    let links = links.filter(|(way, rule)| node.applied.get(way).copied().unwrap_or_default() != *rule);
    let shift = Some(faults::shift(&state.faults, slot)).filter(|shift| *shift != node.shifted);
    let disk = Some(faults::disk(&state.faults, slot)).filter(|rule| *rule != node.disk);
    let links = links.map(|(way, rule)| Todo::Link(way, rule));
    links.chain(shift.map(Todo::Clock)).chain(disk.map(Todo::Disk)).collect()
}

/// True if a full disk has ended the node, and that fault is undone.
pub(super) fn has_space_again(state: &State, slot: Slot) -> bool {
    let node = &state.units[slot];
    (node.state, node.exit_code) == (NodeState::Crashed, Some(UNFIT))
        && state.contacts[slot.at()].filled == Some(node.starts)
        && !faults::disk(&state.faults, slot).full
}

/// Notes that the node's disk is full, or starts the node if it no longer is.
fn follow_space(supervisor: &Supervisor, slot: Slot) {
    if faults::disk(&supervisor.read().faults, slot).full {
        let state = &mut *supervisor.write();
        state.contacts[slot.at()].filled = Some(state.units[slot].starts);
    } else if has_space_again(&supervisor.read(), slot) {
        supervisor.write().contacts[slot.at()].filled = None;
        if let Err(fail) = supervisor.start(slot, false, false) {
            log(&format!("{slot} was not started: {fail}"));
        }
        supervisor.change();
    }
}

pub(super) async fn run(supervisor: Supervisor, slot: Slot) {
    let mut changes = supervisor.changed.subscribe();
    loop {
        follow_space(&supervisor, slot);
        let (todo, admin, starts) = {
            let state = supervisor.read();
            let node = &state.units[slot];
            let todo = if node.state == NodeState::Running { pending(&state, slot) } else { Vec::new() };
            (todo, state.contacts[slot.at()].admin.clone(), node.starts)
        };
        let (Some(todo), Some(admin)) = (todo.first().copied(), admin) else {
            if changes.changed().await.is_err() {
                return;
            }
            continue;
        };
        let done = match todo {
            Todo::Link(way, rule) => admin.set_link(way.to.get(), rule).await,
            Todo::Clock(wall_ms) => admin.set_clock(wall_ms).await,
            Todo::Disk(rule) => admin.set_disk(rule).await,
        };
        match done {
            Ok(()) => {
                let state = &mut *supervisor.write();
                let node = &mut state.contacts[slot.at()];
                match todo {
                    _ if state.units[slot].starts != starts => {}
                    Todo::Link(way, rule) => drop(node.applied.insert(way, rule)),
                    Todo::Clock(wall_ms) => node.shifted = wall_ms,
                    Todo::Disk(rule) => node.disk = rule,
                }
            }
            Err(why) => {
                log(&format!("{slot} has not taken {todo:?}: {why}"));
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            }
        }
        supervisor.change();
    }
}
