//! Functions of dates. An invalid date gives NULL with a warning, as in MySQL.
//!
//! Not here: durations (`clock`), intervals (`interval`), and dates as formatted text (`format`).

pub(super) mod clock;
pub(super) mod format;
pub(super) mod interval;
mod weeks;

use super::types::{self, BIGINT};
use super::{Arg, Checks, Cx, Evaluated, Function, INT, Yields, chars, or_null, row, truncated};
use plait_base::Wall;
use plait_store::value::days::{civil, days};
use plait_store::value::moment::month_days;
use plait_store::{ColumnType, Datum, Decimal, Error, Fit, Moment, Time, convert, is_moment};
use weeks::{WEEK_YEAR, week, week_mode, weekday};

const SECOND: i64 = 1_000_000;
const DAY: i64 = 86_400 * SECOND;
/// Number of days from the year 0 to 1970.
const EPOCH_DAYS: i64 = 719_528;

type Date = (i64, i64, i64);

const DATE: Yields = Yields::Kind(ColumnType::Date);
/// A date-time with as many digits as the first argument.
const DATE_TIME: Yields = Yields::By(|args| Ok(ColumnType::DateTime { digits: digits(&args[..1]) }));
const NOW: Yields = Yields::By(|args| Ok(ColumnType::DateTime { digits: precision(args, "now")? }));
const CLOCK: Yields = Yields::By(|args| precision(args, "curtime").map(ColumnType::time));

pub static FUNCTIONS: &[Function] = &[
    row("NOW", 0, 1, NOW, now).stable(),
    row("CURRENT_TIMESTAMP", 0, 1, NOW, now).stable(),
    row("LOCALTIME", 0, 1, NOW, now).stable(),
    row("LOCALTIMESTAMP", 0, 1, NOW, now).stable(),
    row("SYSDATE", 0, 1, NOW, now).stable(),
    row("CURDATE", 0, 0, DATE, now).stable(),
    row("CURRENT_DATE", 0, 0, DATE, now).stable(),
    row("CURTIME", 0, 1, CLOCK, now).stable(),
    row("CURRENT_TIME", 0, 1, CLOCK, now).stable(),
    row("UTC_TIMESTAMP", 0, 1, NOW, utc_now).stable(),
    row("UTC_DATE", 0, 0, DATE, utc_now).stable(),
    row("UTC_TIME", 0, 1, CLOCK, utc_now).stable(),
    row("UNIX_TIMESTAMP", 0, 0, INT, |_, c| Ok(Datum::Int(c.now.0.div_euclid(SECOND)))).stable(),
    row("UNIX_TIMESTAMP", 1, 1, SECONDS, unix_timestamp).stable(),
    row("FROM_UNIXTIME", 1, 1, DATE_TIME, |a, c| kept(or_null!(from_unix(&a[0], c)?), c)).stable(),
    row("CONVERT_TZ", 3, 3, DATE_TIME, convert_tz),
    row("DATE", 1, 1, DATE, |a, c| kept(or_null!(loose(a, 0, c)?), c)),
    row("TIMESTAMP", 1, 2, Yields::By(|args| Ok(ColumnType::DateTime { digits: digits(args) })), timestamp),
    row("YEAR", 1, 1, INT, |a, c| part(partial(a, 0, c)?, |(year, ..)| year)),
    row("QUARTER", 1, 1, INT, |a, c| part(partial(a, 0, c)?, |(_, month, _)| (month + 2) / 3)),
    row("MONTH", 1, 1, INT, |a, c| part(partial(a, 0, c)?, |(_, month, _)| month)),
    row("DAY", 1, 1, INT, |a, c| part(partial(a, 0, c)?, |(.., day)| day)),
    row("DAYOFMONTH", 1, 1, INT, |a, c| part(partial(a, 0, c)?, |(.., day)| day)),
    row("DAYOFYEAR", 1, 1, INT, |a, c| {
        part(real(a, 0, c)?, |date| day_number(date) - days(date.0, 1, 1) + 1)
    }),
    row("DAYOFWEEK", 1, 1, INT, |a, c| part(real(a, 0, c)?, |date| (weekday(date) as i64 + 1) % 7 + 1)),
    row("WEEKDAY", 1, 1, INT, |a, c| part(real(a, 0, c)?, |date| weekday(date) as i64)),
    row("WEEKOFYEAR", 1, 1, INT, |a, c| part(real(a, 0, c)?, |date| week(date, week_mode(3)).1)),
    row("WEEK", 1, 2, INT, |a, c| {
        let mode = or_null!(c.int_or(a.get(1), 0)?);
        part(real(a, 0, c)?, |date| week(date, week_mode(mode)).1)
    }),
    row("YEARWEEK", 1, 2, INT, |a, c| {
        let mode = week_mode(or_null!(c.int_or(a.get(1), 0)?) | WEEK_YEAR);
        part(real(a, 0, c)?, |date| week(date, mode).0 * 100 + week(date, mode).1)
    }),
    row("DAYNAME", 1, 1, chars(9), |a, c| {
        Ok(Datum::text(format::WEEKDAYS[weekday(or_null!(real(a, 0, c)?.and_then(|at| at.date)))]))
    }),
    row("MONTHNAME", 1, 1, chars(9), |a, c| {
        Ok(Datum::text(or_null!(partial(a, 0, c)?.and_then(|at| format::month_name(at.date?.1)))))
    }),
    row("LAST_DAY", 1, 1, DATE, |a, c| {
        let (year, month, _) = or_null!(loose(a, 0, c)?.and_then(|at| at.date).filter(|date| date.1 > 0));
        kept(of_date((year, month, month_days(year, month))), c)
    }),
    row("TO_DAYS", 1, 1, INT, |a, c| part(real(a, 0, c)?, |date| day_number(date) + EPOCH_DAYS)),
    row("TO_SECONDS", 1, 1, INT, |a, c| {
        Ok(Datum::Int((or_null!(real(a, 0, c)?).micros() + EPOCH_DAYS * DAY) / SECOND))
    }),
    row("FROM_DAYS", 1, 1, DATE, |a, c| {
        kept(of_days(or_null!(c.int(&a[0])?).saturating_sub(EPOCH_DAYS)).unwrap_or(Moment::ZERO), c)
    }),
    row("DATEDIFF", 2, 2, INT, |a, c| {
        let (x, y) = (or_null!(real(a, 0, c)?), or_null!(real(a, 1, c)?));
        Ok(Datum::Int(x.micros().div_euclid(DAY) - y.micros().div_euclid(DAY)))
    }),
    row("MAKEDATE", 2, 2, DATE, |a, c| {
        let year = or_null!(c.int(&a[0])?.filter(|year| (0..=9999).contains(year)));
        let day = or_null!(c.int(&a[1])?.filter(|day| *day > 0));
        kept(or_null!(of_days(days(full_year(year), 1, 1).saturating_add(day - 1))), c)
    }),
    row("PERIOD_ADD", 2, 2, INT, |a, c| {
        let months = or_null!(period(&a[0], c)?) + or_null!(c.int(&a[1])?).clamp(-1 << 40, 1 << 40);
        Ok(Datum::Int(months.div_euclid(12) * 100 + months.rem_euclid(12) + 1))
    }),
    row("PERIOD_DIFF", 2, 2, INT, |a, c| {
        Ok(Datum::Int(or_null!(period(&a[0], c)?) - or_null!(period(&a[1], c)?)))
    }),
];

