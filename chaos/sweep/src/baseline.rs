//! Runs the command without a fault until its caches are warm, and keeps what it then sends and changes.

use crate::account::has_effect;
use crate::branches::Path;
use crate::check::{Area, Store};
use crate::data::reset::{Start, Triggers};
use crate::data::{Copies, Reading, keyspace};
use crate::idle::never_rests;
use crate::judge::{Damage, Harm};
use crate::runs::{BEFORE_FAILS, Ran, Runner};
use crate::shell::Exit;
use crate::situation::{Orders, Situation};
use crate::stage::QUIET;
use crate::trace::{Usual, code};
use crate::workers::Worker;
use plait_control::aim::{Branch, Change, Client, Kind, Outcome, REQUESTS_MAX, Request, Service};
use plait_control::context::{Context, Step};
use plait_control::fail::{Fail, Res};
use plait_control::text;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// So many runs in a row must send the same requests. The first run of a sweep is never among them.
pub(crate) const RUNS_ALIKE: usize = 3;
pub(crate) const RUNS_MAX: usize = 9;
/// The first references of two orders in a row.
pub(crate) const PAIRS: usize = 2;
const EXCUSES_MAX: usize = 32;
/// A command can be repeated without `--before` if that works so often. A case may use up as much as two runs.
const REPEATS: usize = 3;
/// A request that comes after such a pause, when the command has ended, is the work of another process or thread.
pub(crate) const LATER: Duration = Duration::from_millis(50);
/// A worker is given so long to react to a failure.
pub(crate) const REACTION: Duration = Duration::from_millis(400);
const SHORT_WAIT_MIN: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Baseline {
    /// The requests of the last run.
    pub requests: Vec<Request>,
    /// The key and the occurrence of those that each run has sent.
    steady: BTreeSet<(u32, u32)>,
    pub usual: Usual,
    /// The other branches on which the application writes something else.
    pub branches: BTreeMap<Branch, Path>,
    /// What the same order leaves if it comes twice in a row, once a case has needed that. `Err` says why it is of no use.
    pub repeated: Option<Result<Usual, &'static str>>,
    /// True if that is no more than one order leaves.
    pub stores_repeat_once: bool,
    /// The keys that each order changes, and that expire.
    pub expiring: BTreeSet<Store>,
    /// The keys that the workers create at their start, and that do not expire.
    pub set_up_keys: BTreeSet<keyspace::Name>,
    /// The time of the command, and that to the end of all its work.
    pub took: Duration,
    pub span: Duration,
    /// The shortest [`Ran::silence`].
    pub silence: Duration,
    /// The pauses that end a run.
    pub quiet: Duration,
    pub quiet_after_fault: Duration,
    /// The wait for work that is missing, if the full wait can come later or is needless.
    pub short_wait: Duration,
    /// True if work may be done after the command has ended.
    pub works_later: bool,
    /// True if such work or a poll was seen. Otherwise the workers are only servers.
    pub has_queue: bool,
    /// True if `--settle` itself writes.
    pub settle_works: bool,
    /// True if the command works again without `--before`.
    pub is_repeatable: bool,
    /// The key of each request that the first run has sent.
    pub first_keys: Vec<u32>,
    /// What these runs have shown that the sweep can't see.
    pub doubts: Vec<String>,
}

/// A run without a fault, with the data before and after it.
struct Sample {
    ran: Ran,
    before: Reading,
    after: Reading,
}

/// Requests, each by its key and its occurrence.
pub(crate) type Names = BTreeSet<(u32, u32)>;

pub(crate) fn names<'a>(requests: impl IntoIterator<Item = &'a Request>) -> Names {
    requests.into_iter().map(|request| (request.key, request.nth)).collect()
}

