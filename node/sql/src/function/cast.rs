//! Conversion of a value to another type: `CAST`, and the conversions that the binder adds.

use super::operators::word;
use super::{Checks, Evaluated, TEXT_BYTES_MAX, Yielded, dates, json, or_null, reals, too_long, truncated};
use plait_store::convert::{round_fraction, shortest_float};
use plait_store::value::datum::leading_decimal;
use plait_store::{Charset, ColumnType, DIGITS_MAX, Datum, Decimal, Fit, Form, Moment, Number, Time};
use std::borrow::Cow;

/// The type to which a value is converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    Signed,
    /// Reinterprets the bits of an unsigned integer as a signed integer.
    SameBits,
    Unsigned,
    Text {
        chars_max: Option<u32>,
        /// `None` means utf8mb4.
        charset: Option<Charset>,
    },
    Bytes {
        bytes_max: Option<u32>,
    },
    Decimal {
        digits: u8,
        scale: u8,
    },
    Double,
    Float,
    /// A FLOAT as the double with the same bits: 1.1 becomes 1.100000023841858.
    Widened,
    /// A number as a DOUBLE with this scale stores it.
    Rounded(u8),
    /// A number as a comparison at this scale sees it; see [`reals::snapped`].
    Snapped(u8),
    /// A double as an integer, if it is one that a BIGINT can hold. Any other double stays as it is.
    Whole {
        unsigned: bool,
    },
    Year,
    /// A text as a document. Without `keeps_digits`, its fractions become doubles.
    Json {
        keeps_digits: bool,
    },
    /// A value of this type as JSON. A text becomes a string, and is not parsed.
    JsonValue(Yielded),
    /// A JSON value as a number or a text. Without `keeps_digits`, a fraction is first rounded to a double.
    JsonScalar {
        keeps_digits: bool,
    },
    /// A decimal, shown with the given number of digits after the point.
    Scale(u8),
    /// A decimal as a text, also with the digits that it does not show. What does not fit is cut off.
    AllDigits {
        chars_max: Option<u32>,
    },
    /// A number as its column shows it: with `scale` digits after the point, and filled with zeros to `width`.
    Shown {
        width: u8,
        scale: Option<u8>,
    },
    /// A floating-point number as a text of at most so many digits and characters.
    Fitted {
        digits: u8,
        chars_max: u32,
    },
    Moment(ColumnType),
    /// A text as a TIME of this type. Unlike a DATE, a text with only a date is read by its first number.
    TimeOfText(ColumnType),
    /// Like `Moment`, but a value that is no date becomes the zero date.
    DateOrZero(ColumnType),
    /// A TIME as a date or date-time, counted from the start of the statement's day.
    Today(ColumnType),
    /// A DATETIME in the session's zone as a TIMESTAMP of this type.
    Instant(ColumnType),
    /// A date or time as a number, such as 20240229.
    Digits(ColumnType),
    /// Converts to text in a format that can be compared with dates or times of the given type.
    Compared(ColumnType),
}

