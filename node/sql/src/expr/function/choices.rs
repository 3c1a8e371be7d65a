//! Functions that choose one of their arguments.

use super::Evaluator::{Rewritten, Syntax};
use super::{ANY, Function, Takes, Yields, other, row};
use crate::expr::{Checks, Comparison, Expr};
use plait_store::{Datum, Error};
use std::cmp::Ordering;

pub static FUNCTIONS: &[Function] = &[
    row("COALESCE", 1, ANY, Yields::Widest, coalesce).takes(Takes::OneType),
    row("GREATEST", 2, ANY, Yields::Widest, |a, c| extreme(a, c, Ordering::Greater)).takes(Takes::Comparable),
    row("IFNULL", 2, 2, Yields::Widest, coalesce).takes(Takes::OneType),
    row("ISNULL", 1, 1, Yields::Int, |a, _| Ok(Datum::truth(a[0].is_null()))),
    row("LEAST", 2, ANY, Yields::Widest, |a, c| extreme(a, c, Ordering::Less)).takes(Takes::Comparable),
    // The value may come from any row of the group. Plait uses the first row.
    other("ANY_VALUE", 1, 1, Rewritten(|_, mut args| Ok(args.remove(0)))),
    other(
        "IF",
        3,
        3,
        Rewritten(|compiler, args| {
            let mut args = args.into_iter();
            let condition = args.next().map(|condition| compiler.truth(condition));
            let mut arms: Vec<_> = condition.zip(args.next()).into_iter().collect();
            let mut other = args.next().map(Box::new);
            compiler.united(arms.iter_mut().map(|(_, then)| then).chain(other.as_deref_mut()));
            Ok(Expr::Case { operand: None, arms, other })
        }),
    ),
    other("VALUES", 1, 1, Syntax(|compiler, _, list, _| compiler.new_value(list))),
    other(
        "NULLIF",
        2,
        2,
        Rewritten(|compiler, mut args| {
            // The result is the original value, not the one that was converted for the comparison.
            let other = Some(Box::new(args[0].clone()));
            compiler.alike(&mut args);
            let pair = <Box<[Expr; 2]>>::try_from(args.into_boxed_slice()).expect("there are two arguments");
            let equal = Expr::Compare(Comparison::Eq, pair);
            Ok(Expr::Case { operand: None, arms: vec![(equal, Expr::Const(Datum::Null))], other })
        }),
    ),
];

fn coalesce<'a>(args: &[Datum<'a>], _: &Checks) -> Result<Datum<'a>, Error> {
    Ok(args.iter().find(|arg| !arg.is_null()).cloned().unwrap_or(Datum::Null))
}

fn extreme<'a>(args: &[Datum<'a>], checks: &Checks, wins: Ordering) -> Result<Datum<'a>, Error> {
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
