//! Exact decimal numbers, as MySQL uses them for DECIMAL columns, averages and literals with a point.
//!
//! A number is `units / 10^scale`. Sums, products and comparisons are exact. A quotient shows four digits more than its
//! dividend (MySQL's `div_precision_increment`). It is calculated with more digits, in MySQL's groups of nine, and the
//! rest is truncated. So `1/3*3` is 0.999999999, which is shown with four digits, as 1.0000.
//! Nearly all numbers have units that fit 128 bits. Not here: the slower arithmetic of the others (`wide`).

mod wide;

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

/// Maximum precision of a column, and maximum number of digits before the point. MySQL has the same limit.
pub const DIGITS_MAX: u8 = 65;
/// Maximum number of digits after the point. MySQL has the same limit.
pub const SCALE_MAX: u8 = 30;
/// A quotient shows `QUOTIENT_DIGITS` more digits after the point than its dividend.
const QUOTIENT_DIGITS: u8 = 4;
/// Number of decimal digits that MySQL stores in one word.
const GROUP: u8 = 9;

#[derive(Debug, Clone, Copy)]
pub struct Decimal {
    /// The unscaled value in two's complement, lowest byte first. A larger or aligned type would make every cell larger.
    bytes: [u8; wide::BYTES],
    scale: u8,
    /// Number of digits after the point that are shown, at most `scale`. The hidden digits only make later
    /// calculations more precise.
    shown: u8,
}

#[inline]
const fn power(n: u8) -> Option<i128> {
    const POWERS: [i128; 39] = {
        let (mut all, mut at) = ([1; 39], 1);
        while at < all.len() {
            all[at] = all[at - 1] * 10;
            at += 1;
        }
        all
    };
    if (n as usize) < POWERS.len() { Some(POWERS[n as usize]) } else { None }
}

/// `units / by`, rounded half away from zero.
fn divided(units: i128, by: i128) -> i128 {
    let (quotient, rest) = (units / by, units % by);
    let away = rest.unsigned_abs() >= by.unsigned_abs().div_ceil(2);
    if !away {
        quotient
    } else if (units < 0) == (by < 0) {
        quotient + 1
    } else {
        quotient - 1
    }
}

#[allow(clippy::should_implement_trait, reason = "each says with `None` that its result does not fit")]
impl Decimal {
    #[inline]
    pub fn new(units: i128, scale: u8) -> Decimal {
        assert!(scale <= SCALE_MAX, "a decimal has at most {SCALE_MAX} digits behind the point");
        Decimal::of(units, scale, scale)
    }

    #[inline]
    fn of(units: i128, scale: u8, shown: u8) -> Decimal {
        let mut bytes = [(units >> 127) as u8; wide::BYTES];
        bytes[..16].copy_from_slice(&units.to_le_bytes());
        Decimal { bytes, scale, shown }
    }

    #[inline]
    pub fn scale(&self) -> u8 {
        self.scale
    }

    /// Returns whether the number has more digits than it displays.
    #[inline]
    pub fn hides(&self) -> bool {
        self.shown < self.scale
    }

    /// Rounds the number to its displayed digits.
    #[inline]
    pub fn shown(self) -> Decimal {
        if self.hides() { self.round(self.shown) } else { self }
    }

    /// The same number, with all digits shown.
    pub fn whole_shown(self) -> Decimal {
        Decimal { shown: self.scale, ..self }
    }

    /// Returns the same number, set to display `scale` digits after the point.
    pub fn showing(self, scale: u8) -> Decimal {
        if self.scale > scale { Decimal { shown: scale, ..self } } else { self.round(scale) }
    }

    /// Converts a double to a decimal; `None` if it does not fit. Takes the shortest decimal that parses back to
    /// `n`. Then rounds to `scale` digits after the point, half away from zero.
    pub fn of_double(n: f64, scale: u8) -> Option<Decimal> {
        let text = format!("{n:e}");
        let (digits, exponent) = text.split_once('e')?;
        let exponent: i32 = exponent.parse().ok()?;
        let digits = Decimal::parse(digits)?;
        let scale = scale.min(SCALE_MAX);
        digits.shifted(exponent, scale)
    }

