//! The value of an expression, and MySQL's conversions between types.
//!
//! An expression may have types that no column has. If a text is used as a number, its numeric prefix is
//! used. Without a collation, text is compared as under `utf8mb4_bin`.

use crate::collation::Collation;
use crate::key::padded;
use crate::value::{Decimal, Real, Value};
use std::borrow::Cow;
use std::cmp::Ordering;

#[derive(Debug, Clone)]
pub enum Datum<'a> {
    Null,
    Int(i64),
    Dec(Decimal),
    Double(f64),
    Text(Cow<'a, str>),
    Bytes(Cow<'a, [u8]>),
}

/// A number, in one of the three forms used for arithmetic.
#[derive(Debug, Clone, Copy)]
pub enum Number {
    Int(i64),
    Dec(Decimal),
    Double(f64),
}

/// How much of a text could be read as a number or a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fit {
    Whole,
    /// The text has extra characters after the number or date, or contains no number or date at all.
    Part,
}

impl<'a> Datum<'a> {
    #[inline]
    pub fn of(value: &'a Value) -> Datum<'a> {
        match value {
            Value::Null => Datum::Null,
            Value::Int(n) => Datum::Int(*n),
            Value::UInt(n) => Datum::Dec(Decimal::from(*n)),
            Value::Dec(n) => Datum::Dec(*n),
            Value::Double(n) => Datum::Double(n.get()),
            Value::Text(text) => Datum::Text(Cow::Borrowed(text)),
            Value::Bytes(bytes) => Datum::Bytes(Cow::Borrowed(bytes)),
        }
    }

    /// Converts an unsigned integer to a `Datum`.
    pub fn unsigned(n: u64) -> Datum<'a> {
        i64::try_from(n).map_or_else(|_| Datum::Dec(Decimal::from(n)), Datum::Int)
    }

    #[inline]
    pub fn text(text: impl Into<Cow<'a, str>>) -> Datum<'a> {
        Datum::Text(text.into())
    }

    pub fn truth(yes: bool) -> Datum<'a> {
        Datum::Int(yes.into())
    }

