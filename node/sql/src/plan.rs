//! The planner: turns a bound statement into a tree of operators.
//!
//! `rewrite` simplifies the joins. `joins` orders them by estimated cost, and `access` chooses the key of each table.
//! This file puts the other clauses on top.
//! Invariant: a plan never changes, and gives the same rows whatever the estimates were. Each condition is evaluated
//! even if a key has already found the row by it.
//! Not here: the state of a run (`execute`).

pub(crate) mod access;
mod estimate;
pub(crate) mod explain;
mod graph;
mod joins;
mod rewrite;
pub(crate) mod spans;
pub(crate) mod tree;

use crate::bind::tree::{Answer, Block, Fold, Frame, Grouping, Search, Set};
use crate::bind::{self, write::Effect};
use crate::expr::{ColumnId, Expr, Op, SortKey, Type};
use crate::function::operators::Comparison;
use crate::program::Program;
use crate::session::env::Env;
use joins::{Step, Wish};
use plait_store::{Collation, Error, Value};
use std::ops::Range;
use std::sync::Arc;
use tree::{Compute, Distinct, Filter, Group, Limit, Plan, Recursion, Sift, Sort, Windowed};

/// The number of rows for which a correlated subquery is assumed to run.
const CORRELATED_RUNS: f64 = 100.0;

/// A query that is ready to run.
#[derive(Debug)]
pub struct Query {
    pub frame: Frame,
    pub plan: Plan,
    /// What is returned for each row.
    pub items: Vec<Expr>,
}

#[derive(Debug)]
pub struct Subquery {
    pub query: Query,
    pub answer: Answer,
    /// True if its inputs differ between the rows of the query around it.
    pub correlated: bool,
    /// True if it may answer differently for the same inputs.
    pub volatile: bool,
}

/// The parts of a statement to which its expressions refer by number.
#[derive(Debug, Default)]
pub struct Annex {
    pub subqueries: Vec<Subquery>,
    pub functions: Vec<Arc<Program>>,
    pub searches: Vec<Search>,
    pub lists: usize,
}

/// Plans the queries of one frame.
struct Planner<'a, 'e> {
    env: &'a Env<'e>,
    frame: Frame,
    /// For each column of the bound frame, whether anything reads it.
    used: Vec<bool>,
    /// See [`Frame::sample`].
    sample: Vec<Value>,
    /// False if the session has switched the planner off: tables are then scanned whole, in the written order.
    clever: bool,
    estimates: estimate::Estimates,
}

/// Plans a statement.
pub fn statement(
    env: &Env<'_>,
    frame: Frame,
    block: Block,
    effect: &Effect,
    annex: bind::Annex,
) -> Result<(Query, Annex), Error> {
    let bind::Annex { subqueries, functions, searches, lists } = annex;
    let mut planned = Vec::with_capacity(subqueries.len());
    for bind::tree::Subquery { frame, block, answer } in subqueries {
        let correlated = frame.inputs.iter().any(|input| input.fixed.is_none());
        let wanted = match answer {
            Answer::Exists => Some(1.0),
            Answer::Value(_) => Some(2.0),
            Answer::Contains(_) => None,
        };
        let runs = if correlated { CORRELATED_RUNS } else { 1.0 };
        let volatile = block.any(&mut Expr::is_volatile);
        let query = query(env, frame, block, runs, wanted)?;
        planned.push(Subquery { query, answer, correlated: correlated || volatile, volatile });
    }
    let wanted =
        matches!(effect, Effect::Query { receiver: crate::parse::syntax::Receiver::Variables(_), .. })
            .then_some(2.0);
    let query = query(env, frame, block, 1.0, wanted)?;
    Ok((query, Annex { subqueries: planned, functions, searches, lists }))
}

fn query(env: &Env<'_>, frame: Frame, block: Block, runs: f64, wanted: Option<f64>) -> Result<Query, Error> {
    let mut used = vec![false; frame.width];
    block.any(&mut |expr| {
        expr.columns(&mut |id| used[id] = true);
        false
    });
    let (sample, clever) = (frame.sample(), env.vars.planner());
    let mut planner = Planner { env, frame, used, sample, clever, estimates: Default::default() };
    let (step, items) = planner.block(block, Wish { runs, wanted, ..Wish::default() })?;
    Ok(Query { frame: planner.frame, plan: step.plan, items })
}

