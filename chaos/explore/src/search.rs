//! Tries all schedules within the bounds, in batches that the threads share.

use crate::dependence::Dependences;
use crate::difference::answer_text;
use crate::errors::{self, ErrorTally};
use crate::faults::FaultKind;
use crate::finding::{Cause, Finding};
use crate::hazards::Hazards;
use crate::interleave::{self, Course, Pruning};
use crate::outcome::Outcome;
use crate::schedule::{Bounds, Disturbance, Schedule};
use crate::serial::{Comparison, SerialRuns};
use crate::sessions::Sessions;
use plait_scenario::{Driver, Event};
use plait_stage::scenario::{Draws, Recording, Simulator};
use plait_words::fail::{Fail, Res};
use plait_words::text::{count, span};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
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
    /// True if a step has got no orders of its own, because it has never met another session's rows or locks.
    pub has_private_steps: bool,
    pub errors: ErrorTally,
    pub hazards: Hazards,
    /// The keys that had a time to live before a step of the cache.
    pub expiring_keys: BTreeSet<String>,
}

/// The result of one run.
struct Attempt {
    /// `Valid` is about this run only.
    verdict: SearchVerdict,
    successors: Vec<Schedule>,
    /// For each session that has failed, its line and its answer.
    failures: Vec<Option<String>>,
    errors: ErrorTally,
    hazards: Hazards,
    dependences: Dependences,
    expiring_keys: Vec<String>,
}

