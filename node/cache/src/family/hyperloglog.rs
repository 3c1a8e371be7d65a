//! HyperLogLogs: strings that estimate the number of distinct elements.

mod sketch;

use crate::args::{Args, is};
use crate::change::Change;
use crate::command::{Cx, Row, flag::*, row};
use crate::fail::{Done, Fail};
use crate::server::Role;
use plait_wire::resp::Reply;
use sketch::{EMPTY, ESTIMATE_AT, HEADER_BYTES, REGISTERS, Sketch, estimate, ranks};
use std::fmt::Write;

pub(super) const ROWS: &[Row] = &[
    row("pfadd", add, -2, WRITE | GROWS | FAST).key().doc(
        "2.8.9",
        "O(N), when N is the number of elements",
        "Adds elements to a HyperLogLog. A missing key is created.",
    ),
    row("pfcount", count, -2, READ | MAY_WRITE).keys(1, -1, 1).doc(
        "2.8.9",
        "O(N), when N is the number of keys",
        "Estimates how many different elements were added to any of these HyperLogLogs.",
    ),
    row("pfmerge", merge, -2, WRITE | GROWS).keys(1, -1, 1).doc(
        "2.8.9",
        "O(N), when N is the number of keys",
        "Merges HyperLogLogs into one.",
    ),
    row("pfdebug", debug, 3, WRITE | GROWS | ADMIN).keys(2, 2, 1).doc(
        "2.8.9",
        "O(1)",
        "Shows how a HyperLogLog is kept.",
    ),
    row("pfselftest", self_test, 1, ADMIN).doc("2.8.9", "O(1)", "Tests the HyperLogLogs."),
];

/// The HyperLogLog at a key.
fn sketch<'a>(cx: &'a mut Cx, key: &[u8]) -> Result<Option<Sketch<'a>>, Fail> {
    cx.bytes(key)?.map(Sketch::new).transpose()
}

/// A change that replaces only the bytes of `old` that differ from `new`. `at`: position of `old` in the string.
fn difference(at: usize, old: &[u8], new: &[u8]) -> Option<Change> {
    let same = |(a, b): &(&u8, &u8)| a == b;
    let start = old.iter().zip(new).take_while(same).count();
    let (old, new) = (&old[start..], &new[start..]);
    let end = old.iter().rev().zip(new.iter().rev()).take_while(same).count();
    let (remove, insert) = (old.len() - end, &new[..new.len() - end]);
    (remove + insert.len() > 0).then(|| Change::Bytes { at: at + start, remove, insert: insert.into() })
}

/// Replaces a HyperLogLog. Usually only a few bytes differ, so this makes one small change for the header and
/// another for the registers.
fn write(cx: &mut Cx, key: &[u8], new: &[u8]) -> Done {
    let old = cx.bytes(key)?.unwrap_or_default();
    let (old_header, old_rest) = old.split_at(HEADER_BYTES.min(old.len()));
    let (header, rest) = new.split_at(HEADER_BYTES);
    let changes = [difference(0, old_header, header), difference(HEADER_BYTES, old_rest, rest)];
    changes.into_iter().flatten().for_each(|change| cx.change(key, change));
    Ok(())
}

fn sparse_max(cx: &Cx) -> usize {
    cx.server.config.number("hll-sparse-max-bytes") as usize
}

fn add(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, sparse_max) = (&args[1], sparse_max(cx));
    let ranks = ranks(args.skip(2).iter());
    let new = match sketch(cx, key)? {
        Some(old) => old.raised(&ranks, sparse_max)?,
        None => Some(Sketch::new(EMPTY)?.raised(&ranks, sparse_max)?.unwrap_or_else(|| EMPTY.to_vec())),
    };
    if let Some(new) = &new {
        write(cx, key, new)?;
        cx.notify('$', "pfadd", key);
    }
    out.int(new.is_some().into());
    Ok(())
}

