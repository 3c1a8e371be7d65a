//! Reads the command of a fault.

use super::{Fault, Target, Units};
use crate::fail::{Fail, Res, nearest};
use crate::faults::{self, Nodes};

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

/// The strength of each fault whose command names none.
pub const DELAY: &str = "30ms";
pub const LOSS: &str = "20%";
pub const RATE: &str = "1mbit";
pub const SHIFT: &str = "+1h";
pub const SYNC_DELAY: &str = "300ms";

/// The name in [`WORDS`] for a word, which may be an older name. `None` if it names no fault.
pub fn word_of(word: &str) -> Option<&'static str> {
    let word = match word {
        "power" | "crash" | "unplug" => "power-off",
        "freeze" => "pause",
        "partition" => "cut",
        "lossy" | "loss" => "drop",
        "full" => "full-disk",
        "slow_disk" => "slow-disk",
        other => other,
    };
    WORDS.into_iter().find(|known| *known == word)
}

/// The words after a fault's name that are not read yet.
struct Rest<'a> {
    name: &'static str,
    words: Vec<&'a str>,
}

impl<'a> Rest<'a> {
    fn wrong(&self, why: impl Into<String>) -> Fail {
        Fail::usage(format!("`{}` can't be read", self.name), why).next(format!("plait {} --help", self.name))
    }

    fn operand(&mut self) -> Option<&'a str> {
        let at = self.words.iter().position(|word| !word.starts_with("--"))?;
        Some(self.words.remove(at))
    }

    fn needed(&mut self, what: &str) -> Res<&'a str> {
        self.operand().ok_or_else(|| self.wrong(format!("it lacks {what}")))
    }

    fn nodes(&mut self) -> Res<Vec<crate::slot::Slot>> {
        Ok(self.needed("its nodes")?.parse::<Nodes>()?.0)
    }

    /// Takes `NAME VALUE` or `NAME=VALUE`. Options must be taken before the operands.
    fn option<T>(&mut self, name: &str, usual: &'a str, read: fn(&str) -> Result<T, String>) -> Res<T> {
        let mut value = usual;
        if let Some(at) = self.words.iter().position(|word| word.split('=').next() == Some(name)) {
            value = match self.words.remove(at).split_once('=') {
                Some((_, value)) => value,
                None if at < self.words.len() => self.words.remove(at),
                None => return Err(self.wrong(format!("{name} lacks its value"))),
            };
        }
        read(value).map_err(|why| self.wrong(format!("{name}: {why}")))
    }

    fn target(&mut self, units: &dyn Fn(&str) -> Option<Units>) -> Res<Target> {
        let name = self.needed("a node")?;
        units(name).map_or_else(|| name.parse().map(Target::Node), |units| Ok(Target::Units(units)))
    }
}

fn unknown(word: &str) -> Fail {
    let fail =
        Fail::usage(format!("there is no fault '{word}'"), format!("the faults are {}", WORDS.join(", ")));
    fail.next(
        nearest(word, WORDS).map_or("name one of them".to_owned(), |near| format!("did you mean {near}?")),
    )
}

impl Fault {
    /// Reads the words of a command, without `plait`. `units` finds the units that a name stands for.
    pub fn parse(words: &[&str], units: &dyn Fn(&str) -> Option<Units>) -> Res<Fault> {
        let (first, words) = words.split_first().unwrap_or((&"", &[]));
        let name = word_of(first).ok_or_else(|| unknown(first))?;
        let rest = &mut Rest { name, words: words.to_vec() };

        let fault = match name {
            "kill" => Fault::Kill(rest.target(units)?),
            "stop" => Fault::Stop(rest.target(units)?),
            "pause" => Fault::Pause(rest.target(units)?),
            "power-off" => match rest.needed("a node, or `all`")? {
                "site" | "all" => Fault::PowerOff(None),
                node => Fault::PowerOff(Some(node.parse()?)),
            },
            "cut" => Fault::Cut(rest.needed("its links")?.parse()?),
            "slow" => Fault::Slow {
                delay: rest.option("--delay", DELAY, faults::span)?,
                jitter: rest.option("--jitter", "0ms", faults::span)?,
                links: rest.needed("its links")?.parse()?,
            },
            "drop" => Fault::Drop {
                per_mille: rest.option("--loss", LOSS, faults::per_mille)?,
                links: rest.needed("its links")?.parse()?,
            },
            "throttle" => Fault::Throttle {
                bytes_per_s: rest.option("--rate", RATE, faults::rate)?,
                links: rest.needed("its links")?.parse()?,
            },
            "clock" => Fault::Clock {
                nodes: rest.nodes()?,
                by_ms: faults::signed_span(rest.operand().unwrap_or(SHIFT)).map_err(|why| rest.wrong(why))?,
            },
            "full-disk" => Fault::FullDisk(rest.nodes()?),
            _ => Fault::SlowDisk {
                delay: rest.option("--delay", SYNC_DELAY, faults::span)?,
                nodes: rest.nodes()?,
            },
        };

        match rest.words.first() {
            Some(word) => Err(rest.wrong(format!("'{word}' has no meaning there"))),
            None => Ok(fault),
        }
    }
}

impl std::str::FromStr for Fault {
    type Err = Fail;

    /// Reads the command of a fault of the nodes, as a shell would split it.
    fn from_str(command: &str) -> Res<Fault> {
        let unclosed =
            || Fail::usage(format!("`{command}` can't be read"), "a quote is not closed").next("close it");
        let words = shlex::split(command.trim().trim_start_matches("plait ")).ok_or_else(unclosed)?;
        Fault::parse(&words.iter().map(String::as_str).collect::<Vec<_>>(), &|_| None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_fault_is_read_as_it_is_written() {
        for word in WORDS {
            let fault: Fault = format!("{word} n2").parse().expect("each fault takes a node");
            assert_eq!((fault.word(), fault.command().parse()), (word, Ok(fault)));
        }
        let read = |command: &str| command.parse::<Fault>().map(|fault| fault.command());
        assert_eq!(read("plait lossy --loss=5% 'n1>n3'").as_deref(), Ok("drop 'n1>n3' --loss 5%"));
        assert_eq!(read("partition n2").as_deref(), Ok("cut 'n2|n1,n3'"));
        assert_eq!(read("clock n1,n3 -90s").as_deref(), Ok("clock n1,n3 -1m30s"));
    }

    #[test]
    fn a_wrong_command_is_refused_with_its_reason() {
        for (command, reason) in [
            ("kil n1", "did you mean kill?"),
            ("kill", "it lacks a node"),
            ("kill n4", "there is no node 'n4'"),
            ("cut n1-n1", "no link to itself"),
            ("slow n1-n2 --delay", "--delay lacks its value"),
            ("drop n1-n2 --rate 5%", "'--rate' has no meaning"),
            ("cut 'n1", "a quote is not closed"),
        ] {
            let fail = command.parse::<Fault>().expect_err(command).to_string();
            assert!(fail.contains(reason), "{fail}");
        }
    }
}
