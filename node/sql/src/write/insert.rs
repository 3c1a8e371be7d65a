//! INSERT and REPLACE. The rows of a query are all read before the first is written, so that it cannot find its own.
//! But its stored functions run when their row is written, as in MySQL.

use crate::bind::write::{Given, Insert, generated};
use crate::bind::{Binder, Reach};
use crate::execute::eval::{held, values};
use crate::execute::held::Packed;
use crate::execute::{Cursor, Cx, Stop};
use crate::expr::Expr;
use crate::function::Checks;
use crate::parse::bulk::Bulk;
use crate::write::{RowWrite, Rules, Target, Written, convert, evaluate};
use plait_store::convert::implicit_default;
use plait_store::{ColumnType, Datum, Done, Error, IdRun, Value};

/// Cost of parsing a value, in steps of evaluation.
const READ_STEPS: usize = 16;

/// An INSERT in progress.
#[derive(Default)]
pub struct Inserting {
    /// The query, until it has ended, and whether it is at a row that is not yet kept.
    query: Option<(Cursor, bool)>,
    queried: Option<Packed>,
    /// The rows of a long INSERT that were parsed last, the number of rows before them, and of pieces.
    piece: (Vec<Vec<Option<Expr>>>, usize, usize),
    /// The number of the current row, and of its next value or assignment.
    at: usize,
    value: usize,
    /// True while the late values of a query's row are evaluated.
    is_restored: bool,
    row: Option<RowWrite>,
    /// The write to the row that the current one collides with, and whether that is ready to run.
    rival: Option<(RowWrite, bool)>,
    ids: IdRun,
    affected: u64,
    duplicates: u64,
    unchanged: u64,
    /// The first id that was generated, and the last that was given.
    generated: i64,
    explicit: i64,
}

/// The id in a row's AUTO_INCREMENT column; 0 if there is none. MySQL's protocol reads its bits as unsigned.
fn id_in(insert: &Insert, row: &[Value]) -> i64 {
    match insert.target.table.info.def.auto_increment.map(|at| &row[at]) {
        Some(Value::Int(id)) => *id,
        Some(Value::UInt(id)) => *id as i64,
        _ => 0,
    }
}

/// Converts the value that is given for a column. As in MariaDB, whose dumps have them, one for a generated column is
/// ignored unless the mode is strict.
fn given_value(
    insert: &Insert,
    at: usize,
    datum: Datum,
    from: ColumnType,
    checks: &Checks,
    number: u64,
) -> Result<Value, Error> {
    let info = &insert.target.table.info;
    let column = &info.def.columns[at];
    match (&column.generated, datum) {
        (None, datum) => return convert(column, datum, from, checks, number),
        (_, Datum::Null) => {}
        _ if checks.strict => return generated(info, at),
        _ => {
            let (column, table) = (&column.name, plait_store::names::bare(info.name()));
            let message = format!(
                "The value specified for generated column '{column}' in table '{table}' has been ignored"
            );
            checks.warn("Warning", 1906, message);
        }
    }
    Ok(Value::Null)
}

/// Returns whether MySQL's REPLACE would update an equal row, and not delete it. The row then counts once.
fn replaces_in_place(target: &Target, cx: &mut Cx<'_, '_>) -> bool {
    let info = &target.table.info;
    let unique_keys =
        info.def.indexes.iter().filter(|it| it.unique).count() + usize::from(!info.hidden_key());
    let is_watched = target.triggers.iter().any(|(event, ..)| *event == super::Event::Delete);

    let (txn, store, _) = cx.env.reader(&target.table);
    unique_keys == 1 && !is_watched && !txn.has_children(store, info)
}

impl Inserting {
    pub fn new(insert: &Insert, query: impl FnOnce() -> Cursor) -> Inserting {
        Inserting {
            query: matches!(insert.rows, Given::Query { .. }).then(|| (query(), false)),
            ..Inserting::default()
        }
    }

    /// `items` are those of the statement's query.
    /// Number of rows that it has tried to insert.
    pub fn records(&self) -> u64 {
        self.at as u64
    }

