//! Finds the parts of a table's definition whose values depend on the session's time zone.
//!
//! A reader computes a VIRTUAL column again (`virtuals`). But every node evaluates STORED columns, unique keys and CHECKs, and does so
//! in UTC, where MySQL takes the writer's zone. So a session in another zone may neither define nor write those.
//! Definitions from before version 7 of the rules keep their meaning, which is the value in UTC for every writer.

use crate::bind::coerce::reads_clock;
use crate::bind::stored::{computed_in, condition};
use crate::bind::unsupported;
use crate::ddl::hidden;
use crate::expr::{Expr, Op};
use crate::parse::rules::ExpressionRules;
use plait_base::lexer::Lexer;
use plait_store::{Error, TableDef, Zone};

/// For each column, its expression in `zone` if that can have another value than in UTC.
pub(super) fn local_columns(
    def: &TableDef,
    zone: &Zone,
    counts: impl Fn(usize) -> bool,
) -> Vec<Option<Expr>> {
    let mut exprs: Vec<Option<Expr>> = Vec::new();
    for (at, column) in def.columns.iter().enumerate() {
        let generated = column.generated.as_ref().filter(|_| counts(at));
        let expr = generated.and_then(|generated| computed_in(def, at, &generated.text, zone).ok());

        let converts = |expr: &Expr| expr.ty.kind.is_timestamp() != column.kind.is_timestamp();
        let local = expr.filter(|expr| converts(expr) || follows_zone(expr, &exprs));
        exprs.push(local);
    }
    exprs
}

fn follows_zone(expr: &Expr, local_columns: &[Option<Expr>]) -> bool {
    let is_local = |id: usize| local_columns.get(id).is_some_and(Option::is_some);
    expr.any(&mut |part| {
        matches!(part.op, Op::Zoned(_)) || reads_clock(part) || part.as_column().is_some_and(is_local)
    })
}

fn has_name(sql: &str, name: &str) -> bool {
    Lexer::new(sql).any(|token| sql[token.start..token.end].trim_matches('`').eq_ignore_ascii_case(name))
}

fn some_other_zone() -> Zone {
    Zone::named("+01:00").expect("an offset is a zone")
}

pub(super) fn is_column_local(def: &TableDef, at: usize) -> bool {
    local_columns(def, &some_other_zone(), |other| other <= at)[at].is_some()
}

pub(super) fn is_check_local(def: &TableDef, text: &str) -> bool {
    let zone = some_other_zone();
    condition(def, text, &zone).is_ok_and(|expr| follows_zone(&expr, &local_columns(def, &zone, |_| true)))
}

/// Refuses a table to a session in this zone, if the table would store or check another value than MySQL.
pub fn admit(def: &TableDef, zone: &Zone) -> Result<(), Error> {
    if zone.is_utc() {
        return Ok(());
    }
    let is_current = |text: &str| ExpressionRules::split(text).0 >= ExpressionRules::Seventh;
    let refuse = |what: String| {
        unsupported(format!(
            "{what}, which depends on the time zone, in a session that is not in UTC (use a DATETIME, or SET time_zone = '+00:00')"
        ))
    };

    let local = local_columns(def, zone, |_| true);
    for (at, column) in def.columns.iter().enumerate().filter(|(at, _)| local[*at].is_some()) {
        // No read outside UTC uses an index on such a column, so only a unique one has an effect.
        let unique = def.indexes.iter().filter(|index| index.unique);
        let is_unique = unique.flat_map(|index| &index.parts).any(|part| part.column == at);
        if column.generated.as_ref().is_some_and(|it| (it.stored || is_unique) && is_current(&it.text)) {
            return refuse(format!("a STORED or unique {}", hidden::shown(column)));
        }

        let is_in_trigger = def.triggers.iter().any(|trigger| has_name(&trigger.body, &column.name));
        if is_in_trigger && column.generated.as_ref().is_some_and(|it| is_current(&it.text)) {
            return refuse(format!("a trigger that reads the {}", hidden::shown(column)));
        }
    }

    for check in def.checks.iter().filter(|check| is_current(&check.condition)) {
        if condition(def, &check.condition, zone).is_ok_and(|expr| follows_zone(&expr, &local)) {
            return refuse(format!("the CHECK {}", check.name));
        }
    }
    Ok(())
}
