//! One run of the user's command, with or without a failure, from `--before` to the checks.

use crate::baseline::Baseline;
use crate::bypass::Sockets;
use crate::cases::{Fate, Tried};
use crate::judge::{Harm, Judge};
use crate::shell::{self, Exit, Shell};
use crate::{Options, Subject};
use plait_control::aim::{Case, Failure, Kind, Look, Order, REQUESTS_MAX, Record, Request};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::talk::Doors;
use plait_control::{cluster, home};
use plait_load::{End, Outcome};
use plait_trial::{ALL, Ledger, Trial};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The doors are quiet when no request has come for this time. They must become so within `QUIET_MAX`.
const QUIET: Duration = Duration::from_millis(20);
const QUIET_MAX: Duration = Duration::from_secs(10);
/// Time between two looks at the doors while a command runs, in a race and otherwise.
const LOOK_SOON: Duration = Duration::from_millis(3);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A request of a race's second run that takes so long waits for the first run, at a timing scale of 1.
const LOCK_WAIT: Duration = Duration::from_millis(250);
/// So does a second run that takes this much longer than three usual ones.
const SECOND_RUN_GRACE: Duration = Duration::from_secs(2);

/// The facts by which a race tells a second run that waits from one that is slow.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct Pace {
    /// The time of a run without a fault.
    usual: Duration,
    /// True if the first run has taken a lock before it is held.
    may_block: bool,
}

/// What a run has done.
pub(crate) struct Ran {
    pub record: Record,
    /// For each order, of which a race has two: its command's end, and how often it is stored.
    pub exits: Vec<Exit>,
    pub counts: Vec<usize>,
    pub harm: Option<Harm>,
    /// The time of the command alone.
    pub took: Duration,
    pub is_quiet: bool,
    /// The ports of nodes that the command has used past the front doors. Only a run without a case looks for them.
    pub bypassed: BTreeSet<String>,
}

impl Ran {
    /// The place of the request that has got the failure.
    pub fn hit(&self) -> Option<usize> {
        self.record.requests.iter().position(|request| request.failure.is_some())
    }

    /// The reason why the run does not show all that the application does.
    fn incomplete(&self) -> Option<String> {
        let hung = self.exits.iter().find(|exit| matches!(exit, Exit::Hung(_)));
        let is_of_second_run = |request: &Request| request.is_of_second_run && request.kind != Kind::Setup;
        if self.record.requests.len() >= REQUESTS_MAX {
            Some(format!("the command sent more than {REQUESTS_MAX} requests"))
        } else if let Some(failure) = hung.and_then(Exit::failure) {
            Some(format!("the command {failure}"))
        } else if self.hit().is_none() {
            Some(self.exits[0].failure().map_or("its request did not come".to_owned(), |it| {
                format!("before its request, the command {it}")
            }))
        } else if self.exits.len() > 1 && !self.record.requests.iter().any(is_of_second_run) {
            Some("the second order sent nothing while the first stood still; the application needs a second worker".to_owned())
        } else {
            (!self.is_quiet).then(|| "requests went on after the command".to_owned())
        }
    }
}

pub(crate) struct Runner<'a> {
    pub ctx: &'a Context,
    pub doors: Doors,
    /// True if the SQL service is too good for races that depend on locks.
    pub shares_locks: bool,
    options: &'a Options,
    buyer: Buyer<'a>,
    judge: Judge<'a>,
    /// An order's name is this mark, its number and an `x`, so that none is a part of another.
    mark: String,
    orders_made: u64,
    scale: u32,
}

/// Runs the command, and notes each run in the trial's history.
struct Buyer<'a> {
    shell: Shell<'a>,
    command: &'a str,
    ledger: &'a Ledger,
}

impl Buyer<'_> {
    async fn buy(&self, client: usize, order: &str) -> Res<Exit> {
        let began = self.ledger.begin(client, "front door", "add", &order.into());
        let exit = self.shell.run(self.command, order).await?;

        // A command's last words may have a login, and stay out of the history.
        let outcome = if exit == Exit::Done { Outcome::Yes } else { Outcome::Unknown };
        let end = End { outcome, value: order.into(), error: None, cause: None, reusable: true };
        self.ledger.end(client, "front door", began, &[ALL], &end);
        Ok(exit)
    }
}

