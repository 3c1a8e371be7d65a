//! Lets a condition use a key on an expression.
//!
//! Such a key is one on a hidden generated column. Where a condition compares that expression, it reads the column
//! instead, and the planner sees an ordinary key.

use crate::bind::scope::Values;
use crate::bind::stored::computed;
use crate::bind::{Binder, Reach};
use crate::expr::{ColumnId, Expr, Op, Type};
use crate::function::UNSIGNED_DIV;
use crate::function::cast::Target;
use crate::function::operators::Arith;
use plait_store::{ColumnType, Error};

/// The expression of a hidden column, and the ids of that column and of its table's first.
pub struct Keyed {
    expr: Expr,
    column: ColumnId,
    first: ColumnId,
}

/// Returns whether the hidden column can have another value than an operator gives. `-a`, `ABS(a)` and `ROUND(a, -1)`
/// can leave an integer's type, and a cast to a date follows the session's mode only in a query.
fn leaves_its_type(expr: &Expr) -> bool {
    let rounds = matches!(&expr.op, Op::Call(call) if ["ROUND", "ABS"].contains(&call.function.name));
    let follows_mode = matches!(expr.op, Op::Cast(Target::Moment(_)));
    follows_mode || expr.ty.is_integer() && (rounds || matches!(expr.op, Op::Negate))
}

impl Binder<'_, '_> {
    /// The expressions with keys of the innermost query's tables.
    pub(super) fn keyed(&mut self) -> Result<Vec<Keyed>, Error> {
        let mut all = Vec::new();
        for offer in &self.scope().names.offers {
            // In the row of NULLs that an outer join adds, an expression need not be NULL.
            let (Values::Stored(info, first), false) = (&offer.values, offer.nullable) else { continue };
            for (at, column) in info.def.columns.iter().enumerate().skip(info.def.visible().len()) {
                // These types round a value when it is stored.
                let rounds = matches!(column.kind, ColumnType::Decimal { .. } | ColumnType::Float);
                if let (Some(generated), false) = (&column.generated, rounds) {
                    let expr = computed(&info.def, at, &generated.text, Reach::Row)?;
                    if !expr.any(&mut leaves_its_type) {
                        all.push(Keyed { expr, column: first + at, first: *first });
                    }
                }
            }
        }
        Ok(all)
    }

    pub(super) fn use_keyed(&mut self, keyed: &[Keyed], condition: &mut Expr) {
        match condition.op {
            _ if keyed.is_empty() => {}
            // A stored double has lost the sign of its zero.
            Op::Like(..) if condition.args.iter().any(|arg| arg.ty.is_number()) => {}
            Op::And | Op::Or => condition.args.iter_mut().for_each(|arg| self.use_keyed(keyed, arg)),
            Op::Compare(..) | Op::In(_) | Op::InList(..) | Op::Between(_) | Op::Like(..) | Op::IsNull => {
                for arg in condition.args.iter_mut().filter(|arg| !arg.args.is_empty()) {
                    let (kind, collation) = (std::mem::discriminant(&arg.ty.kind), arg.ty.collation);
                    let alike = |it: &&Keyed| {
                        (std::mem::discriminant(&it.expr.ty.kind), it.expr.ty.collation) == (kind, collation)
                    };
                    if let Some(found) =
                        keyed.iter().filter(alike).find(|it| self.means(arg, &it.expr, it.first))
                    {
                        *arg = Expr::column(found.column, Type { nullable: true, ..arg.ty.clone() });
                    }
                }
            }
            _ => {}
        }
    }

    /// Returns whether an expression is the `stored` one of the table whose columns begin at `first`.
    fn means(&mut self, expr: &Expr, stored: &Expr, first: ColumnId) -> bool {
        if let Some(at) = stored.as_column() {
            return expr.as_column() == Some(first + at);
        }
        if let Some(wanted) = stored.as_constant() {
            let shown = |datum: &plait_store::Datum| format!("{datum:?}");
            return self.literal_value(expr).is_some_and(|given| shown(&given) == shown(wanted));
        }
        let same = match (&expr.op, &stored.op) {
            // A stable function follows the session's time zone here, and UTC in the table.
            (Op::Call(a), Op::Call(b)) => {
                (a.function, a.collation) == (b.function, b.collation) && !a.function.stable
            }
            (Op::Call(call), Op::Arith(Arith::Whole)) => std::ptr::eq(call.function, &UNSIGNED_DIV),
            (a, b) => a.same(b),
        };
        same && expr.args.len() == stored.args.len()
            && expr.args.iter().zip(&stored.args).all(|(arg, stored)| self.means(arg, stored, first))
    }
}