    pub fn resume(
        &mut self,
        insert: &Insert,
        items: &[Expr],
        bulk: Option<&Bulk>,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<Done, Stop> {
        while let Some((cursor, pending)) = &mut self.query {
            let queried = self.queried.get_or_insert_with(|| Packed::for_writes(cx));
            *pending = *pending || cursor.next(cx, row)?;
            if !*pending {
                self.query = None;
                break;
            }
            let made: Vec<Value> = cx.attempt(|cx| values(items, row, cx))?.into_iter().map(held).collect();
            cx.checks.reads(queried.push(&made)?);
            *pending = false;
        }
        let records = match (&insert.rows, bulk, &self.queried) {
            (Given::Values(rows), ..) => rows.len(),
            (_, bulk, queried) => bulk.map_or(0, Bulk::rows) + queried.as_ref().map_or(0, Packed::len),
        };
        let loads = matches!(bulk, Some(Bulk::File(..)));
        let several = records > 1 || self.queried.is_some() || loads;
        if self.at == 0 && self.row.is_none() {
            self.ids = IdRun::of_rows((self.queried.is_none() && !loads).then_some(records as u64));
        }
        while self.at < records {
            let rules = Rules {
                ignore: insert.ignore,
                forgives_null: several,
                exact: false,
                number: self.at as u64 + 1,
            };
            if self.row.is_none() {
                self.row = Some(self.next_row(insert, items, bulk, rules, cx, row)?);
            }
            self.place(insert, rules, records - self.at, cx, row)?;
            (self.row, self.at) = (None, self.at + 1);
            // The next row begins with a test of the budget.
            *cx.env.budget = cx.env.budget.saturating_sub(1);
            cx.checks.pay(cx.env.budget);
        }
        cx.env.finish_ids(&insert.target.table, &self.ids);
        let (vars, said) = (&mut *cx.env.vars, cx.checks.insert_id.take());
        let insert_id = Some(self.generated).filter(|id| *id != 0).or(said);
        vars.state.last_insert_id = insert_id.unwrap_or(vars.state.last_insert_id);
        let (duplicates, warnings) = (self.duplicates, cx.checks.warnings.borrow().len());
        let info = if loads {
            let (deleted, skipped) = if insert.replace { (duplicates, 0) } else { (0, duplicates) };
            format!("Records: {records}  Deleted: {deleted}  Skipped: {skipped}  Warnings: {warnings}")
        } else if several {
            format!("Records: {records}  Duplicates: {duplicates}  Warnings: {warnings}")
        } else {
            String::new()
        };
        Ok(Done {
            affected: self.affected.saturating_sub(self.unchanged),
            insert_id: insert_id.unwrap_or(self.explicit),
            info,
        })
    }

    /// Evaluates the values of the current row.
    fn next_row(
        &mut self,
        insert: &Insert,
        items: &[Expr],
        bulk: Option<&Bulk>,
        rules: Rules,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<RowWrite, Stop> {
        if *cx.env.budget == 0 {
            return Err(Stop::Pause);
        }
        let columns = &insert.target.table.info.def.columns;
        let new = insert.new..insert.new + columns.len();
        if insert.reads_row && self.value == 0 {
            let auto = insert.target.table.info.def.auto_increment;
            for (at, (cell, it)) in row[new.clone()].iter_mut().zip(columns).enumerate() {
                let implicit =
                    || if it.nullable || auto == Some(at) { Value::Null } else { implicit_default(it) };
                *cell = it.default.clone().unwrap_or_else(implicit);
            }
        }
        if let Some(bulk) = bulk.filter(|_| self.at == self.piece.1 + self.piece.0.len()) {
            let mut misfit = |at: usize, few: bool| {
                let (code, what) = match few {
                    true => (1261, "doesn't contain data for all columns"),
                    false => (1262, "was truncated; it contained more data than there were input columns"),
                };
                cx.checks.warn("Warning", code, format!("Row {} {what}", self.at + at + 1));
            };
            let trees = bulk.piece(self.piece.2, insert.columns.len(), &mut misfit)?;
            cx.checks.steps(trees.len() * insert.columns.len() * READ_STEPS);
            self.piece = (
                Binder::new(cx.env, Reach::Session).bulk(&trees, insert, self.at)?,
                self.at,
                self.piece.2 + 1,
            );
        }
        let given = match &insert.rows {
            Given::Values(rows) => &rows[self.at][..],
            Given::Bulk => &self.piece.0[self.at - self.piece.1],
            Given::Query { late, .. } if self.is_restored => late,
            Given::Query { carried, late } => {
                let places = insert.columns.iter().map(|at| insert.new + at).chain(carried.iter().copied());
                self.queried.as_ref().expect("the query has run").restore(self.at, row, places);
                for (at, item) in insert.columns.iter().zip(items) {
                    let datum = Datum::of(&row[insert.new + at]);
                    row[insert.new + at] =
                        given_value(insert, *at, datum, item.ty.kind, cx.checks, rules.number)?;
                }
                self.is_restored = true;
                late
            }
        };
        while let Some((value, at)) = given.get(self.value).zip(insert.columns.get(self.value)) {
            if let Some(value) = value {
                let datum = cx.attempt(|cx| value.eval(row, cx))?;
                row[insert.new + at] =
                    given_value(insert, *at, datum, value.ty.kind, cx.checks, rules.number)?;
            }
            self.value += 1;
        }
        self.value = 0;
        let given = if std::mem::take(&mut self.is_restored) { &[] } else { given };
        let mut has = vec![false; columns.len()];
        insert
            .columns
            .iter()
            .enumerate()
            .for_each(|(n, at)| has[*at] = given.get(n).is_none_or(Option::is_some));
        let values = row[new].iter_mut().map(|cell| std::mem::replace(cell, Value::Null)).collect();
        Ok(RowWrite::insert(values, (0..columns.len()).filter(|at| !has[*at]).collect(), rules))
    }

    /// Writes the current row, or updates the one that it collides with. `left` rows are left, with this one.
    fn place(
        &mut self,
        insert: &Insert,
        rules: Rules,
        left: usize,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<(), Stop> {
        let (target, new) = (&insert.target, self.row.as_mut().expect("the caller has made it"));
        new.prepare(target, &mut self.ids, left, cx)?;
        while insert.replace || !insert.on_duplicate.is_empty() {
            if self.rival.is_none() {
                let Some((key, found)) = new.collision(target, cx)? else { break };
                let rules = Rules { forgives_null: true, ..rules };
                let write = if insert.replace {
                    RowWrite::delete(key, found, rules)
                } else {
                    RowWrite::update(key, found, rules)
                };
                let is_kept = insert.replace && write.found_is(&new.new) && replaces_in_place(target, cx);
                self.unchanged += u64::from(is_kept);
                if !insert.replace {
                    row[insert.old..][..new.new.len()].clone_from_slice(&write.old);
                    row[insert.new..][..new.new.len()].clone_from_slice(&new.new);
                }
                self.rival = Some((write, insert.replace));
            }
            let (rival, ready) = self.rival.as_mut().expect("it was found above");
            if !*ready {
                evaluate(&insert.on_duplicate, &mut self.value, |_| Some(target), rules.number, cx, row)?;
                for it in &insert.on_duplicate {
                    rival.set(it.column, it.value.as_ref().map(|_| row[it.result].clone()));
                }
                *ready = true;
            }
            let written = rival.finish(target, cx)?;
            // A deleted row counts as one, and an updated row as two. MariaDB also reports the id of an updated row.
            self.affected += match written {
                Written::Changed => 1 + u64::from(!insert.replace),
                _ => u64::from(cx.env.vars.client.found_rows),
            };
            if written == Written::Changed && !insert.replace && self.queried.is_none() {
                self.explicit = id_in(insert, &rival.new);
            }
            (self.rival, self.duplicates) = (None, self.duplicates + 1);
            if !insert.replace {
                self.ids.reuse(new.drew);
                return Ok(());
            }
        }
        match new.finish(target, cx)? {
            Written::Skipped { duplicate } => {
                self.duplicates += u64::from(duplicate);
                self.ids.reuse(new.drew);
            }
            _ => {
                self.affected += 1;
                self.explicit = if new.drew == 0 { id_in(insert, &new.new) } else { 0 };
                self.generated = if self.generated == 0 { new.drew } else { self.generated };
            }
        }
        Ok(())
    }
}
