//! Functions of texts and bytes.

use super::{ANY, Binary, Function, TEXT_BYTES_MAX, Yields, bytes, int, row, text, too_long};
use crate::expr::Checks;
use crate::expr::eval::word;
use plait_store::{Datum, Error};
use std::cmp::Ordering;

pub static FUNCTIONS: &[Function] = &[
    row("ASCII", 1, 1, Yields::Int, ascii),
    row("BIT_LENGTH", 1, 1, Yields::Int, |a, _| Ok(bytes(a, |b| Datum::Int(b.len() as i64 * 8)))),
    row("CHAR_LENGTH", 1, 1, Yields::Int, |a, _| Ok(text(a, |t| Datum::Int(t.chars().count() as i64))))
        .binary(Binary::Letters),
    row("CHARACTER_LENGTH", 1, 1, Yields::Int, |a, _| Ok(text(a, |t| Datum::Int(t.chars().count() as i64))))
        .binary(Binary::Letters),
    row("CONCAT", 1, ANY, Yields::Text, concat).binary(Binary::Joined),
    row("CONCAT_WS", 2, ANY, Yields::Text, concat_ws).binary(Binary::Joined),
    row("FIELD", 2, ANY, Yields::Int, field),
    row("FIND_IN_SET", 2, 2, Yields::Int, find_in_set).binary(Binary::Letters),
    row("HEX", 1, 1, Yields::Text, hex),
    row("INSTR", 2, 2, Yields::Int, |a, _| Ok(position(&a[0], &a[1], 1))).binary(Binary::Letters),
    row("INSERT", 4, 4, Yields::Text, replaced_part).binary(Binary::Letters),
    row("LCASE", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.to_lowercase()))))
        .binary(Binary::Kept),
    row("LEFT", 2, 2, Yields::Text, left).binary(Binary::Letters),
    row("LENGTH", 1, 1, Yields::Int, |a, _| Ok(bytes(a, |b| Datum::Int(b.len() as i64)))),
    row("LOCATE", 2, 3, Yields::Int, locate).binary(Binary::Letters),
    row("LOWER", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.to_lowercase()))))
        .binary(Binary::Kept),
    row("LPAD", 3, 3, Yields::Text, |a, c| pad(a, c, true)).binary(Binary::Letters),
    row("LTRIM", 1, 1, Yields::Text, |a, _| {
        Ok(text(a, |t| Datum::text(t.trim_start_matches(' ').to_owned())))
    })
    .binary(Binary::Letters),
    row("MID", 2, 3, Yields::Text, substring).binary(Binary::Letters),
    row("OCTET_LENGTH", 1, 1, Yields::Int, |a, _| Ok(bytes(a, |b| Datum::Int(b.len() as i64)))),
    row("REPEAT", 2, 2, Yields::Text, repeat).binary(Binary::Letters),
    row("REPLACE", 3, 3, Yields::Text, replace).binary(Binary::Letters),
    row("REVERSE", 1, 1, Yields::Text, |a, _| {
        Ok(text(a, |t| Datum::text(t.chars().rev().collect::<String>())))
    })
    .binary(Binary::Letters),
    row("RIGHT", 2, 2, Yields::Text, right).binary(Binary::Letters),
    row("RPAD", 3, 3, Yields::Text, |a, c| pad(a, c, false)).binary(Binary::Letters),
    row("RTRIM", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.trim_end_matches(' ').to_owned()))))
        .binary(Binary::Letters),
    row("STRCMP", 2, 2, Yields::Int, strcmp),
    row("SUBSTR", 2, 3, Yields::Text, substring).binary(Binary::Letters),
    row("SUBSTRING", 2, 3, Yields::Text, substring).binary(Binary::Letters),
    row("TRIM", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.trim_matches(' ').to_owned()))))
        .binary(Binary::Letters),
    row("UCASE", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.to_uppercase()))))
        .binary(Binary::Kept),
    row("UNHEX", 1, 1, Yields::Text, unhex),
    row("UPPER", 1, 1, Yields::Text, |a, _| Ok(text(a, |t| Datum::text(t.to_uppercase()))))
        .binary(Binary::Kept),
];

/// The 1-based position of the first argument among the other arguments; 0 if it is not found.
pub fn field<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    for (at, other) in args.iter().enumerate().skip(1) {
        if !args[0].is_null() && checks.compare(&args[0], other)? == Some(Ordering::Equal) {
            return Ok(Datum::Int(at as i64));
        }
    }
    Ok(Datum::Int(0))
}

