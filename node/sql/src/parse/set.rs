//! The grammar of SET, and of the statements that begin and end a transaction.

use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::expression::{Expression, expression};
use crate::session::action::Savepoint;
use plait_store::Error;
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

/// In this spelling, these variables apply only to the next transaction. [`Setting::System`] keeps their `@@`.
const OF_NEXT_TRANSACTION: [&str; 4] =
    ["@@transaction_isolation", "@@transaction_read_only", "@@tx_isolation", "@@tx_read_only"];

/// One item of a SET statement.
#[derive(Debug, Clone)]
pub enum Setting {
    /// `@name = value`.
    User(String, Expression),
    /// A variable of the session.
    System(String, Assigned),
    /// A variable of the server.
    Global(String, Assigned),
    /// `NAMES charset [COLLATE collation]`; `None` stands for DEFAULT.
    Names { charset: Option<String>, collation: Option<String> },
    /// `CHARACTER SET charset`.
    CharacterSet(Option<String>),
    /// `[SESSION] TRANSACTION …`. Without SESSION it applies only to the next transaction.
    Transaction { session: bool, isolation: Option<&'static str>, read_only: Option<bool> },
}

impl Setting {
    /// The expression that gives the value, if there is one.
    pub fn expression(&self) -> Option<&Expression> {
        match self {
            Setting::User(_, value)
            | Setting::System(_, Assigned::Expression(value))
            | Setting::Global(_, Assigned::Expression(value)) => Some(value),
            _ => None,
        }
    }
}

/// The value of a system variable.
#[derive(Debug, Clone)]
pub enum Assigned {
    Default,
    /// A word without quotes, such as ON or utf8mb4.
    Word(String),
    Expression(Expression),
}

#[derive(Debug)]
pub enum Transaction {
    Begin { read_only: Option<bool>, snapshot: bool },
    Commit,
    Rollback,
    Savepoint(Savepoint),
}

/// Reads what follows the word SET.
pub fn set(p: &mut Parser<'_>) -> Result<Vec<Setting>, Error> {
    if let Some(what) = p.eat_one(&["STATEMENT", "ROLE", "DEFAULT ROLE", "RESOURCE GROUP"]) {
        return unsupported(format!("SET {what}"));
    }
    // GLOBAL also holds for the following items that name no scope.
    let mut is_global = false;
    p.list(|p| {
        is_global = p.at("GLOBAL") || is_global && !p.at("SESSION") && !p.at("LOCAL");
        let is_bare = p.word_at(0).is_none_or(|word| !word.starts_with('@'));
        let is_named = p.eat("GLOBAL") || p.eat("@@GLOBAL") && p.eat_sign('.');
        match setting(p)? {
            Setting::System(name, value) if is_named || is_global && is_bare => {
                Ok(Setting::Global(name, value))
            }
            Setting::Transaction { isolation: Some(level), read_only: None, .. } if is_named => {
                Ok(Setting::Global("transaction_isolation".into(), Assigned::Word(level.replace(' ', "-"))))
            }
            _ if is_named => unsupported("SET GLOBAL of anything but a variable"),
            other => Ok(other),
        }
    })
}

/// Reads one item of a SET statement.
pub fn setting(p: &mut Parser<'_>) -> Result<Setting, Error> {
    let name_or_default =
        |p: &mut Parser<'_>| if p.eat("DEFAULT") { Ok(None) } else { p.name_or_text().map(Some) };
    if p.at("NAMES") && !p.sign_at(1, '=') {
        p.advance_token();
        let charset = name_or_default(p)?;
        return Ok(Setting::Names {
            charset,
            collation: if p.eat("COLLATE") { name_or_default(p)? } else { None },
        });
    }
    if p.eat_one(&["CHARACTER SET", "CHAR SET", "CHARSET"]).is_some() {
        return name_or_default(p).map(Setting::CharacterSet);
    }
    if p.eat("TIME ZONE") {
        return Ok(Setting::System("time_zone".into(), assigned(p)?));
    }
    if let Some(name) = user_variable(p)? {
        equals(p)?;
        return Ok(Setting::User(name, expression(p)?));
    }
    let session = scope(p)?;
    if p.eat("TRANSACTION") {
        return transaction_modes(p, session);
    }
    let mut name = p.name()?;
    if session || !OF_NEXT_TRANSACTION.iter().any(|it| it.eq_ignore_ascii_case(&name)) {
        name = name.trim_start_matches("@@").to_owned();
    }
    if p.eat_sign('.') {
        name = format!("{name}.{}", p.name()?);
    }
    equals(p)?;
    Ok(Setting::System(name, assigned(p)?))
}

/// Takes `@name` or `@'name'`, and returns the name.
pub fn user_variable(p: &mut Parser<'_>) -> Result<Option<String>, Error> {
    if p.eat_sign('@') {
        return p.name_or_text().map(Some);
    }
    let is_user = p.word_at(0).is_some_and(|word| word.starts_with('@') && !word.starts_with("@@"));
    if is_user { Ok(Some(p.name()?.split_off(1))) } else { Ok(None) }
}

/// Takes the scope of a variable. Returns whether it is the session's, and refuses the server's.
fn scope(p: &mut Parser<'_>) -> Result<bool, Error> {
    if p.eat_one(&["GLOBAL", "@@GLOBAL"]).is_some() {
        return unsupported("SET GLOBAL in a stored program");
    }
    if p.eat_one(&["PERSIST", "PERSIST_ONLY", "@@PERSIST", "@@PERSIST_ONLY"]).is_some() {
        return unsupported("SET PERSIST");
    }
    if p.eat_one(&["@@SESSION", "@@LOCAL"]).is_some() {
        return p.want_sign('.').map(|()| true);
    }
    Ok(p.eat_one(&["SESSION", "LOCAL"]).is_some())
}

fn equals(p: &mut Parser<'_>) -> Result<(), Error> {
    if p.consume_token(&Token::Assignment) { Ok(()) } else { p.want_sign('=') }
}

fn assigned(p: &mut Parser<'_>) -> Result<Assigned, Error> {
    let alone = matches!(p.peek_nth_token_ref(1).token, Token::Comma | Token::SemiColon | Token::EOF);
    let is_value = p.word_at(0).is_some_and(|word| word.starts_with('@')) || p.at("NULL");
    Ok(match alone && p.at_name() && !is_value {
        true if p.eat("DEFAULT") => Assigned::Default,
        true => match p.eat_one(&["TRUE", "FALSE"]) {
            Some(word) => Assigned::Word(u8::from(word == "TRUE").to_string()),
            None => Assigned::Word(p.name()?),
        },
        false => Assigned::Expression(expression(p)?),
    })
}

fn transaction_modes(p: &mut Parser<'_>, session: bool) -> Result<Setting, Error> {
    let (mut isolation, mut read_only) = (None, None);
    p.list(|p| {
        if let Some(words) = p.eat_one(&["READ ONLY", "READ WRITE"]) {
            read_only = Some(words == "READ ONLY");
            return Ok(());
        }
        p.want("ISOLATION LEVEL")?;
        isolation = p.eat_one(&["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]);
        isolation.map(drop).ok_or_else(|| p.unexpected("an isolation level"))
    })?;
    Ok(Setting::Transaction { session, isolation, read_only })
}

/// Reads a statement that begins with BEGIN, START, COMMIT, ROLLBACK, SAVEPOINT or RELEASE.
pub fn transaction(p: &mut Parser<'_>) -> Result<Transaction, Error> {
    let savepoint = |p: &mut Parser<'_>, what: fn(String) -> Savepoint| {
        Ok(Transaction::Savepoint(what(p.name()?.to_ascii_lowercase())))
    };
    let first = ["START TRANSACTION", "BEGIN", "COMMIT", "ROLLBACK", "SAVEPOINT", "RELEASE SAVEPOINT"];
    let ends = match p.eat_one(&first).ok_or_else(|| p.unexpected("a statement"))? {
        "BEGIN" | "START TRANSACTION" => return begin(p),
        "SAVEPOINT" => return savepoint(p, Savepoint::Set),
        "RELEASE SAVEPOINT" => return savepoint(p, Savepoint::Release),
        "COMMIT" => Transaction::Commit,
        _ => Transaction::Rollback,
    };
    p.eat("WORK");
    if matches!(ends, Transaction::Rollback) && p.eat_one(&["TO SAVEPOINT", "TO"]).is_some() {
        return savepoint(p, Savepoint::Back);
    }
    p.eat("AND NO CHAIN");
    p.eat("NO RELEASE");
    p.eat_one(&["AND CHAIN", "RELEASE"]).map_or(Ok(ends), unsupported)
}

fn begin(p: &mut Parser<'_>) -> Result<Transaction, Error> {
    let (mut read_only, mut snapshot) = (None, false);
    p.eat_one(&["WORK", "TRANSACTION"]);
    while let Some(words) =
        p.eat_one(&["WITH CONSISTENT SNAPSHOT", "READ ONLY", "READ WRITE", "ISOLATION LEVEL"])
    {
        match words {
            "READ ONLY" | "READ WRITE" => read_only = Some(words == "READ ONLY"),
            "ISOLATION LEVEL" => {
                return Err(Error::Syntax {
                    why: "the isolation level is set before, by SET TRANSACTION".into(),
                });
            }
            _ => snapshot = true,
        }
        p.eat_sign(',');
    }
    Ok(Transaction::Begin { read_only, snapshot })
}
