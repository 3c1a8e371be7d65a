//! Kinds of parameters: which values they accept, and in which form the values are kept.

use crate::args::{float, int};
use std::borrow::Cow;

/// What a parameter accepts.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    YesNo,
    /// A number in this range, ends included.
    Number(i64, i64),
    /// A size in bytes within this range, with an optional unit such as `mb`.
    Bytes(i64, i64),
    /// Bytes, or a percentage of `maxmemory`.
    BytesOrPercent,
    Text,
    /// One of these words.
    Word(&'static [&'static str]),
    /// One or more of these words.
    Words(&'static [&'static str]),
    /// A custom validator. It takes the new value and the current value, and returns the new value in canonical
    /// form.
    Other(fn(&str, &str) -> Result<String, &'static str>),
    /// Only the present value is accepted. The text is the error for any other value.
    Same(&'static str),
}

/// Why a value was refused.
type Why = Cow<'static, str>;

impl Kind {
    /// Checks a value and returns the canonical form, which is stored and shown. `now` is the current value.
    pub fn check(self, value: &[u8], now: &str) -> Result<String, Why> {
        let text = std::str::from_utf8(value).map_err(|_| "argument must be UTF-8 text")?;
        match self {
            Kind::Text => Ok(text.to_owned()),
            Kind::YesNo => match text.to_ascii_lowercase() {
                word if word == "yes" || word == "no" => Ok(word),
                _ => Err("argument must be 'yes' or 'no'".into()),
            },
            Kind::Number(from, to) => {
                let n = int(value).map_err(|_| "argument couldn't be parsed into an integer")?;
                within(n, from, to)
            }
            Kind::Bytes(from, to) => within(bytes(text).ok_or("argument must be a memory value")?, from, to),
            Kind::BytesOrPercent => match text.strip_suffix('%').map(|n| int(n.as_bytes())) {
                None => Ok(bytes(text).ok_or("argument must be a memory or percent value")?.to_string()),
                Some(Ok(n @ 0..=100)) => Ok(format!("{n}%")),
                Some(Ok(101..)) => Err("percentage argument must be less or equal to 100".into()),
                Some(_) => Err("argument must be a memory or percent value".into()),
            },
            Kind::Word(words) => one_of(words, text).map(str::to_owned),
            Kind::Words(words) => {
                let given = text.split(' ').map(|word| one_of(words, word)).collect::<Result<Vec<_>, _>>()?;
                // The words are kept in the order of the table.
                let kept = words.iter().filter(|word| given.contains(word));
                Ok(kept.copied().collect::<Vec<_>>().join(" "))
            }
            Kind::Other(check) => check(text, now).map_err(Cow::Borrowed),
            Kind::Same(_) if text == now => Ok(text.to_owned()),
            Kind::Same(why) => Err(why.into()),
        }
    }
}

fn within(n: i64, from: i64, to: i64) -> Result<String, Why> {
    if (from..=to).contains(&n) {
        return Ok(n.to_string());
    }
    Err(format!("argument must be between {from} and {to} inclusive").into())
}

fn one_of(words: &'static [&'static str], text: &str) -> Result<&'static str, Why> {
    let found = words.iter().find(|word| word.eq_ignore_ascii_case(text)).copied();
    found.ok_or_else(|| format!("argument(s) must be one of the following: {}", words.join(", ")).into())
}

