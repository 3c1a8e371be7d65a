//! Consumer groups, whose consumers share the entries of a stream.
//!
//! A delivered entry stays pending until its consumer acknowledges it. Until then, other consumers can claim
//! the entry.

mod claim;

use super::streams::args::{any_id, end, id, ids, start, write_entries, write_entry, write_id};
use super::streams::info::{no_group, wrong_subcommand};
use super::streams::read::{Read, write_key, write_len};
use crate::args::{Args, int, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use crate::stream::{Group, GroupChange, Id, Pending, Stream, StreamChange};
use crate::table::help;
use crate::value::Value;
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("xack", xack, -4, WRITE | FAST).key().doc(
        "5.0.0",
        "O(1) for each message ID processed.",
        "Acknowledges entries, so that they are no longer pending, and returns how many there were.",
    ),
    row("xautoclaim", claim::xautoclaim, -6, WRITE | FAST).key().doc(
        "6.2.0",
        "O(1) if COUNT is small.",
        "Gives a consumer the entries that were delivered to others long ago.",
    ),
    row("xclaim", claim::xclaim, -6, WRITE | FAST).key().doc(
        "5.0.0",
        "O(log N) with N being the number of messages in the PEL of the consumer group.",
        "Gives a consumer entries that were delivered to others.",
    ),
    row("xgroup", help, -2, 0).doc("5.0.0", "Depends on subcommand.", "Manages groups and consumers.").with(
        &[
            row("create", create, -5, WRITE | GROWS).keys(2, 2, 1).doc("5.0.0", "O(1)", "Creates a group."),
            row("createconsumer", create_consumer, 5, WRITE | GROWS).keys(2, 2, 1).doc(
                "6.2.0",
                "O(1)",
                "Creates a consumer in a group.",
            ),
            row("delconsumer", delete_consumer, 5, WRITE).keys(2, 2, 1).doc(
                "5.0.0",
                "O(1)",
                "Removes a consumer, and returns how many pending entries it had.",
            ),
            row("destroy", destroy, 4, WRITE).keys(2, 2, 1).doc(
                "5.0.0",
                "O(N) where N is the number of entries in the group's pending entries list (PEL).",
                "Removes a group.",
            ),
            row("help", help, 2, 0).doc("5.0.0", "O(1)", "Says what the subcommands do."),
            row("setid", set_id, -5, WRITE).keys(2, 2, 1).doc(
                "5.0.0",
                "O(1)",
                "Sets after which entry a group goes on.",
            ),
        ],
    ),
    row("xpending", xpending, -3, READ).key().doc(
        "5.0.0",
        "O(N) with N being the number of elements returned.",
        "Returns which entries are pending.",
    ),
    row("xreadgroup", xreadgroup, -7, WRITE | BLOCKS | MOVABLE_KEYS).doc(
        "5.0.0",
        "For each stream mentioned: O(M) with M being the number of elements returned.",
        "Delivers new entries to a consumer of a group, or those that are still pending for it.",
    ),
];

/// Returns the stream at `key` and its group `name`. Fails with `NOGROUP` if either is missing.
fn group<'a>(cx: &'a mut Cx, key: &[u8], name: &[u8]) -> Result<(&'a Stream, &'a Group), Fail> {
    let stream = cx.stream(key)?;
    let found = stream.and_then(|stream| Some((stream, stream.groups.get(name)?)));
    found.ok_or_else(|| no_key_or_group(key, name, ""))
}

fn no_key_or_group(key: &[u8], group: &[u8], place: &str) -> Fail {
    let (key, group) = (String::from_utf8_lossy(key), String::from_utf8_lossy(group));
    Fail::from(format!("NOGROUP No such key '{key}' or consumer group '{group}'{place}"))
}

