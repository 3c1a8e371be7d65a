//! Faults for real processes, chosen from a seed or read from a plan of the simulator.
//!
//! Invariant: faults from a seed affect one node at a time, and each is undone before the next begins. The `n`th fault
//! has its own random numbers, so it stays the same if the run becomes longer or an earlier fault changes.

use plait_base::Draws;
use plait_control::fail::{Fail, Res};
pub use plait_control::ops::fault::WORDS;
use plait_control::ops::fault::{Fault as Real, Links, Target, word_of};
use plait_control::slot::Slot;
use plait_trial::schedule::Strike;
use plait_world::plan::{BadPlan, Fault as WorldFault, FaultKind, Plan, fields};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::time::Duration;

pub const SCHEMA: &str = "plait.live-plan/1";

/// Number of nodes in a cluster of Plait.
const NODES: u64 = 3;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Fault {
    pub id: u32,
    pub at_ms: u64,
    pub until_ms: u64,
    #[serde(flatten)]
    pub kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Kind {
    /// A fault that the simulator has too.
    World(FaultKind),
    Node(NodeLinks),
    Process(Process),
    /// A fault as its command, as in `slow n1-n2 --delay 80ms`.
    Command {
        command: String,
    },
}

/// A fault of a process that the simulator does not have.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Process {
    /// The node is stopped in order.
    Stop { node: u8 },
}

/// A fault on all links of one node, in both directions.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind")]
pub enum NodeLinks {
    #[serde(rename = "slow_node")]
    Slow { node: u8, delay_ms: u64, jitter_ms: u64 },
    #[serde(rename = "lossy_node")]
    Lossy { node: u8, per_mille: u64 },
    #[serde(rename = "throttled_node")]
    Throttled { node: u8, bytes_per_s: u64 },
}

/// A planned fault that can't be injected into real processes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LeftOut {
    pub id: u32,
    pub kind: String,
    pub why: &'static str,
}

fn slot(node: u8) -> Result<Slot, &'static str> {
    Slot::ALL.get(usize::from(node).wrapping_sub(1)).copied().ok_or("there is no such node")
}

fn links(from: u8, sign: &str, to: u8) -> Result<Links, &'static str> {
    format!("n{from}{sign}n{to}").parse().map_err(|_| "there is no such link")
}

/// Several faults that count as one.
fn several(word: &'static str, on: &str, faults: impl Into<Vec<Real>>) -> Strike {
    Strike { word, on: on.to_owned(), faults: faults.into(), ..Strike::default() }
}

impl Kind {
    pub fn name(&self) -> String {
        match self {
            Kind::World(kind) => kind.name().to_owned(),
            Kind::Command { command } => command.clone(),
            Kind::Process(Process::Stop { .. }) => "stop".to_owned(),
            Kind::Node(NodeLinks::Slow { .. }) => "slow_node".to_owned(),
            Kind::Node(NodeLinks::Lossy { .. }) => "lossy_node".to_owned(),
            Kind::Node(NodeLinks::Throttled { .. }) => "throttled_node".to_owned(),
        }
    }

