//! ORDER BY.
//!
//! Rows are sorted in short runs as they arrive, and the runs are merged as rows are asked for. So no step is long. If only
//! the first rows are needed, a heap keeps just those.
//! Invariant: rows with equal keys keep the order in which they arrived.

use crate::execute::held::{Kept, pack, unpack};
use crate::execute::{Cursor, Cx, Operator, Stop, count};
use crate::expr::SortKey;
use crate::function::Checks;
use crate::plan::tree;
use plait_store::Value;
use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::collections::binary_heap::PeekMut;
use std::sync::Arc;

/// Number of rows in a run.
const RUN: usize = 2_048;
/// The heap is used for at most this many rows.
const TOP_MAX: u64 = 65_536;

/// Appends the values to sort by, so that the bytes have the order of the rows.
pub fn push_keys(keys: &[SortKey], row: &[Value], checks: &Checks, out: &mut Vec<u8>) -> Result<(), Stop> {
    for key in keys {
        let from = out.len();
        key.expr.push_sortable(row, checks, out)?;
        if key.descending {
            out[from..].iter_mut().for_each(|byte| *byte = !*byte);
        }
    }
    Ok(())
}

/// A row in the sorter's bytes: its key, and then its values.
#[derive(Clone, Copy)]
struct Entry {
    /// The first bytes of the key, which mostly decide.
    head: u128,
    from: u32,
    middle: u32,
    to: u32,
}

impl Entry {
    fn key(self, bytes: &[u8]) -> &[u8] {
        &bytes[self.from as usize..self.middle as usize]
    }
}

pub struct Sort {
    plan: Arc<tree::Sort>,
    input: Cursor,
    bytes: Vec<u8>,
    entries: Vec<Entry>,
    /// The first rows so far, if they are limited: the key, the number and the values of each.
    top: BinaryHeap<(Vec<u8>, u64, Vec<u8>)>,
    count: u64,
    /// The key and position of the next entry of each run, once the input has ended.
    merge: BinaryHeap<Reverse<(Vec<u8>, usize)>>,
    ended: bool,
    /// The number of rows returned, once they are ready.
    at: Option<usize>,
    kept: Kept,
}

impl Sort {
    pub fn new(plan: Arc<tree::Sort>, input: Cursor, cx: &Cx<'_, '_>) -> Sort {
        let (bytes, entries, top, merge) = Default::default();
        Sort { plan, input, bytes, entries, top, count: 0, merge, ended: false, at: None, kept: cx.kept() }
    }

    fn gather(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        let mut most = u64::MAX;
        if let Some((limit, offset)) = &self.plan.top {
            most = count(limit, row)?
                .saturating_add(offset.as_ref().map_or(Ok(0), |offset| count(offset, row))?);
        }
        while self.input.next(cx, row)? {
            cx.checks.next_row();
            let from = self.bytes.len();
            let (first, rest) = self.plan.keys.split_at(self.plan.presorted.into());
            push_keys(first, row, cx.checks, &mut self.bytes)?;
            // All further rows come behind those that are kept.
            if self.plan.presorted
                && self.top.len() as u64 >= most
                && self.top.peek().is_none_or(|(last, ..)| !last.starts_with(&self.bytes))
            {
                self.bytes.clear();
                break;
            }
            push_keys(rest, row, cx.checks, &mut self.bytes)?;
            if most <= TOP_MAX {
                self.keep_if_early(most, row, cx.checks)?;
                continue;
            }
            let middle = self.bytes.len();
            pack(&mut self.bytes, self.plan.columns.iter().map(|id| &row[*id]));
            cx.checks.reads(self.bytes.len() - from);
            self.kept.bytes(self.bytes.len() - from + size_of::<Entry>())?;
            self.enter(from, middle, cx.checks);
        }
        self.sort_run(self.entries.len() % RUN, cx.checks);
        Ok(())
    }