/// Looks at the doors every `pause`, until `holds`.
async fn watch(
    doors: &mut Doors,
    pause: Duration,
    holds: impl Fn(&Look) -> bool,
    is_over: &dyn Fn() -> bool,
) -> Res<bool> {
    while !is_over() {
        if holds(&doors.order(Order::Look).await?) {
            return Ok(true);
        }
        sleep(pause).await;
    }
    Ok(false)
}

impl<'a> Runner<'a> {
    pub async fn new(trial: &'a Trial, options: &'a Options, subject: &'a Subject) -> Res<Runner<'a>> {
        let (ctx, sql) = (&trial.ctx, Services::at(&trial.ctx.place)?.sql);
        let shell = Shell { ctx, variables: &subject.variables, limit: options.command_limit };
        Ok(Runner {
            ctx,
            judge: Judge::new(ctx, options, &subject.orders).await?,
            doors: Doors::direct(&ctx.place, sql.sweep_setup()).await?,
            shares_locks: sql.shares_locks(),
            options,
            buyer: Buyer { shell, command: &subject.command, ledger: &trial.ledger },
            mark: format!("sweep{}n", &home::secret()?[..10]),
            orders_made: 0,
            scale: cluster::timing_scale(&ctx.place, Slot::ALL[0]),
        })
    }

    /// Runs `--before` or `--settle` for each order, if it is given.
    async fn help(&self, option: &str, line: Option<&str>, orders: &[String]) -> Res<()> {
        let Some(line) = line else { return Ok(()) };
        for order in orders {
            if let Some(failure) = self.buyer.shell.run(line, order).await?.failure() {
                return Err(Fail::state(
                    format!("the command of {option} does not work"),
                    format!("it {failure}"),
                )
                .next(format!("try it with the variables of: {}", self.ctx.command("env"))));
            }
        }
        Ok(())
    }

    /// Returns false if requests keep coming.
    async fn await_quiet(&mut self) -> Res<bool> {
        let began = Instant::now();
        loop {
            let look = self.doors.order(Order::Look).await?;
            if look.waiting.is_none() && look.idle >= QUIET {
                return Ok(true);
            } else if began.elapsed() > QUIET_MAX || look.requests >= REQUESTS_MAX {
                return Ok(false);
            }
            sleep(QUIET.saturating_sub(look.idle).max(LOOK_SOON)).await;
        }
    }

    /// Runs the command once. It is given up when it has sent too many requests.
    async fn buy_alone(&mut self, order: &str) -> Res<Vec<Exit>> {
        let mut buying = pin!(self.buyer.buy(0, order));
        loop {
            if let Ok(exit) = tokio::time::timeout(LOOK_EVERY, &mut buying).await {
                return Ok(vec![exit?]);
            } else if self.doors.order(Order::Look).await?.requests >= REQUESTS_MAX {
                return Ok(vec![Exit::Failed("too many requests".to_owned())]);
            }
        }
    }

    /// Runs the command until the doors hold it, then a second one, and lets the first go on.
    async fn race(&mut self, orders: &[String], pace: Pace) -> Res<Vec<Exit>> {
        let (buyer, doors, scale) = (&self.buyer, &mut self.doors, self.scale);
        let ended = [const { std::cell::Cell::new(false) }; 2];
        let buy = async |client: usize| {
            let exit = buyer.buy(client, &orders[client]).await;
            ended[client].set(true);
            exit
        };

        let second = async {
            if !watch(doors, LOOK_SOON, |look| look.is_held, &|| ended[0].get()).await? {
                return Ok(None);
            }
            let late = Instant::now() + 3 * pace.usual + SECOND_RUN_GRACE * scale;
            let release = async {
                let is_stuck = |look: &Look| pace.may_block && look.waiting > Some(LOCK_WAIT * scale);
                let is_over = |look: &Look| ended[1].get() && look.waiting.is_none() && look.idle >= QUIET;
                watch(doors, LOOK_SOON, |look| is_stuck(look) || is_over(look), &|| Instant::now() > late)
                    .await?;
                doors.order(Order::Release).await
            };
            tokio::try_join!(buy(1), release).map(|(exit, _)| Some(exit))
        };
        let (first, second) = tokio::try_join!(buy(0), second)?;
        Ok([first].into_iter().chain(second).collect())
    }

    /// `Err` has a check that fails before the command has run.
    pub async fn run(&mut self, case: Option<Case>, pace: Pace) -> Res<Result<Ran, Harm>> {
        let is_race = case.is_some_and(|case| case.failure == Failure::Race);
        let numbers = (self.orders_made + 1..).take(1 + usize::from(is_race));
        let mut orders: Vec<String> = numbers.map(|number| format!("{}{number}x", self.mark)).collect();
        self.orders_made += orders.len() as u64;

        self.help("--before", self.options.before.as_deref(), &orders).await?;
        if let Some(broken) = self.judge.broken(&self.buyer.shell, &orders[0]).await? {
            shell::end_all(self.ctx);
            return Ok(Err(broken));
        }

        let sockets = case.is_none().then(|| Sockets::now(self.ctx)).transpose()?;
        self.doors.order(Order::Begin(case)).await?;
        let began = Instant::now();
        let exits =
            if is_race { self.race(&orders, pace).await? } else { self.buy_alone(&orders[0]).await? };
        let (took, is_quiet) = (began.elapsed(), self.await_quiet().await?);
        let record = self.doors.take().await?;
        let bypassed = sockets.map(|before| before.bypassed_since(&record.ports)).unwrap_or_default();
        orders.truncate(exits.len());

        if let Some(settle) = self.options.settle.as_deref().filter(|_| is_quiet) {
            self.help("--settle", Some(settle), &orders).await?;
            self.await_quiet().await?;
        }
        let counts = self.judge.count(&orders).await?;
        let harm =
            if is_quiet { self.judge.harm(&self.buyer.shell, &orders, &counts, &exits).await? } else { None };
        shell::end_all(self.ctx);
        Ok(Ok(Ran { record, exits, counts, harm, took, is_quiet, bypassed }))
    }

    /// Runs a case. If its request does not come, or the command hangs, the application gets one run to recover, and a
    /// second chance.
    async fn reach(&mut self, case: Case, pace: Pace) -> Res<Result<Ran, Harm>> {
        let first = self.run(Some(case), pace).await?;
        if !first.as_ref().is_ok_and(|ran| ran.hit().is_none() || matches!(ran.exits[0], Exit::Hung(_))) {
            return Ok(first);
        }
        let _recovery = self.run(None, pace).await?;
        self.run(Some(case), pace).await
    }

    /// Tries a case, and gives it its fate. A harm counts only if it comes a second time.
    pub async fn try_case(&mut self, baseline: &Baseline, tried: &mut Tried) -> Res<()> {
        self.buyer.ledger.note("aim", &tried.case.to_string());
        let earlier = &baseline.requests[..tried.request.unwrap_or_default()];
        let may_block = earlier.iter().any(|request| request.may_conflict || request.kind == Kind::Lock);
        let pace = Pace { usual: baseline.took, may_block };

        let ran = match self.reach(tried.case, pace).await? {
            Ok(ran) => ran,
            Err(broken) => {
                (tried.fate, tried.why) = (
                    Fate::NotReached,
                    format!("before the run, {}; --before can reset the data", broken.clause()),
                );
                return Ok(());
            }
        };

        let harm =
            ran.harm.as_ref().filter(|_| ran.hit().is_some() && !matches!(ran.exits[0], Exit::Hung(_)));
        let is_unconfirmed =
            ran.exits.iter().zip(&ran.counts).any(|(exit, count)| *exit != Exit::Done && *count > 0);
        (tried.fate, tried.why) = match (harm, ran.incomplete()) {
            (Some(harm), _) => match self.reach(tried.case, pace).await? {
                Ok(again) if again.harm.is_none() => {
                    (Fate::NotReached, format!("in only one of two runs, {}", harm.clause()))
                }
                _ => (Fate::Harmful, harm.clause()),
            },
            (None, Some(why)) => (Fate::NotReached, why),
            (None, None) if is_unconfirmed => {
                (Fate::Unconfirmed, "the command failed, and its order is stored".to_owned())
            }
            (None, None) => (Fate::Sound, String::new()),
        };
        tried.ran = Some(ran).filter(|_| tried.fate == Fate::Harmful);
        Ok(())
    }

    /// Lets the doors go. Returns the reasons why connections were not read, each with their number.
    pub async fn finish(mut self) -> Res<BTreeMap<String, u64>> {
        Ok(self.doors.take().await?.unread)
    }
}
