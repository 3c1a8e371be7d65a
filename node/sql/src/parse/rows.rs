//! The grammar of statements that read and write rows: SELECT, INSERT, REPLACE, UPDATE, DELETE, DO, CALL and EXPLAIN.
//!
//! The clauses of a statement are read here. Queries, joins and expressions are left to the parser library.

use crate::bind::cluster;
use crate::parse::cursor::Cursor;
use crate::parse::items::texts;
use crate::parse::name::TableRef;
use crate::parse::syntax::{
    Assignment, Choice, Delete, Insert, Layout, Receiver, Rows, Syntax, Update, Variable, What,
};
use crate::parse::text::{Source, Tokens, parser_of, refused};
use plait_store::Error;
use sqlparser::ast::{self, BinaryOperator, Expr, Ident};
use sqlparser::keywords::Keyword;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::{Token, TokenWithSpan, Word};

/// Finds the number of a stored program's variable by its name.
pub type Locals<'a> = &'a dyn Fn(&str) -> Option<usize>;

/// The first words of the statements that are read here.
const FIRST_WORDS: &[&str] =
    &["SELECT", "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH", "VALUES", "TABLE", "DO", "CALL"];

/// Marks a token, so that one pass removes all such tokens. No statement has this one.
const REMOVED: Token = Token::EOF;

/// Returns whether a statement that begins with this token is read here.
pub fn begins(token: &Token) -> bool {
    *token == Token::LParen || FIRST_WORDS.iter().any(|first| is(token, first))
}

/// Returns whether the token is this word, without quotes.
pub fn is(token: &Token, text: &str) -> bool {
    matches!(token, Token::Word(word) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(text))
}

/// Parses a statement of a client.
pub fn statement(tokens: &mut Tokens) -> Result<Syntax, Error> {
    let source = tokens.source();
    parse(tokens.parser()?.into_tokens(), &source, &|_| None)
}

/// Parses the tokens of one statement. `source` is the text that they were read from.
pub fn parse(mut tokens: Vec<TokenWithSpan>, source: &Source, locals: Locals<'_>) -> Result<Syntax, Error> {
    if tokens.is_empty() {
        return Err(Error::Syntax { why: "the statement is empty".into() });
    }
    share_locks(&mut tokens);
    locked_tables(&mut tokens);
    quoted_variables(&mut tokens);
    let into = cut_into(&mut tokens, locals)?;
    let sets_id =
        |three: &[TokenWithSpan]| is(&three[0].token, "LAST_INSERT_ID") && three[2].token != Token::RParen;
    let assigns = tokens.iter().any(|token| token.token == Token::Assignment)
        || tokens.windows(3).any(sets_id)
        || is(&tokens[0].token, "SET");
    let asks = |token: &Token| matches!(token, Token::Word(word) if cluster::is_function(&word.value));
    let (asks, texts) = (tokens.iter().any(|token| asks(&token.token)), texts(&tokens, source));
    refuse_by_name(&tokens)?;
    let mut parser = parser_of(crate::parse::joins::rewritten(tokens));
    let what = match (what(&mut parser)?, into) {
        (What::Select(query, _), Some(variables)) => What::Select(query, Receiver::Variables(variables)),
        (what, _) => what,
    };
    parser.end()?;
    Ok(Syntax { texts, assigns, asks, ..Syntax::of(what) })
}

/// Refuses clauses and functions of MariaDB that would otherwise be taken for errors of syntax.
fn refuse_by_name(tokens: &[TokenWithSpan]) -> Result<(), Error> {
    const CALLS: &[&str] = &["COLUMN_ADD", "COLUMN_CREATE", "COLUMN_GET", "WEIGHT_STRING"];
    for pair in tokens.windows(2) {
        let what = match (&pair[0].token, &pair[1].token) {
            (name, Token::LParen) if CALLS.iter().any(|call| is(name, call)) => {
                format!("function {}", name.to_string().to_lowercase())
            }
            (rows, examined) if is(rows, "ROWS") && is(examined, "EXAMINED") => "ROWS EXAMINED".into(),
            (Token::LBrace, join) if is(join, "OJ") => "{ OJ … }".into(),
            _ => continue,
        };
        return Err(Error::Unsupported { what });
    }
    Ok(())
}

