//! `plait sweep` runs the user's command once for each of its requests, and each failure that production can give it.
//!
//! It is a trial. First `races` runs the command against each rival. Then come the faults, in these steps:
//! 1. `idle`, `baseline` and `branches` learn what the application sends and changes without a fault.
//! 2. `cases` chooses the cases. Each is a `situation` and a failure.
//! 3. `attempt` tries each case: its fault, each `sequel`, and the `recovery`.
//!    `stage` runs the command, the front doors make the failure, and `data` reads what has changed.
//!    `check` compares that with the `references`, and `judge` decides whether a difference proves a harm.
//! 4. `closing` counts everything again. `finding` and `review` explain the result, and `verdict` sums up.
//!
//! With `jobs`, several runners take these steps at once.
//!
//! Invariant: a sweep is valid only if each write has had its failures (`account`), and no traffic was seen to pass the doors by.

mod accepted;
mod account;
mod attempt;
mod baseline;
mod branches;
mod bypass;
mod cases;
mod cause;
mod census;
mod check;
mod closing;
mod data;
mod examination;
mod finding;
mod idle;
mod jobs;
mod judge;
mod junit;
mod lock_waits;
mod locks;
mod peers;
mod progress;
mod proxy;
mod races;
mod reaction;
mod recovery;
mod references;
mod review;
mod rubric;
mod runs;
mod sequel;
mod shell;
mod situation;
mod stage;
mod trace;
mod unseen;
mod verdict;
mod waiting;
mod workers;

pub use accepted::ACCEPTED_FILE;
pub use data::reset::Triggers;
pub use finding::Finding;
pub use jobs::JOBS_MAX;
pub use races::{CaseName, Race, RaceError};
pub use review::Group;
pub use rubric::{Inspection, Rubric, Rule, inspect};
pub use shell::{ASIDE_VARIABLE, EndCommands, Transcript};
pub use verdict::{Counts, Harmless, Swept};

use accepted::Accepted;
use plait_control::account::statuses;
use plait_control::aim::{Case, Failure};
use plait_control::cluster::Login;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::health::{SWEEP, States};
use plait_control::home;
use plait_control::like::Like;
use plait_control::operation::{self, Run, Title, Undo};
use plait_control::ops::env;
use plait_site::doors::{self, LeaveDoors};
use plait_trial::{Setup, Trial, check_out};
use plait_words::forbidden::Forbidden;
use runs::Runner;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// The usual [`Options::command_limit`].
const COMMAND_LIMIT: Duration = Duration::from_secs(60);
/// The usual [`Options::wait_limit`]. Many queues deliver a job again within 90 s.
pub const WAIT_LIMIT: Duration = Duration::from_secs(100);

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// A command for the shell, whose exit code 0 confirms the order `$PLAIT_ORDER`. `None`: the buyer of the site's shop.
    pub command: Option<String>,
    /// Other commands, each of which is raced against it.
    pub rivals: Vec<String>,
    /// The errors that no such race may cause.
    pub forbid: Vec<Forbidden>,
    /// The faults to try; `None` for all.
    pub faults: Option<Vec<Failure>>,
    /// A query that returns one row for each order, with that name somewhere in it.
    pub orders: Option<String>,
    /// Queries that must return no row, and commands that must succeed.
    pub checks: Vec<String>,
    pub check_commands: Vec<String>,
    /// Commands that run before each order, and before its checks.
    pub before: Option<String>,
    pub settle: Option<String>,
    /// Undoes each run, so that all begin with the same data.
    pub reset: bool,
    /// Commands that run during the whole sweep.
    pub workers: Vec<String>,
    /// The database of the user's production. `None`: Galera's errors, and the locks of this cluster.
    pub like: Option<Like>,
    /// If there are any, only these are tried.
    pub cases: Vec<Case>,
    pub races: Vec<Race>,
    /// Also tries the cases that can hardly differ from others.
    pub all: bool,
    /// Also gives conflicts to a plain INSERT outside a transaction.
    pub autocommit_conflicts: bool,
    pub stale_reads: bool,
    pub lost_writes: bool,
    pub late_commits: bool,
    /// The longest delay of a late answer. An outage lasts as long, but at least two seconds.
    pub late_by: Duration,
    /// The longest wait for late work, and for the application to work again.
    pub wait_limit: Duration,
    /// The file of accepted effects, and whether this sweep adds to it.
    pub accepted: Option<PathBuf>,
    pub accept: bool,
    pub time_limit: Option<Duration>,
    /// The number of jobs beside the first.
    pub further_jobs: usize,
    /// The longest time for any one command.
    pub command_limit: Duration,
    pub junit: Option<PathBuf>,
    /// The directory for the verdict and the report. `None`: a new one in the cluster's.
    pub out: Option<PathBuf>,
    /// Keeps the values of rows and keys out of all output.
    pub no_values: bool,
    /// Set if the sweep grades an assignment.
    pub rubric: Option<Rubric>,
}