    /// Approximate memory, in bytes.
    pub fn bytes(&self) -> usize {
        size_of::<Datum>()
            + match self {
                Datum::Text(text) => text.len(),
                Datum::Bytes(bytes) => bytes.len(),
                _ => 0,
            }
    }

    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Datum::Null)
    }

    #[inline]
    pub fn into_owned(self) -> Datum<'static> {
        match self {
            Datum::Null => Datum::Null,
            Datum::Int(n) => Datum::Int(n),
            Datum::Dec(n) => Datum::Dec(n),
            Datum::Double(n) => Datum::Double(n),
            Datum::Text(text) => Datum::Text(Cow::Owned(text.into_owned())),
            Datum::Bytes(bytes) => Datum::Bytes(Cow::Owned(bytes.into_owned())),
        }
    }

    /// Rounds a decimal to its displayed digits. Other values are returned unchanged.
    #[inline]
    pub fn shown(&self) -> Cow<'_, Datum<'a>> {
        match self {
            Datum::Dec(n) if n.hides() => Cow::Owned(Datum::Dec(n.shown())),
            other => Cow::Borrowed(other),
        }
    }

    /// Converts to the value of a cell.
    #[inline]
    pub fn into_value(self) -> Value {
        match self {
            Datum::Null => Value::Null,
            Datum::Int(n) => Value::Int(n),
            Datum::Dec(n) => Value::Dec(n.shown()),
            Datum::Double(n) => Real::new(n).map_or(Value::Null, Value::Double),
            Datum::Text(text) => Value::Text(text.into_owned()),
            Datum::Bytes(bytes) => Value::Bytes(bytes.into_owned()),
        }
    }

    /// Converts to text; `None` for NULL.
    pub fn to_text(&self) -> Option<Cow<'_, str>> {
        Some(match self {
            Datum::Null => return None,
            Datum::Int(n) => Cow::Owned(n.to_string()),
            Datum::Dec(n) => Cow::Owned(n.to_string()),
            Datum::Double(n) => Cow::Owned(double(*n)),
            Datum::Text(text) => Cow::Borrowed(text),
            Datum::Bytes(bytes) => String::from_utf8_lossy(bytes),
        })
    }

    /// Converts to bytes; `None` for NULL.
    pub fn to_bytes(&self) -> Option<Cow<'_, [u8]>> {
        match self {
            Datum::Bytes(bytes) => Some(Cow::Borrowed(bytes)),
            other => other.to_text().map(|text| match text {
                Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
                Cow::Owned(text) => Cow::Owned(text.into_bytes()),
            }),
        }
    }

    /// Converts to a number, and reports whether the whole value was numeric; `None` for NULL. Text becomes a
    /// floating-point number.
    pub fn to_number(&self) -> Option<(Number, Fit)> {
        Some(match self {
            Datum::Null => return None,
            Datum::Int(n) => (Number::Int(*n), Fit::Whole),
            Datum::Dec(n) => (Number::Dec(*n), Fit::Whole),
            Datum::Double(n) => (Number::Double(*n), Fit::Whole),
            Datum::Text(text) => {
                let (n, fit) = leading_number(text);
                (Number::Double(n), fit)
            }
            Datum::Bytes(bytes) => {
                let (n, fit) = leading_number(&String::from_utf8_lossy(bytes));
                (Number::Double(n), fit)
            }
        })
    }

    /// Compares two values as MySQL does. A text compared with a number is first converted to a number. Returns
    /// `None` if either value is NULL. [`Fit::Part`] means that a converted text was not fully numeric.
    #[inline]
    pub fn compare(&self, other: &Datum) -> Option<(Ordering, Fit)> {
        use Datum::{Bytes, Int, Null, Text};
        Some(match (self, other) {
            (Null, _) | (_, Null) => return None,
            (Int(a), Int(b)) => (a.cmp(b), Fit::Whole),
            (Text(a), Text(b)) => (padded(a).as_bytes().cmp(padded(b).as_bytes()), Fit::Whole),
            (Text(a), Bytes(b)) => (a.as_bytes().cmp(b), Fit::Whole),
            (Bytes(a), Text(b)) => ((**a).cmp(b.as_bytes()), Fit::Whole),
            (Bytes(a), Bytes(b)) => (a.cmp(b), Fit::Whole),
            (a, b) => {
                // If the text is a plain number, compare exact values. Floating point cannot distinguish large integers.
                if let (Some(a), Some(b)) = (a.exact(), b.exact()) {
                    return Some((a.cmp(&b), Fit::Whole));
                }
                let ((a, fit_a), (b, fit_b)) = (a.to_number()?, b.to_number()?);
                let fit = if fit_a == Fit::Whole { fit_b } else { fit_a };
                (a.to_f64().partial_cmp(&b.to_f64()).unwrap_or(Ordering::Equal), fit)
            }
        })
    }

    /// Like [`compare`](Datum::compare), but compares two texts by a collation.
    #[inline]
    pub fn compare_as(&self, other: &Datum, collation: Collation) -> Option<(Ordering, Fit)> {
        match (self, other) {
            (Datum::Text(a), Datum::Text(b)) => Some((collation.compare(a, b), Fit::Whole)),
            _ => self.compare(other),
        }
    }

    /// Returns the exact number for an integer, a decimal, or a text that contains only such a number.
    pub fn exact(&self) -> Option<Decimal> {
        match self {
            Datum::Int(n) => Some(Decimal::from(*n)),
            Datum::Dec(n) => Some(*n),
            Datum::Text(text) => Decimal::parse(text.trim_matches(' ')),
            Datum::Bytes(bytes) => Decimal::parse(std::str::from_utf8(bytes).ok()?.trim_matches(' ')),
            Datum::Null | Datum::Double(_) => None,
        }
    }

    /// Returns whether the value is true in a condition; `None` for NULL.
    #[inline]
    pub fn is_true(&self) -> Option<bool> {
        match self {
            Datum::Null => None,
            Datum::Int(n) => Some(*n != 0),
            Datum::Dec(n) => Some(!n.is_zero()),
            other => other.to_number().map(|(n, _)| n.to_f64() != 0.0),
        }
    }

    /// Like [`push_sortable`](Datum::push_sortable), but orders a text by a collation.
    #[inline]
    pub fn push_sortable_as(&self, out: &mut Vec<u8>, collation: Collation) {
        match self {
            Datum::Text(text) => collation.push_key(out, text),
            other => other.push_sortable(out),
        }
    }

    /// Appends an encoding for sorting and grouping. For values of the same type, byte order matches value order.
    #[inline]
    pub fn push_sortable(&self, out: &mut Vec<u8>) {
        match self {
            Datum::Null => crate::key::push(out, &Value::Null),
            Datum::Int(n) => crate::key::push(out, &Value::Int(*n)),
            Datum::Text(text) => crate::key::push_text(out, text),
            Datum::Bytes(bytes) => crate::key::push_bytes(out, bytes),
            Datum::Dec(n) => {
                out.push(NUMBER);
                n.shown().push_sortable(out);
            }
            Datum::Double(n) => {
                let bits = (if *n == 0.0 { 0.0 } else { *n }).to_bits();
                let ordered = if bits >> 63 == 1 { !bits } else { bits | 1 << 63 };
                out.push(NUMBER);
                out.extend_from_slice(&ordered.to_be_bytes());
            }
        }
    }
}

