//! Faults of links, clocks and disks, under the names that the command line has for them.

use crate::MS;
use crate::command::{self, Words};
use crate::messages::Which;
use crate::stage::Stage;
use plait_base::Slot;
use plait_words::fail::{Fail, Res};
use plait_words::faults::{per_mille, rate, rate_text, signed_span, signed_text};
use plait_world::plan::FaultKind;

pub const VERBS: [&str; 8] =
    ["cut", "slow", "drop", "drop-all", "throttle", "clock", "full-disk", "slow-disk"];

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

/// Reads a fault. Without its option, it is as strong as the console's button makes it.
pub fn parse(verb: &str, words: &mut Words) -> Res<Standing> {
    let mut fault = Standing::default();
    if verb == "drop-all" {
        let rest = words.rest();
        return Ok(Standing {
            text: format!("{verb} {}", rest.join(" ")),
            drops: Some(Which::parse(&rest)?),
            ..fault
        });
    }
    let mut on = words.word("nodes or links")?.to_owned();
    if let ("cut", Ok(slot)) = (verb, command::node(&on)) {
        on = format!("{slot}|{}", command::names(slot.others()));
    }
    let links = |kind: &dyn Fn(u8, u8) -> FaultKind| {
        ways(&on).map(|ways| ways.iter().map(|(from, to)| kind(from.get(), to.get())).collect())
    };
    let nodes = |kind: &dyn Fn(u8) -> FaultKind| {
        command::nodes(&on).map(|nodes| nodes.iter().map(|slot| kind(slot.get())).collect())
    };
    let more;
    (fault.kinds, more) = match verb {
        "cut" => (links(&|from, to| FaultKind::OneWay { from, to })?, String::new()),
        "slow" => {
            let (delay_us, jitter_us) =
                (words.span("--delay", 30 * MS)? / 1000, words.span("--jitter", 0)? / 1000);
            (
                links(&|from, to| FaultKind::Slow { from, to, delay_us, jitter_us })?,
                format!(" by {}±{} ms", delay_us / 1000, jitter_us / 1000),
            )
        }
        "drop" => {
            let share = words.option("--loss", per_mille)?.unwrap_or(200);
            fault.loss = Some((ways(&on)?, share.into()));
            (Vec::new(), format!(" {}% of frames", f64::from(share) / 10.0))
        }
        "throttle" => {
            let bytes_per_s = words.option("--rate", rate)?.unwrap_or(125_000);
            (
                links(&|from, to| FaultKind::Throttle { from, to, bytes_per_s })?,
                format!(" to {}", rate_text(bytes_per_s)),
            )
        }
        "clock" => {
            let by_ms = signed_span(words.word("a shift").unwrap_or("+1h")).map_err(command::wrong)?;
            (
                nodes(&|node| FaultKind::WallJump { node, by_us: by_ms * 1000 })?,
                format!(" {}", signed_text(by_ms)),
            )
        }
        "full-disk" => (nodes(&|node| FaultKind::Full { node })?, String::new()),
        _ => {
            let sync_us = words.span("--delay", 300 * MS)? / 1000;
            (nodes(&|node| FaultKind::SlowDisk { node, sync_us })?, format!(" by {} ms", sync_us / 1000))
        }
    };
    Ok(Standing { text: format!("{verb} {on}{more}"), ..fault })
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
        return id.map_or(Ok("no fault stands".to_owned()), unknown);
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
