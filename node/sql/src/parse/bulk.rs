//! Long INSERTs, which are parsed and executed a few rows at a time.
//!
//! An INSERT in a dump can contain megabytes of rows. Parsing it as a whole would block the node for a
//! second, and use many times its size in memory. So the text is first split between rows, which is fast.
//! Invariant: the result is the same as if the text had been parsed as a whole. A syntax error is found only
//! when its row is reached; the whole statement is then rolled back.
//! If the row boundaries are unclear, the text is parsed as a whole,  if it is [`readable`].

use crate::execute::held::Held;
use crate::parse::cursor::Cursor;
use crate::parse::delimited::File;
use crate::parse::load::Mapping;
use crate::parse::{rows, text};
use plait_base::lexer::{Kind, Lexer, Token};
use plait_store::Error;
use sqlparser::ast::{Expr as Ast, UnaryOperator, Value};
use std::ops::Range;
use std::sync::Arc;

/// An INSERT is split only if its text has at least this size, in bytes.
const LONG_BYTES: usize = 32 << 10;
/// Approximate size of the rows that are parsed at a time, in bytes.
const PIECE_BYTES: usize = 8 << 10;

/// The rows of an INSERT that are not parsed yet.
#[derive(Debug)]
pub enum Bulk {
    Text {
        sql: String,
        /// The byte range of each group of rows in `sql`, including the commas between the rows.
        pieces: Vec<Range<usize>>,
        rows: usize,
    },
    /// The records of LOAD DATA.
    File(Arc<File>, Mapping),
}

/// Splits an INSERT between its rows. Returns the statement shortened to its first row, and the text of all
/// rows. `None` means that the statement must be parsed as a whole.
pub fn cut(sql: &str) -> Option<(String, Bulk)> {
    let begins = |word: &str| sql.get(..word.len()).is_some_and(|first| first.eq_ignore_ascii_case(word));
    if sql.len() < LONG_BYTES || !(begins("INSERT") || begins("REPLACE")) {
        return None;
    }
    let mut tokens = Lexer::new(sql);
    let values = before_rows(sql, &mut tokens)?;
    let (mut pieces, mut rows, mut first) = (Vec::new(), 0, None);
    // `begin` is the start of the current group of rows. `open` is true where a new row may begin: at the start
    // of the list, or after a comma.
    let (mut begin, mut open, mut depth) = (None, true, 0_usize);
    let end = loop {
        let Some(Token { kind, start, end }) = tokens.next() else { break sql.len() };
        match kind {
            Kind::Comment | Kind::Unclosed => return None,
            Kind::Sign(b'(') => {
                if depth == 0 && !std::mem::take(&mut open) {
                    return None;
                }
                begin.get_or_insert(start);
                depth += 1;
            }
            Kind::Sign(b')') => {
                depth = depth.checked_sub(1)?;
                if depth == 0 {
                    rows += 1;
                    let from = begin.expect("a row began before it ended");
                    first.get_or_insert(from..end);
                    if start - from >= PIECE_BYTES {
                        pieces.push(from..end);
                        begin = None;
                    }
                }
            }
            Kind::Sign(b',') => open |= depth == 0,
            // The rows end here.
            Kind::Word | Kind::Number | Kind::Sign(_) | Kind::Hint if depth == 0 => break start,
            _ => {}
        }
    };
    let rest = &sql[end..];
    if depth > 0 || open || rest.trim_end().trim_end_matches(';').contains(';') {
        return None;
    }
    if let Some(from) = begin {
        pieces.push(from..end);
    }
    let short = format!("{} {} {rest}", &sql[..values], &sql[first?]);
    Some((short, Bulk::Text { sql: sql.to_owned(), pieces, rows }))
}