fn change_group(cx: &mut Cx, key: &[u8], name: &[u8], changes: Vec<GroupChange>) {
    if changes.is_empty() {
        return;
    }
    let (_, group) = group(cx, key, name).expect("the command has found the group");
    let creates = changes.iter().any(|change| match change {
        GroupChange::Consumer { name, seen: Some(_) } => !group.consumers().contains_key(name),
        _ => false,
    });
    cx.change(key, Change::from(StreamChange::InGroup { name: name.into(), changes }));
    if creates {
        cx.notify('t', "xgroup-createconsumer", key);
    }
}

/// Returns the stream named in an `XGROUP` subcommand. Fails if the stream does not exist.
fn stream<'a>(cx: &'a mut Cx, args: Args) -> Result<&'a Stream, Fail> {
    cx.stream(&args[2])?.ok_or(Fail::new(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to \
         create an empty stream automatically.",
    ))
}

/// Returns the group named in an `XGROUP` subcommand. Fails if the group does not exist.
fn group_of<'a>(cx: &'a mut Cx, args: Args) -> Result<&'a Group, Fail> {
    stream(cx, args)?.groups.get(&args[3]).ok_or_else(|| no_group(&args[2], &args[3]))
}

/// Parses the options of `CREATE` and `SETID`. Returns the value of `ENTRIESREAD`, and whether `MKSTREAM` was
/// given.
fn options(args: Args) -> Result<(Option<u64>, bool), Fail> {
    let (mut read, mut creates) = (None, false);
    let may_create = is(&args[1], "create");
    let mut options = args.skip(5).iter();
    while let Some(option) = options.next() {
        if may_create && is(option, "mkstream") {
            creates = true;
        } else if let Some(number) = options.next().filter(|_| is(option, "entriesread")) {
            read = match int(number)? {
                -1 => None,
                number => Some(
                    u64::try_from(number)
                        .map_err(|_| Fail::new("ERR value for ENTRIESREAD must be positive or -1"))?,
                ),
            };
        } else {
            return Err(wrong_subcommand(args));
        }
    }
    Ok((read, creates))
}

fn create(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, name) = (&args[2], &args[3]);
    let (read, creates) = options(args)?;
    let is_new = cx.stream(key)?.is_none();
    let before = if is_new && creates { &Stream::default() } else { stream(cx, args)? };
    let last = if &args[4] == b"$" { before.info.last } else { id(&args[4], 0)? };
    if before.groups.contains_key(name) {
        return Err(Fail::new("BUSYGROUP Consumer Group name already exists"));
    }
    let group = Group::new(last, read);
    if is_new {
        let groups = [(name.into(), group)].into();
        cx.put(key, Value::Stream(Box::new(Stream { groups, ..Stream::default() })), 0);
    } else {
        cx.change(key, Change::from(StreamChange::Group { name: name.into(), group: Some(group) }));
    }
    cx.notify('t', "xgroup-create", key);
    out.ok();
    Ok(())
}

fn set_id(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (read, _) = options(args)?;
    group_of(cx, args)?;
    let last = if &args[4] == b"$" { stream(cx, args)?.info.last } else { any_id(&args[4], 0)? };
    change_group(cx, &args[2], &args[3], vec![GroupChange::Position { last, read }]);
    cx.notify('t', "xgroup-setid", &args[2]);
    out.ok();
    Ok(())
}

fn destroy(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, name) = (&args[2], &args[3]);
    let found = stream(cx, args)?.groups.contains_key(name);
    if found {
        cx.change(key, Change::from(StreamChange::Group { name: name.into(), group: None }));
        cx.notify('t', "xgroup-destroy", key);
    }
    out.int(found.into());
    Ok(())
}

fn create_consumer(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let is_new = !group_of(cx, args)?.consumers().contains_key(&args[4]);
    if is_new {
        let change = GroupChange::Consumer { name: args[4].into(), seen: Some(cx.now) };
        change_group(cx, &args[2], &args[3], vec![change]);
    }
    out.int(is_new.into());
    Ok(())
}

fn delete_consumer(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let pending = group_of(cx, args)?.consumers().get(&args[4]).map(|consumer| consumer.pending.len());
    if pending.is_some() {
        let change = GroupChange::Consumer { name: args[4].into(), seen: None };
        change_group(cx, &args[2], &args[3], vec![change]);
        cx.notify('t', "xgroup-delconsumer", &args[2]);
    }
    out.int(pending.unwrap_or(0) as i64);
    Ok(())
}