    /// Returns this fault for real processes, or the reason why they can't have it.
    pub fn strike(&self) -> Result<Strike, &'static str> {
        let (ms, one) = (Duration::from_millis, |node| slot(node).map(Target::Node));
        let each = |fault: fn(Target) -> Real| Slot::ALL.map(|slot| fault(Target::Node(slot)));
        let lossy = |links, per_mille: u64| Real::Drop { links, per_mille: per_mille.min(1_000) as u32 };
        let fault = match *self {
            Kind::Command { ref command } => {
                command.parse().map_err(|_| "it is not the command of a fault")?
            }
            Kind::Process(Process::Stop { node }) => Real::Stop(one(node)?),
            Kind::Node(NodeLinks::Slow { node, delay_ms, jitter_ms }) => {
                Real::Slow { links: Links::around(slot(node)?), delay: ms(delay_ms), jitter: ms(jitter_ms) }
            }
            Kind::Node(NodeLinks::Lossy { node, per_mille }) => lossy(Links::around(slot(node)?), per_mille),
            Kind::Node(NodeLinks::Throttled { node, bytes_per_s }) => {
                Real::Throttle { links: Links::around(slot(node)?), bytes_per_s }
            }
            Kind::World(FaultKind::Loss { per_mille }) => {
                return Ok(several(
                    "drop",
                    "all links",
                    ["n1|n2,n3", "n2-n3"].map(|it| lossy(it.parse().expect("these are links"), per_mille)),
                ));
            }
            Kind::World(FaultKind::KillAll {}) => return Ok(several("kill", "n1,n2,n3", each(Real::Kill))),
            Kind::World(FaultKind::Upgrade { clean, .. }) => {
                let faults = each(if clean { Real::Stop } else { Real::Kill });
                return Ok(Strike { in_turn: true, ..several("upgrade", "n1,n2,n3", faults) });
            }
            Kind::World(ref kind) => Kind::real(kind)?,
        };
        Ok(Strike::of(fault))
    }

    fn real(kind: &FaultKind) -> Result<Real, &'static str> {
        Ok(match *kind {
            FaultKind::Partition { node } => Real::Cut(Links::around(slot(node)?)),
            FaultKind::Cut { a, b } => Real::Cut(links(a, "-", b)?),
            FaultKind::OneWay { from, to } => Real::Cut(links(from, ">", to)?),
            FaultKind::Slow { delay_us, jitter_us, .. } if delay_us + jitter_us < 1_000 => {
                return Err("a delay between real nodes is at least 1 ms");
            }
            FaultKind::Slow { from, to, delay_us, jitter_us } => {
                let [delay, jitter] =
                    [delay_us / 1_000, jitter_us.div_ceil(1_000)].map(Duration::from_millis);
                Real::Slow { links: links(from, ">", to)?, delay, jitter }
            }
            FaultKind::Throttle { from, to, bytes_per_s } => {
                Real::Throttle { links: links(from, ">", to)?, bytes_per_s }
            }
            FaultKind::Kill { node } => Real::Kill(Target::Node(slot(node)?)),
            FaultKind::Crash { node } => Real::PowerOff(Some(slot(node)?)),
            FaultKind::PowerOff { .. } => Real::PowerOff(None),
            FaultKind::Pause { node } => Real::Pause(Target::Node(slot(node)?)),
            FaultKind::WallJump { by_us, .. } if by_us.abs() < 1_000 => {
                return Err("a shift of a real clock is at least 1 ms");
            }
            FaultKind::WallJump { node, by_us } => {
                Real::Clock { nodes: vec![slot(node)?], by_ms: by_us / 1_000 }
            }
            FaultKind::Loss { .. } | FaultKind::KillAll {} | FaultKind::Upgrade { .. } => {
                unreachable!("each is several faults")
            }
            FaultKind::Sleep {} => return Err("real nodes are paused one at a time; use `pause`"),
            FaultKind::Flip { .. } => return Err("TCP does not deliver changed bits"),
            FaultKind::Full { node } => Real::FullDisk(vec![slot(node)?]),
            FaultKind::SlowDisk { node, sync_us } => Real::SlowDisk {
                nodes: vec![slot(node)?],
                delay: Duration::from_millis(sync_us.div_ceil(1_000)),
            },
            FaultKind::Clog { .. } => {
                return Err("a real link can delay or lose frames, but not hold them back");
            }
            FaultKind::Duplicate { .. } => return Err("TCP delivers once"),
            FaultKind::Reorder { .. } => return Err("TCP delivers in order"),
            FaultKind::Torn { .. } | FaultKind::CrashOn { .. } => {
                return Err(
                    "a real process can't be stopped at a certain output; for a power loss at a certain time use `power-off` with a node",
                );
            }
            FaultKind::SlowCpu { .. } => return Err("a real process can't be slowed"),
            FaultKind::SyncError { .. } => {
                return Err("a real disk can be made full or slow, but no single sync fails");
            }
            FaultKind::SmallDisk { .. } => {
                return Err(
                    "a real disk can't shrink; start the cluster with `--set host.disk_bytes_max=SIZE`",
                );
            }
            FaultKind::LowMemory { .. } => {
                return Err(
                    "real memory can't shrink; start the cluster with `--set host.memory_bytes_max=SIZE`",
                );
            }
            FaultKind::SlowTransfer { .. } => {
                return Err("a real snapshot is slowed only with its link; use `throttle`");
            }
            FaultKind::Wipe { .. }
            | FaultKind::WipeNext { .. }
            | FaultKind::ForcedWipe { .. }
            | FaultKind::OldCopy { .. } => {
                return Err("the data of a real node is not removed or replaced");
            }
            FaultKind::Rot { .. }
            | FaultKind::Misdirect { .. }
            | FaultKind::MarkedEnd { .. }
            | FaultKind::PackRot { .. }
            | FaultKind::PackSyncError { .. }
            | FaultKind::KvError { .. }
            | FaultKind::KvRot { .. } => {
                return Err("the files of a real node are not damaged");
            }
            FaultKind::ClockRate { .. } => {
                return Err("the speed of a real clock can't be set for one process");
            }
            FaultKind::CrashLoop { .. } => {
                return Err("a real node takes longer to start than the loop allows");
            }
            FaultKind::BadEntry { .. } => {
                return Err("an entry that ends its process can't be put into a real log");
            }
        })
    }
}

