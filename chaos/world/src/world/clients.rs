//! Simulated clients send a workload's transactions to the nodes, with delays and pauses, and report each
//! outcome.
//!
//! The outcome is *yes* if the transaction's last request succeeded. It is *no* if the transaction was
//! refused, or if the connection broke before any committing request reached the node. Otherwise it is
//! *unknown*. A client never treats *unknown* as *no*, and never retries a transaction with an unknown
//! outcome.
//! For the invariants, a request begins when the node receives it and ends when the node answers. The delay
//! between client and node is not included, because it would only make the checks weaker.

mod acks;
mod clerk;
mod connection;
#[cfg(test)]
mod tests;
mod waits;

pub(super) use clerk::Clerk;

use super::story::Level;
use super::{Happening, MS, World};
use crate::invariant::{busy, queue};
use crate::marks::Mark;
use crate::model::RequestId;
use crate::plan::{OpPlan, Plan};
use crate::workload::{At, End, Form, Next, Run, Writes};
use plait_base::{Draws, Outcome, Slot};
use plait_replica::{Input, Refusal, Request, SessionId, Ticket};
use plait_sql::{self as store, Error, Isolation, Reply, StepResult};
use std::collections::VecDeque;

pub(super) struct Client {
    load: usize,
    /// Number of the client within its workload.
    local: usize,
    home: Slot,
    at: Slot,
    /// The client's session, and the node's start count (`life`) when the session was opened.
    session: Option<(SessionId, u32)>,
    running: Option<Running>,
    draws: Draws,
    idle: bool,
    /// The client's remaining transactions, or `None` if the plan does not list transactions.
    listed: Option<VecDeque<OpPlan>>,
}

struct Running {
    at: At,
    form: Form,
    writes: bool,
    stage: Stage,
    /// Time at which the first statement reached the node, or `u64::MAX` if no statement has arrived yet.
    begun_ns: u64,
    asked_ns: u64,
    waiting: Option<Ticket>,
    arrived: bool,
    /// Seqno of the write-set, once a node has returned it.
    seqno: Option<u64>,
    /// The newest request as text. It is kept only for a diagram.
    request: String,
    /// Number of requests so far, in the form [`Form::Connection`].
    requests: u32,
    /// The time of the last answer in that form, and whether the node may close the connection after it.
    answered_ns: u64,
    expects_hangup: bool,
    /// Number of the node's proposals that had their verdicts when the last request in that form arrived.
    settled_proposals: u64,
}

impl Running {
    fn request_id(&self) -> RequestId {
        RequestId { connection: self.at.op, number: self.requests, slot: self.at.slot }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The transaction consists of one request.
    Whole,
    Begin,
    Statement(u32),
    Commit,
    Rollback,
}

/// A request on its way to a node.
pub(super) struct Ask {
    client: usize,
    slot: Slot,
    life: u32,
    ticket: Ticket,
    session: SessionId,
    request: Request,
}

/// Client number of the clerk, which creates the tables and makes the final reads. The low 12 bits of a
/// ticket hold the client number.
const CLERK: usize = 0xfff;
/// Maximum time that a client waits for one answer. After that the outcome is unknown.
const PATIENCE_NS: u64 = 9_000 * MS;
/// The tables must exist by this time. Otherwise the run fails.
const SET_UP_NS_MAX: u64 = 12_000 * MS;

pub(super) fn all(plan: &Plan) -> Vec<Client> {
    let mut clients = Vec::new();
    for (load, of) in plan.loads.iter().enumerate() {
        for local in 0..of.clients as usize {
            let number = clients.len() as u64;
            let mut draws = Draws::new(plan.seed, &format!("client.{}", of.kind), local as u64);
            let home = plan.slots()[(number as usize + draws.below(3) as usize) % plan.slots().len()];
            let listed = plan.ops.as_ref().map(|ops| {
                let mine = |op: &&OpPlan| op.load == of.kind && op.client as usize == local;
                let mut ops: Vec<OpPlan> = ops.iter().filter(mine).cloned().collect();
                ops.sort_by_key(|op| (op.at_ns, op.op));
                VecDeque::from(ops)
            });
            clients.push(Client {
                load,
                local,
                home,
                at: home,
                session: None,
                running: None,
                draws,
                idle: listed.as_ref().is_some_and(VecDeque::is_empty),
                listed,
            });
        }
    }
    clients
}

fn client_of(ticket: Ticket) -> usize {
    (ticket.0 & 0xfff) as usize
}

impl World {
    pub(super) fn ticket(&mut self, client: usize) -> Ticket {
        self.tickets += 1;
        Ticket(self.tickets << 12 | client as u64)
    }

