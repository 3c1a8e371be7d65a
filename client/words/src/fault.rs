//! A fault as one value. The commands, the trials and live plans share it.
//!
//! Invariant: parsing reads what [`Fault::command`] writes.

use crate::command::{self, Action, Command};
use crate::fail::{Fail, Res};
use crate::faults::{self, Way};
use crate::slot::{Slot, listed};
use crate::text::quoted;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The names of all faults.
pub const WORDS: [&str; 11] = [
    "kill",
    "stop",
    "pause",
    "power-off",
    "cut",
    "slow",
    "drop",
    "throttle",
    "clock",
    "full-disk",
    "slow-disk",
];

/// The name in [`WORDS`] for any spelling of a fault. `None` if the word names no fault.
pub fn word_of(word: &str) -> Option<&'static str> {
    command::name_of(word).filter(|name| WORDS.contains(name))
}

/// Links between nodes, with the text in which they were named.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Links {
    text: String,
    ways: Vec<Way>,
}

impl Links {
    /// The links between one node and the two others.
    pub fn around(slot: Slot) -> Links {
        format!("{slot}|{}", listed(slot.others())).parse().expect("a node has two others")
    }

    pub fn ways(&self) -> &[Way] {
        &self.ways
    }
}

impl std::str::FromStr for Links {
    type Err = Fail;

    /// Reads the forms of [`faults::ways`]. A node alone stands for all its links.
    fn from_str(text: &str) -> Res<Links> {
        match text.parse() {
            Ok(slot) => Ok(Links::around(slot)),
            Err(_) => Ok(Links { text: text.to_owned(), ways: faults::ways(text)? }),
        }
    }
}

impl TryFrom<String> for Links {
    type Error = Fail;

    fn try_from(text: String) -> Res<Links> {
        text.parse()
    }
}

impl From<Links> for String {
    fn from(links: Links) -> String {
        links.text
    }
}

/// One unit, or several that fail together, as those of a web node do.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Units {
    pub name: String,
    /// They fail in this order, and come back in the opposite one.
    pub members: Vec<String>,
}

/// The processes that a fault ends or pauses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Target {
    /// A node with all its units.
    Node(Slot),
    Units(Units),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fault {
    Kill(Target),
    Stop(Target),
    Pause(Target),
    /// Of one node, or of all that run (`None`).
    PowerOff(Option<Slot>),
    Cut(Links),
    Slow {
        links: Links,
        delay: Duration,
        jitter: Duration,
    },
    Drop {
        links: Links,
        per_mille: u32,
    },
    Throttle {
        links: Links,
        bytes_per_s: u64,
    },
    Clock {
        nodes: Vec<Slot>,
        by_ms: i64,
    },
    /// The disks of these nodes refuse all writes.
    FullDisk(Vec<Slot>),
    /// Each sync of these nodes takes longer.
    SlowDisk {
        nodes: Vec<Slot>,
        delay: Duration,
    },
}

impl Fault {
    /// Its name, which is also its command.
    pub fn word(&self) -> &'static str {
        match self {
            Fault::Kill(_) => "kill",
            Fault::Stop(_) => "stop",
            Fault::Pause(_) => "pause",
            Fault::PowerOff(_) => "power-off",
            Fault::Cut(_) => "cut",
            Fault::Slow { .. } => "slow",
            Fault::Drop { .. } => "drop",
            Fault::Throttle { .. } => "throttle",
            Fault::Clock { .. } => "clock",
            Fault::FullDisk(_) => "full-disk",
            Fault::SlowDisk { .. } => "slow-disk",
        }
    }

    /// The command that undoes it.
    pub fn cure(&self) -> &'static str {
        match self {
            Fault::Kill(_) | Fault::Stop(_) | Fault::PowerOff(_) => "start",
            Fault::Pause(_) => "resume",
            _ => "heal",
        }
    }

    /// The processes that it hits. `None` for a fault of links, clocks or disks, or of the whole site.
    pub fn target(&self) -> Option<Target> {
        match self {
            Fault::Kill(target) | Fault::Stop(target) | Fault::Pause(target) => Some(target.clone()),
            Fault::PowerOff(slot) => slot.map(Target::Node),
            _ => None,
        }
    }

    /// Its node, unit or links, as its command takes them.
    pub fn on(&self) -> String {
        match self {
            Fault::Kill(target) | Fault::Stop(target) | Fault::Pause(target) => match target {
                Target::Node(slot) => slot.to_string(),
                Target::Units(units) => units.name.clone(),
            },
            Fault::PowerOff(slot) => slot.map_or("site".to_owned(), |slot| slot.to_string()),
            Fault::Cut(links)
            | Fault::Slow { links, .. }
            | Fault::Drop { links, .. }
            | Fault::Throttle { links, .. } => links.text.clone(),
            Fault::Clock { nodes, .. } | Fault::FullDisk(nodes) | Fault::SlowDisk { nodes, .. } => {
                listed(nodes.iter().copied())
            }
        }
    }

    /// The command that makes it, without the word `plait`.
    pub fn command(&self) -> String {
        let more = match self {
            Fault::Slow { delay, jitter, .. } if jitter.is_zero() => {
                format!(" --delay {}ms", delay.as_millis())
            }
            Fault::Slow { delay, jitter, .. } => {
                format!(" --delay {}ms --jitter {}ms", delay.as_millis(), jitter.as_millis())
            }
            Fault::SlowDisk { delay, .. } => format!(" --delay {}ms", delay.as_millis()),
            Fault::Drop { per_mille, .. } => format!(" --loss {}%", f64::from(*per_mille) / 10.0),
            Fault::Throttle { bytes_per_s, .. } => format!(" --rate {bytes_per_s}B"),
            Fault::Clock { by_ms, .. } => format!(" {}", faults::signed_text(*by_ms)),
            _ => String::new(),
        };
        format!("{} {}{more}", self.word(), quoted(&self.on()))
    }

    /// The text under which a fault of links, clocks or disks is listed while it stands.
    pub fn text(&self) -> String {
        let more = match self {
            Fault::Slow { delay, jitter, .. } => {
                format!(" by {}±{} ms", delay.as_millis(), jitter.as_millis())
            }
            Fault::SlowDisk { delay, .. } => format!(" by {} ms", delay.as_millis()),
            Fault::Drop { per_mille, .. } => format!(" {}% of frames", f64::from(*per_mille) / 10.0),
            Fault::Throttle { bytes_per_s, .. } => format!(" to {}", faults::rate_text(*bytes_per_s)),
            Fault::Clock { by_ms, .. } => format!(" {}", faults::signed_text(*by_ms)),
            _ => String::new(),
        };
        format!("{} {}{more}", self.word(), self.on())
    }
}

impl std::str::FromStr for Fault {
    type Err = Fail;

    /// Reads a command that makes one fault, and names its nodes without roles.
    fn from_str(text: &str) -> Res<Fault> {
        let not_one =
            |why: &str| Fail::usage(format!("`{text}` is not one fault"), why).next("for example: kill n2");
        let actions = match Command::parse(&command::split(text)?)? {
            Command::Change(change) => change.actions(&|_| Err(not_one("a role names no certain node")))?,
            _ => Vec::new(),
        };

        match &actions[..] {
            [Action::Fault(fault)] => Ok(fault.clone()),
            _ => Err(not_one(&format!("the faults are {}", WORDS.join(", ")))),
        }
    }
}
