//! Window functions. The rows of one partition are held, and then returned with the functions' values.

use crate::bind::tree::{Bound, WindowCall, WindowFunction};
use crate::execute::held::{Kept, Packed};
use crate::execute::sort::push_keys;
use crate::execute::tally::Tally;
use crate::execute::{Cursor, Cx, Operator, Stop};
use crate::plan::tree;
use plait_store::{Datum, Value};
use std::ops::Range;
use std::sync::Arc;

pub struct Window {
    plan: Arc<tree::Windowed>,
    input: Cursor,
    rows: Packed,
    /// For each row, the number of its peers: the rows that ORDER BY does not tell apart.
    peers: Vec<u32>,
    /// The first row of each set of peers, and its value if the window is ordered by a number.
    starts: Vec<(usize, Option<f64>)>,
    /// The keys of the partition, and of the last row's order.
    keys: [Vec<u8>; 2],
    /// The first row of the next partition, which has ended this one.
    ahead: Option<Vec<Value>>,
    ended: bool,
    /// The next row to return, once the partition is complete.
    at: Option<usize>,
    /// The values of the calls for that row, as far as they are known.
    values: Vec<Value>,
    /// For each call, the tally of an aggregate and the rows that are in it.
    tallies: Vec<(Tally, Range<usize>)>,
    kept: Kept,
}

impl Window {
    pub fn new(plan: Arc<tree::Windowed>, input: Cursor, cx: &Cx<'_, '_>) -> Window {
        let (peers, starts, keys, values, tallies) = Default::default();
        let (rows, kept) = (Packed::new(cx), cx.kept());
        Window {
            plan,
            input,
            rows,
            peers,
            starts,
            keys,
            ahead: None,
            ended: false,
            at: None,
            values,
            tallies,
            kept,
        }
    }

    fn forget_partition(&mut self) {
        self.rows.clear();
        self.peers.clear();
        self.starts.clear();
        self.kept.clear();
        self.at = None;
    }

