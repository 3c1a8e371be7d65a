//! Sessions: an interpreter for a client's requests.
//!
//! A session runs until its budget is spent, until an operation must be ordered (put into the log), or until
//! it has a reply. The caller decides what happens between runs.
//! Invariant: every reply, even an error, names the newest position that it depends on. The caller holds the
//! reply back until that position is stable. A transaction's writes are invisible to others until its
//! operation is applied.
//! Invariant: a statement has one outcome. Its results are provisional until its last action has succeeded, which includes
//! its commit. Every failure passes through `go_on`, which drops them.
//! Not here: leases, proposals and time-outs (replica).

pub(crate) mod action;
pub(crate) mod collations;
mod definitions;
pub(crate) mod draws;
pub(crate) mod env;
pub(crate) mod globals;
mod job;
pub(crate) mod kill;
mod known;
mod lease;
pub(crate) mod memory;
pub(crate) mod mode;
pub(crate) mod named;
mod observed;
pub(crate) mod sending;
pub(crate) mod settings;
pub(crate) mod state;
pub(crate) mod steering;
pub(crate) mod steps;
pub(crate) mod system;
pub(crate) mod temporary;
pub(crate) mod transaction;
pub(crate) mod vars;
pub(crate) mod work;

use crate::activity::Others;
use crate::local::Local;
use crate::request::{Param, Reply, Request, Rest, SHORT_BYTES_MAX};
use crate::risks::watch;
use crate::script::Script;
use crate::session::action::{Action, Drops, Work};
use crate::session::steps::Steps;
use crate::session::vars::Vars;
use job::Plan;
pub(crate) use job::{Job, Phase};
use plait_base::{BootEpoch, Bytes, ClusterId, Mono, Now, ProposalId, Seqno, Slot};
use plait_store::txn::Access;
use plait_store::zoo::{self, Bug};
use plait_store::{Done, Error, Isolation, Op, StepResult, Store, Txn, Verdict, catalogue};
use std::time::Duration;
use transaction::{Begin, Characteristics, TransactionStart};
use work::Working;

/// Maximum number of retries after a conflict, for a statement that runs in its own transaction.
pub const RETRIES_MAX: u32 = 4;
/// The same for a change of a definition. Of those that race, each round lets only one pass.
const DEFINITION_RETRIES_MAX: u32 = 200;

/// Checking a locked row again takes about as long as encoding so many bytes.
const RUN_ROW_BYTES: u64 = 16;

/// The information about the node that a session needs.
pub struct Context<'a> {
    pub now: Now,
    /// `Ok` if a new snapshot would be up to date. Otherwise the error gives the reason.
    pub may_read: Result<(), String>,
    /// `Ok` if a transaction may continue to read from its snapshot. This is allowed during an election, but not
    /// on a node that is cut off.
    pub may_go_on: Result<(), String>,
    /// How long a statement waits for `may_read` to become `Ok`; see [`Session::awaits_lease`].
    pub lease_wait: Duration,
    /// The rows of `SHOW STATUS`.
    pub status: &'a dyn Fn() -> Vec<(String, String)>,
    /// The other sessions of the node.
    pub others: &'a dyn Fn() -> Others,
    /// The session's number, for `CONNECTION_ID()`.
    pub connection: u64,
    /// True if Galera's rules apply to transactions (`galera_compat`).
    pub galera: bool,
    /// True if this slice may take long, because the node stays in its cluster meanwhile; see [`Session::is_long`].
    pub may_block: bool,
    /// The value of `innodb_snapshot_isolation` in a session that has not set it.
    pub snapshot_isolation: bool,
    /// Boot epoch of the node, which identifies the holder of a named lock.
    pub epoch: BootEpoch,
    pub cluster: ClusterId,
    /// The newest published position.
    pub applied: Seqno,
    /// Looks up a proposal: true if it was applied, false if it was refused, `None` if this node does not
    /// remember it.
    pub verdict: &'a dyn Fn(ProposalId) -> Option<bool>,
}

