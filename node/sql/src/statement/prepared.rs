//! Prepared statements: parsed once, and executed with different values.
//!
//! Invariant: the session keeps parameter values only for the request that executes the statement. A plan
//! is kept between executions for as long as it serves (`compiled`).
//! Not here: the binary protocol (`wire`).

use crate::bind::Reach;
use crate::bind::cluster::Asks;
use crate::bind::write::Effect;
use crate::dispatch::{self, Planning};
use crate::parse::cursor::unsupported;
use crate::parse::syntax::Receiver;
use crate::parse::text::Tokens;
use crate::parse::{rows, text};
use crate::request::Prepared;
use crate::risks::watch::Text;
use crate::script::done;
use crate::session::Context;
use crate::session::action::Action;
use crate::session::env::Env;
use crate::session::settings::plain;
use crate::session::vars::Vars;
use crate::statement::compiled::Parsed;
use crate::statement::{Statement, start};
use plait_base::shape::READ_BYTES_MAX;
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
    /// The beginning of its text, for the notes of risks and the process list.
    pub beginning: Arc<str>,
    /// The database that must be selected, if the statement changes a definition.
    defines_in: Option<String>,
}

#[derive(Debug, Clone)]
pub enum What {
    /// The parsed statement.
    Query(Arc<Parsed>),
    /// The SQL text of a statement whose syntax tree is not worth keeping. It is parsed again for each execution.
    Text(Arc<str>),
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
    /// An estimate: a syntax tree takes some dozens of times the bytes of its text.
    pub fn memory_bytes(&self) -> u64 {
        32 * self.bytes as u64
    }

    pub fn count(&self) -> usize {
        self.by_number.len()
    }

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
    params: Vec<crate::param::Argument>,
    whose: &str,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<Vec<Action>, Error> {
    if params.len() != prepared.params {
        let message = format!("Incorrect arguments to {whose}");
        return Err(Error::Sql { code: 1210, state: "HY000", message });
    }
    if prepared.defines_in.is_some() && prepared.defines_in != vars.database {
        return unsupported("a prepared change of a definition after USE of another database");
    }
    vars.params = params;
    vars.watch.text = Text::Prepared(Arc::clone(&prepared.beginning));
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
    tokens: Tokens,
    sql: &str,
    name: Option<String>,
    vars: &mut Vars,
) -> Result<Vec<Action>, Error> {
    let prepared = read(tokens, sql, vars)?;
    vars.state.warnings.clear();
    Ok(vec![Statement::prepare(Prepare::new(prepared, name))])
}

fn read(mut tokens: Tokens, sql: &str, vars: &Vars) -> Result<PreparedStatement, Error> {
    let params = tokens.params();
    for words in [&["PREPARE"][..], &["EXECUTE"], &["DEALLOCATE"]] {
        if tokens.begins(words) {
            let message = "This command is not supported in the prepared statement protocol yet".into();
            return Err(Error::Sql { code: 1295, state: "HY000", message });
        }
    }
    let defines = ["CREATE", "ALTER", "DROP", "RENAME", "TRUNCATE"].iter().any(|word| tokens.is(0, word));
    let what = match dispatch::is_on_rows(&tokens) {
        true => What::Query(Parsed::prepared(rows::statement(&mut tokens)?, vars.database.clone())),
        false => dispatch::check(tokens).map(|()| What::Text(sql.into()))?,
    };
    Ok(PreparedStatement {
        what,
        params,
        bytes: sql.len() + 256,
        beginning: sql[..sql.ceil_char_boundary(READ_BYTES_MAX + 1)].into(),
        defines_in: vars.database.clone().filter(|_| defines),
    })
}

const EXPRESSIONS: &str = "other values than literals and user variables in PREPARE and EXECUTE";

/// The error for a malformed PREPARE, EXECUTE or DEALLOCATE.
fn wrong() -> Error {
    Error::Syntax {
        why: "PREPARE name FROM 'text'; EXECUTE name USING @a, @b; DEALLOCATE PREPARE name".into(),
    }
}

/// The statement in the text or the variable at this position, and its text.
fn one_statement(it: &Planning<'_>, at: usize) -> Result<(Tokens, String), Error> {
    let text = it.vars.mode().escaped(value_at(it, at)?.to_text().unwrap_or_default().into_owned());
    let mut statements = text::statements(&text, it.vars.text_modes())?;
    Ok((statements.pop().filter(|_| statements.is_empty()).ok_or_else(wrong)?, text))
}

fn variable_at<'t>(it: &'t Planning<'_>, at: usize) -> Option<&'t str> {
    it.tokens.name(at)?.strip_prefix('@')
}

/// The value of a user variable or of a literal.
fn value_at(it: &Planning<'_>, at: usize) -> Result<Datum<'static>, Error> {
    match (variable_at(it, at), it.tokens.literal(at)) {
        (Some(name), _) => Ok(it.vars.user_var(name)),
        (_, Some(digits)) if it.tokens.is_number(at) => crate::bind::number(digits),
        (_, Some(text)) => Ok(Datum::text(text.to_owned())),
        _ if it.tokens.is(at, "NULL") => Ok(Datum::Null),
        _ if at < it.tokens.len() => unsupported(EXPRESSIONS),
        _ => Err(wrong()),
    }
}

/// Plans `PREPARE name FROM 'text'` and `PREPARE name FROM @variable`.
pub(crate) fn prepare_named(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    let name = it.tokens.name(1).ok_or_else(wrong)?.to_owned();
    if it.tokens.len() != 4 || !it.tokens.is(2, "FROM") {
        return Err(wrong());
    }
    let (tokens, text) = one_statement(it, 3)?;
    prepare(tokens, &text, Some(name), it.vars)
}

/// `EXECUTE name USING @a, @b`, and MariaDB's `EXECUTE IMMEDIATE 'text' USING @a, @b`.
pub(crate) fn execute_named(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    let immediate = it.tokens.is(1, "IMMEDIATE") && it.tokens.len() > 2 && !it.tokens.is(2, "USING");
    let using = 2 + usize::from(immediate);
    if it.tokens.len() > using && !it.tokens.is(using, "USING") {
        return if immediate { unsupported(EXPRESSIONS) } else { Err(wrong()) };
    }
    let prepared = match immediate {
        true => one_statement(it, 2).and_then(|(tokens, text)| read(tokens, &text, it.vars))?,
        false => {
            let number = it.vars.prepared_statements.named(it.tokens.name(1).ok_or_else(wrong)?)?;
            it.vars.prepared_statements.get(number)?.clone()
        }
    };
    let places = (using + 1..it.tokens.len()).step_by(2);
    if places.clone().any(|at| at + 1 < it.tokens.len() && !it.tokens.is_comma(at + 1)) {
        return unsupported(EXPRESSIONS);
    }
    let params = places.clone().map(|at| value_at(it, at).map(Into::into)).collect::<Result<_, _>>()?;
    it.vars.param_variables = places.map(|at| variable_at(it, at).map(str::to_owned)).collect();
    execute(&prepared, params, "EXECUTE", it.vars, it.ctx)
}

/// `DEALLOCATE PREPARE name`.
pub(crate) fn deallocate(it: &mut Planning<'_>) -> Result<Vec<Action>, Error> {
    it.vars.state.warnings.clear();
    it.vars.prepared_statements.close_named(it.tokens.name(2).ok_or_else(wrong)?)?;
    Ok(vec![done()])
}
