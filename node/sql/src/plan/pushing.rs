//! Copies conditions to where they can use keys and save work: from HAVING to WHERE, and into derived tables.
//!
//! Invariant: the original condition stays. A copy removes only whole groups, partitions or duplicates, and only those
//! whose rows the original would refuse.
//! Source: MariaDB's "condition pushdown into derived tables" and "lateral derived optimization".

use crate::bind::tree::{Block, Relation, Set, Source};
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use crate::plan::graph::Mask;
use std::ops::Range;

/// At most this many conditions are copied into one query.
const PUSHED_MAX: usize = 16;
/// At most this many derived tables of a query get a second plan, and only those with up to `SELECTS_MAX` SELECTs.
const SPLITS_MAX: usize = 8;
const SELECTS_MAX: usize = 16;

/// The column that is the operand `at` of a comparison, if values that a group or DISTINCT takes for the same are also
/// the same to the comparison.
fn compared(condition: &Expr, at: usize) -> Option<&Expr> {
    let collation = match condition.op {
        Op::Compare(_, collation) => collation,
        Op::In(collation) | Op::Between(collation) if at == 0 => collation,
        Op::InList(_, equality) if at == 0 => equality.collation(),
        _ => return None,
    };
    let own = Some(&condition.args[at]).filter(|own| own.as_column().is_some())?;
    let same_kind = |arg: &Expr| !arg.ty.is_number() && arg.ty.is_bytes() == own.ty.is_bytes();
    (own.ty.is_number() || (collation == own.ty.collation && condition.args.iter().all(same_kind)))
        .then_some(own)
}

/// The column of a query's tables that an expression of its later clauses stands for, if a condition on it leaves each
/// group whole.
fn origin<'b>(block: &'b Block, late: &'b Expr) -> Option<&'b Expr> {
    let id = late.as_column()?;
    let Some(grouping) = &block.grouping else { return Some(late) };
    let (_, key) = grouping.keys.iter().find(|(key, _)| *key == id)?;
    Some(key).filter(|key| grouping.rollup.is_none() && key.as_column().is_some())
}

impl Planner<'_, '_> {
    /// Adds a copy of a condition to the WHERE of a block, with `origin` in the place of the operand `at`.
    fn copy_into(&mut self, block: &mut Block, condition: &Expr, at: usize, origin: Expr) {
        let mut copy = condition.clone();
        copy.args[at] = origin;
        self.count(&copy, 1);
        block.joins.conditions.push(copy);
    }

    fn has_constants(&self, condition: &Expr) -> bool {
        compared(condition, 0).is_some() && condition.args[1..].iter().all(|it| self.frame.is_constant(it))
    }

    /// Copies the conditions of HAVING that compare a key of the groups with constants.
    pub(super) fn push_having(&mut self, block: &mut Block) {
        let constant = block.having.iter().filter(|it| self.has_constants(it) && block.grouping.is_some());
        let each = constant.filter_map(|it| Some((it.clone(), origin(block, &it.args[0])?.clone())));
        let found: Vec<_> = each.take(PUSHED_MAX).collect();
        if !found.is_empty() && !block.any(&mut |expr| self.varies(expr)) {
            found.into_iter().for_each(|(condition, key)| self.copy_into(block, &condition, 0, key));
        }
    }

    /// Copies the conditions that compare a column of a derived table with constants.
    pub(super) fn push_down(&mut self, conditions: &[Expr], relation: &mut Relation) {
        let Source::Derived { set, .. } = &mut relation.source else { return };
        let is_own = |it: &Expr| it.args[0].as_column().is_some_and(|id| relation.columns.contains(&id));
        let each = conditions.iter().filter(|it| self.has_constants(it) && is_own(it));
        let found: Vec<_> = each.map(|it| (it, 0)).take(PUSHED_MAX).collect();
        self.push_into(set, &found, relation.columns.start);
    }

    /// Copies conditions into the SELECTs of a derived table whose first column is `first`. Each comes with the operand
    /// that is a column of that table. Returns whether each SELECT has got one.
    fn push_into(&mut self, set: &mut Set, conditions: &[(&Expr, usize)], first: ColumnId) -> bool {
        if conditions.is_empty()
            || matches!(set, Set::Recursion { .. })
            || set.any(&mut |expr| self.varies(expr))
        {
            return false;
        }
        let mut everywhere = true;
        set.blocks(&mut |block| {
            let before = block.joins.conditions.len();
            let whole = block.limit.is_none() && block.offset.is_none() && block.early.is_empty();
            for (condition, at) in conditions.iter().filter(|_| whole) {
                let own = &condition.args[*at];
                let item = &block.items[own.as_column().expect("the caller has looked") - first];
                let partitions =
                    block.windows.iter().all(|it| it.partition.iter().any(|key| key.expr.same(item)));
                let alike =
                    item.ty.collation == own.ty.collation && item.ty.is_number() == own.ty.is_number();
                if let Some(origin) = origin(block, item).filter(|_| partitions && alike).cloned() {
                    self.copy_into(block, condition, *at, origin);
                }
            }
            everywhere &= block.joins.conditions.len() > before;
        });
        everywhere
    }

    pub(super) fn may_split(&self) -> bool {
        self.clever && self.splits < SPLITS_MAX
    }

    /// A copy of a derived table that has only the rows that equal the current rows of other tables, and those tables.
    /// `ranges` has the columns of all tables of the join.
    pub(super) fn split(
        &mut self,
        set: &Set,
        columns: &Range<ColumnId>,
        conditions: &[Expr],
        ranges: &[Range<ColumnId>],
    ) -> Option<(Set, Mask)> {
        let is_own = |expr: &Expr| expr.as_column().is_some_and(|id| columns.contains(&id));
        let joins = |(condition, at): &(&Expr, usize)| {
            let other = &condition.args[1 - at];
            compared(condition, *at).is_some_and(is_own)
                && other.as_column().is_some_and(|id| !is_own(other) && !self.frame.is_fixed(id))
        };
        let equalities = conditions.iter().filter(|it| matches!(it.op, Op::Compare(Comparison::Eq, _)));
        let found: Vec<_> =
            equalities.flat_map(|it| [(it, 0), (it, 1)]).filter(joins).take(PUSHED_MAX).collect();
        // The other table of the first equality is the one to come first. Waiting for further ones may never pay.
        let needs_of = |(condition, at): &(&Expr, usize)| self.needs(&condition.args[1 - at], ranges);
        let needs = needs_of(found.first()?);
        let found: Vec<_> = found.iter().copied().filter(|it| needs_of(it) == needs).collect();
        self.splits += 1;
        let (mut copy, mut selects) = (set.clone(), 0);
        copy.blocks(&mut |_| selects += 1);
        (selects <= SELECTS_MAX && self.push_into(&mut copy, &found, columns.start)).then_some((copy, needs))
    }
}
