//! Functions that the cluster evaluates: named locks, and waiting for a position.
//!
//! The statement is planned twice. The first pass records the call. Once the result is known, the second pass
//! uses that result as a constant. Therefore these functions are only allowed in a SELECT without tables and
//! in DO.

use super::Evaluator::Cluster;
use super::{Function, Once, other};
use crate::expr::compile::unsupported;
use crate::parse::tree::SelectTree;
use crate::select::{Place, Select};
use crate::session::Context;
use crate::session::named::{Ask, WAIT_MAX};
use crate::session::vars::Vars;
use plait_base::Seqno;
use plait_store::named::NAME_CHARS_MAX;
use plait_store::{Datum, Done, Error, StepResult};
use std::cell::RefCell;
use std::time::Duration;

/// How cluster functions are handled in the statement that is being planned.
#[derive(Debug)]
pub enum Asks {
    Refused,
    /// The calls are recorded.
    Gathered(RefCell<Vec<Ask>>),
    /// The result is known; it is NULL or an integer.
    Answered(Option<i64>),
}

impl Asks {
    pub fn gather() -> Asks {
        Asks::Gathered(RefCell::default())
    }

    /// Returns the recorded call of a cluster function, if any. Later calls of cluster functions are refused.
    pub fn gathered(&mut self) -> Result<Option<Ask>, Error> {
        let Asks::Gathered(asks) = std::mem::replace(self, Asks::Refused) else { return Ok(None) };
        let mut asks = asks.into_inner();
        if asks.len() > 1 {
            return unsupported("several functions in one statement that take locks or wait");
        }
        Ok(asks.pop())
    }
}

/// A statement that calls a cluster function.
pub(crate) struct Asking {
    tree: SelectTree,
    /// True if the statement is a DO, which has no result.
    only_done: bool,
}

impl Asking {
    pub fn new(tree: SelectTree, only_done: bool) -> Asking {
        Asking { tree, only_done }
    }

    /// Computes the statement's result, once the function's result is known.
    pub fn answer(
        &self,
        answer: Option<i64>,
        vars: &mut Vars,
        ctx: &Context<'_>,
    ) -> Result<StepResult, Error> {
        vars.asks = Asks::Answered(answer);
        let place = Place { vars, ctx, tables: None, list: None, outer: None };
        let planned = Select::new(&self.tree, place);
        vars.asks = Asks::Refused;
        let result = planned?.answer(vars)?;
        if self.only_done {
            vars.row_count = 0;
            return Ok(StepResult::Done(Done::default()));
        }
        Ok(result)
    }
}

pub static FUNCTIONS: &[Function] = &[
    other(
        "GET_LOCK",
        2,
        2,
        Cluster(|call| Ok(Ask::Get { name: lock(call)?, wait: seconds(&call.value(1)?)? })),
    ),
    other("IS_FREE_LOCK", 1, 1, Cluster(|call| Ok(Ask::IsFree { name: lock(call)? }))),
    other("IS_USED_LOCK", 1, 1, Cluster(|call| Ok(Ask::IsUsed { name: lock(call)? }))),
    other("RELEASE_ALL_LOCKS", 0, 0, Cluster(|_| Ok(Ask::ReleaseAll))),
    other("RELEASE_LOCK", 1, 1, Cluster(|call| Ok(Ask::Release { name: lock(call)? }))),
    other("WSREP_SYNC_WAIT_UPTO_GTID", 1, 2, Cluster(wait_for_position)),
];

/// Returns the value of a call during planning. The first pass records the call and returns NULL.
pub fn value(call: &Once<'_>, ask: fn(&Once<'_>) -> Result<Ask, Error>) -> Result<Datum<'static>, Error> {
    match &call.vars.asks {
        Asks::Refused => unsupported(format!("{} in a statement on tables", call.name)),
        Asks::Answered(answer) => Ok(answer.map_or(Datum::Null, Datum::Int)),
        Asks::Gathered(asks) => {
            asks.borrow_mut().push(ask(call)?);
            Ok(Datum::Null)
        }
    }
}

/// The name of a lock, which is the first argument.
fn lock(call: &Once<'_>) -> Result<String, Error> {
    let name = call.value(0)?.to_text().map(|text| text.to_lowercase()).unwrap_or_default();
    if name.is_empty() || name.chars().count() > NAME_CHARS_MAX {
        let message = format!("Incorrect user-level lock name '{name}'.");
        return Err(Error::Sql { code: 3057, state: "42000", message });
    }
    Ok(name)
}

fn wait_for_position(call: &Once<'_>) -> Result<Ask, Error> {
    let seqno = call.value(0)?.to_text().as_deref().map(|gtid| position(gtid, call)).transpose()?;
    let Some(seqno) = seqno else { return Err(call.wrong_arguments()) };
    let wait = if call.args.len() > 1 { seconds(&call.value(1)?)? } else { WAIT_MAX };
    Ok(Ask::Upto { seqno, wait })
}

/// Converts a time-out given in seconds. As in MySQL, a negative value means no limit, and NULL means 0.
fn seconds(value: &Datum) -> Result<Duration, Error> {
    let seconds = value.to_number().map_or(0.0, |(number, _)| number.to_f64());
    if seconds < 0.0 {
        return Ok(WAIT_MAX);
    }
    Ok(Duration::try_from_secs_f64(seconds).unwrap_or(WAIT_MAX).min(WAIT_MAX))
}

/// The position in a GTID, which has the form `cluster:seqno`.
fn position(gtid: &str, call: &Once<'_>) -> Result<Seqno, Error> {
    if gtid.contains(',') {
        let message = "Incorrect arguments to WSREP_SYNC_WAIT_UPTO_GTID, one GTID is wanted".to_owned();
        return Err(Error::Sql { code: 1210, state: "HY000", message });
    }
    let malformed = || Error::Sql {
        code: 1941,
        state: "HY000",
        message: format!("Could not set a GTID of '{gtid}': one looks like {}:17", call.ctx.cluster),
    };
    let (cluster, seqno) = gtid.trim().rsplit_once(':').ok_or_else(malformed)?;
    let seqno: i64 = seqno.parse().map_err(|_| malformed())?;
    // A negative position means that nothing was written, so there is nothing to wait for.
    if seqno < 0 {
        return Ok(Seqno::ZERO);
    }
    if cluster.to_ascii_lowercase() != call.ctx.cluster.to_string() {
        return Err(malformed());
    }
    Ok(Seqno(seqno as u64))
}
