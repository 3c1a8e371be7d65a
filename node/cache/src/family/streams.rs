//! Streams. Their groups are in `stream_groups`.

pub mod args;
pub mod info;
pub mod read;

use crate::args::{Args, Pipeline, int, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NO_KEY, SYNTAX};
use crate::stream::{Id, Info, Parts, StreamChange};
use args::{NewId, Options, end, id, ids, start, write_entries, write_id};
use plait_wire::resp::Reply;
use read::{Read, write_key, write_len};

pub(super) const ROWS: &[Row] = &[
    row("xadd", xadd, -5, WRITE | GROWS | FAST).key().doc(
        "5.0.0",
        "O(1) when adding a new entry, O(N) when trimming where N being the number of entries evicted.",
        "Adds an entry to the end of a stream, and can remove old ones.",
    ),
    row("xdel", xdel, -3, WRITE | FAST).key().doc(
        "5.0.0",
        "O(1) for each single item to delete in the stream, regardless of the stream size.",
        "Removes entries by their ids, and returns how many there were.",
    ),
    info::XINFO,
    row("xlen", xlen, 2, READ | FAST).key().doc("5.0.0", "O(1)", "Returns the number of entries."),
    row("xrange", xrange, -4, READ).key().doc(
        "5.0.0",
        "O(N) with N being the number of elements being returned.",
        "Returns the entries between two ids.",
    ),
    row("xread", xread, -4, READ | BLOCKS | MOVABLE_KEYS).doc(
        "5.0.0",
        "For each stream mentioned: O(N) with N being the number of elements being returned.",
        "Returns the entries after given ids of one or more streams, and can wait for them.",
    ),
    row("xrevrange", xrevrange, -4, READ).key().doc(
        "5.0.0",
        "O(N) with N being the number of elements returned.",
        "Returns the entries between two ids, the newest first.",
    ),
    row("xsetid", xsetid, -3, WRITE | GROWS | FAST).key().doc(
        "5.0.0",
        "O(1)",
        "Sets the last id of a stream. It is meant for copying streams.",
    ),
    row("xtrim", xtrim, -4, WRITE).key().doc(
        "5.0.0",
        "O(N), with N being the number of evicted entries.",
        "Removes the oldest entries of a stream.",
    ),
];

fn xadd(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let options = Options::read(cx, args, true)?;
    let (key, max) = (&args[1], cx.server.config.stream_node);
    if options.rest.is_empty() || options.rest.len() % 2 == 1 {
        return Err(Fail::new("ERR wrong number of arguments for 'xadd' command"));
    }
    if options.id == NewId::Exact(Id::default()) {
        return Err(Fail::new("ERR The ID specified in XADD must be greater than 0-0"));
    }
    let parts = Parts::new(options.rest.iter());
    let now = cx.now;
    let (before, begins) = match cx.stream(key)? {
        Some(stream) => (stream.info, stream.entries.needs_node(parts.size(), max)),
        None if options.creates => (Info::default(), false),
        None => {
            out.nil();
            return Ok(());
        }
    };
    let id = options.id.choose(&before, now)?;
    let info = Info { last: id, added: before.added + 1, ..before };
    cx.change(key, Change::from(StreamChange::Entry { id, parts: Some(parts), begins, info }));
    cx.notify('t', "xadd", key);
    trim(cx, key, &options)?;
    write_id(id, out);
    Ok(())
}

/// Removes the oldest entries, and returns how many.
fn trim(cx: &mut Cx, key: &[u8], options: &Options) -> Result<usize, Fail> {
    let (Some(keep), Some(stream)) = (options.keep, cx.stream(key)?) else { return Ok(0) };
    let surplus = stream.entries.surplus(keep, options.limit);
    if surplus > 0 {
        cx.change(key, Change::from(StreamChange::Trim(surplus)));
        cx.notify('t', "xtrim", key);
    }
    Ok(surplus)
}

fn xtrim(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let options = Options::read(cx, args, false)?;
    let trimmed = trim(cx, &args[1], &options)?;
    out.int(trimmed as i64);
    Ok(())
}

