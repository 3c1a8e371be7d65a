//! Dates and times as text in a given format, and back.

use super::weeks::{FIRST_WEEKDAY, MONDAY_FIRST, WEEK_YEAR, week, weekday};
use super::{Date, clock, day_number, from_unix, full_year, of_days, partial};
use crate::function::{Arg, Cx, Evaluated, Function, TEXT_BYTES_MAX, Yields, chars, or_null, row, truncated};
use plait_store::value::days::days;
use plait_store::{ColumnType, Datum, Error, Moment, Time, unicode};
use std::fmt::Write as _;

pub static FUNCTIONS: &[Function] = &[
    row("DATE_FORMAT", 2, 2, FORMATTED, |a, c| of_moment(or_null!(partial(a, 0, c)?), &a[1], c)),
    row("FROM_UNIXTIME", 2, 2, FORMATTED, |a, c| of_moment(or_null!(from_unix(&a[0], c)?), &a[1], c))
        .stable(),
    row("TIME_FORMAT", 2, 2, FORMATTED, |a, c| {
        formatted(None, or_null!(clock::read(&a[0], c)?).clamped(), &a[1], c)
    }),
    row("STR_TO_DATE", 2, 2, Yields::By(parsed), str_to_date),
    row("GET_FORMAT", 2, 2, chars(17), get_format),
];

const FORMATTED: Yields =
    Yields::By(|args| Ok(ColumnType::Text { chars_max: args[1].width().saturating_mul(7) }));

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
pub const WEEKDAYS: [&str; 7] =
    ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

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

pub fn month_name(month: i64) -> Option<&'static str> {
    MONTHS.get(usize::try_from(month - 1).ok()?).copied()
}

fn of_moment<'a>(at: Moment, format: &Datum, cx: &Cx) -> Evaluated<'a> {
    formatted(at.date, Time::of_moment(&at), format, cx)
}

/// The result is NULL if the format asks for a part that the value lacks.
fn formatted<'a>(date: Option<Date>, time: Time, format: &Datum, cx: &Cx) -> Evaluated<'a> {
    let format = or_null!(format.to_text().filter(|format| !format.is_empty()));
    let mut out = String::with_capacity(format.len() + 8);
    out.push_str(if time.0 < 0 { "-" } else { "" });

    let mut rest = format.chars();
    while let Some(c) = rest.next() {
        match if c == '%' { rest.next() } else { None } {
            Some(what) => or_null!(push_part(&mut out, what, date, time)),
            None => out.push(c),
        }
        if out.len() > TEXT_BYTES_MAX {
            return cx.too_long();
        }
    }
    Ok(Datum::text(out))
}

/// Like the format `{:02}`, which takes several times as long.
fn two_digits(out: &mut String, number: i64) -> std::fmt::Result {
    match u8::try_from(number) {
        Ok(small @ ..100) => {
            [small / 10, small % 10].into_iter().try_for_each(|digit| out.write_char((b'0' + digit).into()))
        }
        _ => write!(out, "{number:02}"),
    }
}

fn push_part(out: &mut String, what: char, date: Option<Date>, time: Time) -> Option<()> {
    let ((year, month, day), (hour, minute, second, micros)) = (date.unwrap_or_default(), time.parts());
    let (twelve, half) = ((hour + 11) % 12 + 1, if hour % 24 < 12 { "AM" } else { "PM" });
    let real = date.filter(|_| month > 0 && day > 0);
    let written = match what {
        'Y' => two_digits(out, year / 100).and_then(|()| two_digits(out, year % 100)),
        'y' => write!(out, "{:02}", year % 100),
        'm' => two_digits(out, month),
        'c' => write!(out, "{month}"),
        'M' => out.write_str(month_name(month)?),
        'b' => out.write_str(&month_name(month)?[..3]),
        'd' => two_digits(out, day),
        'e' => write!(out, "{day}"),
        'D' => out.write_str(&ordinal(date?.2)),
        'j' => write!(out, "{:03}", day_number(real?) - days(year, 1, 1) + 1),
        'H' => two_digits(out, hour),
        'k' => write!(out, "{hour}"),
        'h' | 'I' => write!(out, "{twelve:02}"),
        'l' => write!(out, "{twelve}"),
        'i' => two_digits(out, minute),
        's' | 'S' => two_digits(out, second),
        'f' => write!(out, "{micros:06}"),
        'p' => out.write_str(half),
        'r' => write!(out, "{twelve:02}:{minute:02}:{second:02} {half}"),
        'T' => write!(out, "{hour:02}:{minute:02}:{second:02}"),
        'W' => out.write_str(WEEKDAYS[weekday(real?)]),
        'a' => out.write_str(&WEEKDAYS[weekday(real?)][..3]),
        'w' => write!(out, "{}", (weekday(real?) + 1) % 7),
        'U' => write!(out, "{:02}", week(real?, FIRST_WEEKDAY).1),
        'u' => write!(out, "{:02}", week(real?, MONDAY_FIRST).1),
        'V' => write!(out, "{:02}", week(real?, WEEK_YEAR | FIRST_WEEKDAY).1),
        'v' => write!(out, "{:02}", week(real?, WEEK_YEAR | MONDAY_FIRST).1),
        'X' => write!(out, "{:04}", week(real?, WEEK_YEAR | FIRST_WEEKDAY).0),
        'x' => write!(out, "{:04}", week(real?, WEEK_YEAR | MONDAY_FIRST).0),
        other => out.write_char(other),
    };
    written.ok()
}

