//! Full-text search: `MATCH (…) AGAINST (…)`.
//!
//! The key finds the rows that have one of the sought words. Whether a row matches, and how well, is decided from its
//! texts. A word adds its count in the row, times the square of log10(all rows / rows with the word).
//! Source: the MySQL manual, "Boolean Full-Text Searches", on InnoDB's ranking.

use crate::bind::tree::Search;
use crate::bind::unsupported;
use crate::execute::eval::{Evaluated, values};
use crate::execute::{Cx, Stop};
use crate::expr::Expr;
use plait_store::fulltext::{Parser, collation, is_letter};
use plait_store::{Collation, Datum, Error, Locking, Scan, Txn, Value, Walk};
use std::ops::ControlFlow;
use std::sync::Arc;

/// Maximum number of words in a search, and depth of its parentheses.
const WORDS_MAX: usize = 1_000;
const DEPTH_MAX: usize = 16;

/// A part of a search, with the operator before it: `+`, `-`, `~`, `>`, `<`, or a blank for none.
#[derive(Debug)]
struct Term(char, Sought);

#[derive(Debug)]
enum Sought {
    /// The word with this number.
    Word(usize),
    /// The phrase with this number, and the numbers of those of its words that the key has.
    Phrase(usize, Vec<usize>),
    Group(Vec<Term>),
}

#[derive(Debug, Default)]
struct Parsed {
    parser: Parser,
    terms: Vec<Term>,
    /// Each word, and whether it is only the start of one.
    words: Vec<(String, bool)>,
    phrases: Vec<Vec<String>>,
}

impl Parsed {
    fn of(sought: &Datum, search: &Search) -> Result<Parsed, Error> {
        let parser = search.table.info.def.indexes[search.index].parser;
        let (text, mut parsed) =
            (sought.to_text().unwrap_or_default(), Parsed { parser, ..Parsed::default() });
        if search.boolean && parser == Parser::Words {
            super::search_syntax::admit(&text)?;
        }
        parsed.terms = match (parser, search.boolean) {
            (Parser::Ngrams, false) => {
                let pairs = parser.words(&text).filter_map(|pair| parsed.word(pair, false));
                pairs.map(|number| Term(' ', Sought::Word(number))).collect()
            }
            _ => parsed.terms(&mut &*text, search.boolean, 0)?,
        };
        let got = parsed.words.len().max(parsed.phrases.iter().map(Vec::len).sum());
        if got > WORDS_MAX {
            return Err(Error::TooLarge {
                what: "the number of words in a search",
                got: got as u64,
                max: WORDS_MAX as u64,
            });
        }
        Ok(parsed)
    }

    fn word(&mut self, word: &str, start: bool) -> Option<usize> {
        (start || self.parser.is_indexed(word)).then(|| {
            self.words.push((word.to_owned(), start));
            self.words.len() - 1
        })
    }

    fn phrase(&mut self, text: &str) -> Option<Sought> {
        let parser = self.parser;
        // As in MySQL, a single letter stays in a phrase of pairs, although no row has it.
        let parts = |word| parser.words(word).chain(parser.words(word).next().is_none().then_some(word));
        let words = || Parser::Words.words(text).flat_map(parts);
        let numbers: Vec<_> = words().filter_map(|word| self.word(word, false)).collect();
        (!numbers.is_empty()).then(|| {
            // As in InnoDB, a phrase begins at its first word that the key has.
            self.phrases
                .push(words().skip_while(|word| !parser.is_indexed(word)).map(str::to_owned).collect());
            Sought::Phrase(self.phrases.len() - 1, numbers)
        })
    }

