//! Reads answers in RESP2, for clients of a cache.

use super::{Error, number};
use std::fmt::{self, Write as _};

/// Maximum nesting depth of lists in an answer.
const DEPTH_MAX: usize = 64;

/// An answer of the cache.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    Text(String),
    Error(String),
    Integer(i64),
    Bytes(Vec<u8>),
    Nil,
    List(Vec<Answer>),
}

impl Answer {
    /// Takes one answer from the front of `bytes`. Returns `None` and consumes nothing if the answer is
    /// incomplete.
    pub fn read(bytes: &mut &[u8]) -> Result<Option<Answer>, Error> {
        Ok(Answer::nested(bytes, 0)?.map(|(answer, rest)| {
            *bytes = rest;
            answer
        }))
    }

    /// Reads all complete answers in `bytes`.
    pub fn all(mut bytes: &[u8]) -> Result<Vec<Answer>, Error> {
        std::iter::from_fn(|| Answer::read(&mut bytes).transpose()).collect()
    }

    fn nested(bytes: &[u8], depth: usize) -> Result<Option<(Answer, &[u8])>, Error> {
        let malformed = || Error("this is no answer in RESP2".to_owned());
        let Some(end) = bytes.windows(2).position(|pair| pair == b"\r\n") else { return Ok(None) };
        let (kind, line) = bytes[..end].split_first().ok_or_else(malformed)?;
        let mut rest = &bytes[end + 2..];
        let answer = match (kind, number(line)) {
            (b'+', _) => Answer::Text(String::from_utf8_lossy(line).into_owned()),
            (b'-', _) => Answer::Error(String::from_utf8_lossy(line).into_owned()),
            (b':', Some(n)) => Answer::Integer(n),
            (b'$' | b'*', Some(-1)) => Answer::Nil,
            (b'$', Some(length @ 0..)) => {
                let Some((value, after)) = rest.split_at_checked(length as usize + 2) else {
                    return Ok(None);
                };
                rest = after;
                Answer::Bytes(value.strip_suffix(b"\r\n").ok_or_else(malformed)?.to_vec())
            }
            (b'*', Some(length @ 0..)) if depth < DEPTH_MAX => {
                let mut list = Vec::new();
                for _ in 0..length {
                    let Some((item, after)) = Answer::nested(rest, depth + 1)? else { return Ok(None) };
                    list.push(item);
                    rest = after;
                }
                Answer::List(list)
            }
            _ => return Err(malformed()),
        };
        Ok(Some((answer, rest)))
    }

    /// The answer as a number, even if it was sent as a string.
    pub fn number(&self) -> Option<i64> {
        match self {
            Answer::Integer(n) => Some(*n),
            Answer::Bytes(bytes) => number(bytes),
            _ => None,
        }
    }

    fn write(&self, f: &mut fmt::Formatter<'_>, indent: usize) -> fmt::Result {
        match self {
            Answer::Text(text) => f.write_str(text),
            Answer::Error(text) => write!(f, "(error) {text}"),
            Answer::Integer(n) => write!(f, "(integer) {n}"),
            Answer::Bytes(bytes) => {
                let text = bytes.iter().fold(String::new(), |mut text, byte| {
                    match byte {
                        b'"' | b'\\' => text.extend(['\\', char::from(*byte)]),
                        b'\n' => text.push_str("\\n"),
                        b'\r' => text.push_str("\\r"),
                        b'\t' => text.push_str("\\t"),
                        b' '..=b'~' => text.push(char::from(*byte)),
                        other => write!(text, "\\x{other:02x}").expect("a string takes everything"),
                    }
                    text
                });
                write!(f, "\"{text}\"")
            }
            Answer::Nil => f.write_str("(nil)"),
            Answer::List(list) if list.is_empty() => f.write_str("(empty array)"),
            Answer::List(list) => {
                let width = list.len().to_string().len();
                for (at, answer) in list.iter().enumerate() {
                    if at > 0 {
                        write!(f, "\n{:indent$}", "")?;
                    }
                    write!(f, "{:>width$}) ", at + 1)?;
                    answer.write(f, indent + width + 2)?;
                }
                Ok(())
            }
        }
    }
}

/// Formats an answer as `redis-cli` does on a terminal.
impl fmt::Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write(f, 0)
    }
}

#[cfg(test)]
mod tests {
    use super::Answer::{Bytes, Integer, List, Nil, Text};

    #[test]
    fn answers_look_as_in_redis_cli() {
        let inner = List(vec![Integer(1), Nil]);
        let list = List(vec![Bytes(b"a\"\n\x01".to_vec()), inner, Text("OK".into())]);
        assert_eq!(list.to_string(), "1) \"a\\\"\\n\\x01\"\n2) 1) (integer) 1\n   2) (nil)\n3) OK");
    }
}
