//! Collations: which texts are equal, and in which order they sort.
//!
//! A collation gives each character a weight, which is a short byte string. Texts are compared by the joined
//! weights of their characters, and a key holds those weights.
//! Invariant: `compare(a, b)` is the order of the keys of `a` and `b`. So a comparison, an index lookup and
//! certification agree on which rows are the same. Stored keys depend on the weights: they must never change.
//! Not here: the weights themselves (`weights`, `languages`), and which collation an expression has (the SQL crate).

mod alphabet;
mod charset;
mod languages;
mod starts;
mod weights;

pub use charset::Charset;
pub use starts::Starts;

use crate::definition::ColumnType;
use crate::key;
use crate::value::{json, time};
use languages::Language;
use std::cmp::Ordering;
use std::fmt;
use weights::Weights;

/// A collation. The default is `utf8mb4_bin`, which compares bytes and ignores trailing blanks.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Collation(u8);

#[derive(Clone, Copy)]
enum Order {
    Bytes,
    Weights(&'static Weights),
    Language(&'static Language),
    Durations,
    Json,
}

struct Entry {
    name: &'static str,
    /// The number that MySQL uses in its protocol. Definitions store it.
    id: u16,
    charset: Charset,
    order: Order,
    /// True if trailing blanks are ignored (`PAD SPACE`).
    pads: bool,
}

const fn padded(name: &'static str, id: u16, charset: Charset, order: Order) -> Entry {
    Entry { name, id, charset, order, pads: true }
}

const fn unpadded(name: &'static str, id: u16, charset: Charset, order: Order) -> Entry {
    Entry { name, id, charset, order, pads: false }
}

/// Number of the collations with names that version 1 of the rules has. Those for TIME and JSON follow them, and then
/// [`languages::ENTRIES`].
const FIRST: usize = 17;
const NAMED: usize = FIRST + languages::COUNT;

static ENTRIES: [Entry; FIRST + 2] = {
    use Charset::{Ascii, Binary, Latin1, Utf8mb3, Utf8mb4};
    use Order::{Bytes, Durations, Json, Weights};
    use weights::{GENERAL, SWEDISH, UCA, UCA_400, UCA_520};
    [
        padded("utf8mb4_bin", 46, Utf8mb4, Bytes),
        unpadded("binary", 63, Binary, Bytes),
        padded("utf8mb4_general_ci", 45, Utf8mb4, Weights(&GENERAL)),
        padded("utf8mb3_general_ci", 33, Utf8mb3, Weights(&GENERAL)),
        padded("utf8mb3_bin", 83, Utf8mb3, Bytes),
        padded("latin1_swedish_ci", 8, Latin1, Weights(&SWEDISH)),
        padded("latin1_bin", 47, Latin1, Bytes),
        padded("ascii_general_ci", 11, Ascii, Weights(&GENERAL)),
        padded("ascii_bin", 65, Ascii, Bytes),
        unpadded("utf8mb4_0900_ai_ci", 255, Utf8mb4, Weights(&UCA)),
        unpadded("utf8mb4_0900_bin", 309, Utf8mb4, Bytes),
        padded("utf8mb4_unicode_ci", 224, Utf8mb4, Weights(&UCA_400)),
        padded("utf8mb3_unicode_ci", 192, Utf8mb3, Weights(&UCA_400)),
        padded("utf8mb4_unicode_520_ci", 246, Utf8mb4, Weights(&UCA_520)),
        padded("utf8mb3_unicode_520_ci", 214, Utf8mb3, Weights(&UCA_520)),
        padded("utf8mb4_uca1400_ai_ci", 2304, Utf8mb4, Weights(&UCA)),
        padded("utf8mb3_uca1400_ai_ci", 2048, Utf8mb3, Weights(&UCA)),
        padded("binary", 63, Binary, Durations),
        unpadded("utf8mb4_bin", 46, Utf8mb4, Json),
    ]
};

impl fmt::Debug for Collation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Collation {
    /// The collation of byte strings.
    pub const BINARY: Collation = Collation(1);
    /// `utf8mb4_general_ci`.
    pub const GENERAL: Collation = Collation(2);
    /// The order of TIME values. Their texts do not sort as bytes, because a duration may be negative or have
    /// three digits of hours. SQL cannot name this collation.
    pub const TIME: Collation = Collation(FIRST as u8);
    /// The order of JSON values, which only expressions have. SQL cannot name this collation.
    pub const JSON: Collation = Collation(FIRST as u8 + 1);
    /// All collations that SQL can name.
    pub const ALL: [Collation; NAMED] = {
        let (mut all, mut at) = ([Collation(0); NAMED], 0);
        while at < NAMED {
            all[at] = Collation(if at < FIRST { at } else { at + 2 } as u8);
            at += 1;
        }
        all
    };

    #[inline]
    fn entry(self) -> &'static Entry {
        let at = usize::from(self.0);
        ENTRIES.get(at).unwrap_or_else(|| &languages::ENTRIES[at - ENTRIES.len()])
    }

    /// Returns whether a node that follows version 1 of the rules knows this collation.
    pub fn is_in_first_rules(self) -> bool {
        usize::from(self.0) < ENTRIES.len()
    }

    /// Returns whether `a` and `A` are equal.
    pub fn ignores_case(self) -> bool {
        self.same('a', 'A')
    }

    /// Finds a collation by its name, in any case. `utf8_` stands for `utf8mb3_`.
    pub fn named(name: &str) -> Option<Collation> {
        let name = name.to_ascii_lowercase();
        let name = name.strip_prefix("utf8_").map_or(name.clone(), |rest| format!("utf8mb3_{rest}"));
        Collation::ALL.into_iter().find(|collation| collation.name() == name)
    }

    /// Finds a collation by MySQL's number.
    pub fn of_id(id: u16) -> Option<Collation> {
        Collation::ALL.into_iter().find(|collation| collation.id() == id)
    }

    /// The collation that orders values of type `kind`. `declared` counts for text only.
    #[inline]
    pub fn of(kind: ColumnType, declared: Collation) -> Collation {
        match kind {
            ColumnType::Text { .. } => declared,
            ColumnType::Bytes { .. } => Collation::BINARY,
            kind if kind.is_time() => Collation::TIME,
            _ => Collation::default(),
        }
    }

    pub fn name(self) -> &'static str {
        self.entry().name
    }

