//! The grammar of the statements about users and their privileges.

use crate::parse::cursor::{Cursor, unsupported};
use crate::parse::name::{Account, TableRef};
use crate::users::rights::Privilege;
use plait_store::Error;
use sqlparser::parser::Parser;

/// In all statements an account that is `None` is the session's own.
#[derive(Debug)]
pub enum UserStatement {
    Create {
        users: Vec<UserSpec>,
        if_not_exists: bool,
        options: Options,
    },
    /// Also SET PASSWORD.
    Alter {
        users: Vec<UserSpec>,
        if_exists: bool,
        options: Options,
    },
    Drop {
        users: Vec<Option<Account>>,
        if_exists: bool,
    },
    Rename(Vec<(Option<Account>, Option<Account>)>),
    Grant(Grant),
    Revoke(Grant),
}

/// What a statement says about its accounts; `None` where it says nothing.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Options {
    pub locked: Option<bool>,
    pub needs_tls: Option<bool>,
    /// True if it limits connections or statements. Plait does not enforce that.
    pub has_limits: bool,
}

#[derive(Debug)]
pub struct UserSpec {
    pub account: Option<Account>,
    pub password: Option<String>,
}

#[derive(Debug)]
pub struct Grant {
    pub privileges: Privilege,
    /// True if the list has ALL, whose meaning depends on the level.
    pub all: bool,
    /// `None` revokes everything, at all levels.
    pub on: Option<On>,
    pub users: Vec<UserSpec>,
    /// See [`Options::has_limits`].
    pub has_limits: bool,
}

#[derive(Debug)]
pub enum On {
    Server,
    /// `None` is the selected database.
    Database(Option<String>),
    Table(TableRef),
}

/// Reads a statement about users; `None` if another statement comes.
pub fn statement(p: &mut Parser<'_>) -> Result<Option<UserStatement>, Error> {
    let first = ["CREATE USER", "ALTER USER", "DROP USER", "RENAME USER", "SET PASSWORD", "GRANT", "REVOKE"];
    let Some(first) = p.eat_one(&first) else { return Ok(None) };
    Ok(Some(match first {
        "CREATE USER" => {
            let (if_not_exists, users) = (p.eat("IF NOT EXISTS"), p.list(spec)?);
            UserStatement::Create { users, if_not_exists, options: options(p)? }
        }
        "ALTER USER" => {
            UserStatement::Alter { if_exists: p.eat("IF EXISTS"), users: p.list(spec)?, options: options(p)? }
        }
        "DROP USER" => UserStatement::Drop { if_exists: p.eat("IF EXISTS"), users: p.list(Cursor::account)? },
        "RENAME USER" => {
            UserStatement::Rename(p.list(|p| Ok((p.account()?, p.want("TO").and_then(|()| p.account())?)))?)
        }
        "SET PASSWORD" => set_password(p)?,
        "GRANT" => UserStatement::Grant(grant(p, "TO")?),
        _ => UserStatement::Revoke(grant(p, "FROM")?),
    }))
}

fn spec(p: &mut Parser<'_>) -> Result<UserSpec, Error> {
    let own = p.at("USER") && p.sign_at(1, '(');
    let account = if own {
        p.want("USER").and_then(|()| "()".chars().try_for_each(|sign| p.want_sign(sign))).map(|()| None)?
    } else {
        p.account()?
    };
    if !p.eat("IDENTIFIED") {
        return Ok(UserSpec { account, password: None });
    }
    // Every user can log in with both methods.
    if p.eat_one(&["WITH", "VIA"]).is_some() {
        let method = p.name_or_text()?.to_ascii_lowercase();
        if !matches!(method.as_str(), "mysql_native_password" | "caching_sha2_password") {
            return unsupported(format!("the authentication plugin {method}"));
        }
    }
    if p.eat_one(&["USING PASSWORD", "AS PASSWORD"]).is_some() {
        return Ok(UserSpec { account, password: Some(p.group(Cursor::text)?.concat()) });
    }
    if let Some(what) = p.eat_one(&["BY PASSWORD", "BY RANDOM", "AS", "USING"]) {
        return unsupported(format!("IDENTIFIED {what}"));
    }
    Ok(UserSpec { account, password: Some(if p.eat("BY") { p.text()? } else { String::new() }) })
}

