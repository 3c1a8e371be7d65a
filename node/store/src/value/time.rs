//! TIME values: durations from -838:59:59 to 838:59:59, and the text in which they are stored.

use crate::value::{Datum, Decimal, Fit, Moment};
use std::borrow::Cow;

const SECOND: i64 = 1_000_000;

/// A duration in microseconds. It may exceed the range of a column until it is [`clamped`](Time::clamped).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub i64);

/// Reads leading digits. A number of more than nine digits is cut down, because it is out of range anyway.
fn number(rest: &mut &str) -> Option<i64> {
    let (digits, behind) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    *rest = behind;
    (!digits.is_empty()).then(|| digits.parse().unwrap_or(i64::MAX).min(1_000_000_000))
}

/// Reads `sign` and the number after it, if both are there.
fn number_after(rest: &mut &str, sign: char) -> Option<i64> {
    let mut behind = rest.strip_prefix(sign)?;
    number(&mut behind).inspect(|_| *rest = behind)
}

impl Time {
    /// The longest duration without a fraction.
    const WHOLE_MAX: i64 = (838 * 3600 + 59 * 60 + 59) * SECOND;

    /// `None` if the minutes or seconds are above 59.
    pub fn new(hours: i64, minutes: i64, seconds: i64, micros: i64) -> Option<Time> {
        let valid = (0..60).contains(&minutes) && (0..60).contains(&seconds);
        valid.then(|| Time(((hours.clamp(0, 1_000_000_000) * 60 + minutes) * 60 + seconds) * SECOND + micros))
    }

    /// The time of day of a date-time.
    pub fn of_moment(moment: &Moment) -> Time {
        let (hours, minutes, seconds) = moment.clock.unwrap_or_default();
        Time::new(hours, minutes, seconds, moment.micros).unwrap_or_default()
    }

    /// Parses `-12:34:56.5`, `12:34`, `2 12:34:56`, `123456`, or takes the time of a date-time.
    pub fn read(text: &str) -> Option<(Time, Fit)> {
        let text = text.trim_ascii();
        let (sign, mut rest) = text.strip_prefix('-').map_or((1, text), |rest| (-1, rest));
        let run = rest.bytes().take_while(u8::is_ascii_digit).count();
        let dated = rest.len() >= 12 && rest.contains([' ', 'T']) || run >= 12;
        if let Some((moment, fit)) = Moment::read_any(rest).filter(|(at, _)| dated && at.clock.is_some()) {
            return Some((Time::of_moment(&moment), fit));
        }
        let first = number(&mut rest).or(rest.starts_with('.').then_some(0))?;
        let hours = number_after(&mut rest, ' ').map(|hours| first * 24 + hours);
        let (hours, minutes, seconds) = match (hours, number_after(&mut rest, ':')) {
            (None, None) => (first / 10_000, first / 100 % 100, first % 100),
            (hours, minutes) => {
                (hours.unwrap_or(first), minutes.unwrap_or(0), number_after(&mut rest, ':').unwrap_or(0))
            }
        };
        let mut rest = rest.as_bytes();
        let micros = super::moment::fraction(&mut rest);
        let time = Time::new(hours, minutes, seconds, micros)?;
        Some((Time(sign * time.0), if rest.is_empty() { Fit::Whole } else { Fit::Part }))
    }

    /// Converts a value. A number is read as its digits: 123456 is 12:34:56.
    pub fn of(datum: &Datum) -> Option<(Time, Fit)> {
        match datum {
            Datum::Double(n) => Time::read(&Decimal::of_double(*n, 6)?.to_string()),
            other => Time::read(&other.to_text()?),
        }
    }

    /// Hours, minutes, seconds and microseconds, without the sign.
    pub fn parts(self) -> (i64, i64, i64, i64) {
        let seconds = self.0.saturating_abs() / SECOND;
        (seconds / 3600, seconds / 60 % 60, seconds % 60, self.0.saturating_abs() % SECOND)
    }

    /// Rounds to `digits` digits of a second, half away from zero.
    pub fn rounded(self, digits: u8) -> Time {
        let step = 10_i64.pow(6 - u32::from(digits.min(6)));
        Time(self.0.signum() * (self.0.saturating_abs().saturating_add(step / 2) / step * step))
    }

    /// The nearest value that a column can hold.
    pub fn clamped(self) -> Time {
        if self.0.saturating_abs() < Time::WHOLE_MAX + SECOND {
            self
        } else {
            Time(self.0.signum() * Time::WHOLE_MAX)
        }
    }

    /// The stored text, with `digits` digits of a second. Further digits are cut off.
    pub fn text(self, digits: u8) -> String {
        let (hours, minutes, seconds, micros) = self.parts();
        let sign = if self.0 < 0 { "-" } else { "" };
        let mut text = format!("{sign}{hours:02}:{minutes:02}:{seconds:02}.{micros:06}");
        text.truncate(text.len() - if digits == 0 { 7 } else { 6 - usize::from(digits.min(6)) });
        text
    }

    /// The duration as a number, such as -123456.5.
    pub fn digits(self) -> Decimal {
        let (hours, minutes, seconds, micros) = self.parts();
        let whole = i128::from((hours * 100 + minutes) * 100 + seconds);
        Decimal::new(i128::from(self.0.signum()) * (whole * i128::from(SECOND) + i128::from(micros)), 6)
    }
}

/// Changes a stored text so that its bytes sort by duration, whatever its number of digits. A whole time of day
/// stays as it is, because stored keys hold those.
pub(crate) fn sortable(text: &str) -> Cow<'_, str> {
    let text = if text.contains('.') { text.trim_end_matches('0').trim_end_matches('.') } else { text };
    let long = |text: &str| text.find(':').is_some_and(|at| at > 2);
    match text.strip_prefix('-') {
        // A colon sorts after all digits, and a minus before them.
        None if long(text) => format!(":{text}").into(),
        None => text.into(),
        Some(size) => {
            let digits = (if long(size) { "" } else { "0" }).chars().chain(size.chars());
            let flipped = digits.filter_map(|c| char::from_digit(9 - c.to_digit(10)?, 10));
            std::iter::once('-').chain(flipped).chain([':']).collect()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_in_mysql() {
        let cases = [
            ("25:00:00", Some("25:00:00.0")),
            ("-1:2", Some("-01:02:00.0")),
            ("2 3:4:5.67", Some("51:04:05.7")),
            ("1234", Some("00:12:34.0")),
            ("900:00:00", Some("838:59:59.0")),
            ("2024-02-29 1:2:3", Some("01:02:03.0")),
            ("12:60:00", None),
            ("x", None),
        ];
        for (text, want) in cases {
            let kept = Time::read(text).map(|(time, _)| time.rounded(1).clamped().text(1));
            assert_eq!(kept.as_deref(), want, "{text}");
        }
    }

    proptest::proptest! {
        #[test]
        fn keys_are_in_the_order_of_durations(a in -8_000_000..8_000_000_i64, b in -20..20_i64, near: bool) {
            let (a, b) = (Time(a * 100_000), Time(if near { (a + b) * 100_000 } else { b * 36_000_000_000 }));
            let (x, y) = (a.text(1), b.text(6));
            proptest::prop_assert_eq!(sortable(&x).cmp(&sortable(&y)), a.cmp(&b));
            proptest::prop_assert_eq!(Time::read(&x), Some((a, Fit::Whole)));
        }

        #[test]
        fn no_text_panics(text in "[0-9:. Té-]{0,30}") {
            let _ = (Time::read(&text), sortable(&text));
        }
    }
}