    fn terms(&mut self, rest: &mut &str, boolean: bool, depth: usize) -> Result<Vec<Term>, Error> {
        let (mut terms, mut operator) = (Vec::new(), ' ');
        while let Some(first) = rest.chars().next() {
            let length = rest.find(|letter| !is_letter(letter)).unwrap_or(rest.len());
            let (word, after) = rest.split_at(length.max(first.len_utf8()));
            *rest = after;
            let sought = match first {
                _ if length > first.len_utf8() && self.parser == Parser::Ngrams => self.phrase(word),
                _ if length > 0 => self.word(word, boolean && rest.starts_with('*')).map(Sought::Word),
                '"' if boolean || rest.contains('"') => {
                    let (phrase, after) = rest.split_once('"').unwrap_or((rest, ""));
                    *rest = after;
                    self.phrase(phrase)
                }
                '(' if boolean && depth == DEPTH_MAX => {
                    return unsupported("a search with parentheses this deep");
                }
                '(' if boolean => {
                    Some(self.terms(rest, true, depth + 1)?).filter(|it| !it.is_empty()).map(Sought::Group)
                }
                ')' if depth > 0 => break,
                '@' if boolean && rest.starts_with(|c: char| c.is_ascii_digit()) => {
                    return unsupported("@distance in a search");
                }
                '+' | '-' | '~' | '>' | '<' if boolean => {
                    operator = first;
                    continue;
                }
                ' ' => continue,
                _ => None,
            };
            // No row has a required word that the key leaves out.
            let is_required = operator == '+' && (length > 0 || matches!(first, '"' | '('));
            let sought = sought.or_else(|| is_required.then(|| Sought::Group(Vec::new())));
            terms.extend(sought.map(|sought| Term(operator, sought)));

            // In `+shop.com`, the operator holds for each part of the word.
            let behind =
                rest.trim_start_matches(|sign| !is_letter(sign) && !" \t\n+-<>~*()@%\"".contains(sign));
            if length > 0 && behind.starts_with(is_letter) && self.parser == Parser::Words {
                *rest = behind;
            } else {
                operator = ' ';
            }
        }
        Ok(terms)
    }

    /// Adds words of which each matching row has at least one.
    fn needed(terms: &[Term], all: &mut Vec<usize>) {
        let required = terms.iter().find(|term| term.0 == '+');
        for Term(_, sought) in
            required.map_or(terms, std::slice::from_ref).iter().filter(|term| term.0 != '-')
        {
            match sought {
                Sought::Word(number) => all.push(*number),
                Sought::Phrase(_, numbers) => all.push(numbers[0]),
                Sought::Group(terms) => Parsed::needed(terms, all),
            }
        }
    }

    fn range(&self, number: usize, search: &Search, lock: bool) -> Scan {
        let (word, start) = &self.words[number];
        Scan::words(Arc::clone(&search.table.info), search.index, word, *start, lock)
    }
}

/// The ranges of the key that contain all rows that can match.
pub fn ranges(search: &Search, sought: &Datum, lock: bool) -> Result<Vec<Scan>, Error> {
    let (parsed, mut needed) = (Parsed::of(sought, search)?, Vec::new());
    Parsed::needed(&parsed.terms, &mut needed);
    let own =
        (!needed.is_empty()).then(|| Scan::unindexed(Arc::clone(&search.table.info), search.index, lock));
    Ok(needed.into_iter().map(|number| parsed.range(number, search, lock)).chain(own).collect())
}

/// A search, with the number of rows that have each of its words.
pub struct Searching {
    parsed: Parsed,
    counts: Vec<u64>,
    /// The count that is under way.
    counting: Option<(Scan, u64)>,
    /// The row that is being read.
    document: Option<Document>,
}

/// What a search has found in one row's texts so far.
#[derive(Default)]
struct Document {
    /// The text that is being read, and the byte in it.
    text: usize,
    at: usize,
    /// The last words before that byte, with which a phrase may begin.
    before: Vec<String>,
    /// How often the row has each word of the search, and whether it has each phrase.
    times: Vec<usize>,
    phrases: Vec<bool>,
    /// What each word of the search adds to the row's rank; `None` if the row lacks it.
    ranks: Vec<Option<f64>>,
}

impl Document {
    /// Reads the next piece of a text. Returns the number of its words.
    fn read(&mut self, text: &str, parsed: &Parsed, collation: Collation) -> usize {
        let (piece, next) = parsed.parser.piece(text.as_bytes(), self.at);
        let before = std::mem::take(&mut self.before);
        let all: Vec<&str> = before.iter().map(String::as_str).chain(parsed.parser.words(piece)).collect();
        self.times.resize(parsed.words.len(), 0);
        for (times, (word, start)) in self.times.iter_mut().zip(&parsed.words) {
            let letters = if *start { word.chars().count() } else { usize::MAX };
            let is_it = |other: &&&str| {
                let end = other.char_indices().nth(letters).map_or(other.len(), |(end, _)| end);
                collation.compare(&other[..end], word).is_eq() && parsed.parser.is_indexed(other)
            };
            *times += all[before.len()..].iter().filter(is_it).count();
        }
        self.phrases.resize(parsed.phrases.len(), false);
        for (has, words) in self.phrases.iter_mut().zip(&parsed.phrases) {
            let same = |part: &[&str]| part.iter().zip(words).all(|(a, b)| collation.compare(a, b).is_eq());
            *has = *has || all.windows(words.len()).any(same);
        }
        if next < text.len() {
            let longest = parsed.phrases.iter().map(Vec::len).max().unwrap_or(0);
            self.before =
                all[all.len().saturating_sub(longest)..].iter().map(|word| word.to_string()).collect();
        }
        (self.text, self.at) = if next < text.len() { (self.text, next) } else { (self.text + 1, 0) };
        all.len()
    }

