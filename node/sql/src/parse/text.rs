//! Splits the tokens of a request into statements, checks their depth, and rewrites syntax that the parser
//! does not support.
//!
//! The parser and its trees are recursive, and a stack overflow cannot be caught. The parser limits nesting,
//! but not the length of operator chains, which it builds in a loop. So this module measures those chains
//! before parsing.

use crate::ddl::written::text as literal;
use crate::parse::dialect::MySql;
use crate::parse::escapes::without_c_escapes;
use plait_store::Error;
use sqlparser::ast::{Expr, Query, Statement as Ast};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Location, Token, TokenWithSpan, Tokenizer, Word};
use std::cell::Cell;

/// Maximum depth of a statement's syntax tree, which is dropped and compared recursively. Each operator in a
/// chain such as `a OR b OR c` adds one level. Default 1,000; a deeper tree is refused with `TooLarge`.
pub const TREE_DEPTH_MAX: usize = 1_000;
/// Maximum depth of an expression during evaluation. A chain such as `a OR b OR c` is one level. Default 200.
pub const EXPR_DEPTH_MAX: usize = 200;
/// Maximum nesting of an expression. Default 60; more is refused with `TooLarge`.
pub const NESTING_MAX: usize = 60;

const DIALECT: MySql = MySql::new();

/// The tokens of one statement.
#[derive(Debug, Default)]
pub struct Tokens {
    tokens: Vec<TokenWithSpan>,
    params: usize,
}

/// The part of `sql_mode` that changes the meaning of tokens.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Modes {
    /// True if double quotes enclose a name instead of a text.
    pub ansi_quotes: bool,
    /// `||` concatenates texts instead of meaning OR.
    pub pipes_concat: bool,
}

/// The modes for parsing stored SQL. In stored SQL, a logical OR is always written `OR`, never `||`.
const KEPT: Modes = Modes { ansi_quotes: false, pipes_concat: true };

/// Splits a request into statements, skipping empty statements.
pub fn statements(sql: &str, modes: Modes) -> Result<Vec<Tokens>, Error> {
    let tokens = Tokenizer::new(&DIALECT, &without_c_escapes(sql)).tokenize_with_location();
    let tokens = tokens.map_err(|error| Error::Syntax { why: error.to_string() })?;
    let mut list = vec![Tokens::default()];
    for token in tokens {
        let statement = list.last_mut().expect("there is always a statement under way");
        let TokenWithSpan { token, span } = token;
        match token {
            Token::SemiColon => list.push(Tokens::default()),
            Token::Whitespace(_) => {}
            Token::DoubleQuotedString(name) if modes.ansi_quotes => {
                let token =
                    Token::Word(Word { value: name, quote_style: Some('`'), keyword: Keyword::NoKeyword });
                statement.tokens.push(TokenWithSpan { token, span });
            }
            Token::StringConcat if !modes.pipes_concat => {
                let token = Token::make_keyword("OR");
                statement.tokens.push(TokenWithSpan { token, span });
            }
            // Number the placeholders here, because the parser does not.
            Token::Placeholder(name) if name == "?" => {
                let token = Token::Placeholder(format!("?{}", statement.params));
                statement.params += 1;
                statement.tokens.push(TokenWithSpan { token, span });
            }
            other => statement.tokens.push(TokenWithSpan { token: other, span }),
        }
    }
    list.retain(|statement| !statement.tokens.is_empty());
    list.iter_mut().for_each(Tokens::bind_binary);
    Ok(list)
}

/// Parses a condition.
pub fn condition(sql: &str) -> Result<Expr, Error> {
    alone(sql, |parser| parser.parse_expr())
}

/// Parses a query.
pub fn query(sql: &str) -> Result<Query, Error> {
    alone(sql, |parser| parser.parse_query().map(|query| *query))
}

