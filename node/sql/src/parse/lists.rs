//! Long IN lists of literals. They are never parsed, but read from their text like the rows of a table.
//!
//! `a IN (1, 2, …)` becomes `a IN (SELECT * FROM list)`. So a list takes no memory beyond its text, the statement can
//! pause between two values, and the planner decides whether the values look up rows, or the rows look up values.
//! Invariant: only a list whose values have one type in each column is cut, because that type decides how they compare.
//! Source: MariaDB's `in_predicate_conversion_threshold`.

use crate::bind::number;
use plait_base::lexer::{Kind, Lexer, Token};
use plait_store::{ColumnType, DIGITS_MAX, Datum, SCALE_MAX};
use std::sync::Arc;

/// A list is cut if it has at least this many rows.
const ROWS_MIN: usize = 5_000;
/// The name of the table that stands for a list, before its number.
pub const TABLE: &str = "!list!";

/// The values between the parentheses of an IN.
#[derive(Debug)]
pub struct List {
    text: Box<str>,
    /// The type of each column; `None` if it has only NULL.
    pub kinds: Vec<Option<ColumnType>>,
    pub rows: usize,
}

/// A position in a text of literals.
struct Reader<'s> {
    sql: &'s str,
    tokens: Lexer<'s>,
    /// The end of the last token.
    at: usize,
}

impl<'s> Reader<'s> {
    fn new(sql: &'s str, at: usize) -> Reader<'s> {
        Reader { sql, tokens: Lexer::resume(sql.as_bytes(), at), at }
    }

    fn next(&mut self) -> Option<(Kind, &'s str)> {
        let Token { kind, start, end } = self.tokens.next()?;
        self.at = end;
        Some((kind, &self.sql[start..end]))
    }

    /// Reads a literal that begins with this token; `None` for anything but an exact number, a text and NULL.
    fn literal(&mut self, (kind, text): (Kind, &'s str)) -> Option<Datum<'s>> {
        let exact = |digits| number(digits).ok().filter(|n| !matches!(n, Datum::Double(_)));
        match kind {
            Kind::Number => exact(text),
            Kind::Sign(b'-') => {
                exact(&format!("-{}", self.next().filter(|(kind, _)| *kind == Kind::Number)?.1))
            }
            Kind::Text { escaped: false, doubled: false } => Some(Datum::text(&text[1..text.len() - 1])),
            Kind::Text { .. } => Some(Datum::text(unescaped(&text[1..text.len() - 1]))),
            Kind::Word if text.eq_ignore_ascii_case("NULL") => Some(Datum::Null),
            _ => None,
        }
    }

    /// Reads a literal, or several in parentheses, and returns their number.
    fn row(&mut self, mut each: impl FnMut(usize, Datum<'s>)) -> Option<usize> {
        let first = self.next()?;
        if first.0 != Kind::Sign(b'(') {
            each(0, self.literal(first)?);
            return Some(1);
        }
        for at in 0.. {
            let first = self.next()?;
            each(at, self.literal(first)?);
            match self.next()?.0 {
                Kind::Sign(b',') => {}
                Kind::Sign(b')') => return Some(at + 1),
                _ => break,
            }
        }
        None
    }
}

/// The text between two single quotes.
pub(super) fn unescaped(inner: &str) -> String {
    let (mut out, mut rest) = (String::with_capacity(inner.len()), inner.chars());
    while let Some(c) = rest.next() {
        match (c, matches!(c, '\\' | '\'').then(|| rest.next()).flatten()) {
            ('\\', Some(wildcard @ ('%' | '_'))) => out.extend([c, wildcard]),
            ('\\', Some(next)) => {
                out.push("0bnrtZ".find(next).map_or(next, |at| char::from(b"\0\x08\n\r\t\x1a"[at])));
            }
            _ => out.push(c),
        }
    }
    out
}

/// The type that holds this value and all values of `known`; `None` if one is a text and the other a number.
fn widened(known: Option<ColumnType>, datum: &Datum) -> Option<ColumnType> {
    let own = match datum {
        Datum::Int(_) => ColumnType::Int { bits: 64 },
        Datum::Dec(_) => ColumnType::Decimal { digits: DIGITS_MAX, scale: SCALE_MAX },
        _ => ColumnType::Text { chars_max: u32::from(u16::MAX) },
    };
    let is_text = |kind| matches!(kind, ColumnType::Text { .. });
    known.map_or(Some(own), |known| (is_text(known) == is_text(own)).then(|| known.max(own)))
}

impl List {
    /// Reads a list from behind its opening parenthesis. Also returns the position of the closing one.
    fn of(sql: &str, from: usize) -> Option<(List, usize)> {
        let (mut reader, mut kinds, mut rows, mut is_mixed) = (Reader::new(sql, from), Vec::new(), 0, false);
        loop {
            let width = reader.row(|at, datum| {
                kinds.extend((rows == 0).then_some(None));
                if let Some(kind) = kinds.get_mut(at).filter(|_| !datum.is_null()) {
                    *kind = widened(*kind, &datum);
                    is_mixed |= kind.is_none();
                }
            })?;
            rows += 1;
            match reader.next().filter(|_| width == kinds.len() && !is_mixed)?.0 {
                Kind::Sign(b',') => {}
                Kind::Sign(b')') if rows >= ROWS_MIN => break,
                _ => return None,
            }
        }
        Some((List { text: sql[from..reader.at - 1].into(), kinds, rows }, reader.at - 1))
    }

    /// Calls `each` with the position and value of each column of the row at byte `at`. Returns the byte of the next
    /// row; `None` if there was no row.
    pub fn row(&self, at: usize, each: impl FnMut(usize, Datum<'_>)) -> Option<usize> {
        let mut reader = Reader::new(&self.text, at);
        reader.row(each)?;
        reader.next();
        Some(reader.at)
    }
}

/// Takes the long lists out of a request. Returns the rest of its text; `None` if it has no such list.
pub fn cut(sql: &str) -> Option<(String, Vec<Arc<List>>)> {
    if sql.len() < 2 * ROWS_MIN {
        return None;
    }
    let (mut reader, mut short, mut lists, mut copied, mut after_in) =
        (Reader::new(sql, 0), String::new(), Vec::new(), 0, false);
    while let Some((kind, text)) = reader.next() {
        if kind == Kind::Hint {
            return None;
        }
        if after_in
            && kind == Kind::Sign(b'(')
            && let Some((list, end)) = List::of(sql, reader.at)
        {
            short = short + &sql[copied..reader.at] + &format!("SELECT * FROM `{TABLE}{}`", lists.len());
            (copied, reader) = (end, Reader::new(sql, end));
            lists.push(Arc::new(list));
        }
        after_in = kind == Kind::Word && text.eq_ignore_ascii_case("IN");
    }
    (!lists.is_empty()).then(|| (short + &sql[copied..], lists))
}
