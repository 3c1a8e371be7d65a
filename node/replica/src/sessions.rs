//! SQL sessions: runs them in turn, proposes their commits, and resumes them when the verdict is known.
//!
//! A session that may not read yet waits a limited time for a lease or for the read index. Each reply goes to
//! `replies`, which holds the reply until the position it depends on is stable.

mod aborting;
mod ordering;
mod revoking;

use crate::api::{Output, Refusal, Reply, SessionId, Ticket};
use crate::event::Event;
use crate::locks::OWN_SESSION;
use crate::node::Replica;
use crate::replies::{Held, NO_LEADER};
use plait_base::rare::{self, Site};
use plait_base::{Index, Mono, Now, Outcome, ProposalId, Room, Seqno};
use plait_consensus::Reads;
use plait_consensus::zoo::{self, Bug};
use plait_sql::{Context, Counts, Error, Others, Process, Progress, Request, Session, Traffic};
use plait_store::Verdict;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

/// The outcome of a slice, or its panic.
pub(crate) type Ran = Result<Progress, Box<dyn std::any::Any + Send>>;

/// State of a session.
enum Doing {
    Nothing,
    Running,
    /// The session waits for the verdict of its proposal.
    Ordering,
    /// The session waits for a row lock or a lease, at most until this time.
    Waiting(Mono),
    /// The request waits for the read index of `round`. The request starts once the log is applied up to that
    /// index, or at the deadline.
    AwaitingIndex {
        request: Request,
        round: u64,
        index: Option<Index>,
        deadline: Mono,
    },
    Held,
}

pub(crate) struct Client {
    pub session: Session,
    ticket: Ticket,
    doing: Doing,
    /// True once this node has applied the log up to the read index of the current request.
    pub caught_up: bool,
    /// The most recent proposal made by the current request.
    ordered: Option<ProposalId>,
    /// The last proposal, even one that only prepares a commit, with this node's applied position at that time.
    last_proposal: Option<(ProposalId, Seqno)>,
    /// This node's applied position when the session's transaction or request began.
    began_at: Seqno,
    /// The time at which the last request came, or was answered.
    since: Mono,
    /// The time at which its transaction or request began.
    began: Mono,
    /// True if its client has gone. It ends as soon as its statement is undone or complete.
    is_orphan: bool,
}

impl Client {
    fn process(&self, now: Now) -> Option<Process> {
        let state = match self.doing {
            Doing::Nothing => None,
            Doing::Running => Some("executing"),
            Doing::Ordering => Some("Waiting for the log"),
            Doing::Waiting(_) => Some(self.session.waiting_state()),
            Doing::AwaitingIndex { .. } => Some("Waiting for the read index"),
            Doing::Held => Some("Waiting for the other nodes"),
        };
        self.session.process(now.mono.since(self.since), state)
    }
}

/// All sessions of this node.
pub(crate) struct Sessions {
    clients: BTreeMap<SessionId, Box<Client>>,
    run: VecDeque<SessionId>,
    /// True if long slices run outside the machine, and the sessions that wait for that.
    pub lends: bool,
    long: VecDeque<SessionId>,
    /// Closed sessions whose transactions are too large to be freed inside the machine.
    pub closed: Vec<(SessionId, Box<Client>)>,
    ordering: ordering::Ordering,
    /// Sessions that wait for a row lock, sorted by the time at which they stop waiting.
    waiting: BTreeSet<(Mono, SessionId)>,
    awaiting_lease: BTreeSet<SessionId>,
    awaiting_index: Vec<SessionId>,
    /// Sessions that were ended for their memory, each with the error that its next request gets.
    revoked: BTreeMap<SessionId, Error>,
    /// Number of sessions with an open transaction.
    open: usize,
    max: usize,
    /// The statements of the sessions that have ended.
    ended: Counts,
    traffic: Traffic,
}

/// Error text for a read that got no read index in time.
const NO_INDEX: &str = "no leader with a majority said in time how far the order is (read = index)";

