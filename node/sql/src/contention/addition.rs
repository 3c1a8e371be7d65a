//! Detects an UPDATE that can go into the log as a statement instead of a write-set. Such an UPDATE selects
//! one row by its key and only adds constants to columns.
//!
//! `UPDATE t SET n = n + 1 WHERE id = 7` reads its row only when it is applied, so it cannot conflict. This
//! makes frequently updated counters fast.

use crate::bind::tree::{Block, Frame, Part};
use crate::bind::write::Change;
use crate::expr::{Expr, Op};
use crate::function::Checks;
use crate::function::operators::{Arith, Comparison};
use crate::session::vars::Vars;
use crate::write::stamp;
use plait_base::Bytes;
use plait_store::op::Add;
use plait_store::{ColumnType, Datum, Done, StepResult, TableInfo, Value, key, may_add, row};

/// An UPDATE that has the form of an addition. Whether it is one also depends on the values of its parameters.
#[derive(Debug)]
pub struct Shape {
    /// The value of each column of the primary key.
    key: Vec<Expr>,
    /// Each column with its amount, and whether that is subtracted.
    by: Vec<(usize, Expr, bool)>,
}

impl Shape {
    pub fn of(change: &Change, block: &Block, frame: &Frame) -> Option<Shape> {
        let ([table], [Part::Relation(_)], None) = (&change.tables[..], &block.joins.parts[..], &block.limit)
        else {
            return None;
        };
        let (target, info) = (&table.target, &table.target.table.info);
        // A trigger or a generated column needs the row at the statement's node.
        let plain = target.triggers.is_empty()
            && target.generated.is_empty()
            && !target.table.temporary
            && !change.ignore;
        if !plain
            || info.def.primary.is_empty()
            || info.def.whole_primary() != info.def.primary
            || block.joins.conditions.len() != info.def.primary.len()
        {
            return None;
        }
        // The other operand, if one of two is this column and the other a constant.
        let beside = |expr: &Expr, column: usize| {
            let at = expr.args.iter().position(|arg| arg.as_column() == Some(table.first + column))?;
            Some((at, expr.args[1 - at].clone())).filter(|(_, other)| frame.is_constant(other))
        };
        let equalities =
            || block.joins.conditions.iter().filter(|it| matches!(it.op, Op::Compare(Comparison::Eq, _)));
        let key =
            info.def.primary.iter().map(|column| Some(equalities().find_map(|it| beside(it, *column))?.1));
        let mut by = Vec::new();
        for assignment in change.set.as_ref()? {
            let value = assignment.value.as_ref()?;
            // The range of an unsigned column is checked when the addition is applied.
            let sum = if let Op::Unsigned(_) = value.op { &value.args[0] } else { value };
            let Op::Arith(how @ (Arith::Add | Arith::Sub)) = sum.op else { return None };
            let (at, amount) = beside(sum, assignment.column)?;
            if (how, at) == (Arith::Sub, 1) || !may_add(info, assignment.column) {
                return None;
            }
            by.push((assignment.column, amount, how == Arith::Sub));
        }
        by.sort_by_key(|(column, ..)| *column);
        let once = by.windows(2).all(|pair| pair[0].0 != pair[1].0);
        once.then_some(Shape { key: key.collect::<Option<_>>()?, by })
    }

    /// The operation; `None` unless all values are integers.
    pub fn operation(&self, info: &TableInfo, row: &[Value], checks: &Checks) -> Option<Add> {
        let integer =
            |expr: &Expr| if let Ok(Datum::Int(n)) = expr.pure(row, checks) { Some(n) } else { None };
        let part = |(expr, column): (&Expr, &usize)| match (info.def.columns[*column].kind, integer(expr)?) {
            (ColumnType::Int { .. }, n) | (ColumnType::UInt { .. }, n @ 0..) => Some(Value::Int(n)),
            _ => None,
        };
        let key: Vec<Value> = self.key.iter().zip(&info.def.primary).map(part).collect::<Option<_>>()?;
        let amount = |(column, expr, less): &(usize, Expr, bool)| {
            Some((*column, if *less { integer(expr)?.checked_neg()? } else { integer(expr)? }))
        };
        let stamps = info.def.stamps.iter().filter(|it| it.on_update).map(|it| it.column);
        Some(Add {
            table: info.id,
            schema_version: info.schema_version,
            key: Bytes::from(key::encode(&key)),
            by: self.by.iter().map(amount).collect::<Option<_>>()?,
            stamps: stamps
                .map(|at| (at, row::encode(&[stamp(&info.def.columns[at], checks)]).into()))
                .collect(),
        })
    }
}

/// The result of an addition that was applied.
pub fn added(found: u64, changed: u64, vars: &mut Vars) -> StepResult {
    let done = updated(found, changed, 0, vars);
    vars.state.warnings.clear();
    vars.state.row_count = done.affected as i64;
    StepResult::Done(done)
}

/// The result of an UPDATE.
pub fn updated(found: u64, changed: u64, warnings: usize, vars: &Vars) -> Done {
    let affected = if vars.client.found_rows { found } else { changed };
    Done {
        affected,
        insert_id: 0,
        info: format!("Rows matched: {found}  Changed: {changed}  Warnings: {warnings}"),
    }
}
