//! `plait kill`, `start`, `stop`, `pause` and `resume` for one unit of the site.

use crate::cli::Ctx;
use plait_control::fail::{Fail, Res};
use plait_control::ops::unit;
use plait_control::slot::Slot;
use plait_control::supervise::talk::Deed;
use serde_json::json;

/// A node with all its units, or one unit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    Node(Slot),
    Unit(String),
}

impl From<Slot> for Target {
    fn from(slot: Slot) -> Target {
        Target::Node(slot)
    }
}

impl std::str::FromStr for Target {
    type Err = Fail;

    fn from_str(text: &str) -> Res<Target> {
        if plait_site::is_unit_name(text) {
            Ok(Target::Unit(text.to_owned()))
        } else {
            text.parse().map(Target::Node)
        }
    }
}

pub async fn act(ctx: &Ctx, name: &str, deed: Deed, wait: bool) -> Res<()> {
    let done = unit::act(&ctx.control(), name, deed).await?;
    if wait {
        unit::ready(&ctx.control(), |unit| unit.name == name, |_| {}).await?;
    }
    let until =
        |state: &str, verb: &str| format!(" It {state} until {}.", ctx.command(&format!("{verb} {name}")));
    let (verb, hint) = match deed {
        Deed::Kill => ("kill", until("stays down", "start")),
        Deed::Stop => ("stop", until("stays down", "start")),
        Deed::Pause => ("pause", until("is frozen", "resume")),
        Deed::Resume => ("resume", String::new()),
        Deed::Start => ("start", String::new()),
    };
    ctx.say.result(verb, json!({ "unit": name, "done": done.text }), || {
        format!("{} {}.{hint}", ctx.say.tick(), done.text)
    });
    Ok(())
}
