//! The operator that reads a table of `information_schema`.
//!
//! Rows that describe tables are built for one table at a time, and only if its name meets the query's conditions.

use crate::execute::held::Kept;
use crate::execute::{Cx, Operator, Stop};
use crate::plan::tree;
use crate::show::Listed;
use crate::show::collected::Collected;
use crate::show::information_schema::{self, Begun, OfTable};
use plait_store::Value;
use std::sync::Arc;

/// The steps of evaluation that building one row is counted as.
const ROW_STEPS: usize = 16;

pub struct Schema {
    plan: Arc<tree::Schema>,
    /// The rows that are built and not yet returned; `None` before the first call.
    rows: Option<Collected>,
    /// The tables that are still to be described, and the function that describes one.
    tables: Option<(std::vec::IntoIter<Listed>, OfTable)>,
    /// The memory of `tables`.
    kept: Kept,
}

impl Schema {
    pub fn new(plan: Arc<tree::Schema>, cx: &Cx<'_, '_>) -> Schema {
        Schema { plan, rows: None, tables: None, kept: cx.kept() }
    }

    fn begin(&mut self, cx: &mut Cx<'_, '_>, row: &[Value]) -> Result<(), Stop> {
        let mut hints = [None, None];
        for (hint, expr) in hints.iter_mut().zip(&self.plan.hints) {
            let datum = expr.as_ref().map(|expr| expr.pure(row, cx.checks)).transpose()?;
            // The columns ignore blanks at the end of a name.
            *hint = datum.and_then(|datum| Some(datum.to_text()?.trim_end_matches(' ').to_owned()));
        }

        let [schema, table] = hints.each_ref().map(Option::as_deref);
        match information_schema::begin(&self.plan.name, cx.env, schema, table)? {
            Begun::Rows(rows) => self.rows = Some(rows),
            Begun::Tables(tables, describe) => {
                self.kept.bytes(tables.iter().map(Listed::bytes).sum())?;
                self.rows = Some(Collected::new(cx.env.vars));
                self.tables = Some((tables.into_iter(), describe));
            }
        }
        Ok(())
    }
}

/// Returns false if the names of a table fail a condition. It uses `row` as its scratch.
fn is_wanted(plan: &tree::Schema, table: &Listed, cx: &Cx<'_, '_>, row: &mut [Value]) -> bool {
    for (columns, name) in plan.names.iter().zip([&table.database, &table.name]) {
        columns.iter().for_each(|id| row[*id] = Value::Text(name.clone()));
    }

    // The filter above evaluates the conditions again, and reports their warnings and errors.
    let warnings = cx.checks.warnings.borrow().len();
    cx.checks.next_row();
    let is_wanted = plan.conditions.iter().all(|it| it.holds(row, &mut { cx.checks }).unwrap_or(true));
    cx.checks.warnings.borrow_mut().truncate(warnings);
    is_wanted
}

impl Operator for Schema {
    fn next(&mut self, cx: &mut Cx<'_, '_>, row: &mut [Value]) -> Result<bool, Stop> {
        loop {
            cx.spend()?;
            if self.rows.is_none() {
                self.begin(cx, row)?;
            }

            if let Some(values) = self.rows.as_mut().and_then(Iterator::next) {
                cx.checks.steps(ROW_STEPS);
                row[self.plan.first..].iter_mut().zip(values).for_each(|(cell, value)| *cell = value);
                return Ok(true);
            }

            let Some((tables, describe)) = &mut self.tables else { return Ok(false) };
            let Some(table) = tables.next() else { return Ok(false) };
            if is_wanted(&self.plan, &table, cx, row) {
                self.rows = Some(information_schema::rows_of(&table, *describe, cx.env)?);
            }
        }
    }

    fn rewind(&mut self) {
        (self.rows, self.tables) = (None, None);
        self.kept.clear();
    }
}
