//! Keeps the tree of a long flat statement shallow.
//!
//! The parser library builds `a OR b OR c` as a tree that is deep on the left, and such a tree is copied and dropped by
//! recursion. So the rest of a long chain of operators is read into one list, and a long UNION is put into groups.
//! Invariant: no expression is deeper on its left side than [`SPINE_MAX`], because every operator passes [`infix`].

use crate::parse::forms::call;
use crate::parse::rows::is;
use sqlparser::ast::{BinaryOperator as B, Expr, FunctionArg, FunctionArgExpr, FunctionArguments, Value};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

/// The name of the call that holds a chain. The first argument is its start. Each other is an operator whose left side
/// is NULL.
pub const CHAIN: &str = "CHAIN$";
/// A chain becomes a list at this depth.
const LISTED_MIN: usize = 16;
/// Maximum depth of an expression's left side. Only operators such as `IS NULL` and LIKE can reach it.
const SPINE_MAX: usize = 64;
/// Number of queries in a group of a long UNION.
const GROUP_QUERIES: usize = 200;

/// The operator of a token, if it is one with two plain operands.
fn operator(token: &Token) -> Option<B> {
    Some(match token {
        Token::Word(word) if word.quote_style.is_none() => match word.keyword {
            Keyword::AND => B::And,
            Keyword::OR => B::Or,
            Keyword::XOR => B::Xor,
            Keyword::DIV => B::MyIntegerDivide,
            Keyword::MOD => B::Modulo,
            _ => return None,
        },
        Token::Overlap => B::And,
        Token::Plus => B::Plus,
        Token::Minus => B::Minus,
        Token::Mul => B::Multiply,
        Token::Div => B::Divide,
        Token::Mod => B::Modulo,
        Token::Pipe => B::BitwiseOr,
        Token::Ampersand => B::BitwiseAnd,
        Token::Caret => B::BitwiseXor,
        Token::ShiftLeft => B::PGBitwiseShiftLeft,
        Token::ShiftRight => B::PGBitwiseShiftRight,
        Token::StringConcat => B::StringConcat,
        _ => return None,
    })
}

/// Returns whether the next tokens are one of MySQL's other operators.
fn is_other_operator(p: &Parser<'_>) -> bool {
    use Token::{Arrow, Assignment, Eq, Gt, GtEq, LongArrow, Lt, LtEq, Neq, Spaceship};
    let token = |at: usize| &p.peek_nth_token_ref(at).token;
    let any = |at: usize, words: &[&str]| words.iter().any(|word| is(token(at), word));
    let after_not = |at: usize| at + usize::from(is(token(at), "NOT"));
    matches!(token(0), Eq | Neq | Lt | LtEq | Gt | GtEq | Spaceship | Arrow | LongArrow | Assignment)
        || any(after_not(0), &["IN", "LIKE", "BETWEEN", "REGEXP", "RLIKE"])
        || any(0, &["MEMBER", "SOUNDS"])
        || is(token(0), "IS") && any(after_not(1), &["NULL", "TRUE", "FALSE", "UNKNOWN"])
}

/// The left operand of an operator.
fn left_of(tree: &Expr) -> Option<&Expr> {
    use Expr as E;
    Some(match tree {
        E::BinaryOp { left, .. } | E::AnyOp { left, .. } | E::AllOp { left, .. } => left,
        E::IsNull(it) | E::IsNotNull(it) | E::IsUnknown(it) | E::IsNotUnknown(it) => it,
        E::IsTrue(it) | E::IsNotTrue(it) | E::IsFalse(it) | E::IsNotFalse(it) => it,
        E::In { expr, .. } | E::Between { expr, .. } | E::Like { expr, .. } | E::RLike { expr, .. } => expr,
        E::MemberOf(member) => &member.value,
        // SOUNDS LIKE has become a call too.
        _ => return args(tree, CHAIN).or_else(|| args(tree, "SOUNDEX"))?.first().and_then(argument),
    })
}

fn args<'t>(tree: &'t Expr, name: &str) -> Option<&'t [FunctionArg]> {
    let Expr::Function(call) = tree else { return None };
    let FunctionArguments::List(list) = &call.args else { return None };
    (call.name.0[0].as_ident()?.value == name).then_some(&list.args)
}

fn argument(arg: &FunctionArg) -> Option<&Expr> {
    if let FunctionArg::Unnamed(FunctionArgExpr::Expr(tree)) = arg { Some(tree) } else { None }
}

/// An operator with its right side.
pub type Link<'t> = (&'t B, &'t Expr);

/// The start and the links of a [`CHAIN`]; `None` for any other tree.
pub fn parts(tree: &Expr) -> Option<(&Expr, impl DoubleEndedIterator<Item = Link<'_>> + Clone)> {
    fn link(arg: &FunctionArg) -> Option<Link<'_>> {
        if let Expr::BinaryOp { op, right, .. } = argument(arg)? { Some((op, right)) } else { None }
    }
    let (first, rest) = args(tree, CHAIN)?.split_first()?;
    rest.first().and_then(link)?;
    Some((argument(first)?, rest.iter().filter_map(link)))
}

