//! `DUMP` and `RESTORE`, which move keys to and from other servers.

use crate::args::{Args, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::evict::Order;
use crate::fail::{Done, Fail, SYNTAX};
use crate::rdb::{self, Unreadable};
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("dump", dump, 2, READ).key().doc(
        "2.6.0",
        "O(N), when N is the size of the value",
        "Returns the value of a key as bytes that RESTORE understands.",
    ),
    row("restore", restore, -4, WRITE | GROWS).key().doc(
        "2.6.0",
        "O(N), when N is the size of the value; for sorted sets O(N*log(N))",
        "Creates a key from the bytes that DUMP has returned.",
    ),
    row("restore-asking", restore, -4, WRITE | GROWS).key().doc(
        "3.0.0",
        "O(N), when N is the size of the value; for sorted sets O(N*log(N))",
        "Does the same as RESTORE, for tools that move the keys of a cluster.",
    ),
];

fn dump(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.maybe(cx.value(&args[1]).map(rdb::dump).as_deref());
    Ok(())
}

#[derive(Debug, Default)]
struct Options {
    replaces: bool,
    /// True if the TTL argument is an absolute time in ms since 1970, rather than a duration.
    is_moment: bool,
    /// Seconds since the last use.
    idle: Option<u64>,
    /// Logarithmic counter of uses.
    uses: Option<u8>,
}

impl Options {
    fn read(args: Args) -> Result<Options, Fail> {
        let (mut found, mut rest) = (Options::default(), args);
        while let Some(word) = rest.get(0) {
            rest = rest.skip(1);
            match rest.get(0) {
                _ if is(word, "replace") => found.replaces = true,
                _ if is(word, "absttl") => found.is_moment = true,
                Some(value) if is(word, "idletime") && found.uses.is_none() => {
                    let idle = u64::try_from(int(value)?).ok();
                    found.idle = Some(idle.ok_or(Fail::new("ERR Invalid IDLETIME value, must be >= 0"))?);
                    rest = rest.skip(1);
                }
                Some(value) if is(word, "freq") && found.idle.is_none() => {
                    let uses = u8::try_from(int(value)?).ok();
                    found.uses =
                        Some(uses.ok_or(Fail::new("ERR Invalid FREQ value, must be >= 0 and <= 255"))?);
                    rest = rest.skip(1);
                }
                _ => return Err(SYNTAX),
            }
        }
        Ok(found)
    }
}

fn restore(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, options) = (&args[1], Options::read(args.skip(4))?);
    if !options.replaces && cx.exists(key) {
        return Err(Fail::new("BUSYKEY Target key name already exists."));
    }
    let live = int(&args[2])?;
    if live < 0 {
        return Err(Fail::new("ERR Invalid TTL value, must be >= 0"));
    }
    let value = rdb::restore(&args[3], cx.server.change_bytes_max()).map_err(|why| match why {
        Unreadable::Footer => Fail::new("ERR DUMP payload version or checksum are wrong"),
        Unreadable::Value => Fail::new("ERR Bad data format"),
        Unreadable::Size => cx.server.no_memory("The value", "Restore a smaller one"),
    })?;
    cx.server.admit_change(value.size() as u64)?;
    let since = if live == 0 || options.is_moment { 0 } else { cx.now };
    let expires = live.saturating_add_unsigned(since) as u64;
    if expires != 0 && expires <= cx.now {
        if cx.delete(key) {
            cx.notify('g', "del", key);
        }
    } else {
        cx.put(key, value, expires);
        note_use(cx, key, &options);
        cx.notify('g', "restore", key);
    }
    out.ok();
    Ok(())
}

/// Restores the idle time or LFU counter that the key had on the source server, if the eviction policy uses
/// that value.
fn note_use(cx: &mut Cx, key: &[u8], options: &Options) {
    let (number, now) = (cx.db(), cx.now / 1000);
    let counts = cx.server.config.eviction.order == Order::Rare;
    let db = cx.cache.keyspace.db_mut(number);
    let at = db.find(key).expect("it was just put there");
    match options {
        Options { uses: Some(uses), .. } if counts => db.touch(at, now as u32, |_| *uses),
        Options { idle: Some(idle), .. } if !counts => {
            db.touch(at, now.saturating_sub(*idle) as u32, |entry| entry.uses);
        }
        _ => {}
    }
}
