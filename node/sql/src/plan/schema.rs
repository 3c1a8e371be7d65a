//! Plans the reading of a table of `information_schema`, so that it describes only the tables that the query asks for.

use crate::expr::{ColumnId, Expr, Op};
use crate::function::operators::Comparison;
use crate::plan::Planner;
use crate::plan::tree::Schema;
use crate::show::information_schema::NAME_COLUMNS;
use plait_store::ColumnHead;

impl Planner<'_, '_> {
    /// `first` is the table's first column. All rows that the query uses meet `conditions`.
    pub(super) fn schema(
        &self,
        name: String,
        heads: &[ColumnHead],
        first: ColumnId,
        conditions: &[Expr],
    ) -> Schema {
        let names = NAME_COLUMNS.map(|names| {
            let columns = (first..).zip(heads).filter(|(_, head)| names.contains(&head.name.as_str()));
            columns.map(|(id, _)| id).collect::<Vec<_>>()
        });

        let hints = names.each_ref().map(|columns| {
            columns
                .iter()
                .find_map(|id| conditions.iter().find_map(|condition| self.fixed_to(condition, *id)))
        });

        let is_name = |id: ColumnId| names.iter().any(|columns| columns.contains(&id));
        let reads_only_names = |condition: &Expr| {
            condition.any(&mut |part| part.as_column().is_some_and(is_name))
                && !condition.any(&mut |part| {
                    part.as_column().is_some_and(|id| !is_name(id) && !self.frame.is_fixed(id))
                })
                && !condition.reaches_out()
                && !condition.is_volatile()
        };
        let conditions = conditions.iter().map(unhashed).filter(reads_only_names).collect();

        Schema { name, first, names, hints, conditions }
    }

    /// The constant text that a condition requires a column to be, byte for byte.
    fn fixed_to(&self, condition: &Expr, column: ColumnId) -> Option<Expr> {
        let Op::Compare(Comparison::Eq, collation) = condition.op else { return None };
        let at = condition.args.iter().position(|arg| arg.as_column() == Some(column))?;
        let value = &condition.args[1 - at];
        let exact = collation == collation.charset().bin_collation();
        (exact && value.ty.is_text() && self.frame.is_constant(value)).then(|| value.clone())
    }
}

/// A copy of a condition. A long IN list becomes a plain one, which needs nothing but the row.
fn unhashed(condition: &Expr) -> Expr {
    match condition.op {
        Op::InList(_, equality) => Expr { op: Op::In(equality.collation()), ..condition.clone() },
        _ => condition.clone(),
    }
}
