//! One tapped connection. It makes the failures that are the same in both protocols.

use crate::link::{Ending, Link, Step};
use crate::recorder::{Order, Place, Recorder};
use crate::request::{Change, Client, Failure, Kind, Outcome, Request, Service};
use crate::taps::{Fired, LATE_BY, Taps};
use crate::turns::Rota;
use std::pin::Pin;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// A refusing node keeps its connections for this time. The front door closes those of a real one as soon.
const REFUSING_MAX: Duration = Duration::from_secs(1);
/// A driver may write each command of a pipeline by itself. The next one is expected within this time.
const FOLLOWER_MAX: Duration = Duration::from_millis(3);
/// Answers with more rows or values than this are not told apart.
const YIELDS_MAX: u64 = 4;

/// Tells the supervisor of a fault that has fired. It kills the node if that is the fault.
type Teller<'a> = Box<dyn Fn(Fired) -> Pin<Box<dyn Future<Output = ()> + 'a>> + 'a>;

/// Where a connection comes from.
#[derive(Debug, Clone, Copy)]
pub struct Origin {
    pub service: Service,
    pub client: Client,
    pub is_for_reader: bool,
    /// The door's own end of its connection to the node.
    pub port: u16,
}

/// What a tap has read from an answer.
#[derive(Default)]
pub(crate) struct Answered<'a> {
    pub outcome: Outcome,
    pub is_deadlock: bool,
    pub commits: bool,
    pub yields: u64,
    /// True if the request's transaction goes on.
    pub is_open: bool,
    pub bytes: &'a [u8],
    pub returned: Option<String>,
}

#[derive(Default)]
struct Transaction {
    first_write: Option<Request>,
    /// Its recorded writes that have changed something.
    writes: Vec<Place>,
    /// True if it belongs to a run, and not to the background.
    is_working: bool,
    is_delayed: bool,
}

pub struct Connection<'a> {
    pub(crate) taps: &'a Taps,
    pub(crate) origin: Origin,
    pub(crate) number: u64,
    tell: Teller<'a>,
    /// The request without an answer, and its place in the sweep's record.
    pending: Option<(Request, Option<Place>)>,
    transaction: Transaction,
    fired: Option<Fired>,
    /// The time from which it refuses, and the sweep's run at that time.
    refuses: Option<(Instant, Option<u64>)>,
    /// The sweep's count of failovers when it was opened.
    failovers: Option<u64>,
    /// True after an aimed fault of that kind.
    is_read_only: bool,
}

impl<'a> Connection<'a> {
    pub fn new(taps: &'a Taps, origin: Origin, tell: Teller<'a>) -> Connection<'a> {
        taps.connections.update(|count| count + 1);
        let number = taps.connections.get();
        let failovers = taps.in_sweep(|sweep| {
            sweep.record.ports.insert(origin.port);
            sweep.look.open.insert(number);
            if let Client::Worker(worker) = origin.client {
                *sweep.look.connects.entry(worker).or_default() += 1;
            }
            sweep.failovers[origin.service as usize]
        });

