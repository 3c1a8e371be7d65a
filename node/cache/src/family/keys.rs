//! Keys of any type: removing, renaming, copying, counting and listing them, and whole databases.

use super::connection::database;
use crate::args::{Args, is, maybe_int};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::encoding::Limits;
use crate::evict::Order;
use crate::fail::{Done, Fail, NO_KEY, SYNTAX};
use crate::glob;
use crate::keyspace::{DATABASES, Entry};
use crate::table::help;
use plait_wire::resp::Reply;

const EACH_KEY: &str = "O(N), when N is the number of keys";

pub(super) const ROWS: &[Row] = &[
    row("del", del, -2, WRITE).keys(1, -1, 1).doc("1.0.0", EACH_KEY, "Deletes keys."),
    row("unlink", del, -2, WRITE | FAST).keys(1, -1, 1).doc(
        "4.0.0",
        EACH_KEY,
        "Deletes keys. Their memory is freed later.",
    ),
    row("exists", exists, -2, READ | NO_USE | FAST).keys(1, -1, 1).doc(
        "1.0.0",
        EACH_KEY,
        "Returns how many of these keys exist.",
    ),
    row("touch", touch, -2, READ | FAST).keys(1, -1, 1).doc(
        "3.2.1",
        EACH_KEY,
        "Sets the time of the last use of keys, and returns how many of them exist.",
    ),
    row("type", kind, 2, READ | NO_USE | FAST).key().doc(
        "1.0.0",
        "O(1)",
        "Returns the data type of a key's value.",
    ),
    row("keys", keys, 2, READ).doc(
        "1.0.0",
        "O(N), when N is the number of keys in the database",
        "Returns all keys whose names match a pattern.",
    ),
    row("randomkey", random_key, 1, READ).doc("1.0.0", "O(1)", "Returns a random key of the database."),
    row("dbsize", db_size, 1, READ | FAST).doc(
        "1.0.0",
        "O(1)",
        "Returns the number of keys in the database.",
    ),
    row("rename", rename, 3, WRITE).keys(1, 2, 1).doc(
        "1.0.0",
        "O(1)",
        "Renames a key, and replaces the one with that name.",
    ),
    row("renamenx", rename_if_free, 3, WRITE | FAST).keys(1, 2, 1).doc(
        "1.0.0",
        "O(1)",
        "Renames a key if no key has the new name.",
    ),
    row("copy", copy, -3, WRITE | GROWS).keys(1, 2, 1).doc(
        "6.2.0",
        "O(N), when N is the number of elements",
        "Copies the value of a key to a new key.",
    ),
    row("move", move_key, 3, WRITE | FAST).key().doc("1.0.0", "O(1)", "Moves a key to another database."),
    row("flushdb", flush_db, -1, WRITE).doc("1.0.0", "O(1)", "Removes all keys of the selected database."),
    row("flushall", flush_all, -1, WRITE).doc("1.0.0", "O(1)", "Removes all keys of all databases."),
    row("swapdb", swap_db, 3, WRITE | FAST).doc(
        "4.0.0",
        "O(N), when N is the number of keys that clients watch or wait for",
        "Exchanges the numbers of two databases.",
    ),
    row("object", help, -2, 0).doc("2.2.3", "Depends on subcommand.", "Tells how a value is kept.").with(&[
        row("encoding", encoding, 3, READ | NO_USE).keys(2, 2, 1).doc(
            "2.2.3",
            "O(1)",
            "Returns the name of the form in which Redis would keep the value.",
        ),
        row("freq", frequency, 3, READ | NO_USE).keys(2, 2, 1).doc(
            "4.0.0",
            "O(1)",
            "Returns a logarithmic measure of how often the key is used.",
        ),
        row("idletime", idle_time, 3, READ | NO_USE).keys(2, 2, 1).doc(
            "2.2.3",
            "O(1)",
            "Returns the seconds since the last use of the key.",
        ),
        row("refcount", references, 3, READ | NO_USE).keys(2, 2, 1).doc(
            "2.2.3",
            "O(1)",
            "Returns the number of references to the value.",
        ),
        row("help", help, 2, 0).doc("6.2.0", "O(1)", "Says what the subcommands do."),
    ]),
];