/// Converts a value. For [`Target::Bytes`], `checks.collation` must be the collation of the value.
pub fn cast<'a>(target: Target, datum: &'a Datum<'a>, checks: &Checks) -> Evaluated<'a> {
    if datum.is_null() {
        return Ok(Datum::Null);
    }
    Ok(match target {
        Target::Signed | Target::Unsigned => integer(target == Target::Signed, datum, checks)?,
        Target::SameBits => Datum::Int(word(or_null!(checks.number(datum)?)) as i64),
        Target::Decimal { digits, scale } => decimal(digits, scale, datum, checks)?,
        Target::Scale(scale) => match datum {
            Datum::Int(n) => Datum::Dec(Decimal::from(*n).round(scale)),
            Datum::Dec(n) => Datum::Dec(n.showing(scale)),
            other => other.clone(),
        },
        Target::AllDigits { chars_max } => {
            let mut text = match datum {
                // In MySQL, a quotient of zero has no digits after its point.
                Datum::Dec(n) if n.is_zero() && n.hides() => "0".to_owned(),
                Datum::Dec(n) => n.whole_shown().to_string(),
                other => or_null!(other.to_text()).into_owned(),
            };
            text.truncate(chars_max.map_or(usize::MAX, |max| max as usize));
            Datum::text(text)
        }
        Target::Double => Datum::Double(or_null!(checks.number(datum)?).to_f64()),
        Target::Widened => Datum::Double((or_null!(checks.number(datum)?).to_f64() as f32).into()),
        Target::Rounded(scale) => {
            Datum::Double(round_fraction(or_null!(checks.number(datum)?).to_f64(), scale))
        }
        Target::Snapped(scale) => {
            Datum::Double(reals::snapped(or_null!(checks.number(datum)?).to_f64(), scale))
        }
        Target::Whole { unsigned } => whole(unsigned, datum),
        Target::Float => {
            let n = or_null!(checks.number(datum)?).to_f64() as f32;
            Datum::Double(shortest_float(n.clamp(f32::MIN, f32::MAX)))
        }
        Target::Text { chars_max, charset } => text(chars_max, charset.unwrap_or_default(), datum, checks)?,
        Target::Bytes { bytes_max } => bytes(bytes_max, datum, checks)?,
        Target::Moment(kind) if kind.is_time() => {
            dates::clock::kept(or_null!(dates::clock::read(datum, checks)?), kind.fraction(), checks)?
        }
        Target::TimeOfText(kind) => {
            dates::clock::kept(or_null!(dates::clock::read_text(datum, checks)?), kind.fraction(), checks)?
        }
        Target::Moment(kind) => Datum::text(or_null!(or_null!(dates::read(datum, checks)?).kept(kind))),
        Target::DateOrZero(kind) => {
            Datum::text(or_null!(dates::read(datum, checks)?.unwrap_or(Moment::ZERO).kept(kind)))
        }
        Target::Fitted { digits, chars_max } => {
            Datum::text(reals::fitted(or_null!(checks.number(datum)?).to_f64(), digits, chars_max as usize))
        }
        Target::Today(kind) => {
            let time = or_null!(dates::clock::read(datum, checks)?);
            Datum::text(or_null!(dates::today_at(time, checks).kept(kind)))
        }
        Target::Instant(_) => Datum::text(checks.zone.to_utc(&or_null!(datum.to_text()))),
        Target::Digits(kind) => {
            let digits = match kind.is_time() {
                true => or_null!(Time::of(datum)).0.digits(),
                false => or_null!(Moment::of_any(datum)).0.digits(),
            };
            match kind.fraction() {
                0 => Datum::Int(digits.whole() as i64),
                scale => Datum::Dec(digits.round(scale)),
            }
        }
        Target::Compared(kind) => compared(kind, datum, checks)?,
        Target::Shown { width, scale } => {
            let text = match (datum, scale) {
                (Datum::Double(n), Some(scale)) => with_scale(*n, scale).into(),
                _ => or_null!(datum.to_text()),
            };
            Datum::text(format!("{text:0>0$}", width.into()))
        }
        Target::Year => year(datum, checks)?,
        Target::Json { keeps_digits } => json::cast(datum, keeps_digits, checks)?,
        Target::JsonValue(Yielded { form: Form::Json, .. }) => datum.clone(),
        Target::JsonValue(of) => Datum::text(json::quoted(datum, of.kind, of.form)?),
        Target::JsonScalar { keeps_digits } => json::scalar(datum, keeps_digits, checks)?,
    })
}

fn whole<'a>(unsigned: bool, datum: &Datum<'a>) -> Datum<'a> {
    let integer = match datum {
        Datum::Double(n) if n.fract() != 0.0 => None,
        Datum::Double(n) if unsigned => u64::try_from(*n as i128).ok().map(Datum::unsigned),
        Datum::Double(n) => i64::try_from(*n as i128).ok().map(Datum::Int),
        _ => None,
    };
    integer.unwrap_or_else(|| datum.clone())
}

