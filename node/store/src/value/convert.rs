//! Conversion of values to the type of a column.
//!
//! Statements use [`assign()`]. [`into_column`] holds the rules of disk format 7, by which its log is applied. They
//! must not change.

mod assign;

pub use assign::{Mode, assign, implicit_default};

use crate::definition::{Column, ColumnType, Form, Members};
use crate::error::Error;
use crate::value::datum::leading_number;
use crate::value::{Datum, Decimal, Fit, Moment, Number, Real, Value};
use plait_base::Wall;

/// Converts a value to the column's type; a value that does not fit is an error. Length, range and NULL are checked when the row is written (`row::check`).
pub fn into_column(column: &Column, datum: Datum) -> Result<Value, Error> {
    let bad = |kind| Error::BadValue {
        kind,
        value: datum.to_text().unwrap_or_default().chars().take(64).collect(),
        column: column.name.clone(),
    };
    let range = || Error::OutOfRange { column: column.name.clone() };
    Ok(match (column.kind, &datum) {
        (_, Datum::Null) => Value::Null,
        _ if column.members.is_some() => member(column, &datum)?,
        (ColumnType::Int { .. }, Datum::Int(n)) => Value::Int(*n),
        (ColumnType::Int { .. }, _) => {
            let number = whole_number(column, &datum)?;
            Value::Int(i64::try_from(number).map_err(|_| range())?)
        }
        (ColumnType::Text { .. } | ColumnType::Bytes { .. }, _) if column.form == Form::Fixed => {
            fixed(column, &datum)?
        }
        (ColumnType::Text { .. }, Datum::Bytes(bytes)) => match std::str::from_utf8(bytes) {
            Ok(text) => Value::Text(text.to_owned()),
            Err(_) => return Err(bad("string")),
        },
        // In a text column, MySQL stores all digits of a decimal, even the digits it normally hides.
        (ColumnType::Text { .. }, Datum::Dec(n)) => Value::Text(n.whole_shown().to_string()),
        (ColumnType::Text { .. }, _) => Value::Text(datum.to_text().unwrap_or_default().into_owned()),
        (ColumnType::Bytes { .. }, _) => Value::Bytes(datum.to_bytes().unwrap_or_default().into_owned()),
        (ColumnType::UInt { .. }, _) => {
            let number = whole_number(column, &datum)?;
            Value::unsigned(u64::try_from(number).map_err(|_| range())?)
        }
        (ColumnType::Decimal { scale, .. }, _) => {
            let exact = match (datum.exact().filter(|n| n.units().is_some()), datum.to_number()) {
                (Some(n), _) => Some(n),
                (None, Some((Number::Double(n), Fit::Whole))) => Decimal::of_double(n, scale),
                _ => return Err(bad("decimal")),
            };
            let rounded = exact.map(|n| n.round(scale)).filter(|n| n.scale() == scale);
            Value::Dec(rounded.ok_or_else(range)?)
        }
        (ColumnType::Double | ColumnType::Float, _) => {
            let Some((number, Fit::Whole)) = datum.to_number() else { return Err(bad("double")) };
            let n = match column.form {
                Form::Scaled { digits, scale } => match fixed_scale(number.to_f64(), digits, scale) {
                    (n, most) if n.abs() <= most => n,
                    _ => return Err(range()),
                },
                _ => number.to_f64(),
            };
            let n = match column.kind {
                ColumnType::Float => {
                    let short = n as f32;
                    if short.is_infinite() {
                        return Err(range());
                    }
                    shortest_float(short)
                }
                _ => n,
            };
            Value::Double(Real::new(n).ok_or_else(range)?)
        }
        (kind, _) => {
            let found = Moment::of(&datum, kind).filter(|(_, fit)| *fit == Fit::Whole);
            let Some(kept) = found.and_then(|(moment, _)| moment.kept(kind)) else {
                let name = match kind {
                    ColumnType::Date => "date",
                    ColumnType::Time => "time",
                    _ => "datetime",
                };
                let shown: String = datum.to_text().unwrap_or_default().chars().take(64).collect();
                let message =
                    format!("Incorrect {name} value: '{shown}' for column '{}' at row 1", column.name);
                return Err(Error::Sql { code: 1292, state: "22007", message });
            };
            Value::Text(kept)
        }
    })
}

/// The shortest decimal that parses back to the same 32-bit float.
pub fn shortest_float(n: f32) -> f64 {
    n.to_string().parse().unwrap_or(f64::from(n))
}

/// Error 3140: a JSON column does not accept a text.
pub(crate) fn not_json(column: &Column, why: &str) -> Error {
    let message = format!("Invalid JSON text: \"{why}\" in value for column '{}'.", column.name);
    Error::Sql { code: 3140, state: "22032", message }
}

/// The number that a DOUBLE with `scale` digits after the point stores for `n`. Like MySQL, this function calculates
/// in floating point and rounds only the fraction. Otherwise the last digits of the integer part could change.
pub fn round_fraction(n: f64, scale: u8) -> f64 {
    let unit = 10_f64.powi(scale.into());
    n.floor() + ((n - n.floor()) * unit).round_ties_even() / unit
}

