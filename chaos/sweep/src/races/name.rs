//! The names of races, as `--case` and the accepted file have them.

use plait_control::aim::{Case, Point, Side};
use std::fmt;
use std::str::FromStr;

/// The operation against which the command is raced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Opponent {
    /// A `--rival`, from 1. It has the command's `$PLAIT_ORDER`.
    Rival(usize),
    /// The command itself, with another name or with the same.
    SecondOrder,
    SameOrder,
}

/// One way in which two operations take turns. It is written as in `rival-1:command:5c1e09af:1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Race {
    pub(crate) opponent: Opponent,
    /// This side runs up to the `pause`. The other then runs up to the `second_pause`, or to its end.
    pub(crate) first: Side,
    pub(crate) pause: Point,
    pub(crate) second_pause: Option<Point>,
}

const SIDES: [&str; 2] = ["command", "rival"];

impl fmt::Display for Race {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.opponent {
            Opponent::Rival(number) => write!(f, "rival-{number}"),
            Opponent::SecondOrder => f.write_str("second-order"),
            Opponent::SameOrder => f.write_str("same-order"),
        }?;
        write!(f, ":{}", SIDES[self.first.at()])?;
        [self.pause].iter().chain(&self.second_pause).try_for_each(|(key, nth)| write!(f, ":{key:08x}:{nth}"))
    }
}

impl Race {
    /// True if a sweep with so many `rivals` has its pair.
    pub(crate) fn is_possible(&self, rivals: usize) -> bool {
        match self.opponent {
            Opponent::Rival(number) => (1..=rivals).contains(&number),
            Opponent::SecondOrder | Opponent::SameOrder => rivals == 0,
        }
    }

    fn read(text: &str) -> Option<Race> {
        let point = |key: &str, nth: &str| Some((u32::from_str_radix(key, 16).ok()?, nth.parse().ok()?));
        let words: Vec<&str> = text.trim().split(':').collect();
        let ([opponent, first, key, nth], rest) = words.split_first_chunk()?;

        Some(Race {
            opponent: match *opponent {
                "second-order" => Opponent::SecondOrder,
                "same-order" => Opponent::SameOrder,
                rival => Opponent::Rival(rival.strip_prefix("rival-")?.parse().ok()?),
            },
            first: Side::BOTH.into_iter().find(|side| SIDES[side.at()] == *first)?,
            pause: point(key, nth)?,
            second_pause: match rest {
                [] => None,
                [key, nth] => Some(point(key, nth)?),
                _ => return None,
            },
        })
    }
}

/// A case that the user names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CaseName {
    Fault(Case),
    Race(Race),
}

impl FromStr for CaseName {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<CaseName, &'static str> {
        Race::read(text).map_or_else(|| text.parse().map(CaseName::Fault), |race| Ok(CaseName::Race(race)))
    }
}

impl fmt::Display for CaseName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CaseName::Fault(case) => case.fmt(f),
            CaseName::Race(race) => race.fmt(f),
        }
    }
}

#[test]
fn a_name_is_read_as_it_is_written() {
    for name in
        ["rival-2:rival:0000000a:1", "same-order:command:5c1e09af:2:0000000b:1", "race:5c1e09af:1:first"]
    {
        assert_eq!(name.parse::<CaseName>().map(|it| it.to_string()).as_deref(), Ok(name));
    }
    for name in ["rival-x:rival:a:1", "rival-1:third:a:1", "rival-1:rival:a", "rival-1:rival:a:1:b"] {
        assert!(name.parse::<CaseName>().is_err(), "{name}");
    }
}
