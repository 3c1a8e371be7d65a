//! SELECT: scans, filters, groups, sorts and returns rows. The work is divided into time slices.
//!
//! Rows are grouped and sorted incrementally, which avoids a long final step. If the scan already returns
//! rows in the requested order, nothing is sorted, and the scan stops at the LIMIT.

pub(crate) mod access;
pub(crate) mod compound;
pub(crate) mod explain;
pub(crate) mod from;
pub(crate) mod group;
pub(crate) mod join;
pub(crate) mod out;
mod plan;
pub(crate) mod rows;
pub(crate) mod sorted;
pub(crate) mod sub;
pub(crate) mod view;

use crate::expr::alike::{as_number, is_number};
use crate::expr::compile::{Columns, List, Tables};
use crate::expr::{Checks, Expr, Row};
use crate::select::access::access;
use crate::select::from::{ands, columns_in, in_key_order, note_column, plain};
use crate::select::group::Tally;
use crate::select::join::{From, Join, Level, Turned};
use crate::select::out::{Groups, Made, Out, spent, take};
use crate::select::rows::Source;
use crate::select::sub::{Asked, settle};
use crate::session::Context;
use crate::session::action::{Env, Turn};
use crate::session::vars::Vars;
use plait_store::{Column, ColumnHead, Datum, Error, Rows, StepResult, Value, Walk, row};
use std::mem;
use std::ops::ControlFlow;
use std::sync::Arc;

/// A planned SELECT, and its progress.
#[derive(Debug, Clone)]
pub struct Select {
    /// The tables. `None` if the query has no table; its input is then one row without columns.
    pub(crate) join: Option<Join>,
    /// A direct table scan that bypasses the join. Used only if the query has a single table.
    source: Option<Source>,
    /// For each column of the table that `source` scans: true if the query uses the column.
    wanted: Vec<bool>,
    /// A buffer for the current row's values.
    cells: Vec<Value>,
    pub(crate) filter: Option<Expr>,
    pub(crate) asked: Asked,
    /// A row that is waiting for the results of its subqueries.
    waiting: Option<Vec<Value>>,
    /// True if the query refers to the outer query's row.
    correlated: bool,
    pub(crate) groups: Option<Groups>,
    pub(crate) out: Out,
    heads: Vec<ColumnHead>,
    checks: Checks,
    settled: bool,
    walked: bool,
}

/// The context in which a query is planned.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    pub vars: &'a Vars,
    pub ctx: &'a Context<'a>,
    pub tables: Option<Tables<'a>>,
    /// Lists all tables, with their numbers of rows.
    pub list: Option<List<'a>>,
    /// Columns of the outer query.
    pub outer: Option<Columns<'a>>,
}

impl Select {
    /// Reorders the tables if [`Join::order`] finds a better join order.
    fn reorder(&mut self) {
        let Some(join) = self.join.as_mut().filter(|join| join.levels.len() > 2) else { return };
        // Correlated subqueries and outer joins depend on the order of the tables.
        if self.asked.correlated() || join.levels.iter().any(|level| level.outer) {
            return;
        }
        let ons = join.levels.iter().filter_map(|level| level.on.as_ref());
        fn parts(expr: &Expr) -> &[Expr] {
            match expr {
                Expr::And(parts) => parts,
                one => std::slice::from_ref(one),
            }
        }
        let order = join.order(ons.chain(&self.filter).flat_map(parts));
        if order.is_sorted() {
            return;
        }
        // For inner joins, ON is equivalent to WHERE, so move the ON conditions into the filter.
        let ons: Vec<Expr> = join.levels.iter_mut().filter_map(|level| level.on.take()).collect();
        let places = join.reorder(&order);
        let conditions = ons.into_iter().chain(self.filter.take()).flat_map(|expr| ands(Some(expr)));
        self.filter = Some(Expr::And(conditions.collect()));
        self.each_expr(&mut |expr| {
            expr.change(&mut |part| {
                if let Expr::Column(at) = part {
                    *at = places[*at];
                }
            });
        });
    }

    pub fn heads(&self) -> &[ColumnHead] {
        &self.heads
    }

