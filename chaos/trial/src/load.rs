//! Runs a workload on some servers: makes its tables, drives its clients, and reads what each server holds.

use crate::conn::Connection;
use crate::ledger::{ALL, Ledger};
use crate::server::Server;
use crate::trial::Trial;
use futures_util::future::join_all;
use plait_control::context::Context;
use plait_control::fail::{Fail, Res};
use plait_load::client::Connection as _;
use plait_load::{Answer, Cause, Draws, End, Outcome, Txn, Workload};
use serde_json::Value;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

/// A request that can't be sent this long after it was due is never sent.
const START_MAX: Duration = Duration::from_secs(1);
/// Pause between two attempts to connect, and the time for which clients that have a choice avoid a server.
const RECONNECT_EVERY: Duration = Duration::from_millis(10);
const AVOID: Duration = Duration::from_millis(100);
const SETUP_MAX: Duration = Duration::from_secs(60);
/// Errors of a login or a statement after which a retry is useless.
const NEVER: &[u16] = &[1044, 1045, 1049, 1064, 1142, 1227, 1235];
/// The error of a server that is cut off from the majority. The connection itself still works.
const NO_MAJORITY: u16 = 1047;

#[derive(Debug, Clone, Copy)]
pub enum Pace {
    /// So many requests a second are due, however long the earlier ones take. So an outage can't look like a few slow
    /// requests.
    Open(f64),
    /// Each client waits for its answer, and then for this time.
    Closed(Duration),
}

pub struct Load {
    /// Its label in the ledger.
    pub label: &'static str,
    pub work: RefCell<Box<dyn Workload>>,
    /// The clients are spread over them.
    pub servers: Vec<Server>,
    /// The clients' numbers in the ledger.
    pub clients: std::ops::Range<usize>,
    pub pace: Pace,
    /// True if a client uses the next server while its own does not serve.
    pub roams: bool,
    pub seed: u64,
    /// Longest wait for one answer.
    pub deadline: Duration,
}

/// The state that the clients of a load share.
struct Shared<'a> {
    trial: &'a Trial,
    seen: &'a dyn Fn(&End),
    /// For each server, the time until which it is avoided.
    avoided: Vec<Cell<Duration>>,
    /// Transactions are drawn in their order, so that a seed gives the same ones at any speed.
    drawn: Cell<u64>,
    waiting: RefCell<BTreeMap<u64, Txn>>,
}

impl Connection {
    /// Like [`Connection::take`], and notes the transaction in the ledger.
    pub(crate) async fn record(
        &mut self,
        (ledger, client): (&Ledger, usize),
        labels: &[&str],
        txn: Txn,
        before: impl AsyncFnMut(&str),
    ) -> End {
        let began = ledger.begin(client, &self.name, txn.f, &txn.value);
        let end = self.take(txn, before).await;
        ledger.end(client, &self.name, began, labels, &end);
        end
    }
}

impl Load {
    /// One client that sends a request every 2 ms, as a plain application does.
    pub fn new(work: Box<dyn Workload>, servers: Vec<Server>) -> Load {
        let (pace, deadline) = (Pace::Closed(Duration::from_millis(2)), Duration::from_secs(12));
        let (label, seed) = (work.name(), plait_control::events::now_us());
        Load { label, work: work.into(), servers, clients: 0..1, pace, roams: false, seed, deadline }
    }

    /// Checks that a server accepts a login.
    pub async fn reach(&self, server: &Server) -> Result<(), String> {
        Connection::open(server, self.deadline).await.map(drop)
    }

    /// Connects with little patience, because a paused server accepts a connection and never answers.
    pub(crate) async fn log_in(&self, server: &Server) -> Result<Connection, String> {
        let mut connection = Connection::open(server, START_MAX.min(self.deadline)).await?;
        connection.deadline = self.deadline;
        Ok(connection)
    }

    /// Drops and makes the tables, on the first of these servers that does it.
    pub async fn prepare(&self, ctx: &Context, servers: &[Server], deadline: Duration) -> Res<()> {
        let (schema, mut turns) = (self.work.borrow().schema(), servers.iter().cycle());
        let failed = |why: String| {
            Fail::state(format!("the workload '{}' can't be prepared", self.label), why)
                .next(format!("see whether the servers serve: {}", ctx.command("status")))
        };
        let attempt = async || {
            let server = turns.next().expect("a load has a server");
            let mut connection = match Connection::open(server, deadline.min(self.deadline)).await {
                Ok(connection) => connection,
                Err(why) => return Ok(Err(why)),
            };
            connection.deadline = deadline;
            for statement in &schema {
                match connection.ask(statement).await {
                    Answer::Done(_) => {}
                    Answer::Refused { code, text } => {
                        let why = format!("{}: error {code}: {text}", server.name);
                        return if NEVER.contains(&code) { Err(failed(why)) } else { Ok(Err(why)) };
                    }
                    Answer::Lost(why) | Answer::Declined(why) => {
                        return Ok(Err(format!("{}: {why}", server.name)));
                    }
                }
            }
            Ok(Ok(()))
        };
        ctx.until(ctx.patience(SETUP_MAX), attempt).await?.map_err(failed)
    }

