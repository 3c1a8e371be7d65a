//! The protocol of Redis clients: RESP2, RESP3 and inline commands.
//!
//! The parser returns commands as ranges of the caller's read buffer, so no argument is copied. The parser
//! resumes where it stopped, so a large command is parsed only once, even if it arrives in many parts.
//! The error messages match Redis 7.0, because clients and tests compare them.
//! Source: the protocol specification, <https://redis.io/docs/latest/develop/reference/protocol-spec/>.

mod answer;
mod extent;
mod reply;
#[cfg(test)]
mod tests;

pub use answer::Answer;
pub use extent::Extent;
pub use reply::{Reply, double, general};

/// Maximum size of an inline command, or of a line that announces a length, in bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

/// Maximum number of commands or arguments for which space is reserved in advance.
const EXPECTED_MAX: usize = 256;
/// Largest command with all its arguments, in bytes.
const COMMAND_BYTES_MAX: usize = 1 << 30;

/// Bounds on what a client may send.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Largest argument in bytes (`proto-max-bulk-len`).
    pub argument_bytes_max: usize,
    pub arguments_max: usize,
    /// A call to the parser returns once the parsed commands total at least `batch_bytes` bytes.
    pub batch_bytes: usize,
}

impl Limits {
    pub const DEFAULT: Limits =
        Limits { argument_bytes_max: 512 << 20, arguments_max: i32::MAX as usize, batch_bytes: 256 << 10 };
    /// Limits for a client that has not logged in. Its commands are read one at a time, because each may be the
    /// login.
    pub const STRANGER: Limits = Limits { argument_bytes_max: 16384, arguments_max: 10, batch_bytes: 0 };
}

/// A protocol error. The client gets it as `-ERR Protocol error: …`, and then its connection is closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("ERR Protocol error: {0}")]
pub struct Error(pub String);

/// A batch of one client's commands, in order. Their arguments are stored as ranges of one buffer.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
pub struct Commands {
    /// Start and end offset of each argument. A command's first argument is its name.
    pub arguments: Vec<(u32, u32)>,
    /// For each command, the index in `arguments` just past its last argument.
    pub ends: Vec<u32>,
}

impl Commands {
    pub fn clear(&mut self) {
        self.arguments.clear();
        self.ends.clear();
    }
}

/// Reads the commands of one client.
#[derive(Debug, Default)]
pub struct Parser {
    /// Offset of the first unparsed byte in the buffer.
    at: usize,
    /// The arguments of a command that is not complete yet.
    open: Vec<(u32, u32)>,
    /// Number of arguments still missing from the incomplete command.
    left: usize,
    /// Length of the argument whose bytes come next.
    next: Option<usize>,
    /// An error found after some complete commands. The next call returns this error.
    failed: Option<Error>,
}

/// The fast path: parses a complete, well-formed command that starts at `at`, and returns its end. For anything
/// else, it returns `None` and leaves `commands` unchanged.
fn usual_command(buffer: &[u8], at: usize, limits: Limits, commands: &mut Commands) -> Option<usize> {
    // Reads a line such as `$12`. Returns its number, from 1 to 99,999, and the start of the next line.
    let head = |kind: u8, at: usize| {
        let [first, digit @ b'1'..=b'9', rest @ ..] = buffer.get(at..)? else { return None };
        let mut number = usize::from(digit - b'0');
        for (digits, byte) in rest.iter().enumerate().take(5) {
            match byte {
                b'0'..=b'9' => number = number * 10 + usize::from(byte - b'0'),
                b'\r' if *first == kind => return Some((number, at + digits + 4)),
                _ => break,
            }
        }
        None
    };
    let before = commands.arguments.len();
    let (count, at) = head(b'*', at).filter(|(count, _)| *count <= limits.arguments_max)?;
    let end = (0..count).try_fold(at, |at, _| {
        let (length, start) = head(b'$', at).filter(|(length, _)| *length <= limits.argument_bytes_max)?;
        commands.arguments.push((start as u32, (start + length) as u32));
        Some(start + length + 2)
    });
    let end = end.filter(|end| *end <= buffer.len().min(COMMAND_BYTES_MAX));
    match end {
        Some(_) => commands.ends.push(commands.arguments.len() as u32),
        None => commands.arguments.truncate(before),
    }
    end
}

