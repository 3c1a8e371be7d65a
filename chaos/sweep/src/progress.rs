//! Goes through the cases until the time is up, and shows how far it is.

use crate::cases::{Fate, SlowCases, Tried};
use crate::judge::Damage;
use crate::recovery::FaultKind;
use crate::runs::Runner;
use crate::verdict;
use futures_util::future::try_join_all;
use plait_control::aim::{Case, Failure, Request};
use plait_control::context::{Context, Step};
use plait_control::fail::Res;
use plait_control::text;
use serde_json::json;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::io::IsTerminal;
use std::time::{Duration, Instant};

/// A log shows no step while it runs, so it gets a line at this interval.
const NOTE_EVERY: Duration = Duration::from_secs(30);

pub(crate) struct Progress<'a> {
    step: &'a Step<'a>,
    began: Instant,
    ends: Option<Instant>,
    noted: Instant,
    count: usize,
    pub harmful: usize,
    /// The words after the number of cases.
    pub kind: &'static str,
}

impl<'a> Progress<'a> {
    pub fn new(step: &'a Step<'a>, ends: Option<Instant>, count: usize) -> Progress<'a> {
        let began = Instant::now();
        Progress { step, began, ends, noted: began, count, harmful: 0, kind: "" }
    }

    pub fn is_over(&self) -> bool {
        self.ends.is_some_and(|ends| Instant::now() >= ends)
    }

    /// `guess` is the time of a case, until one is done.
    pub fn show(&mut self, ctx: &Context, done: usize, guess: Duration) {
        let (count, harmful) = (self.count, self.harmful);
        let each = if done == 0 { guess } else { self.began.elapsed() / done as u32 };
        let needed = each * (count - done) as u32;
        let left =
            self.ends.map_or(needed, |ends| needed.min(ends.saturating_duration_since(Instant::now())));
        let cut = (needed - left).div_duration_f64(each) as u64;

        let mut now = format!(
            "{} of {count}{}, {harmful} harmful, about {} left",
            done + 1,
            self.kind,
            text::span(left)
        );
        if cut > 0 {
            now += &format!("; --time-limit will cut about {}", text::counted(cut, "case"));
        }
        let share = done as f64 / count as f64;
        self.step.figures(
            &now,
            &json!({ "done": share, "harmful": harmful, "left_s": left.as_secs(), "cut": cut }),
        );

        if !std::io::stderr().is_terminal() && self.noted.elapsed() >= NOTE_EVERY {
            ctx.note(&format!("case {now}"));
            self.noted = Instant::now();
        }
    }
}

/// The fate of a double click that is not worth its run after all, with the reason.
async fn excuse_double_click(runner: &mut Runner<'_>) -> Res<Option<(Fate, &'static str)>> {
    runner.know_repeat().await?;
    let fate = if runner.options.cases.is_empty() { Fate::LeftOut } else { Fate::NotReached };
    Ok(runner.baseline.repeated.as_ref().and_then(|it| Some((fate, *it.as_ref().err()?))))
}

/// Sorts the places of cases so that each fault gets one case in each situation before any gets a second.
fn breadth_first(open: &mut [usize], cases: &[Tried]) {
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    let rounds: BTreeMap<usize, usize> = (open.iter())
        .map(|at| {
            (
                *at,
                *counts
                    .entry((cases[*at].case.failure, cases[*at].case.branch))
                    .and_modify(|it| *it += 1)
                    .or_default(),
            )
        })
        .collect();
    open.sort_by_key(|at| rounds[at]);
}

/// Gives the application the faults many times in a row that a time limit has left for the end.
async fn repeat_deferred(runner: &mut Runner<'_>, cases: &mut [Tried], progress: &Progress<'_>) -> Res<()> {
    for case in runner.deferred_repeats.take().unwrap_or_default().into_values() {
        let Some(tried) = cases.iter_mut().find(|it| it.case == case && it.fate != Fate::Harmful) else {
            continue;
        };
        if progress.is_over() {
            let doubt = "some faults have not come many times in a row: the time limit came first";
            runner.baseline.doubts.push(doubt.to_owned());
            break;
        }

        progress.step.now(&format!("{} many times in a row", case.failure.word()));
        let mut again = Tried::new(case, tried.request, (Fate::OutOfTime, ""));
        let is_alive = runner.try_case(&mut again).await?;
        if again.fate == Fate::Harmful {
            *tried = Tried { is_taken: true, ..again };
        }
        runner.assign_aftermath(cases);
        if !is_alive {
            break;
        }
    }
    Ok(())
}

/// What the jobs of a sweep share while they try its cases.
struct Board<'a> {
    /// The cases that no job has taken.
    open: Vec<Case>,
    progress: Progress<'a>,
    slow: SlowCases,
    /// The harms that have been printed, without their numbers.
    told: BTreeSet<String>,
    /// These spare a job the long waits and the repeats that another has had.
    proved: BTreeSet<Damage>,
    repeated_faults: BTreeSet<FaultKind>,
}

