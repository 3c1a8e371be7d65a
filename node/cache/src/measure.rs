//! Command timing: counters and histograms for each command, the slow log, and the latency monitor.
//!
//! The cache has no clock, so the host provides a stopwatch. Without a stopwatch, every duration is 0, except
//! for `DEBUG SLEEP`. The measurements are local to one node and are not replicated.

use crate::args::Args;
use crate::command::{Row, flag};
use crate::config::Config;
use crate::value::Blob;
use crate::{secrets, table};
use plait_base::Mono;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Statistics of one command since the counters were reset.
#[derive(Debug, Default, Clone)]
pub struct Calls {
    pub count: u64,
    pub time: Duration,
    /// Calls that were not run, for example for lack of memory or permission.
    pub refused: u64,
    /// Calls that ran and answered with an error.
    pub failed: u64,
    pub times: Distribution,
}

/// A histogram of durations, with an error of at most 3 %.
#[derive(Debug, Default, Clone)]
pub struct Distribution {
    /// Counts by duration in nanoseconds, with [`STEPS`] buckets per power of two. The list ends at the longest
    /// duration seen.
    buckets: Vec<u32>,
    pub count: u64,
}

const STEPS: u64 = 32;

impl Distribution {
    fn bucket(n: u64) -> usize {
        let shift = n.max(STEPS).ilog2() - STEPS.ilog2();
        (u64::from(shift) * STEPS + (n >> shift)) as usize
    }

    /// The upper bound of a bucket, in nanoseconds (inclusive).
    fn end(bucket: usize) -> u64 {
        let shift = (bucket as u64 / STEPS).saturating_sub(1);
        ((bucket as u64 - shift * STEPS + 1) << shift) - 1
    }

    fn add(&mut self, time: Duration) {
        let bucket = Distribution::bucket(time.as_nanos() as u64);
        if self.buckets.len() <= bucket {
            self.buckets.resize(bucket + 1, 0);
        }
        self.buckets[bucket] += 1;
        self.count += 1;
    }

    /// The given percentile of the durations, in nanoseconds.
    pub fn percentile(&self, percent: f64) -> u64 {
        let mut left = ((percent / 100.0 * self.count as f64).ceil() as u64).max(1);
        let found = self.buckets.iter().position(|count| {
            let is_here = left <= u64::from(*count);
            left = left.saturating_sub((*count).into());
            is_here
        });
        found.map_or(0, Distribution::end)
    }

    /// A cumulative histogram with bucket limits of 1, 2, 4, 8 … microseconds. Buckets that add nothing to the
    /// count are omitted.
    pub fn cumulative(&self) -> Vec<(u64, u64)> {
        let (mut sum, mut from, mut found) = (0, 0, Vec::new());
        let mut end = 1024;
        while from < self.buckets.len() {
            let to = Distribution::bucket(end).min(self.buckets.len());
            let here: u64 = self.buckets[from..to].iter().map(|count| u64::from(*count)).sum();
            sum += here;
            if here > 0 {
                found.push((end / 1000, sum));
            }
            (from, end) = (to, end * 2);
        }
        found
    }
}

/// A command that took longer than `slowlog-log-slower-than`.
#[derive(Debug, Clone)]
pub struct Slow {
    pub id: u64,
    /// When the command ran, in seconds since 1970.
    pub at: u64,
    pub time: Duration,
    /// The command's arguments. Long arguments and long argument lists are truncated.
    pub args: Vec<Blob>,
    pub address: String,
    pub name: Blob,
}

/// The latency spikes of one kind of event: durations above `latency-monitor-threshold`.
#[derive(Debug, Default, Clone)]
pub struct Spikes {
    /// Pairs of a time (seconds since 1970) and a duration (ms), oldest first. At most one sample per second.
    pub samples: VecDeque<(u64, u64)>,
    /// The longest duration since the last reset, in milliseconds.
    pub longest: u64,
}

/// Recent rate of commands per second.
#[derive(Debug, Default, Clone)]
pub struct Rate {
    pub per_second: u64,
    /// `at` is when the rate was last computed, and `commands` is the command count at that time.
    at: Mono,
    commands: u64,
}

impl Rate {
    pub fn note(&mut self, now: Mono, commands: u64) {
        let passed = now.since(self.at);
        if passed >= Duration::from_secs(1) {
            let ran = commands.saturating_sub(self.commands);
            self.per_second = (ran as f64 / passed.as_secs_f64()) as u64;
            (self.at, self.commands) = (now, commands);
        }
    }
}

const SAMPLES_MAX: usize = 160;
/// A slow log entry keeps at most `SLOW_ARGUMENTS_MAX` arguments, and `SLOW_BYTES_MAX` bytes of each
/// argument.
const SLOW_ARGUMENTS_MAX: usize = 32;
const SLOW_BYTES_MAX: usize = 128;

/// A step ends after this time even if budget is left, because the budget does not know how slow a command is.
const STEP_TIME_MAX: Duration = Duration::from_millis(5);

#[derive(Debug)]
pub struct Measures {
    /// Returns the time since an arbitrary moment in the past.
    pub stopwatch: fn() -> Mono,
    /// Statistics of each command, indexed by its number in the command table.
    calls: Vec<Calls>,
    pub slow: VecDeque<Slow>,
    next_slow: u64,
    pub spikes: BTreeMap<&'static str, Spikes>,
    pub rate: Rate,
    /// Time that the running command has spent sleeping.
    slept: Duration,
    /// Time on the stopwatch at which the current step must end.
    pub(crate) step_ends: Mono,
}

