//! `plait sweep` runs the user's command once for each of its requests, and each failure that production can give it.
//!
//! It is a trial. `baseline` finds the requests, `cases` chooses the failures, `runs` lets each happen, and `judge`
//! looks at the data afterwards. `finding` explains a harm, and `verdict` sums up. The front doors make the failures.
//! Invariant: a sweep is valid only if each chosen case was reached, and no traffic was seen to pass the doors by.

mod baseline;
mod bypass;
mod cases;
mod finding;
mod judge;
mod junit;
mod runs;
mod shell;
mod verdict;

pub use finding::Finding;
pub use shell::EndCommands;
pub use verdict::{Counts, Swept};

use baseline::Baseline;
use cases::{Fate, Tried};
use plait_control::aim::Case;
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
use std::io::IsTerminal;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// A log shows no step while it runs, so it gets a line at this interval.
const NOTE_EVERY: Duration = Duration::from_secs(30);

#[derive(Debug, Clone)]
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
    /// If there are any, only these are tried.
    pub cases: Vec<Case>,
    /// Also tries the cases that can hardly differ from others.
    pub all: bool,
    /// Also gives conflicts to statements outside transactions.
    pub autocommit_conflicts: bool,
    pub time_limit: Option<Duration>,
    /// The longest time for any one command.
    pub command_limit: Duration,
    pub junit: Option<PathBuf>,
}

/// The application under test, once the site has filled in what the options lack.
struct Subject {
    command: String,
    orders: String,
    variables: Vec<(&'static str, String)>,
}

impl Subject {
    fn of(ctx: &Context, options: &Options) -> Res<Subject> {
        let (site, mut variables) = (doors::running(ctx)?, env::variables(ctx)?);
        variables.extend(site.as_ref().map(|layout| ("SITE_URL", layout.url())));
        variables.extend([
            ("PLAIT_HOME", ctx.place.home.display().to_string()),
            ("PLAIT_NAME", ctx.place.name.clone()),
        ]);

        let own = match &site {
            Some(layout) if options.command.is_none() => doors::shop_buyer(layout)?,
            _ => None,
        };
        let (command, orders) =
            options.command.clone().zip(options.orders.clone()).or(own).ok_or_else(|| {
                Fail::usage(
                    "a sweep needs an application",
                    "no --command is given, and the site does not run the shop",
                )
                .next(ctx.command("sweep --command ./order.sh --orders 'SELECT name FROM orders'"))
                .next(format!("or take the shop: {}", ctx.command("site up --preset shop")))
            })?;
        Ok(Subject { command, orders, variables })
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
    options.junit.as_deref().map_or(Ok(()), check_out)?;
    Subject::of(ctx, options)
}

/// Tries the cases in their order, until the time is up.
async fn try_all(
    runner: &mut Runner<'_>,
    baseline: &Baseline,
    cases: &mut [Tried],
    ends: Option<Instant>,
    step: &Step<'_>,
) -> Res<()> {
    let (began, mut noted, mut harmful) = (Instant::now(), Instant::now(), 0);
    let mut open: Vec<&mut Tried> = cases.iter_mut().filter(|tried| tried.fate == Fate::OutOfTime).collect();
    let count = open.len();

    for (done, tried) in open.iter_mut().enumerate() {
        if ends.is_some_and(|ends| Instant::now() >= ends) {
            break;
        }

        let each = if done == 0 { baseline.took } else { began.elapsed() / done as u32 };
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

        runner.try_case(baseline, tried).await?;
        harmful += usize::from(tried.fate == Fate::Harmful);
    }
    Ok(())
}

async fn steps(run: &Run<'_>, options: &Options, subject: &Subject) -> Res<Swept> {
    let (ctx, site) = (run.ctx, doors::running(run.ctx)?);
    let ends = options.time_limit.map(|limit| Instant::now() + limit);
    ctx.note(&format!(
        "a sweep places real orders in the cluster '{}', and closes its front doors' connections",
        ctx.place.name
    ));
    if let Some(layout) = &site {
        run.step("site", "pointing the site at the front doors", async |_| doors::enter(run, layout).await)
            .await?;
    }

    run.on_failure(&shell::EndCommands {})?;
    let trial = Trial::begin(ctx, Setup { name: "sweep", processes: 2, ..Setup::default() })?;
    let mut runner = Runner::new(&trial, options, subject).await?;
    let record = async |step: &Step<'_>| baseline::record(&mut runner, step).await;
    let baseline = run.step("record", "running the command without a fault", record).await?;

    let mut cases = cases::choose(&baseline, options, runner.shares_locks);
    let try_all = async |step: &Step<'_>| try_all(&mut runner, &baseline, &mut cases, ends, step).await;
    run.step("cases", "failing each request in turn", try_all).await?;
    let unread = runner.finish().await?;

    let swept = verdict::finish(&trial, options, &baseline, &cases, &unread)?;
    if let Some(path) = &options.junit {
        home::write(path, &junit::document(&swept, &baseline, &cases))?;
    }
    if site.is_some() {
        run.step("site", "giving the site its own ports back", async |_| LeaveDoors {}.undo(ctx).await)
            .await?;
    }
    Ok(swept)
}

pub async fn sweep(ctx: &Context, options: &Options) -> Res<Swept> {
    operation::run(ctx, Title::single(SWEEP), check(ctx, options), async |run, subject| {
        steps(run, options, &subject).await
    })
    .await
}
