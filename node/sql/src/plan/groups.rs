//! Plans GROUP BY and DISTINCT.
//!
//! Rows are grouped in a hash table, unless a key has them in the order of their groups. Then each group is returned when
//! it ends, and a LIMIT stops the scan. If a group's first row says all about it, the scan leaps to the next group.

use crate::bind::tree::{Block, Fold, Grouping};
use crate::expr::{ColumnId, Expr, Op, SortKey, Type};
use crate::function::operators::Comparison;
use crate::plan::access::Access;
use crate::plan::dependence::Dependence;
use crate::plan::graph::Graph;
use crate::plan::joins::{Step, Wish};
use crate::plan::tree::{Group, Leap, Limit, Plan, Scan};
use crate::plan::{Planner, estimate, filtered};
use plait_store::Collation;
use std::sync::Arc;

/// The number of rows that a group is assumed to have.
const GROUP_ROWS: f64 = 4.0;

fn ascending(expr: &Expr) -> SortKey {
    SortKey { expr: expr.clone(), descending: false }
}

/// The scan of a plan that has nothing else but conditions on constants.
fn sole_scan(plan: &mut Plan) -> Option<&mut Scan> {
    match plan {
        Plan::Scan(scan) => Some(Arc::make_mut(scan)),
        Plan::Join(sides) if matches!(&sides[0], Plan::Filter(it) if matches!(it.input, Plan::One)) => {
            sole_scan(&mut Arc::make_mut(sides)[1])
        }
        _ => None,
    }
}

impl Planner<'_, '_> {
    /// Plans the joins and the groups of a block, and leaves in its `order` what remains to be sorted. `kept` are the
    /// columns that are taken from a group's first row.
    pub(super) fn grouped(
        &mut self,
        graph: &Graph,
        block: &mut Block,
        kept: Vec<ColumnId>,
        wish: Wish<'_>,
    ) -> Step {
        let grouping = block.grouping.clone().expect("the caller has looked");
        let unordered = Wish { order: &[], wanted: None, ..wish };
        if let Some(step) = if kept.is_empty() { self.extremes(graph, &grouping, unordered) } else { None } {
            return step;
        }
        let by_columns =
            grouping.rollup.is_none() && grouping.keys.iter().all(|(_, key)| key.as_column().is_some());
        // `ORDER BY NULL` asks for no order.
        let any_order = matches!(&block.order[..], [key] if key.expr.as_constant().is_some())
            && grouping.rollup.is_none();
        let usual_order = if any_order { Vec::new() } else { group_order(&grouping) };
        block.order.retain(|key| key.expr.as_constant().is_none());
        if !by_columns || !self.clever {
            block.order.extend(usual_order);
            let step = self.join(graph, unordered);
            return self.group(step, grouping, kept, false);
        }
        let asked = asked_order(graph, block, &grouping);
        // A key orders an ENUM by the names of its members, and GROUP BY by their numbers.
        let as_usual =
            block.windows.is_empty() && grouping.keys.iter().all(|(_, key)| key.ty.members.is_none());
        let finished = asked.is_some() && as_usual;
        let mut order =
            asked.unwrap_or_else(|| grouping.keys.iter().map(|(_, key)| ascending(key)).collect());
        if graph.leaves.len() > 1 {
            // A key of the first table gives the order of the columns that follow from it.
            let mut known = Dependence::new(graph);
            order.retain(|key| {
                key.expr.as_column().filter(|id| !known.knows(*id)).map(|id| known.add(id)).is_some()
            });
        }
        let wanted = wish.wanted.filter(|_| finished && !order.is_empty()).map(|groups| groups * GROUP_ROWS);
        let wish = Wish { order: &order, wanted, hashes: true, ..wish };
        if let [leaf] = &graph.leaves[..] {
            let keys =
                grouping.keys.iter().map(|(_, key)| key.as_column().filter(|id| leaf.columns.contains(id)));
            self.group_keys = keys.collect::<Option<_>>().unwrap_or_default();
        }
        let mut step = self.join(graph, wish);
        if let Some(leaping) =
            if kept.is_empty() { self.leaping_groups(graph, &grouping, wish) } else { None }
            && leaping.total(wish) < step.total(wish)
        {
            step = leaping;
        }
        self.group_keys.clear();
        let sorted = step.sorted && !order.is_empty();
        if sorted && finished {
            block.order.clear();
        } else if !(sorted && as_usual) {
            block.order.extend(usual_order);
        }
        self.group(step, grouping, kept, sorted)
    }

    /// With `sorted`, the rows of each group are next to each other.
    fn group(&mut self, mut step: Step, mut grouping: Grouping, kept: Vec<ColumnId>, sorted: bool) -> Step {
        let Grouping { keys, aggregates, .. } = &mut grouping;
        let args = aggregates.iter_mut().flat_map(|(_, aggregate)| aggregate.exprs_mut());
        let exprs = keys.iter_mut().map(|(_, key)| key).chain(args);
        let input = self.settle(step.plan, exprs, |expr| expr.reaches_out() || expr.is_volatile());
        step.cost += step.rows * if sorted { 1.0 } else { estimate::HASH_ROW };
        step.rows = if grouping.keys.is_empty() { 1.0 } else { (step.rows / GROUP_ROWS).max(1.0) };
        Step { plan: Plan::Group(Arc::new(Group { input, grouping, kept, sorted })), sorted: false, ..step }
    }

