//! Tokenizes a text with long literals. The library reads them character by character, so it gets only the parts between.
//!
//! Invariant: the tokens and their places are those that the library gives for the whole text.

use crate::parse::dialect::MySql;
use crate::parse::lists::unescaped;
use plait_base::lexer::{Kind, Lexer};
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Tokenizer};

const LONG_BYTES: usize = 32 << 10;

/// Returns `None` if the text has no long literal, or if the library must read all of it, as for the place of an error.
pub fn tokens(sql: &str) -> Option<Vec<TokenWithSpan>> {
    if sql.len() < LONG_BYTES {
        return None;
    }

    let mut tokens = Vec::new();
    let mut taken = 0;
    let mut place = Location::new(1, 1);
    for literal in Lexer::new(sql).filter(|token| token.end - token.start >= LONG_BYTES) {
        let Kind::Text { escaped, doubled } = literal.kind else { continue };
        tokens.extend(part(&format!("{}''", &sql[taken..literal.start]), place)?);
        place = after(&sql[taken..literal.end], place);
        taken = literal.end;

        let is_plain = !escaped && !doubled;
        let inner = &sql[literal.start + 1..literal.end - 1];
        let last = tokens.last_mut()?;
        let value = match &mut last.token {
            Token::SingleQuotedString(value) => value,
            Token::HexStringLiteral(value) | Token::NationalStringLiteral(value) if is_plain => value,
            _ => return None,
        };
        if !value.is_empty() {
            return None;
        }
        *value = if is_plain { inner.to_owned() } else { unescaped(inner) };
        last.span.end = place;
    }
    if taken == 0 {
        return None;
    }

    tokens.extend(part(&sql[taken..], place)?);
    Some(tokens)
}

/// The tokens of a part that begins at `start`.
fn part(text: &str, start: Location) -> Option<Vec<TokenWithSpan>> {
    let moved = |place: Location| match place.line {
        1 => Location::new(start.line, start.column + place.column - 1),
        line => Location::new(start.line + line - 1, place.column),
    };

    let mut tokens = Tokenizer::new(&MySql::new(), text).tokenize_with_location().ok()?;
    for token in &mut tokens {
        token.span = Span::new(moved(token.span.start), moved(token.span.end));
    }
    Some(tokens)
}

/// The place after a text that begins at `start`.
fn after(text: &str, start: Location) -> Location {
    let (column, last_line) = text.rsplit_once('\n').map_or((start.column, text), |(_, last)| (1, last));
    Location::new(start.line + text.matches('\n').count() as u64, column + last_line.chars().count() as u64)
}

#[test]
fn the_tokens_are_those_of_the_library() {
    for piece in ["ab", "é\n€", "it''s", r#"\0\b\n\r\t\Z\\\'\"\%\_\é"#] {
        let long = piece.repeat(LONG_BYTES / piece.len() + 1);
        for (form, is_read) in [
            ("'?'", true),
            ("SELECT 'é',\n '?' '?'x, _binary'?'.5 -- '\n FROM t", true),
            ("SELECT x'?', 1", !piece.contains('\'')),
            ("SELECT b'?'", false),
            ("SELECT 1 /* '?' */", false),
            ("SELECT '?', 'open", false),
        ] {
            let sql = form.replace('?', &long);
            let whole = Tokenizer::new(&MySql::new(), &sql).tokenize_with_location().ok();
            assert!(tokens(&sql) == whole.filter(|_| is_read), "{form} with {piece}");
        }
    }
}
