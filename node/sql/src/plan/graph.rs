//! The join graph of one SELECT: its tables, and which of them each condition needs.

use crate::bind::refuse;
use crate::bind::tree::{Clause, Hints, Joins, Part, Relation, Set, Source, Table};
use crate::expr::{ColumnId, Expr};
use crate::plan::access::{Branch, restrictions};
use crate::plan::joins::Step;
use crate::plan::tree::{Derived, Plan};
use crate::plan::{Planner, estimate};
use plait_store::Error;
use std::ops::Range;
use std::sync::Arc;

/// A set of leaves, one bit for each.
pub type Mask = u128;

/// The bit for the columns that change between runs, but belong to no leaf: those of the query around a subquery.
pub const OUTSIDE: Mask = 1 << 127;

#[derive(Debug)]
pub struct Graph {
    pub leaves: Vec<Leaf>,
    pub root: Nest,
}

/// A table or a derived table.
#[derive(Debug)]
pub struct Leaf {
    pub alias: String,
    pub columns: Range<ColumnId>,
    pub rows: Rows,
    pub hints: Hints,
    /// For a derived table, a plan that makes only the rows for the current rows of some other leaves, and those leaves.
    pub split: Option<(Step, Mask)>,
}

#[derive(Debug)]
pub enum Rows {
    Table {
        table: Table,
        lock: Option<Clause>,
    },
    /// A plan for one run, and the columns from outside that it reads.
    Planned {
        step: Step,
        depends: Vec<ColumnId>,
    },
}

/// Members that can be joined in any order.
#[derive(Debug, Default)]
pub struct Nest {
    pub members: Vec<Member>,
    pub conditions: Vec<Condition>,
}

#[derive(Debug)]
pub struct Member {
    pub kind: Kind,
    /// The leaves that it consists of, and those that must come before it.
    pub own: Mask,
    pub needs: Mask,
}

#[derive(Debug)]
pub enum Kind {
    Leaf(usize),
    Optional(Nest),
    Semi(Nest),
    Anti(Nest),
}

#[derive(Debug)]
pub struct Condition {
    /// It differs from the numbers of all other conditions of the query.
    pub number: usize,
    pub expr: Arc<Expr>,
    pub needs: Mask,
    /// What each operand needs, if there are two.
    pub sides: [Mask; 2],
    /// True if it belongs to a set of equal values in which each pair has a condition.
    pub ties: bool,
    /// True if it must be evaluated once for each row of the whole nest.
    pub volatile: bool,
    /// True if it cannot be evaluated while the store is read.
    pub reaches_out: bool,
    /// What it says about single columns. For an OR, `branches` has that for each alternative.
    pub restrictions: Branch,
    pub branches: Vec<Branch>,
}

impl Condition {
    /// Returns whether a scan can evaluate it.
    pub fn is_plain(&self) -> bool {
        !self.reaches_out && !self.volatile
    }
}

fn gather(joins: &Joins, all: &mut Vec<Range<ColumnId>>) {
    for part in &joins.parts {
        match part {
            Part::Relation(relation) => all.push(relation.columns.clone()),
            Part::Optional(inner) | Part::Semi(inner) | Part::Anti(inner) => gather(inner, all),
        }
    }
}

impl Planner<'_, '_> {
    /// `runs` estimates how often the query runs.
    pub(super) fn graph(&mut self, joins: Joins, runs: f64) -> Result<Graph, Error> {
        let mut ranges = Vec::new();
        gather(&joins, &mut ranges);
        if ranges.len() >= OUTSIDE.trailing_zeros() as usize {
            return refuse(
                1116,
                "HY000",
                "Too many tables; a join has 126 at most, with those of its views and subqueries",
            );
        }
        let mut leaves = Vec::with_capacity(ranges.len());
        let root = self.nest(joins, &ranges, &mut leaves, runs)?;
        Ok(Graph { leaves, root })
    }

    fn owner(&self, id: ColumnId, ranges: &[Range<ColumnId>]) -> Mask {
        match ranges.iter().position(|columns| columns.contains(&id)) {
            Some(at) => 1 << at,
            None if self.frame.is_fixed(id) => 0,
            None => OUTSIDE,
        }
    }

    pub(super) fn needs(&self, expr: &Expr, ranges: &[Range<ColumnId>]) -> Mask {
        let mut needs = 0;
        expr.columns(&mut |id| needs |= self.owner(id, ranges));
        needs
    }

