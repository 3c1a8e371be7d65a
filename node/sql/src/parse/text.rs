//! Splits the tokens of a request into statements, and checks their depth.
//!
//! The parser and its trees are recursive, and a stack overflow cannot be caught. The parser limits nesting, and `chains`
//! keeps chains of operators shallow. This module measures the chains that are left before parsing.

use crate::parse::blocks::statement_length;
use crate::parse::dialect::{MySql, is_foreign};
use crate::parse::escapes::without_c_escapes;
use crate::parse::long_literals;
use crate::parse::rules::ExpressionRules;
pub use crate::parse::source::Source;
use crate::parse::source::versioned;
use plait_store::Error;
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer, Word};

/// Maximum number of set operators in a statement, which each add a level to its tree. A long run of one UNION counts
/// as far fewer.
pub const TREE_DEPTH_MAX: usize = 1_000;
/// Maximum depth of an expression during evaluation. The length of a chain such as `a + b + c` does not count.
pub const EXPR_DEPTH_MAX: usize = 200;
/// Maximum nesting of an expression. Default 60; more is refused with `TooLarge`.
pub const NESTING_MAX: usize = 60;
/// Parentheses beyond this depth are refused before any other pass reads them. The parser does not count all of them as nesting.
const PARENTHESES_MAX: usize = 4 * NESTING_MAX;
/// Maximum number of joins in a query and in those around it. The parser recurses for each join whose ON comes later.
/// Each of those takes about 7 KiB of the stack.
const JOINS_MAX: usize = 128;

static DIALECT: MySql = MySql::new();

/// The tokens of one statement.
#[derive(Debug, Default)]
pub struct Tokens {
    tokens: Vec<TokenWithSpan>,
    params: usize,
    source: Source,
}

/// The part of `sql_mode` that changes the meaning of tokens.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Modes {
    /// True if double quotes enclose a name instead of a text.
    pub ansi_quotes: bool,
    /// `||` concatenates texts instead of meaning OR.
    pub pipes_concat: bool,
    /// True if the type REAL is FLOAT instead of DOUBLE.
    pub real_as_float: bool,
}

/// The modes for parsing stored SQL. In stored SQL, a logical OR is always written `OR`, never `||`.
pub const KEPT: Modes = Modes { ansi_quotes: false, pipes_concat: true, real_as_float: false };

/// Splits a request into statements, skipping empty statements. The body of a stored program stays whole.
pub fn statements(sql: &str, modes: Modes) -> Result<Vec<Tokens>, Error> {
    let (tokens, source) = tokenized(sql, modes)?;
    let (mut rest, mut list) = (tokens.into_iter(), Vec::new());
    while !rest.as_slice().is_empty() {
        let length = statement_length(rest.as_slice());
        if length > 0 {
            list.push(Tokens::new(rest.by_ref().take(length).collect(), &source));
        }
        rest.next();
    }
    Ok(list)
}

/// All tokens of a text, with its semicolons.
pub fn whole(sql: &str, modes: Modes) -> Result<Tokens, Error> {
    tokenized(sql, modes).map(|(tokens, source)| Tokens::new(tokens, &source))
}

/// The tokenizer takes `<@` and `^@` for operators of PostgreSQL. Here the `@` begins a variable.
fn detach_variables(tokens: &mut [TokenWithSpan]) {
    for at in 1..tokens.len() {
        let [sign, name] = &mut tokens[at - 1..=at] else { continue };
        let Token::Word(Word { value, quote_style: None, .. }) = &name.token else { continue };
        sign.token = match sign.token {
            Token::ArrowAt => Token::Lt,
            Token::CaretAt => Token::Caret,
            _ => continue,
        };

        name.token = Token::make_word(&format!("@{value}"), None);
        sign.span.end.column -= 1;
        name.span.start.column -= 1;
    }
}

