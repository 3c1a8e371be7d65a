//! Functions of texts and bytes.

use super::operators::word;
use super::{
    ANY, Arg, Binary, Cx, Evaluate, Evaluated, Function, INT, LONG, TEXT_BYTES_MAX, Takes, Yields, chars,
    like, or_null, row,
};
use plait_store::{Collation, ColumnType, Datum, Error, unicode};

pub static FUNCTIONS: &[Function] = &[
    row("ASCII", 1, 1, INT, |a, c| {
        Ok(Datum::Int(or_null!(c.bytes(a, 0)).first().copied().unwrap_or(0).into()))
    }),
    row("ORD", 1, 1, INT, ord),
    row("LENGTH", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(c.bytes(a, 0)).len() as i64))).takes(Takes::Texts),
    row("OCTET_LENGTH", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(c.bytes(a, 0)).len() as i64))),
    row("BIT_LENGTH", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(c.bytes(a, 0)).len() as i64 * 8))),
    lettered("CHAR_LENGTH", 1, 1, INT, |a, _| Ok(text(a, |t| Datum::Int(t.chars().count() as i64)))),
    lettered("CHARACTER_LENGTH", 1, 1, INT, |a, _| Ok(text(a, |t| Datum::Int(t.chars().count() as i64)))),
    row("CHARSET", 1, 1, chars(64), |_, c| Ok(Datum::text(declared(c).charset().name()))),
    row("COLLATION", 1, 1, chars(64), |_, c| Ok(Datum::text(declared(c).name()))),
    row("CONCAT", 1, ANY, Yields::Joined, concat).binary(Binary::Own).takes(Takes::Texts),
    row("CONCAT_WS", 2, ANY, Yields::By(separated), concat_ws).binary(Binary::Own).takes(Takes::Texts),
    lettered("FIND_IN_SET", 2, 2, INT, find_in_set),
    lettered("MAKE_SET", 2, ANY, Yields::Joined, make_set),
    lettered("EXPORT_SET", 3, 5, LONG, export_set),
    lettered("INSTR", 2, 2, INT, |a, c| position(&a[0], &a[1], 1, false, c)),
    lettered("LOCATE", 2, 3, INT, |a, c| position(&a[1], &a[0], or_null!(c.int_or(a.get(2), 1)?), false, c)),
    lettered("STRCMP", 2, 2, INT, strcmp),
    row("LCASE", 1, 1, Yields::Part, |a, _| Ok(text(a, lower))).binary(Binary::Kept),
    row("LOWER", 1, 1, Yields::Part, |a, _| Ok(text(a, lower))).binary(Binary::Kept),
    row("UCASE", 1, 1, Yields::Part, |a, _| Ok(text(a, upper))).binary(Binary::Kept),
    row("UPPER", 1, 1, Yields::Part, |a, _| Ok(text(a, upper))).binary(Binary::Kept),
    lettered("LEFT", 2, 2, COUNTED, left),
    lettered("RIGHT", 2, 2, COUNTED, right),
    lettered("MID", 2, 3, Yields::Part, substring),
    lettered("SUBSTR", 2, 3, Yields::Part, substring),
    lettered("SUBSTRING", 2, 3, Yields::Part, substring),
    lettered("SUBSTRING_INDEX", 3, 3, Yields::Part, substring_index),
    lettered("TRIM", 1, 1, Yields::Part, |a, _| trim(a, true, true)),
    lettered("LTRIM", 1, 1, Yields::Part, |a, _| trim(a, true, false)),
    lettered("RTRIM", 1, 1, Yields::Part, |a, _| trim(a, false, true)),
    lettered("TRIM_BOTH", 1, 2, Yields::Part, |a, _| trim(a, true, true)),
    lettered("TRIM_LEADING", 1, 2, Yields::Part, |a, _| trim(a, true, false)),
    lettered("TRIM_TRAILING", 1, 2, Yields::Part, |a, _| trim(a, false, true)),
    lettered("INSERT", 4, 4, Yields::Joined, replaced_part),
    lettered("LPAD", 2, 3, PADDED, |a, c| pad(a, c, true)),
    lettered("RPAD", 2, 3, PADDED, |a, c| pad(a, c, false)),
    lettered("REPEAT", 2, 2, Yields::By(|args| Ok(times(args[0].width(), args[1].int()))), repeat),
    row("SPACE", 1, 1, Yields::By(|args| Ok(times(1, args[0].int()))), |a, c| {
        repeat(&[Datum::text(" "), a[0].clone()], c)
    }),
    lettered("REPLACE", 3, 3, REPLACED, replace),
    lettered("REVERSE", 1, 1, Yields::Part, |a, _| {
        Ok(text(a, |t| Datum::text(t.chars().rev().collect::<String>())))
    }),
    lettered("QUOTE", 1, 1, Yields::By(|args| Ok(times(args[0].width().saturating_add(2), Some(2)))), quote),
    row("SOUNDEX", 1, 1, Yields::By(|args| Ok(times(args[0].width().max(4), Some(1)))), |a, _| {
        Ok(text(a, soundex))
    }),
];