    /// Plans a query that has only MIN and MAX, if each is the first row of a key.
    fn extremes(&mut self, graph: &Graph, grouping: &Grouping, wish: Wish<'_>) -> Option<Step> {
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
            let step = self.group(step, one, Vec::new(), false);
            all = Some(match all {
                None => step,
                Some(before) => Step { plan: before.plan.then(step.plan), ..step },
            });
        }
        all
    }

    /// Plans the rows for groups whose aggregates ignore duplicates: those with DISTINCT, and MIN and MAX of one column.
    /// The step has the order of `wish` if it says so.
    fn leaping_groups(&mut self, graph: &Graph, grouping: &Grouping, wish: Wish<'_>) -> Option<Step> {
        let mut order = wish.order.to_vec();
        let descending = order.last().is_some_and(|key| key.descending);
        let mut ends: Vec<SortKey> = Vec::new();
        for (_, aggregate) in &grouping.aggregates {
            match aggregate.fold {
                Fold::Min | Fold::Max => {
                    let end =
                        SortKey { expr: aggregate.args[0].clone(), descending: aggregate.fold == Fold::Max };
                    if !ends.iter().all(|other| other.expr.same(&end.expr)) {
                        return None;
                    }
                    ends.retain(|other| other.descending != end.descending);
                    ends.push(end);
                }
                Fold::Count | Fold::Sum | Fold::Avg if aggregate.distinct => {
                    order.extend(aggregate.args.iter().map(|arg| SortKey { descending, ..ascending(arg) }))
                }
                _ => return None,
            }
        }
        if ends.is_empty() {
            return self.leaping(graph, &order, None, wish);
        }
        let mut steps = Vec::new();
        for end in &ends {
            order.iter_mut().for_each(|key| key.descending = end.descending);
            steps.push(self.leaping(graph, &order, Some(end), wish)?);
        }
        Some(match &steps[..] {
            [step] => {
                let sorted = wish.order.iter().all(|key| key.descending == ends[0].descending);
                Step { sorted, ..step.clone() }
            }
            _ => Step::sum(&steps, Plan::Append(steps.iter().map(|step| step.plan.clone()).collect())),
        })
    }

    /// Plans the rows for a DISTINCT of columns, if a scan can leap over the duplicates.
    pub(super) fn leaping_distinct(&mut self, graph: &Graph, block: &Block, wish: Wish<'_>) -> Option<Step> {
        if !block.early.is_empty() || !block.having.is_empty() {
            return None;
        }
        let descending = wish.order.last().is_some_and(|key| key.descending);
        let items = block.items.iter().map(|item| SortKey { descending, ..ascending(item) });
        self.leaping(graph, &wish.order.iter().cloned().chain(items).collect::<Vec<_>>(), None, wish)
    }

    /// Plans a scan of one table that returns at least the first row for each value of the columns in `order`. With
    /// `end`, that row is the first by this column among those that have a value in it.
    fn leaping(
        &mut self,
        graph: &Graph,
        order: &[SortKey],
        end: Option<&SortKey>,
        wish: Wish<'_>,
    ) -> Option<Step> {
        let all: Vec<SortKey> = order.iter().chain(end).cloned().collect();
        let [leaf] = &graph.leaves[..] else { return None };
        if !self.is_plain(leaf) || all.iter().any(|key| key.expr.as_column().is_none()) {
            return None;
        }
        let mut step = self.join(graph, Wish { order: &all, wanted: Some(1.0), ..wish });
        let scan = sole_scan(&mut step.plan).filter(|_| step.sorted)?;
        let Access::Key { path, .. } = &scan.access else { return None };
        let place = |key: &SortKey| {
            let mut parts = path.parts(&scan.table.info);
            parts.position(|part| part.prefix == 0 && Some(scan.first + part.column) == key.expr.as_column())
        };
        // A column that the key lacks has one value, or follows from those before it.
        let parts = order.iter().filter_map(place).max()? + 1;
        let groups = (scan.rows / self.per_value(&scan.table, scan.first, path.index, parts)).max(1.0);
        let share = (groups / (scan.rows * scan.share)).min(1.0);
        scan.leap = Some(Leap { parts, present: end.and_then(|end| end.expr.as_column()) });
        scan.rows = groups;
        step.rows = groups * wish.runs;
        step.cost = step.cost * share + step.rows * estimate::LEAP;
        Some(step)
    }
}

/// An order of the rows that keeps each group together, and gives the groups the order of ORDER BY. `None` if ORDER BY
/// reads more than the keys of the groups and the columns that follow from them.
fn asked_order(graph: &Graph, block: &Block, grouping: &Grouping) -> Option<Vec<SortKey>> {
    let mut known = Dependence::new(graph);
    grouping.keys.iter().filter_map(|(_, key)| key.as_column()).for_each(|id| known.add(id));
    let mut order = Vec::new();
    for SortKey { expr, descending } in &block.order {
        let id = expr.as_column()?;
        let key = grouping.keys.iter().find(|(column, _)| *column == id).map(|(_, key)| key);
        order.push(SortKey {
            expr: key.or(known.knows(id).then_some(expr))?.clone(),
            descending: *descending,
        });
    }
    // Ties are in the order of the keys. Only the gain of a LIMIT is worth reversing it.
    let descending = block.limit.is_some() && order.last().is_some_and(|key| key.descending);
    order.extend(grouping.keys.iter().map(|(_, key)| SortKey { descending, ..ascending(key) }));
    Some(order)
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