/// `PFCOUNT`. For a single key, the estimate is kept in the string and used again until an element is added.
fn count(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, is_single) = (&args[1], args.len() == 2);
    let mut registers = [0; REGISTERS];
    let mut is_missing = true;
    for key in args.skip(1).iter() {
        let Some(sketch) = sketch(cx, key)? else { continue };
        if let Some(estimate) = sketch.last_estimate().filter(|_| is_single) {
            out.int(estimate as i64);
            return Ok(());
        }
        sketch.merge_into(&mut registers)?;
        is_missing = false;
    }
    let estimate = estimate(&registers);
    if is_single && !is_missing && cx.role == Role::Primary {
        let insert = estimate.to_le_bytes();
        cx.change(key, Change::Bytes { at: ESTIMATE_AT, remove: insert.len(), insert: insert[..].into() });
    }
    out.int(estimate as i64);
    Ok(())
}

fn merge(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (key, mut sparse_max) = (&args[1], sparse_max(cx));
    let mut registers = [0; REGISTERS];
    for key in args.skip(1).iter() {
        let Some(sketch) = sketch(cx, key)? else { continue };
        if sketch.is_dense() {
            // If one of the sources is dense, the result is dense too.
            sparse_max = 0;
        }
        sketch.merge_into(&mut registers)?;
    }
    let old = sketch(cx, key)?.map_or_else(|| Sketch::new(EMPTY), Ok)?;
    let new = old.with(&registers, sparse_max);
    write(cx, key, &new)?;
    cx.notify('$', "pfadd", key);
    out.ok();
    Ok(())
}

fn debug(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let (word, key) = (&args[1], &args[2]);
    let sketch = sketch(cx, key)?.ok_or(Fail::new("ERR The specified key does not exist"))?;
    let mut registers = [0; REGISTERS];
    match word {
        _ if is(word, "getreg") => {
            sketch.merge_into(&mut registers)?;
            out.array(REGISTERS);
            registers.iter().for_each(|value| out.int((*value).into()));
        }
        _ if is(word, "decode") => {
            if sketch.is_dense() {
                return Err(Fail::new("ERR HLL encoding is not sparse"));
            }
            let mut shown = String::new();
            for (value, number) in sketch.runs() {
                match value {
                    0 if number <= 64 => write!(shown, "z:{number} "),
                    0 => write!(shown, "Z:{number} "),
                    _ => write!(shown, "v:{value},{number} "),
                }
                .expect("a string takes everything");
            }
            out.bulk(shown.trim_end().as_bytes());
        }
        _ if is(word, "encoding") => out.simple(if sketch.is_dense() { "dense" } else { "sparse" }),
        _ if is(word, "todense") => {
            let is_sparse = !sketch.is_dense();
            if is_sparse {
                sketch.merge_into(&mut registers)?;
                let new = sketch.dense(&registers);
                write(cx, key, &new)?;
            }
            out.int(is_sparse.into());
        }
        _ => {
            let word = String::from_utf8_lossy(word);
            return Err(Fail::from(format!("ERR Unknown PFDEBUG subcommand '{word}'")));
        }
    }
    Ok(())
}

/// Counts random elements in both encodings. The two estimates must be equal and close to the true count.
fn self_test(cx: &mut Cx, _: Args, out: &mut Reply) -> Done {
    let start = cx.draws().next_u64();
    let (mut sparse, mut dense) = (EMPTY.to_vec(), Sketch::new(EMPTY)?.dense(&[0; REGISTERS]));
    let mut done = 0;
    for number in [1, 10, 100, 1000, 10_000, 100_000_u64] {
        let elements: Vec<_> = (done..number).map(|n| (start ^ n).to_le_bytes()).collect();
        let ranks = ranks(elements.iter().map(|element| &element[..]));
        let mut estimates = [0, 0];
        for (bytes, found) in [&mut sparse, &mut dense].into_iter().zip(&mut estimates) {
            let mut registers = [0; REGISTERS];
            if let Some(new) = Sketch::new(bytes)?.raised(&ranks, sparse_max(cx))? {
                *bytes = new;
            }
            Sketch::new(bytes)?.merge_into(&mut registers)?;
            *found = estimate(&registers);
        }
        let [estimate, other] = estimates;
        // The limit is six times the standard error, and at least one.
        if estimate != other || estimate.abs_diff(number) > number / 20 + 1 {
            return Err(Fail::from(format!("TESTFAILED card:{number} sparse:{estimate} dense:{other}")));
        }
        done = number;
    }
    out.ok();
    Ok(())
}
