//! Prepared statements: parsed once, and executed with different values.
//!
//! Invariant: the session keeps parameter values only for the request that executes the statement. A plan
//! is kept between executions for as long as it serves (`compiled`).
//! Not here: the binary protocol (`wire`).

use crate::bind::Reach;
use crate::bind::cluster::Asks;
use crate::bind::write::Effect;
use crate::dispatch::{self, Planning};
use crate::parse::syntax::Receiver;
use crate::parse::text::Tokens;
use crate::parse::{rows, text};
use crate::request::Prepared;
use crate::script::done;
use crate::session::Context;
use crate::session::action::Action;
use crate::session::env::Env;
use crate::session::settings::plain;
use crate::session::vars::Vars;
use crate::statement::compiled::Parsed;
use crate::statement::{Statement, start};
use plait_store::{ColumnHead, Datum, Error};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Maximum number of prepared statements in a session; more are refused with error 1461.
pub const PREPARED_MAX: usize = 4096;
/// Maximum total size of the prepared statements' texts, in bytes. Default 16 MiB; more is refused with error
/// 1461.
pub const PREPARED_BYTES_MAX: usize = 16 << 20;

/// A prepared statement.
#[derive(Debug, Clone)]
pub struct PreparedStatement {
    pub what: What,
    /// Number of `?` placeholders.
    pub params: usize,
    bytes: usize,
}

#[derive(Debug, Clone)]
pub enum What {
    /// The parsed statement.
    Query(Arc<Parsed>),
    /// The SQL text of a statement whose syntax tree is not worth keeping. It is parsed again for each execution.
    Text(Arc<str>),
}

impl PreparedStatement {
    pub fn new(what: What, params: usize, bytes: usize) -> PreparedStatement {
        PreparedStatement { what, params, bytes }
    }
}

/// The prepared statements of one session.
#[derive(Debug, Default)]
pub struct PreparedStatements {
    by_number: BTreeMap<u32, PreparedStatement>,
    by_name: BTreeMap<String, u32>,
    last: u32,
    bytes: usize,
}

fn unknown(name: &str, where_to: &str) -> Error {
    let message = format!("Unknown prepared statement handler ({name}) given to {where_to}");
    Error::Sql { code: 1243, state: "HY000", message }
}

impl PreparedStatements {
    pub fn add(&mut self, prepared: PreparedStatement) -> Result<u32, Error> {
        if self.by_number.len() >= PREPARED_MAX || self.bytes + prepared.bytes > PREPARED_BYTES_MAX {
            let message = format!(
                "Can't create more than max_prepared_stmt_count statements (current value: {PREPARED_MAX}, \
                 their texts at most {PREPARED_BYTES_MAX} bytes)"
            );
            return Err(Error::Sql { code: 1461, state: "42000", message });
        }
        self.bytes += prepared.bytes;
        // Statement numbers wrap around at 2^32. Numbers that are still in use are skipped.
        loop {
            self.last = self.last.wrapping_add(1).max(1);
            if !self.by_number.contains_key(&self.last) {
                break;
            }
        }
        self.by_number.insert(self.last, prepared);
        Ok(self.last)
    }

    /// `PREPARE name FROM …`: replaces a statement of the same name.
    pub fn name(&mut self, name: &str, number: u32) {
        if let Some(old) = self.by_name.insert(name.to_ascii_lowercase(), number) {
            self.close(old);
        }
    }

    pub fn named(&self, name: &str) -> Result<u32, Error> {
        self.by_name.get(&name.to_ascii_lowercase()).copied().ok_or_else(|| unknown(name, "EXECUTE"))
    }

    pub fn get(&self, number: u32) -> Result<&PreparedStatement, Error> {
        self.by_number.get(&number).ok_or_else(|| unknown(&number.to_string(), "mysqld_stmt_execute"))
    }

    pub fn close(&mut self, number: u32) {
        if let Some(prepared) = self.by_number.remove(&number) {
            self.bytes -= prepared.bytes;
        }
    }

    pub fn close_named(&mut self, name: &str) -> Result<(), Error> {
        let number = self.by_name.remove(&name.to_ascii_lowercase());
        self.close(number.ok_or_else(|| unknown(name, "DEALLOCATE PREPARE"))?);
        Ok(())
    }
}

/// Plans a statement with placeholder values, and stores it.
#[derive(Debug)]
pub struct Prepare {
    prepared: PreparedStatement,
    name: Option<String>,
}

impl Prepare {
    pub fn new(prepared: PreparedStatement, name: Option<String>) -> Prepare {
        Prepare { prepared, name }
    }

