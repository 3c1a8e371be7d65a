//! Refuses the boolean searches that InnoDB's grammar refuses, such as `c++` and `info@shop.com`.
//!
//! Source: `fts0blex.l` and `fts0pars.y` in MySQL 8.4.

use plait_store::Error;

/// What the last token was.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Last {
    /// The start, a parenthesis, or the `*` behind a word.
    Boundary,
    Word,
    Phrase,
    /// One of `+ - < > ~`.
    Operator,
    /// A `*` that no word precedes, or the `@` behind a phrase.
    BeforeWord,
}

pub fn admit(search: &str) -> Result<(), Error> {
    let unexpected = |what: &str| {
        let why = format!("unexpected {what} in the boolean search; put such signs between double quotes");
        Err(Error::Syntax { why })
    };
    let (mut last, mut depth, mut rest) = (Last::Boundary, 0, search);

    while let Some(sign) = rest.chars().next() {
        rest = &rest[sign.len_utf8()..];
        let is_complete = !matches!(last, Last::Operator | Last::BeforeWord);
        last = match sign {
            '"' if let Some((_, after)) = rest.split_once('"').filter(|_| last != Last::BeforeWord) => {
                rest = after;
                Last::Phrase
            }
            ' ' | '\t' | '\n' | '%' | '"' => last,
            '+' | '-' | '<' | '>' | '~' if is_complete => Last::Operator,
            '*' if last == Last::Word => Last::Boundary,
            '*' => Last::BeforeWord,
            '@' if last == Last::Phrase => Last::BeforeWord,
            '(' if last != Last::BeforeWord => {
                depth += 1;
                Last::Boundary
            }
            ')' if is_complete && depth > 0 => {
                depth -= 1;
                Last::Boundary
            }
            '+' | '-' | '<' | '>' | '~' | '@' | '(' | ')' => return unexpected(&format!("'{sign}'")),
            _ => Last::Word,
        };
    }

    if depth > 0 || matches!(last, Last::Operator | Last::BeforeWord) { unexpected("end") } else { Ok(()) }
}
