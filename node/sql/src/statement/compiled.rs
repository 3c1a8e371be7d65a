//! A parsed statement with its last plan, and the test whether that plan still serves.
//!
//! Invariant: a plan is used again only if binding the statement anew would give the same meaning: the same tables and
//! definitions, the same types of parameters, the same settings, and a session that has its privileges. It is also made
//! anew when a table has doubled or halved. Values for which one of its constants fails or warns get a plan of their own.

use crate::bind::cluster::Asks;
use crate::bind::tree::{From, Input};
use crate::bind::write::Effect;
use crate::bind::{Binder, Needs, Reach};
use crate::execute::eval::held;
use crate::execute::fill;
use crate::expr::Expr;
use crate::function::Checks;
use crate::parse::syntax::{Receiver, Syntax};
use crate::plan::{self, Annex, Query};
use crate::program::Visible;
use crate::session::env::Env;
use crate::session::mode::SqlMode;
use crate::session::vars::Vars;
use plait_store::{Collation, ColumnType, Datum, Error, Value, Zone};
use std::sync::{Arc, Mutex, PoisonError};

/// A table may grow or shrink by this many rows, beyond a factor of two, before its plans are made anew.
const SLACK_ROWS: u64 = 16;

/// A statement, which sessions can share.
#[derive(Debug)]
pub struct Parsed {
    pub syntax: Syntax,
    /// The variables that it can name, if it is part of a stored program.
    locals: Visible,
    /// The database that was selected when it was prepared.
    home: Option<String>,
    last: Mutex<Option<Arc<Compiled>>>,
}

/// A statement that is ready to run.
#[derive(Debug)]
pub struct Compiled {
    pub effect: Effect,
    pub query: Query,
    pub annex: Annex,
    pub needs: Needs,
    settings: Settings,
    /// The type of each parameter, by its number.
    params: Vec<(usize, Option<ColumnType>)>,
    /// The number of rows that each table of `needs` had.
    rows: Vec<u64>,
    /// True if the plan computes constants before it reads a row ([`From::Computed`]).
    has_constants: bool,
}

/// The settings of a session that binding and planning read.
#[derive(Debug)]
struct Settings {
    database: Option<String>,
    mode: SqlMode,
    zone: Zone,
    collation: Collation,
    planner: bool,
    select_limit: Option<u64>,
}

impl Settings {
    fn of(vars: &Vars) -> Settings {
        let (database, zone, collation) =
            (vars.database.clone(), vars.zone().clone(), vars.connection_collation());
        Settings {
            database,
            mode: vars.mode(),
            zone,
            collation,
            planner: vars.planner(),
            select_limit: vars.select_limit(),
        }
    }

    fn are_those_of(&self, vars: &Vars) -> bool {
        (&self.database, self.mode, &self.zone) == (&vars.database, vars.mode(), vars.zone())
            && (self.collation, self.planner, self.select_limit)
                == (vars.connection_collation(), vars.planner(), vars.select_limit())
    }
}

impl Compiled {
    /// Returns whether the plan serves. Looking up its tables also makes the transaction depend on their definitions.
    fn serves(&self, env: &mut Env<'_>) -> bool {
        let same_type = |(at, kind): &(usize, _)| env.vars.params.get(*at).is_some_and(|it| it.kind == *kind);
        if !self.settings.are_those_of(env.vars) || !self.params.iter().all(same_type) {
            return false;
        }
        if self.needs.privileges.iter().any(|demand| demand.check(env.vars, env.store).is_err()) {
            return false;
        }
        self.needs.tables.iter().zip(&self.rows).all(|((name, table), rows)| {
            let now = env.rows_about(table);
            env.table(name).is_ok_and(|found| Arc::ptr_eq(&found.info, &table.info))
                && now.max(*rows) <= 2 * now.min(*rows) + SLACK_ROWS
        })
    }

    /// The statement's row with its parameters, its variables and the constants that follow from them.
    pub fn first_row(&self, vars: &Vars, checks: &Checks) -> Result<Vec<Value>, Error> {
        let mut row = vec![Value::Null; self.query.frame.width];
        fill(&self.query.frame, &mut row, checks, |input| match input.from {
            From::Param(at) => held(vars.params[at].datum.clone()),
            From::Local(at) => vars.locals.values[at].clone(),
            From::Outer(_) | From::Computed(_) => unreachable!("nothing is around a statement"),
        })?;
        Ok(row)
    }

    /// Returns whether the session's values give all constants without an error or a warning. Those may be raised only
    /// when a row is compared with the constant, so it must then stay in its condition.
    fn has_quiet_constants(&self, env: &Env<'_>) -> bool {
        if !self.has_constants {
            return true;
        }

        let checks = env.checks(false);
        let Ok(row) = self.first_row(env.vars, &checks) else { return false };
        let given = |input: &Input| input.origin.map_or(Value::Null, |id| row[id].clone());
        let fills = self.annex.subqueries.iter().all(|subquery| {
            let frame = &subquery.query.frame;
            fill(frame, &mut vec![Value::Null; frame.width], &checks, given).is_ok()
        });
        fills && checks.warnings.take().is_empty()
    }
}

