//! Dates and times: parsing them as MySQL does, and the text format in which they are stored.
//!
//! Zero-padded dates sort chronologically when compared as text, so columns store text.
//! Invariant: all values of one column have the same length, so they sort by time.
//! Not here: TIME as a duration (`time`), and time zones (`zone`).

use crate::definition::ColumnType;
use crate::value::days::{civil, days};
use crate::value::{Datum, Decimal, Fit};

/// A date, a time, or both; the fraction of the second is in microseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Moment {
    pub date: Option<(i64, i64, i64)>,
    pub clock: Option<(i64, i64, i64)>,
    pub micros: i64,
}

/// Reads a number of at most `digits_max` digits from the start of `rest`. Returns the number and its digit
/// count.
fn number(rest: &mut &[u8], digits_max: usize) -> Option<(i64, usize)> {
    let digits = rest.iter().take(digits_max).take_while(|byte| byte.is_ascii_digit()).count();
    let (number, behind) = rest.split_at(digits);
    *rest = behind;
    let number = number.iter().fold(0, |n, digit| n * 10 + i64::from(digit - b'0'));
    (digits > 0).then_some((number, digits))
}

/// Skips the first byte if it fulfils the condition.
fn skipped(rest: &mut &[u8], which: impl Fn(u8) -> bool) -> bool {
    let found = rest.first().is_some_and(|byte| which(*byte));
    *rest = &rest[usize::from(found)..];
    found
}

/// Reads a fraction such as `.5` as microseconds; further digits are truncated.
pub(super) fn fraction(rest: &mut &[u8]) -> i64 {
    if !skipped(rest, |byte| byte == b'.') {
        return 0;
    }
    let micros = number(rest, 6).map_or(0, |(n, digits)| n * 10_i64.pow(6 - digits as u32));
    while skipped(rest, |byte| byte.is_ascii_digit()) {}
    micros
}

/// Returns whether only blanks are left.
fn fit(rest: &[u8]) -> Fit {
    if rest.trim_ascii().is_empty() { Fit::Whole } else { Fit::Part }
}

/// The century to add to a two-digit year. Such years stand for 1970 to 2069.
fn century(year: i64) -> i64 {
    if year < 70 { 2000 } else { 1900 }
}

/// Number of days in a month.
pub fn month_days(year: i64, month: i64) -> i64 {
    match month {
        2 if year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) => 29,
        2 => 28,
        4 | 6 | 9 | 11 => 30,
        _ => 31,
    }
}

/// A date whose parts are in range. It may have zero parts, or a day that its month lacks.
fn date_of(year: i64, month: i64, day: i64) -> Option<(i64, i64, i64)> {
    (year <= 9999 && month <= 12 && day <= 31).then_some((year, month, day))
}

fn clock_of(hour: i64, minute: i64, second: i64) -> Option<(i64, i64, i64)> {
    (hour < 24 && minute < 60 && second < 60).then_some((hour, minute, second))
}

/// Reads a date, or a date with a time, in the form in which columns store it. This is quicker than reading any form.
fn stored(text: &[u8]) -> Option<Moment> {
    let two = |at: usize| {
        let [a, b] = [at, at + 1].map(|at| text[at].wrapping_sub(b'0'));
        (a < 10 && b < 10).then(|| i64::from(a * 10 + b))
    };
    let [_, _, _, _, b'-', _, _, b'-', _, _, rest @ ..] = text else { return None };
    let date = date_of(two(0)? * 100 + two(2)?, two(5)?, two(8)?);
    let [b' ', _, _, b':', _, _, b':', _, _, rest @ ..] = rest else {
        return date.filter(|_| rest.is_empty()).map(|_| Moment { date, clock: None, micros: 0 });
    };
    let (clock, mut rest) = (clock_of(two(11)?, two(14)?, two(17)?)?, rest);
    let micros = fraction(&mut rest);
    date.filter(|_| rest.is_empty()).map(|_| Moment { date, clock: Some(clock), micros })
}

impl Moment {
    /// `0000-00-00`, which MySQL stores for a missing date.
    pub const ZERO: Moment = Moment { date: Some((0, 0, 0)), clock: None, micros: 0 };

    pub fn is_zero(&self) -> bool {
        self.date == Moment::ZERO.date
    }

    /// Returns whether the date is a day of the calendar, in the years 1 to 9999.
    pub fn is_real(&self) -> bool {
        self.date.is_none_or(|(year, month, day)| {
            (1..=9999).contains(&year) && month > 0 && (1..=month_days(year, month)).contains(&day)
        })
    }

    /// Parses a date with or without a time in any form that MySQL accepts: `2024-02-29 12:34:56.5`, `24.2.9`,
    /// `20240229123456`. `None` if the date does not exist.
    pub fn read(text: &str) -> Option<(Moment, Fit)> {
        Moment::read_any(text).filter(|(moment, _)| moment.is_real())
    }