const SAME_KEY: Fail = Fail::new("ERR source and destination objects are the same");

/// `DEL` and `UNLINK`. A removed value is freed when the removal is committed, never by the command itself.
fn del(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let mut removed = 0;
    for key in args.skip(1).iter() {
        if cx.delete(key) {
            cx.notify('g', "del", key);
            removed += 1;
        }
    }
    out.int(removed);
    Ok(())
}

fn exists(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let found = args.skip(1).iter().filter(|key| cx.exists(key)).count();
    out.int(found as i64);
    Ok(())
}

fn touch(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let found = args.skip(1).iter().filter(|key| cx.exists(key)).count();
    out.int(found as i64);
    Ok(())
}

fn kind(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.simple(cx.entry(&args[1]).map_or("none", |entry| entry.value.kind()));
    Ok(())
}

fn keys(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (number, pattern) = (cx.db(), &args[1]);
    cx.looks_at_all(number);
    let db = cx.cache.keyspace().db(number);
    let matches = |key: &[u8]| pattern == b"*" || glob::matches(pattern, key);
    let live = (0..db.len()).filter_map(|at| db.nth(at)).filter(|(_, entry)| !entry.has_expired(cx.now));
    let found: Vec<&[u8]> = live.map(|(key, _)| key).filter(|key| matches(key)).collect();
    out.array(found.len());
    found.into_iter().for_each(|key| out.bulk(key));
    Ok(())
}

/// Searches for a key that has not expired, starting at a random position.
fn random_key(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let number = cx.db();
    cx.looks_at_all(number);
    let keys = cx.cache.keyspace().db(number).len();
    let start = cx.draws().below(keys as u64) as usize;
    let db = cx.cache.keyspace().db(number);
    let mut all = (start..keys).chain(0..start).filter_map(|at| db.nth(at));
    out.maybe(all.find(|(_, entry)| !entry.has_expired(cx.now)).map(|(key, _)| key));
    Ok(())
}

fn db_size(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let number = cx.db();
    cx.looks_at_all(number);
    out.int(cx.cache.keyspace().db(number).len() as i64);
    Ok(())
}

fn rename(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    rename_to(cx, &args[1], &args[2], true)?;
    out.ok();
    Ok(())
}

fn rename_if_free(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let renamed = rename_to(cx, &args[1], &args[2], false)?;
    out.int(renamed.into());
    Ok(())
}

/// Returns false if the new name is taken and may not be replaced.
fn rename_to(cx: &mut Cx, from: &[u8], to: &[u8], replace: bool) -> Result<bool, Fail> {
    if !cx.exists(from) {
        return Err(NO_KEY);
    }
    if from == to || !replace && cx.exists(to) {
        return Ok(replace);
    }
    cx.rename(from, cx.db(), to);
    cx.notify('g', "rename_from", from);
    cx.notify('g', "rename_to", to);
    Ok(true)
}

fn copy(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (from, to) = (&args[1], &args[2]);
    let (mut number, mut replace, mut options) = (cx.db(), false, args.skip(3));
    while let Some(option) = options.get(0) {
        options = options.skip(1);
        match options.get(0) {
            _ if is(option, "replace") => replace = true,
            Some(value) if is(option, "db") => {
                number = database(value)?;
                options = options.skip(1);
            }
            _ => return Err(SYNTAX),
        }
    }
    if number == cx.db() && from == to {
        return Err(SAME_KEY);
    }
    let copied = cx.exists(from) && (cx.entry_in(number, to).is_none() || replace);
    if copied && let Some(Entry { value, expires, .. }) = cx.entry(from) {
        let change = Change::Put { value: value.clone(), expires: *expires };
        cx.change_in(number, to, change);
        cx.notify_in(number, 'g', "copy_to", to);
    }
    out.int(copied.into());
    Ok(())
}

