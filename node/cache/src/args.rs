//! Arguments of commands: how they arrive, and how numbers and words are read from them.

use crate::fail::{Fail, NOT_A_FLOAT, NOT_AN_INTEGER, SYNTAX};
use plait_base::Bytes;
use plait_wire::resp::{Commands, Limits, Parser};
use std::ops::{Index, Range};

/// Commands of one client that arrived together, as ranges of one buffer.
#[derive(Debug, Clone, Default)]
pub struct Pipeline {
    pub bytes: Bytes,
    pub commands: Commands,
    /// Number of commands already consumed by `take_next`.
    pub(crate) taken: usize,
}

impl Pipeline {
    pub fn new(bytes: Bytes, commands: Commands) -> Pipeline {
        Pipeline { bytes, commands, taken: 0 }
    }

    /// Builds a pipeline of one command from its words.
    pub fn of(words: &[&[u8]]) -> Pipeline {
        Pipeline::of_many(&[words])
    }

    /// Builds a pipeline of several commands, each given as a list of words.
    pub fn of_many<'a>(all: &[impl AsRef<[&'a [u8]]>]) -> Pipeline {
        let (mut bytes, mut commands) = (Vec::new(), Commands::default());
        for words in all {
            for word in words.as_ref() {
                let start = bytes.len() as u32;
                bytes.extend_from_slice(word);
                commands.arguments.push((start, bytes.len() as u32));
            }
            commands.ends.push(commands.arguments.len() as u32);
        }
        Pipeline::new(bytes.into(), commands)
    }

    /// Parses commands as a person types them, one per line. `None` if a quote is not closed.
    pub fn of_lines(lines: &[u8]) -> Option<Pipeline> {
        let (mut bytes, mut commands) = ([lines, b"\n"].concat(), Commands::default());
        Parser::default().parse(&mut bytes, Limits::DEFAULT, &mut commands).ok()?;
        Some(Pipeline::new(bytes.into(), commands))
    }

    /// Number of commands not yet consumed by `take_next`.
    pub fn left(&self) -> usize {
        self.commands.ends.len() - self.taken
    }

    /// Consumes and returns the next command. The first argument is the command's name.
    pub fn take_next(&mut self) -> Option<Args<'_>> {
        let end = *self.commands.ends.get(self.taken)? as usize;
        let start = self.taken.checked_sub(1).map_or(0, |before| self.commands.ends[before] as usize);
        self.taken += 1;
        Some(Args { bytes: &self.bytes, ranges: &self.commands.arguments[start..end] })
    }
}

/// The arguments of one command.
#[derive(Debug, Clone, Copy)]
pub struct Args<'a> {
    bytes: &'a [u8],
    ranges: &'a [(u32, u32)],
}

impl<'a> Args<'a> {
    pub fn len(self) -> usize {
        self.ranges.len()
    }

    pub fn is_empty(self) -> bool {
        self.ranges.is_empty()
    }

    pub fn get(self, n: usize) -> Option<&'a [u8]> {
        self.ranges.get(n).map(|(start, end)| &self.bytes[*start as usize..*end as usize])
    }

    /// The arguments after the first `n`.
    pub fn skip(self, n: usize) -> Args<'a> {
        Args { ranges: self.ranges.get(n..).unwrap_or_default(), ..self }
    }

    /// Only the first `n` arguments.
    pub fn take(self, n: usize) -> Args<'a> {
        Args { ranges: &self.ranges[..n.min(self.ranges.len())], ..self }
    }

    pub fn iter(self) -> impl DoubleEndedIterator<Item = &'a [u8]> + ExactSizeIterator {
        self.ranges.iter().map(move |(start, end)| &self.bytes[*start as usize..*end as usize])
    }

    pub fn to_pipeline(self) -> Pipeline {
        Pipeline::of(&self.iter().collect::<Vec<_>>())
    }
}

impl Index<usize> for Args<'_> {
    type Output = [u8];
    fn index(&self, n: usize) -> &[u8] {
        self.get(n).expect("the number of arguments was checked")
    }
}

/// True if `argument` equals `word`, ignoring case.
pub fn is(argument: &[u8], word: &str) -> bool {
    argument.eq_ignore_ascii_case(word.as_bytes())
}

