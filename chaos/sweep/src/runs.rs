//! One run of the user's command, with or without a failure, from `--before` to the checks.

use crate::account::Account;
use crate::baseline::Baseline;
use crate::bypass::Sockets;
use crate::census::Census;
use crate::check::{Checker, Difference, Effect, Store};
use crate::data::reset::Start;
use crate::data::{Copies, Gauge, Reading};
use crate::judge::{self, Damage, Harm};
use crate::lock_waits::LockWaits;
use crate::peers::{Seen, Watch};
use crate::proxy::Proxy;
use crate::recovery::FaultKind;
use crate::shell::{Exit, Shell};
use crate::situation::{Orders, Situation};
use crate::stage::{Fault, Stage};
use crate::workers::Worker;
use crate::{Options, Subject};
use plait_control::aim::{
    Branch, Case, Client, Failure, Kind, Naming, Order, REQUESTS_MAX, Request, Settings, orders_in,
};
use plait_control::cluster::Login;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::like::Like;
use plait_control::ops::risks;
use plait_control::process::mark::HELPER;
use plait_control::service::Services;
use plait_control::slot::Slot;
use plait_control::supervise::talk::Doors;
use plait_control::{cluster, home, text};
use plait_trial::Trial;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::time::sleep;

pub(crate) const BEFORE_FAILS: &str = "the command of --before does not work";
/// Time between two looks at the data while work is awaited.
pub(crate) const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// `--settle` has stood still if it is silent for so much longer than usual.
const STALL: Duration = Duration::from_secs(1);
/// The application's sockets are watched during so many runs without a fault.
const WATCHED_RUNS: usize = 12;

/// One run of the command.
#[derive(Clone)]
pub(crate) struct Placed {
    pub number: u64,
    pub exit: Exit,
    pub copies: Copies,
}

/// What a run has done.
#[derive(Default)]
pub(crate) struct Ran {
    pub branch: Branch,
    pub requests: Vec<Request>,
    /// A race has two.
    pub orders: Vec<Placed>,
    /// The times at which the command had ended, and `--settle`.
    pub took: Duration,
    pub settled: Duration,
    /// True if `--settle` has failed, and was run again.
    pub has_settled_again: bool,
    /// True if the order has failed, and was sent again.
    pub is_redelivered: bool,
    /// True if the sweep has stopped waiting for an order on a silent connection, or has removed keys. Its data is not judged.
    pub is_given_up: bool,
    pub is_quiet: bool,
    /// The ports of nodes that were used past the front doors. Only the baseline looks for them.
    pub bypassed: BTreeSet<String>,
    pub sockets: Option<Sockets>,

    pub effect: Effect,
    /// The effect of this run and of the order after it.
    pub with_next: Option<Effect>,
    /// True if its order came so late that its effect is mixed with that of other runs.
    pub is_mixed: bool,
    /// True if its job was left in its queue, for the last count to judge.
    pub is_deferred: bool,
    /// True if its job was left in its queue, for the next reset to remove.
    pub is_abandoned: bool,
    /// How often workers had started, if its order has been missing for all of `--wait-limit`.
    pub given_up_at: Option<u64>,
    pub differences: Vec<Difference>,
    pub harm: Option<Harm>,
    /// The rule of an assignment that was broken while a race held the run.
    pub harm_midway: Option<Harm>,
    /// The last lines that an assignment's program has printed.
    pub output: Vec<String>,
    /// The harm that remains if a lost order comes after all: the application had not worked again.
    pub other_harm: Option<Harm>,
    /// The requests of the run without a fault that has shown that.
    pub next_requests: Vec<Request>,
    /// True if the command has succeeded, and a part of its work is not there.
    pub lacks_work: bool,
    /// The time at which the command had ended, and that of the last look at the data.
    pub watched: Option<(Instant, Instant)>,
}

impl Ran {
    /// A run whose `--before` has had this failure.
    fn unprepared(branch: Branch, orders: &[u64], failure: &str) -> Ran {
        let exit = Exit::Unprepared(failure.to_owned());
        let placed = |number: &u64| Placed { number: *number, exit: exit.clone(), copies: Copies::new() };
        Ran { branch, orders: orders.iter().map(placed).collect(), is_quiet: true, ..Ran::default() }
    }

