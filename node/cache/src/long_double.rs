//! Numbers with the precision of C's `long double` on x86, for `INCRBYFLOAT` and `HINCRBYFLOAT`.
//!
//! Redis adds such numbers and shows 17 decimal places, so clients see the rounding: 1000.1 becomes
//! 1000.09999999999999998. A number is `mantissa * 2^exponent`, with a mantissa of at most 64 bits. Every
//! result is rounded to the nearest such number; ties round to even.

use num_bigint::{BigInt, BigUint, Sign};
use std::fmt;

const MANTISSA_BITS: u64 = 64;
/// Numbers of `2^POWER_MAX` or more are infinite. The smallest positive numbers are about `2^-POWER_MAX`.
const POWER_MAX: i64 = 16384;
/// Maximum length of a text that is accepted as a number.
const TEXT_MAX: usize = 5119;
/// Decimal places of the text form.
const PLACES: usize = 17;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LongDouble {
    Finite { mantissa: BigInt, exponent: i64 },
    Infinite,
}

/// `n / 2^bits`, rounded to the nearest integer; ties round to even.
fn shift_right(n: &BigUint, bits: u64) -> BigUint {
    let whole = n >> bits;
    let is_half = bits > 0 && n.bit(bits - 1);
    let has_more = n.trailing_zeros().is_some_and(|zeros| zeros + 1 < bits);
    if is_half && (has_more || whole.bit(0)) { whole + 1_u8 } else { whole }
}

impl LongDouble {
    fn rounded(number: BigInt, exponent: i64) -> LongDouble {
        let (sign, n) = number.into_parts();
        let extra = n.bits().saturating_sub(MANTISSA_BITS);
        let (n, exponent) = (shift_right(&n, extra), exponent + extra as i64);
        if n.bits() as i64 + exponent > POWER_MAX {
            return LongDouble::Infinite;
        }
        LongDouble::Finite { mantissa: BigInt::from_biguint(sign, n), exponent }
    }

    /// Reads a decimal number with an optional exponent, or `inf`.
    pub fn parse(text: &[u8]) -> Option<LongDouble> {
        let text = std::str::from_utf8(text).ok().filter(|text| text.len() <= TEXT_MAX)?;
        let (sign, plain) = match text.strip_prefix('-') {
            Some(plain) => (Sign::Minus, plain),
            None => (Sign::Plus, text.strip_prefix('+').unwrap_or(text)),
        };
        if plain.eq_ignore_ascii_case("inf") || plain.eq_ignore_ascii_case("infinity") {
            return Some(LongDouble::Infinite);
        }
        let (digits, power) = match plain.split_once(['e', 'E']) {
            Some((digits, power)) => (digits, power.parse::<i32>().ok()?),
            None => (plain, 0),
        };
        let (whole, part) = digits.split_once('.').unwrap_or((digits, ""));
        let digits = [whole, part].concat();
        if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let n = BigUint::parse_bytes(digits.as_bytes(), 10)?;
        if n == BigUint::ZERO {
            return Some(LongDouble::Finite { mantissa: BigInt::ZERO, exponent: 0 });
        }
        let power = i64::from(power) - part.len() as i64;
        if power.abs() > POWER_MAX {
            return None;
        }
        let ten = BigUint::from(10_u8).pow(power.unsigned_abs() as u32);
        let (n, exponent) = if power >= 0 {
            (n * ten, 0)
        } else {
            // The quotient has more bits than a mantissa. Its lowest bit is set if there is a remainder.
            let bits = ten.bits() + MANTISSA_BITS + 1;
            let n = n << bits;
            let quotient = &n / &ten;
            let is_exact = &quotient * &ten == n;
            (quotient << 1_u8 | BigUint::from(u8::from(!is_exact)), -(bits as i64) - 1)
        };
        let found = LongDouble::rounded(BigInt::from_biguint(sign, n), exponent);
        Some(found).filter(|found| matches!(found, LongDouble::Finite { .. }) && !found.is_too_small())
    }

    fn is_too_small(&self) -> bool {
        matches!(self, LongDouble::Finite { mantissa, exponent }
            if mantissa.bits() as i64 + exponent < -POWER_MAX - MANTISSA_BITS as i64)
    }

    /// The sum, if it is a finite number.
    pub fn plus(&self, other: &LongDouble) -> Option<LongDouble> {
        use LongDouble::Finite;
        let (Finite { mantissa: a, exponent: i }, Finite { mantissa: b, exponent: j }) = (self, other) else {
            return None;
        };
        let exponent = *i.min(j);
        let sum = (a << (i - exponent)) + (b << (j - exponent));
        Some(LongDouble::rounded(sum, exponent)).filter(|sum| *sum != LongDouble::Infinite)
    }
}

impl fmt::Display for LongDouble {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        let LongDouble::Finite { mantissa, exponent } = self else { return f.write_str("inf") };
        let n = mantissa.magnitude() * BigUint::from(10_u8).pow(PLACES as u32);
        let bits = exponent.unsigned_abs();
        let n = if *exponent < 0 { shift_right(&n, bits) } else { n << bits };
        if n != BigUint::ZERO && mantissa.sign() == Sign::Minus {
            f.write_str("-")?;
        }
        let digits = format!("{n:0>width$}", width = PLACES + 1);
        let (whole, part) = digits.split_at(digits.len() - PLACES);
        let part = part.trim_end_matches('0');
        f.write_str(whole)?;
        if part.is_empty() { Ok(()) } else { write!(f, ".{part}") }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn sum(a: &str, b: &str) -> String {
        let read = |text: &str| LongDouble::parse(text.as_bytes()).expect("it is a number");
        read(a).plus(&read(b)).map_or("infinite".to_owned(), |sum| sum.to_string())
    }

    /// The expected texts come from a Redis server on x86.
    #[test]
    fn it_rounds_as_redis_does() {
        for (a, b, expected) in [
            ("1000.1", "0", "1000.09999999999999998"),
            ("1000.1", "0.1", "1000.19999999999999996"),
            ("200.1", "0", "200.10000000000000001"),
            ("99.99", "0.1", "100.09"),
            ("1234567.89", "0", "1234567.88999999999998636"),
            ("1234567.89", "0.1", "1234567.99000000000000909"),
            ("1e40", "0.1", "9999999999999999999783686092270256259072"),
            ("1e-5", "0.1", "0.10001"),
            ("3.0e3", "200", "3200"),
            ("-0.5", ".5", "0"),
            ("-1e-30", "0", "0"),
            ("-1.", "-0.25", "-1.25"),
            ("1e4932", "1e4932", "infinite"),
            ("inf", "-inf", "infinite"),
        ] {
            assert_eq!(sum(a, b), expected, "{a} + {b}");
        }
        for text in ["", ".", "e5", "1e", "1e5000", "1e-5000", "1e99999999999", "nan", " 1", "1_0", "+-1"] {
            assert_eq!(LongDouble::parse(text.as_bytes()), None, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn it_adds_small_decimals_exactly(a in -9_999_999_i64..9_999_999, b in -9_999_999_i64..9_999_999) {
            // In units of a millionth, so that no rounding error reaches the 17th place.
            let text = |n: i64| format!("{n}e-6");
            let exact = (a + b) as f64 / 1e6;
            prop_assert_eq!(sum(&text(a), &text(b)), exact.to_string());
        }
    }
}
