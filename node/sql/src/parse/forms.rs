//! Forms of expressions that MySQL has and the parser library lacks, or reads differently.
//!
//! Each is read into a node that the library has. Some become a call of a function whose name no client can write
//! without quotes, such as [`MATCH`].

use crate::parse::rows::is;
use sqlparser::ast::{
    self, BinaryOperator, DataType, DateTimeField, Expr, FunctionArg, FunctionArgExpr, Ident, ObjectName,
    UnaryOperator, Value,
};
use sqlparser::keywords::Keyword;
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::Token;

/// `MATCH (a, b) AGAINST (x)`. The arguments are the mode as a text, `x`, and the columns.
pub const MATCH: &str = "MATCH AGAINST";

/// Precedence of `!` and BINARY, above all binary operators.
const TIGHTEST: u8 = 52;

type Parsed = Result<Expr, ParserError>;

/// Reads an expression that begins with one of our forms; `None` leaves it to the library.
pub fn prefix(p: &mut Parser<'_>) -> Option<Parsed> {
    let first = &p.peek_token_ref().token;
    let called = p.peek_nth_token_ref(1).token == Token::LParen;
    let read: fn(&mut Parser<'_>) -> Parsed = match first {
        Token::LParen if called && opens_union(p, p.index()) => union,
        // The library has read the parenthesis behind ANY already.
        Token::LParen if is_quantified(p) && opens_union(p, p.index() - 1) => {
            return Some(p.parse_query().map(Expr::Subquery));
        }
        // The library would first try to read a type, and print the whole literal into the error of that attempt.
        Token::SingleQuotedString(_)
        | Token::DoubleQuotedString(_)
        | Token::NationalStringLiteral(_)
        | Token::HexStringLiteral(_) => {
            return Some(p.parse_value().map(Expr::Value));
        }
        Token::ExclamationMark => |p| not(p.parse_subexpr(TIGHTEST)?),
        Token::DoubleExclamationMark => |p| not(not(p.parse_subexpr(TIGHTEST)?)?),
        Token::Word(word) if word.quote_style.is_none() && p.peek_nth_token_ref(1).token != Token::Period => {
            match word.keyword {
                Keyword::BINARY => {
                    |p| Ok(convert(p.parse_subexpr(TIGHTEST)?, Some(DataType::Binary(None)), None))
                }
                Keyword::INTERVAL => interval,
                Keyword::CAST | Keyword::CONVERT if called => cast,
                Keyword::CHAR if called => char_of,
                Keyword::MATCH => matched,
                Keyword::EXTRACT if called => extract,
                Keyword::TRIM if called => trim,
                _ => return None,
            }
        }
        _ => return None,
    };
    p.advance_token();
    Some(read(p))
}

/// Reads one of our binary operators and its right side; `None` leaves it to the library.
pub fn infix(p: &mut Parser<'_>, left: &Expr, precedence: u8) -> Option<Parsed> {
    let negated = is(&p.peek_token_ref().token, "NOT");
    let token = &p.peek_nth_token_ref(usize::from(negated)).token;
    if is(token, "REGEXP") || is(token, "RLIKE") {
        (0..=u8::from(negated)).for_each(|_| p.advance_token());
        let pattern = p.parse_subexpr(precedence).map(Box::new);
        return Some(pattern.map(|pattern| Expr::RLike {
            negated,
            expr: Box::new(left.clone()),
            pattern,
            regexp: true,
        }));
    }
    if is(token, "SOUNDS") && !negated {
        (0..2).for_each(|_| p.advance_token());
        let sound = |side: Expr| Box::new(call("SOUNDEX", vec![side]));
        let right = p.parse_subexpr(precedence).map(sound);
        return Some(right.map(|right| Expr::BinaryOp {
            left: sound(left.clone()),
            op: BinaryOperator::Eq,
            right,
        }));
    }
    let (op, precedence) = match token {
        Token::Assignment => (BinaryOperator::Assignment, 0),
        _ if is(token, "MOD") => (BinaryOperator::Modulo, precedence),
        _ => return None,
    };
    p.advance_token();
    let right = p.parse_subexpr(precedence).map(Box::new);
    Some(right.map(|right| Expr::BinaryOp { left: Box::new(left.clone()), op, right }))
}

fn is_quantified(p: &Parser<'_>) -> bool {
    p.index() >= 2
        && p.token_at(p.index() - 1).token == Token::LParen
        && ["ANY", "SOME", "ALL"].iter().any(|word| is(&p.token_at(p.index() - 2).token, word))
}

