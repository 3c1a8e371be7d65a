//! The operators of DISTINCT, UNION, INTERSECT, EXCEPT and WITH RECURSIVE.

use crate::execute::held::{Keys, Packed};
use crate::execute::{Cursor, Cx, Operator, Stop};
use crate::expr::Expr;
use crate::plan::tree;
use plait_store::{Error, Value};
use std::sync::Arc;

/// Numbers the distinct values of some expressions.
struct Seen {
    keys: Keys,
    key: Vec<u8>,
}

impl Seen {
    fn new(cx: &Cx<'_, '_>) -> Seen {
        Seen { keys: Keys::new(cx), key: Vec::new() }
    }

    /// The number of the row's values, and whether they are new.
    fn number(&mut self, exprs: &[Expr], cx: &Cx<'_, '_>, row: &[Value]) -> Result<(usize, bool), Stop> {
        self.key.clear();
        cx.checks.steps(8);
        exprs.iter().try_for_each(|expr| expr.push_sortable(row, cx.checks, &mut self.key))?;
        Ok(self.keys.number(&self.key)?)
    }
}

pub struct Distinct {
    plan: Arc<tree::Distinct>,
    input: Cursor,
    seen: Seen,
}

impl Distinct {
    pub fn new(plan: Arc<tree::Distinct>, input: Cursor, cx: &Cx<'_, '_>) -> Distinct {
        Distinct { plan, input, seen: Seen::new(cx) }
    }
}

impl Operator for Distinct {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        while self.input.next(cx, row)? {
            cx.checks.next_row();
            if self.seen.number(&self.plan.keys, cx, row)?.1 {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.seen.keys.clear();
    }
}

pub struct Append {
    inputs: Vec<Cursor>,
    at: usize,
}

impl Append {
    pub fn new(inputs: Vec<Cursor>) -> Append {
        Append { inputs, at: 0 }
    }
}

impl Operator for Append {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        while let Some(input) = self.inputs.get_mut(self.at) {
            if input.next(cx, row)? {
                return Ok(true);
            }
            self.at += 1;
        }
        Ok(false)
    }

    fn rewind(&mut self) {
        self.inputs.iter_mut().for_each(|input| input.rewind());
        self.at = 0;
    }
}

pub struct Sift {
    plan: Arc<tree::Sift>,
    sides: [Cursor; 2],
    seen: Seen,
    /// For each distinct row: how often the right side still has it, and whether the left side has had it.
    counts: Vec<(u64, bool)>,
    counted: bool,
}

impl Sift {
    pub fn new(plan: Arc<tree::Sift>, sides: [Cursor; 2], cx: &Cx<'_, '_>) -> Sift {
        Sift { plan, sides, seen: Seen::new(cx), counts: Vec::new(), counted: false }
    }

    fn count(&mut self, cx: &Cx<'_, '_>, row: &[Value]) -> Result<&mut (u64, bool), Stop> {
        let (number, _) = self.seen.number(&self.plan.keys, cx, row)?;
        self.counts.resize(self.counts.len().max(number + 1), (0, false));
        Ok(&mut self.counts[number])
    }
}

impl Operator for Sift {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        while !self.counted && self.sides[1].next(cx, row)? {
            self.count(cx, row)?.0 += 1;
        }
        self.counted = true;
        let (common, all) = (self.plan.common, self.plan.all);
        while self.sides[0].next(cx, row)? {
            let (right, again) = self.count(cx, row)?;
            let (there, repeats) = (*right > 0, std::mem::replace(again, true));
            *right -= u64::from(there && all);
            if there == common && (all || !repeats) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn rewind(&mut self) {
        self.sides.iter_mut().for_each(|side| side.rewind());
        self.seen.keys.clear();
        (self.counts, self.counted) = (Vec::new(), false);
    }
}

/// Runs the step once for each row found so far, the oldest first.
pub struct Recursion {
    plan: Arc<tree::Recursion>,
    anchor: Cursor,
    step: Cursor,
    seen: Seen,
    /// The rows of the last round, for which the step runs, and the rows that it has found.
    rounds: [Packed; 2],
    round: u64,
    /// The number of rows of the last round for which the step has begun.
    at: usize,
    /// True if the anchor or the step has rows left.
    running: bool,
}

impl Recursion {
    pub fn new(plan: Arc<tree::Recursion>, [anchor, step]: [Cursor; 2], cx: &Cx<'_, '_>) -> Recursion {
        let rounds = [Packed::new(cx), Packed::new(cx)];
        Recursion { plan, anchor, step, seen: Seen::new(cx), rounds, round: 0, at: 0, running: true }
    }
}

impl Operator for Recursion {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        let plan = &*self.plan;
        loop {
            let input = if self.round == 0 { &mut self.anchor } else { &mut self.step };
            while self.running && input.next(cx, row)? {
                if self.round > cx.env.vars.recursion_max() {
                    let message = format!(
                        "Recursive query aborted after {} iterations. Try increasing @@cte_max_recursion_depth to a larger value.",
                        self.round
                    );
                    return Err(Error::Sql { code: 3636, state: "HY000", message }.into());
                }
                if !plan.distinct || self.seen.number(&plan.columns, cx, row)?.1 {
                    let values = plan.columns.iter().filter_map(Expr::as_column).map(|id| &row[id]);
                    cx.checks.reads(self.rounds[1].push(values)?);
                    return Ok(true);
                }
            }
            self.running = false;
            if self.at == self.rounds[0].len() {
                if self.rounds[1].len() == 0 {
                    return Ok(false);
                }
                self.rounds.swap(0, 1);
                self.rounds[1].clear();
                (self.round, self.at) = (self.round + 1, 0);
            }
            cx.spend()?;
            self.rounds[0].restore(self.at, row, plan.previous..plan.previous + plan.columns.len());
            self.step.rewind();
            (self.at, self.running) = (self.at + 1, true);
        }
    }

    fn rewind(&mut self) {
        self.anchor.rewind();
        self.seen.keys.clear();
        self.rounds.iter_mut().for_each(Packed::clear);
        (self.round, self.at, self.running) = (0, 0, true);
    }
}
