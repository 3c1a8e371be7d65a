//! Strings, and the numbers that are kept as strings.

mod subsequence;

use super::expire::{invalid_time, moment};
use crate::args::{Args, int, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NOT_A_FLOAT, SYNTAX, TOO_LONG};
use crate::long_double::LongDouble;
use crate::value::{ByteString, Value};
use plait_wire::resp::Reply;
use std::ops::Range;

const EACH_KEY: &str = "O(N), when N is the number of keys";
const PART: &str = "O(N), when N is the length of the returned part";

pub(super) const ROWS: &[Row] = &[
    row("get", get, 2, READ | FAST).key().doc("1.0.0", "O(1)", "Returns the string value of a key."),
    row("set", set, -3, WRITE | GROWS).key().doc(
        "1.0.0",
        "O(1)",
        "Sets the string value of a key, whatever type it had.",
    ),
    row("setnx", set_if_missing, 3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Sets the string value of a key if there is no such key.",
    ),
    row("setex", set_for_seconds, 4, WRITE | GROWS).key().doc(
        "2.0.0",
        "O(1)",
        "Sets the string value of a key, and the seconds after which it expires.",
    ),
    row("psetex", set_for_milliseconds, 4, WRITE | GROWS).key().doc(
        "2.6.0",
        "O(1)",
        "Sets the string value of a key, and the milliseconds after which it expires.",
    ),
    row("getset", get_and_set, 3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Sets the string value of a key, and returns the old one.",
    ),
    row("getdel", get_and_delete, 2, WRITE | FAST).key().doc(
        "6.2.0",
        "O(1)",
        "Returns the string value of a key, and deletes the key.",
    ),
    row("getex", get_and_expire, -2, WRITE | FAST).key().doc(
        "6.2.0",
        "O(1)",
        "Returns the string value of a key, and sets when the key expires.",
    ),
    row("append", append, 3, WRITE | GROWS | FAST).key().doc(
        "2.0.0",
        "O(N), when N is the length of the appended string",
        "Appends to the string value of a key. A missing key is created.",
    ),
    row("strlen", length, 2, READ | FAST).key().doc(
        "2.2.0",
        "O(1)",
        "Returns the length of the string value of a key.",
    ),
    row("setrange", set_range, 4, WRITE | GROWS).key().doc(
        "2.2.0",
        "O(N), when N is the length of the new part",
        "Overwrites a part of a string. It becomes longer if necessary.",
    ),
    row("getrange", get_range, 4, READ).key().doc("2.4.0", PART, "Returns a part of a string."),
    row("substr", get_range, 4, READ).key().doc("1.0.0", PART, "Returns a part of a string."),
    row("incr", increment, 2, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Adds one to the integer value of a key. A missing key counts as 0.",
    ),
    row("decr", decrement, 2, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Subtracts one from the integer value of a key. A missing key counts as 0.",
    ),
    row("incrby", increment_by, 3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Adds an integer to the integer value of a key. A missing key counts as 0.",
    ),
    row("decrby", decrement_by, 3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Subtracts an integer from the integer value of a key. A missing key counts as 0.",
    ),
    row("incrbyfloat", increment_by_float, 3, WRITE | GROWS | FAST).key().doc(
        "2.6.0",
        "O(1)",
        "Adds a number to the value of a key. A missing key counts as 0.",
    ),
    row("mget", get_many, -2, READ | FAST).keys(1, -1, 1).doc(
        "1.0.0",
        EACH_KEY,
        "Returns the string values of several keys at one moment.",
    ),
    row("mset", set_many, -3, WRITE | GROWS).keys(1, -1, 2).doc(
        "1.0.1",
        EACH_KEY,
        "Sets the string values of several keys at one moment.",
    ),
    row("msetnx", set_many_if_missing, -3, WRITE | GROWS).keys(1, -1, 2).doc(
        "1.0.1",
        EACH_KEY,
        "Sets the string values of several keys if none of the keys exists.",
    ),
    row("lcs", subsequence::lcs, -3, READ).keys(1, 2, 1).doc(
        "7.0.0",
        "O(N*M), when N and M are the lengths of the strings",
        "Finds the longest common subsequence of two strings.",
    ),
];

fn get(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.maybe(cx.bytes(&args[1])?);
    Ok(())
}

/// The unit and the starting point of an expiry time.
#[derive(Debug, PartialEq)]
struct Unit {
    word: &'static str,
    milliseconds: i64,
    /// True if the time is counted from now, not from 1970.
    from_now: bool,
}

const SECONDS: Unit = Unit { word: "ex", milliseconds: 1000, from_now: true };
const MILLISECONDS: Unit = Unit { word: "px", milliseconds: 1, from_now: true };
static UNITS: [Unit; 4] = [
    SECONDS,
    MILLISECONDS,
    Unit { word: "exat", milliseconds: 1000, from_now: false },
    Unit { word: "pxat", milliseconds: 1, from_now: false },
];

