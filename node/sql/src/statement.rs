//! Statements that read or write rows, as a session runs them: they are compiled, run in slices, and run again from their
//! start after a conflict.

pub(crate) mod cache;
pub(crate) mod compiled;
pub(crate) mod prepared;
pub(crate) mod results;
pub(crate) mod run;

use crate::bind::Reach;
use crate::bind::cluster::Asks;
use crate::bind::write::Effect;
use crate::execute::Stop;
use crate::parse::syntax::{Receiver, What};
use crate::program::Interpreter;
use crate::script::Control;
use crate::session::Context;
use crate::session::action::{Action, Turn, Work};
use crate::session::env::{Env, without_tables};
use crate::session::named::Named;
use crate::session::vars::Vars;
use compiled::{Compiled, Parsed};
use plait_base::Mono;
use plait_store::{Error, Op, StepResult};
use prepared::Prepare;
use run::{Ended, Run};
use std::sync::Arc;

enum Task {
    Rows(Arc<Parsed>),
    /// Takes the transaction's snapshot, and returns nothing.
    Snapshot,
    Prepare(Box<Prepare>),
}

/// A statement that can be paused, and restarted in a new transaction.
pub(crate) struct Statement {
    task: Task,
    run: Option<Box<Run>>,
    /// True once its first attempt has begun.
    has_begun: bool,
    deadline: Option<Mono>,
    /// True if it has `NOWAIT`.
    pub nowait: bool,
}

impl Statement {
    fn new(task: Task) -> Statement {
        Statement { task, run: None, has_begun: false, deadline: None, nowait: false }
    }

    /// The action that runs a parsed statement.
    pub fn action(parsed: Arc<Parsed>) -> Action {
        Action::Work(Work::Sql(Box::new(Statement::new(Task::Rows(parsed)))))
    }

    /// The action that takes the snapshot of the open transaction.
    pub fn snapshot() -> Action {
        Action::Work(Work::Sql(Box::new(Statement::new(Task::Snapshot))))
    }

    pub fn prepare(prepare: Prepare) -> Action {
        Action::Aside(Work::Sql(Box::new(Statement::new(Task::Prepare(Box::new(prepare))))))
    }

    pub fn is_snapshot(&self) -> bool {
        matches!(self.task, Task::Snapshot)
    }

    pub fn is_select(&self) -> bool {
        matches!(&self.task, Task::Rows(parsed) if matches!(parsed.syntax.what, What::Select(..)))
    }

    pub fn is_insert(&self) -> bool {
        matches!(&self.task, Task::Rows(parsed) if matches!(parsed.syntax.what, What::Insert(_)))
    }

    pub fn is_select_into(&self) -> bool {
        let Task::Rows(parsed) = &self.task else { return false };
        matches!(parsed.syntax.what, What::Select(_, Receiver::Variables(_)))
    }

    pub fn restart(&mut self) {
        self.run = None;
    }

    /// Returns whether the statement has begun to read or write rows.
    pub fn is_running(&self) -> bool {
        self.run.is_some()
    }

    /// Continues until the statement yields, needs ids, or has its result.
    pub fn run(&mut self, env: &mut Env<'_>) -> Turn {
        match self.resume(env) {
            Ok(turn) => turn,
            Err(Stop::Pause) => env.wants_ids.take().map_or(Turn::Yield, Turn::Ids),
            Err(Stop::Fail(error)) => Turn::Done(Err(*error)),
        }
    }

    fn resume(&mut self, env: &mut Env<'_>) -> Result<Turn, Stop> {
        if self.run.is_none()
            && let Some(turn) = self.begin(env)?
        {
            return Ok(turn);
        }
        if self.deadline.is_some_and(|deadline| env.ctx.now.mono >= deadline) {
            let message = "Query execution was interrupted, maximum statement execution time exceeded".into();
            return Err(Error::Sql { code: 3024, state: "HY000", message }.into());
        }
        let (result, turn) = match self.run.as_mut().expect("it has begun").resume(env)? {
            Ended::Part(rows) => (StepResult::Rows(rows), Turn::Part),
            Ended::Whole(result) => (result, Turn::Done(Ok(()))),
        };
        env.results.push(result);
        Ok(turn)
    }