/// The longest pause before a request that has come after the command and `--settle`.
fn longest_pause(ran: &Ran, counts: impl Fn(&Request) -> bool) -> Duration {
    let times = ran
        .requests
        .iter()
        .filter(|it| it.kind != Kind::Setup && counts(it))
        .map(|it| it.at.max(ran.settled));
    let times: BTreeSet<Duration> = times.chain([ran.settled]).collect();
    times.iter().zip(times.iter().skip(1)).map(|(from, to)| *to - *from).max().unwrap_or_default()
}

impl Baseline {
    /// False during the first runs.
    pub fn is_known(&self) -> bool {
        !self.span.is_zero()
    }

    /// True if each run has sent this request.
    pub fn is_steady(&self, request: &Request) -> bool {
        self.steady.contains(&(request.key, request.nth))
    }

    /// The requests of all branches, the usual ones first. A case names its request by the place in this list.
    pub fn recorded(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().chain(self.branches.values().flat_map(|path| &path.requests))
    }

    pub fn request(&self, at: usize) -> &Request {
        self.recorded().nth(at).expect("a case has got its place from the same list")
    }

    pub fn requests_of(&self, branch: Branch) -> &[Request] {
        self.branches.get(&branch).map_or(&self.requests, |path| &path.requests)
    }

    pub fn usual_in(&self, situation: Situation) -> &Usual {
        match (&self.repeated, self.branches.get(&situation.branch)) {
            (Some(Ok(usual)), _) if situation.orders == Orders::Repeated => usual,
            (_, Some(path)) => &path.usual,
            _ => &self.usual,
        }
    }

    /// The keys of the requests that get cases.
    pub fn keys_with_cases(&self) -> BTreeSet<u32> {
        let of_branches = self.branches.values().flat_map(|path| &path.requests);
        self.steady.iter().map(|(key, _)| *key).chain(of_branches.map(|it| it.key)).collect()
    }

    /// True if `--settle` has sent this request.
    pub fn is_of_settle(&self, request: &Request) -> bool {
        request.at > self.took && request.client == Client::Command
    }
}

/// Fails unless a run without a fault has placed exactly its order.
fn check(ctx: &Context, ran: &Ran) -> Res<()> {
    if ran.requests.len() >= REQUESTS_MAX {
        let why = format!("a sweep takes fewer than {} for one order", text::count(REQUESTS_MAX as u64));
        return Err(Fail::usage("the command sends too many requests", why)
            .next("move what prepares the data to --before"));
    }
    if let Some(failure) = ran.orders[0].exit.failure() {
        let fail = Fail::state("the command fails without any fault", format!("it {failure}"));
        return Err(fail
            .next(format!(
                "make it work first, with $PLAIT_ORDER and the variables of: {}",
                ctx.command("env")
            ))
            .next("if it works only once, reset its data with --before"));
    }
    if let Some(request) = ran.requests.iter().rfind(|it| !ran.is_quiet && it.kind != Kind::Setup) {
        return Err(never_rests(request));
    }
    ran.harm.as_ref().map(wrong_data).map_or(Ok(()), Err)
}

fn wrong_data(harm: &Harm) -> Fail {
    Fail::state("the data is wrong without any fault", &harm.clause)
        .next("--orders must return one row for each order, with the value of $PLAIT_ORDER in it")
        .next("each check must hold after an order")
        .next("if a worker stores the order, give it as --worker or --settle")
}

/// The requests that have named the order or changed something. A timer may have sent the others.
fn work(sample: &Sample) -> Names {
    let is_write =
        |it: &Request| it.is_stored && !it.is_poll && (it.service == Service::Sql || it.yields > 0);
    names(sample.ran.requests.iter().filter(|it| it.names_order || is_write(it)))
}

fn are_alike(samples: &[Sample]) -> bool {
    let of_data = |it: &Sample| names(it.ran.requests.iter().filter(|request| request.kind != Kind::Setup));
    samples[1..]
        .last_chunk::<RUNS_ALIKE>()
        .is_some_and(|last| last.iter().all(|it| of_data(it) == of_data(&last[0])))
}

