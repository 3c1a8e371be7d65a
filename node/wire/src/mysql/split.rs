//! Splits a script into statements, as the `mariadb` client does, with the server's lexer.
//!
//! A statement ends at the delimiter, outside quotes and comments. The script is bytes, because a dump has binary values
//! between its quotes. A command of the client is a word at the beginning of a statement, or a backslash and a letter anywhere.
//! Invariant: a statement keeps its other bytes and its comments, so the server reads what the script says. But CR LF
//! becomes LF, and `\N` becomes NULL.

mod command;

use command::{Action, Command};
use plait_base::lexer::{Backslash, Kind, Lexer, Token};

/// Maximum size of one statement, and so of one line.
pub const STATEMENT_BYTES_MAX: usize = 64 << 20;
/// Maximum number of files that `source` has opened inside each other.
pub const SOURCE_DEPTH_MAX: usize = 16;
const DELIMITER_BYTES_MAX: usize = 15;
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// MariaDB's dumps begin with a comment whose text tells its own client to touch no other file.
const SANDBOX: &[u8] = br"999999\-";

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The line on which it begins, counted from 1.
    pub line: u64,
    pub bytes: Vec<u8>,
}

/// One step of a script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    Statement(Statement),
    /// Runs the script in a file. See [`Splitter::for_source`].
    Source {
        line: u64,
        file: Vec<u8>,
    },
    /// Opens a new session, with the same database.
    Connect {
        line: u64,
    },
}

impl Item {
    pub fn line(&self) -> u64 {
        let (Item::Statement(Statement { line, .. }) | Item::Source { line, .. } | Item::Connect { line }) =
            self;
        *line
    }

    /// For a program that runs only statements.
    pub fn into_statement(self) -> Result<Statement, Error> {
        let why = "works only in `plait sql`, in init files, and in the files of a scenario's set-up";
        match self {
            Item::Statement(statement) => Ok(statement),
            Item::Source { line, .. } => Err(Error::Command { line, name: "source", why }),
            Item::Connect { line } => Err(Error::Command { line, name: "connect", why }),
        }
    }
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
    #[error("the client's command `{name}` in line {line} {why}")]
    Command { line: u64, name: &'static str, why: &'static str },
    #[error(
        "`source` in line {line} opens more than {SOURCE_DEPTH_MAX} files inside each other; does a file name itself?"
    )]
    TooDeep { line: u64 },
}

#[derive(Debug)]
pub struct Splitter {
    /// It follows the session's mode, so whoever runs the statements sets it after each.
    pub backslash: Backslash,
    delimiter: Vec<u8>,
    line: u64,
    /// The statement so far. It is empty until a token that is not a comment.
    statement: Statement,
    /// The first byte of a quote or comment that is still open.
    open: Option<u8>,
    /// True inside `/*! … */`.
    in_hint: bool,
    in_sandbox: bool,
    has_quit: bool,
    /// The number of `source` commands that have led to this script.
    depth: usize,
}

impl Default for Splitter {
    fn default() -> Splitter {
        Splitter {
            backslash: Backslash::Escape,
            delimiter: b";".to_vec(),
            line: 0,
            statement: Statement { line: 1, bytes: Vec::new() },
            open: None,
            in_hint: false,
            in_sandbox: false,
            has_quit: false,
            depth: 0,
        }
    }
}

impl Splitter {
    /// True if a statement or a comment has begun and not ended.
    pub fn is_inside(&self) -> bool {
        self.open.is_some() || !self.statement.bytes.is_empty()
    }

    /// Forgets the statement that has begun.
    pub fn clear(&mut self) {
        self.statement.bytes.clear();
        (self.open, self.in_hint) = (None, false);
    }

    /// True after `quit`. The rest of the script is ignored.
    pub fn has_quit(&self) -> bool {
        self.has_quit
    }

    /// The splitter for a file that this script names. Hand it to [`Splitter::after_source`] at its end.
    pub fn for_source(&self) -> Result<Splitter, Error> {
        if self.depth == SOURCE_DEPTH_MAX {
            return Err(Error::TooDeep { line: self.line });
        }
        let (backslash, delimiter) = (self.backslash, self.delimiter.clone());
        Ok(Splitter { backslash, delimiter, depth: self.depth + 1, ..Splitter::default() })
    }

    /// The delimiter that a file has chosen also holds after it.
    pub fn after_source(&mut self, inner: Splitter) {
        self.delimiter = inner.delimiter;
    }

