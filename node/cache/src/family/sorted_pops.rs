//! Commands that pop members from a sorted set, and their blocking variants.

use super::sorted_sets::{remove, write};
use crate::args::{Args, count, is, sources, until};
use crate::client::Nil;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail, SYNTAX};
use plait_wire::resp::Reply;

/// Complexity of the commands that may take several members.
const SEVERAL: &str = "O(M*log(N)), M: number of removed members, N: size of the sorted set";
/// Complexity of the commands that look at several keys.
const FROM_SEVERAL: &str =
    "O(K)+O(M*log(N)), K: number of keys, M: number of removed members, N: size of the sorted set";

pub(super) const ROWS: &[Row] = &[
    row("zpopmin", zpopmin, -2, WRITE | FAST).key().doc(
        "5.0.0",
        SEVERAL,
        "Removes the members with the lowest scores and returns them.",
    ),
    row("zpopmax", zpopmax, -2, WRITE | FAST).key().doc(
        "5.0.0",
        SEVERAL,
        "Removes the members with the highest scores and returns them.",
    ),
    row("zmpop", zmpop, -4, WRITE | MOVABLE_KEYS).doc(
        "7.0.0",
        FROM_SEVERAL,
        "Removes members from the first sorted set that has any and returns them.",
    ),
    row("bzpopmin", bzpopmin, -3, WRITE | NO_SCRIPT | FAST | BLOCKS).keys(1, -2, 1).doc(
        "5.0.0",
        "O(log(N)), N: size of the sorted set",
        "Removes the member with the lowest score and returns it. Waits until there is one.",
    ),
    row("bzpopmax", bzpopmax, -3, WRITE | NO_SCRIPT | FAST | BLOCKS).keys(1, -2, 1).doc(
        "5.0.0",
        "O(log(N)), N: size of the sorted set",
        "Removes the member with the highest score and returns it. Waits until there is one.",
    ),
    row("bzmpop", bzmpop, -5, WRITE | BLOCKS | MOVABLE_KEYS).doc(
        "7.0.0",
        FROM_SEVERAL,
        "Removes members from the first sorted set that has any and returns them. Waits until there is one.",
    ),
];

/// One end of a sorted set.
#[derive(Debug, Clone, Copy)]
enum End {
    Lowest,
    Highest,
}

impl End {
    fn read(word: &[u8]) -> Result<End, Fail> {
        match word {
            _ if is(word, "min") => Ok(End::Lowest),
            _ if is(word, "max") => Ok(End::Highest),
            _ => Err(SYNTAX),
        }
    }
}

/// The form of an answer.
#[derive(Debug, Clone, Copy)]
enum Form {
    /// A member and its score.
    One,
    /// A list of members and scores, in the same format as for other sorted-set commands.
    Several,
    /// A key, a member and its score.
    KeyAndOne,
    /// A key, and a list of pairs.
    KeyAndPairs,
}

/// A request to pop up to `n` members from one end.
#[derive(Debug, Clone, Copy)]
struct Wish {
    end: End,
    n: usize,
    form: Form,
}

impl Form {
    /// Writes `n` members of a key.
    fn write<'a>(
        self,
        key: &[u8],
        n: usize,
        members: impl Iterator<Item = (&'a [u8], f64)>,
        out: &mut Reply,
    ) {
        match self {
            Form::One => out.array(2),
            Form::Several => return write(out, n, true, members),
            Form::KeyAndOne => {
                out.array(3);
                out.bulk(key);
            }
            Form::KeyAndPairs => {
                out.array(2);
                out.bulk(key);
                out.array(n);
            }
        }
        for (member, score) in members {
            if matches!(self, Form::KeyAndPairs) {
                out.array(2);
            }
            out.bulk(member);
            out.double(score);
        }
    }
}

/// Removes members from a sorted set, and writes them. Returns false if there is no such key.
fn take(cx: &mut Cx, key: &[u8], wish: Wish, out: &mut Reply) -> Result<bool, Fail> {
    let Some(sorted) = cx.sorted(key)? else { return Ok(false) };
    let (length, n) = (sorted.len(), wish.n.min(sorted.len()));
    let (ranks, event) = match wish.end {
        End::Lowest => {
            wish.form.write(key, n, sorted.range(0, n), out);
            (0..n, "zpopmin")
        }
        End::Highest => {
            wish.form.write(key, n, sorted.range(length - n, length).rev(), out);
            (length - n..length, "zpopmax")
        }
    };
    remove(cx, key, ranks, event)?;
    Ok(true)
}

/// Pops members from the first existing key. Returns false if none of the keys exists.
fn take_first<'a>(
    cx: &mut Cx,
    mut keys: impl Iterator<Item = &'a [u8]>,
    wish: Wish,
    out: &mut Reply,
) -> Result<bool, Fail> {
    keys.try_fold(false, |found, key| Ok(found || take(cx, key, wish, out)?))
}

fn zpopmin(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    pop(cx, args, End::Lowest, out)
}

fn zpopmax(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    pop(cx, args, End::Highest, out)
}

fn pop(cx: &mut Cx, args: Args, end: End, out: &mut Reply) -> Done {
    let (n, form) = match args.get(2) {
        Some(_) if args.len() > 3 => return Err(SYNTAX),
        Some(n) => (count(n)?, Form::Several),
        None => (1, Form::One),
    };
    if !take(cx, &args[1], Wish { end, n, form }, out)? {
        out.array(0);
    }
    Ok(())
}

fn zmpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (keys, end, n) = sources(args.skip(1), End::read)?;
    if !take_first(cx, keys.iter(), Wish { end, n, form: Form::KeyAndPairs }, out)? {
        out.nil_array();
    }
    Ok(())
}

fn bzpopmin(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    take_one_or_wait(cx, args, End::Lowest, out)
}

fn bzpopmax(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    take_one_or_wait(cx, args, End::Highest, out)
}

fn take_one_or_wait(cx: &mut Cx, args: Args, end: End, out: &mut Reply) -> Done {
    let last = args.len() - 1;
    let wish = Wish { end, n: 1, form: Form::KeyAndOne };
    take_or_wait(cx, args, args.take(last).skip(1), wish, &args[last], out)
}

fn bzmpop(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (keys, end, n) = sources(args.skip(2), End::read)?;
    take_or_wait(cx, args, keys, Wish { end, n, form: Form::KeyAndPairs }, &args[1], out)
}

/// Pops members from the first of `keys` that exists. If none exists, the client waits.
fn take_or_wait(cx: &mut Cx, args: Args, keys: Args, wish: Wish, timeout: &[u8], out: &mut Reply) -> Done {
    let until = until(timeout, cx.now)?;
    let woken_by = cx.client.woken_by.clone();
    let ready = keys.iter().filter(|key| woken_by.as_deref().is_none_or(|one| one == *key));
    if !take_first(cx, ready, wish, out)? {
        cx.block_for("zset", args, &keys.iter().collect::<Vec<_>>(), until, Nil::Array, out);
    }
    Ok(())
}
