//! Variables, and the functions that report on the session and on its position in the replicated log.
//!
//! Their values do not change during a statement, so they become constants. Only a user variable in a statement with
//! `:=` is read for each row.

use crate::bind::call::wrong_count;
use crate::bind::{Binder, Reach, cluster, refuse};
use crate::expr::{Expr, Op, Strength, Type};
use plait_base::{BootEpoch, ProposalId, Seqno, Slot};
use plait_store::{Charset, ColumnType, Datum, Error};
use sqlparser::ast::{Expr as Ast, Ident};
use std::sync::Arc;

/// The functions of the session, with their numbers of arguments.
const FUNCTIONS: &[(&str, usize)] = &[
    ("CONNECTION_ID", 0),
    ("CURRENT_USER", 0),
    ("DATABASE", 0),
    ("FOUND_ROWS", 0),
    ("ROW_COUNT", 0),
    ("SCHEMA", 0),
    ("SESSION_USER", 0),
    ("SYSTEM_USER", 0),
    ("USER", 0),
    ("VERSION", 0),
    ("WSREP_LAST_SEEN_GTID", 0),
    ("WSREP_LAST_WRITTEN_GTID", 0),
    ("WSREP_TRX_STATUS", 1),
];

impl Binder<'_, '_> {
    /// Notes that the statement reads the session, which `what` may not do in a table's definition.
    fn reads_session(&mut self, what: &str) -> Result<(), Error> {
        self.needs.once = true;
        if self.reach < Reach::Constants { Err(plait_store::check::not_allowed(what)) } else { Ok(()) }
    }

    /// The value of a function of the session or the cluster; `None` for any other.
    pub(super) fn of_session(&mut self, name: &str, args: &[Expr]) -> Result<Option<Expr>, Error> {
        let known = FUNCTIONS.iter().find(|(known, _)| *known == name).map(|(_, count)| *count);
        let known = known.or((name == "LAST_INSERT_ID" && args.is_empty()).then_some(0));
        if known.is_none() && !cluster::is_function(name) {
            return Ok(None);
        }
        self.reads_session(&format!("{}()", name.to_lowercase()))?;
        if known.is_some_and(|count| count != args.len()) {
            return wrong_count(name);
        }
        let (row, checks) = (self.frame().sample(), self.env.checks(true));
        if !args.iter().all(|arg| self.frame().is_constant(arg)) {
            return super::unsupported(format!("{name} of a value that can change during the statement"));
        }
        let values = args.iter().map(|arg| Ok(arg.pure(&row, &checks)?.into_owned()));
        let values = values.collect::<Result<Vec<_>, Error>>()?;
        let datum = match known {
            Some(_) => self.session_value(name, &values)?,
            None => self.asks.value(name, &values, self.env.ctx)?,
        };
        let mut value = self.of_system(datum);
        if name == "LAST_INSERT_ID" && self.assigns && self.reach >= Reach::Session {
            return self.library_call(&crate::function::CURRENT_INSERT_ID, vec![value]).map(Some);
        }
        if known.is_none() {
            value.ty = Type::of(crate::function::types::BIGINT);
        }
        Ok(Some(value))
    }