pub(crate) struct Search<'a> {
    simulator: Simulator,
    sessions: &'a Arc<Sessions>,
    bounds: Bounds,
    pruning: Pruning,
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
        simulator: Simulator,
        sessions: &'a Arc<Sessions>,
        bounds: Bounds,
        pruning: Pruning,
        observer: &'a dyn Observer,
    ) -> Search<'a> {
        let serial_runs = SerialRuns::new(simulator.clone(), sessions.clone());
        Search { simulator, sessions, bounds, pruning, serial_runs, observer }
    }

    /// Makes a run, and returns it with its course, or with the reason why it could not go on.
    pub fn run(&self, schedule: &Schedule) -> Res<(Recording, Res<Course>)> {
        let (sessions, own, pruning) = (self.sessions.clone(), schedule.clone(), self.pruning.clone());
        let has_pauses = self.bounds.divides_procedures && sessions.scenario.shares_sql();
        let (course, recording) = self.simulator.run(Draws::default(), async move |runner| {
            for name in sessions.names().into_iter().filter(|_| has_pauses) {
                runner.driver.pause_procedures(name);
            }
            Ok(interleave::run(runner, &sessions, &own, &pruning).await)
        })?;
        Ok((recording, course.unwrap_or(Ok(Course::default()))))
    }

    pub fn verdict(&self, recording: Recording) -> Res<SearchVerdict> {
        let failed_check = recording.history.iter().find_map(|event| match event {
            Event::Check { step, answer, .. } => Some((step, answer, event.mismatch()?)),
            _ => None,
        });

        // A fault may end any session.
        let has_fault = recording.history.iter().any(|event| matches!(event, Event::Command(_)));
        let forbidden = self.sessions.scenario.forbidden_error(&recording.history).filter(|_| !has_fault);

        let (cause, sentence) = if let Some(violation) = &recording.violation {
            (Cause::Plait, Finding::blame_plait(violation))
        } else if let Some((step, answer, rule)) = forbidden {
            let error = if answer.is_deadlock() { "a deadlock".to_owned() } else { answer.to_string() };
            (
                Cause::Error,
                format!(
                    "The step of {} in line {} ends with {error}, and there must be {rule}.",
                    step.session, step.place.line
                ),
            )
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
        let (recording, course) = self.run(schedule)?;
        let Course { turns, executed } = course?;
        self.observer.ran(&recording);
        if schedule.order.is_empty() && schedule.seed.is_none() {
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

        let is_learning = !matches!(self.pruning, Pruning::None) && !schedule.has_fault();
        let mistake = errors::mistake(self.sessions, &recording.history).filter(|_| !schedule.has_fault());
        Ok(Attempt {
            successors: schedule.successors(&turns, &self.bounds),
            failures,
            errors: ErrorTally::of_run(&recording.history, schedule.has_fault()),
            hazards: Hazards::of_explored_run(&self.sessions.scenario, &recording.traces),
            dependences: if is_learning {
                Dependences::of(self.sessions, &executed)
            } else {
                Dependences::default()
            },
            expiring_keys: turns.into_iter().flat_map(|turn| turn.expiring).collect(),
            verdict: match (self.verdict(recording)?, mistake) {
                (SearchVerdict::Invalid(finding), _) if finding.cause == Cause::Plait => {
                    SearchVerdict::Invalid(finding)
                }
                (_, Some(why)) => SearchVerdict::Unknown(why),
                (verdict, None) => verdict,
            },
        })
    }

    /// Makes a finding's run again after a whole set-up, as its saved scenario will. Its ids and times then repeat.
    fn with_set_up(&self, schedule: &Schedule, finding: Finding) -> Finding {
        let Some(simulator) = self.simulator.with_set_up() else { return finding };
        let search =
            Search::new(simulator, self.sessions, self.bounds.clone(), self.pruning.clone(), self.observer);

        match search.run(schedule).and_then(|(recording, _)| search.verdict(recording)) {
            Ok(SearchVerdict::Invalid(again)) => again,
            _ => finding,
        }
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
    fn first(sessions: &Sessions, bounds: &Bounds) -> Frontier {
        let mut frontier = Frontier::default();
        Schedule::first(sessions.all.len(), bounds).into_iter().for_each(|schedule| frontier.push(schedule));
        frontier
    }

    fn push(&mut self, schedule: Schedule) {
        self.0.entry(schedule.rank()).or_default().push_back(schedule);
    }

    fn len(&self) -> usize {
        self.0.values().map(VecDeque::len).sum()
    }

    /// Takes some schedules of the lowest rank, and drops those among them that are not needed.
    fn take_batch(&mut self, is_needed: impl Fn(&Schedule) -> bool) -> Vec<Schedule> {
        let mut batch = Vec::new();
        while batch.is_empty()
            && let Some(lowest) = self.0.values_mut().find(|queue| !queue.is_empty())
        {
            batch.extend(lowest.drain(..lowest.len().min(BATCH_MAX)).filter(&is_needed));
        }
        batch
    }
}

fn cut_short(cause: &str, left: usize) -> SearchVerdict {
    SearchVerdict::Unknown(format!(
        "{cause}, with at least {} runs left. Narrow the search with --faults or --preemptions, or give it more time with --for.",
        count(left as u64)
    ))
}

/// The state of a search between its batches.
struct Explorer<'a> {
    search: Search<'a>,
    frontier: Frontier,
    known: Dependences,
    /// For each session that has never succeeded, its first failure.
    unproven: Option<Vec<Option<String>>>,
    result: Exploration,
}

impl Explorer<'_> {
    fn next_batch(&mut self) -> Vec<Schedule> {
        let Search { sessions, bounds, .. } = &self.search;
        self.frontier.take_batch(|schedule| match schedule.disturbance {
            Some((_, Disturbance::Simultaneous { steps, .. })) if bounds.is_pruned => {
                self.known.can_race(sessions, steps)
            }
            _ => true,
        })
    }

    /// The verdict if a session has failed in all runs so far.
    fn never_succeeded(&self) -> Option<SearchVerdict> {
        let mut failures = self.search.sessions.names().into_iter().zip(self.unproven.iter().flatten());
        let (name, failure) = failures.find_map(|(name, failure)| Some((name, failure.as_ref()?)))?;
        Some(SearchVerdict::Unknown(format!(
            "{name} never succeeds, so the search has shown nothing. Correct it: {failure}"
        )))
    }

    /// Returns true if the run has shown that a step needs a turn of its own.
    fn take(&mut self, schedule: &Schedule, attempt: Attempt) -> bool {
        self.result.runs += 1;
        self.result.runs_with_fault += u64::from(schedule.has_fault());
        self.result.errors.add(attempt.errors);
        self.result.hazards.add(attempt.hazards);
        self.result.expiring_keys.extend(attempt.expiring_keys);
        self.result.verdict = match attempt.verdict {
            SearchVerdict::Invalid(finding) => {
                SearchVerdict::Invalid(self.search.with_set_up(schedule, finding))
            }
            verdict => verdict,
        };

        let unproven = self.unproven.get_or_insert_with(|| attempt.failures.clone());
        for (first, failure) in unproven.iter_mut().zip(attempt.failures) {
            first.take_if(|_| failure.is_none());
        }

        let bounds = &self.search.bounds;
        for successor in attempt.successors {
            if !bounds.allow(&successor) {
                self.result.is_bounded = true;
            } else if !bounds.is_mirrored(&successor) {
                self.frontier.push(successor);
            }
        }
        self.known.learn(attempt.dependences)
    }

    /// The schedules that are left count the turns of an older pruning, so they are dropped.
    fn begin_again(&mut self) {
        self.search.pruning = Pruning::ByRuns(Arc::new(self.known.clone()));
        self.frontier = Frontier::first(self.search.sessions, &self.search.bounds);
    }

    /// Makes a few runs that give private steps turns too, because these may depend on something else than rows, such as the
    /// order of generated ids. Returns true if the search has ended, or has begun again.
    fn check_private_steps(&mut self, threads: usize) -> Res<bool> {
        let Search { sessions, bounds, .. } = &self.search;
        self.result.has_private_steps = bounds.is_pruned && self.known.has_private_steps(sessions);
        if !self.result.has_private_steps {
            return Ok(false);
        }

        let batch = Schedule::spot_checks(sessions.all.len(), sessions.scenario.steps().count(), bounds);
        let pruning = std::mem::replace(&mut self.search.pruning, Pruning::ByText);
        let mut has_learned = false;
        for (schedule, attempt) in batch.iter().zip(self.search.attempts(&batch, threads, &|_| true)) {
            has_learned |= self.take(schedule, Attempt { successors: Vec::new(), ..attempt? });
            if !matches!(self.result.verdict, SearchVerdict::Valid) {
                return Ok(true);
            }
        }

        self.search.pruning = pruning;
        if has_learned {
            self.begin_again();
        }
        Ok(has_learned)
    }

    /// Returns the verdict, unless the last run has given it.
    fn run(&mut self, limits: Limits) -> Res<Option<SearchVerdict>> {
        let began = Instant::now();
        let mut has_checked = false;
        while matches!(self.result.verdict, SearchVerdict::Valid) {
            let batch = self.next_batch();
            if !has_checked && batch.first().is_none_or(Schedule::has_fault) {
                if self.check_private_steps(limits.threads)? {
                    continue;
                }
                if let Some(verdict) = self.never_succeeded() {
                    return Ok(Some(verdict));
                }
                has_checked = true;
            }
            if batch.is_empty() {
                return Ok(None);
            }

            let may_go_on = |begun: usize| {
                let left = self.frontier.len() + batch.len() - begun;
                self.search.observer.progress(self.result.runs + begun as u64, left as u64);
                began.elapsed() < limits.time
            };
            let attempts = self.search.attempts(&batch, limits.threads, &may_go_on);
            let untried = batch.len() - attempts.len();

            let mut has_learned = false;
            for (schedule, attempt) in batch.iter().zip(attempts) {
                has_learned |= self.take(schedule, attempt?);
                if !matches!(self.result.verdict, SearchVerdict::Valid) {
                    return Ok(None);
                }
            }

            if untried > 0 {
                let cause = format!("The time of {} is up", span(limits.time));
                return Ok(Some(cut_short(&cause, self.frontier.len() + untried)));
            }
            if self.frontier.len() > QUEUED_MAX {
                return Ok(Some(cut_short("The search is too large", self.frontier.len())));
            }
            if has_learned {
                self.begin_again();
            }
        }
        Ok(None)
    }
}