fn xack(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, name) = (&args[1], &args[2]);
    let mut found = Vec::new();
    if let Some(group) = cx.stream(key)?.and_then(|stream| stream.groups.get(name)) {
        found = ids(args.skip(3))?;
        found.retain(|id| group.pending().contains_key(id));
        found.sort_unstable();
        found.dedup();
    }
    out.int(found.len() as i64);
    change_group(
        cx,
        key,
        name,
        found.into_iter().map(|id| GroupChange::Pending { id, pending: None }).collect(),
    );
    Ok(())
}

fn xreadgroup(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let read = Read::new(cx, args)?;
    let mut streams = Vec::new();
    for (key, after) in read.streams().filter(|(key, _)| read.may_have_new(key)) {
        check_group(cx, key, &read)?;
        let after = match after {
            b"$" => {
                return Err(Fail::new(
                    "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by \
                     specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.",
                ));
            }
            b">" => None,
            after => Some(id(after, 0)?),
        };
        streams.push((key, after));
    }
    let deliveries = streams.iter().map(|(key, after)| deliveries(cx, key, &read, *after)).sum();
    cx.server.admit_deliveries(deliveries)?;

    let (mut found, mut len) = (Reply::new(out.three), 0);
    for (key, after) in streams {
        let has_answer = match after {
            None => deliver(cx, key, &read, &mut found),
            Some(after) => {
                deliver_again(cx, key, &read, after, &mut found);
                true
            }
        };
        len += usize::from(has_answer);
    }
    if len == 0 {
        read.wait(cx, args, out);
    } else {
        write_len(len, out);
        out.bytes.extend_from_slice(&found.bytes);
    }
    Ok(())
}

/// Fails if the group of `XREADGROUP` doesn't exist. The error depends on whether the client was blocked
/// before.
fn check_group(cx: &mut Cx, key: &[u8], read: &Read) -> Done {
    let (name, _) = read.group.expect("XREADGROUP has a group");
    let has_waited = read.woken_by.is_some();
    match cx.stream(key) {
        Ok(Some(stream)) if stream.groups.contains_key(name) => Ok(()),
        Ok(Some(_)) if has_waited => {
            Err(Fail::new("NOGROUP the consumer group this client was blocked on no longer exists"))
        }
        _ if has_waited => Err(Fail::new("UNBLOCKED the stream key no longer exists")),
        Ok(_) => Err(no_key_or_group(key, name, " in XREADGROUP with GROUP option")),
        Err(wrong_type) => Err(wrong_type),
    }
}

/// The most pending entries that reading this stream adds or changes.
fn deliveries(cx: &mut Cx, key: &[u8], read: &Read, after: Option<Id>) -> usize {
    let (name, consumer) = read.group.expect("XREADGROUP has a group");
    let (stream, group) = group(cx, key, name).expect("it was checked");
    match after {
        None if read.no_ack => 0,
        None => stream.entries.after(group.last).take(read.count).count(),
        Some(_) => group.consumers().get(consumer).map_or(0, |own| own.pending.len().min(read.count)),
    }
}

/// Gives new entries to a consumer. Returns false if there are none.
fn deliver(cx: &mut Cx, key: &[u8], read: &Read, out: &mut Reply) -> bool {
    let (name, consumer) = read.group.expect("XREADGROUP has a group");
    let now = cx.now;
    let (stream, group) = group(cx, key, name).expect("it was checked");
    let entries = stream.entries.after(group.last).take(read.count);
    if entries.clone().next().is_none() {
        return false;
    }
    write_key(key, out);
    write_entries(entries.clone(), out);
    let consumer = group.name(consumer);
    let mut changes = vec![GroupChange::Consumer { name: consumer.clone(), seen: Some(now) }];
    let (mut last, mut count) = (group.last, group.read);
    for entry in entries {
        (last, count) = (entry.id, stream.count_read(count, entry.id));
        if !read.no_ack {
            let pending = Pending { consumer: consumer.clone(), delivered: now, count: 1 };
            changes.push(GroupChange::Pending { id: entry.id, pending: Some(pending) });
        }
    }
    changes.push(GroupChange::Position { last, read: count });
    change_group(cx, key, name, changes);
    true
}