    pub(super) fn new_session(&mut self) -> SessionId {
        self.sessions += 1;
        SessionId(self.sessions)
    }

    // ---- a client's transaction

    pub(super) fn wake(&mut self, c: usize) {
        if self.clients[c].running.is_some() {
            return;
        }
        if self.ending {
            self.clients[c].idle = true;
            return;
        }
        if self.clients[c].listed.is_some() {
            return self.wake_listed(c);
        }
        let plan = &self.plan.loads[self.clients[c].load];
        let roam = plan.roam_per_mille;
        let client = &mut self.clients[c];
        if client.draws.chance(roam) {
            client.at = self.plan.slots()[client.draws.below(self.plan.slots().len() as u64) as usize];
        } else if client.draws.chance(300) {
            client.at = client.home;
        }
        // If a client cannot connect, it tries the next node at once.
        let Some(slot) =
            (0..3).map(|i| Slot::ALL[(client.at.at() + i) % 3]).find(|s| self.hosts[s.at()].runs())
        else {
            return self.after(50 * MS, Happening::Wake { client: c });
        };
        let leaves = slot != client.at;
        if leaves {
            client.at = slot;
            self.leave_session(c);
        }
        let op = self.judge.ledger.begin();
        if let Some(made) = &mut self.made {
            let client = &self.clients[c];
            made.push(OpPlan {
                op,
                load: self.plan.loads[client.load].kind.clone(),
                client: client.local as u32,
                node: slot.get(),
                at_ns: self.now_ns,
                draws: client.draws.drawn(),
                leaves,
            });
        }
        self.begin(c, At { op, client: c as u32, slot });
    }

    /// Begins the next transaction of a client whose transactions are listed in the plan. If the node is down, the
    /// transaction is skipped.
    fn wake_listed(&mut self, c: usize) {
        let client = &mut self.clients[c];
        let Some(next) = client.listed.as_mut().and_then(VecDeque::pop_front) else {
            client.idle = true;
            return;
        };
        let slot = Slot::new(next.node).expect("a plan was checked when it was read");
        if !self.hosts[slot.at()].runs() {
            return self.wake_later(c, 0);
        }
        let client = &mut self.clients[c];
        client.at = slot;
        client.draws.skip_to(next.draws);
        if next.leaves {
            self.leave_session(c);
        }
        self.judge.ledger.begin_as(next.op);
        if let Some(made) = &mut self.made {
            made.push(next.clone());
        }
        self.begin(c, At { op: next.op, client: c as u32, slot });
    }

    /// Schedules the client's next transaction: after a pause, or at the time that the plan gives.
    pub(super) fn wake_later(&mut self, c: usize, pause_ns: u64) {
        match &self.clients[c].listed {
            None => self.after(pause_ns, Happening::Wake { client: c }),
            Some(listed) => match listed.front() {
                Some(next) => self.queue.push(next.at_ns, Happening::Wake { client: c }),
                None => self.clients[c].idle = true,
            },
        }
    }

    fn begin(&mut self, c: usize, at: At) {
        let client = &mut self.clients[c];
        let (form, writes) = self.loads[client.load].start(client.local, at, &self.judge, &mut client.draws);
        if writes == Writes::Noted {
            self.judge.ledger.writes(at.op);
        }
        let stage = match form {
            Form::Session(_) => Stage::Begin,
            Form::Statements => Stage::Statement(0),
            _ => Stage::Whole,
        };
        let running = Running {
            at,
            form,
            writes: writes.any(),
            stage,
            begun_ns: u64::MAX,
            asked_ns: self.now_ns,
            waiting: None,
            arrived: false,
            seqno: None,
            request: String::new(),
            requests: 0,
            answered_ns: self.now_ns,
            settled_proposals: 0,
            expects_hangup: false,
        };
        self.clients[c].running = Some(running);
        let request = match form {
            Form::Session(isolation) => store::Request::Begin { isolation },
            Form::Script(isolation) => match self.next_of(c, 0, &[]) {
                Next::Run(steps) => store::Request::Script { isolation, steps },
                _ => unreachable!("a script has steps"),
            },
            Form::Auto => match self.next_of(c, 0, &[]) {
                Next::Run(steps) => store::Request::Run(steps),
                _ => unreachable!("a statement has steps"),
            },
            Form::Text | Form::Statements => match self.next_of(c, 0, &[]) {
                Next::Text(text) => store::Request::Sql { text, multi: true },
                _ => unreachable!("a text is a text"),
            },
            Form::Connection => return self.send_next(c),
            Form::Request => {
                let Next::Request(request) = self.next_of(c, 0, &[]) else {
                    unreachable!("it is one request");
                };
                return self.request(c, request, 0);
            }
        };
        self.request(c, Request::Store(request), 0);
    }