/// Chooses the faults for a run of length `span`: one fault per interval of length `every`.
pub fn draw(seed: u64, words: &[String], every: Duration, span: Duration) -> Res<Vec<Fault>> {
    if let Some(word) = words.iter().find(|word| word_of(word).is_none()) {
        return Err(Fail::usage(
            format!("there is no fault '{word}'"),
            format!("the faults for real processes are {}", WORDS.join(", ")),
        )
        .next("--faults kill,pause,cut,slow"));
    }
    let every_ms = every.as_millis() as u64;
    if every_ms < 100 {
        return Err(Fail::usage("--every is too short", "a killed process needs longer to come back")
            .next("--every 10s"));
    }
    let mut faults = Vec::new();
    if words.is_empty() {
        return Ok(faults);
    }
    for id in 0.. {
        let mut draws = Draws::new(seed, "live-fault", u64::from(id));
        // The kinds take turns, so that each is tried before any is tried twice.
        let word = words[(seed.wrapping_add(id.into()) % words.len() as u64) as usize].clone();
        let at_ms = u64::from(id) * every_ms + every_ms * draws.between(100, 300) / 1_000;
        let until_ms = at_ms + every_ms * draws.between(200, 450) / 1_000;
        if until_ms > span.as_millis() as u64 {
            return Ok(faults);
        }
        faults.push(Fault {
            id,
            at_ms,
            until_ms,
            kind: kind(word_of(&word).expect("it was checked"), &mut draws),
        });
    }
    unreachable!("each period begins later than the one before")
}

fn kind(word: &str, draws: &mut Draws) -> Kind {
    let node = draws.between(1, NODES) as u8;
    let other = (node - 1 + draws.between(1, NODES - 1) as u8) % NODES as u8 + 1;
    Kind::World(match word {
        "kill" => FaultKind::Kill { node },
        "stop" => return Kind::Process(Process::Stop { node }),
        "power-off" => FaultKind::Crash { node },
        "pause" => FaultKind::Pause { node },
        "cut" => match draws.below(4) {
            0 => FaultKind::Cut { a: node, b: other },
            1 => FaultKind::OneWay { from: node, to: other },
            _ => FaultKind::Partition { node },
        },
        "clock" => {
            let ms = draws.between(100, 3_600_000) as i64;
            FaultKind::WallJump { node, by_us: if draws.chance(500) { ms } else { -ms } * 1_000 }
        }
        "full-disk" => FaultKind::Full { node },
        "slow-disk" => FaultKind::SlowDisk { node, sync_us: draws.between(8, 300) * 1_000 },
        "slow" => {
            let (delay_ms, jitter_ms) = (draws.between(5, 200), draws.between(0, 50));
            return Kind::Node(NodeLinks::Slow { node, delay_ms, jitter_ms });
        }
        "drop" => return Kind::Node(NodeLinks::Lossy { node, per_mille: draws.between(10, 300) }),
        "throttle" => {
            let bytes_per_s = draws.between(2_000, 200_000);
            return Kind::Node(NodeLinks::Throttled { node, bytes_per_s });
        }
        other => unreachable!("'{other}' was refused before"),
    })
}