    pub fn situation(&self) -> Situation {
        Situation::of(self.branch, &Vec::from_iter(self.orders.iter().map(|order| order.number)))
    }

    /// The place of the request that has got the failure.
    pub fn hit(&self) -> Option<usize> {
        self.requests.iter().position(|request| request.failure.is_some())
    }

    pub fn successes(&self) -> usize {
        self.orders.iter().filter(|order| order.exit == Exit::Done).count()
    }

    /// The time from the command's end to the last look at the data.
    pub fn waited(&self) -> Duration {
        self.watched.map(|(since, until)| until - since).unwrap_or_default()
    }

    /// The time from the last read or write to the end of `--settle`.
    pub fn silence(&self) -> Duration {
        let last = self.requests.iter().filter(|it| it.kind > Kind::Rollback).map(|it| it.at).max();
        self.settled.saturating_sub(last.unwrap_or_default())
    }

    /// True if work of an earlier case has changed data during this run.
    pub fn is_disturbed(&self) -> bool {
        self.requests.iter().any(|it| it.is_delayed && it.is_stored && it.client != Client::Command)
    }

    /// The rest of a sentence about its command, if that has not ended.
    fn hang(&self) -> Option<String> {
        self.orders.iter().find(|order| matches!(order.exit, Exit::Hung(_)))?.exit.failure()
    }

    pub fn has_hung(&self) -> bool {
        self.hang().is_some()
    }

    /// True if a late answer has changed nothing.
    pub fn has_waited(&self, baseline: &Baseline) -> bool {
        let is_new = |it: &Request| {
            it.has_timed_out || it.kind >= Kind::Write && !baseline.is_steady(it) && it.nth > 1
        };
        let is_as_usual = baseline
            .usual_in(self.situation())
            .counted(&self.requests)
            .all(|(_, found, usual)| found == usual);
        self.successes() > 0 && is_as_usual && !self.requests.iter().any(is_new)
    }

    /// True if the second order of a race has sent nothing while the first was held.
    pub fn is_serial(&self) -> bool {
        self.orders.len() > 1 && !self.requests.iter().any(|it| it.is_of_second_run && it.kind != Kind::Setup)
    }

    /// The reason why the run does not show all that the application does.
    pub fn incomplete(&self) -> Option<String> {
        if self.requests.len() >= REQUESTS_MAX {
            Some(format!("the command sent more than {REQUESTS_MAX} requests"))
        } else if let Some(failure) = self.hang() {
            Some(format!("the command {failure}"))
        } else if self.hit().is_none() {
            Some(self.orders[0].exit.failure().map_or("its request did not come".to_owned(), |it| {
                format!("before its request, the command {it}")
            }))
        } else if self.is_abandoned {
            Some("its job waits for a retry, and a lost order has already decided the verdict; --all waits for it".to_owned())
        } else if self.orders.len() == 1
            && self.requests.iter().any(|it| it.failure.is_some_and(Failure::is_race))
        {
            Some("its retry came too late for a second order; --wait-limit sets the wait".to_owned())
        } else if self.is_serial() {
            Some("the second order sent nothing while the first stood still; the application needs a second worker".to_owned())
        } else {
            (!self.is_quiet).then(|| "requests went on after the command".to_owned())
        }
    }
}

