//! Splits a script into statements, as the `mariadb` client does, with the server's lexer.
//!
//! A statement ends at the delimiter, outside quotes and comments. `DELIMITER` at the beginning of a statement chooses
//! another one. The script is bytes, because a dump has binary values between its quotes.
//! `\g` and `\G` end a statement too, and a line with only `use NAME` becomes one.
//! Invariant: any other statement keeps all its bytes and comments, so the server reads what the script says.

use plait_base::lexer::{Kind, Lexer, Token};

/// Maximum size of one statement, and so of one line.
pub const STATEMENT_BYTES_MAX: usize = 64 << 20;
const DELIMITER_BYTES_MAX: usize = 15;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// MariaDB's dumps begin with a comment whose text tells its own client to run no shell commands.
const SANDBOX: &[u8] = br"999999\-";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The line on which it begins, counted from 1.
    pub line: u64,
    pub bytes: Vec<u8>,
}

/// Why a script can't be split. The statement at this place must not be run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("the statement in line {line} has a quote or a comment that is never closed")]
    Unclosed { line: u64 },
    #[error("the statement in line {line} has more than {} MiB", STATEMENT_BYTES_MAX >> 20)]
    TooLong { line: u64 },
    #[error(
        "DELIMITER in line {line} needs a word of at most {DELIMITER_BYTES_MAX} bytes, without a backslash"
    )]
    Delimiter { line: u64 },
    #[error(
        "a comment in line {line} has a carriage return with text after it, which may be a line of its own"
    )]
    CarriageReturn { line: u64 },
}

#[derive(Debug)]
pub struct Splitter {
    delimiter: Vec<u8>,
    line: u64,
    /// The statement so far. It is empty until a token that is not a comment.
    statement: Statement,
    /// The first byte of a quote or comment that is still open.
    open: Option<u8>,
    /// True inside `/*! … */`.
    in_hint: bool,
}

impl Default for Splitter {
    fn default() -> Splitter {
        let statement = Statement { line: 1, bytes: Vec::new() };
        Splitter { delimiter: b";".to_vec(), line: 0, statement, open: None, in_hint: false }
    }
}

impl Splitter {
    /// True if a statement or a comment has begun and not ended.
    pub fn is_inside(&self) -> bool {
        self.open.is_some() || !self.statement.bytes.is_empty()
    }

    /// Takes the next line with its line feed, and appends the statements that end in it, also those before an error.
    pub fn line(&mut self, line: &[u8], ended: &mut Vec<Statement>) -> Result<(), Error> {
        self.line += 1;
        let mut at = 0;
        while at < line.len() {
            if !self.is_inside() {
                self.statement.line = self.line;
                at = line.len() - line[at..].trim_ascii_start().len();
            }
            if line.len().max(self.statement.bytes.len()) > STATEMENT_BYTES_MAX {
                return Err(Error::TooLong { line: self.statement.line });
            }
            let is_mark = !self.is_inside() && line[at..].starts_with(BYTE_ORDER_MARK);
            at = if is_mark { at + BYTE_ORDER_MARK.len() } else { self.token(line, at, ended)? };
        }
        Ok(())
    }

    /// Ends the script. Its last statement needs no delimiter.
    pub fn end(mut self) -> Result<Option<Statement>, Error> {
        if self.open.is_some() || self.in_hint {
            Err(Error::Unclosed { line: self.statement.line })
        } else {
            Ok(self.take())
        }
    }

    fn take(&mut self) -> Option<Statement> {
        let mut bytes = std::mem::take(&mut self.statement.bytes);
        bytes.truncate(bytes.trim_ascii_end().len());
        (!bytes.is_empty()).then_some(Statement { line: self.statement.line, bytes })
    }

