//! Detects an UPDATE that can go into the log as a statement instead of a write-set. Such an UPDATE selects
//! one row by its key and only adds constants to columns.
//!
//! `UPDATE t SET n = n + 1 WHERE id = 7` reads its row only when it is applied, so it cannot conflict. This
//! makes frequently updated counters fast.

use crate::expr::function::UNSIGNED;
use crate::expr::{Arith, Comparison, Expr};
use crate::session::vars::Vars;
use crate::statement::insert::Assigned;
use plait_base::{Bytes, Wall};
use plait_store::may_add;
use plait_store::op::Add;
use plait_store::value::convert::now;
use plait_store::{ColumnType, Datum, Done, StepResult, TableInfo, Value, key, row};

/// Converts a planned UPDATE to an addition; `None` if the UPDATE does anything other than add constants.
pub fn addition(
    info: &TableInfo,
    filter: Option<&Expr>,
    set: &[(usize, Assigned)],
    wall: Wall,
) -> Option<Add> {
    let key = point(info, filter?)?;
    let mut by = Vec::with_capacity(set.len());
    for (at, value) in set {
        let (arith, sides) = sum(value)?;
        let amount = match (arith, sides) {
            (Arith::Add, [Expr::Column(from), Expr::Const(Datum::Int(n))])
            | (Arith::Add, [Expr::Const(Datum::Int(n)), Expr::Column(from)])
                if from == at =>
            {
                *n
            }
            (Arith::Sub, [Expr::Column(from), Expr::Const(Datum::Int(n))]) if from == at => {
                n.checked_neg()?
            }
            _ => return None,
        };
        if !may_add(info, *at) || by.iter().any(|(other, _)| other == at) {
            return None;
        }
        by.push((*at, amount));
    }
    by.sort_unstable();
    let stamps = info.def.stamps.iter().filter(|stamp| stamp.on_update);
    let stamp = |column: usize| {
        let cell = row::encode(&[Value::Text(now(info.def.columns[column].kind, wall))]);
        (column, Bytes::from(cell))
    };
    Some(Add {
        table: info.id,
        schema_version: info.schema_version,
        key: Bytes::from(key),
        by,
        stamps: stamps.map(|at| stamp(at.column)).collect(),
    })
}

/// Returns the operator and operands if the assigned value is a sum. For an unsigned column, the sum is
/// wrapped in a range check. That check is skipped here, because the range is also checked when the addition
/// is applied.
fn sum(value: &Assigned) -> Option<(Arith, &[Expr; 2])> {
    let Assigned::Of(expr) = value else { return None };
    let mut expr = expr;
    if let Expr::Call(function, args) = expr
        && std::ptr::eq(*function, &raw const UNSIGNED)
    {
        expr = &args[0];
    }
    match expr {
        Expr::Arith(arith, sides) => Some((*arith, sides)),
        _ => None,
    }
}

/// The key that `filter` selects, if the filter consists of `column = integer` for each primary key column.
fn point(info: &TableInfo, filter: &Expr) -> Option<Vec<u8>> {
    let parts: &[Expr] = match filter {
        Expr::And(parts) => parts,
        one => std::slice::from_ref(one),
    };
    let primary = &info.def.primary;
    if primary.is_empty() || parts.len() != primary.len() {
        return None;
    }
    let mut values = vec![None; primary.len()];
    for part in parts {
        let Expr::Compare(Comparison::Eq, sides) = part else { return None };
        let (column, n) = match &**sides {
            [Expr::Column(column), Expr::Const(Datum::Int(n))]
            | [Expr::Const(Datum::Int(n)), Expr::Column(column)] => (column, *n),
            _ => return None,
        };
        let fits = match info.def.columns[*column].kind {
            ColumnType::Int { .. } => true,
            ColumnType::UInt { .. } => n >= 0,
            _ => false,
        };
        let place = primary.iter().position(|at| at == column).filter(|_| fits)?;
        if values[place].replace(Value::Int(n)).is_some() {
            return None;
        }
    }
    Some(key::encode(&values.into_iter().collect::<Option<Vec<_>>>()?))
}

/// The result of an addition that was applied.
pub fn added(found: u64, changed: u64, vars: &mut Vars) -> StepResult {
    updated(found, changed, 0, vars)
}

/// The result of an UPDATE.
pub fn updated(found: u64, changed: u64, warnings: usize, vars: &mut Vars) -> StepResult {
    let affected = if vars.client.found_rows { found } else { changed };
    vars.row_count = affected as i64;
    let info = format!("Rows matched: {found}  Changed: {changed}  Warnings: {warnings}");
    StepResult::Done(Done { affected, insert_id: 0, info })
}