fn move_key(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, number) = (&args[1], database(&args[2])?);
    if number == cx.db() {
        return Err(SAME_KEY);
    }
    let moved = cx.exists(key) && cx.entry_in(number, key).is_none();
    if moved {
        cx.rename(key, number, key);
        cx.notify('g', "move_from", key);
        cx.notify_in(number, 'g', "move_to", key);
    }
    out.int(moved.into());
    Ok(())
}

/// `ASYNC` and `SYNC` make no difference: memory is always freed in small steps.
fn check_flush(args: Args) -> Done {
    match args.get(1) {
        None => Ok(()),
        Some(word) if args.len() == 2 && (is(word, "async") || is(word, "sync")) => Ok(()),
        Some(_) => Err(SYNTAX),
    }
}

fn flush(cx: &mut Cx, number: usize) {
    cx.looks_at_all(number);
    // Redis notifies tracking clients (`CLIENT TRACKING`) even if the database was empty.
    cx.cache.keyspace.changed.note_all();
    if !cx.cache.keyspace().db(number).is_empty() {
        cx.cache.set_time(cx.now);
        cx.cache.flush(number);
        cx.has_written(number);
    }
}

fn flush_db(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    check_flush(args)?;
    flush(cx, cx.db());
    out.ok();
    Ok(())
}

fn flush_all(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    check_flush(args)?;
    (0..DATABASES).for_each(|number| flush(cx, number));
    out.ok();
    Ok(())
}

fn remove_expired(cx: &mut Cx, number: usize) {
    while let (_, Some((at, key))) = cx.cache.keyspace().db(number).expiring()
        && at <= cx.now
    {
        let key = key.clone();
        cx.expire(number, &key);
    }
}

fn swap_db(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    for (which, argument) in ["first", "second"].into_iter().zip(args.skip(1).iter()) {
        if maybe_int(argument).is_none_or(|n| i32::try_from(n).is_err()) {
            return Err(Fail::from(format!("ERR invalid {which} DB index")));
        }
    }
    let (first, second) = (database(&args[1])?, database(&args[2])?);
    if first != second {
        // Remove expired keys first. Otherwise `WATCH` would report a change when the swap brings in an expired key
        // with the watched name.
        [first, second].into_iter().for_each(|number| remove_expired(cx, number));
        cx.cache.set_time(cx.now);
        cx.cache.swap(first, second);
        cx.has_written(first);
        cx.has_written(second);
    }
    out.ok();
    Ok(())
}

/// Writes the numeric reply of an `OBJECT` subcommand, or nil if `number` is `None`.
fn show(number: Option<i64>, out: &mut Reply) {
    match number {
        Some(number) => out.int(number),
        None => out.nil(),
    }
}

fn encoding(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let limits = Limits::read(&cx.server.config);
    out.maybe(cx.value(&args[2]).map(|value| limits.encoding(value).as_bytes()));
    Ok(())
}

fn frequency(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (eviction, now) = (cx.server.config.eviction, (cx.now / 1000) as u32);
    let found = cx.entry(&args[2]).map(|entry| eviction.uses(entry, now).into());
    if found.is_some() && eviction.order != Order::Rare {
        return Err(Fail::new(
            "ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between \
             policies at runtime LRU and LFU data will take some time to adjust.",
        ));
    }
    show(found, out);
    Ok(())
}

fn idle_time(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (eviction, now) = (cx.server.config.eviction, cx.now / 1000);
    let found = cx.entry(&args[2]).map(|entry| now.saturating_sub(entry.used.into()) as i64);
    if found.is_some() && eviction.order == Order::Rare {
        return Err(Fail::new(
            "ERR An LFU maxmemory policy is selected, idle time not tracked. Please note that when switching between policies \
             at runtime LRU and LFU data will take some time to adjust.",
        ));
    }
    show(found, out);
    Ok(())
}

/// Values are never shared here, so each has one reference.
fn references(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    show(cx.exists(&args[2]).then_some(1), out);
    Ok(())
}