/// The type of `STR_TO_DATE`, which depends on the parts that a constant format names.
fn parsed(args: &[Arg]) -> Result<ColumnType, Error> {
    let Some(format) = args[1].constant.and_then(Datum::to_text) else {
        return Ok(ColumnType::DateTime { digits: 6 });
    };
    let names = |parts: &str| format.split('%').skip(1).any(|rest| rest.starts_with(|c| parts.contains(c)));
    let digits = if names("f") { 6 } else { 0 };
    Ok(match (names("YymcMbdeDjWawUuVvXx"), names("HkhIlisSfprT")) {
        (true, true) => ColumnType::DateTime { digits },
        (false, true) => ColumnType::time(digits),
        (_, false) => ColumnType::Date,
    })
}

/// The state of `STR_TO_DATE`: the text that is left, and the parts that were read.
#[derive(Default)]
struct Parser<'t> {
    rest: &'t str,
    date: Date,
    clock: (i64, i64, i64),
    micros: i64,
    /// True if the hour counts from 1 to 12.
    twelve: bool,
    afternoon: bool,
    day_of_year: Option<i64>,
    /// The number of the week, and the letter that says how weeks are counted.
    week: Option<(i64, char)>,
    /// Monday is 0.
    weekday: Option<i64>,
}

impl Parser<'_> {
    /// Reads a number, and returns it with its count of digits.
    fn digits(&mut self, most: usize) -> Option<(i64, u32)> {
        let count = self.rest.bytes().take(most).take_while(u8::is_ascii_digit).count();
        let (digits, rest) = self.rest.split_at(count);
        self.rest = rest;
        Some((digits.parse().ok()?, count as u32))
    }

    fn number(&mut self, most: usize) -> Option<i64> {
        self.digits(most).map(|(n, _)| n)
    }

    /// Reads the start of one of `names`, and returns its position.
    fn word(&mut self, names: &[&str]) -> Option<i64> {
        let (word, rest) = self.rest.split_at(self.rest.bytes().take_while(u8::is_ascii_alphabetic).count());
        self.rest = rest;
        let begins =
            |name: &&str| name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
        names.iter().position(begins).filter(|_| word.len() > 1).map(|at| at as i64)
    }

    fn skip(&mut self, which: fn(char) -> bool) {
        self.rest = self.rest.trim_start_matches(which);
    }

    fn format(&mut self, format: &str) -> Option<()> {
        let mut format = format.chars().filter(|c| !c.is_whitespace());
        while let Some(c) = format.next() {
            self.skip(char::is_whitespace);
            match if c == '%' { format.next() } else { None } {
                _ if self.rest.is_empty() => break,
                Some(what) => self.part(what)?,
                None => self.rest = self.rest.strip_prefix(c)?,
            }
        }
        Some(())
    }

    fn part(&mut self, what: char) -> Option<()> {
        match what {
            'Y' | 'X' | 'x' => {
                self.date.0 = self.digits(4).map(|(n, count)| if count > 2 { n } else { full_year(n) })?
            }
            'y' => self.date.0 = full_year(self.number(2)?),
            'm' | 'c' => self.date.1 = self.number(2)?,
            'M' | 'b' => self.date.1 = self.word(&MONTHS)? + 1,
            'd' | 'e' => self.date.2 = self.number(2)?,
            'D' => (self.date.2, _) = (self.number(2)?, self.word(&["st", "nd", "rd", "th"])),
            'j' => self.day_of_year = Some(self.number(3)?),
            'H' | 'k' => self.clock.0 = self.number(2)?,
            'h' | 'I' | 'l' => {
                (self.clock.0, self.twelve) = (self.number(2).filter(|n| (1..=12).contains(n))? % 12, true)
            }
            'i' => self.clock.1 = self.number(2)?,
            's' | 'S' => self.clock.2 = self.number(2)?,
            'f' => self.micros = self.digits(6).map(|(n, count)| n * 10_i64.pow(6 - count))?,
            'p' => self.afternoon = self.word(&["AM", "PM"]).filter(|_| self.twelve)? == 1,
            'r' => self.format("%h:%i:%s%p")?,
            'T' => self.format("%H:%i:%s")?,
            'W' | 'a' => self.weekday = Some(self.word(&WEEKDAYS)?),
            'w' => self.weekday = Some((self.number(1).filter(|n| *n < 7)? + 6) % 7),
            'U' | 'u' | 'V' | 'v' => self.week = Some((self.number(2).filter(|n| *n < 54)?, what)),
            '.' => self.skip(|c| c.is_ascii_punctuation()),
            '@' => self.skip(unicode::is_alphabetic),
            '#' => self.skip(|c| c.is_ascii_digit()),
            other => self.rest = self.rest.strip_prefix(other)?,
        }
        Some(())
    }

    fn finish(&self) -> Option<Moment> {
        let (new_year, (hour, minute, second)) = (days(self.date.0, 1, 1), self.clock);
        let date = match (self.day_of_year, self.week.zip(self.weekday)) {
            (_, Some(((week, way), day))) => {
                // A week 1 that begins on a Sunday holds 7 January. One that begins on a Monday holds 4 January.
                let (anchor, shift) = if way.is_uppercase() { (7, 1) } else { (4, 0) };
                let start = new_year + anchor - 1 - (weekday((self.date.0, 1, anchor)) as i64 + shift) % 7;
                of_days(start + (week - 1) * 7 + (day + shift) % 7)?.date
            }
            (Some(day), None) => of_days(new_year + day - 1)?.date,
            (None, None) => Some(self.date),
        };
        let valid = self.date.1 <= 12 && self.date.2 <= 31 && hour < 24 && minute < 60 && second < 60;
        let clock = Some((hour + if self.afternoon { 12 } else { 0 }, minute, second));
        valid.then_some(Moment { date, clock, micros: self.micros })
    }
}

