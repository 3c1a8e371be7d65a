//! The items of select lists as they were written. MySQL uses these texts as the names of columns without an alias.

use crate::parse::rows::is;
use crate::parse::text::Source;
use sqlparser::tokenizer::{Location, Token, TokenWithSpan};

/// Words that may stand between SELECT and its first item.
const MODIFIERS: &[&str] = &[
    "ALL",
    "DISTINCT",
    "DISTINCTROW",
    "HIGH_PRIORITY",
    "SQL_BIG_RESULT",
    "SQL_BUFFER_RESULT",
    "SQL_CALC_FOUND_ROWS",
    "SQL_NO_CACHE",
    "SQL_SMALL_RESULT",
    "STRAIGHT_JOIN",
];

/// Words that end a select list.
const ENDS: &[&str] = &[
    "FROM",
    "WHERE",
    "ORDER",
    "GROUP",
    "HAVING",
    "LIMIT",
    "FOR",
    "UNION",
    "EXCEPT",
    "INTERSECT",
    "WINDOW",
    "ON",
    "SELECT",
];

/// Maximum length of a column's name, in characters. MySQL cuts a longer text too.
const NAME_CHARS_MAX: usize = 255;

/// The name of a column that is named after this text.
pub fn label(text: &str) -> String {
    text.chars().take(NAME_CHARS_MAX).collect()
}

/// The texts of the items of each SELECT, by the position of that word. A list of plain columns needs none.
pub fn texts(tokens: &[TokenWithSpan], source: &Source) -> Vec<(Location, Vec<String>)> {
    let (mut all, places) = (Vec::new(), std::cell::LazyCell::new(|| source.places()));
    for (at, select) in tokens.iter().enumerate().filter(|(_, token)| is(&token.token, "SELECT")) {
        if at > 0 && tokens[at - 1].token == Token::Period {
            continue;
        }
        let items = items(&tokens[at + 1..]);
        let plain = |item: &&[TokenWithSpan]| match item {
            [.., last] if last.token == Token::Mul => true,
            [only] | [_, TokenWithSpan { token: Token::Period, .. }, only] => {
                matches!(&only.token, Token::Word(word) if word.quote_style.is_some())
            }
            _ => false,
        };
        if items.iter().all(plain) {
            continue;
        }
        let text = |item: &&[TokenWithSpan]| match (item.first(), item.last()) {
            (Some(first), Some(last)) => label(places.between(first.span.start, last.span.end)),
            _ => String::new(),
        };
        all.push((select.span.start, items.iter().map(text).collect()));
    }
    all
}

/// Splits the select list at the start of `tokens`.
pub fn items(tokens: &[TokenWithSpan]) -> Vec<&[TokenWithSpan]> {
    let modifier = |token: &&TokenWithSpan| MODIFIERS.iter().any(|word| is(&token.token, word));
    let mut from = tokens.iter().take_while(modifier).count();
    let (mut items, mut depth, mut end) = (Vec::new(), 0_usize, tokens.len());
    for (at, token) in tokens.iter().enumerate().skip(from) {
        let named = at > 0 && tokens[at - 1].token == Token::Period;
        match &token.token {
            Token::LParen => depth += 1,
            Token::RParen if depth > 0 => depth -= 1,
            Token::Comma if depth == 0 => items.push(&tokens[std::mem::replace(&mut from, at + 1)..at]),
            token
                if depth == 0
                    && (*token == Token::RParen || !named && ENDS.iter().any(|end| is(token, end))) =>
            {
                end = at;
                break;
            }
            _ => {}
        }
    }
    items.push(&tokens[from..end]);
    items
}