impl Parsed {
    pub fn new(syntax: Syntax) -> Arc<Parsed> {
        Parsed::within(syntax, Visible::default())
    }

    pub fn within(syntax: Syntax, locals: Visible) -> Arc<Parsed> {
        Arc::new(Parsed { syntax, locals, home: None, last: Mutex::new(None) })
    }

    /// A prepared statement, whose names belong to `home` whichever database is selected later.
    pub fn prepared(syntax: Syntax, home: Option<String>) -> Arc<Parsed> {
        Arc::new(Parsed { syntax, locals: Visible::default(), home, last: Mutex::new(None) })
    }

    fn at_home<T>(&self, env: &mut Env<'_>, work: impl FnOnce(&mut Env<'_>) -> T) -> T {
        if self.home.is_none() || self.home == env.vars.database {
            return work(env);
        }
        let selected = std::mem::replace(&mut env.vars.database, self.home.clone());
        let result = work(env);
        env.vars.database = selected;
        result
    }

    /// The statement's plan for this session and its snapshot.
    pub fn compiled(&self, env: &mut Env<'_>) -> Result<Arc<Compiled>, Error> {
        let last = || self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let known = last().clone();
        if let Some(known) = known.filter(|known| self.at_home(env, |env| known.serves(env))) {
            if known.has_quiet_constants(env) {
                return Ok(known);
            }
            // The shared plan stays, because it is the better one for other values.
            return Ok(Arc::new(self.compile(env, Reach::Tables, Asks::Refused).0?));
        }
        let allocated = env.local.held.budget().allocated();
        let compiled = Arc::new(self.compile(env, Reach::Tables, Asks::Refused).0?);
        // A plan for a temporary table is of no use to other sessions.
        let shared = !compiled.needs.once && compiled.needs.tables.iter().all(|(_, table)| !table.temporary);
        *last() = shared.then(|| Arc::clone(&compiled));
        if shared {
            env.local.cached_since(allocated);
        }
        Ok(compiled)
    }

    /// Compiles the statement where there are no tables; `None` if it needs some.
    pub fn without_tables(&self, env: &mut Env<'_>, asks: Asks) -> Result<Option<(Compiled, Asks)>, Error> {
        match self.compile(env, Reach::Session, asks) {
            (Err(_), None) => Ok(None),
            (compiled, asks) => Ok(Some(compiled?).zip(asks)),
        }
    }

    /// Binds and plans the statement. Also returns what has become of `asks`, unless the statement has failed for want of
    /// tables.
    pub fn compile(
        &self,
        env: &mut Env<'_>,
        reach: Reach,
        asks: Asks,
    ) -> (Result<Compiled, Error>, Option<Asks>) {
        self.at_home(env, |env| self.bind_and_plan(env, reach, asks))
    }

    fn bind_and_plan(
        &self,
        env: &mut Env<'_>,
        reach: Reach,
        asks: Asks,
    ) -> (Result<Compiled, Error>, Option<Asks>) {
        let mut binder = Binder::new(env, reach);
        binder.begin(&self.syntax, &self.locals);
        // Only a client's own statement can be begun again.
        binder.defers = !binder.env.ctx.may_block
            && binder.env.vars.locals.program.is_none()
            && !self.syntax.asks
            && matches!((&asks, reach), (Asks::Gathered(_), _) | (Asks::Refused, Reach::Tables));
        binder.asks = asks;
        let (bound, frame) = (binder.statement(&self.syntax.what), binder.take_frame());
        let Binder { env, needs, annex, asks, .. } = binder;
        let asks = (!needs.snapshot).then_some(asks);
        let compiled = bound.and_then(|(effect, mut block)| {
            if let (Effect::Query { receiver: Receiver::Client, .. }, None, None) =
                (&effect, &block.limit, &env.vars.locals.program)
            {
                block.limit = env.vars.select_limit().map(|limit| Expr::constant(Datum::unsigned(limit)));
            }
            let param = |input: &Input| match input.from {
                From::Param(at) => Some((at, env.vars.params[at].kind)),
                _ => None,
            };
            let params = frame.inputs.iter().filter_map(param).collect();
            let rows = needs.tables.iter().map(|(_, table)| env.rows_about(table)).collect();
            let (query, annex) = plan::statement(env, frame, block, &effect, annex)?;
            let computes =
                |query: &Query| query.frame.inputs.iter().any(|it| matches!(it.from, From::Computed(_)));
            let has_constants = computes(&query) || annex.subqueries.iter().any(|it| computes(&it.query));
            let settings = Settings::of(env.vars);
            Ok(Compiled { effect, query, annex, needs, settings, params, rows, has_constants })
        });
        (compiled, asks)
    }
}