/// An integer as Redis accepts it: digits with an optional minus sign, without leading zeros.
pub fn maybe_int(argument: &[u8]) -> Option<i64> {
    let digits = argument.strip_prefix(b"-").unwrap_or(argument);
    let plain = match digits {
        [b'0'] => digits.len() == argument.len(),
        [b'1'..=b'9', rest @ ..] => rest.len() < 19 && rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    if !plain {
        return None;
    }
    let mut n = 0_i64;
    for digit in digits {
        let digit = i64::from(digit - b'0');
        // The smallest integer has no positive counterpart, so the digits are added up as a negative number.
        n = n.checked_mul(10)?.checked_sub(digit)?;
    }
    if digits.len() == argument.len() { n.checked_neg() } else { Some(n) }
}

pub fn int(argument: &[u8]) -> Result<i64, Fail> {
    maybe_int(argument).ok_or(NOT_AN_INTEGER)
}

/// Parses an integer that must be at least `min`. Otherwise fails with the message `why`.
pub fn at_least(min: usize, argument: &[u8], why: &'static str) -> Result<usize, Fail> {
    let n = maybe_int(argument).and_then(|n| usize::try_from(n).ok());
    n.filter(|n| *n >= min).ok_or(Fail::new(why))
}

/// Parses an element count.
pub fn count(argument: &[u8]) -> Result<usize, Fail> {
    at_least(0, argument, "ERR value is out of range, must be positive")
}

/// The elements from position `first` to `last`, both included. Negative positions count from the end.
pub fn range(first: i64, last: i64, length: usize) -> Range<usize> {
    let length = length as i64;
    let from = if first < 0 { (length + first).max(0) } else { first };
    let to = if last < 0 { length + last } else { last.min(length - 1) } + 1;
    if from < to { from as usize..to as usize } else { 0..0 }
}

/// Parses `numkeys key [key …] END [COUNT count]`. Returns the keys, which end of the collection to pop from,
/// and how many elements to pop.
pub fn sources<'a, End>(
    args: Args<'a>,
    end: impl Fn(&[u8]) -> Result<End, Fail>,
) -> Result<(Args<'a>, End, usize), Fail> {
    let n = at_least(1, &args[0], "ERR numkeys should be greater than 0")?;
    let (keys, rest) = (args.skip(1).take(n), args.skip(1).skip(n));
    let end = end(rest.get(0).ok_or(SYNTAX)?)?;
    let count = match rest.len() {
        1 => 1,
        3 if is(&rest[1], "count") => at_least(1, &rest[2], "ERR count should be greater than 0")?,
        _ => return Err(SYNTAX),
    };
    Ok((keys, end, count))
}

/// Converts the timeout of a blocking command, given in seconds, to a deadline in ms since 1970. 0 means no
/// deadline.
pub fn until(argument: &[u8], now: u64) -> Result<u64, Fail> {
    let seconds = maybe_float(argument).ok_or(Fail::new("ERR timeout is not a float or out of range"))?;
    let ms = (seconds * 1000.0).ceil();
    match ms {
        0.0 => Ok(0),
        // Redis also reports "timeout is negative" for a timeout that is too large.
        _ if ms < 0.0 || ms >= i64::MAX as f64 => Err(Fail::new("ERR timeout is negative")),
        _ => Ok(now + ms as u64),
    }
}

/// Parses a number like C's `strtod`, but refuses NaN. A number too large for `f64` becomes infinite.
pub fn any_float(argument: &[u8]) -> Option<f64> {
    let text = std::str::from_utf8(argument).ok()?;
    let plain = text.strip_prefix(['+', '-']).unwrap_or(text);
    if let Some(hex) = plain.strip_prefix("0x").or_else(|| plain.strip_prefix("0X")) {
        let n = u64::from_str_radix(hex, 16).ok()? as f64;
        return Some(if text.starts_with('-') { -n } else { n });
    }
    text.parse().ok().filter(|n: &f64| !n.is_nan())
}

/// Like [`any_float`], but refuses a number that is too large or too small for the type.
pub fn maybe_float(argument: &[u8]) -> Option<f64> {
    let n = any_float(argument)?;
    // An infinite result is intended if the text ends with a letter, as in `inf`. Otherwise the number has
    // overflowed.
    let is_too_large = n.is_infinite() && argument.last().is_some_and(|last| !last.is_ascii_alphabetic());
    let mut digits = argument.iter().take_while(|digit| !matches!(digit, b'e' | b'E'));
    let is_too_small = n == 0.0 && digits.any(|digit| matches!(digit, b'1'..=b'9'));
    (!is_too_large && !is_too_small).then_some(n)
}

pub fn float(argument: &[u8]) -> Result<f64, Fail> {
    maybe_float(argument).ok_or(NOT_A_FLOAT)
}
