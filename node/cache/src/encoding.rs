//! Encodings are Redis's names for the in-memory representations of a value.
//!
//! Redis stores small collections in a compact form, up to configured limits. This cache has only one
//! representation per data type. Clients and tools still ask for the encoding, so its name is derived from
//! the value's size.

use crate::args::maybe_int;
use crate::config::Config;
use crate::value::Value;

/// Maximum length of an embedded string (`embstr`), which Redis stores in one allocation with the object
/// header.
const EMBEDDED_BYTES_MAX: usize = 44;

/// Limits for the compact form of a collection: the number of elements, and the size of the longest element
/// in bytes.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Limits {
    hash: (u64, u64),
    set: u64,
    sorted: (u64, u64),
}

impl Limits {
    pub fn read(config: &Config) -> Limits {
        let number = |name| config.number(name) as u64;
        Limits {
            hash: (number("hash-max-listpack-entries"), number("hash-max-listpack-value")),
            set: number("set-max-intset-entries"),
            sorted: (number("zset-max-listpack-entries"), number("zset-max-listpack-value")),
        }
    }

    /// True for a collection that Redis keeps in a compact form. `HSCAN` and similar commands return such a
    /// collection in one call.
    pub fn is_compact(&self, value: &Value) -> bool {
        let fits = |n: usize, max: u64| n as u64 <= max;
        match value {
            Value::Hash(fields) => {
                let (number, bytes) = self.hash;
                fits(fields.len(), number)
                    && fields.iter().all(|(field, value)| fits(field.len().max(value.len()), bytes))
            }
            Value::Set(members) => {
                fits(members.len(), self.set) && members.iter().all(|member| maybe_int(member).is_some())
            }
            Value::Sorted(sorted) => {
                let (number, bytes) = self.sorted;
                fits(sorted.len(), number) && sorted.iter().all(|(member, _)| fits(member.len(), bytes))
            }
            Value::Bytes(_) | Value::List(_) | Value::Stream(_) => false,
        }
    }

    /// The name that `OBJECT ENCODING` shows.
    pub fn encoding(&self, value: &Value) -> &'static str {
        match value {
            Value::Bytes(bytes) if maybe_int(bytes).is_some() => "int",
            Value::Bytes(bytes) if bytes.len() <= EMBEDDED_BYTES_MAX => "embstr",
            Value::Bytes(_) => "raw",
            Value::List(_) => "quicklist",
            Value::Set(_) if self.is_compact(value) => "intset",
            Value::Hash(_) | Value::Sorted(_) if self.is_compact(value) => "listpack",
            Value::Hash(_) | Value::Set(_) => "hashtable",
            Value::Sorted(_) => "skiplist",
            Value::Stream(_) => "stream",
        }
    }
}
