//! One run of a compiled statement: its row, its operators, and what it leaves in the session when it ends.

use crate::bind::refuse;
use crate::bind::write::Effect;
use crate::contention::table_locks;
use crate::execute::locking::Kind;
use crate::execute::{Cx, Memory, Stop, open};
use crate::function::Checks;
use crate::parse::syntax::{Rows, What};
use crate::plan::explain::explain;
use crate::plan::tree::Plan;
use crate::session::env::Env;
use crate::session::state::SessionState;
use crate::statement::compiled::{Compiled, Parsed};
use crate::statement::results::Reading;
use crate::write::change::Changing;
use crate::write::insert::Inserting;
use plait_store::op::Add;
use plait_store::{Error, StepResult, Value};
use std::sync::Arc;

pub struct Run {
    parsed: Arc<Parsed>,
    compiled: Arc<Compiled>,
    row: Vec<Value>,
    checks: Checks,
    memory: Memory,
    /// See [`Client::part_bytes`](crate::Client::part_bytes).
    part_bytes: usize,
    state: Option<State>,
}

// A statement has one `State`, so its size does not matter.
#[allow(clippy::large_enum_variant)]
enum State {
    Reading(Reading),
    Inserting(Inserting),
    Changing(Changing),
}

/// How far a run has come.
pub enum Ended {
    /// These rows must be sent before it goes on.
    Part(plait_store::Rows),
    Whole(StepResult),
}

impl Run {
    pub fn new(
        parsed: Arc<Parsed>,
        compiled: Arc<Compiled>,
        part_bytes: usize,
        env: &mut Env<'_>,
    ) -> Result<Run, Error> {
        let (targets, ignore): (Vec<_>, _) = match &compiled.effect {
            Effect::Insert(insert) => (vec![&insert.target.table], insert.ignore),
            Effect::Change(change) => {
                (change.tables.iter().map(|table| &table.target.table).collect(), change.ignore)
            }
            _ => (Vec::new(), false),
        };
        if env.vars.read_only
            && compiled.needs.for_update
            && compiled.needs.tables.iter().any(|(_, it)| !it.temporary)
        {
            return Err(crate::ddl::read_only());
        }
        let mut memory = Memory::new(&compiled.annex);
        memory.kind = Kind::of(&parsed.syntax.what);
        for table in &targets {
            if env.vars.read_only && !table.temporary {
                return refuse(1792, "25006", "Cannot execute statement in a READ ONLY transaction");
            }
            if env.vars.locals.writing.contains(&(table.info.id, table.temporary)) {
                let message = format!(
                    "Can't update table '{}' in stored function/trigger because it is already used by statement which \
                     invoked this stored function/trigger",
                    table.info.heads[0].table
                );
                return refuse(1442, "HY000", message);
            }
            if compiled.needs.programs {
                memory.writing.push((table.info.id, table.temporary));
            }
        }
        if !env.vars.locks.aliases.is_empty()
            && env.vars.locks.has_tables()
            && env.vars.locals.caller.is_none()
        {
            table_locks::admit(&compiled.needs, &targets, env)?;
        }
        if env.vars.safe_updates()
            && matches!(compiled.effect, Effect::Change(_))
            && is_unsafe(&compiled.query.plan)
        {
            let message = "You are using safe update mode and you tried to update a table without a WHERE that uses a KEY column";
            return refuse(1175, "HY000", message);
        }
        let assigns = !targets.is_empty() || parsed.syntax.sets_local;
        let mut checks = env.checks(assigns && !ignore && env.vars.mode().strict());
        checks.mode.strict &= !ignore;
        checks.seed = env.new_seed();
        if let Some(draws) = &env.vars.client.draws {
            draws.statement(&mut env.vars.state.draws, &mut checks);
        }
        let row = compiled.first_row(env.vars, &checks)?;
        Ok(Run { parsed, compiled, row, checks, memory, part_bytes, state: None })
    }

    /// The operation, if the statement may go into the log as an addition.
    pub fn addition(&self, env: &Env<'_>) -> Option<Add> {
        let Effect::Change(change) = &self.compiled.effect else { return None };
        let info = &change.tables[0].target.table.info;
        let add = change.addition.as_ref().filter(|_| env.alone && env.may_add_to(info.id))?.operation(
            info,
            &self.row,
            &self.checks,
        )?;
        (env.store.has_row_for(&add) && add.by.iter().all(|(at, _)| !env.store.is_named(info, *at)))
            .then_some(add)
    }