    fn enter(&mut self, from: usize, middle: usize, checks: &Checks) {
        let (mut head, key) = ([0; 16], &self.bytes[from..middle]);
        head[..key.len().min(16)].copy_from_slice(&key[..key.len().min(16)]);
        let (head, to) = (u128::from_be_bytes(head), self.bytes.len() as u32);
        self.entries.push(Entry { head, from: from as u32, middle: middle as u32, to });
        if self.entries.len().is_multiple_of(RUN) {
            self.sort_run(RUN, checks);
        }
    }

    /// Sorts the last `length` entries.
    fn sort_run(&mut self, length: usize, checks: &Checks) {
        checks.steps(8 * length);
        let (from, bytes) = (self.entries.len() - length, &self.bytes);
        let order = |a: &Entry, b: &Entry| a.head.cmp(&b.head).then_with(|| a.key(bytes).cmp(b.key(bytes)));
        self.entries[from..].sort_unstable_by(|a, b| order(a, b).then(a.from.cmp(&b.from)));
    }

    /// Takes the key out of `bytes`, and keeps the row if it is among the first `most` so far.
    fn keep_if_early(&mut self, most: u64, row: &[Value], checks: &Checks) -> Result<(), Stop> {
        self.count += 1;
        let full = self.top.len() as u64 >= most;
        if !full || self.top.peek().is_some_and(|(last, ..)| self.bytes < *last) {
            let (mut key, _, mut values) =
                if full { self.top.pop().expect("it is full") } else { Default::default() };
            self.kept.gone(key.len() + values.len());
            std::mem::swap(&mut key, &mut self.bytes);
            values.clear();
            pack(&mut values, self.plan.columns.iter().map(|id| &row[*id]));
            checks.reads(key.len() + values.len() + 256);
            self.kept.bytes(key.len() + values.len())?;
            self.top.push((key, self.count, values));
        }
        self.bytes.clear();
        Ok(())
    }

    /// The position of the next entry in the order of all runs.
    fn merged(&mut self) -> Option<usize> {
        let mut first = self.merge.peek_mut()?;
        let Reverse((key, position)) = &mut *first;
        let at = *position;
        *position += 1;
        match self.entries.get(at + 1).filter(|_| !(at + 1).is_multiple_of(RUN)) {
            Some(next) => next.key(&self.bytes).clone_into(key),
            None => drop(PeekMut::pop(first)),
        }
        Some(at)
    }
}

impl Operator for Sort {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if self.at.is_none() {
            if !self.ended {
                self.gather(cx, row)?;
                self.ended = true;
            }
            // The heap gives its rows last first.
            while !self.top.is_empty() {
                cx.proceed()?;
                let ((key, _, values), from) =
                    (self.top.pop().expect("it is not empty"), self.bytes.len() as u32);
                cx.checks.reads(key.len() + values.len() + 128);
                self.bytes.extend(values);
                self.entries.push(Entry { head: 0, from, middle: from, to: self.bytes.len() as u32 });
            }
            if self.count > 0 {
                self.entries.reverse();
            } else if self.entries.len() > RUN {
                let starts = self.entries.iter().enumerate().step_by(RUN);
                self.merge =
                    starts.map(|(at, entry)| Reverse((entry.key(&self.bytes).to_vec(), at))).collect();
            }
        }
        let at = *self.at.get_or_insert(0);
        if at == self.entries.len() {
            return Ok(false);
        }
        cx.proceed()?;
        self.at = Some(at + 1);
        let position = self.merged().unwrap_or(at);
        let Entry { middle, to, .. } = self.entries[position];
        cx.checks.reads((to - middle) as usize + 128);
        unpack(&self.bytes[middle as usize..to as usize], row, self.plan.columns.iter().copied());
        Ok(true)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.bytes.clear();
        self.entries.clear();
        self.top.clear();
        self.merge.clear();
        self.kept.clear();
        (self.count, self.ended, self.at) = (0, false, None);
    }
}
