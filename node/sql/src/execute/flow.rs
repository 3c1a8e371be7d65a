//! The operators that pass rows on without holding any: filters, joins and limits.

use crate::execute::eval::held;
use crate::execute::{Cursor, Cx, Operator, Stop, count};
use crate::plan::tree;
use plait_store::Value;
use std::sync::Arc;

#[derive(Default)]
pub struct One {
    done: bool,
}

impl Operator for One {
    fn next(&mut self, cx: &mut Cx<'_, '_>, _: &mut [Value]) -> Result<bool, Stop> {
        if !self.done {
            cx.proceed()?;
        }
        Ok(!std::mem::replace(&mut self.done, true))
    }

    fn rewind(&mut self) {
        self.done = false;
    }
}

pub struct Filter {
    plan: Arc<tree::Filter>,
    input: Cursor,
    /// True if the input is at a row that is not yet tested.
    pending: bool,
}

impl Filter {
    pub fn new(plan: Arc<tree::Filter>, input: Cursor) -> Filter {
        Filter { plan, input, pending: false }
    }
}

impl Operator for Filter {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        while self.pending || self.input.next(cx, row)? {
            self.pending = true;
            let holds = cx.attempt(|cx| {
                self.plan
                    .conditions
                    .iter()
                    .try_fold(true, |all, condition| Ok(all && condition.holds(row, cx)?))
            })?;
            self.pending = false;
            if holds {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn rewind(&mut self) {
        self.input.rewind();
    }
}

pub struct Compute {
    plan: Arc<tree::Compute>,
    input: Cursor,
    /// The next value to compute, if the input is at a row.
    at: Option<usize>,
}

impl Compute {
    pub fn new(plan: Arc<tree::Compute>, input: Cursor) -> Compute {
        Compute { plan, input, at: None }
    }
}

impl Operator for Compute {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if self.at.is_none() && !self.input.next(cx, row)? {
            return Ok(false);
        }
        let at = self.at.get_or_insert(0);
        while let Some((column, expr)) = self.plan.values.get(*at) {
            let datum = cx.attempt(|cx| expr.eval(row, cx))?;
            cx.checks.reads(datum.bytes());
            row[*column] = if self.plan.rounds { datum.into_value() } else { held(datum) };
            *at += 1;
        }
        self.at = None;
        Ok(true)
    }

    fn rewind(&mut self) {
        self.input.rewind();
    }
}

pub struct Join {
    outer: Cursor,
    inner: Cursor,
    /// True if the outer side is at a row.
    inside: bool,
}

impl Join {
    pub fn new(outer: Cursor, inner: Cursor) -> Join {
        Join { outer, inner, inside: false }
    }
}

impl Operator for Join {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        loop {
            if self.inside && self.inner.next(cx, row)? {
                return Ok(true);
            }
            self.inside = false;
            if !self.outer.next(cx, row)? {
                return Ok(false);
            }
            self.inner.rewind();
            self.inside = true;
        }
    }

    fn rewind(&mut self) {
        self.outer.rewind();
        self.inside = false;
    }
}

pub struct Optional {
    plan: Arc<tree::Optional>,
    input: Cursor,
    matched: bool,
    ended: bool,
}

impl Optional {
    pub fn new(plan: Arc<tree::Optional>, input: Cursor) -> Optional {
        Optional { plan, input, matched: false, ended: false }
    }
}

impl Operator for Optional {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        self.ended = self.ended || !self.input.next(cx, row)?;
        let first = !std::mem::replace(&mut self.matched, true);
        if self.ended && first {
            self.plan.columns.iter().for_each(|id| row[*id] = Value::Null);
        }
        Ok(!self.ended || first)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        (self.matched, self.ended) = (false, false);
    }
}

pub struct Exists {
    anti: bool,
    input: Cursor,
    done: bool,
}

impl Exists {
    pub fn new(anti: bool, input: Cursor) -> Exists {
        Exists { anti, input, done: false }
    }
}

impl Operator for Exists {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        let passes = !self.done && self.input.next(cx, row)? != self.anti;
        self.done = true;
        Ok(passes)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.done = false;
    }
}

pub struct Limit {
    plan: Arc<tree::Limit>,
    input: Cursor,
    /// The numbers of the first row to return and of the one behind the last, once they are evaluated.
    range: Option<(u64, u64)>,
    seen: u64,
}

impl Limit {
    pub fn new(plan: Arc<tree::Limit>, input: Cursor) -> Limit {
        Limit { plan, input, range: None, seen: 0 }
    }
}

impl Operator for Limit {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        let (from, to) = match self.range {
            Some(range) => range,
            None => {
                let from = self.plan.offset.as_ref().map_or(Ok(0), |offset| count(offset, row))?;
                let rows = self.plan.limit.as_ref().map_or(Ok(u64::MAX), |limit| count(limit, row))?;
                *self.range.insert(if rows == 0 { (0, 0) } else { (from, from.saturating_add(rows)) })
            }
        };
        while (self.seen < to || self.plan.counts) && self.input.next(cx, row)? {
            self.seen += 1;
            if self.seen > from && self.seen <= to {
                return Ok(true);
            }
        }
        if self.plan.counts {
            cx.memory.found = Some(self.seen);
        }
        Ok(false)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.seen = 0;
    }

    fn skipped(&self) -> u64 {
        self.range.map_or(0, |(from, _)| from.min(self.seen))
    }
}
