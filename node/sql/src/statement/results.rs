//! Hands the rows of a query to whoever asked for them: the client, variables, a cursor, or a procedure.

use crate::bind::refuse;
use crate::bind::tree::From;
use crate::bind::write::Effect;
use crate::execute::eval::{held, values};
use crate::execute::held::{Kept, Packed, pack};
use crate::execute::{Cursor, Cx, Stop, open};
use crate::expr::{ColumnId, Expr};
use crate::function::cast::with_scale;
use crate::parse::syntax::{Receiver, Variable, What};
use crate::plan::Query;
use crate::program::{Activation, assign};
use crate::statement::run::Ended;
use plait_store::{ColumnHead, ColumnType, Datum, Done, Error, Form, RowList, Rows, StepResult, Value, Zone};

/// A query in progress.
pub struct Reading {
    cursor: Cursor,
    /// True if the cursor is at a row whose items are not yet evaluated.
    pending: bool,
    count: u64,
    /// The rows for the client that it has not yet got, and the bytes of the current one.
    rows: RowList,
    cells: Vec<u8>,
    kept: Kept,
    part_bytes: usize,
    /// True once the client has got a part, and with it the description of the columns.
    told: bool,
    /// The rows for any other receiver.
    held: Packed,
    /// The row from which the values for several variables were made.
    first_source: Vec<Value>,
    /// True for SELECT INTO a routine's variables in strict mode. That holds for its items, and not for its conditions.
    has_strict_items: bool,
}

/// Appends a value as the client gets it. Fractions are sent as the texts that MySQL shows for them, and a
/// TIMESTAMP as its local time.
#[inline]
pub fn push_cell(out: &mut Vec<u8>, value: &Value, head: &ColumnHead, zone: &Zone) {
    let text = match (value, head.form) {
        (Value::Double(n), Form::Scaled { scale, .. }) if head.kind == ColumnType::Float => {
            with_scale((n.get() as f32).into(), scale)
        }
        (Value::Double(n), Form::Scaled { scale, .. }) => with_scale(n.get(), scale),
        // MySQL writes no exponent for a number with digits on both sides of the point.
        (Value::Double(n), _) if n.get().abs() >= 1e15 && n.get().fract() != 0.0 => n.get().to_string(),
        (Value::Dec(_) | Value::Double(_), _) => value.to_string(),
        (Value::Text(utc), _) if head.kind.is_timestamp() && !zone.is_utc() => zone.to_local(utc),
        _ => return pack(out, [value]),
    };
    pack(out, [&Value::Text(text)]);
}

/// Fails if a bad value has caused a warning since the one with this number.
fn refuse_bad_values(since: usize, cx: &Cx<'_, '_>) -> Result<(), Error> {
    let warnings = cx.checks.warnings.borrow();
    warnings.iter().skip(since).try_for_each(|warning| match warning.code {
        1292 => refuse(warning.code, "22007", &warning.message),
        1365 => refuse(warning.code, "22012", &warning.message),
        _ => Ok(()),
    })
}

impl Reading {
    pub fn new(what: &What, query: &Query, part_bytes: usize, cx: &Cx<'_, '_>) -> Reading {
        let is_local = |variable: &Variable| matches!(variable, Variable::Local(_));
        let fills_locals =
            matches!(what, What::Select(_, Receiver::Variables(into)) if into.iter().all(is_local));
        let (cursor, rows, kept, held) =
            (open(&query.plan, cx), RowList::new(query.items.len()), cx.kept(), Packed::new(cx));
        Reading {
            cursor,
            pending: false,
            count: 0,
            rows,
            cells: Vec::new(),
            kept,
            part_bytes,
            told: false,
            held,
            first_source: Vec::new(),
            has_strict_items: fills_locals && cx.env.vars.mode().strict(),
        }
    }

    pub fn resume(
        &mut self,
        effect: &Effect,
        query: &Query,
        cx: &mut Cx<'_, '_>,
        row: &mut [Value],
    ) -> Result<Ended, Stop> {
        let items = &query.items[..];
        let (heads, receiver) = match effect {
            Effect::Query { heads, receiver } => (&heads[..], Some(receiver)),
            _ => (&[][..], None),
        };
        while self.pending || self.cursor.next(cx, row)? {
            self.pending = true;
            match receiver {
                Some(Receiver::Client) => self.send(heads, items, cx, row)?,
                Some(Receiver::Nobody) => drop(cx.attempt(|cx| values(items, row, cx))?),
                Some(Receiver::Variables(_)) if self.count == 1 => {
                    // As in MySQL, the variables keep the first row.
                    self.deliver(effect, query, cx)?;
                    return Err(Error::Sql {
                        code: 1172,
                        state: "42000",
                        message: "Result consisted of more than one row".into(),
                    }
                    .into());
                }
                _ => {
                    let warnings = cx.checks.warnings.borrow().len();
                    let made: Vec<Value> =
                        cx.attempt(|cx| values(items, row, cx))?.into_iter().map(held).collect();
                    if self.has_strict_items {
                        refuse_bad_values(warnings, cx)?;
                    }
                    cx.checks.reads(self.held.push(&made)?);
                    if matches!(receiver, Some(Receiver::Variables(variables)) if variables.len() > 1) {
                        self.first_source = row.to_vec();
                    }
                }
            }
            (self.pending, self.count) = (false, self.count + 1);
            if self.part_bytes > 0 && self.rows.bytes() >= self.part_bytes {
                // A statement that locks rows may be restarted, so its answer must not be sent in parts.
                if !cx.env.txn.has_touched() {
                    return Ok(Ended::Part(self.part(heads)));
                }
                self.part_bytes = 0;
            }
        }
        if receiver == Some(&Receiver::Client) {
            return Ok(Ended::Whole(StepResult::Rows(self.part(heads))));
        }
        self.deliver(effect, query, cx)?;
        Ok(Ended::Whole(StepResult::Done(Done {
            affected: self.held.len().min(1) as u64,
            ..Done::default()
        })))
    }

