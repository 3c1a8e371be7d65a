//! The planner: turns a bound statement into a tree of operators.
//!
//! `rewrite`, `pushing` and `pruning` simplify the joins. `joins` orders them by estimated cost, and `choice` picks the key
//! of each table. `groups` and this file put the other clauses on top.
//! Invariant: a plan never changes, and gives the same rows whatever the estimates were. Each condition is evaluated
//! even if a key has already found the row by it.
//! Not here: the state of a run (`execute`).

pub(crate) mod access;
mod choice;
mod dependence;
mod equalities;
mod estimate;
pub(crate) mod explain;
mod fallback;
mod graph;
mod groups;
mod joins;
mod leaves;
mod pruning;
mod pushing;
mod rewrite;
mod schema;
pub(crate) mod spans;
pub(crate) mod tree;

use crate::bind::tree::{Answer, Block, Frame, Search, Set};
use crate::bind::{self, write::Effect};
use crate::expr::{ColumnId, Expr, Op};
use crate::program::Program;
use crate::session::env::Env;
use joins::{Step, Wish};
use plait_store::{Error, Value};
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use tree::{Compute, Distinct, Filter, Limit, Plan, Recursion, Sift, Sort, Windowed};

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
    /// For each column of the bound frame, the number of places that read it. It may be too high, but never too low.
    uses: Vec<u32>,
    /// The subqueries that the frame's expressions can have.
    subqueries: &'a [Subquery],
    /// True if the statement changes no rows.
    reads_only: bool,
    /// The keys of GROUP BY while the query of one table is planned, if all are columns of that table.
    group_keys: Vec<ColumnId>,
    /// The numbers of conditions so far, and of derived tables that were planned twice.
    conditions: usize,
    splits: usize,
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
    let explained = if let Effect::Explain(effect, _) = effect { effect } else { effect };
    let reads_only = matches!(explained, Effect::Query { .. });
    // The correlated subqueries of WHERE, each with the share of the rows that its condition lets pass.
    let mut shares = BTreeMap::new();
    for condition in block.joins.conditions.iter().filter(|it| reads_only && it.has_subquery()) {
        let share = estimate::selectivity(condition);
        condition.any(&mut |part| {
            shares.extend(if let Op::Subquery(at) = part.op { Some((at, share)) } else { None });
            false
        });
    }
    let mut frequent = Vec::new();
    for (at, bound) in subqueries.into_iter().enumerate() {
        let correlated = bound.frame.inputs.iter().any(|input| input.fixed.is_none());
        frequent.extend(shares.get(&at).filter(|_| correlated).map(|share| (at, share, bound.clone())));
        let runs = if correlated { CORRELATED_RUNS } else { 1.0 };
        planned.push(subquery(env, bound, &planned, reads_only, runs)?);
    }
    let wanted =
        matches!(effect, Effect::Query { receiver: crate::parse::syntax::Receiver::Variables(_), .. })
            .then_some(2.0);
    let (query, joined) = Planner::new(env, frame, &planned, reads_only).query(block, 1.0, wanted)?;
    // Only now is it known how often they run. For many runs, a hash table can be cheaper than a key.
    for (at, share, bound) in frequent {
        let runs = joined / share.max(0.01);
        if runs > 10.0 * CORRELATED_RUNS {
            planned[at] = subquery(env, bound, &planned[..at], reads_only, runs)?;
        }
    }
    Ok((query, Annex { subqueries: planned, functions, searches, lists }))
}

/// Plans a subquery, which can contain those in `inner`. Only a correlated one has more than one run.
fn subquery(
    env: &Env<'_>,
    bind::tree::Subquery { frame, block, answer }: bind::tree::Subquery,
    inner: &[Subquery],
    reads_only: bool,
    runs: f64,
) -> Result<Subquery, Error> {
    let wanted = match answer {
        Answer::Exists => Some(1.0),
        Answer::Value(_) => Some(2.0),
        Answer::Contains(_) => None,
    };
    let planner = Planner::new(env, frame, inner, reads_only);
    let volatile = block.any(&mut |expr| planner.varies(expr));
    let (query, _) = planner.query(block, runs, wanted)?;
    Ok(Subquery { query, answer, correlated: runs > 1.0 || volatile, volatile })
}

impl<'a, 'e> Planner<'a, 'e> {
    fn new(env: &'a Env<'e>, frame: Frame, subqueries: &'a [Subquery], reads_only: bool) -> Planner<'a, 'e> {
        let (uses, sample, clever) = (vec![0; frame.width], frame.sample(), env.vars.planner());
        let (group_keys, conditions, splits, estimates) = Default::default();
        Planner {
            env,
            frame,
            uses,
            subqueries,
            reads_only,
            group_keys,
            conditions,
            splits,
            sample,
            clever,
            estimates,
        }
    }

    /// Also returns the number of rows that its joins are expected to give.
    fn query(mut self, block: Block, runs: f64, wanted: Option<f64>) -> Result<(Query, f64), Error> {
        block.any(&mut |expr| {
            self.count(expr, 1);
            false
        });
        let (step, items) = self.block(block, Wish { runs, wanted, ..Wish::default() })?;
        Ok((Query { frame: self.frame, plan: step.plan, items }, self.estimates.joined))
    }