/// The leftmost operand of a tree of binary operators, and all links behind it.
pub fn links(mut tree: &Expr) -> (&Expr, Vec<Link<'_>>) {
    let mut links = Vec::new();
    loop {
        if let Expr::BinaryOp { left, op, right } = tree {
            links.push((op, &**right));
            tree = left;
        } else if let Some((first, more)) = parts(tree) {
            links.extend(more.rev());
            tree = first;
        } else {
            links.reverse();
            return (tree, links);
        }
    }
}

/// Looks at the operator that follows `left`. Reads the rest of a long chain, and refuses what MySQL lacks or what would
/// be too deep. `None` leaves the operator to others.
pub fn infix(p: &mut Parser<'_>, left: &Expr, precedence: u8) -> Option<Result<Expr, ParserError>> {
    let depth = std::iter::successors(left_of(left), |tree| left_of(tree)).count();
    match operator(&p.peek_token_ref().token) {
        _ if depth >= SPINE_MAX => Some(Err(ParserError::RecursionLimitExceeded)),
        Some(_) => (depth >= LISTED_MIN).then(|| listed(p, left, precedence)),
        None => (!is_other_operator(p)).then(|| p.expected_ref("an operator", p.peek_token_ref())),
    }
}

fn listed(p: &mut Parser<'_>, left: &Expr, precedence: u8) -> Result<Expr, ParserError> {
    let mut all = vec![left.clone()];
    while let Some(op) =
        operator(&p.peek_token_ref().token).filter(|_| p.get_next_precedence() == Ok(precedence))
    {
        p.advance_token();
        let (left, right) = (Box::new(Expr::value(Value::Null)), Box::new(p.parse_subexpr(precedence)?));
        all.push(Expr::BinaryOp { left, op, right });
    }
    Ok(call(CHAIN, all))
}

/// Turns the tokens of a printed tree into those of its text, by removing all that only belongs to a [`CHAIN`].
pub fn unlisted(printed: Vec<Token>) -> Vec<Token> {
    let (mut out, mut open, mut rest) = (Vec::with_capacity(printed.len()), Vec::new(), printed.into_iter());
    while let Some(token) = rest.next() {
        match token {
            Token::Word(word) if word.value == CHAIN && word.quote_style.is_none() => {
                rest.next();
                open.push(true);
            }
            Token::LParen => {
                open.push(false);
                out.push(token);
            }
            Token::RParen if open.pop() == Some(true) => {}
            // A blank and NULL follow.
            Token::Comma if open.last() == Some(&true) => drop(rest.nth(1)),
            other => out.push(other),
        }
    }
    out
}

/// Puts parentheses around groups of queries in a long run of the same UNION. The first and the last query of a run stay
/// outside, because WITH and ORDER BY stand with them.
pub fn grouped(tokens: Vec<TokenWithSpan>) -> Vec<TokenWithSpan> {
    let is_union =
        |token: &TokenWithSpan| matches!(&token.token, Token::Word(word) if word.keyword == Keyword::UNION);
    if tokens.iter().filter(|token| is_union(token)).count() <= GROUP_QUERIES {
        return tokens;
    }
    // For each open parenthesis: whether its run has ALL, where the first query of the group begins, and their number.
    let (mut runs, mut edits) = (vec![(false, 0, 0)], std::collections::BTreeMap::new());
    for (at, token) in tokens.iter().enumerate() {
        let next_is = |word| tokens.get(at + 1).is_some_and(|next| is(&next.token, word));
        let Some(run) = runs.last_mut() else { break };
        match &token.token {
            Token::LParen => runs.push((false, 0, 0)),
            Token::RParen => drop(runs.pop()),
            word if is(word, "EXCEPT") || is(word, "INTERSECT") || *word == Token::SemiColon => run.2 = 0,
            _ if is_union(token) => {
                let (all, query) =
                    (next_is("ALL"), at + 1 + usize::from(next_is("ALL") || next_is("DISTINCT")));
                if run.2 == GROUP_QUERIES {
                    edits.extend([(run.1, Token::LParen), (at, Token::RParen)]);
                }
                *run = if (1..GROUP_QUERIES).contains(&run.2) && run.0 == all {
                    (all, run.1, run.2 + 1)
                } else {
                    (all, query, 1)
                };
            }
            _ => {}
        }
    }
    let each = |(at, token): (usize, TokenWithSpan)| {
        edits.remove(&at).map(|sign| TokenWithSpan::new(sign, token.span)).into_iter().chain([token])
    };
    tokens.into_iter().enumerate().flat_map(each).collect()
}