/// `NOW()` as a TIMESTAMP is stored, in UTC.
pub static UTC_NOW: Function = row("NOW", 0, 1, NOW, utc_now).stable();

/// UNIX_TIMESTAMP of a TIMESTAMP as it is stored, in UTC.
pub static STORED_SECONDS: Function = row("UNIX_TIMESTAMP", 1, 1, SECONDS, |a, c| {
    let at = or_null!(loose(a, 0, c)?);
    Ok(seconds(if at.is_real() { at.micros().max(0) } else { 0 }, c))
});

/// Seconds, with as many digits after the point as the argument has.
const SECONDS: Yields =
    Yields::By(|args| Ok(if digits(args) == 0 { BIGINT } else { types::decimal(12, digits(args)) }));

/// The highest number of digits of fractional seconds among the arguments.
fn digits(args: &[Arg]) -> u8 {
    args.iter().map(|arg| arg.fraction().unwrap_or(6)).max().unwrap_or(0)
}

/// The number of digits that a call such as `NOW(3)` asks for.
fn precision(args: &[Arg], name: &str) -> Result<u8, Error> {
    match args.first().map(|arg| arg.constant) {
        None => Ok(0),
        Some(Some(Datum::Int(digits @ 0..=6))) => Ok(*digits as u8),
        Some(_) => {
            let message = format!("Too big precision specified for '{name}'. Maximum is 6");
            Err(Error::Sql { code: 1426, state: "42000", message })
        }
    }
}

/// A number of microseconds as seconds, in the type of the call's result.
fn seconds<'a>(micros: i64, cx: &Cx) -> Datum<'a> {
    match cx.call.yielded.kind {
        ColumnType::Decimal { scale, .. } => Datum::Dec(Decimal::new(micros.into(), 6).round(scale)),
        _ => Datum::Int(micros / SECOND),
    }
}

/// A number of seconds as microseconds; `None` for NULL. A number that is too large becomes the nearest one.
fn micros(arg: &Datum, cx: &Cx) -> Result<Option<i64>, Error> {
    Ok(cx.number(arg)?.map(|n| {
        let exact = arg.exact().and_then(|n| n.mul(Decimal::from(SECOND))).and_then(Decimal::to_i64);
        exact.unwrap_or((n.to_f64() * SECOND as f64).round() as i64)
    }))
}

fn day_number((year, month, day): Date) -> i64 {
    days(year, month, day)
}

fn of_date(date: Date) -> Moment {
    Moment { date: Some(date), clock: None, micros: 0 }
}

/// The date so many days after 1970; `None` outside the years 1 to 9999.
fn of_days(days: i64) -> Option<Moment> {
    (days.unsigned_abs() < 1 << 30).then(|| of_date(civil(days))).filter(Moment::is_real)
}

