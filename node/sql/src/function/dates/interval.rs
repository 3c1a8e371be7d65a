//! Intervals: adding them to dates, measuring in their units, and `EXTRACT`. A unit is a text argument.

use super::weeks::{week, week_mode};
use super::{DAY, Date, SECOND, clock, loose, micros, partial, real};
use crate::function::{Arg, Cx, Evaluated, Function, INT, Yields, or_null, row};
use plait_store::value::moment::month_days;
use plait_store::{ColumnType, Datum, Error, Moment, Time, is_moment};

pub static FUNCTIONS: &[Function] = &[
    row("DATE_ADD", 3, 3, SHIFTED, |a, c| shift(a, [0, 1, 2], 1, c)),
    row("DATE_SUB", 3, 3, SHIFTED, |a, c| shift(a, [0, 1, 2], -1, c)),
    row("TIMESTAMPADD", 3, 3, Yields::By(|args| shifted(&args[2], &args[1], &args[0])), |a, c| {
        shift(a, [2, 1, 0], 1, c)
    }),
    row("TIMESTAMPDIFF", 3, 3, INT, difference),
    row("EXTRACT", 2, 2, INT, extract),
];

const SHIFTED: Yields = Yields::By(|args| shifted(&args[0], &args[1], &args[2]));

/// The fields of a date-time, each with its length in months or in microseconds.
const FIELDS: [(&str, i64); 7] = [
    ("YEAR", 12),
    ("MONTH", 1),
    ("DAY", DAY),
    ("HOUR", 3600 * SECOND),
    ("MINUTE", 60 * SECOND),
    ("SECOND", SECOND),
    ("MICROSECOND", 1),
];

/// A unit such as `DAY` or `DAY_SECOND`: a run of [`FIELDS`].
#[derive(Clone, Copy)]
struct Unit {
    first: usize,
    last: usize,
    /// 3 for `QUARTER`, 7 for `WEEK`, and 1 otherwise.
    times: i64,
}

impl Unit {
    fn named(name: &Datum) -> Result<Unit, Error> {
        let name = name.to_text().unwrap_or_default();
        let plain = name.strip_prefix("SQL_TSI_").unwrap_or(&name);
        let (plain, times) = match plain {
            "QUARTER" => ("MONTH", 3),
            "WEEK" => ("DAY", 7),
            _ => (plain, 1),
        };
        let (first, last) = plain.split_once('_').unwrap_or((plain, plain));
        let at = |field: &str| FIELDS.iter().position(|(name, _)| *name == field);
        match (at(first), at(last)) {
            (Some(first), Some(last)) if first <= last && (first < 2) == (last < 2) => {
                Ok(Unit { first, last, times })
            }
            _ => Err(Error::Unsupported { what: format!("INTERVAL {name}") }),
        }
    }

    fn counts_months(self) -> bool {
        self.last < 2
    }

    fn counts_days(self) -> bool {
        self.last < 3
    }

    /// Number of digits of fractional seconds that an interval adds, if its count has `fraction` of them.
    fn digits(self, fraction: Option<u8>) -> u8 {
        match (self.first, self.last) {
            (_, 6) => 6,
            (5, 5) => fraction.unwrap_or(6),
            _ => 0,
        }
    }

    /// The months or microseconds of an interval; `None` if the count is NULL or has too many parts.
    fn length(self, count: &Datum, cx: &Cx) -> Result<Option<i64>, Error> {
        match (self.first, self.last) {
            // Only seconds can have a fraction; other numbers are rounded.
            (5, 5) => micros(count, cx),
            (first, last) if first == last => {
                Ok(cx.int(count)?.map(|n| n.saturating_mul(FIELDS[last].1 * self.times)))
            }
            _ => Ok(count.to_text().and_then(|text| self.parse(&text))),
        }
    }

    /// Parses a count such as `-1 12:30`. Missing parts are the first ones.
    fn parse(self, text: &str) -> Option<i64> {
        let mut parts = text.rsplit(|c: char| !c.is_ascii_digit()).filter(|part| !part.is_empty());
        let mut sum = 0_i64;
        for (field, part) in (self.first..=self.last).rev().zip(parts.by_ref()) {
            let scale = if field == 6 { 10_i64.pow(6 - part.len().min(6) as u32) } else { FIELDS[field].1 };
            sum = sum.saturating_add(part.parse().unwrap_or(i64::MAX).saturating_mul(scale));
        }
        parts.next().is_none().then_some(if text.trim_start().starts_with('-') { -sum } else { sum })
    }
}

/// The type of `at + INTERVAL count unit`. If the date is given as text, the result is text too.
fn shifted(at: &Arg, count: &Arg, unit: &Arg) -> Result<ColumnType, Error> {
    let unit = Unit::named(unit.constant.unwrap_or(&Datum::Null))?;
    let digits = at.kind.fraction().max(unit.digits(count.fraction()));
    Ok(match at.kind {
        ColumnType::Date if unit.counts_days() => ColumnType::Date,
        kind if kind.is_time() => ColumnType::time(digits),
        kind if is_moment(kind) => ColumnType::DateTime { digits },
        _ => ColumnType::Text { chars_max: 26 },
    })
}

