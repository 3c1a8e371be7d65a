//! The statement KILL, which ends another connection of this node, or its statement.
//!
//! The session checks the request. Its caller carries it out, because only that knows the other sessions.

use super::vars::Vars;
use super::{Context, Session, interrupted, settings};
use crate::ddl::refuse;
use crate::parse::expression::Expression;
use crate::users::rights::Privilege;
use plait_store::Error;

/// The error of a connection that has killed itself.
pub(super) const KILLED: u16 = 1927;

/// A KILL that is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Kill {
    pub connection: u32,
    /// True for `KILL QUERY`: only the present statement ends, and the connection stays.
    pub is_query: bool,
}

pub(crate) fn ask(
    target: &Expression,
    is_query: bool,
    vars: &mut Vars,
    ctx: &Context<'_>,
) -> Result<(), Error> {
    let value = settings::evaluate(target, vars, ctx)?;
    let text = value.to_text().unwrap_or_else(|| "0".into());
    let number = text.trim().parse::<f64>().map_or(0, |number| number.round() as i64);

    if number == vars.connection(ctx) {
        return Err(if is_query { interrupted() } else { refuse(KILLED, "70100", "Connection was killed") });
    }

    let processes = (ctx.others)().processes;
    let Some(victim) = processes.iter().find(|process| process.id == number) else {
        return Err(refuse(1094, "HY000", format!("Unknown thread id: {text}")));
    };
    if victim.user != vars.client.user && vars.may_everywhere(Privilege::SUPER).is_err() {
        return Err(refuse(1095, "HY000", format!("You are not owner of thread {number}")));
    }

    vars.kills.push(Kill { connection: number as u32, is_query });
    Ok(())
}

impl Session {
    /// Takes the KILLs that the session has run since the last call.
    pub fn take_kills(&mut self) -> Vec<Kill> {
        std::mem::take(&mut self.vars.kills)
    }
}