/// INSTR and LOCATE from version 7 of the rules on. Like MySQL, they compare pieces of equally many bytes, so `e` does not find `é`.
pub static INSTR_BY_BYTES: Function = lettered("INSTR", 2, 2, INT, |a, c| position(&a[0], &a[1], 1, true, c));
pub static LOCATE_BY_BYTES: Function =
    lettered("LOCATE", 2, 3, INT, |a, c| position(&a[1], &a[0], or_null!(c.int_or(a.get(2), 1)?), true, c));

/// REPLACE from version 7 of the rules on. The older one gives NULL only if it finds something to replace by that.
pub static STRICT_REPLACE: Function =
    lettered("REPLACE", 3, 3, REPLACED, |a, c| if a[2].is_null() { Ok(Datum::Null) } else { replace(a, c) });

const fn lettered(
    name: &'static str,
    min: usize,
    max: usize,
    yields: Yields,
    evaluate: Evaluate,
) -> Function {
    row(name, min, max, yields, evaluate).binary(Binary::Letters).takes(Takes::Texts)
}

/// A text of `count` times `width` characters. `None` means an unknown count.
fn times(width: u32, count: Option<i64>) -> ColumnType {
    let chars = i64::from(width).saturating_mul(count.unwrap_or(i64::MAX));
    ColumnType::Text { chars_max: chars.clamp(0, TEXT_BYTES_MAX as i64 - 1) as u32 }
}

const PADDED: Yields = Yields::By(|args| Ok(times(1, args[1].int())));
const COUNTED: Yields =
    Yields::By(|args| Ok(times(1, Some(args[1].int().unwrap_or(i64::MAX).min(args[0].width().into())))));
const REPLACED: Yields = Yields::By(|args| Ok(times(args[0].width(), Some(args[2].width().max(1).into()))));

fn separated(args: &[Arg]) -> Result<ColumnType, Error> {
    let widths = args[1..].iter().map(|arg| i64::from(arg.width()) + i64::from(args[0].width()));
    Ok(times(1, Some(widths.sum())))
}

/// The collation of the first argument. A value that is no text counts as binary.
fn declared(cx: &Cx) -> Collation {
    let arg = cx.call.args[0];
    if matches!(arg.kind, ColumnType::Text { .. }) && !arg.null { arg.collation } else { Collation::BINARY }
}

/// Applies `of` to the first argument as text; NULL stays NULL.
fn text<'a>(args: &[Datum], of: impl FnOnce(&str) -> Datum<'a>) -> Datum<'a> {
    args[0].to_text().map_or(Datum::Null, |text| of(&text))
}

/// As in MySQL, each character is mapped to one character, so `ß` has no upper case.
fn upper<'a>(text: &str) -> Datum<'a> {
    let one = unicode::upper;
    Datum::text(if text.is_ascii() { text.to_ascii_uppercase() } else { text.chars().map(one).collect() })
}

fn lower<'a>(text: &str) -> Datum<'a> {
    let one = unicode::lower;
    Datum::text(if text.is_ascii() { text.to_ascii_lowercase() } else { text.chars().map(one).collect() })
}

/// The bytes of the first character, as a number.
fn ord<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let bytes = or_null!(cx.bytes(args, 0));
    let length = if declared(cx).charset().bytes_max() > 1 {
        bytes.first().map_or(0, |byte| byte.leading_ones())
    } else {
        1
    };
    Ok(Datum::Int(bytes.iter().take(length.max(1) as usize).fold(0, |n, byte| n << 8 | i64::from(*byte))))
}

fn joined<'a, 'd>(
    parts: impl Iterator<Item = &'d Datum<'d>>,
    between: &[u8],
    binary: bool,
    cx: &Cx,
) -> Evaluated<'a> {
    let mut out = Vec::new();
    for (at, part) in parts.enumerate() {
        if at > 0 {
            out.extend_from_slice(between);
        }
        out.extend_from_slice(&part.to_bytes().unwrap_or_default());
        // A character that stands for one byte takes up to three here. The caller checks the true size.
        if out.len() > TEXT_BYTES_MAX * if cx.collation.get().charset().bytes_max() == 1 { 3 } else { 1 } {
            return cx.too_long();
        }
    }
    Ok(if binary { Datum::Bytes(out.into()) } else { Datum::text(or_null!(String::from_utf8(out).ok())) })
}