    /// Takes the token at or after `at`, and returns the offset after it.
    fn token(&mut self, line: &[u8], at: usize, ended: &mut Vec<Statement>) -> Result<usize, Error> {
        let (mut lexer, open) = (Lexer::resume(line, at), self.open.take());
        let Some(Token { kind, start, mut end }) =
            open.map(|first| lexer.go_on(first)).or_else(|| lexer.next())
        else {
            self.statement.bytes.extend_from_slice(&line[at..]);
            return Ok(line.len());
        };
        let (first, is_first) = (open.unwrap_or(line[start]), self.statement.bytes.is_empty());
        match kind {
            Kind::Word if is_first && line[start..end].eq_ignore_ascii_case(b"delimiter") => {
                return self.choose(line, end);
            }
            Kind::Word
                if is_first
                    && line[start..end].eq_ignore_ascii_case(b"use")
                    && self.take_use(&line[end..]) =>
            {
                ended.extend(self.take());
                return Ok(line.len());
            }
            Kind::Sign(b'\\') if !self.in_hint && matches!(line.get(end), Some(b'g' | b'G')) => {
                ended.extend(self.take());
                return Ok(end + 1);
            }
            Kind::Hint
                if is_first
                    && line[end..].strip_prefix(b"!").unwrap_or(&line[end..]).starts_with(SANDBOX) =>
            {
                self.open = Some(b'/');
                return Ok(end);
            }
            Kind::Hint => self.in_hint = true,
            Kind::Sign(b'*') if self.in_hint && line.get(end) == Some(&b'/') => {
                (self.in_hint, end) = (false, end + 1)
            }
            Kind::Word | Kind::Number | Kind::Sign(_) if !self.in_hint => {
                // A delimiter such as `$$` may be the end of a word.
                if let Some(found) = (start..end).find(|at| line[*at..].starts_with(&self.delimiter)) {
                    self.statement.bytes.extend_from_slice(&line[at..found]);
                    ended.extend(self.take());
                    return Ok(found + self.delimiter.len());
                }
            }
            Kind::Comment if first != b'/' => return self.line_comment(line, at, start, is_first),
            Kind::Unclosed => self.open = Some(first),
            _ => {}
        }
        let is_comment = first == b'/' && matches!(kind, Kind::Comment | Kind::Unclosed);
        if !(is_first && is_comment) {
            self.statement.bytes.extend_from_slice(&line[at..end]);
        }
        Ok(end)
    }

    /// Takes the blanks from `at`, and the comment from `start` to the end of its line. The server ends a comment at a
    /// line feed only.
    fn line_comment(&mut self, line: &[u8], at: usize, start: usize, is_first: bool) -> Result<usize, Error> {
        let carriage_return = line[start..].trim_ascii_end().iter().position(|byte| *byte == b'\r');
        // A script without any line feed has the line ends of an old Macintosh.
        if carriage_return.is_some() && (self.line > 1 || line.ends_with(b"\n")) {
            return Err(Error::CarriageReturn { line: self.line });
        }
        let end = carriage_return.map_or(line.len(), |bytes| start + bytes);
        if !is_first {
            self.statement.bytes.extend_from_slice(&line[at..end]);
            self.statement.bytes.extend(carriage_return.map(|_| b'\n'));
        }
        Ok(end)
    }

    /// Takes the `rest` of a line after `use`, if only the client would understand it: the name has a hyphen, or no delimiter follows.
    fn take_use(&mut self, rest: &[u8]) -> bool {
        let delimited = rest.trim_ascii().strip_suffix(&self.delimiter[..]);
        let word = delimited.unwrap_or(rest).trim_ascii();
        let name = match word {
            [b'`', name @ .., b'`'] if delimited.is_none() => name,
            _ => word,
        };

        let is_name = name.first().is_some_and(u8::is_ascii_alphanumeric)
            && name.iter().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte));
        let is_command = is_name && (name.contains(&b'-') || delimited.is_none() && rest.ends_with(b"\n"));
        if is_command {
            self.statement.bytes = [b"USE `", name, b"`"].concat();
        }
        is_command
    }

    /// Takes the word after `DELIMITER`, which ends at `at`. The word may be in quotes.
    fn choose(&mut self, line: &[u8], at: usize) -> Result<usize, Error> {
        let rest = line[at..].trim_ascii_start();
        let word = rest.split(u8::is_ascii_whitespace).next().unwrap_or_default();
        let delimiter = match word {
            [open @ (b'\'' | b'"' | b'`'), inside @ .., close] if open == close => inside,
            _ => word,
        };
        if delimiter.is_empty() || delimiter.len() > DELIMITER_BYTES_MAX || delimiter.contains(&b'\\') {
            return Err(Error::Delimiter { line: self.line });
        }
        self.delimiter = delimiter.to_vec();
        Ok(line.len() - rest.len() + word.len())
    }
}

/// Splits a whole script.
pub fn all(script: &[u8]) -> Result<Vec<Statement>, Error> {
    let (mut splitter, mut statements) = (Splitter::default(), Vec::new());
    script
        .split_inclusive(|byte| *byte == b'\n')
        .try_for_each(|line| splitter.line(line, &mut statements))?;
    statements.extend(splitter.end()?);
    Ok(statements)
}

#[cfg(test)]
mod tests {
    use super::*;
    use plait_base::Draws;

