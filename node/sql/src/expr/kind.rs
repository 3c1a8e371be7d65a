//! Infers the type of an expression, which is needed to describe the columns of a result.

use crate::expr::function::dates::shifted;
use crate::expr::function::{Binary, Yields};
use crate::expr::{Arith, Expr, Target};
use crate::select::group::{Aggregate, What, avg_scale};
use plait_store::{ColumnHead, ColumnType, Datum, SCALE_MAX, is_moment};

const BIGINT: ColumnType = ColumnType::Int { bits: 64 };
/// Maximum decimal precision (number of digits) that is reported to clients.
const DIGITS_MAX: u8 = 65;

/// The columns and aggregates to which expressions refer.
#[derive(Debug, Clone, Copy)]
pub struct Kinds<'a> {
    pub heads: &'a [ColumnHead],
    /// Columns of the outer query.
    pub outer: &'a [ColumnHead],
    pub aggregates: &'a [Aggregate],
}

/// Number of digits before and after the point, if the type limits them.
fn digits(kind: ColumnType) -> Option<(u8, u8)> {
    match kind {
        ColumnType::Int { bits } | ColumnType::UInt { bits } => Some((if bits > 32 { 19 } else { 10 }, 0)),
        ColumnType::Decimal { digits, scale } => Some((digits.saturating_sub(scale), scale)),
        _ => None,
    }
}

fn decimal(whole: u8, scale: u8) -> ColumnType {
    let scale = scale.min(SCALE_MAX);
    ColumnType::Decimal { digits: whole.saturating_add(scale).min(DIGITS_MAX), scale }
}

impl Kinds<'_> {
    pub fn of(&self, expr: &Expr) -> ColumnType {
        match expr {
            Expr::Const(datum) => of_datum(datum),
            // Positions beyond the known columns belong to the new row of an INSERT.
            Expr::Column(at) => self.heads.get(*at).map_or(BIGINT, |head| head.kind),
            Expr::Outer(at) => self.outer.get(*at).map_or(BIGINT, |head| head.kind),
            Expr::Sub(_, kind) => *kind,
            Expr::Aggregate(at) => self.of_aggregate(&self.aggregates[*at]),
            Expr::And(_)
            | Expr::Or(_)
            | Expr::Xor(_)
            | Expr::Not(_)
            | Expr::Compare(..)
            | Expr::IsNull(_)
            | Expr::Is(..)
            | Expr::In(_)
            | Expr::InSub(..)
            | Expr::Between(_)
            | Expr::Like { .. } => BIGINT,
            Expr::Bits(..) | Expr::Invert(_) => ColumnType::UInt { bits: 64 },
            Expr::Negate(inner) => match self.number(inner) {
                ColumnType::UInt { .. } => BIGINT,
                kind => kind,
            },
            Expr::Arith(how, pair) => {
                let (a, b) = (self.number(&pair[0]), self.number(&pair[1]));
                let (Some((a_whole, a_scale)), Some((b_whole, b_scale))) = (digits(a), digits(b)) else {
                    return if *how == Arith::Whole { BIGINT } else { ColumnType::Double };
                };
                let integer = |kind| matches!(kind, ColumnType::Int { .. } | ColumnType::UInt { .. });
                let integers = integer(a) && integer(b);
                let unsigned = [a, b].iter().any(|kind| matches!(kind, ColumnType::UInt { .. }));
                match how {
                    _ if integers && unsigned && *how != Arith::Div => ColumnType::UInt { bits: 64 },
                    Arith::Whole => BIGINT,
                    Arith::Div => decimal(a_whole.saturating_add(b_scale), avg_scale(a_scale)),
                    _ if integers => BIGINT,
                    Arith::Mul => decimal(a_whole.saturating_add(b_whole), a_scale.saturating_add(b_scale)),
                    Arith::Rem => decimal(a_whole.max(b_whole), a_scale.max(b_scale)),
                    Arith::Add | Arith::Sub => {
                        decimal(a_whole.max(b_whole).saturating_add(1), a_scale.max(b_scale))
                    }
                }
            }
            Expr::Case { arms, other, .. } => {
                let values = arms.iter().map(|(_, then)| then).chain(other.as_deref());
                self.widest(values)
            }
            Expr::Cast(target, inner) => match *target {
                Target::Signed | Target::SameBits => BIGINT,
                Target::Unsigned => ColumnType::UInt { bits: 64 },
                Target::Moment(kind) => kind,
                Target::Text { chars_max } => {
                    ColumnType::Text { chars_max: chars_max.unwrap_or_else(|| width(self.of(inner))) }
                }
                Target::Bytes { bytes_max } => {
                    ColumnType::Bytes { bytes_max: bytes_max.unwrap_or_else(|| width(self.of(inner))) }
                }
                Target::Decimal { digits, scale } => ColumnType::Decimal { digits, scale },
                Target::Scale(scale) => {
                    let whole = digits(self.of(inner)).map_or(DIGITS_MAX, |(whole, _)| whole);
                    decimal(whole, scale)
                }
                Target::Double => ColumnType::Double,
                Target::Digits(ColumnType::DateTime { digits } | ColumnType::Timestamp { digits })
                    if digits > 0 =>
                {
                    decimal(14, digits)
                }
                Target::Digits(_) => BIGINT,
                Target::Compared(kind) => kind,
            },
            Expr::Call(function, args) => match function.yields {
                Yields::Int => BIGINT,
                Yields::Moment(kind) => kind,
                Yields::Text => {
                    let (mut width_max, mut binary) = (0_u32, false);
                    for arg in args {
                        let kind = self.of(arg);
                        width_max = width_max.saturating_add(width(kind));
                        binary |= matches!(kind, ColumnType::Bytes { .. });
                    }
                    match binary && function.binary != Binary::Same {
                        true => ColumnType::Bytes { bytes_max: width_max },
                        false => ColumnType::Text { chars_max: width_max },
                    }
                }
                Yields::Same => self.of(&args[0]),
                Yields::First => self.number(&args[0]),
                Yields::Shifted => {
                    let unit = args[2].constant().and_then(Datum::to_text).unwrap_or_default();
                    shifted(self.of(&args[0]), self.of(&args[1]), &unit)
                }
                Yields::Widest => self.widest(args.iter()),
            },
        }
    }

    /// Returns the type that an expression has in arithmetic. Text is treated as a double.
    fn number(&self, expr: &Expr) -> ColumnType {
        match self.of(expr) {
            kind @ (ColumnType::Int { .. } | ColumnType::UInt { .. } | ColumnType::Decimal { .. }) => kind,
            _ => ColumnType::Double,
        }
    }

    pub fn widest<'e>(&self, exprs: impl Iterator<Item = &'e Expr>) -> ColumnType {
        let null = |expr: &&Expr| expr.constant().is_some_and(Datum::is_null);
        let kinds = exprs.filter(|expr| !null(expr)).map(|expr| self.of(expr));
        kinds.reduce(wider).unwrap_or(ColumnType::Text { chars_max: 0 })
    }

    fn of_aggregate(&self, aggregate: &Aggregate) -> ColumnType {
        match aggregate.what {
            What::Rows | What::Count => BIGINT,
            What::Min | What::Max => self.of(&aggregate.arg),
            What::Sum => match digits(self.number(&aggregate.arg)) {
                // Enough digits for the sum of 2^64 values.
                Some((whole, scale)) => decimal(whole.saturating_add(22), scale),
                None => ColumnType::Double,
            },
            What::Avg => match digits(self.number(&aggregate.arg)) {
                Some((whole, scale)) => decimal(whole, avg_scale(scale)),
                None => ColumnType::Double,
            },
        }
    }
}