    fn next_of(&mut self, c: usize, stage: u32, last: &[StepResult]) -> Next {
        let client = &mut self.clients[c];
        let running = client.running.as_ref().expect("a transaction is under way");
        let mut run = Run {
            at: running.at,
            script: !matches!(running.form, Form::Session(_)),
            begun_ns: running.begun_ns,
            judge: &mut self.judge,
            draws: &mut client.draws,
        };
        run.judge.operation = Some(run.at.op);
        let next = self.loads[client.load].run(client.local, stage, last, &mut run);
        self.judge.operation = None;
        next
    }

    /// Sends a request after a pause of `think_ns`.
    fn request(&mut self, c: usize, request: Request, think_ns: u64) {
        let ticket = self.ticket(c);
        let slot = self.clients[c].running.as_ref().expect("a transaction is under way").at.slot;
        let life = self.hosts[slot.at()].life;
        let session = match self.clients[c].session {
            Some((session, of)) if of == life => session,
            _ => {
                let session = self.new_session();
                self.clients[c].session = Some((session, life));
                session
            }
        };
        let running = self.clients[c].running.as_mut().expect("a transaction is under way");
        if self.diagram.is_some() {
            running.request = super::diagram::request_text(&request);
        }
        running.waiting = Some(ticket);
        running.arrived = false;
        running.asked_ns = self.now_ns + think_ns;
        let delay_ns = self.plan.net.client_delay_us * 1000;
        let ask = Ask { client: c, slot, life, ticket, session, request };
        self.after(think_ns + delay_ns, Happening::Ask(Box::new(ask)));
    }

    /// A request has arrived at the node's host.
    pub(super) fn ask(&mut self, ask: Ask) {
        let Ask { client, slot, life, ticket, session, request } = ask;
        let host = &self.hosts[slot.at()];
        if !host.runs() || host.life != life {
            return match client {
                CLERK => self.clerk_again(),
                c if self.waits(c, ticket) => self.broken(c),
                _ => {}
            };
        }
        if client != CLERK && !self.waits(client, ticket) {
            return;
        }
        self.input(slot, Input::Request { ticket, session, request });
    }

    fn waits(&self, c: usize, ticket: Ticket) -> bool {
        let running = self.clients.get(c).and_then(|client| client.running.as_ref());
        running.is_some_and(|r| r.waiting == Some(ticket))
    }

    /// Records that a node begins to process a client's request. The first statement of a transaction sets the
    /// transaction's start time.
    pub(super) fn asked(&mut self, slot: Slot, ticket: Ticket) {
        let c = client_of(ticket);
        if c == CLERK {
            self.clerk.begun_ns = self.now_ns;
            return;
        }
        if !self.waits(c, ticket) {
            return;
        }
        let now_ns = self.now_ns;
        let settled_proposals = self.settled_proposals(slot);
        let client = &mut self.clients[c];
        let running = client.running.as_mut().expect("it waits");
        running.arrived = true;
        running.settled_proposals = settled_proposals;
        if running.begun_ns == u64::MAX && matches!(running.stage, Stage::Whole | Stage::Statement(0)) {
            running.begun_ns = now_ns;
            self.loads[client.load].begun(client.local, &self.judge);
        }
        if let Some((model, id)) = self.model_of(c) {
            model.arrived(id);
        }
    }