fn tokenized(sql: &str, modes: Modes) -> Result<(Vec<TokenWithSpan>, Source), Error> {
    let (mut sql, comments) = versioned(sql);
    // MySQL's client sends the line `--` of a dump by itself. The tokenizer takes it for a comment only before a blank.
    if sql.ends_with("--") {
        sql.to_mut().push(' ');
    }
    let tokens = {
        let text = without_c_escapes(&sql);
        long_literals::tokens(&text)
            .map_or_else(|| Tokenizer::new(&DIALECT, &text).tokenize_with_location(), Ok)
    };
    let mut tokens = tokens.map_err(|error| Error::Syntax { why: error.to_string() })?;
    detach_variables(&mut tokens);
    let mut after_parenthesis = false;
    tokens.retain(|TokenWithSpan { token, .. }| {
        let is_first = std::mem::replace(&mut after_parenthesis, *token == Token::LParen);
        !matches!(token, Token::Whitespace(_)) || is_first && ExpressionRules::of_comment(token).is_some()
    });
    for TokenWithSpan { token, .. } in &mut tokens {
        match token {
            Token::DoubleQuotedString(name) if modes.ansi_quotes => {
                *token = Token::Word(Word {
                    value: std::mem::take(name),
                    quote_style: Some('`'),
                    keyword: Keyword::NoKeyword,
                });
            }
            Token::StringConcat if !modes.pipes_concat => *token = Token::make_keyword("OR"),
            Token::Word(word) if modes.real_as_float && word.keyword == Keyword::REAL => {
                *token = Token::make_keyword("FLOAT")
            }
            Token::Word(word) if is_foreign(word.keyword) => word.keyword = Keyword::NoKeyword,
            _ => {}
        }
    }
    Ok((tokens, Source::new(&sql, comments)))
}

/// A parser for these tokens.
pub fn parser_of(tokens: Vec<TokenWithSpan>) -> Parser<'static> {
    Parser::new(&DIALECT).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens)
}

/// The word of a token, if it is not quoted.
fn word(token: &TokenWithSpan) -> Option<&Word> {
    match &token.token {
        Token::Word(word) if word.quote_style.is_none() => Some(word),
        _ => None,
    }
}

fn is(token: Option<&TokenWithSpan>, text: &str) -> bool {
    token.and_then(word).is_some_and(|word| word.value.eq_ignore_ascii_case(text))
}

impl Tokens {
    fn new(mut tokens: Vec<TokenWithSpan>, source: &Source) -> Tokens {
        let mut params = 0;
        // Number the placeholders here, because the parser does not.
        for token in &mut tokens {
            if let Token::Placeholder(name) = &mut token.token
                && name == "?"
            {
                *name = format!("?{params}");
                params += 1;
            }
        }
        Tokens { tokens, params, source: source.clone() }
    }

    /// Takes the tokens that a parser has not read yet.
    pub fn rest_of(parser: &mut Parser<'_>, source: &Source) -> Tokens {
        let rest =
            std::iter::repeat_with(|| parser.next_token()).take_while(|token| token.token != Token::EOF);
        Tokens::new(rest.collect(), source)
    }

    /// The text that the tokens' places refer to.
    pub fn source(&self) -> Source {
        self.source.clone()
    }

    /// The statement's own text, with its version comments opened.
    pub fn text(&self) -> &str {
        self.source.between(self.place(), self.end())
    }