/// Tag for decimals and doubles in the sortable encoding. It is greater than all type tags used in keys.
const NUMBER: u8 = 8;

impl Number {
    #[inline]
    pub fn to_f64(self) -> f64 {
        match self {
            Number::Int(n) => n as f64,
            Number::Dec(n) => n.to_f64(),
            Number::Double(n) => n,
        }
    }

    /// The exact number; `None` for a floating-point number.
    pub fn to_decimal(self) -> Option<Decimal> {
        match self {
            Number::Int(n) => Some(Decimal::from(n)),
            Number::Dec(n) => Some(n),
            Number::Double(_) => None,
        }
    }

    /// Rounds to an integer, half away from zero (for a double, half to even, as in MySQL). `None` if it does not fit
    /// 64 bits.
    pub fn to_i64(self) -> Option<i64> {
        match self {
            Number::Int(n) => Some(n),
            Number::Dec(n) => n.to_i64(),
            Number::Double(n) => {
                let n = n.round_ties_even();
                // The range excludes 2^63, which is exact as an `f64` but does not fit an `i64`.
                (-9_223_372_036_854_775_808.0..9_223_372_036_854_775_808.0).contains(&n).then_some(n as i64)
            }
        }
    }
}

impl From<Number> for Datum<'_> {
    fn from(n: Number) -> Self {
        match n {
            Number::Int(n) => Datum::Int(n),
            Number::Dec(n) => Datum::Dec(n),
            Number::Double(n) => Datum::Double(n),
        }
    }
}

/// Parses the number at the start of a text, skipping leading blanks. Returns 0 if there is no number.
pub fn leading_number(text: &str) -> (f64, Fit) {
    let (number, rest) = split_number(text);
    let n = number.parse::<f64>().unwrap_or(0.0).clamp(f64::MIN, f64::MAX);
    let whole = !number.is_empty() && rest.trim_end_matches([' ', '\t', '\n', '\r']).is_empty();
    (n, if whole { Fit::Whole } else { Fit::Part })
}