/// Position of a text in a list that is separated by commas.
fn find_in_set<'a>(args: &[Datum<'a>], _: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(sought), Some(list)) = (args[0].to_text(), args[1].to_text()) else { return Ok(Datum::Null) };
    let at = list.split(',').position(|one| one == sought).filter(|_| !list.is_empty());
    Ok(Datum::Int(at.map_or(0, |at| at as i64 + 1)))
}

fn ascii<'a>(args: &[Datum<'a>], _: &Checks) -> Result<Datum<'a>, Error> {
    Ok(bytes(args, |bytes| Datum::Int(bytes.first().copied().unwrap_or(0).into())))
}

fn joined<'a>(name: &str, parts: &[&Datum], between: &[u8], checks: &Checks) -> Datum<'a> {
    let binary = parts.iter().any(|part| matches!(part, Datum::Bytes(_)));
    let mut out = Vec::new();
    for (at, part) in parts.iter().enumerate() {
        if at > 0 {
            out.extend_from_slice(between);
        }
        out.extend_from_slice(&part.to_bytes().unwrap_or_default());
        if out.len() > TEXT_BYTES_MAX {
            return too_long(name, checks);
        }
    }
    match String::from_utf8(out) {
        Ok(text) if !binary => Datum::text(text),
        Ok(text) => Datum::Bytes(text.into_bytes().into()),
        Err(bytes) => Datum::Bytes(bytes.into_bytes().into()),
    }
}

fn concat<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    if args.iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    Ok(joined("concat", &args.iter().collect::<Vec<_>>(), b"", checks))
}

fn concat_ws<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let Some(between) = args[0].to_bytes() else { return Ok(Datum::Null) };
    let parts: Vec<_> = args[1..].iter().filter(|arg| !arg.is_null()).collect();
    Ok(joined("concat_ws", &parts, &between, checks))
}

fn hex<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    if let Datum::Text(_) | Datum::Bytes(_) = &args[0] {
        let bytes = args[0].to_bytes().unwrap_or_default();
        return Ok(if bytes.len() * 2 > TEXT_BYTES_MAX {
            too_long("hex", checks)
        } else {
            Datum::text(to_hex(&bytes))
        });
    }
    Ok(checks.number(&args[0])?.map_or(Datum::Null, |n| Datum::text(format!("{:X}", word(n)))))
}

fn to_hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789ABCDEF";
    let mut out = vec![0; 2 * bytes.len()];
    for (pair, byte) in out.chunks_exact_mut(2).zip(bytes) {
        pair[0] = DIGITS[usize::from(byte >> 4)];
        pair[1] = DIGITS[usize::from(byte & 15)];
    }
    String::from_utf8(out).expect("digits are text")
}

/// Parses hexadecimal digits; `None` if there are other characters.
pub fn from_hex(digits: &str) -> Option<Vec<u8>> {
    let digit = |byte: u8| char::from(byte).to_digit(16).map(|digit| digit as u8);
    let digits = digits.as_bytes();
    // With an odd number of digits, the first digit is a byte of its own.
    let (first, pairs) = digits.split_at(digits.len() % 2);
    let mut out = Vec::with_capacity(digits.len() / 2 + 1);
    for byte in first {
        out.push(digit(*byte)?);
    }
    for pair in pairs.chunks_exact(2) {
        out.push(digit(pair[0])? << 4 | digit(pair[1])?);
    }
    Some(out)
}

fn unhex<'a>(args: &[Datum<'a>], _: &Checks) -> Result<Datum<'a>, Error> {
    Ok(text(args, |text| from_hex(text).map_or(Datum::Null, |bytes| Datum::Bytes(bytes.into()))))
}

/// Returns the 1-based character position of `part` in `text`, or 0 if not found. The search starts at
/// `from`.
fn position<'a>(text: &Datum, part: &Datum, from: i64) -> Datum<'a> {
    let (Some(text), Some(part)) = (text.to_text(), part.to_text()) else { return Datum::Null };
    let Some(skip) = usize::try_from(from.saturating_sub(1)).ok() else { return Datum::Int(0) };
    let chars = text.chars().count();
    if skip > chars {
        return Datum::Int(0);
    }
    let begin = text.char_indices().nth(skip).map_or(text.len(), |(at, _)| at);
    match text[begin..].find(&*part) {
        Some(at) => Datum::Int((skip + text[begin..begin + at].chars().count()) as i64 + 1),
        None => Datum::Int(0),
    }
}

fn locate<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let from = match args.get(2) {
        Some(from) => int(from, checks)?,
        None => Some(1),
    };
    Ok(from.map_or(Datum::Null, |from| position(&args[1], &args[0], from)))
}

