//! Reads the durations of all command lines: how long a load runs, or a fault lasts.

use std::time::Duration;

/// The length of each unit in seconds, and its spellings. A month has 30.44 days, and a year 365.25.
const UNITS: [(f64, &[&str]); 10] = [
    (1e-9, &["ns", "nsec", "nanos"]),
    (1e-6, &["us", "µs", "usec"]),
    (1e-3, &["ms", "msec", "millis"]),
    (1.0, &["s", "sec", "secs", "second", "seconds"]),
    (60.0, &["m", "min", "mins", "minute", "minutes"]),
    (3600.0, &["h", "hr", "hrs", "hour", "hours"]),
    (86_400.0, &["d", "day", "days"]),
    (604_800.0, &["w", "wk", "wks", "week", "weeks"]),
    (2_630_016.0, &["M", "month", "months"]),
    (31_557_600.0, &["y", "yr", "yrs", "year", "years"]),
];

/// Parses a duration, as in `80ms`, `1.5s`, `200us`, `2m` or `1m30s`.
///
/// It is a sum of terms in any order, and each may have a fraction. The parser of `jiff` allows neither.
pub fn span(text: &str) -> Result<Duration, String> {
    let wrong = || format!("'{text}' is not a duration; write it like 80ms, 1.5s or 2m");
    let mut sum = Duration::ZERO;
    let mut rest = text;
    loop {
        let (digits, after) = split_while(rest, |c| c.is_ascii_digit() || c == '.' || c.is_whitespace());
        let (unit, after) = split_while(after, char::is_alphabetic);
        let number: f64 = digits.replace(char::is_whitespace, "").parse().map_err(|_| wrong())?;
        let is_last = after.trim().is_empty();
        let is_only = is_last && rest.len() == text.len();

        let known = UNITS.iter().find(|(_, spellings)| spellings.contains(&unit));
        // Alone, `5M` is more likely meant as minutes than as months.
        let seconds = match known.filter(|_| !(is_only && unit == "M")) {
            Some((seconds, _)) => seconds * number,
            None if !unit.is_empty() => {
                return Err(format!("'{unit}' is not a unit of time; write us, ms, s, m or h"));
            }
            None if is_only => return Err(format!("'{text}' has no unit; write {text}ms or {text}s")),
            None => return Err(wrong()),
        };
        let term = Duration::try_from_secs_f64(seconds).ok();
        sum =
            term.and_then(|term| sum.checked_add(term)).ok_or_else(|| format!("'{text}' is out of range"))?;

        if is_last {
            return Ok(sum);
        }
        rest = after;
    }
}

/// Splits a text after the characters at its start that fit.
fn split_while(text: &str, fits: impl Fn(char) -> bool) -> (&str, &str) {
    text.split_at(text.find(|c| !fits(c)).unwrap_or(text.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_in_all_their_forms() {
        for (text, us) in [
            ("200us", 200),
            ("200µs", 200),
            ("300ms", 300_000),
            (".5s", 500_000),
            ("5 s", 5_000_000),
            ("0.001h", 3_600_000),
            ("2min", 120_000_000),
            ("1m30s", 90_000_000),
            ("30 secs 1 minute ", 90_000_000),
            ("1.5m1.5s1s", 92_500_000),
            ("1 000millis", 1_000_000),
            ("2000nanos", 2),
            ("1wk 1day 1hr", 694_800_000_000),
            ("1y1M", 34_187_616_000_000),
        ] {
            assert_eq!(span(text), Ok(Duration::from_micros(us)), "{text}");
        }
        for bad in [
            "",
            "0",
            "80",
            "ms",
            "-1s",
            "5 parsecs",
            "1M",
            "1e9h",
            "99999999999999999999999h",
            "1.2.3s",
            "1m30",
            "1 m s",
        ] {
            assert!(span(bad).is_err(), "{bad}");
        }
    }
}
