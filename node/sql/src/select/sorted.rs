//! Sorts rows.
//!
//! A small result is collected in a buffer and sorted at the end. The rows of a large result are inserted
//! into a tree as they arrive, so that no long step is left for the end.
//! Invariant: rows are returned in key order, and rows with equal keys in arrival order. With `once`, only
//! the first row of each key is returned. The buffer and the tree give the same result.

use crate::select::rows::Kept;
use plait_store::Error;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem;

/// `BUFFER_MAX` limits the number of rows in the buffer, and `HAND_BYTES_MAX` the size of their keys and
/// cells. Above either limit, the tree is used.
const BUFFER_MAX: usize = 1024;
const HAND_BYTES_MAX: usize = 256 << 10;

/// Number of rows to reserve memory for when the second row arrives. The same constant also limits the bytes
/// reserved per key and per row.
const SECOND: usize = 64;

/// A row in the buffer: the byte ranges of its key and of its cells.
#[derive(Debug, Clone, Copy)]
struct Row {
    /// The first bytes of the key, which usually decide the order.
    head: u64,
    key: (u32, u32),
    row: (u32, u32),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Sorted {
    /// True if only the first row of each key is returned.
    pub(crate) once: bool,
    /// Maximum number of rows that are needed; `None` means all.
    pub(crate) most: Option<u64>,
    buffer: Vec<Row>,
    keys: Vec<u8>,
    rows: Vec<u8>,
    /// Number of rows already returned from the buffer; `None` until the buffer is sorted.
    returned: Option<usize>,
    /// The rows, by key and arrival order.
    tree: BTreeMap<(Vec<u8>, u64), Vec<u8>>,
    count: u64,
    /// The row most recently returned from the tree.
    last: Vec<u8>,
}

impl Sorted {
    /// Adds a row of encoded cells.
    #[inline]
    pub(crate) fn put<'c>(
        &mut self,
        key: &[u8],
        cells: impl IntoIterator<Item = &'c [u8]>,
        kept: &mut Kept,
    ) -> Result<(), Error> {
        if self.buffer.len() == 1 {
            // Once a second row arrives, more are likely to follow, so reserve memory for them.
            self.buffer.reserve(SECOND);
            self.keys.reserve(SECOND * key.len().min(SECOND));
            self.rows.reserve(SECOND * self.rows.len().min(SECOND));
        }
        let (key_begin, row_begin) = (self.keys.len() as u32, self.rows.len() as u32);
        self.keys.extend_from_slice(key);
        cells.into_iter().for_each(|cell| self.rows.extend_from_slice(cell));
        let (key_end, row_end) = (self.keys.len() as u32, self.rows.len() as u32);
        let row = Row { head: head(key), key: (key_begin, key_end), row: (row_begin, row_end) };
        self.buffer.push(row);
        let full = self.buffer.len() == BUFFER_MAX || self.keys.len() + self.rows.len() > HAND_BYTES_MAX;
        if !full && self.tree.is_empty() {
            return Ok(());
        }
        for row in mem::take(&mut self.buffer) {
            let (key, row) = (slice(&self.keys, row.key).to_vec(), slice(&self.rows, row.row).to_vec());
            self.place(key, row, kept)?;
        }
        self.keys.clear();
        self.rows.clear();
        Ok(())
    }

    fn place(&mut self, key: Vec<u8>, row: Vec<u8>, kept: &mut Kept) -> Result<(), Error> {
        self.count += 1;
        // With `once`, rows with the same key share one entry, so only the first row is kept.
        let number = if self.once { 0 } else { self.count };
        if let Entry::Vacant(vacant) = self.tree.entry((key, number)) {
            kept.packed(row.len())?;
            vacant.insert(row);
        }
        if self.most.is_some_and(|most| self.tree.len() as u64 > most)
            && let Some((_, last)) = self.tree.pop_last()
        {
            kept.gone(1, last.len());
        }
        Ok(())
    }

    /// Returns the next row in order, after all rows were added.
    #[inline]
    pub(crate) fn next(&mut self) -> Option<&[u8]> {
        let Sorted { buffer, keys, rows, returned, tree, last, once, .. } = self;
        if !tree.is_empty() || buffer.is_empty() {
            *last = tree.pop_first()?.1;
            return Some(last);
        }
        let key = |row: &Row| slice(keys, row.key);
        let at = returned.get_or_insert_with(|| {
            // Rows with equal keys stay in arrival order.
            buffer.sort_unstable_by(|a, b| {
                a.head.cmp(&b.head).then_with(|| key(a).cmp(key(b))).then_with(|| a.row.0.cmp(&b.row.0))
            });
            0
        });
        while *once && *at > 0 && *at < buffer.len() && key(&buffer[*at]) == key(&buffer[*at - 1]) {
            *at += 1;
        }
        let row = buffer.get(*at)?;
        *at += 1;
        Some(slice(rows, row.row))
    }
}

fn slice(bytes: &[u8], (begin, end): (u32, u32)) -> &[u8] {
    &bytes[begin as usize..end as usize]
}

/// Packs the first bytes of a key into an integer that sorts in the same order as those bytes.
fn head(key: &[u8]) -> u64 {
    match key.first_chunk() {
        Some(bytes) => u64::from_be_bytes(*bytes),
        None => {
            let mut bytes = [0; 8];
            bytes[..key.len()].copy_from_slice(key);
            u64::from_be_bytes(bytes)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Sorts rows with these keys; each row contains its number.
    fn sorted(keys: &[Vec<u8>], once: bool, most: Option<u64>) -> Vec<Vec<u8>> {
        let (mut sorted, mut kept) = (Sorted { once, most, ..Sorted::default() }, Kept::default());
        for (n, key) in keys.iter().enumerate() {
            sorted.put(key, [&(n as u32).to_be_bytes()[..]], &mut kept).expect("there is room");
        }
        let mut out = Vec::new();
        while let Some(row) = sorted.next() {
            out.push(row.to_vec());
        }
        assert!(sorted.next().is_none());
        out.truncate(most.map_or(usize::MAX, |most| most as usize));
        out
    }

    fn expected(keys: &[Vec<u8>], once: bool, most: Option<u64>) -> Vec<Vec<u8>> {
        let mut all: Vec<_> = keys.iter().enumerate().collect();
        all.sort_by_key(|(_, key)| *key);
        if once {
            all.dedup_by_key(|(_, key)| *key);
        }
        let rows = all.into_iter().map(|(n, _)| (n as u32).to_be_bytes().to_vec());
        rows.take(most.map_or(usize::MAX, |most| most as usize)).collect()
    }

    proptest! {
        #[test]
        fn a_hand_and_a_deck_come_out_alike(
            // Keys get the same terminator as text keys, so that no key is a prefix of another.
            keys in proptest::collection::vec("[a-c]{0,12}".prop_map(|text| [text.as_bytes(), &[0, 1]].concat()), 0..40),
            times in prop_oneof![Just(1_usize), Just(60)],
            once: bool,
            most in proptest::option::of(0..50_u64),
        ) {
            let keys: Vec<_> = std::iter::repeat_n(keys, times).flatten().collect();
            prop_assert_eq!(sorted(&keys, once, most), expected(&keys, once, most));
        }
    }
}