impl Board<'_> {
    /// Returns false if another job has the case.
    fn take(&mut self, case: Case) -> bool {
        self.open.extract_if(.., |it| *it == case).count() > 0
    }

    fn exchange(&mut self, runner: &mut Runner<'_>) {
        self.proved.extend(&runner.proved);
        self.repeated_faults.extend(&runner.repeated_faults);
        runner.proved.clone_from(&self.proved);
        runner.repeated_faults.clone_from(&self.repeated_faults);
    }

    fn begin(&mut self, runner: &mut Runner<'_>) {
        self.exchange(runner);
        let done = self.progress.count.saturating_sub(self.open.len() + 1);
        self.progress.show(runner.ctx, done, 2 * runner.baseline.span);
    }

    fn end(&mut self, runner: &mut Runner<'_>, tried: &Tried, request: &Request) {
        self.exchange(runner);
        if !runner.options.all && runner.options.cases.is_empty() {
            self.slow.note(tried, request, &runner.baseline);
        }
        if tried.fate != Fate::Harmful {
            return;
        }

        self.progress.harmful += 1;
        if runner.options.rubric.is_none() && self.told.insert(tried.why.replace(char::is_numeric, "")) {
            runner.ctx.note(&format!("so far: if {}, {}", verdict::said(&runner.baseline, tried), tried.why));
        }
    }
}

/// Tries each case that no other job has taken. With a time limit, breadth comes first, and repeats come last.
async fn try_share(runner: &mut Runner<'_>, cases: &mut [Tried], board: &RefCell<Board<'_>>) -> Res<()> {
    let mut open: Vec<usize> = (0..cases.len()).filter(|at| cases[*at].fate == Fate::OutOfTime).collect();
    let mut is_alive = true;
    let is_graded = runner.options.rubric.is_some();
    if runner.options.time_limit.is_some() && !is_graded {
        breadth_first(&mut open, cases);
        runner.deferred_repeats = Some(BTreeMap::new());
    } else if runner.stage.job > 0 {
        // The other cases can run while these wait.
        open.sort_by_key(|at| !matches!(cases[*at].case.failure, Failure::AnswerLate | Failure::Silent));
    }

    for at in open {
        if board.borrow().progress.is_over() {
            break;
        }
        if !board.borrow_mut().take(cases[at].case) {
            continue;
        }

        let has_failed = |it: &Tried| it.is_taken && matches!(it.fate, Fate::Harmful | Fate::NotReached);
        let request = runner.baseline.request(cases[at].request.expect("it is to be tried")).clone();
        let excuse = if is_graded && cases.iter().any(has_failed) {
            Some((Fate::LeftOut, "an earlier case has failed"))
        } else if !is_alive {
            Some((Fate::NotReached, "the application no longer works; --worker and --before can renew it"))
        } else if cases[at].case.failure == Failure::DoubleClick {
            excuse_double_click(runner).await?
        } else {
            board.borrow().slow.excuse(cases[at].case.failure, &request).map(|why| (Fate::LeftOut, why))
        };

        let tried = &mut cases[at];
        tried.is_taken = true;
        if let Some((fate, why)) = excuse {
            (tried.fate, tried.why) = (fate, why.to_owned());
            continue;
        }

        board.borrow_mut().begin(runner);
        let case_began = Instant::now();
        is_alive = runner.try_watching_locks(tried).await?;
        tried.took = case_began.elapsed();
        board.borrow_mut().end(runner, tried, &request);
        runner.assign_aftermath(cases);
    }

    let (step, ends) = (board.borrow().progress.step, board.borrow().progress.ends);
    if is_alive { repeat_deferred(runner, cases, &Progress::new(step, ends, 0)).await } else { Ok(()) }
}

/// Lets the jobs try the cases of the first one. Each job has its own list.
pub(crate) async fn try_all(
    jobs: &mut [Runner<'_>],
    lists: &mut [Vec<Tried>],
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    let open: Vec<Case> = lists[0].iter().filter(|it| it.fate == Fate::OutOfTime).map(|it| it.case).collect();
    let (progress, (slow, told, proved, repeated_faults)) =
        (Progress::new(step, ends, open.len()), Default::default());
    let board = RefCell::new(Board { open, progress, slow, told, proved, repeated_faults });
    try_join_all(jobs.iter_mut().zip(lists).map(|(job, cases)| try_share(job, cases, &board))).await.map(drop)
}

/// Marks the cases that a sweep which has ended early has not finished.
pub(crate) fn cut_short(cases: &mut [Tried]) {
    for tried in cases.iter_mut().filter(|tried| tried.fate == Fate::OutOfTime) {
        (tried.fate, tried.why) = match tried.runs.drain(..).find_map(|ran| ran.harm) {
            Some(harm) => (Fate::NotReached, format!("in its only run, {}", harm.clause)),
            None => (Fate::OutOfTime, "the sweep has ended before it".to_owned()),
        };
    }
}
