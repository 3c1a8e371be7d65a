//! A VIRTUAL column in the session's time zone. `bind::virtuals` decides which columns need this.

use crate::expr::Expr;
use crate::function::Checks;
use plait_store::convert::{Mode, assign};
use plait_store::{Datum, Error, TableInfo, Value};
use std::sync::Arc;

/// The expressions of a table's columns that depend on the time zone. A column's id in them is its position.
#[derive(Debug)]
pub struct Formulas {
    pub info: Arc<TableInfo>,
    /// One entry for each column; `None` if the stored value is right in every zone.
    pub exprs: Vec<Option<Expr>>,
}

#[derive(Debug)]
pub struct LocalColumn {
    pub formulas: Arc<Formulas>,
    pub at: usize,
    /// The positions of this column and of all that it depends on, in ascending order.
    pub columns: Vec<usize>,
}

impl LocalColumn {
    /// Computes the column from the stored values of `columns`.
    pub fn value(&self, stored: Vec<Datum<'_>>, checks: &Checks) -> Result<Datum<'static>, Error> {
        // The row that an outer join adds stays NULL.
        if stored.iter().all(Datum::is_null) {
            return Ok(Datum::Null);
        }

        let mut row = vec![Value::Null; self.columns.last().map_or(0, |last| last + 1)];
        for (at, datum) in self.columns.iter().zip(stored) {
            row[*at] = datum.into_value();
        }

        for at in &self.columns {
            if let Some(expr) = &self.formulas.exprs[*at] {
                row[*at] = self.cell(*at, expr, &row, checks)?;
            }
        }
        Ok(Datum::of(&row[self.at]).into_owned())
    }

    /// Evaluates an expression for the column `at`. A value that does not fit becomes the nearest one that does.
    fn cell(&self, at: usize, expr: &Expr, row: &[Value], checks: &Checks) -> Result<Value, Error> {
        let column = &self.formulas.info.def.columns[at];
        let fitted = |datum| assign(column, datum, Mode::LENIENT, 1, &mut |_, _| {});

        let datum = expr.pure(row, checks)?;
        if expr.ty.kind.is_timestamp() && column.kind.is_timestamp() {
            return fitted(datum);
        }

        Ok(match fitted(checks.local(datum, expr.ty.kind))? {
            Value::Text(local) if column.kind.is_timestamp() => Value::Text(checks.zone.to_utc(&local)),
            other => other,
        })
    }
}