    /// The number times `10^exponent`, rounded to `scale` digits after the point; `None` if that does not fit.
    pub fn shifted(self, exponent: i32, scale: u8) -> Option<Decimal> {
        let up = exponent + i32::from(scale) - i32::from(self.scale);
        let by = u8::try_from(up.unsigned_abs()).ok().and_then(power);
        let units = self.units().zip(by).and_then(|(units, by)| match up >= 0 {
            true => units.checked_mul(by),
            false => Some(divided(units, by)),
        });
        units.map(|units| Decimal::new(units, scale)).or_else(|| wide::shifted(self, up, scale))
    }

    /// The largest number of the type `DECIMAL(digits, scale)`.
    pub fn largest(digits: u8, scale: u8) -> Decimal {
        power(digits).map_or_else(|| wide::nines(digits, scale), |most| Decimal::new(most - 1, scale))
    }

    /// Returns whether the units have at most this many digits.
    #[inline]
    pub fn has_at_most(self, digits: u8) -> bool {
        match self.units() {
            Some(units) => power(digits).is_none_or(|most| units.unsigned_abs() < most.unsigned_abs()),
            None => self.abs() <= wide::nines(digits, self.scale),
        }
    }

    pub fn is_negative(&self) -> bool {
        self.bytes[wide::BYTES - 1] >= 0x80
    }

    pub fn is_zero(&self) -> bool {
        self.units() == Some(0)
    }

    /// Number of digits as MySQL counts them: without leading zeros, but with all digits after the point.
    pub fn digits(&self) -> u8 {
        let digits = match self.units() {
            Some(units) => units.unsigned_abs().checked_ilog10().map_or(1, |log| log as u8 + 1),
            None => wide::text(*self).len() as u8,
        };
        digits.max(self.scale + 1)
    }

    /// Parses `[+-]digits[.digits]` and nothing else, rounded to 30 digits after the point. `None` if the text has
    /// another form or the number is too large.
    pub fn parse(text: &str) -> Option<Decimal> {
        let (negative, digits) = match text.as_bytes().first()? {
            b'-' => (true, &text[1..]),
            b'+' => (false, &text[1..]),
            _ => (false, text),
        };
        let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
        if whole.is_empty() && fraction.is_empty() {
            return None;
        }
        if !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let kept = &fraction[..fraction.len().min(SCALE_MAX.into())];
        let up = fraction.as_bytes().get(kept.len()).is_some_and(|digit| *digit >= b'5');
        let mut digits = whole.bytes().chain(kept.bytes());
        let units =
            digits.try_fold(0_i128, |units, digit| units.checked_mul(10)?.checked_add((digit - b'0').into()));
        let n = match units.and_then(|units| units.checked_add(up.into())) {
            Some(units) => Decimal::new(units, kept.len() as u8),
            None => wide::parse(whole, kept, up)?,
        };
        Some(if negative { n.neg() } else { n })
    }

    /// Converts both numbers to a common scale. Returns their unscaled values and that scale, or `None` on
    /// overflow.
    #[inline]
    fn aligned(self, other: Decimal) -> Option<(i128, i128, u8)> {
        // Multiplying large numbers is slow, and the scales are usually equal.
        if self.scale == other.scale {
            return Some((self.units()?, other.units()?, self.scale));
        }
        let scale = self.scale.max(other.scale);
        let up = |n: Decimal| n.units()?.checked_mul(power(scale - n.scale)?);
        Some((up(self)?, up(other)?, scale))
    }

    /// Applies the operation `of` to the two numbers. On overflow, rounds them to their displayed digits and
    /// retries.
    fn with(self, other: Decimal, of: impl Fn(Decimal, Decimal) -> Option<Decimal>) -> Option<Decimal> {
        of(self, other).or_else(|| of(self.shown(), other.shown()))
    }

