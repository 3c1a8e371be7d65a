//! Puts a session's changes of definitions into the log.
//!
//! The log refuses such a change if the session has lost a named lock, or if another one has locked the table. In the second
//! case the session claims the table, waits for that lock, and tries again. As in MySQL, it then goes before the waiting writes:
//! the release is behind the claim in the log, so no node sees the first without the second.

use super::action::{Action, Drops, Work};
use super::named::{Ask, Named, UNLOCK};
use super::{Context, Flow, Job, Phase, Progress, Session, interrupted};
use crate::contention::row_locks::Awaited;
use crate::contention::table_locks;
use crate::ddl::alter::Alter;
use crate::local::Local;
use crate::parse::command::Definition;
use crate::risks::watch;
use plait_base::rare::{self, Site};
use plait_store::zoo::{self, Bug};
use plait_store::{Done, Error, Isolation, LockMode, Op, StepResult, Store, Txn, op};

/// Returns whether the log has refused a definition because another one came first, so that it must be planned again.
fn is_outdated(alter: &Alter, error: &Error) -> bool {
    match error {
        Error::SchemaChanged { .. } => true,
        // The plan has decided what IF NOT EXISTS and OR REPLACE do.
        Error::TableExists { .. } | Error::NoTable { .. } => {
            matches!(alter.0, Definition::CreateTable(_) | Definition::CreateView(_))
        }
        _ => false,
    }
}

impl Job {
    /// Handles a refusal for a lock. If the session has lost one, the action fails when it begins again.
    fn after_lock(&mut self, action: Action, error: &Error) -> Flow {
        self.phase = match error.locked_table() {
            Some(table) => Phase::Locked { action, table: table.to_owned() },
            None => Phase::Again(action),
        };
        Flow::Continue
    }
}

impl Session {
    pub(super) fn order_definition(&self, job: &mut Job, op: &Op, store: &Store) -> Flow {
        job.redefined = store.tables_redefined(op).iter().map(|table| table.name().to_owned()).collect();
        match self.vars.locks.of_definition(store) {
            Ok(locks) => Flow::Return(Progress::Order(op.encode_with_locks(&locks))),
            Err(lost) => Flow::Fail(lost),
        }
    }

