//! The site's part of the first sentence of `plait status` and of the console.
//!
//! It uses only what the supervisor knows and asks no program, so the console can call it for each frame.

use super::{sentence, unit};
use crate::layout::Layout;
use plait_control::context::Context;
use plait_control::supervise::talk::{NodeState, UnitView, View};
use serde::Serialize;

/// A fault of the site that the state of the nodes does not show.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Trouble {
    /// True if a visitor can still reach the application.
    pub serves: bool,
    pub sentence: String,
}

/// Returns `None` if no site runs, or if it serves and lacks only units that have failed with their node.
pub fn trouble(ctx: &Context, view: &View, units: &[UnitView]) -> Option<Trouble> {
    let planned = || units.iter().filter(|one| one.planned);
    let is_out = |one: &&UnitView| one.state != NodeState::Running || !one.ready;
    planned().find(is_out)?;
    let all: Vec<_> = planned().map(|one| unit(one, None, None)).collect();
    let (serves, _) = sentence(&Layout::load(ctx).ok()?, &all);
    let is_alone = |one: &&UnitView| one.owner.is_none_or(|slot| view.node(slot).state == NodeState::Running);
    let lacks = planned().filter(is_out).filter(|one| !serves || is_alone(one));
    let lacks = lacks.map(|one| one.name.as_str()).collect::<Vec<_>>();
    let names = match &lacks[..] {
        [] => return None,
        [a, b, c, rest @ ..] if rest.len() > 1 => format!("{a}, {b}, {c} and {} more units", rest.len()),
        few => few.join(", "),
    };
    let sentence = match serves {
        true => format!("The site serves, without {names}."),
        false => format!("The site does not serve: it lacks {names}."),
    };
    Some(Trouble { serves, sentence })
}
