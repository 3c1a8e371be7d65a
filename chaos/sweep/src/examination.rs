//! The order of a sweep's steps: the races, the references, the cases, the last count, and the verdict.

use crate::cases::{self, Tried};
use crate::data::reset::{Start, Triggers};
use crate::races::{Pair, Raced};
use crate::runs::Runner;
use crate::unseen::Unseen;
use crate::verdict::{self, Swept};
use crate::{junit, progress, review};
use plait_control::context::Step;
use plait_control::fail::Res;
use plait_control::home;
use plait_control::operation::Run;
use plait_trial::Trial;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// Tries the cases, and counts everything again. Returns what that leaves open.
async fn try_and_count(
    run: &Run<'_>,
    runner: &mut Runner<'_>,
    cases: &mut [Tried],
    ends: Option<Instant>,
) -> Res<Unseen> {
    run.step("cases", "failing each request in turn", async |step| {
        progress::try_all(runner, cases, ends, step).await
    })
    .await?;

    run.step("recount", "counting everything again", async |step| {
        let doubts = runner.finish(cases, step).await?;
        let mut unseen = Unseen::of(runner, cases).await?;
        unseen.doubts.splice(..0, doubts);
        Ok(unseen)
    })
    .await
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

/// Runs the races and the cases. `raced` and `cases` have the result so far, also if this fails.
async fn try_everything(
    run: &Run<'_>,
    runner: &mut Runner<'_>,
    raced: &mut Raced,
    cases: &mut Option<Vec<Tried>>,
    ends: Option<Instant>,
) -> Res<Unseen> {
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
            let of_start = match of_start {
                Some(known) => known,
                None => runner.learn_idle(step).await?,
            };
            runner.record(step, triggers, of_start).await
        })
        .await?;

        let cases = cases.insert(cases::choose(runner, runner.has_company().await?));
        runner.gauge.spent = Duration::ZERO;
        try_and_count(run, runner, cases, ends).await?
    } else {
        Unseen::without_faults(runner, &raced.requests).await?
    };
    unseen.add_races(runner, raced).await.map(|()| unseen)
}

/// Once any references exist, this gives a verdict, whatever ends the races or the cases.
pub(crate) async fn examine(
    run: &Run<'_>,
    trial: &Trial,
    runner: &mut Runner<'_>,
    ends: Option<Instant>,
) -> Res<Swept> {
    let (options, mut raced, mut cases) = (runner.options, Raced::default(), None);
    let (unseen, stop) = match try_everything(run, runner, &mut raced, &mut cases, ends).await {
        Ok(unseen) => (unseen, None),
        Err(fail) if cases.is_none() && raced.pairs.is_empty() => return Err(fail),
        Err(stop) => {
            let cases = cases.get_or_insert_default();
            progress::cut_short(cases);
            raced.cut_short();
            runner.assign_aftermath(cases);
            (Unseen::after_stop(runner, &stop), Some(stop))
        }
    };

    let mut cases = cases.unwrap_or_default();
    runner.save_recording(&cases)?;
    let groups = review::groups(runner, &mut cases, &raced, options.accept && stop.is_none())?;
    let swept = verdict::finish(trial, runner, &cases, &raced, groups, unseen)?;
    if let Some(path) = &options.junit {
        home::write(path, &junit::document(&swept, &verdict::listed(&runner.baseline, &cases, &raced)))?;
    }

    Ok(Swept { stop, ..swept })
}
