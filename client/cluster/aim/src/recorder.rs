//! The taps' side of a sweep: its orders, the record of a run, and the choice of the request that fails.

use crate::naming::{Naming, orders_in};
use crate::request::{Case, Client, Kind, Outcome, Request, Service};
use crate::turns::{Rota, Side, Turns};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Largest number of requests in the record of one run.
pub const REQUESTS_MAX: usize = 20_000;

/// What holds for a whole sweep.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The statement that each SQL session begins with.
    pub setup: String,
    /// The beginning of each order's name.
    pub mark: String,
    /// The longest delay of a late answer.
    pub late_by: Duration,
    /// The user and the password of the session that gives stale reads.
    pub login: [String; 2],
    /// True if a record has what reads return.
    #[serde(default)]
    pub keeps_values: bool,
    /// True if the replica lags for longer than a fixed pause or a few retries last.
    #[serde(default)]
    pub lags_long: bool,
    /// True if a read can be stale at any port, and not only at that for readers.
    pub lags_everywhere: bool,
    /// True if both orders of a race use one node. The second then has the higher ids, and commits them first.
    #[serde(default)]
    pub races_on_one_node: bool,
}

/// What is to happen in one run.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Plan {
    pub case: Option<Case>,
    /// True if the case's request is a poll.
    pub is_at_poll: bool,
    /// A second failure, for the next request with its key after the first one.
    #[serde(default)]
    pub sequel: Option<Case>,
    /// The numbers of the run's orders.
    pub orders: Vec<u64>,
    /// Delays each answer of the cache a little, to see whether the client waits for it.
    pub finds_pipelines: bool,
    pub turns: Option<Turns>,
}

/// A sweep's request to the doors. Each is answered with a [`Look`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Order {
    /// Begins a run, and asks for the [`Record`] of the one before it.
    Begin(Plan),
    Look,
    /// Asks for the record so far.
    Read,
    Learn(Naming),
    /// Lets the request that is held go on, or ends an outage.
    Release,
    /// Lets this operation go on.
    Turn(Side),
    /// Closes all connections of the cache. One that is held gets its answer first.
    FailOver,
    /// Lets the connections write again that a case has made read-only, and closes those that wait in silence.
    Writable,
}

/// The doors' state during a run. It ignores the background.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Look {
    pub requests: usize,
    /// The time for which the oldest request without an answer has waited. `None` if all have one.
    pub waiting: Option<Duration>,
    /// The time since the last request or answer.
    pub idle: Duration,
    /// True while a request waits for [`Order::Release`].
    pub is_held: bool,
    /// True for each side that waits for [`Order::Turn`].
    pub parked: [bool; 2],
    /// The number of connections that the sweep's beginning has closed.
    pub closed: usize,
    /// The numbers of the open connections.
    pub open: BTreeSet<u64>,
    /// The number of connections that each worker has made.
    pub connects: BTreeMap<u8, u64>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Record {
    /// It ends at [`REQUESTS_MAX`].
    pub requests: Vec<Request>,
    /// The reasons why connections are not read, each with their number. They count from the sweep's beginning.
    pub unread: BTreeMap<String, u64>,
    /// The ports from which the doors have connected to nodes, during this run.
    pub ports: BTreeSet<u16>,
}

/// The number of a run, and an index in its record.
pub(crate) type Place = (u64, usize);

pub(crate) struct Recorder {
    pub settings: Settings,
    pub naming: Naming,
    pub plan: Plan,
    pub record: Record,
    pub run: u64,
    pub rota: Option<Rota>,
    /// True while the first run of a race is held.
    pub is_racing: bool,
    /// True from a write that is to be lost until the failover. No other client of the cache may learn of it.
    pub is_losing_write: bool,
    /// The connection whose commit has not landed yet, although its client is gone.
    pub late_commit: Option<u64>,
    /// How often all connections of SQL, and of the cache, were closed.
    pub failovers: [u64; 2],
    /// The service that takes no connection until [`Order::Release`].
    pub away: Option<Service>,
    /// The SQL connections up to this number refuse writes.
    pub read_only_up_to: u64,
    /// The connections of SQL, and of the cache, up to this number get no answer.
    pub silent_up_to: [u64; 2],
    /// Its times and its number of requests are filled in when it is asked for.
    pub look: Look,
    /// The connections whose request has no answer yet, each with the time at which it came.
    pub waiting: BTreeMap<u64, Instant>,
    pub began: Instant,
    last_active: Instant,
    /// How often each key has come in this run, from each side.
    counts: BTreeMap<(Side, u32), u32>,
    /// The orders of all cases so far, and those that were placed twice.
    faulted: BTreeSet<u64>,
}

impl Recorder {
    pub fn new(settings: Settings, closed: usize) -> Recorder {
        Recorder {
            settings,
            naming: Naming::default(),
            plan: Plan::default(),
            record: Record::default(),
            run: 0,
            rota: None,
            is_racing: false,
            is_losing_write: false,
            late_commit: None,
            failovers: [0; 2],
            away: None,
            read_only_up_to: 0,
            silent_up_to: [0; 2],
            look: Look { closed, ..Look::default() },
            waiting: BTreeMap::new(),
            began: Instant::now(),
            last_active: Instant::now(),
            counts: BTreeMap::new(),
            faulted: BTreeSet::new(),
        }
    }