fn xdel(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, mut deleted) = (&args[1], 0);
    let Some(_) = cx.stream(key)? else {
        out.int(0);
        return Ok(());
    };
    for id in ids(args.skip(2))? {
        let stream = cx.stream(key)?.expect("a stream stays without entries");
        if stream.entries.get(id).is_some() {
            let info = Info { deleted: stream.info.deleted.max(id), ..stream.info };
            cx.change(key, Change::from(StreamChange::Entry { id, parts: None, begins: false, info }));
            deleted += 1;
        }
    }
    if deleted > 0 {
        cx.notify('t', "xdel", key);
    }
    out.int(deleted);
    Ok(())
}

fn xlen(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.stream(&args[1])?.map_or(0, |stream| stream.entries.len() as i64));
    Ok(())
}

fn xrange(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (from, to) = (start(&args[2])?, end(&args[3])?);
    range(cx, args, from, to, false, out)
}

fn xrevrange(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (from, to) = (start(&args[3])?, end(&args[2])?);
    range(cx, args, from, to, true, out)
}

fn range(cx: &mut Cx, args: Args, from: Id, to: Id, newest_first: bool, out: &mut Reply) -> Done {
    let mut count = usize::MAX;
    let mut options = args.skip(4).iter();
    while let Some(option) = options.next() {
        let Some(number) = options.next().filter(|_| is(option, "count")) else { return Err(SYNTAX) };
        count = usize::try_from(int(number)?).unwrap_or(0);
    }
    match cx.stream(&args[1])? {
        None => out.array(0),
        Some(_) if count == 0 => out.nil_array(),
        Some(stream) if newest_first => {
            write_entries(stream.entries.range(from, to).rev().take(count), out);
        }
        Some(stream) => write_entries(stream.entries.range(from, to).take(count), out),
    }
    Ok(())
}

fn xread(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let read = Read::new(cx, args)?;
    let mut streams = Vec::new();
    for (key, after) in read.streams() {
        let stream = if read.may_have_new(key) { cx.stream(key)? } else { None };
        let after = match after {
            b"$" => stream.map_or(Id::default(), |stream| stream.info.last),
            b">" => {
                return Err(Fail::new(
                    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
                ));
            }
            after => id(after, 0)?,
        };
        let has_more = stream.is_some_and(|stream| stream.entries.after(after).next().is_some());
        streams.push((key, after, has_more));
    }
    let found = streams.iter().filter(|(_, _, has_more)| *has_more).count();
    if found == 0 {
        // `$` means the stream's last id right now, so the blocked command gets that id instead of `$`.
        let ids: Vec<String> = streams.iter().map(|(_, after, _)| after.to_string()).collect();
        let words: Vec<&[u8]> = read.head().iter().chain(ids.iter().map(|id| id.as_bytes())).collect();
        let mut command = Pipeline::of(&words);
        read.wait(cx, command.take_next().expect("it is one command"), out);
        return Ok(());
    }
    write_len(found, out);
    for (key, after, _) in streams.into_iter().filter(|(_, _, has_more)| *has_more) {
        let stream = cx.stream(key)?.expect("it has entries");
        write_key(key, out);
        write_entries(stream.entries.after(after).take(read.count), out);
    }
    Ok(())
}

fn xsetid(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, last) = (&args[1], id(&args[2], 0)?);
    let (mut added, mut deleted) = (None, Id::default());
    let mut options = args.skip(3).iter();
    while let Some(option) = options.next() {
        let value = options.next().ok_or(SYNTAX)?;
        if is(option, "entriesadded") {
            let number = u64::try_from(int(value)?);
            added = Some(number.map_err(|_| Fail::new("ERR entries_added must be positive"))?);
        } else if is(option, "maxdeletedid") {
            deleted = id(value, 0)?;
            if last < deleted {
                return Err(Fail::new(
                    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                ));
            }
        } else {
            return Err(SYNTAX);
        }
    }
    let stream = cx.stream(key)?.ok_or(NO_KEY)?;
    if let Some(newest) = stream.entries.iter().next_back() {
        if last < newest.id {
            return Err(Fail::new(
                "ERR The ID specified in XSETID is smaller than the target stream top item",
            ));
        }
        if added.is_some_and(|added| added < stream.entries.len() as u64) {
            return Err(Fail::new(
                "ERR The entries_added specified in XSETID is smaller than the target stream length",
            ));
        }
    }
    let before = stream.info;
    let deleted = if deleted == Id::default() { before.deleted } else { deleted };
    cx.change(
        key,
        Change::from(StreamChange::Info(Info { last, deleted, added: added.unwrap_or(before.added) })),
    );
    cx.notify('t', "xsetid", key);
    out.ok();
    Ok(())
}