impl Context<'static> {
    /// Creates a context for a single session on a node that may always serve reads.
    pub fn alone(now: Now) -> Context<'static> {
        Context {
            now,
            may_read: Ok(()),
            may_go_on: Ok(()),
            lease_wait: Duration::ZERO,
            status: &Vec::new,
            others: &Others::default,
            connection: 1,
            galera: false,
            may_block: true,
            snapshot_isolation: true,
            epoch: BootEpoch::ZERO,
            cluster: ClusterId([0; 16]),
            applied: Seqno::ZERO,
            verdict: &|_| None,
        }
    }
}

/// The reason why [`Session::run`] returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Progress {
    /// The session must be run again later, because its budget is spent or it waits for a write to be published.
    Yield,
    /// The session waits for a row lock or another event. Run it again at the given time, or earlier if
    /// [`RowLockTable::called`](crate::RowLockTable::called) lists the session.
    Wait(Mono),
    /// The caller must propose this operation, pass its verdict to [`Session::resume`], and run the session again.
    Order(Bytes),
    /// The reply is ready, either in full or in part ([`Reply::rest`]). [`Request::More`] fetches the next part.
    /// `depends_on` is the newest position on which the reply depends. With `hangup`, the client's connection
    /// must be closed after the reply.
    Reply { reply: Result<Reply, Error>, depends_on: Seqno, hangup: bool },
}

/// The session of one client.
pub struct Session {
    pub(crate) slot: Slot,
    /// The open transaction.
    pub(crate) txn: Option<Txn>,
    txn_start: TransactionStart,
    /// The number of its last savepoint from before its first use of a table; 0 if it has none.
    early_savepoint: u64,
    /// True if a transaction has ended, and its locks are not released yet. The next one may be open already.
    pub(crate) has_ended: bool,
    /// The error of a transaction that [`Session::abort`] has ended, until the client gets it.
    pub(crate) aborted: Option<Error>,
    accesses: Vec<Access>,
    pub(crate) job: Option<Job>,
    pub(crate) vars: Vars,
    /// The memory of the transaction and of the temporary tables when it was last checked.
    admitted: [u64; 2],
    /// True if the last request that failed had committed something before.
    pub failed_after_commit: bool,
}

/// Result of one step of the interpreter.
pub(crate) enum Flow {
    Continue,
    Return(Progress),
    Fail(Error),
}

impl Session {
    pub fn new(slot: Slot) -> Session {
        Session {
            slot,
            txn: None,
            txn_start: TransactionStart::Settled,
            early_savepoint: 0,
            has_ended: false,
            aborted: None,
            accesses: Vec::new(),
            job: None,
            vars: Vars::new(slot),
            admitted: [0; 2],
            failed_after_commit: false,
        }
    }

    /// A session on the node that has this local state.
    pub fn on(local: &Local) -> Session {
        let mut session = Session::new(local.slot());
        session.vars.has_dense_ids = local.ids.is_dense();
        session
    }

    pub fn slot(&self) -> Slot {
        self.slot
    }