/// Rounds a number to `scale` digits after the point, and returns the largest number of `digits` digits.
fn fixed_scale(n: f64, digits: u8, scale: u8) -> (f64, f64) {
    let unit = 10_f64.powi(scale.into());
    let most = 10_f64.powi(i32::from(digits) - i32::from(scale)) - 1.0 / unit;
    (round_fraction(n, scale), most)
}

/// Removes the trailing blanks of a CHAR, and pads a BINARY to its length.
fn fixed(column: &Column, datum: &Datum) -> Result<Value, Error> {
    let plain = Column { form: Form::Plain, ..column.clone() };
    Ok(match (into_column(&plain, datum.clone())?, column.kind) {
        (Value::Text(mut text), _) => {
            text.truncate(text.trim_end_matches(' ').len());
            Value::Text(text)
        }
        (Value::Bytes(mut bytes), ColumnType::Bytes { bytes_max }) => {
            bytes.resize(bytes.len().max(bytes_max as usize), 0);
            Value::Bytes(bytes)
        }
        (other, _) => other,
    })
}

/// Converts a value to an ENUM member (given by name or number) or to SET members (given by names or a bit
/// mask).
fn member(column: &Column, datum: &Datum) -> Result<Value, Error> {
    let members = column.members.as_ref().expect("the caller looked");
    let text = datum.to_text().unwrap_or_default();
    if let Some(kept) = members.kept(&text) {
        return Ok(Value::Text(kept));
    }
    let number = match datum {
        Datum::Text(_) | Datum::Bytes(_) => text.parse::<u64>().ok(),
        other => other.exact().and_then(Decimal::as_whole).and_then(|n| u64::try_from(n).ok()),
    };
    let found = number.and_then(|number| match members.set {
        false => members.names.get(usize::try_from(number.checked_sub(1)?).ok()?).cloned(),
        true if members.names.len() < 64 && number >> members.names.len() != 0 => None,
        true => {
            let chosen = members.names.iter().enumerate().filter(|(at, _)| number >> at & 1 == 1);
            Some(chosen.map(|(_, name)| name.as_str()).collect::<Vec<_>>().join(","))
        }
    });
    found.map(Value::Text).ok_or_else(|| Members::misfit(column))
}

/// Rounds a value to an integer.
fn whole_number(column: &Column, datum: &Datum) -> Result<i128, Error> {
    let range = || Error::OutOfRange { column: column.name.clone() };
    let of = |number: Number| match number {
        Number::Int(n) => Ok(i128::from(n)),
        Number::Dec(n) => Ok(n.round(0).whole()),
        // Reject numbers of 1e20 or more: no integer column can hold them, and the cast could saturate.
        Number::Double(n) if n.abs() < 1e20 => Ok(n.round_ties_even() as i128),
        Number::Double(_) => Err(range()),
    };
    if let Some(n) = datum.exact().filter(|n| n.units().is_some()) {
        return of(Number::Dec(n));
    }
    let text = match datum {
        Datum::Text(_) | Datum::Bytes(_) => datum.to_text().unwrap_or_default(),
        other => return of(other.to_number().map_or(Number::Int(0), |(number, _)| number)),
    };
    let (n, fit) = leading_number(&text);
    if fit == Fit::Whole {
        return of(Number::Double(n));
    }
    if text.trim_start().starts_with(|c: char| c.is_ascii_digit() || matches!(c, '-' | '+' | '.')) {
        let message = format!("Data truncated for column '{}' at row 1", column.name);
        return Err(Error::Sql { code: 1265, state: "01000", message });
    }
    let value = text.chars().take(64).collect();
    Err(Error::BadValue { kind: "integer", value, column: column.name.clone() })
}

/// Formats the statement's timestamp for storage in a date or time column.
pub fn now(kind: ColumnType, wall: Wall) -> String {
    // The fraction is truncated, not rounded.
    let rest = wall.0.rem_euclid(10_i64.pow(6 - u32::from(kind.fraction())));
    let at = Moment::of_micros(wall.0 - rest);
    if kind.is_time() { at.clock_text(kind.fraction()) } else { at.kept(kind).unwrap_or_default() }
}

/// The value that a column gets when an INSERT omits it or specifies `DEFAULT`.
pub fn default_of(column: &Column, auto_increment: bool) -> Result<Value, Error> {
    match &column.default {
        Some(value) => Ok(value.clone()),
        None if column.nullable || auto_increment => Ok(Value::Null),
        None => Err(Error::NoDefault { column: column.name.clone() }),
    }
}

/// Approximate memory of a value, in bytes.
pub fn size_of(value: &Value) -> u64 {
    32 + match value {
        Value::Null | Value::Int(_) | Value::UInt(_) | Value::Double(_) => 0,
        Value::Dec(_) => 32,
        Value::Text(text) => text.len() as u64,
        Value::Bytes(bytes) => bytes.len() as u64,
    }
}
