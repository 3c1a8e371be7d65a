//! The syntax of faults: links, lists of nodes, shifts of clocks, losses and rates.

use crate::fail::{Fail, Res};
use crate::slot::Slot;
use serde::{Deserialize, Serialize};

pub use crate::span::span;

/// A link in one direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Way {
    pub from: Slot,
    pub to: Slot,
}

/// Parses a set of links. `n1>n2` means one direction, `n1-n2` both directions, and `n1|n2,n3` both
/// directions between two groups.
pub fn ways(text: &str) -> Res<Vec<Way>> {
    let wrong = |why: &str| {
        Fail::usage(format!("'{text}' is not a link"), why)
            .next("both ways between groups: 'n1|n2,n3'")
            .next("both ways between two nodes: n1-n2")
            .next("one way only: 'n1>n3'")
    };
    let (at, sign) = text
        .char_indices()
        .find(|(_, c)| matches!(c, '|' | '-' | '>'))
        .ok_or_else(|| wrong("it needs one of | - > between two nodes or groups"))?;
    let group = |side: &str| -> Res<Vec<Slot>> {
        if side.trim().is_empty() {
            return Err(wrong("one side is empty"));
        }
        side.split(',').map(|name| name.trim().parse()).collect()
    };
    let (left, right) = (group(&text[..at])?, group(&text[at + 1..])?);
    let mut ways = Vec::new();
    for (a, b) in left.iter().flat_map(|a| right.iter().map(move |b| (*a, *b))) {
        if a == b {
            return Err(wrong(&format!("{a} is on both sides, and a node has no link to itself")));
        }
        ways.push(Way { from: a, to: b });
        if sign != '>' {
            ways.push(Way { from: b, to: a });
        }
    }
    ways.sort();
    ways.dedup();
    Ok(ways)
}

/// A list of nodes, as in `n1,n3`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Nodes(pub Vec<Slot>);

impl std::str::FromStr for Nodes {
    type Err = Fail;

    fn from_str(text: &str) -> Result<Nodes, Fail> {
        text.split(',').map(|name| name.trim().parse()).collect::<Res<_>>().map(Nodes)
    }
}

/// Largest clock shift of one fault: a year. This keeps the sum of several shifts in the range that nodes
/// accept.
const SHIFT_MS_MAX: i64 = 366 * 86_400_000;

/// Parses a signed duration, as in `+1h` or `-90s`. Returns milliseconds.
pub fn signed_span(text: &str) -> Result<i64, String> {
    let (sign, rest) = match text.strip_prefix('-') {
        Some(rest) => (-1, rest),
        None => (1, text.strip_prefix('+').unwrap_or(text)),
    };
    let ms = i64::try_from(span(rest)?.as_millis()).map_err(|_| format!("'{text}' is out of range"))?;
    match ms {
        0 => Err(format!("'{text}' is less than 1 ms")),
        1..=SHIFT_MS_MAX => Ok(sign * ms),
        _ => Err(format!("'{text}' is more than a year; write at most 8784h")),
    }
}

/// Formats milliseconds in the syntax of [`signed_span`], as in `+1h30m`.
pub fn signed_text(ms: i64) -> String {
    let mut left = ms.unsigned_abs();
    let mut text = if ms < 0 { "-" } else { "+" }.to_owned();
    for (unit, name) in [(3_600_000, "h"), (60_000, "m"), (1000, "s"), (1, "ms")] {
        if left >= unit {
            text.push_str(&format!("{}{name}", left / unit));
            left %= unit;
        }
    }
    text
}

/// Parses a percentage, as in `5%` or `0.5%`. Returns thousandths.
pub fn per_mille(text: &str) -> Result<u32, String> {
    let number = text.strip_suffix('%').ok_or_else(|| format!("'{text}' has no %; write {text}%"))?;
    let percent: f64 =
        number.trim().parse().map_err(|_| format!("'{text}' is not a percentage; write it like 5%"))?;
    if !(0.0..=100.0).contains(&percent) {
        return Err(format!("'{text}' is not between 0% and 100%"));
    }
    let per_mille = (percent * 10.0).round() as u32;
    if per_mille == 0 {
        Err(format!("'{text}' is less than 0.1%, the smallest value"))
    } else {
        Ok(per_mille)
    }
}

/// Parses a rate, as in `1mbit`, `200kbit` or `64kB`. Returns bytes per second.
pub fn rate(text: &str) -> Result<u64, String> {
    let at = text.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(text.len());
    let (number, unit) = text.split_at(at);
    let number: f64 =
        number.parse().map_err(|_| format!("'{text}' is not a rate; write it like 1mbit or 64kB"))?;
    let bytes = match unit.trim() {
        "bit" => number / 8.0,
        "kbit" => number * 1e3 / 8.0,
        "mbit" => number * 1e6 / 8.0,
        "gbit" => number * 1e9 / 8.0,
        "B" => number,
        "kB" => number * 1e3,
        "MB" => number * 1e6,
        other => {
            return Err(format!("'{other}' is not a unit of rate; write bit, kbit, mbit, gbit, B, kB or MB"));
        }
    };
    if bytes < 1.0 {
        Err(format!("'{text}' is less than a byte a second; to cut a link: plait cut"))
    } else {
        Ok(bytes as u64)
    }
}

/// Formats bytes per second as a link rate, as in `1 Mbit/s`.
pub fn rate_text(bytes: u64) -> String {
    let bits = bytes as f64 * 8.0;
    let (number, unit) = match bits {
        1e9.. => (bits / 1e9, "Gbit/s"),
        1e6.. => (bits / 1e6, "Mbit/s"),
        1e3.. => (bits / 1e3, "kbit/s"),
        _ => (bits, "bit/s"),
    };
    format!("{} {unit}", (number * 10.0).round() / 10.0)
}
