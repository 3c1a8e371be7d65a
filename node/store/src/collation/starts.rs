//! Finds texts in a key that holds only their first characters.
//!
//! Under some collations, equal texts can begin differently: `ß` weighs as `ss`, an accent as nothing, and `ch` as one
//! letter. The first six characters of "Straße 12" and of "Strasse 12" therefore have different keys.
//! Invariant: the answers here cover every spelling of a text. They may cover other texts too.

use super::{Collation, Order};
use crate::key;

/// No character has a longer weight, in bytes.
pub(super) const WEIGHT_BYTES_MAX: usize = 48;

/// How the start of a text relates to the whole text under a collation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Starts {
    /// Equal texts have equal starts.
    Equal,
    /// Equal texts can have different starts, which [`Collation::start_keys`] lists.
    Listed,
    /// The key of a start says nothing certain about the text.
    Unknown,
}

impl Collation {
    /// Tells how a key on the first characters of a text can be searched.
    #[inline]
    pub fn starts(self) -> Starts {
        match self.entry().order {
            Order::Bytes => Starts::Equal,
            Order::Weights(weights) if weights.are_even() => Starts::Equal,
            Order::Weights(_) => Starts::Listed,
            Order::Language(language) if language.alphabet().is_some() => Starts::Listed,
            Order::Language(_) | Order::Durations | Order::Json => Starts::Unknown,
        }
    }

    /// The key parts that the first `chars` characters can have in a text that equals `text`. Some may be repeated.
    /// The collation must not have [`Starts::Unknown`].
    pub fn start_keys(self, text: &str, chars: u32) -> impl Iterator<Item = Vec<u8>> {
        let (tag, alphabet) = match self.entry().order {
            Order::Weights(weights) if weights.are_text() => (key::TEXT, None),
            Order::Language(language) => (key::WEIGHTS, language.alphabet()),
            Order::Bytes => (key::TEXT, None),
            _ => (key::WEIGHTS, None),
        };
        let weights = self.weights(self.trimmed(text));
        let longest = weights.len().min(WEIGHT_BYTES_MAX * chars as usize).min(key::KEY_BYTES_MAX);

        // The weights of a start are a start of the weights, unless it ends within a letter of two characters.
        (0..=longest).flat_map(move |length| {
            let (start, rest) = weights.split_at(length);
            let halves = alphabet.into_iter().flat_map(|alphabet| alphabet.halves(rest));
            let part = |half: &[u8]| {
                let mut part = Vec::with_capacity(length + half.len() + 3);
                key::open(&mut part, tag, start);
                key::push_escaped(&mut part, half);
                part.extend_from_slice(&key::END);
                part
            };
            halves.chain([&[][..]]).map(part).collect::<Vec<_>>()
        })
    }

    /// A text that is not above the first `chars` characters of any text from `text` on. It may be empty.
    pub fn least_start(self, text: &str, chars: u32) -> String {
        if self.starts() != Starts::Equal {
            return String::new();
        }

        // A start loses its trailing blanks, and can then sort before a text that has a tab in their place.
        let blank = self.weights(" ");
        let is_safe = |c: &char| self.weights(c.encode_utf8(&mut [0; 4])) >= blank;
        text.chars().take(chars as usize).take_while(is_safe).collect()
    }

    /// Returns whether the start of a text never sorts behind the whole text.
    pub fn sorts_starts_first(self) -> bool {
        matches!(self.entry().order, Order::Bytes | Order::Weights(_))
    }
}