impl Sessions {
    /// Returns this node's applied position at the time when `id` was proposed; `None` if no session is waiting
    /// for that proposal.
    pub fn proposed_at(&self, id: ProposalId) -> Option<Seqno> {
        let client = self.clients.get(&self.ordering.session_of(id)?)?;
        client.last_proposal.filter(|(last, _)| *last == id).map(|(_, at)| at)
    }

    pub fn new(max: usize) -> Sessions {
        Sessions {
            clients: BTreeMap::new(),
            run: VecDeque::new(),
            lends: false,
            long: VecDeque::new(),
            closed: Vec::new(),
            ordering: Default::default(),
            waiting: BTreeSet::new(),
            awaiting_lease: BTreeSet::new(),
            awaiting_index: Vec::new(),
            revoked: BTreeMap::new(),
            open: 0,
            max,
            ended: Counts::default(),
            traffic: Traffic::default(),
        }
    }

    pub fn get(&self, id: SessionId) -> Option<&Session> {
        self.clients.get(&id).map(|client| &client.session)
    }

    pub fn len(&self) -> usize {
        self.clients.len()
    }

    pub fn others(&self, now: Now) -> Others {
        let mut counts = self.ended;
        self.clients.values().for_each(|client| counts.add(client.session.counts()));
        let processes = self.clients.values().filter_map(|client| client.process(now)).collect();
        let prepared_statements =
            self.clients.values().map(|client| client.session.prepared_statements()).sum();
        Others { processes, counts, traffic: self.traffic, prepared_statements }
    }

    fn close(&mut self, id: SessionId) {
        if let Some(client) = self.clients.remove(&id) {
            self.ended.add(client.session.counts());
            self.open -= usize::from(client.session.in_transaction());
            if let Doing::Waiting(until) = client.doing {
                self.waiting.remove(&(until, id));
            }
            if self.lends && client.session.is_large() {
                self.closed.push((id, client));
            }
        }
        self.awaiting_lease.remove(&id);
        self.awaiting_index.retain(|other| *other != id);
    }

    /// Takes a session out if it is running, so that it can look at the others while it runs.
    fn take_running(&mut self, id: SessionId) -> Option<Box<Client>> {
        match self.clients.entry(id) {
            Entry::Occupied(entry) if matches!(entry.get().doing, Doing::Running) => Some(entry.remove()),
            _ => None,
        }
    }

    /// Takes out the next session whose slice must run outside the machine.
    pub fn take_long(&mut self) -> Option<(SessionId, Box<Client>)> {
        loop {
            let id = self.long.pop_front()?;
            if let Some(client) = self.take_running(id) {
                return Some((id, client));
            }
        }
    }

    /// The oldest snapshot that any session holds.
    pub fn oldest_snapshot(&self) -> Option<Seqno> {
        self.clients.values().filter_map(|c| c.session.snapshot()).min()
    }

    /// No transaction that may still commit has read before this seqno. It can be older than all snapshots.
    pub fn oldest_read(&self) -> Option<Seqno> {
        let active = |c: &&Client| {
            !matches!(c.doing, Doing::Nothing) || c.session.in_transaction() || c.session.snapshot().is_some()
        };
        self.clients.values().map(Box::as_ref).filter(active).map(|c| c.began_at).min()
    }

    /// True if the session cannot be holding `lock`: the session has ended, or it neither has the lock nor is
    /// taking one.
    pub fn has_let_go(&self, session: SessionId, lock: &str) -> bool {
        let client = self.clients.get(&session).map(|client| &client.session);
        client.is_none_or(|session| !session.is_taking_locks() && !session.has_lock(lock))
    }

    /// Notes that the session's request was answered.
    pub fn answered(&mut self, session: SessionId) {
        if let Some(client) = self.clients.get_mut(&session) {
            client.doing = Doing::Nothing;
        }
    }

    /// Drops the remaining parts of a multi-part answer, because the client will not receive them.
    pub fn drop_rest(&mut self, session: SessionId) {
        if let Some(client) = self.clients.get_mut(&session) {
            client.session.drop_rest();
        }
    }

    pub fn is_busy(&self, session: SessionId) -> bool {
        self.clients.get(&session).is_some_and(|client| !matches!(client.doing, Doing::Nothing))
    }