    /// Starts a request. Fails if another request is still in progress.
    pub fn start(&mut self, request: Request) -> Result<(), Error> {
        if matches!(request, Request::More) {
            let Some(job) = self.job.as_mut().filter(|job| job.told) else {
                return Err(Error::Misuse { why: "there is no answer of which a part was told".into() });
            };
            job.told = false;
            return Ok(());
        }
        if self.job.is_some() {
            return Err(Error::Misuse {
                why: "a session has one request at a time; wait for the reply, or use another session".into(),
            });
        }
        let bytes = |param: &Param| match param {
            Param::Text(text) => text.len(),
            Param::Bytes(bytes) => bytes.len(),
            _ => 16,
        };
        self.vars.is_long = match &request {
            Request::Sql { text, .. } | Request::Prepare(text) => text.len() > SHORT_BYTES_MAX,
            Request::Execute { params, .. } => params.iter().map(bytes).sum::<usize>() > SHORT_BYTES_MAX,
            _ => false,
        };
        let action = match request {
            Request::Begin { isolation } => {
                let mut begin = Begin::of(&self.vars);
                begin.characteristics.isolation = Some(isolation);
                Action::Begin(begin)
            }
            Request::Run(steps) => Action::Work(Work::Steps(Steps::new(steps))),
            Request::Commit => Action::Commit,
            Request::Rollback => Action::Rollback,
            Request::Script { isolation, steps } => Action::Whole(isolation, Work::Steps(Steps::new(steps))),
            Request::CreateTable(def) => Action::Create(*def),
            Request::DropTable { name, if_exists } => Action::Drop(Drops::new([name], if_exists, false)),
            Request::Attach(client) => Action::Attach(client),
            Request::Account { user, address } => Action::Aside(crate::show::Show::login(user, address)),
            Request::More => unreachable!("it was looked at above"),
            Request::Close(number) => {
                self.vars.prepared_statements.close(number);
                self.job = Some(Job::new(Plan::One(None)));
                return Ok(());
            }
            Request::File(file) => {
                let why = || Error::Misuse { why: "no LOAD DATA statement waits for a file".into() };
                self.job =
                    Some(Job::new(Plan::Sql(Script::load(*self.vars.load.take().ok_or_else(why)?, file))));
                return Ok(());
            }
            Request::Prepare(text) => {
                self.job = Some(Job::new(Plan::Sql(Script::prepare(self.vars.mode().escaped(text)))));
                return Ok(());
            }
            Request::Execute { number, params } => {
                self.job = Some(Job::new(Plan::Sql(Script::execute(number, params))));
                return Ok(());
            }
            Request::Sql { text, multi } => {
                let script = Script::new(self.vars.mode().escaped(text), multi);
                self.job = Some(Job::new(Plan::Sql(script)));
                return Ok(());
            }
        };
        self.job = Some(Job::new(Plan::One(Some(action))));
        Ok(())
    }

    /// Returns whether the session believes that it holds the named lock.
    pub fn has_lock(&self, name: &str) -> bool {
        self.vars.locks.has(name) || self.vars.locks.claims.contains(name)
    }

    /// Drops the rest of an answer that the client will not ask for.
    pub fn drop_rest(&mut self) {
        if let Some(Job { plan: Plan::Sql(script), .. }) = &mut self.job.take_if(|job| job.told) {
            script.abandon(&mut self.vars);
        }
    }

    /// Makes the current statement fail the next time it runs, unless it is waiting for a verdict.
    pub fn interrupt(&mut self) {
        self.job.iter_mut().for_each(|job| job.interrupted = true);
    }

    /// Returns whether half of a statement would stay if the session ended now.
    pub fn is_half_done(&self) -> bool {
        self.job.as_ref().is_some_and(|job| matches!(&job.plan, Plan::Sql(script) if script.is_filling()))
    }

    /// Returns whether a request is in progress.
    pub fn busy(&self) -> bool {
        self.job.is_some()
    }

    /// The open transaction, so that a test can look at its uncommitted writes.
    pub fn transaction(&mut self) -> Option<&mut Txn> {
        self.txn.as_mut()
    }

    pub fn in_transaction(&self) -> bool {
        self.txn.is_some()
    }

    /// The oldest snapshot from which the session still reads.
    pub fn snapshot(&self) -> Option<Seqno> {
        let own = match self.job.as_ref().map(|job| &job.phase) {
            Some(Phase::Work(working)) => working.own.as_ref().and_then(Txn::snapshot),
            _ => None,
        };
        let open = self.txn.as_ref().and_then(Txn::snapshot);
        own.into_iter().chain(open).min()
    }