impl Unit {
    /// The time at which the key expires, in ms since 1970.
    fn expiry(&self, number: &[u8], now: u64, args: Args) -> Result<u64, Fail> {
        let number = int(number)?;
        let at = moment(number, self.milliseconds, if self.from_now { now } else { 0 });
        at.filter(|_| number > 0).map(|at| at as u64).ok_or_else(|| invalid_time(args))
    }
}

/// Options of `SET` and `GETEX`.
#[derive(Debug, Default)]
struct Options<'a> {
    /// `NX`: only if the key is missing; `XX`: only if it exists.
    exists: Option<bool>,
    /// True if the answer is the old value.
    get: bool,
    /// `KEEPTTL`: the key's time of expiry stays as it is.
    keeps: bool,
    /// `PERSIST`: the key doesn't expire any more.
    persists: bool,
    expiry: Option<(&'static Unit, &'a [u8])>,
}

impl<'a> Options<'a> {
    fn read(mut args: Args<'a>, sets: bool) -> Result<Options<'a>, Fail> {
        let mut found = Options::default();
        while let Some(word) = args.get(0) {
            args = args.skip(1);
            match word {
                _ if sets && is(word, "nx") && found.exists != Some(true) => found.exists = Some(false),
                _ if sets && is(word, "xx") && found.exists != Some(false) => found.exists = Some(true),
                _ if sets && is(word, "get") => found.get = true,
                _ if sets && is(word, "keepttl") => found.keeps = true,
                _ if !sets && is(word, "persist") => found.persists = true,
                _ => {
                    let unit = UNITS.iter().find(|unit| is(word, unit.word)).ok_or(SYNTAX)?;
                    if found.expiry.is_some_and(|(other, _)| other != unit) {
                        return Err(SYNTAX);
                    }
                    found.expiry = Some((unit, args.get(0).ok_or(SYNTAX)?));
                    args = args.skip(1);
                }
            }
        }
        if found.expiry.is_some() && (found.keeps || found.persists) {
            return Err(SYNTAX);
        }
        Ok(found)
    }
}

/// Sets a string and sends the notifications. The key expires at `expiry`, or at `kept` if `expiry` is
/// `None`. Both are in ms since 1970; a `kept` of 0 means no expiry.
fn put(cx: &mut Cx, key: &[u8], value: &[u8], expiry: Option<u64>, kept: u64) {
    cx.put(key, Value::Bytes(ByteString::from(value)), expiry.unwrap_or(kept));
    cx.notify('$', "set", key);
    if expiry.is_some() {
        cx.notify('g', "expire", key);
    }
}

fn set(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, value) = (&args[1], &args[2]);
    let options = Options::read(args.skip(3), true)?;
    let expiry = options.expiry.map(|(unit, number)| unit.expiry(number, cx.now, args)).transpose()?;
    if options.get {
        out.maybe(cx.bytes(key)?);
    }
    let old = cx.entry(key).map(|entry| entry.expires);
    let allowed = options.exists.is_none_or(|exists| exists == old.is_some());
    if allowed {
        put(cx, key, value, expiry, old.filter(|_| options.keeps).unwrap_or(0));
    }
    match allowed {
        _ if options.get => {}
        true => out.ok(),
        false => out.nil(),
    }
    Ok(())
}

fn set_if_missing(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let is_missing = !cx.exists(&args[1]);
    if is_missing {
        put(cx, &args[1], &args[2], None, 0);
    }
    out.int(is_missing.into());
    Ok(())
}

fn set_for_seconds(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_for(cx, args, &SECONDS, out)
}

fn set_for_milliseconds(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_for(cx, args, &MILLISECONDS, out)
}

fn set_for(cx: &mut Cx, args: Args, unit: &Unit, out: &mut Reply) -> Done {
    let expiry = unit.expiry(&args[2], cx.now, args)?;
    // If the key has expired, this removes it and sends a notification.
    cx.exists(&args[1]);
    put(cx, &args[1], &args[3], Some(expiry), 0);
    out.ok();
    Ok(())
}

fn get_and_set(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    get(cx, args, out)?;
    put(cx, &args[1], &args[2], None, 0);
    Ok(())
}

fn get_and_delete(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    get(cx, args, out)?;
    if cx.delete(&args[1]) {
        cx.notify('g', "del", &args[1]);
    }
    Ok(())
}

fn get_and_expire(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let key = &args[1];
    let options = Options::read(args.skip(2), false)?;
    get(cx, args, out)?;
    let Some(before) = cx.entry(key).map(|entry| entry.expires) else { return Ok(()) };
    match options.expiry {
        Some((unit, number)) => {
            let at = unit.expiry(number, cx.now, args)?;
            if at <= cx.now {
                cx.change(key, Change::Delete);
                cx.notify('g', "del", key);
            } else {
                cx.change(key, Change::Expires(at));
                cx.notify('g', "expire", key);
            }
        }
        None if options.persists && before != 0 => {
            cx.change(key, Change::Expires(0));
            cx.notify('g', "persist", key);
        }
        None => {}
    }
    Ok(())
}

