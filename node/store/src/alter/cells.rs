//! Converts the cells of a row for an ALTER that copies a table.
//!
//! An operation that carries an `sql_mode` converts as an INSERT does. One without it is from a log of disk format 7
//! or earlier, and keeps the effect that it had there.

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

/// The values of a stored row under the new definition. `version` is that of the agreed rules.
pub fn converted(
    rules: AlterRules,
    version: u16,
    alter: &Alter,
    old: &TableDef,
    new: &TableDef,
    row: &[u8],
) -> Result<Vec<Value>, Error> {
    let (values, mode) = (row::kept(row), alter.def.mode);
    let misfit = |error: Error| match error {
        Error::NotNull { .. } => Error::Cells { code: 1138, why: "Invalid use of NULL value".into() },
        error => Error::Cells { code: error.code().0, why: error.to_string() },
    };
    let cell = |(cell, column): (&Source, &Column)| match (cell, mode) {
        (Source::Computed, _) => Ok(convert::implicit_default(column)),
        (Source::Value(value), _) if addable(column, value, mode) => Ok(value.clone()),
        (Source::Value(value), _) => Err(no_zero_date(column, value)),
        (Source::Column(at), Some(mode)) => {
            cast(&old.columns[*at], column, &values[*at], mode, version).map_err(misfit)
        }
        (Source::Column(at), None)
            if old.columns[*at].kind == column.kind
                && !matches!(column.form, Form::Fixed | Form::Scaled { .. }) =>
        {
            Ok(values[*at].clone())
        }
        (Source::Column(at), None) => (rules.cast)(column, &values[*at]).map_err(misfit),
    };
    let row: Vec<Value> =
        alter.cells.iter().flatten().zip(&new.columns).map(cell).collect::<Result<_, _>>()?;
    let fits = if mode.is_some() { row::fits } else { row::fitted };
    new.columns.iter().zip(&row).try_for_each(|(column, value)| fits(column, value)).map_err(misfit)?;
    Ok(row)
}

/// The compiled expressions of the computed columns, by position. Each is compiled when the first row needs it.
pub struct Formulas {
    compiled: BTreeMap<usize, Arc<dyn Condition>>,
    /// Version 1 of the rules compiles an expression as a condition, which makes a number of a date or an ENUM. Later
    /// versions compute what an INSERT would.
    pub rules: u16,
}

impl Formulas {
    pub fn new(rules: u16) -> Formulas {
        Formulas { compiled: BTreeMap::new(), rules }
    }

    /// Computes the cells whose source is [`Source::Computed`], from left to right. `before` rows were copied already.
    pub fn fill(
        &mut self,
        compile: Compile,
        alter: &Alter,
        def: &TableDef,
        before: u64,
        row: &mut [Value],
    ) -> Result<(), Error> {
        let computed =
            alter.cells.iter().flatten().enumerate().filter(|(_, cell)| **cell == Source::Computed);
        for (at, _) in computed {
            let column = &def.columns[at];
            let datum = match def.auto_increment == Some(at) {
                true => Ok(Datum::unsigned(before.saturating_add(alter.def.ids_from.max(1) as u64))),
                false => self.formula(compile, def, at).and_then(|formula| formula.value(row)),
            };
            let mode = alter.def.mode.unwrap_or_default();
            let mode = if self.rules > 1 && column.generated.is_some() { mode.of_generated() } else { mode };
            let value =
                datum.and_then(|datum| convert::assign(column, datum, mode, before + 1, &mut |_, _| {}));
            let value = value.and_then(|value| row::fits(column, &value).map(|()| value));
            row[at] = value.map_err(|error| Error::Cells { code: error.code().0, why: error.to_string() })?;
        }
        Ok(())
    }

    fn formula(&mut self, compile: Compile, def: &TableDef, at: usize) -> Result<&dyn Condition, Error> {
        let slot = match self.compiled.entry(at) {
            Entry::Occupied(known) => return Ok(&**known.into_mut()),
            Entry::Vacant(slot) => slot,
        };
        let column = &def.columns[at];
        let text =
            column.generated.as_ref().map(|generated| &generated.text).or(column.default_expr.as_ref());
        let formula = Check::formula(at, text.map_or("", String::as_str));
        let check = if self.rules > 1 { formula } else { Check { column: None, ..formula } };
        // Every node computes the values by itself, so they may depend on nothing but the row.
        let what = "a new column in a table with rows, whose default depends on more than its row";
        Ok(&**slot.insert(compile(def, &check).map_err(|_| Error::Unsupported { what: what.into() })?))
    }
}

fn cast(old: &Column, new: &Column, value: &Value, mode: Mode, version: u16) -> Result<Value, Error> {
    use ColumnType::{Bytes, Text};
    if *value == Value::Null && !new.nullable && !mode.strict {
        return Ok(convert::implicit_default(new));
    }
    // A column that keeps its type keeps its values, even a zero date that the mode would refuse.
    if (old.kind, old.form, &old.members) == (new.kind, new.form, &new.members)
        && row::fits(new, value).is_ok()
    {
        return Ok(value.clone());
    }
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
                    converted(AlterRules::default(), 1, &alter, &old, &alter.def, &row)
                        .map_err(|error| error.code().0)
                };
                assert_eq!(altered(None), Err(1292));
                assert_eq!(altered(Some(Mode::LENIENT)), Ok(vec![text.into()]));
            }
        }
    }
}