pub(crate) struct Runner<'a> {
    pub ctx: &'a Context,
    /// The clusters of the further jobs.
    pub copies: &'a [Context],
    pub options: &'a Options,
    pub subject: &'a Subject,
    pub stage: Stage<'a>,
    pub gauge: Gauge<'a>,
    pub naming: Naming,
    pub baseline: Baseline,
    pub census: Census,
    pub account: Account,
    /// The kinds of harm that have outlasted `--wait-limit`. They have decided the verdict, so later ones get a short wait.
    pub proved: BTreeSet<Damage>,
    pub orders_made: u64,
    /// True if the SQL service is too good for races that depend on locks.
    pub shares_locks: bool,
    /// The risks that the nodes had counted before the sweep.
    pub earlier_risks: risks::Counts,

    pub checker: Checker,
    /// The clauses that two runs have shown, and that more references have not explained.
    pub confirmed: BTreeSet<String>,
    /// The stores that `--accept` has just left out.
    pub ignored: BTreeSet<Store>,
    /// It is there with `--reset`, after the warm-up.
    pub start: Option<Start>,
    /// The same from before the warm-up.
    pub first_start: Option<Start>,
    /// True once the present operations are known to write nothing after their commands have ended.
    pub ends_with_command: bool,
    pub connections: BTreeSet<Seen>,
    watched_runs: usize,
    /// The queues in which a job has stayed for all of `--wait-limit`.
    pub dead_ends: BTreeSet<Store>,

    /// The case of the latest fault. Once there is one, each failure is evidence about the application.
    pub last_case: Option<Case>,
    /// The harm that has shown only after its case, before the next fault.
    pub aftermath: Option<(Case, Harm)>,
    /// The orders that were acknowledged since the latest fault, and whose work had not come when the next one began.
    pub unstored: BTreeSet<u64>,
    /// The faults that the application has had many times in a row.
    pub repeated_faults: BTreeSet<FaultKind>,
    /// It is there while those repeats are left for the end, and has the first case of each fault.
    pub deferred_repeats: Option<BTreeMap<FaultKind, Case>>,
}

impl<'a> Runner<'a> {
    /// Makes the runner of a `job`. Job 0 has the trial's cluster, and each other one has one of the `copies`.
    pub async fn new(
        trial: &'a Trial,
        copies: &'a [Context],
        job: usize,
        options: &'a Options,
        subject: &'a Subject,
    ) -> Res<Runner<'a>> {
        let ctx = job.checked_sub(1).map_or(&trial.ctx, |at| &copies[at]);
        let Login { user, password, .. } = Login::told(&ctx.place)?;
        let mark = format!("sweep{}n", &home::secret()?[..10]);
        let setup = Services::at(&ctx.place)?.sql.sweep_setup().to_owned();
        let settings = Settings {
            setup,
            mark: mark.clone(),
            late_by: options.late_by,
            login: [user, password],
            keeps_values: !options.no_values,
            races_on_one_node: options.like == Some(Like::Innodb)
                || options.rubric.is_some() && !options.workers.is_empty(),
            lags_everywhere: options.lags_everywhere(),
            lags_long: options.rubric.is_some(),
        };

        let shell = Shell {
            dir: ctx.place.dir(),
            variables: subject.variables.clone(),
            limit: options.command_limit,
            role: HELPER,
            transcript: options.rubric.as_ref().map(|it| it.transcript.clone()).unwrap_or_default(),
            log: None,
        };
        let logs = (!options.no_values && options.rubric.is_none()).then_some(trial.dir.as_path());
        let reads_files = options.reset || subject.orders.is_none() && !options.has_checks();
        let gauge = Gauge::new(ctx, &subject.accepted, &mark, reads_files);
        let stage = Stage {
            ctx,
            options,
            command: &subject.command,
            ledger: &trial.ledger,
            job,
            proxy: Proxy::new(Doors::direct(&ctx.place, settings).await?),
            workers: (1..)
                .zip(&options.workers)
                .map(|(number, line)| Worker::new(&shell, number, line, logs))
                .collect::<Res<_>>()?,
            lock_waits: LockWaits::default(),
            shell,
            mark,
            scale: cluster::timing_scale(&ctx.place, Slot::ALL[0]),
        };

