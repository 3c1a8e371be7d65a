//! Letters and their cases, as Unicode 17 has them.
//!
//! Stored keys and replicated results depend on these, so they must not follow the compiler's version of Unicode.
//! Invariant: a later character is no letter, has no case, and is not the case of another character.

use icu_properties::CodePointMapData;
use icu_properties::props::GeneralCategory;
use std::ops::RangeInclusive;

/// The letters and digits that Unicode 18 has added. The pinned ICU4X has that version, and tells the later ones.
#[rustfmt::skip]
const ADDED_IN_18: &[RangeInclusive<u32>] = &[
    0x558..=0x558, 0x58b..=0x58c, 0x5c8..=0x5c9, 0x208f..=0x208f, 0x209d..=0x209f, 0xa7dd..=0xa7dd, 0xa7e2..=0xa7e2,
    0xab6c..=0xab6d, 0x107bb..=0x107bf, 0x10ecb..=0x10ecd, 0x10ed9..=0x10eee, 0x10ef3..=0x10ef3, 0x10ef5..=0x10ef5,
    0x10ef7..=0x10ef8, 0x11b0a..=0x11b0a, 0x11df0..=0x11df1, 0x1246f..=0x1246f, 0x12475..=0x1247f, 0x12550..=0x12686,
    0x18cd6..=0x18cda, 0x18d1f..=0x18d20, 0x18e00..=0x19191, 0x191a0..=0x191d2, 0x1b123..=0x1b128, 0x1b168..=0x1b168,
    0x1d6a6..=0x1d6a6, 0x1df1f..=0x1df24, 0x1df2b..=0x1df81, 0x1df90..=0x1df96, 0x1dfcd..=0x1dfff, 0x2b81e..=0x2b81e,
    0x3d000..=0x3fc3f,
];

/// Unicode 17 has assigned all characters before the Greek ones.
const FIRST_UNSURE: char = '\u{370}';

fn is_known(c: char) -> bool {
    if c < FIRST_UNSURE {
        return true;
    }

    let is_assigned = CodePointMapData::<GeneralCategory>::new().get(c) != GeneralCategory::Unassigned;
    is_assigned && !ADDED_IN_18.iter().any(|range| range.contains(&u32::from(c)))
}

/// Returns `other` as the case of `c`, if both are known.
fn mapped(c: char, other: Option<char>) -> char {
    other.filter(|other| *other != c && is_known(c) && is_known(*other)).unwrap_or(c)
}

/// The upper case of a character, if that is one character. As in MySQL, `ß` has none.
pub fn upper(c: char) -> char {
    let mut upper = c.to_uppercase();
    if upper.len() == 1 { mapped(c, upper.next()) } else { c }
}

/// The first character of the lower case.
pub fn lower(c: char) -> char {
    mapped(c, c.to_lowercase().next())
}

/// The same as [`str::to_lowercase`].
pub fn lowercase(text: &str) -> String {
    let mut out = String::new();
    let mut start = 0;
    for (at, unknown) in text.match_indices(|c| !is_known(c)) {
        out += &text[start..at].to_lowercase();
        out += unknown;
        start = at + unknown.len();
    }
    out + &text[start..].to_lowercase()
}

pub fn is_alphabetic(c: char) -> bool {
    c.is_alphabetic() && is_known(c)
}

pub fn is_alphanumeric(c: char) -> bool {
    c.is_alphanumeric() && is_known(c)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The digest is that of the standard library of Rust 1.95, which has Unicode 17. Do not change it.
    #[test]
    fn no_character_changes() {
        let mut digest = 0u64;
        for c in '\0'..=char::MAX {
            let kinds = [is_alphabetic(c), is_alphanumeric(c)].map(u32::from);
            let word = lowercase(&format!("AΣ{c}"));
            let cases = [upper(c), lower(c)].into_iter().chain(word.chars()).map(u32::from);
            for number in cases.chain(kinds) {
                digest = digest.wrapping_mul(1_000_003).wrapping_add(number.into());
            }
        }
        assert_eq!(digest, 0x2bb3_e364_513a_54a4);
    }
}
