//! Conversion of a value to the type of a column, under an `sql_mode`.
//!
//! A value that does not fit is an error in strict mode. Otherwise the nearest value that fits is stored, with a
//! warning.
//! Invariant: the result is NULL, or a value that `row::fits` accepts.

use super::{fixed_scale, shortest_float};
use crate::definition::{Column, ColumnType, Form, Members};
use crate::error::Error;
use crate::value::datum::{leading_decimal, leading_number};
use crate::value::{Datum, Decimal, Fit, Moment, Real, Time, Value, json};
use std::borrow::Cow;
use std::fmt::Write as _;

/// The parts of `sql_mode` that decide which values a column accepts. The default is MySQL 8's.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Mode {
    /// A value that does not fit is an error (`STRICT_TRANS_TABLES`, `STRICT_ALL_TABLES`).
    pub strict: bool,
    /// `0000-00-00` is allowed: `NO_ZERO_DATE` is not set.
    pub zero_date: bool,
    /// `2024-00-10` is allowed: `NO_ZERO_IN_DATE` is not set.
    pub zero_in_date: bool,
    /// `2024-02-31` is allowed (`ALLOW_INVALID_DATES`).
    pub invalid_dates: bool,
}

impl Default for Mode {
    fn default() -> Mode {
        Mode { strict: true, zero_date: false, zero_in_date: false, invalid_dates: false }
    }
}

impl Mode {
    /// The mode of `sql_mode = ''`.
    pub const LENIENT: Mode =
        Mode { strict: false, zero_date: true, zero_in_date: true, invalid_dates: false };

    /// The mode for a generated column. The session decides only whether a misfit is an error, and never the value.
    pub fn of_generated(self) -> Mode {
        Mode { strict: self.strict, ..Mode::LENIENT }
    }

    /// Returns whether this mode allows a date.
    pub fn allows(self, moment: &Moment) -> bool {
        match moment.date {
            Some((0, 0, 0)) => self.zero_date,
            Some((_, 0, _) | (_, _, 0)) => self.zero_in_date,
            Some((year, month, day)) => {
                self.invalid_dates || day <= crate::value::moment::month_days(year, month)
            }
            None => true,
        }
    }
}

/// The value that a NOT NULL column gets if nothing else is known.
pub fn implicit_default(column: &Column) -> Value {
    match (column.kind, &column.members) {
        (_, Some(members)) if !members.set => members.names.first().map_or("", String::as_str).into(),
        (ColumnType::Int { .. } | ColumnType::UInt { .. }, _) => Value::Int(0),
        (ColumnType::Decimal { scale, .. }, _) => Value::Dec(Decimal::new(0, scale)),
        (ColumnType::Double | ColumnType::Float, _) => Datum::Double(0.0).into_value(),
        (ColumnType::Text { .. }, _) => if column.form == Form::Json { "null" } else { "" }.into(),
        (ColumnType::Bytes { bytes_max }, _) => {
            Value::Bytes(vec![0; if column.form == Form::Fixed { bytes_max as usize } else { 0 }])
        }
        (kind, _) if kind.is_time() => Value::Text(Time(0).text(kind.fraction())),
        (kind, _) => Value::Text(Moment::ZERO.kept(kind).unwrap_or_default()),
    }
}

/// Converts a value for a column. NULL is returned as it is. `row_number` counts from 1, and appears in messages.
/// `warn` gets the code and the message of each warning.
#[inline]
pub fn assign(
    column: &Column,
    datum: Datum,
    mode: Mode,
    row_number: u64,
    warn: &mut dyn FnMut(u16, String),
) -> Result<Value, Error> {
    let mut to = Assignment { column, mode, row_number, warn };
    match (column.kind, &column.members) {
        _ if datum.is_null() => Ok(Value::Null),
        (_, Some(members)) => to.member(members, &datum),
        (ColumnType::Int { bits }, _) => to.integer(&datum, -(1 << (bits - 1)), (1 << (bits - 1)) - 1),
        (ColumnType::UInt { bits }, _) => match column.form {
            Form::Year => to.year(&datum),
            Form::Bit(bits) => to.bits(&datum, bits),
            _ => to.integer(&datum, 0, (1 << bits) - 1),
        },
        (ColumnType::Decimal { digits, scale }, _) => to.decimal(&datum, digits, scale),
        (ColumnType::Double | ColumnType::Float, _) => to.double(&datum),
        (ColumnType::Text { chars_max }, _) => to.text(datum, chars_max as usize),
        (ColumnType::Bytes { bytes_max }, _) => to.bytes(datum, bytes_max as usize),
        (kind, _) if kind.is_time() => to.time(&datum),
        _ => to.date(&datum),
    }
}

struct Assignment<'a> {
    column: &'a Column,
    mode: Mode,
    row_number: u64,
    warn: &'a mut dyn FnMut(u16, String),
}