fn alone<T>(sql: &str, parse: impl FnOnce(&mut Parser<'_>) -> Result<T, ParserError>) -> Result<T, Error> {
    let mut list = statements(sql, KEPT)?;
    let (Some(statement), true) = (list.pop(), list.is_empty()) else {
        return Err(Error::Syntax { why: "this is one expression or query".into() });
    };
    statement.check_depth()?;
    let parser = Parser::new(&DIALECT).with_recursion_limit(NESTING_MAX);
    let mut parser = parser.with_tokens_with_locations(statement.tokens);
    let tree = parse(&mut parser).map_err(refused)?;
    match parser.next_token().token {
        Token::EOF => Ok(tree),
        other => Err(Error::Syntax { why: format!("unexpected '{other}' behind it") }),
    }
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
    /// Returns whether the statement begins with these words.
    pub fn begins(&self, words: &[&str]) -> bool {
        words.iter().enumerate().all(|(at, text)| is(self.tokens.get(at), text))
    }

    /// Returns the consecutive words starting at position `from`, in upper case.
    pub fn words(&self, from: usize) -> Vec<String> {
        let words = self.tokens.iter().skip(from).map_while(word);
        words.map(|word| word.value.to_ascii_uppercase()).collect()
    }

    /// Number of `?` placeholders.
    pub fn params(&self) -> usize {
        self.params
    }

    /// Removes a comma at the end. Returns false if there is none.
    pub fn cut_last_comma(&mut self) -> bool {
        self.tokens.pop_if(|token| token.token == Token::Comma).is_some()
    }

    pub fn is_comma(&self, at: usize) -> bool {
        self.tokens.get(at).is_some_and(|token| token.token == Token::Comma)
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

    /// The name at this position.
    pub fn name(&self, at: usize) -> Option<&str> {
        match &self.tokens.get(at)?.token {
            Token::Word(word) => Some(&word.value),
            _ => None,
        }
    }

    /// Position of the statement in the request.
    pub fn place(&self) -> Location {
        self.tokens[0].span.start
    }

    /// Returns the text after the first AS outside parentheses, rewritten to mean the same in any sql_mode. Also
    /// returns whether that text contains a variable or a `?`.
    pub fn behind_as(&self) -> Option<(String, bool)> {
        let mut depth = 0_usize;
        let at = self.tokens.iter().position(|token| {
            match token.token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0 && is(Some(token), "AS")
        })?;
        let (mut out, mut varies) = (String::new(), false);
        let mut end: Option<Location> = None;
        for token in &self.tokens[at + 1..] {
            if end.is_some_and(|end| end != token.span.start) {
                out.push(' ');
            }
            end = Some(token.span.end);
            match &token.token {
                Token::SingleQuotedString(value) | Token::DoubleQuotedString(value) => out += &literal(value),
                other => {
                    varies |= matches!(other, Token::Placeholder(_) | Token::AtSign)
                        || word(token).is_some_and(|word| word.value.starts_with('@'));
                    out += &other.to_string();
                }
            }
        }
        Some((out, varies))
    }

    /// The names of all collations in the statement.
    pub fn collations(&self) -> Vec<String> {
        let mut names: Vec<String> = Vec::new();
        for at in (0..self.tokens.len()).filter(|at| self.is(*at, "COLLATE")) {
            let equals = self.tokens.get(at + 1).is_some_and(|token| token.token == Token::Eq);
            let at = at + 1 + usize::from(equals);
            if let Some(name) = self.literal(at).or_else(|| self.name(at))
                && !names.iter().any(|known| known == name)
            {
                names.push(name.to_owned());
            }
        }
        names
    }

    /// Returns whether the statement contains these words in sequence.
    pub fn has(&self, words: &[&str]) -> bool {
        (0..self.tokens.len()).any(|from| words.iter().enumerate().all(|(at, text)| self.is(from + at, text)))
    }

    /// Removes the table options from an ALTER TABLE and returns them as a CREATE TABLE statement. This is needed
    /// because the parser supports few options in ALTER TABLE. `CONVERT TO CHARACTER SET` is treated as an
    /// option, and FORCE is dropped.
    pub fn cut_options(&mut self) -> Option<Tokens> {
        const OPTIONS: &[&str] = &[
            "AUTO_INCREMENT",
            "AVG_ROW_LENGTH",
            "CHARSET",
            "CHECKSUM",
            "COLLATE",
            "COMMENT",
            "DELAY_KEY_WRITE",
            "ENGINE",
            "KEY_BLOCK_SIZE",
            "MAX_ROWS",
            "MIN_ROWS",
            "PACK_KEYS",
            "PAGE_CHECKSUM",
            "ROW_FORMAT",
            "STATS_AUTO_RECALC",
            "STATS_PERSISTENT",
            "STATS_SAMPLE_PAGES",
            "TRANSACTIONAL",
        ];
        let period = self.tokens.get(3).is_some_and(|token| token.token == Token::Period);
        let from = if period { 5 } else { 3 };
        if !self.begins(&["ALTER", "TABLE"]) || self.tokens.len() <= from {
            return None;
        }
        let (mut clauses, mut depth) = (vec![Vec::new()], 0_usize);
        for token in &self.tokens[from..] {
            match token.token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.saturating_sub(1),
                Token::Comma if depth == 0 => {
                    clauses.push(Vec::new());
                    continue;
                }
                _ => {}
            }
            clauses.last_mut().expect("there is always a clause under way").push(token.clone());
        }
        let (all, mut options) = (clauses.len(), Vec::new());
        clauses.retain_mut(|clause| {
            let begins = |words: &[&str]| words.iter().enumerate().all(|(at, text)| is(clause.get(at), text));
            let skip = match () {
                () if begins(&["FORCE"]) && clause.len() == 1 => 1,
                () if begins(&["CONVERT", "TO"]) => 2,
                () if begins(&["CHARACTER", "SET"]) || OPTIONS.iter().any(|option| begins(&[option])) => 0,
                () if ["CHARSET", "CHARACTER", "COLLATE"].iter().any(|what| begins(&["DEFAULT", what])) => 0,
                () => return true,
            };
            options.extend(clause.drain(skip..));
            false
        });
        let kept = clauses.len();
        if kept == all {
            return None;
        }
        self.tokens.truncate(from);
        for (at, clause) in clauses.into_iter().enumerate() {
            if at > 0 {
                self.tokens.push(TokenWithSpan::wrap(Token::Comma));
            }
            self.tokens.extend(clause);
        }
        let words = |list: &mut Vec<TokenWithSpan>, text: &str| {
            let cut = statements(text, KEPT).unwrap_or_default();
            list.extend(cut.into_iter().flat_map(|statement| statement.tokens));
        };
        if kept == 0 {
            words(&mut self.tokens, "ALGORITHM = DEFAULT");
        }
        let mut tokens = Vec::new();
        words(&mut tokens, "CREATE TABLE t (a INT)");
        tokens.extend(options);
        Some(Tokens { tokens, params: 0 })
    }

    /// Removes options of other storage engines, which the parser does not know.
    fn cut_pages(&mut self) {
        let mut at = 0;
        while at < self.tokens.len() {
            if self.is(at, "PAGE_CHECKSUM") || self.is(at, "TRANSACTIONAL") {
                let equals = self.tokens.get(at + 1).is_some_and(|token| token.token == Token::Eq);
                let end = at + 1 + usize::from(equals);
                if self.literal(end).is_some() {
                    self.tokens.drain(at..=end);
                    continue;
                }
            }
            at += 1;
        }
    }

    /// Replaces types that the parser does not know: `NATIONAL CHAR` and `NCHAR` by `CHAR`, `LONG` by `MEDIUMTEXT`, and
    /// `LONG BYTE` by `MEDIUMBLOB`.
    fn cut_national(&mut self) {
        for at in (1..self.tokens.len()).rev() {
            let name = self.tokens[at - 1].token.clone();
            if !self.is(at, "LONG") || !matches!(name, Token::Word(_)) || self.is(at - 1, "KEY") {
                continue;
            }
            let bytes = self.is(at + 1, "BYTE") || self.is(at + 1, "VARBINARY");
            if bytes || self.is(at + 1, "VARCHAR") {
                self.tokens.remove(at + 1);
            }
            let keyword = if bytes { Keyword::MEDIUMBLOB } else { Keyword::MEDIUMTEXT };
            let value = if bytes { "MEDIUMBLOB" } else { "MEDIUMTEXT" }.to_owned();
            self.tokens[at].token = Token::Word(Word { value, quote_style: None, keyword });
        }
        for at in (1..self.tokens.len()).rev() {
            let text = ["CHAR", "CHARACTER", "VARCHAR", "VARCHARACTER"];
            if self.is(at - 1, "NATIONAL") && text.iter().any(|text| self.is(at, text)) {
                self.tokens.remove(at - 1);
            }
        }
        for at in 1..self.tokens.len() {
            if self.is(at, "NCHAR")
                && !self.tokens[at - 1].token.eq(&Token::Comma)
                && let Token::Word(word) = &mut self.tokens[at].token
            {
                (word.value, word.keyword) = ("CHAR".into(), Keyword::CHAR);
            }
        }
    }

    /// Replaces the first keyword.
    pub fn instead_of_first(&mut self, keyword: &str) {
        self.tokens[0].token = Token::make_keyword(keyword);
    }

    /// Removes these words from the end; returns false if the statement does not end with them.
    pub fn cut_end(&mut self, words: &[&str]) -> bool {
        let Some(from) = self.tokens.len().checked_sub(words.len()) else { return false };
        let ends = words.iter().enumerate().all(|(at, text)| is(self.tokens.get(from + at), text));
        if ends {
            self.tokens.truncate(from);
        }
        ends
    }

    /// Replaces syntax that the parser does not know, such as `LOCK IN SHARE MODE`.
    fn translate(&mut self) {
        if self.begins(&["CREATE", "TABLE"]) {
            self.cut_pages();
        }
        if self.begins(&["CREATE", "TABLE"]) || self.begins(&["ALTER", "TABLE"]) {
            self.cut_national();
        }
        if self.begins(&["ALTER", "TABLE"]) {
            // `DROP KEY k` means `DROP INDEX k`.
            for at in 3..self.tokens.len() {
                if self.is(at, "KEY")
                    && self.is(at - 1, "DROP")
                    && let Token::Word(word) = &mut self.tokens[at].token
                {
                    (word.value, word.keyword) = ("INDEX".into(), Keyword::INDEX);
                }
            }
        }
        if !self.begins(&["SELECT"]) {
            return;
        }
        let share = self.cut_end(&["LOCK", "IN", "SHARE", "MODE"]);
        if self.count("FROM") == 0 {
            // Without tables there is nothing to lock, and the parser would read FOR as an alias.
            self.cut_end(&["NOWAIT"]);
            let _ = self.cut_end(&["FOR", "UPDATE"]) || self.cut_end(&["FOR", "SHARE"]);
            return;
        }
        if !share {
            return;
        }
        for (text, keyword) in [("FOR", Keyword::FOR), ("SHARE", Keyword::SHARE)] {
            let word = Word { value: text.into(), quote_style: None, keyword };
            self.tokens.push(TokenWithSpan::wrap(Token::Word(word)));
        }
    }

    /// Replaces `BINARY x` by a CAST. The parser would apply BINARY to everything that follows.
    fn bind_binary(&mut self) {
        let defines = [&["CREATE", "TABLE"][..], &["ALTER"], &["SHOW"], &["PURGE"], &["SET"]];
        if self.count("BINARY") == 0 || defines.iter().any(|words| self.begins(words)) {
            return;
        }
        for at in (1..self.tokens.len()).rev() {
            let names = ["AS", "COLLATE", "SET", "CHARSET", "USING"].iter().any(|word| self.is(at - 1, word));
            if !self.is(at, "BINARY") || names {
                continue;
            }
            let Some(end) = self.value_end(at + 1) else { continue };
            let span = self.tokens[end - 1].span;
            let close = [Token::make_keyword("AS"), Token::make_keyword("BINARY"), Token::RParen];
            let close = close.map(|token| TokenWithSpan { token, span });
            self.tokens.splice(end..end, close);
            let span = self.tokens[at].span;
            let open = [Token::make_keyword("CAST"), Token::LParen];
            self.tokens.splice(at..=at, open.map(|token| TokenWithSpan { token, span }));
        }
    }

    /// Returns the end of the value that starts at `from`. A value is a literal, a name, a call, or an expression
    /// in parentheses.
    fn value_end(&self, from: usize) -> Option<usize> {
        let token = |at: usize| self.tokens.get(at).map(|token| &token.token);
        let mut at = from;
        match token(at)? {
            Token::SingleQuotedString(_)
            | Token::DoubleQuotedString(_)
            | Token::Number(..)
            | Token::HexStringLiteral(_)
            | Token::Placeholder(_) => return Some(at + 1),
            Token::Word(_) => {
                at += 1;
                while token(at) == Some(&Token::Period) {
                    at += 2;
                }
                if token(at) != Some(&Token::LParen) {
                    return Some(at);
                }
            }
            Token::LParen => {}
            _ => return None,
        }
        let mut depth = 0_usize;
        while let Some(token) = token(at) {
            match token {
                Token::LParen => depth += 1,
                Token::RParen if depth == 1 => return Some(at + 1),
                Token::RParen => depth -= 1,
                _ => {}
            }
            at += 1;
        }
        None
    }

    /// Refuses a statement whose tree would be too deep. Each operator in a chain adds one level, and parentheses
    /// add to the depth of the chain that contains them.
    fn check_depth(&self) -> Result<(), Error> {
        #[derive(Default)]
        struct Level {
            /// Number of operators in the current chain.
            chain: usize,
            /// Greatest depth of any parenthesized expression in the current operator chain.
            inner: usize,
            /// Greatest depth of any earlier operator chain at this nesting level.
            before: usize,
        }
        impl Level {
            fn end_chain(&mut self) {
                self.before = self.before.max(self.chain + self.inner);
                (self.chain, self.inner) = (0, 0);
            }
        }
        let mut levels = vec![Level::default()];
        for token in &self.tokens {
            let level = levels.last_mut().expect("the outermost level stays");
            match &token.token {
                Token::LParen => levels.push(Level::default()),
                Token::RParen => {
                    if let (Some(mut inner), Some(outer)) = (levels.pop(), levels.last_mut()) {
                        inner.end_chain();
                        outer.inner = outer.inner.max(inner.before + 1);
                    } else {
                        levels.push(Level::default());
                    }
                }
                Token::Comma => level.end_chain(),
                Token::Word(word) => match word.keyword {
                    Keyword::FROM | Keyword::WHERE | Keyword::SET | Keyword::VALUES => level.end_chain(),
                    Keyword::AND
                    | Keyword::OR
                    | Keyword::XOR
                    | Keyword::NOT
                    | Keyword::DIV
                    | Keyword::MOD
                    | Keyword::LIKE
                    | Keyword::IN
                    | Keyword::IS
                    | Keyword::BETWEEN
                    | Keyword::CASE
                    | Keyword::WHEN
                    | Keyword::COLLATE
                    | Keyword::REGEXP
                    | Keyword::UNION
                    | Keyword::JOIN => level.chain += 1,
                    _ => {}
                },
                Token::Number(..) | Token::SingleQuotedString(_) | Token::DoubleQuotedString(_) => {}
                // Any other token may be an operator.
                _ => level.chain += 1,
            }
            let level = levels.last().expect("the outermost level stays");
            let depth = level.chain + level.inner;
            if depth > TREE_DEPTH_MAX {
                let (got, max) = (depth as u64, TREE_DEPTH_MAX as u64);
                return Err(Error::TooLarge { what: "the number of operators in one expression", got, max });
            }
        }
        Ok(())
    }

    /// Parses the statement.
    pub fn parse(&mut self) -> Result<Ast, Error> {
        self.check_depth()?;
        self.translate();
        let tokens = std::mem::take(&mut self.tokens);
        let mut parser =
            Parser::new(&DIALECT).with_recursion_limit(NESTING_MAX).with_tokens_with_locations(tokens);
        let tree = parser.parse_statement().map_err(refused)?;
        let next = parser.next_token();
        if next.token != Token::EOF {
            let why = format!(
                "unexpected '{}' at line {}, column {}",
                next.token, next.span.start.line, next.span.start.column
            );
            return Err(Error::Syntax { why });
        }
        Ok(tree)
    }

    /// Returns whether the select list contains only plain columns. If so, the result columns can be named
    /// without the original SQL text.
    pub fn lists_columns(&self) -> bool {
        let list = self.tokens.iter().skip(1).take_while(|token| !is(Some(token), "FROM"));
        let mut list = list.peekable();
        list.peek().is_some()
            && list.all(|token| {
                matches!(token.token, Token::Word(_) | Token::Period | Token::Comma | Token::Mul)
            })
    }

    /// The items of a SELECT as they were written. MySQL uses these texts as names of columns without an alias.
    pub fn items<'s>(&self, sql: &'s str) -> Vec<&'s str> {
        let mut items = Vec::new();
        let mut depth = 0_usize;
        let mut first: Option<&TokenWithSpan> = None;
        let mut last: Option<&TokenWithSpan> = None;
        let places = Places::new(sql);
        let mut end = |first: &mut Option<&TokenWithSpan>, last: Option<&TokenWithSpan>| {
            if let (Some(first), Some(last)) = (first.take(), last) {
                items.push(places.between(first.span.start, last.span.end));
            }
        };
        for token in self.tokens.iter().skip(1) {
            if depth == 0
                && let Some(word) = word(token)
            {
                let modifier = matches!(
                    word.value.to_ascii_uppercase().as_str(),
                    "DISTINCT" | "DISTINCTROW" | "ALL" | "HIGH_PRIORITY" | "STRAIGHT_JOIN" | "SQL_NO_CACHE"
                );
                if modifier && first.is_none() {
                    continue;
                }
                if matches!(
                    word.keyword,
                    Keyword::FROM
                        | Keyword::WHERE
                        | Keyword::ORDER
                        | Keyword::GROUP
                        | Keyword::HAVING
                        | Keyword::LIMIT
                        | Keyword::FOR
                        | Keyword::LOCK
                        | Keyword::UNION
                        | Keyword::INTO
                ) {
                    break;
                }
            }
            match token.token {
                Token::LParen => depth += 1,
                Token::RParen => depth = depth.saturating_sub(1),
                Token::Comma if depth == 0 => {
                    end(&mut first, last);
                    continue;
                }
                _ => {}
            }
            first.get_or_insert(token);
            last = Some(token);
        }
        end(&mut first, last);
        items
    }
}