impl Parser {
    /// Parses a batch of complete commands from `buffer`, appends them to `commands`, and returns the number of
    /// bytes consumed. The caller must remove these bytes before the next call and leave the rest unchanged.
    pub fn parse(
        &mut self,
        buffer: &mut [u8],
        limits: Limits,
        commands: &mut Commands,
    ) -> Result<usize, Error> {
        if let Some(why) = self.failed.take() {
            return Err(why);
        }
        let (mut taken, before) = (0, commands.ends.len());
        commands.arguments.reserve((buffer.len() / 8).min(EXPECTED_MAX));
        commands.ends.reserve((buffer.len() / 24).min(EXPECTED_MAX));
        while taken < limits.batch_bytes || commands.ends.len() == before {
            if self.left == 0
                && let Some(end) = usual_command(buffer, self.at, limits, commands)
            {
                (self.at, taken) = (end, end);
                continue;
            }
            match self.one(buffer, limits) {
                Ok(true) => {}
                Ok(false) => break,
                Err(why) if commands.ends.len() == before => return Err(why),
                // Return the complete commands now, and the error on the next call.
                Err(why) => {
                    self.failed = Some(why);
                    (self.at, self.left, self.next) = (taken, 0, None);
                    self.open.clear();
                    break;
                }
            }
            if !self.open.is_empty() {
                commands.arguments.append(&mut self.open);
                commands.ends.push(commands.arguments.len() as u32);
            }
            taken = self.at;
        }
        self.at -= taken;
        for (start, end) in &mut self.open {
            *start -= taken as u32;
            *end -= taken as u32;
        }
        Ok(taken)
    }

    /// True while a command is incomplete.
    pub fn is_inside(&self) -> bool {
        self.left > 0
    }

    /// Buffer length needed to complete the current argument; 0 if unknown.
    pub fn wanted(&self) -> usize {
        self.next.map_or(0, |length| self.at + length + 2)
    }

    /// Reads up to the end of a command. Returns false if more bytes are needed.
    fn one(&mut self, buffer: &mut [u8], limits: Limits) -> Result<bool, Error> {
        if self.left == 0 {
            match buffer.get(self.at) {
                None => return Ok(false),
                Some(b'*') => {}
                Some(_) => return self.inline(buffer),
            }
            let Some(count) = self.line(buffer, "too big mbulk count string")? else { return Ok(false) };
            let count = number(count).filter(|count| *count <= i64::from(i32::MAX));
            let count = count.ok_or_else(|| Error("invalid multibulk length".to_owned()))?;
            if count > limits.arguments_max as i64 {
                return Err(Error("unauthenticated multibulk length".to_owned()));
            }
            if count <= 0 {
                return Ok(true);
            }
            self.left = count as usize;
        }
        while self.left > 0 {
            let length = match self.next {
                Some(length) => length,
                None => match self.length(buffer, limits)? {
                    Some(length) => length,
                    None => return Ok(false),
                },
            };
            if buffer.len() < self.at + length + 2 {
                self.next = Some(length);
                return Ok(false);
            }
            self.next = None;
            self.open.push((self.at as u32, (self.at + length) as u32));
            self.at += length + 2;
            self.left -= 1;
        }
        Ok(true)
    }

    /// The length of the next argument; `None` if more bytes are needed.
    fn length(&mut self, buffer: &[u8], limits: Limits) -> Result<Option<usize>, Error> {
        match buffer.get(self.at) {
            None => return Ok(None),
            Some(b'$') => {}
            Some(other) => return Err(Error(format!("expected '$', got '{}'", char::from(*other)))),
        }
        let Some(length) = self.line(buffer, "too big bulk count string")? else { return Ok(None) };
        let length = number(length).filter(|n| (0..=Limits::DEFAULT.argument_bytes_max as i64).contains(n));
        let length = length.ok_or_else(|| Error("invalid bulk length".to_owned()))? as usize;
        if length > limits.argument_bytes_max {
            return Err(Error("unauthenticated bulk length".to_owned()));
        }
        if self.at + length > COMMAND_BYTES_MAX {
            return Err(Error("too big request".to_owned()));
        }
        Ok(Some(length))
    }