    pub(super) fn replied(&mut self, slot: Slot, ticket: Ticket, reply: plait_replica::Reply) {
        let c = client_of(ticket);
        if c != CLERK && self.waits(c, ticket) {
            let running = self.clients[c].running.as_mut().expect("it waits");
            if running.form == Form::Connection {
                if let plait_replica::Reply::Store(reply) = &reply {
                    self.check_ack(slot, reply);
                }
                return self.connection_replied(c, &reply);
            }
            if running.form == Form::Request {
                running.waiting = None;
                let client = &mut self.clients[c];
                let Some(next) = self.loads[client.load].more(client.local, &reply) else {
                    return self.end_request(c, &reply);
                };
                // Some clients pause between requests, for example while they hold a lock.
                let load = &self.plan.loads[client.load];
                let think_us = if client.draws.chance(500) { load.pause_us } else { load.think_us };
                let think_ns = client.draws.below(think_us * 2000);
                return self.request(c, next, think_ns);
            }
        }
        if !matches!(
            reply,
            plait_replica::Reply::Store(_) | plait_replica::Reply::Refused(_) | plait_replica::Reply::Done
        ) {
            // The request came from the clerk (the client for setup and final reads), or from a client that has stopped
            // waiting.
            if c == CLERK {
                self.clerk_replied(slot, ticket, Ok(Reply::default()), Some(&reply));
            }
            return;
        }
        self.replied_sql(slot, ticket, reply.into_sql());
    }

    /// Ends a transaction with `reply`. The reply is either an answer from a room other than the SQL store, or a
    /// refusal by the node itself.
    fn end_request(&mut self, c: usize, reply: &plait_replica::Reply) {
        match reply {
            plait_replica::Reply::Refused(refusal) => {
                let outcome = match refusal {
                    Refusal::Unknown { .. } => Outcome::Unknown,
                    _ => Outcome::No,
                };
                self.end_with(c, outcome, &[], Some(&Error::from(refusal.clone())), None);
            }
            _ => self.end_with(c, Outcome::Yes, &[], None, Some(reply)),
        }
    }

    fn replied_sql(&mut self, slot: Slot, ticket: Ticket, reply: Result<Reply, Error>) {
        self.check_ack(slot, &reply);
        let c = client_of(ticket);
        if c == CLERK {
            return self.clerk_replied(slot, ticket, reply, None);
        }
        if !self.waits(c, ticket) {
            return;
        }
        self.waited(c, || match &reply {
            Ok(_) => "then it was answered".to_owned(),
            Err(error) => format!("then it was told: {error}"),
        });
        let running = self.clients[c].running.as_mut().expect("it waits");
        running.waiting = None;
        if let Ok(Reply { seqno: Some(seqno), .. }) = &reply {
            running.seqno = Some(seqno.0);
        }
        let reply = match reply {
            Ok(reply) => reply,
            Err(error) => {
                if running.form == Form::Text || !matches!(running.stage, Stage::Whole) {
                    // The client begins again with a new session, even if the node has not rolled back.
                    self.leave_session(c);
                }
                return self.end(c, error.outcome(), &[], Some(&error));
            }
        };
        let (stage, form) = (running.stage, running.form);
        let next = match stage {
            Stage::Whole | Stage::Commit => {
                if form == Form::Statements
                    && (self.clients[c].draws.chance(700)
                        || self.runs(c, "table-locks")
                        || self.runs(c, "meetings"))
                {
                    // The node itself must release everything that the session still holds.
                    self.leave_session(c);
                }
                return self.end(c, Outcome::Yes, &reply.results, None);
            }
            Stage::Rollback => return self.end(c, Outcome::No, &[], None),
            Stage::Begin => self.next_of(c, 0, &[]),
            Stage::Statement(n) => self.next_of(c, n + 1, &reply.results),
        };
        let (stage, request) = match (next, stage) {
            (Next::Text(text), Stage::Begin) => {
                (Stage::Statement(0), store::Request::Sql { text, multi: true })
            }
            (Next::Text(text), Stage::Statement(n)) => {
                (Stage::Statement(n + 1), store::Request::Sql { text, multi: true })
            }
            (Next::Write(steps), _) => {
                let isolation = Isolation::ReadCommitted;
                (Stage::Commit, store::Request::Script { isolation, steps })
            }
            (Next::Rollback, _) if form == Form::Statements => {
                // The transaction has written nothing, so there is nothing to roll back.
                self.clients[c].running.as_mut().expect("it waits").writes = false;
                return self.end(c, Outcome::No, &[], None);
            }
            (Next::Run(steps), Stage::Begin) => (Stage::Statement(0), store::Request::Run(steps)),
            (Next::Run(steps), Stage::Statement(n)) => (Stage::Statement(n + 1), store::Request::Run(steps)),
            (Next::Commit, _) => (Stage::Commit, store::Request::Commit),
            (Next::Rollback, _) => (Stage::Rollback, store::Request::Rollback),
            (Next::Run(_) | Next::Text(_) | Next::Request(_), _) => {
                unreachable!("other stages have returned")
            }
        };
        let client = &mut self.clients[c];
        client.running.as_mut().expect("it waits").stage = stage;
        let think_ns = client.draws.below(self.plan.loads[client.load].think_us * 2000);
        self.request(c, Request::Store(request), think_ns);
    }

