//! The WHERE clause of SHOW.

use crate::bind::{Binder, Reach};
use crate::parse::expression::Expression;
use crate::session::Context;
use crate::session::env::without_tables;
use crate::session::vars::Vars;
use plait_store::{ColumnHead, Error, Value};

/// The rows that meet the condition of `SHOW … WHERE`.
pub fn chosen(
    condition: &Expression,
    heads: &[ColumnHead],
    rows: Vec<Vec<Value>>,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Vec<Value>>, Error> {
    without_tables(vars, ctx, |env| {
        let mut binder = Binder::new(env, Reach::Constants);
        let (condition, frame) =
            (binder.condition_on(heads.to_vec(), "", &condition.0, "where clause")?, binder.take_frame());
        let (checks, mut cells, mut chosen) = (env.checks(false), frame.sample(), Vec::new());
        for row in rows {
            cells[..row.len()].clone_from_slice(&row);
            if checks.truth(&condition.pure(&cells, &checks)?)? == Some(true) {
                chosen.push(row);
            }
        }
        Ok(chosen)
    })
}
