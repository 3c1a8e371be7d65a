//! Scripts: the statements of one request, planned one after the other.
//!
//! Intuition: a frequent statement is recognised by its text, without parsing. [`Script::plan`] tries several
//! ways to read a text, the fastest first. As a last resort it splits the text into tokens for [`dispatch`].
//! Invariant: a statement either adds one result or fails. If it fails, the session undoes its writes. A
//! statement can be paused between two rows and resumed later, or restarted in a new transaction.

use crate::dispatch;
use crate::local::Local;
use crate::parse::delimited::File;
use crate::parse::load::{self, Load};
use crate::parse::syntax::{self, Rows};
use crate::parse::text::{self, Tokens};
use crate::parse::{bulk, lists, rows};
use crate::program::{Interpreter, Next};
use crate::request::Param;
use crate::risks::watch::Text;
use crate::session::action::Action;
use crate::session::settings::plain;
use crate::session::vars::Vars;
use crate::session::{Context, hangs_up};
use crate::statement::compiled::Parsed;
use crate::statement::prepared::{execute, prepare};
use crate::statement::run::row_count;
use crate::statement::{Statement, start};
use plait_store::{Done, Error, StepResult};
use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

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
    /// True if the result of the current action is not for the client.
    quiet: bool,
    /// True if the result of the current statement is yet to become `ROW_COUNT()`.
    sets_row_count: bool,
    /// The action that drops a new table if the current action fails to fill it.
    undo: Option<Box<Action>>,
    /// True while the lock of a new table is released.
    pub is_unlocking: bool,
    /// The procedure that the current statement has called, and whether one of its statements is running.
    call: Option<(Box<Interpreter>, bool)>,
}

/// An action that decides which others follow.
pub(crate) enum Control {
    /// Does the action, and drops its result.
    Quietly(Box<Action>),
    /// Fills the table that was just made, unless it existed. With `commits`, that is a transaction of its own.
    Fill {
        insert: Arc<Parsed>,
        undo: Box<Action>,
        commits: bool,
    },
    /// Releases the lock of a new table, also if an earlier action has failed.
    Unlock(Box<Action>),
    Call(Box<Interpreter>),
    Fail(Error),
    /// Lets other sessions come before the next statement of a procedure. The session does this one itself.
    Pause,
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
    pub fn new(mut sql: String, multi: bool) -> Script {
        // Programs in C, such as mysqlslap, send the zero that ends their text.
        sql.truncate(sql.strip_suffix('\0').unwrap_or(&sql).len());
        Script {
            sql,
            multi,
            rest: None,
            actions: VecDeque::new(),
            what: What::Run,
            quiet: false,
            sets_row_count: false,
            undo: None,
            is_unlocking: false,
            call: None,
        }
    }

    pub fn prepare(sql: String) -> Script {
        Script { what: What::Prepare, ..Script::new(sql, false) }
    }

    pub fn execute(number: u32, params: Vec<Param>) -> Script {
        Script { what: What::Execute(Some((number, params))), ..Script::new(String::new(), false) }
    }

    /// Runs a LOAD DATA statement, whose file has come.
    pub fn load(load: Load, file: Arc<File>) -> Script {
        let actions = [Statement::action(Parsed::new(load.with(file)))].into();
        Script { actions, rest: Some(VecDeque::new()), ..Script::new(String::new(), false) }
    }

    /// The request's text; empty if it runs a prepared statement or brings a file.
    pub fn text(&self) -> &str {
        &self.sql
    }