        let transaction = Transaction::default();
        Connection {
            taps,
            origin,
            number,
            tell,
            pending: None,
            transaction,
            fired: None,
            refuses: None,
            failovers,
            is_read_only: false,
        }
    }

    pub(crate) fn is_refusing(&self) -> bool {
        self.refuses.is_some()
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.taps.in_sweep(|sweep| self.number <= sweep.read_only_up_to).unwrap_or(self.is_read_only)
    }

    /// True if the answer to a request of this kind is to be recorded.
    pub(crate) fn keeps_answer(&self, kind: Kind) -> bool {
        matches!(kind, Kind::Read | Kind::LockingRead)
            && self.taps.in_sweep(|it| it.settings.keeps_values) == Some(true)
    }

    fn run(&self) -> Option<u64> {
        self.taps.in_sweep(|sweep| sweep.run)
    }

    /// True during an outage of its service. The connection was accepted just before that.
    pub(crate) fn is_away(&self) -> bool {
        self.taps.is_away(self.origin.service)
    }

    fn has_failed_over(&self) -> bool {
        self.taps.in_sweep(|sweep| sweep.failovers[self.origin.service as usize]) != self.failovers
    }

    /// Closes all connections of its service, and lets no new one in until the sweep says so.
    fn begin_outage(&self) {
        self.taps.in_sweep(|sweep| {
            sweep.failovers[self.origin.service as usize] += 1;
            sweep.away = Some(self.origin.service);
            sweep.look.is_held = true;
        });
        self.taps.wake();
    }

    fn is_silent(&self) -> bool {
        let last = self.taps.in_sweep(|sweep| sweep.silent_up_to[self.origin.service as usize]);
        last.is_some_and(|last| self.number <= last)
    }

    /// Ends the session as a dead host would, and tells the client nothing until it leaves or its case ends.
    async fn check_silence(&mut self, link: &mut Link<'_>) -> Step<()> {
        if !self.is_silent() {
            return Ok(());
        }

        self.taps.in_sweep(|sweep| sweep.resume(self.number));
        link.leave_node().await;
        let has_left = tokio::select! {
            has_left = link.client_leaves_within(Duration::MAX) => has_left,
            () = self.taps.until(|| !self.is_silent()) => false,
        };
        self.pending.iter_mut().for_each(|(request, _)| request.has_timed_out = has_left);
        Err(Ending::Closed)
    }

    /// Ends when the connection is to be closed, after a failover or a refusal. The next run must not meet a refusal.
    pub(crate) async fn is_over(&self) {
        let Some((since, run)) = self.refuses else {
            return self.taps.until(|| self.has_failed_over()).await;
        };
        tokio::select! {
            () = sleep_until(since + REFUSING_MAX) => {}
            () = self.taps.until(|| self.run() != run) => {}
        }
    }

    /// Waits until the sweep has done its part of a failure.
    async fn hold(&self, failure: Failure) {
        let waited = self.taps.in_sweep(|sweep| {
            (sweep.look.is_held, sweep.is_racing) = (true, failure.is_race());
            sweep.is_losing_write = failure == Failure::WriteLost;
            sweep.waiting.remove(&self.number)
        });
        self.taps.until(|| self.taps.in_sweep(|sweep| sweep.look.is_held) != Some(true)).await;

        if waited.flatten().is_some() {
            self.taps.in_sweep(|sweep| sweep.waiting.insert(self.number, Instant::now()));
        }
    }

    /// Waits until the pending request's operation has its turn again, if it `gives_way` now.
    /// Returns that request then, and the time of its run.
    async fn park(&mut self, gives_way: fn(&mut Rota, &Request) -> bool) -> Option<(&mut Request, Duration)> {
        let (request, place) = self.pending.as_mut()?;
        let (taps, number, side, (run, _)) = (self.taps, self.number, request.side.at(), (*place)?);
        taps.in_sweep(|sweep| {
            let rota = sweep.rota.as_mut().filter(|_| sweep.run == run)?;
            gives_way(rota, request).then(|| rota.parked[side] = true)?;
            sweep.waiting.remove(&number);
            Some(())
        })??;

        let is_parked =
            |sweep: &mut Recorder| sweep.run == run && sweep.rota.as_ref().is_some_and(|it| it.parked[side]);
        taps.until(|| taps.in_sweep(is_parked) != Some(true)).await;
        let now = taps.in_sweep(|sweep| {
            sweep.waiting.insert(number, Instant::now());
            sweep.began.elapsed()
        })?;
        Some((request, now))
    }

    /// Lets a late commit land before this request, if that writes or locks.
    async fn await_late_commit(&self, request: &Request) {
        let is_pending = || self.taps.in_sweep(|sweep| sweep.late_commit).flatten().is_some();
        let may_wait = matches!(request.kind, Kind::Lock | Kind::LockingRead | Kind::Write);
        if request.service == Service::Sql && may_wait && is_pending() {
            self.taps.obey(Order::Release);
            self.taps.until(|| !is_pending()).await;
        }
    }

    /// Notes a request, and returns the failure that it is to get. An aim looks at its `text`.
    pub(crate) async fn arrive(
        &mut self,
        link: &mut Link<'_>,
        mut request: Request,
        text: &str,
        bytes: &[u8],
    ) -> Step<Option<Failure>> {
        self.check_silence(link).await?;
        self.await_late_commit(&request).await;

        (request.connection, request.client) = (self.number, self.origin.client);
        (request.is_for_reader, request.is_delayed) =
            (self.origin.is_for_reader, self.transaction.is_delayed);
        let place = self.taps.in_sweep(|sweep| {
            sweep.naming.identify(&mut request, self.transaction.first_write.as_ref());
            sweep.arrive(&mut request, bytes, self.transaction.is_working)
        });
        if place.is_none() {
            self.fired = self.taps.take_aim(&request, text);
            request.failure = self.fired.as_ref().map(|fired| fired.failure);
        }

        let failure = request.failure;
        self.pending = Some((request, place.flatten()));
        if let Some((request, now)) = self.park(Rota::stops).await {
            request.sent = now;
        }
        if let Some(hold) = self.fired.take_if(|fired| fired.failure == Failure::Hold) {
            (self.tell)(hold.clone()).await;
            self.taps.until_released(&hold.id).await;
        }

        match failure {
            Some(Failure::RequestLost) => return Err(Ending::Closed),
            Some(Failure::Outage) => self.begin_outage(),
            Some(Failure::Silent) => {
                let service = self.origin.service as usize;
                self.taps.in_sweep(|sweep| sweep.silent_up_to[service] = self.taps.connections.get());
                self.check_silence(link).await?;
            }
            Some(Failure::PipelineLost) => link.mute(),
            Some(Failure::Refused) => self.refuses = Some((Instant::now(), self.run())),
            Some(Failure::ReadOnly) => {
                self.is_read_only = true;
                self.taps.in_sweep(|sweep| sweep.read_only_up_to = self.taps.connections.get());
            }
            Some(held @ (Failure::WriteLost | Failure::CacheRestart)) => self.hold(held).await,
            Some(race) if race.is_race() => {
                self.hold(race).await;
                let has_left = link.client_leaves_within(Duration::ZERO).await;
                self.pending.iter_mut().for_each(|(request, _)| request.has_timed_out = has_left);
            }
            Some(Failure::CommitLate) => {
                link.drop_client().await;
                self.taps.in_sweep(|sweep| sweep.late_commit = Some(self.number));
                self.hold(Failure::CommitLate).await;
            }
            _ => {}
        }
        if self.has_failed_over() { Err(Ending::Closed) } else { Ok(failure) }
    }

    /// Marks the writes of a transaction as stored when it commits.
    fn follow_transaction(&mut self, request: &Request, place: Option<Place>, is_open: bool) {
        let transaction = &mut self.transaction;
        transaction.is_working |= place.is_some() && request.kind > Kind::Rollback;
        transaction.is_delayed = request.is_delayed;
        if (request.kind == Kind::Write || request.publishes())
            && (request.outcome == Outcome::Done || request.commits)
        {
            let is_counted =
                request.service == Service::Sql && !matches!(request.change, Change::Schema | Change::Opaque);
            transaction.first_write.get_or_insert_with(|| request.clone());
            transaction.writes.extend(place.filter(|_| request.yields > 0 || !is_counted));
        }

        if request.commits && !is_open {
            for place in &transaction.writes {
                self.taps.in_sweep(|sweep| sweep.at(*place).map(|write| write.is_stored = true));
            }
        }
        if !is_open {
            *transaction = Transaction::default();
        }
    }

    async fn note_answer(
        &mut self,
        answer: &Answered<'_>,
        has_follower: bool,
    ) -> (Option<Failure>, Option<Place>) {
        if let Some(fired) = self.fired.take() {
            (self.tell)(fired).await;
        }
        let Some((mut request, place)) = self.pending.take() else { return (None, None) };

        (request.outcome, request.commits) = (answer.outcome.clone(), answer.commits);
        request.returned.clone_from(&answer.returned);
        request.is_deadlock = answer.is_deadlock;
        (request.yields, request.has_follower) = (answer.yields.min(YIELDS_MAX) as u8, has_follower);
        let place = self.taps.in_sweep(|sweep| sweep.answered(&mut request, place, answer.bytes)).flatten();
        self.follow_transaction(&request, place, answer.is_open);
        (request.failure, place)
    }

    /// Withholds an answer until the client leaves, or the limit passes.
    async fn delay(&self, link: &mut Link<'_>, place: Option<Place>) {
        let limit = self.taps.in_sweep(|sweep| {
            sweep.waiting.insert(self.number, Instant::now());
            sweep.settings.late_by
        });
        let has_left = link.client_leaves_within(limit.unwrap_or(LATE_BY)).await;

        self.taps.in_sweep(|sweep| {
            sweep.resume(self.number);
            place.and_then(|place| sweep.at(place)).map(|request| request.has_timed_out = has_left)
        });
    }

    /// Notes the end of the request, and returns its failure. Call it before the client gets the answer.
    pub(crate) async fn answered(
        &mut self,
        link: &mut Link<'_>,
        answer: Answered<'_>,
    ) -> Step<Option<Failure>> {
        if self.origin.service == Service::Cache
            && self.taps.in_sweep(|sweep| sweep.plan.finds_pipelines) == Some(true)
        {
            link.await_follower(FOLLOWER_MAX).await;
        }

        if let Some((request, _)) = self.park(|rota, request| rota.turns.turn != request.side).await {
            request.was_blocked = true;
        }

        let (failure, place) = self.note_answer(&answer, !link.from_client.rest().is_empty()).await;
        self.check_silence(link).await?;

        let is_losing_write = || self.taps.in_sweep(|sweep| sweep.is_losing_write) == Some(true);
        match failure {
            Some(held @ (Failure::Crash | Failure::WriteLost)) => self.hold(held).await,
            Some(Failure::AnswerLate) => self.delay(link, place).await,
            None if self.origin.service == Service::Cache && is_losing_write() => {
                self.taps.until(|| !is_losing_write()).await;
                return Err(Ending::Closed);
            }
            _ => {}
        }
        if matches!(
            failure,
            Some(Failure::AnswerLost | Failure::Crash | Failure::CommitLate | Failure::KillBeforeReply)
        ) {
            Err(Ending::Closed)
        } else {
            Ok(failure)
        }
    }

    /// Call it when the client has the answer to a request with this failure.
    pub(crate) fn delivered(failure: Option<Failure>) -> Step<()> {
        if failure == Some(Failure::Dropped) { Err(Ending::Closed) } else { Ok(()) }
    }

    /// Tells the sweep that it can't vouch for this connection.
    pub(crate) fn doubt(&self, why: &str) {
        self.taps.in_sweep(|sweep| *sweep.record.unread.entry(why.to_owned()).or_default() += 1);
    }

    pub(crate) async fn end(mut self, ending: Ending) {
        // The server may run a request whose client has not waited for the answer.
        let commits =
            ending == Ending::ClientLeft && self.pending.as_ref().is_some_and(|(it, _)| it.may_commit);
        self.note_answer(&Answered { commits, ..Answered::default() }, false).await;
        if let Ending::Unread(Some(why)) = ending {
            self.doubt(why);
        }
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        let landed = self.taps.in_sweep(|sweep| {
            sweep.waiting.remove(&self.number);
            sweep.look.open.remove(&self.number);
            sweep.late_commit.take_if(|it| *it == self.number)
        });
        if landed.flatten().is_some() {
            self.taps.wake();
        }
    }
}
