//! FULLTEXT keys: an inverted index from each word to the rows that contain it.
//!
//! Such a key is an ordinary index in which a row has one entry for each of its words. So it has versions, sees a
//! transaction's own writes, and is certified like any other key.
//! Invariant: the words of a text depend on nothing but the rules here, not even on a version of Unicode, because
//! verdicts depend on them.
//! Source: InnoDB's default parser and MySQL's ngram parser, their token sizes and their list of stopwords.
//! Not here: the work for a large text, which is done in slices (`large`), and the meaning of `MATCH … AGAINST` (the SQL crate).

pub(crate) mod large;

use crate::collation::Collation;
use crate::definition::IndexDef;
use crate::table::TableInfo;
use crate::txn::Scan;
use crate::value::Value;
use crate::{key, row};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

/// Lengths of the words that are indexed, in characters.
pub const WORD_CHARS: RangeInclusive<usize> = 3..=84;

/// Maximum size of a [`Parser::piece`], in bytes.
const PIECE_BYTES: usize = 4 << 10;

const STOPWORDS: [&str; 18] = [
    "about", "are", "com", "for", "from", "how", "that", "the", "this", "und", "was", "what", "when",
    "where", "who", "will", "with", "www",
];

/// The parser of pairs leaves out each that contains a stopword. These are the stopwords without `a` and `i`, which are two more.
const STOP_PAIRS: [&str; 8] = ["be", "by", "de", "en", "of", "on", "or", "to"];

/// Returns whether a character is part of words. All others separate words: blanks, punctuation and symbols.
pub fn is_letter(c: char) -> bool {
    match c {
        '\0'..='\u{7f}' => c.is_ascii_alphanumeric() || c == '_',
        'ª' | 'µ' | 'º' => true,
        '\u{80}'..='\u{bf}'
        | '×'
        | '÷'
        | '\u{2000}'..='\u{2bff}'
        | '\u{3000}'..='\u{3004}'
        | '\u{3008}'..='\u{3020}' => false,
        _ => !matches!(c, '\u{fe00}'..='\u{fe6f}' | '\u{ff00}'..='\u{ff0f}' | '\u{1f000}'..='\u{1faff}'),
    }
}

/// How a key cuts a text into words.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub enum Parser {
    /// Each run of letters is a word.
    #[default]
    Words,
    /// Each two neighbouring letters are a word (`WITH PARSER ngram`). That suits languages without blanks.
    Ngrams,
}

impl Parser {
    /// All words of a text, in order. Only those that pass [`Parser::is_indexed`] are in a key.
    pub fn words(self, text: &str) -> impl Iterator<Item = &str> {
        // As in MySQL, only signs of ASCII stand between pairs.
        let separates = move |c: char| !is_letter(c) && (self == Parser::Words || c.is_ascii());
        let (mut runs, mut run) = (text.split(separates), "");
        std::iter::from_fn(move || {
            loop {
                let mut letters = run.chars();
                match (self, letters.next(), letters.next()) {
                    (Parser::Words, Some(_), _) => return Some(std::mem::take(&mut run)),
                    (Parser::Ngrams, Some(first), Some(second)) => {
                        let pair = &run[..first.len_utf8() + second.len_utf8()];
                        run = &run[first.len_utf8()..];
                        return Some(pair);
                    }
                    _ => run = runs.next()?,
                }
            }
        })
    }

    /// The piece of a UTF-8 text from byte `at` on that can be read without a pause, and the byte at which the next begins.
    /// Each word is in one piece. A word that is far too long to be indexed may be left out.
    pub fn piece(self, text: &[u8], at: usize) -> (&str, usize) {
        let window = &text[at..text.len().min(at + PIECE_BYTES)];
        let valid = window.utf8_chunks().next().map_or("", |chunk| chunk.valid());
        if at + window.len() == text.len() {
            return (valid, text.len());
        }
        if self == Parser::Ngrams {
            // Its last letter begins the first pair of the next piece.
            return (valid, at + valid.char_indices().next_back().map_or(0, |(last, _)| last).max(1));
        }
        match valid.char_indices().rfind(|(_, c)| !is_letter(*c)) {
            Some((last, c)) => (&valid[..last], at + last + c.len_utf8()),
            // The next piece begins with enough of this word to leave it out too.
            None => ("", at + valid.floor_char_boundary(PIECE_BYTES / 2).max(1)),
        }
    }

    /// Returns false for a word that is too short, too long or too common to be indexed.
    pub fn is_indexed(self, word: &str) -> bool {
        let is_among = |stopwords: &[&str]| stopwords.iter().any(|it| it.eq_ignore_ascii_case(word));
        match self {
            Parser::Words => WORD_CHARS.contains(&word.chars().count()) && !is_among(&STOPWORDS),
            Parser::Ngrams => !word.contains(['a', 'A', 'i', 'I']) && !is_among(&STOP_PAIRS),
        }
    }
}

/// The key part of a word. Words that are equal under the collation have the same term.
pub fn term(word: &str, collation: Collation) -> Vec<u8> {
    let mut out = Vec::with_capacity(word.len() + 4);
    collation.push_key(&mut out, word);
    out
}

/// The collation of a FULLTEXT key. All its columns have the same.
pub fn collation(info: &TableInfo, def: &IndexDef) -> Collation {
    info.def.columns[def.parts[0].column].collation
}

/// The terms of an encoded row.
pub(crate) fn terms(info: &TableInfo, def: &IndexDef, row: &[u8]) -> BTreeSet<Vec<u8>> {
    let (mut terms, collation) = (BTreeSet::new(), collation(info, def));
    for part in &def.parts {
        if let Value::Text(text) = row::cell(row, part.column) {
            let words = def.parser.words(&text).filter(|word| def.parser.is_indexed(word));
            terms.extend(words.map(|word| term(word, collation)));
        }
    }
    terms
}

/// Returns whether an encoded row has a word with this term.
pub(crate) fn has_term(info: &TableInfo, def: &IndexDef, row: &[u8], wanted: &[u8]) -> bool {
    let (mut made, collation) = (Vec::new(), collation(info, def));
    def.parts.iter().any(|part| {
        let Value::Text(text) = row::cell(row, part.column) else { return false };
        def.parser.words(&text).any(|word| {
            made.clear();
            collation.push_key(&mut made, word);
            made == wanted && def.parser.is_indexed(word)
        })
    })
}

impl Scan {
    /// Scans the rows with large texts that the transaction has written itself. Their words are not in the key yet.
    pub fn unindexed(info: Arc<TableInfo>, index: usize, lock: bool) -> Scan {
        let place = large::unindexed();
        Scan::through(info, index, place.clone(), Some(key::past(&place)), lock)
    }

    /// Scans the rows that contain a word, through the FULLTEXT key at position `index`. With `prefix`, scans the rows
    /// with a word that begins so; a row then comes once for each such word.
    pub fn words(info: Arc<TableInfo>, index: usize, word: &str, prefix: bool, lock: bool) -> Scan {
        let collation = collation(&info, &info.def.indexes[index]);
        let (from, to) = match prefix {
            true => collation.prefix_range(word).map_or((Vec::new(), None), |(from, to)| (from, Some(to))),
            false => (term(word, collation), Some(key::past(&term(word, collation)))),
        };
        Scan::through(info, index, from, to, lock)
    }
}
