//! How the arguments of stream commands are read, and how ids and entries are written.

use crate::args::{Args, int, is};
use crate::command::Cx;
use crate::fail::{Fail, SYNTAX};
use crate::stream::{Entry, Id, Info, Keep};
use plait_wire::resp::Reply;
use std::io::Write;

const NO_ID: Fail = Fail::new("ERR Invalid stream ID specified as stream command argument");

fn number(digits: &[u8]) -> Option<u64> {
    std::str::from_utf8(digits).ok()?.parse().ok()
}

/// Parses an id such as `5-1`. If the sequence number after the `-` is missing, it defaults to `second`.
pub fn id(argument: &[u8], second: u64) -> Result<Id, Fail> {
    let mut parts = argument.splitn(2, |byte| *byte == b'-').map(number);
    let ms = parts.next().flatten().ok_or(NO_ID)?;
    Ok(Id { ms, number: parts.next().unwrap_or(Some(second)).ok_or(NO_ID)? })
}

/// Parses an id. Also accepts `-` for the smallest id and `+` for the largest id.
pub fn any_id(argument: &[u8], second: u64) -> Result<Id, Fail> {
    match argument {
        b"-" => Ok(Id::default()),
        b"+" => Ok(Id::MAX),
        argument => id(argument, second),
    }
}

/// Parses the start id of a range. The prefix `(` makes the bound exclusive.
pub fn start(argument: &[u8]) -> Result<Id, Fail> {
    match argument {
        [b'(', excluded @ ..] if !excluded.is_empty() => {
            id(excluded, 0)?.next().ok_or(Fail::new("ERR invalid start ID for the interval"))
        }
        included => any_id(included, 0),
    }
}

/// The last id of a range.
pub fn end(argument: &[u8]) -> Result<Id, Fail> {
    match argument {
        [b'(', excluded @ ..] if !excluded.is_empty() => {
            id(excluded, u64::MAX)?.previous().ok_or(Fail::new("ERR invalid end ID for the interval"))
        }
        included => any_id(included, u64::MAX),
    }
}

pub fn ids(arguments: Args) -> Result<Vec<Id>, Fail> {
    arguments.iter().map(|argument| id(argument, 0)).collect()
}

/// The id that `XADD` asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NewId {
    /// An id from the current time, or the successor of the last id.
    Auto,
    /// The next free id with the given timestamp, in milliseconds.
    At(u64),
    Exact(Id),
}

impl NewId {
    fn read(argument: &[u8]) -> Result<NewId, Fail> {
        match argument.strip_suffix(b"-*") {
            _ if argument == b"*" => Ok(NewId::Auto),
            Some(ms) => number(ms).map(NewId::At).ok_or(NO_ID),
            None => id(argument, 0).map(NewId::Exact),
        }
    }

    /// Chooses the id of the new entry. Fails unless it is larger than all earlier ids.
    pub fn choose(self, info: &Info, now: u64) -> Result<Id, Fail> {
        let next = info.last.next().ok_or(Fail::new(
            "ERR The stream has exhausted the last possible ID, unable to add more items",
        ))?;
        let wanted = match self {
            NewId::Auto => next.max(Id { ms: now, number: 0 }),
            NewId::At(ms) if ms == next.ms => next,
            NewId::At(ms) => Id { ms, number: 0 },
            NewId::Exact(id) => id,
        };
        if wanted < next {
            return Err(Fail::new(
                "ERR The ID specified in XADD is equal or smaller than the target stream top item",
            ));
        }
        Ok(wanted)
    }
}

/// Options of `XADD` and `XTRIM`.
pub struct Options<'a> {
    /// The entries to keep when trimming; `None` if the stream is not trimmed.
    pub keep: Option<Keep>,
    /// Maximum number of entries to trim (0: no limit). If set, trimming removes only whole nodes (blocks of
    /// entries).
    pub limit: Option<usize>,
    /// True if a missing stream is created.
    pub creates: bool,
    /// Id of the new entry, for `XADD`.
    pub id: NewId,
    /// The arguments after the id.
    pub rest: Args<'a>,
}

impl<'a> Options<'a> {
    pub fn read(cx: &Cx, args: Args<'a>, adds: bool) -> Result<Options<'a>, Fail> {
        let mut options =
            Options { keep: None, limit: None, creates: true, id: NewId::Auto, rest: args.skip(args.len()) };
        let (mut about, mut limit) = (false, None);
        let mut at = 2;
        while let Some(word) = args.get(at) {
            let more = args.len() - at - 1;
            let trims = is(word, "maxlen") || is(word, "minid");
            if adds && word == b"*" {
                options.rest = args.skip(at + 1);
                break;
            } else if trims && more > 0 {
                if options.keep.is_some() {
                    return Err(Fail::new(
                        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
                    ));
                }
                about = more > 1 && &args[at + 1] == b"~";
                at += if about || more > 1 && &args[at + 1] == b"=" { 2 } else { 1 };
                options.keep = Some(keep(word, &args[at])?);
            } else if is(word, "limit") && more > 0 {
                at += 1;
                limit = Some(count(&args[at], "ERR The LIMIT argument must be >= 0.")?);
            } else if adds && is(word, "nomkstream") {
                options.creates = false;
            } else if adds {
                options.id = NewId::read(word)?;
                options.rest = args.skip(at + 1);
                break;
            } else {
                return Err(SYNTAX);
            }
            at += 1;
        }
        let error = match (options.keep, limit) {
            (None, Some(1..)) => {
                "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
            }
            (None, _) if !adds => "ERR syntax error, XTRIM must be called with a trimming strategy",
            (_, Some(_)) if !about => "ERR syntax error, LIMIT cannot be used without the special ~ option",
            _ => {
                options.limit = about.then(|| limit.unwrap_or_else(|| usual_limit(cx)));
                return Ok(options);
            }
        };
        Err(Fail::new(error))
    }
}

fn keep(word: &[u8], argument: &[u8]) -> Result<Keep, Fail> {
    match is(word, "maxlen") {
        true => count(argument, "ERR The MAXLEN argument must be >= 0.").map(Keep::Newest),
        false => id(argument, 0).map(Keep::From),
    }
}

fn count(argument: &[u8], negative: &'static str) -> Result<usize, Fail> {
    usize::try_from(int(argument)?).map_err(|_| Fail::new(negative))
}

/// Default `LIMIT` for approximate trimming (`~`), so that trimming doesn't take long.
fn usual_limit(cx: &Cx) -> usize {
    match cx.server.config.stream_node.entries.saturating_mul(100) {
        0 => 10_000,
        entries => entries.min(1_000_000),
    }
}

pub fn write_id(id: Id, out: &mut Reply) {
    let mut text = [0; 41];
    let mut rest = &mut text[..];
    write!(rest, "{id}").expect("two numbers have at most 40 digits");
    let length = 41 - rest.len();
    out.bulk(&text[..length]);
}

pub fn write_entry(entry: &Entry, out: &mut Reply) {
    out.array(2);
    write_id(entry.id, out);
    out.array(entry.parts().count());
    entry.parts().for_each(|part| out.bulk(part));
}

pub fn write_entries<'a>(entries: impl Iterator<Item = Entry<'a>> + Clone, out: &mut Reply) {
    out.array(entries.clone().count());
    entries.for_each(|entry| write_entry(&entry, out));
}
