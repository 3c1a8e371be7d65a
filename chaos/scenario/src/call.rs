//! Turns the text of a step into requests.

use crate::Service;
use crate::variables::{Piece, Word};
use plait_base::lexer::{Kind, Lexer};
use plait_words::fail::{Fail, Res};
use std::ops::Range;

const FILE_BYTES_MAX: usize = 64 << 10;
const FILE_CALLS: &str =
    "write PATH TEXT, cat PATH, ls [PATH], mkdir PATH, mv FROM TO, rm PATH and rmdir PATH";

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Call {
    /// One statement or several, which the server separates.
    Sql(String),
    /// A command's name and its arguments.
    Cache(Vec<Vec<u8>>),
    Files(FileCall),
}

/// Paths begin at the root of the shared files, and have no `/` at either end.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FileCall {
    /// Replaces the whole file at once. Its directory must exist.
    Write {
        path: String,
        text: String,
    },
    /// Its answer is one row with one cell.
    Read(String),
    List(String),
    MakeDirectory(String),
    Rename {
        from: String,
        to: String,
    },
    Remove(String),
    RemoveDirectory(String),
}

/// The text of the step that lets a procedure go on.
pub(crate) const CONTINUE: &str = "CONTINUE";

impl Call {
    pub fn is_continue(&self) -> bool {
        matches!(self, Call::Sql(text) if is_only(text, CONTINUE))
    }

    pub fn service(&self) -> Service {
        match self {
            Call::Sql(_) => Service::Sql,
            Call::Cache(_) => Service::Cache,
            Call::Files(_) => Service::Files,
        }
    }
}

fn unreadable(why: impl ToString) -> Fail {
    Fail::usage("this step can't be sent", why.to_string())
}

fn unclosed() -> Fail {
    unreadable("a quote or a comment is not closed")
        .next("close it, and indent each further line of the step")
}

/// True if the text is only this word, apart from a semicolon and comments.
pub(crate) fn is_only(text: &str, word: &str) -> bool {
    let mut tokens = Lexer::new(text).filter(|token| !matches!(token.kind, Kind::Comment | Kind::Sign(b';')));
    tokens.next().is_some_and(|it| text[it.start..it.end].eq_ignore_ascii_case(word))
        && tokens.next().is_none()
}

/// True if a growing text has a quote or a comment that is not closed yet. `lexed` remembers where its last token begins.
pub(crate) fn ends_inside_quote(text: &str, lexed: &mut usize) -> bool {
    let Some(last) = Lexer::resume(text.as_bytes(), *lexed).last() else { return false };
    *lexed = last.start;
    last.kind == Kind::Unclosed
}

/// The calls of a step. `QUIT` has none.
pub(crate) fn parse(service: Service, text: &str) -> Res<Vec<Call>> {
    if is_only(text, "QUIT") {
        return Ok(Vec::new());
    }

    let calls: Vec<Call> = match service {
        Service::Sql => sql(text)?,
        Service::Cache => commands(text)?.into_iter().map(cache).collect::<Res<_>>()?,
        Service::Files => commands(text)?.iter().map(|words| files(words)).collect::<Res<_>>()?,
    };
    if calls.is_empty() {
        return Err(unreadable("it is empty").next("write its request after the `>`"));
    }
    Ok(calls)
}

fn sql(text: &str) -> Res<Vec<Call>> {
    if text.split_whitespace().next().is_some_and(|word| word.eq_ignore_ascii_case("DELIMITER")) {
        return Err(unreadable("a step needs no DELIMITER, because it ends with its last indented line")
            .next("leave it out, or load the routine from a script: setup> SOURCE FILE"));
    }

    // MariaDB would take a comment after the last semicolon for one more statement.
    match Lexer::new(text).filter(|token| !matches!(token.kind, Kind::Comment | Kind::Sign(b';'))).last() {
        None => Ok(Vec::new()),
        Some(token) if token.kind == Kind::Unclosed => Err(unclosed()),
        Some(token) => Ok(vec![Call::Sql(text[..token.end].to_owned())]),
    }
}

/// The characters outside quotes, comments and escapes, with their positions.
fn unquoted(text: &str) -> impl Iterator<Item = (usize, char)> {
    let mut closing = None;
    let mut chars = text.char_indices();
    let starts_word = |at: usize| at == 0 || text[..at].ends_with(|c: char| c.is_whitespace() || c == ';');

    std::iter::from_fn(move || {
        loop {
            let (at, c) = chars.next()?;
            match (closing, c) {
                (None | Some('"'), '\\') => drop(chars.next()),
                (Some(end), _) if c == end => closing = None,
                (Some(_), _) => {}
                (None, '\'' | '"') => closing = Some(c),
                (None, '#') if starts_word(at) => closing = Some('\n'),
                (None, _) => return Some((at, c)),
            }
        }
    })
}

