//! Binds rows of values such as `(a, b)`, which only comparisons take. A row inside a row counts with its values.

use crate::bind::Binder;
use crate::bind::expr::{bare, row_parts, wrong_width};
use crate::expr::Expr;
use plait_store::Error;
use sqlparser::ast::Expr as Ast;

/// The number of values of a row or a subquery, as far as its text tells. It is 1 for any other expression.
pub fn width_of(tree: &Ast) -> usize {
    match (row_parts(tree), bare(tree)) {
        (Some(parts), _) => parts.into_iter().map(width_of).sum(),
        (None, Ast::Subquery(query)) => query.body.as_select().map_or(1, |select| select.projection.len()),
        _ => 1,
    }
}

/// Refuses two rows whose inner rows are in different places.
pub fn same_shape(left: &Ast, right: &Ast) -> Result<(), Error> {
    let Some((left, right)) = row_parts(left).zip(row_parts(right)) else { return Ok(()) };
    left.into_iter().zip(right).try_for_each(|(a, b)| {
        if width_of(a) == width_of(b) { same_shape(a, b) } else { wrong_width(width_of(a)) }
    })
}

impl Binder<'_, '_> {
    /// Binds a row of values, or a subquery with several columns.
    pub(super) fn row(&mut self, tree: &Ast, width: usize) -> Result<Vec<Expr>, Error> {
        match (row_parts(tree), bare(tree)) {
            (Some(parts), _) if width_of(tree) == width => {
                let mut values = Vec::with_capacity(width);
                for part in parts {
                    if row_parts(part).is_some() {
                        self.needs_new_rules("a row inside a row")?;
                    }
                    values.extend(self.row(part, width_of(part))?);
                }
                Ok(values)
            }
            (None, Ast::Subquery(query)) => (0..width).map(|at| self.scalar(query, at, width)).collect(),
            (None, _) if width == 1 => Ok(vec![self.expr(tree)?]),
            _ => wrong_width(width),
        }
    }
}
