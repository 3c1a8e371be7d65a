//! Decimals that have other digits than they show: quotients, averages, and literals that are too long.
//!
//! Which digits count in MySQL depends on where the value goes: into a temporary table, a text or a double.

use crate::bind::expr::{bare, sure};
use crate::bind::tree::{Aggregate, Block, Fold, Relation, Source};
use crate::bind::{Binder, unsupported};
use crate::expr::{ColumnId, Expr, Op, Type};
use crate::function::cast::Target;
use crate::function::operators::Arith;
use crate::function::types::BIGINT;
use plait_store::{ColumnType, DIGITS_MAX, Decimal, Error, IndexPart, SCALE_MAX};
use sqlparser::ast::{self, Expr as Ast};
use std::collections::BTreeSet;

type Aggregates = Vec<(ColumnId, Aggregate)>;

/// Takes back the zeros that the results of a CASE or COALESCE have got for their common scale.
fn drop_padding(expr: &mut Expr) {
    if matches!(expr.op, Op::Cast(Target::Scale(_))) {
        *expr = expr.args[0].take();
    }
    if matches!(expr.op, Op::Case(_) | Op::Coalesce | Op::Arith(_) | Op::Negate) {
        expr.args.iter_mut().for_each(drop_padding);
    }
}

fn aggregate_in(id: ColumnId, aggregates: &[(ColumnId, Aggregate)]) -> Option<&Aggregate> {
    aggregates.iter().find(|(column, _)| *column == id).map(|(_, aggregate)| aggregate)
}

/// Returns whether the keys read no other relation.
fn has_all(relation: &Relation, keys: &[(ColumnId, Expr)]) -> bool {
    let is_foreign = |part: &Expr| part.as_column().is_some_and(|id| !relation.columns.contains(&id));
    !keys.iter().any(|(_, key)| key.any(&mut |part| is_foreign(part)))
}

/// Returns whether an index of this relation begins with the keys.
fn has_index_for(relation: &Relation, keys: &[(ColumnId, Expr)]) -> bool {
    let Source::Table { table, .. } = &relation.source else { return false };
    let wanted: BTreeSet<_> = keys.iter().map(|(_, key)| key.as_column()).collect();
    let is_wanted = |part: &IndexPart| wanted.contains(&Some(relation.columns.start + part.column));

    let (def, primary) = (&table.info.def, table.info.def.primary_key());
    let mut indexes = def.indexes.iter().map(|index| &index.parts).chain([&primary]);
    indexes.any(|parts| parts.get(..wanted.len()).is_some_and(|first| first.iter().all(is_wanted)))
}

/// The digits of an exact literal that no decimal can hold.
fn long_literal(tree: &Ast) -> Option<&str> {
    match bare(tree) {
        Ast::UnaryOp { expr, .. } => long_literal(expr),
        Ast::Value(ast::ValueWithSpan { value: ast::Value::Number(digits, _), .. }) => {
            let fraction = digits.split_once('.').map_or("", |(_, fraction)| fraction);
            let is_long = fraction.len() > SCALE_MAX.into() || Decimal::parse(digits).is_none();
            (is_long && !digits.contains(['e', 'E'])).then_some(digits)
        }
        _ => None,
    }
}

impl Binder<'_, '_> {
    /// Refuses `what`, unless it stands in a definition that is stored already.
    fn refuse_new(&self, what: &str) -> Result<(), Error> {
        if self.is_stored() { Ok(()) } else { unsupported(what) }
    }

    /// Refuses a literal that would be shown rounded.
    pub(super) fn admit_shown(&self, tree: &Ast) -> Result<(), Error> {
        if long_literal(tree).is_none() {
            return Ok(());
        }
        self.refuse_new(
            "a number with more than 65 digits, or 30 after its point, in a result (CAST it to a DECIMAL)",
        )
    }

