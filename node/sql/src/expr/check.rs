//! CHECK constraints: compiles the text stored in a table definition, and formats a condition for display.
//!
//! Not here: when conditions are evaluated (`plait_store::check`).

use crate::expr::compile::{Columns, Compiler};
use crate::expr::{Checks, Expr, Row};
use crate::parse::text;
use crate::session::Context;
use crate::session::vars::Vars;
use plait_base::{Mono, Now, Slot, Wall};
use plait_store::check::Condition;
use plait_store::{Check, Column, ColumnHead, Error, TableDef, Value};
use std::sync::Arc;

/// The clause name shown in MySQL's "unknown column" error.
pub const CLAUSE: &str = "CHECK";

/// Compiles a condition for the row store (`plait_store::check`).
pub fn compile(def: &TableDef, check: &Check) -> Result<Arc<dyn Condition>, Error> {
    Ok(Arc::new(compiled(def, check)?))
}

impl Condition for Expr {
    fn evaluate(&self, row: &[Value]) -> Result<Option<bool>, Error> {
        let checks = Checks::strict();
        let datum = self.eval(Row::of(row), &checks)?;
        checks.truth(&datum)
    }

    fn value(&self, row: &[Value]) -> Result<plait_store::Datum<'static>, Error> {
        Ok(self.eval(Row::of(row), &Checks::strict())?.into_owned())
    }

    fn reads(&self, column: usize) -> bool {
        self.looks_at(column)
    }
}

fn compiled(def: &TableDef, check: &Check) -> Result<Expr, Error> {
    let tree = text::condition(&check.condition)?;
    let head = |column: &Column| ColumnHead {
        name: column.name.clone(),
        kind: column.kind,
        members: column.members.clone(),
        ..ColumnHead::default()
    };
    let heads: Vec<_> = def.columns.iter().map(head).collect();
    // The compiler requires a session and a time. Dummy values are enough, because a CHECK cannot depend on
    // either.
    let (vars, ctx) = (Vars::new(Slot::ALL[0]), Context::alone(Now { mono: Mono(0), wall: Wall(0) }));
    let columns = Columns { database: &vars.home, table: &def.name, heads: &heads };
    Compiler::new(&vars, &ctx, Some(columns), CLAUSE).compile(&tree)
}
