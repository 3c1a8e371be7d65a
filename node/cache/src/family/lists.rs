//! Lists. The commands that wait for an item are in `blocking_lists`.

use crate::args::{Args, at_least, count, int, is, range};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, NO_KEY, OUT_OF_RANGE, SYNTAX};
use crate::value::{Blob, Value};
use plait_wire::resp::Reply;
use std::collections::VecDeque;
use std::ops::Range;

pub(super) const ROWS: &[Row] = &[
    row("lpush", lpush, -3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of new items",
        "Adds items at the left end of a list.",
    ),
    row("rpush", rpush, -3, WRITE | GROWS | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of new items",
        "Adds items at the right end of a list.",
    ),
    row("lpushx", lpushx, -3, WRITE | GROWS | FAST).key().doc(
        "2.2.0",
        "O(N), N: number of new items",
        "Adds items at the left end of a list if the key exists.",
    ),
    row("rpushx", rpushx, -3, WRITE | GROWS | FAST).key().doc(
        "2.2.0",
        "O(N), N: number of new items",
        "Adds items at the right end of a list if the key exists.",
    ),
    row("lpop", lpop, -2, WRITE | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of removed items",
        "Removes items from the left end of a list and returns them.",
    ),
    row("rpop", rpop, -2, WRITE | FAST).key().doc(
        "1.0.0",
        "O(N), N: number of removed items",
        "Removes items from the right end of a list and returns them.",
    ),
    row("lmpop", lmpop, -4, WRITE | MOVABLE_KEYS).doc(
        "7.0.0",
        "O(N+M), N: number of keys, M: number of removed items",
        "Removes items from the first list that has any and returns them.",
    ),
    row("llen", llen, 2, READ | FAST).key().doc("1.0.0", "O(1)", "Returns the length of a list."),
    row("lrange", lrange, 4, READ).key().doc(
        "1.0.0",
        "O(N), N: number of returned items",
        "Returns the items between two positions of a list.",
    ),
    row("lindex", lindex, 3, READ).key().doc("1.0.0", "O(1)", "Returns the item at a position of a list."),
    row("lset", lset, 4, WRITE | GROWS).key().doc(
        "1.0.0",
        "O(1)",
        "Replaces the item at a position of a list.",
    ),
    row("linsert", linsert, 5, WRITE | GROWS).key().doc(
        "2.2.0",
        "O(N), N: length of the list",
        "Adds an item before or after another one.",
    ),
    row("lrem", lrem, 4, WRITE).key().doc(
        "1.0.0",
        "O(N), N: length of the list",
        "Removes items that are equal to a value.",
    ),
    row("ltrim", ltrim, 4, WRITE).key().doc(
        "1.0.0",
        "O(N), N: number of removed items",
        "Removes all items but those between two positions of a list.",
    ),
    row("lpos", lpos, -3, READ).key().doc(
        "6.0.6",
        "O(N), N: length of the list",
        "Returns the positions of items that are equal to a value.",
    ),
    row("lmove", lmove, 5, WRITE | GROWS).keys(1, 2, 1).doc(
        "6.2.0",
        "O(1)",
        "Moves an item from an end of a list to an end of another one and returns it.",
    ),
    row("rpoplpush", rpoplpush, 3, WRITE | GROWS).keys(1, 2, 1).doc(
        "1.2.0",
        "O(1)",
        "Moves the last item of a list to the beginning of another one and returns it.",
    ),
];

type List = VecDeque<Blob>;

/// An end of a list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Left,
    Right,
}

impl End {
    pub(super) fn read(argument: &[u8]) -> Result<End, Fail> {
        match argument {
            _ if is(argument, "left") => Ok(End::Left),
            _ if is(argument, "right") => Ok(End::Right),
            _ => Err(SYNTAX),
        }
    }

    /// Positions of the first `n` items from this end.
    fn first(self, n: usize, length: usize) -> Range<usize> {
        match self {
            End::Left => 0..n.min(length),
            End::Right => length.saturating_sub(n)..length,
        }
    }
}

/// Adds items at one end of a list of the given length. The last item added becomes the outermost.
fn add<'a>(
    cx: &mut Cx,
    key: &[u8],
    end: End,
    length: usize,
    items: impl DoubleEndedIterator<Item = &'a [u8]>,
) {
    let (at, insert, event) = match end {
        End::Left => (0, items.rev().map(Blob::from).collect(), "lpush"),
        End::Right => (length, items.map(Blob::from).collect(), "rpush"),
    };
    cx.change(key, Change::Items { at, remove: 0, insert });
    cx.notify('l', event, key);
}

/// Removes `n` items from one end of a list that has `length` items.
fn remove(cx: &mut Cx, key: &[u8], end: End, n: usize, length: usize) {
    let items = end.first(n, length);
    remove_range(cx, key, items, length);
    cx.notify('l', if end == End::Left { "lpop" } else { "rpop" }, key);
    cx.notify_if_gone(key);
}

fn remove_range(cx: &mut Cx, key: &[u8], items: Range<usize>, length: usize) {
    let change = match items.len() {
        0 => return,
        all if all == length => Change::Delete,
        some => Change::Items { at: items.start, remove: some, insert: Vec::new() },
    };
    cx.change(key, change);
}