    /// Gives the session the verdict of its proposed operation. For an `Ok` verdict, the operation's position
    /// must already be published on this node.
    pub fn resume(&mut self, verdict: Result<Verdict, Error>) {
        let job = self.job.as_mut().expect("a verdict comes for a request");
        assert!(
            job.waits() && job.verdict.is_none(),
            "a verdict comes once, for the operation that was ordered"
        );
        job.verdict = Some(verdict);
    }

    /// Returns whether a slice of the current request may take long. Parsing, binding, planning and the functions of one
    /// row can't pause. Such a request yields until it is run with [`Context::may_block`].
    pub fn is_long(&self) -> bool {
        self.vars.is_long || self.is_large()
    }

    /// Returns whether the session's transaction is so large that encoding, undoing or freeing it takes long, or the rows
    /// that it holds.
    pub fn is_large(&self) -> bool {
        let own = match self.job.as_ref().map(|job| &job.phase) {
            Some(Phase::Work(working)) => working.own.as_ref(),
            Some(Phase::Commit { txn, .. }) => Some(&**txn),
            _ => None,
        };
        own.into_iter()
            .chain(&self.txn)
            .map(|txn| {
                txn.bytes()
                    .max(txn.replaced_bytes())
                    .max(txn.locks_bytes() + txn.rows_in_runs() * RUN_ROW_BYTES)
            })
            .any(|bytes| bytes / sending::PIECES_MIN >= sending::PIECE_BYTES as u64)
            || self.holds_much()
    }

    /// Continues the request until the session yields, waits, has an operation for the log, or has a reply.
    pub fn run(&mut self, store: &Store, local: &mut Local, ctx: &Context<'_>, budget: &mut u32) -> Progress {
        self.vars.held.join(&local.held);
        self.vars.access.refresh(store);
        if let Some(job) = self.job.as_mut().filter(|_| self.vars.access.is_limited()) {
            job.rest_on_objects(store, ctx);
        }
        self.vars.globals = local.globals.clone();
        if let Some(Ok(Verdict::Done { seqno, .. })) = self.job.as_ref().and_then(|job| job.verdict.as_ref())
        {
            local.committed(*seqno);
        }
        let progress = self.go_on(store, local, ctx, budget);
        local.globals = self.vars.globals.clone();
        local.risks.take(&mut self.vars, store, ctx.now.wall);
        let phase = self.job.as_ref().map(|job| &job.phase);
        self.settle_locks(
            !matches!(phase, Some(Phase::Work(_) | Phase::Commit { .. } | Phase::Locked { .. })),
            local,
            ctx,
        );
        progress
    }

