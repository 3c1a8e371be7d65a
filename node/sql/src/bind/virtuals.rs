//! Binds VIRTUAL columns whose values depend on the session's time zone.
//!
//! A table stores such a column as it is in UTC. A session in another zone computes it again, and before it each such
//! column that it reads.

use crate::bind::Binder;
use crate::bind::coerce::reads_clock;
use crate::bind::stored::computed_in;
use crate::expr::virtuals::{Formulas, LocalColumn};
use crate::expr::{ColumnId, Expr, Op, Type};
use plait_store::{TableInfo, Zone};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Binds the columns of a table that have other values in `zone` than in UTC.
fn formulas(info: &Arc<TableInfo>, zone: &Zone) -> Formulas {
    let mut exprs: Vec<Option<Expr>> = Vec::new();
    for (at, column) in info.def.columns.iter().enumerate() {
        let generated = column.generated.as_ref().filter(|generated| !generated.stored && !column.hidden);
        let expr = generated.and_then(|generated| computed_in(&info.def, at, &generated.text, zone).ok());

        let is_local = |id: ColumnId| exprs.get(id).is_some_and(Option::is_some);
        let follows_zone = |expr: &Expr| {
            expr.ty.kind.is_timestamp() != column.kind.is_timestamp()
                || expr.any(&mut |part| {
                    matches!(part.op, Op::Zoned(_))
                        || reads_clock(part)
                        || part.as_column().is_some_and(is_local)
                })
        };
        exprs.push(expr.filter(follows_zone));
    }
    Formulas { info: Arc::clone(info), exprs }
}

impl Binder<'_, '_> {
    /// The column `at` of a table whose columns begin at `first`; `None` if its stored value is right in the session's zone.
    pub(super) fn in_local_time(&self, info: &Arc<TableInfo>, first: ColumnId, at: usize) -> Option<Expr> {
        let generated = info.def.columns.get(at)?.generated.as_ref()?;
        if generated.stored || self.zone.is_utc() {
            return None;
        }

        let formulas = self.formulas_of(info);
        formulas.exprs[at].as_ref()?;

        // A column reads only the generated columns before it.
        let mut columns = BTreeSet::from([at]);
        for (id, expr) in formulas.exprs[..=at].iter().enumerate().rev() {
            if let (Some(expr), true) = (expr, columns.contains(&id)) {
                expr.columns(&mut |read| columns.extend([read]));
            }
        }

        let stored = |id: usize| Expr::column(first + id, Type::of_head(&info.heads[id]));
        let args = columns.iter().copied().map(stored).collect();
        let ty = Type { nullable: true, ..stored(at).ty };
        let column = LocalColumn { formulas, at, columns: columns.into_iter().collect() };
        Some(Expr::new(Op::LocalColumn(Arc::new(column)), args, ty))
    }

    /// Binds a table's formulas once for each statement.
    fn formulas_of(&self, info: &Arc<TableInfo>) -> Arc<Formulas> {
        let mut known = self.formulas.borrow_mut();
        if let Some(found) = known.iter().find(|formulas| Arc::ptr_eq(&formulas.info, info)) {
            return Arc::clone(found);
        }

        let made = Arc::new(formulas(info, &self.zone));
        known.push(Arc::clone(&made));
        made
    }
}