    /// The sum; `None` if it has more than 65 digits before the point. The same holds for the other operations.
    pub fn add(self, other: Decimal) -> Option<Decimal> {
        self.narrow_add(other).or_else(|| wide::add(self, other))
    }

    /// Like [`add`](Decimal::add), but the units of each step must fit 128 bits, as in version 1 of the rules.
    pub fn narrow_add(self, other: Decimal) -> Option<Decimal> {
        self.with(other, |one, other| {
            let (a, b, scale) = one.aligned(other)?;
            Some(Decimal::of(a.checked_add(b)?, scale, one.shown.max(other.shown)))
        })
    }

    pub fn sub(self, other: Decimal) -> Option<Decimal> {
        self.add(other.neg())
    }

    pub fn mul(self, other: Decimal) -> Option<Decimal> {
        self.product(other).or_else(|| wide::mul(self, other))
    }

    /// See [`narrow_add`](Decimal::narrow_add).
    pub fn narrow_mul(self, other: Decimal) -> Option<Decimal> {
        self.with(other, Decimal::product)
    }

    fn product(self, other: Decimal) -> Option<Decimal> {
        let units = self.units()?.checked_mul(other.units()?)?;
        let (all, shown) = (self.scale + other.scale, (self.shown + other.shown).min(SCALE_MAX));
        let scale = all.min(SCALE_MAX);
        Some(Decimal::of(divided(units, power(all - scale)?), scale, shown))
    }

    /// Divides by a number that is not zero; `None` if the result does not fit.
    pub fn div(self, by: Decimal) -> Option<Decimal> {
        let (scale, shown) = self.quotient_scales(by);
        self.long(by, scale, shown)
            .filter(|n| n.scale == scale && shown < SCALE_MAX)
            .or_else(|| wide::div(self, by, scale, shown))
    }

    /// See [`narrow_add`](Decimal::narrow_add).
    pub fn narrow_div(self, by: Decimal) -> Option<Decimal> {
        let (scale, shown) = self.quotient_scales(by);
        self.long(by, scale, shown).or_else(|| self.shown().long(by.shown(), shown, shown))
    }

    /// The numbers of digits after the point that a quotient has, and that it shows.
    fn quotient_scales(self, by: Decimal) -> (u8, u8) {
        assert!(!by.is_zero(), "a division by zero is NULL and is not asked for");
        // The number of digits follows `do_div_mod` in MySQL's `decimal.c`.
        let full = |scale: u8| scale.div_ceil(GROUP) * GROUP;
        let (own, others) = (full(self.scale), full(by.scale));
        let more = QUOTIENT_DIGITS.saturating_sub(own - self.scale + others - by.scale);
        let scale = full(own + others + more).min(SCALE_MAX);
        let shown = (self.shown + QUOTIENT_DIGITS).min(SCALE_MAX);
        (scale.max(shown), shown)
    }

    /// Performs long division to `scale` digits after the point. If that would overflow, computes fewer digits,
    /// but at least `shown` digits.
    fn long(self, by: Decimal, scale: u8, shown: u8) -> Option<Decimal> {
        let (units, divisor) = (self.units()?, by.units()?);
        let (mut quotient, mut rest) = (units.checked_div(divisor)?, units % divisor);
        // Current scale of the quotient (number of digits after the point).
        let mut digits = self.scale as i16 - i16::from(by.scale);
        while digits < scale.into() {
            let next = || {
                let ten = rest.checked_mul(10)?;
                let quotient = quotient.checked_mul(10)?.checked_add(ten / divisor)?;
                Some((quotient, ten % divisor))
            };
            match next() {
                Some(next) => (quotient, rest) = next,
                None if digits >= shown.into() => break,
                None => return None,
            }
            digits += 1;
        }
        let scale = u8::try_from(digits).ok()?;
        match scale.checked_sub(SCALE_MAX) {
            None | Some(0) => Some(Decimal::of(quotient, scale, shown)),
            Some(over) => Some(Decimal::of(quotient / power(over)?, SCALE_MAX, shown)),
        }
    }