    fn go_on(&mut self, store: &Store, local: &mut Local, ctx: &Context<'_>, budget: &mut u32) -> Progress {
        let mut job = self.job.take().expect("a session is run for a request");
        assert!(!job.waits() || job.verdict.is_some(), "a session that waits for a verdict is not run");
        job.piece_bytes = local.piece_bytes;
        job.lease_missed.take_if(|_| ctx.may_read.is_ok());
        job.settle_preparation(ctx.now.mono);
        job.is_partly_done |= job.has_call_committed();
        if let Some(op) = job.send_more() {
            self.job = Some(job);
            return Progress::Order(op);
        }
        loop {
            let was_open = self.txn.is_some() || matches!(job.phase, Phase::Commit { .. });
            match self.advance(&mut job, store, local, ctx, budget) {
                Flow::Continue => {}
                Flow::Return(progress) => {
                    if job.told || !matches!(progress, Progress::Reply { .. }) {
                        self.job = Some(job);
                    }
                    return progress;
                }
                // The statement's work is done, so it must not fail any more. The node releases a lock that no session has.
                Flow::Fail(_) if matches!(&job.plan, Plan::Sql(script) if script.is_unlocking) => {
                    self.vars.locks.forget_tables()
                }
                Flow::Fail(error) => {
                    if !zoo::on(Bug::RefusedKeepsResult) {
                        job.results.truncate(job.settled_results);
                    }
                    (job.lease_missed, job.phase) = (None, Phase::Next);
                    // A handler is written for InnoDB's errors, and would go on as if the transaction were still open.
                    let is_rolled_back = was_open && self.txn.is_none() && !self.has_ended;
                    let is_innodbs = error == Error::Deadlock && local.queues.is_sure_victim(ctx.connection)
                        || !is_rolled_back && (!error.retry() || error.code().0 == 1205);
                    self.end_starving(&mut job);
                    self.end_claims(&mut job);
                    self.settle_transaction(Some(&error));

                    let asks_for_retry = error.retry();
                    let error = job.after_implicit_commit(error);
                    let Err(error) = job.recover(error, is_innodbs || ctx.galera, &mut self.vars) else {
                        continue;
                    };
                    let error = if asks_for_retry { job.after_partial_effect(error) } else { error };

                    self.vars.failed(&error);
                    self.vars.watch.text = watch::Text::default();
                    self.failed_after_commit = job.seqno.is_some();
                    let after = matches!(job.plan, Plan::Sql(_)) && !job.results.is_empty();
                    let hangup = hangs_up(&error);
                    if hangup {
                        self.txn = None;
                    }
                    let error = if after {
                        Error::After { done: std::mem::take(&mut job.results), error: Box::new(error) }
                    } else {
                        error
                    };
                    return Progress::Reply { reply: Err(error), depends_on: job.depends_on, hangup };
                }
            }
        }
    }

    fn advance(
        &mut self,
        job: &mut Job,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
        budget: &mut u32,
    ) -> Flow {
        self.settle_locks(matches!(job.phase, Phase::Next), local, ctx);
        match std::mem::replace(&mut job.phase, Phase::Next) {
            Phase::Next => self.next(job, store, local, ctx),
            Phase::Again(_) if std::mem::take(&mut job.interrupted) => Flow::Fail(interrupted()),
            Phase::Again(action) => self.act(job, action, store, ctx),
            Phase::Locked { action, table } => self.await_unlocked(job, action, table, store, local, ctx),
            Phase::Work(working) => self.work(job, working, store, local, ctx, budget),
            Phase::Commit { txn, then } => {
                if let Err(error) = job.ruled(store) {
                    let error = match error {
                        Error::DuplicateKey { .. } => txn.lost_write(store).unwrap_or(error),
                        _ => txn.named(error),
                    };
                    watch::refused(&error, None, local, &mut self.vars);
                    return Flow::Fail(error);
                }
                watch::committed(&txn, None, store, &mut self.vars);
                job.has_committed_transaction = true;
                self.committed(job, store, ctx, then)
            }
            Phase::Create => match job.ruled(store) {
                Ok(_) => {
                    job.results.push(StepResult::Done(Done::default()));
                    Flow::Continue
                }
                Err(error) => Flow::Fail(self.vars.locks.lost(store).unwrap_or(error)),
            },
            Phase::Alter { alter, tries_left } => self.altered(job, store, ctx, alter, tries_left),
            Phase::Drop(drops) => self.dropped(job, drops, store),
        }
    }

    /// Begins the request's next action, or answers.
    fn next(&mut self, job: &mut Job, store: &Store, local: &mut Local, ctx: &Context<'_>) -> Flow {
        if let Some(phase) = job.after_claims.take() {
            job.phase = *phase;
            return Flow::Continue;
        }

        self.end_starving(job);
        self.end_claims(job);
        self.settle_transaction(None);
        self.vars.temporary.settle(self.txn.is_some());
        let between = match &mut job.plan {
            Plan::Sql(script) => script.settle(&mut job.results, &mut self.vars),
            Plan::One(_) => true,
        };
        if between {
            job.settled_results = job.results.len();
            job.has_committed_transaction = false;
            job.is_partly_done &= job.is_calling();
        }
        if between && job.fills_part(self.vars.client.part_bytes) {
            return self.part(job, Rest::Results);
        }
        let mut action = job.next(&mut self.vars, local, ctx);
        if let Some(flow) = self.pause(job, &mut action) {
            return flow;
        }
        job.locked_since = None;
        match action {
            Some(Ok(_)) if std::mem::take(&mut job.interrupted) => Flow::Fail(interrupted()),
            Some(Ok(action)) => self.act(job, action, store, ctx),
            Some(Err(error)) => Flow::Fail(error),
            None => self.answer(job, Rest::Nothing),
        }
    }