/// At most `count` characters, starting at `from`.
fn part<'a>(text: &str, from: usize, count: usize) -> Datum<'a> {
    Datum::text(text.chars().skip(from).take(count).collect::<String>())
}

fn left<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let Some(count) = int(&args[1], checks)? else { return Ok(Datum::Null) };
    Ok(text(args, |text| part(text, 0, usize::try_from(count).unwrap_or(0))))
}

fn right<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let Some(count) = int(&args[1], checks)? else { return Ok(Datum::Null) };
    let count = usize::try_from(count).unwrap_or(0);
    Ok(text(args, |text| part(text, text.chars().count().saturating_sub(count), count)))
}

fn substring<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let count = match args.get(2) {
        Some(count) => int(count, checks)?,
        None => Some(i64::MAX),
    };
    let (Some(from), Some(count)) = (int(&args[1], checks)?, count) else { return Ok(Datum::Null) };
    Ok(text(args, |text| {
        let chars = text.chars().count() as i64;
        let begin = match from {
            1.. => from - 1,
            0 => return Datum::text(""),
            _ => chars + from,
        };
        if begin < 0 || begin >= chars || count <= 0 {
            return Datum::text("");
        }
        part(text, begin as usize, usize::try_from(count).unwrap_or(usize::MAX))
    }))
}

/// Replaces some characters of a text by another text.
fn replaced_part<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(text), Some(new)) = (args[0].to_text(), args[3].to_text()) else { return Ok(Datum::Null) };
    let (Some(from), Some(count)) = (int(&args[1], checks)?, int(&args[2], checks)?) else {
        return Ok(Datum::Null);
    };
    let chars = text.chars().count();
    let Some(begin) = usize::try_from(from).ok().filter(|from| (1..=chars).contains(from)) else {
        return Ok(args[0].clone());
    };
    if text.len() + new.len() > TEXT_BYTES_MAX {
        return Ok(too_long("insert", checks));
    }
    let count = usize::try_from(count).unwrap_or(chars);
    let (before, after) =
        (text.chars().take(begin - 1), text.chars().skip((begin - 1).saturating_add(count)));
    Ok(Datum::text(before.chain(new.chars()).chain(after).collect::<String>()))
}

fn pad<'a>(args: &[Datum<'a>], checks: &Checks, in_front: bool) -> Result<Datum<'a>, Error> {
    let (Some(text), Some(fill)) = (args[0].to_text(), args[2].to_text()) else { return Ok(Datum::Null) };
    let Some(want) = int(&args[1], checks)?.and_then(|n| usize::try_from(n).ok()) else {
        return Ok(Datum::Null);
    };
    let have = text.chars().count();
    if want <= have {
        return Ok(part(&text, 0, want));
    }
    if want.saturating_mul(4) > TEXT_BYTES_MAX {
        return Ok(too_long(if in_front { "lpad" } else { "rpad" }, checks));
    }
    if fill.is_empty() {
        return Ok(Datum::Null);
    }
    let filling: String = fill.chars().cycle().take(want - have).collect();
    Ok(Datum::text(if in_front { filling + &text } else { text.into_owned() + &filling }))
}

fn repeat<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let Some(count) = int(&args[1], checks)? else { return Ok(Datum::Null) };
    let count = usize::try_from(count).unwrap_or(0);
    let Some(text) = args[0].to_text() else { return Ok(Datum::Null) };
    if text.len().saturating_mul(count) > TEXT_BYTES_MAX {
        return Ok(too_long("repeat", checks));
    }
    Ok(Datum::text(text.repeat(count)))
}

fn replace<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(text), Some(from)) = (args[0].to_text(), args[1].to_text()) else { return Ok(Datum::Null) };
    if from.is_empty() || !text.contains(&*from) {
        return Ok(Datum::text(text.into_owned()));
    }
    let Some(to) = args[2].to_text() else { return Ok(Datum::Null) };
    let finds = text.matches(&*from).count();
    if text.len() + finds.saturating_mul(to.len()) > TEXT_BYTES_MAX {
        return Ok(too_long("replace", checks));
    }
    Ok(Datum::text(text.replace(&*from, &to)))
}

fn strcmp<'a>(args: &[Datum<'a>], _: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(a), Some(b)) = (args[0].to_bytes(), args[1].to_bytes()) else { return Ok(Datum::Null) };
    Ok(Datum::Int(match a.cmp(&b) {
        Ordering::Less => -1,
        Ordering::Equal => 0,
        Ordering::Greater => 1,
    }))
}
