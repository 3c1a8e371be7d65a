//! `plait sweep` runs the user's command once for each of its requests, and each failure that production can give it.
//!
//! It is a trial, in these steps:
//! 1. `idle`, `baseline` and `branches` learn what the application sends and changes without a fault.
//! 2. `cases` chooses the cases. Each is a `situation` and a failure.
//! 3. `attempt` tries each case. `stage` runs the command, the front doors make the failure, and `data` reads what has changed.
//!    `check` compares that with the `references`, and `judge` decides whether a difference proves a harm.
//! 4. `closing` counts everything again. `finding` and `review` explain the result, and `verdict` sums up.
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
mod finding;
mod idle;
mod judge;
mod junit;
mod locks;
mod peers;
mod proxy;
mod reaction;
mod references;
mod review;
mod rubric;
mod runs;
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
pub use review::Group;
pub use rubric::{Inspection, Rubric, Rule, inspect};
pub use shell::{ASIDE_VARIABLE, EndCommands, Transcript};
pub use verdict::{Counts, Harmless, Swept};

use accepted::Accepted;
use cases::{Fate, SlowCases, Tried};
use plait_control::aim::{Case, Failure};
use plait_control::cluster::Login;
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::health::{SWEEP, States};
use plait_control::operation::{self, Run, Title, Undo};
use plait_control::ops::env;
use plait_control::{home, text};
use plait_site::doors::{self, LeaveDoors};
use plait_trial::{Setup, Trial, check_out};
use runs::Runner;
use serde_json::json;
use std::collections::BTreeSet;
use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// A log shows no step while it runs, so it gets a line at this interval.
const NOTE_EVERY: Duration = Duration::from_secs(30);
/// The usual [`Options::wait_limit`]. Many queues deliver a job again within 90 s.
pub const WAIT_LIMIT: Duration = Duration::from_secs(100);

#[derive(Debug, Default, Clone)]
pub struct Options {
    /// A command for the shell, whose exit code 0 confirms the order `$PLAIT_ORDER`. `None`: the buyer of the site's shop.
    pub command: Option<String>,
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
    /// If there are any, only these are tried.
    pub cases: Vec<Case>,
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
}

/// Rails prefers this variable to `DATABASE_URL`, whose scheme it would take for the name of its adapter.
fn rails_url(variables: &[(&str, String)]) -> Option<(&'static str, String)> {
    let (_, url) = variables.iter().find(|(name, _)| *name == "DATABASE_URL")?;
    let uses_trilogy =
        std::fs::read_to_string("config/database.yml").is_ok_and(|text| text.contains("trilogy"));
    Some(("PRIMARY_DATABASE_URL", url.replacen("mysql", if uses_trilogy { "trilogy" } else { "mysql2" }, 1)))
}