    /// Like [`read`](Moment::read), but also accepts `0000-00-00`, `2024-00-10` and `2024-02-31`.
    pub fn read_any(text: &str) -> Option<(Moment, Fit)> {
        if let Some(moment) = stored(text.as_bytes()) {
            return Some((moment, Fit::Whole));
        }
        let mut rest = text.trim_ascii().as_bytes();
        let run = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        let compact = run > 4 && matches!(rest.get(run), None | Some(b'.' | b'T'));
        if run > 4 && !compact {
            return None;
        }
        // Two numbers are separated by one punctuation character, or by nothing in the compact form.
        let part = |rest: &mut &[u8]| {
            let parted = compact || skipped(rest, |byte| byte.is_ascii_punctuation());
            if parted { number(rest, 2).map(|(n, _)| n) } else { None }
        };
        let (year, digits) = number(&mut rest, if compact && run != 8 && run < 14 { 2 } else { 4 })?;
        let (month, day) = (part(&mut rest)?, part(&mut rest)?);
        let year = if digits == 2 && (year, month, day) != (0, 0, 0) { year + century(year) } else { year };
        let date = date_of(year, month, day)?;
        let (mut clock, mut micros, behind) = (None, 0, rest);
        if !skipped(&mut rest, |byte| byte == b'T' || (!compact && byte.is_ascii_punctuation())) {
            rest = rest.trim_ascii_start();
        }
        match number(&mut rest, 2) {
            Some((hour, _)) => {
                let minute = part(&mut rest);
                let second = minute.and_then(|_| part(&mut rest));
                clock = Some(clock_of(hour, minute.unwrap_or(0), second.unwrap_or(0))?);
                micros = if second.is_some() { fraction(&mut rest) } else { 0 };
            }
            None => rest = behind,
        }
        Some((Moment { date: Some(date), clock, micros }, fit(rest)))
    }

    /// Parses a time of day (`12:34:56.5`, `12:34`, `123456`), or extracts the time from a date-time.
    fn read_clock(text: &str) -> Option<(Moment, Fit)> {
        let mut rest = text.trim_ascii().as_bytes();
        let run = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        if run >= 12 || !matches!(rest.get(run), None | Some(b':' | b'.')) {
            let (moment, fit) = Moment::read(text)?;
            return Some((Moment { clock: Some(moment.clock.unwrap_or_default()), ..moment }, fit));
        }
        let clock = if rest.get(run) == Some(&b':') {
            let mut part = |digits_max| {
                let found = number(&mut rest, digits_max).map(|(n, _)| n);
                skipped(&mut rest, |byte| byte == b':');
                found
            };
            clock_of(part(9)?, part(2)?, part(2).unwrap_or(0))
        } else {
            let (n, _) = number(&mut rest, 6)?;
            clock_of(n / 10_000, n / 100 % 100, n % 100)
        };
        Some((Moment { date: None, clock: Some(clock?), micros: fraction(&mut rest) }, fit(rest)))
    }

    /// Reads a number as a date: 20240229, 240229, 20240229123456.
    fn of_digits(n: i128, micros: i64) -> Option<Moment> {
        let n = i64::try_from(n).ok().filter(|n| *n > 0)?;
        let (day, clock) = if n > 99_991_231 { (n / 1_000_000, Some(n % 1_000_000)) } else { (n, None) };
        let (year, rest) = (day / 10_000, day % 10_000);
        let year = if year < 100 { year + century(year) } else { year };
        let clock = match clock {
            Some(clock) => Some(clock_of(clock / 10_000, clock / 100 % 100, clock % 100)?),
            None => None,
        };
        // A year of three digits is not allowed.
        let date =
            date_of(year, rest / 100, rest % 100).filter(|_| !(100..1000).contains(&(day / 10_000)))?;
        Some(Moment { date: Some(date), clock, micros: if clock.is_some() { micros } else { 0 } })
    }

    /// Converts a value to a date or time of type `kind`, and reports whether the whole value was parsed.
    pub fn of(datum: &Datum, kind: ColumnType) -> Option<(Moment, Fit)> {
        let n = match datum {
            Datum::Null => return None,
            Datum::Text(_) | Datum::Bytes(_) => {
                let text = datum.to_text()?;
                return if kind == ColumnType::Time {
                    Moment::read_clock(&text)
                } else {
                    Moment::read(&text)
                };
            }
            Datum::Int(n) => Decimal::from(*n),
            Datum::Dec(n) => *n,
            Datum::Double(n) => Decimal::of_double(*n, 6)?,
        };
        let (whole, rest) = (n.whole(), n.sub(Decimal::new(n.whole(), 0))?);
        let micros = i64::try_from(rest.round(6).units()?).ok()?;
        if kind == ColumnType::Time && (0..1_000_000).contains(&whole) {
            let whole = whole as i64;
            let clock = clock_of(whole / 10_000, whole / 100 % 100, whole % 100)?;
            return Some((Moment { date: None, clock: Some(clock), micros }, Fit::Whole));
        }
        Moment::of_digits(whole, micros.min(999_999))
            .filter(Moment::is_real)
            .map(|moment| (moment, Fit::Whole))
    }

