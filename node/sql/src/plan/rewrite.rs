//! Rewrites that make a query cheaper whatever its tables hold.

use crate::bind::tree::{Block, From, Input, Joins, Part, Relation, Set, Source};
use crate::execute::eval::held;
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use plait_store::Value;

/// Returns whether a condition cannot be true if the columns for which `is_null` holds are NULL.
fn rejects(condition: &Expr, is_null: &dyn Fn(ColumnId) -> bool) -> bool {
    let null = |arg: &Expr| arg.as_column().is_some_and(is_null);
    match &condition.op {
        Op::Compare(how, _) => *how != Comparison::Same && condition.args.iter().any(null),
        Op::In(_) | Op::InList(..) | Op::Between(_) | Op::Like(..) => null(&condition.args[0]),
        Op::Not => matches!(condition.args[0].op, Op::IsNull) && null(&condition.args[0].args[0]),
        Op::And => condition.args.iter().any(|arg| rejects(arg, is_null)),
        Op::Or => condition.args.iter().all(|arg| rejects(arg, is_null)),
        _ => false,
    }
}

/// Makes an outer join an inner one if a condition refuses the rows that it would add.
fn drop_outer_joins(joins: &mut Joins) {
    let needless = |part: &Part, conditions: &[Expr]| {
        let Part::Optional(inner) = part else { return false };
        let relations = inner.relations();
        let is_null = |id| relations.iter().any(|relation| relation.columns.contains(&id));
        conditions.iter().any(|condition| rejects(condition, &is_null))
    };
    while let Some(at) = joins.parts.iter().position(|part| needless(part, &joins.conditions)) {
        let Part::Optional(inner) = joins.parts.remove(at) else { unreachable!("it was looked for") };
        joins.parts.splice(at..at, inner.parts);
        joins.conditions.splice(0..0, inner.conditions);
    }
}

/// Copies a condition on the item `at` into a query, where it can use keys and save work.
fn push_into(block: &mut Block, condition: &Expr, column: ColumnId, at: usize) {
    let mut item = &block.items[at];
    if let Some(grouping) = &block.grouping {
        let key = grouping.keys.iter().find(|(key, _)| Some(*key) == item.as_column());
        let Some((_, key)) = key.filter(|_| grouping.rollup.is_none()) else { return };
        item = key;
    }
    let whole =
        block.limit.is_none() && block.offset.is_none() && block.windows.is_empty() && block.early.is_empty();
    if !whole || item.as_column().is_none() || block.any(&mut Expr::is_volatile) {
        return;
    }
    let mut copy = condition.clone();
    copy.replace(&mut |part| (part.as_column() == Some(column)).then(|| item.clone()));
    block.joins.conditions.push(copy);
}

impl Planner<'_, '_> {
    pub(super) fn rewrite(&mut self, joins: &mut Joins) {
        if !self.clever {
            return;
        }
        drop_outer_joins(joins);
        joins.conditions.iter_mut().for_each(|condition| self.hoist(condition));
        for part in &mut joins.parts {
            match part {
                Part::Optional(inner) | Part::Semi(inner) | Part::Anti(inner) => self.rewrite(inner),
                Part::Relation(relation) => {
                    joins.conditions.iter().for_each(|it| self.push_down(it, relation))
                }
            }
        }
    }

    /// Makes the constant operands of a condition inputs of the frame, so that they are evaluated once.
    fn hoist(&mut self, condition: &mut Expr) {
        if !matches!(condition.op, Op::Compare(..) | Op::Between(_) | Op::In(_) | Op::Like(..)) {
            return;
        }
        for arg in &mut condition.args {
            if arg.args.is_empty() && !matches!(arg.op, Op::Call(_)) || !self.frame.is_constant(arg) {
                continue;
            }
            // An operand that fails or warns stays, so that it does so only if a row is compared with it.
            let checks = self.env.checks(false);
            let Ok(value) = arg.pure(&self.sample, &checks).map(held) else { continue };
            if checks.warnings.borrow().is_empty() {
                let column = self.frame.add(1).start;
                self.sample.resize(column, Value::Null);
                self.sample.push(value.clone());
                let from = From::Computed(std::mem::replace(arg, Expr::column(column, arg.ty.clone())));
                self.frame.inputs.push(Input { column, from, fixed: Some(value), literal: false });
            }
        }
    }

    /// Copies a condition into a derived table, if it compares one of its columns with constants.
    fn push_down(&self, condition: &Expr, relation: &mut Relation) {
        let Source::Derived { set, .. } = &mut relation.source else { return };
        let (collation, constants) = match condition.op {
            Op::Compare(_, collation) | Op::In(collation) | Op::Between(collation) => {
                (collation, &condition.args[1..])
            }
            Op::InList(_, equality) => (equality.collation(), &condition.args[1..]),
            _ => return,
        };
        let own = &condition.args[0];
        let Some(column) = own.as_column().filter(|id| relation.columns.contains(id)) else { return };
        // Values that a group or DISTINCT takes for the same must also be the same to the condition.
        let alike = own.ty.is_number()
            || (collation == own.ty.collation && constants.iter().all(|it| !it.ty.is_number()));
        let plain = |set: &Set| !matches!(set, Set::Recursion { .. });
        if alike && plain(set) && constants.iter().all(|it| self.frame.is_constant(it)) {
            set.blocks(&mut |block| push_into(block, condition, column, column - relation.columns.start));
        }
    }
}