impl Planner<'_, '_> {
    fn block(&mut self, mut block: Block, wish: Wish<'_>) -> Result<(Step, Vec<Expr>), Error> {
        let mut joins = std::mem::take(&mut block.joins);
        self.rewrite(&mut joins);
        let own: Vec<Range<ColumnId>> =
            joins.relations().iter().map(|relation| relation.columns.clone()).collect();
        let graph = self.graph(joins, wish.runs)?;
        let count = |expr: &Expr| crate::execute::count(expr, &self.sample).map_or(f64::MAX, |n| n as f64);
        let skipped = block.offset.as_ref().map_or(0.0, count);
        let wanted = block.limit.as_ref().map(count).into_iter().chain(wish.wanted).reduce(f64::min);
        let streams = block.grouping.is_none() && block.windows.is_empty();
        let runs = wish.runs;
        let wish = Wish {
            order: if streams { &block.order } else { &[] },
            wanted: wanted.filter(|_| streams && !block.counts).map(|wanted| wanted + skipped),
            straight: block.straight,
            ..wish
        };
        let mut step = match &block.grouping {
            None => self.join(&graph, wish),
            Some(grouping) => {
                let mut kept = self.read_by(block.late());
                kept.retain(|id| own.iter().any(|columns| columns.contains(id)));
                let extremes = if kept.is_empty() { self.extremes(&graph, grouping, wish) } else { None };
                extremes.unwrap_or_else(|| {
                    let step = self.join(&graph, wish);
                    self.group(step, grouping.clone(), kept)
                })
            }
        };
        if step.sorted && streams {
            block.order.clear();
        }
        block.order.extend(block.grouping.iter().flat_map(group_order));
        step.plan = self.late(step.plan, &mut block);
        step.cost += if block.order.is_empty() { 0.0 } else { step.rows * estimate::SORT_ROW };
        step.rows = wanted.map_or(step.rows, |wanted| step.rows.min(wanted * runs));
        Ok((step, block.items))
    }

    /// Adds the operators for the clauses that follow GROUP BY.
    fn late(&mut self, mut plan: Plan, block: &mut Block) -> Plan {
        plan = computed(plan, std::mem::take(&mut block.early), false);
        plan = filtered(plan, std::mem::take(&mut block.having).into_iter().map(Arc::new).collect());
        while let Some(mut window) = block.windows.pop() {
            plan = self.settle(plan, window.exprs_mut(), |expr| expr.as_column().is_none());
            let columns = self.read_by(block.late().chain(window.exprs()));
            let keys: Vec<_> = window.partition.iter().chain(&window.order).cloned().collect();
            if !keys.is_empty() {
                plan = Plan::Sort(Arc::new(Sort { input: plan, keys, columns: columns.clone(), top: None }));
            }
            plan = Plan::Window(Arc::new(Windowed { input: plan, window, columns }));
        }
        if block.distinct {
            plan = self.settle(plan, block.items.iter_mut(), |expr| expr.as_column().is_none());
            plan = Plan::Distinct(Arc::new(Distinct { input: plan, keys: block.items.clone() }));
        }
        if !block.order.is_empty() {
            plan = self.settle(plan, block.order.iter_mut().map(|key| &mut key.expr), Expr::reaches_out);
            let top =
                block.limit.clone().filter(|_| !block.counts).map(|limit| (limit, block.offset.clone()));
            let (keys, columns) = (block.order.clone(), self.read_by(block.items.iter()));
            plan = Plan::Sort(Arc::new(Sort { input: plan, keys, columns, top }));
        }
        if block.limit.is_some() || block.offset.is_some() {
            let (limit, offset, counts) = (block.limit.take(), block.offset.take(), block.counts);
            plan = Plan::Limit(Arc::new(Limit { input: plan, limit, offset, counts }));
        }
        plan
    }