/// Reads the faults of a plan, and its length in milliseconds.
pub fn read(text: &str, file: &str) -> Res<(Vec<Fault>, u64)> {
    let no_plan = |why: String| {
        Fail::usage(format!("{file} is not a valid plan"), why)
            .next("take one that `plait chaos run --seed N --print-plan` wrote, or a former run's plan.json")
    };
    let mut value: Value =
        serde_json::from_str(text).map_err(|why| no_plan(format!("this is not JSON: {why}")))?;
    if value["schema"] != SCHEMA {
        let plan = Plan::parse(text).map_err(|why| no_plan(why.to_string()))?;
        let fault = |f: WorldFault| Fault {
            id: f.id,
            at_ms: f.at_ms,
            until_ms: f.until_ms,
            kind: Kind::World(f.kind),
        };
        return Ok((plan.faults.into_iter().map(fault).collect(), plan.span_ms));
    }

    fields::number_nodes(&mut value["faults"]);
    let saved: SavedPlan = fields::read(&value).map_err(no_plan)?;
    let mut faults = Vec::new();
    for (at, entry) in saved.faults.iter().enumerate() {
        let bad = |why: String| no_plan(BadPlan::in_entry("faults", at, &why).to_string());
        faults.push(read_fault(entry).map_err(bad)?);
    }

    for fault in &faults {
        if let Kind::Command { command } = &fault.kind {
            command.parse::<Real>().map_err(|fail| Fail {
                what: format!("fault {} of {file}: {}", fault.id, fail.what),
                ..fail
            })?;
        }
    }
    Ok((faults, saved.span_ms))
}

/// The `plan.json` of a former run.
#[derive(Deserialize)]
struct SavedPlan {
    span_ms: u64,
    faults: Vec<Value>,
}

/// Reads one fault of a saved plan. The error names the field that is wrong.
fn read_fault(entry: &Value) -> Result<Fault, String> {
    if Kind::deserialize(entry).is_err() {
        // An untagged enum does not say why none of its variants fits, so the one that was meant is read by itself.
        match entry["kind"].as_str() {
            None if !entry["command"].is_null() => {
                return Err(fields::wrong("command", &entry["command"], "a command in quotes"));
            }
            Some("stop") => fields::read::<Process>(entry).map(drop)?,
            Some(kind) if kind.ends_with("_node") => fields::read::<NodeLinks>(entry).map(drop)?,
            _ => fields::read::<FaultKind>(entry).map(drop)?,
        }
    }

    let fault: Fault = fields::read(entry)?;
    if fault.until_ms < fault.at_ms {
        let allowed = format!("at least `at_ms`, which is {}", fault.at_ms);
        return Err(fields::wrong("until_ms", &entry["until_ms"], &allowed));
    }
    Ok(fault)
}

/// Splits the faults into two lists: faults that can be injected within `span`, and skipped faults with the
/// reason for each.
pub fn sort_out(faults: Vec<Fault>, span: Duration) -> (Vec<(Fault, Strike)>, Vec<LeftOut>) {
    let (mut done, mut left_out) = (Vec::new(), Vec::new());
    for fault in faults {
        let strike = match fault.kind.strike() {
            Ok(_) if u128::from(fault.at_ms) >= span.as_millis() => Err("it begins after the run's end"),
            other => other,
        };
        match strike {
            Ok(strike) => {
                let [at, until] = [fault.at_ms, fault.until_ms].map(Duration::from_millis);
                done.push((fault.clone(), Strike { id: fault.id, at, until, ..strike }));
            }
            Err(why) => left_out.push(LeftOut { id: fault.id, kind: fault.kind.name(), why }),
        }
    }
    (done, left_out)
}

#[cfg(test)]
mod tests;
