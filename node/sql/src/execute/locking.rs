//! Chooses the lock of each scan, from its clause, its statement and its callers, as InnoDB does.
//!
//! Invariant: [`Cx::locking`] is the only place that chooses, and no `match` here has a default arm. So a new kind of
//! statement does not compile until its locks are decided.
//! Source: `ha_innobase::store_lock` and `start_stmt` in MariaDB 10.11, without a binary log.
//! Not here: the locks themselves, which the row store takes for the purpose that is chosen here.

use crate::bind::tree::{Clause, Table};
use crate::execute::{Cx, Stop};
use crate::parse::syntax::{Rows, What, factors};
use crate::plan::tree;
use crate::session::env::Env;
use plait_store::{Isolation, LockMode, Locking, names};

/// The kinds of statement, by the locks that they take without a clause.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    #[default]
    Query,
    /// The subqueries of SET, DO, RETURN, a program's conditions, the arguments of CALL, and `INSERT … VALUES`.
    Values,
    InsertSelect,
    UpdateOfOne,
    UpdateOfJoin,
    Delete,
}

impl Kind {
    pub fn of(what: &What) -> Kind {
        match what {
            What::Select(..) | What::Explain(..) => Kind::Query,
            What::Values(..) | What::Call(..) => Kind::Values,
            What::Insert(insert) => match insert.rows {
                Rows::Query(_) => Kind::InsertSelect,
                Rows::Values(_) | Rows::Bulk(_) => Kind::Values,
            },
            What::Update(update) => {
                if factors(&update.choice.from).len() == 1 {
                    Kind::UpdateOfOne
                } else {
                    Kind::UpdateOfJoin
                }
            }
            What::Delete(_) => Kind::Delete,
        }
    }

    /// The lock on the rows that it changes.
    fn of_targets(self) -> Option<Locking> {
        match self {
            Kind::Query | Kind::Values | Kind::InsertSelect => None,
            Kind::UpdateOfOne | Kind::UpdateOfJoin => Some(Locking::Update),
            Kind::Delete => Some(Locking::Delete),
        }
    }
}

impl Env<'_> {
    /// The lock on the rows that a client's statement only reads.
    pub(crate) fn lock_of_sources(&self, kind: Kind) -> Locking {
        match (kind, self.txn.isolation()) {
            // A query that is a transaction of its own needs no locks to be serializable. One that has sent rows can't wait
            // any more, so the rest of its reads is only certified.
            (Kind::Query, Isolation::Serializable) if !self.is_open || self.is_told => Locking::None,
            (Kind::Query | Kind::Values, Isolation::Serializable) if self.txn.is_behind() => Locking::None,
            (
                Kind::Query
                | Kind::Values
                | Kind::InsertSelect
                | Kind::UpdateOfOne
                | Kind::UpdateOfJoin
                | Kind::Delete,
                Isolation::Serializable,
            ) => Locking::ForShare,

            (Kind::Query, Isolation::ReadCommitted | Isolation::RepeatableRead) => Locking::None,
            (Kind::InsertSelect | Kind::UpdateOfOne, Isolation::ReadCommitted) => Locking::None,
            (Kind::InsertSelect | Kind::UpdateOfOne, Isolation::RepeatableRead) => Locking::Source,
            (
                Kind::Values | Kind::UpdateOfJoin | Kind::Delete,
                Isolation::ReadCommitted | Isolation::RepeatableRead,
            ) => Locking::Source,
        }
    }
}

impl Cx<'_, '_> {
    /// The purpose with which a scan reads.
    #[inline]
    pub(super) fn locking(&self, plan: &tree::Scan) -> Locking {
        match (plan.lock, self.memory.kind.of_targets().filter(|_| plan.key.is_some())) {
            _ if plan.table.temporary => Locking::None,
            // SKIP LOCKED locks only the rows that it takes, because their neighbours are about to change.
            (Some(Clause { skips: true, .. }), _) => Locking::Skipping,
            (Some(Clause { locking, skips: false }), _) | (None, Some(locking)) => locking,
            (None, None) => self.lock_without_clause(&plan.table),
        }
    }

    /// The lock on a table that the statement only reads.
    pub(super) fn lock_without_clause(&self, table: &Table) -> Locking {
        let (kind, locals) = (self.memory.kind, &self.env.vars.locals);
        let Some((caller, program)) = locals.caller.zip(locals.program.as_ref()) else {
            return self.env.lock_of_sources(kind);
        };

        // The client's statement has opened the tables of its functions and triggers, each for writing if they write it.
        // A view has opened its own.
        if kind == Kind::Query && self.env.txn.isolation() != Isolation::Serializable {
            Locking::None
        } else if !table.is_in_view && program.written.contains(names::bare(table.info.name())) {
            Locking::ForUpdate
        } else {
            self.env.lock_of_sources(caller)
        }
    }

    /// Locks a row that a scan with SKIP LOCKED has found. Returns false if another transaction has it.
    pub(super) fn takes(&mut self, plan: &tree::Scan, key: &[u8]) -> Result<bool, Stop> {
        let (locking, env) = (plan.lock.expect("only a clause skips").locking, &mut *self.env);
        let mode = locking.mode().unwrap_or(LockMode::Exclusive);
        let (me, table, queues) = (env.ctx.connection, plan.table.info.id, &mut env.local.queues);
        // Another node may have locked a row of this transaction too. Only certification can settle that.
        let is_locked_elsewhere =
            queues.cluster.is_reported(me, table, key) && !env.txn.has_locked_row(table, key);
        if is_locked_elsewhere || queues.is_taken(me, table, key, mode) {
            queues.skip(me, table, key);
            return Ok(false);
        }
        env.txn.take(env.store, &plan.table.info, key, locking)?;
        Ok(true)
    }
}