    fn split(script: &str) -> Vec<String> {
        all(script.as_bytes())
            .unwrap()
            .into_iter()
            .map(|statement| String::from_utf8(statement.bytes).unwrap())
            .collect()
    }

    #[test]
    fn statements_end_outside_quotes_and_comments() {
        for (script, statements) in [
            ("a; b ;\n ;; ", &["a", "b"][..]),
            (
                "DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 1;",
                &["DELETE FROM k\n-- WHERE id = 2;\nWHERE id = 1"],
            ),
            ("UPDATE k SET n = 5--1 WHERE id = 1; b", &["UPDATE k SET n = 5--1 WHERE id = 1", "b"]),
            ("SELECT 1 # old; DELETE FROM k;", &["SELECT 1 # old; DELETE FROM k;"]),
            ("SELECT 'a;\nb', \"\\\";\", `;\\`; b", &["SELECT 'a;\nb', \"\\\";\", `;\\`", "b"]),
            ("/* a;\n b */ c /*/ ; */ d; /* end */\n-- end", &["c /*/ ; */ d"]),
            ("/*Magento's; */ a; /*!50003 b; '*/' */; c", &["a", "/*!50003 b; '*/' */", "c"]),
            ("\u{feff}a;\r\n-- b;\r\n\u{feff}c;\r\n", &["a", "c"]),
            ("-- a;\rb\r-- c;\rd;\re", &["b\r-- c;\n\rd", "e"]),
            ("DELIMITER //\na; b//\ndelimiter '$$'\nEND$$ c $$\nDELIMITER ;\nd;", &["a; b", "END", "c", "d"]),
            (
                "use a\r\nUSE a-b;\nuse `c`\nuse d;\nuse\ne;",
                &["USE `a`", "USE `a-b`", "USE `c`", "use d", "use\ne"],
            ),
            ("a '\\G' 1\\G b \\N\\g;", &["a '\\G' 1", "b \\N"]),
            ("SELECT 1 AS\ndelimiter ;", &["SELECT 1 AS\ndelimiter"]),
            ("/*M!999999\\- enable the sandbox mode */ \n/*!999999\\- too */\na", &["a"]),
        ] {
            assert_eq!(split(script), statements, "{script:?}");
        }
    }

    #[test]
    fn an_unclear_script_is_refused_with_its_line() {
        for (script, error) in [
            ("a;\nDELETE FROM k /* WHERE\n", Error::Unclosed { line: 2 }),
            ("a 'b;\n", Error::Unclosed { line: 1 }),
            ("a;\n\n/*! b;", Error::Unclosed { line: 3 }),
            ("DELIMITER\n", Error::Delimiter { line: 1 }),
            ("DELETE FROM k -- one\rWHERE id = 1;\n", Error::CarriageReturn { line: 1 }),
        ] {
            assert_eq!(all(script.as_bytes()), Err(error), "{script:?}");
        }
        let line = vec![b' '; STATEMENT_BYTES_MAX + 1];
        assert_eq!(Splitter::default().line(&line, &mut Vec::new()), Err(Error::TooLong { line: 1 }));
    }

    #[test]
    fn joined_statements_come_apart_again() {
        let pieces: [&[u8]; 16] = [
            b"x",
            b"5--1",
            b"'\xff;\n'",
            b"'\\';'",
            b"'\\\\'",
            b"''';'",
            b"\"//\"",
            b"`;``\\`",
            b"-- ';\n",
            b"#\";\r\n",
            b"/* ;'\n*/",
            b"/*! ; */",
            b"\n",
            b"delimiter",
            b"'\\\n;'",
            b"/**/",
        ];
        for seed in 0..2000 {
            let mut draws = Draws::new(seed, "split", 0);
            let (mut script, mut statements) = (Vec::new(), Vec::new());
            for _ in 0..draws.between(1, 4) {
                let delimiter = *draws.pick(&[";", "//", "$$", ";;"]);
                let middle: Vec<&[u8]> = (0..draws.below(6)).map(|_| *draws.pick(&pieces)).collect();
                statements.push([b"a ", &middle.join(&b' ')[..], b" z"].concat());
                script.extend(format!("/* ; */ -- ;\nDELIMITER {delimiter}\n").bytes());
                script.extend(statements.last().unwrap().iter().chain(delimiter.as_bytes()).chain(b" "));
            }
            let found: Vec<_> = all(&script).unwrap().into_iter().map(|statement| statement.bytes).collect();
            assert_eq!(found, statements, "seed {seed}");
        }
    }
}