    /// Changes an item of the select list.
    pub fn change_item(&mut self, at: usize, change: impl FnOnce(&mut Expr)) {
        change(&mut self.out.items[at]);
        self.out.plain = plain(&self.out.items);
    }

    /// Converts the select-list item at position `at` so that it can be assigned to `column`.
    pub fn given(&mut self, at: usize, column: &Column) {
        let ColumnHead { kind, members, .. } = self.heads[at].clone();
        if is_number(column.kind) && !is_number(kind) {
            self.change_item(at, |item| {
                let value = mem::replace(item, Expr::Const(Datum::Null));
                *item = as_number(value, kind, members.as_deref());
            });
        }
    }

    /// Returns whether the query refers to the outer query's row.
    pub fn correlated(&self) -> bool {
        self.correlated
    }

    /// Returns whether scanning the query's only table already yields the requested order.
    pub fn ordered_by_key(&self) -> bool {
        match self.join.as_ref().map(|join| &join.levels[..]) {
            Some([Level { from: From::Table(info), .. }]) if self.groups.is_none() => {
                let index = access(info, self.filter.as_ref()).index;
                in_key_order(&self.out.order, info, index)
            }
            _ => false,
        }
    }

    /// The cost of copying the query: the number of nodes in its expressions and subqueries.
    pub fn weight(&mut self) -> usize {
        let mut parts = 0;
        self.each_expr(&mut |expr| parts += expr.weight());
        for level in self.join.iter_mut().flat_map(|join| &mut join.levels) {
            if let From::Derived(union, _) = &mut level.from {
                parts += union.weight();
            }
        }
        parts + self.asked.weight()
    }

    /// Reads only one row, which is enough for EXISTS.
    pub fn only_first(&mut self) {
        if self.groups.is_none() {
            self.out.limit = self.out.limit.min(1);
        }
    }

