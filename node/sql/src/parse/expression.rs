//! Expressions and queries inside other statements, and the texts in which they are stored.
//!
//! A stored text means the same in every `sql_mode`: names are in backticks, and a logical OR is never `||`.

use crate::ddl::written::{quoted, text};
use crate::parse::cursor::Cursor;
use crate::parse::text::refused;
use plait_store::{Column, Error};
use sqlparser::ast;
use sqlparser::dialect::GenericDialect;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Token, Tokenizer, Whitespace};

/// An expression that is parsed, but whose names are not resolved.
#[derive(Debug, Clone)]
pub struct Expression(pub Box<ast::Expr>);

pub fn expression(p: &mut Parser<'_>) -> Result<Expression, Error> {
    p.parse_expr().map(|tree| Expression(Box::new(tree))).map_err(refused)
}

/// An expression in parentheses.
pub fn enclosed(p: &mut Parser<'_>) -> Result<Expression, Error> {
    p.want_sign('(')?;
    let inner = expression(p)?;
    p.want_sign(')')?;
    Ok(inner)
}

impl Expression {
    /// The text to store in a table's definition. Column names are quoted and spelled as in `columns`. All other words
    /// are in lower case.
    pub fn stored(&self, columns: &[Column]) -> String {
        let printed = self.0.to_string();
        // The parser prints string literals without escapes, so use a tokenizer that does not interpret escapes.
        let Ok(tokens) = Tokenizer::new(&GenericDialect {}, &printed).tokenize() else { return printed };
        let mut out = String::with_capacity(printed.len());
        for (at, token) in tokens.iter().enumerate() {
            match token {
                Token::SingleQuotedString(value) => out += &text(value),
                Token::Word(word) if word.quote_style == Some('"') => out += &text(&word.value),
                Token::Word(word) if tokens.get(at + 1) != Some(&Token::LParen) => {
                    let named = columns.iter().find(|column| column.name.eq_ignore_ascii_case(&word.value));
                    match (named, word.quote_style) {
                        (Some(column), _) => out += &quoted(&column.name),
                        (None, Some(_)) => out += &quoted(&word.value),
                        (None, None) => out += &word.value.to_lowercase(),
                    }
                }
                Token::Word(word) => out += &word.value.to_lowercase(),
                Token::Whitespace(Whitespace::Space) => out.push(' '),
                other => out += &other.to_string(),
            }
        }
        out
    }
}

/// The query of a view.
#[derive(Debug, Clone)]
pub struct QueryText {
    pub text: String,
    /// True if the query contains a variable or a `?`.
    pub varies: bool,
}

/// Takes the rest of the statement as a query, up to a `WITH … CHECK OPTION`.
pub fn query_text(p: &mut Parser<'_>) -> QueryText {
    let mut query = QueryText { text: String::new(), varies: false };
    let mut end: Option<Location> = None;
    let options = ["WITH CHECK OPTION", "WITH CASCADED CHECK OPTION", "WITH LOCAL CHECK OPTION"];
    while !p.at_end() && !options.iter().any(|words| p.at(words)) {
        query.varies |= p.word_at(0).is_some_and(|word| word.starts_with('@'));
        let token = p.next_token();
        if end.replace(token.span.end).is_some_and(|end| end != token.span.start) {
            query.text.push(' ');
        }
        query.varies |= matches!(token.token, Token::Placeholder(_) | Token::AtSign);
        query.text += &match &token.token {
            Token::SingleQuotedString(value) | Token::DoubleQuotedString(value) => text(value),
            Token::NationalStringLiteral(value) => format!("N{}", text(value)),
            Token::Word(word) if word.quote_style.is_some() => quoted(&word.value),
            // `a||b` has become OR, which needs blanks.
            Token::Word(word) if word.value == "OR" && !query.text.ends_with(' ') => " OR ".to_owned(),
            other => other.to_string(),
        };
    }
    query
}

/// The words of a stored expression, each with its range in the text. Only quoted names are listed.
fn quoted_names(stored: &str) -> impl Iterator<Item = std::ops::Range<usize>> {
    use plait_base::lexer::{Kind, Lexer};
    Lexer::new(stored).filter(|token| token.kind == Kind::Name).map(|token| token.start..token.end)
}

/// Returns whether a stored expression uses this column.
pub fn mentions(stored: &str, column: &str) -> bool {
    let name = quoted(column);
    quoted_names(stored).any(|range| stored[range].eq_ignore_ascii_case(&name))
}

/// Rewrites the column names in a stored expression. `pairs` holds old and new names.
pub fn with_names(stored: &str, pairs: &[(&str, &str)]) -> String {
    let (mut out, mut copied) = (String::with_capacity(stored.len()), 0);
    for range in quoted_names(stored) {
        let name = &stored[range.clone()];
        if let Some((_, new)) = pairs.iter().find(|(old, _)| quoted(old).eq_ignore_ascii_case(name)) {
            out = out + &stored[copied..range.start] + &quoted(new);
            copied = range.end;
        }
    }
    out + &stored[copied..]
}