/// Replaces `LOCK IN SHARE MODE` by `FOR SHARE`, which means the same and which the parser knows.
pub fn share_locks(tokens: &mut Vec<TokenWithSpan>) {
    const WORDS: [&str; 4] = ["LOCK", "IN", "SHARE", "MODE"];
    for at in (0..tokens.len().saturating_sub(3)).rev() {
        if WORDS.iter().enumerate().all(|(n, word)| tokens.get(at + n).is_some_and(|it| is(&it.token, word)))
        {
            tokens[at].token = Token::make_keyword("FOR");
            tokens[at + 1].token = REMOVED;
            tokens[at + 2].token = REMOVED;
            // The statement's text must still end where it did.
            tokens[at + 3].token = Token::make_keyword("SHARE");
        }
    }
    tokens.retain(|it| it.token != REMOVED);
}

/// Replaces `FOR UPDATE OF a, b NOWAIT` by one clause for each table, which the parser knows.
fn locked_tables(tokens: &mut Vec<TokenWithSpan>) {
    for from in (0..tokens.len().saturating_sub(3)).rev() {
        if !(is(&tokens[from].token, "FOR") && is(&tokens[from + 2].token, "OF")) {
            continue;
        }
        let mut end = from + 4;
        while tokens.get(end).is_some_and(|it| matches!(it.token, Token::Comma | Token::Period))
            && end + 1 < tokens.len()
        {
            end += 2;
        }
        let waits = |it: &&TokenWithSpan| ["NOWAIT", "SKIP", "LOCKED"].iter().any(|word| is(&it.token, word));
        let between: Vec<_> =
            tokens[end..].iter().take(2).take_while(waits).chain(&tokens[from..from + 3]).cloned().collect();
        let names: Vec<_> = tokens[from + 3..end].split(|it| it.token == Token::Comma).collect();
        let clauses: Vec<_> =
            names.iter().flat_map(|name| between.iter().chain(*name)).skip(between.len()).cloned().collect();
        tokens.splice(from + 3..end, clauses);
    }
}

/// Makes one word of a variable with a quoted name, such as `@'a b'`.
fn quoted_variables(tokens: &mut Vec<TokenWithSpan>) {
    for at in (1..tokens.len()).rev() {
        let (Token::SingleQuotedString(name)
        | Token::DoubleQuotedString(name)
        | Token::Word(Word { value: name, .. })) = &tokens[at].token
        else {
            continue;
        };
        if tokens[at - 1].token == Token::AtSign || is(&tokens[at - 1].token, "@") {
            tokens[at - 1].token = Token::make_word(&format!("@{name}"), None);
            tokens[at - 1].span.end = tokens[at].span.end;
            tokens[at].token = REMOVED;
        }
    }
    tokens.retain(|it| it.token != REMOVED);
}

/// Takes the INTO clause out of a query. It may stand behind the select list or at the end.
fn cut_into(tokens: &mut Vec<TokenWithSpan>, locals: Locals<'_>) -> Result<Option<Vec<Variable>>, Error> {
    let first = &tokens[0].token;
    if !(is(first, "SELECT") || is(first, "WITH") || *first == Token::LParen) {
        return Ok(None);
    }
    let Some(from) = tokens.iter().position(|token| is(&token.token, "INTO")) else { return Ok(None) };
    let (mut variables, mut at) = (Vec::new(), from + 1);
    loop {
        let Some(Token::Word(word)) = tokens.get(at).map(|token| &token.token) else {
            return Err(Error::Syntax { why: "INTO is followed by variables".into() });
        };
        if ["OUTFILE", "DUMPFILE"].iter().any(|file| is(&tokens[at].token, file)) {
            return Err(Error::Unsupported { what: format!("SELECT INTO {}", word.value.to_uppercase()) });
        }
        variables.push(variable(&word.value, locals)?);
        if tokens.get(at + 1).is_none_or(|token| token.token != Token::Comma) {
            break;
        }
        at += 2;
    }
    tokens.drain(from..=at);
    Ok(Some(variables))
}

