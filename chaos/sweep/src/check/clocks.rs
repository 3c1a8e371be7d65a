//! Learns the columns whose times keep their distance from the clock, and replaces such a time by that distance.
//!
//! `NOW() + INTERVAL 30 DAY` is another value in each run. As `<time +30 d>` it is the same, and is compared like any other.

use super::effect::{Aspect, Column, Effect, Role};
use super::value::{Value, instant};
use std::collections::{BTreeMap, BTreeSet};

/// Clocks are rounded, so a time may be so many seconds outside its run.
const CLOCK_SLACK: i64 = 2;
/// The symbol for a time within the run.
pub(super) const NOW: &str = "<time>";

/// The lowest and the highest number of seconds by which a time can be ahead of the moment of its write.
#[derive(Debug, Clone, Copy)]
struct Distance(i64, i64);

impl Distance {
    const ZERO: Distance = Distance(0, 0);

    /// `run` has the beginning and the end of the run that has written the value.
    fn of(value: &Value, (began, ended): (i64, i64)) -> Option<Distance> {
        instant(value, began).map(|time| Distance(time - ended, time - began))
    }

    fn meets(self, other: Distance) -> bool {
        self.0.max(other.0) <= self.1.min(other.1) + CLOCK_SLACK
    }

    /// From a minute on, it is rounded to whole minutes.
    fn seconds(self) -> i64 {
        let middle = self.0.midpoint(self.1);
        if middle.abs() < 60 { middle } else { (middle + 30).div_euclid(60) * 60 }
    }
}

/// A time as its distance from the clock.
pub(super) struct Time {
    pub seconds: i64,
    /// True if the references have it too.
    pub is_usual: bool,
}

impl Time {
    pub fn symbol(&self) -> String {
        if self.seconds == 0 {
            return NOW.to_owned();
        }

        let all = self.seconds.abs();
        let units = [(all / 86_400, "d"), (all / 3600 % 24, "h"), (all / 60 % 60, "min"), (all % 60, "s")];
        let parts = units.into_iter().filter(|(count, _)| *count > 0);
        let parts: Vec<String> = parts.map(|(count, unit)| format!("{count} {unit}")).collect();
        format!("<time {}{}>", if self.seconds < 0 { '-' } else { '+' }, parts.join(" "))
    }
}

#[derive(Debug, Default)]
pub(super) struct Clocks(BTreeMap<Column, Vec<Distance>>);

/// The distances of a column's written values in one run; `None` if one is neither a time nor NULL.
fn distances(column: &Column, run: &Effect) -> Option<Vec<Distance>> {
    let bags = [Role::New, Role::Changed].map(|role| run.bag(&(column.clone(), role)));
    let values = bags.into_iter().flat_map(|bag| bag.keys()).filter(|value| value.is_some());
    let distance = |value: &Value| match value.as_deref() {
        Some(NOW) => Some(Distance::ZERO),
        _ => Distance::of(value, run.source.setting.clock),
    };
    values.map(distance).collect()
}

/// The distances on which all references that write a column agree; `None` if they do not.
fn common_distances(column: &Column, references: &[&Effect]) -> Option<Vec<Distance>> {
    let mut runs = references.iter().map(|run| distances(column, run)).collect::<Option<Vec<_>>>()?;
    runs.retain(|it| !it.is_empty());

    let mut common = runs.pop()?;
    for run in runs {
        if !run.iter().all(|one| common.iter().any(|other| one.meets(*other))) {
            return None;
        }
        for known in &mut common {
            let found = run.iter().find(|it| it.meets(*known))?;
            *known = Distance(known.0.max(found.0), known.1.min(found.1));
        }
    }
    Some(common)
}

impl Clocks {
    /// Adds the columns of references with one situation. A column that grows by a fixed step is compared by that step.
    pub fn learn(&mut self, references: &[&Effect]) {
        let columns: BTreeSet<&Column> =
            references.iter().flat_map(|it| it.values.keys()).map(|it| &it.0).collect();
        for column in columns {
            let sums: BTreeSet<_> =
                references.iter().map(|it| it.amount(&(column.clone(), Aspect::Sum))).collect();
            if sums.len() > 1
                && let Some(distances) = common_distances(column, references)
            {
                self.0.entry(column.clone()).or_default().extend(distances);
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The columns with times in the future.
    pub fn expiring(&self) -> impl Iterator<Item = &Column> {
        self.0.iter().filter(|(_, all)| all.iter().any(|it| it.0 > CLOCK_SLACK)).map(|(column, _)| column)
    }

    /// Reads a value that a run has written as a time. In a column that follows no clock, only the run's own time is one.
    pub fn time(&self, column: &Column, value: &Value, run: (i64, i64)) -> Option<Time> {
        let found = Distance::of(value, run)?;
        let is_now = found.meets(Distance::ZERO);
        let Some(usual) = self.0.get(column) else {
            return is_now.then_some(Time { seconds: 0, is_usual: true });
        };

        let same = usual.iter().find(|it| it.meets(found) || it.seconds() == found.seconds());
        let seconds = same.map_or(if is_now { 0 } else { found.seconds() }, |it| it.seconds());
        Some(Time { seconds, is_usual: same.is_some() })
    }
}
