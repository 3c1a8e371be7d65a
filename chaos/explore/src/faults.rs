//! The kinds of fault that a search can make, and those that each server has.

use plait_scenario::Like;
use plait_words::fail::{Fail, Res};
use plait_words::fault::word_of;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultKind {
    Kill,
    Cut,
    Pause,
    PowerOff,
    /// A node's links are slow, so that it applies a commit only after its client has got the answer.
    Slow,
    /// A key of the cache reaches the end of its time to live.
    Expire,
}

use FaultKind::{Cut, Expire, Kill, Pause, PowerOff, Slow};

impl FaultKind {
    const ALL: [FaultKind; 6] = [Kill, Cut, Pause, PowerOff, Slow, Expire];

    /// Plait's nodes never serve stale rows, so a slow one changes nothing.
    pub fn of(like: Like) -> Vec<FaultKind> {
        match like {
            Like::Innodb => vec![Kill, PowerOff, Expire],
            Like::Galera => FaultKind::ALL.to_vec(),
            Like::Plait => vec![Kill, Cut, Pause, PowerOff, Expire],
        }
    }

    /// Its command.
    pub fn word(self) -> &'static str {
        match self {
            Kill => "kill",
            Cut => "cut",
            Pause => "pause",
            PowerOff => "power-off",
            Slow => "slow",
            Expire => "expire",
        }
    }

    pub(crate) fn ends_process(self) -> bool {
        matches!(self, Kill | PowerOff)
    }

    /// Reads `kill,cut`, `all` or `none`.
    pub fn parse_list(text: &str, like: Like) -> Res<Vec<FaultKind>> {
        let offered = FaultKind::of(like);
        let mut named = Vec::new();
        for word in text.split(',').map(str::trim) {
            let kind = offered.iter().find(|kind| word_of(word).unwrap_or(word) == kind.word());
            match (word, kind) {
                (_, Some(kind)) => named.push(*kind),
                ("all", _) => named.extend(&offered),
                ("none", _) => {}
                _ => {
                    let words: Vec<&str> = offered.iter().map(|kind| kind.word()).collect();
                    let why = format!("on {like}, --faults takes {}, or none", words.join(", "));
                    return Err(
                        Fail::usage(format!("the fault '{word}' is not explored"), why).next("--faults kill")
                    );
                }
            }
        }
        Ok(offered.into_iter().filter(|kind| named.contains(kind)).collect())
    }
}
