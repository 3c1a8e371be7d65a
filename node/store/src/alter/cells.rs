//! Converts the cells of a row for an ALTER that copies a table.
//!
//! An operation that carries a clock converts with the code of INSERT, which it gets from [`Compile`]. One that has only
//! an `sql_mode` follows version 1 or 2 of the rules. One with neither is from a log of disk format 7 or earlier. Both keep
//! the effect that they had.

use super::AlterRules;
use crate::check::{Compile, Condition};
use crate::definition::{Check, Column, ColumnType, Form, TableDef};
use crate::error::Error;
use crate::op::{Alter, Source};
use crate::row;
use crate::value::convert::{self, Mode};
use crate::value::{Datum, Moment, Time, Value, is_moment};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

/// Returns whether existing rows may get `value` in a new column.
pub fn addable(column: &Column, value: &Value, mode: Option<Mode>) -> bool {
    let Some(mode) = mode else { return row::fitted(column, value).is_ok() };
    let dated = is_moment(column.kind) && !column.kind.is_time();
    let refused =
        dated && mode.strict && Moment::of_any(&Datum::of(value)).is_some_and(|(at, _)| !mode.allows(&at));
    !refused && row::fits(column, value).is_ok()
}

/// The error for adding a NOT NULL date column without a default to a table that has rows.
fn no_zero_date(column: &Column, zero: &Value) -> Error {
    let kind = if column.kind == ColumnType::Date { "date" } else { "datetime" };
    let why = format!("Incorrect {kind} value: '{zero}' for column '{}' at row 1", column.name);
    Error::Cells { code: 1292, why }
}

/// An error of a cell, as an error of the ALTER.
fn of_alter(error: Error) -> Error {
    Error::Cells { code: error.code().0, why: error.to_string() }
}

/// Converts the rows of one ALTER.
pub struct Converter {
    compile: Compile,
    /// The compiled expression or conversion of each new column, by position. It is compiled when the first row needs it.
    compiled: BTreeMap<usize, Arc<dyn Condition>>,
    /// The version of the agreed rules. Version 1 compiles an expression as a condition, which makes a number of a date
    /// or an ENUM. Later versions compute what an INSERT would.
    version: u16,
    /// The greatest id so far in a column that becomes AUTO_INCREMENT.
    last_id: i64,
}

impl Converter {
    pub fn new(compile: Compile, version: u16) -> Converter {
        Converter { compile, compiled: BTreeMap::new(), version, last_id: 0 }
    }

    /// The values of a stored row under the new definition. `number` counts the rows from 1.
    pub fn row(
        &mut self,
        rules: AlterRules,
        alter: &Alter,
        (old, new): (&TableDef, &TableDef),
        row: &[u8],
        number: u64,
    ) -> Result<Vec<Value>, Error> {
        let (values, mode) = (row::kept(row), alter.def.mode);
        let misfit = |error: Error| match error {
            Error::NotNull { .. } => Error::Cells { code: 1138, why: "Invalid use of NULL value".into() },
            error => of_alter(error),
        };
        let cell = |(to, (cell, column)): (usize, (&Source, &Column))| match (cell, mode) {
            (Source::Computed, _) => Ok(convert::implicit_default(column)),
            (Source::Value(value), _) if addable(column, value, mode) => Ok(value.clone()),
            (Source::Value(value), _) => Err(no_zero_date(column, value)),
            (Source::Column(at), Some(_))
                if self.version > 3 && new.auto_increment == Some(to) && old.auto_increment != Some(*at) =>
            {
                self.id(alter, &old.columns[*at], (to, column), &values[*at], number).map_err(misfit)
            }
            (Source::Column(at), Some(_)) => {
                self.cell(alter, &old.columns[*at], (to, column), &values[*at], number).map_err(misfit)
            }
            (Source::Column(at), None)
                if old.columns[*at].kind == column.kind
                    && !matches!(column.form, Form::Fixed | Form::Scaled { .. }) =>
            {
                Ok(values[*at].clone())
            }
            (Source::Column(at), None) => (rules.cast)(column, &values[*at]).map_err(misfit),
        };
        let mut row: Vec<Value> =
            alter.cells.iter().flatten().zip(&new.columns).enumerate().map(cell).collect::<Result<_, _>>()?;
        let fits = if mode.is_some() { row::fits } else { row::fitted };
        new.columns.iter().zip(&row).try_for_each(|(column, value)| fits(column, value)).map_err(misfit)?;

        self.fill(alter, new, number, &mut row).map_err(of_alter)?;
        Ok(row)
    }

    /// Like [`cell`](Converter::cell), for a column that becomes AUTO_INCREMENT. As in MySQL, a row without an id gets the
    /// next one after those of the rows before it.
    fn id(
        &mut self,
        alter: &Alter,
        old: &Column,
        (to, new): (usize, &Column),
        value: &Value,
        number: u64,
    ) -> Result<Value, Error> {
        if *value != Value::Null {
            let kept = self.cell(alter, old, (to, new), value, number)?;
            if let Value::Int(id) = kept {
                self.last_id = self.last_id.max(id);
            }
            if kept != Value::Int(0) || !alter.def.numbers_zeros {
                return Ok(kept);
            }
        }

        self.last_id = self.last_id.saturating_add(1).max(alter.def.ids_from);
        convert::into_column(new, Datum::Int(self.last_id))
    }