    /// Counts the columns of an expression that was added to the query (1), or removed from it (-1).
    fn count(&mut self, expr: &Expr, by: i32) {
        expr.columns(&mut |id| {
            if let Some(uses) = self.uses.get_mut(id) {
                *uses = uses.checked_add_signed(by).expect("a use that is removed was counted");
            }
        });
    }

    /// Like [`Expr::is_volatile`], but also looks into subqueries.
    fn varies(&self, expr: &Expr) -> bool {
        expr.is_volatile()
            || expr.any(&mut |part| matches!(part.op, Op::Subquery(at) if self.subqueries[at].volatile))
    }

    fn block(&mut self, mut block: Block, wish: Wish<'_>) -> Result<(Step, Vec<Expr>), Error> {
        self.rewrite(&mut block);
        let joins = std::mem::take(&mut block.joins);
        let own: Vec<Range<ColumnId>> =
            joins.relations().iter().map(|relation| relation.columns.clone()).collect();
        let graph = self.graph(joins, wish.runs)?;
        let count = |expr: &Expr| crate::execute::count(expr, &self.sample).map_or(f64::MAX, |n| n as f64);
        let skipped = block.offset.as_ref().map_or(0.0, count);
        let wanted = block.limit.as_ref().map(count).into_iter().chain(wish.wanted).reduce(f64::min);
        let stops = block.windows.is_empty() && !block.counts;
        let wish = Wish {
            wanted: wanted.filter(|_| stops).map(|wanted| wanted + skipped),
            straight: block.straight,
            ..wish
        };
        let (mut step, presorted) = if block.grouping.is_some() {
            let mut kept = self.read_by(block.late());
            kept.retain(|id| own.iter().any(|columns| columns.contains(id)));
            (self.grouped(&graph, &mut block, kept, wish), false)
        } else if block.windows.is_empty() {
            self.ungrouped(&graph, &mut block, wish)
        } else {
            (self.join(&graph, wish), false)
        };
        step.rows *=
            block.having.iter().map(|it| estimate::selectivity(it).powi(2)).product::<f64>().max(0.01);
        step.plan = self.late(step.plan, &mut block, presorted);
        step.cost += if block.order.is_empty() { 0.0 } else { step.rows * estimate::SORT_ROW };
        step.rows = wanted.map_or(step.rows, |wanted| step.rows.min(wanted * wish.runs));
        Ok((step, block.items))
    }

    /// Plans the joins of a block without groups and windows, and clears its `order` if they give it. Also returns whether
    /// they give just the order of its first key.
    fn ungrouped(&mut self, graph: &graph::Graph, block: &mut Block, wish: Wish<'_>) -> (Step, bool) {
        let wish = Wish { order: &block.order, ..wish };
        let mut step = self.join(graph, wish);
        if let Some(leaping) = if block.distinct { self.leaping_distinct(graph, block, wish) } else { None }
            && leaping.total(wish) < step.total(wish) + step.rows * estimate::HASH_ROW
        {
            step = leaping;
        }
        if step.sorted {
            block.order.clear();
        } else if let ([first, _, ..], Some(wanted), Some(_)) = (wish.order, wish.wanted, &block.limit)
            && first.expr.as_column().is_some()
        {
            let partly = Wish { order: std::slice::from_ref(first), wanted: Some(2.0 * wanted), ..wish };
            let other = self.join(graph, partly);
            if other.sorted && other.total(partly) < step.total(wish) {
                return (other, true);
            }
        }
        (step, false)
    }

    /// Adds the operators for the clauses that follow GROUP BY.
    fn late(&mut self, mut plan: Plan, block: &mut Block, presorted: bool) -> Plan {
        plan = computed(plan, std::mem::take(&mut block.early), false);
        plan = filtered(plan, std::mem::take(&mut block.having).into_iter().map(Arc::new).collect());
        while let Some(mut window) = block.windows.pop() {
            plan = self.settle(plan, window.exprs_mut(), |expr| expr.as_column().is_none());
            let columns = self.read_by(block.late().chain(window.exprs()));
            let keys: Vec<_> = window.partition.iter().chain(&window.order).cloned().collect();
            if !keys.is_empty() {
                plan = Plan::Sort(Arc::new(Sort {
                    input: plan,
                    keys,
                    columns: columns.clone(),
                    top: None,
                    presorted: false,
                }));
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
            plan = Plan::Sort(Arc::new(Sort { input: plan, keys, columns, top, presorted }));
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

    /// Plans queries that put their items into `columns`.
    fn set(&mut self, set: Set, columns: &[Expr], runs: f64) -> Result<Step, Error> {
        Ok(match set {
            Set::Block(block) => {
                let rounds = !block.keeps_digits;
                let (step, items) = self.block(*block, Wish { runs, ..Wish::default() })?;
                let ids = columns.iter().filter_map(Expr::as_column);
                Step { plan: computed(step.plan, ids.zip(items).collect(), rounds), ..step }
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

fn computed(input: Plan, values: Vec<(ColumnId, Expr)>, rounds: bool) -> Plan {
    if values.is_empty() { input } else { Plan::Compute(Arc::new(Compute { input, values, rounds })) }
}

fn filtered(input: Plan, conditions: Vec<Arc<Expr>>) -> Plan {
    if conditions.is_empty() { input } else { Plan::Filter(Arc::new(Filter { input, conditions })) }
}
