//! The order of joins.
//!
//! Each promising table is tried as the first. After it, the member that is cheapest and adds the fewest rows comes
//! next. A semi-join either tests each row, or comes first and gives its distinct values to the keys of the other tables.
//! Not here: how one table is joined (`leaves`).

use crate::expr::equality::Equality;
use crate::expr::{ColumnId, Op, SortKey};
use crate::function::operators::Comparison;
use crate::plan::estimate::{HASH_ROW, SORT_ROW, selectivity};
use crate::plan::graph::{Condition, Graph, Kind, Mask, Member, Nest, OUTSIDE};
use crate::plan::tree::{Distinct, Exists, Optional, Plan};
use crate::plan::{Planner, fallback, filtered};
use std::sync::Arc;

/// At most this many members are tried as the first of a nest.
const STARTS_MAX: usize = 6;
/// After this many tries in one statement, the remaining members are ordered without estimates (`fallback`).
const TRIES_MAX: usize = 5_000;
/// What one more row is assumed to cost the members that follow.
const ROW_AHEAD: f64 = 8.0;

/// A plan with its estimates. `rows` and `cost` are sums over all its runs.
#[derive(Debug, Clone)]
pub struct Step {
    pub plan: Plan,
    pub rows: f64,
    pub cost: f64,
    /// The cost that is paid once, before the first row.
    pub setup: f64,
    /// True if the rows come in the order that was wished for.
    pub sorted: bool,
}

/// What is known about the use of a plan.
#[derive(Debug, Default, Clone, Copy)]
pub struct Wish<'a> {
    /// How often it runs. More than 1 means that it may run again, even if that is not expected.
    pub runs: f64,
    /// After how many rows each run stops.
    pub wanted: Option<f64>,
    pub order: &'a [SortKey],
    /// True if rows without that order are grouped in a hash table, and not sorted.
    pub hashes: bool,
    pub straight: bool,
    /// The share of the runs that does not happen, because the query stops early.
    pub spared: f64,
}

/// A join of some members of a nest.
#[derive(Clone)]
struct Partial<'g> {
    step: Step,
    /// The leaves whose rows are known.
    known: Mask,
    members: Vec<&'g Member>,
    conditions: Vec<&'g Condition>,
    /// True once it has a member.
    begun: bool,
}

/// How a member is joined.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    Cheapest,
    /// Through a key that has the order that was wished for.
    Ordered,
    /// A semi-join that comes first.
    Driving,
}

impl Step {
    /// The estimates of several steps that all run.
    pub fn sum(steps: &[Step], plan: Plan) -> Step {
        let sum = |part: fn(&Step) -> f64| steps.iter().map(part).sum();
        Step {
            plan,
            rows: sum(|it| it.rows),
            cost: sum(|it| it.cost),
            setup: sum(|it| it.setup),
            sorted: false,
        }
    }

    /// The cost of getting what was wished for.
    pub fn total(&self, wish: Wish<'_>) -> f64 {
        let each = if self.sorted {
            0.0
        } else if wish.hashes {
            HASH_ROW
        } else {
            SORT_ROW
        };
        self.setup + (self.cost * self.share(wish) + self.rows * each) * (1.0 - wish.spared)
    }

    /// The share of the rows that is read before the query stops.
    fn share(&self, wish: Wish<'_>) -> f64 {
        // Twice as many, because the wanted rows may not be spread evenly.
        let share = |wanted: f64| (2.0 * wanted * wish.runs / self.rows).min(1.0);
        wish.wanted.filter(|_| self.sorted).map_or(1.0, share)
    }
}

impl<'g> Partial<'g> {
    /// Takes the conditions that can be evaluated once these leaves are known too.
    fn ready(&mut self, own: Mask) -> Vec<&'g Condition> {
        let (known, last) = (self.known | own, self.members.is_empty());
        let mut ready: Vec<_> =
            self.conditions.extract_if(.., |it| it.needs & !known == 0 && (last || !it.volatile)).collect();
        // The known values of a set are equal already, so a new column is compared with just one: a constant if there is one.
        let mut tied: Vec<(Option<ColumnId>, &Condition)> = Vec::new();
        let column = |it: &Condition| {
            it.ties.then(|| bridge(it, own)).flatten().map(|(at, _)| it.expr.args[at].as_column())
        };
        ready.iter().for_each(|it| tied.extend(column(it).map(|column| (column, *it))));
        tied.sort_by_key(|(column, it)| (*column, it.needs));
        tied.dedup_by_key(|(column, _)| *column);
        ready.retain(|it| column(it).is_none() || tied.iter().any(|(_, kept)| kept.number == it.number));
        ready
    }

    fn filter(&mut self, conditions: &[&Condition]) {
        self.step.rows *= conditions.iter().map(|it| selectivity(&it.expr)).product::<f64>();
        let plan = std::mem::replace(&mut self.step.plan, Plan::One);
        self.step.plan = filtered(plan, conditions.iter().map(|it| Arc::clone(&it.expr)).collect());
    }

    /// Returns whether a condition joins a member to the leaves that are known.
    fn reaches(&self, member: &Member) -> bool {
        let joins = |needs: Mask| needs & self.known != 0 && needs & !self.known == member.own;
        member.needs != 0 || self.conditions.iter().any(|it| joins(it.needs))
    }

    fn score(&self) -> f64 {
        self.step.setup + self.step.cost + self.step.rows * ROW_AHEAD
    }
}