    /// Stores the statement. `columns` describes its result, as far as that is known before it is executed.
    pub fn keep(&self, vars: &mut Vars, columns: Vec<ColumnHead>) -> Result<(), Error> {
        let number = vars.prepared_statements.add(self.prepared.clone())?;
        match &self.name {
            Some(name) => vars.prepared_statements.name(name, number),
            None => {
                let params = u16::try_from(self.prepared.params).map_err(|_| Error::Sql {
                    code: 1390,
                    state: "HY000",
                    message: "Prepared statement contains too many placeholders".into(),
                })?;
                vars.prepared = Some(Prepared { number, params, columns });
            }
        }
        Ok(())
    }

    pub fn run(&self, env: &mut Env<'_>) -> Result<(), Error> {
        let mut columns = Vec::new();
        if let What::Query(parsed) = &self.prepared.what {
            env.vars.fill(self.prepared.params);
            let effect = parsed.compile(env, Reach::Tables, Asks::Answered(None)).0?.effect;
            if let Effect::Query { heads, receiver: Receiver::Client } = effect {
                columns = heads;
            }
        }
        self.keep(env.vars, columns)?;
        if self.name.is_some() {
            env.results.push(plait_store::StepResult::Done(plait_store::Done::default()));
        }
        Ok(())
    }
}

/// Executes a prepared statement.
pub(crate) fn execute(
    prepared: &PreparedStatement,
    params: Vec<Datum<'static>>,
    whose: &str,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Action>, Error> {
    if params.len() != prepared.params {
        let message = format!("Incorrect arguments to {whose}");
        return Err(Error::Sql { code: 1210, state: "HY000", message });
    }
    vars.params = params;
    match &prepared.what {
        What::Query(parsed) => Ok(vec![start(Arc::clone(parsed), vars, ctx)?]),
        What::Text(text) => {
            if let Some(action) = plain(text, vars) {
                return Ok(vec![action]);
            }
            let tokens = text::statements(text, vars.text_modes())?
                .pop()
                .expect("it was one statement when it was prepared");
            dispatch::plan(tokens, vars, ctx)
        }
    }
}

/// Prepares a statement.
pub(crate) fn prepare(
    mut tokens: Tokens,
    sql: &str,
    name: Option<String>,
    vars: &mut Vars,
) -> Result<Vec<Action>, Error> {
    let params = tokens.params();
    for words in [&["PREPARE"][..], &["EXECUTE"], &["DEALLOCATE"]] {
        if tokens.begins(words) {
            let message = "This command is not supported in the prepared statement protocol yet".into();
            return Err(Error::Sql { code: 1295, state: "HY000", message });
        }
    }
    let what = match dispatch::is_on_rows(&tokens) {
        true => What::Query(Parsed::new(rows::statement(&mut tokens)?)),
        false => dispatch::check(tokens).map(|()| What::Text(sql.into()))?,
    };
    vars.warnings.clear();
    Ok(vec![Statement::prepare(Prepare::new(PreparedStatement::new(what, params, sql.len() + 256), name))])
}

/// The error for a malformed PREPARE, EXECUTE or DEALLOCATE.
fn wrong() -> Error {
    Error::Syntax {
        why: "PREPARE name FROM 'text'; EXECUTE name USING @a, @b; DEALLOCATE PREPARE name".into(),
    }
}

/// Plans `PREPARE name FROM 'text'` and `PREPARE name FROM @variable`.
pub(crate) fn prepare_named(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    let name = it.tokens.name(1).ok_or_else(wrong)?.to_owned();
    if it.tokens.len() != 4 || !it.tokens.is(2, "FROM") {
        return Err(wrong());
    }
    let text = match (it.tokens.literal(3), it.tokens.name(3).and_then(|name| name.strip_prefix('@'))) {
        (Some(text), _) => text.to_owned(),
        (None, Some(var)) => it.vars.user_var(var).to_text().unwrap_or_default().into_owned(),
        _ => return Err(wrong()),
    };
    let mut statements = text::statements(&text, it.vars.text_modes())?;
    let Some(tokens) = statements.pop().filter(|_| statements.is_empty()) else { return Err(wrong()) };
    prepare(tokens, &text, Some(name), it.vars)
}

/// `EXECUTE name USING @a, @b`.
pub(crate) fn execute_named(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    let number = it.vars.prepared_statements.named(it.tokens.name(1).ok_or_else(wrong)?)?;
    if it.tokens.len() > 2 && !it.tokens.is(2, "USING") {
        return Err(wrong());
    }
    let mut params = Vec::new();
    for at in (3..it.tokens.len()).step_by(2) {
        let var = it.tokens.name(at).and_then(|name| name.strip_prefix('@')).ok_or_else(wrong)?;
        params.push(it.vars.user_var(var));
    }
    let prepared = it.vars.prepared_statements.get(number)?.clone();
    execute(&prepared, params, "EXECUTE", it.vars, it.ctx)
}

/// `DEALLOCATE PREPARE name`.
pub(crate) fn deallocate(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    it.vars.warnings.clear();
    it.vars.prepared_statements.close_named(it.tokens.name(2).ok_or_else(wrong)?)?;
    Ok(vec![done()])
}
