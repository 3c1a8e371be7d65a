//! The text of a request: its version comments, and the parts between two tokens.
//!
//! The content of `/*!50700 … */` is part of the statement if the server's version is at least 5.7.0. The marks of such
//! a comment are replaced by blanks, and so is the whole of a comment for a later version. So every token keeps its
//! line and column.

use plait_base::lexer::{Kind, Lexer};
use sqlparser::tokenizer::Location;
use std::borrow::Cow;
use std::cell::Cell;
use std::ops::Range;
use std::sync::Arc;

/// The version up to which comments are executed. It does not follow the setting, so a stored program means the same everywhere.
const VERSION: u32 = crate::ServerVersion::DEFAULT.in_comments();

/// The text of a request, after [`versioned`].
#[derive(Debug, Default, Clone)]
pub struct Source {
    text: Arc<str>,
    /// The contents of the version comments that were opened. Most requests have none.
    comments: Option<Arc<[Range<usize>]>>,
}

impl Source {
    pub(super) fn new(text: &str, comments: Vec<Range<usize>>) -> Source {
        Source { text: text.into(), comments: (!comments.is_empty()).then(|| comments.into()) }
    }

    /// Returns whether the client has written this place inside a version comment.
    pub fn is_in_version_comment(&self, place: Location) -> bool {
        let at = self.places().at(place);
        self.comments.iter().flat_map(|all| all.iter()).any(|comment| comment.contains(&at))
    }

    /// The text from one place up to another, without blanks at its ends.
    pub fn between(&self, from: Location, to: Location) -> &str {
        self.places().between(from, to)
    }

    pub fn places(&self) -> Places<'_> {
        Places::new(&self.text)
    }
}

/// Opens the version comments that apply, and blanks the others. `/*M! … */` is for MariaDB, and never applies.
/// Also returns the places of the opened comments in the new text.
pub fn versioned(sql: &str) -> (Cow<'_, str>, Vec<Range<usize>>) {
    let mut comments = Vec::new();
    if !sql.contains("/*!") {
        return (sql.into(), comments);
    }
    let (bytes, mut out) = (sql.as_bytes(), String::with_capacity(sql.len()));
    let (mut lexer, mut copied, mut open) = (Lexer::new(sql), 0, None);
    while let Some(token) = lexer.next() {
        let end = match token.kind {
            Kind::Hint => {
                let digits = bytes[token.end..].iter().take_while(|byte| byte.is_ascii_digit()).count();
                let digits = if digits < 5 { 0 } else { digits.min(6) };
                let content = token.end + digits;
                let version = sql[token.end..content].parse().unwrap_or(0);
                if bytes[token.end - 1] == b'!' && version <= VERSION {
                    open = Some((out.len(), copied, out.len() + token.start - copied));
                    content
                } else {
                    let Some(close) = sql[token.end..].find("*/") else { break };
                    token.end + close + 2
                }
            }
            Kind::Sign(b'*') if open.is_some() && bytes.get(token.end) == Some(&b'/') => {
                let end = out.len() + token.start - copied;
                comments.extend(open.take().map(|(_, _, start)| start..end));
                token.end + 1
            }
            _ => continue,
        };
        out += &sql[copied..token.start];
        out.extend(sql[token.start..end].chars().map(|c| if c == '\n' { c } else { ' ' }));
        (copied, lexer) = (end, Lexer::resume(bytes, end));
    }
    // A comment that is never closed stays as it is, so that the tokenizer reports it.
    if let Some((length, from, _)) = open {
        out.truncate(length);
        copied = from;
    }
    ((out + &sql[copied..]).into(), comments)
}

/// Converts the tokenizer's line and column numbers to offsets in the text. A lookup goes on from the last one
/// in its line, so it costs their distance.
pub struct Places<'s> {
    sql: &'s str,
    /// Start of each line.
    lines: Vec<usize>,
    /// Result of the last lookup: the 0-based line and column, and the offset in the text.
    last: Cell<(usize, usize, usize)>,
}

impl<'s> Places<'s> {
    pub fn new(sql: &'s str) -> Places<'s> {
        let ends = sql.match_indices('\n').map(|(at, _)| at + 1);
        Places { sql, lines: std::iter::once(0).chain(ends).collect(), last: Cell::default() }
    }

    pub fn at(&self, place: Location) -> usize {
        let line = usize::try_from(place.line).unwrap_or(1).saturating_sub(1);
        let column = usize::try_from(place.column).unwrap_or(1).saturating_sub(1);
        let Some(begin) = self.lines.get(line) else { return self.sql.len() };
        let (skipped, begin) = match self.last.get() {
            (last_line, last_column, at) if last_line == line && last_column <= column => (last_column, at),
            (last_line, last_column, at) if last_line == line && last_column - column < column => {
                let back = self.sql[..at].char_indices().nth_back(last_column - column - 1);
                (column, back.expect("the line has the columns before the last one").0)
            }
            _ => (0, *begin),
        };
        // `Chars` skips many characters at a time, and `CharIndices` does not.
        let mut rest = self.sql[begin..].chars();
        let at =
            rest.nth(column - skipped).map(|found| self.sql.len() - rest.as_str().len() - found.len_utf8());
        at.inspect(|at| self.last.set((line, column, *at))).unwrap_or(self.sql.len())
    }

    pub fn between(&self, from: Location, to: Location) -> &'s str {
        let (from, to) = (self.at(from), self.at(to));
        self.sql.get(from..to).unwrap_or_default().trim()
    }
}
