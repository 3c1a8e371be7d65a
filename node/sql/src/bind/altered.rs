//! The values that an ALTER gives a changed or added column. The code of INSERT computes them, so the two agree.
//!
//! Invariant: a value depends only on the row and on the operation, which carries the session's mode, zone and time.
//! Every node computes it, so a change of its result needs a new version of the rules (`plait_store::op::RULES`).

use crate::bind::stored::{apart, default};
use crate::bind::{Reach, unsupported};
use crate::expr::{Expr, Op, Type};
use crate::function::Checks;
use crate::parse::rules::ExpressionRules;
use crate::write::convert;
use plait_store::check::Condition;
use plait_store::convert::Mode;
use plait_store::{Clock, Column, Error, TableDef, Value};

/// An expression that is assigned to a column.
#[derive(Debug)]
pub struct Assigned {
    expr: Expr,
    column: Column,
    mode: Mode,
    clock: Clock,
    /// False under the rules before version 7.
    is_current: bool,
}

impl Assigned {
    /// Compiles the default `text` of the column `at`. Without a text, the value is that of the first column.
    pub fn compile(def: &TableDef, at: usize, text: &str, clock: &Clock) -> Result<Assigned, Error> {
        let column = def.columns[at].clone();

        let (rules, expression) = ExpressionRules::split(text);
        let is_current = rules >= ExpressionRules::Seventh;

        let expr = match expression {
            "" => apart(Reach::Constants, |binder| {
                binder.is_older_alter = !is_current;
                binder.zone = clock.zone.clone();
                binder.for_column(Expr::column(0, Type::of_column(&def.columns[0])), &column)
            })?,
            _ => default(def, at, text, &clock.zone)?,
        };
        if expr.any(&mut |part| matches!(&part.op, Op::Call(call) if !call.function.pure)) {
            return unsupported("a random default");
        }

        Ok(Assigned { expr, column, mode: def.mode.unwrap_or_default(), clock: clock.clone(), is_current })
    }

    fn checks(&self) -> Checks {
        let mut checks = Checks::new(self.mode.strict, self.mode, self.clock.zone.clone(), self.clock.now, 0);
        checks.limits_columns = self.is_current;
        checks
    }
}

impl Condition for Assigned {
    fn evaluate(&self, row: &[Value]) -> Result<Option<bool>, Error> {
        self.expr.evaluate(row)
    }

    fn cell(&self, row: &[Value], number: u64) -> Result<Value, Error> {
        let checks = self.checks();
        convert(&self.column, self.expr.pure(row, &checks)?, self.expr.ty.kind, &checks, number)
    }

    fn reads(&self, column: usize) -> bool {
        self.expr.reads(column)
    }
}
