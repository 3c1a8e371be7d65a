//! Applies link and clock faults to the nodes, including after restarts and pauses.
//!
//! The active faults determine which rules each node needs. One task per node resends these rules until the
//! node's process confirms them. So a paused node gets new rules when it resumes, and a newly started node
//! gets its rules as soon as it answers.

use super::talk::NodeState;
use super::{State, Supervisor, log};
use crate::faults::{self, Way};
use crate::slot::Slot;
use plait_library::LinkRule;
use std::time::Duration;

/// Delay before retrying a rule that could not be set.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// A change that a node's process has not confirmed yet.
#[derive(Debug, Clone, Copy)]
pub(super) enum Todo {
    Link(Way, LinkRule),
    /// New shift of the node's wall clock, in milliseconds.
    Clock(i64),
}

/// All changes that the node's process has not confirmed yet.
pub(super) fn pending(state: &State, slot: Slot) -> Vec<Todo> {
    let node = &state.contacts[slot.at()];
    let links = faults::rules(&state.faults).into_iter().filter(|(way, _)| way.from == slot);
    let links = links.filter(|(way, rule)| node.applied.get(way).copied().unwrap_or_default() != *rule);
    let shift = Some(faults::shift(&state.faults, slot)).filter(|shift| *shift != node.shifted);
    links.map(|(way, rule)| Todo::Link(way, rule)).chain(shift.map(Todo::Clock)).collect()
}

pub(super) async fn run(supervisor: Supervisor, slot: Slot) {
    let mut changes = supervisor.changed.subscribe();
    loop {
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
        };
        match done {
            Ok(()) => {
                let state = &mut *supervisor.write();
                let node = &mut state.contacts[slot.at()];
                match todo {
                    _ if state.units[slot].starts != starts => {}
                    Todo::Link(way, rule) => drop(node.applied.insert(way, rule)),
                    Todo::Clock(wall_ms) => node.shifted = wall_ms,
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
