//! Functions of durations and times of day.

use super::{SECOND, SECONDS, digits, micros, real, seconds};
use crate::function::{Arg, Checks, Cx, Evaluated, Function, INT, Yields, or_null, row, truncated};
use plait_store::{ColumnType, Datum, Error, Fit, Moment, Time, is_moment};

pub static FUNCTIONS: &[Function] = &[
    row("TIME", 1, 1, TIME, |a, c| result(or_null!(read(&a[0], c)?), c)),
    row("HOUR", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(read(&a[0], c)?).clamped().parts().0))),
    row("MINUTE", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(read(&a[0], c)?).clamped().parts().1))),
    row("SECOND", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(read(&a[0], c)?).clamped().parts().2))),
    row("MICROSECOND", 1, 1, INT, |a, c| Ok(Datum::Int(or_null!(read(&a[0], c)?).clamped().parts().3))),
    row("TIME_TO_SEC", 1, 1, INT, to_seconds),
    row("SEC_TO_TIME", 1, 1, TIME, |a, c| result(Time(or_null!(micros(&a[0], c)?)), c)),
    row("MAKETIME", 3, 3, Yields::By(|args| Ok(ColumnType::time(digits(&args[2..])))), make_time),
    row("TIMEDIFF", 2, 2, TIME, difference),
    row("ADDTIME", 2, 2, Yields::By(added), |a, c| add(a, c, 1)),
    row("SUBTIME", 2, 2, Yields::By(added), |a, c| add(a, c, -1)),
];

/// TIME_TO_SEC under version 1 of the rules, which keeps the fraction.
pub static FRACTIONAL_SECONDS: Function = row("TIME_TO_SEC", 1, 1, SECONDS, to_seconds);

/// TIMEDIFF from version 7 of the rules on. A date and a date-time give NULL too.
pub static TIMEDIFF_OF_ONE_TYPE: Function = row("TIMEDIFF", 2, 2, TIME, |a, c| {
    let has_clock = |datum| dated(datum).map(|at| at.clock.is_some());
    if has_clock(&a[0]) == has_clock(&a[1]) { difference(a, c) } else { Ok(Datum::Null) }
});

fn to_seconds<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(seconds(or_null!(read(&args[0], cx)?).clamped().0, cx))
}

const TIME: Yields = Yields::By(|args| Ok(ColumnType::time(digits(args))));

fn added(args: &[Arg]) -> Result<ColumnType, Error> {
    Ok(match args[0].kind {
        kind if kind.is_time() => ColumnType::time(digits(args)),
        kind if is_moment(kind) => ColumnType::DateTime { digits: digits(args) },
        _ => ColumnType::Text { chars_max: 26 },
    })
}

/// The date of a value that is written as a date, not as a duration.
pub fn dated(datum: &Datum) -> Option<Moment> {
    let (text, (at, _)) = (datum.to_text()?, Moment::of_any(datum)?);
    let long = text.bytes().take_while(u8::is_ascii_digit).count() >= 12;
    (long
        || text.trim_start().rfind('-').is_some_and(|at| at > 0)
        || (at.clock.is_some() && text.contains(' ')))
    .then_some(at)
}

/// Converts a value to a duration. A date-time gives its time of day. Returns `None` for NULL. An invalid value
/// gives `None` and a warning.
pub fn read(datum: &Datum, checks: &Checks) -> Result<Option<Time>, Error> {
    let is_old = checks.first_rules.get();
    let found = match Time::of(datum).filter(|(time, _)| is_old || !overflows(datum, *time)) {
        whole @ Some((_, Fit::Whole)) => return Ok(whole.map(|(time, _)| time)),
        found => found,
    };
    let has_colon = !is_old && datum.to_text().is_some_and(|text| text.contains(':'));
    if let Some(day) = dated(datum).filter(|at| at.clock.is_none() && !has_colon) {
        return Ok(Some(Time::of_moment(&day)));
    }
    if !datum.is_null() {
        checks.doubt(1292, "22007", || truncated("time", datum))?;
    }
    Ok(found.map(|(time, _)| time))
}