    pub fn has_runnable(&self) -> bool {
        !self.run.is_empty() || !self.long.is_empty() || !self.closed.is_empty()
    }
}

impl Replica {
    /// The risks that this node has noted, and the store to which they refer. They have no effect on the machine.
    pub fn risks(&mut self) -> (&mut plait_sql::Risks, &plait_store::Store) {
        (&mut self.local.risks, &self.rooms.store.state)
    }

    /// Gives the node the counters of its door for MySQL clients. Only `SHOW STATUS` reads them.
    pub fn set_traffic(&mut self, traffic: Traffic) {
        self.sessions.traffic = traffic;
    }

    pub(crate) fn start_request(&mut self, now: Now, ticket: Ticket, id: SessionId, request: Request) {
        if let Some(error) = self.sessions.revoked.get(&id) {
            self.tell(ticket, Reply::Store(Err(error.clone())));
            return self.out.push(Output::Hangup { session: id });
        }
        let cut_off = self.is_cut_off(now);
        if cut_off && matches!(request, Request::Attach(_)) {
            let why = self.may_read(now).err().unwrap_or_else(|| NO_LEADER.to_owned());
            return self.tell(ticket, Reply::Refused(Refusal::NotPrimary { why }));
        }
        let sessions = &mut self.sessions;
        if !sessions.clients.contains_key(&id) && sessions.clients.len() >= sessions.max {
            let reply = Reply::Refused(Refusal::Busy { what: "sessions_max", max: sessions.max as u64 });
            self.tell(ticket, reply);
            return;
        }
        let client = sessions.clients.entry(id).or_insert_with(|| {
            Box::new(Client {
                session: Session::on(&self.local),
                ticket,
                doing: Doing::Nothing,
                caught_up: false,
                ordered: None,
                last_proposal: None,
                began_at: Seqno::ZERO,
                since: now.mono,
                began: now.mono,
                is_orphan: false,
            })
        });
        if !matches!(client.doing, Doing::Nothing) {
            let why = "the session's last request is not answered yet; wait for its reply".to_owned();
            self.tell(ticket, Reply::Refused(Refusal::Misuse { why }));
            return;
        }
        client.ticket = ticket;
        if matches!(request, Request::More) {
            // The statement has its snapshot already, and the lease was checked when it took that snapshot.
            return self.begin(id, request);
        }
        if !client.session.in_transaction() {
            (client.began_at, client.began) = (self.rooms.store.state.applied(), now.mono);
        }
        client.since = now.mono;
        client.ordered = None;
        client.caught_up = false;
        let deadline = now.mono + self.config.limits.lease_timeout;
        if self.config.reads() == Reads::Index
            && self.refused_entry.is_none()
            && !cut_off
            && let Some(round) = self.consensus.ask_read_index(Room::Store)
        {
            client.doing = Doing::AwaitingIndex { request, round, index: None, deadline };
            self.sessions.awaiting_index.push(id);
            return;
        }
        self.begin(id, request);
    }

    fn begin(&mut self, id: SessionId, request: Request) {
        let client = self.sessions.clients.get_mut(&id).expect("a session that begins is there");
        client.doing = Doing::Running;
        match client.session.start(request) {
            Ok(()) => self.sessions.run.push_back(id),
            Err(error) => {
                client.doing = Doing::Nothing;
                let ticket = client.ticket;
                self.tell(ticket, Reply::Store(Err(error)));
            }
        }
    }

    /// Runs sessions in turn until each waits for something or the budget is spent.
    pub(crate) fn run_sessions(&mut self, now: Now) {
        self.try_leases_again(now);
        self.try_indexes_again(now);
        self.wake_late(now);
        self.local.queues.applied(&self.rooms.store.state);
        self.serve_row_queues(now);
        self.send_inquiries(now);
        self.call_waiting();
        let mut budget = self.config.limits.step_work_max;
        while budget > 0 {
            let Some(id) = self.sessions.run.pop_front() else { return };
            let Some(mut client) = self.sessions.take_running(id) else { continue };
            if self.sessions.lends && client.session.is_long() {
                self.sessions.clients.insert(id, client);
                self.sessions.long.push_back(id);
                continue;
            }
            budget -= 1;
            let (had, session) = (client.session.in_transaction(), &mut client.session);
            let ran = self.with_context(now, id, client.caught_up, |store, local, ctx| {
                catch_unwind(AssertUnwindSafe(|| session.run(store, local, ctx, &mut budget)))
            });
            self.ran(now, id, client, had, ran);
        }
    }

