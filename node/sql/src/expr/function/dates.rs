//! Functions of dates and times. An invalid date gives NULL with a warning, as in MySQL.

use super::Evaluator::{Rewritten, Syntax};
use super::{Function, Once, Yields, once, other, row, wrong_count};
use crate::expr::compile::Compiler;
use crate::expr::{Checks, Expr, Target, truncated};
use plait_store::value::convert;
use plait_store::value::days::days;
use plait_store::value::moment::month_days;
use plait_store::{ColumnType, Datum, Decimal, Error, Fit, Moment, Number};
use sqlparser::ast::{Expr as Ast, FunctionArg, FunctionArgExpr};

const DATE_TIME: ColumnType = ColumnType::DateTime { digits: 0 };
const MICROS: i64 = 1_000_000;

/// `date + INTERVAL n unit`. The arguments are the date, the number, the unit, the sign, and the result's
/// number of fractional-second digits. If the last argument is NULL, the date is a text, and the result has
/// as many digits as it needs.
pub static SHIFT: Function = row("interval", 5, 5, Yields::Shifted, shift);
/// Like [`SHIFT`], but adds the interval to a time of day.
pub static SHIFT_CLOCK: Function = row("interval", 5, 5, Yields::Shifted, |args, checks| {
    let Some((at, _)) = Moment::of(&args[0], ColumnType::Time) else { return Ok(Datum::Null) };
    let Some((_, micros)) = interval(args, checks)? else { return Ok(Datum::Null) };
    // The result is NULL if the shift crosses midnight.
    let moved = at.micros().checked_add(micros).filter(|at| (0..86_400 * MICROS).contains(at));
    Ok(moved.map_or(Datum::Null, |at| Datum::text(Moment::of_micros(at).clock_text(0))))
});

/// The variant of `UNIX_TIMESTAMP` that includes fractional seconds.
static UNIX_PRECISE: Function = row("UNIX_TIMESTAMP", 1, 1, Yields::First, |a, c| {
    of(a, c, |m| Datum::Dec(Decimal::new(m.micros().max(0).into(), 6)))
});

