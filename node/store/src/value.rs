//! Values of cells.

pub mod convert;
pub mod datum;
pub mod days;
mod decimal;
pub mod geometry;
pub mod json;
pub mod moment;
pub(crate) mod time;
mod zone;

pub use datum::{Datum, Fit, Number};
pub use decimal::{DIGITS_MAX, Decimal, SCALE_MAX};
pub use moment::{Moment, is_moment};
pub use time::Time;
pub use zone::Zone;

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};

/// A cell's value. Values sort as in an index, with `Null` first. All values of a column have the same
/// variant, except in unsigned columns: these use `Int` below 2^63 and `UInt` otherwise.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    Null,
    Int(i64),
    Text(String),
    Bytes(Vec<u8>),
    /// An integer of at least 2^63.
    UInt(u64),
    Dec(Decimal),
    Double(Real),
}

/// A finite floating-point number without negative zero, so it can be ordered and hashed.
#[derive(Debug, Clone, Copy)]
pub struct Real(f64);

impl Real {
    /// `None` for infinities and NaN.
    pub fn new(n: f64) -> Option<Real> {
        n.is_finite().then_some(Real(if n == 0.0 { 0.0 } else { n }))
    }

    pub fn get(self) -> f64 {
        self.0
    }

    /// Encodes the number as an integer with the same sort order.
    pub fn sortable(self) -> u64 {
        let bits = self.0.to_bits();
        if bits >> 63 == 1 { !bits } else { bits | 1 << 63 }
    }

    /// Decodes [`sortable`](Real::sortable); `None` if the bits are not a valid number.
    pub fn sorted(bits: u64) -> Option<Real> {
        Real::new(f64::from_bits(if bits >> 63 == 1 { bits & !(1 << 63) } else { !bits }))
    }
}

impl PartialEq for Real {
    fn eq(&self, other: &Real) -> bool {
        self.cmp(other) == Ordering::Equal
    }
}

impl Eq for Real {}

impl PartialOrd for Real {
    fn partial_cmp(&self, other: &Real) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Real {
    fn cmp(&self, other: &Real) -> Ordering {
        self.0.total_cmp(&other.0)
    }
}

impl Hash for Real {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.to_bits().hash(state);
    }
}

impl fmt::Display for Value {
    /// Formats the value as in MySQL's text protocol.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("NULL"),
            Value::Int(n) => write!(f, "{n}"),
            Value::UInt(n) => write!(f, "{n}"),
            Value::Dec(n) => write!(f, "{n}"),
            Value::Double(n) => f.write_str(&datum::double(n.get())),
            Value::Text(text) => f.write_str(text),
            Value::Bytes(bytes) => f.write_str(&String::from_utf8_lossy(bytes)),
        }
    }
}

impl From<i64> for Value {
    fn from(n: i64) -> Value {
        Value::Int(n)
    }
}

impl Value {
    /// Converts an unsigned integer to a `Value`.
    pub fn unsigned(n: u64) -> Value {
        i64::try_from(n).map_or(Value::UInt(n), Value::Int)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(text.to_owned())
    }
}
