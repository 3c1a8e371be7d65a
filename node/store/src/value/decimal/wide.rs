//! The arithmetic of decimals whose units do not fit 128 bits. It allocates, so it is used only where that of `i128` fails.
//!
//! Invariant: a number has at most 65 digits before the point, and 67 in all. As in MySQL, a result that is too long
//! loses digits after the point first.

use super::{DIGITS_MAX, Decimal, SCALE_MAX};
use num_bigint::BigInt;
use std::cmp::Ordering;

/// Size of the units, in bytes, and the number of digits that always fit into them.
pub const BYTES: usize = 28;
const ALL_DIGITS: u32 = 67;

fn power(exponent: impl Into<u32>) -> BigInt {
    BigInt::from(10).pow(exponent.into())
}

fn units(n: Decimal) -> BigInt {
    BigInt::from_signed_bytes_le(&n.bytes)
}

/// The units of both numbers at their common scale, and that scale.
fn aligned(a: Decimal, b: Decimal) -> (BigInt, BigInt, u8) {
    let scale = a.scale.max(b.scale);
    (units(a) * power(scale - a.scale), units(b) * power(scale - b.scale), scale)
}

/// Drops the last digits, and rounds half away from zero.
fn rounded(units: BigInt, digits: u32) -> BigInt {
    let half = power(digits) / 2;
    (if units < BigInt::ZERO { units - half } else { units + half }) / power(digits)
}

/// The caller has made sure that the units fit.
fn packed(units: &BigInt, scale: u8, shown: u8) -> Decimal {
    let (mut bytes, own) =
        ([if *units < BigInt::ZERO { 0xff } else { 0 }; BYTES], units.to_signed_bytes_le());
    bytes[..own.len()].copy_from_slice(&own);
    Decimal { bytes, scale, shown: shown.min(scale) }
}

/// The decimal that is nearest to `units / 10^scale`; `None` if it has too many digits before the point.
fn fitted(units: BigInt, scale: u8, shown: u8) -> Option<Decimal> {
    let digits = units.magnitude().to_string().len() as u32;
    let dropped = digits.saturating_sub(ALL_DIGITS).max(scale.saturating_sub(SCALE_MAX).into());
    let fits = digits <= u32::from(DIGITS_MAX) + u32::from(scale);
    fits.then(|| packed(&rounded(units, dropped), scale - dropped as u8, shown))
}

/// The digits of the units, without a sign.
pub fn text(n: Decimal) -> String {
    units(n).magnitude().to_string()
}

pub fn nines(digits: u8, scale: u8) -> Decimal {
    packed(&(power(digits.min(DIGITS_MAX)) - 1), scale, scale)
}

/// Joins the digits before and after the point. With `up`, the last one is rounded up.
pub fn parse(whole: &str, fraction: &str, up: bool) -> Option<Decimal> {
    let whole = Some(whole.trim_start_matches('0')).filter(|whole| whole.len() <= DIGITS_MAX.into())?;
    let scale = fraction.len() as u8;
    fitted(format!("0{whole}{fraction}").parse::<BigInt>().ok()? + u8::from(up), scale, scale)
}

/// The number whose units are those of `n` times `10^up`; `None` unless it fits with that scale.
pub fn shifted(n: Decimal, up: i32, scale: u8) -> Option<Decimal> {
    let by = up.unsigned_abs().min(2 * ALL_DIGITS);
    let units = if up >= 0 { units(n) * power(by) } else { rounded(units(n), by) };
    fitted(units, scale, scale).filter(|n| n.scale == scale)
}

/// The floor, and the units of the rest.
pub fn split(n: Decimal) -> (Decimal, i128) {
    let (units, unit) = (units(n), power(n.scale));
    let rest = (&units % &unit + &unit) % &unit;
    (packed(&((units - &rest) / unit), 0, 0), rest.try_into().expect("it has 30 digits at most"))
}

pub fn neg(n: Decimal) -> Decimal {
    packed(&-units(n), n.scale, n.shown)
}

pub fn compare(a: Decimal, b: Decimal) -> Ordering {
    let (a, b, _) = aligned(a, b);
    a.cmp(&b)
}

pub fn add(one: Decimal, other: Decimal) -> Option<Decimal> {
    let (a, b, scale) = aligned(one, other);
    fitted(a + b, scale, one.shown.max(other.shown))
}

pub fn mul(a: Decimal, b: Decimal) -> Option<Decimal> {
    fitted(units(a) * units(b), a.scale + b.scale, a.shown + b.shown)
}

/// The quotient, cut off at `scale` digits after the point.
pub fn div(a: Decimal, b: Decimal, scale: u8, shown: u8) -> Option<Decimal> {
    let (a, b, _) = aligned(a, b);
    // If all digits are shown, one more decides how the last is rounded.
    let scale = scale + u8::from(shown == SCALE_MAX);
    fitted(a * power(scale) / b, scale, shown)
}

pub fn div_whole(a: Decimal, b: Decimal) -> Option<i128> {
    let (a, b, _) = aligned(a, b);
    (a / b).try_into().ok()
}

pub fn rem(one: Decimal, other: Decimal) -> Option<Decimal> {
    let (a, b, scale) = aligned(one, other);
    fitted(a % b, scale, one.shown.max(other.shown))
}
