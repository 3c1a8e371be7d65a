//! Runs a trigger or a function inside the statement that has invoked it.
//!
//! Its statements use that statement's transaction and snapshot. An error that no handler takes fails that statement, which
//! undoes all of it. After an error that a handler takes, the rows that were written before it stay, as in InnoDB.

use crate::bind::{refuse, unsupported};
use crate::execute::{Cx, Stop};
use crate::expr::Expr;
use crate::function::Checks;
use crate::program::{Activation, Interpreter, Next, Program};
use crate::session::env::Env;
use crate::session::state::Warnings;
use crate::statement::compiled::Parsed;
use crate::statement::run::{Ended, Run};
use plait_store::zoo::{self, Bug};
use plait_store::{Datum, Error, StepResult, Value};
use std::sync::Arc;

pub struct Nested {
    interpreter: Interpreter,
    program: Arc<Program>,
    /// The current statement, and its run once it has begun.
    statement: Option<Arc<Parsed>>,
    run: Option<Run>,
    /// The session's `LAST_INSERT_ID()`, `FOUND_ROWS()` and warnings, which a trigger or function changes only for itself.
    /// After its end, the warnings are its own.
    last_insert_id: i64,
    found_rows: u64,
    warnings: Warnings,
}

impl Nested {
    fn new(program: &Arc<Program>, mut activation: Activation, cx: &Cx<'_, '_>) -> Nested {
        activation.locals.caller.get_or_insert(cx.memory.kind);
        let state = &cx.env.vars.state;
        Nested {
            interpreter: Interpreter { stack: vec![activation], parameters: Vec::new() },
            program: Arc::clone(program),
            statement: None,
            run: None,
            last_insert_id: state.last_insert_id,
            found_rows: state.found_rows,
            warnings: state.warnings.clone(),
        }
    }

    /// `values` are those of the expressions `args`.
    pub fn function(
        program: &Arc<Program>,
        values: Vec<Datum<'_>>,
        args: &[Expr],
        cx: &Cx<'_, '_>,
    ) -> Result<Nested, Error> {
        let args = values.into_iter().zip(args.iter().map(|arg| arg.ty.kind));
        Ok(Nested::new(program, Activation::of_routine(program, args, Vec::new(), cx)?, cx))
    }

    /// One of the rows is empty if the event has none.
    pub fn trigger(
        program: &Arc<Program>,
        old: &[Value],
        mut new: Vec<Value>,
        cx: &Cx<'_, '_>,
    ) -> Result<Nested, Error> {
        let mut values = old.to_vec();
        values.resize(old.len().max(new.len()), Value::Null);
        values.append(&mut new);
        Ok(Nested::new(program, Activation::inside(program, values, cx)?, cx))
    }

    /// The value of a function that has ended. The warnings of its RETURN go to the caller's `checks`.
    pub fn returned(mut self, checks: &Checks) -> Result<Value, Error> {
        self.warnings.iter().for_each(|it| checks.warn(it.level, it.code, it.message.clone()));

        let (top, result) = (self.interpreter.top(), self.program.result.expect("only a function is asked"));
        if !top.returned {
            return refuse(1321, "2F005", format!("FUNCTION {} ended without RETURN", self.program.name));
        }
        Ok(top.locals.values.swap_remove(result))
    }

    /// The new row, as a trigger has left it.
    pub fn new_row(mut self, width: usize) -> Vec<Value> {
        self.interpreter.top().locals.values.drain(width..2 * width).collect()
    }

    /// Continues until the program has ended.
    pub fn resume(&mut self, env: &mut Env<'_>) -> Result<(), Stop> {
        let ended = self.statements(env);
        if !matches!(ended, Err(Stop::Pause)) {
            env.vars.state.last_insert_id = self.last_insert_id;
            env.vars.state.found_rows = self.found_rows;
            std::mem::swap(&mut env.vars.state.warnings, &mut self.warnings);
        }
        ended
    }

    fn statements(&mut self, env: &mut Env<'_>) -> Result<(), Stop> {
        loop {
            if self.statement.is_none() {
                self.statement = match self.interpreter.next(env.vars)? {
                    Next::End => return Ok(()),
                    Next::Run(statement) => Some(statement),
                    Next::Command(text) => {
                        let words: Vec<_> = text.split_whitespace().take(2).collect();
                        unsupported(format!(
                            "{} in a procedure that a trigger or function calls",
                            words.join(" ")
                        ))?
                    }
                };
                if self.interpreter.top().is_at_return() {
                    env.vars.state.warnings.clear();
                }
            }
            self.interpreter.exchange(env.vars);
            let ran = self.statement(env);
            self.interpreter.exchange(env.vars);
            match ran {
                Err(Stop::Pause) => return Err(Stop::Pause),
                // Only a new attempt of the whole statement helps after a conflict.
                Err(Stop::Fail(error)) if error.retry() && !zoo::on(Bug::HandlerTakesConflict) => {
                    return Err(Stop::Fail(error));
                }
                Err(Stop::Fail(error)) => self.interpreter.failed(*error, env.vars)?,
                Ok(()) => self.interpreter.succeeded(env.vars),
            }
            (self.statement, self.run) = (None, None);
        }
    }

    fn statement(&mut self, env: &mut Env<'_>) -> Result<(), Stop> {
        let parsed = self.statement.as_ref().expect("the caller has fetched it");
        if self.run.is_none() {
            if *env.budget == 0 {
                return Err(Stop::Pause);
            }
            let compiled = parsed.compiled(env)?;
            *env.budget = env.budget.saturating_sub(if compiled.needs.once { 32 } else { 2 });
            if compiled.needs.skips {
                env.local.queues.cluster.begin(env.ctx.connection, true, true);
            }
            self.run = Some(Run::new(Arc::clone(parsed), compiled, 0, env)?);
        }
        match self.run.as_mut().expect("it has begun").resume(env)? {
            Ended::Whole(StepResult::Done(_)) => Ok(()),
            _ => Ok(refuse(1415, "0A000", "Not allowed to return a result set from a function or trigger")?),
        }
    }
}