impl Runner<'_> {
    async fn sample(&mut self, last: Option<&Sample>) -> Res<Sample> {
        let is_first = last.is_none();
        // The doors do not show when a client that passes them by has finished.
        let is_blind = last.is_some_and(|last| !last.ran.bypassed.is_empty());
        let orders = self.new_orders(Orders::One);
        self.prepare(Branch::Usual, &orders).await?;
        if let Some(broken) = self.broken(orders[0]).await? {
            return Err(Fail::state("a check fails before any order", broken.clause)
                .next("correct it, or prepare the data with --before"));
        }
        if is_first {
            self.gauge.survey(&self.naming).await?;
        }
        self.naming.functions = self.gauge.sql.functions().await?;
        self.teach().await?;

        let (mut ran, before) = self.perform(Branch::Usual, &orders, None).await?;
        if ran.successes() > 0 && (is_first || is_blind || self.baseline.works_later) {
            // If each run were watched for long, a slow heartbeat would seem to be a part of all.
            let expected = last.map(work).filter(|it| !it.is_empty());
            if let Err(restless) = self.watch_tail(&mut ran, is_first, expected.filter(|_| !is_blind)).await {
                // A broken check says more about a worker that repeats its job.
                return Err(self.broken(orders[0]).await?.as_ref().map_or(restless, wrong_data));
            }
        }
        if is_first {
            self.gauge.survey(&self.naming).await?;
        }
        ran.is_quiet = self.stage.await_quiet(QUIET).await?;
        ran.requests = self.stage.proxy.read().await?.requests;

        self.judge(&mut ran, &before).await?;
        let limit = if self.has_company().await? { self.options.wait_limit } else { Duration::ZERO };
        while ran.harm.as_ref().is_some_and(|harm| harm.damage != Damage::Doubled)
            && self.wait_on(&mut ran, limit).await?
        {
            self.judge(&mut ran, &before).await?;
        }

        self.stage.find_bypasses(&mut ran).await?;
        if is_first && self.has_leftovers() {
            self.baseline.doubts.push(
                "the command leaves a process running, which is killed; give that as --worker".to_owned(),
            );
        }
        self.baseline.works_later |=
            longest_pause(&ran, |_| true) > LATER || ran.requests.iter().any(|it| it.is_poll);
        self.close(&ran).await?;
        self.stage.workers.iter().try_for_each(|worker| worker.check())?;
        Ok(Sample { ran, before, after: self.gauge.now.clone() })
    }

    async fn samples(&mut self, step: &Step<'_>, mut triggers: Option<Rc<Triggers>>) -> Res<Vec<Sample>> {
        // Each connection of a pool that the sweep has closed may fail one run.
        let mut excuses = self.stage.proxy.look().await?.closed.min(EXCUSES_MAX);
        let mut samples: Vec<Sample> = Vec::new();
        let untouched = self.gauge.now.clone();
        loop {
            step.now(&format!("run {}", samples.len() + 1));
            let listening = self.listening_workers();
            let sample = self.sample(samples.last()).await;
            let has_failed = match &sample {
                Ok(sample) => matches!(sample.ran.orders[0].exit, Exit::Failed(_)) && excuses == 0,
                Err(fail) => fail.what == BEFORE_FAILS,
            };
            if has_failed && samples.is_empty() && self.await_listener(listening, step).await? {
                continue;
            }

            let sample = sample?;
            if matches!(sample.ran.orders[0].exit, Exit::Failed(_)) && sample.ran.is_quiet && excuses > 0 {
                excuses -= 1;
                continue;
            }
            check(self.ctx, &sample.ran)?;
            if let Some(triggers) = triggers.take() {
                self.gauge.check_complete()?;
                let first = Start { data: untouched.clone(), triggers: triggers.clone() };
                self.first_start = untouched.has_tables_of(&sample.after).then_some(first);
                self.start = Some(Start { data: sample.after.clone(), triggers });
            }
            samples.push(sample);

            // A new pattern may change the keys, so one more run must show them.
            let runs: Vec<&[Request]> = samples.iter().map(|it| &it.ran.requests[..]).collect();
            if samples.len() == RUNS_MAX || !self.naming.learn(&runs) && are_alike(&samples) {
                return Ok(samples);
            }
        }
    }

    /// Keeps the requests that each of these runs has sent. Their other writes get no case.
    fn learn_requests(&mut self, runs: &[&Ran]) {
        let (baseline, last) = (&mut self.baseline, runs[runs.len() - 1]);
        let all = || runs.iter().flat_map(|ran| &ran.requests);
        baseline.steady =
            runs.iter().fold(names(&last.requests), |steady, ran| &steady & &names(&ran.requests));

        let followed = names(all().filter(|it| it.has_follower));
        baseline.requests = last.requests.clone();
        baseline.requests.retain(|it| it.outcome != Outcome::Error("NOSCRIPT".to_owned()));
        baseline.requests.iter_mut().for_each(|it| it.has_follower = followed.contains(&(it.key, it.nth)));

        let is_further_poll =
            |it: &Request| (it.is_poll || it.yields == 0) && baseline.steady.contains(&(it.key, 1));
        let unsteady = all().filter(|it| has_effect(it) && !baseline.is_steady(it) && !is_further_poll(it));
        self.account.unsteady.extend(unsteady.map(|write| write.key));
    }

    fn learn_times(&mut self, runs: &[&Ran]) {
        let (baseline, last) = (&mut self.baseline, runs[runs.len() - 1]);
        let pause =
            runs.iter().map(|ran| longest_pause(ran, |it| baseline.is_steady(it))).max().unwrap_or_default();
        let end = last.requests.iter().filter(|it| baseline.is_steady(it)).map(|it| it.at).max();
        (baseline.took, baseline.span) = (last.took, end.unwrap_or_default().max(last.settled));
        baseline.silence = runs.iter().map(|ran| ran.silence()).min().unwrap_or_default();

        baseline.settle_works = self.options.settle.is_some()
            && last.requests.iter().any(|it| it.commits && baseline.is_of_settle(it));
        let is_worked_later =
            |it: &Request| it.commits && it.at > last.took + LATER && !baseline.is_of_settle(it);
        let was_seen = baseline.works_later || last.requests.iter().any(is_worked_later);
        let has_workers = was_seen || !self.stage.workers.is_empty();
        baseline.has_queue = was_seen || baseline.settle_works;
        baseline.works_later = has_workers || baseline.settle_works;

        baseline.quiet = if has_workers { LATER } else { QUIET + pause };
        baseline.quiet_after_fault = if was_seen { REACTION + pause * 3 / 2 } else { baseline.quiet };
        baseline.short_wait = SHORT_WAIT_MIN + 2 * baseline.span.max(pause);
    }

    /// `of_start` has the stores that the workers have written at their start, or keep their books in.
    fn learn_effect(&mut self, samples: &[Sample], of_start: BTreeSet<Store>) {
        let runs: Vec<&Ran> = samples.iter().map(|sample| &sample.ran).collect();
        self.baseline.usual = self.usual_of(&runs);
        // With `--orders`, the runs' own copies name no store.
        let copies = runs.iter().filter_map(|ran| self.gauge.copies.get(&ran.orders[0].number));
        self.baseline.usual.named.extend(copies.flat_map(Copies::keys).cloned());

        let is_of_orders = |store: &Store| runs.iter().all(|ran| ran.effect.stores().contains(store));
        self.gauge.background.stores.extend(of_start.into_iter().filter(|store| !is_of_orders(store)));
        self.baseline.expiring =
            self.gauge.now.expiring(&self.naming).into_iter().filter(is_of_orders).collect();

        for sample in samples {
            self.checker.add(self.effect(&[&sample.ran], &sample.before, &sample.after));
        }
    }

    /// Notes the ways in which the application has written where no failure can reach.
    async fn find_blind_spots(&mut self, runs: &[&Ran]) -> Res<()> {
        let (baseline, advice) = (&self.baseline, "let it connect as `plait env` says");
        let mut doubts = Vec::new();
        if baseline.requests.iter().all(|request| request.kind == Kind::Setup) {
            doubts.push(format!("no request of the command came through the proxies; {advice}"));
        } else if !baseline.requests.iter().any(|request| request.commits && baseline.is_steady(request)) {
            doubts.push(format!("no write that each run sends came through the proxies; {advice}, or reset its data with --before"));
        } else if self.checker.stores().next().is_none() && !self.has_rules() {
            doubts.push(
                "a run changes no data, so no harm could show; reset its data with --before, or give a check"
                    .to_owned(),
            );
        }

        // One run may meet somebody else's connection, and one may miss the application's.
        let ports: BTreeSet<&String> = runs.iter().flat_map(|ran| &ran.bypassed).collect();
        let runs_with = |port: &String| runs.iter().filter(|ran| ran.bypassed.contains(port)).count();
        let bypassed = ports.into_iter().filter(|port| runs_with(port) > 1);
        doubts
            .extend(bypassed.map(|port| format!("{port} was used, where no failure can be aimed; {advice}")));
        let stepwise = baseline.requests.iter().find(|request| request.commits_in_steps);
        doubts.extend(stepwise.map(|it| {
            format!("{} commits several times, and no failure can be aimed in between", code(&it.shape))
        }));
        if self.options.stale_reads
            && !self.options.lags_everywhere()
            && !baseline.requests.iter().any(|it| it.is_for_reader && it.kind == Kind::Read)
        {
            doubts.push("no read could be stale, because none came to the port for readers; send them to $PLAIT_SQL_READER, or add --like galera".to_owned());
        }
        for (is_asked, service, option) in [
            (self.options.late_commits, Service::Sql, "--late-commits"),
            (self.options.lost_writes, Service::Cache, "--lost-writes"),
        ] {
            let has_commit = baseline.requests.iter().any(|it| it.commits && it.service == service);
            if is_asked && !has_commit && self.options.rubric.is_none() {
                doubts.push(format!("{option} was not tried, because no such write came; leave it out, or connect as `plait env` says"));
            }
        }

        let may_write = |it: &Request, table: &str| {
            let is_unclear =
                it.change == Change::Opaque || it.shape.ends_with('…') || it.targets.concat().contains('?');
            it.kind == Kind::Write
                && it.service == Service::Sql
                && (is_unclear || it.shape.replace("``", "`").to_lowercase().contains(&table.to_lowercase()))
        };
        let tables = self
            .checker
            .stores()
            .filter(|it| it.area == Area::Table)
            .filter_map(|it| it.name.rsplit('.').next());
        let unwritten =
            tables.into_iter().find(|table| !baseline.requests.iter().any(|it| may_write(it, table)));
        if let Some(table) = unwritten.filter(|_| doubts.is_empty() && self.options.settle.is_none())
            && !self.gauge.sql.writes_indirectly().await?
        {
            doubts.push(format!(
                "each run changes {} by a way that no failure can be aimed at; {advice}",
                code(table)
            ));
        }

        let has_cache_write = baseline.requests.iter().any(|it| it.service == Service::Cache && it.commits);
        if let Some(keys) =
            self.checker.stores().find(|it| it.area == Area::Keys && !self.ignores(&it.rows()))
            && doubts.is_empty()
            && !has_cache_write
            && !baseline.has_queue
            && self.options.settle.is_none()
        {
            doubts
                .push(format!("each run changes the keys {}, past the proxies; {advice}", code(&keys.name)));
        }

        self.baseline.doubts.extend(doubts);
        Ok(())
    }

    /// Runs the command in a way that the baseline does not.
    pub async fn experiment(&mut self, branch: Branch, orders: &[u64]) -> Res<Ran> {
        let (mut ran, before) = self.perform(branch, orders, None).await?;
        ran.is_quiet = self.stage.await_quiet(self.baseline.quiet_after_fault).await?;
        ran.requests = self.stage.proxy.read().await?.requests;
        self.judge(&mut ran, &before).await?;
        self.close(&ran).await.map(|()| ran)
    }

    /// Sees whether the command works again without `--reset` and `--before`. Returns the first such run.
    async fn repeat_unprepared(&mut self) -> Res<Ran> {
        let mut first = None;
        for _ in 0..REPEATS {
            let orders = self.new_orders(Orders::One);
            let ran = self.experiment(Branch::Usual, &orders).await?;

            // A migration that is done has nothing left to write.
            let may_do_nothing =
                self.baseline.usual.copies.is_empty() && !self.baseline.works_later && !self.has_rules();
            let is_wrong = ran.harm.is_some() || ran.lacks_work && self.baseline.works_later;
            self.baseline.is_repeatable = ran.successes() > 0 && (may_do_nothing || !is_wrong);
            first.get_or_insert(ran);

            if !self.baseline.is_repeatable {
                // The data may be right only if `--before` has run as often as the command.
                self.prepare(Branch::Usual, &orders).await?;
                break;
            }
        }
        Ok(first.expect("there was a run"))
    }

    /// Starts the workers, and watches them idle. If that fails, they get a second chance with the tables that `--before` makes.
    async fn start_workers(&mut self) -> Res<BTreeSet<Store>> {
        let first = match self.watch_idle().await {
            Err(fail) if !self.stage.workers.is_empty() && self.options.before.is_some() => fail,
            watched => return watched,
        };

        self.stage.workers.iter().for_each(Worker::stop);
        let orders = self.new_orders(Orders::One);
        self.prepare(Branch::Usual, &orders).await.map_err(|_| first)?;
        self.stage.shell.end_leftovers();
        self.stage.proxy.take().await?;
        self.watch_idle().await
    }

    /// Starts the workers, and learns the background. Returns the stores of their start.
    pub async fn learn_idle(&mut self, step: &Step<'_>) -> Res<BTreeSet<Store>> {
        self.naming.tells_clients_apart = !self.stage.workers.is_empty() || self.options.settle.is_some();
        self.naming.functions = self.gauge.sql.functions().await?;
        self.teach().await?;
        step.now("watching the idle application");
        let of_start = self.start_workers().await?;
        self.baseline.works_later = !self.naming.background.is_empty();
        self.naming.tells_clients_apart |= self.baseline.works_later;
        self.teach().await.map(|()| of_start)
    }

    /// With `triggers`, the data is reset before each run after the first.
    pub async fn record(
        &mut self,
        step: &Step<'_>,
        triggers: Option<Rc<Triggers>>,
        of_start: BTreeSet<Store>,
    ) -> Res<()> {
        if self.subject.orders.is_some() {
            self.baseline.usual.copies = Copies::from([(Store::default(), 1)]);
        }

        let samples = self.samples(step, triggers).await?;
        let last = &samples[samples.len() - RUNS_ALIKE..];
        let runs: Vec<&Ran> = last.iter().map(|sample| &sample.ran).collect();
        self.learn_requests(&runs);
        self.learn_times(&runs);
        self.ends_with_command = !self.baseline.works_later;
        self.learn_effect(last, of_start);
        self.find_blind_spots(&runs).await?;

        self.baseline.is_repeatable = true;
        let next = if self.options.prepares() { Some(self.repeat_unprepared().await?) } else { None };
        if !self.has_rules() {
            let two = Situation::USUAL.with(Orders::Two);
            for _ in 0..PAIRS {
                self.take_reference(two).await?;
            }
            if self.checker.references(two) == 0 {
                self.baseline.doubts.push(
                    "no race is checked, because two orders in a row have failed; use --reset".to_owned(),
                );
            }
        }

        let first = &samples[0].ran;
        self.baseline.first_keys = first.requests.iter().map(|it| it.key).collect();
        self.learn_branches(first, next.as_ref()).await?;
        step.gives(&text::counted(self.baseline.requests.len() as u64, "request"));
        Ok(())
    }
}