    fn answer(&mut self, job: &mut Job, rest: Rest) -> Flow {
        job.settled_results = 0;
        let reply = Reply {
            results: std::mem::take(&mut job.results),
            seqno: job.seqno,
            in_transaction: self.txn.is_some(),
            autocommit: self.vars.autocommit(),
            warnings: self.vars.warnings(),
            warning_list: self.vars.state.warnings[..self.vars.warnings().into()].to_vec(),
            prepared: self.vars.prepared.take(),
            rest,
            patience: self.vars.state.system.patience,
            texts: self.vars.texts(),
            backslash: self.vars.mode().backslash(),
            wants_file: self.vars.wants_file.take(),
            selected: std::mem::take(&mut self.vars.has_selected)
                .then(|| self.vars.database.clone())
                .flatten(),
        };
        Flow::Return(Progress::Reply { reply: Ok(reply), depends_on: job.depends_on, hangup: false })
    }

    /// Returns the results so far. The request continues when the client asks for more.
    fn part(&mut self, job: &mut Job, rest: Rest) -> Flow {
        job.told = true;
        self.answer(job, rest)
    }

    /// The error for a lock or a transaction that the session has lost since its last statement.
    fn untold_error(&mut self, action: &Action, store: &Store) -> Option<Error> {
        if let Some(lost) = self.vars.locks.lost(store) {
            return Some(lost);
        }

        let error = self.aborted.take()?;
        (self.txn.take().is_some() && !matches!(action, Action::Attach(_))).then_some(error)
    }