    /// Refuses a literal that could equal the exact number `other` only because it is rounded.
    pub(super) fn admit_compared(&self, tree: &Ast, other: &Type) -> Result<(), Error> {
        let Some((digits, (_, scale))) = long_literal(tree).zip(crate::function::types::digits(other.kind))
        else {
            return Ok(());
        };
        let is_cut =
            digits.split_once('.').is_some_and(|(_, it)| it.trim_end_matches('0').len() > SCALE_MAX.into());
        if Decimal::parse(digits).is_some_and(|n| is_cut && n.round(scale) == n) {
            return self
                .refuse_new("a comparison that depends on more than 30 digits after a number's point");
        }
        Ok(())
    }

    /// Converts a decimal to the text that a table stores for it. That has the digits with which it was computed.
    pub(super) fn show_all_digits(&self, expr: &mut Expr, chars_max: Option<u32>) {
        drop_padding(expr);
        self.convert(expr, Target::AllDigits { chars_max });
    }

    /// Rounds the quotients and averages that MySQL would put into a temporary table.
    pub(super) fn round_stored(
        &self,
        block: &mut Block,
        keys: &[(ColumnId, Expr)],
        aggregates: &mut Aggregates,
    ) {
        let relations = block.joins.relations();
        if keys.iter().all(|(_, key)| key.as_constant().is_some()) {
            return;
        }

        // Rows are added as they are read, if an index or a sort of one table brings each group together.
        let needs_sort =
            aggregates.iter().any(|(_, it)| it.distinct || matches!(it.fold, Fold::Concat { .. }));
        let is_streamed =
            relations.iter().any(|it| has_index_for(it, keys) || needs_sort && has_all(it, keys));

        let derived = || relations.iter().filter(|it| matches!(it.source, Source::Derived { .. }));
        let is_derived =
            |part: &Expr| part.as_column().is_some_and(|id| derived().any(|it| it.columns.contains(&id)));
        let sums =
            aggregates.iter_mut().filter(|(_, it)| !is_streamed && matches!(it.fold, Fold::Sum | Fold::Avg));
        for summand in sums.map(|(_, aggregate)| &mut aggregate.args[0]) {
            if summand.any(&mut |part| matches!(part.op, Op::Arith(Arith::Div)) || is_derived(part)) {
                self.round_to_shown(summand);
            }
        }

        // Groups that come from a sort are stored for the next one.
        let is_aggregate =
            |part: &Expr| part.as_column().is_some_and(|id| aggregate_in(id, aggregates).is_some());
        if needs_sort && block.order.iter().any(|key| key.expr.any(&mut |part| is_aggregate(part))) {
            for item in &mut block.items {
                item.replace(&mut |part| {
                    let is_average = |id| aggregate_in(id, aggregates).is_some_and(|it| it.fold == Fold::Avg);
                    let mut average = part.as_column().is_some_and(is_average).then(|| part.clone())?;
                    self.round_to_shown(&mut average);
                    Some(average)
                });
            }
        }
    }

    pub(super) fn round_to_shown(&self, expr: &mut Expr) {
        if let ColumnType::Decimal { scale, .. } = expr.ty.kind {
            self.convert(expr, Target::Decimal { digits: DIGITS_MAX, scale });
        }
    }

    /// Computes each average of exact numbers that becomes a double in floating point, so that it has all its digits.
    pub(super) fn widen_averages(&mut self, expr: &mut Expr, aggregates: &mut Aggregates) {
        let takes_doubles = expr.ty.is_float() && matches!(expr.op, Op::Arith(_) | Op::Cast(_) | Op::Call(_));

        for arg in &mut expr.args {
            self.widen_averages(arg, aggregates);
            let is_average =
                |it: &&Aggregate| takes_doubles && it.fold == Fold::Avg && !it.args[0].is_volatile();
            let average = arg.as_column().and_then(|id| aggregate_in(id, aggregates)).filter(is_average);
            let Some(average) = average.filter(|_| !arg.ty.is_float()).cloned() else { continue };

            let [mut sum, count] =
                [(Fold::Sum, arg.ty.clone()), (Fold::Count, sure(BIGINT))].map(|(fold, ty)| {
                    let column = self.column();
                    aggregates.push((column, Aggregate { fold, ..average.clone() }));
                    Expr::column(column, ty)
                });
            self.convert(&mut sum, Target::Double);
            *arg = Expr::new(Op::Arith(Arith::Div), vec![sum, count], Type::of(ColumnType::Double));
        }
    }
}
