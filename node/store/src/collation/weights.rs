//! The weights of characters under the collations that ignore case.
//!
//! The data is Unicode's, from ICU4X: canonical decompositions, and the primary weights of the root collation.
//! Each character is weighed by itself, without contractions, as in MySQL. Weights are computed for 256
//! characters at a time, when one of them is first seen.
//! Invariant: the weights never change, because stored keys hold them. The ICU4X crates are pinned to one version,
//! and a test compares a digest of all weights.

use super::charset::latin1_byte;
use crate::unicode::{is_alphabetic, lower, upper};
use icu_collator::CollatorBorrowed;
use icu_collator::options::{CollatorOptions, Strength};
use icu_normalizer::DecomposingNormalizerBorrowed;
use std::cmp::Ordering;
use std::ops::RangeInclusive;
use std::sync::{LazyLock, OnceLock};

pub static GENERAL: Weights = Weights::new(|c, out| push_char(general(c), out), true);
pub static SWEDISH: Weights = Weights::new(|c, out| push_char(swedish(c), out), true);
pub static UCA: Weights = Weights::new(uca, false).uneven();
pub static UCA_520: Weights = Weights::new(uca_520, false).uneven();
pub static UCA_400: Weights = Weights::new(uca_400, false).uneven();

pub static GENERAL_500: Weights =
    Weights::new(|c, out| push_char(if c == 'ß' { c } else { general(c) }, out), true);
pub static LOWER: Weights = Weights::new(|c, out| push_char(lower(c), out), true);
pub static GERMAN1: Weights = Weights::new(|c, out| push_char(german1(c), out), true);
pub static GERMAN2: Weights = Weights::new(german2, true).uneven();
pub static DANISH: Weights = Weights::new(|c, out| push_char(danish(c), out), true);
pub static SPANISH: Weights = Weights::new(spanish, false);
pub static WESTERN_CI: Weights = Weights::new(|c, out| western(c, false, out), false);
pub static WESTERN_CS: Weights = Weights::new(|c, out| western(c, true, out), false);

const PAGE: usize = 256;
const PAGES: usize = (char::MAX as usize + 1) / PAGE;

pub struct Weights {
    weigh: fn(char, &mut Vec<u8>),
    /// True if each weight is a character in UTF-8, so that a key can be shown as text.
    text: bool,
    /// True if no character weighs as nothing, or as several others.
    even: bool,
    ascii: OnceLock<[u32; 256]>,
    pages: OnceLock<Box<[OnceLock<Box<Page>>]>>,
}

/// The weights of 256 consecutive characters.
struct Page {
    starts: [u16; PAGE + 1],
    bytes: Vec<u8>,
}

impl Weights {
    const fn new(weigh: fn(char, &mut Vec<u8>), text: bool) -> Weights {
        Weights { weigh, text, even: true, ascii: OnceLock::new(), pages: OnceLock::new() }
    }

    const fn uneven(mut self) -> Weights {
        self.even = false;
        self
    }

    pub fn are_even(&self) -> bool {
        self.even
    }

    pub fn are_text(&self) -> bool {
        self.text
    }

    /// The weight of a character. It is empty if the collation ignores the character.
    #[inline]
    pub fn of(&self, c: char) -> &[u8] {
        let (number, at) = (c as usize / PAGE, c as usize % PAGE);
        let pages = self.pages.get_or_init(|| (0..PAGES).map(|_| OnceLock::new()).collect());
        let page = pages[number].get_or_init(|| self.page(number));
        &page.bytes[page.starts[at].into()..page.starts[at + 1].into()]
    }

    /// Returns whether two characters have the same weight.
    #[inline]
    pub fn same(&self, a: char, b: char) -> bool {
        match [a, b].map(|c| u8::try_from(c).map_or(0, |byte| self.ascii()[usize::from(byte)])) {
            [0, _] | [_, 0] => self.of(a) == self.of(b),
            [a, b] => a == b,
        }
    }