/// Delivers a consumer's pending entries again, if it has any.
fn deliver_again(cx: &mut Cx, key: &[u8], read: &Read, after: Id, out: &mut Reply) {
    let (name, consumer) = read.group.expect("XREADGROUP has a group");
    let now = cx.now;
    let (stream, group) = group(cx, key, name).expect("it was checked");
    let consumer = group.name(consumer);
    let own = group.consumers().get(&consumer);
    let ids = own.into_iter().flat_map(|own| own.pending.range(after..).filter(|id| **id != after));
    let ids = ids.take(read.count);
    let mut changes = vec![GroupChange::Consumer { name: consumer.clone(), seen: Some(now) }];
    write_key(key, out);
    out.array(ids.clone().count());
    for id in ids {
        let Some(entry) = stream.entries.get(*id) else {
            out.array(2);
            write_id(*id, out);
            out.nil_array();
            continue;
        };
        write_entry(&entry, out);
        let pending = &group.pending()[id];
        let pending = Pending { delivered: now, count: pending.count + 1, ..pending.clone() };
        changes.push(GroupChange::Pending { id: *id, pending: Some(pending) });
    }
    change_group(cx, key, name, changes);
}

fn xpending(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if args.len() == 3 {
        let (_, group) = group(cx, &args[1], &args[2])?;
        write_summary(group, out);
        return Ok(());
    }
    if !(6..=9).contains(&args.len()) {
        return Err(SYNTAX);
    }
    let (mut idle, mut range) = (0, args.skip(3));
    if is(&args[3], "idle") {
        idle = int(&args[4])?;
        range = args.skip(5);
        if range.len() < 3 {
            return Err(SYNTAX);
        }
    }
    let count = usize::try_from(int(&range[2])?).unwrap_or(0);
    let (from, to) = (start(&range[0])?, end(&range[1])?);
    let now = cx.now;
    let (_, group) = group(cx, &args[1], &args[2])?;
    let shown = |pending: &Pending| idle <= now.saturating_sub(pending.delivered) as i64;
    let found: Vec<(Id, &Pending)> = match range.get(3) {
        _ if from > to => Vec::new(),
        None => {
            let all = group.pending().range(from..=to).map(|(id, pending)| (*id, pending));
            all.filter(|(_, pending)| shown(pending)).take(count).collect()
        }
        Some(consumer) => {
            let ids =
                group.consumers().get(consumer).into_iter().flat_map(|own| own.pending.range(from..=to));
            let own = ids.map(|id| (*id, &group.pending()[id]));
            own.filter(|(_, pending)| shown(pending)).take(count).collect()
        }
    };
    out.array(found.len());
    for (id, pending) in found {
        out.array(4);
        write_id(id, out);
        out.bulk(&pending.consumer);
        out.int(now.saturating_sub(pending.delivered) as i64);
        out.int(pending.count as i64);
    }
    Ok(())
}

/// Writes a summary of the pending entries: their number, the first and last id, and the count per consumer.
fn write_summary(group: &Group, out: &mut Reply) {
    out.array(4);
    out.int(group.pending().len() as i64);
    let ends = (group.pending().first_key_value(), group.pending().last_key_value());
    let (Some((first, _)), Some((last, _))) = ends else {
        out.nil();
        out.nil();
        out.nil_array();
        return;
    };
    write_id(*first, out);
    write_id(*last, out);
    let busy = group.consumers().iter().filter(|(_, consumer)| !consumer.pending.is_empty());
    out.array(busy.clone().count());
    for (name, consumer) in busy {
        out.array(2);
        out.bulk(name);
        out.bulk_int(consumer.pending.len() as i64);
    }
}
