//! Values and names as SQL that MariaDB and Plait read alike. A value never has a line break.

use plait_sql::Cell;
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

/// The name between these backticks.
pub fn unquoted(name: &str) -> String {
    name.get(1..name.len().saturating_sub(1)).unwrap_or_default().replace("``", "`")
}
