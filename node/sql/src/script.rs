//! Scripts: the statements of one request, planned one after the other.
//!
//! Intuition: a frequent statement is recognised by its text, without parsing. [`Script::plan`] tries several
//! ways to read a text, the fastest first. As a last resort it splits the text into tokens for [`dispatch`].
//! Invariant: a statement either adds one result or fails. If it fails, the session undoes its writes. A
//! statement can be paused between two rows and resumed later, or restarted in a new transaction.

use crate::dispatch;
use crate::parse::plans::Plans;
use crate::parse::text::{self, Tokens};
use crate::parse::{bulk, tree};
use crate::request::Param;
use crate::session::Context;
use crate::session::action::{Action, Work};
use crate::session::settings::plain;
use crate::session::vars::Vars;
use crate::statement::prepared::{execute, prepare};
use crate::statement::{Query, Statement};
use plait_store::{Datum, Done, Error, StepResult};
use sqlparser::ast::Statement as Tree;
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The statements of one request.
pub(crate) struct Script {
    sql: String,
    /// True if the client may send several statements at once.
    multi: bool,
    /// The statements that are not planned yet; `None` until the text is split.
    rest: Option<VecDeque<Tokens>>,
    /// Actions of the current statement that are still to be done.
    actions: VecDeque<Action>,
    what: What,
}

/// The purpose of the request.
enum What {
    Run,
    Prepare,
    /// Runs a prepared statement. The content becomes `None` once the statement has been planned.
    Execute(Option<(u32, Vec<Param>)>),
}

impl Script {
    /// Creates a script. If `multi` is true, `sql` may contain several statements.
    pub fn new(sql: String, multi: bool) -> Script {
        Script { sql, multi, rest: None, actions: VecDeque::new(), what: What::Run }
    }

    pub fn prepare(sql: String) -> Script {
        Script { what: What::Prepare, ..Script::new(sql, false) }
    }

    pub fn execute(number: u32, params: Vec<Param>) -> Script {
        Script { what: What::Execute(Some((number, params))), ..Script::new(String::new(), false) }
    }

    /// Size of the text, in bytes.
    pub fn bytes(&self) -> usize {
        self.sql.len()
    }

    /// The next action; `None` after the last one. An error ends the script.
    pub fn next(
        &mut self,
        vars: &mut Vars,
        plans: &mut Plans,
        ctx: &Context<'_>,
    ) -> Option<Result<Action, Error>> {
        loop {
            if let Some(action) = self.actions.pop_front() {
                return Some(Ok(action));
            }
            // Catch panics, so that a parser bug ends only this statement and its session instead of crashing the node.
            let planned = catch_unwind(AssertUnwindSafe(|| self.plan(vars, plans, ctx)));
            let planned = planned.unwrap_or_else(|panic| Err(panicked(&*panic)));
            match planned {
                Ok(Some(actions)) => self.actions = actions.into(),
                Ok(None) => return None,
                Err(error) => return Some(Err(error)),
            }
        }
    }

    /// Plans the next statement; `None` after the last one.
    fn plan(
        &mut self,
        vars: &mut Vars,
        plans: &mut Plans,
        ctx: &Context<'_>,
    ) -> Result<Option<Vec<Action>>, Error> {
        vars.params.clear();
        if let What::Execute(asked) = &mut self.what {
            let Some((number, params)) = asked.take() else { return Ok(None) };
            let prepared = vars.prepared_statements.get(number)?.clone();
            let params = params.into_iter().map(Datum::from).collect();
            return execute(&prepared, params, "mysqld_stmt_execute", vars, ctx).map(Some);
        }
        if self.rest.is_none() {
            let runs = matches!(self.what, What::Run);
            if let Some(action) = if runs { self.known(vars, plans)? } else { None } {
                self.rest = Some(VecDeque::new());
                return Ok(Some(vec![action]));
            }
            let statements = self.read(vars)?;
            // As in MySQL, a comment alone is a statement that does nothing. The `mysql` client sends those of a dump.
            let only_comment = statements.is_empty()
                && ["/*", "--", "#"].iter().any(|mark| self.sql.trim_start().starts_with(mark));
            if statements.is_empty() && !only_comment {
                return Err(Error::Sql { code: 1065, state: "42000", message: "Query was empty".into() });
            }
            self.rest = Some(statements);
            if only_comment {
                return Ok(Some(vec![done()]));
            }
        }
        let Some(tokens) = self.rest.as_mut().and_then(VecDeque::pop_front) else { return Ok(None) };
        match self.what {
            What::Prepare => prepare(tokens, &self.sql, None, vars).map(Some),
            _ => dispatch::plan(tokens, &self.sql, vars, ctx).map(Some),
        }
    }

    /// Recognises a frequent statement by its text, or reads a long INSERT in parts.
    fn known(&self, vars: &mut Vars, plans: &mut Plans) -> Result<Option<Action>, Error> {
        if let Some(action) = plain(&self.sql, vars) {
            return Ok(Some(action));
        }
        if let Some((query, values)) = plans.get(&self.sql) {
            vars.params = values;
            vars.warnings.clear();
            return Ok(Some(Action::Work(Work::Sql(Box::new(Statement::of(query))))));
        }
        if vars.text_modes() != text::Modes::default() {
            return Ok(None);
        }
        let Some((short, bulk)) = bulk::cut(&self.sql) else { return Ok(None) };
        let mut statements = text::statements(&short, text::Modes::default())?;
        if let (Some(mut only), true) = (statements.pop(), statements.is_empty())
            && let Tree::Insert(tree) = only.parse()?
        {
            vars.warnings.clear();
            let tree = tree::InsertTree { bulk: Some(bulk), ..tree::insert(tree)? };
            return Ok(Some(query(Query::Insert(tree))));
        }
        Err(Error::Syntax { why: "this is no INSERT".into() })
    }

    /// Splits the text into statements and their tokens.
    fn read(&self, vars: &Vars) -> Result<VecDeque<Tokens>, Error> {
        bulk::readable(&self.sql)?;
        let statements = text::statements(&self.sql, vars.text_modes())?;
        if statements.len() > 1 && !self.multi {
            let place = statements[1].place();
            let why = format!(
                "a second statement begins at line {}, column {}, and this client did not ask for several",
                place.line, place.column
            );
            return Err(Error::Syntax { why });
        }
        Ok(statements.into())
    }
}

/// The error for a panic that was caught.
pub(crate) fn panicked(panic: &(dyn std::any::Any + Send)) -> Error {
    let why =
        panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    Error::Internal { why: why.unwrap_or("a panic without words").to_owned() }
}

/// The answer of a statement that has nothing to report.
pub(crate) fn done() -> Action {
    Action::Answer(StepResult::Done(Done::default()))
}

/// An action that reads or writes tables.
pub(crate) fn query(query: Query) -> Action {
    Action::Work(Work::Sql(Box::new(Statement::new(query))))
}