fn of_datum(datum: &Datum) -> ColumnType {
    match datum {
        Datum::Null => ColumnType::Text { chars_max: 0 },
        Datum::Int(_) => BIGINT,
        // An integer of 2^63 or more is stored as a decimal, but its type is unsigned BIGINT.
        Datum::Dec(n) if n.scale() == 0 && u64::try_from(n.units()).is_ok_and(|n| n > i64::MAX as u64) => {
            ColumnType::UInt { bits: 64 }
        }
        Datum::Dec(n) => {
            let n = n.shown();
            ColumnType::Decimal { digits: n.digits(), scale: n.scale() }
        }
        Datum::Double(_) => ColumnType::Double,
        Datum::Text(text) => {
            ColumnType::Text { chars_max: u32::try_from(text.chars().count()).unwrap_or(u32::MAX) }
        }
        Datum::Bytes(bytes) => {
            ColumnType::Bytes { bytes_max: u32::try_from(bytes.len()).unwrap_or(u32::MAX) }
        }
    }
}

/// Maximum length of a value as text, in characters.
fn width(kind: ColumnType) -> u32 {
    match kind {
        ColumnType::Int { .. } | ColumnType::UInt { .. } => 20,
        ColumnType::Text { chars_max } => chars_max,
        ColumnType::Bytes { bytes_max } => bytes_max,
        ColumnType::Decimal { digits, .. } => u32::from(digits) + 2,
        ColumnType::Double | ColumnType::Float => 23,
        ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } => 20 + u32::from(digits),
        ColumnType::Date => 10,
        ColumnType::Time | ColumnType::PreciseTime { .. } => 8,
    }
}

/// The narrowest type that can hold the values of both `a` and `b`.
pub fn wider(a: ColumnType, b: ColumnType) -> ColumnType {
    use ColumnType::*;
    match (a, b) {
        (a, b) if a == b => a,
        (Int { .. }, Int { .. }) => BIGINT,
        (UInt { .. }, UInt { .. }) => UInt { bits: 64 },
        (Bytes { .. }, _) | (_, Bytes { .. }) => Bytes { bytes_max: width(a).max(width(b)) },
        (Text { .. }, _) | (_, Text { .. }) => Text { chars_max: width(a).max(width(b)) },
        (a, b) if is_moment(a) && is_moment(b) => {
            let digits = |kind| match kind {
                DateTime { digits } | Timestamp { digits } => digits,
                _ => 0,
            };
            DateTime { digits: digits(a).max(digits(b)) }
        }
        (a, b) if is_moment(a) || is_moment(b) => Text { chars_max: width(a).max(width(b)) },
        (Double | Float, _) | (_, Double | Float) => Double,
        _ => match (digits(a), digits(b)) {
            (Some((a_whole, a_scale)), Some((b_whole, b_scale))) => {
                decimal(a_whole.max(b_whole), a_scale.max(b_scale))
            }
            _ => Double,
        },
    }
}