    /// The next action; `None` after the last one. An error ends the script.
    pub fn next(
        &mut self,
        vars: &mut Vars,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Option<Result<Action, Error>> {
        loop {
            match self.actions.pop_front() {
                Some(Action::Script(Control::Call(interpreter))) => {
                    vars.steered.is_noticeable = false;
                    self.call = Some((interpreter, false));
                }
                Some(Action::Script(Control::Fail(error))) => return Some(Err(error)),
                Some(Action::Script(Control::Quietly(action))) => {
                    self.quiet = true;
                    return Some(Ok(*action));
                }
                Some(Action::Script(Control::Fill { .. })) if vars.excused => return Some(Ok(done())),
                Some(Action::Script(Control::Fill { insert, undo, commits })) => {
                    self.undo = Some(undo);
                    return Some(Ok(match Statement::action(insert) {
                        Action::Work(work) if commits => Action::Aside(work),
                        action => action,
                    }));
                }
                Some(Action::Script(Control::Unlock(action))) => {
                    self.is_unlocking = true;
                    return Some(Ok(*action));
                }
                Some(action) => return Some(Ok(action)),
                None => {}
            }
            // Catch panics, so that a parser bug ends only this statement and its session instead of crashing the node.
            let planned = catch_unwind(AssertUnwindSafe(|| self.plan(vars, local, ctx)));
            let planned = planned.unwrap_or_else(|panic| Err(panicked(&*panic)));
            match planned {
                Ok(Some(actions)) => self.actions = actions.into(),
                Ok(None) => return None,
                Err(Error::Syntax { why }) => {
                    let hints = special_space(&self.sql) + &near(&self.sql, &why).unwrap_or_default();
                    return Some(Err(Error::Syntax { why: why + &hints }));
                }
                Err(error) => return Some(Err(error)),
            }
        }
    }

    /// Called when an action has succeeded. Drops its result if that is not for the client. Returns false in the middle of
    /// a statement, which can still fail.
    pub fn settle(&mut self, results: &mut Vec<StepResult>, vars: &mut Vars) -> bool {
        (self.undo, self.is_unlocking) = (None, false);
        if self.sets_row_count && self.actions.is_empty() {
            vars.state.row_count = results.last().map_or(vars.state.row_count, row_count);
            self.sets_row_count = false;
        }

        let mut quiet = std::mem::take(&mut self.quiet);
        if let Some((interpreter, running @ true)) = &mut self.call
            && self.actions.is_empty()
        {
            interpreter.exchange(vars);
            interpreter.succeeded(vars);
            (*running, quiet) = (false, true);
        }
        results.pop_if(|result| quiet && matches!(result, StepResult::Done(_)));
        self.actions.is_empty()
    }

    /// Called when an action has failed. `Ok` means that the script goes on: to drop a table that it could not fill,
    /// or with a procedure's handler. `is_innodbs` tells whether InnoDB would have given the error too.
    pub fn recover(&mut self, error: Error, is_innodbs: bool, vars: &mut Vars) -> Result<(), Error> {
        let mut rest = std::mem::take(&mut self.actions);
        (self.quiet, self.sets_row_count, self.is_unlocking) = (false, false, false);
        rest.retain(|action| matches!(action, Action::Script(Control::Unlock(_))));
        if let Some(undo) = self.undo.take() {
            rest.push_front(Action::Script(Control::Quietly(undo)));
        }
        if !rest.is_empty() && !hangs_up(&error) {
            rest.push_back(Action::Script(Control::Fail(error)));
            self.actions = rest;
            return Ok(());
        }

        let Some((mut interpreter, true)) = self.call.take() else { return Err(error) };
        interpreter.exchange(vars);
        if hangs_up(&error) || error.code().0 == 1317 {
            return Err(error);
        }
        if is_innodbs {
            interpreter.failed(error, vars)?
        } else {
            interpreter.refused(error, vars)?
        }
        self.call = Some((interpreter, false));
        Ok(())
    }

    /// True from the first step of CREATE TABLE … SELECT until the table is filled, or dropped again.
    pub fn is_filling(&self) -> bool {
        let is_part =
            |action: &Action| matches!(action, Action::Script(Control::Fill { .. } | Control::Fail(_)));
        self.undo.is_some() || self.actions.iter().any(is_part)
    }

    /// Returns whether a procedure is running.
    pub fn is_calling(&self) -> bool {
        self.call.is_some()
    }

    /// Ends the script early.
    pub fn abandon(&mut self, vars: &mut Vars) {
        if let Some((mut interpreter, true)) = self.call.take() {
            interpreter.exchange(vars);
        }
    }

    /// Plans the next statement of the called procedure, or else the result of CALL.
    fn plan_called(&mut self, vars: &mut Vars, ctx: &Context<'_>) -> Result<Vec<Action>, Error> {
        let (interpreter, running) = self.call.as_mut().expect("the caller looked");
        let next = interpreter.next(vars)?;
        if let Next::End = next {
            let outs = interpreter.parameters(vars.zone()).map(StepResult::Rows);
            self.call = None;
            let done = StepResult::Done(Done { affected: vars.state.row_count as u64, ..Done::default() });
            return Ok(outs.into_iter().chain([done]).map(Action::Answer).collect());
        }
        if vars.take_pause() {
            self.sets_row_count = false;
            return Ok(vec![Action::Script(Control::Pause)]);
        }
        if let Next::Run(parsed) = &next {
            vars.steered.plans(&parsed.syntax.what);
        }

        interpreter.exchange(vars);
        *running = true;
        vars.counts.called += 1;
        self.sets_row_count = matches!(next, Next::Command(_));
        match next {
            Next::Run(parsed) if parsed.syntax.asks => Ok(vec![start(parsed, vars, ctx)?]),
            Next::Run(parsed) => Ok(vec![Statement::action(parsed)]),
            Next::Command(text) => dispatch::plan(text::whole(&text, vars.text_modes())?, vars, ctx),
            Next::End => unreachable!("it was looked at above"),
        }
    }

    /// Plans the next statement; `None` after the last one.
    fn plan(
        &mut self,
        vars: &mut Vars,
        local: &mut Local,
        ctx: &Context<'_>,
    ) -> Result<Option<Vec<Action>>, Error> {
        vars.watch.text = Text::Request;
        self.sets_row_count = true;
        if self.call.is_some() {
            return self.plan_called(vars, ctx).map(Some);
        }
        vars.params.clear();
        vars.param_variables.clear();
        vars.has_more_statements = self.rest.as_ref().is_some_and(|rest| rest.len() > 1);
        if let What::Execute(asked) = &mut self.what {
            let Some((number, params)) = asked.take() else { return Ok(None) };
            let prepared = vars.prepared_statements.get(number)?.clone();
            vars.counts.executed += 1;
            vars.counts.count_text(&prepared.beginning);
            let params = params.into_iter().map(Into::into).collect();
            return execute(&prepared, params, "mysqld_stmt_execute", vars, ctx).map(Some);
        }
        if self.rest.is_none() {
            let runs = matches!(self.what, What::Run) && !vars.is_in_mysql();
            if let Some(action) = if runs { self.known(vars, local, ctx)? } else { None } {
                vars.counts.count_text(&self.sql);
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
            vars.has_more_statements = statements.len() > 1;
            self.rest = Some(statements);
            if only_comment {
                return Ok(Some(vec![done()]));
            }
        }
        let Some(mut tokens) = self.rest.as_mut().and_then(VecDeque::pop_front) else { return Ok(None) };
        match self.what {
            What::Prepare => vars.counts.prepared += 1,
            _ => vars.counts.count(|word| tokens.is(0, word)),
        }
        match self.what {
            What::Run if dispatch::passes_over(&tokens, vars) => Ok(Some(vec![done()])),
            What::Run if tokens.begins(&["LOAD", "DATA"]) => {
                if self.rest.as_ref().is_some_and(|rest| !rest.is_empty()) {
                    return Err(Error::Unsupported {
                        what: "statements after LOAD DATA in one request".into(),
                    });
                }
                let (load, file) =
                    load::parse(&mut tokens, vars.state.system.database.charset(), vars.mode().backslash())?;
                vars.state.warnings.clear();
                (vars.load, vars.wants_file) = (Some(Box::new(load)), Some(Box::new(file)));
                Ok(None)
            }
            What::Prepare => prepare(tokens, &self.sql, None, vars).map(Some),
            _ => dispatch::plan(tokens, vars, ctx).map(Some),
        }
    }

    /// Recognises a frequent statement by its text, or one with long lists, which are read in parts.
    fn known(&self, vars: &mut Vars, local: &mut Local, ctx: &Context<'_>) -> Result<Option<Action>, Error> {
        if let Some(action) = plain(&self.sql, vars) {
            return Ok(Some(action));
        }
        if let Some((query, values)) = local.caching(|local| local.plans.get(&self.sql)) {
            vars.params = values.into_iter().map(Into::into).collect();
            return start(query, vars, ctx).map(Some);
        }
        let bulk = (vars.text_modes() == text::Modes::default()).then(|| bulk::cut(&self.sql)).flatten();
        let Some((short, bulk)) = bulk else { return self.with_lists(vars, ctx) };
        let mut statements = text::statements(&short, text::Modes::default())?;
        let mut syntax = rows::statement(&mut statements.swap_remove(0))?;
        let syntax::What::Insert(insert) = &mut syntax.what else { unreachable!("only an INSERT is cut") };
        insert.rows = Rows::Bulk(bulk);
        start(Parsed::new(syntax), vars, ctx).map(Some)
    }

    /// Reads a single statement on rows that has long IN lists.
    fn with_lists(&self, vars: &mut Vars, ctx: &Context<'_>) -> Result<Option<Action>, Error> {
        let Some((short, lists)) = lists::cut(&self.sql) else { return Ok(None) };
        bulk::readable(&short, &vars.held)?;
        match &mut text::statements(&short, vars.text_modes())?[..] {
            [only] if only.is_on_rows() && !only.is(0, "CALL") => {
                start(Parsed::new(syntax::Syntax { lists, ..rows::statement(only)? }), vars, ctx).map(Some)
            }
            _ => Ok(None),
        }
    }

    /// Splits the text into statements and their tokens.
    fn read(&self, vars: &Vars) -> Result<VecDeque<Tokens>, Error> {
        bulk::readable(&self.sql, &vars.held)?;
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

/// The text at the place that a syntax error names, in the words that drivers expect.
fn near(sql: &str, why: &str) -> Option<String> {
    const CHARS_MAX: usize = 80;

    let (line, column) = why.rsplit_once("at Line: ")?.1.split_once(", Column: ")?;
    let (line, column) = (line.parse::<usize>().ok()?, column.parse::<usize>().ok()?);
    let rest = sql.lines().nth(line.checked_sub(1)?)?.chars().skip(column.checked_sub(1)?);
    let text: String = rest.take(CHARS_MAX).collect();

    let has_secret = plait_base::shape::without_secrets(sql) != sql;
    (!has_secret)
        .then(|| format!("; check the manual for the right syntax to use near '{text}' at line {line}"))
}

/// A hint for a syntax error, if the text has a space outside of quotes that SQL takes for a letter.
fn special_space(sql: &str) -> String {
    use plait_base::lexer::{Kind, Lexer};
    let is_special = |c: &char| !c.is_ascii() && c.is_whitespace() || matches!(c, '\u{200b}' | '\u{feff}');
    let mut words = Lexer::new(sql).filter(|token| matches!(token.kind, Kind::Word | Kind::Number));
    let found = words.find_map(|token| sql.get(token.start..token.end)?.chars().find(is_special));
    found.map_or_else(String::new, |c| {
        format!("; the text has U+{:04X}, a no-break or other special space: use a plain one", u32::from(c))
    })
}
