//! The operators that read tables.
//!
//! A scan reads a batch of rows at a time, because finding its place in the store again costs as much as several rows. It
//! decodes only the columns that the query uses, and keeps only the rows that pass its filter.

use crate::execute::held::Keys;
use crate::execute::{Cx, Operator, Stop};
use crate::expr::Expr;
use crate::function::Checks;
use crate::plan::access::{Access, How, Path};
use crate::plan::spans::{Span, of_integers, spans};
use crate::plan::tree;
use plait_store::{Datum, Isolation, Locking, Scan as Range, Value, Walk, key, row};
use std::borrow::Cow;
use std::ops::ControlFlow;
use std::sync::Arc;

/// Maximum number of rows in a batch.
const BATCH_MAX: usize = 256;
/// A skip scan reads the whole key if its first column has got more values than this since it was planned.
const FIRST_VALUES_MAX: usize = 256;

/// One read of the store.
enum Read {
    Point(Vec<u8>),
    Range(Range),
}

pub struct Scan {
    plan: Arc<tree::Scan>,
    /// True once the reads of this run are known.
    begun: bool,
    /// The reads that are left, the next one last.
    reads: Vec<Read>,
    /// The keys of the rows that were returned, if a row can be found twice.
    seen: Option<Keys>,
    /// The values of the batch's rows, one row after the other.
    values: Vec<Value>,
    rows: usize,
    at: usize,
    /// The number of rows for the next batch.
    batch: usize,
    /// The error of the row behind the batch. A query that stops before that row never gets it.
    failed: Option<Stop>,
}

