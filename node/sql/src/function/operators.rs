//! Operators on values: comparison, arithmetic and bits.

use super::{Checks, Evaluated, out_of_range};
use plait_store::{Collation, Datum, Decimal, Error, Number};
use std::cmp::Ordering;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Comparison {
    Eq,
    NotEq,
    Less,
    LessEq,
    More,
    MoreEq,
    /// `<=>`: NULL equals NULL.
    Same,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Arith {
    Add,
    Sub,
    Mul,
    Div,
    /// `DIV`: integer division.
    Whole,
    Rem,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bits {
    And,
    Or,
    Xor,
    Left,
    Right,
}

impl Comparison {
    /// Returns whether two values in this order fulfil the comparison.
    #[inline]
    pub fn holds(self, order: Ordering) -> bool {
        match self {
            Comparison::Eq | Comparison::Same => order.is_eq(),
            Comparison::NotEq => order.is_ne(),
            Comparison::Less => order.is_lt(),
            Comparison::LessEq => order.is_le(),
            Comparison::More => order.is_gt(),
            Comparison::MoreEq => order.is_ge(),
        }
    }
}

/// Compares two values using only their displayed digits, as MariaDB does. So `1/3 = 0.3333` is true.
#[inline]
pub fn compare(
    how: Comparison,
    a: &Datum,
    b: &Datum,
    collation: Collation,
    checks: &Checks,
) -> Evaluated<'static> {
    if how == Comparison::Same && (a.is_null() || b.is_null()) {
        return Ok(Datum::truth(a.is_null() && b.is_null()));
    }
    let order = checks.compare_as(&a.shown(), &b.shown(), collation)?;
    Ok(order.map_or(Datum::Null, |order| Datum::truth(how.holds(order))))
}

impl Arith {
    pub fn sign(self) -> &'static str {
        match self {
            Arith::Add => "+",
            Arith::Sub => "-",
            Arith::Mul => "*",
            Arith::Div => "/",
            Arith::Whole => "DIV",
            Arith::Rem => "%",
        }
    }
}

pub fn arith(how: Arith, a: &Datum, b: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    let (Some(x), Some(y)) = (checks.number(a)?, checks.number(b)?) else { return Ok(Datum::Null) };
    let shown =
        || format!("{} {} {}", a.to_text().unwrap_or_default(), how.sign(), b.to_text().unwrap_or_default());
    if matches!(how, Arith::Div | Arith::Whole | Arith::Rem) && is_zero(y) {
        // A table's definition has one meaning in all modes.
        if !checks.divides_silently || checks.strict && checks.evaluates_definition() {
            checks.doubt(1365, "22012", || "Division by 0".to_owned())?;
        }
        return Ok(Datum::Null);
    }
    if let (Number::Int(x), Number::Int(y)) = (x, y) {
        let done = match how {
            Arith::Add => x.checked_add(y),
            Arith::Sub => x.checked_sub(y),
            Arith::Mul => x.checked_mul(y),
            Arith::Whole => x.checked_div(y),
            Arith::Rem => Some(x.wrapping_rem(y)),
            Arith::Div => {
                let quotient = Decimal::from(x).div(Decimal::from(y));
                return quotient.map(Datum::Dec).ok_or_else(|| out_of_range("DECIMAL", &shown()));
            }
        };
        return done.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
    }
    if let (Some(x), Some(y)) = (x.to_decimal(), y.to_decimal()) {
        let narrow = checks.first_rules.get();
        let done = match how {
            Arith::Add if narrow => x.narrow_add(y),
            Arith::Sub if narrow => x.narrow_add(y.neg()),
            Arith::Mul if narrow => x.narrow_mul(y),
            Arith::Div if narrow => x.narrow_div(y),
            Arith::Add => x.add(y),
            Arith::Sub => x.sub(y),
            Arith::Mul => x.mul(y),
            Arith::Div => x.div(y),
            Arith::Rem => x.rem(y),
            Arith::Whole => {
                let whole = x.div_whole(y).and_then(|n| i64::try_from(n).ok());
                return whole.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
            }
        };
        return done.map(Datum::Dec).ok_or_else(|| out_of_range("DECIMAL", &shown()));
    }
    let (x, y) = (x.to_f64(), y.to_f64());
    let done = match how {
        Arith::Add => x + y,
        Arith::Sub => x - y,
        Arith::Mul => x * y,
        Arith::Div => x / y,
        Arith::Rem => x % y,
        Arith::Whole => {
            let whole = Number::Double((x / y).trunc()).to_i64();
            return whole.map(Datum::Int).ok_or_else(|| out_of_range("BIGINT", &shown()));
        }
    };
    if done.is_finite() { Ok(Datum::Double(done)) } else { Err(out_of_range("DOUBLE", &shown())) }
}

fn is_zero(n: Number) -> bool {
    match n {
        Number::Int(n) => n == 0,
        Number::Dec(n) => n.is_zero(),
        Number::Double(n) => n == 0.0,
    }
}

pub fn negate(datum: &Datum, checks: &Checks) -> Result<Datum<'static>, Error> {
    Ok(checks.number(datum)?.map_or(Datum::Null, |n| negated(n).into()))
}

pub fn negated(n: Number) -> Number {
    match n {
        // -2^63 has no positive counterpart, so it becomes a decimal.
        Number::Int(n) => n.checked_neg().map_or(Number::Dec(Decimal::from(n).neg()), Number::Int),
        // 2^63 does not fit an integer, but its negative does.
        Number::Dec(n) => match n.neg().as_whole().map(i64::try_from) {
            Some(Ok(i64::MIN)) if n.scale() == 0 => Number::Int(i64::MIN),
            _ => Number::Dec(n.neg()),
        },
        Number::Double(n) => Number::Double(-n),
    }
}

/// Converts to 64 bits without a sign, as MySQL's bit operators do.
pub fn word(n: Number) -> u64 {
    match n {
        Number::Int(n) => n as u64,
        Number::Dec(n) => {
            let whole = n.round(0).whole();
            i64::try_from(whole).map_or_else(|_| u64::try_from(whole).unwrap_or(u64::MAX), |n| n as u64)
        }
        Number::Double(n) if n < 0.0 => n.round() as i64 as u64,
        Number::Double(n) => n.round() as u64,
    }
}

pub fn bits(how: Bits, a: &Datum, b: &Datum, checks: &Checks) -> Evaluated<'static> {
    let (Some(a), Some(b)) = (checks.number(a)?, checks.number(b)?) else { return Ok(Datum::Null) };
    let (a, b) = (word(a), word(b));
    let shift = u32::try_from(b).unwrap_or(u32::MAX);
    Ok(Datum::unsigned(match how {
        Bits::And => a & b,
        Bits::Or => a | b,
        Bits::Xor => a ^ b,
        Bits::Left => a.checked_shl(shift).unwrap_or(0),
        Bits::Right => a.checked_shr(shift).unwrap_or(0),
    }))
}

pub fn invert(datum: &Datum, checks: &Checks) -> Evaluated<'static> {
    Ok(checks.number(datum)?.map_or(Datum::Null, |n| Datum::unsigned(!word(n))))
}