    /// Checks the statement's depth, and moves its tokens into a parser.
    pub fn parser(&mut self) -> Result<Parser<'static>, Error> {
        self.tokens = crate::parse::chains::grouped(std::mem::take(&mut self.tokens));
        self.check_nesting()?;
        self.check_depth()?;
        Ok(parser_of(std::mem::take(&mut self.tokens)))
    }

    /// Returns whether the statement begins with these words.
    pub fn begins(&self, words: &[&str]) -> bool {
        words.iter().enumerate().all(|(at, text)| is(self.tokens.get(at), text))
    }

    /// Number of `?` placeholders.
    pub fn params(&self) -> usize {
        self.params
    }

    /// Returns whether the statement reads or writes rows.
    pub fn is_on_rows(&self) -> bool {
        self.tokens.first().is_some_and(|first| crate::parse::rows::begins(&first.token))
    }

    /// Returns whether this is a SET whose targets are all user variables.
    pub fn sets_only_user_variables(&self) -> bool {
        let is_user = |at: usize| match self.tokens.get(at) {
            Some(token) if token.token == Token::AtSign => true,
            token => token
                .and_then(word)
                .is_some_and(|word| word.value.starts_with('@') && !word.value.starts_with("@@")),
        };
        let mut depth = 0_i64;
        let mut fits = |(at, token): (usize, &TokenWithSpan)| {
            depth += i64::from(token.token == Token::LParen) - i64::from(token.token == Token::RParen);
            token.token != Token::Comma || depth > 0 || is_user(at + 1)
        };
        self.is(0, "SET") && is_user(1) && self.tokens.iter().enumerate().all(&mut fits)
    }

    /// Number of times that a word occurs.
    pub fn count(&self, text: &str) -> usize {
        self.tokens.iter().filter(|token| is(Some(token), text)).count()
    }

    /// Returns whether the token at position `at` is the word `text`.
    pub fn is(&self, at: usize, text: &str) -> bool {
        is(self.tokens.get(at), text)
    }

    pub fn len(&self) -> usize {
        self.tokens.len()
    }

    /// The text or number at this position.
    pub fn literal(&self, at: usize) -> Option<&str> {
        match &self.tokens.get(at)?.token {
            Token::SingleQuotedString(text) | Token::DoubleQuotedString(text) | Token::Number(text, _) => {
                Some(text)
            }
            _ => None,
        }
    }

    pub fn is_number(&self, at: usize) -> bool {
        self.tokens.get(at).is_some_and(|token| matches!(token.token, Token::Number(..)))
    }

    pub fn is_comma(&self, at: usize) -> bool {
        self.tokens.get(at).is_some_and(|token| token.token == Token::Comma)
    }

    /// The name at this position.
    pub fn name(&self, at: usize) -> Option<&str> {
        match &self.tokens.get(at)?.token {
            Token::Word(word) => Some(&word.value),
            _ => None,
        }
    }

    /// Position at which the statement ends in the request.
    pub fn end(&self) -> Location {
        self.tokens.last().map_or(Location::empty(), |token| token.span.end)
    }

    /// Position of the statement in the request.
    pub fn place(&self) -> Location {
        self.tokens[0].span.start
    }

    /// Refuses parentheses and joins that are nested too deeply.
    fn check_nesting(&self) -> Result<(), Error> {
        const BEFORE_NEXT_QUERY: [&str; 5] = ["UNION", "EXCEPT", "INTERSECT", "ALL", "DISTINCT"];
        // `around` has the value of `joins` at each open parenthesis.
        let (mut joins, mut around) = (0, Vec::new());

        for (at, token) in self.tokens.iter().enumerate() {
            let follows_query = || BEFORE_NEXT_QUERY.iter().any(|word| self.is(at.wrapping_sub(1), word));
            match &token.token {
                Token::LParen => around.push(joins),
                Token::RParen => joins = around.pop().unwrap_or(joins),
                Token::SemiColon => joins = 0,
                Token::Word(word) => match word.keyword {
                    Keyword::JOIN | Keyword::STRAIGHT_JOIN => joins += 1,
                    Keyword::SELECT if follows_query() => joins = around.last().copied().unwrap_or(0),
                    _ => {}
                },
                _ => {}
            }

            if around.len() > PARENTHESES_MAX {
                return Err(refused(ParserError::RecursionLimitExceeded));
            }
            if joins > JOINS_MAX {
                return Err(crate::bind::too_many_tables());
            }
        }
        Ok(())
    }

    /// Refuses a statement whose tree would be too deep. Each operator in a chain adds one level, and parentheses
    /// add to the depth of the chain that contains them.
    fn check_depth(&self) -> Result<(), Error> {
        use Keyword::{EXCEPT, INTERSECT, MINUS, PIVOT, UNION, UNPIVOT};
        // For each open parenthesis: the number of its operators, and the greatest depth of a parenthesis in it.
        let (mut level, mut around) = ((0, 0), Vec::new());
        for token in &self.tokens {
            match &token.token {
                Token::LParen => around.push(std::mem::take(&mut level)),
                Token::RParen => {
                    let (chain, inner) = around.pop().unwrap_or_default();
                    level = (chain, usize::max(inner, level.0 + level.1));
                }
                Token::Word(word) => {
                    level.0 += usize::from(matches!(
                        word.keyword,
                        UNION | EXCEPT | INTERSECT | MINUS | PIVOT | UNPIVOT
                    ));
                }
                other => level.0 += usize::from(*other == Token::LBracket),
            }
            let (got, max) = ((level.0 + level.1) as u64, TREE_DEPTH_MAX as u64);
            if got > max {
                return Err(Error::TooLarge {
                    what: "the number of mixed set operators in one query",
                    got,
                    max,
                });
            }
        }
        Ok(())
    }
}

/// Converts an error of the parser.
pub fn refused(error: ParserError) -> Error {
    match error {
        ParserError::TokenizerError(why) | ParserError::ParserError(why) => Error::Syntax { why },
        ParserError::RecursionLimitExceeded => Error::TooLarge {
            what: "the nesting of an expression",
            got: NESTING_MAX as u64 + 1,
            max: NESTING_MAX as u64,
        },
    }
}

#[cfg(test)]
mod tests;