    /// Calls `work` with all that a slice of a session needs. See [`Client`] for `caught_up`.
    pub(crate) fn with_context<T>(
        &mut self,
        now: Now,
        id: SessionId,
        caught_up: bool,
        work: impl FnOnce(&plait_store::Store, &mut plait_sql::Local, &Context<'_>) -> T,
    ) -> T {
        let cut_off = self.is_cut_off(now) || self.refused_entry.is_some();
        let mut may_read = self.may_read(now);
        let may_go_on = if cut_off { may_read.clone() } else { Ok(()) };
        let mut lease_wait = if cut_off { Duration::ZERO } else { self.config.limits.lease_timeout };
        let open = (self.sessions.len() + 1, self.sessions.open);
        if self.config.reads() == Reads::Index && self.refused_entry.is_none() {
            may_read = if caught_up { Ok(()) } else { Err(NO_INDEX.to_owned()) };
            lease_wait = Duration::ZERO;
        }
        if !lease_wait.is_zero() && may_read.is_ok() && rare::forced(Site::LeaseMissed) {
            may_read = Err("the simulator has hidden its lease".to_owned());
        }
        let locks = self.local.queues.counters();
        let status = || {
            let general = [
                ("Threads_connected".to_owned(), open.0.to_string()),
                ("Uptime".to_owned(), now.mono.since(self.started).as_secs().to_string()),
            ];
            let wsrep = crate::status::wsrep_rows(
                &self.config,
                &self.consensus,
                &self.counters,
                &self.rooms.store.state,
                self.rooms.store.history.chain(),
                self.state,
                open,
            );
            locks.rows().into_iter().chain(general).chain(wsrep).collect()
        };
        let verdict = |id| crate::sql_step::verdict(&self.rooms.store.verdicts, id);
        let ctx = Context {
            now,
            may_read,
            may_go_on,
            lease_wait,
            may_block: !self.sessions.lends,
            status: &status,
            others: &|| self.sessions.others(now),
            connection: id.0,
            galera: self.config.galera_compat,
            snapshot_isolation: self.config.snapshot_isolation,
            epoch: self.consensus.epoch(),
            cluster: self.config.cluster,
            applied: self.rooms.store.state.applied(),
            verdict: &verdict,
        };
        work(&self.rooms.store.state, &mut self.local, &ctx)
    }

    /// Puts a session back, and handles the outcome of its slice. `had` is true if a transaction was open before it.
    pub(crate) fn ran(&mut self, now: Now, id: SessionId, mut client: Box<Client>, had: bool, ran: Ran) {
        self.sessions.open =
            self.sessions.open + usize::from(client.session.in_transaction()) - usize::from(had);
        client.session.take_kills().into_iter().for_each(|kill| self.kill(kill));
        if let Ok(Progress::Wait(until)) = ran {
            client.doing = Doing::Waiting(until);
            self.sessions.awaiting_lease.extend(client.session.awaits_lease().then_some(id));
        }
        self.sessions.clients.insert(id, client);
        match ran {
            Ok(Progress::Yield) => self.sessions.run.push_back(id),
            Ok(Progress::Wait(until)) => drop(self.sessions.waiting.insert((until, id))),
            Ok(Progress::Order(op)) => self.order(now, id, op),
            Ok(Progress::Reply { reply, depends_on, hangup }) => {
                if let Err(Error::Internal { why }) = &reply {
                    self.event(Event::StatementPanicked { why: why.clone() });
                }
                self.answered(now, id, reply, depends_on, hangup);
            }
            Err(panic) => {
                let why = panic_text(&*panic);
                self.event(Event::StatementPanicked { why: why.clone() });
                self.answered(now, id, Err(Error::Internal { why }), Seqno::ZERO, true);
            }
        }
        self.serve_row_queues(now);
        self.send_inquiries(now);
        self.call_waiting();
    }

    /// Wakes the waiting sessions that have been granted their row lock.
    fn call_waiting(&mut self) {
        for id in self.local.queues.called().into_iter().map(SessionId) {
            self.wake(id);
        }
    }

    fn wake(&mut self, id: SessionId) {
        if let Some(client) = self.sessions.clients.get_mut(&id)
            && let Doing::Waiting(until) = client.doing
        {
            client.doing = Doing::Running;
            self.sessions.waiting.remove(&(until, id));
            self.sessions.awaiting_lease.remove(&id);
            self.sessions.run.push_back(id);
        }
    }

    /// Wakes sessions whose wait has timed out, so that they can report the time-out.
    fn wake_late(&mut self, now: Now) {
        while self.sessions.waiting.first().is_some_and(|(until, _)| *until <= now.mono) {
            let (_, id) = self.sessions.waiting.pop_first().expect("there is a first one");
            self.wake(id);
        }
    }

    /// Makes the running statement of this session fail (`KILL QUERY`).
    pub(crate) fn interrupt(&mut self, id: SessionId) {
        if let Some(client) = self.sessions.clients.get_mut(&id) {
            client.session.interrupt();
            self.wake(id);
        }
    }

    /// Ends the session of a client that has gone. A statement that is half done is undone first.
    pub(crate) fn client_left(&mut self, id: SessionId) {
        match self.sessions.clients.get_mut(&id) {
            Some(client) if client.session.is_half_done() => {
                client.is_orphan = true;
                self.interrupt(id);
            }
            _ => self.close_session(id),
        }
    }

    /// Removes a session and releases its row locks.
    pub(crate) fn close_session(&mut self, id: SessionId) {
        self.sessions.close(id);
        if !self.sessions.closed.iter().any(|(other, _)| *other == id) {
            self.local.queues.release(id.0);
        }
        self.call_waiting();
    }

    /// Planted bug `AckBeforeApply`: a committed entry is answered as if it were certified and applied already.
    pub(crate) fn acknowledge_unapplied(&mut self, group: &[plait_consensus::Proposal]) {
        let (seqno, me) = (self.rooms.store.state.applied().next(), self.config.slot);
        for id in group.iter().map(|p| p.id).filter(|id| id.slot == me) {
            if self.consensus.settle(id) {
                self.resume(id, Ok(Verdict::done(seqno)));
            }
        }
    }

    /// Handles a proposal whose outcome did not arrive before its deadline.
    pub(crate) fn unresolved(&mut self, now: Now, id: ProposalId, sent: bool) {
        let refusal = if sent {
            Refusal::Unknown { id }
        } else if self.is_cut_off(now) {
            let why = format!("{NO_LEADER} that could order the commit, and nothing was written");
            Refusal::NotPrimary { why }
        } else {
            let waited_ms = self.config.limits.commit_timeout.as_millis() as u64;
            Refusal::TimedOut { what: "a leader to order the commit", waited_ms }
        };
        match id.room {
            Room::Store => self.resume(id, Err(refusal)),
            Room::Cache => unreachable!("nobody waits for an operation of the cache by its name"),
            Room::Files => self.files_unresolved(id, refusal),
            Room::Tally => {
                if let Some(ticket) = self.adding.remove(&id) {
                    self.tell(ticket, Reply::Refused(refusal));
                }
            }
        }
    }

    fn answered(
        &mut self,
        now: Now,
        id: SessionId,
        reply: Result<plait_sql::Reply, Error>,
        depends_on: Seqno,
        hangup: bool,
    ) {
        let client = self.sessions.clients.get_mut(&id).expect("it ran a moment ago");
        if client.is_orphan {
            return self.close_session(id);
        }

        client.doing = Doing::Held;
        if !client.session.busy() {
            client.since = now.mono;
        }
        let ticket = client.ticket;
        let may_report_commit = match &reply {
            Ok(reply) => reply.seqno.is_some(),
            // No refusal may replace such an error, because it would deny the commit.
            Err(error) => matches!(error, Error::After { .. }) || client.session.failed_after_commit,
        };
        let commit = client.ordered.filter(|_| may_report_commit);
        let free = match commit {
            Some(_) => zoo::on(Bug::AckBeforeStable) || zoo::on(Bug::AckBeforeApply),
            None => zoo::on(Bug::ReadNotHeld),
        };
        // A reply that reports an unknown outcome is not held: it reveals no unstable data, and it must never be
        // replaced by a definite refusal.
        let unknown = reply.as_ref().is_err_and(|error| error.outcome() == Outcome::Unknown);
        let reply = match reply {
            // The results of the earlier statements may not be stable.
            Err(Error::After { error, .. }) if unknown => Err(*error),
            other => other,
        };
        let held = Held { ticket, session: Some(id), commit, reply: Reply::Store(reply), hangup };
        if free || unknown {
            return self.reply(held);
        }
        self.hold(now, Room::Store, depends_on, held);
    }

    fn try_leases_again(&mut self, now: Now) {
        if !self.sessions.awaiting_lease.is_empty() && (self.may_read(now).is_ok() || self.is_cut_off(now)) {
            std::mem::take(&mut self.sessions.awaiting_lease).into_iter().for_each(|id| self.wake(id));
        }
    }

    pub(crate) fn read_index_known(&mut self, room: Room, round: u64, read_index: Index) {
        match room {
            Room::Store => {}
            Room::Cache => return self.cache_index_known(round, read_index),
            Room::Files => return self.files_index_known(round, read_index),
            Room::Tally => return self.tally_index_known(round, read_index),
        }
        for id in &self.sessions.awaiting_index {
            if let Some(Client { doing: Doing::AwaitingIndex { round: asked, index, .. }, .. }) =
                self.sessions.clients.get_mut(id).map(Box::as_mut)
                && *asked <= round
            {
                index.get_or_insert(read_index);
            }
        }
    }

    fn try_indexes_again(&mut self, now: Now) {
        if self.sessions.awaiting_index.is_empty() {
            return;
        }
        let applied = self.consensus.applied_in(Room::Store);
        let cut_off = self.is_cut_off(now);
        for id in std::mem::take(&mut self.sessions.awaiting_index) {
            let Some(client) = self.sessions.clients.get_mut(&id) else { continue };
            let Doing::AwaitingIndex { index, deadline, .. } = &client.doing else { continue };
            client.caught_up = index.is_some_and(|i| i <= applied || zoo::on(Bug::IndexNotAwaited));
            if !client.caught_up && !cut_off && now.mono < *deadline {
                self.sessions.awaiting_index.push(id);
            } else if let Doing::AwaitingIndex { request, .. } =
                std::mem::replace(&mut client.doing, Doing::Nothing)
            {
                self.begin(id, request);
            }
        }
    }

    /// Ends all sessions after a Raft snapshot has replaced the state, because their read snapshots no longer
    /// exist.
    pub(crate) fn reset_sessions(&mut self) {
        let ids: Vec<_> = self.sessions.clients.keys().copied().collect();
        for held in self.replies.take_all() {
            // Handle only replies without an SQL session here. Requests from SQL sessions are answered below.
            if held.session.is_none() {
                self.give_up(held, false);
            }
        }
        self.sessions.open = 0;
        self.sessions.ordering = Default::default();
        self.sessions.run.clear();
        self.sessions.long.clear();
        self.sessions.waiting.clear();
        self.local.queues.clear();
        self.sessions.awaiting_lease.clear();
        self.sessions.awaiting_index.clear();
        for session in ids {
            let client = self.sessions.clients.remove(&session).expect("it was found a moment ago");
            self.sessions.ended.add(client.session.counts());
            if !matches!(client.doing, Doing::Nothing) {
                let why = "its state was replaced by a snapshot while the request was under way".to_owned();
                let refusal = match client.ordered {
                    Some(id) => Refusal::Unknown { id },
                    None => Refusal::NotPrimary { why },
                };
                self.tell(client.ticket, Reply::Refused(refusal));
            }
            if session != OWN_SESSION {
                self.out.push(Output::Hangup { session });
            }
        }
    }
}

fn panic_text(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<&str>().map(|s| (*s).to_owned());
    text.or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "a panic without a text".to_owned())
}