    /// Runs a statement without tables, whose budget has no limit.
    pub fn run_to_end(mut self, env: &mut Env<'_>) -> Result<StepResult, Error> {
        loop {
            *env.budget = u32::MAX;
            match self.resume(env) {
                Ok(Ended::Whole(result)) => return Ok(result),
                Err(Stop::Fail(error)) => return Err(*error),
                Ok(Ended::Part(_)) | Err(Stop::Pause) => {}
            }
        }
    }

    pub fn resume(&mut self, env: &mut Env<'_>) -> Result<Ended, Stop> {
        let Compiled { effect, query, annex, .. } = &*self.compiled;
        let (cx, row) =
            (&mut Cx { env, checks: &self.checks, annex, memory: &mut self.memory }, &mut self.row[..]);
        if let Effect::Explain(effect, layout) = effect {
            cx.env.vars.state.row_count = -1;
            cx.env.vars.state.warnings.clear();
            return Ok(Ended::Whole(StepResult::Rows(explain(
                query,
                annex,
                effect,
                *layout,
                &cx.env.vars.home,
            ))));
        }
        let state = self.state.get_or_insert_with(|| match effect {
            Effect::Insert(insert) => State::Inserting(Inserting::new(insert, || open(&query.plan, cx))),
            Effect::Change(_) => State::Changing(Changing::new(open(&query.plan, cx), cx)),
            _ => State::Reading(Reading::new(&self.parsed.syntax.what, query, self.part_bytes, cx)),
        });
        let result = match (state, effect, &self.parsed.syntax.what) {
            (State::Reading(reading), ..) => match reading.resume(effect, query, cx, row)? {
                Ended::Whole(result) => result,
                part => return Ok(part),
            },
            (State::Inserting(inserting), Effect::Insert(insert), What::Insert(syntax)) => {
                let bulk = if let Rows::Bulk(bulk) = &syntax.rows { Some(bulk) } else { None };
                StepResult::Done(inserting.resume(insert, &query.items, bulk, cx, row)?)
            }
            (State::Changing(changing), Effect::Change(change), _) => {
                StepResult::Done(changing.resume(change, cx, row)?)
            }
            _ => unreachable!("a state is made for its statement"),
        };
        self.report(&result, &mut env.vars.state);
        Ok(Ended::Whole(result))
    }

    /// Leaves the counts and the warnings of a complete run in the session.
    fn report(&self, result: &StepResult, state: &mut SessionState) {
        let syntax = &self.parsed.syntax;
        state.last_insert_id = self.checks.insert_id.take().unwrap_or(state.last_insert_id);

        let warnings = self.checks.warnings.take();
        if !warnings.is_empty() || !syntax.is_program_step() {
            state.warnings = warnings.into();
        }

        match (&self.state, &syntax.what) {
            (Some(State::Reading(reading)), What::Select(..)) => {
                state.found_rows = self.memory.found.unwrap_or_else(|| reading.found_rows());
            }
            (Some(State::Inserting(inserting)), What::Insert(insert))
                if matches!(insert.rows, Rows::Query(_)) =>
            {
                state.found_rows = self.memory.found.unwrap_or_else(|| inserting.records());
            }
            _ => {}
        }

        if syntax.sets_row_count() {
            state.row_count = if matches!(syntax.what, What::Values(..)) { 0 } else { row_count(result) };
        }
    }
}

/// The value of `ROW_COUNT()` after a statement with this result.
pub fn row_count(result: &StepResult) -> i64 {
    match result {
        StepResult::Done(done) => done.affected as i64,
        StepResult::Rows(_) => -1,
    }
}

/// Returns whether `sql_safe_updates` forbids a plan: it reads a whole table, and has no LIMIT.
fn is_unsafe(plan: &Plan) -> bool {
    !matches!(plan, Plan::Limit(_))
        && plan.any(&|plan| matches!(plan, Plan::Scan(scan) if scan.key.is_some() && scan.access.is_whole()))
}
