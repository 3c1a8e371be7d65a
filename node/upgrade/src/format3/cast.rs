//! The casts of an ALTER in format 3. They differ from the current ones for dates and times only: fewer texts
//! count as a date or time, and a number is read as its text.

use plait_store::value::convert;
use plait_store::{Column, Datum, Error, Moment, Value, is_moment};

/// Converts a stored value to the type of `column`.
pub fn into_column(column: &Column, value: &Value) -> Result<Value, Error> {
    let datum = Datum::of(value);
    if datum.is_null() || !is_moment(column.kind) {
        return convert::into_column(column, datum);
    }
    let text = datum.to_text().unwrap_or_default();
    let kept = moment(&text).and_then(|moment| moment.kept(column.kind));
    kept.map(Value::Text)
        .ok_or_else(|| Error::Cells { code: 1292, why: format!("Incorrect value: '{text}'") })
}

/// Reads `2024-02-29 12:34:56.5`, `2024-2-9`, `20240229123456` or `12:34:56`.
fn moment(text: &str) -> Option<Moment> {
    let text = text.trim();
    let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
    let micros = number(format!("{fraction:0<6}").get(..6)?, 6)?;
    if whole.bytes().all(|byte| byte.is_ascii_digit()) {
        let part = |from: usize, to: usize| number(whole.get(from..to)?, 4);
        let date = Some(date(part(0, 4)?, part(4, 6)?, part(6, 8)?)?);
        let clock = match whole.len() {
            8 => None,
            14 => Some(clock(part(8, 10)?, part(10, 12)?, part(12, 14)?)?),
            _ => return None,
        };
        return Some(Moment { date, clock, micros });
    }
    let (date, clock) = match whole.split_once([' ', 'T']) {
        Some((date, clock)) => (Some(date_in(date)?), Some(clock_in(clock)?)),
        None if whole.contains(':') => (None, Some(clock_in(whole)?)),
        None => (Some(date_in(whole)?), None),
    };
    Some(Moment { date, clock, micros })
}

fn date_in(text: &str) -> Option<(i64, i64, i64)> {
    let [year, month, day] = text.split(['-', '/']).collect::<Vec<_>>()[..] else { return None };
    date(number(year, 4)?, number(month, 2)?, number(day, 2)?)
}

fn clock_in(text: &str) -> Option<(i64, i64, i64)> {
    match text.split(':').map(|part| number(part, 2)).collect::<Option<Vec<_>>>()?[..] {
        [hour, minute] => clock(hour, minute, 0),
        [hour, minute, second] => clock(hour, minute, second),
        _ => None,
    }
}

fn number(text: &str, digits_max: usize) -> Option<i64> {
    let fits = text.len() <= digits_max && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| fits)
}

fn date(year: i64, month: i64, day: i64) -> Option<(i64, i64, i64)> {
    let days = match month {
        2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    };
    let real = (1..=9999).contains(&year) && (1..=12).contains(&month) && (1..=days).contains(&day);
    real.then_some((year, month, day))
}

fn clock(hour: i64, minute: i64, second: i64) -> Option<(i64, i64, i64)> {
    (hour < 24 && minute < 60 && second < 60).then_some((hour, minute, second))
}