impl Default for Measures {
    fn default() -> Measures {
        Measures {
            stopwatch: || Mono(0),
            calls: Vec::new(),
            slow: VecDeque::new(),
            next_slow: 0,
            spikes: BTreeMap::new(),
            rate: Rate::default(),
            slept: Duration::ZERO,
            step_ends: Mono::MAX,
        }
    }
}

/// The client that called a command, and the time of the call.
#[derive(Debug, Clone, Copy)]
pub struct Caller<'a> {
    pub address: &'a str,
    pub name: &'a [u8],
    /// Time in ms since 1970.
    pub now: u64,
}

impl Measures {
    pub fn reset(&mut self) {
        self.calls.clear();
    }

    /// Adds sleep time to the duration of the running command. The stopwatch does not measure this time.
    pub fn sleeps(&mut self, time: Duration) {
        self.slept += time;
    }

    fn calls_of(&mut self, row: &'static Row) -> &mut Calls {
        let number = table::number(row);
        if self.calls.len() <= number {
            self.calls.resize(number + 1, Calls::default());
        }
        &mut self.calls[number]
    }

    /// Every command that was called or refused, with its full name.
    pub fn calls(&self) -> impl Iterator<Item = (&'static str, &Calls)> {
        let known = self.calls.iter().enumerate().filter(|(_, calls)| calls.count + calls.refused > 0);
        known.map(|(number, calls)| (table::full_name(number), calls))
    }

    pub fn refused(&mut self, row: &'static Row) {
        self.calls_of(row).refused += 1;
    }

    /// Counts a blocked command that has ended without running again.
    pub fn gave_up(&mut self, row: &'static Row, failed: bool) {
        let calls = self.calls_of(row);
        calls.count += 1;
        calls.failed += u64::from(failed);
    }

    pub(crate) fn begin_step(&mut self) {
        self.step_ends = (self.stopwatch)() + STEP_TIME_MAX;
    }

    /// Records a finished command that ran for `time`.
    pub fn ran(
        &mut self,
        config: &Config,
        row: &'static Row,
        args: Args,
        time: Duration,
        failed: bool,
        caller: Caller,
    ) {
        let time = time + std::mem::take(&mut self.slept);
        let calls = self.calls_of(row);
        calls.count += 1;
        calls.time += time;
        calls.failed += u64::from(failed);
        if config.tracks_latency {
            calls.times.add(time);
        }
        let event = if row.has(flag::FAST) { "fast-command" } else { "command" };
        self.took(config, event, time, caller.now);
        let bound = config.slower_than;
        if bound >= 0 && time.as_micros() >= bound as u128 && !row.has(flag::NOT_SLOW) {
            let Caller { address, name, now } = caller;
            let (args, address, name) = (shorten(args), address.to_owned(), name.into());
            self.slow.push_front(Slow { id: self.next_slow, at: now / 1000, time, args, address, name });
            self.next_slow += 1;
        }
        self.slow.truncate(config.slow_max);
    }

    /// Notes the duration of an event, if it is longer than `latency-monitor-threshold`.
    pub fn took(&mut self, config: &Config, event: &'static str, time: Duration, now: u64) {
        let (seconds, ms) = (now / 1000, time.as_millis() as u64);
        if config.spike == 0 || ms < config.spike {
            return;
        }
        let spikes = self.spikes.entry(event).or_default();
        spikes.longest = spikes.longest.max(ms);
        match spikes.samples.back_mut() {
            Some((at, longest)) if *at == seconds => *longest = ms.max(*longest),
            _ => spikes.samples.push_back((seconds, ms)),
        }
        if spikes.samples.len() > SAMPLES_MAX {
            spikes.samples.pop_front();
        }
    }
}

/// Shortens a command's arguments for the slow log.
fn shorten(args: Args) -> Vec<Blob> {
    let shown = if args.len() > SLOW_ARGUMENTS_MAX { SLOW_ARGUMENTS_MAX - 1 } else { args.len() };
    let mut kept: Vec<Blob> = secrets::hide(args).into_iter().take(shown).map(shorten_one).collect();
    if shown < args.len() {
        kept.push(format!("... ({} more arguments)", args.len() - shown).into_bytes().into());
    }
    kept
}

fn shorten_one(arg: &[u8]) -> Blob {
    match arg.split_at_checked(SLOW_BYTES_MAX) {
        Some((start, rest)) if !rest.is_empty() => {
            [start, format!("... ({} more bytes)", rest.len()).as_bytes()].concat().into()
        }
        _ => arg.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_bucket_ends_close_above_its_durations(n in 0..u64::MAX / 2) {
            let end = Distribution::end(Distribution::bucket(n));
            prop_assert!(end >= n && end - n <= n / STEPS);
        }

        #[test]
        fn percentiles_are_close_to_the_sorted_durations(mut all in prop::collection::vec(0..1_000_000_u64, 1..100)) {
            let mut times = Distribution::default();
            all.iter().for_each(|n| times.add(Duration::from_nanos(*n)));
            all.sort_unstable();
            for percent in [0.0, 1.0, 50.0, 99.9, 100.0] {
                let exact = all[((percent / 100.0 * all.len() as f64).ceil() as usize).max(1) - 1];
                let found = times.percentile(percent);
                prop_assert!(found >= exact && found - exact <= exact / STEPS);
            }
            let last = times.cumulative().pop();
            prop_assert_eq!(last.map(|(_, count)| count), Some(all.len() as u64));
        }
    }
}