    /// Takes the next line with its line feed, and appends the items that end in it, also those before an error.
    pub fn line(&mut self, line: &[u8], ended: &mut Vec<Item>) -> Result<(), Error> {
        let converted = line.strip_suffix(b"\r\n").map(|text| [text, b"\n"].concat());
        let line = converted.as_deref().unwrap_or(line);
        self.line += 1;

        let mut at = 0;
        while at < line.len() && !self.has_quit {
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
    pub fn end(&mut self) -> Result<Option<Item>, Error> {
        if self.open.is_some() || self.in_hint {
            return Err(Error::Unclosed { line: self.statement.line });
        }

        // Editors of DOS end a file with Ctrl-Z.
        while self.statement.bytes.pop_if(|byte| *byte <= b' ').is_some() {}
        Ok(self.take())
    }

    fn take(&mut self) -> Option<Item> {
        let mut bytes = std::mem::take(&mut self.statement.bytes);
        bytes.truncate(bytes.trim_ascii_end().len());
        (!bytes.is_empty()).then_some(Item::Statement(Statement { line: self.statement.line, bytes }))
    }

    /// Takes the token at or after `at`, and returns the offset after it.
    fn token(&mut self, line: &[u8], at: usize, ended: &mut Vec<Item>) -> Result<usize, Error> {
        let (mut lexer, open) = (Lexer::resume(line, at).with(self.backslash), self.open.take());
        let Some(Token { kind, start, mut end }) =
            open.map(|first| lexer.go_on(first)).or_else(|| lexer.next())
        else {
            self.statement.bytes.extend_from_slice(&line[at..]);
            return Ok(line.len());
        };
        let (first, is_first) = (open.unwrap_or(line[start]), self.statement.bytes.is_empty());

        if kind == Kind::Word
            && is_first
            && let Some(after) = self.named_command(line, start..end, ended)?
        {
            return Ok(after);
        }

        match kind {
            // A delimiter such as `#` begins no comment.
            Kind::Comment | Kind::Hint
                if open.is_none() && !self.in_hint && line[start..].starts_with(&self.delimiter) =>
            {
                ended.extend(self.take());
                return Ok(start + self.delimiter.len());
            }
            // Before a statement, two dashes begin a comment even without a blank after them.
            Kind::Sign(b'-') if is_first && line.get(end) == Some(&b'-') => {
                return self.line_comment(line, at, start, is_first);
            }
            Kind::Sign(b'\\') if matches!(&line[end..], b"" | b"\n") => {
                self.statement.bytes.extend_from_slice(&line[at..start]);
                return Ok(end);
            }
            Kind::Sign(b'\\') if line[end] == b'N' => {
                self.statement.bytes.extend([&line[at..start], b" NULL "].concat());
                return Ok(end + 1);
            }
            Kind::Sign(b'\\') => {
                let command = command::of_letter(line[end]);
                if let Some(command) = command.filter(|it| !self.in_hint || it.action == Action::Charset) {
                    self.statement.bytes.extend_from_slice(&line[at..start]);
                    return self.short_command(command, line, end + 1, ended);
                }
            }
            Kind::Hint
                if is_first
                    && line[end..].strip_prefix(b"!").unwrap_or(&line[end..]).starts_with(SANDBOX) =>
            {
                (self.open, self.in_sandbox) = (Some(b'/'), true);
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
}

/// The client's commands.
impl Splitter {
    /// The argument that begins at `at`, and the offset after it. It ends with the line, or at the delimiter.
    fn argument<'a>(&self, line: &'a [u8], at: usize) -> (&'a [u8], usize) {
        let rest = &line[at..];
        let rest = &rest[..rest.iter().position(|byte| *byte == b'\r').unwrap_or(rest.len())];
        let end = if self.in_hint { b"*/" } else { &self.delimiter[..] };
        let is_in_comment = |bytes: usize| {
            [&b" --"[..], b"\t--", b"#", b"/*"]
                .iter()
                .any(|start| command::find(&rest[..bytes], start).is_some())
        };

        match command::find(rest, end).filter(|bytes| !is_in_comment(*bytes)) {
            Some(bytes) if self.in_hint => (&rest[..bytes], at + bytes),
            Some(bytes) => (&rest[..bytes], at + bytes + end.len()),
            None => (rest, at + rest.len()),
        }
    }

    /// Carries out the command that a statement's first word names, and returns the offset after it. `None` if the statement is SQL.
    fn named_command(
        &mut self,
        line: &[u8],
        word: std::ops::Range<usize>,
        ended: &mut Vec<Item>,
    ) -> Result<Option<usize>, Error> {
        let Some(command) = command::named(&line[word.clone()]) else { return Ok(None) };
        if command.action == Action::Delimiter {
            return self.choose(line, word.end).map(Some);
        }

        let (argument, after) = self.argument(line, word.end);
        let is_command = match command.action {
            // The server has this statement too, and reads its other forms.
            Action::Use => command::only_name(argument).is_some_and(|name| !name.is_empty()),
            _ if command.has_argument => argument.first().is_none_or(u8::is_ascii_whitespace),
            _ => argument.trim_ascii().is_empty(),
        };
        if !is_command {
            return Ok(None);
        }
        self.carry_out(command, argument, ended).map(|()| Some(after))
    }

    /// Carries out a command whose backslash and letter end at `at`, and returns the offset after it.
    fn short_command(
        &mut self,
        command: &Command,
        line: &[u8],
        at: usize,
        ended: &mut Vec<Item>,
    ) -> Result<usize, Error> {
        if command.action == Action::Delimiter {
            return self.choose(line, at);
        }

        let (argument, after) = if command.has_argument { self.argument(line, at) } else { (&[][..], at) };
        self.carry_out(command, argument, ended).map(|()| after)
    }

    fn carry_out(&mut self, command: &Command, argument: &[u8], ended: &mut Vec<Item>) -> Result<(), Error> {
        let line = self.line;
        let refusal = |why| Error::Command { line, name: command.name, why };
        let name = || command::only_name(argument).ok_or(refusal("takes one name, and nothing after it"));
        let statement = |words, name: Vec<u8>| {
            (!name.is_empty())
                .then(|| Item::Statement(Statement { line, bytes: command::with_name(words, &name) }))
        };

        match command.action {
            Action::Charset => ended.push(statement("SET NAMES", name()?).ok_or(refusal("needs a name"))?),
            Action::Use => ended.push(statement("USE", name()?).ok_or(refusal("needs a name"))?),
            Action::Connect => {
                let selection = statement("USE", name()?);
                ended.push(Item::Connect { line });
                ended.extend(selection);
            }
            Action::Source if self.in_sandbox => {
                return Err(refusal("is not allowed after the line that enables the sandbox mode"));
            }
            Action::Source if self.is_inside() => return Err(refusal("stands inside a statement")),
            // A file's name may look like a comment.
            Action::Source => {
                match argument.trim_ascii().strip_suffix(&self.delimiter[..]).unwrap_or(argument).trim_ascii()
                {
                    [] => return Err(refusal("needs the name of a file")),
                    [b'\'', file @ .., b'\''] | [b'"', file @ .., b'"'] | file => {
                        ended.push(Item::Source { line, file: file.to_vec() });
                    }
                }
            }
            Action::Clear => self.clear(),
            Action::Go => ended.extend(self.take()),
            Action::Quit => self.has_quit = true,
            Action::Sandbox => self.in_sandbox = true,
            Action::Delimiter | Action::Nothing => {}
            Action::Refused => return Err(refusal("is not supported")),
        }
        Ok(())
    }

    /// Takes the word after `DELIMITER`, which ends at `at`. The word may be in quotes.
    fn choose(&mut self, line: &[u8], at: usize) -> Result<usize, Error> {
        let is_valid =
            |word: &[u8]| (1..=DELIMITER_BYTES_MAX).contains(&word.len()) && !word.contains(&b'\\');
        let chosen = command::first_word(&line[at..]).filter(|(word, _)| is_valid(word));
        let (delimiter, rest) = chosen.ok_or(Error::Delimiter { line: self.line })?;

        self.delimiter = delimiter;

        // The client ignores the rest of the line. A statement there is still run, but signs alone are none.
        let has_statement = rest.iter().any(u8::is_ascii_alphabetic) || rest.windows(2).any(|it| it == b"/*");
        Ok(if has_statement { line.len() - rest.len() } else { line.len() })
    }
}

/// Splits a whole script, without reading the files that it names.
pub fn items(script: &[u8]) -> Result<Vec<Item>, Error> {
    let (mut splitter, mut items) = (Splitter::default(), Vec::new());
    script.split_inclusive(|byte| *byte == b'\n').try_for_each(|line| splitter.line(line, &mut items))?;
    items.extend(splitter.end()?);
    Ok(items)
}

/// Splits a whole script that opens no file and no other session.
pub fn all(script: &[u8]) -> Result<Vec<Statement>, Error> {
    items(script)?.into_iter().map(Item::into_statement).collect()
}

#[cfg(test)]
mod tests;
