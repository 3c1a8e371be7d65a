//! `XINFO`.

use super::args::{write_entries, write_entry, write_id};
use crate::args::{Args, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NO_KEY};
use crate::stream::{Group, Stream};
use crate::table::help;
use plait_wire::resp::Reply;

/// Default limit of `FULL`. It applies to the entries, and to the pending entries of each group and consumer.
const COUNT: usize = 10;

pub const XINFO: Row =
    row("xinfo", help, -2, 0).doc("5.0.0", "Depends on subcommand.", "Shows facts about a stream.").with(&[
        row("consumers", consumers, 4, READ).keys(2, 2, 1).doc(
            "5.0.0",
            "O(1)",
            "Returns the consumers of a group.",
        ),
        row("groups", groups, 3, READ).keys(2, 2, 1).doc("5.0.0", "O(1)", "Returns the groups of a stream."),
        row("stream", stream, -3, READ).keys(2, 2, 1).doc(
            "5.0.0",
            "O(1)",
            "Returns facts about a stream; with FULL also its entries, groups and consumers.",
        ),
        row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
    ]);

fn maybe_int(n: Option<i64>, out: &mut Reply) {
    match n {
        Some(n) => out.int(n),
        None => out.nil(),
    }
}

fn consumers(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let now = cx.now;
    let stream = cx.stream(&args[2])?.ok_or(NO_KEY)?;
    let group = stream.groups.get(&args[3]).ok_or_else(|| no_group(&args[2], &args[3]))?;
    out.array(group.consumers().len());
    for (name, consumer) in group.consumers() {
        out.map(3);
        out.bulk(b"name");
        out.bulk(name);
        out.bulk(b"pending");
        out.int(consumer.pending.len() as i64);
        out.bulk(b"idle");
        out.int(now.saturating_sub(consumer.seen) as i64);
    }
    Ok(())
}

/// The error for a stream that exists but has no such group.
pub fn no_group(key: &[u8], group: &[u8]) -> Fail {
    let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
    Fail::from(format!("NOGROUP No such consumer group '{group}' for key name '{key}'"))
}

fn groups(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let stream = cx.stream(&args[2])?.ok_or(NO_KEY)?;
    out.array(stream.groups.len());
    for (name, group) in &stream.groups {
        out.map(6);
        out.bulk(b"name");
        out.bulk(name);
        out.bulk(b"consumers");
        out.int(group.consumers().len() as i64);
        out.bulk(b"pending");
        out.int(group.pending().len() as i64);
        write_position(stream, group, out);
    }
    Ok(())
}

fn write_position(stream: &Stream, group: &Group, out: &mut Reply) {
    out.bulk(b"last-delivered-id");
    write_id(group.last, out);
    out.bulk(b"entries-read");
    maybe_int(group.read.map(|read| read as i64), out);
    out.bulk(b"lag");
    maybe_int(stream.lag(group), out);
}

fn stream(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let stream = cx.stream(&args[2])?.ok_or(NO_KEY)?;
    let shown = match args.len() {
        3 => None,
        4 if is(&args[3], "full") => Some(COUNT),
        6 if is(&args[3], "full") && is(&args[4], "count") => match int(&args[5])? {
            0 => Some(usize::MAX),
            count => Some(usize::try_from(count).unwrap_or(COUNT)),
        },
        _ => return Err(wrong_subcommand(args)),
    };
    out.map(if shown.is_some() { 9 } else { 10 });
    out.bulk(b"length");
    out.int(stream.entries.len() as i64);
    // Redis counts the root of the tree too.
    out.bulk(b"radix-tree-keys");
    out.int(stream.entries.nodes() as i64);
    out.bulk(b"radix-tree-nodes");
    out.int(stream.entries.nodes() as i64 + 1);
    out.bulk(b"last-generated-id");
    write_id(stream.info.last, out);
    out.bulk(b"max-deleted-entry-id");
    write_id(stream.info.deleted, out);
    out.bulk(b"entries-added");
    out.int(stream.info.added as i64);
    out.bulk(b"recorded-first-entry-id");
    write_id(stream.first(), out);
    match shown {
        None => write_edges(stream, out),
        Some(count) => write_full(stream, count, out),
    }
    Ok(())
}

/// The error for a known subcommand with wrong arguments.
pub fn wrong_subcommand(args: Args) -> Fail {
    let (name, sub) = (String::from_utf8_lossy(&args[0]).to_uppercase(), String::from_utf8_lossy(&args[1]));
    Fail::from(format!("ERR unknown subcommand or wrong number of arguments for '{sub}'. Try {name} HELP."))
}

fn write_edges(stream: &Stream, out: &mut Reply) {
    out.bulk(b"groups");
    out.int(stream.groups.len() as i64);
    let mut entries = stream.entries.iter();
    let first = entries.next();
    let last = entries.next_back().or_else(|| first.clone());
    for (name, entry) in [("first-entry", first), ("last-entry", last)] {
        out.bulk(name.as_bytes());
        match entry {
            Some(entry) => write_entry(&entry, out),
            None => out.nil(),
        }
    }
}

fn write_full(stream: &Stream, count: usize, out: &mut Reply) {
    out.bulk(b"entries");
    write_entries(stream.entries.iter().take(count), out);
    out.bulk(b"groups");
    out.array(stream.groups.len());
    for (name, group) in &stream.groups {
        out.map(7);
        out.bulk(b"name");
        out.bulk(name);
        write_position(stream, group, out);
        out.bulk(b"pel-count");
        out.int(group.pending().len() as i64);
        out.bulk(b"pending");
        out.array(group.pending().len().min(count));
        for (id, pending) in group.pending().iter().take(count) {
            out.array(4);
            write_id(*id, out);
            out.bulk(&pending.consumer);
            out.int(pending.delivered as i64);
            out.int(pending.count as i64);
        }
        write_consumers(group, count, out);
    }
}

fn write_consumers(group: &Group, count: usize, out: &mut Reply) {
    out.bulk(b"consumers");
    out.array(group.consumers().len());
    for (name, consumer) in group.consumers() {
        out.map(4);
        out.bulk(b"name");
        out.bulk(name);
        out.bulk(b"seen-time");
        out.int(consumer.seen as i64);
        out.bulk(b"pel-count");
        out.int(consumer.pending.len() as i64);
        out.bulk(b"pending");
        out.array(consumer.pending.len().min(count));
        for id in consumer.pending.iter().take(count) {
            let pending = &group.pending()[id];
            out.array(3);
            write_id(*id, out);
            out.int(pending.delivered as i64);
            out.int(pending.count as i64);
        }
    }
}
