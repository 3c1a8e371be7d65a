//! `--jobs`: each further *job* runs the application on a private copy of the cluster, and takes a share of the cases.
//!
//! A job has its own runner, baseline and last count. Invariant: no case begins until all jobs have used their own cluster alike.

use crate::cases::{Fate, Tried};
use crate::runs::Runner;
use crate::shell::EndCommands;
use plait_control::aim::{Client, Kind, Service};
use plait_control::context::{Context, Step};
use plait_control::fail::{Code, Fail, Res};
use plait_control::home::Place;
use plait_control::operation::Run;
use plait_control::ops::owner;
use plait_control::service::Services;
use plait_site::doors;
use std::collections::BTreeSet;

/// The commands get the number of their job in this variable, from 1.
pub(crate) const VARIABLE: &str = "PLAIT_JOB";
pub const JOBS_MAX: u8 = 16;

/// Fails unless the cluster can be copied with all that the application uses.
pub(crate) fn check_copyable(ctx: &Context) -> Res<()> {
    let why = if doors::running(ctx)?.is_some() {
        "a site runs, and a copy of the cluster would have none"
    } else if !Services::at(&ctx.place)?.real().is_empty() {
        "only Plait's own services can be copied"
    } else {
        return Ok(());
    };
    Err(Fail::state("--jobs can't copy this cluster", why).next("sweep without --jobs"))
}

/// Gives `work` so many running copies of the cluster. They are removed afterwards, also if this process is killed.
pub(crate) async fn with_copies(
    run: &Run<'_>,
    count: usize,
    work: impl AsyncFnOnce(&[Context]) -> Res<()>,
) -> Res<()> {
    if count == 0 {
        run.on_failure(&EndCommands::default())?;
        return work(&[]).await;
    }

    let private = run.ctx.at(owner::private_place()?).silent();
    let home = &private.place.home;
    let copy = |number: usize| Ok(run.ctx.at(Place::new(home.clone(), &format!("job-{number}"))?));
    let copies: Vec<Context> = (2..count + 2).map(copy).collect::<Res<_>>()?;
    run.on_failure(&EndCommands { copies: copies.iter().map(|it| it.place.dir()).collect() })?;

    owner::in_private_place(&private, async |_| {
        let start = async |_: &Step<'_>| {
            plait_backup::copies::start(run.ctx, &home.join("backup/contents"), &copies).await
        };
        run.step("copies", "copying the cluster for each further job", start).await?;
        work(&copies).await
    })
    .await
}

/// Adds the likely remedy to the failure of one of several jobs before its first case. `at` counts from 0.
pub(crate) fn before_cases(fail: Fail, at: usize) -> Fail {
    if fail.code == Code::Interrupted {
        return fail;
    }

    // The advice of a further job would name a cluster that is gone.
    let fail = if at == 0 {
        fail
    } else {
        Fail { what: format!("in job {}, {}", at + 1, fail.what), next: Vec::new(), ..fail }
    };
    fail.next(format!("with --jobs, connect by the variables of `plait env`, and put ${VARIABLE} into each fixed port and file"))
        .next("or sweep without --jobs")
}

/// Fails if the application has not used each job's own cluster as it has the first.
pub(crate) fn check_alike(jobs: &[Runner<'_>]) -> Res<()> {
    let senders = |job: &Runner<'_>| -> BTreeSet<(Client, Service)> {
        let steady =
            job.baseline.requests.iter().filter(|it| it.kind != Kind::Setup && job.baseline.is_steady(it));
        steady.map(|it| (it.client, it.service)).collect()
    };
    let differs = |job: &Runner<'_>| {
        senders(job) != senders(&jobs[0]) || job.baseline.doubts.len() > jobs[0].baseline.doubts.len()
    };

    jobs.iter().position(differs).map_or(Ok(()), |at| {
        let why = "its requests to that cluster's proxies are not those of the first job";
        Err(before_cases(Fail::state("the application does not use its own copy of the cluster", why), at))
    })
}

/// The cases of the first job, with the results of those that the other jobs have taken.
pub(crate) fn merged(lists: Vec<Vec<Tried>>) -> Vec<Tried> {
    let mut lists = lists.into_iter();
    let mut all = lists.next().unwrap_or_default();
    for taken in lists.flatten().filter(|it| it.is_taken) {
        if let Some(open) = all.iter_mut().find(|it| it.case == taken.case && it.fate == Fate::OutOfTime) {
            *open = Tried { request: open.request, ..taken };
        }
    }
    all
}