pub fn explore(
    simulator: &Simulator,
    sessions: &Arc<Sessions>,
    bounds: &Bounds,
    limits: Limits,
    observer: &dyn Observer,
) -> Res<Exploration> {
    let simulator = simulator.after_set_up(&sessions.scenario, sessions.must_be_serial())?;
    let pruning = if bounds.is_pruned { Pruning::ByRuns(Arc::default()) } else { Pruning::None };

    // No serial run has an expiry, so each run with one would differ from them all.
    let mut bounds = bounds.clone();
    bounds.faults.retain(|kind| *kind != FaultKind::Expire || !sessions.must_be_serial());

    let mut explorer = Explorer {
        frontier: Frontier::first(sessions, &bounds),
        search: Search::new(simulator, sessions, bounds, pruning, observer),
        known: Dependences::default(),
        unproven: None,
        result: Exploration {
            verdict: SearchVerdict::Valid,
            runs: 0,
            runs_with_fault: 0,
            is_bounded: false,
            has_private_steps: false,
            errors: ErrorTally::default(),
            hazards: Hazards::default(),
            expiring_keys: BTreeSet::new(),
        },
    };
    if let Some(verdict) = explorer.run(limits)? {
        explorer.result.verdict = verdict;
    }
    Ok(explorer.result)
}
