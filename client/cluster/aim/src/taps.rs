//! The state that all taps of a cluster share. It decides which request fails, and records the runs of a sweep.

use crate::link::Ending;
use crate::request::{Case, Failure, Kind, Outcome, Request, Service};
use serde::{Deserialize, Serialize};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::pin::Pin;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Largest number of requests in the record of one run.
pub const REQUESTS_MAX: usize = 20_000;
/// A refusing node keeps its connections for this time. The front door closes those of a real one as soon.
const REFUSING_MAX: Duration = Duration::from_secs(1);

/// A fault that waits for one request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aim {
    pub failure: Failure,
    pub service: Service,
    /// Words that the request must have, in any case. If there are none, each request counts that is no set-up.
    pub matching: String,
    /// Which of these requests fails, from 1.
    pub nth: u32,
}

impl Aim {
    fn counts(&self, request: &Request, text: &str) -> bool {
        let is_possible = match self.failure {
            Failure::Conflict => request.may_conflict || request.kind == Kind::Write,
            Failure::Refused => request.may_be_refused(),
            _ => request.kind != Kind::Setup || !self.matching.is_empty(),
        };
        self.service == request.service && is_possible && has_words(text, &self.matching)
    }
}

/// True if `text` has the words of `wanted` in a row. So COMMIT is not found in `SET autocommit = 0`.
fn has_words(text: &str, wanted: &str) -> bool {
    let words = |text: &str| -> Vec<String> {
        let parts = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        parts.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
    };
    let wanted = words(wanted);
    wanted.is_empty() || words(text).windows(wanted.len()).any(|some| some == wanted)
}

/// A fault of [`Taps::aim`] that has met its request.
#[derive(Debug, Clone)]
pub struct Fired {
    pub id: String,
    pub failure: Failure,
    pub shape: String,
}

/// A sweep's request to the doors.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub enum Order {
    /// Begins the record of a run, in which this case is to happen.
    Begin(Option<Case>),
    Look,
    /// Lets the first run of a race go on.
    Release,
    /// Ends the run, and asks for its [`Record`]. The answer to each other order is a [`Look`].
    Take,
}

/// The doors' state during a run.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Look {
    pub requests: usize,
    /// The time for which the oldest request without an answer has waited. `None` if all have one.
    pub waiting: Option<Duration>,
    /// The time since the last request or answer.
    pub idle: Duration,
    /// True while the first run of a race stands still.
    pub is_held: bool,
    /// The number of connections that the sweep's beginning has closed.
    pub closed: usize,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Record {
    /// It ends at [`REQUESTS_MAX`].
    pub requests: Vec<Request>,
    /// The reasons why connections are not read, each with their number. They count from the sweep's beginning.
    pub unread: BTreeMap<String, u64>,
    /// The ports from which the doors have connected to nodes, since the last record was taken.
    pub ports: BTreeSet<u16>,
}

#[derive(Default)]
struct Sweep {
    /// The statement that each SQL session begins with.
    setup: String,
    closed: usize,
    /// The number of the present run. It also grows at the end of one.
    run: u64,
    case: Option<Case>,
    record: Record,
    /// How often each shape has come in this run.
    counts: BTreeMap<u32, u32>,
    /// True while the first run of a race stands still.
    is_held: bool,
}

struct State {
    sweep: Option<Sweep>,
    /// Each with its fault's id, and the number of requests that have counted for it.
    aims: Vec<(String, Aim, u32)>,
    /// The connections whose request has no answer yet, each with the time at which it came.
    waiting: BTreeMap<u64, Instant>,
    last_active: Instant,
}

pub struct Taps {
    state: RefCell<State>,
    /// Wakes the connections that wait for the end of a race, or of a run.
    changed: watch::Sender<()>,
    connections: Cell<u64>,
}

impl Default for Taps {
    fn default() -> Taps {
        let state =
            State { sweep: None, aims: Vec::new(), waiting: BTreeMap::new(), last_active: Instant::now() };
        Taps { state: state.into(), changed: watch::Sender::new(()), connections: Cell::new(0) }
    }
}

