//! Strings as arrays of bits. Bit 0 is the highest bit of the first byte.

mod field;

use super::strings::range;
use crate::args::{Args, int, is, maybe_int};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::value::Value;
use field::{Field, Overflow};
use plait_wire::resp::Reply;
use std::ops::Range;

pub(super) const ROWS: &[Row] = &[
    row("setbit", set_bit, 4, WRITE | GROWS).key().doc(
        "2.2.0",
        "O(1)",
        "Sets or clears a bit of a string, and returns the old one.",
    ),
    row("getbit", get_bit, 3, READ | FAST).key().doc("2.2.0", "O(1)", "Returns a bit of a string."),
    row("bitcount", count, -2, READ).key().doc(
        "2.6.0",
        "O(N), when N is the length of the range",
        "Counts the bits that are set in a string or in a part of it.",
    ),
    row("bitpos", position, -3, READ).key().doc(
        "2.8.7",
        "O(N), when N is the length of the range",
        "Finds the first bit that is set, or the first one that is clear.",
    ),
    row("bitop", operation, -4, WRITE | GROWS).keys(2, -1, 1).doc(
        "2.6.0",
        "O(N), when N is the length of all strings",
        "Combines the bits of several strings, and stores the result.",
    ),
    row("bitfield", fields, -2, WRITE | GROWS).key().doc(
        "3.2.0",
        "O(1) for each subcommand",
        "Reads and changes integers of any width in a string.",
    ),
    row("bitfield_ro", read_fields, -2, READ | FAST).key().doc(
        "6.0.0",
        "O(1) for each subcommand",
        "Reads integers of any width in a string.",
    ),
];

/// Parses a bit offset. If `width` is given, `#n` means the offset `n * width`, so `#2` selects the third
/// integer.
fn bit_offset(cx: &Cx, argument: &[u8], width: Option<u32>) -> Result<usize, Fail> {
    let (number, factor) = match (argument, width) {
        ([b'#', number @ ..], Some(width)) => (number, width.into()),
        _ => (argument, 1),
    };
    let at = maybe_int(number).and_then(|n| n.checked_mul(factor)).and_then(|n| usize::try_from(n).ok());
    let known = at.filter(|at| at / 8 < cx.server.config.string_max);
    known.ok_or(Fail::new("ERR bit offset is not an integer or out of range"))
}

/// Mask that selects bit `at` within its byte.
fn mask(at: usize) -> u8 {
    0x80 >> (at % 8)
}

fn set_bit(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, at) = (&args[1], bit_offset(cx, &args[2], None)?);
    let is_on = match &args[3] {
        b"0" => false,
        b"1" => true,
        _ => return Err(Fail::new("ERR bit is not an integer or out of range")),
    };
    let old = cx.bytes(key)?.and_then(|bytes| bytes.get(at / 8).copied());
    let was_on = old.is_some_and(|byte| byte & mask(at) != 0);
    if old.is_none() || was_on != is_on {
        let byte = old.unwrap_or(0) & !mask(at) | if is_on { mask(at) } else { 0 };
        cx.change(key, Change::Bytes { at: at / 8, remove: old.is_some().into(), insert: [byte][..].into() });
        cx.notify('$', "setbit", key);
    }
    out.int(was_on.into());
    Ok(())
}

fn get_bit(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let at = bit_offset(cx, &args[2], None)?;
    let byte = cx.bytes(&args[1])?.and_then(|bytes| bytes.get(at / 8));
    out.int(byte.is_some_and(|byte| byte & mask(at) != 0).into());
    Ok(())
}

/// Parses the unit of a range (`BYTE` or `BIT`) and returns its size in bits.
fn unit(word: Option<&[u8]>) -> Result<usize, Fail> {
    match word {
        None => Ok(8),
        Some(word) if is(word, "byte") => Ok(8),
        Some(word) if is(word, "bit") => Ok(1),
        Some(_) => Err(SYNTAX),
    }
}

/// Converts the inclusive range from `start` to `end`, given in units of `unit` bits, to bit positions.
fn bit_range(start: i64, end: i64, unit: usize, bytes: &[u8]) -> Range<usize> {
    let units = range(start, end, bytes.len() * 8 / unit);
    units.start * unit..units.end * unit
}

fn count(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let Some(bytes) = cx.bytes(&args[1])? else {
        out.int(0);
        return Ok(());
    };
    let bits = match args.len() {
        2 => 0..bytes.len() * 8,
        4 | 5 => {
            let (start, end) = (int(&args[2])?, int(&args[3])?);
            bit_range(start, end, unit(args.get(4))?, bytes)
        }
        _ => return Err(SYNTAX),
    };
    out.int(count_ones(bytes, bits) as i64);
    Ok(())
}