pub static FUNCTIONS: &[Function] = &[
    row("DATE", 1, 1, Yields::Moment(ColumnType::Date), |a, c| {
        of(a, c, |m| m.date_text().map_or(Datum::Null, Datum::text))
    }),
    row("TIME", 1, 1, Yields::Moment(ColumnType::Time), |a, c| {
        Ok(moment(&a[0], ColumnType::Time, c)?.map_or(Datum::Null, |m| Datum::text(m.clock_text(0))))
    }),
    row("TIMESTAMP", 1, 1, Yields::Moment(DATE_TIME), |a, c| {
        of(a, c, |m| m.kept(DATE_TIME).map_or(Datum::Null, Datum::text))
    }),
    row("YEAR", 1, 1, Yields::Int, |a, c| date(a, c, |(year, ..)| year)),
    row("MONTH", 1, 1, Yields::Int, |a, c| date(a, c, |(_, month, _)| month)),
    row("QUARTER", 1, 1, Yields::Int, |a, c| date(a, c, |(_, month, _)| (month + 2) / 3)),
    row("DAY", 1, 1, Yields::Int, |a, c| date(a, c, |(.., day)| day)),
    row("DAYOFMONTH", 1, 1, Yields::Int, |a, c| date(a, c, |(.., day)| day)),
    row("DAYOFYEAR", 1, 1, Yields::Int, |a, c| date(a, c, |(y, m, d)| days(y, m, d) - days(y, 1, 1) + 1)),
    row("DAYOFWEEK", 1, 1, Yields::Int, |a, c| date(a, c, |(y, m, d)| (days(y, m, d) + 4).rem_euclid(7) + 1)),
    row("WEEKDAY", 1, 1, Yields::Int, |a, c| date(a, c, |(y, m, d)| (days(y, m, d) + 3).rem_euclid(7))),
    row("TO_DAYS", 1, 1, Yields::Int, |a, c| date(a, c, |(y, m, d)| days(y, m, d) + 719_528)),
    row("WEEK", 1, 2, Yields::Int, |a, c| {
        let mode = a.get(1).map_or(Ok(Some(Number::Int(0))), |mode| c.number(mode))?;
        let Some(mode) = mode.and_then(Number::to_i64) else { return Ok(Datum::Null) };
        date(a, c, |day| week(day, week_mode(mode)).1)
    }),
    row("WEEKOFYEAR", 1, 1, Yields::Int, |a, c| date(a, c, |day| week(day, week_mode(3)).1)),
    row("YEARWEEK", 1, 2, Yields::Int, |a, c| {
        let mode = a.get(1).map_or(Ok(Some(Number::Int(0))), |mode| c.number(mode))?;
        let Some(mode) = mode.and_then(Number::to_i64) else { return Ok(Datum::Null) };
        date(a, c, |day| {
            let (year, week) = week(day, week_mode(mode | WEEK_YEAR));
            year * 100 + week
        })
    }),
    row("DAYNAME", 1, 1, Yields::Text, |a, c| {
        of(a, c, |m| m.date.map_or(Datum::Null, |day| Datum::text(WEEKDAYS[weekday(day)])))
    }),
    row("MONTHNAME", 1, 1, Yields::Text, |a, c| {
        of(a, c, |m| m.date.map_or(Datum::Null, |(_, month, _)| Datum::text(MONTHS[month as usize - 1])))
    }),
    row("LAST_DAY", 1, 1, Yields::Moment(ColumnType::Date), |a, c| {
        of(a, c, |m| match m.date {
            Some((y, m, _)) => Datum::text(format!("{y:04}-{m:02}-{:02}", month_days(y, m))),
            None => Datum::Null,
        })
    }),
    row("HOUR", 1, 1, Yields::Int, |a, c| clock(a, c, |(hour, ..)| hour)),
    row("MINUTE", 1, 1, Yields::Int, |a, c| clock(a, c, |(_, minute, _)| minute)),
    row("SECOND", 1, 1, Yields::Int, |a, c| clock(a, c, |(.., second)| second)),
    row("MICROSECOND", 1, 1, Yields::Int, |a, c| {
        Ok(moment(&a[0], ColumnType::Time, c)?.map_or(Datum::Null, |m| Datum::Int(m.micros)))
    }),
    row("DATEDIFF", 2, 2, Yields::Int, |a, c| {
        let (Some(x), Some(y)) = (moment(&a[0], DATE_TIME, c)?, moment(&a[1], DATE_TIME, c)?) else {
            return Ok(Datum::Null);
        };
        let day = |m: Moment| m.micros().div_euclid(86_400 * MICROS);
        Ok(Datum::Int(day(x) - day(y)))
    }),
    row("DATE_FORMAT", 2, 2, Yields::Text, date_format),
    row("FROM_UNIXTIME", 1, 1, Yields::Moment(DATE_TIME), |a, c| {
        let Some(n) = c.number(&a[0])? else { return Ok(Datum::Null) };
        let secs = n.to_i64().filter(|secs| (0..253_402_300_800).contains(secs));
        let text = secs.and_then(|secs| Moment::of_micros(secs * MICROS).kept(DATE_TIME));
        Ok(text.map_or(Datum::Null, Datum::text))
    }),
    once("UNIX_TIMESTAMP", 0, 0, |call| Ok(Expr::Const(Datum::Int(call.ctx.now.wall.0.div_euclid(MICROS))))),
    other("UNIX_TIMESTAMP", 1, 1, Rewritten(unix_timestamp)),
    once("CURDATE", 0, 0, |call| now(call, ColumnType::Date)),
    once("CURRENT_DATE", 0, 0, |call| now(call, ColumnType::Date)),
    once("UTC_DATE", 0, 0, |call| now(call, ColumnType::Date)),
    once("CURTIME", 0, 0, |call| now(call, ColumnType::Time)),
    once("CURRENT_TIME", 0, 0, |call| now(call, ColumnType::Time)),
    once("UTC_TIME", 0, 0, |call| now(call, ColumnType::Time)),
    once("NOW", 0, 1, now_with_digits),
    once("CURRENT_TIMESTAMP", 0, 1, now_with_digits),
    once("SYSDATE", 0, 1, now_with_digits),
    once("LOCALTIMESTAMP", 0, 1, now_with_digits),
    once("LOCALTIME", 0, 1, now_with_digits),
    once("UTC_TIMESTAMP", 0, 1, now_with_digits),
    other("ADDDATE", 2, 2, Syntax(|compiler, name, list, depth| added(compiler, name, list, 1, depth))),
    other("DATE_ADD", 2, 2, Syntax(|compiler, name, list, depth| added(compiler, name, list, 1, depth))),
    other("DATE_SUB", 2, 2, Syntax(|compiler, name, list, depth| added(compiler, name, list, -1, depth))),
    other("SUBDATE", 2, 2, Syntax(|compiler, name, list, depth| added(compiler, name, list, -1, depth))),
    other("TIMESTAMPDIFF", 3, 3, Syntax(difference)),
];

