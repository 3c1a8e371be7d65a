//! Tries all schedules within the bounds, in batches that the threads share.

use crate::difference::answer_text;
use crate::finding::{Cause, Finding};
use crate::interleave;
use crate::outcome::Outcome;
use crate::schedule::{Bounds, Schedule};
use crate::serial::{Comparison, SerialRuns};
use crate::sessions::Sessions;
use plait_play::scenario::{Draws, Recording, Simulator};
use plait_scenario::Event;
use plait_words::fail::{Fail, Res};
use plait_words::text::{count, span};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// As large as that of a main thread, because SQL can nest deeply.
const STACK_BYTES: usize = 8 << 20;
const BATCH_MAX: usize = 1024;
/// This many schedules take about 200 MiB.
const QUEUED_MAX: usize = 1_000_000;

/// The resources of a search.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    pub threads: usize,
    pub time: Duration,
}

/// Hears of a search from all its threads.
pub trait Observer: Sync {
    /// Gets the number of runs that are made, and of those that are known to be left.
    fn progress(&self, _made: u64, _left: u64) {}

    fn ran(&self, _recording: &Recording) {}
}

#[derive(Debug)]
pub enum SearchVerdict {
    Valid,
    Invalid(Finding),
    /// With the reason, and what to do.
    Unknown(String),
}

#[derive(Debug)]
pub struct Exploration {
    pub verdict: SearchVerdict,
    pub runs: u64,
    pub runs_with_fault: u64,
    /// True if the bounds on preemptions have left out a schedule.
    pub is_bounded: bool,
}

/// The result of one run.
struct Attempt {
    /// `Valid` is about this run only.
    verdict: SearchVerdict,
    successors: Vec<Schedule>,
    /// For each session that has failed, its line and its answer.
    failures: Vec<Option<String>>,
}

pub(crate) struct Search<'a> {
    simulator: &'a Simulator,
    sessions: &'a Arc<Sessions>,
    bounds: Bounds,
    serial_runs: SerialRuns,
    observer: &'a dyn Observer,
}

/// An error of a check in a run without any race or fault is the check's own mistake.
fn need_working_checks(recording: &Recording) -> Res<()> {
    for event in &recording.history {
        if let Event::Check { step, answer, .. } = event
            && !answer.is_success()
            && event.mismatch().is_some()
        {
            let fail = Fail::usage("this check can't be made", format!("it gets {}", answer.explained()));
            return Err(step.place.locate(fail.next("correct it")));
        }
    }
    Ok(())
}

impl<'a> Search<'a> {
    pub fn new(
        simulator: &'a Simulator,
        sessions: &'a Arc<Sessions>,
        bounds: Bounds,
        observer: &'a dyn Observer,
    ) -> Search<'a> {
        let serial_runs = SerialRuns::new(simulator.clone(), sessions.clone());
        Search { simulator, sessions, bounds, serial_runs, observer }
    }

    /// Makes a run, and returns it with its successors, or with the reason why it could not go on.
    pub fn run(&self, schedule: &Schedule) -> Res<(Recording, Res<Vec<Schedule>>)> {
        let sessions = self.sessions.clone();
        let own = schedule.clone();
        let is_pruned = self.bounds.is_pruned;
        let (turns, recording) = self.simulator.run(Draws::default(), async move |runner| {
            Ok(interleave::run(runner, &sessions, &own, is_pruned).await)
        })?;

        let turns = turns.unwrap_or(Ok(Vec::new()));
        Ok((recording, turns.map(|turns| schedule.successors(&turns, &self.bounds))))
    }

    pub fn verdict(&self, recording: Recording) -> Res<SearchVerdict> {
        let failed_check = recording.history.iter().find_map(|event| match event {
            Event::Check { step, answer, .. } => Some((step, answer, event.mismatch()?)),
            _ => None,
        });

        let (cause, sentence) = if let Some(violation) = &recording.violation {
            (Cause::Plait, Finding::blame_plait(violation))
        } else if let Some((step, answer, mismatch)) = failed_check {
            let expected = mismatch.expected.replace('\n', " ");
            let line = step.place.line;
            (
                Cause::Check,
                format!("The check in line {line} gets {}, and must get {expected}.", answer_text(answer)),
            )
        } else if self.sessions.must_be_serial() {
            match self.serial_runs.compare(&recording)? {
                Comparison::Equal => return Ok(SearchVerdict::Valid),
                Comparison::Undecided(why) => return Ok(SearchVerdict::Unknown(why)),
                Comparison::Different(sentence) => (Cause::NotSerial, sentence),
            }
        } else {
            return Ok(SearchVerdict::Valid);
        };
        Ok(SearchVerdict::Invalid(Finding { cause, sentence, history: recording.history }))
    }

    fn attempt(&self, schedule: &Schedule) -> Res<Attempt> {
        let (recording, successors) = self.run(schedule)?;
        let successors = successors?;
        self.observer.ran(&recording);
        if schedule.order.is_empty() {
            need_working_checks(&recording)?;
        }

        let mut failures = Vec::new();
        for (session, outcome) in
            self.sessions.all.iter().zip(Outcome::of(self.sessions, &recording).sessions)
        {
            let line = || session.steps[outcome.answers.len()].placed[0].place.line;
            failures
                .push(outcome.failure.as_ref().map(|it| format!("line {} gets {}", line(), it.explained())));
        }
        Ok(Attempt { verdict: self.verdict(recording)?, successors, failures })
    }

    /// The attempts of the batch's first schedules, in order. They end early after a finding, or once `may_go_on` is false.
    fn attempts(
        &self,
        batch: &[Schedule],
        threads: usize,
        may_go_on: &(dyn Fn(usize) -> bool + Sync),
    ) -> Vec<Res<Attempt>> {
        let next = AtomicUsize::new(0);
        let has_found = AtomicBool::new(false);
        let work = || {
            let mut done = Vec::new();
            while !has_found.load(Relaxed) && may_go_on(next.load(Relaxed).min(batch.len())) {
                let at = next.fetch_add(1, Relaxed);
                let Some(schedule) = batch.get(at) else { break };

                let attempt = self.attempt(schedule);
                has_found
                    .fetch_or(!matches!(attempt, Ok(Attempt { verdict: SearchVerdict::Valid, .. })), Relaxed);
                done.push((at, attempt));
            }
            done
        };

        let done: BTreeMap<usize, Res<Attempt>> = std::thread::scope(|scope| {
            let spawn =
                |_| std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, work).ok();
            let workers: Vec<_> = (1..threads.min(batch.len())).filter_map(spawn).collect();
            let own = work();
            workers
                .into_iter()
                .flat_map(|it| it.join().expect("the panic of a run is caught"))
                .chain(own)
                .collect()
        });
        done.into_values().collect()
    }
}