fn lpush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    push(cx, args, End::Left, true, out)
}

fn rpush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    push(cx, args, End::Right, true, out)
}

fn lpushx(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    push(cx, args, End::Left, false, out)
}

fn rpushx(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    push(cx, args, End::Right, false, out)
}

fn push(cx: &mut Cx, args: Args, end: End, creates: bool, out: &mut Reply) -> Done {
    let (key, items) = (&args[1], args.skip(2));
    let length = cx.list(key)?.map_or(0, List::len);
    if length == 0 && !creates {
        out.int(0);
        return Ok(());
    }
    add(cx, key, end, length, items.iter());
    out.int((length + items.len()) as i64);
    Ok(())
}

fn lpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    pop(cx, args, End::Left, "lpop", out)
}

fn rpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    pop(cx, args, End::Right, "rpop", out)
}

fn pop(cx: &mut Cx, args: Args, end: End, name: &str, out: &mut Reply) -> Done {
    if args.len() > 3 {
        return Err(Fail::arity(name));
    }
    let n = args.get(2).map(count).transpose()?;
    if !take(cx, &args[1], end, n, false, out)? {
        if n.is_some() { out.nil_array() } else { out.nil() }
    }
    Ok(())
}

/// Pops `n` items from one end of a list and writes them, the outermost first. If `n` is `None`, pops one
/// item and writes it without an array. If `named`, writes the key first. Returns false if the list does not
/// exist.
pub(super) fn take(
    cx: &mut Cx,
    key: &[u8],
    end: End,
    n: Option<usize>,
    named: bool,
    out: &mut Reply,
) -> Result<bool, Fail> {
    let Some(list) = cx.list(key)? else { return Ok(false) };
    if named {
        out.array(2);
        out.bulk(key);
    }
    let items = end.first(n.unwrap_or(1), list.len());
    if n.is_some() {
        out.array(items.len());
    }
    match end {
        End::Left => list.range(items.clone()).for_each(|item| out.bulk(item)),
        End::Right => list.range(items.clone()).rev().for_each(|item| out.bulk(item)),
    }
    let length = list.len();
    if !items.is_empty() {
        remove(cx, key, end, items.len(), length);
    }
    Ok(true)
}

fn lmpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (keys, end, n) = sources(args.skip(1))?;
    for key in keys.iter() {
        if take(cx, key, end, Some(n), true, out)? {
            return Ok(());
        }
    }
    out.nil_array();
    Ok(())
}

/// Reads `numkeys key [key …] LEFT|RIGHT [COUNT count]`: the keys, the end, and the number of items.
pub(super) fn sources(args: Args) -> Result<(Args, End, usize), Fail> {
    let n = at_least(1, &args[0], "ERR numkeys should be greater than 0")?;
    let (keys, rest) = (args.skip(1).take(n), args.skip(1).skip(n));
    let end = End::read(rest.get(0).ok_or(SYNTAX)?)?;
    let count = match rest.len() {
        1 => 1,
        3 if is(&rest[1], "count") => at_least(1, &rest[2], "ERR count should be greater than 0")?,
        _ => return Err(SYNTAX),
    };
    Ok((keys, end, count))
}

fn llen(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    out.int(cx.list(&args[1])?.map_or(0, List::len) as i64);
    Ok(())
}

fn lrange(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (first, last) = (int(&args[2])?, int(&args[3])?);
    let Some(list) = cx.list(&args[1])? else {
        out.array(0);
        return Ok(());
    };
    let items = range(first, last, list.len());
    out.array(items.len());
    list.range(items).for_each(|item| out.bulk(item));
    Ok(())
}

/// Parses a list index. A negative index counts from the end.
fn position(argument: &[u8], length: usize) -> Result<Option<usize>, Fail> {
    let at = int(argument)?;
    let at = if at < 0 { at + length as i64 } else { at };
    Ok(usize::try_from(at).ok().filter(|at| *at < length))
}

fn lindex(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let Some(list) = cx.list(&args[1])? else {
        out.nil();
        return Ok(());
    };
    let at = position(&args[2], list.len())?;
    out.maybe(at.map(|at| &list[at][..]));
    Ok(())
}

fn lset(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let key = &args[1];
    let length = cx.list(key)?.ok_or(NO_KEY)?.len();
    let at = position(&args[2], length)?.ok_or(OUT_OF_RANGE)?;
    cx.change(key, Change::Items { at, remove: 1, insert: vec![args[3].into()] });
    cx.notify('l', "lset", key);
    out.ok();
    Ok(())
}

/// Positions of the items that equal `value`, searching from the end `from`. At most `among` items are
/// compared.
fn find(list: &List, value: &[u8], from: End, among: usize) -> impl Iterator<Item = usize> {
    let length = list.len();
    let nth = move |n| if from == End::Left { n } else { length - 1 - n };
    (0..length.min(among)).map(nth).filter(move |at| *list[*at] == *value)
}