/// Skips to the VALUES keyword of an INSERT, ignoring anything in parentheses. Returns the position after the
/// keyword.
fn before_rows(sql: &str, tokens: &mut Lexer<'_>) -> Option<usize> {
    let mut depth = 0_usize;
    loop {
        let Token { kind, start, end } = tokens.next()?;
        match kind {
            Kind::Comment | Kind::Unclosed => return None,
            Kind::Sign(b'(') => depth += 1,
            Kind::Sign(b')') => depth = depth.checked_sub(1)?,
            // A word after `.` or `@`, as in `shop.values`, is a name and not the VALUES keyword.
            Kind::Word if depth == 0 && !sql[..start].ends_with(['.', '@']) => {
                let is = |word: &str| sql[start..end].eq_ignore_ascii_case(word);
                if is("VALUES") || is("VALUE") {
                    return Some(end);
                }
                if is("SELECT") || is("SET") {
                    return None;
                }
            }
            _ => {}
        }
    }
}

/// Reads rows of numbers, NULL and texts in single quotes, much faster than the parser. `None` for any others.
fn plain_rows(sql: &str) -> Option<Vec<Vec<Ast>>> {
    let mut tokens = Lexer::new(sql).map(|token| (token.kind, &sql[token.start..token.end]));
    let number = |(kind, digits): (Kind, &str)| {
        let plain =
            digits.splitn(2, '.').all(|part| !part.is_empty() && part.bytes().all(|it| it.is_ascii_digit()));
        (kind == Kind::Number && plain).then(|| Ast::value(Value::Number(digits.to_owned(), false)))
    };
    let mut rows: Vec<Vec<Ast>> = Vec::new();
    while tokens.next()?.0 == Kind::Sign(b'(') {
        let mut row = Vec::with_capacity(rows.last().map_or(0, Vec::len));
        loop {
            row.push(match tokens.next()? {
                (Kind::Text { escaped, doubled }, text) => {
                    let inner = &text[1..text.len() - 1];
                    Ast::value(Value::SingleQuotedString(if escaped || doubled {
                        super::lists::unescaped(inner)
                    } else {
                        inner.into()
                    }))
                }
                (Kind::Word, word) if word.eq_ignore_ascii_case("NULL") => Ast::value(Value::Null),
                (Kind::Sign(b'-'), _) => {
                    Ast::UnaryOp { op: UnaryOperator::Minus, expr: Box::new(number(tokens.next()?)?) }
                }
                other => number(other)?,
            });
            match tokens.next()?.0 {
                Kind::Sign(b',') => {}
                Kind::Sign(b')') => break,
                _ => return None,
            }
        }
        rows.push(row);
        match tokens.next() {
            None => return Some(rows),
            Some((Kind::Sign(b','), _)) => {}
            Some(_) => break,
        }
    }
    None
}

/// Refuses a text that has so many tokens that its tree would take too much memory.
pub(crate) fn readable(sql: &str, held: &Held) -> Result<(), Error> {
    let what = "the number of words, values and signs of a request, which `limits.held_bytes_max` limits,";
    // A text has no more tokens than bytes, so most need not be counted.
    held.admit_parts(what, sql.len() as u64)
        .or_else(|_| held.admit_parts(what, Lexer::new(sql).count() as u64))
}

impl Bulk {
    pub fn rows(&self) -> usize {
        match self {
            Bulk::Text { rows, .. } => *rows,
            Bulk::File(file, _) => file.records(),
        }
    }