/// The variable that a name stands for.
pub fn variable(name: &str, locals: Locals<'_>) -> Result<Variable, Error> {
    match name.strip_prefix('@') {
        Some(name) => Ok(Variable::User(name.to_owned())),
        None => locals(name).map(Variable::Local).ok_or_else(|| Error::Sql {
            code: 1327,
            state: "42000",
            message: format!("Undeclared variable: {name}"),
        }),
    }
}

pub fn expr(p: &mut Parser<'_>) -> Result<Expr, Error> {
    p.parse_expr().map_err(refused)
}

fn what(p: &mut Parser<'_>) -> Result<What, Error> {
    if p.eat("EXPLAIN") || p.eat("DESCRIBE") || p.eat("DESC") {
        return explain(p);
    }
    if p.at("INSERT") || p.at("REPLACE") {
        return insert(p).map(|insert| What::Insert(Box::new(insert)));
    }
    if p.eat("DO") {
        return Ok(What::Values(p.list(expr)?, Receiver::Nobody));
    }
    if p.eat("SET") {
        return Ok(What::Values(p.list(user_assignment)?, Receiver::Nobody));
    }
    if p.eat("CALL") {
        let name = p.table()?;
        let args = if p.peek_token_ref().token == Token::LParen { row(p)? } else { Vec::new() };
        return Ok(What::Call(name, args));
    }
    let with = if changes_behind_with(p) { Some(with(p)?) } else { None };
    if p.eat("UPDATE") {
        return update(p, with).map(|update| What::Update(Box::new(update)));
    }
    if p.eat("DELETE") {
        return delete(p, with).map(|delete| What::Delete(Box::new(delete)));
    }
    Ok(What::Select(p.parse_query().map_err(refused)?, Receiver::Client))
}

/// Returns whether the statement is an UPDATE or DELETE that begins with WITH.
fn changes_behind_with(p: &mut Parser<'_>) -> bool {
    if !p.at("WITH") {
        return false;
    }
    let mut depth = 0_usize;
    for at in p.index().. {
        match &p.token_at(at).token {
            Token::LParen => depth += 1,
            Token::RParen => depth = depth.saturating_sub(1),
            Token::EOF => break,
            token if depth == 0 && is(token, "SELECT") => break,
            token if depth == 0 && (is(token, "UPDATE") || is(token, "DELETE")) => return true,
            _ => {}
        }
    }
    false
}

fn with(p: &mut Parser<'_>) -> Result<ast::With, Error> {
    let with_token = p.next_token().into();
    let recursive = p.eat("RECURSIVE");
    Ok(ast::With { with_token, recursive, cte_tables: p.list(|p| p.parse_cte().map_err(refused))? })
}

fn explain(p: &mut Parser<'_>) -> Result<What, Error> {
    let unsupported = |what: &str| Err(Error::Unsupported { what: what.to_owned() });
    if p.at("ANALYZE") {
        return unsupported("EXPLAIN ANALYZE");
    }
    let mut layout = Layout::Table;
    if p.eat("FORMAT") {
        p.want_sign('=')?;
        match p.name()?.to_ascii_uppercase().as_str() {
            "TREE" => layout = Layout::Tree,
            "JSON" => layout = Layout::Json,
            "TRADITIONAL" => {}
            other => return unsupported(&format!("EXPLAIN FORMAT={other}")),
        }
    } else {
        p.eat("EXTENDED");
    }
    if !begins(&p.peek_token_ref().token) || p.at("DO") || p.at("CALL") {
        return unsupported("EXPLAIN of other statements than SELECT, INSERT, UPDATE and DELETE");
    }
    Ok(What::Explain(Box::new(what(p)?), layout))
}