fn linsert(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, pivot) = (&args[1], &args[3]);
    let after = match &args[2] {
        place if is(place, "before") => 0,
        place if is(place, "after") => 1,
        _ => return Err(SYNTAX),
    };
    let Some(list) = cx.list(key)? else {
        out.int(0);
        return Ok(());
    };
    let length = list.len();
    let Some(at) = find(list, pivot, End::Left, length).next() else {
        out.int(-1);
        return Ok(());
    };
    cx.change(key, Change::Items { at: at + after, remove: 0, insert: vec![args[4].into()] });
    cx.notify('l', "linsert", key);
    out.int(length as i64 + 1);
    Ok(())
}

fn lrem(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, value) = (&args[1], &args[3]);
    let n = int(&args[2])?;
    let Some(list) = cx.list(key)? else {
        out.int(0);
        return Ok(());
    };
    let (from, length) = (if n < 0 { End::Right } else { End::Left }, list.len());
    let most = if n == 0 { length } else { n.unsigned_abs() as usize };
    let mut found: Vec<usize> = find(list, value, from, length).take(most).collect();
    out.int(found.len() as i64);
    match found[..] {
        [] => return Ok(()),
        [at] => remove_range(cx, key, at..at + 1, length),
        _ if found.len() == length => cx.change(key, Change::Delete),
        _ => {
            found.sort_unstable();
            cx.change(key, Change::Scattered { at: found, insert: Vec::new() });
        }
    }
    cx.notify('l', "lrem", key);
    cx.notify_if_gone(key);
    Ok(())
}

/// `LTRIM` copies the remaining items to a new list if the ratio of removed to remaining items is at least
/// this value. The old list is then freed in small steps.
const COPY_RATIO: usize = 16;

fn ltrim(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, first, last) = (&args[1], int(&args[2])?, int(&args[3])?);
    out.ok();
    let Some(list) = cx.list(key)? else { return Ok(()) };
    let (length, kept) = (list.len(), range(first, last, list.len()));
    if kept.is_empty() {
        cx.change(key, Change::Delete);
    } else if kept.len() * COPY_RATIO < length {
        let value = Value::List(list.range(kept).cloned().collect());
        let expires = cx.entry(key).map_or(0, |entry| entry.expires);
        cx.put(key, value, expires);
    } else {
        remove_range(cx, key, kept.end..length, length);
        remove_range(cx, key, 0..kept.start, length);
    }
    cx.notify('l', "ltrim", key);
    cx.notify_if_gone(key);
    Ok(())
}

const RANK_ZERO: Fail = Fail::new(
    "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from \
     the end of the list",
);

fn lpos(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (mut rank, mut wanted, mut among) = (1, None, 0);
    let mut options = args.skip(3);
    while let Some(name) = options.get(0) {
        let value = options.get(1).ok_or(SYNTAX)?;
        match name {
            _ if is(name, "rank") => rank = int(value)?,
            _ if is(name, "count") => wanted = Some(at_least(0, value, "ERR COUNT can't be negative")?),
            _ if is(name, "maxlen") => among = at_least(0, value, "ERR MAXLEN can't be negative")?,
            _ => return Err(SYNTAX),
        }
        if rank == 0 {
            return Err(RANK_ZERO);
        }
        options = options.skip(2);
    }
    let unbounded = |n: usize| if n == 0 { usize::MAX } else { n };
    let from = if rank < 0 { End::Right } else { End::Left };
    let list = cx.list(&args[1])?;
    let found = list.into_iter().flat_map(|list| find(list, &args[2], from, unbounded(among)));
    let mut found = found.skip(rank.unsigned_abs() as usize - 1);
    match wanted {
        None => match found.next() {
            Some(at) => out.int(at as i64),
            None => out.nil(),
        },
        Some(n) => {
            let found: Vec<usize> = found.take(unbounded(n)).collect();
            out.array(found.len());
            found.into_iter().for_each(|at| out.int(at as i64));
        }
    }
    Ok(())
}

fn lmove(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let ends = (End::read(&args[3])?, End::read(&args[4])?);
    if !transfer(cx, &args[1], &args[2], ends, out)? {
        out.nil();
    }
    Ok(())
}

fn rpoplpush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    if !transfer(cx, &args[1], &args[2], (End::Right, End::Left), out)? {
        out.nil();
    }
    Ok(())
}

/// Pops an item from one list, pushes it onto another (or the same) list, and writes it as the answer.
/// Returns false if the source list does not exist.
pub(super) fn transfer(
    cx: &mut Cx,
    from: &[u8],
    to: &[u8],
    (taken, added): (End, End),
    out: &mut Reply,
) -> Result<bool, Fail> {
    let Some(list) = cx.list(from)? else { return Ok(false) };
    let length = list.len();
    let item = list[taken.first(1, length).start].clone();
    let target = cx.list(to)?.map_or(0, List::len);
    // Push before popping. Otherwise a one-item list that is both source and target would become empty and be
    // deleted.
    add(cx, to, added, target, [&item[..]].into_iter());
    remove(cx, from, taken, 1, if from == to { length + 1 } else { length });
    out.bulk(&item);
    Ok(true)
}