    pub(crate) fn act(&mut self, job: &mut Job, action: Action, store: &Store, ctx: &Context<'_>) -> Flow {
        if let Some(error) = self.untold_error(&action, store) {
            return Flow::Fail(error);
        }

        self.note_action(&action);
        if matches!(action, Action::Rollback | Action::Create(_) | Action::Alter(_) | Action::Drop(_)) {
            self.vars.reset_next_transaction();
        }

        match action {
            Action::Begin(begin) => self.begin(job, begin, store, ctx),
            Action::Commit => self.commit(job, store, ctx, None),
            Action::Rollback => {
                self.txn = None;
                job.results.push(StepResult::Done(Done::default()));
                Flow::Continue
            }
            Action::Work(work) => {
                let own = self.transaction_for(&work);
                job.phase =
                    Phase::Work(Working::new(work, own, RETRIES_MAX, job.results.len(), self.vars.save()));
                Flow::Continue
            }
            Action::Aside(work) => {
                if matches!(&work, Work::Named(named) if named.is_get()) {
                    watch::named_lock(job.text(), &mut self.vars);
                }
                if self.txn.is_none() {
                    self.vars.enter_transaction(Characteristics::default());
                }
                // The query of CREATE TABLE … SELECT locks as the session's level demands.
                let fills = matches!(&work, Work::Sql(statement) if statement.is_insert());
                let own = Some(Txn::new(if fills {
                    self.vars.state.system.isolation
                } else {
                    Isolation::ReadCommitted
                }));
                // Lock functions retry until their time-out, however often other sessions get the lock first.
                let tries = if matches!(work, Work::Named(_)) { u32::MAX } else { RETRIES_MAX };
                job.phase = Phase::Work(Working::new(work, own, tries, job.results.len(), self.vars.save()));
                Flow::Continue
            }
            Action::Whole(isolation, work) => {
                if self.txn.is_some() {
                    return Flow::Fail(Error::Misuse {
                        why: "a transaction is open in this session; end it before a one-shot transaction"
                            .into(),
                    });
                }
                self.vars.enter_transaction(self.vars.state.next_transaction);
                self.vars.reset_next_transaction();
                job.phase = Phase::Work(Working::new(
                    work,
                    Some(Txn::new(isolation)),
                    0,
                    job.results.len(),
                    self.vars.save(),
                ));
                Flow::Continue
            }
            Action::Create(def) => {
                if self.txn.is_some() {
                    return self.commit(job, store, ctx, Some(Action::Create(def)));
                }
                if let Err(error) = catalogue::normal(crate::compile_check, &def) {
                    return Flow::Fail(error);
                }
                job.phase = Phase::Create;
                self.order_definition(job, &Op::Create(def), store)
            }
            Action::Savepoint(what) => self.savepoint(job, what, ctx),
            Action::Alter(alter) => {
                if self.txn.is_some() {
                    return self.commit(job, store, ctx, Some(Action::Alter(alter)));
                }
                self.alter(job, store, ctx, alter, DEFINITION_RETRIES_MAX)
            }
            Action::Drop(drops) => {
                if self.txn.is_some() {
                    return self.commit(job, store, ctx, Some(Action::Drop(drops)));
                }
                self.drop_next(job, drops, store)
            }
            Action::Attach(mut client) => {
                if std::mem::take(&mut client.keeps_database) {
                    client.database = self.vars.database.take();
                }
                if !zoo::on(Bug::ResetKeepsTransaction) {
                    self.txn = None;
                }
                self.vars = self.vars.blank();
                job.rest_on_objects(store, ctx);
                match self.vars.attach((*client).clone(), store, ctx) {
                    Ok(()) => Flow::Continue,
                    Err(error) => job.fail_or_await_lease(error, Action::Attach(client), ctx),
                }
            }
            Action::Script(_) => unreachable!("a script keeps these for itself"),
            Action::AfterCommit(then) => self.commit(job, store, ctx, Some(*then)),
            Action::Use(name) => {
                job.rest_on_objects(store, ctx);
                match self.vars.use_database(&name, store, ctx) {
                    Ok(()) => self.act(job, crate::script::done(), store, ctx),
                    Err(error) => job.fail_or_await_lease(error, Action::Use(name), ctx),
                }
            }
            Action::Set { state, globals } => {
                self.vars.state = state;
                if let Some(globals) = globals {
                    self.vars.globals = globals;
                }
                self.act(job, crate::script::done(), store, ctx)
            }
            Action::Answer(result) => {
                job.results.push(result);
                Flow::Continue
            }
        }
    }

    /// After an implicit commit, runs the action `then` that caused it. Otherwise reports the result of COMMIT.
    fn committed(&mut self, job: &mut Job, store: &Store, ctx: &Context<'_>, then: Option<Action>) -> Flow {
        self.has_ended = true;
        self.vars.temporary.commit();
        self.vars.reset_next_transaction();
        match then {
            Some(action) => self.act(job, action, store, ctx),
            None => {
                job.results.push(StepResult::Done(Done::default()));
                Flow::Continue
            }
        }
    }
}

/// The error for a statement that was interrupted by `KILL QUERY`.
fn interrupted() -> Error {
    Error::Sql { code: 1317, state: "70100", message: "Query execution was interrupted".into() }
}

/// Returns whether the client's connection must be closed after this error.
pub(crate) fn hangs_up(error: &Error) -> bool {
    matches!(error, Error::Unknown { .. } | Error::Internal { .. } | Error::LockLost { .. })
        || matches!(error, Error::Sql { code: kill::KILLED, state: "70100", .. })
}