/// Takes limits such as `WITH MAX_USER_CONNECTIONS 3`, and returns whether one of them is above 0.
fn limits(p: &mut Parser<'_>) -> Result<bool, Error> {
    const LIMITS: [&str; 4] =
        ["MAX_CONNECTIONS_PER_HOUR", "MAX_QUERIES_PER_HOUR", "MAX_UPDATES_PER_HOUR", "MAX_USER_CONNECTIONS"];

    if LIMITS.iter().any(|limit| p.at(&format!("WITH {limit}"))) {
        p.want("WITH")?;
    }
    let mut is_limited = false;
    while p.eat_one(&LIMITS).is_some() {
        is_limited |= p.number()? > 0;
    }
    Ok(is_limited)
}

fn options(p: &mut Parser<'_>) -> Result<Options, Error> {
    let mut it = Options::default();
    let known = [
        "REQUIRE NONE",
        "REQUIRE SSL",
        "PASSWORD EXPIRE NEVER",
        "PASSWORD EXPIRE DEFAULT",
        "ACCOUNT UNLOCK",
        "ACCOUNT LOCK",
    ];
    loop {
        it.has_limits |= limits(p)?;
        let Some(words) = p.eat_one(&known) else { break };
        it.locked = words.strip_prefix("ACCOUNT ").map(|how| how == "LOCK").or(it.locked);
        it.needs_tls = words.strip_prefix("REQUIRE ").map(|what| what == "SSL").or(it.needs_tls);
    }
    let missing = [
        "REQUIRE X509",
        "REQUIRE",
        "WITH",
        "PASSWORD",
        "DEFAULT ROLE",
        "FAILED_LOGIN_ATTEMPTS",
        "COMMENT",
        "ATTRIBUTE",
    ];
    p.eat_one(&missing).map_or(Ok(it), |what| unsupported(format!("the account option {what}")))
}

fn set_password(p: &mut Parser<'_>) -> Result<UserStatement, Error> {
    let account = if p.eat("FOR") { p.account()? } else { None };
    p.want_sign('=')?;
    // MariaDB writes `PASSWORD('text')`.
    let password = if p.eat("PASSWORD") { p.group(Cursor::text)?.concat() } else { p.text()? };
    Ok(UserStatement::Alter {
        users: vec![UserSpec { account, password: Some(password) }],
        if_exists: false,
        options: Options::default(),
    })
}

/// Reads what follows GRANT or REVOKE. `before_users` is TO or FROM.
fn grant(p: &mut Parser<'_>, before_users: &str) -> Result<Grant, Error> {
    let mut it =
        Grant { privileges: Privilege::NONE, all: false, on: None, users: Vec::new(), has_limits: false };
    p.list(|p| {
        let mut words = Vec::new();
        while p.word_at(0).is_some() && !p.at("ON") && !p.at(before_users) {
            words.push(p.name()?.to_ascii_uppercase());
        }
        match words.join(" ").as_str() {
            _ if p.sign_at(0, '(') => return unsupported("privileges for columns"),
            "ALL" | "ALL PRIVILEGES" => it.all = true,
            "" => return if p.at_text() { unsupported("roles") } else { Err(p.unexpected("a privilege")) },
            words => {
                it.privileges = it.privileges.with(
                    Privilege::named(words)
                        .map_or_else(|| unsupported(format!("the privilege or role {words}")), Ok)?,
                )
            }
        }
        Ok(())
    })?;
    if before_users == "TO" || !it.all || p.at("ON") {
        p.want("ON")?;
        it.on = Some(level(p)?);
    }
    p.want(before_users)?;
    it.users = p.list(spec)?;
    p.eat("REQUIRE NONE");
    if before_users == "TO" && p.eat("WITH GRANT OPTION") {
        it.privileges = it.privileges.with(Privilege::GRANT_OPTION);
    }
    it.has_limits = limits(p)?;
    if options(p)? == Options::default() {
        Ok(it)
    } else {
        unsupported("account options in GRANT; use ALTER USER")
    }
}

fn level(p: &mut Parser<'_>) -> Result<On, Error> {
    if p.at("FUNCTION") || p.at("PROCEDURE") {
        return unsupported("privileges for one routine");
    }
    p.eat("TABLE");
    if p.eat_sign('*') {
        return if p.eat_sign('.') { p.want_sign('*').map(|()| On::Server) } else { Ok(On::Database(None)) };
    }
    if !p.sign_at(2, '*') {
        return p.table().map(On::Table);
    }
    let database = p.name()?;
    ".*".chars().try_for_each(|sign| p.want_sign(sign))?;
    Ok(On::Database(Some(database)))
}
