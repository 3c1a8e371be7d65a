//! Floating-point numbers that are shown or compared with fewer digits than they have.

use plait_store::convert::round_fraction;
use plait_store::value::datum::double;

/// MySQL shows this many digits of a FLOAT.
pub const FLOAT_DIGITS: u8 = 6;
pub const DOUBLE_DIGITS: u8 = 17;

fn rounded(n: f64, digits: u8) -> f64 {
    format!("{n:.0$e}", usize::from(digits - 1)).parse().ok().filter(|it: &f64| it.is_finite()).unwrap_or(n)
}

/// The text that MySQL shows for a FLOAT.
pub fn float_text(n: f32) -> String {
    double(rounded(n.into(), FLOAT_DIGITS))
}

/// A text with as many of `digits` digits as fit. It is too long only if not even one does.
pub fn fitted(n: f64, digits: u8, chars_max: usize) -> String {
    let each = (1..=digits).rev().map(|digits| rounded(n, digits));
    let mut texts = each.flat_map(|n| [double(n), format!("{n:e}")]);
    texts.find(|text| text.len() <= chars_max).unwrap_or_else(|| double(n))
}

/// Returns whether two numbers differ by less than half a unit of the last of `scale` digits after the point.
pub fn are_near(a: f64, b: f64, scale: u8) -> bool {
    (a - b).abs() < 5.0 / 10_f64.powi(i32::from(scale) + 1)
}

/// The value of a DOUBLE with this scale that is [near](are_near) `n`. Halfway between two there may be none, and `n` stays.
pub fn snapped(n: f64, scale: u8) -> f64 {
    let nearest = round_fraction(n, scale);
    if are_near(n, nearest, scale) {
        return nearest;
    }

    let opposite = round_fraction(n + (n - nearest), scale);
    if are_near(n, opposite, scale) { opposite } else { n }
}
