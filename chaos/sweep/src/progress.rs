//! Goes through the cases until the time is up, and shows how far it is.

use crate::cases::{Fate, SlowCases, Tried};
use crate::runs::Runner;
use crate::verdict;
use plait_control::aim::{Failure, Request};
use plait_control::context::Step;
use plait_control::fail::Res;
use plait_control::text;
use serde_json::json;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::time::{Duration, Instant};

/// A log shows no step while it runs, so it gets a line at this interval.
const NOTE_EVERY: Duration = Duration::from_secs(30);

struct Progress<'a> {
    step: &'a Step<'a>,
    began: Instant,
    ends: Option<Instant>,
    noted: Instant,
    count: usize,
    harmful: usize,
}

impl Progress<'_> {
    fn show(&mut self, runner: &Runner<'_>, done: usize) {
        let (count, harmful) = (self.count, self.harmful);
        let each = if done == 0 { 2 * runner.baseline.span } else { self.began.elapsed() / done as u32 };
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
            runner.ctx.note(&format!("case {now}"));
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

/// Tries the cases in their order.
pub(crate) async fn try_all(
    runner: &mut Runner<'_>,
    cases: &mut [Tried],
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    let open: Vec<usize> = (0..cases.len()).filter(|at| cases[*at].fate == Fate::OutOfTime).collect();
    let began = Instant::now();
    let mut progress = Progress { step, began, ends, noted: began, count: open.len(), harmful: 0 };
    let mut told = BTreeSet::new();
    let mut is_alive = true;
    let mut slow = SlowCases::default();
    let is_graded = runner.options.rubric.is_some();

    for (done, at) in open.iter().copied().enumerate() {
        if ends.is_some_and(|ends| Instant::now() >= ends) {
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

        progress.show(runner, done);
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
    Ok(())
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