    fn session_value(&self, name: &str, args: &[Datum]) -> Result<Datum<'static>, Error> {
        let (vars, ctx) = (&*self.env.vars, self.env.ctx);
        // Galera's value for "none".
        let none = || "00000000-0000-0000-0000-000000000000:-1".to_owned();
        let gtid =
            |at: Option<Seqno>| Datum::text(at.map_or_else(none, |at| format!("{}:{at}", ctx.cluster)));
        Ok(match name {
            "CONNECTION_ID" => Datum::Int(vars.connection(ctx)),
            "CURRENT_USER" => Datum::text(vars.definer(None)),
            "DATABASE" | "SCHEMA" => vars.database.clone().map_or(Datum::Null, Datum::text),
            "FOUND_ROWS" => Datum::unsigned(vars.state.found_rows),
            "LAST_INSERT_ID" => Datum::Int(vars.state.last_insert_id),
            "ROW_COUNT" => Datum::Int(vars.state.row_count),
            "VERSION" => Datum::text(self.env.vars.client.version.announced()),
            "WSREP_LAST_SEEN_GTID" => gtid(Some(ctx.applied)),
            "WSREP_LAST_WRITTEN_GTID" => gtid(vars.last_written),
            // The outcome of a transaction, by the id that error 1180 has reported.
            "WSREP_TRX_STATUS" => match args[0].to_text().as_deref().and_then(proposal).map(ctx.verdict) {
                Some(Some(true)) => Datum::text("committed"),
                Some(Some(false)) => Datum::text("rolled back"),
                Some(None) => Datum::text("unknown"),
                None => return refuse(1210, "HY000", format!("Incorrect arguments to {name}")),
            },
            _ => Datum::text(vars.user()),
        })
    }

    /// `@x`, `@@x` or `@@session.x`.
    pub(super) fn variable(&mut self, parts: &[Ident]) -> Result<Expr, Error> {
        let texts: Vec<&str> = parts.iter().map(|part| part.value.as_str()).collect();
        let whole = texts.join(".");
        self.reads_session(&whole)?;
        let (vars, ctx) = (&*self.env.vars, self.env.ctx);
        let is = |scope: &str, word: &str| scope.eq_ignore_ascii_case(word);
        let datum = match texts[..] {
            [name] if name.starts_with("@@") => vars.system(&name[2..], ctx)?,
            [scope, name] if is(scope, "@@session") || is(scope, "@@local") => vars.system(name, ctx)?,
            [scope, name] if is(scope, "@@global") => vars.global(name, ctx)?,
            _ if whole.starts_with("@@") => {
                return refuse(1193, "HY000", format!("Unknown system variable '{}'", &whole[2..]));
            }
            _ => return Ok(self.user_variable(&whole[1..])),
        };
        Ok(self.of_system(datum))
    }

    /// A value that the server itself gives. Its texts are utf8mb3.
    fn of_system(&self, datum: Datum<'static>) -> Expr {
        let (value, charset) = (Expr::constant(datum), Charset::Utf8mb3);
        let is_bytewise = self.env.vars.client.collation.is_bytewise();
        let collation = if is_bytewise { charset.bin_collation() } else { charset.default_collation() };
        Expr { ty: value.ty.clone().collated(collation, Strength::System), ..value }
    }

    fn user_variable(&mut self, name: &str) -> Expr {
        let mut value = self.constant(self.env.vars.user_var(name), Strength::System);
        value.ty.nullable = true;
        // In the servers, every variable is as firm as a column. Here a literal's is not, because drivers for MySQL 8 choose
        // another collation than the default of tables.
        if let Some((collation, strength)) =
            self.env.vars.user_var_type(name).filter(|it| it.1 < Strength::Literal)
        {
            value.ty = value.ty.collated(collation, strength.max(Strength::Column));
        }
        if !self.assigns {
            return value;
        }
        let assigned = self.assigned.iter().rfind(|(known, _)| known.eq_ignore_ascii_case(name));
        let ty = assigned.map_or(value.ty, |(_, ty)| ty.clone());
        Expr::new(Op::Variable(name.into()), Vec::new(), ty)
    }

    /// `@x := value`.
    pub(super) fn assign(&mut self, name: &Ast, value: &Ast) -> Result<Expr, Error> {
        let whole = name.to_string();
        let Some(name) = whole.strip_prefix('@').filter(|name| !name.starts_with('@')).map(Arc::<str>::from)
        else {
            return Err(Error::Syntax { why: "only a user variable stands before :=".into() });
        };
        self.reads_session(&whole)?;
        if self.reach < Reach::Session {
            return super::unsupported(":= in this place");
        }
        let mut value = self.expr(value)?;
        // A variable holds a date as a text.
        if plait_store::is_moment(value.ty.kind) {
            value = self.cast(value, crate::function::Target::Text { chars_max: None, charset: None })?;
        }
        if value.ty.kind == ColumnType::Float {
            value = self.number(value);
        }
        let ty = Type { nullable: true, members: None, ..value.ty.clone() };
        self.assigned.push((Arc::clone(&name), ty.clone()));
        Ok(Expr::new(Op::Assign(name), vec![value], ty))
    }
}

/// Parses a proposal's id: slot, boot epoch, counter.
fn proposal(name: &str) -> Option<ProposalId> {
    let mut parts = name.trim().split('-');
    let slot = Slot::new(parts.next()?.parse().ok()?)?;
    let epoch = BootEpoch(u64::from_str_radix(parts.next()?, 16).ok()?);
    let counter = parts.next()?.parse().ok()?;
    parts.next().is_none().then_some(ProposalId { slot, epoch, room: plait_base::Room::Store, counter })
}