    /// The rank for these terms; `None` if the row does not match.
    fn rank(&self, terms: &[Term]) -> Option<f64> {
        let mut rank = None;
        for Term(operator, sought) in terms {
            let own = match sought {
                Sought::Word(number) => self.ranks.get(*number).copied().flatten(),
                Sought::Group(terms) => self.rank(terms),
                Sought::Phrase(at, numbers) => (self.phrases.get(*at) == Some(&true))
                    .then(|| numbers.iter().filter_map(|number| self.ranks[*number]).sum()),
            };
            let weight = match (operator, own) {
                ('+', None) | ('-', Some(_)) => return None,
                (_, None) => continue,
                ('~' | '<', Some(own)) => own / 2.0,
                ('>', Some(own)) => own * 2.0,
                (_, Some(own)) => own,
            };
            *rank.get_or_insert(0.0) += weight;
        }
        rank
    }
}

/// Returns whether the transaction has given the row with this primary key its texts. InnoDB indexes those at the commit.
fn is_uncommitted(search: &Search, primary: &[Datum], txn: &Txn) -> Result<bool, Error> {
    let info = &search.table.info;
    if search.table.temporary || !txn.written().any(|(table, _)| table == info.name()) {
        return Ok(false);
    }
    if info.hidden_key() {
        return unsupported(
            "MATCH in a transaction that has written the table, unless that has a primary key",
        );
    }

    let mut row = vec![Value::Null; info.def.columns.len()];
    for (at, datum) in info.def.primary.iter().zip(primary) {
        row[*at] = datum.clone().into_value();
    }
    Ok(txn.has_new_texts(info, search.index, &info.key_of(&row)))
}

impl Cx<'_, '_> {
    /// The value of MATCH. The operands are the sought text, the row's texts, and its primary key.
    pub(super) fn relevance(&mut self, at: usize, args: &[Expr], row: &[Value]) -> Evaluated<'static> {
        let (search, args) = (&self.annex.searches[at], values(args, row, self)?);
        self.arrived();
        let locking =
            if search.table.temporary { Locking::None } else { self.lock_without_clause(&search.table) };
        if self.memory.searches[at].is_none() {
            let parsed = Parsed::of(&args[0], search)?;
            self.memory.searches[at] =
                Some(Box::new(Searching { parsed, counts: Vec::new(), counting: None, document: None }));
        }
        let Searching { parsed, counts, counting, document } =
            &mut **self.memory.searches[at].as_mut().expect("it was made above");
        while counts.len() < parsed.words.len() {
            let (range, count) =
                counting.get_or_insert_with(|| (parsed.range(counts.len(), search, false), 0));
            range.lock_for(locking, false);
            let (txn, store, budget) = self.env.reader(&search.table);
            let mut each = |_: &[u8], _: &[u8]| {
                *count += 1;
                ControlFlow::Continue(())
            };
            if txn.walk(store, range, budget, &mut each)? != Walk::End {
                return Err(Stop::Pause);
            }
            counts.extend(counting.take().map(|(_, count)| count));
        }
        let (texts, primary) = args[1..].split_at(search.table.info.def.indexes[search.index].parts.len());
        let texts: Vec<_> = texts.iter().filter_map(Datum::to_text).collect();

        let (collation, all) = (
            collation(&search.table.info, &search.table.info.def.indexes[search.index]),
            self.env.rows_about(&search.table) as f64,
        );
        let mut read = document.take().unwrap_or_default();
        while let Some(text) = texts.get(read.text) {
            self.checks.steps(2 * parsed.words.len() * read.read(text, parsed, collation));
            if read.at > 0 {
                self.checks.pay(self.env.budget);
                if *self.env.budget == 0 {
                    *document = Some(read);
                    return Err(Stop::Pause);
                }
            }
        }
        let rank = |(times, count): (&usize, &u64)| {
            // A word that every row has still counts a little.
            let rarity = (all / (*count).max(1) as f64).max(1.0001).log10();
            (*times > 0).then_some(*times as f64 * rarity * rarity)
        };
        read.ranks = read.times.iter().zip(&*counts).map(rank).collect();
        let rank = read.rank(&parsed.terms);
        if rank.is_some() && is_uncommitted(search, primary, self.env.reader(&search.table).0)? {
            return Ok(Datum::Double(0.0));
        }
        // InnoDB calculates with 32 bits.
        Ok(Datum::Double(rank.map_or(0.0, |rank| f64::from(rank as f32))))
    }
}