impl Taps {
    /// True while the door of this service must read its connections.
    pub fn are_wanted(&self, service: Service) -> bool {
        let state = self.state.borrow();
        state.sweep.is_some() || state.aims.iter().any(|(_, aim, _)| aim.service == service)
    }

    pub fn is_swept(&self) -> bool {
        self.state.borrow().sweep.is_some()
    }

    /// True while the second run of a race passes. It should get another node.
    pub fn is_held(&self) -> bool {
        self.state.borrow().sweep.as_ref().is_some_and(|sweep| sweep.is_held)
    }

    pub fn aim(&self, id: String, aim: Aim) {
        self.state.borrow_mut().aims.push((id, aim, 0));
    }

    pub fn heal(&self, id: &str) {
        self.state.borrow_mut().aims.retain(|(own, ..)| own != id);
    }

    /// `setup` is a statement for each SQL session. `closed` counts the connections that the caller closes.
    pub fn begin_sweep(&self, setup: String, closed: usize) {
        self.state.borrow_mut().sweep = Some(Sweep { setup, closed, ..Sweep::default() });
    }

    pub fn end_sweep(&self) {
        self.state.borrow_mut().sweep = None;
        self.changed.send_replace(());
    }

    /// Carries out an order. Only [`Order::Take`] gives a record.
    pub fn obey(&self, order: Order) -> (Look, Option<Record>) {
        let state = &mut *self.state.borrow_mut();
        let (Some(sweep), mut record) = (&mut state.sweep, None) else { return Default::default() };
        match order {
            Order::Look => {}
            Order::Release => sweep.is_held = false,
            Order::Begin(case) => sweep.next_run(case),
            Order::Take => {
                let unread = sweep.record.unread.clone();
                record = Some(std::mem::replace(&mut sweep.record, Record { unread, ..Record::default() }));
                sweep.next_run(None);
            }
        }
        if !matches!(order, Order::Look) {
            self.changed.send_replace(());
        }

        let look = Look {
            requests: sweep.record.requests.len(),
            waiting: state.waiting.values().min().map(Instant::elapsed),
            idle: state.last_active.elapsed(),
            is_held: sweep.is_held,
            closed: sweep.closed,
        };
        (look, record)
    }

    fn run(&self) -> Option<u64> {
        self.state.borrow().sweep.as_ref().map(|sweep| sweep.run)
    }

    async fn until(&self, holds: impl Fn() -> bool) {
        let _ = self.changed.subscribe().wait_for(|()| holds()).await;
    }
}

impl Sweep {
    fn next_run(&mut self, case: Option<Case>) {
        (self.run, self.case, self.is_held) = (self.run + 1, case, false);
        self.record.requests.clear();
        self.counts.clear();
    }

    /// Records a request, and gives it the run's failure if it is the one. Returns its place in the record.
    fn note(&mut self, request: &mut Request) -> Option<(u64, usize)> {
        if self.record.requests.len() >= REQUESTS_MAX {
            return None;
        }

        let count = self.counts.entry(request.key).or_default();
        *count += 1;
        (request.nth, request.is_of_second_run) = (*count, self.is_held);
        request.failure =
            self.case.take_if(|case| *case == request.case(case.failure)).map(|case| case.failure);
        self.record.requests.push(request.clone());
        Some((self.run, self.record.requests.len() - 1))
    }
}

/// Tells the supervisor of a fault that has fired. It kills the node if that is the fault.
type Teller<'a> = Box<dyn Fn(Fired) -> Pin<Box<dyn Future<Output = ()> + 'a>> + 'a>;

/// One tapped connection, as [`Taps`] knows it.
pub struct Connection<'a> {
    taps: &'a Taps,
    number: u64,
    tell: Teller<'a>,
    /// The place of its newest request in the sweep's record.
    recorded: Option<(u64, usize)>,
    fired: Option<Fired>,
    /// The time from which it refuses, and the sweep's run at that time.
    refuses: Option<(Instant, Option<u64>)>,
}

