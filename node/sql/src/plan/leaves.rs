//! Plans how one table or derived table is joined: through a key for each row before it, or by a hash table.

use crate::plan::choice::{Choice, Sought};
use crate::plan::estimate::{HASH_ROW, SEEK, selectivity};
use crate::plan::graph::{Condition, Graph, Leaf, Mask, Rows};
use crate::plan::joins::{Step, Way, Wish, bridge};
use crate::plan::tree::{HashKey, Lookup, Plan, Scan};
use crate::plan::{Planner, filtered};
use std::sync::Arc;

/// A table is not hashed if its rows might exceed the memory of a statement. The unit is rows times columns.
const HASHED_CELLS_MAX: f64 = 1_500_000.0;
/// The conditions of a scan are tried on a sample only if it reads at least this many rows.
const SAMPLED_ROWS_MIN: f64 = 20.0;

/// The cost of the runs that happen.
fn paid(step: &Step, wish: Wish<'_>) -> f64 {
    step.setup + step.cost * (1.0 - wish.spared)
}

impl Planner<'_, '_> {
    /// Returns whether a leaf is a table that is read without locks.
    pub(super) fn is_plain(&self, leaf: &Leaf) -> bool {
        self.clever && self.reads_only && matches!(leaf.rows, Rows::Table { lock: None, .. })
    }

    /// Plans the reading of the leaf `at`. It takes the conditions that it evaluates itself out of `ready`.
    pub(super) fn leaf_step(
        &mut self,
        graph: &Graph,
        at: usize,
        known: Mask,
        ready: &mut Vec<&Condition>,
        way: Way,
        wish: Wish<'_>,
    ) -> Option<Step> {
        let (leaf, own) = (&graph.leaves[at], 1 << at);
        let keys: Vec<_> = (ready.iter().filter(|it| self.clever && it.needs != own))
            .filter_map(|it| {
                let (at, equality) = bridge(it, own)?;
                Some(HashKey {
                    own: it.expr.args[at].clone(),
                    sought: it.expr.args[1 - at].clone(),
                    equality,
                })
            })
            .collect();
        let (table, lock) = match &leaf.rows {
            Rows::Table { table, lock } => (table, lock.is_some()),
            Rows::Planned { .. } if way == Way::Ordered => return None,
            Rows::Planned { step, depends } => {
                return Some(self.planned(leaf, step, depends, keys, known, wish));
            }
        };
        let sought = Sought {
            table,
            hints: leaf.hints,
            first: leaf.columns.start,
            known,
            order: wish.order,
            ordered: way == Way::Ordered,
            plain: self.is_plain(leaf),
        };
        let choice = self.access(sought, ready)?;
        let (mut rest, keyed) = (ready.clone(), !choice.access.is_whole());
        // For a table that is read alone and to its end, the share of its rows that pass decides nothing.
        let samples =
            self.clever && (graph.leaves.len() > 1 || wish.wanted.is_some() && !wish.order.is_empty());
        let direct = self.scan(leaf, choice, &mut rest, samples, wish);
        // A read that locks should lock few rows.
        let keeps_key = lock || !self.reads_only || leaf.hints.forced;
        if wish.runs > 1.0 && !keys.is_empty() && way == Way::Cheapest && !(keeps_key && keyed) {
            let (mut local, joining): (Vec<_>, Vec<_>) =
                ready.iter().partition(|it| it.needs == own && !it.volatile);
            let choice = self.access(Sought { known: 0, order: &[], ..sought }, &local)?;
            let read = choice.rows;
            let mut once =
                self.scan(leaf, choice, &mut local, samples, Wish { runs: 1.0, ..Wish::default() });
            let Plan::Scan(scan) = &once.plan else { unreachable!("a table is scanned") };
            let columns = scan.columns.clone();
            let small = read * (columns.len() + 2) as f64 <= HASHED_CELLS_MAX;
            once.plan = filtered(once.plan, local.iter().map(|it| Arc::clone(&it.expr)).collect());
            let lookup = Lookup { input: once.plan.clone(), columns, keys, depends: Vec::new() };
            let mut step = hashed(&once, lookup, 1.0, wish);
            if small && (!keyed || paid(&step, wish) < paid(&direct, wish)) {
                if keyed {
                    // The key knows better how many rows are found. The conditions that stay will be counted again.
                    let share =
                        |list: &[&Condition]| list.iter().map(|it| selectivity(&it.expr)).product::<f64>();
                    step.rows = direct.rows * share(&rest) / share(&joining).max(f64::MIN_POSITIVE.sqrt());
                }
                *ready = joining;
                return Some(step);
            }
        }
        *ready = rest;
        Some(direct)
    }

