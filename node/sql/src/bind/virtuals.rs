//! Binds VIRTUAL columns whose values depend on the session's time zone.
//!
//! A table stores such a column as it is in UTC. A session in another zone computes it again, and before it each such
//! column that it reads.

use crate::bind::Binder;
use crate::bind::zoned::local_columns;
use crate::expr::virtuals::{Formulas, LocalColumn};
use crate::expr::{ColumnId, Expr, Op, Type};
use plait_store::{TableInfo, Zone};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Binds the columns of a table that have other values in `zone` than in UTC.
fn formulas(info: &Arc<TableInfo>, zone: &Zone) -> Formulas {
    let is_virtual = |at: usize| {
        let column = &info.def.columns[at];
        !column.hidden && column.generated.as_ref().is_some_and(|generated| !generated.stored)
    };
    let exprs = local_columns(&info.def, zone, is_virtual);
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