/// `@a = 1` in SET, which means `@a := 1`.
fn user_assignment(p: &mut Parser<'_>) -> Result<Expr, Error> {
    let (name, value) = assignment(p)?;
    let left = Box::new(Expr::Identifier(name.into_iter().next().expect("a name has a first part")));
    Ok(Expr::BinaryOp { left, op: BinaryOperator::Assignment, right: Box::new(value) })
}

pub fn assignment(p: &mut Parser<'_>) -> Result<Assignment, Error> {
    let name = dotted(p)?;
    if !p.consume_token(&Token::Assignment) {
        p.want_sign('=')?;
    }
    Ok((name, expr(p)?))
}

fn dotted(p: &mut Parser<'_>) -> Result<Vec<Ident>, Error> {
    let mut name = vec![p.parse_identifier().map_err(refused)?];
    while p.consume_token(&Token::Period) {
        name.push(p.parse_identifier().map_err(refused)?);
    }
    Ok(name)
}

/// Values in parentheses; there may be none.
pub fn row(p: &mut Parser<'_>) -> Result<Vec<Expr>, Error> {
    p.eat("ROW");
    enclosed(p, expr)
}

fn enclosed<'p, T>(
    p: &mut Parser<'p>,
    one: fn(&mut Parser<'p>) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    p.want_sign('(')?;
    if p.eat_sign(')') {
        return Ok(Vec::new());
    }
    let list = p.list(one)?;
    p.want_sign(')')?;
    Ok(list)
}

fn column(p: &mut Parser<'_>) -> Result<String, Error> {
    Ok(dotted(p)?.pop().expect("a name has a last part").value)
}

/// Reads the words behind INSERT, UPDATE or DELETE, and returns whether IGNORE is among them. The others only
/// matter to storage engines that lock whole tables.
fn modifiers(p: &mut Parser<'_>) -> bool {
    let mut ignore = false;
    loop {
        if p.eat("IGNORE") {
            ignore = true;
        } else if !["LOW_PRIORITY", "HIGH_PRIORITY", "DELAYED", "QUICK"].iter().any(|word| p.eat(word)) {
            return ignore;
        }
    }
}

fn at_query(p: &Parser<'_>) -> bool {
    let first = (0..).map(|n| &p.peek_nth_token_ref(n).token).find(|token| **token != Token::LParen);
    first.is_some_and(|token| is(token, "SELECT") || is(token, "WITH"))
}

fn insert(p: &mut Parser<'_>) -> Result<Insert, Error> {
    let replace = is(&p.next_token().token, "REPLACE");
    let ignore = modifiers(p);
    p.eat("INTO");
    let table = p.table()?;
    if p.at("PARTITION") {
        return Err(Error::Unsupported { what: "PARTITION".into() });
    }
    let mut columns = None;
    if p.peek_token_ref().token == Token::LParen && !at_query(p) {
        columns = Some(enclosed(p, column)?).filter(|names| !names.is_empty());
    }
    let rows = if p.eat("VALUES") || p.eat("VALUE") {
        Rows::Values(p.list(row)?)
    } else if columns.is_none() && p.eat("SET") {
        let last = |(mut name, value): Assignment| (name.pop().expect("a name has a last part").value, value);
        let (names, values) = p.list(assignment)?.into_iter().map(last).unzip();
        columns = Some(names);
        Rows::Values(vec![values])
    } else if at_query(p) || p.at("TABLE") {
        Rows::Query(p.parse_query().map_err(refused)?)
    } else {
        return Err(p.unexpected("VALUES, SET or a query"));
    };
    let mut alias = None;
    if p.eat("AS") {
        let name = p.name()?;
        let names = if p.peek_token_ref().token == Token::LParen { enclosed(p, column)? } else { Vec::new() };
        alias = Some((name, names));
    }
    let updates = !replace && p.eat("ON DUPLICATE KEY UPDATE");
    let on_duplicate = if updates { p.list(assignment)? } else { Vec::new() };
    if replace && ignore {
        return Err(Error::Syntax { why: "REPLACE has no IGNORE".into() });
    }
    no_returning(p)?;
    Ok(Insert { table, columns, by_name: false, rows, alias, replace, ignore, on_duplicate })
}

fn no_returning(p: &mut Parser<'_>) -> Result<(), Error> {
    if p.at("RETURNING") { Err(Error::Unsupported { what: "RETURNING".into() }) } else { Ok(()) }
}

fn tables(p: &mut Parser<'_>) -> Result<Vec<ast::TableWithJoins>, Error> {
    p.list(|p| p.parse_table_and_joins().map_err(refused))
}

/// Reads WHERE, ORDER BY and LIMIT.
fn choice(
    p: &mut Parser<'_>,
    with: Option<ast::With>,
    from: Vec<ast::TableWithJoins>,
    ignore: bool,
) -> Result<Choice, Error> {
    let filter = if p.eat("WHERE") { Some(expr(p)?) } else { None };
    let ordered = p.parse_keywords(&[Keyword::ORDER, Keyword::BY]);
    let order = if ordered { p.list(|p| p.parse_order_by_expr().map_err(refused))? } else { Vec::new() };
    let limit = if p.eat("LIMIT") { Some(expr(p)?) } else { None };
    no_returning(p)?;
    Ok(Choice { with, from, filter, order, limit, ignore })
}

fn update(p: &mut Parser<'_>, with: Option<ast::With>) -> Result<Update, Error> {
    let ignore = modifiers(p);
    let from = tables(p)?;
    p.want("SET")?;
    let set = p.list(assignment)?;
    Ok(Update { choice: choice(p, with, from, ignore)?, set })
}

fn delete(p: &mut Parser<'_>, with: Option<ast::With>) -> Result<Delete, Error> {
    let ignore = modifiers(p);
    let target = |p: &mut Parser<'_>| {
        let mut names = vec![p.name()?];
        while p.consume_token(&Token::Period) && !p.consume_token(&Token::Mul) {
            names.push(p.name()?);
        }
        let name = names.pop().expect("there is a first name");
        Ok(TableRef::new(names.pop(), name))
    };
    let mut targets = Vec::new();
    if !p.eat("FROM") {
        targets = p.list(target)?;
        p.want("FROM")?;
    } else if lists_targets(p) {
        targets = p.list(target)?;
        p.want("USING")?;
    }
    let from = tables(p)?;
    if targets.is_empty() && (from.len() > 1 || !from[0].joins.is_empty()) {
        return Err(Error::Syntax { why: "a DELETE with a join names the tables to delete from".into() });
    }
    Ok(Delete { choice: choice(p, with, from, ignore)?, targets })
}