    /// Returns the outcome if there is nothing to run.
    fn begin(&mut self, env: &mut Env<'_>) -> Result<Option<Turn>, Stop> {
        env.vars.temporary.begin(env.budget)?;
        if *env.budget == 0 {
            return Err(Stop::Pause);
        }
        env.statement()?;
        let parsed = match &self.task {
            Task::Rows(parsed) => parsed,
            Task::Snapshot => {
                env.txn.keep_snapshot();
                return Ok(Some(Turn::Done(Ok(()))));
            }
            Task::Prepare(prepare) => return Ok(Some(Turn::Done(prepare.run(env)))),
        };
        let is_first = !self.has_begun;
        let compiled = parsed.compiled(env);
        env.vars.is_long |= compiled.as_ref().is_ok_and(|compiled| compiled.needs.long);
        if env.vars.is_long && !env.ctx.may_block {
            return Err(Stop::Pause);
        }
        let compiled = compiled?;
        let writes = matches!(compiled.effect, Effect::Insert(_) | Effect::Change(_));
        // A write must see every row that was confirmed before it was sent, also if its snapshot is older.
        if let (Err(why), true) = (&env.ctx.may_read, writes && is_first) {
            return Err(Error::NotPrimary { why: why.clone() }.into());
        }
        self.nowait = compiled.needs.nowait;
        if is_first || compiled.needs.skips {
            env.local.queues.cluster.begin(env.ctx.connection, compiled.needs.skips, !is_first);
        }
        self.has_begun = true;
        if let (What::Select(..), None) = (&parsed.syntax.what, self.deadline) {
            self.deadline = env.vars.max_execution().map(|most| env.ctx.now.mono + most);
        }
        if matches!(parsed.syntax.what, What::Select(..))
            && !compiled.needs.has_clause
            && !compiled.needs.tables.is_empty()
        {
            env.txn.note_plain_query();
        }
        // A locking read may have to run again, so it is not sent in parts.
        let part_bytes = if compiled.needs.has_clause { 0 } else { env.vars.client.part_bytes };
        let run = Run::new(Arc::clone(parsed), compiled, part_bytes, env)?;
        *env.budget -= 1;
        if let Some(add) = run.addition(env) {
            env.txn.lock_addition(env.store, &add);
            let op = Op::Add(add);
            let encoded = op.encode();
            if let Op::Add(add) = op {
                env.vars.watch.added = Some((add.table, add.key));
            }
            return Ok(Some(Turn::Order(encoded)));
        }
        self.run = Some(Box::new(run));
        Ok(None)
    }
}

/// The action for a statement of a client.
pub(crate) fn start(parsed: Arc<Parsed>, vars: &mut Vars, ctx: &Context<'_>) -> Result<Action, Error> {
    vars.steered.plans(&parsed.syntax.what);

    // A statement without tables needs no snapshot, so it also works on a node that is cut off. It is bound before the
    // warnings are cleared, and can read the last statement's `@@warning_count`.
    let alone = parsed
        .syntax
        .has_no_from()
        .then(|| without_tables(vars, ctx, |env| parsed.without_tables(env, Asks::Gathered(None))));
    if alone.as_ref().is_some_and(Result::is_err) && vars.is_long && !ctx.may_block {
        vars.state.warnings.clear();
        return Ok(Action::Aside(Work::Sql(Box::new(Statement::new(Task::Rows(parsed))))));
    }
    let alone = alone.transpose()?.flatten();
    if !parsed.syntax.is_program_step() {
        vars.state.warnings.clear();
    }
    Ok(match alone {
        Some((_, Asks::Gathered(Some(ask)))) => {
            Action::Aside(Work::Named(Box::new(Named::new(ask, Asking(parsed), vars, ctx))))
        }
        Some((compiled, _)) => Action::Answer(at_once(parsed, compiled, vars, ctx)?),
        None if matches!(parsed.syntax.what, What::Call(..)) && vars.locals.program.is_none() => {
            Action::Script(Control::Call(Box::new(Interpreter::of_call(parsed, vars))))
        }
        None => Statement::action(parsed),
    })
}

fn at_once(
    parsed: Arc<Parsed>,
    compiled: Compiled,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<StepResult, Error> {
    without_tables(vars, ctx, |env| Run::new(parsed, Arc::new(compiled), 0, env)?.run_to_end(env))
}

/// A statement that calls a function of the cluster, such as `GET_LOCK`.
pub(crate) struct Asking(Arc<Parsed>);

impl Asking {
    /// The statement's result, once the function's is known.
    pub fn answer(
        &self,
        answer: Option<i64>,
        vars: &mut Vars,
        ctx: &Context<'_>,
    ) -> Result<StepResult, Error> {
        let compiled =
            without_tables(vars, ctx, |env| self.0.compile(env, Reach::Session, Asks::Answered(answer)).0)?;
        at_once(Arc::clone(&self.0), compiled, vars, ctx)
    }
}
