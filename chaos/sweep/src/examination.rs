//! The order of a sweep's steps: the races, the references, the cases, the last count, and the verdict.

use crate::cases::{self, Fate, Tried};
use crate::check::Store;
use crate::data::reset::{Start, Triggers};
use crate::races::{Pair, Raced};
use crate::runs::Runner;
use crate::unseen::Unseen;
use crate::verdict::{self, Swept};
use crate::{jobs, junit, progress, review};
use futures_util::TryFutureExt;
use futures_util::future::try_join_all;
use plait_control::context::Step;
use plait_control::fail::Res;
use plait_control::home;
use plait_control::operation::Run;
use plait_trial::Trial;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// Gives each case its last fate, by the references of all jobs, and leaves one list. Returns what stays open.
async fn count(jobs: &mut [Runner<'_>], lists: &mut Vec<Vec<Tried>>, step: &Step<'_>) -> Res<Unseen> {
    try_join_all(jobs.iter_mut().zip(&mut *lists).map(|(job, cases)| job.count_again(cases, step))).await?;

    let (first, others) = jobs.split_first_mut().expect("a sweep has a job");
    others.iter().for_each(|job| first.checker.adopt(&job.checker));
    lists.iter_mut().flatten().for_each(|tried| first.judge_again(tried));
    // `--accept` may still clear a finding.
    let is_invalid = !first.options.accept && lists.iter().flatten().any(|it| it.fate == Fate::Harmful);

    let doubts = try_join_all(jobs.iter_mut().zip(&*lists).map(|(job, cases)| job.doubts(cases, is_invalid)));
    let mut doubts = doubts.await?.concat();
    let mut of_others = Vec::new();
    for (job, cases) in jobs.iter_mut().zip(&*lists).skip(1) {
        of_others.extend(Unseen::of(job, cases).await?.doubts);
    }

    *lists = vec![jobs::merged(std::mem::take(lists))];
    let unseen = Unseen::of(&mut jobs[0], &lists[0]).await?;
    doubts.extend(unseen.doubts.iter().cloned().chain(of_others));
    let mut known = BTreeSet::new();
    doubts.retain(|doubt| known.insert(doubt.clone()));
    Ok(Unseen { doubts, ..unseen })
}

/// Takes the references of all jobs. The first may have watched its idle application already, and then has `of_start`.
async fn record(
    jobs: &mut [Runner<'_>],
    triggers: Option<Rc<Triggers>>,
    mut of_start: Option<BTreeSet<Store>>,
    step: &Step<'_>,
) -> Res<()> {
    let are_several = jobs.len() > 1;
    let record = async |job: &mut Runner<'_>, of_start: Option<BTreeSet<Store>>| {
        let of_start = match of_start {
            Some(known) => known,
            None => job.learn_idle(step).await?,
        };
        job.record(step, triggers.clone(), of_start).await
    };

    let each = jobs.iter_mut().enumerate().map(|(at, job)| {
        record(job, of_start.take())
            .map_err(move |fail| if are_several { jobs::before_cases(fail, at) } else { fail })
    });
    try_join_all(each).await?;
    jobs::check_alike(jobs)
}

/// Races the pairs. With `--reset` each run begins with the data as it is now, so that no operation has used its chance up.
async fn race(
    runner: &mut Runner<'_>,
    raced: &mut Raced,
    pairs: Vec<Pair>,
    triggers: Option<Rc<Triggers>>,
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    if let Some(triggers) = triggers {
        runner.gauge.survey(&runner.naming).await?;
        runner.gauge.check_complete()?;
        runner.start = Some(Start { data: runner.gauge.now.clone(), triggers });
    }
    runner.race_all(raced, pairs, ends, step).await?;

    if let Some(start) = &runner.start {
        runner.gauge.reset(start, &runner.naming, false).await?;
    }
    runner.start = None;
    Ok(())
}

/// Runs the races and the cases. `raced` and the jobs' `lists` of cases have the result so far, also if this fails.
async fn try_everything(
    run: &Run<'_>,
    jobs: &mut [Runner<'_>],
    raced: &mut Raced,
    lists: &mut Vec<Vec<Tried>>,
    ends: Option<Instant>,
) -> Res<Unseen> {
    let runner = &mut jobs[0];
    let (ctx, options) = (run.ctx, runner.options);
    let (pairs, mut triggers, mut of_start) = (Pair::all(options, runner.subject), None, None);
    if options.reset {
        let since = if pairs.is_empty() { " after the first order" } else { "" };
        ctx.note(&format!("--reset undoes each change{since}, also those of other clients"));
        run.on_failure(&**triggers.insert(Rc::new(Triggers::read(&mut runner.gauge.sql).await?)))?;
    }

    if !pairs.is_empty() {
        run.step("races", "racing two operations", async |step| {
            of_start = Some(runner.learn_idle(step).await?);
            Box::pin(race(runner, raced, pairs, triggers.clone(), ends, step)).await
        })
        .await?;
    }

    let mut unseen = if options.has_faults() {
        run.step("record", "running the command without a fault", async |step| {
            record(jobs, triggers, of_start, step).await
        })
        .await?;

        for job in jobs.iter_mut() {
            lists.push(cases::choose(job, job.has_company().await?));
            job.gauge.spent = Duration::ZERO;
        }
        run.step("cases", "failing each request in turn", async |step| {
            progress::try_all(jobs, lists, ends, step).await
        })
        .await?;
        run.step("recount", "counting everything again", async |step| count(jobs, lists, step).await).await?
    } else {
        Unseen::without_faults(runner, &raced.requests).await?
    };
    unseen.add_races(&jobs[0], raced).await.map(|()| unseen)
}

/// Once any references exist, this gives a verdict, whatever ends the races or the cases.
pub(crate) async fn examine(
    run: &Run<'_>,
    trial: &Trial,
    jobs: &mut [Runner<'_>],
    ends: Option<Instant>,
) -> Res<Swept> {
    let (options, mut raced, mut lists) = (jobs[0].options, Raced::default(), Vec::new());
    let (unseen, stop) = match try_everything(run, jobs, &mut raced, &mut lists, ends).await {
        Ok(unseen) => (unseen, None),
        Err(fail) if lists.is_empty() && raced.pairs.is_empty() => return Err(fail),
        Err(stop) => {
            for (job, cases) in jobs.iter_mut().zip(&mut lists) {
                progress::cut_short(cases);
                job.assign_aftermath(cases);
            }
            raced.cut_short();
            (Unseen::after_stop(&jobs[0], &stop), Some(stop))
        }
    };

    let (runner, mut cases) = (&mut jobs[0], jobs::merged(lists));
    runner.save_recording(&cases)?;
    let groups = review::groups(runner, &mut cases, &raced, options.accept && stop.is_none())?;
    let swept = verdict::finish(trial, runner, &cases, &raced, groups, unseen)?;
    if let Some(path) = &options.junit {
        home::write(path, &junit::document(&swept, &verdict::listed(&runner.baseline, &cases, &raced)))?;
    }

    Ok(Swept { stop, ..swept })
}