fn count_ones(bytes: &[u8], bits: Range<usize>) -> u64 {
    if bits.is_empty() {
        return 0;
    }
    let ones = |bytes: &[u8]| -> u64 {
        let (words, rest) = bytes.as_chunks::<8>();
        let in_words = words.iter().map(|word| u64::from(u64::from_ne_bytes(*word).count_ones()));
        in_words.sum::<u64>() + rest.iter().map(|byte| u64::from(byte.count_ones())).sum::<u64>()
    };
    // The first and the last byte may have bits outside of the range.
    let before = bytes[bits.start / 8] & !(0xff >> (bits.start % 8));
    let after = if bits.end.is_multiple_of(8) { 0 } else { bytes[bits.end / 8] & 0xff >> (bits.end % 8) };
    ones(&bytes[bits.start / 8..bits.end.div_ceil(8)]) - ones(&[before, after])
}

fn position(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let is_on = match int(&args[2])? {
        0 => false,
        1 => true,
        _ => return Err(Fail::new("ERR The bit argument must be 1 or 0.")),
    };
    let Some(bytes) = cx.bytes(&args[1])? else {
        out.int(if is_on { -1 } else { 0 });
        return Ok(());
    };
    if args.len() > 6 {
        return Err(SYNTAX);
    }
    let start = args.get(3).map_or(Ok(0), int)?;
    let unit = unit(args.get(5))?;
    let end = args.get(4).map(int).transpose()?;
    let first = -((bytes.len() * 8 / unit) as i64);
    let bits = bit_range(start.max(first), end.unwrap_or(-1).max(first), unit, bytes);
    let found = find_bit(bytes, bits.clone(), is_on);
    // If the range has no end, the string is treated as padded with zeros.
    let behind = (!is_on && end.is_none() && !bits.is_empty()).then_some(bits.end);
    out.int(found.or(behind).map_or(-1, |at| at as i64));
    Ok(())
}

fn find_bit(bytes: &[u8], bits: Range<usize>, is_on: bool) -> Option<usize> {
    const STEP: usize = 64;
    if bits.is_empty() {
        return None;
    }
    // To find a 0 bit, invert the bytes and search for a 1 bit.
    let wanted = |byte: u8| if is_on { byte } else { !byte };
    let first = bits.start / 8;
    let (mut at, mut byte) = (first, wanted(bytes[first]) & 0xff >> (bits.start % 8));
    if byte == 0 {
        let rest = &bytes[first + 1..bits.end.div_ceil(8)];
        let has_none = |part: &&[u8; STEP]| part.iter().fold(0, |seen, byte| seen | wanted(*byte)) == 0;
        let skipped = rest.as_chunks().0.iter().take_while(has_none).count() * STEP;
        let next = skipped + rest[skipped..].iter().position(|byte| wanted(*byte) != 0)?;
        (at, byte) = (first + 1 + next, wanted(rest[next]));
    }
    Some(at * 8 + byte.leading_zeros() as usize).filter(|at| *at < bits.end)
}

/// Combines the bytes of two strings. The shorter string is padded with zeros.
fn combine(bytes: &mut Vec<u8>, other: &[u8], how: impl Fn(u8, u8) -> u8) {
    bytes.resize(bytes.len().max(other.len()), 0);
    let (both, rest) = bytes.split_at_mut(other.len());
    both.iter_mut().zip(other).for_each(|(a, b)| *a = how(*a, *b));
    rest.iter_mut().for_each(|a| *a = how(*a, 0));
}

fn operation(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (target, sources) = (&args[2], args.skip(3));
    let name = ["and", "or", "xor", "not"].into_iter().find(|name| is(&args[1], name)).ok_or(SYNTAX)?;
    if name == "not" && sources.len() > 1 {
        return Err(Fail::new("ERR BITOP NOT must be called with a single source key."));
    }
    let mut result = cx.bytes(&sources[0])?.map(<[u8]>::to_vec).unwrap_or_default();
    if name == "not" {
        result.iter_mut().for_each(|byte| *byte = !*byte);
    }
    for key in sources.skip(1).iter() {
        let other = cx.bytes(key)?.unwrap_or_default();
        match name {
            "and" => combine(&mut result, other, |a, b| a & b),
            "or" => combine(&mut result, other, |a, b| a | b),
            _ => combine(&mut result, other, |a, b| a ^ b),
        }
    }
    out.int(result.len() as i64);
    if !result.is_empty() {
        cx.put(target, Value::Bytes(result.into()), 0);
        cx.notify('$', "set", target);
    } else if cx.delete(target) {
        cx.notify('g', "del", target);
    }
    Ok(())
}