/// Like [`leading_number`], but exact. `None` if the number is too large for a decimal.
pub fn leading_decimal(text: &str) -> Option<Decimal> {
    let number = split_number(text).0;
    let (digits, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let exact = Decimal::parse(digits).zip(exponent.parse::<i16>().ok()).and_then(|(n, exponent)| {
        let scale = i32::from(n.scale()) - i32::from(exponent);
        (scale <= 30).then(|| n.shifted(exponent.into(), scale.max(0) as u8))?
    });
    exact.or_else(|| {
        [30, 18, 0].into_iter().find_map(|scale| Decimal::of_double(leading_number(text).0, scale))
    })
}

/// Splits a text into the number at its start, without leading blanks, and the rest.
fn split_number(text: &str) -> (&str, &str) {
    let text = text.trim_start_matches([' ', '\t', '\n', '\r']);
    let bytes = text.as_bytes();
    let digits = |mut at: usize| {
        while bytes.get(at).is_some_and(u8::is_ascii_digit) {
            at += 1;
        }
        at
    };
    let begin = usize::from(matches!(bytes.first(), Some(b'-' | b'+')));
    let mut end = digits(begin);
    let mut any = end > begin;
    if bytes.get(end) == Some(&b'.') {
        let fraction = digits(end + 1);
        any |= fraction > end + 1;
        end = if any { fraction } else { end };
    }
    if !any {
        return ("", text);
    }
    if matches!(bytes.get(end), Some(b'e' | b'E')) {
        let sign = usize::from(matches!(bytes.get(end + 1), Some(b'-' | b'+')));
        let exponent = digits(end + 1 + sign);
        if exponent > end + 1 + sign {
            end = exponent;
        }
    }
    text.split_at(end)
}

/// Formats a floating-point number as MySQL does: with the fewest digits that parse back to the same number.
/// Uses an exponent if the number has more than 15 places before or after the point.
pub fn double(n: f64) -> String {
    if n == 0.0 {
        return if n.is_sign_negative() { "-0".into() } else { "0".into() };
    }
    let scientific = format!("{n:e}");
    let (digits, exponent) = scientific.split_once('e').expect("the format has an exponent");
    let exponent: i32 = exponent.parse().expect("the format's exponent is a number");
    if (-15..15).contains(&exponent) {
        return n.to_string();
    }
    format!("{digits}e{exponent}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn doubles_are_written_as_mysql_writes_them() {
        let cases = [
            (1e14, "100000000000000"),
            (1e15, "1e15"),
            (123_456_789_012_345_678.0, "1.2345678901234568e17"),
            (0.1 + 0.2, "0.30000000000000004"),
            (1e-15, "0.000000000000001"),
            (1e-16, "1e-16"),
            (1.5e300, "1.5e300"),
            (-1e16, "-1e16"),
            (2.0, "2"),
            (0.0, "0"),
        ];
        for (n, want) in cases {
            assert_eq!(double(n), want);
        }
    }

    #[test]
    fn a_text_is_a_number_as_far_as_it_is_one() {
        let cases = [
            ("12", 12.0, Fit::Whole),
            (" 12 ", 12.0, Fit::Whole),
            ("12x", 12.0, Fit::Part),
            ("-1.5e1", -15.0, Fit::Whole),
            ("1e", 1.0, Fit::Part),
            ("1.e2", 100.0, Fit::Whole),
            (".5", 0.5, Fit::Whole),
            (".", 0.0, Fit::Part),
            ("", 0.0, Fit::Part),
            ("x", 0.0, Fit::Part),
        ];
        for (text, want, fit) in cases {
            assert_eq!(leading_number(text), (want, fit), "{text:?}");
        }
    }

    #[test]
    fn large_integers_are_told_apart_from_texts() {
        let (a, b) = (Datum::Int(9_007_199_254_740_993), Datum::text("9007199254740992"));
        assert_eq!(a.compare(&b).map(|(order, _)| order), Some(Ordering::Greater));
    }

    proptest! {
        #[test]
        fn sortable_doubles_are_sorted(a in -1e20..1e20_f64, b in -1e20..1e20_f64) {
            let (mut x, mut y) = (Vec::new(), Vec::new());
            Datum::Double(a).push_sortable(&mut x);
            Datum::Double(b).push_sortable(&mut y);
            prop_assert_eq!(x.cmp(&y), a.partial_cmp(&b).expect("no NaN"));
        }

        #[test]
        fn a_double_reads_as_itself(n in proptest::num::f64::NORMAL) {
            prop_assert_eq!(double(n).parse::<f64>().ok(), Some(n));
        }

        #[test]
        fn no_text_panics(text in ".{0,20}") {
            let _ = leading_number(&text);
            let _ = Decimal::parse(&text);
        }
    }
}
