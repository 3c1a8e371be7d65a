//! Lets a long statement finish although other nodes keep writing its rows.
//!
//! The first committer wins, and a long statement is never the first. So after two lost conflicts it locks its tables in
//! the whole cluster, as `LOCK TABLES` does, and runs again. This is only for a statement that is a transaction of its own.
//! At its end the session forgets the locks, and the node releases them. So the release can't fail the statement.

use super::table_locks::patience;
use crate::local::Local;
use crate::session::action::{Action, Work};
use crate::session::named::{Ask, Named};
use crate::session::work::{WaitsFor, Working};
use crate::session::{Context, Flow, Job, RETRIES_MAX, Session};
use plait_base::rare::{self, Site};
use plait_store::{Error, LockMode, Store, names};

/// A statement starves once it has lost so many conflicts against other nodes, and has spent so many units of work.
const LOSSES: u32 = 2;
const SPENT: u64 = 2_000;

#[derive(Default)]
pub(crate) enum Starving {
    #[default]
    No,
    /// This statement waits for the locks of its tables.
    Locking(Box<Working>),
    Holding,
}

impl Session {
    /// Like [`failed`](Session::failed), but a statement that starves asks for its tables.
    pub(crate) fn failed_or_starved(
        &mut self,
        job: &mut Job,
        mut working: Box<Working>,
        error: Error,
        store: &Store,
        local: &Local,
        ctx: &Context<'_>,
    ) -> Flow {
        let may_lock = self.txn.is_none() && !ctx.galera && !self.vars.locks.has_tables();
        if let (Error::Conflict { table, winner, .. }, Some(own), Work::Sql(statement)) =
            (&error, &working.own, &working.work)
            && may_lock
            && !statement.is_select()
            && !local.is_own(*winner)
        {
            working.losses += 1;
            // A short statement can starve too, if it locks more than it changes, or others lock what it changes.
            let is_last_try = working.tries_left == 0 && (own.has_locked_more() || error.is_of_mark());
            if working.losses >= LOSSES && (working.spent >= SPENT || is_last_try)
                || rare::forced(Site::StatementStarved)
            {
                let used = own.tables_used().filter_map(|(id, intention)| {
                    let is_read = intention == LockMode::IntentionShared;
                    Some((
                        store.name_of(id)?,
                        if is_read { LockMode::TableRead } else { LockMode::TableWrite },
                    ))
                });
                let tables =
                    used.chain([(&table[..], LockMode::TableRead)]).filter(|it| !names::is_hidden(it.0));
                let ask = Ask::LockTables {
                    tables: tables.map(|(name, mode)| (name.to_owned(), mode)).collect(),
                    wait: patience(&self.vars),
                    if_exists: true,
                    aliases: Vec::new(),
                };
                self.vars.restore(&working.before);
                job.results.truncate(working.results_before);
                // Its row locks would only hold others up while it waits.
                (job.starving, self.has_ended) = (Starving::Locking(working), true);
                return self.act(
                    job,
                    Action::Aside(Work::Named(Box::new(Named::of_tables(ask)))),
                    store,
                    ctx,
                );
            }
        }
        self.failed(job, working, error, store)
    }

    /// Called when locks were taken. Runs the statement that has waited for them, if there is one.
    pub(crate) fn resume_starved(&mut self, job: &mut Job) -> Option<Flow> {
        let Starving::Locking(mut working) = std::mem::take(&mut job.starving) else { return None };
        (job.starving, working.tries_left) = (Starving::Holding, RETRIES_MAX);
        Some(self.again(job, working, WaitsFor::Nothing))
    }

    /// Called at the end of each statement.
    pub(crate) fn end_starving(&mut self, job: &mut Job) {
        if let Starving::Holding = std::mem::take(&mut job.starving) {
            self.vars.locks.forget_tables();
        }
    }
}