    fn nest(
        &mut self,
        mut joins: Joins,
        ranges: &[Range<ColumnId>],
        leaves: &mut Vec<Leaf>,
        runs: f64,
    ) -> Result<Nest, Error> {
        let (mut nest, ties) = (Nest::default(), self.complete_equalities(&mut joins));
        for part in joins.parts {
            let (inner, kind): (_, fn(Nest) -> Kind) = match part {
                Part::Relation(relation) => {
                    let leaf = self.leaf(relation, &joins.conditions, ranges, runs)?;
                    let depends =
                        if let Rows::Planned { depends, .. } = &leaf.rows { &depends[..] } else { &[] };
                    let needs = depends.iter().fold(0, |needs, id| needs | self.owner(*id, ranges));
                    nest.members.push(Member {
                        kind: Kind::Leaf(leaves.len()),
                        own: 1 << leaves.len(),
                        needs,
                    });
                    leaves.push(leaf);
                    continue;
                }
                Part::Optional(inner) => (inner, Kind::Optional),
                Part::Semi(inner) => (inner, Kind::Semi),
                Part::Anti(inner) => (inner, Kind::Anti),
            };
            let inner = self.nest(inner, ranges, leaves, runs)?;
            let own = inner.members.iter().fold(0, |own, member| own | member.own);
            let needs =
                inner.members.iter().map(|it| it.needs).chain(inner.conditions.iter().map(|it| it.needs));
            let needs = needs.fold(0, |all, needs| all | needs) & !own;
            nest.members.push(Member { kind: kind(inner), own, needs });
        }
        for (at, expr) in joins.conditions.into_iter().enumerate() {
            self.conditions += 1;
            let (number, needs) = (self.conditions, |expr: &Expr| self.needs(expr, ranges));
            let sides = if let [a, b] = &expr.args[..] { [needs(a), needs(b)] } else { [0, 0] };
            let (expr, all) = (Arc::new(expr), &needs);
            let (volatile, reaches_out) = (expr.is_volatile(), expr.reaches_out());
            let (restrictions, branches) =
                if self.clever && !volatile { restrictions(&expr, number, all) } else { Default::default() };
            nest.conditions.push(Condition {
                number,
                ties: ties.contains(&at),
                needs: all(&expr),
                expr,
                sides,
                volatile,
                reaches_out,
                restrictions,
                branches,
            });
        }
        Ok(nest)
    }

    fn leaf(
        &mut self,
        relation: Relation,
        conditions: &[Expr],
        ranges: &[Range<ColumnId>],
        runs: f64,
    ) -> Result<Leaf, Error> {
        let Relation { alias, columns, source, hints } = relation;
        let mut split = None;
        let rows = match source {
            Source::Table { table, lock } => Rows::Table { table, lock },
            Source::List(list) => {
                let (rows, plan) = (list.rows as f64, Plan::List(list, columns.start));
                Rows::Planned {
                    step: Step { plan, rows, cost: rows, setup: 0.0, sorted: false },
                    depends: Vec::new(),
                }
            }
            Source::Schema { name, heads } => {
                let schema = self.schema(name, &heads, columns.start, conditions);
                let rows = if schema.hints[1].is_some() { 10.0 } else { estimate::SCHEMA_ROWS };
                let plan = Plan::Schema(Arc::new(schema));
                Rows::Planned {
                    step: Step { plan, rows, cost: rows, setup: 0.0, sorted: false },
                    depends: Vec::new(),
                }
            }
            Source::Derived { set, inner, types, .. } => {
                let mut depends = Vec::new();
                set.any(&mut |expr| {
                    expr.columns(&mut |id| match self.frame.input(id) {
                        Some(input) => depends.extend(input.fixed.is_none().then_some(id)),
                        None => depends.extend((!inner.contains(&id)).then_some(id)),
                    });
                    false
                });
                depends.sort_unstable();
                depends.dedup();
                let outputs: Vec<Expr> =
                    columns.clone().zip(types).map(|(id, ty)| Expr::column(id, ty)).collect();
                // Planning the copy may remove uses of columns that the original still has.
                if depends.is_empty() && self.may_split() {
                    let uses = self.uses.clone();
                    if let Some((copy, needs)) = self.split(&set, &columns, conditions, ranges) {
                        split = Some((self.derived(copy, &alias, &outputs, super::CORRELATED_RUNS)?, needs));
                    }
                    self.uses = uses;
                }
                let runs = if depends.is_empty() { 1.0 } else { runs.max(super::CORRELATED_RUNS) };
                Rows::Planned { step: self.derived(*set, &alias, &outputs, runs)?, depends }
            }
        };
        Ok(Leaf { alias, columns, rows, hints, split })
    }

    /// Plans a derived table. The estimates are those of one run.
    fn derived(&mut self, set: Set, name: &str, outputs: &[Expr], runs: f64) -> Result<Step, Error> {
        let step = self.set(set, outputs, runs)?;
        let (rows, cost) = (step.rows / runs, step.cost / runs);
        let derived = Derived { input: step.plan, name: name.into(), rows, lateral: runs > 1.0 };
        Ok(Step { plan: Plan::Derived(Arc::new(derived)), rows, cost, ..step })
    }
}