impl Options {
    fn prepares(&self) -> bool {
        self.reset || self.before.is_some()
    }

    fn names_cases(&self) -> bool {
        self.cases.len() + self.races.len() > 0
    }

    fn has_faults(&self) -> bool {
        !self.cases.is_empty()
            || self.races.is_empty() && self.faults.as_ref().is_none_or(|it| !it.is_empty())
    }

    /// Each node of Galera applies a commit in its own time, and a proxy may lead two connections to two nodes.
    fn lags_everywhere(&self) -> bool {
        self.stale_reads && self.like == Some(Like::Galera)
    }

    fn has_checks(&self) -> bool {
        self.checks.len() + self.check_commands.len() > 0 || self.rubric.is_some()
    }
}

/// The application under test, once the site has filled in what the options lack.
struct Subject {
    command: String,
    orders: Option<String>,
    accepted: Accepted,
    variables: Vec<(&'static str, String)>,
    /// True if the cluster's locks hold on all nodes.
    shares_locks: bool,
}

/// Rails prefers this variable to `DATABASE_URL`, whose scheme it would take for the name of its adapter.
fn rails_url(variables: &[(&str, String)]) -> Option<(&'static str, String)> {
    let (_, url) = variables.iter().find(|(name, _)| *name == "DATABASE_URL")?;
    let uses_trilogy =
        std::fs::read_to_string("config/database.yml").is_ok_and(|text| text.contains("trilogy"));
    Some(("PRIMARY_DATABASE_URL", url.replacen("mysql", if uses_trilogy { "trilogy" } else { "mysql2" }, 1)))
}

impl Subject {
    fn of(ctx: &Context, options: &Options, shares_locks: bool, job: usize) -> Res<Subject> {
        let (site, mut variables) = (doors::running(ctx)?, env::variables(ctx)?);
        variables.extend(site.as_ref().map(|layout| ("SITE_URL", layout.url())));
        variables.extend([
            ("PLAIT_HOME", ctx.place.home.display().to_string()),
            ("PLAIT_NAME", ctx.place.name.clone()),
            (jobs::VARIABLE, (job + 1).to_string()),
        ]);
        variables.extend(rails_url(&variables));
        // Python would otherwise lose its output when it is killed, and print it after a traceback.
        variables.extend(options.rubric.as_ref().map(|_| ("PYTHONUNBUFFERED", "1".to_owned())));

        let own = match &site {
            Some(layout) if options.command.is_none() => {
                doors::shop_buyer(layout)?.map(|(command, orders)| (command, Some(orders)))
            }
            _ => None,
        };
        let (command, orders) =
            options.command.clone().map(|command| (command, options.orders.clone())).or(own).ok_or_else(
                || {
                    Fail::usage(
                        "a sweep needs an application",
                        "no command is given, and the site does not run the shop",
                    )
                    .next(ctx.command("sweep -- ./order.sh"))
                    .next(format!("or take the shop: {}", ctx.command("site up --preset shop")))
                },
            )?;
        Ok(Subject {
            command,
            orders,
            accepted: Accepted::read(options, &Login::told(&ctx.place)?.database)?,
            variables,
            shares_locks,
        })
    }
}

/// Fails unless a failure of the command can only be one that the sweep has made.
async fn check(ctx: &Context, options: &Options) -> Res<Subject> {
    let states = States::of(&ctx.place).await?;
    if !states.is_whole() {
        let next = states.mend(ctx).unwrap_or_else(|| ctx.command("wait"));
        let why = "a fault is active, or a server does not serve";
        return Err(Fail::state("a sweep needs a healthy cluster to begin", why).next(next));
    }
    if options.workers.len() > workers::WORKERS_MAX {
        let why = format!("a sweep takes {}", workers::WORKERS_MAX);
        return Err(Fail::usage("there are too many workers", why).next("let one --worker start several"));
    }
    if let Some(race) = options.races.iter().find(|race| !race.is_possible(options.rivals.len())) {
        let fail = Fail::usage(format!("the case {race} can't be run"), "its --rival options were others");
        return Err(fail.next("copy the whole command that its finding shows"));
    }
    options.junit.as_deref().map_or(Ok(()), check_out)?;
    if options.further_jobs > 0 {
        if !options.has_faults() {
            let why = "only the cases of faults are shared, and this sweep has none";
            return Err(Fail::usage("--jobs has nothing to do", why).next("leave it out"));
        }
        jobs::check_copyable(ctx)?;
    }

    let shares_locks =
        states.services.sql.shares_locks() && !statuses(&states.accounts).all(|it| it.galera_compat);
    if options.like == Some(Like::Galera) && shares_locks {
        let why = "the locks of this cluster hold on all nodes, and Galera's hold on one";
        return Err(Fail::state("--like galera needs a cluster that follows Galera's rules", why)
            .next(ctx.command("up --set galera_compat=on"))
            .next("or start one with the real Galera: plait up --real sql"));
    }
    Subject::of(ctx, options, shares_locks, 0)
}

/// Ends the application, and does the last reset. That also follows a failure or Ctrl-C.
async fn restore(Runner { ctx, stage, mut gauge, naming, start, .. }: Runner<'_>) -> Res<()> {
    stage.shell.end_leftovers();
    drop(stage);
    let Some(start) = start else { return Ok(()) };

    // A query may have been cancelled halfway.
    gauge.sql = data::sql::Sql::new(ctx);
    gauge.survey(&naming).await?;
    gauge.reset(&start, &naming, false).await?;
    gauge.check_complete()
}

/// Runs the trial on the cluster and its `copies`, and restores the data of the cluster.
async fn trial(
    run: &Run<'_>,
    options: &Options,
    subject: &Subject,
    copies: &[Context],
    ends: Option<Instant>,
    result: &mut Option<Swept>,
) -> Res<()> {
    let own_files = (1..=options.workers.len()).map(workers::log_name).collect();
    let processes = stage::CLIENTS * (1 + copies.len());
    let trial = Trial::begin(
        run.ctx,
        Setup { name: "sweep", processes, out: options.out.clone(), own_files, ..Setup::default() },
    )?;

    let subjects = (1..).zip(copies).map(|(job, copy)| Subject::of(copy, options, subject.shares_locks, job));
    let subjects: Vec<Subject> = subjects.collect::<Res<_>>()?;
    let mut jobs = Vec::new();
    for (job, subject) in [subject].into_iter().chain(&subjects).enumerate() {
        jobs.push(Runner::new(&trial, copies, job, options, subject).await?);
    }

    let examined = Box::pin(examination::examine(run, &trial, &mut jobs, ends)).await;
    let ended = examined.and_then(|swept| result.insert(swept).stop.clone().map_or(Ok(()), Err));
    jobs.drain(1..).for_each(|job| job.stage.shell.end_leftovers());
    match (ended, restore(jobs.remove(0)).await) {
        (Err(fail), Err(second)) => Err(fail.leaving(&format!("The data is NOT reset: {}.", second.why))),
        (ended, restored) => restored.and(ended),
    }
}

/// Leaves the verdict in `result`. A failure after that still lets the operation undo its changes.
async fn steps(run: &Run<'_>, options: &Options, subject: &Subject, result: &mut Option<Swept>) -> Res<()> {
    let (ctx, site) = (run.ctx, doors::running(run.ctx)?);
    let ends = options.time_limit.map(|limit| Instant::now() + limit);
    ctx.note(&format!(
        "a sweep places real orders in the cluster '{}', and closes its proxies' connections",
        ctx.place.name
    ));
    if let Some(layout) = &site {
        run.step("site", "pointing the site at the proxies", async |_| doors::enter(run, layout).await)
            .await?;
    }

    jobs::with_copies(run, options.further_jobs, async |copies| {
        Box::pin(trial(run, options, subject, copies, ends, result)).await
    })
    .await?;

    if site.is_some() {
        run.step("site", "giving the site its own ports back", async |_| LeaveDoors {}.undo(ctx).await)
            .await?;
    }
    Ok(())
}

pub async fn sweep(ctx: &Context, options: &Options) -> Res<Swept> {
    options.junit.iter().try_for_each(|file| plait_trial::outputs::begin_junit(file, "sweep"))?;

    let began = Instant::now();
    let mut result = None;
    let ended = operation::run(ctx, Title::single(SWEEP), check(ctx, options), async |run, subject| {
        Box::pin(steps(run, options, &subject, &mut result)).await
    })
    .await;

    let fail = match (result, ended) {
        (Some(swept), Ok(())) => return Ok(swept),
        (Some(swept), Err(fail)) if swept.stop.is_some() => {
            ctx.note(&format!("{}: {}", fail.what, fail.why));
            return Ok(Swept { stop: Some(fail), ..swept });
        }
        (Some(swept), Err(fail)) => {
            fail.leaving(&format!("The report is in {}.", swept.ended.report.display()))
        }
        (None, ended) => ended.expect_err("steps that succeed leave a verdict"),
    };

    if let Some(path) = &options.junit {
        // The first failure is the one to tell.
        let _ = home::write(path, &junit::of_failure(&fail, began.elapsed()));
    }
    Err(fail)
}
