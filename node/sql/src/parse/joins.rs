//! Rewrites the forms of FROM that the parser library lacks, or reads differently, into forms that it knows.
//!
//! - `(a, b)` becomes `(a CROSS JOIN b)`, and `(a)` becomes `a`.
//! - In `a JOIN b RIGHT JOIN c ON x`, the library would join `b` and `c` first. The first JOIN gets `ON TRUE`.

use crate::parse::rows::is;
use sqlparser::tokenizer::{Token, TokenWithSpan};
use std::collections::BTreeMap;

const BEFORE_JOIN: &[&str] = &["NATURAL", "LEFT", "RIGHT", "FULL", "OUTER", "INNER", "CROSS"];
const AFTER_QUERY: &[&str] = &["UNION", "EXCEPT", "INTERSECT", "ORDER", "LIMIT"];
const AFTER_TABLES: &[&str] = &["WHERE", "GROUP", "HAVING", "WINDOW", "SET", "DUPLICATE", "SELECT"];

fn is_any(token: &Token, words: &[&str]) -> bool {
    words.iter().any(|word| is(token, word))
}

/// The statement, or one pair of parentheses.
#[derive(Default)]
struct Level {
    /// The position of the opening parenthesis, if it encloses tables.
    group: Option<usize>,
    /// True after SELECT or DELETE, where FROM begins tables.
    reads: bool,
    in_tables: bool,
    /// The commas between its tables, and for each table whether it has a join.
    commas: Vec<usize>,
    joined: Vec<bool>,
    /// The joins that have no ON so far: whether each may lack one, and where the next join begins.
    open: Vec<(bool, Option<usize>)>,
}

/// For each position: the tokens to put before it, and whether its own token goes.
#[derive(Default)]
struct Edits(BTreeMap<usize, (Vec<Token>, bool)>);

impl Edits {
    fn put(&mut self, at: usize, tokens: impl IntoIterator<Item = Token>) {
        self.0.entry(at).or_default().0.extend(tokens);
    }

    fn remove(&mut self, at: usize) {
        self.0.entry(at).or_default().1 = true;
    }

    fn end_joins(&mut self, level: &mut Level) {
        for next in level.open.drain(..).filter_map(|(inner, next)| next.filter(|_| inner)) {
            self.put(next, ["ON", "TRUE"].map(Token::make_keyword));
        }
    }

    /// Rewrites the parentheses from `from` to `to`, which enclose tables.
    fn end_group(&mut self, from: usize, to: usize, level: &Level) {
        if level.commas.is_empty() {
            if !level.joined[0] {
                [from, to].into_iter().for_each(|at| self.remove(at));
            }
            return;
        }
        let mut begin = from;
        for (end, joined) in level.commas.iter().copied().chain([to]).zip(&level.joined) {
            if *joined {
                self.put(begin + 1, [Token::LParen]);
                self.put(end, [Token::RParen]);
            }
            if end != to {
                self.put(end, ["CROSS", "JOIN"].map(Token::make_keyword));
                self.remove(end);
            }
            begin = end;
        }
    }
}

/// For each token: true if it is a parenthesis that encloses a query.
fn queries(tokens: &[TokenWithSpan]) -> Vec<bool> {
    let token = |at: usize| tokens.get(at).map_or(&Token::EOF, |it| &it.token);
    let (mut found, mut closing, mut last_end) = (vec![false; tokens.len() + 1], Vec::new(), 0);
    for at in (0..tokens.len()).rev() {
        match token(at) {
            Token::RParen => closing.push(at),
            Token::LParen => {
                let next = token(last_end + 1);
                found[at] = is_any(token(at + 1), &["SELECT", "WITH", "VALUES", "TABLE"])
                    || found[at + 1] && (*next == Token::RParen || is_any(next, AFTER_QUERY));
                last_end = closing.pop().unwrap_or(tokens.len());
            }
            _ => {}
        }
    }
    found
}

fn edits(tokens: &[TokenWithSpan]) -> Edits {
    let (mut edits, queries) = (Edits::default(), queries(tokens));
    let (mut level, mut around, mut table_follows) = (Level::default(), Vec::new(), false);
    for (at, TokenWithSpan { token, .. }) in tokens.iter().enumerate() {
        let before = at.checked_sub(1).map_or(&Token::EOF, |at| &tokens[at].token);
        let at_table = std::mem::take(&mut table_follows);
        match token {
            Token::LParen => {
                table_follows = at_table && !queries[at];
                let group = table_follows.then_some(at);
                let inner =
                    Level { group, in_tables: table_follows, joined: vec![false], ..Level::default() };
                around.push(std::mem::replace(&mut level, inner));
            }
            Token::RParen => {
                edits.end_joins(&mut level);
                level.group.into_iter().for_each(|from| edits.end_group(from, at, &level));
                level = around.pop().unwrap_or_default();
            }
            Token::Comma if level.in_tables => {
                edits.end_joins(&mut level);
                level.commas.push(at);
                level.joined.push(false);
                table_follows = true;
            }
            // These words are names, or part of an index hint.
            _ if !matches!(token, Token::Word(_)) || *before == Token::Period || is(before, "FOR") => {}
            _ if is_any(token, AFTER_TABLES) || is_any(token, AFTER_QUERY) => {
                edits.end_joins(&mut level);
                (level.in_tables, level.reads) = (false, level.reads || is(token, "SELECT"));
            }
            _ if is(token, "DELETE") => level.reads = true,
            _ if (level.reads && is(token, "FROM")) || (at == 0 && is(token, "UPDATE")) => {
                (level.in_tables, table_follows) = (true, true);
            }
            _ if !level.in_tables => {}
            _ if is_any(token, &["JOIN", "STRAIGHT_JOIN"]) => {
                let words = tokens[..at].iter().rev().take_while(|it| is_any(&it.token, BEFORE_JOIN)).count();
                let has = |some: &[&str]| tokens[at - words..at].iter().any(|it| is_any(&it.token, some));
                level.open.last_mut().into_iter().for_each(|(_, next)| _ = next.get_or_insert(at - words));
                level.open.extend((!has(&["NATURAL"])).then_some((!has(&["LEFT", "RIGHT"]), None)));
                level.joined.last_mut().into_iter().for_each(|joined| *joined = true);
                table_follows = true;
            }
            _ if tokens.get(at + 1).is_some_and(|next| is(&next.token, "DUPLICATE")) => {}
            _ if is_any(token, &["ON", "USING"]) => drop(level.open.pop()),
            _ => {}
        }
    }
    edits.end_joins(&mut level);
    edits
}

pub fn rewritten(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    if !tokens.iter().any(|it| is_any(&it.token, &["FROM", "UPDATE"])) {
        return tokens;
    }
    let Edits(mut edits) = edits(&tokens);
    if edits.is_empty() {
        return tokens;
    }
    let mut out = Vec::with_capacity(tokens.len() + 2 * edits.len());
    for (at, token) in tokens.into_iter().enumerate() {
        let (new, goes) = edits.remove(&at).unwrap_or_default();
        out.extend(new.into_iter().map(|new| TokenWithSpan::new(new, token.span)));
        out.extend((!goes).then_some(token));
    }
    out
}
