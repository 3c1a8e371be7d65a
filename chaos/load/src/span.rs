//! Reads the durations of all command lines: how long a load runs, or a fault lasts.

use std::time::Duration;

/// Parses a duration, as in `80ms`, `1.5s`, `200us`, `2m` or `1m30s`.
pub fn span(text: &str) -> Result<Duration, String> {
    let wrong = || format!("'{text}' is not a duration; write it like 80ms, 1.5s or 2m");
    let parse = |written: &str| {
        humantime::parse_duration(written).map_err(|error| match error {
            humantime::DurationError::UnknownUnit { unit, .. } if !unit.is_empty() => {
                format!("'{unit}' is not a unit of time; write us, ms, s, m or h")
            }
            humantime::DurationError::NumberOverflow => format!("'{text}' is out of range"),
            _ => wrong(),
        })
    };
    let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
    let number: f64 = text[..text.len() - unit.len()].parse().map_err(|_| wrong())?;
    match unit.trim() {
        "" => Err(format!("'{text}' has no unit; write {text}ms or {text}s")),
        // The crate reads this as months.
        "M" => Err("'M' is not a unit of time; write us, ms, s, m or h".to_owned()),
        // The crate refuses some fractions, such as `.5s` and `0.001h`.
        unit if unit.chars().all(char::is_alphabetic) => {
            let seconds = parse(&format!("1{unit}"))?.as_secs_f64() * number;
            Duration::try_from_secs_f64(seconds).map_err(|_| format!("'{text}' is out of range"))
        }
        _ => parse(text),
    }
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
        ] {
            assert_eq!(span(text), Ok(Duration::from_micros(us)), "{text}");
        }
        for bad in
            ["", "0", "80", "ms", "-1s", "5 parsecs", "1M", "1e9h", "99999999999999999999999h", "1.2.3s"]
        {
            assert!(span(bad).is_err(), "{bad}");
        }
    }
}
