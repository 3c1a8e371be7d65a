//! `LCS`: the longest common subsequence of two strings, by dynamic programming.
//!
//! The length is computed for each pair of prefixes. If both prefixes end with the same byte, it is one more
//! than the length without that byte. Otherwise one prefix drops its last byte, whichever gives the greater
//! length. One bit per pair records this choice, so backtracking needs no table of lengths.

use crate::args::{Args, int, is};
use crate::command::Cx;
use crate::fail::{Done, Fail, SYNTAX};
use plait_wire::resp::Reply;

/// Options of `LCS`.
#[derive(Debug, Default)]
struct Shown {
    /// True if only the length is wanted.
    length: bool,
    /// True if the positions of the common parts are wanted.
    places: bool,
    /// True if the length of each common part is wanted too.
    part_lengths: bool,
    /// Minimum length of a common part that is shown.
    part_min: i64,
}

impl Shown {
    fn read(mut args: Args) -> Result<Shown, Fail> {
        let mut shown = Shown::default();
        while let Some(word) = args.get(0) {
            args = args.skip(1);
            match args.get(0) {
                _ if is(word, "idx") => shown.places = true,
                _ if is(word, "len") => shown.length = true,
                _ if is(word, "withmatchlen") => shown.part_lengths = true,
                Some(number) if is(word, "minmatchlen") => {
                    shown.part_min = int(number)?;
                    args = args.skip(1);
                }
                _ => return Err(SYNTAX),
            }
        }
        if shown.length && shown.places {
            return Err(Fail::new("ERR If you want both the length and indexes, please just use IDX."));
        }
        Ok(shown)
    }
}

pub fn lcs(cx: &mut Cx, args: Args, out: &mut Reply) -> Done {
    let mut string = |key| match cx.bytes(key) {
        Ok(bytes) => Ok(bytes.map(<[u8]>::to_vec).unwrap_or_default()),
        Err(_) => Err(Fail::new("ERR The specified keys must contain string values")),
    };
    let (a, b) = (string(&args[1])?, string(&args[2])?);
    let shown = Shown::read(args.skip(3))?;
    // Redis limits the size of its table, which takes four bytes per pair of positions. The same limit is
    // applied here for compatibility.
    let table_bytes = (a.len() + 1).saturating_mul(b.len() + 1).saturating_mul(4);
    if table_bytes > cx.server.config.string_max {
        return Err(Fail::new(
            "ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len",
        ));
    }
    if table_bytes as u64 > cx.server.spare_bytes() {
        return Err(cx.server.no_memory("The answer", "Compare shorter strings"));
    }

    let parts = longest_common(&a, &b);
    let length = parts.iter().map(|part| part.length).sum::<usize>() as i64;
    if shown.length {
        out.int(length);
    } else if shown.places {
        let wanted = || parts.iter().rev().filter(|part| part.length as i64 >= shown.part_min);
        out.map(2);
        out.bulk(b"matches");
        out.array(wanted().count());
        for part in wanted() {
            out.array(if shown.part_lengths { 3 } else { 2 });
            for start in [part.a, part.b] {
                out.array(2);
                out.int(start as i64);
                out.int((start + part.length - 1) as i64);
            }
            if shown.part_lengths {
                out.int(part.length as i64);
            }
        }
        out.bulk(b"len");
        out.int(length);
    } else {
        let common = parts.iter().flat_map(|part| &a[part.a..part.a + part.length]);
        out.bulk(&common.copied().collect::<Vec<_>>());
    }
    Ok(())
}

/// A part that both strings contain.
#[derive(Debug, PartialEq, Eq)]
struct Part {
    /// `a` and `b` are the start offsets of the part in the first and the second string.
    a: usize,
    b: usize,
    length: usize,
}

/// The parts of one longest common subsequence, in their order.
fn longest_common(a: &[u8], b: &[u8]) -> Vec<Part> {
    let skips_a = directions(a, b);
    let (mut i, mut j, mut parts) = (a.len(), b.len(), Vec::<Part>::new());
    while i > 0 && j > 0 {
        let pair = (i - 1) * b.len() + j - 1;
        if a[i - 1] == b[j - 1] {
            (i, j) = (i - 1, j - 1);
            match parts.last_mut() {
                Some(part) if (part.a, part.b) == (i + 1, j + 1) => {
                    *part = Part { a: i, b: j, length: part.length + 1 };
                }
                _ => parts.push(Part { a: i, b: j, length: 1 }),
            }
        } else if skips_a[pair / 64] >> (pair % 64) & 1 == 1 {
            i -= 1;
        } else {
            j -= 1;
        }
    }
    parts.reverse();
    parts
}

/// Returns one bit for each pair of positions. The bit is set if dropping the byte of `a` gives a longer
/// subsequence than dropping the byte of `b`.
fn directions(a: &[u8], b: &[u8]) -> Vec<u64> {
    let mut skips_a = vec![0; (a.len() * b.len()).div_ceil(64)];
    // For each prefix of `b`: the length of its longest common subsequence with the bytes of `a` seen so far.
    let mut lengths = vec![0_u32; b.len() + 1];
    let mut pair = 0;
    for byte in a {
        let mut diagonal = 0;
        for (j, other) in b.iter().enumerate() {
            let (without_a, without_b) = (lengths[j + 1], lengths[j]);
            lengths[j + 1] = if byte == other { diagonal + 1 } else { without_a.max(without_b) };
            skips_a[pair / 64] |= u64::from(without_a > without_b) << (pair % 64);
            diagonal = without_a;
            pair += 1;
        }
    }
    skips_a
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn is_subsequence(part: &[u8], whole: &[u8]) -> bool {
        let mut rest = whole.iter();
        part.iter().all(|byte| rest.any(|other| other == byte))
    }

    proptest! {
        #[test]
        fn no_common_subsequence_is_longer(a in "[abc]{0,9}", b in "[abc]{0,20}") {
            let (a, b) = (a.as_bytes(), b.as_bytes());
            let parts = longest_common(a, b);
            let found: Vec<u8> = parts.iter().flat_map(|part| &a[part.a..part.a + part.length]).copied().collect();
            prop_assert!(is_subsequence(&found, a) && is_subsequence(&found, b));
            for chosen in 0..1_u32 << a.len() {
                let other: Vec<u8> = (0..a.len()).filter(|at| chosen >> at & 1 == 1).map(|at| a[at]).collect();
                prop_assert!(other.len() <= found.len() || !is_subsequence(&other, b));
            }
        }
    }
}