    /// Reads a line, without its first byte and its line ending; `None` if the line is incomplete.
    fn line<'a>(&mut self, buffer: &'a [u8], too_big: &str) -> Result<Option<&'a [u8]>, Error> {
        let rest = &buffer[self.at..];
        match rest.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\r') {
            Some(end) if rest.len() > end + 1 => {
                self.at += end + 2;
                Ok(Some(&rest[1..end]))
            }
            None if rest.len() >= LINE_BYTES_MAX => Err(Error(too_big.to_owned())),
            _ => Ok(None),
        }
    }

    /// Reads an inline command, as a person types it: words separated by spaces. Words that contain spaces are
    /// quoted.
    fn inline(&mut self, buffer: &mut [u8]) -> Result<bool, Error> {
        let start = self.at;
        let Some(end) = buffer[start..].iter().position(|byte| *byte == b'\n') else {
            if buffer.len() - start > LINE_BYTES_MAX {
                return Err(Error("too big inline request".to_owned()));
            }
            return Ok(false);
        };
        self.at = start + end + 1;
        let line = &mut buffer[start..start + end];
        let line = match line.last() {
            Some(b'\r') => &mut line[..end - 1],
            _ => line,
        };
        let words = words(line).ok_or_else(|| Error("unbalanced quotes in request".to_owned()))?;
        self.open = words.into_iter().map(|(a, b)| ((start + a) as u32, (start + b) as u32)).collect();
        Ok(true)
    }
}

/// True if `bytes` are complete commands that only set up a connection. Such commands may be sent to a second
/// server if the first one does not answer.
pub fn only_sets_up(bytes: &[u8]) -> bool {
    const WORDS: [&[&str]; 6] =
        [&["auth"], &["hello"], &["select"], &["ping"], &["client", "setname"], &["client", "setinfo"]];
    let (mut bytes, mut commands) = (bytes.to_vec(), Commands::default());
    if Parser::default().parse(&mut bytes, Limits::DEFAULT, &mut commands) != Ok(bytes.len()) {
        return false;
    }
    let is = |(word, (from, to)): (&&str, &(u32, u32))| {
        bytes[*from as usize..*to as usize].eq_ignore_ascii_case(word.as_bytes())
    };
    std::iter::once(&0).chain(&commands.ends).zip(&commands.ends).all(|(from, to)| {
        let command = &commands.arguments[*from as usize..*to as usize];
        WORDS.iter().any(|words| words.len() <= command.len() && words.iter().zip(command).all(is))
    })
}

/// Parses an integer as Redis does: digits with an optional minus sign, no leading zeros.
fn number(text: &[u8]) -> Option<i64> {
    let digits = text.strip_prefix(b"-").unwrap_or(text);
    if !matches!(digits, [b'0'] | [b'1'..=b'9', ..]) {
        return None;
    }
    let sign = if digits.len() < text.len() { -1 } else { 1 };
    digits.iter().try_fold(0_i64, |n, digit| {
        n.checked_mul(10)?.checked_add(sign * i64::from(char::from(*digit).to_digit(10)?))
    })
}

/// Splits a line into words and removes their quotes and escapes, in place. Returns `None` if a quote is not
/// closed, or if text directly follows a closing quote.
fn words(line: &mut [u8]) -> Option<Vec<(usize, usize)>> {
    let mut words = Vec::new();
    let (mut at, mut to) = (0, 0);
    loop {
        while line.get(at).is_some_and(u8::is_ascii_whitespace) {
            at += 1;
        }
        if at == line.len() {
            return Some(words);
        }
        let start = to.max(at);
        to = start;
        let mut quote = None;
        loop {
            let Some(&byte) = line.get(at) else {
                match quote {
                    Some(_) => return None,
                    None => break,
                }
            };
            at += 1;
            let plain = match (quote, byte) {
                (None, b'"' | b'\'') => {
                    quote = Some(byte);
                    continue;
                }
                (None, byte) if byte.is_ascii_whitespace() || byte == 0 => break,
                (Some(open), byte) if open == byte => {
                    if line.get(at).is_some_and(|next| !next.is_ascii_whitespace()) {
                        return None;
                    }
                    break;
                }
                (Some(b'"'), b'\\') => {
                    let (byte, length) = escaped(&line[at..])?;
                    at += length;
                    byte
                }
                (Some(b'\''), b'\\') if line.get(at) == Some(&b'\'') => {
                    at += 1;
                    b'\''
                }
                (_, byte) => byte,
            };
            line[to] = plain;
            to += 1;
        }
        words.push((start, to));
    }
}

/// Decodes the escape sequence after a backslash. Returns the byte and the length of the sequence.
fn escaped(rest: &[u8]) -> Option<(u8, usize)> {
    let digit = |at: usize| rest.get(at).and_then(|byte| char::from(*byte).to_digit(16));
    if rest.first() == Some(&b'x')
        && let (Some(high), Some(low)) = (digit(1), digit(2))
    {
        return Some(((high * 16 + low) as u8, 3));
    }
    let byte = match rest.first()? {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 8,
        b'a' => 7,
        other => *other,
    };
    Some((byte, 1))
}