/// A double with a fixed number of digits after the point. As in MySQL, digits that it does not have are zeros.
pub fn with_scale(n: f64, scale: u8) -> String {
    let (scale, short) = (usize::from(scale), n.to_string());
    match short.split_once('.').unwrap_or((&short, "")) {
        (whole, fraction) if fraction.len() <= scale && scale > 0 => format!("{whole}.{fraction:0<scale$}"),
        (whole, "") => whole.to_owned(),
        _ => format!("{n:.scale$}"),
    }
}

fn text<'a>(
    chars_max: Option<u32>,
    charset: Charset,
    datum: &'a Datum<'a>,
    checks: &Checks,
) -> Evaluated<'a> {
    let text = match datum {
        Datum::Bytes(bytes) => {
            let invalid = || format!("Invalid {} character string", charset.name());
            match charset.decode(bytes) {
                Some(text) => text,
                None if checks.first_rules.get() || charset == Charset::Ascii => {
                    checks.warn("Warning", 1300, invalid());
                    charset.decode_lossy(bytes)
                }
                None => return checks.doubt(1300, "HY000", invalid).map(|()| Datum::Null),
            }
        }
        Datum::Text(text) => charset.narrowed(text),
        other => other.to_text().unwrap_or_default(),
    };
    let Some((at, _)) = chars_max.and_then(|max| text.char_indices().nth(max as usize)) else {
        return Ok(Datum::Text(text));
    };
    checks.doubt(1292, "22007", || truncated(&format!("CHAR({})", chars_max.unwrap_or(0)), datum))?;
    Ok(Datum::text(text[..at].to_owned()))
}

fn bytes<'a>(bytes_max: Option<u32>, datum: &'a Datum<'a>, checks: &Checks) -> Evaluated<'a> {
    let bytes = match (datum, checks.collation.get().charset()) {
        (Datum::Text(text), Charset::Latin1) => Charset::Latin1.encode(text),
        (other, _) => other.to_bytes().unwrap_or_default(),
    };
    let Some(length) = bytes_max.map(|length| length as usize) else { return Ok(Datum::Bytes(bytes)) };
    if length > TEXT_BYTES_MAX {
        return too_long("cast_as_binary", checks);
    }
    if bytes.len() > length {
        checks.doubt(1292, "22007", || truncated(&format!("BINARY({length})"), datum))?;
    }
    checks.made(length)?;
    let mut bytes = bytes.into_owned();
    bytes.resize(length, 0);
    Ok(Datum::Bytes(Cow::Owned(bytes)))
}

/// A text that sorts among the stored values of `kind` by its time. A value that is no date counts as the zero date.
fn compared<'a>(kind: ColumnType, datum: &Datum, checks: &Checks) -> Evaluated<'a> {
    if kind.is_time() {
        let time = dates::clock::read(datum, checks)?.unwrap_or_default().clamped();
        let digits = if time == time.rounded(kind.fraction()) { kind.fraction() } else { 6 };
        return Ok(Datum::text(time.text(digits)));
    }
    let found = Moment::of_any(datum);
    if found.is_none_or(|(_, fit)| fit == Fit::Part) {
        checks.doubt(1292, "22007", || truncated("datetime", datum))?;
    }
    Ok(Datum::text(or_null!(found.map_or(Moment::ZERO, |(moment, _)| moment).compared(kind))))
}

fn year<'a>(datum: &Datum, checks: &Checks) -> Evaluated<'a> {
    let dated = Moment::of(datum, ColumnType::Date).filter(|_| matches!(datum, Datum::Text(_)));
    let year = match dated.and_then(|(moment, _)| moment.date) {
        Some((year, ..)) => Some(year),
        None => checks.number(datum)?.and_then(Number::to_i64),
    };
    Ok(match year {
        Some(0) if matches!(datum, Datum::Text(text) if text.trim().len() <= 2) => Datum::Int(2000),
        Some(year @ (0 | 1901..=2155)) => Datum::Int(year),
        Some(year @ 1..70) => Datum::Int(2000 + year),
        Some(year @ 70..100) => Datum::Int(1900 + year),
        _ => checks.doubt(1292, "22007", || truncated("YEAR", datum)).map(|()| Datum::Null)?,
    })
}