fn str_to_date<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let (text, format, kind) =
        (or_null!(args[0].to_text()), or_null!(args[1].to_text()), cx.call.yielded.kind);
    let mut parser = Parser { rest: &text, ..Parser::default() };
    let found = parser.format(&format).and_then(|()| parser.finish());
    let Some(at) = found.filter(|at| kind.is_time() || cx.mode.allows(at)) else {
        let shown: String = text.chars().take(64).collect();
        cx.doubt(1411, "HY000", || format!("Incorrect datetime value: '{shown}' for function str_to_date"))?;
        return Ok(Datum::Null);
    };
    if !parser.rest.trim().is_empty() {
        cx.doubt(1292, "22007", || truncated("datetime", &args[0]))?;
    }
    if kind.is_time() {
        return Ok(Datum::text(Time::of_moment(&at).text(kind.fraction())));
    }
    super::kept(at, cx)
}

fn get_format<'a>(args: &[Datum<'a>], _: &Cx) -> Evaluated<'a> {
    let [date, time, both] = match &*or_null!(args[1].to_text()).to_ascii_uppercase() {
        "USA" => ["%m.%d.%Y", "%h:%i:%s %p", "%Y-%m-%d %H.%i.%s"],
        "JIS" | "ISO" => ["%Y-%m-%d", "%H:%i:%s", "%Y-%m-%d %H:%i:%s"],
        "EUR" => ["%d.%m.%Y", "%H.%i.%s", "%Y-%m-%d %H.%i.%s"],
        "INTERNAL" => ["%Y%m%d", "%H%i%s", "%Y%m%d%H%i%s"],
        _ => return Ok(Datum::Null),
    };
    Ok(Datum::text(match &*or_null!(args[0].to_text()).to_ascii_uppercase() {
        "DATE" => date,
        "TIME" => time,
        _ => both,
    }))
}