/// Refuses a string that would become too long.
fn check_length(cx: &Cx, start: usize, added: usize) -> Done {
    match start.checked_add(added) {
        Some(length) if length <= cx.server.config.string_max => Ok(()),
        _ => Err(TOO_LONG),
    }
}

fn append(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, tail) = (&args[1], &args[2]);
    let at = cx.bytes(key)?.map_or(0, <[u8]>::len);
    check_length(cx, at, tail.len())?;
    cx.change(key, Change::Bytes { at, remove: 0, insert: ByteString::from(tail) });
    cx.notify('$', "append", key);
    out.int((at + tail.len()) as i64);
    Ok(())
}

fn length(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.bytes(&args[1])?.map_or(0, <[u8]>::len) as i64);
    Ok(())
}

fn set_range(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, part) = (&args[1], &args[3]);
    let at = usize::try_from(int(&args[2])?).map_err(|_| Fail::new("ERR offset is out of range"))?;
    let mut length = cx.bytes(key)?.map_or(0, <[u8]>::len);
    if !part.is_empty() {
        check_length(cx, at, part.len())?;
        let remove = length.saturating_sub(at).min(part.len());
        cx.change(key, Change::Bytes { at, remove, insert: ByteString::from(part) });
        cx.notify('$', "setrange", key);
        length = length.max(at + part.len());
    }
    out.int(length as i64);
    Ok(())
}

/// The range from `start` to `end`, inclusive, in a string with `length` elements. Negative positions count
/// from the end. Positions outside the string are clamped to its first or last element.
pub(super) fn range(start: i64, end: i64, length: usize) -> Range<usize> {
    if start < 0 && end < 0 && start > end {
        return 0..0;
    }
    let place = |n: i64| if n < 0 { n.saturating_add(length as i64).max(0) as usize } else { n as usize };
    let end = place(end).saturating_add(1).min(length);
    place(start).min(end)..end
}

fn get_range(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (start, end) = (int(&args[2])?, int(&args[3])?);
    let bytes = cx.bytes(&args[1])?.unwrap_or_default();
    out.bulk(&bytes[range(start, end, bytes.len())]);
    Ok(())
}

fn increment(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    add(cx, &args[1], 1, out)
}

fn decrement(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    add(cx, &args[1], -1, out)
}

fn increment_by(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    add(cx, &args[1], int(&args[2])?, out)
}

fn decrement_by(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let number = int(&args[2])?.checked_neg().ok_or(Fail::new("ERR decrement would overflow"))?;
    add(cx, &args[1], number, out)
}

fn add(cx: &mut Cx, key: &[u8], number: i64, out: &mut Reply) -> Done {
    let (old, remove) = match cx.bytes(key)? {
        Some(bytes) => (int(bytes)?, bytes.len()),
        None => (0, 0),
    };
    let sum = old.checked_add(number).ok_or(Fail::new("ERR increment or decrement would overflow"))?;
    let insert = ByteString::from(itoa::Buffer::new().format(sum).as_bytes());
    cx.change(key, Change::Bytes { at: 0, remove, insert });
    cx.notify('$', "incrby", key);
    out.int(sum);
    Ok(())
}

fn increment_by_float(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let key = &args[1];
    let (old, remove) = cx.bytes(key)?.map_or((&b"0"[..], 0), |bytes| (bytes, bytes.len()));
    let old = LongDouble::parse(old).ok_or(NOT_A_FLOAT)?;
    let number = LongDouble::parse(&args[2]).ok_or(NOT_A_FLOAT)?;
    let sum = old.plus(&number).ok_or(Fail::new("ERR increment would produce NaN or Infinity"))?.to_string();
    out.bulk(sum.as_bytes());
    cx.change(key, Change::Bytes { at: 0, remove, insert: sum.into_bytes().into() });
    cx.notify('$', "incrbyfloat", key);
    Ok(())
}

fn get_many(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.array(args.len() - 1);
    for key in args.skip(1).iter() {
        match cx.value(key) {
            Some(Value::Bytes(bytes)) => out.bulk(bytes),
            _ => out.nil(),
        }
    }
    Ok(())
}

fn check_pairs(args: Args, command: &str) -> Done {
    if args.len() % 2 == 1 { Ok(()) } else { Err(Fail::arity(command)) }
}

fn put_pairs(cx: &mut Cx, args: Args) {
    for at in (1..args.len()).step_by(2) {
        cx.exists(&args[at]);
        put(cx, &args[at], &args[at + 1], None, 0);
    }
}

fn set_many(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    check_pairs(args, "mset")?;
    put_pairs(cx, args);
    out.ok();
    Ok(())
}

fn set_many_if_missing(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    check_pairs(args, "msetnx")?;
    let is_free = !args.skip(1).iter().step_by(2).any(|key| cx.exists(key));
    if is_free {
        put_pairs(cx, args);
    }
    out.int(is_free.into());
    Ok(())
}