/// The start of a value, for a message.
fn shown(datum: &Datum) -> String {
    datum.to_text().unwrap_or_default().chars().take(64).collect()
}

/// The first bytes of an invalid text, as MySQL quotes them.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for byte in bytes.iter().take(6) {
        let _ = match byte {
            b' '..=b'~' => write!(text, "{}", char::from(*byte)),
            _ => write!(text, "\\x{byte:02X}"),
        };
    }
    if bytes.len() > 6 { text + "..." } else { text }
}

impl Assignment<'_> {
    /// Fails in strict mode, and warns otherwise. The message of `error` must end with "at row 1".
    fn doubt(&mut self, error: Error) -> Result<(), Error> {
        let (code, state) = error.code();
        let mut message = error.to_string();
        message.pop();
        let _ = write!(message, "{}", self.row_number);
        match self.mode.strict {
            true if self.row_number == 1 => return Err(error),
            true => return Err(Error::Sql { code, state, message }),
            false => (self.warn)(code, crate::names::without_hidden_column(message)),
        }
        Ok(())
    }

    fn truncated(&mut self) -> Result<(), Error> {
        self.doubt(Members::misfit(self.column))
    }

    fn out_of_range(&mut self) -> Result<(), Error> {
        self.doubt(Error::OutOfRange { column: self.column.name.clone() })
    }

    fn too_long(&mut self) -> Result<(), Error> {
        if self.mode.strict {
            self.doubt(Error::TooLong { column: self.column.name.clone() })
        } else {
            self.truncated()
        }
    }

    fn incorrect(&mut self, kind: &'static str, value: String) -> Result<(), Error> {
        self.doubt(Error::BadValue { kind, value, column: self.column.name.clone() })
    }

    /// Reads the number at the start of a text. The decimal is `None` if the number is too large for one.
    fn number(&mut self, datum: &Datum, kind: &'static str) -> Result<(Option<Decimal>, f64), Error> {
        let text = datum.to_text().unwrap_or_default();
        let (n, fit) = leading_number(&text);
        if fit == Fit::Part {
            let digits = text.trim_start().trim_start_matches(['-', '+', '.']);
            match digits.starts_with(|c: char| c.is_ascii_digit()) {
                true => self.truncated()?,
                false => self.incorrect(kind, shown(datum))?,
            }
        }
        Ok((leading_decimal(&text), n))
    }

    #[inline]
    fn whole(&mut self, datum: &Datum) -> Result<i128, Error> {
        Ok(match datum {
            Datum::Int(n) => (*n).into(),
            Datum::Dec(n) => n.round(0).whole(),
            Datum::Double(n) => n.round_ties_even() as i128,
            _ => match self.number(datum, "integer")? {
                (Some(n), _) => n.round(0).whole(),
                (None, n) => n as i128,
            },
        })
    }

    #[inline]
    fn integer(&mut self, datum: &Datum, least: i128, most: i128) -> Result<Value, Error> {
        let n = self.whole(datum)?;
        if n < least || n > most {
            self.out_of_range()?;
        }
        let n = n.clamp(least, most);
        Ok(i64::try_from(n).map_or(Value::UInt(n as u64), Value::Int))
    }

    fn year(&mut self, datum: &Datum) -> Result<Value, Error> {
        // The texts '0' and '00' are the year 2000. The number 0 and the text '0000' are the zero year.
        let short = matches!(datum, Datum::Text(text) if matches!(text.trim(), "0" | "00"));
        Ok(Value::Int(match self.whole(datum)? {
            0 if !short => 0,
            n @ 0..70 => 2000 + n as i64,
            n @ 70..100 => 1900 + n as i64,
            n @ 1901..=2155 => n as i64,
            _ => self.out_of_range().map(|()| 0)?,
        }))
    }

    /// A string gives its bytes, and a number its 64 bits.
    fn bits(&mut self, datum: &Datum, bits: u8) -> Result<Value, Error> {
        let n = match datum {
            Datum::Text(_) | Datum::Bytes(_) => {
                let bytes = datum.to_bytes().unwrap_or_default();
                bytes.iter().fold(0_u128, |n, byte| n.saturating_mul(256) | u128::from(*byte))
            }
            _ => self.whole(datum).map(|n| u128::try_from(n).unwrap_or((n as u64).into()))?,
        };
        let most = (1 << bits) - 1;
        if n > most {
            if self.mode.strict { self.too_long()? } else { self.out_of_range()? }
        }
        Ok(Value::unsigned(n.min(most) as u64))
    }

    fn decimal(&mut self, datum: &Datum, digits: u8, scale: u8) -> Result<Value, Error> {
        let (exact, near) = match datum {
            Datum::Int(n) => (Some(Decimal::from(*n)), *n as f64),
            Datum::Dec(n) => (Some(*n), if n.is_negative() { -1.0 } else { 1.0 }),
            Datum::Double(n) => (Decimal::of_double(*n, scale), *n),
            _ => self.number(datum, "decimal")?,
        };
        let rounded = exact.map(|n| n.round(scale)).filter(|n| n.scale() == scale);
        let fits = |n: &Decimal| n.has_at_most(digits) && !(self.column.unsigned && n.is_negative());
        if let Some(n) = rounded.filter(fits) {
            return Ok(Value::Dec(n));
        }
        self.out_of_range()?;
        Ok(Value::Dec(match (near < 0.0, Decimal::largest(digits, scale)) {
            (true, _) if self.column.unsigned => Decimal::new(0, scale),
            (true, most) => most.neg(),
            (false, most) => most,
        }))
    }

    fn double(&mut self, datum: &Datum) -> Result<Value, Error> {
        let n = match datum {
            Datum::Text(_) | Datum::Bytes(_) => self.number(datum, "double")?.1,
            other => other.to_number().map_or(0.0, |(n, _)| n.to_f64()),
        };
        let float = self.column.kind == ColumnType::Float;
        let (n, most) = match self.column.form {
            Form::Scaled { digits, scale } => fixed_scale(n, digits, scale),
            _ => (n, f64::MAX),
        };
        let most = if float { most.min(f32::MAX.into()) } else { most };
        let least = if self.column.unsigned { 0.0 } else { -most };
        if n < least || n > most {
            self.out_of_range()?;
        }
        let n = n.clamp(least, most);
        let n = if float { shortest_float(n as f32) } else { n };
        Real::new(n).map(Value::Double).ok_or_else(|| Error::OutOfRange { column: self.column.name.clone() })
    }

    #[inline]
    fn text(&mut self, datum: Datum, chars_max: usize) -> Result<Value, Error> {
        let charset = self.column.collation.charset();
        let mut text = match datum {
            Datum::Text(text) => match charset.misfit(&text) {
                None => text.into_owned(),
                Some(at) => {
                    self.incorrect("string", escaped(&text.as_bytes()[at..]))?;
                    charset.narrowed(&text).into_owned()
                }
            },
            Datum::Bytes(bytes) => {
                if charset.decode(&bytes).is_none() {
                    let at = std::str::from_utf8(&bytes).map_or_else(|error| error.valid_up_to(), |_| 0);
                    self.incorrect("string", escaped(&bytes[at..]))?;
                }
                charset.decode_lossy(&bytes).into_owned()
            }
            // In a text column, MySQL stores all digits of a decimal, even the digits it normally hides.
            Datum::Dec(n) => n.whole_shown().to_string(),
            other => other.to_text().map(Cow::into_owned).unwrap_or_default(),
        };
        if self.column.form == Form::Json {
            json::validate(&text).map_err(|why| super::not_json(self.column, &why))?;
        }
        if text.len() > chars_max
            && let Some((at, _)) = text.char_indices().nth(chars_max)
        {
            // Blanks that do not fit are dropped in every mode.
            if text[at..].bytes().any(|byte| byte != b' ') {
                self.too_long()?;
            }
            text.truncate(at);
        }
        if self.column.form == Form::Fixed {
            text.truncate(text.trim_end_matches(' ').len());
        }
        Ok(Value::Text(text))
    }

    fn bytes(&mut self, datum: Datum, bytes_max: usize) -> Result<Value, Error> {
        let mut bytes = match datum {
            Datum::Bytes(bytes) => bytes.into_owned(),
            other => other.to_bytes().unwrap_or_default().into_owned(),
        };
        if bytes.len() > bytes_max {
            self.too_long()?;
        }
        if bytes.len() > bytes_max || self.column.form == Form::Fixed {
            bytes.resize(bytes_max, 0);
        }
        Ok(Value::Bytes(bytes))
    }

    /// A text names members. A number, or a text of digits that names none, gives their positions.
    fn member(&mut self, members: &Members, datum: &Datum) -> Result<Value, Error> {
        let number = match datum {
            Datum::Text(_) | Datum::Bytes(_) => {
                let text = datum.to_text().unwrap_or_default();
                let (found, all) = members.named(&text, self.column.collation);
                match text.trim().parse::<u64>() {
                    Ok(number) if !all => Some(number),
                    _ if all => return Ok(Value::Text(found)),
                    _ => return self.truncated().map(|()| Value::Text(found)),
                }
            }
            other => other.to_number().and_then(|(n, _)| match n.to_decimal() {
                Some(n) => u64::try_from(n.whole()).ok(),
                None => u64::try_from(n.to_f64() as i128).ok(),
            }),
        };
        let (found, all) = number.map_or((String::new(), false), |number| members.numbered(number));
        if !all {
            self.truncated()?;
        }
        Ok(Value::Text(found))
    }

    /// Reports a bad date or time: error 1292 in strict mode, and warning 1264 or 1265 otherwise.
    fn bad_moment(&mut self, datum: &Datum, in_range: bool) -> Result<(), Error> {
        if !self.mode.strict {
            return if in_range { self.truncated() } else { self.out_of_range() };
        }
        let name = match self.column.kind {
            ColumnType::Date => "date",
            kind if kind.is_time() => "time",
            _ => "datetime",
        };
        let (value, column, row) = (shown(datum), &self.column.name, self.row_number);
        let message = format!("Incorrect {name} value: '{value}' for column '{column}' at row {row}");
        Err(Error::Sql { code: 1292, state: "22007", message })
    }

    fn time(&mut self, datum: &Datum) -> Result<Value, Error> {
        let digits = self.column.kind.fraction();
        let (time, fit) = Time::of(datum).unwrap_or((Time(0), Fit::Part));
        let time = time.rounded(digits);
        if fit == Fit::Part || time != time.clamped() {
            self.bad_moment(datum, time == time.clamped())?;
        }
        Ok(Value::Text(time.clamped().text(digits)))
    }

    fn date(&mut self, datum: &Datum) -> Result<Value, Error> {
        let kind = self.column.kind;
        // A TIMESTAMP is an instant or zero, in every mode.
        let instant =
            |at: &Moment| !matches!(kind, ColumnType::Timestamp { .. }) || at.is_real() || at.is_zero();
        let found = Moment::of_any(datum);
        let allowed = found.filter(|(at, _)| self.mode.allows(at) && instant(at));
        match allowed.and_then(|(at, fit)| Some((at.kept(kind)?, fit))) {
            Some((text, Fit::Whole)) => Ok(Value::Text(text)),
            Some((text, Fit::Part)) => self.bad_moment(datum, true).map(|()| Value::Text(text)),
            None => self.bad_moment(datum, found.is_none()).map(|()| implicit_default(self.column)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Charset;
    use proptest::prelude::*;
    use std::sync::Arc;

    fn columns() -> Vec<Column> {
        use ColumnType::*;
        let members = |set| Some(Arc::new(Members { names: vec!["1".into(), "a".into()], set }));
        let of = |kind, form| Column { kind, form, ..Column::default() };
        let plain = |kind| of(kind, Form::Plain);
        vec![
            plain(Int { bits: 8 }),
            plain(UInt { bits: 64 }),
            of(UInt { bits: 16 }, Form::Year),
            of(UInt { bits: 64 }, Form::Bit(3)),
            Column { unsigned: true, ..plain(Decimal { digits: 4, scale: 2 }) },
            of(Float, Form::Scaled { digits: 4, scale: 2 }),
            Column {
                collation: Charset::Latin1.default_collation(),
                ..of(Text { chars_max: 3 }, Form::Fixed)
            },
            of(Bytes { bytes_max: 3 }, Form::Fixed),
            Column { members: members(false), ..plain(Text { chars_max: 1 }) },
            Column { members: members(true), ..plain(Text { chars_max: 3 }) },
            plain(Date),
            plain(Time),
            plain(PreciseTime { digits: 2 }),
            plain(DateTime { digits: 1 }),
            plain(Timestamp { digits: 0 }),
        ]
    }

    fn datum() -> impl Strategy<Value = Datum<'static>> {
        prop_oneof![
            any::<i64>().prop_map(Datum::Int),
            (-300..3000_i64).prop_map(Datum::Int),
            proptest::num::f64::NORMAL.prop_map(Datum::Double),
            "[0-9aé🍣,:. e-]{0,12}".prop_map(Datum::text),
            "(0000|9999|2024)-(00|02|12)-(00|31)( 23:59:59.99)?".prop_map(Datum::text),
            any::<Vec<u8>>().prop_map(|bytes| Datum::Bytes(bytes.into())),
        ]
    }

    proptest! {
        #[test]
        fn lenient_mode_warns_exactly_if_strict_mode_refuses(datum in datum(), invalid_dates: bool) {
            let mode = Mode { invalid_dates, ..Mode::LENIENT };
            for column in columns() {
                let mut warned = false;
                let value = assign(&column, datum.clone(), mode, 2, &mut |_, _| warned = true);
                let value = value.expect("lenient mode refuses nothing");
                prop_assert_eq!(crate::row::fits(&column, &value), Ok(()), "{:?}", column);
                let strict = assign(&column, datum.clone(), Mode { strict: true, ..mode }, 2, &mut |_, _| {});
                prop_assert_eq!(strict.ok(), (!warned).then_some(value));
                prop_assert_eq!(crate::row::fits(&column, &implicit_default(&column)), Ok(()));
            }
        }
    }
}