    /// Runs the clients until the trial ends. `seen` gets the end of each transaction.
    pub async fn run(&self, trial: &Trial, seen: &dyn Fn(&End)) {
        self.servers
            .iter()
            .map(|server| &*server.name)
            .chain([self.label])
            .for_each(|it| drop(trial.ledger.tally(it)));
        let avoided = vec![Cell::default(); self.servers.len()];
        let shared = Shared { trial, seen, avoided, drawn: Cell::new(0), waiting: RefCell::default() };
        join_all((0..self.clients.len()).map(|at| self.client(&shared, at))).await;
    }

    fn draw(&self, shared: &Shared<'_>, number: u64) -> Txn {
        let mut waiting = shared.waiting.borrow_mut();
        for next in shared.drawn.replace(shared.drawn.get().max(number + 1))..=number {
            waiting.insert(next, self.work.borrow_mut().next(&mut Draws::new(self.seed, "load", next)));
        }
        waiting.remove(&number).expect("each number is drawn once")
    }

    async fn client(&self, shared: &Shared<'_>, at: usize) {
        let (ledger, mut open) = (&shared.trial.ledger, None);
        for own in (at as u64..).step_by(self.clients.len()) {
            let due = match self.pace {
                Pace::Open(rate) => Duration::try_from_secs_f64(own as f64 / rate).unwrap_or(Duration::MAX),
                Pace::Closed(pause) => ledger.now() + pause,
            };
            if !shared.trial.reaches(due).await {
                return;
            }
            let is_late = ledger.now() > due + START_MAX;
            let is_ready = !is_late && self.connect(shared, at, &mut open, due + START_MAX).await;
            let txn = self.draw(shared, if let Pace::Open(_) = self.pace { own } else { shared.drawn.get() });
            let Some((server, connection)) = open.as_mut().filter(|_| is_ready) else {
                let why = if is_late {
                    "the client still waited for its last answer"
                } else {
                    "no server took a connection"
                };
                ledger.unsent(&[ALL, self.label], why);
                continue;
            };
            let labels = [ALL, self.label, &self.servers[*server].name];
            let end = connection.record((ledger, self.clients.start + at), &labels, txn, async |_| {}).await;
            (shared.seen)(&end);
            if self.roams && (!end.reusable || end.cause == Some(Cause::Refused(NO_MAJORITY))) {
                shared.avoided[*server].set(ledger.now() + AVOID);
            }
            open = open.filter(|_| end.reusable);
        }
    }

    /// Connects a client to the best server, unless it is. Returns false if that is not done by the time `by`.
    async fn connect(
        &self,
        shared: &Shared<'_>,
        at: usize,
        open: &mut Option<(usize, Connection)>,
        by: Duration,
    ) -> bool {
        let (ledger, all) = (&shared.trial.ledger, self.servers.len());
        loop {
            let mut choices = (at..at + if self.roams { all } else { 1 }).map(|server| server % all);
            match choices.find(|server| shared.avoided[*server].get() <= ledger.now()) {
                Some(server) if open.as_ref().is_some_and(|(has, _)| *has == server) => return true,
                _ if ledger.now() > by => return false,
                Some(server) => match self.log_in(&self.servers[server]).await {
                    Ok(connection) => {
                        *open = Some((server, connection));
                        return true;
                    }
                    Err(_) => shared.avoided[server]
                        .set(ledger.now() + if self.roams { AVOID } else { RECONNECT_EVERY }),
                },
                None => tokio::time::sleep(RECONNECT_EVERY).await,
            }
        }
    }

    /// Makes the last reads on a server, again and again for `patience`. With `client`, the ledger notes them.
    pub async fn read(
        &self,
        ctx: &Context,
        server: &Server,
        client: Option<(&Ledger, usize)>,
        patience: Duration,
    ) -> Res<Result<Vec<Value>, String>> {
        let mut values = Vec::new();
        let attempt = async || {
            let mut connection = match Connection::open(server, self.deadline.min(patience)).await {
                Ok(connection) => connection,
                Err(why) => return Ok(Err(why)),
            };
            connection.deadline = patience;
            let all = self.work.borrow().last_reads();
            for txn in all.into_iter().skip(values.len()) {
                let end = match client {
                    Some(client) => connection.record(client, &[&server.name], txn, async |_| {}).await,
                    None => connection.take(txn, async |_| {}).await,
                };
                if end.outcome != Outcome::Yes {
                    return Ok(Err(end.error.unwrap_or_default()));
                }
                values.push(end.value);
            }
            Ok(Ok(std::mem::take(&mut values)))
        };
        ctx.until(patience, attempt).await
    }

    /// Waits until all servers return the same data. Galera replicates after it has answered, so that takes a while.
    pub async fn alike(&self, ctx: &Context, patience: Duration) -> Res<Result<(), String>> {
        let look = async || {
            let mut first = None;
            for server in &self.servers {
                match self.read(ctx, server, None, self.deadline).await? {
                    Ok(seen) if *first.get_or_insert_with(|| seen.clone()) == seen => {}
                    Ok(_) => return Ok(Err(format!("{} and {} differ", self.servers[0].name, server.name))),
                    Err(why) => return Ok(Err(why)),
                }
            }
            Ok(Ok(()))
        };
        ctx.until(patience, look).await
    }
}
