//! SHOW GRANTS, the tables of `information_schema` that list privileges, and what a login needs to know.

use crate::ddl::refuse;
use crate::ddl::written::quoted;
use crate::parse::name::Account;
use crate::show::collected::Collected;
use crate::show::{Answer, Catalogue, row};
use crate::users;
use crate::users::rights::{Level, Privilege, Rights};
use plait_store::{ColumnType, Error, Value};

/// Returns whether the session may see the rights of other users.
pub(super) fn sees_others(it: &Catalogue<'_>) -> Result<(), Error> {
    it.vars.may_everywhere(Privilege::CREATE_USER).or_else(|_| it.vars.may(Privilege::SELECT, "mysql", None))
}

pub fn grants(it: &Catalogue<'_>, account: Option<&Account>) -> Result<Answer, Error> {
    let account = account.cloned().unwrap_or_else(|| it.vars.account());
    if account != it.vars.account() {
        sees_others(it)?;
    }
    let Account { user, host } = &account;
    let mut rights = match users::find(it.store, &account) {
        _ if it.vars.is_configured(user) => Rights::everything(),
        Some(found) => found.rights,
        None => {
            return Err(refuse(
                1141,
                "42000",
                format!("There is no such grant defined for user '{user}' on host '{host}'"),
            ));
        }
    };
    rights.0.entry(Level::Server).or_default();
    let line = |(level, privileges): (&Level, &Privilege)| {
        let names = match privileges.names().collect::<Vec<_>>().join(", ") {
            _ if privileges.has(level.all()) => "ALL PRIVILEGES".to_owned(),
            none if none.is_empty() => "USAGE".to_owned(),
            some => some,
        };
        let on = match level {
            Level::Server => "*.*".to_owned(),
            Level::Databases(pattern) => format!("{}.*", quoted(pattern)),
            Level::Table(database, table) => format!("{}.{}", quoted(database), quoted(table)),
        };
        let option = if privileges.has(Privilege::GRANT_OPTION) { " WITH GRANT OPTION" } else { "" };
        row![format!("GRANT {names} ON {on} TO {}@{}{option}", quoted(user), quoted(host))]
    };
    Answer::within_budget(&[&format!("Grants for {user}@{host}")], rights.0.iter().map(line), it.vars)
}

/// One row for each privilege at the levels for which `cells` gives the cells that name them.
pub fn privileges(it: &Catalogue<'_>, cells: fn(&Level) -> Option<Vec<Value>>) -> Result<Collected, Error> {
    let own = (it.vars.account(), Rights::clone(&it.vars.access.rights()));
    let account = own.0.clone();
    let others = users::all(it.store).filter(|(other, _)| *other != account && sees_others(it).is_ok());
    let others = others.map(|(account, user)| (account, user.rights));
    let mut rows = Collected::new(it.vars);
    for (Account { user, host }, mut rights) in std::iter::once(own).chain(others) {
        rights.0.entry(Level::Server).or_default();
        for (level, privileges) in
            rights.0.iter().filter_map(|(level, privileges)| Some((cells(level)?, privileges)))
        {
            let usage = privileges.names().next().is_none().then_some("USAGE");
            for name in privileges.names().chain(usage) {
                let last = row![name, privileges.has(Privilege::GRANT_OPTION)];
                rows.extend([[row![format!("'{user}'@'{host}'"), "def"], level.clone(), last].concat()])?;
            }
        }
    }
    Ok(rows)
}

/// The answer to [`Request::Account`](crate::Request::Account).
pub fn login(it: &Catalogue<'_>, user: &str, address: &str) -> Answer {
    let one = |(account, found): (Account, users::User)| {
        let mut row = row![account.host, i64::from(found.locked)];
        row.extend([Value::Bytes(found.hashes), Value::Int(found.needs_tls.into())]);
        row
    };
    let mut answer = Answer::of(
        &["host", "#locked", "hashes", "#ssl"],
        users::for_login(it.store, user, address).map(one),
    );
    answer.heads[2].kind = ColumnType::Bytes { bytes_max: 52 };
    answer
}