/// `CAST(x AS SIGNED)` and `CAST(x AS UNSIGNED)`.
fn integer<'a>(signed: bool, datum: &Datum<'_>, checks: &Checks) -> Evaluated<'a> {
    let cut = || checks.doubt(1292, "22007", || truncated("INTEGER", datum));
    // The exponent of a string is ignored: '1e3' becomes 1.
    let mantissa = match datum {
        Datum::Text(text) => text.split_once(['e', 'E']).map(|(before, _)| Datum::Text(before.into())),
        _ => None,
    };
    let datum = mantissa.as_ref().unwrap_or(datum);
    let exact = datum.exact();
    let Some((number, fit)) = exact.map(|n| (Number::Dec(n), Fit::Whole)).or(datum.to_number()) else {
        return Ok(Datum::Null);
    };
    // A number given as a string is truncated, not rounded: '1.9' becomes 1.
    let text = matches!(datum, Datum::Text(_) | Datum::Bytes(_));
    let whole = match number {
        Number::Int(n) => i128::from(n),
        Number::Dec(n) if text => n.whole(),
        Number::Dec(n) => n.round(0).whole(),
        Number::Double(n) if text => n.trunc() as i128,
        Number::Double(n) => n.round_ties_even() as i128,
    };
    if fit == Fit::Part || mantissa.is_some() || (text && exact.is_none_or(|n| n.as_whole().is_none())) {
        cut()?;
    }
    Ok(if signed && text && whole > 0 {
        // A string is parsed as an unsigned number, and then reinterpreted as signed.
        Datum::Int(u64::try_from(whole).unwrap_or(u64::MAX) as i64)
    } else if signed {
        Datum::Int(whole.clamp(i64::MIN.into(), i64::MAX.into()) as i64)
    } else if whole < 0 && !text && !matches!(number, Number::Int(_)) && !matches!(datum, Datum::Int(_)) {
        cut()?;
        Datum::Int(0)
    } else if whole < 0 {
        Datum::unsigned(whole.max(i64::MIN.into()) as i64 as u64)
    } else {
        Datum::unsigned(u64::try_from(whole).unwrap_or(u64::MAX))
    })
}

/// `CAST(x AS DECIMAL(digits, scale))`.
fn decimal<'a>(digits: u8, scale: u8, datum: &Datum<'_>, checks: &Checks) -> Evaluated<'a> {
    let number = match (datum.exact(), datum.to_number()) {
        (Some(n), _) => n,
        (None, Some((Number::Double(n), fit))) => {
            if fit == Fit::Part {
                checks.doubt(1292, "22007", || truncated("DECIMAL", datum))?;
            }
            // If the number does not fit a decimal, use a value that exceeds every allowed precision.
            let most = Decimal::largest(DIGITS_MAX, 0).add(Decimal::new(5, 1)).expect("it has 65 digits");
            let exact = match datum {
                Datum::Text(text) => leading_decimal(text),
                _ => Decimal::of_double(n, scale),
            };
            exact.unwrap_or(if n < 0.0 { most.neg() } else { most })
        }
        _ => return Ok(Datum::Null),
    };
    let rounded = number.round(scale);
    let most = Decimal::largest(digits, scale);
    if rounded.scale() != scale || rounded.abs() > most {
        checks.doubt(1264, "22003", || "Out of range value for column 'CAST' at row 1".to_owned())?;
        return Ok(Datum::Dec(if number < Decimal::from(0_i64) { most.neg() } else { most }));
    }
    Ok(Datum::Dec(rounded))
}