    /// Converts one value for the new column at position `to`.
    fn cell(
        &mut self,
        alter: &Alter,
        old: &Column,
        (to, new): (usize, &Column),
        value: &Value,
        number: u64,
    ) -> Result<Value, Error> {
        let mode = alter.def.mode.unwrap_or_default();
        if *value == Value::Null && !new.nullable {
            match &alter.def.clock {
                Some(clock) if new.kind.is_timestamp() => {
                    return Ok(Value::Text(convert::now(new.kind, clock.now)));
                }
                _ if !mode.strict => return Ok(convert::implicit_default(new)),
                _ => {}
            }
        }

        // A column that keeps its type keeps its values, even a zero date that the mode would refuse.
        if (old.kind, old.form, &old.members) == (new.kind, new.form, &new.members)
            && row::fits(new, value).is_ok()
        {
            return Ok(value.clone());
        }
        if alter.def.clock.is_none() {
            return cast(old, new, value, mode, self.version);
        }

        let conversion = match self.compiled.entry(to) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(slot) => {
                let pair = TableDef { columns: vec![old.clone(), new.clone()], ..alter.def.clone() };
                slot.insert((self.compile)(&pair, &Check::conversion(self.version))?)
            }
        };
        conversion.cell(std::slice::from_ref(value), number)
    }

    /// Computes the cells whose source is [`Source::Computed`], from left to right.
    fn fill(&mut self, alter: &Alter, def: &TableDef, number: u64, row: &mut [Value]) -> Result<(), Error> {
        let cells = alter.cells.as_deref().unwrap_or_default();
        let computed = (0..cells.len()).filter(|at| cells[*at] == Source::Computed);
        // As in an INSERT, defaults come first, because a generated column may read a later column.
        let is_default = |at: &usize| alter.def.clock.is_some() && def.columns[*at].default_expr.is_some();

        for at in computed.clone().filter(is_default) {
            row[at] = self.formula(&alter.def, at)?.cell(row, number)?;
            row::fits(&def.columns[at], &row[at])?;
        }

        for at in computed.filter(|at| !is_default(at)) {
            let column = &def.columns[at];
            let datum = match def.auto_increment == Some(at) {
                true => Datum::unsigned((number - 1).saturating_add(alter.def.ids_from.max(1) as u64)),
                false => self.formula(def, at)?.value(row)?,
            };
            let mode = alter.def.mode.unwrap_or_default();
            let mode =
                if self.version > 1 && column.generated.is_some() { mode.of_generated() } else { mode };
            row[at] = convert::assign(column, datum, mode, number, &mut |_, _| {})?;
            row::fits(column, &row[at])?;
        }
        Ok(())
    }

    fn formula(&mut self, def: &TableDef, at: usize) -> Result<&dyn Condition, Error> {
        let slot = match self.compiled.entry(at) {
            Entry::Occupied(known) => return Ok(&**known.into_mut()),
            Entry::Vacant(slot) => slot,
        };
        let column = &def.columns[at];
        let text =
            column.generated.as_ref().map(|generated| &generated.text).or(column.default_expr.as_ref());
        let formula = Check::formula(at, text.map_or("", String::as_str));
        let check = if self.version > 1 { formula } else { Check { column: None, ..formula } };
        // Every node computes the values by itself, so they may depend on nothing but the row and the operation.
        let what = "a new column in a table with rows, whose default depends on more than its row";
        Ok(&**slot.insert((self.compile)(def, &check).map_err(|_| Error::Unsupported { what: what.into() })?))
    }
}

/// Converts a value by version 1 or 2 of the rules. Its results must not change.
fn cast(old: &Column, new: &Column, value: &Value, mode: Mode, version: u16) -> Result<Value, Error> {
    use ColumnType::{Bytes, Text};
    let numeric = !matches!(new.kind, Text { .. } | Bytes { .. }) && !is_moment(new.kind);
    let datum = match (value, &old.members) {
        (Value::Text(text), Some(members)) if numeric => Datum::unsigned(members.number(text)),
        (Value::Text(text), _) if numeric && old.kind.is_time() => {
            Datum::Dec(Time::read(text).map_or(Time(0), |(time, _)| time).digits())
        }
        (Value::Text(text), _) if numeric && is_moment(old.kind) => {
            let at = Moment::read_any(text).map_or(Moment::ZERO, |(at, _)| at);
            if new.form == Form::Year {
                Datum::Int(at.date.unwrap_or_default().0)
            } else {
                Datum::Dec(at.digits())
            }
        }
        // Version 1 of the rules reads a number of more than 38 digits as a double.
        (Value::Text(text), _)
            if numeric && version == 1 && Datum::of(value).exact().is_some_and(|n| n.units().is_none()) =>
        {
            Datum::Double(crate::value::datum::leading_number(text).0)
        }
        (Value::Text(text), _) if matches!(new.kind, Bytes { .. }) => {
            Datum::Bytes(old.collation.charset().encode(text))
        }
        _ => Datum::of(value),
    };
    convert::assign(new, datum, mode, 1, &mut |_, _| {})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::TableId;

    #[test]
    fn an_alter_without_a_mode_refuses_what_format_7_refused() {
        let def =
            |kind| TableDef { columns: vec![Column { kind, ..Column::default() }], ..TableDef::default() };
        let old = def(ColumnType::Text { chars_max: 20 });
        for (kind, text) in [(ColumnType::Time, "25:00:00"), (ColumnType::Date, "0000-00-00")] {
            let row = row::encode(&[text.into()]);
            for source in [Source::Column(0), Source::Value(text.into())] {
                let altered = |mode| {
                    let (def, cells) = (TableDef { mode, ..def(kind) }, Some(vec![source.clone()]));
                    let alter = Alter { table: TableId(1), schema_version: 1, def, cells };
                    Converter::new(|_, _| unreachable!("no column is computed"), 1)
                        .row(AlterRules::default(), &alter, (&old, &alter.def), &row, 1)
                        .map_err(|error| error.code().0)
                };
                assert_eq!(altered(None), Err(1292));
                assert_eq!(altered(Some(Mode::LENIENT)), Ok(vec![text.into()]));
            }
        }
    }
}
