//! The clients of a workload. Each client is assigned to a node. While its assigned node is unavailable, the
//! client uses another node.

use super::connection::Connection;
use super::history::History;
use crate::context::Step;
use crate::events;
use crate::fail::{Fail, Res};
use crate::home::Place;
use crate::text::count;
use hdrhistogram::Histogram;
use plait_library::Client;
use plait_load::{Audit, Cause, Draws, End, Outcome, Txn, Workload};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};
use tokio::time::Instant;

/// How long a node is avoided after it has failed to serve.
const AVOID: Duration = Duration::from_millis(100);
/// Pause between two reads of the whole state on each node.
const READ_EVERY: Duration = Duration::from_millis(50);
const SHOW_EVERY: Duration = Duration::from_millis(500);
/// Number of violations that are kept. One is enough for the verdict; more help to see a pattern.
const VIOLATIONS_MAX: usize = 16;
/// Maximum time from a fault to a pause, in microseconds. An older fault is not considered a cause of the
/// pause.
const CAUSE_US_MAX: u64 = 500_000;

#[derive(Debug, Clone, Copy)]
pub struct Options {
    pub span: Duration,
    pub clients: u32,
    /// Transactions a second of all clients together. `None`: no limit.
    pub rate: Option<u32>,
}

/// The longest time without a confirmed transaction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Pause {
    pub span: Duration,
    /// End of the pause, as time since the Unix epoch.
    pub until: Duration,
}

impl Pause {
    /// Takes a pause that ends now, if it is the longest so far.
    pub(crate) fn note(&mut self, span: Duration) {
        if span > self.span {
            *self = Pause { span, until: SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default() };
        }
    }

    /// The fault that happened shortly before or during the pause. `None`: there was none.
    pub fn cause(&self, place: &Place) -> Option<String> {
        let until_us = self.until.as_micros() as u64;
        let from_us = until_us.saturating_sub(self.span.as_micros() as u64 + CAUSE_US_MAX);
        events::harm_between(&events::read(place, from_us), from_us, until_us)
    }
}

/// Counts of the answers.
pub struct Tally {
    pub yes: u64,
    pub no: u64,
    pub unknown: u64,
    /// Reasons of refused transactions ([`End::reason`]).
    pub refusals: BTreeMap<String, u64>,
    /// Number of attempts in which no node was reachable.
    pub not_asked: u64,
    /// Number of reads of the whole state.
    pub looks: u64,
    pub looks_refused: u64,
    pub violations: Vec<String>,
    pub pause: Pause,
    pub span: Duration,
    latencies: Histogram<u64>,
    last_yes: Instant,
}

impl Tally {
    pub(super) fn new(now: Instant) -> Tally {
        Tally {
            yes: 0,
            no: 0,
            unknown: 0,
            refusals: BTreeMap::new(),
            not_asked: 0,
            looks: 0,
            looks_refused: 0,
            violations: Vec::new(),
            pause: Pause::default(),
            span: Duration::ZERO,
            latencies: Histogram::new_with_bounds(1, 60_000_000, 3).expect("these bounds are good"),
            last_yes: now,
        }
    }

    pub fn latency(&self, percentile: f64) -> Duration {
        Duration::from_micros(self.latencies.value_at_percentile(percentile))
    }

    fn add(&mut self, end: &End, began: Instant) {
        match end.outcome {
            Outcome::Yes => {
                self.yes += 1;
                self.latencies.saturating_record(began.elapsed().as_micros() as u64);
                self.pause_ends(Instant::now());
            }
            Outcome::No => {
                self.no += 1;
                *self.refusals.entry(end.reason()).or_default() += 1;
            }
            Outcome::Unknown => self.unknown += 1,
        }
    }

    fn pause_ends(&mut self, now: Instant) {
        self.pause.note(now.saturating_duration_since(self.last_yes));
        self.last_yes = now;
    }
}

struct Shared<'a> {
    args: &'a Options,
    clients: &'a [Client; 3],
    work: RefCell<&'a mut dyn Workload>,
    audit: RefCell<&'a mut dyn Audit>,
    history: RefCell<&'a mut History>,
    tally: RefCell<Tally>,
    avoid: [Cell<Option<Instant>>; 3],
    seed: u64,
    /// Number of transactions that were created so far.
    drawn: Cell<u64>,
    began: Instant,
    over: Cell<bool>,
}

/// Runs the load for the given time, or until Ctrl-C.
pub(super) async fn run(
    step: &Step<'_>,
    args: &Options,
    work: &mut dyn Workload,
    audit: &mut dyn Audit,
    clients: &[Client; 3],
    history: &mut History,
) -> Res<Tally> {
    let began = Instant::now();
    let shared = Shared {
        args,
        clients,
        work: RefCell::new(work),
        audit: RefCell::new(audit),
        history: RefCell::new(history),
        tally: RefCell::new(Tally::new(began)),
        avoid: Default::default(),
        seed: SystemTime::now().duration_since(UNIX_EPOCH).map_or(1, |d| d.as_nanos() as u64),
        drawn: Cell::new(0),
        began,
        over: Cell::new(false),
    };
    let mut interrupt = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())
        .map_err(|e| Fail::unfit("can't listen for signals", e.to_string()))?;
    let clock = async {
        let mut shows = tokio::time::interval(SHOW_EVERY);
        let end = began + args.span;
        loop {
            tokio::select! {
                biased;
                _ = interrupt.recv() => break,
                () = tokio::time::sleep_until(end) => break,
                _ = shows.tick() => {
                    let tally = shared.tally.borrow();
                    let done = began.elapsed().as_secs_f64() / args.span.as_secs_f64().max(1e-3);
                    let figures = serde_json::json!({ "done": done, "yes": tally.yes, "no": tally.no, "unknown": tally.unknown });
                    step.figures(&tally.line(), &figures);
                }
            }
        }
        shared.over.set(true);
    };
    let workers = join((0..args.clients as usize).map(|client| worker(&shared, client)).collect());
    let readers = join((0..3).map(|node| reader(&shared, node)).collect());
    tokio::join!(clock, workers, readers);
    let Shared { tally, .. } = shared;
    let mut tally = tally.into_inner();
    tally.span = began.elapsed().min(args.span.max(Duration::from_millis(1)));
    // A pause that lasts until the end of the run counts too.
    tally.pause_ends((began + tally.span).max(tally.last_yes));
    Ok(tally)
}