    /// True if a client is waiting for the answer to a request that may commit. Only nodes selected by `on`
    /// count.
    pub(super) fn write_under_way(&self, on: impl Fn(Slot) -> bool) -> bool {
        self.clients.iter().filter_map(|c| c.running.as_ref()).any(|r| {
            let commits = r.writes && matches!(r.stage, Stage::Whole | Stage::Commit);
            commits && r.waiting.is_some() && r.arrived && on(r.at.slot)
        })
    }

    /// Ends the client's session. The node rolls back any open transaction.
    fn leave_session(&mut self, c: usize) {
        let slot = self.clients[c].running.as_ref().map_or(self.clients[c].at, |r| r.at.slot);
        if let Some((session, life)) = self.clients[c].session.take()
            && self.hosts[slot.at()].life == life
        {
            self.input(slot, Input::Closed { session });
        }
    }

    pub(super) fn hung_up(&mut self, slot: Slot, session: SessionId) {
        let Some(c) = self.clients.iter().position(|c| c.session.is_some_and(|(s, _)| s == session)) else {
            return;
        };
        // A client that roams has a session of this number on each node that it has used.
        if self.clients[c].running.as_ref().is_some_and(|running| running.at.slot != slot) {
            return;
        }

        self.check_hangup(c);
        self.clients[c].session = None;
        if self.clients[c].running.as_ref().is_some_and(|r| r.waiting.is_some()) {
            self.broken(c);
        }
    }

    /// Handles a connection that broke during a request.
    fn broken(&mut self, c: usize) {
        let running = self.clients[c].running.as_mut().expect("a request is under way");
        let could_commit = running.writes && matches!(running.stage, Stage::Whole | Stage::Commit);
        let outcome = if could_commit && running.arrived { Outcome::Unknown } else { Outcome::No };
        running.waiting = None;
        self.clients[c].session = None;
        self.end(c, outcome, &[], None);
    }

    /// Breaks all client connections to node `slot`, whose process has ended.
    pub(super) fn break_clients(&mut self, slot: Slot) {
        for c in 0..self.clients.len() {
            let client = &mut self.clients[c];
            match &client.running {
                // Handle only requests that have arrived. A request still in transit fails later, when it arrives.
                Some(r) if r.at.slot == slot && r.waiting.is_some() && r.arrived => self.broken(c),
                None if client.at == slot => client.session = None,
                _ => {}
            }
        }
        if self.clerk.waiting.is_some_and(|(_, at, _)| at == slot) {
            self.clerk_again();
        }
    }

    fn end(&mut self, c: usize, outcome: Outcome, results: &[StepResult], error: Option<&Error>) {
        self.end_with(c, outcome, results, error, None);
    }

