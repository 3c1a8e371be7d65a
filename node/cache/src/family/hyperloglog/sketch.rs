//! A HyperLogLog counts different elements in at most 12 KiB, with a standard error of 0.81 %.
//!
//! The hash of an element chooses one of 16384 registers. In the rest of the hash, the position of the first bit that is set is
//! a rank. A register keeps the highest rank that it has seen, and the number of elements is estimated from all registers.
//!
//! The format is that of Redis, so that values can be copied between servers: `HYLL`, one byte for the encoding, three zeros, the
//! last estimate (8 bytes, the lowest first; the highest bit says that it is out of date), and the registers. They are
//! either *dense*, with 6 bits each, or *sparse*, as runs of equal registers:
//! `00nnnnnn` is a run of n + 1 zeros, `01nnnnnn nnnnnnnn` a longer one, `1vvvvvnn` a run of n + 1 registers with v + 1.
//!
//! Sources: Flajolet, Fusy, Gandouet, Meunier, "HyperLogLog", 2007; Ertl, "New cardinality estimation algorithms for HyperLogLog
//! sketches", 2017.

use crate::fail::Fail;
use std::collections::BTreeMap;

pub const REGISTERS: usize = 1 << INDEX_BITS;
const INDEX_BITS: u32 = 14;
/// Highest possible rank of a 64-bit hash.
const RANK_MAX: usize = (64 - INDEX_BITS) as usize + 1;
const REGISTER_BITS: usize = 6;
const REGISTER_MAX: u8 = (1 << REGISTER_BITS) - 1;
/// Highest rank that the sparse encoding can store.
const SPARSE_RANK_MAX: u8 = 32;

pub const HEADER_BYTES: usize = 16;
const DENSE_BYTES: usize = HEADER_BYTES + REGISTERS * REGISTER_BITS / 8;
const MAGIC: &[u8] = b"HYLL";
const DENSE: u8 = 0;
const SPARSE: u8 = 1;
/// `ESTIMATE_AT` is the offset of the cached estimate in the header. The bit `STALE` in the byte at
/// `STALE_AT` marks the estimate as stale.
pub const ESTIMATE_AT: usize = 8;
const STALE_AT: usize = 15;
const STALE: u8 = 0x80;

const NOT_A_SKETCH: Fail = Fail::new("WRONGTYPE Key is not a valid HyperLogLog string value.");
const CORRUPTED: Fail = Fail::new("INVALIDOBJ Corrupted HLL object detected");

pub type Registers = [u8; REGISTERS];
/// Maps register numbers to ranks.
pub type Ranks = BTreeMap<usize, u8>;

/// MurmurHash64A of Austin Appleby.
fn hash(bytes: &[u8]) -> u64 {
    const FACTOR: u64 = 0xc6a4_a793_5bd1_e995;
    const SEED: u64 = 0xadc8_3b19;
    let fold = |n: u64| n ^ n >> 47;
    let mut hash = SEED ^ (bytes.len() as u64).wrapping_mul(FACTOR);
    let (words, rest) = bytes.as_chunks::<8>();
    for word in words {
        let word = fold(u64::from_le_bytes(*word).wrapping_mul(FACTOR)).wrapping_mul(FACTOR);
        hash = (hash ^ word).wrapping_mul(FACTOR);
    }
    if !rest.is_empty() {
        let mut word = [0; 8];
        word[..rest.len()].copy_from_slice(rest);
        hash = (hash ^ u64::from_le_bytes(word)).wrapping_mul(FACTOR);
    }
    fold(fold(hash).wrapping_mul(FACTOR))
}

/// Hashes the elements, and returns the highest rank for each affected register.
pub fn ranks<'a>(elements: impl Iterator<Item = &'a [u8]>) -> Ranks {
    let mut ranks = Ranks::new();
    for element in elements {
        let hash = hash(element);
        let rank = (hash >> INDEX_BITS | 1 << (RANK_MAX - 1)).trailing_zeros() as u8 + 1;
        let known = ranks.entry(hash as usize % REGISTERS).or_default();
        *known = rank.max(*known);
    }
    ranks
}

