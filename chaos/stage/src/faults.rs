//! Faults of links, clocks and disks, under the names that the command line has for them.

use crate::MS;
use crate::command;
use crate::messages::Which;
use crate::stage::Stage;
use plait_base::Slot;
use plait_words::fail::{Fail, Res};
use plait_words::fault::{Fault, Links};
use plait_words::slot::Slot as Node;
use plait_world::plan::FaultKind;
use std::time::Duration;

#[derive(Debug, Default, Clone)]
pub struct Standing {
    pub id: String,
    pub text: String,
    kinds: Vec<FaultKind>,
    /// The links that lose a share of their frames, and that share in thousandths.
    loss: Option<(Vec<(Slot, Slot)>, u64)>,
    /// The messages that are all lost.
    pub drops: Option<Which>,
    /// The positions of its parts in the plan.
    parts: Vec<usize>,
}

pub fn ways(links: &str) -> Res<Vec<(Slot, Slot)>> {
    Ok(plait_words::faults::ways(links)?
        .iter()
        .map(|way| (command::slot(way.from), command::slot(way.to)))
        .collect())
}

/// Reads `drop-all`, which only the playground has.
pub fn of_messages(words: &[String]) -> Res<Standing> {
    Ok(Standing {
        text: format!("drop-all {}", words.join(" ")),
        drops: Some(Which::parse(words)?),
        ..Standing::default()
    })
}

/// The parts of a fault in the simulated world. A fault of processes has none.
pub fn standing(fault: &Fault) -> Res<Standing> {
    let ways = |links: &Links| {
        links.ways().iter().map(|way| (command::slot(way.from), command::slot(way.to))).collect::<Vec<_>>()
    };
    let on_links = |links: &Links, kind: &dyn Fn(u8, u8) -> FaultKind| {
        ways(links).iter().map(|(from, to)| kind(from.get(), to.get())).collect()
    };
    let on_nodes =
        |nodes: &[Node], kind: &dyn Fn(u8) -> FaultKind| nodes.iter().map(|slot| kind(slot.get())).collect();
    let us = |span: &Duration| command::nanoseconds(*span).map(|ns| ns / 1000);

    let mut standing = Standing { text: fault.text(), ..Standing::default() };
    match fault {
        Fault::Kill(_) | Fault::Stop(_) | Fault::Pause(_) | Fault::PowerOff(_) => {}
        Fault::Cut(links) => standing.kinds = on_links(links, &|from, to| FaultKind::OneWay { from, to }),
        Fault::Slow { links, delay, jitter } => {
            let (delay_us, jitter_us) = (us(delay)?, us(jitter)?);
            standing.kinds = on_links(links, &|from, to| FaultKind::Slow { from, to, delay_us, jitter_us });
        }
        Fault::Drop { links, per_mille } => standing.loss = Some((ways(links), (*per_mille).into())),
        Fault::Throttle { links, bytes_per_s } => {
            standing.kinds =
                on_links(links, &|from, to| FaultKind::Throttle { from, to, bytes_per_s: *bytes_per_s });
        }
        Fault::Clock { nodes, by_ms } => {
            standing.kinds = on_nodes(nodes, &|node| FaultKind::WallJump { node, by_us: by_ms * 1000 })
        }
        Fault::FullDisk(nodes) => standing.kinds = on_nodes(nodes, &|node| FaultKind::Full { node }),
        Fault::SlowDisk { nodes, delay } => {
            let sync_us = us(delay)?;
            standing.kinds = on_nodes(nodes, &|node| FaultKind::SlowDisk { node, sync_us });
        }
    }
    Ok(standing)
}

pub fn make(stage: &mut Stage, mut fault: Standing) -> Res<String> {
    // A simulated disk has one fault of each kind.
    let disk = |kind: &FaultKind| {
        matches!(kind, FaultKind::Full { .. } | FaultKind::SlowDisk { .. })
            .then(|| (kind.name(), kind.slots()))
    };
    let is_same = |old: &&Standing| {
        old.kinds.iter().filter_map(disk).any(|old| fault.kinds.iter().filter_map(disk).any(|new| new == old))
    };
    if let Some(old) = stage.faults.iter().find(is_same) {
        return Err(
            Fail::state("this disk has that fault already", &old.text).next(format!("heal {}", old.id))
        );
    }
    stage.faults_made += 1;
    fault.id = format!("f{}", stage.faults_made);
    stage.tell("cluster", "fault_made", &[("id", fault.id.clone()), ("fault", fault.text.clone())]);
    fault.parts = fault.kinds.iter().map(|kind| stage.world.begin_fault(kind.clone())).collect();
    if fault.kinds.is_empty() {
        let (ways, per_mille) = fault.loss.clone().unwrap_or_default();
        fault.parts.push(stage.world.begin_loss(&ways, per_mille));
    }
    let done = format!("{}: {}", fault.id, fault.text);
    stage.faults.push(fault);
    Ok(done)
}

/// The faults of an opened plan that stand, each with its id and its text.
pub fn planned(stage: &Stage) -> impl Iterator<Item = (usize, String, String)> {
    stage
        .world
        .standing()
        .filter_map(|(at, kind)| Some((at, format!("p{}", stage.watch.planned.get(at)?.id), kind.say())))
}

/// Ends the faults of a node's links, clock and disk.
pub fn heal_node(stage: &mut Stage, slot: Slot) -> Res<()> {
    let touches = |fault: &&Standing| {
        let mut lossy = fault.loss.iter().flat_map(|(ways, _)| ways);
        fault.kinds.iter().any(|kind| kind.slots().contains(&slot.get()))
            || lossy.any(|(from, to)| [from, to].contains(&&slot))
    };
    let ids: Vec<String> = stage.faults.iter().filter(touches).map(|fault| fault.id.clone()).collect();
    ids.iter().try_for_each(|id| heal(stage, Some(id)).map(drop))
}

/// Ends one fault, or all.
pub fn heal(stage: &mut Stage, id: Option<&str>) -> Res<String> {
    let is_meant = |own: &str| id.is_none_or(|id| id == own);
    let planned = planned(stage).map(|(at, id, _)| Standing { id, parts: vec![at], ..Standing::default() });
    let mut healed: Vec<Standing> = planned.filter(|fault| is_meant(&fault.id)).collect();
    healed.extend(stage.faults.extract_if(.., |fault| is_meant(&fault.id)));
    if healed.is_empty() {
        let unknown = |id| {
            Err(Fail::state(format!("there is no fault {id}"), "it may be healed already")
                .next("heal all: heal"))
        };
        return id.map_or(Ok("there was no fault to heal".to_owned()), unknown);
    }
    let now_ms = stage.now() / MS;
    for fault in &mut healed {
        for kind in &fault.kinds {
            if let FaultKind::WallJump { node, by_us } = *kind {
                fault.parts.push(stage.world.begin_fault(FaultKind::WallJump { node, by_us: -by_us }));
            }
        }
        for part in &fault.parts {
            stage.world.end_fault(*part);
            stage.watch.planned.get_mut(*part).into_iter().for_each(|planned| planned.until_ms = now_ms);
        }
    }
    let ids = healed.iter().map(|fault| &*fault.id).collect::<Vec<_>>().join(", ");
    stage.tell("cluster", "faults_healed", &[("faults", ids.clone())]);
    Ok(format!("healed {ids}"))
}