    #[cold]
    fn page(&self, number: usize) -> Box<Page> {
        let mut page = Box::new(Page { starts: [0; PAGE + 1], bytes: Vec::new() });
        for at in 0..PAGE {
            if let Some(c) = char::from_u32((number * PAGE + at) as u32) {
                (self.weigh)(c, &mut page.bytes);
            }
            page.starts[at + 1] = u16::try_from(page.bytes.len()).expect("weights are short");
        }
        page
    }

    /// For each byte of a text that is an ASCII character with a weight of one to three bytes: those bytes from the
    /// highest on, and their number in the lowest. 0 for any other byte.
    #[inline]
    fn ascii(&self) -> &[u32; 256] {
        self.ascii.get_or_init(|| {
            std::array::from_fn(|byte| match *self.of(char::from(byte as u8)) {
                _ if byte >= 128 => 0,
                [a] => u32::from_be_bytes([a, 0, 0, 1]),
                [a, b] => u32::from_be_bytes([a, b, 0, 2]),
                [a, b, c] => u32::from_be_bytes([a, b, c, 3]),
                _ => 0,
            })
        })
    }

    /// The length of a start of `text` that has no character with the weight of `c`.
    #[inline]
    pub fn without(&self, text: &str, c: char) -> usize {
        let ascii = self.ascii();
        let sought = u8::try_from(c).map_or(0, |byte| ascii[usize::from(byte)]);
        let differs = |byte: &u8| ascii[usize::from(*byte)] != sought && ascii[usize::from(*byte)] != 0;
        if sought == 0 { 0 } else { text.bytes().take_while(differs).count() }
    }

    /// Removes trailing characters that weigh as a blank or as nothing.
    #[inline]
    pub fn trimmed<'t>(&self, text: &'t str) -> &'t str {
        if text.as_bytes().last().is_none_or(u8::is_ascii_graphic) {
            return text;
        }
        let blank = self.of(' ');
        text.trim_end_matches(|c| self.of(c).is_empty() || self.of(c) == blank)
    }

    #[inline]
    pub fn push(&self, out: &mut Vec<u8>, text: &str) {
        let ascii = self.ascii();
        // Most texts have one byte of weight for each byte, and need no decoding.
        let single = text.bytes().take_while(|byte| ascii[usize::from(*byte)] as u8 == 1).count();
        out.extend(text.as_bytes()[..single].iter().map(|byte| (ascii[usize::from(*byte)] >> 24) as u8));
        for c in text[single..].chars() {
            match u8::try_from(c).map(|byte| ascii[usize::from(byte)]) {
                Ok(weight @ 1..) => {
                    out.extend_from_slice(&weight.to_be_bytes());
                    out.truncate(out.len() - 4 + usize::from(weight as u8));
                }
                _ => out.extend_from_slice(self.of(c)),
            }
        }
    }

    #[inline]
    pub fn compare(&self, a: &str, b: &str) -> Ordering {
        let ascii = self.ascii();
        let mut at = 0;
        for (x, y) in a.bytes().zip(b.bytes()) {
            if x != y {
                match (ascii[usize::from(x)], ascii[usize::from(y)]) {
                    (0, _) | (_, 0) => break,
                    (x, y) if x == y => {}
                    // Otherwise one weight may be the start of the other.
                    (x, y) if x as u8 == y as u8 || x >> 24 != y >> 24 => return x.cmp(&y),
                    _ => break,
                }
            }
            at += 1;
        }
        if at == a.len() && at == b.len() {
            return Ordering::Equal;
        }
        // Both texts have the same bytes in the character that was cut, so its start is the same in both.
        while !a.is_char_boundary(at) {
            at -= 1;
        }
        let weigh = |c| self.of(c);
        a[at..].chars().flat_map(weigh).cmp(b[at..].chars().flat_map(weigh))
    }
}

fn push_char(c: char, out: &mut Vec<u8>) {
    out.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes());
}

fn decomposed(c: char) -> impl Iterator<Item = char> {
    DecomposingNormalizerBorrowed::new_nfd().normalize_iter(std::iter::once(c))
}

