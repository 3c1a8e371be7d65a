//! MySQL's limits on values that the store could hold: the range of a TIMESTAMP, the least number that is a date, and
//! the bytes of a TEXT.
//!
//! They apply only to a value that a statement assigns. Rows, logs and backups of older releases may have values beyond them.

use crate::ddl::long;
use crate::function::Checks;
use plait_store::convert::{assign, implicit_default};
use plait_store::{Column, ColumnType, Datum, Error, Form, Value, is_moment};

/// Returns whether MySQL's TIMESTAMP has this value, which is in UTC.
pub fn is_timestamp(utc: &str) -> bool {
    utc.starts_with("0000-00-00") || ("1970-01-01 00:00:01".."2038-01-19 03:14:08").contains(&utc)
}

/// Turns a number that is too small for a date into its text, which is no date either.
#[inline]
pub(super) fn without_short_date<'a>(column: &Column, datum: Datum<'a>) -> Datum<'a> {
    match datum {
        Datum::Int(n @ 1..=100) if is_moment(column.kind) && !column.kind.is_time() => {
            Datum::text(n.to_string())
        }
        other => other,
    }
}

/// Refuses a value beyond its column's limit. Without strict mode, returns what MySQL would store.
#[inline]
pub(super) fn fitted(column: &Column, value: Value, checks: &Checks, number: u64) -> Result<Value, Error> {
    match (column.kind, value) {
        (ColumnType::Timestamp { .. }, Value::Text(utc)) if !is_timestamp(&utc) => {
            beyond_range(column, &utc, checks, number)
        }
        (ColumnType::Text { chars_max }, Value::Text(text))
            if text.len() > chars_max as usize && counts_bytes(column) =>
        {
            let fitting = text[..text.floor_char_boundary(chars_max as usize)].chars().count();
            let narrow = Column { kind: ColumnType::Text { chars_max: fitting as u32 }, ..column.clone() };
            assign(&narrow, Datum::text(text), checks.mode, number, &mut |code, message| {
                checks.warn("Warning", code, message)
            })
        }
        (_, value) => Ok(value),
    }
}

fn counts_bytes(column: &Column) -> bool {
    let is_text = column.form == Form::Tiny || column.form == Form::Plain && long(column.kind);
    is_text && column.members.is_none() && column.collation.charset().bytes_max() > 1
}

fn beyond_range(column: &Column, utc: &str, checks: &Checks, number: u64) -> Result<Value, Error> {
    let (name, local) = (&column.name, checks.zone.to_local(utc));
    if checks.mode.strict {
        let message = format!("Incorrect datetime value: '{local}' for column '{name}' at row {number}");
        return Err(Error::Sql { code: 1292, state: "22007", message });
    }
    checks.warn("Warning", 1264, format!("Out of range value for column '{name}' at row {number}"));
    Ok(implicit_default(column))
}
