//! Reads the lines below a step, and compares them with an answer.
//!
//! Invariant: the text of an [`Answer`] is read as an expectation that this answer meets.

use crate::answer::cell_text;
use crate::{Answer, Row};

/// MySQL's errors for a commit in doubt, and for a connection that ends during a request.
const UNKNOWN_CODES: [&str; 2] = ["1180", "2013"];

#[derive(Debug, Clone, PartialEq, Eq)]
enum Cell {
    Any,
    Exactly(Option<Vec<u8>>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Pattern {
    Rows(Vec<Vec<Cell>>),
    /// With the number of affected rows, if that matters.
    Success(Option<u64>),
    Refusal(Option<String>),
    Exactly(Answer),
}

/// The answers that a step may get.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Expected {
    /// Empty if the file has none.
    alternatives: Vec<Pattern>,
    ends_with_or: bool,
    /// The comments at the ends of its lines.
    comments: Vec<String>,
    /// The number and the text of each of its lines.
    pub(crate) lines: Vec<(usize, String)>,
    /// The line after which an answer would stand.
    pub(crate) after_line: usize,
}

impl Expected {
    pub(crate) fn after(after_line: usize) -> Expected {
        Expected { after_line, ..Expected::default() }
    }

    pub fn is_given(&self) -> bool {
        !self.alternatives.is_empty()
    }

    pub(crate) fn is_complete(&self) -> bool {
        !self.ends_with_or
    }

    /// True if the file names this answer, which is one without rows or numbers.
    pub(crate) fn names(&self, answer: &Answer) -> bool {
        self.alternatives.iter().any(|pattern| matches!(pattern, Pattern::Exactly(own) if own == answer))
    }

    /// True if it allows any rows, or any error.
    pub(crate) fn is_vague(&self) -> bool {
        self.alternatives
            .iter()
            .any(|pattern| matches!(pattern, Pattern::Success(_) | Pattern::Refusal(None)))
    }

    /// The lines that expect another answer, with the same wildcards and comments.
    pub(crate) fn corrected(&self, answer: &Answer) -> String {
        let mut text = answer.to_string();
        if let (Some(Pattern::Rows(old)), Answer::Rows { rows, .. }) = (self.alternatives.first(), answer)
            && !old.is_empty()
            && !rows.is_empty()
        {
            let line = |(at, row)| with_wildcards(&old[usize::min(at, old.len() - 1)], row);
            text = rows.iter().enumerate().map(line).collect::<Vec<_>>().join("\n");
        }
        [&[text], &self.comments[..]].concat().join("  ")
    }

    pub(crate) fn last_line(&self) -> usize {
        self.lines.last().map_or(self.after_line, |(number, _)| *number)
    }

    /// Its lines, as the file has them.
    pub fn text(&self) -> String {
        self.lines.iter().map(|(_, text)| text.as_str()).collect::<Vec<_>>().join("\n")
    }

    /// Without an expectation, all but a failure is allowed.
    pub(crate) fn allows(&self, answer: &Answer) -> bool {
        if !self.is_given() {
            return answer.is_success() || *answer == Answer::Waits;
        }
        self.alternatives.iter().any(|pattern| pattern.matches(answer))
    }

    /// Reads one more line. The error says what is wrong with it.
    pub(crate) fn add_line(&mut self, number: usize, line: &str) -> Result<(), String> {
        self.lines.push((number, line.trim().to_owned()));

        let mut rest = line.trim();
        while !is_end(rest) {
            if self.is_given() && !self.ends_with_or && first_word(rest).eq_ignore_ascii_case("or") {
                take_word(&mut rest);
                self.ends_with_or = true;
                continue;
            }

            let pattern = take_pattern(&mut rest)?;
            let is_alternative = std::mem::take(&mut self.ends_with_or) || !self.is_given();
            match (self.alternatives.last_mut(), pattern) {
                (_, pattern) if is_alternative => self.alternatives.push(pattern),
                (Some(Pattern::Rows(rows)), Pattern::Rows(more)) if !rows.is_empty() && !more.is_empty() => {
                    rows.extend(more);
                }
                _ => return Err("a step has one answer, also if it has several statements".to_owned()),
            }
        }

        if !rest.is_empty() {
            self.comments.push(rest.to_owned());
        }
        if self.alternatives.len() > 1 && (self.names(&Answer::Waits) || self.names(&Answer::Skipped)) {
            return Err("`waits` and `skipped` can't have an alternative".to_owned());
        }
        Ok(())
    }
}

impl Pattern {
    fn matches(&self, answer: &Answer) -> bool {
        match (self, answer) {
            (Pattern::Rows(wanted), Answer::Rows { rows, .. }) => {
                wanted.len() == rows.len()
                    && wanted.iter().zip(rows).all(|(cells, row)| row_matches(cells, row))
            }
            // A bare success of the cache is `OK` or `QUEUED` in its own client.
            (Pattern::Rows(wanted), Answer::Done(0)) => {
                ["OK", "QUEUED"].iter().any(|word| *wanted == [[Cell::Exactly(Some(Vec::from(*word)))]])
            }
            (Pattern::Success(count), Answer::Done(affected) | Answer::Rows { affected, .. }) => {
                count.is_none_or(|count| count == *affected)
            }
            (Pattern::Refusal(wanted), Answer::Refused { code, .. }) => {
                wanted.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(code))
            }
            (Pattern::Exactly(wanted), _) => wanted == answer,
            _ => false,
        }
    }
}