/// Characters that `general_ci` does not fold, although today's Unicode would. That collation follows Unicode 3.0.
#[rustfmt::skip]
const UNFOLDED: &[RangeInclusive<u32>] = &[
    0x180..=0x180, 0x19a..=0x19e, 0x23c..=0x252, 0x25c..=0x25c, 0x261..=0x261, 0x264..=0x266, 0x26a..=0x26c,
    0x271..=0x271, 0x27d..=0x27d, 0x282..=0x282, 0x287..=0x287, 0x289..=0x289, 0x28c..=0x28c, 0x29d..=0x29e,
    0x371..=0x37d, 0x3d7..=0x3d9, 0x3f3..=0x3fb, 0x48b..=0x48b, 0x4c6..=0x4c6, 0x4ca..=0x4ca, 0x4ce..=0x4cf,
    0x4f7..=0x4f7, 0x4fb..=0x52f, 0x1efb..=0x1eff, 0x2100..=0x214e, 0x2184..=0x21ff,
];

/// The weight under `general_ci`: the base letter in upper case.
fn general(c: char) -> char {
    let code = u32::from(c);
    match c {
        '\u{10000}'.. => '\u{fffd}',
        'ß' => 'S',
        'ϲ' => 'Σ',
        'й' | 'Й' => 'Й',
        _ if !matches!(code >> 8, 0..=5 | 0x1e | 0x1f | 0x21 | 0x24 | 0xff) => c,
        _ if UNFOLDED.iter().any(|range| range.contains(&code)) => c,
        // Greek vowels with an oxia, which duplicate the vowels with a tonos, keep their accent.
        '\u{1f70}'..='\u{1f7d}' if code % 2 == 1 => upper(c),
        '\u{1fbb}' | '\u{1fc9}' | '\u{1fcb}' | '\u{1fd3}' | '\u{1fdb}' | '\u{1fe3}' | '\u{1feb}'
        | '\u{1ff9}' | '\u{1ffb}' => c,
        _ if is_alphabetic(c) && decomposed(c).count() > 1 => upper(decomposed(c).next().unwrap_or(c)),
        _ => upper(c),
    }
}

/// The weight under `latin1_swedish_ci`. Å, Ä and Ö follow Z, in the places of `[`, `\` and `]`.
fn swedish(c: char) -> char {
    match c {
        'Å' | 'å' => '[',
        'Ä' | 'ä' | 'Æ' | 'æ' => '\\',
        'Ö' | 'ö' => ']',
        'Ü' | 'ü' => 'Y',
        'Ð' | 'ð' => 'D',
        'ß' | 'ÿ' => c,
        '\0'..='\x7f' | 'À'..='þ' => general(c),
        _ => latin1_byte(c).map_or(c, char::from),
    }
}

/// The weight under `latin1_german1_ci`, the order of dictionaries.
fn german1(c: char) -> char {
    match c {
        'Æ' | 'æ' => 'A',
        'Ø' | 'ø' => 'O',
        'À'..='þ' => general(c),
        _ => swedish(c),
    }
}

/// The weight under `latin1_german2_ci`, the order of telephone books.
fn german2(c: char, out: &mut Vec<u8>) {
    match c {
        'Ä' | 'ä' | 'Ö' | 'ö' | 'Ü' | 'ü' => out.extend([general(c) as u8, b'E']),
        'ß' => out.extend(b"SS"),
        'Å' | 'å' | 'ÿ' => push_char(general(c), out),
        _ => push_char(swedish(c), out),
    }
}

/// The weight under `latin1_danish_ci`. Æ, Ø and Å follow Z.
fn danish(c: char) -> char {
    match swedish(c) {
        _ if c.is_ascii() => general(c),
        '[' => ']',
        '\\' => '[',
        ']' | 'Ø' => '\\',
        other => other,
    }
}