    pub fn obey(&mut self, order: Order) -> (Look, Record) {
        let mut record = Record { unread: self.record.unread.clone(), ..Record::default() };
        match order {
            Order::Look => {}
            Order::Writable => {
                // The requests that have waited fail now, and may be retried.
                if self.silent_up_to != [0; 2] {
                    self.last_active = Instant::now();
                }
                (self.read_only_up_to, self.silent_up_to) = Default::default();
            }
            Order::Read => record = self.record.clone(),
            Order::Learn(naming) => self.naming = naming,
            Order::Release => {
                (self.look.is_held, self.is_racing, self.last_active) = (false, false, Instant::now());
                self.away = None;
            }
            Order::Turn(side) => {
                self.rota.iter_mut().for_each(|rota| rota.give_turn(side));
                self.last_active = Instant::now();
            }
            Order::FailOver => {
                self.failovers[Service::Cache as usize] += 1;
                self.is_losing_write = false;
            }
            Order::Begin(plan) => {
                std::mem::swap(&mut record, &mut self.record);
                let is_repeat = matches!(plan.orders[..], [first, second] if first == second);
                self.faulted.extend(plan.orders.iter().filter(|_| plan.case.is_some() || is_repeat));
                (self.run, self.began, self.plan) = (self.run + 1, Instant::now(), plan);
                self.rota = self.plan.turns.take().map(Rota::new);
                (self.look.is_held, self.is_racing) = (false, false);
                self.is_losing_write = false;
                self.away = None;
                self.counts.clear();
            }
        }

        let look = Look {
            requests: self.record.requests.len(),
            waiting: self.waiting.values().min().map(Instant::elapsed),
            idle: self.last_active.elapsed(),
            parked: self.rota.as_ref().map(|rota| rota.parked).unwrap_or_default(),
            ..self.look.clone()
        };
        (look, record)
    }

    fn find_order(&self, request: &mut Request, bytes: &[u8]) {
        let Some(order) = orders_in(bytes, &self.settings.mark).max() else { return };
        request.names_order = true;
        request.is_delayed = self.faulted.contains(&order) && !self.plan.orders.contains(&order);
    }

    /// Gives the request the run's failure, if it is the one and the failure `may_begin` now.
    fn choose(&mut self, request: &mut Request, may_begin: impl Fn(&Case) -> bool) {
        // The poll that gets a run's work may have been sent before the run. Then the next one fails.
        let nth = self.counts.get(&(request.side, request.key)).unwrap_or(&0) + 1;
        let is_due = |case: &mut Case| case.key == request.key && case.nth <= nth && may_begin(case);
        if !request.is_delayed {
            request.failure = self.plan.case.take_if(is_due).map(|case| case.failure);
        }
        if request.failure.is_some() && self.plan.sequel.is_some() {
            self.plan.case = self.plan.sequel.take();
        }
    }

    fn note(&mut self, request: &mut Request) -> Option<Place> {
        if self.record.requests.len() >= REQUESTS_MAX {
            return None;
        }

        request.side = self.rota.as_ref().map(|rota| rota.turns.turn).unwrap_or_default();
        request.sent = self.began.elapsed();
        let count = self.counts.entry((request.side, request.key)).or_default();
        *count += u32::from(!request.is_delayed);
        (request.nth, request.is_of_second_run, request.at) = (*count, self.is_racing, self.began.elapsed());
        self.record.requests.push(request.clone());
        Some((self.run, self.record.requests.len() - 1))
    }

    /// Records a request, unless only its answer can tell whether it is background.
    /// `is_working` is true if an earlier request of its transaction was recorded.
    pub fn arrive(&mut self, request: &mut Request, bytes: &[u8], is_working: bool) -> Option<Place> {
        self.find_order(request, bytes);
        let is_habit = self.naming.is_habit(request);
        request.is_poll |=
            is_habit && !is_working && !request.names_order && request.client != Client::Command;

        let (is_poll, is_at_poll) = (request.is_poll, self.plan.is_at_poll);
        self.choose(request, |case| !is_poll || is_at_poll && !case.failure.follows_answer());
        if is_poll && request.failure.is_none() {
            return None;
        }

        if !is_poll {
            self.waiting.insert(request.connection, Instant::now());
        }
        self.note(request)
    }

    /// Completes the record of a request. A poll that has got work is recorded now, and may get its failure.
    pub fn answered(
        &mut self,
        request: &mut Request,
        mut place: Option<Place>,
        answer: &[u8],
    ) -> Option<Place> {
        self.waiting.remove(&request.connection);
        if request.is_poll && place.is_none() {
            if request.yields == 0 || self.naming.background.contains(&request.habit()) {
                return None;
            }
            self.find_order(request, answer);
            self.choose(request, |case| case.failure.follows_answer());
            place = self.note(request);
        }

        request.at = self.began.elapsed();
        request.was_blocked |= request.is_of_second_run && !self.is_racing;
        *self.at(place?)? = request.clone();
        if request.kind != Kind::Setup {
            self.last_active = Instant::now();
        }
        // The driver now sends the script's text, and that is the same request.
        if matches!(&request.outcome, Outcome::Error(word) if word == "NOSCRIPT") {
            self.counts
                .entry((request.side, request.key))
                .and_modify(|count| *count = count.saturating_sub(1));
        }
        place
    }

    /// Notes that a connection's answer is no longer withheld.
    pub fn resume(&mut self, connection: u64) {
        self.waiting.remove(&connection);
        self.last_active = Instant::now();
    }

    /// A request of the present run.
    pub fn at(&mut self, (run, index): Place) -> Option<&mut Request> {
        self.record.requests.get_mut(index).filter(|_| run == self.run)
    }
}
