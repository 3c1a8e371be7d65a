//! Integers of 1 to 64 bits that begin at any bit of a string. Their highest bit comes first.

use crate::args::{is, maybe_int};
use crate::fail::Fail;
use crate::value::Blob;

/// The type of an integer, such as `u8` or `i16`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Field {
    pub signed: bool,
    /// Number of bits.
    pub width: u32,
}

/// What happens to a number that doesn't fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overflow {
    /// The lowest bits of the number are stored.
    Wrap,
    /// The nearest number that fits is stored.
    Saturate,
    /// Nothing is stored.
    Refuse,
}

impl Overflow {
    pub fn read(word: &[u8]) -> Result<Overflow, Fail> {
        match word {
            _ if is(word, "wrap") => Ok(Overflow::Wrap),
            _ if is(word, "sat") => Ok(Overflow::Saturate),
            _ if is(word, "fail") => Ok(Overflow::Refuse),
            _ => Err(Fail::new("ERR Invalid OVERFLOW type specified")),
        }
    }
}

/// Width of the *window*: the integer that holds a field and its neighbouring bits during a change.
const WINDOW_BITS: u32 = u128::BITS;

impl Field {
    /// Parses a field type such as `i16`. `u64` is refused, because integers in answers are signed.
    pub fn read(word: &[u8]) -> Result<Field, Fail> {
        let found = match word {
            [b'i', width @ ..] => maybe_int(width).map(|width| (true, width, 64)),
            [b'u', width @ ..] => maybe_int(width).map(|width| (false, width, 63)),
            _ => None,
        };
        let known = found.filter(|(_, width, max)| (1..=*max).contains(width));
        known.map(|(signed, width, _)| Field { signed, width: width as u32 }).ok_or(Fail::new(
            "ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
        ))
    }

    /// Reads bytes as one integer, starting with the byte that contains bit `at`. Also returns the position of
    /// the field's lowest bit in that integer.
    fn window(self, bytes: &[u8], at: usize) -> (u128, u32) {
        let mut window = [0; WINDOW_BITS as usize / 8];
        let rest = bytes.get(at / 8..).unwrap_or_default();
        let length = rest.len().min(window.len());
        window[..length].copy_from_slice(&rest[..length]);
        (u128::from_be_bytes(window), WINDOW_BITS - (at % 8) as u32 - self.width)
    }

    fn mask(self) -> u128 {
        (1 << self.width) - 1
    }

    /// Converts the field's bits to a number. Higher bits are ignored.
    fn number(self, bits: u128) -> i128 {
        let bits = bits & self.mask();
        let is_negative = self.signed && bits >> (self.width - 1) == 1;
        bits as i128 - if is_negative { 1 << self.width } else { 0 }
    }

    /// The integer at bit `at`. Bits past the end of the string read as zero.
    pub fn get(self, bytes: &[u8], at: usize) -> i128 {
        let (window, shift) = self.window(bytes, at);
        self.number(window >> shift)
    }

    /// Returns the bytes that cover the field, with the field set to `number`. The first byte contains bit `at`.
    pub fn set(self, bytes: &[u8], at: usize, number: i128) -> Blob {
        let (window, shift) = self.window(bytes, at);
        let new = window & !(self.mask() << shift) | (number as u128 & self.mask()) << shift;
        new.to_be_bytes()[..(at % 8 + self.width as usize).div_ceil(8)].into()
    }

    /// Converts an argument to a number for this field. For an unsigned field, a negative argument wraps around
    /// to a very large number.
    pub fn given(self, argument: i64) -> i128 {
        if self.signed { argument.into() } else { (argument as u64).into() }
    }

    /// The value to store for `number`, applying `overflow` if it does not fit. `None`: nothing is stored.
    pub fn fit(self, number: i128, overflow: Overflow) -> Option<i128> {
        let max = (self.mask() >> u32::from(self.signed)) as i128;
        let min = if self.signed { -max - 1 } else { 0 };
        match overflow {
            _ if (min..=max).contains(&number) => Some(number),
            Overflow::Wrap => Some(self.number(number as u128)),
            Overflow::Saturate => Some(number.clamp(min, max)),
            Overflow::Refuse => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn what_was_set_is_read_and_nothing_else_changes(
            mut bytes in prop::collection::vec(0..=255_u8, 20),
            at in 0..90_usize,
            (signed, width) in (any::<bool>(), 1..=63_u32),
            number: i64,
        ) {
            let bit = |bytes: &[u8], at: usize| bytes[at / 8] >> (7 - at % 8) & 1;
            let (field, before) = (Field { signed, width }, bytes.clone());
            let number = field.fit(number.into(), Overflow::Wrap).expect("wrapped numbers fit");
            let part = field.set(&bytes, at, number);
            bytes[at / 8..at / 8 + part.len()].copy_from_slice(&part);
            prop_assert_eq!(field.get(&bytes, at), number);
            for other in (0..at).chain(at + width as usize..160) {
                prop_assert_eq!(bit(&bytes, other), bit(&before, other));
            }
        }
    }
}
