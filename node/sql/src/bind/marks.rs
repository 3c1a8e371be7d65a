//! Decides which expressions of a table SHOW CREATE TABLE must mark with their rules, so that a dump keeps their meaning.

use crate::bind::Reach;
use crate::bind::stored::{computed, condition, of_key};
use crate::bind::zoned;
use crate::expr::{Expr, Op};
use crate::parse::rules::ExpressionRules;
use plait_store::{TableDef, Zone};

/// What an expression is for. The number is the position of its column.
#[derive(Clone, Copy)]
pub enum Purpose {
    Default(usize),
    /// A generated column, or the hidden one of a key.
    Generated(usize),
    Check,
}

/// The rules of a stored expression, if it can have other values under the newest rules.
pub fn needed_rules(def: &TableDef, stored: &str, purpose: Purpose) -> Option<ExpressionRules> {
    let (rules, text) = ExpressionRules::split(stored);
    if rules == ExpressionRules::NEWEST {
        return None;
    }

    let bind = |text: &str| match purpose {
        Purpose::Default(at) => computed(def, at, text, Reach::Clock),
        Purpose::Generated(at) => computed(def, at, text, Reach::Row),
        Purpose::Check => condition(def, text, &Zone::default()),
    };
    let (old, newest) = (bind(stored).ok()?, ExpressionRules::NEWEST.stored(text));
    let differs = match bind(&newest) {
        Ok(new) if rules == ExpressionRules::First => {
            !does_same(&old.args[0], &new) || new.any(&mut reads_rules)
        }
        Ok(new) => !does_same(&old, &new),
        Err(_) => true,
    };

    let is_needed = differs
        || match purpose {
            Purpose::Default(_) => false,
            Purpose::Generated(at) => {
                let column = &def.columns[at];
                let collates_anew = |new: Expr| new.ty.is_text() && new.ty.collation != column.collation;
                column.hidden && of_key(def, &newest).is_ok_and(collates_anew)
                    || zoned::is_column_local(def, at)
            }
            Purpose::Check => zoned::is_check_local(def, stored),
        };
    is_needed.then_some(rules)
}

/// Like [`Expr::same`], but a collation counts only where an operator uses it.
fn does_same(old: &Expr, new: &Expr) -> bool {
    let collation = |expr: &Expr| if let Op::Call(call) = &expr.op { Some(call.collation) } else { None };
    let reads_text = old.args.iter().any(|arg| arg.ty.is_text());
    old.op.same(&new.op)
        && (!reads_text || collation(old) == collation(new))
        && old.args.len() == new.args.len()
        && old.args.iter().zip(&new.args).all(|(old, new)| does_same(old, new))
}

/// Returns whether an operator's value can depend on [`Checks::first_rules`](crate::function::Checks).
fn reads_rules(part: &Expr) -> bool {
    const OF_DATES: &str = "YEAR QUARTER MONTH MONTHNAME DAY DAYOFMONTH TIME HOUR MINUTE SECOND MICROSECOND TIMEDIFF ADDTIME SUBTIME TIMESTAMP";
    let parses = |arg: &Expr| !plait_store::is_moment(arg.ty.kind);
    match &part.op {
        Op::Call(call) => match call.function.name {
            "FIELD" | "JSON_MERGE_PATCH" => true,
            "DATE_FORMAT" | "TIME_FORMAT" => parses(&part.args[0]),
            "EXTRACT" => parses(&part.args[1]),
            name => {
                name.starts_with("REGEXP_")
                    || OF_DATES.split(' ').any(|it| it == name) && part.args.iter().any(parses)
            }
        },
        Op::Cast(_) if part.ty.kind.is_time() => parses(&part.args[0]),
        Op::Cast(_) => part.ty.is_text() && part.args[0].ty.is_bytes(),
        _ => false,
    }
}
