//! Functions that report on the session, and on its position in the replicated log.

use super::{Function, Once, Yields, int, once, row};
use crate::expr::{Checks, Expr, Row};
use crate::session::vars::VERSION;
use plait_base::{BootEpoch, ProposalId, Seqno, Slot};
use plait_store::{Datum, Decimal, Error};

pub static FUNCTIONS: &[Function] = &[
    once("CONNECTION_ID", 0, 0, |call| constant(Datum::Int(call.vars.connection(call.ctx)))),
    once("CURRENT_USER", 0, 0, |call| text(format!("{}@%", call.vars.client.user))),
    once("DATABASE", 0, 0, database),
    once("LAST_INSERT_ID", 0, 0, |call| constant(Datum::Int(call.vars.last_insert_id))),
    row("LAST_INSERT_ID", 1, 1, Yields::Int, |a, c| {
        let id = int(&a[0], c)?;
        c.insert_id.set(Some(id.unwrap_or(0)));
        Ok(id.map_or(Datum::Null, Datum::Int))
    }),
    once("PI", 0, 0, |_| constant(Datum::Dec(Decimal::new(3_141_593, 6)))),
    once("ROW_COUNT", 0, 0, |call| constant(Datum::Int(call.vars.row_count))),
    once("SCHEMA", 0, 0, database),
    once("SESSION_USER", 0, 0, |call| text(call.vars.user())),
    once("SYSTEM_USER", 0, 0, |call| text(call.vars.user())),
    once("USER", 0, 0, |call| text(call.vars.user())),
    once("VERSION", 0, 0, |_| text(VERSION)),
    once("WSREP_LAST_SEEN_GTID", 0, 0, |call| gtid(call, Some(call.ctx.applied))),
    once("WSREP_LAST_WRITTEN_GTID", 0, 0, |call| gtid(call, call.vars.last_written)),
    once("WSREP_TRX_STATUS", 1, 1, transaction_status),
];

fn constant(datum: Datum<'static>) -> Result<Expr, Error> {
    Ok(Expr::Const(datum))
}

fn text(text: impl Into<String>) -> Result<Expr, Error> {
    Ok(Expr::text(text))
}

fn database(call: &Once<'_>) -> Result<Expr, Error> {
    constant(call.vars.database.clone().map_or(Datum::Null, Datum::text))
}

fn gtid(call: &Once<'_>, at: Option<Seqno>) -> Result<Expr, Error> {
    match at {
        Some(at) => text(format!("{}:{at}", call.ctx.cluster)),
        // Galera's value for "none".
        None => text("00000000-0000-0000-0000-000000000000:-1"),
    }
}

/// Looks up the outcome of a transaction, given the id reported in error 1180.
fn transaction_status(call: &Once<'_>) -> Result<Expr, Error> {
    let id = call.value(0)?.to_text().as_deref().and_then(proposal);
    let Some(id) = id else { return Err(call.wrong_arguments()) };
    text(match (call.ctx.verdict)(id) {
        Some(true) => "committed",
        Some(false) => "rolled back",
        None => "unknown",
    })
}

/// Parses a proposal's id: slot, boot epoch, counter.
fn proposal(name: &str) -> Option<ProposalId> {
    let mut parts = name.trim().split('-');
    let slot = Slot::new(parts.next()?.parse().ok()?)?;
    let epoch = BootEpoch(u64::from_str_radix(parts.next()?, 16).ok()?);
    let counter = parts.next()?.parse().ok()?;
    parts.next().is_none().then_some(ProposalId { slot, epoch, room: plait_base::Room::Store, counter })
}

impl Once<'_> {
    /// The value of an argument.
    pub fn value(&self, at: usize) -> Result<Datum<'static>, Error> {
        Ok(self.args[at].eval(Row::EMPTY, &Checks::strict())?.into_owned())
    }

    /// Error 1210: an argument has a wrong value.
    pub fn wrong_arguments(&self) -> Error {
        let message = format!("Incorrect arguments to {}", self.name);
        Error::Sql { code: 1210, state: "HY000", message }
    }
}
