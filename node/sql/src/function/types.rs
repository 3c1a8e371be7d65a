//! The rules for result types: of constants, arithmetic, casts, and expressions with several branches.

use super::{Arith, Target, Yielded};
use plait_store::{ColumnType, DIGITS_MAX, Datum, Form, SCALE_MAX, is_moment};

pub const BIGINT: ColumnType = ColumnType::Int { bits: 64 };
pub const UBIGINT: ColumnType = ColumnType::UInt { bits: 64 };

/// Number of digits before and after the point, if the type limits them.
pub fn digits(kind: ColumnType) -> Option<(u8, u8)> {
    match kind {
        ColumnType::Int { bits } | ColumnType::UInt { bits } => Some((if bits > 32 { 19 } else { 10 }, 0)),
        ColumnType::Decimal { digits, scale } => Some((digits.saturating_sub(scale), scale)),
        _ => None,
    }
}

pub fn decimal(whole: u8, scale: u8) -> ColumnType {
    let scale = scale.min(SCALE_MAX);
    ColumnType::Decimal { digits: whole.saturating_add(scale).min(DIGITS_MAX), scale }
}

/// Number of digits after the point of a quotient or an average.
pub fn avg_scale(scale: u8) -> u8 {
    scale.saturating_add(4).min(SCALE_MAX)
}

/// Returns whether values of this type are numbers.
pub fn is_number(kind: ColumnType) -> bool {
    use ColumnType::{Decimal, Double, Float, Int, UInt};
    matches!(kind, Int { .. } | UInt { .. } | Decimal { .. } | Double | Float)
}

/// The type that a value has in arithmetic. Text is treated as a double.
pub fn number(kind: ColumnType) -> ColumnType {
    if digits(kind).is_some() { kind } else { ColumnType::Double }
}

pub fn of_negate(kind: ColumnType) -> ColumnType {
    if matches!(kind, ColumnType::UInt { .. }) { BIGINT } else { number(kind) }
}

pub fn of_arith(how: Arith, a: ColumnType, b: ColumnType) -> ColumnType {
    let (Some((a_whole, a_scale)), Some((b_whole, b_scale))) = (digits(a), digits(b)) else {
        return if how == Arith::Whole { BIGINT } else { ColumnType::Double };
    };
    let unsigned = |kind| matches!(kind, ColumnType::UInt { .. });
    let integers = [a, b].iter().all(|kind| !matches!(kind, ColumnType::Decimal { .. }));
    match how {
        Arith::Div => decimal(a_whole.saturating_add(b_scale), avg_scale(a_scale)),
        // A remainder has the sign of the dividend.
        _ if integers && (unsigned(a) || (unsigned(b) && how != Arith::Rem)) => UBIGINT,
        Arith::Whole => BIGINT,
        _ if integers => BIGINT,
        Arith::Mul => decimal(a_whole.saturating_add(b_whole), a_scale.saturating_add(b_scale)),
        Arith::Rem => decimal(a_whole.max(b_whole), a_scale.max(b_scale)),
        Arith::Add | Arith::Sub => decimal(a_whole.max(b_whole).saturating_add(1), a_scale.max(b_scale)),
    }
}

/// The type of a cast of a value of type `inner`.
pub fn of_cast(target: Target, inner: ColumnType) -> Yielded {
    Yielded::from(match target {
        Target::Signed | Target::SameBits => BIGINT,
        Target::Unsigned => UBIGINT,
        Target::Fitted { .. } | Target::AllDigits { .. } => ColumnType::Text { chars_max: width(inner) },
        Target::Moment(kind)
        | Target::TimeOfText(kind)
        | Target::DateOrZero(kind)
        | Target::Today(kind)
        | Target::Instant(kind)
        | Target::Compared(kind) => kind,
        Target::Text { chars_max, .. } => ColumnType::Text { chars_max: chars_max.unwrap_or(width(inner)) },
        Target::Shown { width: zeros, .. } => ColumnType::Text { chars_max: width(inner).max(zeros.into()) },
        Target::Bytes { bytes_max } => {
            let each = if matches!(inner, ColumnType::Text { .. }) { 4 } else { 1 };
            ColumnType::Bytes { bytes_max: bytes_max.unwrap_or(width(inner).saturating_mul(each)) }
        }
        Target::Decimal { digits, scale } => ColumnType::Decimal { digits, scale },
        Target::Scale(scale) => decimal(digits(inner).map_or(DIGITS_MAX, |(whole, _)| whole), scale),
        Target::Double | Target::Widened | Target::Rounded(_) | Target::Snapped(_) | Target::Whole { .. } => {
            ColumnType::Double
        }
        Target::Float => ColumnType::Float,
        Target::Digits(kind) if kind.fraction() > 0 => decimal(14, kind.fraction()),
        Target::Digits(_) => BIGINT,
        Target::Year => return Yielded { kind: ColumnType::UInt { bits: 16 }, form: Form::Year },
        Target::Json { .. } | Target::JsonValue(_) => return Yielded::JSON,
        Target::JsonScalar { .. } => Yielded::JSON.kind,
    })
}

pub fn of_datum(datum: &Datum) -> ColumnType {
    match datum {
        Datum::Null => ColumnType::Text { chars_max: 0 },
        Datum::Int(_) => BIGINT,
        // An integer of 2^63 or more is stored as a decimal, but its type is unsigned BIGINT.
        Datum::Dec(n) if n.scale() == 0 && (1 << 63..1 << 64).contains(&n.whole()) => {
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
pub fn width(kind: ColumnType) -> u32 {
    match kind {
        ColumnType::Int { .. } | ColumnType::UInt { .. } => 20,
        ColumnType::Text { chars_max } => chars_max,
        ColumnType::Bytes { bytes_max } => bytes_max,
        ColumnType::Decimal { digits, .. } => u32::from(digits) + 2,
        ColumnType::Double | ColumnType::Float => 23,
        ColumnType::DateTime { digits } | ColumnType::Timestamp { digits } => 20 + u32::from(digits),
        ColumnType::Date => 10,
        ColumnType::Time => 10,
        ColumnType::PreciseTime { digits } => 11 + u32::from(digits),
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
        (a, b) if a.is_time() && b.is_time() => ColumnType::time(a.fraction().max(b.fraction())),
        (a, b) if is_moment(a) && is_moment(b) => DateTime { digits: a.fraction().max(b.fraction()) },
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
