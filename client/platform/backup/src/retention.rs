//! Decides which backups stay. It is pure.
//!
//! The older a backup is, the longer is the period of which only the newest one stays. The periods are fixed to the calendar.
//! If they moved with the present, the backup that stays would always be a young one, and none would grow old.

use serde::Serialize;

const HOUR_S: u64 = 3600;
const DAY_S: u64 = 24 * HOUR_S;
const WEEK_S: u64 = 7 * DAY_S;
/// Each backup stays until it has this age.
const ALL_S: u64 = DAY_S;
/// Up to an age: the length of a period, and its name.
const TIERS: [(u64, u64, &str); 5] = [
    (3 * DAY_S, 6 * HOUR_S, "six hours"),
    (WEEK_S, DAY_S, "day"),
    (7 * WEEK_S, WEEK_S, "week"),
    (12 * WEEK_S, 2 * WEEK_S, "two weeks"),
    (22 * WEEK_S, 30 * DAY_S, "30 days"),
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Fate {
    pub stays: bool,
    pub why: String,
}

/// The fate of each backup, given their times in ascending order. All times are seconds since 1970.
pub fn plan(times: &[u64], now: u64) -> Vec<Fate> {
    // A clock that has jumped ahead must not end all backups, so ages count from the newest one at the latest.
    let now = times.last().map_or(now, |newest| now.min(newest + ALL_S));
    let period = |time: u64| {
        let age = now.checked_sub(time).filter(|age| *age >= ALL_S)?;
        TIERS.iter().find(|(age_max, ..)| age < *age_max).map(|(_, length, name)| (*name, time / length))
    };
    let fate = |(at, time): (usize, &u64)| {
        let (stays, why) = match period(*time) {
            _ if at + 1 == times.len() => (true, "it is the newest".to_owned()),
            None if now.saturating_sub(*time) < ALL_S => (true, "it is of the last 24 hours".to_owned()),
            None => (false, "it is older than 22 weeks".to_owned()),
            Some(own) if period(times[at + 1]) == Some(own) => {
                (false, format!("a newer one is in the same {}", own.0))
            }
            Some((name, _)) => (true, format!("it is the newest of its {name}")),
        };
        Fate { stays, why }
    };
    times.iter().enumerate().map(fate).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Makes and prunes backups for 220 days, in the hours in which the machine is on.
    fn run(start: u64, is_on: impl Fn(u64) -> bool) {
        let (mut made, mut kept) = (Vec::new(), Vec::new());
        for hour in (0..220 * 24).filter(|hour| is_on(*hour)) {
            let now = start + hour * HOUR_S;
            made.push(now);
            kept.push(now);
            let mut fates = plan(&kept, now).into_iter();
            kept.retain(|_| fates.next().is_some_and(|fate| fate.stays));
            assert!(kept.len() <= 55 && now - kept[0] < 22 * WEEK_S, "{} at hour {hour}", kept.len());
            if hour % 7 != 0 {
                continue;
            }
            // Every state that was ever backed up has a later one that stays, less than two of its periods away.
            for time in made.iter().filter(|time| now - **time < 22 * WEEK_S) {
                let tier = TIERS.iter().find(|tier| now - time < tier.0).filter(|_| now - time >= ALL_S);
                let next = kept[kept.partition_point(|it| it < time)];
                assert!(next - time <= tier.map_or(0, |tier| 2 * tier.1), "hour {hour}, age {}", now - time);
            }
        }
        assert!(made[made.len() - 1] - kept[0] > 17 * WEEK_S, "backups grow old");
    }

    #[test]
    fn backups_grow_old_and_leave_no_gaps_with_and_without_nights() {
        run(1_798_243_200, |_| true);
        for seed in 1..=3_u64 {
            let draw = move |day: u64| (day + 1).wrapping_mul(seed).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 59;
            // The machine is off at night, and on one day in eight.
            let is_on =
                |hour: u64| draw(hour / 24) > 3 && (8..12 + draw(hour / 24) / 3).contains(&(hour % 24));
            run(1_798_243_200 + seed * 1_000_003, is_on);
        }
    }

    #[test]
    fn a_wrong_clock_ends_no_backup() {
        let times = [1000 * DAY_S, 1001 * DAY_S, 1002 * DAY_S];
        for now in [0, 9000 * DAY_S] {
            assert!(plan(&times, now).iter().all(|fate| fate.stays), "{now}");
        }
    }
}