/// The schedules that are left, by rank.
#[derive(Default)]
struct Frontier(BTreeMap<(bool, bool, u8), VecDeque<Schedule>>);

impl Frontier {
    fn push(&mut self, schedule: Schedule) {
        self.0.entry(schedule.rank()).or_default().push_back(schedule);
    }

    fn len(&self) -> usize {
        self.0.values().map(VecDeque::len).sum()
    }

    fn take_batch(&mut self) -> Vec<Schedule> {
        let Some(lowest) = self.0.values_mut().find(|queue| !queue.is_empty()) else { return Vec::new() };
        lowest.drain(..lowest.len().min(BATCH_MAX)).collect()
    }
}

fn cut_short(cause: &str, left: usize) -> SearchVerdict {
    SearchVerdict::Unknown(format!(
        "{cause}, with at least {} runs left. Narrow the search with --faults or --preemptions, or give it more time with --for.",
        count(left as u64)
    ))
}

pub fn explore(
    simulator: &Simulator,
    sessions: &Arc<Sessions>,
    bounds: &Bounds,
    limits: Limits,
    observer: &dyn Observer,
) -> Res<Exploration> {
    let began = Instant::now();
    let search = Search::new(simulator, sessions, bounds.clone(), observer);
    let mut result =
        Exploration { verdict: SearchVerdict::Valid, runs: 0, runs_with_fault: 0, is_bounded: false };
    let mut frontier = Frontier::default();
    Schedule::first(sessions.all.len(), bounds).into_iter().for_each(|schedule| frontier.push(schedule));
    // For each session that has never succeeded, its first failure.
    let mut unproven: Option<Vec<Option<String>>> = None;

    loop {
        let batch = frontier.take_batch();
        if batch.first().is_none_or(Schedule::has_fault) {
            let mut failures = sessions.names().into_iter().zip(unproven.iter().flatten());
            if let Some((name, failure)) =
                failures.find_map(|(name, failure)| Some((name, failure.as_ref()?)))
            {
                let why =
                    format!("{name} never succeeds, so the search has shown nothing. Correct it: {failure}");
                return Ok(Exploration { verdict: SearchVerdict::Unknown(why), ..result });
            }
        }
        if batch.is_empty() {
            return Ok(result);
        }

        let may_go_on = |begun: usize| {
            observer.progress(result.runs + begun as u64, (frontier.len() + batch.len() - begun) as u64);
            began.elapsed() < limits.time
        };
        let attempts = search.attempts(&batch, limits.threads, &may_go_on);
        let untried = batch.len() - attempts.len();

        for attempt in attempts {
            let Attempt { verdict, successors, failures } = attempt?;
            result.runs += 1;
            result.runs_with_fault += u64::from(batch[0].has_fault());
            if !matches!(verdict, SearchVerdict::Valid) {
                return Ok(Exploration { verdict, ..result });
            }

            for (first, failure) in unproven.get_or_insert_with(|| failures.clone()).iter_mut().zip(failures)
            {
                first.take_if(|_| failure.is_none());
            }
            for successor in successors {
                if bounds.allow(&successor) {
                    frontier.push(successor);
                } else {
                    result.is_bounded = true;
                }
            }
        }

        if untried > 0 {
            let cause = format!("The time of {} is up", span(limits.time));
            return Ok(Exploration { verdict: cut_short(&cause, frontier.len() + untried), ..result });
        }
        if frontier.len() > QUEUED_MAX {
            return Ok(Exploration {
                verdict: cut_short("The search is too large", frontier.len()),
                ..result
            });
        }
    }
}
