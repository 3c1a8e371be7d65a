//! `SCAN` and related commands, which iterate over many elements in several calls.
//!
//! A scan goes through a dense list from its end to its start. The cursor is the number of positions left.
//! When an element is removed, the last element takes its position. That is a move towards the start, so an
//! unvisited element never moves into the visited part. An element that exists during the whole scan is
//! therefore never missed.

use crate::args::{Args, int, is};
use crate::command::{Cx, Row, flag::*, row};
use crate::encoding::Limits;
use crate::fail::{Done, Fail, SYNTAX, WRONG_TYPE};
use crate::glob;
use crate::value::Value;
use plait_wire::resp::{Reply, double};
use std::ops::Range;

const COMPLEXITY: &str = "O(1) for every call. O(N) for all N elements.";

pub(super) const ROWS: &[Row] = &[
    row("scan", scan, -2, READ).doc(
        "2.8.0",
        COMPLEXITY,
        "Returns some keys of the database, and a cursor for the next ones.",
    ),
    row("sscan", scan_set, -3, READ).key().doc(
        "2.8.0",
        COMPLEXITY,
        "Returns some members of a set, and a cursor for the next ones.",
    ),
    row("hscan", scan_hash, -3, READ).key().doc(
        "2.8.0",
        COMPLEXITY,
        "Returns some fields of a hash with their values, and a cursor for the next ones.",
    ),
    row("zscan", scan_sorted, -3, READ).key().doc(
        "2.8.0",
        COMPLEXITY,
        "Returns some members of a sorted set with their scores, and a cursor for the next ones.",
    ),
];

struct Options<'a> {
    /// Number of positions to look at.
    count: usize,
    pattern: Option<&'a [u8]>,
    /// The `TYPE` option: only keys of this data type are returned.
    kind: Option<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn read(mut args: Args<'a>, of_keys: bool) -> Result<Options<'a>, Fail> {
        let mut found = Options { count: 10, pattern: None, kind: None };
        while let Some(word) = args.get(0) {
            let value = args.get(1).ok_or(SYNTAX)?;
            match () {
                () if is(word, "count") => {
                    found.count = usize::try_from(int(value)?).ok().filter(|n| *n > 0).ok_or(SYNTAX)?;
                }
                () if is(word, "match") => found.pattern = Some(value).filter(|pattern| *pattern != b"*"),
                () if of_keys && is(word, "type") => found.kind = Some(value),
                () => return Err(SYNTAX),
            }
            args = args.skip(2);
        }
        Ok(found)
    }

    fn match_name(&self, name: &[u8]) -> bool {
        self.pattern.is_none_or(|pattern| glob::matches(pattern, name))
    }
}

/// An empty cursor begins a new scan, like 0.
fn cursor(argument: &[u8]) -> Result<usize, Fail> {
    if argument.is_empty() {
        return Ok(0);
    }
    let number = std::str::from_utf8(argument).ok().and_then(|text| text.parse().ok());
    number.ok_or(Fail::new("ERR invalid cursor"))
}

/// The range of positions that this call scans. The start of the range is the cursor for the next call.
fn positions(cursor: usize, length: usize, count: usize) -> Range<usize> {
    let end = if cursor == 0 { length } else { length.min(cursor) };
    end.saturating_sub(count)..end
}

fn write(next: usize, found: &[&[u8]], out: &mut Reply) {
    out.array(2);
    out.bulk_int(next as i64);
    out.array(found.len());
    found.iter().for_each(|element| out.bulk(element));
}

fn scan(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (cursor, options) = (cursor(&args[1])?, Options::read(args.skip(2), true)?);
    let number = cx.db();
    cx.looks_at_all(number);
    let db = cx.cache.keyspace().db(number);
    let places = positions(cursor, db.len(), options.count);
    let next = places.start;
    let keys = places.filter_map(|at| db.nth(at)).filter(|(key, entry)| {
        let is_kind = |kind: &[u8]| is(kind, entry.value.kind());
        !entry.has_expired(cx.now) && options.kind.is_none_or(is_kind) && options.match_name(key)
    });
    write(next, &keys.map(|(key, _)| key).collect::<Vec<_>>(), out);
    Ok(())
}

fn scan_set(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    scan_value(cx, args, out, "set")
}

fn scan_hash(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    scan_value(cx, args, out, "hash")
}

fn scan_sorted(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    scan_value(cx, args, out, "zset")
}

/// Scans a collection. If it is small enough for a compact encoding, a single call returns all elements.
fn scan_value(cx: &mut Cx, args: Args, out: &mut Reply, kind: &str) -> Done {
    let (cursor, limits) = (cursor(&args[2])?, Limits::read(&cx.server.config));
    let Some(value) = cx.value(&args[1]) else {
        write(0, &[], out);
        return Ok(());
    };
    if value.kind() != kind {
        return Err(WRONG_TYPE);
    }
    let options = Options::read(args.skip(3), false)?;
    let places = match limits.is_compact(value) {
        true => 0..value.len(),
        false => positions(cursor, value.len(), options.count),
    };
    let (next, mut scores) = (places.start, Vec::new());
    let found: Vec<&[u8]> = match value {
        Value::Set(members) => {
            let members = places.filter_map(|at| members.get_index(at));
            members.map(|member| &member[..]).filter(|member| options.match_name(member)).collect()
        }
        Value::Hash(fields) => {
            let fields = places.filter_map(|at| fields.get_index(at));
            let fields = fields.filter(|(field, _)| options.match_name(field));
            fields.flat_map(|(field, value)| [&field[..], &value[..]]).collect()
        }
        Value::Sorted(sorted) => {
            let members = places.filter_map(|at| sorted.nth(at));
            let members: Vec<_> = members.filter(|(member, _)| options.match_name(member)).collect();
            scores.extend(members.iter().map(|(_, score)| double(*score)));
            members.iter().zip(&scores).flat_map(|((member, _), score)| [*member, score.as_bytes()]).collect()
        }
        _ => Vec::new(),
    };
    write(next, &found, out);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Members;
    use proptest::prelude::*;

    proptest! {
        /// A scan finds every member that is in the set during the whole scan, even if others are added or removed
        /// between two calls.
        #[test]
        fn nothing_that_stays_is_missed(
            size in 1_u32..200,
            count in 1_usize..20,
            steps in prop::collection::vec(prop::collection::vec((0_u32..300, any::<bool>()), 0..20), 1..40),
        ) {
            let name = |n: u32| n.to_string().into_bytes().into_boxed_slice();
            let mut members: Members = (0..size).map(name).collect();
            let mut stays = members.clone();
            let (mut found, mut cursor, mut steps) = (Members::default(), 0, steps.into_iter());
            loop {
                let places = positions(cursor, members.len(), count);
                cursor = places.start;
                found.extend(places.filter_map(|at| members.get_index(at)).cloned());
                if cursor == 0 {
                    break;
                }
                for (n, is_added) in steps.next().unwrap_or_default() {
                    if is_added {
                        members.insert(name(n));
                    } else {
                        members.swap_remove(&name(n));
                        stays.swap_remove(&name(n));
                    }
                }
            }
            prop_assert!(stays.is_subset(&found));
        }
    }
}