/// A subcommand of `BITFIELD`.
#[derive(Debug)]
struct Step {
    field: Field,
    at: usize,
    action: Action,
    overflow: Overflow,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Action {
    Get,
    Set(i64),
    Add(i64),
}

fn steps(cx: &Cx, mut args: Args) -> Result<Vec<Step>, Fail> {
    let (mut steps, mut overflow) = (Vec::new(), Overflow::Wrap);
    while let Some(word) = args.get(0) {
        let arguments = args.len() - 1;
        if is(word, "overflow") && arguments >= 1 {
            overflow = Overflow::read(&args[1])?;
            args = args.skip(2);
            continue;
        }
        let (length, action): (_, fn(i64) -> Action) = match word {
            _ if is(word, "get") => (2, |_| Action::Get),
            _ if is(word, "set") => (3, Action::Set),
            _ if is(word, "incrby") => (3, Action::Add),
            _ => return Err(SYNTAX),
        };
        if arguments < length {
            return Err(SYNTAX);
        }
        let field = Field::read(&args[1])?;
        let at = bit_offset(cx, &args[2], Some(field.width))?;
        let number = if length == 3 { int(&args[3])? } else { 0 };
        steps.push(Step { field, at, action: action(number), overflow });
        args = args.skip(1 + length);
    }
    Ok(steps)
}

fn read_fields(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let steps = steps(cx, args.skip(2))?;
    if steps.iter().any(|step| step.action != Action::Get) {
        return Err(Fail::new("ERR BITFIELD_RO only supports the GET subcommand"));
    }
    run_steps(cx, &args[1], &steps, out)
}

fn fields(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let steps = steps(cx, args.skip(2))?;
    run_steps(cx, &args[1], &steps, out)
}

fn run_steps(cx: &mut Cx, key: &[u8], steps: &[Step], out: &mut Reply) -> Done {
    let length = cx.bytes(key)?.map(<[u8]>::len);
    let writes = steps.iter().filter(|step| step.action != Action::Get);
    let needed = writes.map(|step| (step.at + step.field.width as usize).div_ceil(8)).max();
    let grows = needed > length;
    let mut has_changed = false;
    out.array(steps.len());
    for Step { field, at, action, overflow } in steps {
        let bytes = cx.bytes(key)?.unwrap_or_default();
        let old = field.get(bytes, *at);
        let new = match action {
            Action::Get => Some(old),
            Action::Set(number) => field.fit(field.given(*number), *overflow),
            Action::Add(number) => field.fit(old + i128::from(*number), *overflow),
        };
        let Some(new) = new else {
            out.nil();
            continue;
        };
        out.int(if matches!(action, Action::Add(_)) { new } else { old } as i64);
        if new != old {
            let (at, insert) = (at / 8, field.set(bytes, *at, new));
            let remove = bytes.len().saturating_sub(at).min(insert.len());
            cx.change(key, Change::Bytes { at, remove, insert: insert.into_vec().into() });
        }
        has_changed |= new != old || grows && *action != Action::Get;
    }
    // Grows the string to the length required by the subcommands, even if no subcommand has stored a value.
    if let Some(at) = needed.filter(|_| grows)
        && needed > cx.bytes(key)?.map(<[u8]>::len)
    {
        cx.change(key, Change::Bytes { at, remove: 0, insert: Default::default() });
    }
    if has_changed {
        cx.notify('$', "setbit", key);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        /// Compares the results with a simple model that checks each bit separately.
        #[test]
        fn bits_are_counted_and_found(
            ends in prop::collection::vec(0..=255_u8, 0..4),
            same in 0..200_usize,
            filler in prop::sample::select(vec![0, 255_u8]),
            start in 0..1700_usize,
            length in 0..1700_usize,
        ) {
            let bytes = [&ends[..], &vec![filler; same], &ends].concat();
            let start = start.min(bytes.len() * 8);
            let bits = start..(start + length).min(bytes.len() * 8);
            let is_set = |at: &usize| bytes[at / 8] & mask(*at) != 0;
            let ones = bits.clone().filter(is_set).count();
            prop_assert_eq!(count_ones(&bytes, bits.clone()), ones as u64);
            prop_assert_eq!(find_bit(&bytes, bits.clone(), true), bits.clone().find(is_set));
            prop_assert_eq!(find_bit(&bytes, bits.clone(), false), bits.clone().find(|at| !is_set(at)));
        }
    }
}