fn any_bytes(args: &[Datum]) -> bool {
    args.iter().any(|arg| matches!(arg, Datum::Bytes(_)))
}

fn concat<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    if args.iter().any(Datum::is_null) {
        return Ok(Datum::Null);
    }
    joined(args.iter(), b"", any_bytes(args), cx)
}

fn concat_ws<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    joined(args[1..].iter().filter(|arg| !arg.is_null()), &or_null!(args[0].to_bytes()), any_bytes(args), cx)
}

/// Position of a text in a list that is separated by commas. Trailing blanks count.
fn find_in_set<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (sought, list, collation) =
        (or_null!(args[0].to_text()), or_null!(args[1].to_text()), cx.collation.get());
    let same = |one: &str| like::strip(one, &sought, collation).is_some_and(str::is_empty);
    let at = list.split(',').position(same).filter(|_| !list.is_empty());
    Ok(Datum::Int(at.map_or(0, |at| at as i64 + 1)))
}

fn make_set<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let bits = word(or_null!(cx.number(&args[0])?));
    let chosen = (0..64).zip(&args[1..]).filter(|(at, arg)| bits >> at & 1 == 1 && !arg.is_null());
    joined(chosen.map(|(_, arg)| arg), b",", false, cx)
}

/// `EXPORT_SET(bits, on, off, separator, count)`.
fn export_set<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    or_null!((!args.iter().any(Datum::is_null)).then_some(()));
    let bits = word(or_null!(cx.number(&args[0])?));
    let count = or_null!(cx.int_or(args.get(4), 64)?) as u64;
    let between = args.get(3).and_then(Datum::to_bytes).unwrap_or(b",".into());
    joined((0..count.min(64)).map(|at| &args[if bits >> at & 1 == 1 { 1 } else { 2 }]), &between, false, cx)
}

/// Returns the 1-based character position of `part` in `text`, or 0 if not found. The search starts at
/// `from`.
fn position<'a>(text: &Datum, part: &Datum, from: i64, by_bytes: bool, cx: &Cx) -> Evaluated<'a> {
    let (text, part) = (or_null!(text.to_text()), or_null!(part.to_text()));
    let mut starts = text.char_indices().map(|(at, _)| at).chain([text.len()]);
    let Some(begin) = usize::try_from(from.saturating_sub(1)).ok().and_then(|skip| starts.nth(skip)) else {
        return Ok(Datum::Int(0));
    };
    let collation = cx.collation.get();
    let found =
        like::find(&text[begin..], &part, by_bytes && collation.charset().bytes_max() > 1, collation, cx)?;
    Ok(Datum::Int(found.map_or(0, |at| from + text[begin..begin + at].chars().count() as i64)))
}

fn strcmp<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(Datum::Int(
        cx.collation.get().compare(&or_null!(args[0].to_text()), &or_null!(args[1].to_text())) as i64
    ))
}

/// Removes all repetitions of the second argument, or of a blank, from the ends of a text.
fn trim<'a>(args: &[Datum<'a>], leading: bool, trailing: bool) -> Evaluated<'a> {
    let (text, what) =
        (or_null!(args[0].to_text()), or_null!(args.get(1).map_or(Some(" ".into()), Datum::to_text)));
    let rest = if leading && !what.is_empty() { text.trim_start_matches(&*what) } else { &text };
    let rest = if trailing && !what.is_empty() { rest.trim_end_matches(&*what) } else { rest };
    Ok(Datum::text(rest.to_owned()))
}

/// The text before the nth delimiter. A negative count gives the text after it, counted from the end.
fn substring_index<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (text, delimiter) = (or_null!(args[0].to_text()), or_null!(args[1].to_text()));
    let count = or_null!(cx.int(&args[2])?);
    let Some(skip) = (count.unsigned_abs() as usize).checked_sub(1).filter(|_| !delimiter.is_empty()) else {
        return Ok(Datum::text(""));
    };
    let found = match count > 0 {
        true => text.match_indices(&*delimiter).nth(skip).map(|(at, _)| &text[..at]),
        // Delimiters that overlap are found from the left here too.
        false => {
            let before = text.matches(&*delimiter).count().checked_sub(skip + 1);
            let found = before.and_then(|before| text.match_indices(&*delimiter).nth(before));
            found.map(|(at, _)| &text[at + delimiter.len()..])
        }
    };
    Ok(Datum::text(found.unwrap_or(&text).to_owned()))
}

/// At most `count` characters, starting at `from`.
fn part<'a>(text: &str, from: usize, count: usize) -> Datum<'a> {
    Datum::text(text.chars().skip(from).take(count).collect::<String>())
}