    fn gather(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<(), Stop> {
        let plan = Arc::clone(&self.plan);
        let mut keys = [Vec::new(), Vec::new()];
        loop {
            match self.ahead.take() {
                Some(values) => plan.columns.iter().zip(values).for_each(|(id, value)| row[*id] = value),
                None if self.input.next(cx, row)? => {}
                None => break self.ended = true,
            }
            keys.iter_mut().for_each(Vec::clear);
            push_keys(&plan.window.partition, row, cx.checks, &mut keys[0])?;
            push_keys(&plan.window.order, row, cx.checks, &mut keys[1])?;
            if !self.peers.is_empty() && keys[0] != self.keys[0] {
                break self.ahead = Some(plan.columns.iter().map(|id| row[*id].clone()).collect());
            }
            if self.peers.is_empty() || keys[1] != self.keys[1] {
                let number =
                    plan.window.order.first().filter(|key| key.expr.ty.is_number()).and_then(|key| {
                        let number = Datum::of(&row[key.expr.as_column()?]).to_number()?.0.to_f64();
                        Some(if key.descending { -number } else { number })
                    });
                self.starts.push((self.peers.len(), number));
            }
            self.peers.push(self.starts.len() as u32 - 1);
            std::mem::swap(&mut self.keys, &mut keys);
            cx.checks.reads(self.rows.push(plan.columns.iter().map(|id| &row[*id]))?);
        }
        self.tallies = plan.window.calls.iter().map(|call| (Tally::new(&call.of.fold), 0..0)).collect();
        self.at = Some(0);
        Ok(())
    }

    /// The first row of the set of peers with this number, or the end of the partition.
    fn start_of(&self, peers: usize) -> usize {
        self.starts.get(peers).map_or(self.peers.len(), |(start, _)| *start)
    }

    /// The rows that a call looks at for the row `at`.
    fn frame(&self, call: &WindowCall, at: usize) -> Range<usize> {
        let (all, own) = (self.peers.len(), self.peers[at] as usize);
        let place = |bound: Bound, end: bool| match (bound, self.starts[own].1) {
            (Bound::Unbounded, _) => {
                if end {
                    all
                } else {
                    0
                }
            }
            (Bound::At(distance), _) if call.rows => {
                ((at as f64 + distance + f64::from(end)) as usize).min(all)
            }
            (Bound::At(distance), Some(value)) if distance != 0.0 => {
                // NULL comes first in an ascending order, and last in a descending one.
                let null =
                    if self.plan.window.order[0].descending { f64::INFINITY } else { f64::NEG_INFINITY };
                // Decimals are not exact as doubles, so 0.7 + 0.1 must still reach 0.8.
                let (edge, slack) = (
                    value + distance,
                    value.abs().max(distance.abs()) * f64::EPSILON * distance.fract().abs().ceil() * 2.0,
                );
                let before = |other: f64| if end { other <= edge + slack } else { other < edge - slack };
                self.start_of(self.starts.partition_point(|(_, other)| before(other.unwrap_or(null))))
            }
            (Bound::At(_), _) => self.start_of(own + usize::from(end)),
        };
        let start = place(call.start, false);
        start..place(call.end, true).max(start)
    }

    /// The value of the call with this number for the row `at`. It uses `row` as its scratch.
    fn value(
        &mut self,
        number: usize,
        at: usize,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<Value, Stop> {
        let plan = &*self.plan;
        let call = &plan.window.calls[number];
        let (all, own, frame) = (self.peers.len(), self.peers[at] as usize, self.frame(call, at));
        let double = |n: f64| Datum::Double(n).into_value();
        let (from, arg) = match call.function {
            WindowFunction::RowNumber => return Ok(Value::Int(at as i64 + 1)),
            WindowFunction::Rank => return Ok(Value::Int(self.start_of(own) as i64 + 1)),
            WindowFunction::DenseRank => return Ok(Value::Int(own as i64 + 1)),
            WindowFunction::PercentRank => {
                return Ok(double(self.start_of(own) as f64 / (all - 1).max(1) as f64));
            }
            WindowFunction::CumeDist => return Ok(double(self.start_of(own + 1) as f64 / all as f64)),
            WindowFunction::Ntile(tiles) => {
                // The first tiles take the rows that are left over.
                let (at, size, larger) = (at as u64, all as u64 / tiles, all as u64 % tiles);
                let tile = if at < larger * (size + 1) { at / (size + 1) } else { (at - larger) / size };
                return Ok(Value::Int(tile as i64 + 1));
            }
            WindowFunction::Shifted(by) => {
                match at.checked_add_signed(by as isize).filter(|from| *from < all) {
                    Some(from) => (Some(from), 0),
                    None => (Some(at), 1),
                }
            }
            WindowFunction::Nth(nth) => (frame.clone().nth(nth as usize), 0),
            WindowFunction::Last => (frame.clone().next_back(), 0),
            WindowFunction::Aggregate => {
                let (tally, taken) = &mut self.tallies[number];
                if taken.start != frame.start || taken.end > frame.end {
                    (*tally, *taken) = (Tally::new(&call.of.fold), frame.start..frame.start);
                    self.kept.clear();
                }
                while taken.end < frame.end {
                    cx.proceed()?;
                    cx.checks.reads(self.rows.restore(taken.end, row, plan.columns.iter().copied()));
                    self.kept.bytes(tally.add(&call.of, row, cx.checks)?)?;
                    taken.end += 1;
                }
                return Ok(tally.value(&call.of, at + 1, cx.checks)?);
            }
        };
        let Some((from, id)) = from.zip(call.of.args.get(arg).and_then(|arg| arg.as_column())) else {
            return Ok(Value::Null);
        };
        self.rows.restore(from, row, plan.columns.iter().copied());
        Ok(row[id].clone())
    }
}

impl Operator for Window {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if self.at == Some(self.peers.len()) && !self.ended {
            self.forget_partition();
        }
        if self.at.is_none() {
            self.gather(cx, row)?;
        }
        let Some(at) = self.at.filter(|at| *at < self.peers.len()) else { return Ok(false) };
        while self.values.len() < self.tallies.len() {
            let value = self.value(self.values.len(), at, cx, row)?;
            self.values.push(value);
        }
        cx.spend()?;
        self.at = Some(at + 1);
        cx.checks.reads(self.rows.restore(at, row, self.plan.columns.iter().copied()));
        self.plan
            .window
            .calls
            .iter()
            .zip(self.values.drain(..))
            .for_each(|(call, value)| row[call.column] = value);
        Ok(true)
    }

    fn rewind(&mut self) {
        self.input.rewind();
        self.forget_partition();
        self.values.clear();
        (self.ahead, self.ended) = (None, false);
    }
}
