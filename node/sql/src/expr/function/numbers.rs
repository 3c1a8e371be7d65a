//! Functions of numbers.

use super::{Function, Takes, Yields, int, row};
use crate::expr::eval::arith;
use crate::expr::{Arith, Checks, out_of_range};
use plait_store::{Datum, Decimal, Error, Number, SCALE_MAX};

pub static FUNCTIONS: &[Function] = &[
    row("ABS", 1, 1, Yields::First, abs).takes(Takes::Numbers),
    row("CEIL", 1, 1, Yields::First, |a, c| whole(&a[0], c, |n| -n.neg().floor(), f64::ceil))
        .takes(Takes::Numbers),
    row("CEILING", 1, 1, Yields::First, |a, c| whole(&a[0], c, |n| -n.neg().floor(), f64::ceil))
        .takes(Takes::Numbers),
    row("FLOOR", 1, 1, Yields::First, |a, c| whole(&a[0], c, Decimal::floor, f64::floor))
        .takes(Takes::Numbers),
    row("MOD", 2, 2, Yields::First, |a, c| arith(Arith::Rem, &a[0], &a[1], c)).takes(Takes::Numbers),
    row("ROUND", 1, 2, Yields::First, round).takes(Takes::Numbers),
    row("SIGN", 1, 1, Yields::Int, sign).takes(Takes::Numbers),
    row("TRUNCATE", 2, 2, Yields::First, truncate).takes(Takes::Numbers),
];

fn abs<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    Ok(match checks.number(&args[0])? {
        None => Datum::Null,
        Some(Number::Int(n)) => match n.checked_abs() {
            Some(n) => Datum::Int(n),
            None => return Err(out_of_range("BIGINT", &format!("abs({n})"))),
        },
        Some(Number::Dec(n)) => Datum::Dec(n.abs()),
        Some(Number::Double(n)) => Datum::Double(n.abs()),
    })
}

fn whole<'a>(
    arg: &Datum<'a>,
    checks: &Checks,
    exact: impl Fn(Decimal) -> i128,
    double: impl Fn(f64) -> f64,
) -> Result<Datum<'a>, Error> {
    Ok(match checks.number(arg)? {
        None => Datum::Null,
        Some(Number::Int(n)) => Datum::Int(n),
        Some(Number::Dec(n)) => {
            let n = exact(n);
            i64::try_from(n).map_or_else(|_| Datum::Dec(Decimal::new(n, 0)), Datum::Int)
        }
        Some(Number::Double(n)) => Datum::Double(double(n)),
    })
}

fn round<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let places = match args.get(1) {
        Some(places) => int(places, checks)?,
        None => Some(0),
    };
    let (Some(n), Some(places)) = (checks.number(&args[0])?, places) else { return Ok(Datum::Null) };
    let exact = |n: Decimal| match u8::try_from(places) {
        Ok(places) => n.round(places),
        Err(_) if places < 0 => n.round_left(places.unsigned_abs().min(40) as u32),
        Err(_) => n,
    };
    Ok(match n {
        Number::Int(n) if places >= 0 => Datum::Int(n),
        Number::Int(n) => match exact(Decimal::from(n)).to_i64() {
            Some(n) => Datum::Int(n),
            None => return Err(out_of_range("BIGINT", &format!("round({n},{places})"))),
        },
        Number::Dec(n) => Datum::Dec(exact(n)),
        Number::Double(n) => {
            let by = 10_f64.powi(places.clamp(-400, 400) as i32);
            let rounded = if by.is_finite() && by != 0.0 { (n * by).round_ties_even() / by } else { n };
            Datum::Double(if rounded.is_finite() { rounded } else { n })
        }
    })
}

fn truncate<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    let (Some(n), Some(places)) = (checks.number(&args[0])?, int(&args[1], checks)?) else {
        return Ok(Datum::Null);
    };
    if let Some(exact) = n.to_decimal() {
        // Rounds toward zero by subtracting the remainder.
        let digits = u8::try_from(places.max(0)).unwrap_or(SCALE_MAX).min(exact.scale());
        let step = match u32::try_from(-places.min(0)).ok().and_then(|zeros| 10_i128.checked_pow(zeros)) {
            Some(whole) if places < 0 => Decimal::new(whole, 0),
            None => return Ok(Datum::Int(0)),
            Some(_) => Decimal::new(1, digits),
        };
        let cut = exact.rem(step).and_then(|rest| exact.sub(rest)).map(|cut| cut.round(digits));
        return Ok(match (cut, n) {
            (Some(cut), Number::Int(_)) => cut.to_i64().map_or(Datum::Null, Datum::Int),
            (cut, _) => cut.map_or(Datum::Null, Datum::Dec),
        });
    }
    let (n, by) = (n.to_f64(), 10_f64.powi(places.clamp(-400, 400) as i32));
    Ok(Datum::Double(match (n * by).trunc() / by {
        cut if cut.is_finite() => cut,
        // `places` is beyond the range of a double. The result is `n` if `places` is positive, and 0 if it is
        // negative.
        _ if places > 0 => n,
        _ => 0.0,
    }))
}

fn sign<'a>(args: &[Datum<'a>], checks: &Checks) -> Result<Datum<'a>, Error> {
    Ok(checks.number(&args[0])?.map_or(Datum::Null, |n| {
        let n = n.to_f64();
        Datum::Int(i64::from(n > 0.0) - i64::from(n < 0.0))
    }))
}