    /// The columns that an operator must keep for these expressions.
    fn read_by<'x>(&self, exprs: impl Iterator<Item = &'x Expr>) -> Vec<ColumnId> {
        let mut columns = Vec::new();
        exprs.for_each(|expr| expr.columns(&mut |id| columns.push(id)));
        columns.retain(|id| self.frame.input(*id).is_none());
        columns.sort_unstable();
        columns.dedup();
        columns
    }

    /// Moves the expressions for which `moves` holds into columns. Operators that hold rows evaluate only expressions
    /// that cannot pause.
    fn settle<'x>(
        &mut self,
        input: Plan,
        exprs: impl Iterator<Item = &'x mut Expr>,
        moves: fn(&Expr) -> bool,
    ) -> Plan {
        let mut values = Vec::new();
        for expr in exprs.filter(|expr| moves(expr)) {
            let column = Expr::column(self.frame.add(1).start, expr.ty.clone());
            values.push((self.frame.width - 1, std::mem::replace(expr, column)));
        }
        computed(input, values, false)
    }

    fn group(&mut self, mut step: Step, mut grouping: Grouping, kept: Vec<ColumnId>) -> Step {
        let Grouping { keys, aggregates, .. } = &mut grouping;
        let args = aggregates.iter_mut().flat_map(|(_, aggregate)| aggregate.exprs_mut());
        let exprs = keys.iter_mut().map(|(_, key)| key).chain(args);
        let input = self.settle(step.plan, exprs, |expr| expr.reaches_out() || expr.is_volatile());
        step.setup += step.cost + step.rows * estimate::HASH_ROW;
        step.rows = if grouping.keys.is_empty() { 1.0 } else { (step.rows / 2.0).max(1.0) };
        Step {
            plan: Plan::Group(Arc::new(Group { input, grouping, kept })),
            cost: step.rows,
            sorted: false,
            ..step
        }
    }

    /// Plans a query that has only MIN and MAX, if each is the first row of a key.
    fn extremes(&mut self, graph: &graph::Graph, grouping: &Grouping, wish: Wish<'_>) -> Option<Step> {
        if !grouping.keys.is_empty() || grouping.aggregates.len() > 4 || graph.leaves.len() != 1 {
            return None;
        }
        let mut all: Option<Step> = None;
        for (column, aggregate) in &grouping.aggregates {
            let expr = aggregate.args.first().filter(|arg| arg.as_column().is_some())?.clone();
            let descending = [Fold::Min, Fold::Max].iter().position(|fold| *fold == aggregate.fold)? == 1;
            let present = Expr::test(Op::IsNull, vec![expr.clone()]).negated(true);
            let order = [SortKey { expr, descending }];
            let mut step = Some(self.join(graph, Wish { order: &order, wanted: Some(1.0), ..wish }))
                .filter(|it| it.sorted)?;
            let input = filtered(step.plan, vec![Arc::new(present)]);
            step.plan = Plan::Limit(Arc::new(Limit {
                input,
                limit: Some(Expr::int(1)),
                offset: None,
                counts: false,
            }));
            (step.cost, step.rows) = (0.0, 1.0);
            let one =
                Grouping { keys: Vec::new(), aggregates: vec![(*column, aggregate.clone())], rollup: None };
            let step = self.group(step, one, Vec::new());
            all = Some(match all {
                None => step,
                Some(before) => Step { plan: before.plan.then(step.plan), ..step },
            });
        }
        all
    }

    /// Plans queries that put their items into `columns`.
    fn set(&mut self, set: Set, columns: &[Expr], runs: f64) -> Result<Step, Error> {
        Ok(match set {
            Set::Block(block) => {
                let (step, items) = self.block(*block, Wish { runs, ..Wish::default() })?;
                let ids = columns.iter().filter_map(Expr::as_column);
                Step { plan: computed(step.plan, ids.zip(items).collect(), true), ..step }
            }
            Set::Append(sets) => {
                let steps = sets
                    .into_iter()
                    .map(|set| self.set(set, columns, runs))
                    .collect::<Result<Vec<_>, _>>()?;
                Step::sum(&steps, Plan::Append(steps.iter().map(|step| step.plan.clone()).collect()))
            }
            Set::Distinct(set) => {
                let step = self.set(*set, columns, runs)?;
                Step {
                    plan: Plan::Distinct(Arc::new(Distinct { input: step.plan, keys: columns.to_vec() })),
                    ..step
                }
            }
            Set::Sift { sides, common, all } => {
                let [left, right] = *sides;
                let steps = [self.set(left, columns, runs)?, self.set(right, columns, runs)?];
                let sides = steps.clone().map(|step| step.plan);
                Step::sum(&steps, Plan::Sift(Arc::new(Sift { sides, keys: columns.to_vec(), common, all })))
            }
            Set::Recursion { anchor, step, previous, distinct } => {
                let steps =
                    [self.set(*anchor, columns, runs)?, self.set(*step, columns, runs * CORRELATED_RUNS)?];
                let [anchor, step] = steps.clone().map(|step| step.plan);
                let recursion = Recursion { anchor, step, columns: columns.to_vec(), previous, distinct };
                Step::sum(&steps, Plan::Recursion(Arc::new(recursion)))
            }
        })
    }
}

/// The order in which groups are returned where ORDER BY leaves it open: that of their keys, as in MariaDB. A row of
/// ROLLUP follows the rows that it sums up.
fn group_order(grouping: &Grouping) -> Vec<SortKey> {
    let mut order = Vec::new();
    for (at, (column, key)) in grouping.keys.iter().enumerate() {
        if let Some(level) = grouping.rollup {
            let sides = vec![Expr::column(level, Type::truth()), Expr::int(at as i64)];
            order.push(Expr::test(Op::Compare(Comparison::LessEq, Collation::default()), sides));
        }
        let value = Expr::column(*column, key.ty.clone());
        order.push(match key.ty.members.clone() {
            Some(members) => Expr::new(Op::Member(members), vec![value], Type::truth()),
            None => value,
        });
    }
    order.into_iter().map(|expr| SortKey { expr, descending: false }).collect()
}

fn computed(input: Plan, values: Vec<(ColumnId, Expr)>, rounds: bool) -> Plan {
    if values.is_empty() { input } else { Plan::Compute(Arc::new(Compute { input, values, rounds })) }
}

fn filtered(input: Plan, conditions: Vec<Arc<Expr>>) -> Plan {
    if conditions.is_empty() { input } else { Plan::Filter(Arc::new(Filter { input, conditions })) }
}
