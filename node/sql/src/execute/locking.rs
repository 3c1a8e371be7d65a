//! Decides how a scan locks its table.
//!
//! The locks themselves come from the row store, when [`Txn::look`](plait_store::Txn::look) or
//! [`Txn::walk_where`](plait_store::Txn::walk_where) reads for the purpose that is chosen here.

use crate::bind::Needs;
use crate::bind::write::Effect;
use crate::execute::{Cx, Stop};
use crate::parse::syntax::{Rows, What};
use crate::plan::tree;
use crate::session::env::Env;
use plait_store::{Isolation, LockMode, Locking};

/// The locks that the text of a statement asks for.
#[derive(Default, Clone, Copy)]
pub struct Locks {
    /// For the tables of a locking clause, and for those that the statement changes.
    clause: Locking,
    changed: Locking,
    /// True under SKIP LOCKED.
    skips: bool,
}

impl Locks {
    pub fn of(needs: &Needs, effect: &Effect) -> Locks {
        let changed = match effect {
            Effect::Change(change) if change.set.is_some() => Locking::Update,
            Effect::Change(_) => Locking::Delete,
            _ => Locking::None,
        };
        Locks { clause: needs.locking, changed, skips: needs.skips }
    }
}

impl Env<'_> {
    /// If the statement writes, makes it lock what it only reads. As in InnoDB, READ COMMITTED exempts `INSERT … SELECT` and
    /// the UPDATE of one table.
    pub(crate) fn lock_sources(&mut self, what: &What) {
        let is_exempt = match what {
            What::Insert(insert) => matches!(insert.rows, Rows::Query(_)),
            What::Update(update) => matches!(&update.choice.from[..], [table] if table.joins.is_empty()),
            What::Delete(_) => false,
            _ => return,
        };
        self.txn.plain_reads = match self.txn.isolation() {
            Isolation::ReadCommitted if is_exempt => Locking::None,
            Isolation::ReadCommitted | Isolation::RepeatableRead => Locking::Source,
            Isolation::Serializable => Locking::ForShare,
        };
    }

    /// As in InnoDB, the subqueries of SET, DO and a procedure's conditions lock what they read. That has a purpose only in an
    /// open transaction that can write.
    pub(crate) fn lock_subqueries(&mut self, what: &What) {
        let can_write = self.is_open && !self.vars.read_only;
        if matches!(what, What::Values(..)) && can_write && self.txn.isolation() != Isolation::Serializable {
            self.txn.plain_reads = Locking::Source;
        }
    }
}

impl Cx<'_, '_> {
    /// The purpose with which a scan reads.
    #[inline]
    pub(super) fn locking(&self, plan: &tree::Scan) -> Locking {
        let Locks { clause, changed, skips } = self.memory.locks;
        match plan.lock {
            _ if plan.table.temporary => Locking::None,
            // SKIP LOCKED locks only the rows that it takes, because their neighbours are about to change.
            true if skips => Locking::Skipping,
            true => clause,
            false if plan.key.is_some() => self.env.txn.locking(changed),
            false => self.env.txn.locking(Locking::None),
        }
    }

    /// Locks a row that a scan with SKIP LOCKED has found. Returns false if another transaction has it.
    pub(super) fn takes(&mut self, plan: &tree::Scan, key: &[u8]) -> Result<bool, Stop> {
        let (clause, env) = (self.memory.locks.clause, &mut *self.env);
        let mode = clause.mode().unwrap_or(LockMode::Exclusive);
        if env.local.queues.is_taken(env.ctx.connection, plan.table.info.id, key, mode) {
            return Ok(false);
        }
        env.txn.look(env.store, &plan.table.info, key, clause)?;
        Ok(true)
    }
}