fn left<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let Some(count) = cx.int(&args[1])? else { return Ok(Datum::Null) };
    Ok(text(args, |text| part(text, 0, usize::try_from(count).unwrap_or(0))))
}

fn right<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let Some(count) = cx.int(&args[1])? else { return Ok(Datum::Null) };
    let count = usize::try_from(count).unwrap_or(0);
    Ok(text(args, |text| part(text, text.chars().count().saturating_sub(count), count)))
}

fn substring<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let count = cx.int_or(args.get(2), i64::MAX)?;
    let (Some(from), Some(count)) = (cx.int(&args[1])?, count) else { return Ok(Datum::Null) };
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
fn replaced_part<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (Some(text), Some(new)) = (args[0].to_text(), args[3].to_text()) else { return Ok(Datum::Null) };
    let (Some(from), Some(count)) = (cx.int(&args[1])?, cx.int(&args[2])?) else {
        return Ok(Datum::Null);
    };
    let chars = text.chars().count();
    let Some(begin) = usize::try_from(from).ok().filter(|from| (1..=chars).contains(from)) else {
        return Ok(Datum::text(text.into_owned()));
    };

    let count = usize::try_from(count).unwrap_or(chars);
    let (before, after) =
        (text.chars().take(begin - 1), text.chars().skip((begin - 1).saturating_add(count)));
    Ok(Datum::text(before.chain(new.chars()).chain(after).collect::<String>()))
}

fn pad<'a>(args: &[Datum<'a>], cx: &Cx, in_front: bool) -> Evaluated<'a> {
    let (text, fill) =
        (or_null!(args[0].to_text()), or_null!(args.get(2).map_or(Some(" ".into()), Datum::to_text)));
    let Some(want) = cx.int(&args[1])?.and_then(|n| usize::try_from(n).ok()) else {
        return Ok(Datum::Null);
    };
    let have = text.chars().count();
    if want <= have {
        return Ok(part(&text, 0, want));
    }
    if want.saturating_mul(cx.collation.get().charset().bytes_max() as usize) > TEXT_BYTES_MAX {
        return cx.too_long();
    }
    if fill.is_empty() {
        return Ok(Datum::Null);
    }
    let filling: String = fill.chars().cycle().take(want - have).collect();
    Ok(Datum::text(if in_front { filling + &text } else { text.into_owned() + &filling }))
}

fn repeat<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let Some(count) = cx.int(&args[1])? else { return Ok(Datum::Null) };
    let count = usize::try_from(count).unwrap_or(0);
    let Some(text) = args[0].to_text() else { return Ok(Datum::Null) };
    if cx.size(&text).saturating_mul(count) > TEXT_BYTES_MAX {
        return cx.too_long();
    }
    Ok(Datum::text(text.repeat(count)))
}

fn replace<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (Some(text), Some(from)) = (args[0].to_text(), args[1].to_text()) else { return Ok(Datum::Null) };
    if from.is_empty() || !text.contains(&*from) {
        return Ok(Datum::text(text.into_owned()));
    }
    let Some(to) = args[2].to_text() else { return Ok(Datum::Null) };
    let finds = text.matches(&*from).count();
    if cx.size(&text) - finds * cx.size(&from) + finds.saturating_mul(cx.size(&to)) > TEXT_BYTES_MAX {
        return cx.too_long();
    }
    Ok(Datum::text(text.replace(&*from, &to)))
}

fn quote<'a>(args: &[Datum<'a>], _: &Cx) -> Evaluated<'a> {
    let Some(text) = args[0].to_text() else { return Ok(Datum::text("NULL")) };
    let mut out = String::from('\'');
    for c in text.chars() {
        match c {
            '\\' | '\'' => out.extend(['\\', c]),
            '\0' => out.push_str("\\0"),
            '\x1a' => out.push_str("\\Z"),
            _ => out.push(c),
        }
    }
    Ok(Datum::text(out + "'"))
}

/// MySQL's Soundex, which has no length limit, and drops vowels before it merges equal codes.
fn soundex<'a>(text: &str) -> Datum<'a> {
    let code = |c: char| match c.is_ascii_uppercase() {
        true => char::from(b"01230120022455012623010202"[c as usize - 'A' as usize]),
        false => '0',
    };
    let mut letters = text.chars().filter(|c| unicode::is_alphabetic(*c)).map(|c| c.to_ascii_uppercase());
    let Some(first) = letters.next() else { return Datum::text("") };
    let (mut out, mut last) = (String::from(first), code(first));
    for digit in letters.map(code).filter(|digit| *digit != '0') {
        if std::mem::replace(&mut last, digit) != digit {
            out.push(digit);
        }
    }
    Datum::text(format!("{out:0<4}"))
}
