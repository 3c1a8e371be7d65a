//! Keys for hashing: two values get the same key if and only if `=` finds them equal.
//!
//! MySQL compares a text with a number as numbers, so the key depends on the types of both sides. A value that does not
//! fit the expected type has no key, and must be compared one by one.

use crate::expr::Type;
use plait_store::{Collation, ColumnType, Datum, key};

/// How the values of two expressions are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Equality {
    /// As integers and decimals.
    Exact,
    Double,
    Text(Collation),
    Bytes,
}

impl Equality {
    pub fn of(a: &Type, b: &Type, collation: Collation) -> Equality {
        let floats = |ty: &Type| matches!(ty.kind, ColumnType::Double | ColumnType::Float);
        match () {
            () if floats(a) || floats(b) => Equality::Double,
            () if a.is_number() || b.is_number() => Equality::Exact,
            () if a.is_bytes() || b.is_bytes() => Equality::Bytes,
            () => Equality::Text(collation),
        }
    }

    /// The collation for a comparison one by one.
    pub fn collation(self) -> Collation {
        if let Equality::Text(collation) = self { collation } else { Collation::default() }
    }

    /// Appends the key of a value. Returns false if the value has none, as NULL has.
    #[inline]
    pub fn push(self, datum: &Datum, out: &mut Vec<u8>) -> bool {
        match (self, datum) {
            (_, Datum::Null) => return false,
            (Equality::Exact, Datum::Int(_)) | (Equality::Double, Datum::Double(_)) => {
                datum.push_sortable(out)
            }
            (Equality::Exact, other) => {
                let Some(n) = other.shown().exact() else { return false };
                match n.as_whole().map(i64::try_from) {
                    Some(Ok(n)) => Datum::Int(n).push_sortable(out),
                    _ => Datum::Dec(n).push_sortable(out),
                }
            }
            (Equality::Double, Datum::Int(_) | Datum::Dec(_)) => {
                let Some((n, _)) = datum.shown().to_number() else { return false };
                // Beyond 2^53, different exact numbers become the same double.
                if n.to_f64().abs() >= 9e15 {
                    return false;
                }
                Datum::Double(n.to_f64()).push_sortable(out);
            }
            (Equality::Text(collation), Datum::Text(text)) => collation.push_key(out, text),
            (Equality::Bytes, Datum::Text(text)) => key::push_bytes(out, text.as_bytes()),
            (Equality::Bytes, Datum::Bytes(bytes)) => key::push_bytes(out, bytes),
            _ => return false,
        }
        true
    }
}