/// Returns whether the parenthesis at `from` encloses a query that begins with another, as in `((SELECT 1) UNION (SELECT 2))`.
fn opens_union(p: &Parser<'_>, from: usize) -> bool {
    let token = |at: usize| &p.token_at(from + at).token;
    let first = (0..).map(token).find(|token| **token != Token::LParen);
    if !first.is_some_and(|first| is(first, "SELECT") || is(first, "WITH")) {
        return false;
    }
    let mut depth = 0_usize;
    let end = (1..).find(|at| {
        depth = depth + usize::from(*token(*at) == Token::LParen) - usize::from(*token(*at) == Token::RParen);
        depth == 0 || *token(*at) == Token::EOF
    });
    end.is_some_and(|end| {
        ["UNION", "EXCEPT", "INTERSECT", "ORDER", "LIMIT"].iter().any(|word| is(token(end + 1), word))
    })
}

fn union(p: &mut Parser<'_>) -> Parsed {
    let query = p.parse_query()?;
    p.expect_token(&Token::RParen)?;
    Ok(Expr::Subquery(query))
}

fn not(inner: Expr) -> Parsed {
    let nested = |inner| Expr::Nested(Box::new(inner));
    Ok(nested(Expr::UnaryOp { op: UnaryOperator::Not, expr: Box::new(nested(inner)) }))
}

pub fn call(name: &str, args: Vec<Expr>) -> Expr {
    let args = args.into_iter().map(|arg| FunctionArg::Unnamed(FunctionArgExpr::Expr(arg))).collect();
    let list = ast::FunctionArgumentList { duplicate_treatment: None, args, clauses: Vec::new() };
    Expr::Function(ast::Function {
        name: ObjectName::from(vec![Ident::new(name)]),
        uses_odbc_syntax: false,
        parameters: ast::FunctionArguments::None,
        args: ast::FunctionArguments::List(list),
        within_group: Vec::new(),
        filter: None,
        null_treatment: None,
        over: None,
    })
}

fn text(text: &str) -> Expr {
    Expr::value(Value::SingleQuotedString(text.to_owned()))
}

fn convert(inner: Expr, data_type: Option<DataType>, charset: Option<ObjectName>) -> Expr {
    let expr = Box::new(inner);
    match (data_type, charset) {
        (Some(data_type), None) => Expr::Cast { kind: ast::CastKind::Cast, expr, data_type, format: None },
        (data_type, charset) => Expr::Convert {
            is_try: false,
            expr,
            data_type,
            charset,
            target_before_value: false,
            styles: Vec::new(),
        },
    }
}

fn eat(p: &mut Parser<'_>, word: &str) -> bool {
    let there = is(&p.peek_token_ref().token, word);
    if there {
        p.advance_token();
    }
    there
}

/// Returns whether the word is a unit of time.
fn is_unit(token: &Token) -> bool {
    const UNITS: &[&str] =
        &["MICROSECOND", "SECOND", "MINUTE", "HOUR", "DAY", "WEEK", "MONTH", "QUARTER", "YEAR"];
    let Token::Word(word) = token else { return false };
    word.value.split('_').all(|part| UNITS.iter().any(|unit| unit.eq_ignore_ascii_case(part)))
}

fn unit(p: &mut Parser<'_>) -> Result<DateTimeField, ParserError> {
    if !is_unit(&p.peek_token_ref().token) {
        return p.expected_ref("a unit of time", p.peek_token_ref());
    }
    Ok(DateTimeField::Custom(Ident::new(p.parse_identifier()?.value.to_ascii_uppercase())))
}

/// Returns whether parentheses with several values follow.
fn opens_list(p: &Parser<'_>) -> bool {
    let mut depth = 0;
    for token in (p.index()..).map(|at| &p.token_at(at).token) {
        match (token, depth) {
            (Token::Whitespace(_), _) => {}
            (Token::LParen, _) => depth += 1,
            (Token::Comma, 1) => return true,
            (Token::EOF, _) | (Token::RParen, 1) | (_, 0) => break,
            (word, 1) if is(word, "SELECT") || is(word, "WITH") => break,
            (Token::RParen, _) => depth -= 1,
            _ => {}
        }
    }
    false
}

/// `INTERVAL 1 DAY`, or the function `INTERVAL(n, a, b)`.
fn interval(p: &mut Parser<'_>) -> Parsed {
    // The function ends at its parenthesis, and the count of an interval at its unit.
    let precedence = if opens_list(p) { TIGHTEST } else { 0 };
    Ok(match p.parse_subexpr(precedence)? {
        Expr::Tuple(args) => call("INTERVAL", args),
        value => Expr::Interval(ast::Interval {
            value: Box::new(value),
            leading_field: Some(unit(p)?),
            leading_precision: None,
            last_field: None,
            fractional_seconds_precision: None,
        }),
    })
}

