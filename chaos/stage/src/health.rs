//! The state of the simulated cluster as `plait status` tells it. Looking sends no message.

use crate::nodes;
use crate::stage::Stage;
use plait_base::Slot;
use plait_words::notice::{Level, Seen};
use plait_world::plan::FaultKind;
use serde_json::{Value, json};

/// The shift of a node's clock, in milliseconds.
pub fn shift(stage: &Stage, slot: Slot) -> i64 {
    let by = |(_, kind): (usize, &FaultKind)| match *kind {
        FaultKind::WallJump { node, by_us } if node == slot.get() => by_us / 1000,
        _ => 0,
    };
    stage.world.standing().map(by).sum()
}

pub fn seen(stage: &Stage, slot: Slot) -> Seen {
    let has = |name: &str| {
        stage.world.standing().any(|(_, kind)| kind.name() == name && kind.slots() == [slot.get()])
    };
    Seen {
        slot: plait_words::slot::Slot::ALL[slot.at()],
        process: nodes::process(stage, slot),
        answers: true,
        serves: stage.serves(slot),
        is_cut_off: stage.is_cut_off(slot),
        has_full_disk: has("full"),
        has_slow_disk: has("slow_disk"),
        has_wrong_clock: shift(stage, slot) != 0,
    }
}

/// True if a write that began now would be confirmed without an election and without the end of a lease. It is computed
/// from the world, so that looking sends nothing.
fn confirms(stage: &Stage) -> bool {
    let (world, slots) = (&stage.world, stage.world.plan().slots());
    let Some((leader, node)) = stage.leader().and_then(|slot| Some((slot, world.node(slot)?))) else {
        return false;
    };
    let stores = |slot: Slot| stage.status(slot).is_some() && !seen(stage, slot).has_full_disk;
    let is_linked =
        |slot: Slot| slot == leader || !(world.is_cut(leader, slot) || world.is_cut(slot, leader));

    let (helping, missing): (Vec<Slot>, Vec<Slot>) =
        slots.iter().partition(|slot| stores(**slot) && is_linked(**slot));
    let is_awaited =
        |slot: &Slot| !seen(stage, *slot).has_full_disk && node.awaits(world.node_now(leader), *slot);
    stage.serves(leader) && 2 * helping.len() > slots.len() && !missing.iter().any(is_awaited)
}

pub fn notice(stage: &Stage) -> (Level, String) {
    let nodes: Vec<Seen> = stage.world.plan().slots().iter().map(|slot| seen(stage, *slot)).collect();
    plait_words::notice::notice(&nodes, !stage.faults.is_empty(), confirms(stage))
}

/// The command `status`.
pub fn status(stage: &Stage) -> Value {
    let (level, mut done) = notice(stage);
    let nodes = Slot::ALL.map(|slot| {
        let Some(it) = stage.status(slot) else { return json!({ "serves": false, "leads": false }) };
        let (term, synced, committed) = (it.term, it.durable_index, it.commit_index);
        done += &format!("\n{slot}: term {term}, synced {synced}, committed {committed}");
        json!({
            "serves": stage.serves(slot), "leads": it.leader == Some(slot), "term": term, "synced": synced, "committed": committed,
            "uncommitted": synced.saturating_sub(committed), "account": { "galera_compat": it.galera_compat, "cache_classic": it.cache_classic },
        })
    });
    json!({ "done": done, "available": level != Level::Down, "leader": stage.leader().map(|slot| slot.to_string()), "nodes": nodes })
}