/// The equality, if a condition is one between something of the leaves `own` and something of others. Also tells which
/// operand is the former.
pub(super) fn bridge(condition: &Condition, own: Mask) -> Option<(usize, Equality)> {
    let Op::Compare(Comparison::Eq, collation) = condition.expr.op else { return None };
    let inside = |at: usize| condition.sides[at] != 0 && condition.sides[at] & !own == 0;
    let at = (0..2).find(|at| inside(*at) && condition.sides[1 - at] & own == 0)?;
    let args = &condition.expr.args;
    (!condition.volatile && !condition.reaches_out)
        .then(|| (at, Equality::of(&args[0].ty, &args[1].ty, collation)))
}

impl Planner<'_, '_> {
    pub(super) fn join(&mut self, graph: &Graph, wish: Wish<'_>) -> Step {
        let step =
            self.order(graph, &graph.root.members, graph.root.conditions.iter().collect(), OUTSIDE, wish);
        self.estimates.joined = step.rows * step.share(wish);
        step
    }

    /// Joins members that can use the rows of the leaves `known`.
    fn order<'g>(
        &mut self,
        graph: &Graph,
        members: &'g [Member],
        conditions: Vec<&'g Condition>,
        known: Mask,
        wish: Wish<'_>,
    ) -> Step {
        let step =
            Step { plan: Plan::One, rows: wish.runs, cost: 0.0, setup: 0.0, sorted: wish.order.is_empty() };
        let mut start = Partial { step, known, members: members.iter().collect(), conditions, begun: false };
        let ready = start.ready(0);
        start.filter(&ready);
        start.step.rows = wish.runs;
        let mut starts = Vec::new();
        for at in self.candidates(graph, &start, wish) {
            let ways: &[Way] = match start.members[at].kind {
                Kind::Leaf(_) if self.clever && !wish.order.is_empty() => &[Way::Cheapest, Way::Ordered],
                _ => &[Way::Cheapest],
            };
            starts.extend(ways.iter().filter_map(|way| self.extend(graph, &start, at, *way, wish)));
        }
        for at in (0..start.members.len()).filter(|_| self.chooses(wish)).collect::<Vec<_>>() {
            starts.extend(self.extend(graph, &start, at, Way::Driving, wish));
        }
        // A start that gives the order is kept, however dear it is alone.
        let ordered = |it: &Partial<'_>| it.step.sorted && !wish.order.is_empty();
        starts.sort_by(|a, b| ordered(b).cmp(&ordered(a)).then(a.score().total_cmp(&b.score())));
        starts.truncate(STARTS_MAX);
        let whole = starts.into_iter().map(|partial| self.complete(graph, partial, wish));
        whole.min_by(|a, b| a.total(wish).total_cmp(&b.total(wish))).unwrap_or(start.step)
    }

    fn chooses(&self, wish: Wish<'_>) -> bool {
        self.clever && !wish.straight && self.estimates.tries < TRIES_MAX
    }

    /// The members that may come next.
    fn candidates(&self, graph: &Graph, partial: &Partial<'_>, wish: Wish<'_>) -> Vec<usize> {
        if self.clever && !wish.straight && self.estimates.tries >= TRIES_MAX {
            return Vec::from_iter(fallback::closest(
                graph,
                &partial.members,
                &partial.conditions,
                partial.known,
            ));
        }

        let mut optional = false;
        let ready =
            partial.members.iter().enumerate().filter(|(_, member)| member.needs & !partial.known == 0);
        // An outer join removes no rows, so its place among the others hardly matters.
        let worth = ready.filter(|(_, it)| {
            !matches!(it.kind, Kind::Optional(_)) || !std::mem::replace(&mut optional, true)
        });
        worth.map(|(at, _)| at).take(if self.chooses(wish) { usize::MAX } else { 1 }).collect()
    }

    fn complete(&mut self, graph: &Graph, mut partial: Partial<'_>, wish: Wish<'_>) -> Step {
        while !partial.members.is_empty() {
            let each = self.candidates(graph, &partial, wish).into_iter();
            let next = each.filter_map(|at| {
                let next = self.extend(graph, &partial, at, Way::Cheapest, wish)?;
                // A small table without a condition looks cheap, but multiplies the cost of all that follow.
                let crosses =
                    !partial.reaches(partial.members[at]) && next.step.rows > 2.0 * partial.step.rows;
                Some((crosses, next))
            });
            partial = next
                .min_by(|(x, a), (y, b)| x.cmp(y).then(a.score().total_cmp(&b.score())))
                .expect("a member needs only those before it")
                .1;
        }
        partial.step
    }

    /// Joins the member `at`; `None` if that way is not open to it.
    fn extend<'g>(
        &mut self,
        graph: &Graph,
        before: &Partial<'g>,
        at: usize,
        way: Way,
        wish: Wish<'_>,
    ) -> Option<Partial<'g>> {
        let member = before.members[at];
        if way == Way::Driving && !matches!(member.kind, Kind::Semi(_)) {
            return None;
        }
        self.estimates.tries += 1 + before.conditions.len() / 64;
        let mut next = before.clone();
        next.members.remove(at);
        // Even where one row is expected, there may be more.
        let runs = if before.begun { before.step.rows.max(2.0) } else { wish.runs };
        let mut inner = Wish { runs, ..wish };
        if before.begun {
            (inner.order, inner.spared) = (&[], 1.0 - (1.0 - wish.spared) * before.step.share(wish));
        }
        let plain = Wish { order: &[], ..inner };
        let mut ready = next.ready(member.own);
        let mut step = match &member.kind {
            Kind::Leaf(at) => self.leaf_step(graph, *at, before.known, &mut ready, way, inner)?,
            Kind::Semi(nest) if way == Way::Driving => self.driving(graph, member, nest, &mut next, plain)?,
            Kind::Optional(nest) => {
                let step =
                    self.order(graph, &nest.members, nest.conditions.iter().collect(), before.known, plain);
                let optional = Optional { input: step.plan, columns: self.filled(graph, member.own) };
                Step {
                    plan: Plan::Optional(Arc::new(optional)),
                    rows: step.rows.max(runs),
                    sorted: false,
                    ..step
                }
            }
            Kind::Semi(nest) | Kind::Anti(nest) => {
                let first = Wish { wanted: Some(1.0), ..plain };
                let step =
                    self.order(graph, &nest.members, nest.conditions.iter().collect(), before.known, first);
                let (cost, anti) = (step.cost * step.share(first), matches!(member.kind, Kind::Anti(_)));
                let plan = Plan::Exists(Arc::new(Exists { input: step.plan, anti }));
                Step { plan, rows: runs / 2.0, cost, setup: step.setup, sorted: false }
            }
        };
        // The rows that were only assumed to be there do not count.
        step.rows *= before.step.rows / runs;
        next.step = Step {
            plan: next.step.plan.then(step.plan),
            rows: step.rows.max(1e-3),
            cost: before.step.cost + step.cost,
            setup: before.step.setup + step.setup,
            sorted: before.step.sorted || (!before.begun && step.sorted),
        };
        (next.known, next.begun) = (next.known | member.own, true);
        ready.extend(next.ready(0));
        next.filter(&ready);
        Some(next)
    }

    /// The columns of these leaves that are read.
    fn filled(&self, graph: &Graph, own: Mask) -> Vec<ColumnId> {
        let leaves = graph.leaves.iter().enumerate().filter(|(at, _)| own >> at & 1 == 1);
        leaves.flat_map(|(_, leaf)| leaf.columns.clone()).filter(|id| self.uses[*id] > 0).collect()
    }

    /// Plans a semi-join as the distinct values of its subquery. The equalities with the other tables are added to `next`.
    fn driving<'g>(
        &mut self,
        graph: &Graph,
        member: &Member,
        nest: &'g Nest,
        next: &mut Partial<'g>,
        wish: Wish<'_>,
    ) -> Option<Step> {
        let known = next.known | member.own;
        let (inside, across): (Vec<_>, Vec<_>) =
            nest.conditions.iter().partition(|it| it.needs & !known == 0);
        let mut keys = Vec::new();
        for condition in &across {
            let (at, equality) = bridge(condition, member.own)?;
            let (own, other) = (&condition.expr.args[at], &condition.expr.args[1 - at]);
            // Two distinct values must not both equal one value of the other side.
            let sharp = match equality {
                Equality::Exact => own.ty.is_integer() && (other.ty.is_integer() || other.ty.is_text()),
                Equality::Text(collation) => collation == own.ty.collation,
                Equality::Bytes => own.ty.is_bytes(),
                Equality::Double => false,
            };
            keys.push(sharp.then(|| own.clone())?);
        }
        if keys.is_empty() || nest.members.iter().any(|it| it.needs & !known != 0) {
            return None;
        }
        let step = self.order(graph, &nest.members, inside, next.known, Wish { wanted: None, ..wish });
        next.conditions.extend(across);
        let plan = Plan::Distinct(Arc::new(Distinct { input: step.plan, keys }));
        Some(Step { plan, cost: step.cost + step.rows * HASH_ROW, sorted: false, ..step })
    }
}
