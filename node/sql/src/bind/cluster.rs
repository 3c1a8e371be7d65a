//! Functions that the cluster evaluates: named locks, and waiting for a position or for some time.
//!
//! The statement is bound twice. The first pass records the call. Once the result is known, the second pass uses it as
//! a constant. Therefore these functions are allowed only in statements without tables.

use crate::bind::call::wrong_count;
use crate::bind::{refuse, unsupported};
use crate::session::Context;
use crate::session::named::{Ask, WAIT_MAX};
use plait_base::Seqno;
use plait_store::named::NAME_CHARS_MAX;
use plait_store::{Datum, Error};
use std::time::Duration;

const FUNCTIONS: &[&str] = &[
    "GET_LOCK",
    "IS_FREE_LOCK",
    "IS_USED_LOCK",
    "RELEASE_ALL_LOCKS",
    "RELEASE_LOCK",
    "SLEEP",
    "WSREP_SYNC_WAIT_UPTO_GTID",
];

pub fn is_function(name: &str) -> bool {
    FUNCTIONS.iter().any(|known| known.eq_ignore_ascii_case(name))
}

/// What becomes of a call in the statement that is being bound.
#[derive(Debug)]
pub enum Asks {
    Refused,
    /// The call is recorded.
    Gathered(Option<Ask>),
    /// The result is known; it is NULL or an integer.
    Answered(Option<i64>),
}

impl Asks {
    /// The value of a call. It is NULL in the first pass.
    pub fn value(&mut self, name: &str, args: &[Datum], ctx: &Context<'_>) -> Result<Datum<'static>, Error> {
        match self {
            Asks::Refused => unsupported(format!("{name} in a statement on tables")),
            Asks::Gathered(Some(_)) => {
                unsupported("several functions in one statement that take locks or wait")
            }
            Asks::Gathered(gathered) => {
                *gathered = Some(ask(name, args, ctx)?);
                Ok(Datum::Null)
            }
            Asks::Answered(answer) => Ok(answer.map_or(Datum::Null, Datum::Int)),
        }
    }
}

fn ask(name: &str, args: &[Datum], ctx: &Context<'_>) -> Result<Ask, Error> {
    Ok(match (name, args) {
        ("GET_LOCK", [name, wait]) => Ask::Get { name: lock(name)?, wait: seconds(wait) },
        ("IS_FREE_LOCK", [name]) => Ask::IsFree { name: lock(name)? },
        ("IS_USED_LOCK", [name]) => Ask::IsUsed { name: lock(name)? },
        ("RELEASE_ALL_LOCKS", []) => Ask::ReleaseAll,
        ("RELEASE_LOCK", [name]) => Ask::Release { name: lock(name)? },
        ("SLEEP", [wait]) if wait.to_number().is_some_and(|(n, _)| n.to_f64() >= 0.0) => {
            Ask::Sleep(seconds(wait))
        }
        ("SLEEP", [_]) => return refuse(1210, "HY000", "Incorrect arguments to sleep."),
        ("WSREP_SYNC_WAIT_UPTO_GTID", [gtid, wait @ ..]) if wait.len() < 2 => {
            let Some(gtid) = gtid.to_text() else {
                return refuse(1210, "HY000", format!("Incorrect arguments to {name}"));
            };
            Ask::Upto { seqno: position(&gtid, ctx)?, wait: wait.first().map_or(WAIT_MAX, seconds) }
        }
        _ => return wrong_count(name),
    })
}

/// The name of a lock, in lower case.
fn lock(name: &Datum) -> Result<String, Error> {
    let name = name.to_text().map(|text| text.to_lowercase()).unwrap_or_default();
    if name.is_empty() || name.chars().count() > NAME_CHARS_MAX {
        return refuse(3057, "42000", format!("Incorrect user-level lock name '{name}'."));
    }
    Ok(name)
}

/// Converts a time-out in seconds. As in MySQL, a negative value means no limit, and NULL means 0.
fn seconds(value: &Datum) -> Duration {
    let seconds = value.to_number().map_or(0.0, |(number, _)| number.to_f64());
    Duration::try_from_secs_f64(seconds).unwrap_or(WAIT_MAX).min(WAIT_MAX)
}

/// The position in a GTID, which has the form `cluster:seqno`.
fn position(gtid: &str, ctx: &Context<'_>) -> Result<Seqno, Error> {
    if gtid.contains(',') {
        return refuse(1210, "HY000", "Incorrect arguments to WSREP_SYNC_WAIT_UPTO_GTID, one GTID is wanted");
    }
    let parts =
        gtid.trim().rsplit_once(':').and_then(|(cluster, seqno)| Some((cluster, seqno.parse::<i64>().ok()?)));
    match parts {
        // A negative position means that nothing was written, so there is nothing to wait for.
        Some((_, ..0)) => Ok(Seqno::ZERO),
        Some((cluster, seqno)) if cluster.to_ascii_lowercase() == ctx.cluster.to_string() => {
            Ok(Seqno(seqno as u64))
        }
        _ => refuse(
            1941,
            "HY000",
            format!("Could not set a GTID of '{gtid}': one looks like {}:17", ctx.cluster),
        ),
    }
}