/// Like [`read`], for a text. Of a date, and of a number that a single digit follows, only the first number counts.
pub fn read_text(datum: &Datum, checks: &Checks) -> Result<Option<Time>, Error> {
    let text = datum.to_text().unwrap_or_default();
    let text = text.trim_ascii();
    let (first, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());

    let is_date = rest.starts_with('-') && !rest.contains([':', ' ', 'T']);
    if first.is_empty() || !(is_date || matches!(rest.as_bytes(), [b' ', b'0'..=b'9'])) {
        return read(datum, checks);
    }
    checks.doubt(1292, "22007", || truncated("time", datum))?;
    Ok(Time::read(first).map(|(time, _)| time))
}

/// Returns whether a duration is invalid, and not only too long: any such number, and a text whose hours exceed 32 bits.
fn overflows(datum: &Datum, time: Time) -> bool {
    let has_hours = |text: &str| {
        text.split(|c: char| !c.is_ascii_digit())
            .find(|it| !it.is_empty())
            .is_some_and(|it| it.parse::<u32>().is_ok())
    };
    let is_text = matches!(datum, Datum::Text(_) | Datum::Bytes(_));
    time != time.clamped() && !(is_text && datum.to_text().is_some_and(|text| has_hours(&text)))
}

/// The microseconds of an operand. One that is too long for a TIME counts as the longest, with a warning.
fn operand(datum: &Datum, cx: &Cx) -> Result<Option<i64>, Error> {
    match read(datum, cx)? {
        Some(time) if time != time.clamped() && !cx.first_rules.get() => {
            cx.doubt(1292, "22007", || truncated("time", datum)).map(|()| Some(time.clamped().0))
        }
        time => Ok(time.map(|time| time.0)),
    }
}

/// A duration as a TIME with `digits` digits. One that is too long becomes the longest, with a warning.
pub fn kept<'a>(time: Time, digits: u8, checks: &Checks) -> Evaluated<'a> {
    let time = time.rounded(digits);
    if time != time.clamped() {
        checks.doubt(1292, "22007", || truncated("time", &Datum::text(time.text(digits))))?;
    }
    Ok(Datum::text(time.clamped().text(digits)))
}

fn result<'a>(time: Time, cx: &Cx) -> Evaluated<'a> {
    kept(time, cx.call.yielded.kind.fraction(), cx)
}

fn make_time<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (hours, minutes) = (or_null!(cx.int(&args[0])?), or_null!(cx.int(&args[1])?));
    let micros = or_null!(micros(&args[2], cx)?.filter(|micros| *micros >= 0));
    let time = or_null!(Time::new(hours.saturating_abs(), minutes, micros / SECOND, micros % SECOND));
    result(if hours < 0 { Time(-time.0) } else { time }, cx)
}

/// The difference of two date-times or of two durations. One of each gives NULL.
fn difference<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (a, b) = match (dated(&args[0]), dated(&args[1])) {
        (Some(_), Some(_)) => (or_null!(real(args, 0, cx)?).micros(), or_null!(real(args, 1, cx)?).micros()),
        (None, None) => (or_null!(operand(&args[0], cx)?), or_null!(operand(&args[1], cx)?)),
        _ => return Ok(Datum::Null),
    };
    result(Time(a - b), cx)
}

fn add<'a>(args: &[Datum<'a>], cx: &Cx, sign: i64) -> Evaluated<'a> {
    let by = sign * or_null!(read(&args[1], cx)?.filter(|_| dated(&args[1]).is_none())).0;
    let digits = |micros: i64| match cx.call.yielded.kind {
        ColumnType::Text { .. } if micros % SECOND != 0 => 6,
        kind => kind.fraction(),
    };
    if dated(&args[0]).is_none() {
        let sum = or_null!(operand(&args[0], cx)?) + by;
        return kept(Time(sum), digits(sum), cx);
    }
    let sum = Moment::of_micros(or_null!(real(args, 0, cx)?).micros() + by);
    Ok(Datum::text(or_null!(sum.date_time_text(digits(sum.micros)).filter(|_| sum.is_real()))))
}
