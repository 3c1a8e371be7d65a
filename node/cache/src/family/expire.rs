//! Commands that set and query the expiry times of keys.

use crate::args::{Args, int, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("expire", expire, -3, WRITE | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Lets a key expire after so many seconds.",
    ),
    row("pexpire", expire_ms, -3, WRITE | FAST).key().doc(
        "2.6.0",
        "O(1)",
        "Lets a key expire after so many milliseconds.",
    ),
    row("expireat", expire_at, -3, WRITE | FAST).key().doc(
        "1.2.0",
        "O(1)",
        "Lets a key expire at a time, in seconds since 1970.",
    ),
    row("pexpireat", expire_at_ms, -3, WRITE | FAST).key().doc(
        "2.6.0",
        "O(1)",
        "Lets a key expire at a time, in milliseconds since 1970.",
    ),
    row("ttl", time_left, 2, READ | FAST | NO_USE).key().doc(
        "1.0.0",
        "O(1)",
        "Returns the seconds until a key expires.",
    ),
    row("pttl", time_left_ms, 2, READ | FAST | NO_USE).key().doc(
        "2.6.0",
        "O(1)",
        "Returns the milliseconds until a key expires.",
    ),
    row("expiretime", time, 2, READ | FAST | NO_USE).key().doc(
        "7.0.0",
        "O(1)",
        "Returns when a key expires, in seconds since 1970.",
    ),
    row("pexpiretime", time_ms, 2, READ | FAST | NO_USE).key().doc(
        "7.0.0",
        "O(1)",
        "Returns when a key expires, in milliseconds since 1970.",
    ),
    row("persist", persist, 2, WRITE | FAST).key().doc("2.2.0", "O(1)", "Lets a key never expire."),
];

/// `SECOND` and `MILLISECOND` are the time units of commands, expressed in milliseconds.
const SECOND: i64 = 1000;
const MILLISECOND: i64 = 1;

/// Converts a time argument to ms since 1970. For an absolute time, pass 0 as `since`. For a relative time
/// (TTL), pass the current time.
pub(crate) fn moment(n: i64, unit: i64, since: u64) -> Option<i64> {
    n.checked_mul(unit)?.checked_add_unsigned(since)
}

/// The error for an expiry time that is out of range.
pub(crate) fn invalid_time(args: Args) -> Fail {
    let name = String::from_utf8_lossy(&args[0]).to_lowercase();
    Fail::from(format!("ERR invalid expire time in '{name}' command"))
}

fn expire(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_time(cx, args, out, SECOND, cx.now)
}

fn expire_ms(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_time(cx, args, out, MILLISECOND, cx.now)
}

fn expire_at(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_time(cx, args, out, SECOND, 0)
}

fn expire_at_ms(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    set_time(cx, args, out, MILLISECOND, 0)
}

/// Conditions for giving a key a new expiry time.
#[derive(Debug, Default)]
struct Conditions {
    /// `NX`: only if the key has no expiry time.
    is_new: bool,
    /// `XX`: only if the key has an expiry time.
    is_known: bool,
    /// `is_later` (`GT`) and `is_earlier` (`LT`) require the new expiry time to be later or earlier than the old
    /// time.
    is_later: bool,
    is_earlier: bool,
}

impl Conditions {
    fn read(args: Args) -> Result<Conditions, Fail> {
        let mut found = Conditions::default();
        for word in args.iter() {
            match () {
                () if is(word, "nx") => found.is_new = true,
                () if is(word, "xx") => found.is_known = true,
                () if is(word, "gt") => found.is_later = true,
                () if is(word, "lt") => found.is_earlier = true,
                () => {
                    let word = String::from_utf8_lossy(word);
                    return Err(Fail::from(format!("ERR Unsupported option {word}")));
                }
            }
        }
        if found.is_new && (found.is_known || found.is_later || found.is_earlier) {
            return Err(Fail::new("ERR NX and XX, GT or LT options at the same time are not compatible"));
        }
        if found.is_later && found.is_earlier {
            return Err(Fail::new("ERR GT and LT options at the same time are not compatible"));
        }
        Ok(found)
    }

    /// True if the options allow changing the expiry time from `old` to `new`. `None` means that the key never
    /// expires, and counts as later than any time.
    fn allow(&self, old: Option<i64>, new: i64) -> bool {
        !(self.is_new && old.is_some()
            || self.is_known && old.is_none()
            || self.is_later && old.is_none_or(|old| new <= old)
            || self.is_earlier && old.is_some_and(|old| new >= old))
    }
}

fn set_time(cx: &mut Cx, args: Args, out: &mut Reply, unit: i64, since: u64) -> Done {
    let (key, conditions) = (&args[1], Conditions::read(args.skip(3))?);
    let new = moment(int(&args[2])?, unit, since).ok_or_else(|| invalid_time(args))?;
    let old = cx.entry(key).map(|entry| (entry.expires != 0).then_some(entry.expires as i64));
    let changes = old.is_some_and(|old| conditions.allow(old, new));
    if changes && new <= cx.now as i64 {
        cx.change(key, Change::Delete);
        cx.notify('g', "del", key);
    } else if changes {
        cx.change(key, Change::Expires(new as u64));
        cx.notify('g', "expire", key);
    }
    out.int(changes.into());
    Ok(())
}

fn time_left(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    show_time(cx, args, out, SECOND, cx.now)
}

fn time_left_ms(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    show_time(cx, args, out, MILLISECOND, cx.now)
}

fn time(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    show_time(cx, args, out, SECOND, 0)
}

fn time_ms(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    show_time(cx, args, out, MILLISECOND, 0)
}

/// Replies with the key's expiry time, counted from `since` and rounded to `unit`. Replies -1 if the key
/// never expires, and -2 if it does not exist.
fn show_time(cx: &mut Cx, args: Args, out: &mut Reply, unit: i64, since: u64) -> Done {
    out.int(match cx.entry(&args[1]).map(|entry| entry.expires) {
        None => -2,
        Some(0) => -1,
        Some(at) => ((at - since + unit as u64 / 2) / unit as u64) as i64,
    });
    Ok(())
}

fn persist(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let expires = cx.entry(&args[1]).is_some_and(|entry| entry.expires != 0);
    if expires {
        cx.change(&args[1], Change::Expires(0));
        cx.notify('g', "persist", &args[1]);
    }
    out.int(expires.into());
    Ok(())
}
