//! Goes through the cases until the time is up, and shows how far it is.

use crate::cases::{Fate, SlowCases, Tried};
use crate::runs::Runner;
use crate::verdict;
use plait_control::aim::{Failure, Request};
use plait_control::context::{Context, Step};
use plait_control::fail::Res;
use plait_control::text;
use serde_json::json;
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
}

impl<'a> Progress<'a> {
    pub fn new(step: &'a Step<'a>, ends: Option<Instant>, count: usize) -> Progress<'a> {
        let began = Instant::now();
        Progress { step, began, ends, noted: began, count, harmful: 0 }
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

        let mut now = format!("{} of {count}, {harmful} harmful, about {} left", done + 1, text::span(left));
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

/// The fate of a case that is not worth its run after all, with the reason.
async fn excuse(
    runner: &mut Runner<'_>,
    failure: Failure,
    request: &Request,
    slow: &SlowCases,
) -> Res<Option<(Fate, &'static str)>> {
    if failure != Failure::DoubleClick {
        return Ok(slow.excuse(failure, request).map(|why| (Fate::LeftOut, why)));
    }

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
            *tried = again;
        }
        runner.assign_aftermath(cases);
        if !is_alive {
            break;
        }
    }
    Ok(())
}

/// Tries the cases in their order. With a time limit, breadth comes first, and repeats come last.
pub(crate) async fn try_all(
    runner: &mut Runner<'_>,
    cases: &mut [Tried],
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    let mut open: Vec<usize> = (0..cases.len()).filter(|at| cases[*at].fate == Fate::OutOfTime).collect();
    let mut progress = Progress::new(step, ends, open.len());
    let mut told = BTreeSet::new();
    let mut is_alive = true;
    let mut slow = SlowCases::default();
    let is_graded = runner.options.rubric.is_some();
    if ends.is_some() && !is_graded {
        breadth_first(&mut open, cases);
        runner.deferred_repeats = Some(BTreeMap::new());
    }

    for (done, at) in open.iter().copied().enumerate() {
        if progress.is_over() {
            break;
        }

        let has_failed = |at: &usize| matches!(cases[*at].fate, Fate::Harmful | Fate::NotReached);
        let request = runner.baseline.request(cases[at].request.expect("it is to be tried")).clone();
        let excuse = if is_graded && open[..done].iter().any(has_failed) {
            Some((Fate::LeftOut, "an earlier case has failed"))
        } else if !is_alive {
            Some((Fate::NotReached, "the application no longer works; --worker and --before can renew it"))
        } else {
            excuse(runner, cases[at].case.failure, &request, &slow).await?
        };

        let tried = &mut cases[at];
        if let Some((fate, why)) = excuse {
            (tried.fate, tried.why) = (fate, why.to_owned());
            continue;
        }

        progress.show(runner.ctx, done, 2 * runner.baseline.span);
        let case_began = Instant::now();
        is_alive = runner.try_watching_locks(tried).await?;
        tried.took = case_began.elapsed();

        if !runner.options.all && runner.options.cases.is_empty() {
            slow.note(tried, &request, &runner.baseline);
        }
        if tried.fate == Fate::Harmful && !is_graded && told.insert(tried.why.replace(char::is_numeric, "")) {
            runner.ctx.note(&format!("so far: if {}, {}", verdict::said(&runner.baseline, tried), tried.why));
        }
        runner.assign_aftermath(cases);
        progress.harmful = cases.iter().filter(|it| it.fate == Fate::Harmful).count();
    }
    if is_alive { repeat_deferred(runner, cases, &progress).await } else { Ok(()) }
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