    /// Number of rows so far, with those that OFFSET has skipped.
    pub fn found_rows(&self) -> u64 {
        self.count + self.cursor.skipped()
    }

    fn send(
        &mut self,
        heads: &[ColumnHead],
        items: &[Expr],
        cx: &mut Cx<'_, '_>,
        row: &[Value],
    ) -> Result<(), Stop> {
        cx.attempt(|cx| {
            let zone = &cx.checks.zone;
            self.cells.clear();
            for (item, head) in items.iter().zip(heads) {
                match item.as_column() {
                    Some(id) => push_cell(&mut self.cells, &row[id], head, zone),
                    None => push_cell(&mut self.cells, &item.eval(row, cx)?.into_value(), head, zone),
                }
            }
            Ok(())
        })?;
        cx.checks.reads(self.cells.len());
        self.rows.push_cells([&self.cells[..]]);
        Ok(self.kept.bytes(self.cells.len() + 24)?)
    }

    fn part(&mut self, heads: &[ColumnHead]) -> Rows {
        self.kept.clear();
        let columns = if std::mem::replace(&mut self.told, true) { Vec::new() } else { heads.to_vec() };
        Rows { columns, rows: std::mem::replace(&mut self.rows, RowList::new(heads.len())) }
    }

    /// Puts a variable's new value into the source row. Returns its column there, if the query reads that variable.
    fn follow_assignment(&mut self, variable: &Variable, query: &Query, cx: &Cx<'_, '_>) -> Option<ColumnId> {
        let Variable::Local(local) = *variable else { return None };
        let input =
            query.frame.inputs.iter().find(|input| matches!(input.from, From::Local(at) if at == local))?;
        self.first_source.get_mut(input.column)?.clone_from(&cx.env.vars.locals.values[local]);
        Some(input.column)
    }

    /// The value of an item that reads a variable which INTO has just `changed`. MySQL assigns from left to right.
    fn after_assignments(
        &self,
        item: &Expr,
        changed: &[ColumnId],
        cx: &Cx<'_, '_>,
    ) -> Result<Option<Value>, Error> {
        let reads_changed = item.any(&mut |part| part.as_column().is_some_and(|id| changed.contains(&id)));
        if !reads_changed || item.reaches_out() {
            return Ok(None);
        }
        Ok(Some(held(item.pure(&self.first_source, cx.checks)?)))
    }

    /// Gives the rows to a receiver other than the client.
    fn deliver(&mut self, effect: &Effect, query: &Query, cx: &mut Cx<'_, '_>) -> Result<(), Error> {
        let items = &query.items;
        let width = items.len();
        let kinds = items.iter().map(|item| item.ty.kind);
        let mut first = vec![Value::Null; width];
        if self.held.len() > 0 {
            self.held.restore(0, &mut first, 0..width);
        }
        match effect {
            Effect::Query { receiver: Receiver::Variables(_), .. } if self.count == 0 => {
                cx.checks.warn("Warning", 1329, "No data - zero rows fetched, selected, or processed".into());
            }
            Effect::Query { receiver: Receiver::Variables(variables), .. } => {
                let mut changed = Vec::new();
                for ((variable, value), item) in variables.iter().zip(&first).zip(items) {
                    let newer = self.after_assignments(item, &changed, cx)?;
                    assign(
                        variable,
                        Datum::of(newer.as_ref().unwrap_or(value)),
                        &item.ty,
                        cx.checks,
                        cx.env.vars,
                    )?;
                    changed.extend(self.follow_assignment(variable, query, cx));
                }
            }
            Effect::Query { receiver: Receiver::Cursor(at), .. } => {
                let rows = std::mem::replace(&mut self.held, Packed::new(cx));
                cx.env.vars.locals.cursors[*at] = Some((rows, kinds.collect(), 0));
            }
            Effect::Call { program, outs } => {
                let args = first.iter().map(Datum::of).zip(kinds);
                let called = Activation::of_routine(program, args, outs.clone(), cx)?;
                cx.env.vars.locals.called = Some(Box::new(called));
            }
            _ => {}
        }
        Ok(())
    }
}