static TIMESTAMP_DIFF: Function = row("TIMESTAMPDIFF", 3, 3, Yields::Int, timestamp_diff);
static UNIX_SECONDS: Function = row("UNIX_TIMESTAMP", 1, 1, Yields::Int, |a, c| {
    of(a, c, |m| Datum::Int(m.micros().div_euclid(MICROS).max(0)))
});

/// The time of the statement.
fn now(call: &Once<'_>, kind: ColumnType) -> Result<Expr, Error> {
    Ok(Expr::moment(kind, convert::now(kind, call.ctx.now.wall)))
}

/// The date and time of the statement. The argument gives the number of fractional-second digits.
fn now_with_digits(call: &Once<'_>) -> Result<Expr, Error> {
    match call.args.first().map(Expr::constant) {
        None => now(call, DATE_TIME),
        Some(Some(Datum::Int(digits @ 0..=6))) => now(call, ColumnType::DateTime { digits: *digits as u8 }),
        Some(_) => {
            let name = call.name.to_lowercase();
            let message = format!("Too big precision specified for '{name}'. Maximum is 6");
            Err(Error::Sql { code: 1426, state: "42000", message })
        }
    }
}

/// `UNIX_TIMESTAMP(date)`. The result has a fraction if the date has one.
fn unix_timestamp(compiler: &Compiler<'_>, args: Vec<Expr>) -> Result<Expr, Error> {
    use ColumnType::{DateTime, Timestamp};
    match compiler.kinds().of(&args[0]) {
        DateTime { digits: scale @ 1.. } | Timestamp { digits: scale @ 1.. } => {
            let precise = Expr::Call(&UNIX_PRECISE, args);
            Ok(Expr::Cast(Target::Decimal { digits: 17, scale }, Box::new(precise)))
        }
        _ => Ok(Expr::Call(&UNIX_SECONDS, args)),
    }
}

/// `DATE_ADD(date, INTERVAL 1 DAY)` and the like; a plain number is a number of days.
fn added(
    compiler: &mut Compiler<'_>,
    name: &str,
    list: &[FunctionArg],
    sign: i64,
    depth: usize,
) -> Result<Expr, Error> {
    let [FunctionArg::Unnamed(FunctionArgExpr::Expr(at)), FunctionArg::Unnamed(FunctionArgExpr::Expr(by))] =
        list
    else {
        return Err(wrong_count(name));
    };
    let at = compiler.part(at, depth)?;
    compiler.shifted(at, by, sign, depth)
}

/// `TIMESTAMPDIFF(MONTH, from, to)`, whose first argument is the name of a unit.
fn difference(
    compiler: &mut Compiler<'_>,
    name: &str,
    list: &[FunctionArg],
    depth: usize,
) -> Result<Expr, Error> {
    let [unit, moments @ ..] = list else { return Err(wrong_count(name)) };
    let mut args = match unit {
        FunctionArg::Unnamed(FunctionArgExpr::Expr(Ast::Identifier(unit))) => vec![Expr::text(&*unit.value)],
        other => compiler.arguments(name, std::slice::from_ref(other), depth)?,
    };
    args.extend(compiler.arguments(name, moments, depth)?);
    if args.len() != 3 {
        return Err(wrong_count(name));
    }
    Ok(Expr::Call(&TIMESTAMP_DIFF, args))
}