    /// Immediately answers a query that has no tables and no subqueries.
    pub fn answer(mut self, vars: &mut Vars) -> Result<StepResult, Error> {
        self.out.for_client(&self.heads, 0);
        self.one_row()?;
        let mut all = u32::MAX;
        assert!(self.finish(&mut all)?, "one row is put out in one slice");
        Ok(self.result(vars))
    }

    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        self.out.for_client(&self.heads, env.vars.client.part_bytes);
        match self.slice(env) {
            Ok(true) => {
                let result = self.result(env.vars);
                env.results.push(result);
                Turn::Done(Ok(()))
            }
            Ok(false) if self.out.fills_part() => {
                // A statement that locks rows may be restarted, so its answer must not be sent in parts.
                if env.txn.touched().next().is_some() {
                    self.out.part_bytes = 0;
                    return Turn::Yield;
                }
                let columns = mem::take(&mut self.heads);
                env.results.push(StepResult::Rows(Rows { columns, rows: self.out.part() }));
                Turn::Part
            }
            Ok(false) => Turn::Yield,
            Err(error) => Turn::Done(Err(error)),
        }
    }

    /// Returns the rows to an enclosing statement; `None` if the query has paused and must be resumed later.
    pub fn rows(&mut self, env: &mut Env<'_>) -> Result<Option<Vec<Vec<Value>>>, Error> {
        let done = self.slice(env)?;
        Ok(done.then(|| match &mut self.out.rows {
            Made::Values(rows) => mem::take(rows),
            Made::Packed(_) => unreachable!("a statement has its own rows, or gives them to a client"),
        }))
    }

    fn result(&mut self, vars: &mut Vars) -> StepResult {
        vars.warnings = self.checks.warnings.take();
        vars.last_insert_id = self.checks.insert_id.take().unwrap_or(vars.last_insert_id);
        vars.row_count = -1;
        let columns = mem::take(&mut self.heads);
        let rows = match &mut self.out.rows {
            Made::Packed(rows) => mem::take(rows),
            Made::Values(_) => unreachable!("rows for a client were asked for"),
        };
        StepResult::Rows(Rows { columns, rows })
    }

    /// Continues the query; returns whether it is complete.
    fn slice(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        if !self.settled && !self.settle(env)? {
            return Ok(false);
        }
        if !self.walked {
            let enough = self.groups.is_none() && self.out.full();
            if !enough && !self.walk(env)? {
                return Ok(false);
            }
            self.walked = true;
        }
        self.finish(env.budget)
    }

    /// Runs derived tables and uncorrelated subqueries; returns whether they are complete.
    fn settle(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        for level in self.join.iter_mut().flat_map(|join| &mut join.levels) {
            if let From::Derived(union, rows @ None) = &mut level.from {
                match union.rows(env)? {
                    Some(made) => *rows = Some(made.into()),
                    None => return Ok(false),
                }
            }
        }
        if !self.asked.settle(env)? {
            return Ok(false);
        }
        self.settled = true;
        let Out { sorted, limit, skip, .. } = &mut self.out;
        sorted.most = (*limit < u64::MAX).then(|| limit.saturating_add(*skip));
        let answers = mem::take(&mut self.asked.answers);
        if !answers.is_empty() {
            self.each_expr(&mut |expr| settle(expr, &answers));
        }
        self.asked.answers = answers;
        let asks = self.asked.correlated();
        let Some(join) = &mut self.join else { return Ok(true) };
        let parts = ands(self.filter.take());
        if let ([Level { from: From::Table(info), .. }], false) = (&join.levels[..], asks) {
            self.filter = (!parts.is_empty()).then_some(Expr::And(parts));
            let access = access(info, self.filter.as_ref());
            if let Some(Expr::And(parts)) = &mut self.filter {
                // Conditions that are true for all scanned rows are not evaluated again.
                let mut places = 0..;
                parts.retain(|_| places.next().is_some_and(|at| !access.sure.has(at)));
                if parts.is_empty() {
                    self.filter = None;
                }
            }
            if self.groups.is_none() {
                if in_key_order(&self.out.order, info, access.index) {
                    self.out.order.clear();
                }
                self.out.as_kept(&self.heads);
            }
            self.source = Some(Source::new(Arc::clone(info), access, join.lock));
            let mut wanted = Vec::new();
            let mut note = |expr: &mut Expr| expr.visit(&mut |part| note_column(&mut wanted, part));
            match self.out.raw {
                Some(_) => self.filter.iter_mut().for_each(note),
                None => self.each_expr(&mut note),
            }
            self.wanted = wanted;
            return Ok(true);
        }
        let (posts, rest) = join.spread(parts);
        for (level, post) in join.levels.iter_mut().zip(posts) {
            level.post = (!post.is_empty()).then_some(Expr::And(post));
        }
        self.filter = (!rest.is_empty()).then_some(Expr::And(rest));
        Ok(true)
    }

    /// Processes the rows; returns true once all are processed.
    fn walk(&mut self, env: &mut Env<'_>) -> Result<bool, Error> {
        let Select { source, wanted, cells, filter, groups, out, checks, asked, .. } = self;
        if let Some(source) = source {
            let subs = &asked.answers[..];
            checks.begin(*env.budget);
            let walk = source.walk(env, &mut |_, bytes| {
                checks.reads(bytes.len());
                if out.raw.is_none() {
                    row::pick(bytes, wanted, cells);
                    let flow = take(filter, groups, out, checks, subs, cells)?;
                    return Ok(if checks.tired() { ControlFlow::Break(()) } else { flow });
                }
                if let Some(filter) = filter {
                    row::pick(bytes, wanted, cells);
                    checks.next_row();
                    if !filter.chooses(Row { subs, ..Row::of(cells) }, checks)? {
                        return Ok(if checks.tired() {
                            ControlFlow::Break(())
                        } else {
                            ControlFlow::Continue(())
                        });
                    }
                }
                let flow = out.take_raw(bytes)?;
                Ok(if checks.tired() { ControlFlow::Break(()) } else { flow })
            });
            checks.pay(env.budget);
            // The scan stops when it reaches the LIMIT, fills one part of the answer, or runs out of budget.
            return Ok(match walk? {
                Walk::End => true,
                Walk::Stopped => groups.is_none() && out.full(),
                Walk::Yield => false,
            });
        }
        let asks = asked.correlated();
        loop {
            let mut cells = match self.waiting.take() {
                Some(cells) => match self.asked.ask(env, &cells)? {
                    true => cells,
                    false => {
                        self.waiting = Some(cells);
                        return Ok(false);
                    }
                },
                None => {
                    let turned = match &mut self.join {
                        Some(join) => join.next(env, &self.checks, &self.asked.answers)?,
                        None if mem::replace(&mut self.walked, true) => Turned::End,
                        None => Turned::Row,
                    };
                    match turned {
                        Turned::End => return Ok(true),
                        Turned::Yield => return Ok(false),
                        Turned::Row => {}
                    }
                    let cells = self.join.as_ref().map_or_else(Vec::new, |join| join.row.clone());
                    if asks {
                        self.waiting = Some(cells);
                        continue;
                    }
                    cells
                }
            };
            let Select { filter, groups, out, checks, asked, .. } = self;
            let flow = take(filter, groups, out, checks, &asked.answers, &mut cells)?;
            checks.pay(env.budget);
            if flow.is_break() {
                return Ok(out.full());
            }
        }
    }

    /// Replaces columns of the outer query by their values.
    pub fn bind(&mut self, cells: &[Value]) {
        for level in self.join.iter_mut().flat_map(|join| &mut join.levels) {
            if let From::Derived(union, _) = &mut level.from {
                union.bind(cells);
            }
        }
        self.each_expr(&mut |expr| {
            expr.change(&mut |part| {
                if let Expr::Outer(at) = part {
                    *part = Expr::Const(Datum::of(&cells[*at]).into_owned());
                }
            });
        });
    }

    fn each_expr(&mut self, each: &mut dyn FnMut(&mut Expr)) {
        let levels = self.join.iter_mut().flat_map(|join| &mut join.levels);
        levels.flat_map(|level| level.on.iter_mut().chain(&mut level.post)).for_each(&mut *each);
        self.filter.iter_mut().for_each(&mut *each);
        if let Some(groups) = &mut self.groups {
            let args = groups.aggregates.iter_mut().map(|aggregate| &mut aggregate.arg);
            groups.keys.iter_mut().chain(args).chain(&mut groups.having).for_each(&mut *each);
        }
        let order = self.out.order.iter_mut().map(|(expr, _)| expr);
        self.out.items.iter_mut().chain(order).for_each(each);
    }

    fn one_row(&mut self) -> Result<(), Error> {
        if self.groups.is_some() || !self.out.full() {
            take(&self.filter, &mut self.groups, &mut self.out, &self.checks, &[], &mut []).map(drop)?;
        }
        self.walked = true;
        Ok(())
    }

    /// Moves the groups or the sorted rows to the result; returns true when done.
    fn finish(&mut self, budget: &mut u32) -> Result<bool, Error> {
        if let Some(groups) = &mut self.groups {
            // Without GROUP BY there is one group, even if it has no rows.
            if !mem::replace(&mut groups.closed, true) && groups.keys.is_empty() && groups.found.is_empty() {
                let tallies = groups.aggregates.iter().map(|_| Tally::new()).collect();
                groups.found.insert(Vec::new(), (Vec::new(), tallies));
            }
            while let Some((_, (first, tallies))) = groups.found.pop_first() {
                let mut values = Vec::with_capacity(tallies.len());
                for (tally, aggregate) in tallies.iter().zip(&groups.aggregates) {
                    values.push(tally.value(aggregate)?);
                }
                // An empty group has no first row, so its columns are NULL.
                let width = self
                    .out
                    .items
                    .iter()
                    .chain(self.out.order.iter().map(|(expr, _)| expr))
                    .chain(&groups.having);
                let first = if first.is_empty() { vec![Value::Null; columns_in(width)] } else { first };
                self.checks.next_row();
                let row = Row { cells: &first, aggregates: &values, subs: &self.asked.answers };
                let chosen = match &groups.having {
                    Some(having) => having.chooses(row, &self.checks)?,
                    None => true,
                };
                if chosen && self.out.take(row, &self.checks)?.is_break() && self.out.full() {
                    groups.found.clear();
                }
                self.checks.pay(budget);
                if spent(budget) || self.out.fills_part() {
                    return Ok(false);
                }
            }
            self.groups = None;
        }
        while self.out.put_sorted() {
            if spent(budget) || self.out.fills_part() {
                return Ok(false);
            }
        }
        Ok(true)
    }
}
