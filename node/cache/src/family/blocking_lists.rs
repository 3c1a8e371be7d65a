//! List commands that block until an item is available.

use super::lists::{End, sources, take, transfer};
use crate::args::{Args, until};
use crate::client::Nil;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::Done;
use plait_wire::resp::Reply;

pub(super) const ROWS: &[Row] = &[
    row("blpop", blpop, -3, WRITE | NO_SCRIPT | BLOCKS).keys(1, -2, 1).doc(
        "2.0.0",
        "O(N), N: number of keys",
        "Removes the first item of a list and returns it. Waits until there is one.",
    ),
    row("brpop", brpop, -3, WRITE | NO_SCRIPT | BLOCKS).keys(1, -2, 1).doc(
        "2.0.0",
        "O(N), N: number of keys",
        "Removes the last item of a list and returns it. Waits until there is one.",
    ),
    row("blmpop", blmpop, -5, WRITE | BLOCKS | MOVABLE_KEYS).doc(
        "7.0.0",
        "O(N+M), N: number of keys, M: number of removed items",
        "Removes items from the first list that has any and returns them. Waits until there is one.",
    ),
    row("blmove", blmove, 6, WRITE | GROWS | NO_SCRIPT | BLOCKS).keys(1, 2, 1).doc(
        "6.2.0",
        "O(1)",
        "Moves an item from a list to another one and returns it. Waits until there is one.",
    ),
    row("brpoplpush", brpoplpush, 4, WRITE | GROWS | NO_SCRIPT | BLOCKS).keys(1, 2, 1).doc(
        "2.2.0",
        "O(1)",
        "Moves the last item of a list to the beginning of another one and returns it. Waits until there is one.",
    ),
];

fn blpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    take_or_wait(cx, args, args.skip(1).take(args.len() - 2), End::Left, None, &args[args.len() - 1], out)
}

fn brpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    take_or_wait(cx, args, args.skip(1).take(args.len() - 2), End::Right, None, &args[args.len() - 1], out)
}

fn blmpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (keys, end, n) = sources(args.skip(2))?;
    take_or_wait(cx, args, keys, end, Some(n), &args[1], out)
}

/// Pops items from the first existing list among the given keys. Blocks if none of the lists exists. `n` has
/// the same meaning as in [`take`].
fn take_or_wait(
    cx: &mut Cx,
    args: Args,
    keys: Args,
    end: End,
    n: Option<usize>,
    timeout: &[u8],
    out: &mut Reply,
) -> Done {
    let until = until(timeout, cx.now)?;
    let woken_by = cx.client.woken_by.clone();
    for key in keys.iter().filter(|key| woken_by.as_deref().is_none_or(|one| one == *key)) {
        if take(cx, key, end, n, true, out)? {
            return Ok(());
        }
    }
    cx.block_for("list", args, &keys.iter().collect::<Vec<_>>(), until, Nil::Array, out);
    Ok(())
}

fn blmove(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let ends = (End::read(&args[3])?, End::read(&args[4])?);
    transfer_or_wait(cx, args, ends, &args[5], out)
}

fn brpoplpush(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    transfer_or_wait(cx, args, (End::Right, End::Left), &args[3], out)
}

fn transfer_or_wait(cx: &mut Cx, args: Args, ends: (End, End), timeout: &[u8], out: &mut Reply) -> Done {
    let until = until(timeout, cx.now)?;
    if transfer(cx, &args[1], &args[2], ends, out)? {
        return Ok(());
    }
    // Inside a transaction or a script, the command does not block. Redis then answers with a nil value instead
    // of a nil array.
    let nil = if cx.may_block { Nil::Array } else { Nil::Value };
    cx.block_for("list", args, &[&args[1]], until, nil, out);
    Ok(())
}
