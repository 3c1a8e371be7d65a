//! Window functions. The rows of one partition are held, and then returned with the functions' values.

use crate::bind::tree::{Bound, WindowCall, WindowFunction};
use crate::execute::held::{Kept, Packed};
use crate::execute::sort::push_keys;
use crate::execute::tally::Tally;
use crate::execute::{Cursor, Cx, Operator, Stop};
use crate::function::operators::negated;
use crate::function::out_of_range;
use crate::plan::tree;
use plait_store::{ColumnType, Datum, Error, Number, Value};
use std::ops::Range;
use std::sync::Arc;

pub struct Window {
    plan: Arc<tree::Windowed>,
    input: Cursor,
    rows: Packed,
    /// For each row, the number of its peers: the rows that ORDER BY does not tell apart.
    peers: Vec<u32>,
    /// The first row of each set of peers.
    starts: Vec<usize>,
    /// The value of each set of peers, if a frame has a RANGE with a distance.
    numbers: Option<Numbers>,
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

/// The numbers by which a partition is ordered. They are negated if the order is descending, so they always ascend.
struct Numbers {
    /// `None` stands for NULL.
    all: Vec<Option<Number>>,
    descending: bool,
    kept: Kept,
}

impl Numbers {
    fn push(&mut self, datum: &Datum) -> Result<(), Error> {
        let number = datum.shown().to_number().map(|(n, _)| if self.descending { negated(n) } else { n });
        self.all.push(number);
        self.kept.bytes(size_of_val(&number))
    }

    /// The position of the first number that reaches `from + distance`, or with `beyond` exceeds it.
    fn first_at(&self, from: Number, distance: Number, beyond: bool) -> usize {
        let edge = Datum::from(shifted(from, distance));
        self.all.partition_point(|other| match other.and_then(|other| Datum::from(other).compare(&edge)) {
            Some((order, _)) => order.is_lt() || beyond && order.is_eq(),
            // NULL comes first in an ascending order, and last in a descending one.
            None => !self.descending,
        })
    }
}

/// The sum of two numbers. It is exact unless one is a floating-point number, and it never fails.
fn shifted(from: Number, distance: Number) -> Number {
    if let (Number::Int(a), Number::Int(b)) = (from, distance)
        && let Some(sum) = a.checked_add(b)
    {
        return Number::Int(sum);
    }

    let exact = from.to_decimal().zip(distance.to_decimal()).and_then(|(a, b)| a.add(b));
    exact.map_or_else(|| Number::Double(from.to_f64() + distance.to_f64()), Number::Dec)
}

/// Fails if a frame of the row with this number ends beyond 64 bits, or an unsigned one below zero.
fn admit_edges(window: &crate::bind::tree::Window, number: &Datum) -> Result<(), Error> {
    let key = &window.order[0];
    let (name, range) = match key.expr.ty.kind {
        ColumnType::Int { .. } => ("BIGINT", i64::MIN.into()..=i128::from(i64::MAX)),
        ColumnType::UInt { .. } => ("BIGINT UNSIGNED", 0..=u64::MAX.into()),
        _ => return Ok(()),
    };
    let Some(from) = number.exact().map(|n| n.whole()) else { return Ok(()) };

    for bound in window.calls.iter().flat_map(|call| [call.start, call.end]) {
        let Bound::Range(Number::Int(distance)) = bound else { continue };
        let distance = if key.descending { -i128::from(distance) } else { distance.into() };
        if !range.contains(&(from + distance)) {
            return Err(out_of_range(name, &format!("{from} + {distance}")));
        }
    }
    Ok(())
}

impl Window {
    pub fn new(plan: Arc<tree::Windowed>, input: Cursor, cx: &Cx<'_, '_>) -> Window {
        let (peers, starts, keys, values, tallies) = Default::default();
        let (rows, kept) = (Packed::new(cx), cx.kept());

        let mut bounds = plan.window.calls.iter().flat_map(|call| [call.start, call.end]);
        let numbers = bounds.any(|bound| matches!(bound, Bound::Range(_))).then(|| Numbers {
            all: Vec::new(),
            descending: plan.window.order[0].descending,
            kept: cx.kept(),
        });

        Window {
            numbers,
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
        if let Some(numbers) = &mut self.numbers {
            numbers.all.clear();
            numbers.kept.clear();
        }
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
                self.starts.push(self.peers.len());
                if let Some(numbers) = &mut self.numbers {
                    let number = plan.window.order[0].expr.pure(row, cx.checks)?;
                    admit_edges(&plan.window, &number)?;
                    numbers.push(&number)?;
                }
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
        self.starts.get(peers).copied().unwrap_or(self.peers.len())
    }

    /// The rows that a call looks at for the row `at`.
    fn frame(&self, call: &WindowCall, at: usize) -> Range<usize> {
        let (all, own) = (self.peers.len(), self.peers[at] as usize);
        let number = self.numbers.as_ref().and_then(|numbers| Some((numbers, numbers.all[own]?)));
        let place = |bound: Bound, end: bool| match (bound, number) {
            (Bound::Unbounded, _) if end => all,
            (Bound::Unbounded, _) => 0,
            (Bound::Rows(count), _) => {
                (at as i64 + i64::from(end)).saturating_add(count).clamp(0, all as i64) as usize
            }
            (Bound::Range(distance), Some((numbers, from))) => {
                self.start_of(numbers.first_at(from, distance, end))
            }
            (Bound::Range(_) | Bound::Current, _) => self.start_of(own + usize::from(end)),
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
