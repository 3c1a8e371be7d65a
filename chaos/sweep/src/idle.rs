//! Watches the application while no command runs. What it keeps sending then is *background*, and gets no failure.

use crate::baseline::{Names, names};
use crate::check::{Area, Store};
use crate::data::keyspace;
use crate::runs::{Ran, Runner};
use crate::stage::QUIET;
use crate::trace::{code, targets};
use plait_control::aim::{Change, Client, Kind, REQUESTS_MAX, Request, Service};
use plait_control::context::Step;
use plait_control::fail::{Fail, Res};
use plait_control::process::mark::COMMAND;
use plait_control::text;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Without a sign of a server or a worker, the doors are watched for this time before the first run, and for `LINGER` after it.
const LISTEN: Duration = Duration::from_millis(300);
pub(crate) const LINGER: Duration = Duration::from_secs(1);
/// With one, they are watched until nothing new has come for this time. Some workers poll every three seconds.
pub(crate) const WINDOW: Duration = Duration::from_millis(3500);
/// A worker that writes at its start, or that the user has started, may have a heartbeat, and is watched for this time.
/// Many beat every five seconds.
const HEARTBEAT: Duration = Duration::from_millis(5500);
/// The first runs wait so long for workers that have done nothing yet, and for processes that the command has left.
const SILENT_MAX: Duration = Duration::from_secs(10);
/// The application must come to rest within this time.
const REST_MAX: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// A request after the command is a poll if it has come so often.
const REPEATS_MIN: usize = 3;

/// True for a request that no idle application sends.
fn is_work(request: &Request) -> bool {
    request.is_stored && (request.change == Change::Adds || request.is_poll || request.names_order)
}

/// True for a write with which an idle application keeps its statistics or its status, even if it has changed nothing yet.
fn is_bookkeeping(request: &Request) -> bool {
    let is_of_that_kind = request.change == Change::Accumulates || matches!(&*request.verb, "DEL" | "UNLINK");
    request.service == Service::Cache && !request.is_poll && is_of_that_kind
}

/// The words with which the `last` idle requests call each script. `calls` counts each form with its words since the start.
fn idle_words(last: &[Request], calls: &BTreeMap<(u32, u32), usize>) -> BTreeMap<u32, BTreeSet<u32>> {
    let mut words: BTreeMap<u32, BTreeSet<u32>> = BTreeMap::new();
    for call in last.iter().filter(|it| it.script.is_some()) {
        words.entry(call.form).or_default().insert(call.script_words);
    }

    // Words that have come only once may be random.
    words.retain(|form, all| all.iter().any(|it| calls[&(*form, *it)] > 1));
    words
}

pub(crate) fn never_rests(request: &Request) -> Fail {
    let (what, next) = match request.client {
        Client::Worker(_) => ("a worker never rests", "empty its queue, and turn its periodic jobs off"),
        _ => ("another client uses the proxies", "stop that client, or let it finish its work"),
    };
    let why = format!(
        "{} came while no command ran, again and again; a sweep would take it for the command's",
        code(&request.shape)
    );
    Fail::state(what, why).next(next).next("or give the sweep a cluster of its own, with `plait run`")
}