    pub fn id(self) -> u16 {
        self.entry().id
    }

    #[inline]
    pub fn charset(self) -> Charset {
        self.entry().charset
    }

    /// Returns whether each character equals only itself.
    #[inline]
    pub fn is_bytewise(self) -> bool {
        matches!(self.entry().order, Order::Bytes)
    }

    /// Returns whether trailing blanks are ignored.
    pub fn pads(self) -> bool {
        self.entry().pads
    }

    /// The part of a text that is compared.
    #[inline]
    fn trimmed(self, text: &str) -> &str {
        match self.entry() {
            Entry { pads: false, .. } => text,
            Entry { order: Order::Weights(weights), .. } => weights.trimmed(text),
            _ => key::padded(text),
        }
    }

    #[inline]
    pub fn compare(self, a: &str, b: &str) -> Ordering {
        if a == b {
            return Ordering::Equal;
        }
        let (a, b) = (self.trimmed(a), self.trimmed(b));
        match self.entry().order {
            Order::Bytes => a.cmp(b),
            Order::Weights(weights) => weights.compare(a, b),
            Order::Durations => time::sortable(a).cmp(&time::sortable(b)),
            Order::Language(language) => language.compare(a, b),
            Order::Json => json::sortable(a).cmp(&json::sortable(b)),
        }
    }

    /// Appends a text to a key, as one whole part.
    #[inline]
    pub fn push_key(self, out: &mut Vec<u8>, text: &str) {
        self.open_key(out, self.trimmed(text));
        out.extend_from_slice(&key::END);
    }

    /// Appends a key part without its end mark.
    #[inline]
    fn open_key(self, out: &mut Vec<u8>, text: &str) {
        match self.entry().order {
            Order::Bytes if self == Collation::BINARY => key::open(out, key::BYTES, text.as_bytes()),
            Order::Bytes => key::open(out, key::TEXT, text.as_bytes()),
            Order::Durations => key::open(out, key::TEXT, time::sortable(text).as_bytes()),
            Order::Language(language) => key::open(out, key::WEIGHTS, &language.key(text)),
            Order::Json => key::open(out, key::WEIGHTS, &json::sortable(text)),
            Order::Weights(weights) => {
                out.reserve(text.len() + 3);
                let begin = out.len() + 1;
                out.push(if weights.are_text() { key::TEXT } else { key::WEIGHTS });
                weights.push(out, text);
                if out[begin..].contains(&0) {
                    let plain = out.split_off(begin);
                    key::push_escaped(out, &plain);
                }
            }
        }
    }

    /// The weights of a text, without padding or escapes.
    pub fn weights(self, text: &str) -> Vec<u8> {
        let mut out = Vec::with_capacity(text.len());
        match self.entry().order {
            Order::Weights(weights) => weights.push(&mut out, text),
            Order::Language(language) => return language.key(text),
            _ => out.extend_from_slice(text.as_bytes()),
        }
        out
    }

    /// Returns whether two characters match in LIKE.
    #[inline]
    pub fn same(self, a: char, b: char) -> bool {
        match self.entry().order {
            _ if a == b => true,
            Order::Weights(weights) => weights.same(a, b),
            Order::Language(language) => language.same(a, b),
            Order::Bytes | Order::Durations | Order::Json => false,
        }
    }

    /// The length of a start of `text` in which no character is the [`same`](Collation::same) as `c`. It need not be the
    /// longest one.
    #[inline]
    pub fn without(self, text: &str, c: char) -> usize {
        match self.entry().order {
            Order::Weights(weights) => weights.without(text, c),
            Order::Bytes => text.find(c).unwrap_or(text.len()),
            _ => 0,
        }
    }

    /// The range of key parts that holds every text that `LIKE 'prefix%'` matches: from the first, up to but not
    /// including the second. It may hold other texts too. `None` if the prefix narrows nothing.
    pub fn prefix_range(self, prefix: &str) -> Option<(Vec<u8>, Vec<u8>)> {
        // The weights of a whole text need not begin with those of its start.
        if matches!(self.entry().order, Order::Language(_) | Order::Durations | Order::Json) {
            return None;
        }
        let mut from = Vec::new();
        self.open_key(&mut from, self.trimmed(prefix));
        if from.len() == 1 {
            return None;
        }
        let last = from.iter().rposition(|byte| *byte != u8::MAX)?;
        let mut to = from[..=last].to_vec();
        to[last] += 1;
        Some((from, to))
    }
}

#[cfg(test)]
mod tests;