/// Converts an argument to a date or time. Returns `None` for NULL. An invalid value gives `None` and a
/// warning.
fn moment(arg: &Datum, kind: ColumnType, checks: &Checks) -> Result<Option<Moment>, Error> {
    if arg.is_null() {
        return Ok(None);
    }
    let found = Moment::of(arg, kind);
    if found.is_none_or(|(_, fit)| fit == Fit::Part) {
        checks.doubt(1292, "22007", || {
            truncated(if kind == ColumnType::Time { "time" } else { "datetime" }, arg)
        })?;
    }
    Ok(found.map(|(moment, _)| moment))
}

fn of<'a>(
    args: &[Datum<'a>],
    checks: &Checks,
    of: impl FnOnce(Moment) -> Datum<'a>,
) -> Result<Datum<'a>, Error> {
    Ok(moment(&args[0], DATE_TIME, checks)?.map_or(Datum::Null, of))
}

fn date<'a>(
    args: &[Datum<'a>],
    checks: &Checks,
    part: impl FnOnce((i64, i64, i64)) -> i64,
) -> Result<Datum<'a>, Error> {
    of(args, checks, |moment| moment.date.map_or(Datum::Null, |date| Datum::Int(part(date))))
}

fn clock<'a>(
    args: &[Datum<'a>],
    checks: &Checks,
    part: impl FnOnce((i64, i64, i64)) -> i64,
) -> Result<Datum<'a>, Error> {
    let found = moment(&args[0], ColumnType::Time, checks)?;
    Ok(found.map_or(Datum::Null, |moment| Datum::Int(part(moment.clock.unwrap_or_default()))))
}

/// The length of a unit, in months or in microseconds.
fn unit(name: &str) -> Option<(i64, i64)> {
    Some(match name {
        "YEAR" => (12, 0),
        "QUARTER" => (3, 0),
        "MONTH" => (1, 0),
        "WEEK" => (0, 7 * 86_400 * MICROS),
        "DAY" => (0, 86_400 * MICROS),
        "HOUR" => (0, 3_600 * MICROS),
        "MINUTE" => (0, 60 * MICROS),
        "SECOND" => (0, MICROS),
        "MICROSECOND" => (0, 1),
        _ => return None,
    })
}

fn unknown_unit(name: &str) -> Error {
    Error::Unsupported { what: format!("INTERVAL {name}") }
}

/// Adds months to a date. If the day does not exist in the resulting month, uses the last day of that month.
fn months_later((year, month, day): (i64, i64, i64), months: i64) -> Option<(i64, i64, i64)> {
    let all = (year * 12 + month - 1).checked_add(months)?;
    let (year, month) = (all.div_euclid(12), all.rem_euclid(12) + 1);
    (1..=9999).contains(&year).then(|| (year, month, day.min(month_days(year, month))))
}

/// The months or microseconds of an interval; `None` for NULL.
fn interval(args: &[Datum], checks: &Checks) -> Result<Option<(i64, i64)>, Error> {
    let (name, sign) = (args[2].to_text().unwrap_or_default(), checks.number(&args[3])?);
    let (months, micros) = unit(&name).ok_or_else(|| unknown_unit(&name))?;
    let Some(count) = checks.number(&args[1])? else { return Ok(None) };
    let sign = if sign.is_some_and(|sign| sign.to_f64() < 0.0) { -1 } else { 1 };
    // Only seconds can have a fraction; other numbers are rounded.
    let parts = match (&*name, count.to_decimal(), count) {
        ("SECOND", Some(n), _) => n.mul(Decimal::from(MICROS)).and_then(Decimal::to_i64),
        ("SECOND", None, Number::Double(n)) => Number::Double(n * MICROS as f64).to_i64(),
        _ => count.to_i64().and_then(|n| n.checked_mul(if months > 0 { months } else { micros })),
    };
    // On overflow, use a huge interval, so that the resulting date is out of range.
    let by = parts.map_or(i64::MAX, |n| n.saturating_mul(sign));
    Ok(Some(if months > 0 { (by, 0) } else { (0, by) }))
}