impl Runner<'_> {
    fn rest_limit(&self) -> Duration {
        REST_MAX.min(self.options.wait_limit).max(2 * WINDOW)
    }

    /// True if a process of the application outlives the command.
    pub async fn has_company(&self) -> Res<bool> {
        let look = self.stage.proxy.look().await?;
        Ok(!self.stage.workers.is_empty() || !look.open.is_empty() || !self.naming.background.is_empty())
    }

    /// The time for which later requests are awaited.
    pub async fn window(&self) -> Res<Duration> {
        Ok(if self.has_company().await? { WINDOW } else { LINGER })
    }

    pub fn has_leftovers(&self) -> bool {
        self.stage.shell.mark().find().iter().any(|(_, role)| *role == COMMAND)
    }

    pub fn listening_workers(&self) -> usize {
        self.stage.workers.iter().filter(|worker| worker.listens()).count()
    }

    /// Waits until more than `before` workers listen, because a server may connect long before that.
    /// Returns false if none has begun to within the time for a start.
    pub async fn await_listener(&mut self, before: usize, step: &Step<'_>) -> Res<bool> {
        let began = Instant::now();
        step.now("the first order has failed; waiting for a worker to open its port (--command-limit)");

        while self.listening_workers() <= before {
            if before == self.stage.workers.len() || began.elapsed() >= self.options.command_limit {
                return Ok(false);
            }
            self.stage.workers.iter().try_for_each(|worker| worker.check())?;
            sleep(LOOK_EVERY).await;
        }

        let requests = self.stage.proxy.take().await?.requests;
        self.account.enter_idle(requests.iter().filter(|it| matches!(it.client, Client::Worker(_))));
        Ok(true)
    }

    /// The keys that workers create with these first requests. One that had data `before` is the user's, and is left out.
    fn set_up_keys(&self, requests: &[Request], before: &keyspace::Keyspace) -> BTreeSet<keyspace::Name> {
        let of_workers = requests
            .iter()
            .filter(|it| it.service == Service::Cache && matches!(it.client, Client::Worker(_)));
        let names =
            of_workers.flat_map(|it| it.targets.iter().map(|key| (it.database, key.clone().into_bytes())));
        let lasts = |name: &_| self.gauge.now.keys.get(name).is_some_and(|key| key.expires_ms == 0);
        names.filter(lasts).filter(|name| before.get(name).is_none_or(|key| key.is_empty())).collect()
    }

    /// Starts the workers, and learns the background. Returns the keys and files that they have made at their start,
    /// and the keys of their bookkeeping.
    pub async fn watch_idle(&mut self) -> Res<BTreeSet<Store>> {
        self.gauge.survey(&self.naming).await?;
        let first = self.gauge.now.clone();

        let proxy = &self.stage.proxy;
        for worker in &self.stage.workers {
            worker.start(proxy).await?;
            worker.await_start(proxy).await?;
        }
        sleep(LISTEN).await;
        let look = proxy.look().await?;
        if look.requests + look.closed + look.open.len() + self.stage.workers.len() == 0 {
            return Ok(BTreeSet::new());
        }

        let (began, mut seen) = (Instant::now(), BTreeSet::new());
        let mut window = LINGER;
        let mut calls: BTreeMap<(u32, u32), usize> = BTreeMap::new();
        for round in 0.. {
            let before = self.gauge.now.clone();
            sleep(window).await;
            self.stage.workers.iter().try_for_each(|worker| worker.check())?;
            let requests = proxy.take().await?.requests;
            self.gauge.read(&requests, &self.naming).await?;

            if round == 0 {
                self.baseline.set_up_keys = self.set_up_keys(&requests, &first.keys);
            }

            let may_beat = round == 0 && requests.iter().any(|it| it.is_stored)
                || self.stage.workers.is_empty() && requests.iter().any(|it| it.is_poll);
            window = window.max(if may_beat { HEARTBEAT } else { WINDOW });

            // A slow poll may not come again in the last round.
            if !requests.iter().any(is_work) {
                self.naming.background.extend(
                    requests.iter().filter(|it| it.yields == 0 && it.kind != Kind::Setup).map(Request::habit),
                );
            }
            self.account.enter_idle(requests.iter().filter(|it| matches!(it.client, Client::Worker(_))));

            for call in requests.iter().filter(|it| it.script.is_some()) {
                *calls.entry((call.form, call.script_words)).or_default() += 1;
            }

            let of_data = || requests.iter().filter(|it| it.kind != Kind::Setup);
            match of_data().filter(|it| seen.insert(it.habit()) || is_work(it)).collect::<Vec<_>>().pop() {
                Some(new) if round > 1 && began.elapsed() > self.rest_limit() => {
                    return Err(never_rests(new));
                }
                None if round > 0 => {
                    self.naming.background.extend(of_data().map(Request::habit));
                    self.naming.idle_words = idle_words(&requests, &calls);
                    for change in self.gauge.now.changes_since(&before, &self.naming) {
                        self.gauge.background.add(change);
                    }

                    let made =
                        before.changes_since(&first, &self.naming).into_iter().filter(|it| it.new.is_some());
                    let books = requests.iter().filter(|it| is_bookkeeping(it));
                    return Ok(made
                        .map(|it| it.store)
                        .chain(books.flat_map(|it| targets(it, &self.naming)))
                        .filter(|it| matches!(it.area, Area::Keys | Area::Files))
                        .collect());
                }
                _ => {}
            }
        }
        unreachable!("the rounds have a limit")
    }

    /// Waits after one of the first runs until nothing new has come for a while, and learns the polls that go on.
    /// The wait is short once the run has sent all requests that are `expected`.
    pub async fn watch_tail(&mut self, ran: &mut Ran, is_first: bool, expected: Option<Names>) -> Res<()> {
        sleep(QUIET).await;
        let (began, window) = (Instant::now(), self.window().await?);
        loop {
            sleep(LOOK_EVERY).await;
            ran.requests = self.stage.proxy.read().await?.requests;
            let (mut repeats, mut news) = (BTreeMap::<_, (usize, &Request)>::new(), None);
            for request in ran.requests.iter().filter(|it| it.at > ran.settled && it.kind != Kind::Setup) {
                let (count, last) = repeats.entry(request.habit()).or_insert((0, request));
                (*count, *last) = (*count + 1, request);
                news = Some(request).filter(|it| *count == 1 || is_work(it)).or(news);
            }

            let now = ran.settled + began.elapsed();
            let has_worked = |number| {
                ran.requests.iter().any(|it| it.client == Client::Worker(number) && it.kind != Kind::Setup)
            };
            let expects_more =
                self.has_leftovers() || is_first && !(1..=self.stage.workers.len() as u8).all(has_worked);
            let calm = now.saturating_sub(news.map_or(ran.settled, |it| it.at));
            let is_whole = expected.as_ref().is_some_and(|it| it.is_subset(&names(&ran.requests)));
            if is_whole && !expects_more && calm >= LISTEN {
                return Ok(());
            }
            if calm >= if expects_more { SILENT_MAX.min(self.options.wait_limit) } else { window }
                || ran.requests.len() >= REQUESTS_MAX
            {
                let is_poll = |count: usize, it: &Request| {
                    count >= REPEATS_MIN
                        && it.at + window / 2 > now
                        && !it.names_order
                        && (!it.is_stored || it.yields == 0)
                };
                for (_, poll) in repeats.into_values().filter(|(count, it)| is_poll(*count, it)) {
                    self.naming.background.insert(poll.habit());
                    self.naming.idle_words.entry(poll.form).and_modify(|it| it.extend([poll.script_words]));
                    self.account.enter_idle([poll]);
                }
                return self.teach().await;
            }
            if let Some(request) = news.filter(|it| it.at > ran.settled + self.rest_limit()) {
                return Err(never_rests(request)
                    .leaving(&format!("The sweep has waited for {}.", text::span(began.elapsed()))));
            }
        }
    }
}