    /// The integer part of the quotient.
    pub fn div_whole(self, by: Decimal) -> Option<i128> {
        self.aligned(by).and_then(|(a, b, _)| a.checked_div(b)).or_else(|| wide::div_whole(self, by))
    }

    /// The remainder, with the sign of the dividend.
    pub fn rem(self, by: Decimal) -> Option<Decimal> {
        let Some((a, b, scale)) = self.aligned(by) else { return wide::rem(self, by) };
        Some(Decimal::of(a.wrapping_rem(b), scale, self.shown.max(by.shown)))
    }

    pub fn neg(self) -> Decimal {
        match self.units().and_then(i128::checked_neg) {
            Some(units) => Decimal::of(units, self.scale, self.shown),
            None => wide::neg(self),
        }
    }

    pub fn abs(self) -> Decimal {
        if self.is_negative() { self.neg() } else { self }
    }

    /// Rounds to exactly `scale` digits after the point, half away from zero. Returns the number unchanged if
    /// adding digits would overflow.
    pub fn round(self, scale: u8) -> Decimal {
        let scale = scale.min(SCALE_MAX);
        self.shifted(0, scale).unwrap_or(self)
    }

    /// Rounds to tens, hundreds and so on: `places` digits before the point become zero.
    pub fn round_left(self, places: u32) -> Decimal {
        let places = places.min(100) as i32;
        let rounded = self.round(0).shifted(-places, 0).and_then(|n| n.shifted(places, 0));
        rounded.unwrap_or(Decimal::new(0, 0))
    }

    /// The integer part. If that does not fit, the nearest `i128`.
    pub fn whole(self) -> i128 {
        match self.units() {
            Some(units) => units / self.unit(),
            None if self.is_negative() => -self.neg().floor(),
            None => self.floor(),
        }
    }

    /// Like [`floored`](Decimal::floored), as the nearest `i128`.
    pub fn floor(self) -> i128 {
        self.floored().units().unwrap_or(if self.is_negative() { i128::MIN } else { i128::MAX })
    }

    /// The largest integer that is not above the number.
    pub fn floored(self) -> Decimal {
        self.units()
            .map_or_else(|| wide::split(self).0, |units| Decimal::new(units.div_euclid(self.unit()), 0))
    }

    /// The units of the number 1.
    fn unit(self) -> i128 {
        power(self.scale).expect("a scale of 30 has a power of ten")
    }

    /// The nearest integer, half away from zero; `None` if it does not fit 64 bits.
    pub fn to_i64(self) -> Option<i64> {
        i64::try_from(self.round(0).units()?).ok()
    }

    /// The number as an integer; `None` if it has a fraction or does not fit.
    pub fn as_whole(self) -> Option<i128> {
        let (whole, rest) = self.split();
        whole.units().filter(|_| rest == 0)
    }

    /// The floor, and the units of the rest.
    fn split(self) -> (Decimal, i128) {
        let narrow = |units: i128| (self.floored(), units.rem_euclid(self.unit()));
        self.units().map_or_else(|| wide::split(self), narrow)
    }

    pub fn to_f64(self) -> f64 {
        if let (0, Some(units)) = (self.scale, self.units()) {
            return units as f64;
        }
        self.whole_shown().to_string().parse().unwrap_or(f64::NAN)
    }

    /// Appends the number as bytes with the same sort order: 16 for its floor, and 16 for the rest. If the floor is
    /// beyond those, they are all 0 or all 0xff, and the whole floor follows them.
    pub fn push_sortable(self, out: &mut Vec<u8>) {
        let ((whole, rest), floor) = (self.split(), self.floor());
        out.extend_from_slice(&((floor as u128) ^ (1 << 127)).to_be_bytes());
        if matches!(floor, i128::MIN | i128::MAX) {
            out.extend(whole.bytes.iter().rev());
        }
        out.extend_from_slice(&(rest * power(SCALE_MAX - self.scale).expect("30 has a power")).to_be_bytes());
    }