/// Adds months to a date. If the day does not exist in the resulting month, uses the last day of that month.
fn months_later((year, month, day): Date, months: i64) -> Option<Date> {
    let all = (year * 12 + month - 1).checked_add(months)?;
    let (year, month) = (all.div_euclid(12), all.rem_euclid(12) + 1);
    Some((year, month, day.min(month_days(year, month))))
}

/// Adds or subtracts an interval. `places` holds the positions of the date, the count and the unit.
fn shift<'a>(args: &[Datum<'a>], places: [usize; 3], sign: i64, cx: &Cx) -> Evaluated<'a> {
    let ([date, count, _], unit, kind) = (places, Unit::named(&args[places[2]])?, cx.call.yielded.kind);
    let by = or_null!(unit.length(&args[count], cx)?).saturating_mul(sign);
    let overflow = || cx.doubt(1441, "22008", || "Datetime function: datetime field overflow".to_owned());
    if kind.is_time() {
        let moved = Time(or_null!(clock::read(&args[date], cx)?).0.saturating_add(by));
        if unit.counts_months() || moved != moved.clamped() {
            return overflow().map(|()| Datum::Null);
        }
        return clock::kept(moved, kind.fraction(), cx);
    }
    // The year 0 has the calendar of the year 1. Before its March, the servers count days in their own ways.
    let is_real = |at: &Moment| match at.date {
        Some((0, month, day)) if !cx.evaluates_definition() && (unit.counts_months() || month > 2) => {
            Moment { date: Some((1, month, day)), ..*at }.is_real()
        }
        _ => at.is_real(),
    };
    let at = or_null!(loose(args, date, cx)?.filter(is_real));
    let moved = match unit.counts_months() {
        true => at.date.and_then(|date| months_later(date, by)).map(|date| Moment { date: Some(date), ..at }),
        false => at.micros().checked_add(by).map(Moment::of_micros),
    };
    let is_reached = |at: &Moment| if unit.counts_months() { is_real(at) } else { at.is_real() };
    let Some(moved) = moved.filter(is_reached) else { return overflow().map(|()| Datum::Null) };
    Ok(Datum::text(or_null!(match kind {
        ColumnType::Text { .. } if at.clock.is_none() && unit.counts_days() => moved.date_text(),
        ColumnType::Text { .. } => {
            // A constant keeps its digits. Otherwise a fraction is shown only if there is one.
            let (date, count) = (cx.call.args[date].fraction, cx.call.args[count].fraction);
            let known = date.zip(count).map(|(date, _)| date.max(unit.digits(count)));
            moved.date_time_text(known.unwrap_or(if moved.micros > 0 { 6 } else { 0 }))
        }
        kind => moved.kept(kind),
    })))
}

fn difference<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let unit = Unit::named(&args[0])?;
    if unit.first != unit.last {
        return Err(cx.wrong_arguments());
    }
    let (a, b, length) =
        (or_null!(real(args, 1, cx)?), or_null!(real(args, 2, cx)?), FIELDS[unit.last].1 * unit.times);
    if !unit.counts_months() {
        return Ok(Datum::Int((b.micros() - a.micros()) / length));
    }
    let (from, to) = (or_null!(a.date), or_null!(b.date));
    let months = (to.0 - from.0) * 12 + to.1 - from.1;
    // The last month counts only if it is complete.
    let rest = (to.2, Time::of_moment(&b)).cmp(&(from.2, Time::of_moment(&a))) as i64;
    Ok(Datum::Int((if rest == -months.signum() { months + rest } else { months }) / length))
}

/// The digits of the unit's fields, joined to one number.
fn extract<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let unit = Unit::named(&args[0])?;
    if unit.times == 7 {
        return Ok(Datum::Int(week(or_null!(real(args, 1, cx)?.and_then(|at| at.date)), week_mode(0)).1));
    }
    let duration =
        unit.last > 2 && clock::dated(&args[1]).is_none() && !matches!(args[1], Datum::Int(10_000_000..));
    let ((year, month, day), time) = match duration || unit.first > 2 || cx.call.args[1].kind.is_time() {
        true => ((0, 0, 0), or_null!(clock::read(&args[1], cx)?).clamped()),
        false => or_null!(partial(args, 1, cx)?.and_then(|at| Some((at.date?, Time::of_moment(&at))))),
    };
    let (hour, minute, second, micros) = time.parts();
    let (day, hour) = if unit.first == 2 { (day + hour / 24, hour % 24) } else { (day, hour) };
    let fields =
        [year, if unit.times == 3 { (month + 2) / 3 } else { month }, day, hour, minute, second, micros];
    let joined =
        (unit.first..=unit.last).fold(0, |n, at| n * if at == 6 { SECOND } else { 100 } + fields[at]);
    Ok(Datum::Int(if time.0 < 0 { -joined } else { joined }))
}