fn shift<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let Some(at) = moment(&args[0], DATE_TIME, checks)? else { return Ok(Datum::Null) };
    let Some((months, micros)) = interval(args, checks)? else { return Ok(Datum::Null) };
    let overflow = || {
        checks
            .doubt(1441, "22008", || "Datetime function: datetime field overflow".to_owned())
            .map(|()| Datum::Null)
    };
    let by_months = args[2].to_text().and_then(|name| unit(&name)).is_some_and(|(months, _)| months > 0);
    let moved = if by_months {
        let date = at.date.and_then(|date| months_later(date, months));
        date.map(|date| Moment { date: Some(date), ..at })
    } else {
        let moved = at.micros().checked_add(micros).map(Moment::of_micros);
        moved.filter(|m| m.date.is_some_and(|(year, ..)| (1..=9999).contains(&year)))
    };
    let Some(moved) = moved else { return overflow() };
    let whole_days = args[2].to_text().is_some_and(|name| moves_days(&name));
    // Adding whole days to a date gives a date without a time of day.
    if at.clock.is_none() && whole_days {
        return Ok(moved.date_text().map_or(Datum::Null, Datum::text));
    }
    let digits = match args[4] {
        Datum::Int(digits) => digits as u8,
        _ if moved.micros > 0 => 6,
        _ => 0,
    };
    Ok(moved
        .date_text()
        .map_or(Datum::Null, |date| Datum::text(format!("{date} {}", moved.clock_text(digits)))))
}

/// Returns whether a unit consists of whole days.
fn moves_days(unit: &str) -> bool {
    matches!(unit, "YEAR" | "QUARTER" | "MONTH" | "WEEK" | "DAY")
}

/// Returns the result type of `date + INTERVAL n unit`. `count` is the type of `n`. If the date is given as
/// text, the result is text too.
pub fn shifted(at: ColumnType, count: ColumnType, unit: &str) -> ColumnType {
    let finer = match (unit, count) {
        ("MICROSECOND", _) => 6,
        ("SECOND", ColumnType::Decimal { scale, .. }) => scale.min(6),
        ("SECOND", ColumnType::Int { .. } | ColumnType::UInt { .. }) => 0,
        ("SECOND", _) => 6,
        _ => 0,
    };
    match at {
        ColumnType::Date if moves_days(unit) => ColumnType::Date,
        ColumnType::Date => ColumnType::DateTime { digits: finer },
        ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } => {
            ColumnType::DateTime { digits: digits.max(finer) }
        }
        ColumnType::Time => ColumnType::Time,
        _ => ColumnType::Text { chars_max: 26 },
    }
}

fn timestamp_diff<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let name = args[0].to_text().unwrap_or_default().to_ascii_uppercase();
    let (months, micros) = unit(&name).ok_or_else(|| unknown_unit(&name))?;
    let (Some(a), Some(b)) = (moment(&args[1], DATE_TIME, checks)?, moment(&args[2], DATE_TIME, checks)?)
    else {
        return Ok(Datum::Null);
    };
    if months == 0 {
        return Ok(Datum::Int((b.micros() - a.micros()) / micros));
    }
    let (Some(from), Some(to)) = (a.date, b.date) else { return Ok(Datum::Null) };
    let mut all = (to.0 - from.0) * 12 + to.1 - from.1;
    // Count the last month only if it is complete. To decide, compare the day of the month and the time of both
    // dates.
    let rest = |m: &Moment, day: i64| day * 86_400 * MICROS + m.micros().rem_euclid(86_400 * MICROS);
    let (begin, end) = (rest(&a, from.2), rest(&b, to.2));
    if all > 0 && end < begin {
        all -= 1;
    } else if all < 0 && end > begin {
        all += 1;
    }
    Ok(Datum::Int(all / months))
}

const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];
const WEEKDAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// The day of the week; Monday is 0.
fn weekday((year, month, day): (i64, i64, i64)) -> usize {
    (days(year, month, day) + 3).rem_euclid(7) as usize
}

// Bit flags for MySQL's week-numbering modes.
const MONDAY_FIRST: i64 = 1;
/// This mode has no week 0: days before the first week belong to the last week of the previous year.
const WEEK_YEAR: i64 = 2;
/// With this bit, week 1 is the first week that begins in the year. Without it, week 1 is the first week with
/// more than three days in the year.
const FIRST_WEEKDAY: i64 = 4;

/// The mode that the second argument of `WEEK()` selects.
fn week_mode(mode: i64) -> i64 {
    let mode = mode & 7;
    if mode & MONDAY_FIRST == 0 { mode ^ FIRST_WEEKDAY } else { mode }
}

