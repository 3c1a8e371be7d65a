//! Character sets. A value is always UTF-8 in memory and on disk. Its character set limits which characters it
//! may have, and gives its bytes for a client and for functions such as `HEX`.

use super::Collation;
use std::borrow::Cow;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Charset {
    #[default]
    Utf8mb4,
    /// UTF-8 without the characters above U+FFFF.
    Utf8mb3,
    /// Windows-1252, as in MySQL.
    Latin1,
    Ascii,
    Binary,
}

/// The characters of the bytes 0x80 to 0x9f in latin1. All other bytes are their own code points.
const LATIN1_HIGH: [char; 32] = [
    '€', '\u{81}', '‚', 'ƒ', '„', '…', '†', '‡', 'ˆ', '‰', 'Š', '‹', 'Œ', '\u{8d}', 'Ž', '\u{8f}', '\u{90}',
    '‘', '’', '“', '”', '•', '–', '—', '˜', '™', 'š', '›', 'œ', '\u{9d}', 'ž', 'Ÿ',
];

/// The byte of a character in latin1; `None` if it has none.
pub(super) fn latin1_byte(c: char) -> Option<u8> {
    match u8::try_from(c) {
        Ok(byte @ (..0x80 | 0xa0..)) => Some(byte),
        _ => LATIN1_HIGH.iter().position(|high| *high == c).map(|at| 0x80 + at as u8),
    }
}

fn latin1_char(byte: u8) -> char {
    if let 0x80..0xa0 = byte { LATIN1_HIGH[usize::from(byte - 0x80)] } else { char::from(byte) }
}

impl Charset {
    pub const ALL: [Charset; 5] =
        [Charset::Utf8mb4, Charset::Utf8mb3, Charset::Latin1, Charset::Ascii, Charset::Binary];

    /// Finds a character set by its name, in any case. `utf8` is `utf8mb3`.
    pub fn named(name: &str) -> Option<Charset> {
        let name = if name.eq_ignore_ascii_case("utf8") { "utf8mb3" } else { name };
        Charset::ALL.into_iter().find(|charset| charset.name().eq_ignore_ascii_case(name))
    }

    pub fn name(self) -> &'static str {
        match self {
            Charset::Utf8mb4 => "utf8mb4",
            Charset::Utf8mb3 => "utf8mb3",
            Charset::Latin1 => "latin1",
            Charset::Ascii => "ascii",
            Charset::Binary => "binary",
        }
    }

    /// The collation that is meant if only the character set is named. For utf8mb4 it is MariaDB's choice.
    pub fn default_collation(self) -> Collation {
        match self {
            Charset::Utf8mb4 => Collation::GENERAL,
            Charset::Utf8mb3 => Collation(3),
            Charset::Latin1 => Collation(5),
            Charset::Ascii => Collation(7),
            Charset::Binary => Collation::BINARY,
        }
    }

    pub fn bin_collation(self) -> Collation {
        match self {
            Charset::Utf8mb4 => Collation(0),
            Charset::Utf8mb3 => Collation(4),
            Charset::Latin1 => Collation(6),
            Charset::Ascii => Collation(8),
            Charset::Binary => Collation::BINARY,
        }
    }

    /// Maximum number of bytes of one character.
    pub fn bytes_max(self) -> u32 {
        match self {
            Charset::Utf8mb4 => 4,
            Charset::Utf8mb3 => 3,
            Charset::Latin1 | Charset::Ascii | Charset::Binary => 1,
        }
    }

    fn has(self, c: char) -> bool {
        match self {
            Charset::Utf8mb4 | Charset::Binary => true,
            Charset::Utf8mb3 => c <= '\u{ffff}',
            Charset::Latin1 => latin1_byte(c).is_some(),
            Charset::Ascii => c.is_ascii(),
        }
    }

    /// Byte position of the first character that this character set lacks.
    #[inline]
    pub fn misfit(self, text: &str) -> Option<usize> {
        if matches!(self, Charset::Utf8mb4 | Charset::Binary) || text.is_ascii() {
            return None;
        }
        text.find(|c| !self.has(c))
    }

    /// Replaces each character that this character set lacks by `?`.
    pub fn narrowed(self, text: &str) -> Cow<'_, str> {
        match self.misfit(text) {
            None => Cow::Borrowed(text),
            Some(_) => text.chars().map(|c| if self.has(c) { c } else { '?' }).collect(),
        }
    }

    /// The bytes of a text. A character that the set lacks becomes `?`.
    pub fn encode(self, text: &str) -> Cow<'_, [u8]> {
        if self == Charset::Latin1 && !text.is_ascii() {
            return text.chars().map(|c| latin1_byte(c).unwrap_or(b'?')).collect();
        }
        match self.narrowed(text) {
            Cow::Borrowed(text) => Cow::Borrowed(text.as_bytes()),
            Cow::Owned(text) => Cow::Owned(text.into_bytes()),
        }
    }

    /// The text of some bytes; `None` if they are not valid in this character set.
    pub fn decode(self, bytes: &[u8]) -> Option<Cow<'_, str>> {
        if self == Charset::Latin1 && !bytes.is_ascii() {
            return Some(bytes.iter().copied().map(latin1_char).collect());
        }
        std::str::from_utf8(bytes).ok().filter(|text| self.misfit(text).is_none()).map(Cow::Borrowed)
    }

    /// Like [`decode`](Charset::decode), but each invalid byte becomes `?`.
    pub fn decode_lossy(self, bytes: &[u8]) -> Cow<'_, str> {
        self.decode(bytes).unwrap_or_else(|| {
            let mut text = String::with_capacity(bytes.len());
            for chunk in bytes.utf8_chunks() {
                text.push_str(&self.narrowed(chunk.valid()));
                text.extend(chunk.invalid().iter().map(|_| '?'));
            }
            Cow::Owned(text)
        })
    }
}
