//! Finds the end of a statement that defines a stored program, whose body has semicolons of its own.
//!
//! The body is not parsed here. Its blocks are only counted: BEGIN, IF, CASE, LOOP, WHILE and REPEAT open one, and END
//! closes one.

use sqlparser::tokenizer::{Token, TokenWithSpan};

fn is(token: Option<&TokenWithSpan>, words: &[&str]) -> bool {
    matches!(token.map(|token| &token.token), Some(Token::Word(word))
        if word.quote_style.is_none() && words.iter().any(|text| word.value.eq_ignore_ascii_case(text)))
}

fn is_sign(token: Option<&TokenWithSpan>, sign: &Token) -> bool {
    token.is_some_and(|token| token.token == *sign)
}

/// Number of tokens of the first statement, without its semicolon.
pub fn statement_length(tokens: &[TokenWithSpan]) -> usize {
    let plain = tokens.iter().position(|token| token.token == Token::SemiColon).unwrap_or(tokens.len());
    if !defines_program(&tokens[..plain]) {
        return plain;
    }
    // One entry for each open block: true if it is a CASE, which may end without a semicolon before its END.
    let mut blocks: Vec<bool> = Vec::new();
    let mut depth = 0_usize;
    for (at, token) in tokens.iter().enumerate() {
        let (before, this, next) = (tokens.get(at.wrapping_sub(1)), Some(token), tokens.get(at + 1));
        match token.token {
            Token::SemiColon if blocks.is_empty() => return at,
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            _ if depth > 0 || is_sign(before, &Token::Period) => {}
            // END is not reserved, so a column may have this name.
            _ if is(this, &["END"]) => {
                let closes =
                    is_sign(before, &Token::SemiColon) || is(before, &["BEGIN"]) || is(next, &["REPEAT"]);
                if closes || blocks.last() == Some(&true) {
                    blocks.pop();
                }
            }
            _ if is(before, &["END"]) => {}
            _ if is(this, &["CASE"]) => blocks.push(true),
            _ if opens(&tokens[at..]) => blocks.push(false),
            _ => {}
        }
    }
    tokens.len()
}

/// Returns whether a statement has a stored program as its body.
fn defines_program(tokens: &[TokenWithSpan]) -> bool {
    if is(tokens.first(), &["BEGIN"]) {
        return is(tokens.get(1), &["NOT"]);
    }
    if is(tokens.first(), &["CASE", "IF", "LOOP", "REPEAT", "WHILE"]) {
        return true;
    }
    let programs = ["TRIGGER", "PROCEDURE", "FUNCTION", "EVENT"];
    let others = ["TABLE", "VIEW", "INDEX", "DATABASE", "SCHEMA", "USER"];
    let mut kinds = tokens.iter().filter(|token| is(Some(token), &programs) || is(Some(token), &others));
    is(tokens.first(), &["CREATE"]) && is(kinds.next(), &programs)
}

/// Returns whether the first token opens a block, and is not a function, a column or part of `IF EXISTS name`.
fn opens(tokens: &[TokenWithSpan]) -> bool {
    let (this, next) = (tokens.first(), tokens.get(1));
    if is(this, &["BEGIN"]) {
        let follows_column =
            ["FROM", "AS", "IS", "IN", "AND", "OR", "BETWEEN", "THEN", "INTO", "DESC", "ASC"];
        return matches!(next.map(|next| &next.token), Some(Token::Word(_) | Token::LParen))
            && !is(next, &follows_column);
    }
    if !is(this, &["IF", "REPEAT"]) {
        return is(this, &["LOOP", "WHILE"]);
    }
    let exists = if is(next, &["NOT"]) { 2 } else { 1 };
    if is(tokens.get(exists), &["EXISTS"]) {
        return is_sign(tokens.get(exists + 1), &Token::LParen);
    }
    !is_sign(next, &Token::LParen) || is(tokens.get(2), &["SELECT"]) || !is_call(&tokens[1..])
}

/// Returns whether the parentheses at the start hold the arguments of a function, and not the condition of an IF.
fn is_call(tokens: &[TokenWithSpan]) -> bool {
    let (mut depth, mut commas) = (0_usize, false);
    for (at, token) in tokens.iter().enumerate() {
        match token.token {
            Token::LParen => depth += 1,
            Token::RParen if depth == 1 => {
                // `IF (a, b) = (1, 2) THEN` compares rows.
                let rows =
                    is_sign(tokens.get(at + 1), &Token::Eq) && is_sign(tokens.get(at + 2), &Token::LParen);
                return commas && !rows;
            }
            Token::RParen => depth -= 1,
            Token::Comma => commas |= depth == 1,
            Token::SemiColon => break,
            _ => {}
        }
    }
    false
}