/// A string with a valid HyperLogLog header. Sparse registers are not validated yet and may be corrupt.
#[derive(Debug, Clone, Copy)]
pub struct Sketch<'a> {
    bytes: &'a [u8],
}

/// An empty HyperLogLog.
pub const EMPTY: &[u8; HEADER_BYTES + 2] = b"HYLL\x01\0\0\0\0\0\0\0\0\0\0\x80\x7f\xff";

/// Unpacks three bytes of the dense encoding into four registers.
fn unpack(bytes: [u8; 3]) -> [u8; 4] {
    let bits = u32::from_le_bytes([bytes[0], bytes[1], bytes[2], 0]);
    [0, 1, 2, 3].map(|n| (bits >> (n * REGISTER_BITS)) as u8 & REGISTER_MAX)
}

fn pack(registers: [u8; 4]) -> [u8; 3] {
    let bits = registers.iter().rev().fold(0, |bits, value| bits << REGISTER_BITS | u32::from(*value));
    [bits as u8, (bits >> 8) as u8, (bits >> 16) as u8]
}

impl<'a> Sketch<'a> {
    pub fn new(bytes: &'a [u8]) -> Result<Sketch<'a>, Fail> {
        let is_known = bytes.len() >= HEADER_BYTES && bytes.starts_with(MAGIC);
        match bytes.get(MAGIC.len()) {
            Some(&DENSE) if is_known && bytes.len() == DENSE_BYTES => Ok(Sketch { bytes }),
            Some(&SPARSE) if is_known => Ok(Sketch { bytes }),
            _ => Err(NOT_A_SKETCH),
        }
    }

    pub fn is_dense(self) -> bool {
        self.bytes[MAGIC.len()] == DENSE
    }

    /// The cached estimate; `None` if an addition has made it stale.
    pub fn last_estimate(self) -> Option<u64> {
        let (estimate, _) = self.bytes[ESTIMATE_AT..].split_first_chunk()?;
        (self.bytes[STALE_AT] & STALE == 0).then_some(u64::from_le_bytes(*estimate))
    }

    /// The runs of the sparse encoding, each as a register value and a run length.
    pub fn runs(self) -> impl Iterator<Item = (u8, usize)> {
        let mut bytes = self.bytes[HEADER_BYTES..].iter();
        std::iter::from_fn(move || {
            let first = *bytes.next()?;
            let number = usize::from(first & 0x3f);
            Some(match first >> 6 {
                0 => (0, number + 1),
                1 => (0, (number << 8 | usize::from(*bytes.next().unwrap_or(&0))) + 1),
                _ => ((first >> 2 & 0x1f) + 1, number % 4 + 1),
            })
        })
    }

    /// Merges this sketch into `registers`, keeping the maximum for each register.
    pub fn merge_into(self, registers: &mut Registers) -> Result<(), Fail> {
        let raise = |known: &mut u8, value: u8| *known = value.max(*known);
        if self.is_dense() {
            let dense = self.bytes[HEADER_BYTES..].as_chunks().0.iter().flat_map(|bytes| unpack(*bytes));
            registers.iter_mut().zip(dense).for_each(|(known, value)| raise(known, value));
            return Ok(());
        }
        let mut rest = &mut registers[..];
        for (value, number) in self.runs() {
            let (run, others) = rest.split_at_mut_checked(number).ok_or(CORRUPTED)?;
            run.iter_mut().for_each(|known| raise(known, value));
            rest = others;
        }
        if rest.is_empty() { Ok(()) } else { Err(CORRUPTED) }
    }

    /// Returns the string with its registers raised to `ranks`, or `None` if no register changes. The result is
    /// dense if the sparse encoding would need more than `sparse_max` bytes.
    pub fn raised(self, ranks: &Ranks, sparse_max: usize) -> Result<Option<Vec<u8>>, Fail> {
        if self.is_dense() {
            return Ok(self.raised_dense(ranks));
        }
        let Some(runs) = self.raised_runs(ranks)? else { return Ok(None) };
        if let Some(bytes) = runs.finish(sparse_max) {
            return Ok(Some(bytes));
        }
        let mut registers = [0; REGISTERS];
        self.merge_into(&mut registers)?;
        ranks.iter().for_each(|(n, rank)| registers[*n] = registers[*n].max(*rank));
        Ok(Some(self.dense(&registers)))
    }

    fn raised_dense(self, ranks: &Ranks) -> Option<Vec<u8>> {
        let (fours, _) = self.bytes[HEADER_BYTES..].as_chunks();
        let mut higher = ranks.iter().filter(|(n, rank)| **rank > unpack(fours[*n / 4])[*n % 4]).peekable();
        higher.peek()?;
        let mut bytes = self.stale_header(DENSE);
        bytes.extend_from_slice(&self.bytes[HEADER_BYTES..]);
        let (fours, _) = bytes[HEADER_BYTES..].as_chunks_mut();
        for (n, rank) in higher {
            let mut registers = unpack(fours[n / 4]);
            registers[n % 4] = *rank;
            fours[n / 4] = pack(registers);
        }
        Some(bytes)
    }

    /// Applies all `ranks` in a single pass over the runs.
    fn raised_runs(self, ranks: &Ranks) -> Result<Option<Runs>, Fail> {
        let (mut runs, mut at, mut has_changed) = (Runs::new(self), 0, false);
        let mut ranks = ranks.iter().peekable();
        for (value, number) in self.runs() {
            let end = at + number;
            while let Some((n, rank)) = ranks.next_if(|(n, _)| **n < end) {
                has_changed |= *rank > value;
                runs.push(value, n - at);
                runs.push(value.max(*rank), 1);
                at = n + 1;
            }
            runs.push(value, end - at);
            at = end;
        }
        if at == REGISTERS { Ok(has_changed.then_some(runs)) } else { Err(CORRUPTED) }
    }

    /// Returns a copy of this sketch with the given registers. The copy is sparse if it fits into `sparse_max`
    /// bytes.
    pub fn with(self, registers: &Registers, sparse_max: usize) -> Vec<u8> {
        let mut runs = Runs::new(self);
        registers.iter().for_each(|value| runs.push(*value, 1));
        runs.finish(sparse_max).unwrap_or_else(|| self.dense(registers))
    }

    /// Returns a copy of this sketch with the given registers, in the dense encoding.
    pub fn dense(self, registers: &Registers) -> Vec<u8> {
        let mut bytes = self.stale_header(DENSE);
        bytes.reserve_exact(DENSE_BYTES - HEADER_BYTES);
        registers.as_chunks().0.iter().for_each(|four| bytes.extend_from_slice(&pack(*four)));
        bytes
    }

    /// The header to use after registers have changed: it marks the cached estimate as stale.
    fn stale_header(self, encoding: u8) -> Vec<u8> {
        let mut header = self.bytes[..HEADER_BYTES].to_vec();
        header[MAGIC.len()] = encoding;
        header[STALE_AT] |= STALE;
        header
    }
}

/// Encoder for the sparse format. It merges adjacent registers of equal value into runs.
struct Runs {
    bytes: Vec<u8>,
    value: u8,
    number: usize,
    /// True if every rank so far is low enough for the sparse encoding.
    fits: bool,
}

impl Runs {
    fn new(sketch: Sketch) -> Runs {
        Runs { bytes: sketch.stale_header(SPARSE), value: 0, number: 0, fits: true }
    }