    /// Length of the [sortable](Decimal::push_sortable) number at the start of these bytes.
    pub fn sortable_length(bytes: &[u8]) -> usize {
        let is_wide = bytes.first_chunk().is_some_and(|floor| [[0; 16], [0xff; 16]].contains(floor));
        32 + usize::from(is_wide) * wide::BYTES
    }
}

impl Hash for Decimal {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let mut bytes = Vec::new();
        self.push_sortable(&mut bytes);
        bytes.hash(state);
    }
}

impl Decimal {
    /// The number multiplied by `10^scale`; `None` if that does not fit.
    #[inline]
    pub fn units(self) -> Option<i128> {
        let (low, high) = self.bytes.split_first_chunk()?;
        let units = i128::from_le_bytes(*low);
        (*high == [(units >> 127) as u8; wide::BYTES - 16]).then_some(units)
    }

    /// Length of [`to_bytes`](Decimal::to_bytes).
    pub(crate) const BYTES: usize = wide::BYTES;

    /// The units in two's complement, lowest byte first.
    pub(crate) fn to_bytes(self) -> [u8; wide::BYTES] {
        self.bytes
    }

    /// Inverse of [`to_bytes`](Decimal::to_bytes); `None` if no decimal has these bytes.
    pub(crate) fn from_bytes(bytes: &[u8], scale: u8) -> Option<Decimal> {
        let n = Decimal { bytes: bytes.try_into().ok()?, scale, shown: scale };
        (scale <= SCALE_MAX && n.units().is_none()).then(|| wide::shifted(n, 0, scale))?
    }

    /// Inverse of [`push_sortable`](Decimal::push_sortable), for a number with `scale` digits after the point.
    pub fn sorted(bytes: &[u8], scale: u8) -> Option<Decimal> {
        let (whole, rest) = bytes.split_last_chunk()?;
        let whole = match whole.split_first_chunk()? {
            (floor, []) => Decimal::new((u128::from_be_bytes(*floor) ^ (1 << 127)) as i128, 0),
            (_, all) => {
                let bytes = all.iter().rev().copied().collect::<Vec<_>>().try_into().ok()?;
                Decimal { bytes, scale: 0, shown: 0 }
            }
        };
        let rest = i128::from_be_bytes(*rest) / power(SCALE_MAX.checked_sub(scale)?)?;
        whole.add(Decimal::new(rest, scale)).filter(|n| n.scale == scale)
    }
}

impl From<i64> for Decimal {
    #[inline]
    fn from(n: i64) -> Decimal {
        Decimal::new(n.into(), 0)
    }
}

impl From<u64> for Decimal {
    fn from(n: u64) -> Decimal {
        Decimal::new(n.into(), 0)
    }
}

impl Ord for Decimal {
    #[inline]
    fn cmp(&self, other: &Decimal) -> Ordering {
        match self.aligned(*other) {
            Some((a, b, _)) => a.cmp(&b),
            None => wide::compare(*self, *other),
        }
    }
}

impl PartialOrd for Decimal {
    fn partial_cmp(&self, other: &Decimal) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Decimal {
    fn eq(&self, other: &Decimal) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Decimal {}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.shown();
        let (sign, scale) = (if shown.is_negative() { "-" } else { "" }, shown.scale);
        let Some(units) = shown.units().map(i128::unsigned_abs) else {
            let digits = wide::text(shown);
            let (whole, fraction) = digits.split_at(digits.len() - usize::from(scale));
            return write!(f, "{sign}{whole}{}{fraction}", if scale > 0 { "." } else { "" });
        };
        if scale == 0 {
            return write!(f, "{sign}{units}");
        }
        let by = 10_u128.pow(scale.into());
        write!(f, "{sign}{}.{:0width$}", units / by, units % by, width = scale.into())
    }
}

#[cfg(test)]
mod tests;