    /// Does the action once no other session has locked the table.
    pub(super) fn await_unlocked(
        &mut self,
        job: &mut Job,
        action: Action,
        table: String,
        store: &Store,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Flow {
        rare::mark(Site::DefinitionAwaitsTable);
        local.queues.leave(ctx.connection);
        let patience = table_locks::patience(&self.vars);
        let due = *job.locked_since.get_or_insert(ctx.now.mono) + patience;

        if std::mem::take(&mut job.interrupted) {
            return Flow::Fail(interrupted());
        }
        let held = &self.vars.locks;
        let is_locked = |table: &str| {
            store.table_locks_against(table, LockMode::TableWrite).any(|lock| !held.has(&lock.name))
        };
        if !is_locked(&table) {
            return self.act(job, action, store, ctx);
        }
        if ctx.now.mono >= due {
            return Flow::Fail(Error::TimedOut { what: UNLOCK, waited_ms: patience.as_millis() as u64 });
        }

        let mut tables = std::mem::take(&mut job.redefined);
        tables.retain(|it| {
            is_locked(it) && !store.table_claims(it).any(|claim| held.claims.contains(&claim.name))
        });
        if !tables.is_empty() {
            job.after_claims = Some(Box::new(Phase::Locked { action, table }));
            let claim = Work::Named(Box::new(Named::of_tables(Ask::Claim { tables })));
            return self.act(job, Action::Aside(claim), store, ctx);
        }

        local.queues.wait_for(ctx.connection, Awaited::Lock { seen: store.applied() });
        job.phase = Phase::Locked { action, table };
        Flow::Return(Progress::Wait(due))
    }

    /// Called at the end of each action. Leaves its claims to the node, which releases all that no session has.
    pub(super) fn end_claims(&mut self, job: &mut Job) {
        job.after_claims = None;
        if !zoo::on(Bug::ClaimOutlastsDefinition) {
            self.vars.locks.claims.clear();
        }
    }

    /// Plans a table's new definition, and returns the operation to put into the log.
    pub(super) fn alter(
        &mut self,
        job: &mut Job,
        store: &Store,
        ctx: &Context<'_>,
        alter: Box<Alter>,
        tries_left: u32,
    ) -> Flow {
        let mut txn = Txn::new(Isolation::ReadCommitted);
        let planned = txn
            .statement(store, &ctx.may_read, &ctx.may_go_on)
            .and_then(|()| alter.planned(&mut txn, store, store, &mut self.vars, ctx));
        job.rest_on(txn.depends_on());
        match planned {
            Err(error) => job.fail_or_await_lease(error, Action::Alter(alter), ctx),
            Ok(None) => {
                if !self.vars.excused {
                    watch::defined(&alter.0, &mut self.vars);
                }
                job.results.push(StepResult::Done(Done::default()));
                Flow::Continue
            }
            Ok(Some(op)) => {
                job.phase = Phase::Alter { alter, tries_left };
                self.order_definition(job, &op, store)
            }
        }
    }

    /// Handles the verdict on a new definition.
    pub(super) fn altered(
        &mut self,
        job: &mut Job,
        store: &Store,
        ctx: &Context<'_>,
        alter: Box<Alter>,
        tries_left: u32,
    ) -> Flow {
        match job.ruled(store) {
            Ok(_) => {
                watch::defined(&alter.0, &mut self.vars);
                job.results.push(StepResult::Done(alter.applied(store, &mut self.vars)));
                Flow::Continue
            }
            Err(error) if error.is_of_locks() => job.after_lock(Action::Alter(alter), &error),
            Err(error) if tries_left > 0 && is_outdated(&alter, &error) => {
                self.alter(job, store, ctx, alter, tries_left - 1)
            }
            Err(Error::SchemaChanged { table }) => {
                Flow::Fail(Error::SchemaChanged { table: alter.table().map_or(table, |it| it.name.clone()) })
            }
            Err(error) => Flow::Fail(error),
        }
    }

    /// Handles the verdict on the first table of `drops`.
    pub(super) fn dropped(&mut self, job: &mut Job, mut drops: Drops, store: &Store) -> Flow {
        let verdict = job.ruled(store);
        if let Some(error) = verdict.as_ref().err().filter(|error| error.is_of_locks()) {
            job.is_partly_done |= drops.has_dropped;
            return job.after_lock(Action::Drop(drops), error);
        }

        let name = drops.names.pop_front();
        match verdict {
            Ok(_) => drops.has_dropped = true,
            Err(Error::NoTable { .. }) => drops.missing.extend(name),
            Err(error) => {
                job.is_partly_done |= drops.has_dropped;
                return Flow::Fail(error);
            }
        }
        self.drop_next(job, drops, store)
    }

    /// Returns the operation that drops the next table. At the end, missing tables are reported: as a note with
    /// IF EXISTS, otherwise as an error. As in MySQL, the existing tables are dropped in both cases.
    pub(super) fn drop_next(&mut self, job: &mut Job, drops: Drops, store: &Store) -> Flow {
        if let Some(name) = drops.names.front() {
            let (name, along, unchecked) = (name.clone(), drops.along.clone(), drops.unchecked);
            let op = op::Drop { name, if_exists: false, along, unchecked, view: drops.view };
            job.phase = Phase::Drop(drops);
            return self.order_definition(job, &Op::Drop(op), store);
        }
        if !drops.missing.is_empty() {
            let names: Vec<_> = drops.missing.iter().map(|name| self.vars.dotted(name)).collect();
            let (code, what) = if drops.view { (4092, "VIEW:") } else { (1051, "table") };
            let message = format!("Unknown {what} '{}'", names.join(","));
            if !drops.if_exists {
                return Flow::Fail(Error::Sql { code, state: "42S02", message });
            }
            self.vars.note(code, message);
        }
        job.results.push(StepResult::Done(Done::default()));
        Flow::Continue
    }
}