/// The parts of a text between its semicolons outside quotes and comments. Those without a word are left out.
pub(crate) fn command_ranges(text: &str) -> Vec<Range<usize>> {
    let mut ranges = Vec::new();
    let mut start = 0;
    for end in unquoted(text).filter(|(_, c)| *c == ';').map(|(at, _)| at).chain([text.len()]) {
        // A comment before the command belongs to the line above it.
        let mut part = text[start..end].trim_start();
        while part.starts_with('#') {
            part = part.split_once('\n').map_or("", |(_, rest)| rest.trim_start());
        }

        if !part.is_empty() {
            ranges.push(end - part.len()..end);
        }
        start = end + 1;
    }
    ranges
}

/// Splits a text into its commands, and each into words, as a shell does.
fn commands(text: &str) -> Res<Vec<Vec<String>>> {
    let commands: Option<Vec<Vec<String>>> =
        command_ranges(text).into_iter().map(|range| shlex::split(&text[range])).collect();
    Ok(commands.ok_or_else(unclosed)?.into_iter().filter(|words| !words.is_empty()).collect())
}

/// The commands of a step of the cache, with each unquoted `@name` as a variable. An `@` after a letter or a digit is text.
pub(crate) fn with_variables(text: &str) -> Res<Vec<Vec<Word>>> {
    // No word of the text has this mark, because it is longer than any run of that character.
    let mark = "\u{1}".repeat(text.matches('\u{1}').count() + 1) + "\u{2}";
    let is_of_name = |c: char| c.is_alphanumeric() || c == '_';

    let mut marked = String::new();
    let mut copied = 0;
    for at in unquoted(text).filter(|(_, c)| *c == '@').map(|(at, _)| at) {
        let name = text[at + 1..].split(|c| !is_of_name(c)).next().unwrap_or_default();
        let follows_name = at > copied && text[..at].ends_with(|c| is_of_name(c) || c == '@');
        if !name.is_empty() && !follows_name {
            marked += &format!("{}{mark}{}{mark}", &text[copied..at], name.to_lowercase());
            copied = at + 1 + name.len();
        }
    }
    marked += &text[copied..];

    let piece = |(at, text): (usize, &str)| {
        if at % 2 == 1 { Piece::Variable(text.to_owned()) } else { Piece::Text(text.to_owned()) }
    };
    let word = |word: &String| word.split(&mark).enumerate().map(piece).collect();
    Ok(commands(&marked)?.iter().map(|words| words.iter().map(word).collect()).collect())
}

fn cache(words: Vec<String>) -> Res<Call> {
    let name = words[0].to_ascii_uppercase();
    let changes_replies = name == "CLIENT" && words.get(1).is_some_and(|it| it.eq_ignore_ascii_case("REPLY"));
    if changes_replies || name.ends_with("SUBSCRIBE") || ["MONITOR", "HELLO"].contains(&&*name) {
        let why = format!("{name} changes how the server answers, and a step gets one answer in RESP2");
        return Err(unreadable(why).next("to pass messages, use a list or a stream"));
    }
    Ok(Call::Cache(words.into_iter().map(String::into_bytes).collect()))
}

fn directory(text: &str) -> Res<String> {
    let names: Vec<&str> = text.split('/').filter(|name| !["", "."].contains(name)).collect();
    if names.contains(&"..") {
        return Err(unreadable("a path can't have `..`").next("begin it at the root, as in var/report.txt"));
    }
    Ok(names.join("/"))
}

fn path(text: &str) -> Res<String> {
    let path = directory(text)?;
    if path.is_empty() {
        return Err(unreadable("only `ls` takes the root").next("name a file, as in var/report.txt"));
    }
    Ok(path)
}

fn files(words: &[String]) -> Res<Call> {
    let operands: Vec<&str> = words[1..].iter().map(String::as_str).collect();
    Ok(Call::Files(match (&*words[0].to_ascii_lowercase(), &operands[..]) {
        ("write", [_, text]) if text.len() > FILE_BYTES_MAX => {
            let why = format!("a file has at most {} KiB", FILE_BYTES_MAX >> 10);
            return Err(unreadable(why).next("write a shorter text"));
        }
        ("write", [file, text]) => FileCall::Write { path: path(file)?, text: (*text).to_owned() },
        ("cat", [file]) => FileCall::Read(path(file)?),
        ("ls", []) => FileCall::List(String::new()),
        ("ls", [name]) => FileCall::List(directory(name)?),
        ("mkdir", [name]) => FileCall::MakeDirectory(path(name)?),
        ("mv", [from, to]) => FileCall::Rename { from: path(from)?, to: path(to)? },
        ("rm", [file]) => FileCall::Remove(path(file)?),
        ("rmdir", [name]) => FileCall::RemoveDirectory(path(name)?),
        _ => {
            return Err(unreadable(format!("the files take {FILE_CALLS}"))
                .next("use one of these, with quotes around a text that has spaces"));
        }
    }))
}
