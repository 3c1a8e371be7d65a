//! Produces the rows of a SELECT, by scanning one table or joining several with nested loops.
//!
//! The last table is scanned for rows that match the current rows of the earlier tables. When that scan ends,
//! the previous table moves to its next row. A LEFT JOIN without a matching row returns NULLs once.
//! Invariant: the join can be interrupted between any two rows. Each condition is evaluated as soon as all
//! its columns are known.
//! Not here: a cost-based optimizer. Tables are joined in the order written, with one exception: tables that
//! have an equality condition with the earlier tables come before tables that have none ([`Join::order`]).
//! The narrowest key of each table is chosen again for every row of the earlier tables.

use crate::expr::{Checks, Comparison, Expr, Row};
use crate::select::access::{Access, access};
use crate::select::compound::Union;
use crate::select::from::columns_in;
use crate::select::rows::Source;
use crate::select::sub::Answered;
use crate::session::action::Env;
use plait_store::{Datum, Error, TableInfo, Value, Walk, row};
use std::collections::{BTreeSet, VecDeque};
use std::ops::ControlFlow;
use std::sync::Arc;

/// Number of rows that are read from a table at a time.
const BATCH: usize = 64;

/// The source of a table's rows.
#[derive(Debug, Clone)]
pub enum From {
    Table(Arc<TableInfo>),
    /// A derived table: its query, and the resulting rows once the query has run.
    Derived(Box<Union>, Option<Arc<Vec<Vec<Value>>>>),
    /// Rows that were created when the query was planned.
    Given(Arc<Vec<Vec<Value>>>),
}

#[derive(Debug, Clone)]
pub struct Level {
    pub from: From,
    /// Offset of this table's columns in the joined row. `width` is the number of columns.
    pub offset: usize,
    pub width: usize,
    /// True for a LEFT JOIN: if no row matches, the row of the earlier tables is kept and padded with NULLs.
    pub outer: bool,
    /// The ON condition.
    pub on: Option<Expr>,
    /// Conditions other than ON that can be evaluated as soon as this table's row is known.
    pub post: Option<Expr>,
    source: Option<Source>,
    /// Position of the next row of a derived table.
    at: usize,
    buffer: VecDeque<Vec<Value>>,
    ended: bool,
    matched: bool,
    /// Number of expression nodes in the conditions; `None` if not counted yet. The conditions are copied for
    /// every row of the earlier tables.
    weight: Option<usize>,
}

impl Level {
    pub fn new(from: From, offset: usize, width: usize, outer: bool, on: Option<Expr>) -> Level {
        let (source, buffer) = (None, VecDeque::new());
        Level {
            from,
            offset,
            width,
            outer,
            on,
            post: None,
            source,
            at: 0,
            buffer,
            ended: false,
            matched: false,
            weight: None,
        }
    }

    fn weight(&mut self) -> usize {
        let (on, post) = (&self.on, &self.post);
        *self.weight.get_or_insert_with(|| on.iter().chain(post).map(Expr::weight).sum())
    }

    /// The conditions that can be used for a key lookup in this table.
    fn keys(&self) -> impl Iterator<Item = &Expr> {
        let post = self.post.iter().filter(|_| !self.outer);
        self.on.iter().chain(post).flat_map(|expr| match expr {
            Expr::And(parts) => parts.iter(),
            one => std::slice::from_ref(one).iter(),
        })
    }

    /// Returns whether any condition filters this table's rows.
    pub fn asks_row(&self) -> bool {
        self.on.is_some() || self.post.is_some()
    }

    fn open(&mut self, before: &[Value], lock: bool) {
        self.buffer.clear();
        (self.at, self.ended, self.matched) = (0, false, false);
        let From::Table(info) = &self.from else { return };
        self.source = Some(Source::new(Arc::clone(info), self.access(info, before), lock));
    }

    /// The access path to the rows that match `before`, the current row of the earlier tables.
    pub fn access(&self, info: &TableInfo, before: &[Value]) -> Access {
        let keys: Vec<Expr> = self.keys().map(|key| bound(key, before, self.offset)).collect();
        access(info, (!keys.is_empty()).then_some(Expr::And(keys)).as_ref())
    }

    /// Reads more rows; `false` means that the budget is spent.
    fn fill(&mut self, env: &mut Env<'_>, checks: &Checks) -> Result<bool, Error> {
        let Level { from, source, at, buffer, ended, .. } = self;
        match from {
            From::Derived(..) | From::Given(_) => {
                let rows = match from {
                    From::Given(rows) | From::Derived(_, Some(rows)) => rows,
                    _ => unreachable!("a derived table has run before it is read"),
                };
                buffer.extend(rows.iter().skip(*at).take(BATCH).cloned());
                *at += buffer.len();
                *ended = *at >= rows.len();
                Ok(true)
            }
            From::Table(_) => {
                let source = source.as_mut().expect("a level is opened before it is read");
                checks.begin(*env.budget);
                let walk = source.walk(env, &mut |_, bytes| {
                    checks.reads(bytes.len());
                    buffer.push_back(row::kept(bytes));
                    let enough = buffer.len() == BATCH || checks.tired();
                    Ok(if enough { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
                })?;
                *ended = walk == Walk::End;
                Ok(walk != Walk::Yield || !buffer.is_empty())
            }
        }
    }
}

/// Replaces references to columns before `offset` with their values from `before`. The remaining columns are
/// renumbered from 0.
fn bound(expr: &Expr, before: &[Value], offset: usize) -> Expr {
    let mut expr = expr.clone();
    expr.change(&mut |part| {
        if let Expr::Column(at) = part {
            *part = match at.checked_sub(offset) {
                Some(own) => Expr::Column(own),
                None => Expr::Const(Datum::of(&before[*at]).into_owned()),
            };
        }
    });
    expr
}

/// Result of a step of the join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Turned {
    /// [`Join::row`] is the next row.
    Row,
    Yield,
    End,
}

#[derive(Debug, Clone)]
pub struct Join {
    pub levels: Vec<Level>,
    pub row: Vec<Value>,
    depth: usize,
    begun: bool,
    pub lock: bool,
}

impl Join {
    pub fn new(levels: Vec<Level>, lock: bool) -> Join {
        Join { levels, row: Vec::new(), depth: 0, begun: false, lock }
    }