impl<'a> Connection<'a> {
    /// `port` is the door's own end of its connection to the node.
    pub fn new(taps: &'a Taps, port: u16, tell: Teller<'a>) -> Connection<'a> {
        let state = &mut *taps.state.borrow_mut();
        state.sweep.iter_mut().for_each(|sweep| _ = sweep.record.ports.insert(port));
        taps.connections.update(|count| count + 1);
        Connection { taps, number: taps.connections.get(), tell, recorded: None, fired: None, refuses: None }
    }

    pub(crate) fn setup(&self) -> Option<String> {
        self.taps.state.borrow().sweep.as_ref().map(|sweep| sweep.setup.clone())
    }

    pub(crate) fn is_refusing(&self) -> bool {
        self.refuses.is_some()
    }

    /// Ends when a connection that refuses is to be closed. The next case of a sweep must not meet it.
    pub(crate) async fn refusal_ends(&self) {
        let Some((since, run)) = self.refuses else { return std::future::pending().await };
        tokio::select! {
            () = sleep_until(since + REFUSING_MAX) => {}
            () = self.taps.until(|| self.taps.run() != run) => {}
        }
    }

    fn choose(&mut self, request: &mut Request, text: &str) {
        let state = &mut *self.taps.state.borrow_mut();
        if request.kind != Kind::Setup {
            state.last_active = Instant::now();
        }
        if let Some(sweep) = &mut state.sweep {
            self.recorded = sweep.note(request);
            sweep.is_held |= request.failure == Some(Failure::Race);
            return;
        }

        state
            .aims
            .iter_mut()
            .filter(|(_, aim, _)| aim.counts(request, text))
            .for_each(|(.., seen)| *seen += 1);
        let is_due = |(_, aim, seen): &(String, Aim, u32)| *seen >= aim.nth && aim.counts(request, text);
        if let Some(at) = state.aims.iter().position(is_due) {
            let (id, aim, _) = state.aims.remove(at);
            request.failure = Some(aim.failure);
            self.fired = Some(Fired { id, failure: aim.failure, shape: request.shape.clone() });
        }
    }

    /// Notes a request, and returns the failure that it is to get. The first run of a race waits here.
    /// `may_block` is true if the request waits for another client, so that nobody should wait for its answer.
    pub(crate) async fn arrive(
        &mut self,
        mut request: Request,
        text: &str,
        may_block: bool,
    ) -> Option<Failure> {
        request.connection = self.number;
        self.choose(&mut request, text);
        match request.failure {
            Some(Failure::Race) => self.taps.until(|| !self.taps.is_held()).await,
            Some(Failure::Refused) => self.refuses = Some((Instant::now(), self.taps.run())),
            _ => {}
        }

        if !may_block {
            self.taps.state.borrow_mut().waiting.insert(self.number, Instant::now());
        }
        request.failure
    }

    /// Notes the end of the request. Call it before the client learns of that.
    pub(crate) async fn answered(&mut self, outcome: Outcome, commits: bool) {
        if let Some(fired) = self.fired.take() {
            (self.tell)(fired).await;
        }

        let state = &mut *self.taps.state.borrow_mut();
        state.waiting.remove(&self.number);
        if let (Some(sweep), Some((run, at))) = (&mut state.sweep, self.recorded.take())
            && sweep.run == run
        {
            let request = &mut sweep.record.requests[at];
            (request.outcome, request.commits) = (outcome, commits);
            if request.kind != Kind::Setup {
                state.last_active = Instant::now();
            }
        }
    }

    pub(crate) async fn end(mut self, ending: Ending) {
        self.answered(Outcome::Unanswered, false).await;
        if let (Ending::Unread(Some(why)), Some(sweep)) = (ending, &mut self.taps.state.borrow_mut().sweep) {
            *sweep.record.unread.entry(why.to_owned()).or_default() += 1;
        }
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.taps.state.borrow_mut().waiting.remove(&self.number);
    }
}

#[test]
fn an_aim_matches_whole_words_in_any_case_and_with_any_quotes() {
    assert!(has_words("insert  INTO `orders`(a) VALUES (1)", "INSERT INTO orders"));
    assert!(!has_words("SET autocommit=0, tx_isolation='READ-COMMITTED'", "COMMIT"));
    assert!(!has_words("INSERT INTO orders_log VALUES (1)", "INSERT INTO orders"));
}