impl Subject {
    fn of(ctx: &Context, options: &Options) -> Res<Subject> {
        let (site, mut variables) = (doors::running(ctx)?, env::variables(ctx)?);
        variables.extend(site.as_ref().map(|layout| ("SITE_URL", layout.url())));
        variables.extend([
            ("PLAIT_HOME", ctx.place.home.display().to_string()),
            ("PLAIT_NAME", ctx.place.name.clone()),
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
    options.junit.as_deref().map_or(Ok(()), check_out)?;
    Subject::of(ctx, options)
}

/// Tries the cases in their order, until the time is up.
async fn try_all(
    runner: &mut Runner<'_>,
    cases: &mut [Tried],
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    let (began, mut noted, mut harmful) = (Instant::now(), Instant::now(), 0);
    let mut open: Vec<&mut Tried> = cases.iter_mut().filter(|tried| tried.fate == Fate::OutOfTime).collect();
    let count = open.len();
    let mut told = BTreeSet::new();
    let mut has_failed = false;
    let mut is_alive = true;
    let mut slow = SlowCases::default();

    for (done, tried) in open.iter_mut().enumerate() {
        if ends.is_some_and(|ends| Instant::now() >= ends) {
            break;
        }

        let request = runner.baseline.request(tried.request.expect("it is to be tried")).clone();
        if has_failed && runner.options.rubric.is_some() {
            (tried.fate, tried.why) = (Fate::LeftOut, "an earlier case has failed".to_owned());
            continue;
        } else if !is_alive {
            (tried.fate, tried.why) = (
                Fate::NotReached,
                "the application no longer works; --worker and --before can renew it".to_owned(),
            );
            continue;
        } else if let Some(why) = slow.excuse(tried.case.failure, &request) {
            (tried.fate, tried.why) = (Fate::LeftOut, why.to_owned());
            continue;
        }

        if tried.case.failure == Failure::DoubleClick {
            if runner.baseline.repeated.is_none() {
                runner.baseline.repeated = Some(runner.learn_repeat().await?);
            }
            if let Some(Err(why)) = runner.baseline.repeated {
                let is_named = !runner.options.cases.is_empty();
                (tried.fate, tried.why) =
                    (if is_named { Fate::NotReached } else { Fate::LeftOut }, why.to_owned());
                continue;
            }
        }

        let each = if done == 0 { 2 * runner.baseline.span } else { began.elapsed() / done as u32 };
        let left = each * (count - done) as u32;
        let left = ends.map_or(left, |ends| left.min(ends.saturating_duration_since(Instant::now())));
        let now = format!("{} of {count}, {harmful} harmful, about {} left", done + 1, text::span(left));
        step.figures(
            &now,
            &json!({ "done": done as f64 / count as f64, "harmful": harmful, "left_s": left.as_secs() }),
        );
        if !std::io::stderr().is_terminal() && noted.elapsed() >= NOTE_EVERY {
            runner.ctx.note(&format!("case {now}"));
            noted = Instant::now();
        }

        let case_began = Instant::now();
        is_alive = runner.try_watching_locks(tried).await?;
        tried.took = case_began.elapsed();
        if !runner.options.all && runner.options.cases.is_empty() {
            slow.note(tried, &request, &runner.baseline);
        }
        if tried.fate == Fate::Harmful
            && runner.options.rubric.is_none()
            && told.insert(tried.why.replace(char::is_numeric, ""))
        {
            runner.ctx.note(&format!("so far: if {}, {}", verdict::said(&runner.baseline, tried), tried.why));
        }
        harmful += usize::from(tried.fate == Fate::Harmful);
        has_failed |= matches!(tried.fate, Fate::Harmful | Fate::NotReached);
    }
    Ok(())
}

async fn examine(run: &Run<'_>, trial: &Trial, runner: &mut Runner<'_>, ends: Option<Instant>) -> Res<Swept> {
    let (ctx, options) = (run.ctx, runner.options);
    let mut triggers = None;
    if options.reset {
        ctx.note("--reset undoes each change after the first order, also those of other clients");
        run.on_failure(triggers.insert(Triggers::read(&mut runner.gauge.sql).await?))?;
    }
    run.step("record", "running the command without a fault", async |step| {
        runner.record(step, triggers).await
    })
    .await?;

    let mut cases = cases::choose(runner);
    runner.gauge.spent = Duration::ZERO;
    run.step("cases", "failing each request in turn", async |step| {
        try_all(runner, &mut cases, ends, step).await
    })
    .await?;
    let doubts = run
        .step("recount", "counting everything again", async |step| runner.finish(&mut cases, step).await)
        .await?;

    runner.save_recording(&cases)?;
    let groups = review::groups(runner, &mut cases)?;
    let swept = verdict::finish(trial, runner, &cases, groups, doubts).await?;
    if let Some(path) = &options.junit {
        home::write(path, &junit::document(&swept, &runner.baseline, &cases))?;
    }

    Ok(swept)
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

async fn steps(run: &Run<'_>, options: &Options, subject: &Subject) -> Res<Swept> {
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

    run.on_failure(&shell::EndCommands {})?;
    let trial = Trial::begin(
        ctx,
        Setup { name: "sweep", processes: 2, out: options.out.clone(), ..Setup::default() },
    )?;
    let mut runner = Runner::new(&trial, options, subject).await?;
    let swept = Box::pin(examine(run, &trial, &mut runner, ends)).await;
    let swept = match (swept, restore(runner).await) {
        (Err(fail), Err(second)) => Err(fail.leaving(&format!("The data is NOT reset: {}.", second.why))),
        (swept, restored) => restored.and(swept),
    }?;

    if site.is_some() {
        run.step("site", "giving the site its own ports back", async |_| LeaveDoors {}.undo(ctx).await)
            .await?;
    }
    Ok(swept)
}

pub async fn sweep(ctx: &Context, options: &Options) -> Res<Swept> {
    let began = Instant::now();
    let swept = operation::run(ctx, Title::single(SWEEP), check(ctx, options), async |run, subject| {
        Box::pin(steps(run, options, &subject)).await
    })
    .await;

    if let (Err(fail), Some(path)) = (&swept, &options.junit) {
        // The first failure is the one to tell.
        let _ = home::write(path, &junit::of_failure(fail, began.elapsed()));
    }
    swept
}