/// The weight under `latin1_general_ci`, and with `cased` under `latin1_general_cs`. Each letter with an accent is a letter
/// of its own, and follows its base letter.
fn western(c: char, cased: bool, out: &mut Vec<u8>) {
    let (base, letter) = match c {
        '×' | '÷' => ('~', c),
        'Ð' | 'ð' => ('D', 'Ð'),
        'Þ' | 'þ' => ('Z', 'Þ'),
        'ß' | 'ÿ' => (general(c), c),
        '\0'..='\x7f' | 'À'..='þ' => (german1(c), upper(c)),
        _ => (swedish(c), '\0'),
    };
    push_char(base, out);
    out.push(letter as u8 | u8::from(letter == '\0'));
    out.extend(cased.then_some(1 + u8::from(c.is_lowercase())));
}

/// The weight under `latin1_spanish_ci`, which ignores all accents but the tilde of Ñ.
fn spanish(c: char, out: &mut Vec<u8>) {
    let letter = match c {
        'Ñ' | 'ñ' | 'ß' => c,
        'Ð' | 'ð' => 'D',
        'À'..='ÿ' if c != 'ÿ' => german1(c),
        'ÿ' => 'Y',
        _ => c,
    };
    western(letter, false, out);
}

static ROOT: LazyLock<CollatorBorrowed<'static>> = LazyLock::new(|| {
    let mut options = CollatorOptions::default();
    options.strength = Some(Strength::Primary);
    CollatorBorrowed::try_new(Default::default(), options).expect("the root collation is compiled in")
});

/// The primary weight under the Unicode Collation Algorithm.
fn uca(c: char, out: &mut Vec<u8>) {
    // ICU's root collation takes typographic quotes for straight ones. The algorithm's own table does not.
    for (straight, others) in [('\'', "‘’‚‛׳"), ('"', "“”„‟⹂〝〞〟״")] {
        if let Some(rank) = others.chars().position(|other| other == c) {
            return after(straight, rank as u8 + 1, out);
        }
    }
    let mut push = |c: char| {
        let mut key = Vec::new();
        let Ok(()) = ROOT.write_sort_key_to(c.encode_utf8(&mut [0; 4]), &mut key);
        out.extend_from_slice(&key);
    };
    // ICU shortens the key of several letters of one script. A Hangul syllable must weigh as its letters do.
    if ('\u{ac00}'..='\u{d7a3}').contains(&c) { decomposed(c).for_each(push) } else { push(c) }
}

/// Gives a character a weight of its own, after all texts that begin with `base`.
fn after(base: char, rank: u8, out: &mut Vec<u8>) {
    uca(base, out);
    out.extend_from_slice(&[u8::MAX, u8::MAX, rank]);
}

/// Version 5.2 of the algorithm sorts two accents before the punctuation, and counts more Cyrillic letters as
/// letters of their own.
fn uca_520(c: char, out: &mut Vec<u8>) {
    match c {
        '`' => after(' ', 1, out),
        '^' => after(' ', 2, out),
        'Ґ' | 'ґ' => after('г', 1, out),
        'Ѓ' | 'ѓ' => after('ђ', 1, out),
        'Ї' | 'ї' => after('і', 1, out),
        'Ќ' | 'ќ' => after('ћ', 1, out),
        'Ў' | 'ў' => after('у', 1, out),
        _ => uca(c, out),
    }
}

/// Version 4.0 counts some letters with a stroke as letters of their own, and MySQL gives all characters above
/// U+FFFF one weight.
fn uca_400(c: char, out: &mut Vec<u8>) {
    match c {
        '\u{10000}'.. => uca('\u{fffd}', out),
        'Æ' | 'æ' | 'Ǣ' | 'ǣ' | 'Ǽ' | 'ǽ' => after('a', 1, out),
        'Đ' | 'đ' => after('d', 1, out),
        'Ð' | 'ð' => after('d', 2, out),
        'Ħ' | 'ħ' => after('h', 1, out),
        'Ŀ' | 'ŀ' => ['l', '·'].into_iter().for_each(|c| uca(c, out)),
        'Ł' | 'ł' => after('l', 1, out),
        'Ø' | 'ø' | 'Ǿ' | 'ǿ' => after('o', 1, out),
        _ => uca_520(c, out),
    }
}
