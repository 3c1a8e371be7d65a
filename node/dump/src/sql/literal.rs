//! Values and names as SQL that MariaDB and Plait read alike. A value never has a line break.

use plait_sql::Cell;
use plait_store::{Datum, Decimal};
use std::borrow::Cow;
use std::io::Write;

pub fn name(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub fn text(text: &str) -> String {
    let mut out = Vec::new();
    push(&mut out, Cell::Text(text.as_bytes()));
    String::from_utf8(out).expect("only ASCII was added")
}

pub fn hex(out: &mut Vec<u8>, bytes: &[u8]) {
    let digit = |half: u8| b"0123456789ABCDEF"[usize::from(half)];
    out.extend(bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]));
}

pub fn push(out: &mut Vec<u8>, cell: Cell<'_>) {
    let written = match cell {
        Cell::Null => write!(out, "NULL"),
        Cell::Int(n) => write!(out, "{n}"),
        Cell::UInt(n) => write!(out, "{n}"),
        Cell::Dec(n) => write!(out, "{n}"),
        // This is the shortest form that reads back as the same number.
        Cell::Double(n) => write!(out, "{:e}", n.get()),
        Cell::Bytes(bytes) => {
            out.extend(b"X'");
            hex(out, bytes);
            write!(out, "'")
        }
        Cell::Text(text) => {
            out.push(b'\'');
            // Few texts need an escape, and this test has no branch.
            let is_plain = |byte: &u8| (*byte >= b' ') & (*byte != b'\\') & (*byte != b'\'');
            let all = text.iter().fold(true, |all, byte| all & is_plain(byte));
            let (plain, text) = text.split_at(if all { text.len() } else { 0 });
            out.extend(plain);
            for piece in text.split_inclusive(|byte| escape(*byte).is_some()) {
                match piece.split_last().and_then(|(last, plain)| Some((plain, escape(*last)?))) {
                    Some((plain, letter)) => [plain, &[b'\\', letter]].iter().for_each(|it| out.extend(*it)),
                    None => out.extend(piece),
                }
            }
            write!(out, "'")
        }
    };
    written.expect("a vector takes all");
}

fn escape(byte: u8) -> Option<u8> {
    match byte {
        b'\\' | b'\'' => Some(byte),
        b'\n' => Some(b'n'),
        b'\r' => Some(b'r'),
        0 => Some(b'0'),
        0x1a => Some(b'Z'),
        _ => None,
    }
}

/// Reads a value that [`push`] has written, and moves behind it. `None` for any other text.
pub fn pull<'t>(rest: &mut &'t str) -> Option<Datum<'t>> {
    if let Some(quoted) = rest.strip_prefix('\'') {
        let (text, after) = quoted.split_once('\'')?;
        if !text.contains('\\') {
            *rest = after;
            return Some(Datum::Text(Cow::Borrowed(text)));
        }
        let (mut text, mut letters) = (String::new(), quoted.chars());
        while let Some(letter) = Some(letters.next()?).filter(|letter| *letter != '\'') {
            text.push(if letter == '\\' { unescape(letters.next()?)? } else { letter });
        }
        *rest = letters.as_str();
        return Some(Datum::Text(text.into()));
    }
    let word;
    (word, *rest) = rest.split_at(rest.find([',', ')'])?);
    if let Some(digits) = word.strip_prefix("X'") {
        let (pairs, b"'") = digits.as_bytes().as_chunks() else { return None };
        let digit = |digit: &u8| char::from(*digit).to_digit(16);
        let bytes = pairs.iter().map(|[high, low]| Some((digit(high)? << 4 | digit(low)?) as u8));
        return bytes.collect::<Option<_>>().map(Datum::Bytes);
    }
    match word.parse() {
        Ok(number) => Some(Datum::Int(number)),
        _ if word == "NULL" => Some(Datum::Null),
        _ if word.contains('e') => word.parse().ok().filter(|it: &f64| it.is_finite()).map(Datum::Double),
        _ => Decimal::parse(word).map(Datum::Dec),
    }
}

fn unescape(letter: char) -> Option<char> {
    b"\\'\n\r\0\x1a"
        .iter()
        .copied()
        .find(|byte| escape(*byte).map(char::from) == Some(letter))
        .map(char::from)
}

/// The name between these backticks.
pub fn unquoted(name: &str) -> String {
    name.get(1..name.len().saturating_sub(1)).unwrap_or_default().replace("``", "`")
}