    /// Returns the join order, as a list of the tables' current positions.
    ///
    /// Tables that have an equality condition with earlier tables or with constants come before tables that have
    /// none. Apart from that, the order is unchanged. For example, `FROM a, b, c WHERE a.x = c.x AND b.y = c.y`
    /// joins `a`, `c`, `b`, which avoids combining every row of `a` with every row of `b`.
    pub fn order<'e>(&self, conditions: impl Iterator<Item = &'e Expr>) -> Vec<usize> {
        // For each equality condition, the set of tables that it refers to.
        let mut ties: Vec<BTreeSet<usize>> = Vec::new();
        for condition in conditions {
            if let Expr::Compare(Comparison::Eq, _) | Expr::In(_) = condition {
                let mut tables = BTreeSet::new();
                condition.visit(&mut |part| {
                    if let Expr::Column(at) = part {
                        tables.extend(self.levels.iter().rposition(|level| level.offset <= *at));
                    }
                });
                ties.push(tables);
            }
        }
        let mut order = Vec::with_capacity(self.levels.len());
        let mut left: Vec<usize> = (0..self.levels.len()).collect();
        while !left.is_empty() {
            let tied = |table: &usize| {
                let known = |other: &usize| other == table || order.contains(other);
                ties.iter().any(|tie| tie.contains(table) && tie.iter().all(known))
            };
            let next = if order.is_empty() { 0 } else { left.iter().position(tied).unwrap_or(0) };
            order.push(left.remove(next));
        }
        order
    }

    /// Changes the order of the tables. Returns the new position of each column.
    pub fn reorder(&mut self, order: &[usize]) -> Vec<usize> {
        let mut places = vec![0; self.levels.iter().map(|level| level.width).sum()];
        let mut levels: Vec<Option<Level>> = self.levels.drain(..).map(Some).collect();
        let mut offset = 0;
        for at in order {
            let mut level = levels[*at].take().expect("each table comes once");
            for column in 0..level.width {
                places[level.offset + column] = offset + column;
            }
            level.offset = offset;
            offset += level.width;
            self.levels.push(level);
        }
        places
    }

    /// Assigns each condition to the earliest table in the join where it can be evaluated. Conditions with
    /// subqueries are returned separately, and are evaluated last.
    pub fn spread(&self, parts: Vec<Expr>) -> (Vec<Vec<Expr>>, Vec<Expr>) {
        let mut rest = Vec::new();
        let mut posts: Vec<Vec<Expr>> = self.levels.iter().map(|_| Vec::new()).collect();
        for part in parts {
            if part.asks() {
                rest.push(part);
                continue;
            }
            let needs = columns_in(std::iter::once(&part));
            let at = self.levels.iter().position(|level| level.offset + level.width >= needs);
            posts[at.unwrap_or(self.levels.len() - 1)].push(part);
        }
        (posts, rest)
    }

    pub fn next(&mut self, env: &mut Env<'_>, checks: &Checks, subs: &[Answered]) -> Result<Turned, Error> {
        if !self.begun {
            self.begun = true;
            self.levels[0].open(&[], self.lock);
        }
        loop {
            checks.pay(env.budget);
            if *env.budget == 0 {
                return Ok(Turned::Yield);
            }
            let last = self.depth + 1 == self.levels.len();
            let level = &mut self.levels[self.depth];
            self.row.truncate(level.offset);
            match level.buffer.pop_front() {
                Some(cells) => {
                    *env.budget -= 1;
                    self.row.extend(cells);
                    checks.next_row();
                    if !chosen(&level.on, &self.row, checks, subs)? {
                        continue;
                    }
                    level.matched = true;
                }
                None if !level.ended => {
                    if !level.fill(env, checks)? {
                        return Ok(Turned::Yield);
                    }
                    continue;
                }
                None if level.outer && !level.matched => {
                    level.matched = true;
                    self.row.extend(std::iter::repeat_n(Value::Null, level.width));
                }
                None if self.depth == 0 => return Ok(Turned::End),
                None => {
                    self.depth -= 1;
                    continue;
                }
            }
            if !chosen(&level.post, &self.row, checks, subs)? {
                continue;
            }
            if last {
                return Ok(Turned::Row);
            }
            self.depth += 1;
            let level = &mut self.levels[self.depth];
            checks.steps(level.weight());
            level.open(&self.row, self.lock);
        }
    }
}

fn chosen(
    condition: &Option<Expr>,
    cells: &[Value],
    checks: &Checks,
    subs: &[Answered],
) -> Result<bool, Error> {
    let row = Row { subs, ..Row::of(cells) };
    condition.as_ref().map_or(Ok(true), |condition| condition.chooses(row, checks))
}