/// Converts an error of the parser.
fn refused(error: ParserError) -> Error {
    match error {
        ParserError::TokenizerError(why) | ParserError::ParserError(why) => Error::Syntax { why },
        ParserError::RecursionLimitExceeded => Error::TooLarge {
            what: "the nesting of an expression",
            got: NESTING_MAX as u64 + 1,
            max: NESTING_MAX as u64,
        },
    }
}

/// Converts the tokenizer's line and column numbers to offsets in the text. Lookups in ascending order need
/// only one pass over the text.
struct Places<'s> {
    sql: &'s str,
    /// Start of each line.
    lines: Vec<usize>,
    /// Result of the last lookup: the 0-based line and column, and the offset in the text.
    last: Cell<(usize, usize, usize)>,
}

impl<'s> Places<'s> {
    fn new(sql: &'s str) -> Places<'s> {
        let ends = sql.bytes().enumerate().filter(|(_, byte)| *byte == b'\n').map(|(at, _)| at + 1);
        Places { sql, lines: std::iter::once(0).chain(ends).collect(), last: Cell::default() }
    }

    fn at(&self, place: Location) -> usize {
        let line = usize::try_from(place.line).unwrap_or(1).saturating_sub(1);
        let column = usize::try_from(place.column).unwrap_or(1).saturating_sub(1);
        let Some(begin) = self.lines.get(line) else { return self.sql.len() };
        let (skipped, begin) = match self.last.get() {
            (last_line, last_column, at) if last_line == line && last_column <= column => (last_column, at),
            _ => (0, *begin),
        };
        let at = self.sql[begin..].char_indices().nth(column - skipped).map(|(at, _)| begin + at);
        at.inspect(|at| self.last.set((line, column, *at))).unwrap_or(self.sql.len())
    }

    fn between(&self, from: Location, to: Location) -> &'s str {
        let (from, to) = (self.at(from), self.at(to));
        self.sql.get(from..to).unwrap_or_default().trim()
    }
}

#[cfg(test)]
mod tests;
