//! The commands of the `mariadb` client that a script may have, and their arguments.
//!
//! Source: `commands` and `get_arg` in `client/mysql.cc` of MariaDB 10.11.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Charset,
    Clear,
    Connect,
    Delimiter,
    /// Ends the statement.
    Go,
    Quit,
    /// Forbids `source` in the rest of the file.
    Sandbox,
    Source,
    Use,
    /// It only changes what the client shows.
    Nothing,
    /// It would run another program.
    Refused,
}

#[derive(Debug)]
pub(super) struct Command {
    pub name: &'static str,
    /// Its short form is a backslash and this byte.
    letter: u8,
    pub has_argument: bool,
    pub action: Action,
}

const fn plain(name: &'static str, letter: u8, action: Action) -> Command {
    Command { name, letter, has_argument: false, action }
}

const fn with_argument(name: &'static str, letter: u8, action: Action) -> Command {
    Command { name, letter, has_argument: true, action }
}

static COMMANDS: [Command; 25] = [
    with_argument("?", b'?', Action::Nothing),
    with_argument("charset", b'C', Action::Charset),
    plain("clear", b'c', Action::Clear),
    with_argument("connect", b'r', Action::Connect),
    with_argument("delimiter", b'd', Action::Delimiter),
    plain("edit", b'e', Action::Refused),
    plain("ego", b'G', Action::Go),
    plain("exit", b'q', Action::Quit),
    plain("go", b'g', Action::Go),
    with_argument("help", b'h', Action::Nothing),
    plain("nopager", b'n', Action::Nothing),
    plain("notee", b't', Action::Nothing),
    plain("nowarning", b'w', Action::Nothing),
    with_argument("pager", b'P', Action::Nothing),
    plain("print", b'p', Action::Nothing),
    with_argument("prompt", b'R', Action::Nothing),
    plain("quit", b'q', Action::Quit),
    plain("rehash", b'#', Action::Nothing),
    plain("sandbox", b'-', Action::Sandbox),
    with_argument("source", b'.', Action::Source),
    plain("status", b's', Action::Nothing),
    with_argument("system", b'!', Action::Refused),
    with_argument("tee", b'T', Action::Nothing),
    with_argument("use", b'u', Action::Use),
    plain("warnings", b'W', Action::Nothing),
];

pub(super) fn named(word: &[u8]) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| command.name.as_bytes().eq_ignore_ascii_case(word))
}

pub(super) fn of_letter(letter: u8) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| command.letter == letter)
}

pub(super) fn find(text: &[u8], part: &[u8]) -> Option<usize> {
    text.windows(part.len()).position(|bytes| bytes == part)
}

/// Splits a text into its first word, without its quotes, and the rest. `None` if a quote is not closed.
pub(super) fn first_word(text: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let text = text.trim_ascii_start();
    let Some((&quote @ (b'\'' | b'"' | b'`'), mut rest)) = text.split_first() else {
        let (word, rest) = text.split_at(text.iter().position(u8::is_ascii_whitespace).unwrap_or(text.len()));
        return Some((word.to_vec(), rest));
    };

    let mut word = Vec::new();
    loop {
        let end = rest.iter().position(|byte| *byte == quote)?;
        word.extend_from_slice(&rest[..end]);
        rest = &rest[end + 1..];

        let Some(after_double) = rest.strip_prefix(&[quote]) else { return Some((word, rest)) };
        word.push(quote);
        rest = after_double;
    }
}

/// Reads an argument that is one name, and perhaps a comment. The name is empty if there is none.
pub(super) fn only_name(argument: &[u8]) -> Option<Vec<u8>> {
    let (name, rest) = first_word(argument)?;
    let is_comment = |text: &[u8]| text.starts_with(b"#") || text.starts_with(b"--");
    let is_quoted = argument.trim_ascii_start().first().is_some_and(|byte| b"'\"`".contains(byte));
    let is_plain = !is_comment(&name) && !name.iter().any(|byte| b"#/\\;".contains(byte));

    let rest = rest.trim_ascii();
    ((is_quoted || is_plain) && (rest.is_empty() || is_comment(rest))).then_some(name)
}

/// A statement that ends with a name in backticks.
pub(super) fn with_name(words: &str, name: &[u8]) -> Vec<u8> {
    let parts: Vec<&[u8]> = name.split(|byte| *byte == b'`').collect();
    [words.as_bytes(), b" `", &parts.join(&b"``"[..]), b"`"].concat()
}