    /// Parses the rows of a group. A row should have `width` values. `misfit` gets the position of each record of a file
    /// that has another number of fields, and true if it has too few.
    pub fn piece(
        &self,
        at: usize,
        width: usize,
        misfit: &mut dyn FnMut(usize, bool),
    ) -> Result<Vec<Vec<Ast>>, Error> {
        let parse = |text: &str, modes| {
            let mut parser = text::whole(text, modes)?.parser()?;
            let rows = parser.list(rows::row)?;
            parser.end().map(|()| rows)
        };
        match self {
            Bulk::Text { sql, pieces, .. } => {
                let Some(piece) = pieces.get(at) else { return Ok(Vec::new()) };
                let text = sql[piece.clone()].trim_end().trim_end_matches(',');
                plain_rows(text).map_or_else(|| parse(text, text::Modes::default()), Ok).map_err(|error| {
                    match error {
                        Error::Syntax { why } => {
                            Error::Syntax { why: format!("{why}, in the rows from byte {} on", piece.start) }
                        }
                        other => other,
                    }
                })
            }
            Bulk::File(file, mapping) => {
                let fields = mapping.fields(width);
                let records = file.piece(at, fields);
                for (at, record) in records.iter().enumerate().filter(|(_, record)| record.len() != fields) {
                    misfit(at, record.len() < fields);
                }
                parse(
                    &records.iter().map(|record| mapping.row(record, width)).collect::<Vec<_>>().join(","),
                    text::KEPT,
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn long(row: &str) -> String {
        vec![row; 1 + LONG_BYTES / row.len()].join(",")
    }

    #[test]
    fn a_long_insert_is_cut_between_its_rows() {
        let rows = long("(1, 'it''s \\'), (', \"a)\", `x`, f(2, (3)))");
        let count = rows.matches("(1,").count();
        for (head, tail) in [
            ("INSERT INTO t VALUES", ""),
            ("insert into `values` (a, `values`, c) values", ";"),
            ("REPLACE t VALUE ", " ; "),
            ("INSERT IGNORE INTO t (a) VALUES\n", " ON DUPLICATE KEY UPDATE a = VALUES(a), b = 'x'"),
        ] {
            let (short, bulk) =
                cut(&format!("{head}{rows}{tail}")).unwrap_or_else(|| panic!("{head} … {tail}"));
            assert!(
                short.len() < 200 && short.starts_with(head.trim_end()) && short.ends_with(tail),
                "{short}"
            );
            assert_eq!(bulk.rows(), count);
            let Bulk::Text { pieces, .. } = &bulk else { unreachable!() };
            assert!(pieces.len() >= 3);
            let read = (0..pieces.len()).map(|at| bulk.piece(at, 5, &mut |_, _| {}).unwrap());
            let read: Vec<_> = read.flatten().collect();
            assert!(read.len() == count && read.iter().all(|row| row.len() == 5 && *row == read[0]));
        }
    }

    #[test]
    fn plain_rows_are_read_as_the_parser_reads_them() {
        let sql = r#"(1, -2.50, 'it''s é', NULL) ,(007,'',- 3,null),('\0\b\n\r\t\Z\\\'\"\%\_\a\f\é')"#;
        let parsed = text::whole(sql, text::Modes::default()).unwrap().parser().unwrap().list(rows::row);
        assert_eq!(plain_rows(sql), Some(parsed.unwrap()));
        for other in ["(1e3)", "(0x10)", "(1.)", "('a' 'b')", "(x'00')", "(1+1)", "()", "(1),", "(1)(2)"] {
            assert_eq!(plain_rows(other), None, "{other}");
        }
    }

    #[test]
    fn what_is_not_sure_is_read_whole() {
        let rows = long("(1, 2)");
        for text in [
            format!("INSERT INTO t VALUES {rows}; DELETE FROM t"),
            format!("INSERT INTO t VALUES {rows} -- that is all"),
            format!("INSERT INTO t /* ( */ VALUES {rows}"),
            format!("INSERT INTO t VALUES {rows},(1"),
            format!("INSERT INTO t VALUES {rows},"),
            format!("INSERT INTO t VALUES {rows} (1, 2)"),
            format!("INSERT INTO t VALUES /*! (3, 4), */ {rows}"),
            format!("INSERT INTO t VALUES {rows},(1, 'x)"),
            format!("INSERT INTO t SELECT 1 WHERE 1 IN {rows}"),
            format!("SELECT 1 IN {rows}"),
            "INSERT INTO t VALUES (1)".to_owned(),
        ] {
            assert!(cut(&text).is_none(), "{}", &text[..24]);
        }
    }
}
