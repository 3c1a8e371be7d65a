//! Takes the values out of a statement, so that it can be counted and shown. A value may be a password.

use crate::lexer::{Kind, Lexer};
use std::borrow::Cow;

/// Maximum size of an outline, and of the text that is read for it, in bytes.
const OUTLINE_BYTES_MAX: usize = 240;
pub const READ_BYTES_MAX: usize = 1024;

/// A statement with `?` in place of each value or list of values, and without comments.
pub fn shape(text: &str) -> String {
    let (mut shape, mut end) = (String::new(), 0);
    for token in Lexer::new(text).filter(|token| token.kind != Kind::Comment) {
        let part = match token.kind {
            Kind::Number | Kind::Text { .. } | Kind::DoubleQuoted | Kind::Unclosed => "?",
            _ => text.get(token.start..token.end).unwrap_or_default(),
        };
        if part == "?" && shape.ends_with("?,") {
            shape.pop();
        } else {
            shape.extend((token.start > end && !shape.is_empty()).then_some(' '));
            shape.push_str(part);
        }
        end = token.end;
    }
    shape
}

/// A statement as it is, or its [`shape`] if it may set a password.
pub fn without_secrets(text: &str) -> Cow<'_, str> {
    let is_secret = |word: &str| ["IDENTIFIED", "PASSWORD"].iter().any(|it| it.eq_ignore_ascii_case(word));
    let mut words = Lexer::new(text).filter_map(|token| text.get(token.start..token.end));
    if words.any(is_secret) { shape(text).into() } else { text.into() }
}

/// The beginning of a statement's [`shape`], with one row in place of a list of equal rows.
pub fn outline(text: &str) -> String {
    let mut outline = shape(&text[..text.floor_char_boundary(READ_BYTES_MAX)]);
    if let Some(at) = ["(?),(", "(?), ("].iter().filter_map(|rows| outline.find(rows)).min() {
        outline.replace_range(at + "(?)".len().., ", …");
    } else if outline.len() > OUTLINE_BYTES_MAX || text.len() > READ_BYTES_MAX {
        outline.replace_range(outline.floor_char_boundary(OUTLINE_BYTES_MAX).., "…");
    }
    outline.truncate(outline.floor_char_boundary(OUTLINE_BYTES_MAX + '…'.len_utf8()));
    outline.shrink_to_fit();
    outline
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_is_kept() {
        for (text, expected) in [
            ("SELECT  a FROM `t` WHERE b IN (1, 2,3) /* c */", "SELECT a FROM `t` WHERE b IN (?)"),
            ("CREATE USER é IDENTIFIED BY \"secret\"", "CREATE USER é IDENTIFIED BY ?"),
            ("UPDATE t SET a = 'it''s', b = 'cut in the mid", "UPDATE t SET a = ?, b = ?"),
        ] {
            assert_eq!(shape(text), expected);
        }
    }

    #[test]
    fn an_outline_is_short_and_the_same_for_any_number_of_rows() {
        for rows in [2, 3, 5000] {
            let text = format!("INSERT INTO t VALUES {}", vec!["(1, 'é')"; rows].join(","));
            assert_eq!(outline(&text), "INSERT INTO t VALUES (?), …");
        }
        let long = outline(&format!("SELECT {}", "é".repeat(5000)));
        assert!(long.ends_with("é…") && long.len() <= OUTLINE_BYTES_MAX + 3, "{long}");
    }
}