/// The week number of a date, and the year that the week belongs to. Follows `calc_week` in MariaDB's
/// `sql_time.cc`.
fn week((year, month, day): (i64, i64, i64), way: i64) -> (i64, i64) {
    let year_days = |year: i64| days(year + 1, 1, 1) - days(year, 1, 1);
    let starts_late = |first: i64| if way & FIRST_WEEKDAY == 0 { first >= 4 } else { first != 0 };
    let (mut of, mut begin, mut one_year) = (year, days(year, 1, 1), way & WEEK_YEAR != 0);
    // Day of the week on which the year begins.
    let mut first = (begin + 3 + i64::from(way & MONDAY_FIRST == 0)).rem_euclid(7);
    if month == 1 && day <= 7 - first {
        if !one_year && starts_late(first) {
            return (of, 0);
        }
        one_year = true;
        of -= 1;
        begin -= year_days(of);
        first = (first + 53 * 7 - year_days(of)) % 7;
    }
    let before = if starts_late(first) { 7 - first } else { -first };
    let passed = days(year, month, day) - (begin + before);
    if one_year && passed >= 52 * 7 && !starts_late((first + year_days(of)) % 7) {
        return (of + 1, 1);
    }
    (of, passed / 7 + 1)
}

/// Formats a number as an English ordinal: `1st`, `2nd`, `3rd`, `4th`, `11th`.
fn ordinal(n: i64) -> String {
    let end = match (n % 10, n / 10) {
        (_, 1) => "th",
        (1, _) => "st",
        (2, _) => "nd",
        (3, _) => "rd",
        _ => "th",
    };
    format!("{n}{end}")
}

fn date_format<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(at), Some(format)) = (moment(&args[0], DATE_TIME, checks)?, args[1].to_text()) else {
        return Ok(Datum::Null);
    };
    let (year, month, day) = at.date.unwrap_or((1970, 1, 1));
    let (hour, minute, second) = at.clock.unwrap_or_default();
    let date = (year, month, day);
    let weekday = weekday(date);
    let twelve = if hour % 12 == 0 { 12 } else { hour % 12 };
    let half = if hour < 12 { "AM" } else { "PM" };
    let mut out = String::new();
    let mut chars = format.chars();
    while let Some(c) = chars.next() {
        if c != '%' {
            out.push(c);
            continue;
        }
        let Some(what) = chars.next() else {
            out.push('%');
            break;
        };
        out += &match what {
            'Y' => format!("{year:04}"),
            'y' => format!("{:02}", year % 100),
            'm' => format!("{month:02}"),
            'c' => month.to_string(),
            'M' => MONTHS[month as usize - 1].to_owned(),
            'b' => MONTHS[month as usize - 1][..3].to_owned(),
            'd' => format!("{day:02}"),
            'e' => day.to_string(),
            'j' => format!("{:03}", days(year, month, day) - days(year, 1, 1) + 1),
            'H' => format!("{hour:02}"),
            'k' => hour.to_string(),
            'h' | 'I' => format!("{twelve:02}"),
            'l' => twelve.to_string(),
            'i' => format!("{minute:02}"),
            's' | 'S' => format!("{second:02}"),
            'f' => format!("{:06}", at.micros),
            'p' => half.to_owned(),
            'r' => format!("{twelve:02}:{minute:02}:{second:02} {half}"),
            'T' => format!("{hour:02}:{minute:02}:{second:02}"),
            'W' => WEEKDAYS[weekday].to_owned(),
            'a' => WEEKDAYS[weekday][..3].to_owned(),
            'w' => ((weekday + 1) % 7).to_string(),
            'D' => ordinal(day),
            'U' => format!("{:02}", week(date, FIRST_WEEKDAY).1),
            'u' => format!("{:02}", week(date, MONDAY_FIRST).1),
            'V' => format!("{:02}", week(date, WEEK_YEAR | FIRST_WEEKDAY).1),
            'v' => format!("{:02}", week(date, WEEK_YEAR | MONDAY_FIRST).1),
            'X' => format!("{:04}", week(date, WEEK_YEAR | FIRST_WEEKDAY).0),
            'x' => format!("{:04}", week(date, WEEK_YEAR | MONDAY_FIRST).0),
            other => other.to_string(),
        };
        checks.made(out.len())?;
    }
    Ok(Datum::text(out))
}
