//! Functions that choose one of their arguments.

use super::{ANY, Binary, Cx, Evaluated, Function, INT, Takes, Yields, or_null, row};
use plait_store::Datum;
use std::cmp::Ordering;

pub static FUNCTIONS: &[Function] = &[
    row("COALESCE", 1, ANY, Yields::Widest, coalesce).takes(Takes::OneType),
    row("IFNULL", 2, 2, Yields::Widest, coalesce).takes(Takes::OneType),
    row("GREATEST", 2, ANY, Yields::Widest, |a, c| extreme(a, c, Ordering::Greater)).takes(Takes::Comparable),
    row("LEAST", 2, ANY, Yields::Widest, |a, c| extreme(a, c, Ordering::Less)).takes(Takes::Comparable),
    row("ISNULL", 1, 1, Yields::Truth, |a, _| Ok(Datum::truth(a[0].is_null()))),
    row("ELT", 2, ANY, Yields::Joined, elt).binary(Binary::Letters),
    row("FIELD", 2, ANY, INT, field).takes(Takes::Compared),
    row("INTERVAL", 2, ANY, INT, interval).takes(Takes::Numbers),
    row("LAST_INSERT_ID", 1, 1, INT, |a, c| {
        let id = c.int(&a[0])?;
        c.insert_id.set(Some(id.unwrap_or(0)));
        Ok(id.map_or(Datum::Null, Datum::Int))
    })
    .impure(),
];

/// `LAST_INSERT_ID()` in a statement that may set it. The argument is the value from before the statement.
pub static CURRENT_INSERT_ID: Function =
    row("LAST_INSERT_ID", 1, 1, INT, |a, c| Ok(c.insert_id.get().map_or_else(|| a[0].clone(), Datum::Int)))
        .impure();

fn coalesce<'a>(args: &[Datum<'a>], _: &Cx) -> Evaluated<'a> {
    Ok(args.iter().find(|arg| !arg.is_null()).cloned().unwrap_or(Datum::Null))
}

fn extreme<'a>(args: &[Datum<'a>], checks: &Cx, wins: Ordering) -> Evaluated<'a> {
    let mut best = &args[0];
    for arg in &args[1..] {
        match checks.compare(arg, best)? {
            None => return Ok(Datum::Null),
            Some(order) if order == wins => best = arg,
            Some(_) => {}
        }
    }
    // If the arguments mix texts and numbers, all are compared as numbers, and the result is a number.
    let numbers = args.iter().any(|arg| matches!(arg, Datum::Int(_) | Datum::Dec(_) | Datum::Double(_)));
    if numbers && args.iter().any(|arg| matches!(arg, Datum::Text(_) | Datum::Bytes(_))) {
        return Ok(best.to_number().map_or(Datum::Null, |(number, _)| Datum::Double(number.to_f64())));
    }
    Ok(best.clone())
}

fn elt<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let at = or_null!(cx.int(&args[0])?.and_then(|at| usize::try_from(at).ok()).filter(|at| *at > 0));
    Ok(Datum::text(or_null!(args.get(at).and_then(Datum::to_text)).into_owned()))
}

/// The 1-based position of the first argument among the other arguments; 0 if it is not found.
fn field<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    // Unless all arguments are strings, they are all compared as numbers.
    let mixed = matches!(args[0], Datum::Text(_) | Datum::Bytes(_)) && !cx.first_rules.get();
    let mixed = mixed && cx.call.args.iter().any(|arg| super::types::is_number(arg.kind));
    let sought = if mixed { or_null!(cx.number(&args[0])?).into() } else { args[0].clone() };
    for (at, other) in (1..).zip(&args[1..]) {
        if cx.compare(&sought, other)? == Some(Ordering::Equal) {
            return Ok(Datum::Int(at));
        }
    }
    Ok(Datum::Int(0))
}

/// Number of ascending bounds that the first argument has reached; -1 for NULL.
fn interval<'a>(args: &[Datum<'a>], cx: &Cx) -> Evaluated<'a> {
    let Some(n) = cx.number(&args[0])? else { return Ok(Datum::Int(-1)) };
    for (at, bound) in (0..).zip(&args[1..]) {
        if cx.compare(&n.into(), bound)? == Some(Ordering::Less) {
            return Ok(Datum::Int(at));
        }
    }
    Ok(Datum::Int(args.len() as i64 - 1))
}
