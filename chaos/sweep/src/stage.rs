//! Runs the command and `--settle`, and does the sweep's part of a failure: a second order, a kill, an outage, or a failover.

use crate::Options;
use crate::baseline::Baseline;
use crate::bypass::Sockets;
use crate::data::keys::Cache;
use crate::data::keyspace::{self, Keyspace};
use crate::data::sql::Sql;
use crate::judge::Harm;
use crate::lock_waits::LockWaits;
use crate::proxy::{LOOK_SOON, Proxy};
use crate::runs::{Placed, Ran};
use crate::sequel::Sequel;
use crate::shell::{ASIDE_VARIABLE, Exit, Shell};
use crate::situation::Situation;
use crate::workers::Worker;
use plait_control::aim::{Branch, Case, Client, Failure, Kind, Look, Order, Plan, REQUESTS_MAX, Service};
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_control::process::mark::COMMAND;
use plait_load::{End, Outcome};
use plait_trial::{ALL, Ledger};
use std::cell::Cell;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};
use tokio::sync::Mutex;
use tokio::time::sleep;

/// A job runs at most so many operations at once.
pub(crate) const CLIENTS: usize = 2;
/// The doors are quiet when no request has come for this time. They must become so within `QUIET_MAX`.
pub(crate) const QUIET: Duration = Duration::from_millis(20);
pub(crate) const QUIET_MAX: Duration = Duration::from_secs(10);
/// Time between two looks at the doors while a command runs.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A check that takes so long waits for a lock of the run that is held, at a timing scale of 1.
const LOCK_WAIT: Duration = Duration::from_millis(250);
/// The second run of a race waits for the first if it takes this much longer than three usual ones.
pub(crate) const SECOND_RUN_GRACE: Duration = Duration::from_secs(2);
/// A second run polls if it has sent one request so many times more than usual.
const POLLS_MIN: usize = 3;
/// An assignment's program gets this much more time while the replica lags.
const LAG_ALLOWANCE: Duration = Duration::from_secs(55);
/// A shorter outage could end before a client on a busy machine has tried to connect again.
const OUTAGE_MIN: Duration = Duration::from_secs(2);
/// After a failure, `--settle` gets so many attempts, as cron would run it again.
const SETTLE_ATTEMPTS: usize = 3;
/// An order that has failed is sent again at most so often. Its first repeat may only meet a closed connection.
const REDELIVERIES: usize = 2;

/// A case, with the facts of its request.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Fault {
    pub case: Case,
    /// The same as the user has named it.
    pub name: Case,
    pub service: Service,
    pub client: Client,
    pub is_at_poll: bool,
    pub sequel: Option<Sequel>,
}

impl Fault {
    /// Only the last of its failures may need the sweep's help.
    pub fn last(self) -> Failure {
        self.sequel.and_then(Sequel::case).unwrap_or(self.case).failure
    }

    pub fn situation(self) -> Situation {
        Situation::of_failure(self.case.branch, self.last())
    }
}

pub(crate) struct Stage<'a> {
    pub ctx: &'a Context,
    pub options: &'a Options,
    pub command: &'a str,
    pub ledger: &'a Ledger,
    /// Its place among the jobs, which share the ledger.
    pub job: usize,
    /// They end before the doors let their connections go.
    pub workers: Vec<Worker>,
    pub proxy: Proxy,
    pub lock_waits: LockWaits,
    pub shell: Shell,
    /// An order's name is this mark, its number and an `x`, so that none is a part of another.
    pub mark: String,
    pub scale: u32,
}

/// The state that a run shares with the part that makes its failure.
struct Scene<'a> {
    orders: &'a [u64],
    situation: Situation,
    baseline: &'a Baseline,
    /// The cache before the run.
    keys: &'a Keyspace,
    /// Runs the command.
    shell: Shell,
    /// It is just before the doors begin the run, so that no request of the command seems to come after its end.
    began: Instant,
    has_command_ended: Cell<bool>,
    is_over: Cell<bool>,
    harm_midway: Cell<Option<Harm>>,
    /// The second order of a race. It is locked while that runs, or while a worker starts again.
    second: Mutex<Option<Placed>>,
}

