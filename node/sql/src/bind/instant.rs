//! Decides where a TIMESTAMP meets the session's time zone.
//!
//! When summer time ends, two instants have the same local time. So a TIMESTAMP stays in UTC while it is only copied,
//! chosen, grouped, sorted, or compared with another one. The binder converts each operand to local time, and the
//! operators that need no zone take that conversion off again with [`instant`].
//! Invariant: the value of an expression of the type TIMESTAMP is in UTC. Its local time has the type DATETIME.
//! Not here: the conversions for a column (`write::convert`) and for the client (`statement::results`).

use crate::bind::Binder;
use crate::expr::{Expr, Op, Type};
use crate::function::{self, Target};
use plait_store::ColumnType;
use std::borrow::BorrowMut;

/// Takes the conversion to local time off a TIMESTAMP. Any other value stays as it is.
pub fn instant(mut expr: Expr) -> Expr {
    if matches!(expr.op, Op::Zoned(_)) { expr.args.remove(0) } else { expr }
}

/// Replaces `NOW()` by the statement's instant. As in MariaDB, that is done only where it is assigned to a TIMESTAMP.
pub fn now_as_instant(expr: &mut Expr) {
    const NAMES: [&str; 5] = ["NOW", "CURRENT_TIMESTAMP", "LOCALTIME", "LOCALTIMESTAMP", "SYSDATE"];

    if let Op::Call(call) = &mut expr.op
        && NAMES.contains(&call.function.name)
    {
        call.function = &function::UTC_NOW;
        expr.ty.kind = ColumnType::Timestamp { digits: expr.ty.kind.fraction() };
    }
}

impl Binder<'_, '_> {
    /// Converts a TIMESTAMP to local time. Any other value stays as it is.
    pub(super) fn zoned(&self, expr: Expr) -> Expr {
        match expr.ty.kind {
            ColumnType::Timestamp { digits } if !self.zone.is_utc() => {
                let ty = Type { kind: ColumnType::DateTime { digits }, ..expr.ty.clone() };
                Expr::new(Op::Zoned(self.zone.clone()), vec![expr], ty)
            }
            _ => expr,
        }
    }

    /// Prepares values that are compared. If all are TIMESTAMPs, they stay instants. Otherwise they meet
    /// in local time.
    pub(super) fn align_zones<E: BorrowMut<Expr>>(&self, values: &mut [E]) {
        if self.zone.is_utc() {
            return;
        }

        let are_instants = values.iter().map(E::borrow).all(|value| {
            matches!(value.op, Op::Zoned(_)) || value.ty.kind.is_timestamp() || value.ty.is_null()
        });

        for value in values.iter_mut().map(E::borrow_mut) {
            *value = if are_instants { instant(value.take()) } else { self.zoned(value.take()) };
        }
    }

    /// Like [`align_zones`](Binder::align_zones), for the possible results of an expression. TIMESTAMPs also get the same
    /// digits, so that the result is one too. An older definition keeps its meaning, in which that is not done.
    pub(super) fn align_instants<E: BorrowMut<Expr>>(&self, values: &mut [E]) {
        self.align_zones(values);

        let kinds =
            values.iter().map(E::borrow).filter(|value| !value.ty.is_null()).map(|value| value.ty.kind);
        if self.is_older_formula() || !kinds.clone().all(ColumnType::is_timestamp) {
            return;
        }

        let Some(finest) = kinds.max_by_key(|kind| kind.fraction()) else { return };
        for value in values.iter_mut().map(E::borrow_mut) {
            if value.ty.kind != finest && !value.ty.is_null() {
                self.convert(value, Target::Compared(finest));
            }
        }
    }
}