fn extract(p: &mut Parser<'_>) -> Parsed {
    p.expect_token(&Token::LParen)?;
    let field = unit(p)?;
    p.expect_keyword_is(Keyword::FROM)?;
    let expr = Box::new(p.parse_expr()?);
    p.expect_token(&Token::RParen)?;
    Ok(Expr::Extract { field, syntax: ast::ExtractSyntax::From, expr })
}

/// `TRIM(x)` and `TRIM([BOTH | LEADING | TRAILING] [what] FROM x)`.
fn trim(p: &mut Parser<'_>) -> Parsed {
    use ast::TrimWhereField::{Both, Leading, Trailing};
    p.expect_token(&Token::LParen)?;
    let sides = [("BOTH", Both), ("LEADING", Leading), ("TRAILING", Trailing)];
    let trim_where = sides.into_iter().find(|(word, _)| eat(p, word)).map(|(_, side)| side);
    let (mut trim_what, bare) = (None, trim_where.is_some() && eat(p, "FROM"));
    let mut expr = Box::new(p.parse_expr()?);
    if !bare && eat(p, "FROM") {
        trim_what = Some(std::mem::replace(&mut expr, Box::new(p.parse_expr()?)));
    }
    p.expect_token(&Token::RParen)?;
    Ok(Expr::Trim { trim_where, trim_what, expr, trim_characters: None })
}

fn charset(p: &mut Parser<'_>) -> Result<Option<ObjectName>, ParserError> {
    Ok(Some(ObjectName::from(vec![p.parse_identifier()?])))
}

/// `CAST(x AS type)`, `CONVERT(x, type)` and `CONVERT(x USING charset)`.
fn cast(p: &mut Parser<'_>) -> Parsed {
    p.expect_token(&Token::LParen)?;
    let inner = p.parse_expr()?;
    let made = if eat(p, "USING") {
        convert(inner, None, charset(p)?)
    } else {
        if !p.consume_token(&Token::Comma) {
            p.expect_keyword_is(Keyword::AS)?;
        }
        let signs = [("SIGNED", DataType::Signed), ("UNSIGNED", DataType::Unsigned)];
        let data_type = match signs.into_iter().find(|(word, _)| eat(p, word)) {
            Some((_, data_type)) => {
                let _ = eat(p, "INT") || eat(p, "INTEGER");
                data_type
            }
            None => p.parse_data_type()?,
        };
        let named = eat(p, "CHARSET") || p.parse_keywords(&[Keyword::CHARACTER, Keyword::SET]);
        let short = [("ASCII", "latin1"), ("BYTE", "binary")].into_iter().find(|(word, _)| eat(p, word));
        let charset =
            if named { charset(p)? } else { short.map(|(_, it)| ObjectName::from(vec![Ident::new(it)])) };
        let bytewise =
            format!("{}_bin", charset.as_ref().map_or_else(|| "utf8mb4".into(), ToString::to_string));
        let made = convert(inner, Some(data_type), charset);
        match eat(p, "BINARY") {
            true => Expr::Collate {
                expr: Box::new(made),
                collation: ObjectName::from(vec![Ident::new(bytewise)]),
            },
            false => made,
        }
    };
    p.expect_token(&Token::RParen)?;
    Ok(made)
}

/// `CHAR(65, 66 [USING charset])`.
fn char_of(p: &mut Parser<'_>) -> Parsed {
    p.expect_token(&Token::LParen)?;
    let codes = p.parse_comma_separated(Parser::parse_expr)?;
    let made = match eat(p, "USING") {
        false => call("CHAR", codes),
        // No column or connection can have these character sets, so the characters are taken into the connection's.
        true => match ["UCS2", "UTF16", "UTF32"].into_iter().find(|name| eat(p, name)) {
            Some(name) => call(&format!("CHAR_{name}"), codes),
            None => convert(call("CHAR", codes), None, charset(p)?),
        },
    };
    p.expect_token(&Token::RParen)?;
    Ok(made)
}

fn matched(p: &mut Parser<'_>) -> Parsed {
    let enclosed = p.consume_token(&Token::LParen);
    let columns = p.parse_comma_separated(|p| p.parse_subexpr(TIGHTEST))?;
    if enclosed {
        p.expect_token(&Token::RParen)?;
    }
    p.expect_keyword_is(Keyword::AGAINST)?;
    p.expect_token(&Token::LParen)?;
    // The precedence of LIKE, so that `IN BOOLEAN MODE` is not taken for a list.
    let sought = p.parse_subexpr(20)?;
    let mut mode = Vec::new();
    while let Token::Word(word) = &p.peek_token_ref().token {
        mode.push(word.value.to_ascii_uppercase());
        p.advance_token();
    }
    p.expect_token(&Token::RParen)?;
    Ok(call(MATCH, [text(&mode.join(" ")), sought].into_iter().chain(columns).collect()))
}