/// Returns whether names of tables and then USING follow, as in `DELETE FROM a, b USING a JOIN b`.
fn lists_targets(p: &Parser<'_>) -> bool {
    let token = |n: usize| &p.peek_nth_token_ref(n).token;
    let mut at = 1;
    while matches!(token(at), Token::Period | Token::Comma) {
        at += 2;
    }
    is(token(at), "USING")
}

/// Parses the query of a view.
pub fn stored(text: &str) -> Result<Syntax, Error> {
    statement(&mut crate::parse::text::whole(text, crate::parse::text::KEPT)?)
}

/// Parses an expression of a table's definition.
pub fn stored_expr(text: &str) -> Result<Expr, Error> {
    let mut parser = crate::parse::text::whole(text, crate::parse::text::KEPT)?.parser()?;
    let tree = expr(&mut parser)?;
    parser.end()?;
    Ok(tree)
}

/// Parses the query of `CREATE TABLE … SELECT`, as the INSERT that fills the table.
pub fn filling(table: TableRef, mut query: Tokens, ignore: bool, replace: bool) -> Result<Syntax, Error> {
    let syntax = statement(&mut query)?;
    let What::Select(query, Receiver::Client) = syntax.what else {
        return Err(Error::Syntax { why: "a table is filled by a query without INTO".into() });
    };
    let (rows, on_duplicate) = (Rows::Query(query), Vec::new());
    let insert =
        Insert { table, columns: None, by_name: true, rows, alias: None, replace, ignore, on_duplicate };
    Ok(Syntax { what: What::Insert(Box::new(insert)), ..syntax })
}