fn with_wildcards(old: &[Cell], row: &Row) -> String {
    let text = |(column, cell): (usize, &Option<Vec<u8>>)| match old.get(column) {
        Some(Cell::Any) if old.len() == row.len() => "*".to_owned(),
        _ => cell_text(cell.as_deref()),
    };
    format!("({})", row.iter().enumerate().map(text).collect::<Vec<_>>().join(", "))
}

fn row_matches(cells: &[Cell], row: &Row) -> bool {
    let matches = |(wanted, cell): (&Cell, &Option<Vec<u8>>)| match wanted {
        Cell::Any => true,
        Cell::Exactly(wanted) => wanted == cell,
    };
    cells.len() == row.len() && cells.iter().zip(row).all(matches)
}

/// True if only a comment is left, or nothing.
pub(crate) fn is_end(rest: &str) -> bool {
    rest.is_empty() || rest.starts_with('#') || rest.starts_with("--")
}

fn first_word(rest: &str) -> &str {
    rest.split_whitespace().next().unwrap_or_default()
}

fn take_word<'a>(rest: &mut &'a str) -> &'a str {
    let word = first_word(rest);
    *rest = rest[word.len()..].trim_start();
    word
}

/// Takes the word after `ok` or `error`, if there is one.
fn take_argument<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let has_one = !is_end(rest) && !first_word(rest).eq_ignore_ascii_case("or");
    has_one.then(|| take_word(rest))
}

fn take_pattern(rest: &mut &str) -> Result<Pattern, String> {
    if rest.starts_with("(integer) ") && !is_end(rest["(integer) ".len()..].trim_start()) {
        return Err(
            "an answer of the cache is a row such as (2), below a step such as a:cache> INCR hits".into()
        );
    }
    if rest.starts_with('(') {
        return Ok(Pattern::Rows(vec![take_row(rest)?]));
    }

    let word = take_word(rest);
    Ok(match &*word.to_ascii_lowercase() {
        "ok" => {
            let count = take_argument(rest).map(str::parse).transpose();
            Pattern::Success(count.map_err(|_| "`ok` takes the number of affected rows, or nothing")?)
        }
        "error" => match take_argument(rest) {
            Some(code) if UNKNOWN_CODES.contains(&code) => Pattern::Exactly(Answer::Unknown),
            code => Pattern::Refusal(code.map(str::to_owned)),
        },
        "no" if take_word(rest).eq_ignore_ascii_case("rows") => Pattern::Rows(Vec::new()),
        "waits" => Pattern::Exactly(Answer::Waits),
        "pauses" => Pattern::Exactly(Answer::Pauses),
        "unknown" => Pattern::Exactly(Answer::Unknown),
        "disconnected" => Pattern::Exactly(Answer::Disconnected),
        "skipped" => Pattern::Exactly(Answer::Skipped),
        _ => return Err(format!("'{word}' begins no step, command or answer")),
    })
}

fn take_row(rest: &mut &str) -> Result<Vec<Cell>, String> {
    let mut cells = Vec::new();
    *rest = rest[1..].trim_start();
    while !rest.starts_with(')') {
        if !cells.is_empty() {
            *rest = rest.strip_prefix(',').ok_or("a row lacks a comma or its `)`")?.trim_start();
        }
        cells.push(take_cell(rest)?);
    }

    *rest = rest[1..].trim_start_matches(',').trim_start();
    Ok(cells)
}

fn take_cell(rest: &mut &str) -> Result<Cell, String> {
    if rest.starts_with(['\'', '"']) {
        return take_quoted(rest).map(|bytes| Cell::Exactly(Some(bytes)));
    }

    let end = rest.find([',', ')']).ok_or("a row lacks its `)`")?;
    let word = rest[..end].trim();
    *rest = &rest[end..];
    match word {
        "" => Err("a row has an empty cell; an empty text is ''".to_owned()),
        "*" => Ok(Cell::Any),
        _ if word.eq_ignore_ascii_case("NULL") || word == "nil" => Ok(Cell::Exactly(None)),
        _ => Ok(Cell::Exactly(Some(word.into()))),
    }
}

fn take_quoted(rest: &mut &str) -> Result<Vec<u8>, String> {
    let bytes = rest.as_bytes();
    let quote = bytes[0];
    let mut text = Vec::new();
    let mut at = 1;
    loop {
        let (byte, length) = match bytes[at..] {
            [] => return Err("a quote is not closed".to_owned()),
            [first, second, ..] if first == quote && second == quote => (quote, 2),
            [first, ..] if first == quote => break,
            [b'\\', b'x', ..] => {
                let byte = rest.get(at + 2..at + 4).and_then(|digits| u8::from_str_radix(digits, 16).ok());
                (byte.ok_or("\\x takes two hexadecimal digits")?, 4)
            }
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', other, ..] => (other, 2),
            [other, ..] => (other, 1),
        };
        text.push(byte);
        at += length;
    }

    *rest = rest[at + 1..].trim_start();
    Ok(text)
}
