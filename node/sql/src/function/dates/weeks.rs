//! Days of the week, and MySQL's eight ways to number weeks.

use plait_store::value::days::days;

/// The day of the week; Monday is 0.
pub fn weekday((year, month, day): (i64, i64, i64)) -> usize {
    (days(year, month, day) + 3).rem_euclid(7) as usize
}

// Bit flags for MySQL's week-numbering modes.
pub const MONDAY_FIRST: i64 = 1;
/// This mode has no week 0: days before the first week belong to the last week of the previous year.
pub const WEEK_YEAR: i64 = 2;
/// With this bit, week 1 is the first week that begins in the year. Without it, week 1 is the first week with
/// more than three days in the year.
pub const FIRST_WEEKDAY: i64 = 4;

/// The mode that the second argument of `WEEK()` selects.
pub fn week_mode(mode: i64) -> i64 {
    let mode = mode & 7;
    if mode & MONDAY_FIRST == 0 { mode ^ FIRST_WEEKDAY } else { mode }
}

/// The week number of a date, and the year that the week belongs to. Follows `calc_week` in MariaDB's
/// `sql_time.cc`.
pub fn week((year, month, day): (i64, i64, i64), way: i64) -> (i64, i64) {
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