    /// Converts a value to a date that may be zero or invalid. See [`read_any`](Moment::read_any).
    pub fn of_any(datum: &Datum) -> Option<(Moment, Fit)> {
        let found = match datum {
            Datum::Text(text) if text == "0" => Some(Moment::ZERO),
            Datum::Text(_) | Datum::Bytes(_) => return Moment::read_any(&datum.to_text()?),
            _ if !datum.is_true()? => Some(Moment::ZERO),
            Datum::Int(n) => Moment::of_digits((*n).into(), 0),
            _ => return Moment::of(datum, ColumnType::Date),
        };
        found.map(|moment| (moment, Fit::Whole))
    }

    /// Parses a text that contains only a date or time.
    pub fn parse(text: &str, kind: ColumnType) -> Option<Moment> {
        Moment::of(&Datum::text(text), kind).filter(|(_, fit)| *fit == Fit::Whole).map(|(moment, _)| moment)
    }

    /// The date or time as a number, such as 20240229123456, including fractional seconds.
    pub fn digits(&self) -> Decimal {
        let clock = self.clock.map(|(hour, minute, second)| (hour * 100 + minute) * 100 + second);
        let whole = match (self.date.map(|(year, month, day)| (year * 100 + month) * 100 + day), clock) {
            (Some(date), Some(clock)) => date * 1_000_000 + clock,
            (date, clock) => date.or(clock).unwrap_or(0),
        };
        Decimal::new(i128::from(whole) * 1_000_000 + i128::from(self.micros), 6)
    }

    /// Microseconds since 1970, UTC. A time without a date counts as a time on 1970-01-01.
    pub fn micros(&self) -> i64 {
        let (year, month, day) = self.date.unwrap_or((1970, 1, 1));
        let (hour, minute, second) = self.clock.unwrap_or_default();
        ((days(year, month, day) * 24 + hour) * 60 + minute) * 60_000_000 + second * 1_000_000 + self.micros
    }

    pub fn of_micros(micros: i64) -> Moment {
        let (secs, fraction) = (micros.div_euclid(1_000_000), micros.rem_euclid(1_000_000));
        let of_day = secs.rem_euclid(86_400);
        Moment {
            date: Some(civil(secs.div_euclid(86_400))),
            clock: Some((of_day / 3600, of_day / 60 % 60, of_day % 60)),
            micros: fraction,
        }
    }

    pub fn date_text(&self) -> Option<String> {
        self.date.map(|(year, month, day)| format!("{year:04}-{month:02}-{day:02}"))
    }

    /// The date and the time, with `digits` digits of a second. Further digits are cut off.
    pub fn date_time_text(&self, digits: u8) -> Option<String> {
        Some(format!("{} {}", self.date_text()?, self.clock_text(digits)))
    }

    pub fn clock_text(&self, digits: u8) -> String {
        let (hour, minute, second) = self.clock.unwrap_or_default();
        let clock = format!("{hour:02}:{minute:02}:{second:02}");
        if digits == 0 {
            return clock;
        }
        format!("{clock}.{:.width$}", format!("{:06}", self.micros), width = usize::from(digits.min(6)))
    }

    /// Formats the value for storage in a column of type `kind`, rounded to the column's precision. Returns
    /// `None` if a required date or time part is missing.
    pub fn kept(&self, kind: ColumnType) -> Option<String> {
        let rounded = |digits: u8| {
            let step = 10_i64.pow(6 - u32::from(digits.min(6)));
            let micros = self.micros() + step / 2;
            let moment = Moment::of_micros(micros - micros.rem_euclid(step));
            moment.date.filter(|(year, ..)| *year <= 9999).map(|_| moment)
        };
        match kind {
            ColumnType::Date => self.date_text(),
            ColumnType::Time => self.clock.map(|_| self.clock_text(0)),
            ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } => {
                self.date?;
                let exact = self.micros == 0 || !self.is_real();
                if exact { Some(*self) } else { rounded(digits) }?.date_time_text(digits)
            }
            _ => None,
        }
    }

    /// Formats the value, without rounding, for comparison with stored values of type `kind`. Text order then
    /// matches time order. Returns `None` if a required date or time part is missing.
    pub fn compared(&self, kind: ColumnType) -> Option<String> {
        let shown = match kind {
            ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } => digits.min(6),
            _ => 0,
        };
        let precise = self.micros % 10_i64.pow(6 - u32::from(shown)) != 0;
        let clock = self.clock_text(if precise { 6 } else { shown });
        match kind {
            ColumnType::Time => self.clock.map(|_| clock),
            ColumnType::Date if !precise && self.clock.is_none_or(|clock| clock == (0, 0, 0)) => {
                self.date_text()
            }
            _ => Some(format!("{} {clock}", self.date_text()?)),
        }
    }
}

