//! Puts a session's changes of definitions into the log.

use super::action::{Action, Drops};
use super::{Context, Flow, Job, Phase, Progress, Session};
use crate::ddl::alter::Alter;
use crate::parse::command::Definition;
use crate::risks::watch;
use plait_store::{Done, Error, Isolation, Op, StepResult, Store, Txn, op};

/// Returns whether the log has refused a definition because another one came first, so that it must be planned again.
pub(super) fn is_outdated(alter: &Alter, error: &Error) -> bool {
    match error {
        Error::SchemaChanged { .. } => true,
        // The plan has decided what IF NOT EXISTS and OR REPLACE do.
        Error::TableExists { .. } | Error::NoTable { .. } => {
            matches!(alter.0, Definition::CreateTable(_) | Definition::CreateView(_))
        }
        _ => false,
    }
}

impl Session {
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
                Flow::Return(Progress::Order(op.encode()))
            }
        }
    }

    /// Returns the operation that drops the next table. At the end, missing tables are reported: as a note with
    /// IF EXISTS, otherwise as an error. As in MySQL, the existing tables are dropped in both cases.
    pub(super) fn drop_next(&mut self, job: &mut Job, drops: Drops) -> Flow {
        if let Some(name) = drops.names.front() {
            let (name, along, unchecked) = (name.clone(), drops.along.clone(), drops.unchecked);
            let op = op::Drop { name, if_exists: false, along, unchecked, view: drops.view };
            let op = Op::Drop(op).encode();
            job.phase = Phase::Drop(drops);
            return Flow::Return(Progress::Order(op));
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