/// Years of two digits stand for 1970 to 2069.
fn full_year(year: i64) -> i64 {
    match year {
        0..70 => year + 2000,
        70..100 => year + 1900,
        _ => year,
    }
}

/// The months since the year 0 of a period such as 202402.
fn period(arg: &Datum, cx: &Cx) -> Result<Option<i64>, Error> {
    match cx.int(arg)? {
        Some(n @ 0..1_000_000_000) if (1..=12).contains(&(n % 100)) => {
            Ok(Some(full_year(n / 100) * 12 + n % 100 - 1))
        }
        Some(_) => Err(cx.wrong_arguments()),
        None => Ok(None),
    }
}

/// Converts a value to a date that the `sql_mode` allows. Returns `None` for NULL. Any other value gives `None` and
/// a warning.
pub(super) fn read(datum: &Datum, checks: &Checks) -> Result<Option<Moment>, Error> {
    read_as(datum, checks.date_mode(), checks)
}

fn read_as(datum: &Datum, mode: convert::Mode, checks: &Checks) -> Result<Option<Moment>, Error> {
    let found = Moment::of_any(datum).filter(|(at, _)| mode.allows(at));
    if found.is_none_or(|(_, fit)| fit == Fit::Part) && !datum.is_null() {
        checks.doubt(1292, "22007", || truncated("datetime", datum))?;
    }
    Ok(found.map(|(at, _)| at))
}

/// The date-time at which a duration ends, if it starts with the statement's day.
pub(super) fn today_at(time: Time, checks: &Checks) -> Moment {
    Moment::of_micros(checks.zone.local_micros(checks.now.0).div_euclid(DAY) * DAY + time.clamped().0)
}

/// Argument `at` as a date, which may have zero parts.
fn loose(args: &[Datum], at: usize, cx: &Cx) -> Result<Option<Moment>, Error> {
    match cx.call.args[at].kind {
        kind if kind.is_time() => Ok(clock::read(&args[at], cx)?.map(|time| today_at(time, cx))),
        kind if is_moment(kind) => Ok(Moment::of_any(&args[at]).map(|(at, _)| at)),
        _ => read(&args[at], cx),
    }
}

/// Argument `at` as a date of which only parts are used. Its month or day may be zero in any `sql_mode`.
fn partial(args: &[Datum], at: usize, cx: &Cx) -> Result<Option<Moment>, Error> {
    if is_moment(cx.call.args[at].kind) || cx.first_rules.get() {
        return loose(args, at, cx);
    }
    read_as(&args[at], convert::Mode { zero_date: true, zero_in_date: true, ..cx.date_mode() }, cx)
}

/// Argument `at` as a day of the calendar.
fn real(args: &[Datum], at: usize, cx: &Cx) -> Result<Option<Moment>, Error> {
    Ok(loose(args, at, cx)?.filter(Moment::is_real))
}

fn part<'a>(at: Option<Moment>, of: impl FnOnce(Date) -> i64) -> Evaluated<'a> {
    Ok(Datum::Int(of(or_null!(at.and_then(|at| at.date)))))
}

/// A date as a value of the call's result type.
fn kept<'a>(at: Moment, cx: &Cx) -> Evaluated<'a> {
    Ok(Datum::text(or_null!(at.kept(cx.call.yielded.kind))))
}

fn now<'a>(_: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(Datum::text(convert::now(cx.call.yielded.kind, Wall(cx.zone.local_micros(cx.now.0)))))
}

fn utc_now<'a>(_: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    Ok(Datum::text(convert::now(cx.call.yielded.kind, cx.now)))
}

fn unix_timestamp<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let at = or_null!(loose(args, 0, cx)?);
    Ok(seconds(if at.is_real() { cx.local_zone().utc_micros(at.micros()).max(0) } else { 0 }, cx))
}

fn from_unix(arg: &Datum, cx: &Cx) -> Result<Option<Moment>, Error> {
    let utc = micros(arg, cx)?.filter(|micros| (0..1 << 60).contains(micros));
    Ok(utc.map(|utc| Moment::of_micros(cx.local_zone().local_micros(utc))).filter(Moment::is_real))
}

fn convert_tz<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let zone = |arg: &Datum| cx.zone_named(&arg.to_text()?);
    let (at, from, to) = (or_null!(real(args, 0, cx)?), or_null!(zone(&args[1])), or_null!(zone(&args[2])));
    let utc = from.utc_micros(at.micros());
    // As in MySQL, a time before 1970 is not converted.
    kept(if utc < SECOND { at } else { Moment::of_micros(to.local_micros(utc)) }, cx)
}

/// `TIMESTAMP(date)`, and `TIMESTAMP(date, time)`, which adds the two.
fn timestamp<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let Some(time) = args.get(1) else { return kept(or_null!(loose(args, 0, cx)?), cx) };
    let sum = or_null!(real(args, 0, cx)?).micros() + or_null!(clock::read(time, cx)?).0;
    kept(or_null!(Some(Moment::of_micros(sum)).filter(Moment::is_real)), cx)
}
