//! Rewrites that make a query cheaper whatever its tables hold.

use crate::bind::tree::{Block, From, Input, Joins, Part};
use crate::execute::eval::held;
use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use plait_store::Value;
use std::ops::Range;

/// At most this many conditions of an OR's first alternative are looked for in the others. An OR with more alternatives
/// than this implies no conditions.
const FACTORS_MAX: usize = 16;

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

/// The conditions that must all hold for this one to hold.
fn factors(condition: &Expr) -> Vec<&Expr> {
    if matches!(condition.op, Op::And) {
        condition.args.iter().flat_map(factors).collect()
    } else {
        vec![condition]
    }
}

/// Returns whether a condition neither fails nor warns: it compares plain values, and no text with a number.
fn is_quiet(condition: &Expr) -> bool {
    let is_alike = |arg: &Expr| arg.ty.is_number() == condition.args[0].ty.is_number();
    matches!(condition.op, Op::Compare(..) | Op::In(_) | Op::Between(_) | Op::Like(..) | Op::IsNull)
        && condition.args.iter().all(|arg| arg.args.is_empty() && is_alike(arg))
}

/// Joins conditions by AND or OR. An AND of none is true.
fn joined(op: Op, mut parts: Vec<Expr>) -> Expr {
    match parts.len() {
        0 => Expr::int(1),
        1 => parts.remove(0),
        _ => Expr::test(op, parts),
    }
}

impl Planner<'_, '_> {
    pub(super) fn rewrite(&mut self, block: &mut Block) {
        if !self.clever {
            return;
        }
        self.push_having(block);
        self.simplify(&mut block.joins);
        self.prune(block);
    }

    fn simplify(&mut self, joins: &mut Joins) {
        let mut more = Vec::new();
        for mut condition in std::mem::take(&mut joins.conditions) {
            if matches!(condition.op, Op::Or) {
                self.drop_switches(&mut condition);
            }
            condition.conjuncts(&mut joins.conditions);
        }
        for mut condition in std::mem::take(&mut joins.conditions) {
            self.factor_out(&mut condition, &mut joins.conditions);
            joins.conditions.push(condition);
        }
        drop_outer_joins(joins);
        let relations: Vec<_> = joins.relations().iter().map(|it| it.columns.clone()).collect();
        if relations.len() > 1 {
            joins.conditions.iter().for_each(|condition| self.imply(condition, &relations, &mut more));
            joins.conditions.append(&mut more);
        }
        joins.conditions.iter_mut().for_each(|condition| self.hoist(condition));
        for part in &mut joins.parts {
            match part {
                Part::Optional(inner) | Part::Semi(inner) | Part::Anti(inner) => self.simplify(inner),
                Part::Relation(relation) => self.push_down(&joins.conditions, relation),
            }
        }
    }

    /// Decides the alternatives of an OR that test a parameter for NULL, as in `? IS NULL OR a = ?`. A plan is made anew
    /// when a parameter becomes NULL, or stops being so.
    fn drop_switches(&mut self, or: &mut Expr) {
        let is_null = |test: &Expr| {
            let arg = test.args.first().filter(|_| matches!(test.op, Op::IsNull))?;
            let param = arg.as_column().and_then(|id| self.frame.input(id)).filter(|input| input.literal);
            arg.as_constant().map(|it| it.is_null()).or(param.map(|it| it.fixed == Some(Value::Null)))
        };
        if or.args.iter().any(|arg| is_null(arg) == Some(true)) && !self.varies(or) {
            self.count(&std::mem::replace(or, Expr::int(1)), -1);
        } else if or.args.iter().any(|arg| is_null(arg).is_none()) {
            or.args.retain(|arg| is_null(arg) != Some(false));
            *or = joined(Op::Or, std::mem::take(&mut or.args));
        }
    }

    /// Moves the conditions that all alternatives of an OR have into `common`. There they can join tables and use keys.
    /// They are evaluated before the OR, so one that can fail or warn moves only if nothing guards it.
    fn factor_out(&mut self, or: &mut Expr, common: &mut Vec<Expr>) {
        if !matches!(or.op, Op::Or) {
            return;
        }
        let everywhere =
            |it: &Expr| or.args[1..].iter().all(|arg| factors(arg).iter().any(|other| other.same(it)));
        let (mut found, mut is_guarded) = (Vec::new(), false);
        for factor in factors(&or.args[0]).into_iter().take(FACTORS_MAX) {
            if everywhere(factor) && (!is_guarded || is_quiet(factor)) {
                found.push(factor.clone());
            } else {
                is_guarded = true;
            }
        }
        if found.is_empty() || self.varies(or) {
            return;
        }
        self.count(or, -1);
        for arg in &mut or.args {
            let mut rest = Vec::new();
            arg.take().conjuncts(&mut rest);
            rest.retain(|it| !found.iter().any(|other| other.same(it)));
            *arg = joined(Op::And, rest);
        }
        found.iter().chain([&*or]).for_each(|it| self.count(it, 1));
        common.extend(found);
    }

    /// Adds what an OR on several tables says about each of them, so that a table's rows are filtered before the join.
    fn imply(&mut self, or: &Expr, relations: &[Range<ColumnId>], implied: &mut Vec<Expr>) {
        if !matches!(or.op, Op::Or) || or.args.len() > FACTORS_MAX || implied.len() > FACTORS_MAX {
            return;
        }
        for columns in relations {
            let is_own = |expr: &Expr| expr.as_column().is_some_and(|id| columns.contains(&id));
            // The copy must give no warning that the original gives too.
            let quiet = |it: &&Expr| {
                is_quiet(it)
                    && is_own(&it.args[0])
                    && it.args[1..].iter().all(|arg| self.frame.is_constant(arg))
            };
            let of = |arg| Some(factors(arg).into_iter().filter(quiet).cloned().collect::<Vec<_>>());
            let each =
                or.args.iter().map(|arg| of(arg).filter(|it| !it.is_empty()).map(|it| joined(Op::And, it)));
            let others = or.any(&mut |part| {
                !is_own(part) && part.as_column().is_some_and(|id| !self.frame.is_fixed(id))
            });
            if let (Some(each), true) = (each.collect::<Option<Vec<_>>>(), others) {
                implied.push(joined(Op::Or, each));
                self.count(&implied[implied.len() - 1], 1);
            }
        }
    }

    /// Makes the constant operands of a condition inputs of the frame, so that they are evaluated once.
    fn hoist(&mut self, condition: &mut Expr) {
        if matches!(condition.op, Op::And | Op::Or | Op::Not) {
            return condition.args.iter_mut().for_each(|arg| self.hoist(arg));
        }
        if !matches!(condition.op, Op::Compare(..) | Op::Between(_) | Op::In(_) | Op::Like(..)) {
            return;
        }
        // A double in a column has lost the sign of its zero, which LIKE would see.
        let is_like = matches!(condition.op, Op::Like(..));
        for arg in condition.args.iter_mut().filter(|arg| !(is_like && arg.ty.is_number())) {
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
                self.frame.inputs.push(Input {
                    column,
                    from,
                    fixed: Some(value),
                    literal: false,
                    origin: None,
                });
            }
        }
    }
}
