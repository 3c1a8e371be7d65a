//! Expressions and queries inside other statements, and the texts in which they are stored.
//!
//! A stored text is read in one way, whatever the `sql_mode` is: names are in backticks, and a logical OR is never `||`.
//! Not here: the rest of what its meaning depends on (`complete`).

use crate::ddl::written::{quoted, text};
use crate::function::from_hex;
use crate::parse::cursor::Cursor;
use crate::parse::dialect::MySql;
use crate::parse::rows::is;
use crate::parse::rules::ExpressionRules;
use crate::parse::text::{parser_of, refused};
use plait_store::{Column, Error};
use sqlparser::ast;
use sqlparser::dialect::GenericDialect;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer, Whitespace};
use std::sync::Arc;

/// An expression that is parsed, but whose names are not resolved.
///
/// The tree is in an `Arc`, whose destructor is compiled once. With a `Box`, each crate that drops an answer of this one
/// would compile the destructors of all the parser's types.
#[derive(Debug, Clone)]
pub struct Expression(pub Arc<ast::Expr>, Vec<TokenWithSpan>, Option<ExpressionRules>);

pub fn expression(p: &mut Parser<'_>) -> Result<Expression, Error> {
    let rules = ExpressionRules::of_comment(&p.token_at(p.index()).token);
    let first = p.index() + usize::from(rules.is_some());
    let tree = p.parse_expr().map_err(refused)?;
    Ok(Expression(Arc::new(tree), (first..p.index()).map(|at| p.token_at(at).clone()).collect(), rules))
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
        let mut tokens = self.with_quoted(columns);
        // The parser's printer mistakes some quotes for escapes. So it gets the literals as hexadecimal digits.
        for TokenWithSpan { token, .. } in &mut tokens {
            if let Token::SingleQuotedString(value)
            | Token::DoubleQuotedString(value)
            | Token::NationalStringLiteral(value) = token
            {
                *token = Token::SingleQuotedString(value.bytes().map(|byte| format!("{byte:02x}")).collect());
            }
        }
        let printed = parser_of(tokens).parse_expr().expect("these tokens were parsed before").to_string();
        let Ok(tokens) = Tokenizer::new(&GenericDialect {}, &printed).tokenize() else { return printed };
        let (mut out, tokens) =
            (String::with_capacity(printed.len()), crate::parse::chains::unlisted(tokens));
        for (at, token) in tokens.iter().enumerate() {
            match token {
                Token::SingleQuotedString(digits) => {
                    out += &text(&String::from_utf8_lossy(&from_hex(digits).unwrap_or_default()))
                }
                Token::Word(word)
                    if word.quote_style.is_some() && tokens.get(at + 1) != Some(&Token::LParen) =>
                {
                    out += &quoted(&word.value)
                }
                Token::Word(word) => out += &word.value.to_lowercase(),
                Token::Whitespace(Whitespace::Space) => out.push(' '),
                other => out += &other.to_string(),
            }
        }
        out
    }

    /// The rules with which a dump has marked the expression, or else the newest.
    pub fn rules(&self) -> ExpressionRules {
        self.2.unwrap_or(ExpressionRules::NEWEST)
    }

    /// Number of operators, or somewhat more.
    pub fn operators(&self) -> usize {
        let is_value =
            |token: &Token| matches!(token, Token::Number(..) | Token::SingleQuotedString(_) | Token::Comma);
        self.1.iter().filter(|token| !is_value(&token.token)).count()
    }

    /// The tokens, with those that name a column in quotes. A keyword may have a column's name too, as in `INTERVAL day DAY`.
    fn with_quoted(&self, columns: &[Column]) -> Vec<TokenWithSpan> {
        let (all, mut tokens) = (&self.1, self.1.clone());
        let starts = MySql::starts(all.clone(), |p| drop(p.parse_expr()));
        for (at, TokenWithSpan { token, .. }) in tokens.iter_mut().enumerate() {
            let Token::Word(word) = token else { continue };
            let Some(column) = columns.iter().find(|it| it.name.eq_ignore_ascii_case(&word.value)) else {
                continue;
            };
            let before = |by: usize| at.checked_sub(by).map_or(&Token::EOF, |at| &all[at].token);
            let is_unit =
                ["TIMESTAMPADD", "TIMESTAMPDIFF", "GET_FORMAT"].iter().any(|call| is(before(2), call));
            let is_name = || {
                let mut p = parser_of(all[at..all.len().min(at + 2)].to_vec());
                matches!(p.parse_prefix(), Ok(ast::Expr::Identifier(_)))
                    && p.peek_token_ref().token != Token::LParen
            };
            let opens = ["CASE", "NOT", "INTERVAL"].iter().any(|keyword| is(&all[at].token, keyword));
            let is_operand = || starts.contains(&at) && !is_unit && !opens && is_name();
            if word.quote_style.is_some() || *before(1) == Token::Period || is_operand() {
                *token = Token::make_word(&column.name, Some('`'));
            }
        }
        tokens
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
            word if is(word, "TABLE") && !query.text.ends_with('.') => "SELECT * FROM".to_owned(),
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

/// Removes a table's own name before its columns in a stored expression, so that the table can be renamed.
pub fn without_table(stored: &str, table: &str) -> String {
    use plait_base::lexer::{Kind, Lexer};
    let (tokens, mut out, mut copied) = (Lexer::new(stored).collect::<Vec<_>>(), String::new(), 0);
    let names = [table.to_lowercase(), quoted(table).to_lowercase()];
    for three in
        tokens.windows(3).filter(|three| (three[1].kind, three[2].kind) == (Kind::Sign(b'.'), Kind::Name))
    {
        let (before, name) = (&stored[..three[0].start], &stored[three[0].start..three[0].end]);
        if names.contains(&name.to_lowercase()) && !before.ends_with('.') {
            out += &before[copied..];
            copied = three[2].start;
        }
    }
    out + &stored[copied..]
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