/// Represents an invalid date in comparisons. It sorts before all valid dates.
pub const NONE: &str = "0000-00-00";

/// Returns whether a column of this type stores dates or times.
pub fn is_moment(kind: ColumnType) -> bool {
    use ColumnType::{Date, DateTime, PreciseTime, Time, Timestamp};
    matches!(kind, Date | Time | PreciseTime { .. } | DateTime { .. } | Timestamp { .. })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn moments_are_kept_in_one_form() {
        let second = ColumnType::DateTime { digits: 0 };
        let cases = [
            ("2024-2-9", ColumnType::Date, Some("2024-02-09")),
            ("2024-02-30", ColumnType::Date, None),
            ("2023-02-29", ColumnType::Date, None),
            ("20240229", ColumnType::Date, Some("2024-02-29")),
            ("2024-02-29 1:2:3", second, Some("2024-02-29 01:02:03")),
            ("2024-02-29T01:02", second, Some("2024-02-29 01:02:00")),
            ("2024-12-31 23:59:59.5", second, Some("2025-01-01 00:00:00")),
            (
                "2024-12-31 23:59:59.1234567",
                ColumnType::DateTime { digits: 3 },
                Some("2024-12-31 23:59:59.123"),
            ),
            ("2024-12-31", second, Some("2024-12-31 00:00:00")),
            ("12:34:56", ColumnType::Time, Some("12:34:56")),
            ("25:00:00", ColumnType::Time, None),
            ("12:34:56", second, None),
            ("x", second, None),
            ("", second, None),
            ("2024-01-01 00:00:00 x", second, None),
            ("98-02-03", ColumnType::Date, Some("1998-02-03")),
            ("2009.09.23", ColumnType::Date, Some("2009-09-23")),
            ("9:9:9", ColumnType::Date, Some("0009-09-09")),
            ("10.11.12", ColumnType::Date, Some("2010-11-12")),
            ("240229", ColumnType::Date, Some("2024-02-29")),
            ("2009@09@23 11+30+45", second, Some("2009-09-23 11:30:45")),
            ("200909231130", second, Some("2020-09-09 23:11:30")),
            ("2009-09", ColumnType::Date, None),
            ("20090", ColumnType::Date, None),
            ("123456", ColumnType::Time, Some("12:34:56")),
            ("1:2", ColumnType::Time, Some("01:02:00")),
            ("2024-02-29 1:2:3", ColumnType::Time, Some("01:02:03")),
        ];
        for (text, kind, want) in cases {
            let kept = Moment::parse(text, kind).and_then(|moment| moment.kept(kind));
            assert_eq!(kept.as_deref(), want, "{text} as {kind:?}");
        }
    }

    #[test]
    fn a_number_is_the_moment_whose_digits_it_has() {
        let second = ColumnType::DateTime { digits: 0 };
        let cases = [
            (20_240_229, Some("2024-02-29 00:00:00")),
            (20_240_229_123_456, Some("2024-02-29 12:34:56")),
            (90_923, Some("2009-09-23 00:00:00")),
            (101, Some("2000-01-01 00:00:00")),
            (90_923_113_045, Some("2009-09-23 11:30:45")),
            (1_010_101, None),
            (5, None),
            (0, None),
        ];
        for (n, want) in cases {
            let kept = Moment::of(&Datum::Int(n), second).and_then(|(moment, _)| moment.kept(second));
            assert_eq!(kept.as_deref(), want, "{n}");
        }
    }

    proptest::proptest! {
        #[test]
        fn texts_that_are_compared_are_in_the_order_of_time(a in 0..i64::from(u32::MAX), b in 0..3_i64, digits in 0..7_u8) {
            let (kind, a) = (ColumnType::DateTime { digits }, a * 1_000_000 + 999_999);
            let step = 10_i64.pow(6 - u32::from(digits));
            let kept = Moment::of_micros(a - a.rem_euclid(step));
            let other = Moment::of_micros(a + b - 1);
            let (x, y) = (kept.kept(kind), other.compared(kind));
            proptest::prop_assert_eq!(x.cmp(&y), kept.micros().cmp(&other.micros()));
        }

        #[test]
        fn no_text_panics(text in "[0-9:. T-]{0,20}") {
            let _ = (Moment::read(&text), Moment::read_clock(&text));
        }
    }
}