    /// Plans the reading of a derived table, whose plan for one run is `step`.
    fn planned(
        &self,
        leaf: &Leaf,
        step: &Step,
        depends: &[usize],
        keys: Vec<HashKey>,
        known: Mask,
        wish: Wish<'_>,
    ) -> Step {
        let again = 10_f64.powi(keys.len() as i32);
        let whole = if wish.runs <= 1.0 {
            Step { sorted: wish.order.is_empty(), ..step.clone() }
        } else {
            let columns = leaf.columns.clone().filter(|id| self.uses[*id] > 0).collect();
            let lookup = Lookup { input: step.plan.clone(), columns, keys, depends: depends.to_vec() };
            hashed(step, lookup, if depends.is_empty() { 1.0 } else { wish.runs }, wish)
        };
        let Some((part, _)) = leaf.split.as_ref().filter(|(_, needs)| needs & !known == 0) else {
            return whole;
        };
        // The filter above counts the equalities once more, so that is undone.
        let (rows, cost) = (part.rows.min(2.0) * again * wish.runs, (part.cost + SEEK) * wish.runs);
        let parts = Step { rows, cost, sorted: wish.order.is_empty(), ..part.clone() };
        if paid(&parts, wish) < paid(&whole, wish) { parts } else { whole }
    }

    /// Plans a scan, which takes the conditions that it can evaluate out of `ready`.
    fn scan(
        &mut self,
        leaf: &Leaf,
        choice: Choice,
        ready: &mut Vec<&Condition>,
        samples: bool,
        wish: Wish<'_>,
    ) -> Step {
        let Rows::Table { table, lock } = &leaf.rows else { unreachable!("only a table is scanned") };
        let (first, key) = (leaf.columns.start, leaf.columns.end - 1);
        let filter: Vec<_> = ready.extract_if(.., |it| it.is_plain()).collect();
        // The conditions of the key are already in the estimate. Those that stay in `ready` will be counted again.
        let samples = samples && (choice.rows * wish.runs).min(self.rows_of(table)) >= SAMPLED_ROWS_MIN;
        let share: f64 = (filter.iter().filter(|it| !choice.access.uses(it.number)))
            .map(|it| if samples { self.share(table, first, it) } else { selectivity(&it.expr) })
            .product();
        let again: f64 =
            ready.iter().filter(|it| choice.access.uses(it.number)).map(|it| selectivity(&it.expr)).product();
        let mut tests = vec![0; leaf.columns.len()];
        for condition in &filter {
            condition.expr.columns(&mut |id| {
                if leaf.columns.contains(&id) {
                    tests[id - first] += 1;
                }
            });
        }
        let marks = |mark: &dyn Fn(usize) -> bool| {
            let mut marks: Vec<bool> = (0..key - first).map(mark).collect();
            marks.truncate(marks.iter().rposition(|it| *it).map_or(0, |at| at + 1));
            marks
        };
        let (rows, cost, setup, sorted) =
            (choice.rows * share / again, choice.cost, choice.setup(), choice.sorted);
        let stops = sorted || wish.order.is_empty();
        let scan = Scan {
            table: table.clone(),
            alias: leaf.alias.clone(),
            first,
            tested: marks(&|at| tests[at] > 0),
            wanted: marks(&|at| tests[at] == 0 && self.uses[first + at] > 0),
            columns: leaf.columns.clone().filter(|id| self.uses[*id] > tests[id - first]).collect(),
            key: (self.uses[key] > 0).then_some(key),
            access: choice.access,
            covering: choice.covering,
            leap: None,
            filter: filter.iter().map(|it| Arc::clone(&it.expr)).collect(),
            lock: *lock,
            wanted_rows: wish.wanted.filter(|_| stops).map(|wanted| wanted as usize),
            rows: choice.rows,
            share,
            hints: leaf.hints,
            ordered: sorted && !wish.order.is_empty(),
        };
        Step {
            plan: Plan::Scan(Arc::new(scan)),
            rows: rows * wish.runs,
            cost: cost * wish.runs,
            setup,
            sorted,
        }
    }
}

/// The step for a hash table over `input`, which is filled `fills` times.
fn hashed(input: &Step, lookup: Lookup, fills: f64, wish: Wish<'_>) -> Step {
    // Most joins find about one row for a key. The filter above counts the equalities once more, so that is undone.
    let found = match lookup.keys.len() {
        0 => input.rows,
        keys => input.rows.min(2.0) * 10_f64.powi(keys as i32),
    };
    let read = if lookup.keys.is_empty() { input.rows } else { 2.0 };
    let setup = input.setup + fills * (input.cost + input.rows * HASH_ROW);
    let plan = Plan::Lookup(Arc::new(lookup));
    Step { plan, rows: found * wish.runs, cost: (HASH_ROW + read) * wish.runs, setup, sorted: false }
}
