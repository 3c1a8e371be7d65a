//! Open-loop load: transactions are sent at a fixed rate, without waiting for earlier answers.
//!
//! A closed loop waits for each answer. So it sends fewer requests when the servers are slow, and an outage
//! looks like a few slow requests. Here, a transaction that could not be sent in time is counted as late.
//! Invariant: confirmed + refused + late + unanswered transactions = scheduled transactions.

use crate::conn::Connection;
use crate::record::Record;
use crate::target::Target;
use plait_base::Draws;
use plait_load::{Begin, End, Next, Outcome, Run, Txn, Workload};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Maximum delay after a transaction's scheduled time. A transaction that is delayed longer is never sent.
const START_MAX: Duration = Duration::from_secs(1);
/// Maximum number of transactions queued for one client.
const QUEUE_MAX: usize = 32;
/// Pause between two attempts to connect.
const RECONNECT_EVERY: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Tally {
    /// Number of transactions that were scheduled to be sent.
    pub scheduled: u64,
    pub ok: u64,
    /// Number of transactions that were sent but definitely had no effect.
    pub refused: u64,
    /// Transactions that were not sent in time.
    pub late: u64,
    pub unknown: u64,
}

impl Tally {
    fn add(&mut self, other: Tally) {
        self.ok += other.ok;
        self.refused += other.refused;
        self.late += other.late;
        self.unknown += other.unknown;
    }

    pub fn adds_up(&self) -> bool {
        self.ok + self.refused + self.late + self.unknown == self.scheduled
    }
}

/// State that all clients share.
pub struct Floor {
    pub target: Target,
    pub record: Record,
    /// Longest time for one statement or one login.
    pub deadline: Duration,
}

pub struct Pace {
    /// Transactions per second, for all clients together.
    pub rate: f64,
    pub clients: usize,
    pub span: Duration,
    pub seed: u64,
}

struct Job {
    due: Instant,
    txn: Txn,
}

/// Runs the workload until its time is over, or until `stop` becomes true.
pub async fn drive(
    workload: &mut dyn Workload,
    floor: &Arc<Floor>,
    pace: &Pace,
    mut stop: watch::Receiver<bool>,
) -> Tally {
    let mut tasks = JoinSet::new();
    let clients: Vec<mpsc::Sender<Job>> = (0..pace.clients)
        .map(|client| {
            let (send, receive) = mpsc::channel(QUEUE_MAX);
            tasks.spawn(work(client, floor.clone(), receive));
            send
        })
        .collect();
    let mut tally = Tally::default();
    let began = Instant::now();
    let end = began + pace.span;
    for number in 0_u64.. {
        let due = began + Duration::from_secs_f64(number as f64 / pace.rate);
        if due >= end {
            break;
        }
        tokio::select! {
            biased;
            Ok(_) = stop.wait_for(|stop| *stop) => break,
            () = tokio::time::sleep_until(due) => {}
        }
        let txn = workload.next(&mut Draws::new(pace.seed, "load", number));
        tally.scheduled += 1;
        if clients[number as usize % clients.len()].try_send(Job { due, txn }).is_err() {
            tally.late += 1;
            floor.record.late("too many waited for the same client");
        }
    }
    drop(clients);
    while let Some(done) = tasks.join_next().await {
        tally.add(done.expect("a client does not panic"));
    }
    assert!(tally.adds_up(), "each transaction that was due has one outcome: {tally:?}");
    tally
}

async fn work(client: usize, floor: Arc<Floor>, mut jobs: mpsc::Receiver<Job>) -> Tally {
    let mut tally = Tally::default();
    let mut connection = None;
    let node = client % floor.target.nodes.len();
    while let Some(job) = jobs.recv().await {
        let start_by = job.due + START_MAX;
        if Instant::now() > start_by {
            tally.late += 1;
            floor.record.late("the client still waited for its last answer");
            continue;
        }
        let Some(open) = ready(&mut connection, &floor, node, start_by).await else {
            tally.late += 1;
            floor.record.late("no node took a connection");
            continue;
        };
        let end = one(job.txn, client, node, open, &floor).await;
        match end.outcome {
            Outcome::Yes => tally.ok += 1,
            Outcome::No => tally.refused += 1,
            Outcome::Unknown => tally.unknown += 1,
        }
        if !end.reusable {
            connection = None;
        }
    }
    tally
}

/// Returns the client's connection, connecting first if necessary. Returns `None` if it cannot connect in
/// time.
async fn ready<'a>(
    connection: &'a mut Option<Connection>,
    floor: &Floor,
    node: usize,
    start_by: Instant,
) -> Option<&'a mut Connection> {
    while connection.is_none() {
        let limit = floor.deadline.min(start_by.saturating_duration_since(Instant::now()));
        if limit.is_zero() {
            return None;
        }
        match Connection::open(&floor.target.nodes[node], &floor.target, limit).await {
            Ok(open) => *connection = Some(open),
            Err(_) => tokio::time::sleep(RECONNECT_EVERY).await,
        }
    }
    connection.as_mut()
}

/// Runs one transaction and records it.
pub async fn one(txn: Txn, client: usize, node: usize, connection: &mut Connection, floor: &Floor) -> End {
    let mut run = Run::new(txn);
    floor.record.invoke(client, &floor.target.nodes[node].name, run.txn());
    let end = take(&mut run, connection, floor.deadline).await;
    floor.record.complete(client, node, &end);
    end
}

/// Runs one transaction without recording it.
pub async fn take(run: &mut Run, connection: &mut Connection, deadline: Duration) -> End {
    let (mut answer, replica) = (None, run.txn().begin == Begin::Request { replica: true });
    loop {
        match run.next(&mut connection.session, answer.take()) {
            Next::Send(text) => answer = Some(connection.ask(&text, replica, deadline).await),
            Next::End(end) => return end,
        }
    }
}