impl Tally {
    /// Text of the line that shows the progress of the load.
    fn line(&self) -> String {
        let quiet = self.last_yes.elapsed().as_secs_f64();
        let quiet = if quiet < 0.5 { String::new() } else { format!(", none for {quiet:.1} s") };
        format!(
            "{} confirmed{quiet}, {} refused, {} without an answer",
            count(self.yes),
            count(self.no),
            count(self.unknown)
        )
    }
}

/// Polls several futures of one type on this thread until all are ready.
async fn join<F: Future<Output = ()>>(futures: Vec<F>) {
    let mut futures: Vec<_> = futures.into_iter().map(Box::pin).map(Some).collect();
    std::future::poll_fn(|cx| {
        let mut open = false;
        for slot in &mut futures {
            if let Some(future) = slot {
                match future.as_mut().poll(cx) {
                    std::task::Poll::Ready(()) => *slot = None,
                    std::task::Poll::Pending => open = true,
                }
            }
        }
        if open { std::task::Poll::Pending } else { std::task::Poll::Ready(()) }
    })
    .await;
}

impl Shared<'_> {
    /// Returns the client's assigned node, or else the next node that is not being avoided. `None` if all nodes
    /// are being avoided.
    fn node(&self, client: usize) -> Option<usize> {
        let now = Instant::now();
        let free = |node: &usize| self.avoid[*node].get().is_none_or(|until| until <= now);
        (0..3).map(|step| (client + step) % 3).find(free)
    }

    fn avoid(&self, node: usize) {
        self.avoid[node].set(Some(Instant::now() + AVOID));
    }

    fn draw(&self) -> Txn {
        let n = self.drawn.get();
        self.drawn.set(n + 1);
        self.work.borrow_mut().next(&mut Draws::new(self.seed, "load", n))
    }

    fn violation(&self, text: String) {
        let violations = &mut self.tally.borrow_mut().violations;
        if violations.len() < VIOLATIONS_MAX && !violations.contains(&text) {
            violations.push(text);
        }
    }
}

async fn worker(shared: &Shared<'_>, client: usize) {
    let clients = f64::from(shared.args.clients);
    let every = shared.args.rate.map(|rate| Duration::from_secs_f64(clients / f64::from(rate)));
    // With a rate limit, the clients begin at different times within the first interval.
    let first = every.map_or(Duration::ZERO, |every| every.mul_f64(client as f64 / clients));
    let mut due = shared.began + first;
    let mut open: Option<(usize, Connection)> = None;
    loop {
        if let Some(every) = every {
            tokio::time::sleep_until(due).await;
            due += every;
        }
        if shared.over.get() {
            return;
        }
        let Some(node) = shared.node(client) else {
            shared.tally.borrow_mut().not_asked += 1;
            tokio::time::sleep(AVOID / 4).await;
            continue;
        };
        let mut connection = match open.take().filter(|(at, _)| *at == node) {
            Some((_, connection)) => connection,
            None => match Connection::open(&shared.clients[node]).await {
                Ok(connection) => connection,
                Err(_) => {
                    shared.avoid(node);
                    continue;
                }
            },
        };
        let txn = shared.draw();
        shared.history.borrow_mut().begins(client, node, &txn);
        let began = Instant::now();
        let end = connection.take(txn).await;
        shared.history.borrow_mut().ends(client, &end);
        shared.audit.borrow_mut().note(&end);
        shared.tally.borrow_mut().add(&end, began);
        // Error 1047 means that the node is cut off from the majority. The connection itself still works.
        if !end.reusable || end.cause == Some(Cause::Refused(1047)) {
            shared.avoid(node);
        } else {
            open = Some((node, connection));
        }
    }
}

/// Reads the whole state of a node in one snapshot, repeatedly. The audit checks each read.
async fn reader(shared: &Shared<'_>, node: usize) {
    let client = shared.args.clients as usize + node;
    let mut open: Option<Connection> = None;
    while !shared.over.get() {
        if open.is_none() {
            open = Connection::open(&shared.clients[node]).await.ok();
        }
        let look = shared.work.borrow().look();
        if let (Some(connection), Some(txn)) = (&mut open, look) {
            shared.history.borrow_mut().begins(client, node, &txn);
            let confirmed = shared.audit.borrow().confirmed();
            let end = connection.take(txn).await;
            shared.history.borrow_mut().ends(client, &end);
            if end.outcome == Outcome::Yes {
                shared.tally.borrow_mut().looks += 1;
                if let Err(why) = shared.audit.borrow().look(confirmed, &end.value) {
                    shared.violation(format!("a read on n{}: {why}", node + 1));
                }
            } else {
                shared.tally.borrow_mut().looks_refused += 1;
            }
            if !end.reusable {
                open = None;
            }
        }
        tokio::time::sleep(READ_EVERY).await;
    }
}