        let (naming, baseline, census, account, proved) = Default::default();
        Ok(Runner {
            ctx,
            copies,
            options,
            subject,
            stage,
            gauge,
            naming,
            baseline,
            census,
            account,
            proved,
            orders_made: 0,
            shares_locks: subject.shares_locks && options.like.is_none() && options.rubric.is_none(),
            earlier_risks: risks::counts(ctx).await?,
            checker: Checker::default(),
            confirmed: BTreeSet::new(),
            ignored: BTreeSet::new(),
            start: None,
            first_start: None,
            ends_with_command: false,
            connections: BTreeSet::new(),
            watched_runs: 0,
            dead_ends: BTreeSet::new(),
            last_case: None,
            aftermath: None,
            unstored: BTreeSet::new(),
            repeated_faults: BTreeSet::new(),
            deferred_repeats: None,
        })
    }

    /// Tells the doors what has been learned.
    pub async fn teach(&self) -> Res<()> {
        self.stage.proxy.order(Order::Learn(self.naming.clone())).await.map(drop)
    }

    /// True if the user's own query or checks decide the verdict.
    pub fn has_rules(&self) -> bool {
        self.subject.orders.is_some() || self.options.has_checks()
    }

    /// True if a check or the effect can show the harm of a race.
    pub fn judges_races(&self) -> bool {
        self.options.has_checks() || !self.has_rules()
    }

    /// True if lost and doubled orders are found by their names.
    pub fn counts_orders(&self) -> bool {
        self.subject.orders.is_some() || !self.has_rules() && !self.baseline.usual.copies.is_empty()
    }

    /// Reads the data, and returns the copies of all orders. `was_reset` is true just after `--before`.
    pub async fn count(&mut self, requests: &[Request], was_reset: bool) -> Res<BTreeMap<u64, Copies>> {
        self.gauge.read(requests, &self.naming).await?;
        let mut all: BTreeMap<u64, Copies> = BTreeMap::new();
        match &self.subject.orders {
            None => all = self.gauge.copies.clone(),
            Some(query) => {
                let sql = &mut self.gauge.sql;
                let rows = if was_reset {
                    sql.rows_if_defined(query).await?.unwrap_or_default()
                } else {
                    sql.rows(query).await?
                };
                for row in rows {
                    for order in
                        orders_in(row.join(" ").as_bytes(), &self.stage.mark).collect::<BTreeSet<_>>()
                    {
                        *all.entry(order).or_default().entry(Store::default()).or_default() += 1;
                    }
                }
            }
        }

        self.census.note(&all, was_reset);
        Ok(all)
    }

    pub async fn broken(&mut self, order: u64) -> Res<Option<Harm>> {
        if let Some(rubric) = &self.options.rubric {
            return rubric
                .broken(&mut self.gauge.sql, &mut self.gauge.cache, &self.stage.name(order), false)
                .await;
        }
        judge::broken(self.options, &mut self.gauge.sql, &self.stage.shell, &self.stage.name(order)).await
    }

    pub fn new_orders(&mut self, orders: Orders) -> Vec<u64> {
        let first = self.orders_made + 1;
        let numbers = match orders {
            Orders::One => vec![first],
            Orders::Two => vec![first, first + 1],
            Orders::Repeated => vec![first, first],
        };
        self.orders_made = numbers[numbers.len() - 1];
        numbers
    }

    /// Makes the data on which these orders of a branch begin. If `--before` fails, this returns the run that can't begin.
    /// Before the first fault, that is an error.
    pub async fn prepare(&mut self, branch: Branch, orders: &[u64]) -> Res<Option<Ran>> {
        let failure = if branch == Branch::Next {
            let earlier = self.new_orders(Orders::One);
            let failure = self.reset(Branch::Usual, &earlier).await?;
            if failure.is_none() {
                self.experiment(Branch::Usual, &earlier).await?;
            }
            failure
        } else {
            self.reset(branch, orders).await?
        };

        let Some(failure) = failure else { return Ok(None) };
        if self.last_case.is_none() {
            return Err(Fail::state(BEFORE_FAILS, format!("it {failure}"))
                .next(format!("try it with the variables of: {}", self.ctx.command("env"))));
        }
        self.stage.shell.end_leftovers();
        Ok(Some(Ran::unprepared(branch, orders, &failure)))
    }

    /// Does what `--reset` and `--before` ask for. Returns the failure of `--before`.
    async fn reset(&mut self, branch: Branch, orders: &[u64]) -> Res<Option<String>> {
        if let Some(start) = if branch == Branch::First { &self.first_start } else { &self.start } {
            let is_alone = self.ends_with_command && self.options.check_commands.is_empty();
            self.gauge.reset(start, &self.naming, is_alone).await?;
            if self.subject.orders.is_some() {
                self.count(&[], true).await?;
            } else {
                self.census.note(&self.gauge.copies, true);
            }
        }

        let Some(line) = &self.options.before else { return Ok(None) };
        for order in BTreeSet::from_iter(orders) {
            if let Some(failure) = self.stage.shell.run(line, &self.stage.name(*order)).await?.failure() {
                // It may have removed orders before it failed.
                self.gauge.read(&[], &self.naming).await?;
                if self.subject.orders.is_none() {
                    self.census.note(&self.gauge.copies, true);
                }
                return Ok(Some(failure));
            }
        }
        self.count(&[], true).await.map(|_| None)
    }

    /// Reads what the run has sent and left so far, and compares that with the usual.
    pub async fn observe(&mut self, ran: &mut Ran, before: &Reading) -> Res<()> {
        let copies = self.count(&ran.requests, false).await?;
        ran.orders
            .iter_mut()
            .for_each(|order| order.copies = copies.get(&order.number).cloned().unwrap_or_default());

        let began = Instant::now();
        ran.effect = self.effect(&[ran], before, &self.gauge.now);
        ran.watched = ran.watched.map(|(since, _)| (since, Instant::now()));

        ran.differences = self.mismatch(&ran.effect).map(|it| it.from_usual).unwrap_or_default();
        let harm = self.harm(ran);
        self.gauge.spent += began.elapsed();

        ran.lacks_work = harm.as_ref().is_some_and(|harm| harm.damage == Damage::Lost);
        ran.harm = harm.filter(|_| ran.is_quiet && (self.counts_orders() || !self.has_rules()));
        Ok(())
    }

    /// Also runs the user's checks.
    pub async fn judge(&mut self, ran: &mut Ran, before: &Reading) -> Res<()> {
        self.observe(ran, before).await?;
        for order in ran.orders.iter().filter(|_| ran.is_quiet) {
            if ran.harm.is_none() {
                ran.harm = self.broken(order.number).await?;
            }
        }
        Ok(())
    }

    /// Gives the workers more time. Returns false if the run has had the time `limit`, or no worker is left for it.
    pub async fn wait_on(&self, ran: &mut Ran, limit: Duration) -> Res<bool> {
        let waited = ran.waited();
        if waited >= limit || self.stage.workers.iter().any(Worker::has_quit) {
            self.note_time_out(waited >= self.options.wait_limit);
            return Ok(false);
        }

        sleep(LOOK_AGAIN).await;
        if self.baseline.settle_works {
            sleep(waited / 10).await;
            self.stage.settle(ran.orders[0].number, true).await?;
        }
        let quiet = if ran.is_quiet { self.baseline.quiet } else { self.baseline.quiet_after_fault };
        ran.is_quiet = self.stage.await_quiet(quiet).await?;
        ran.requests = self.stage.proxy.read().await?.requests;
        Ok(true)
    }

    /// Tells the grader of an assignment if a time limit has ended a run or a wait.
    pub fn note_time_out(&self, is_late: bool) {
        if let Some(rubric) = self.options.rubric.as_ref().filter(|_| is_late) {
            rubric.has_timed_out.store(true, Ordering::Relaxed);
        }
    }

    /// Ends a run, and enters its writes into the account.
    pub async fn close(&mut self, ran: &Ran) -> Res<()> {
        self.stage.shell.end_leftovers();
        let situation = ran.situation();
        let is_usual = situation.branch == Branch::Usual && situation.orders != Orders::Repeated;
        for order in ran.orders.iter().filter(|_| is_usual || ran.hit().is_some()) {
            self.census.add(order.number, &order.copies);
        }

        let all = self.stage.proxy.take().await?.requests;
        let is_whole = all.len() >= ran.requests.len();
        let has_succeeded = ran.successes() == ran.orders.len();
        if is_usual && (ran.hit().is_some() || has_succeeded && is_whole) {
            self.account.book(&self.baseline.usual, &all, ran.successes());
        }

        // The user's checks may have written since the last look.
        let own = if is_whole && self.options.check_commands.is_empty() { &all } else { &ran.requests };
        match ran.hit() {
            Some(hit) => self.account.enter(&ran.requests[..hit]),
            // What follows a failure or a repeat would need a second fault, and the verdict names that as not tried.
            None if !has_succeeded || situation.orders == Orders::Repeated => {}
            None => self.account.enter(own),
        }
        Ok(())
    }

    /// Runs the command for these orders. Also returns the data as it was before.
    pub async fn perform(
        &mut self,
        branch: Branch,
        orders: &[u64],
        fault: Option<Fault>,
    ) -> Res<(Ran, Reading)> {
        // The first job's watch sees the processes of all.
        let may_watch = self.stage.job == 0 && self.options.rubric.is_none();
        let is_watched = may_watch && fault.is_none() && self.watched_runs < WATCHED_RUNS;
        self.watched_runs += usize::from(is_watched);

        let watch = is_watched.then(Watch::begin);
        let ran = self.stage.perform(branch, orders, fault, &self.baseline, &self.gauge.now.keys).await?;
        self.connections.extend(watch.into_iter().flat_map(Watch::end));
        self.note_time_out(ran.has_hung());
        Ok((ran, self.gauge.now.clone()))
    }

    /// The harm if `--settle` has stood still after its failure, has claimed success, and has left work that was ready.
    async fn stalled_settle(&mut self, ran: &mut Ran, before: &Reading) -> Res<Option<Harm>> {
        let is_hit = ran.hit().is_some_and(|hit| ran.requests[hit].at > ran.took);
        let silence = ran.silence();
        let has_stalled = silence > self.baseline.silence + STALL && !ran.has_settled_again;
        if !(self.baseline.settle_works && is_hit && ran.lacks_work && has_stalled) {
            return Ok(None);
        }

        let differences = ran.differences.clone();
        self.stage.settle(ran.orders[0].number, true).await?;
        self.observe(ran, before).await?;
        ran.differences = differences;

        let clause = format!(
            "the command of --settle takes no more work for {}, and ends with exit code 0; its next run finds the job",
            text::span(silence)
        );
        Ok((!ran.lacks_work).then(|| Damage::Stuck.told(clause)))
    }

    /// Runs a case, and also returns the data as it was before. `Err` has a check that fails before the command has run.
    pub async fn run(&mut self, fault: Fault) -> Res<Result<(Ran, Reading), Harm>> {
        let Situation { branch, orders } = fault.situation();
        let orders = self.new_orders(orders);
        if let Some(unprepared) = self.prepare(branch, &orders).await? {
            return Ok(Ok((unprepared, self.gauge.now.clone())));
        }
        if let Some(broken) = self.broken(orders[0]).await? {
            self.stage.shell.end_leftovers();
            return Ok(Err(broken));
        }

        let (mut ran, before) = self.perform(branch, &orders, Some(fault)).await?;
        if ran.hit().is_none() {
            // The failure must not meet a later request.
            self.stage.proxy.take().await?;
            self.observe(&mut ran, &before).await?;
            return self.close(&ran).await.map(|()| Ok((ran, before)));
        }

        self.last_case = Some(fault.name);
        if ran.is_given_up {
            self.count(&ran.requests, false).await?;
            self.stage.shell.end_leftovers();
            return self.stage.proxy.take().await.map(|_| Ok((ran, before)));
        }

        self.judge(&mut ran, &before).await?;
        if let Some(stalled) = self.stalled_settle(&mut ran, &before).await? {
            ran.harm = Some(stalled);
        }
        let mut limit = self.time_to_pass(&ran);
        while self.wait_on(&mut ran, limit).await? {
            self.judge(&mut ran, &before).await?;
            limit = self.time_to_pass(&ran);
        }

        if let Some(rubric) = &self.options.rubric {
            ran.harm = ran.harm.take().filter(|_| !ran.has_hung()).or(crate::rubric::misconduct(&ran));
            ran.output = rubric.transcript.lines();
        } else if let Some(failure) = ran.hang() {
            ran.harm = Some(Damage::Hung.told(format!("the command hangs: it {failure}")));
        }

        self.end_wait(&mut ran);
        self.close(&ran).await.map(|()| Ok((ran, before)))
    }
}