/// Parses a number of bytes with an optional unit: `k` is 1000, `kb` is 1024, and so on. Saturates at
/// `i64::MAX`.
fn bytes(text: &str) -> Option<i64> {
    let (digits, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    let unit = match unit.to_ascii_lowercase().as_str() {
        "" | "b" => 1,
        "k" => 1000,
        "kb" => 1 << 10,
        "m" => 1_000_000,
        "mb" => 1 << 20,
        "g" => 1_000_000_000,
        "gb" => 1 << 30,
        _ => return None,
    };
    if digits.is_empty() {
        return None;
    }
    Some(digits.parse().unwrap_or(i64::MAX).saturating_mul(unit))
}

/// The notification classes that the letter `A` stands for.
const ALL_CLASSES: &str = "g$lshzxetd";

/// Expands `A` in a `notify-keyspace-events` value into individual classes. Returns an empty string if the
/// value has neither `K` nor `E`, because no notifications are sent in that case.
pub(super) fn classes(value: &str) -> String {
    match value.contains(['K', 'E']) {
        true => value.replace('A', ALL_CLASSES),
        false => String::new(),
    }
}

pub(super) fn notifications(text: &str, _: &str) -> Result<String, &'static str> {
    if !text
        .chars()
        .all(|c| c == 'A' || c == 'K' || c == 'E' || c == 'm' || c == 'n' || ALL_CLASSES.contains(c))
    {
        return Err("Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
    }
    let has = |c: char| text.contains(c) || text.contains('A') && ALL_CLASSES.contains(c);
    let mut kept: String = ALL_CLASSES.chars().filter(|c| has(*c)).collect();
    if kept == ALL_CLASSES {
        "A".clone_into(&mut kept);
    }
    kept.extend("nKEm".chars().filter(|c| has(*c)));
    Ok(kept)
}

/// Checks `save`: pairs of a time in seconds and a number of changes.
pub(super) fn save(text: &str, _: &str) -> Result<String, &'static str> {
    const WHY: &str = "Invalid save parameters";
    if text.is_empty() {
        return Ok(String::new());
    }
    let numbers =
        text.split(' ').map(|word| int(word.as_bytes()).map_err(|_| WHY)).collect::<Result<Vec<_>, _>>()?;
    let (pairs, rest) = numbers.as_chunks();
    if !rest.is_empty() || pairs.iter().any(|[seconds, changes]| *seconds < 1 || *changes < 0) {
        return Err(WHY);
    }
    Ok(text.to_owned())
}

/// Checks a list of percentiles: numbers from 0 to 100.
pub(super) fn percentiles(text: &str, _: &str) -> Result<String, &'static str> {
    if text.is_empty() {
        return Ok(String::new());
    }
    let mut kept = Vec::new();
    for word in text.split(' ') {
        let n = float(word.as_bytes()).map_err(|_| "Invalid latency-tracking-info-percentiles parameters")?;
        if !(0.0..=100.0).contains(&n) {
            return Err("latency-tracking-info-percentiles parameters should sit between [0.0,100.0]");
        }
        kept.push(n.to_string());
    }
    Ok(kept.join(" "))
}

/// Checks the output limits of each client class: hard limit, soft limit, and the soft limit's duration in
/// seconds. Omitted classes keep their current limits.
pub(super) fn output_limits(text: &str, now: &str) -> Result<String, &'static str> {
    let mut limits: Vec<String> = now.split(' ').map(str::to_owned).collect();
    let words: Vec<&str> = text.split(' ').filter(|word| !word.is_empty()).collect();
    let (groups, rest) = words.as_chunks();
    if !rest.is_empty() {
        return Err("Wrong number of arguments in buffer limit configuration.");
    }
    for [class, hard, soft, seconds] in groups {
        let place = match class.to_ascii_lowercase().as_str() {
            "normal" => 0,
            "slave" | "replica" => 4,
            "pubsub" => 8,
            _ => return Err("Invalid client class specified in buffer limit configuration."),
        };
        let seconds = int(seconds.as_bytes()).ok().filter(|n| *n >= 0);
        let (Some(hard), Some(soft), Some(seconds)) = (bytes(hard), bytes(soft), seconds) else {
            return Err("Error in hard, soft or soft_seconds setting in buffer limit configuration.");
        };
        for (at, n) in [hard, soft, seconds].into_iter().enumerate() {
            limits[place + 1 + at] = n.to_string();
        }
    }
    Ok(limits.join(" "))
}

/// Checks `repl-ack`. The word `quorum` or `async` sets the mode of all databases. A word like `3:async` sets
/// the mode of one database.
pub(super) fn acknowledgement(text: &str, now: &str) -> Result<String, &'static str> {
    let mask = async_databases(&format!("{now} {text}")).filter(|_| !text.trim().is_empty());
    let mask =
        mask.ok_or("argument(s) must be 'quorum' or 'async' for all databases, or like '3:async' for one")?;
    if mask == u16::MAX {
        return Ok("async".to_owned());
    }
    let listed = (0..u16::BITS).filter(|db| mask >> db & 1 == 1);
    Ok(listed.fold("quorum".to_owned(), |text, db| format!("{text} {db}:async")))
}

/// Reads a value of `repl-ack` as a bit mask of the `async` databases. `None`: it is malformed.
pub(super) fn async_databases(text: &str) -> Option<u16> {
    text.to_ascii_lowercase().split_whitespace().try_fold(0, |mask, word| {
        let (named, mode) = match word.split_once(':') {
            Some((db, mode)) => (1_u16.checked_shl(db.parse().ok()?)?, mode),
            None => (u16::MAX, word),
        };
        match mode {
            "async" => Some(mask | named),
            "quorum" => Some(mask & !named),
            _ => None,
        }
    })
}
