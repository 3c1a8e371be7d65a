//! The answer to a step, in one form for all three services.

use plait_wire::resp;
use std::fmt;

/// The cells of a row, as the bytes of their text. `None` is NULL.
pub type Row = Vec<Option<Vec<u8>>>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Answer {
    /// The rows of all its results, and the number of rows that it has affected besides.
    Rows { rows: Vec<Row>, affected: u64 },
    /// Success without a result, with the number of affected rows.
    Done(u64),
    /// `code` is MySQL's number, the first word of Redis's error, or the name of an errno.
    Refused { code: String, message: String },
    /// The request may or may not have taken effect.
    Unknown,
    /// Nothing was sent, because the connection had ended or could not be opened.
    Disconnected,
    /// No answer has come yet.
    Waits,
    /// The step's procedure has stopped between two statements, until its session sends `CONTINUE`.
    Pauses,
    /// The step was not sent, because its session has stopped.
    Skipped,
}

const ERRNOS: [(i32, &str); 10] = [
    (1, "EPERM"),
    (2, "ENOENT"),
    (5, "EIO"),
    (17, "EEXIST"),
    (20, "ENOTDIR"),
    (21, "EISDIR"),
    (22, "EINVAL"),
    (28, "ENOSPC"),
    (36, "ENAMETOOLONG"),
    (39, "ENOTEMPTY"),
];

impl Answer {
    pub fn rows(rows: Vec<Row>) -> Answer {
        Answer::Rows { rows, affected: 0 }
    }

    pub fn refused(code: impl ToString, message: impl ToString) -> Answer {
        Answer::Refused { code: code.to_string(), message: message.to_string() }
    }

    /// The refusal of a call on the files. A node that does not serve gives `EIO`.
    pub fn of_errno(errno: i32, message: impl ToString) -> Answer {
        match ERRNOS.iter().find(|(number, _)| *number == errno) {
            Some((_, name)) => Answer::refused(name, message),
            None => Answer::refused(errno, message),
        }
    }

    /// The answer to `ls`. The name of a directory ends with `/`.
    pub fn of_names(mut names: Vec<Vec<u8>>) -> Answer {
        names.sort();
        Answer::rows(names.into_iter().map(|name| vec![Some(name)]).collect())
    }

    /// A value is one row, and a list has a row for each item. An EXEC fails with the first error of its commands.
    pub fn of_cache(command: &[Vec<u8>], reply: resp::Answer) -> Answer {
        match reply {
            resp::Answer::Error(text) => {
                let (code, message) = text.split_once(' ').unwrap_or((&text, ""));
                Answer::refused(code, message)
            }
            resp::Answer::Nil if command[0].eq_ignore_ascii_case(b"EXEC") => {
                Answer::refused("WATCH", "a watched key has changed, so EXEC has done nothing")
            }
            resp::Answer::Text(text) if text == "OK" || text == "QUEUED" => Answer::Done(0),
            resp::Answer::List(items) => match items.iter().find(|it| matches!(it, resp::Answer::Error(_))) {
                Some(error) => Answer::of_cache(command, error.clone()),
                None => Answer::rows(items.into_iter().map(flatten).collect()),
            },
            value => Answer::rows(vec![flatten(value)]),
        }
    }

    pub fn is_success(&self) -> bool {
        matches!(self, Answer::Rows { .. } | Answer::Done(_))
    }

    /// The message of a refusal, without the words that MySQL has for each error with this number.
    pub fn cause(&self) -> Option<&str> {
        let Answer::Refused { message, .. } = self else { return None };
        let detail =
            message.split_once("; try restarting transaction (").and_then(|(_, rest)| rest.strip_suffix(')'));
        Some(detail.unwrap_or(message))
    }

    pub fn is_deadlock(&self) -> bool {
        matches!(self, Answer::Refused { code, message } if code == "1213" && plait_words::forbidden::is_deadlock(message))
    }

    /// Joins a success with the next result of the same step.
    pub fn followed_by(self, next: Answer) -> Answer {
        match (self, next) {
            (Answer::Done(first), Answer::Done(second)) => Answer::Done(first + second),
            (Answer::Done(count), Answer::Rows { rows, affected })
            | (Answer::Rows { rows, affected }, Answer::Done(count)) => {
                Answer::Rows { rows, affected: affected + count }
            }
            (Answer::Rows { mut rows, affected }, Answer::Rows { rows: more, affected: count }) => {
                rows.extend(more);
                Answer::Rows { rows, affected: affected + count }
            }
            (_, failure) => failure,
        }
    }

    /// The answer, with the server's message if it is a refusal.
    pub fn explained(&self) -> String {
        match self {
            Answer::Refused { message, .. } => format!("{self}  # {}", message.replace('\n', " ")),
            _ => self.to_string(),
        }
    }
}

fn flatten(reply: resp::Answer) -> Row {
    match reply {
        resp::Answer::Text(text) | resp::Answer::Error(text) => vec![Some(text.into_bytes())],
        resp::Answer::Integer(number) => vec![Some(number.to_string().into_bytes())],
        resp::Answer::Bytes(bytes) => vec![Some(bytes)],
        resp::Answer::Nil => vec![None],
        resp::Answer::List(items) => items.into_iter().flat_map(flatten).collect(),
    }
}

pub(crate) fn cell_text(cell: Option<&[u8]>) -> String {
    let Some(bytes) = cell else { return "NULL".to_owned() };
    let digits = bytes.strip_prefix(b"-").unwrap_or(bytes);
    if digits
        .splitn(2, |byte| *byte == b'.')
        .all(|part| !part.is_empty() && part.iter().all(u8::is_ascii_digit))
    {
        return String::from_utf8_lossy(bytes).into_owned();
    }

    let mut text = String::from("'");
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            match c {
                '\'' | '\\' => text.extend(['\\', c]),
                _ if c.is_control() => text += &c.to_string().as_bytes().escape_ascii().to_string(),
                _ => text.push(c),
            }
        }
        text += &chunk.invalid().escape_ascii().to_string();
    }
    text + "'"
}

/// Writes a row as in `(1, 'Ada', NULL)`.
pub fn row_text(row: &Row) -> String {
    let cells: Vec<String> = row.iter().map(|cell| cell_text(cell.as_deref())).collect();
    format!("({})", cells.join(", "))
}

impl fmt::Display for Answer {
    /// Writes the lines that expect exactly this answer.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Rows { rows, .. } if rows.is_empty() => f.write_str("no rows"),
            Answer::Rows { rows, .. } => {
                f.write_str(&rows.iter().map(row_text).collect::<Vec<_>>().join("\n"))
            }
            Answer::Done(affected) => write!(f, "ok {affected}"),
            Answer::Refused { code, .. } => write!(f, "error {code}"),
            Answer::Unknown => f.write_str("unknown"),
            Answer::Disconnected => f.write_str("disconnected"),
            Answer::Waits => f.write_str("waits"),
            Answer::Pauses => f.write_str("pauses"),
            Answer::Skipped => f.write_str("skipped"),
        }
    }
}