impl Stage<'_> {
    pub fn name(&self, order: u64) -> String {
        format!("{}{order}x", self.mark)
    }

    /// How often workers have started so far.
    pub fn starts(&self) -> u64 {
        self.workers.iter().map(|worker| worker.starts.load(Ordering::Relaxed)).sum()
    }

    /// Returns false if requests keep coming.
    pub async fn await_quiet(&self, quiet: Duration) -> Res<bool> {
        self.proxy.await_quiet(quiet.max(QUIET), QUIET_MAX + self.options.late_by).await
    }

    async fn buy(&self, shell: &Shell, client: usize, number: u64) -> Res<Placed> {
        self.place(self.command, shell, client, number).await
    }

    /// Runs an operation once, and notes that in the trial's history. It is given up when it has sent too many requests.
    pub async fn place(&self, line: &str, shell: &Shell, client: usize, number: u64) -> Res<Placed> {
        let (order, client) = (self.name(number), self.job * CLIENTS + client);
        let began = self.ledger.begin(client, "front door", "add", &order.as_str().into());
        let mut running = pin!(shell.run(line, &order));
        let exit = loop {
            if let Ok(exit) = tokio::time::timeout(LOOK_EVERY, &mut running).await {
                break exit?;
            } else if self.proxy.look().await?.requests >= REQUESTS_MAX {
                break Exit::Failed("too many requests".to_owned());
            }
        };

        // A command's last words may have a login, and stay out of the history.
        let outcome = if exit == Exit::Done { Outcome::Yes } else { Outcome::Unknown };
        let end = End { outcome, value: order.as_str().into(), error: None, cause: None, reusable: true };
        self.ledger.end(client, "front door", began, &[ALL], &end);
        Ok(Placed { number, exit, copies: Default::default() })
    }

    fn aside_file(&self) -> PathBuf {
        self.ctx.place.run().join("sweep-aside")
    }

    /// Runs `--settle`, if it is given. Returns true if its first attempt has failed, which is an error unless it `may_fail`.
    pub async fn settle(&self, order: u64, may_fail: bool) -> Res<bool> {
        let Some(line) = &self.options.settle else { return Ok(false) };
        let mut shell = self.shell.in_role(COMMAND);
        shell.variables.push((ASIDE_VARIABLE, self.aside_file().display().to_string()));
        shell.limit += if may_fail { self.options.late_by } else { Duration::ZERO };

        for attempt in 0..SETTLE_ATTEMPTS {
            let Some(failure) = shell.run(line, &self.name(order)).await?.failure() else {
                return Ok(attempt > 0);
            };
            if !may_fail {
                return Err(Fail::state("the command of --settle does not work", format!("it {failure}"))
                    .next(format!("try it with the variables of: {}", self.ctx.command("env"))));
            }
        }
        Ok(true)
    }

    /// Looks at the doors until `holds`. Returns false if it `is_over` first.
    async fn watch(&self, holds: impl Fn(&Look) -> bool, is_over: impl Fn() -> bool) -> Res<bool> {
        while !is_over() {
            if holds(&self.proxy.look().await?) {
                return Ok(true);
            }
            sleep(LOOK_SOON).await;
        }
        Ok(false)
    }

    /// The longest time for which a race holds the first run.
    fn hold_max(&self, baseline: &Baseline) -> Duration {
        3 * baseline.span + SECOND_RUN_GRACE * self.scale
    }

    /// The time that a failure itself may add to a command.
    fn allowance(&self, failure: Failure, baseline: &Baseline) -> Duration {
        match failure {
            Failure::AnswerLate => self.options.late_by,
            // A retry may pause for as long again.
            Failure::Outage => 2 * self.options.late_by.max(OUTAGE_MIN),
            _ if failure.is_race() => self.hold_max(baseline),
            Failure::StaleRead if self.options.rubric.is_some() => LAG_ALLOWANCE,
            _ => Duration::ZERO,
        }
    }

    /// True if the second run of a race repeats a request, as a client does that waits for a lock.
    async fn is_polling(&self, baseline: &Baseline) -> Res<bool> {
        let mut second = self.proxy.read().await?.requests;
        second.retain(|it| it.is_of_second_run && it.kind > Kind::Setup && !it.is_poll);

        Ok(second.last().is_some_and(|last| {
            let [now, usual] =
                [&second, &baseline.requests].map(|all| all.iter().filter(|it| it.key == last.key).count());
            now >= usual + POLLS_MIN
        }))
    }

    /// Runs the second order while the first is held, and lets the first go on.
    async fn race(&self, scene: &Scene<'_>) -> Res<Placed> {
        let has_ended = Cell::new(false);
        let buy = async { self.buy(&scene.shell, 1, scene.orders[1]).await.inspect(|_| has_ended.set(true)) };

        let late = Instant::now() + self.hold_max(scene.baseline);
        let release = async {
            let is_over = |look: &Look| {
                has_ended.get() && look.waiting.is_none() && look.idle >= scene.baseline.quiet_after_fault
            };
            while Instant::now() < late {
                let look = self.proxy.look().await?;
                // Outside an assignment a run may poll on, because it may then go on without its lock.
                let is_polling = self.options.rubric.is_some() && self.is_polling(scene.baseline).await?;
                if is_over(&look) || is_polling || self.lock_waits.has_any(self.ctx, &look).await? {
                    break;
                }
                sleep(LOOK_SOON).await;
            }
            self.proxy.order(Order::Release).await
        };
        tokio::try_join!(buy, release).map(|(second, _)| second)
    }

    /// No connection that has seen the newer data, or the data in between, stays open.
    async fn fail_over(&self, copy: &Keyspace) -> Res<()> {
        self.proxy.order(Order::FailOver).await?;

        let mut cache = Cache::new(self.ctx);
        let now = keyspace::copy(&mut cache, copy).await?;
        keyspace::restore(&mut cache, copy, &now, |_| false).await?;
        self.proxy.order(Order::FailOver).await.map(drop)
    }

    /// Checks the rules of an assignment that must always hold. Tables that the program has locked show nothing.
    async fn check_midway(&self, scene: &Scene<'_>) -> Res<()> {
        let Some(rubric) = &self.options.rubric else { return Ok(()) };
        let mut sql = Sql::new(self.ctx);
        let mut cache = Cache::new(self.ctx);
        let order = self.name(scene.orders[0]);

        let check = rubric.broken(&mut sql, &mut cache, &order, true);
        if let Ok(harm) = tokio::time::timeout(LOCK_WAIT * self.scale, check).await {
            scene.harm_midway.set(harm?);
        }
        Ok(())
    }

    /// Acts when the doors hold the case's request. `copy` is the cache from before the run.
    async fn intervene(&self, scene: &Scene<'_>, fault: Fault, copy: Option<Keyspace>) -> Res<()> {
        let failure = fault.last();
        let is_held = async || self.watch(|look| look.is_held, || scene.is_over.get()).await;
        if !(failure.is_race()
            || matches!(
                failure,
                Failure::Crash
                    | Failure::WriteLost
                    | Failure::CommitLate
                    | Failure::Outage
                    | Failure::CacheRestart
            ))
            || !is_held().await?
        {
            return Ok(());
        }

        match (failure, fault.client) {
            (Failure::Crash, Client::Worker(number)) => {
                let (worker, _busy) = (&self.workers[usize::from(number) - 1], scene.second.lock().await);
                worker.start(&self.proxy).await?;
                self.proxy.order(Order::Release).await?;
                // If it does not start again, the next order shows that.
                let _ = worker.await_start(&self.proxy).await;
            }
            (Failure::WriteLost, _) => {
                let copy = keyspace::copy(&mut Cache::new(self.ctx), scene.keys).await?;
                self.proxy.order(Order::Release).await?;
                is_held().await?;
                self.fail_over(&copy).await?;
            }
            (Failure::CacheRestart, _) => {
                let mut copy = keyspace::copy(&mut Cache::new(self.ctx), scene.keys).await?;
                copy.retain(|name, _| !scene.baseline.set_up_keys.contains(name));
                self.fail_over(&copy).await?;
            }
            (Failure::Outage, _) => {
                let ends = Instant::now() + self.options.late_by.max(OUTAGE_MIN);
                let has_given_up = || scene.has_command_ended.get() && !scene.baseline.has_queue;
                self.watch(|_| Instant::now() >= ends || has_given_up(), || scene.is_over.get()).await?;
            }
            (Failure::CommitLate, _) => {
                // A write of the retry releases the commit. This is for an application that sends none.
                let since = Instant::now();
                let is_idle = |look: &Look| {
                    scene.has_command_ended.get()
                        && since.elapsed().min(look.idle) >= scene.baseline.quiet_after_fault
                };
                while !scene.is_over.get() && since.elapsed() <= scene.shell.limit + self.options.wait_limit {
                    let look = self.proxy.look().await?;
                    if !look.is_held || is_idle(&look) || self.lock_waits.has_any(self.ctx, &look).await? {
                        break;
                    }
                    sleep(LOOK_SOON).await;
                }
            }
            _ => {
                let mut second = scene.second.lock().await;
                self.check_midway(scene).await?;
                if let Some(copy) = &copy {
                    self.fail_over(copy).await?;
                }
                *second = Some(self.race(scene).await?);
            }
        }
        self.proxy.order(Order::Release).await.map(drop)
    }

    /// Keeps the run open while a rival's order waits for the retry of a job, which a queue may delay.
    async fn await_rival(&self, baseline: &Baseline, fault: Option<Fault>) {
        let follows_job = fault.is_some_and(|it| it.sequel.is_some() && it.client != Client::Command);
        if !follows_job || !baseline.has_queue {
            return;
        }

        let late = Instant::now() + self.options.wait_limit;
        while self.proxy.is_attended() && Instant::now() < late {
            sleep(LOOK_EVERY).await;
        }
    }

    /// Waits until the usual writes or the failure have come, and then until only background remains.
    async fn await_end(&self, scene: &Scene<'_>, ran: &mut Ran, fault: Option<Fault>) -> Res<()> {
        let (baseline, began) = (scene.baseline, Instant::now());
        loop {
            ran.is_quiet = self.await_quiet(baseline.quiet).await?;
            ran.requests = self.proxy.read().await?.requests;
            if ran.hit().is_some() {
                self.await_rival(baseline, fault).await;
                ran.orders.extend(scene.second.lock().await.take());
                ran.is_quiet = ran.is_quiet && self.await_quiet(baseline.quiet_after_fault).await?;
                ran.requests = self.proxy.read().await?.requests;
                return Ok(());
            }

            let is_whole = fault.is_none()
                && baseline
                    .usual_in(scene.situation)
                    .counted(&ran.requests)
                    .all(|(_, found, usual)| found >= usual * ran.successes());
            let may_come =
                if scene.situation == Situation::USUAL { baseline.works_later } else { baseline.has_queue };
            let is_hopeless = !may_come || ran.successes() == 0 || began.elapsed() > baseline.short_wait;
            if is_whole || is_hopeless || !ran.is_quiet {
                return Ok(());
            }
            sleep(QUIET).await;
        }
    }

    /// Notes the ports of nodes that one of the first runs has used so far.
    pub async fn find_bypasses(&self, ran: &mut Ran) -> Res<()> {
        // `plait sql` in `--settle` has reached a real server at its node's port.
        let is_blurred = std::fs::remove_file(self.aside_file()).is_ok();
        if let Some(before) = ran.sockets.as_ref().filter(|_| !is_blurred) {
            let now = before.read();
            ran.bypassed = before.bypassed(now, &self.proxy.read().await?.ports);
        }
        Ok(())
    }

    /// Does what a buyer does who has got no success: gives up on a silent server, or sends the order again.
    async fn follow_up(&self, scene: &Scene<'_>, fault: Fault, ran: &mut Ran) -> Res<()> {
        let order = &mut ran.orders[0];
        if fault.last() == Failure::Silent && matches!(order.exit, Exit::Hung(_)) {
            order.exit = Exit::Failed("no answer".to_owned());
            ran.is_given_up = true;
        }
        ran.is_given_up |= fault.last() == Failure::CacheRestart;

        for _ in 0..REDELIVERIES {
            if fault.sequel != Some(Sequel::Redelivery) || !matches!(order.exit, Exit::Failed(_)) {
                break;
            }
            self.await_quiet(scene.baseline.quiet_after_fault).await?;
            *order = self.buy(&scene.shell, 0, order.number).await?;
            ran.is_redelivered = true;
        }
        Ok(())
    }

    async fn act(&self, scene: &Scene<'_>, fault: Option<Fault>) -> Res<Ran> {
        let began = scene.began;
        let mut ran = Ran { branch: scene.situation.branch, ..Ran::default() };
        ran.sockets = (!scene.baseline.is_known()).then(|| Sockets::now(self.ctx)).transpose()?;
        for order in scene.orders.iter().take(if fault.is_some() { 1 } else { usize::MAX }) {
            ran.orders.push(self.buy(&scene.shell, 0, *order).await?);
        }
        scene.has_command_ended.set(true);
        if let Some(fault) = fault {
            self.follow_up(scene, fault, &mut ran).await?;
        }
        ran.orders.extend(scene.second.lock().await.take());
        (ran.took, ran.watched) = (began.elapsed(), Some((Instant::now(), Instant::now())));

        if self.options.settle.is_some() {
            self.await_quiet(QUIET).await?;
            self.find_bypasses(&mut ran).await?;
            for order in &ran.orders {
                ran.has_settled_again |= self.settle(order.number, scene.baseline.is_known()).await?;
            }
        }
        ran.settled = began.elapsed();

        // The first runs of a sweep do not know yet what is background.
        if scene.baseline.is_known() {
            self.await_end(scene, &mut ran, fault).await?;
        }
        ran.harm_midway = scene.harm_midway.take();
        Ok(ran)
    }

    /// Places orders one after another for as long as the outage lasts that the first one meets. Returns their number.
    pub async fn place_during_outage(&self, fault: Fault, orders: &[u64], baseline: &Baseline) -> Res<usize> {
        let mut shell = self.shell.in_role(COMMAND);
        shell.limit += self.allowance(Failure::Outage, baseline);
        self.proxy.begin(Plan { case: Some(fault.case), orders: orders.to_vec(), ..Plan::default() }).await?;

        let (count, is_over) = (Cell::new(0), Cell::new(false));
        let place = async {
            for order in orders {
                self.buy(&shell, 0, *order).await?;
                count.update(|count| count + 1);
                if !self.proxy.look().await?.is_held {
                    break;
                }
            }
            is_over.set(true);
            Ok(())
        };
        let end_outage = async {
            self.watch(|look| look.is_held, || is_over.get()).await?;
            let ends = Instant::now() + self.options.late_by.max(OUTAGE_MIN);
            self.watch(|_| Instant::now() >= ends, || is_over.get()).await?;
            self.proxy.order(Order::Release).await
        };
        tokio::try_join!(place, self.proxy.attend(end_outage))?;

        self.await_quiet(baseline.quiet_after_fault).await.map(|_| count.get())
    }

    /// Runs the command for each order: in a race, or one after the other. The run stays open at the doors.
    pub async fn perform(
        &self,
        branch: Branch,
        orders: &[u64],
        fault: Option<Fault>,
        baseline: &Baseline,
        keys: &Keyspace,
    ) -> Res<Ran> {
        let failure = fault.map(Fault::last);
        let mut shell = self.shell.in_role(COMMAND);
        shell.limit += failure.map(|it| self.allowance(it, baseline)).unwrap_or_default();
        if failure == Some(Failure::Silent) {
            shell.limit = self.options.late_by + baseline.short_wait;
        }
        shell.transcript.clear();

        let copy = if failure == Some(Failure::FailoverRace) {
            Some(keyspace::copy(&mut Cache::new(self.ctx), keys).await?)
        } else {
            None
        };
        let plan = Plan {
            case: fault.map(|fault| fault.case),
            is_at_poll: fault.is_some_and(|fault| fault.is_at_poll),
            sequel: fault.and_then(|fault| fault.sequel?.case()),
            orders: orders.to_vec(),
            finds_pipelines: !baseline.is_known(),
            turns: None,
        };
        let scene = Scene {
            orders,
            situation: Situation::of(branch, orders),
            baseline,
            keys,
            shell,
            began: Instant::now(),
            has_command_ended: Cell::new(false),
            is_over: Cell::new(false),
            harm_midway: Cell::new(None),
            second: Mutex::new(None),
        };
        self.proxy.begin(plan).await?;

        let act = async { self.act(&scene, fault).await.inspect(|_| scene.is_over.set(true)) };
        let Some(fault) = fault else { return act.await };
        let (mut ran, ()) = tokio::try_join!(act, self.proxy.attend(self.intervene(&scene, fault, copy)))?;

        // A worker's request may be held so late that the second order begins only after the last look for it.
        if let Some(second) = scene.second.lock().await.take() {
            ran.orders.push(second);
            ran.is_quiet = self.await_quiet(baseline.quiet_after_fault).await?;
            ran.requests = self.proxy.read().await?.requests;
        }
        Ok(ran)
    }
}