    fn push(&mut self, value: u8, number: usize) {
        if value != self.value && number > 0 {
            self.end_run();
            self.value = value;
        }
        self.number += number;
    }

    fn end_run(&mut self) {
        self.fits &= self.value <= SPARSE_RANK_MAX;
        while self.number > 0 && self.fits {
            let number = if self.value == 0 { self.number } else { self.number.min(4) };
            let more = number - 1;
            match self.value {
                0 if number <= 64 => self.bytes.push(more as u8),
                0 => self.bytes.extend_from_slice(&[0x40 | (more >> 8) as u8, more as u8]),
                value => self.bytes.push(0x80 | (value - 1) << 2 | more as u8),
            }
            self.number -= number;
        }
    }

    /// Returns the whole string, if it has at most `bytes_max` bytes and every rank fits the sparse encoding.
    fn finish(mut self, bytes_max: usize) -> Option<Vec<u8>> {
        self.end_run();
        Some(self.bytes).filter(|bytes| self.fits && bytes.len() <= bytes_max)
    }
}

/// Estimates the number of distinct elements from the registers.
pub fn estimate(registers: &Registers) -> u64 {
    let mut numbers = [0_u32; 1 << REGISTER_BITS];
    registers.iter().for_each(|value| numbers[usize::from(*value)] += 1);
    let (all, number) = (REGISTERS as f64, |value: usize| f64::from(numbers[value]));
    let start = all * correction_of_full((all - number(RANK_MAX)) / all);
    let sum = (1..RANK_MAX).rev().fold(start, |sum, value| (sum + number(value)) * 0.5);
    let mean = sum + all * correction_of_empty(number(0) / all);
    (std::f64::consts::LOG2_E / 2.0 * all * all / mean).round() as u64
}

/// Ertl's function sigma: the correction for empty registers. `share` is the fraction of registers that are
/// empty.
fn correction_of_empty(share: f64) -> f64 {
    if share == 1.0 {
        return f64::INFINITY;
    }
    let (mut power, mut weight, mut sum) = (share, 1.0, share);
    loop {
        power *= power;
        let next = sum + power * weight;
        if next == sum {
            return sum;
        }
        (sum, weight) = (next, weight * 2.0);
    }
}

/// Ertl's function tau: the correction for registers with the maximum rank. `share` is the fraction of
/// registers below the maximum rank.
fn correction_of_full(share: f64) -> f64 {
    if share == 0.0 || share == 1.0 {
        return 0.0;
    }
    let (mut root, mut weight, mut sum) = (share, 1.0, 1.0 - share);
    loop {
        (root, weight) = (root.sqrt(), weight * 0.5);
        let next = sum - (1.0 - root) * (1.0 - root) * weight;
        if next == sum {
            return sum / 3.0;
        }
        sum = next;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn read(bytes: &[u8]) -> Registers {
        let mut registers = [0; REGISTERS];
        let sketch = Sketch::new(bytes).expect("it has a header");
        sketch.merge_into(&mut registers).expect("it is not corrupted");
        registers
    }

    proptest! {
        /// Elements are added in groups, to a sparse and to a dense string. Both must have the same registers.
        #[test]
        fn both_encodings_keep_the_highest_ranks(
            groups in prop::collection::vec(prop::collection::btree_map(0..REGISTERS, 1..=51_u8, 0..200), 1..5),
            sparse_max in 0..3000_usize,
        ) {
            let mut model = [0; REGISTERS];
            let (mut sparse, mut dense) = (EMPTY.to_vec(), Sketch::new(EMPTY).unwrap().dense(&model));
            for ranks in groups {
                let changes = ranks.iter().any(|(n, rank)| *rank > model[*n]);
                ranks.iter().for_each(|(n, rank)| model[*n] = model[*n].max(*rank));
                for bytes in [&mut sparse, &mut dense] {
                    let new = Sketch::new(bytes).unwrap().raised(&ranks, sparse_max).unwrap();
                    prop_assert_eq!(new.is_some(), changes);
                    *bytes = new.unwrap_or(std::mem::take(bytes));
                    prop_assert!(read(bytes) == model);
                }
            }
            let whole = Sketch::new(&dense).unwrap().with(&model, sparse_max);
            prop_assert!(read(&whole) == model);
        }
    }
}
