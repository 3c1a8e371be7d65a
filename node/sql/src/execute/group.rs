//! GROUP BY. The groups are returned in the order of their first rows.
//!
//! A hash table holds all groups until the input ends. If the input is sorted, only the current group is held.

use crate::execute::eval::held;
use crate::execute::held::{Kept, Keys, Packed, pack, unpack};
use crate::execute::tally::Tally;
use crate::execute::{Cursor, Cx, Operator, Stop};
use crate::plan::tree;
use plait_store::Value;
use std::sync::Arc;

pub struct Group {
    plan: Arc<tree::Group>,
    input: Cursor,
    keys: Keys,
    /// For each group: its keys, the level of ROLLUP, and the columns of its first row.
    firsts: Packed,
    /// The aggregates of each group, one group after the other.
    tallies: Vec<Tally>,
    /// The values that aggregates with DISTINCT have seen, each behind the number of its tally.
    seen: Keys,
    kept: Kept,
    key: Vec<u8>,
    /// Where each value ends in `key`.
    ends: Vec<usize>,
    /// The next group to return, once the input has ended.
    at: Option<usize>,
    /// For a sorted input: the key of the current group, and the number of groups that were returned.
    current: Vec<u8>,
    returned: usize,
    /// True if a sorted input is at the first row of the next group. `saved` has the columns of that row that the last
    /// group has overwritten.
    pending: bool,
    saved: Vec<u8>,
}

impl Group {
    pub fn new(plan: Arc<tree::Group>, input: Cursor, cx: &Cx<'_, '_>) -> Group {
        let (keys, firsts, seen, kept) = (Keys::new(cx), Packed::new(cx), Keys::new(cx), cx.kept());
        Group {
            plan,
            input,
            keys,
            firsts,
            tallies: Vec::new(),
            seen,
            kept,
            key: Vec::new(),
            ends: Vec::new(),
            at: None,
            current: Vec::new(),
            returned: 0,
            pending: false,
            saved: Vec::new(),
        }
    }

    /// Begins a group by the first `level` keys.
    fn open(&mut self, level: usize, cx: &Cx<'_, '_>, row: &[Value]) -> Result<(), Stop> {
        let grouping = &self.plan.grouping;
        let mut values = Vec::with_capacity(grouping.keys.len() + 1);
        for (at, (_, key)) in grouping.keys.iter().enumerate() {
            // The key was evaluated a moment ago, and has given its warnings then.
            let warnings = cx.checks.warnings.borrow().len();
            values.push(if at < level { held(key.pure(row, cx.checks)?) } else { Value::Null });
            cx.checks.warnings.borrow_mut().truncate(warnings);
        }
        values.extend(grouping.rollup.map(|_| Value::Int(level as i64)));
        self.firsts.push(values.iter().chain(self.plan.kept.iter().map(|id| &row[*id])))?;
        self.tallies.extend(grouping.aggregates.iter().map(|(_, aggregate)| Tally::new(&aggregate.fold)));
        Ok(self.kept.bytes(grouping.aggregates.len() * size_of::<Tally>())?)
    }

    fn take(&mut self, cx: &Cx<'_, '_>, row: &[Value]) -> Result<(), Stop> {
        cx.checks.next_row();
        let all = self.plan.grouping.keys.len();
        if all == 0 || self.plan.sorted {
            if self.firsts.len() == 0 {
                self.open(all, cx, row)?;
            }
            return self.add(0, cx, row);
        }
        let mut key = std::mem::take(&mut self.key);
        key.clear();
        self.ends.clear();
        for (_, expr) in &self.plan.grouping.keys {
            self.ends.push(key.len());
            expr.push_sortable(row, cx.checks, &mut key)?;
        }
        self.ends.push(key.len());
        for level in if self.plan.grouping.rollup.is_some() { 0..=all } else { all..=all } {
            let (group, new) = self.keys.number(&key[..self.ends[level]])?;
            if new {
                self.open(level, cx, row)?;
            }
            self.add(group, cx, row)?;
        }
        self.key = key;
        Ok(())
    }

    fn add(&mut self, group: usize, cx: &Cx<'_, '_>, row: &[Value]) -> Result<(), Stop> {
        let aggregates = &self.plan.grouping.aggregates;
        for (at, (_, aggregate)) in (group * aggregates.len()..).zip(aggregates) {
            if aggregate.distinct {
                self.key.clear();
                self.key.extend((at as u32).to_le_bytes());
                aggregate.args.iter().try_for_each(|arg| arg.push_sortable(row, cx.checks, &mut self.key))?;
                if !self.seen.number(&self.key)?.1 {
                    continue;
                }
            }
            let grown = self.tallies[at].add(aggregate, row, cx.checks)?;
            self.kept.bytes(grown)?;
        }
        Ok(())
    }

    /// Puts a group into the row.
    fn give(&mut self, at: usize, cx: &Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        self.returned += 1;
        let grouping = &self.plan.grouping;
        let columns = grouping
            .keys
            .iter()
            .map(|(id, _)| *id)
            .chain(grouping.rollup)
            .chain(self.plan.kept.iter().copied());
        cx.checks.reads(self.firsts.restore(at, row, columns));
        for (tally, (id, aggregate)) in
            self.tallies[at * grouping.aggregates.len()..].iter_mut().zip(&grouping.aggregates)
        {
            row[*id] = tally.value(aggregate, self.returned, cx.checks)?;
        }
        Ok(())
    }

    /// Returns whether the row of a sorted input has other keys than the one before it.
    fn begins_group(&mut self, cx: &Cx<'_, '_>, row: &[Value]) -> Result<bool, Stop> {
        self.key.clear();
        for (_, expr) in &self.plan.grouping.keys {
            expr.push_sortable(row, cx.checks, &mut self.key)?;
        }
        let differs = self.key != self.current;
        std::mem::swap(&mut self.key, &mut self.current);
        Ok(differs)
    }

    fn clear(&mut self) {
        self.keys.clear();
        self.firsts.clear();
        self.tallies.clear();
        self.seen.clear();
        self.kept.clear();
    }
}

impl Operator for Group {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if std::mem::take(&mut self.pending) {
            unpack(&self.saved, row, self.plan.kept.iter().copied());
            self.take(cx, row)?;
        }
        while self.at.is_none() && self.input.next(cx, row)? {
            if self.plan.sorted && self.begins_group(cx, row)? && self.firsts.len() > 0 {
                self.saved.clear();
                pack(&mut self.saved, self.plan.kept.iter().map(|id| &row[*id]));
                cx.checks.steps(16);
                self.give(0, cx, row)?;
                self.clear();
                self.pending = true;
                return Ok(true);
            }
            self.take(cx, row)?;
        }
        // Without GROUP BY there is one group, even if it has no rows.
        if self.firsts.len() == 0 && self.plan.grouping.keys.is_empty() {
            self.plan.kept.iter().for_each(|id| row[*id] = Value::Null);
            self.open(0, cx, row)?;
        }
        let at = *self.at.get_or_insert(0);
        if at == self.firsts.len() {
            return Ok(false);
        }
        cx.spend()?;
        self.at = Some(at + 1);
        self.give(at, cx, row).map(|()| true)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.clear();
        (self.at, self.returned, self.pending) = (None, 0, false);
    }
}
