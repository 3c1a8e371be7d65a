//! Begins a session's transactions, and sets their savepoints.
//!
//! Invariant: as in InnoDB, a statement counts for a transaction only if it uses a table. CALL, IF or a function that only
//! computes opens none, takes no snapshot, and does not use up `SET TRANSACTION`. That is known only after the statement
//! has run, so it runs in a tentative transaction.
//! Not here: commits (`sending`).

use super::action::{Action, Savepoint, Work};
use super::memory::admit_savepoint;
use super::vars::Vars;
use super::{Context, Flow, Job, Session};
use plait_store::zoo::{self, Bug};
use plait_store::{Done, Error, Isolation, StepResult, Store, Txn};

/// The isolation level and the access mode of a transaction. `None` selects the session's setting.
#[derive(Debug, Clone, Copy, Default)]
pub struct Characteristics {
    pub isolation: Option<Isolation>,
    pub read_only: Option<bool>,
}

/// The explicit start of a transaction.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Begin {
    pub characteristics: Characteristics,
    /// True if the next action takes the snapshot.
    pub needs_snapshot: bool,
}

impl Begin {
    /// A plain BEGIN in this session.
    pub fn of(vars: &Vars) -> Begin {
        Begin { characteristics: vars.state.next_transaction, ..Begin::default() }
    }
}

/// How far the start of the latest transaction has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TransactionStart {
    /// It was made for the current statement, which may not need it.
    Tentative,
    /// The client has begun it, and has not used it yet.
    Unused,
    Settled,
}

impl Vars {
    /// Sets the access mode of a transaction that begins now, and returns its isolation level.
    pub(super) fn enter_transaction(&mut self, chosen: Characteristics) -> Isolation {
        self.read_only = chosen.read_only.unwrap_or(self.state.system.read_only);
        chosen.isolation.unwrap_or(self.state.system.isolation)
    }

    /// Ends the effect of `SET TRANSACTION`.
    pub(super) fn reset_next_transaction(&mut self) {
        self.state.next_transaction = Characteristics::default();
    }
}

impl Session {
    pub(super) fn begin(&mut self, job: &mut Job, begin: Begin, store: &Store, ctx: &Context<'_>) -> Flow {
        if self.txn.is_some() {
            return self.commit(job, store, ctx, Some(Action::Begin(begin)));
        }
        if let (true, Err(why)) = (begin.needs_snapshot, &ctx.may_read) {
            return job.fail_or_await_lease(
                Error::NotPrimary { why: why.clone() },
                Action::Begin(begin),
                ctx,
            );
        }

        let isolation = self.vars.enter_transaction(begin.characteristics);
        self.open(isolation);
        self.vars.reset_next_transaction();
        if !begin.needs_snapshot {
            self.txn_start = TransactionStart::Unused;
        }

        job.results.push(StepResult::Done(Done::default()));
        Flow::Continue
    }

    /// Opens a transaction.
    pub(crate) fn open(&mut self, isolation: Isolation) -> &mut Txn {
        (self.admitted[0], self.early_savepoint) = (0, 0);
        self.txn_start = TransactionStart::Settled;
        self.txn.insert(Txn::new(isolation))
    }

    /// Returns the work's own transaction; `None` if it runs in the open one.
    pub(super) fn transaction_for(&mut self, work: &Work) -> Option<Txn> {
        self.vars.has_used_table = !matches!(work, Work::Sql(_));
        if let Some(txn) = &mut self.txn {
            txn.mark();
            return None;
        }

        let isolation = self.vars.enter_transaction(self.vars.state.next_transaction);
        let own = self.vars.autocommit().then(|| Txn::new(isolation));
        if own.is_none() {
            self.open(isolation).mark();
        }
        self.txn_start = TransactionStart::Tentative;
        own
    }

    /// Called after each action, with its error if it has failed. Decides whether it has started a transaction.
    pub(super) fn settle_transaction(&mut self, error: Option<&Error>) {
        // As in MariaDB, a write that READ ONLY has refused is refused again if it is repeated.
        let is_refused = self.txn.is_none() && matches!(error, Some(Error::Sql { code: 1792, .. }));
        let is_used = std::mem::take(&mut self.vars.has_used_table) && !is_refused;

        if zoo::on(Bug::CallUsesUpLevel) && self.vars.locals.called.is_some() {
            self.vars.reset_next_transaction();
        }
        match (self.txn_start, is_used) {
            (TransactionStart::Tentative, true) => self.vars.reset_next_transaction(),
            (TransactionStart::Tentative, false) => self.txn = None,
            (TransactionStart::Unused, false) => {
                // The functions that it has called must stay as they are.
                let is_needless =
                    |txn: &&mut Txn| txn.snapshot().is_some() && txn.table_names().next().is_none();
                self.txn.iter_mut().filter(is_needless).for_each(Txn::begin_again);
            }
            (TransactionStart::Unused, true) | (TransactionStart::Settled, _) => {}
        }
        if is_used || self.txn.is_none() {
            self.txn_start = TransactionStart::Settled;
        }

        self.vars.in_transaction = self.txn.is_some();
    }

    pub(super) fn savepoint(&mut self, job: &mut Job, what: Savepoint, ctx: &Context<'_>) -> Flow {
        if self.txn.is_none() && !self.vars.autocommit() {
            let isolation = self.vars.enter_transaction(self.vars.state.next_transaction);
            self.open(isolation);
            self.vars.reset_next_transaction();
            self.txn_start = TransactionStart::Unused;
        }

        let done = match (&mut self.txn, &what) {
            (Some(txn), Savepoint::Set(name)) => admit_savepoint(txn, name, &self.vars).map(|()| {
                txn.savepoint(name.clone());
                if self.txn_start == TransactionStart::Unused {
                    self.early_savepoint = txn.last_savepoint();
                }
            }),
            (Some(txn), Savepoint::Back(name)) => txn.back_to(name).map(|number| {
                // InnoDB knows no savepoint from before its first use, and so rolls back its whole transaction. At
                // SERIALIZABLE that would break the guarantee for the reads which the client has seen.
                if number <= self.early_savepoint
                    && (ctx.galera || txn.isolation() != Isolation::Serializable)
                {
                    txn.begin_again();
                    (self.txn_start, self.has_ended) = (TransactionStart::Unused, true);
                }
            }),
            (Some(txn), Savepoint::Release(name)) => txn.release(name),
            // Outside a transaction, SAVEPOINT has no effect: the savepoint would be released when the statement ends.
            (None, Savepoint::Set(_)) => Ok(()),
            (None, Savepoint::Back(name) | Savepoint::Release(name)) => Err(Txn::no_savepoint(name)),
        };
        match done {
            Ok(()) => {
                self.admitted[0] = self.txn.as_ref().map_or(0, Txn::memory_bytes);
                self.vars.temporary.savepoint(&what);
                job.results.push(StepResult::Done(Done::default()));
                Flow::Continue
            }
            Err(error) => Flow::Fail(error),
        }
    }
}