#[inline]
fn holds(plan: &tree::Scan, row: &[Value], mut checks: &Checks) -> Result<bool, Stop> {
    checks.next_row();
    for condition in &plan.filter {
        if !condition.holds(row, &mut checks)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Moves the columns of a row that has passed to the end of a batch of `rows` rows.
#[inline]
fn keep(plan: &tree::Scan, row: &mut [Value], values: &mut Vec<Value>, rows: &mut usize) {
    let width = plan.columns.len();
    if values.len() < (*rows + 1) * width {
        values.resize((*rows + 1) * width, Value::Null);
    }
    exchange(&plan.columns, row, &mut values[*rows * width..]);
    *rows += 1;
}

/// Decodes a stored row into its columns, and returns whether it passes the filter.
#[inline]
fn passes(
    plan: &tree::Scan,
    key: &[u8],
    bytes: &[u8],
    row: &mut [Value],
    checks: &Checks,
) -> Result<bool, Stop> {
    checks.reads(bytes.len());
    row::pick(bytes, &plan.tested, &mut row[plan.first..]);
    if !holds(plan, row, checks)? {
        return Ok(false);
    }
    row::pick(bytes, &plan.wanted, &mut row[plan.first..]);
    if let Some(column) = plan.key {
        row[column] = Value::Bytes(key.to_vec());
    }
    Ok(true)
}

impl Scan {
    pub fn new(plan: Arc<tree::Scan>) -> Scan {
        Scan {
            plan,
            begun: false,
            reads: Vec::new(),
            seen: None,
            values: Vec::new(),
            rows: 0,
            at: 0,
            batch: 0,
            failed: None,
        }
    }

    fn begin(&mut self, cx: &mut Cx<'_, '_>, row: &[Value]) -> Result<(), Stop> {
        let plan = &*self.plan;
        let (info, backwards) =
            (&plan.table.info, matches!(plan.access, Access::Key { backwards: true, .. }));
        let sole =
            if let Access::Key { path, .. } = &plan.access { of_integers(path, info, row) } else { None };
        let mut found = cx.attempt(|cx| {
            let mut found = Vec::new();
            for path in plan.access.paths().iter().filter(|_| sole.is_none()) {
                let spans = match first_values(plan, path, cx) {
                    Some(firsts) => spans(path, info, firsts, &mut |operand| key_operand(operand, cx, row))?,
                    None => vec![Span::Range(Vec::new(), None)],
                };
                found.extend(spans.into_iter().map(|span| (path.index, span)));
            }
            Ok(found)
        })?;
        cx.checks.steps(8 * found.len().max(sole.is_some().into()));
        // So the rows of several paths through one key come in the order of that key.
        if let Access::Union(_) = plan.access {
            found.sort_by(|(a, x), (b, y)| (a, x.start()).cmp(&(b, y.start())));
        }
        let lock = plan.lock.is_some();
        let is_covering = cx.imitate_scan(plan);
        let range = |index, from, to| match index {
            None => Range::new(Arc::clone(info), from, to, lock),
            Some(index) => Range::through(Arc::clone(info), index, from, to, lock).covering(is_covering),
        };
        let read = |(index, span)| match span {
            Span::Point(key) => Read::Point(key),
            Span::Range(from, to) => Read::Range(range(index, from, to).reversed(backwards)),
        };
        let reads = &mut self.reads;
        reads.clear();
        reads.extend(sole.into_iter().chain(found).map(read));
        if let Access::Words(words) = &plan.access
            && let How::Words(search) = words.how
        {
            let sought = words.operands[0].pure(row, cx.checks)?;
            reads.extend(
                super::search::ranges(&cx.annex.searches[search], &sought, lock)?
                    .into_iter()
                    .map(Read::Range),
            );
        }
        if !backwards {
            reads.reverse();
        }
        self.seen = (!matches!(plan.access, Access::Key { .. })).then(|| Keys::new(cx));
        (self.begun, self.batch) =
            (true, plan.wanted_rows.map_or(BATCH_MAX, |rows| rows.clamp(1, BATCH_MAX)));
        Ok(())
    }

    /// Reads the next batch of a range. Returns whether the range has ended.
    fn read(&mut self, range: &mut Range, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        let Scan { plan, seen, values, rows, batch, failed, .. } = self;
        let locking = cx.locking(plan);
        let (checks, skips, mut taken) = (cx.checks, locking == Locking::Skipping, None);
        checks.begin(*cx.env.budget);
        let (txn, store, budget) = cx.env.reader(&plan.table);
        // What is read is locked or certified, so a query that may stop must not read ahead.
        let careful = plan.wanted_rows.is_some()
            && (locking != Locking::None || txn.isolation() == Isolation::Serializable);
        let most = if careful || skips { 1 } else { std::mem::replace(batch, (*batch * 2).min(BATCH_MAX)) };
        range.lock_for(locking, plan.wanted_rows.is_none());
        let mut trial = locking.mode().map_or_else(Vec::new, |_| row.to_vec());
        let mut matches = |bytes: &[u8]| {
            let warnings = checks.warnings.borrow().len();
            let passes = passes(plan, &[], bytes, &mut trial, checks).unwrap_or(true);
            checks.warnings.borrow_mut().truncate(warnings);
            passes
        };
        let walk = txn.walk_where(store, range, budget, &mut matches, &mut |key, bytes| {
            match passes(plan, key, bytes, row, checks).and_then(|passes| Ok(passes && is_new(seen, key)?)) {
                Ok(true) => {
                    keep(plan, row, values, rows);
                    taken = skips.then(|| key.to_vec());
                }
                Ok(false) => {}
                Err(stop) => *failed = Some(stop),
            }
            if *rows == most || failed.is_some() || checks.tired() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        })?;
        checks.pay(budget);
        if let Some(key) = taken
            && !cx.takes(plan, &key)?
        {
            *rows = 0;
        }
        Ok(walk == Walk::End)
    }
}

impl Scan {
    /// Like [`read`](Scan::read), but leaves out what the plan does not need: the rows behind the entries of a key, and
    /// the duplicates of a value.
    fn read_least(
        &mut self,
        range: &mut Range,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<bool, Stop> {
        let leap = self.plan.leap.filter(|_| is_plain(&self.plan, cx));
        if leap.is_some() {
            self.batch = 1;
        }
        let ended = match self.read_entries(range, cx, row)? {
            Some(ended) => ended,
            None => self.read(range, cx, row)?,
        };
        if let (Some(tree::Leap { parts, present }), 1) = (leap, self.rows) {
            let mut values = self.plan.columns.iter().zip(&self.values);
            if !values.any(|(id, value)| Some(*id) == present && *value == Value::Null) {
                range.leap(parts);
            }
        }
        Ok(ended)
    }

    /// Reads the next batch from the entries of a secondary key; `None` if the rows must be read.
    fn read_entries(
        &mut self,
        range: &mut Range,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<Option<bool>, Stop> {
        let Scan { plan, values, rows, batch, failed, .. } = self;
        let Some(covering) = plan.covering.as_ref().filter(|_| is_plain(plan, cx)) else { return Ok(None) };
        let (checks, mut shared, mut passed) = (cx.checks, &[][..], false);
        let mut bytes = Cow::Borrowed(&[][..]);
        checks.begin(*cx.env.budget);
        let (txn, store, budget) = cx.env.reader(&plan.table);
        let walk = txn.walk_entries(store, range, budget, |mut entry, stored| {
            if covering.loose > 0 {
                let fresh = shared.is_empty() || !entry.starts_with(shared);
                if fresh {
                    shared =
                        &entry[..key::length(entry, covering.loose).expect("an entry has all its values")];
                    passed = false;
                }
                // A group must begin with the texts of one of its own rows.
                if fresh || (covering.groups && !passed) {
                    bytes = stored();
                }
                if fresh || covering.groups {
                    row::pick(&bytes, &covering.stored, &mut row[plan.first..]);
                }
            }
            covering.columns.iter().for_each(|column| key::take(&mut entry, column.map(|id| &mut row[id])));
            match holds(plan, row, checks) {
                Ok(true) => {
                    keep(plan, row, values, rows);
                    passed = true;
                }
                Ok(false) => {}
                Err(stop) => *failed = Some(stop),
            }
            if *rows == *batch || failed.is_some() || checks.tired() {
                ControlFlow::Break(())
            } else {
                ControlFlow::Continue(())
            }
        });
        let Some(walk) = walk else { return Ok(None) };
        checks.pay(budget);
        *batch = (*batch * 2).min(BATCH_MAX);
        Ok(Some(walk == Walk::End))
    }
}

/// The value by which a key is searched; `None` if it fails. The condition then fails by itself, but only if a row gets
/// as far as that operand, just as without the key.
fn key_operand<'r>(
    operand: &'r Expr,
    cx: &mut Cx<'_, '_>,
    row: &'r [Value],
) -> Result<Option<Datum<'r>>, Stop> {
    match operand.eval(row, cx) {
        Err(Stop::Fail(_)) if !operand.reaches_out() => Ok(None),
        evaluated => evaluated.map(Some),
    }
}

/// Returns whether this run of a scan neither locks nor certifies what it reads.
fn is_plain(plan: &tree::Scan, cx: &Cx<'_, '_>) -> bool {
    cx.locking(plan) == Locking::None && cx.env.txn.isolation() != Isolation::Serializable
}

/// The values of the key's first column, if the path skips it. `None` means that the whole key must be read.
fn first_values(plan: &tree::Scan, path: &Path, cx: &mut Cx<'_, '_>) -> Option<Vec<Vec<u8>>> {
    if !path.skips {
        return Some(Vec::new());
    }
    is_plain(plan, cx).then_some(())?;
    let (txn, store, _) = cx.env.reader(&plan.table);
    txn.first_values(store, &plan.table.info, path.index, FIRST_VALUES_MAX)
}

#[inline]
fn is_new(seen: &mut Option<Keys>, key: &[u8]) -> Result<bool, Stop> {
    Ok(seen.as_mut().map(|seen| seen.number(key)).transpose()?.is_none_or(|(_, new)| new))
}

/// Exchanges the values of these columns with others. Unlike a copy, this keeps the memory of texts in use.
#[inline]
fn exchange(columns: &[usize], row: &mut [Value], values: &mut [Value]) {
    columns.iter().zip(values).for_each(|(id, value)| std::mem::swap(&mut row[*id], value));
}

impl Operator for Scan {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        if !self.begun {
            self.begin(cx, row)?;
        }
        loop {
            if self.at < self.rows {
                cx.proceed()?;
                exchange(&self.plan.columns, row, &mut self.values[self.at * self.plan.columns.len()..]);
                self.at += 1;
                return Ok(true);
            }
            (self.at, self.rows) = (0, 0);
            if let Some(stop) = self.failed.take() {
                return Err(stop);
            }
            if !self.reads.is_empty() && *cx.env.budget == 0 {
                return Err(Stop::Pause);
            }
            match self.reads.pop() {
                None => return Ok(false),
                Some(Read::Point(key)) => {
                    cx.spend()?;
                    let (plan, locking) = (&*self.plan, cx.locking(&self.plan));
                    let (txn, store, _) = cx.env.reader(&plan.table);
                    let Some(bytes) = txn.look(store, &plan.table.info, &key, locking)? else { continue };
                    if !passes(plan, &key, &bytes, row, cx.checks)? {
                        txn.pass_over(&plan.table.info, &key, locking);
                    } else if is_new(&mut self.seen, &key)?
                        && (locking != Locking::Skipping || cx.takes(plan, &key)?)
                    {
                        return Ok(true);
                    }
                }
                Some(Read::Range(mut range)) => {
                    // A range without rows costs its seek.
                    cx.checks.steps(16);
                    if !self.read_least(&mut range, cx, row)? {
                        self.reads.push(Read::Range(range));
                    }
                }
            }
        }
    }

    fn rewind(&mut self) {
        (self.begun, self.at, self.rows) = (false, 0, 0);
        self.failed = None;
    }
}