    fn end_with(
        &mut self,
        c: usize,
        outcome: Outcome,
        results: &[StepResult],
        error: Option<&Error>,
        reply: Option<&plait_replica::Reply>,
    ) {
        let now_ns = self.now_ns;
        let client = &mut self.clients[c];
        let running = client.running.take().expect("a transaction ends once");
        let found = self.judge.ledger.end(running.at.op, outcome, now_ns);
        if let Err(why) = found {
            self.judge.broken("ledger", why);
        }
        if matches!(error, Some(Error::NotPrimary { .. })) {
            self.marks.set(Mark::NotPrimary);
            let slot = running.at.slot;
            let apart = |other: Slot| {
                !self.hosts[other.at()].runs() || self.net.is_cut(slot, other) || self.net.is_cut(other, slot)
            };
            if !running.writes && slot.others().all(apart) {
                self.marks.set(Mark::MinorityRefusedRead);
            }
        }
        // Only one node serves cache writes, and the simulation does not forward clients to that node. A handover
        // includes an election.
        let is_elsewhere =
            self.plan.loads[self.clients[c].load].kind.starts_with("cache") || self.runs(c, "backups");
        if self.plan.faults.is_empty()
            && !is_elsewhere
            && self.plan.loads.iter().all(|load| load.kind != "handovers")
            && let Some(Err(why)) = error.map(busy::ended)
        {
            self.judge.broken("busy", format!("transaction {} on {}: {why}", running.at.op, running.at.slot));
        }
        if self.plan.faults.is_empty()
            && self.runs(c, "turns")
            && let Some(Err(why)) = error.map(queue::ended)
        {
            self.judge
                .broken("queue", format!("transaction {} on {}: {why}", running.at.op, running.at.slot));
        }
        if self.plan.faults.is_empty()
            && self.runs(c, "churn")
            && let Some(Err(why)) = error.map(crate::invariant::horizon::ended)
        {
            self.judge.broken("horizon", format!("transaction {}: {why}", running.at.op));
        }
        if matches!((error, running.form), (Some(Error::SchemaChanged { .. }), Form::Session(_))) {
            self.marks.set(Mark::SchemaMoved);
        }
        let end = End { at: running.at, outcome, results, error, reply, begun_ns: running.begun_ns };
        let client = &self.clients[c];
        self.judge.operation = Some(running.at.op);
        self.loads[client.load].done(client.local, &end, &mut self.judge);
        self.judge.operation = None;
        self.check_contents();
        if running.writes {
            match outcome {
                Outcome::Yes => self.counts.yes += 1,
                Outcome::No => self.counts.no += 1,
                Outcome::Unknown => self.counts.unknown += 1,
            }
            let calm = running.begun_ns != u64::MAX && self.is_calm(running.begun_ns, now_ns);
            self.counts.calm += u64::from(calm);
            self.counts.calm_yes += u64::from(calm && outcome == Outcome::Yes);
        } else {
            self.counts.reads += u64::from(outcome == Outcome::Yes);
        }
        if self.tells(Level::Story) {
            self.tell_end(c, &running, outcome, error);
        }
        if let Some(diagram) = &mut self.diagram {
            diagram.ops.push(super::diagram::Op {
                op: running.at.op,
                workload: self.plan.loads[self.clients[c].load].kind.clone(),
                client: c,
                slot: running.at.slot,
                form: format!("{:?}{}", running.form, if running.writes { "" } else { ", reads only" }),
                request: running.request.clone(),
                reply: reply.map(super::diagram::reply_text).unwrap_or_default(),
                from_ns: if running.begun_ns == u64::MAX { running.asked_ns } else { running.begun_ns },
                to_ns: now_ns,
                outcome,
                error: error.map(ToString::to_string),
                seqno: running.seqno,
            });
        }
        let client = &mut self.clients[c];
        let mut wait_ns = client.draws.below(self.plan.loads[client.load].pause_us * 2000);
        if matches!(error, Some(Error::NotPrimary { .. } | Error::TimedOut { .. }))
            || outcome == Outcome::Unknown
        {
            client.at = Slot::ALL[(running.at.slot.at() + 1 + client.draws.below(2) as usize) % 3];
            client.session = None;
            wait_ns += client.draws.below(100 * MS);
        }
        self.wake_later(c, wait_ns);
    }

    fn tell_end(&mut self, c: usize, running: &Running, outcome: Outcome, error: Option<&Error>) {
        let load = &self.plan.loads[self.clients[c].load].kind;
        let said = match outcome {
            Outcome::Yes => "acknowledged",
            Outcome::No => "refused",
            Outcome::Unknown => "unknown",
        };
        let mut what = format!("{load} transaction {} on {}: {said}", running.at.op, running.at.slot);
        if !running.writes {
            what.push_str(" (reads only)");
        }
        if let Some(error) = error {
            what.push_str(&format!(" ({error})"));
        } else if outcome != Outcome::Yes && running.stage != Stage::Rollback {
            what.push_str(" (the connection broke)");
        }
        self.tell(format!("client {c}"), what, None);
    }
}
